"""Distributed locks, for short exclusive work."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable, Generator, Hashable
from types import TracebackType
from typing import Any, NamedTuple, NoReturn

from . import _admission, _deadlocks, _ending, _native
from ._acquired import AcquiredLeases
from ._blocks import Block, Blocks, new_block
from ._decorator import NameFunction, decorate
from ._lease import AWAIT_ACQUIRE_MESSAGE, AsyncLease, Lease
from ._waiting import await_result, block_on
from .errors import SettingError


class Holder(NamedTuple):
    """The holder of a lock, as returned by `Lock.holder`.

    Attributes:
        identity: The holder's identity, or `None` if another kind of Redis lock holds the name.
        term: The holder's fencing token, or `None` if another kind of Redis lock holds the name.
        name: The name of the lock.
        slot: The zero-based slot index, for a lock with a `limit`. Otherwise 0.
    """

    identity: str | None
    term: int | None
    name: str
    slot: int


class Lock(_native.LockBlock):
    """A distributed lock. Create it with `Voters.lock` or `Voters.lock_all`.

    Acquire it with `with`, `async with`, `acquire()` or `await`, or use it as a decorator.

    Threads, tasks and generators may share one object. Each block acquires and releases its own
    lease, even if it exits in a different thread or task than it was entered in.

    If the lease has expired by the end of its block, the block raises `LeaseLostError`. A block
    that stops in time, when the lease becomes false, exits without an error. The logger `quorate`
    then warns that the work may be incomplete.

    Locks are not re-entrant: waiting for a name inside its own `with` block raises `DeadlockError`.

    >>> nightly = voters.lock("nightly", wait=0)
    >>> with nightly as lease:
    ...     try:
    ...         voters.lock("nightly", wait=0).acquire()
    ...     except quorate.TakenError as error:
    ...         print(error.term == lease.term)
    True
    """

    def __init__(
        self,
        voters: _native.Voters,
        scope: Hashable,
        names: tuple[str, ...] | NameFunction,
        settings: _native.LockSettings,
    ) -> None:
        self._voters, self._scope, self._names, self._settings = voters, scope, names, settings
        # The `with` blocks, which the native module adds and removes, and the `async with` blocks.
        self._open_blocks, self._open_async_blocks = Blocks(), Blocks()
        self._fixed_request = (
            None if callable(names) else _deadlocks.LeaseRequest(scope, names, settings.limit, settings.identity)
        )

    @property
    def _acquired(self) -> AcquiredLeases:
        """Created on first use, because a `with` block needs none. `setdefault` gives all threads the same object."""
        acquired: AcquiredLeases | None = vars(self).get("_leases")
        return acquired or vars(self).setdefault("_leases", AcquiredLeases(self._settings.limit))

    def __bool__(self) -> NoReturn:
        """Raise `TypeError`, because `if lock:` would otherwise do the work without the lock."""
        raise TypeError("a lock has no truth value: use `with`, or check the lease that acquire() returns")

    def __call__[Function: Callable[..., Any]](self, function: Function) -> Function:
        """Decorate a function or coroutine function, so that each call holds the lock.

        Inside the function, `current_lease()` returns the lease. The lock's name is a format string
        whose fields are the function's parameters, as in "invoice-{invoice.id}". It can also be a
        callable that computes the name from the same arguments.

        >>> @voters.lock(lambda path: path.lower(), wait=15)
        ... def upload(path):
        ...     return quorate.current_lease().name
        >>> upload("Reports/May.pdf")
        'reports/may.pdf'
        """
        return decorate(function, self._names, self._with_names)

    def _with_names(self, names: list[str]) -> Lock:
        return Lock(self._voters, self._scope, unique_names(names), self._settings)

    def acquire(self) -> Lease:
        """Block until the lock is acquired, and return its lease. In asyncio, use `await lock`.

        Call `release()` on either the lock or the lease. Otherwise the name stays locked until the
        program exits, even if you drop the lease.

        Raises:
            NotAcquiredError: The lock was not acquired within `wait`. The subclass gives the cause.

        >>> lock = voters.lock("nightly")
        >>> lease = lock.acquire()
        >>> lock.release()                         # in the same thread; in any thread: lease.release()
        """
        is_in_loop = asyncio._get_running_loop() is not None
        if is_in_loop and _deadlocks.is_awaited(sys._getframe(1)):
            raise TypeError(AWAIT_ACQUIRE_MESSAGE)
        lease = self._obtain()
        try:
            self._acquired.add(lease, sys._getframe().f_back)
            lease._native.set_needs_release(True)
            if is_in_loop:
                lease._record_hold()
            return lease
        except BaseException:
            # The caller does not get the lease, so it cannot release it.
            lease._native.release()
            raise

    def release(self) -> None:
        """Release the latest lease of the calling generator or coroutine, or else of this thread.

        Raises:
            LeaseLostError: The lease was lost before this call.
            NotHeldError: The caller does not hold the lock.
        """
        self._acquired.last(sys._getframe().f_back).__exit__(None, None, None)

    def locked(self) -> bool:
        """Query the voters, and return whether the lock is held by any process.

        A lock with a `limit` counts as held if all its slots are. A lock on several names counts as
        held if any name is. The query costs one round trip. Its result may already be stale, so
        never use it as permission to work.

        >>> lock = voters.lock("report", identity="host-1")
        >>> with lock:
        ...     lock.locked(), lock.holder().identity
        (True, 'host-1')
        >>> lock.locked(), lock.holder()
        (False, None)
        """
        return any(map(block_on, self._query_each(self._voters.is_locked)))

    def holder(self) -> Holder | None:
        """Query the voters, and return the lock's holder in any process, or `None`.

        If there are several holders, this is the first of `holders()`.
        """
        return next(iter(self.holders()), None)

    def holders(self) -> list[Holder]:
        """Query the voters, and return all holders of a lock with a `limit` or several names."""
        return [Holder(*fields) for query in self._query_each(self._voters.holders) for fields in block_on(query)]

    async def locked_async(self) -> bool:
        """Return whether the lock is held. This is the asyncio version of `locked`."""
        are_locked = [await await_result(query) for query in self._query_each(self._voters.is_locked)]
        return any(are_locked)

    async def holder_async(self) -> Holder | None:
        """Return the lock's holder, or `None`. This is the asyncio version of `holder`."""
        return next(iter(await self.holders_async()), None)

    async def holders_async(self) -> list[Holder]:
        """Return all holders of the lock. This is the asyncio version of `holders`."""
        found = [await await_result(query) for query in self._query_each(self._voters.holders)]
        return [Holder(*fields) for holders in found for fields in holders]

    def _query_each[T](self, start_query: Callable[[str, _native.LockSettings], T]) -> list[T]:
        """Start one query for each name, concurrently."""
        return [start_query(name, self._settings) for name in self._request().names]

    def _request(self) -> _deadlocks.LeaseRequest:
        if self._fixed_request is None:
            raise SettingError("a lock with a callable name works as a decorator only: pass a fixed name")
        return self._fixed_request

    def _start_acquire(
        self, pace: _native.Pace | None = None, is_holder: bool = False
    ) -> _native.Pending[_native.Lease]:
        if self._settings.hold_in_background:
            _ending.register_hold_finalizer()
        return self._voters.lock(self._request().names, self._settings, pace, is_holder)

    def _check_deadlock(self, blocks_thread: bool, entered: Blocks | None) -> _deadlocks.LeaseRequest:
        """Raise if waiting would deadlock. A single try cannot, so it is checked only if this object is entered."""
        request, wait = self._request(), self._settings.wait
        if entered or (wait != 0 and not self._settings.only_if_free):
            _deadlocks.check_deadlock(request, blocks_event_loop=blocks_thread and wait is None)
        return request

    def _obtain(self, entered: Blocks | None = None) -> Lease:
        request = self._check_deadlock(True, entered)
        while True:
            native = None
            pending = self._start_acquire()
            try:
                native = block_on(pending)
                if native.may_work():
                    return Lease(native, request, is_lock=True)
            except BaseException:
                # For example Ctrl-C. Clean up now, because a stored traceback would keep the request and the lease
                # alive.
                pending.cancel()
                if native is not None:
                    native.release()
                raise
            # The process was paused after the grant, and has lost the lock. Try again.
            block_on(native.release())

    def _enter_block(self) -> Block:
        """Acquire the lock, and return the new block. Called by the native `__enter__`."""
        lease = self._obtain(self._open_blocks)
        try:
            return new_block(lease.__enter__(), sys._getframe().f_back)
        except BaseException:
            lease._native.release()
            raise

    def _leave(self, error: BaseException | None) -> object:
        """Return the lease to release. Called by the native `__exit__`, unless a `with` statement called that."""
        return self._open_blocks.leave(sys._getframe().f_back, error)

    def __await__(self) -> Generator[Any, None, AsyncLease]:
        """Acquire the lock in asyncio, and return an `AsyncLease` that the caller must release."""
        return self._acquire().__await__()

    async def _acquire(self) -> AsyncLease:
        lease = await self._obtain_async()
        lease._native.set_needs_release(True)
        lease._record_hold()
        return lease

    async def _obtain_async(self, entered: Blocks | None = None) -> AsyncLease:
        request, is_holder = self._check_deadlock(False, entered), _admission.is_holder()
        with _deadlocks.WaitingTask(request):
            while True:
                pending = self._start_acquire(_admission.pace(), is_holder)
                lease = AsyncLease(await await_result(pending), request, is_lock=True)
                if lease._native.may_work():
                    break
                await lease.release()
        if not is_holder:
            _admission.record_first_lock(lease)
        return lease

    async def __aenter__(self) -> AsyncLease:
        """Acquire the lock. The current task is cancelled if the work must stop during the block.

        The cancellation can come too late: see `AsyncLease`.
        """
        lease = await self._obtain_async(self._open_async_blocks)
        await lease.__aenter__()
        self._open_async_blocks.append(new_block(lease, sys._getframe().f_back))
        return lease

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        """Release the block's lease. Raise `LeaseLostError` if it was lost."""
        if (lease := self._open_async_blocks.leave(sys._getframe().f_back, error)) is not None:
            await lease.__aexit__(kind, error, traceback)


def unique_names(names: list[str]) -> tuple[str, ...]:
    """Remove duplicate names, as in a transfer from an account to itself. Reject an empty list."""
    if not names:
        raise SettingError("names must not be empty: give at least one")
    return tuple(dict.fromkeys(names))
