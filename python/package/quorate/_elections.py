"""Many elections at once, spread over the processes that take part in them."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator, Iterable, Iterator
from typing import TYPE_CHECKING, Any, NoReturn

from . import _deadlocks, _green, _native
from ._lease import AsyncLease, Lease
from ._names import Name, text_of, texts_of
from ._observing import Events, Leader
from ._waiting import Duration, finish, finish_async, limit, this_task

if TYPE_CHECKING:
    from ._native import Pending


class Elections(_native.CandidateBlock, Iterator[Lease], AsyncIterator[AsyncLease]):
    """A set of elections, of which this process leads its share. Made by `Voters.elections`.

    `for` or `async for` gives each leadership that this process wins. They last side by side, so pass each to a thread
    or a task, which releases it when its work has stopped. A leadership becomes false when it is to be handed over.

    >>> import threading
    >>> def consume(leadership):
    ...     with leadership:
    ...         while leadership:
    ...             leadership.wait(0.1)               # the work for leadership.name
    >>> with voters.elections(["orders-0", "orders-1"]) as shards:
    ...     for leadership in shards:
    ...         threading.Thread(target=consume, args=[leadership]).start()
    ...         break

    The end of the block, `with` or `async with`, is `stop()`. A set belongs to the process that made it.
    """

    def __init__(self, native: _native.Elections, wanted: _deadlocks.Wanted) -> None:
        _green.expect_logs()
        self._native, self._wanted = native, wanted

    def __bool__(self) -> NoReturn:
        """Else `if elections:` would do the work on every host."""
        raise TypeError("a set of elections is neither true nor false: ask its leaderships")

    def next(self, wait: Duration | None = None) -> Lease | None:
        """Waits for the next leadership; `None` past `wait`, and once the set is stopped.

        Call it in a loop: an election that is won, and not yet returned here, has a leader that does nothing.
        """
        native = finish(self._native.next(limit("wait", wait)))
        return None if native is None else Lease(_until_released(native), self._wanted._replace(names=(native.name,)))

    def __next__(self) -> Lease:
        if (lease := self.next()) is None:
            raise StopIteration
        return lease

    async def __anext__(self) -> AsyncLease:
        if (native := await finish_async(self._native.next(None))) is None:
            raise StopAsyncIteration
        return AsyncLease(_until_released(native), self._wanted._replace(names=(native.name,)))

    def set_names(self, names: Iterable[Name]) -> None:
        """Replaces the names. Elections in both sets go on undisturbed; a leadership of a removed one becomes false.

        If a name is invalid, nothing changes. Give all processes the same names, or they do not share evenly.
        """
        finish(self._native.set_names(texts_of(names)))

    def leader(self, name: Name) -> Leader | None:
        """Who leads one of the elections, as far as this process has seen."""
        leader = finish(self._native.leader(text_of(name)))
        return None if leader is None else Leader(*leader)

    def status(self, name: Name) -> dict[str, Any] | None:
        """As `Election.status`; `None` if this process takes no part in that election, or has not begun to yet."""
        status: dict[str, Any] | None = json.loads(finish(self._native.status(text_of(name))))
        return status

    def events(self) -> Events:
        """The events of all its elections, also of those that are added later, until the set is stopped."""
        return Events(finish(self._native.events()), self)

    def stop(self) -> None:
        """Hands all elections over: each leadership becomes false, and loops over the set end. Any thread may call it.

        Returns when the program has released all leaderships, or after one ttl. Those that it still has stay held.
        """
        self._left(self._native.stop())

    def __enter__(self) -> Elections:
        return self

    def _left(self, stopping: Pending[None] | None) -> None:
        """What is left to do once `__exit__` of the native module has begun to stop."""
        if stopping is not None:
            finish(stopping)

    async def __aenter__(self) -> Elections:
        return self

    async def __aexit__(self, *error: object) -> None:
        stopping = self._native.stop()
        if stopping is not None and this_task() is not None:
            await finish_async(stopping)


def _until_released(native: _native.Lease) -> _native.Lease:
    """The work may go on without a reference to its lease."""
    native.set_needs_release(True)
    return native
