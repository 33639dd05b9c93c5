"""Sets of elections, spread over the participating processes."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator, Iterable, Iterator
from types import TracebackType
from typing import TYPE_CHECKING, Any, NoReturn

from . import _deadlocks, _green, _native
from ._causes import cause_of
from ._lease import AsyncLease, Lease
from ._names import Name, normalize_name, normalize_names
from ._observing import Events, Leader
from ._waiting import Duration, await_result, block_on, current_task_or_none, optional_milliseconds

if TYPE_CHECKING:
    from ._native import Pending


class Elections(_native.CandidateBlock, Iterator[Lease], AsyncIterator[AsyncLease]):
    """A set of elections, of which this process leads a share. Create it with `Voters.elections`.

    Iterating with `for` or `async for` yields each leadership that this process wins. The
    leaderships are concurrent, so pass each one to a thread or task, which releases it after its
    work has stopped. A leadership becomes false when it must be handed over.

    Exiting a `with` or `async with` block stops the set, as `stop()` does. To end the loop from a
    signal handler, call `finish()`. Only the process that created the set can use it.

    >>> import threading
    >>> def consume(leadership):
    ...     with leadership:
    ...         while leadership:
    ...             leadership.wait(0.1)               # the work for leadership.name
    >>> with voters.elections(["orders-0", "orders-1"]) as shards:
    ...     for leadership in shards:
    ...         threading.Thread(target=consume, args=[leadership]).start()
    ...         break
    """

    def __init__(self, native: _native.Elections, request: _deadlocks.LeaseRequest) -> None:
        _green.register_log_hub()
        self._native, self._request = native, request

    def __bool__(self) -> NoReturn:
        """Raise `TypeError`, because `if elections:` would otherwise do the work on every host."""
        raise TypeError("a set of elections has no truth value: check each leadership instead")

    def next(self, wait: Duration | None = None) -> Lease | None:
        """Block until this process wins another election, and return the leadership.

        Call this in a loop. An election that has been won has an idle leader until this method
        returns it.

        Args:
            wait: The timeout, in seconds or as a `timedelta`. `None` waits indefinitely.

        Returns:
            The leadership, or `None` if the timeout expired or the set is stopped.
        """
        native = block_on(self._native.next(optional_milliseconds("wait", wait)))
        return (
            None
            if native is None
            else Lease(_keep_until_released(native), self._request._replace(names=(native.name,)))
        )

    def __next__(self) -> Lease:
        """Block until the next leadership. The iteration ends when the set is stopped."""
        if (lease := self.next()) is None:
            raise StopIteration
        return lease

    async def __anext__(self) -> AsyncLease:
        """Wait for the next leadership. The iteration ends when the set is stopped."""
        if (native := await await_result(self._native.next(None))) is None:
            raise StopAsyncIteration
        return AsyncLease(_keep_until_released(native), self._request._replace(names=(native.name,)))

    def set_names(self, names: Iterable[Name]) -> None:
        """Replace the names of the elections in the set.

        Elections that remain in the set are not disturbed. The leadership of a removed election
        becomes false. Give all processes the same names, or the elections are not spread evenly.

        Raises:
            SettingError: A name is invalid. The set is unchanged.
        """
        block_on(self._native.set_names(normalize_names(names)))

    def leader(self, name: Name) -> Leader | None:
        """Return the leader of the named election as last seen by this process, or `None`."""
        leader = block_on(self._native.leader(normalize_name(name)))
        return None if leader is None else Leader(*leader)

    def status(self, name: Name) -> dict[str, Any] | None:
        """Return the status of the named election, like `Election.status`.

        The result is `None` if this process does not take part in that election, or has not joined
        it yet.
        """
        status: dict[str, Any] | None = json.loads(block_on(self._native.status(normalize_name(name))))
        return status

    def events(self) -> Events:
        """Return an iterator over the events of all elections, including those added later.

        The iterator ends when the set is stopped.
        """
        return Events(block_on(self._native.events()), self)

    def finish(self) -> None:
        """Ask all work to end after its running action, as at SIGTERM, and campaign no more.

        Any thread or signal handler may call this. The call does not block, releases nothing, and
        cannot be undone.

        A moment later, each leadership becomes false, and loops over the set end. A leadership stays
        held until the work releases it. A task in `async with leadership:` is cancelled, as at any
        handover. The history records a shutdown, even if the work then raises an exception.
        """
        self._native.set_cause("shutdown")
        self._native.finish()

    def stop(self) -> None:
        """Hand over all elections. Any thread may call this.

        Each leadership becomes false, and loops over the set end. The call returns when the program
        has released all leaderships, or after one TTL. Leaderships that it has not released by then
        stay held.
        """
        self._finish_exit(self._native.stop())

    def __enter__(self) -> Elections:
        """Return the set, which is stopped when the block exits."""
        return self

    def _record_exit(self, error: BaseException) -> None:
        """Record the exception that leaves the block as the cause of the end of all leaderships."""
        self._native.set_cause(cause_of(error))

    def _finish_exit(self, stopping: Pending[None] | None) -> None:
        """Wait for the stop that `stop` or the native `__exit__` has started."""
        if stopping is not None:
            block_on(stopping)

    async def __aenter__(self) -> Elections:
        """Return the set, which is stopped when the block exits."""
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        """Stop the set, like `stop`, without blocking the event loop."""
        try:
            if error is not None:
                self._record_exit(error)
        finally:
            stopping = self._native.stop()
        if stopping is not None and current_task_or_none() is not None:
            await await_result(stopping)


def _keep_until_released(native: _native.Lease) -> _native.Lease:
    """Keep the lease held until it is released explicitly, because the work may not keep a reference to it."""
    native.set_needs_release(True)
    return native
