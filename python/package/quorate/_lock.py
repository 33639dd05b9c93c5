"""Short exclusive work on any name."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Generator
from types import TracebackType
from typing import Any, NoReturn

from . import _native
from ._lease import AsyncLease, Lease
from ._waiting import finish, finish_async, this_task
from .errors import NotHeldError, StillHeldError


class Lock(_native.LockBlock):
    """A lock, for `with`, `async with`, `acquire()` and `await`. Made by `Voters.lock`.

    Several threads and tasks may use the same object, each for a lease of its own. A framework that enters and leaves
    blocks in different threads or tasks needs an object for each block.

    >>> nightly = voters.lock("nightly", wait=0)
    >>> with nightly as lease:
    ...     try:
    ...         voters.lock("nightly", wait=0).acquire()
    ...     except quorate.TakenError as error:
    ...         print(error.term == lease.term)
    True
    """

    def __init__(self, begin: Callable[[], _native.Pending[_native.Lease]]) -> None:
        self._begin = begin
        # The threads that are inside of a `with` block, with their leases. Only the native module changes it.
        self._inside: list[tuple[int, Lease]] = []
        # The tasks that are inside of an `async with` block.
        self._tasks: dict[object, AsyncLease] = {}
        # What each thread has acquired, and releases by this object.
        self._acquired = threading.local()

    def __bool__(self) -> NoReturn:
        """Else `if lock:` would do the work without the lock."""
        raise TypeError("a lock is neither true nor false: use `with`, or ask the lease that acquire() returns")

    def acquire(self) -> Lease:
        """Waits for the lock and returns its lease. The caller releases either of them.

        Without a release the name stays locked until the program ends, even if nothing refers to the lease.

        >>> lock = voters.lock("nightly")
        >>> lease = lock.acquire()
        >>> lock.release()                         # in the same thread; in any thread: lease.release()
        """
        self._acquired.lease = lease = self._obtain()
        lease._native.set_needs_release(True)
        return lease

    def _obtain(self) -> Lease:
        while not (lease := Lease(finish(self._begin()), is_lock=True)):
            # This process was stopped since the lock was granted, and has lost it.
            lease.release()
        return lease

    def release(self) -> None:
        """Releases what this thread has acquired. Raises a `LeaseLostError` if it was lost before."""
        lease: Lease | None = getattr(self._acquired, "lease", None)
        if lease is None or not lease._native.is_kept():
            raise NotHeldError
        del self._acquired.lease
        lease.__exit__(None, None, None)

    def _take(self) -> Lease:
        """For `__enter__` of the native module."""
        thread = threading.get_ident()
        for inside, lease in list(self._inside):
            if inside == thread:
                _refuse_again(lease)
        return self._obtain().__enter__()

    def __await__(self) -> Generator[Any, None, AsyncLease]:
        return self._acquire().__await__()

    async def _acquire(self) -> AsyncLease:
        while not (lease := AsyncLease(await finish_async(self._begin()), is_lock=True)):
            await lease.release()
        lease._native.set_needs_release(True)
        return lease

    async def __aenter__(self) -> AsyncLease:
        task = asyncio.current_task()
        if task in self._tasks:
            _refuse_again(self._tasks[task])
        self._tasks[task] = lease = await self
        return await lease.__aenter__()

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        task = this_task()
        if task not in self._tasks and len(self._tasks) == 1:
            # Frameworks may leave a block in another task.
            _, lease = self._tasks.popitem()
        elif task in self._tasks:
            lease = self._tasks.pop(task)
        else:
            raise NotHeldError
        await lease.__aexit__(kind, error, traceback)


def _refuse_again(lease: Lease | AsyncLease) -> None:
    """A thread or task that has the lock would wait for itself. A child of a fork finds the leases of its parent."""
    if lease._native.is_ours():
        raise StillHeldError(lease.term)
