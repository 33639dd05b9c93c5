"""Runs a callback in an event loop, or in the hub of gevent or eventlet, when an operation has ended."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import itertools
import os
import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from . import _native

if TYPE_CHECKING:
    from ._native import Pending


class Inbox(_native.Inbox):
    """The operations that one event loop or hub waits for. The loop calls `dispatch` when `fileno()` is readable."""

    def __init__(self) -> None:
        # A loop may report a descriptor as readable although it is not.
        os.set_blocking(self.fileno(), False)
        self._keys = itertools.count(1)
        self._watched: dict[int, tuple[Pending[Any], Callable[[], object]]] = {}

    def watch(self, pending: Pending[Any], callback: Callable[[], object]) -> int:
        """Have the loop call `callback` once the operation has ended. Return the key for `forget`.

        The callback must tolerate a second call, which follows if `dispatch` is interrupted.
        """
        key = next(self._keys)
        self._watched[key] = pending, callback
        try:
            pending.then(self, key)
        except BaseException:
            self.forget(key)
            raise
        return key

    def forget(self, key: int) -> None:
        self._watched.pop(key, None)

    def dispatch(self) -> bool:
        """Call back for each operation that has ended. Return False in a forked child, which has to stop polling."""
        try:
            keys = self.take()
            for key in keys or ():
                self._call_back(key)
        except BaseException:
            # A signal handler may raise anywhere, even before `keys` is set. Each ended operation reports again.
            for key, (pending, _) in list(self._watched.items()):
                pending.then(self, key)
            raise
        return keys is not None

    def _call_back(self, key: int) -> None:
        if (watched := self._watched.get(key)) is not None:
            watched[1]()

    def close(self) -> None:
        """Cancel all operations, which releases the leases that they have won, and close the pipe."""
        watched, self._watched = self._watched, {}
        for pending, _ in watched.values():
            pending.cancel()
        super().close()


class _LoopInbox(Inbox):
    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__()
        self._loop, self._pid, self._descriptor = loop, os.getpid(), self.fileno()

    def wake(self, key: int) -> None:
        """Skip the pipe for `quorate.testing`, so that a lost lease cancels its task at the very next `await`."""
        # An error means that the loop is being closed.
        with contextlib.suppress(RuntimeError):
            self._loop.call_soon_threadsafe(self._call_back, key)

    def stop_polling_in_child(self) -> None:
        # A loop that a child has inherited shares its epoll with the parent, which would no longer be woken.
        if os.getppid() != self._pid:
            self._loop.remove_reader(self._descriptor)


class _Reader:
    """The callback for a loop's inbox. Only the loop refers to the reader, so closing the loop closes the inbox.

    asyncio has no other way to learn that a loop was closed.
    """

    def __init__(self, inbox: _LoopInbox) -> None:
        self.inbox = inbox

    def __call__(self) -> None:
        if not self.inbox.dispatch():
            self.inbox.stop_polling_in_child()

    def __del__(self) -> None:
        self.inbox.close()


#: The reader of each open event loop, by the loop's `id`.
_readers: weakref.WeakValueDictionary[int, _Reader] = weakref.WeakValueDictionary()


def inbox_of(loop: asyncio.AbstractEventLoop) -> Inbox:
    """Return the inbox of the running event loop."""
    reader = _readers.get(id(loop))
    if reader is None or not reader.inbox.is_usable():
        reader = _Reader(_LoopInbox(loop))
        # The loop keeps the context for as long as the reader, and with it the variables of the calling task.
        contextvars.Context().run(loop.add_reader, reader.inbox.fileno(), reader)
        _readers[id(loop)] = reader
    return reader.inbox
