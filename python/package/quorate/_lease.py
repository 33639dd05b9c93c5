"""Leases, which represent a held lock or a leadership."""

from __future__ import annotations

import asyncio
import functools
import inspect
import os
import sys
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping
from types import FrameType, TracebackType
from typing import TYPE_CHECKING, NoReturn

from . import _deadlocks, _native
from ._causes import cause_of
from ._names import Name, normalize_name
from ._threads import ThreadCalls
from ._waiting import (
    LOGGER,
    CompletionWatch,
    Duration,
    await_result,
    block_on,
    current_task_or_none,
    optional_milliseconds,
)
from .errors import ForkedError, LeaseLostError, NotHeldError, SettingError

if TYPE_CHECKING:
    from ._native import Pending

_STOP_REASONS = {
    "lapsed": "the lease was not renewed in time; check the voters, and whether this process was stopped",
    "lost": "a majority of the voters has lost the lease",
    "suspended": "the machine or its clock stood still",
    "held-too-long": "hold_at_most has passed",
    "no-heartbeat": "the work did not call heartbeat() within heartbeat_timeout",
}

AWAIT_ACQUIRE_MESSAGE = (
    "acquire() would block the event loop: write `lease = await lock`, or `async with lock as lease:`"
)


class _Terms(Mapping[Name, int]):
    """A mapping from names to terms that accepts every form of a name, such as 42, "42" or b"42"."""

    def __init__(self, terms: Iterable[tuple[str, int]]) -> None:
        self._terms = dict(terms)

    def __getitem__(self, name: Name) -> int:
        try:
            return self._terms[normalize_name(name)]
        except KeyError, SettingError:
            raise KeyError(name) from None

    def __iter__(self) -> Iterator[str]:
        return iter(self._terms)

    def __len__(self) -> int:
        return len(self._terms)

    def __repr__(self) -> str:
        return repr(self._terms)


class _AnyLease:
    """The non-blocking members that `Lease` and `AsyncLease` share."""

    #: Whether the release has been requested, and only waits for `to_thread` calls.
    _is_ending = False
    _has_warned_of_stop = False

    def __init__(self, native: _native.Lease, request: _deadlocks.LeaseRequest, is_lock: bool = False) -> None:
        self._native = native
        self._request = request
        # The block of a lost lock raises an error. The block of a lost leadership does not.
        self._is_lock = is_lock
        self._has_block = False
        self._warned_pid: int | None = None

    @property
    def name(self) -> str:
        """The name of the lock or the election.

        For a lock with a `limit`, this is the name of the slot. For `Voters.lock_all`, it is all
        names joined by commas.
        """
        return self._native.name

    @property
    def term(self) -> int:
        """The fencing token, which is larger than the term of every earlier holder of this name.

        Send it with every write, and have the resource reject smaller terms. It is less than 2**53.

        Raises:
            TypeError: The lease covers several names. Use `terms` instead.
        """
        if len(self._request.names) > 1:
            raise TypeError("a lease on several names has one term per name: use `lease.terms[name]`")
        return self._native.term

    @property
    def terms(self) -> Mapping[Name, int]:
        """The fencing token of each name, for a lease from `Voters.lock_all`."""
        return _Terms(self._native.terms)

    @property
    def slot(self) -> int:
        """The zero-based slot index, for a lock with a `limit`.

        Concurrent holders have different slots. Each slot has its own sequence of terms.
        """
        return self._native.slot

    def __bool__(self) -> bool:
        """Return whether the work may continue.

        The lease becomes false early enough to finish an operation in progress: by default 30% of
        the TTL before another process can acquire the name, unless this process was suspended. Each
        call reads the clock, so it needs no network and is correct even after the process was
        paused.

        Once false, the lease stays false. The first false result logs a warning, unless the lease
        was released or is being handed over.
        """
        if self._native.may_work():
            return True
        self._warn_of_stop()
        if not self._native.is_in_owner_process() and self._warned_pid != os.getpid():
            self._warned_pid = os.getpid()
            LOGGER.warning(
                "the lease of %r belongs to the parent process, so it is always false in this child of a fork "
                "(pid %d): take the lock or campaign after the fork, or pass on its term",
                self.name,
                os.getpid(),
            )
        return False

    def _warn_of_stop(self) -> None:
        """Warn once that the work must stop early. It raises no error, so it would otherwise look complete."""
        reason = self._native.stop_reason()
        if reason is None or reason == "released" or self._has_warned_of_stop:
            return
        self._has_warned_of_stop = True
        self._native.warn(
            f"the work under the lease of {self.name!r} (term {self._native.term}) has to stop early, "
            f"and may be incomplete: {_STOP_REASONS.get(reason, reason)}"
        )

    def _warn_if_unconfirmed(self, is_confirmed: bool) -> bool:
        if not is_confirmed and self._native.may_work():
            self._native.warn(
                f"no majority of the voters has confirmed the lease of {self.name!r}: work may be left undone"
            )
        self._warn_of_stop()
        return is_confirmed

    def remaining(self) -> float:
        """Return the number of seconds for which no other process can hold the name.

        Use it as the timeout of requests that must not outlast the lease. It never reaches beyond
        an election's `heartbeat_timeout`.
        """
        return self._native.remaining()

    def heartbeat(self) -> None:
        """Report that the work makes progress, which starts the election's `heartbeat_timeout` anew.

        Call it from the work itself, between its actions. A separate thread or task would go on
        calling it while the work hangs. The call sends no request and does not block.

        A heartbeat also counts while the work is stopping. It has no effect once the timeout has
        passed, without a timeout, or on a lock.

        Raises:
            ForkedError: The lease belongs to the parent process.

        >>> for leadership in voters.election("outbox", heartbeat_timeout=60):
        ...     while leadership:
        ...         print("sent a batch")
        ...         leadership.heartbeat()
        ...         break
        ...     break
        sent a batch
        """
        self._native.heartbeat()

    def _begin_block(self) -> None:
        if not self._native.is_in_owner_process():
            raise ForkedError
        if self._has_block or not self._native.is_unreleased():
            raise NotHeldError("this lease has been released, or is already in a `with` block: acquire a new one")
        self._has_block = True
        # The work ends with the block, even if the event loop is closed while the block is open.
        self._native.set_needs_release(False)
        self._record_hold(sys._getframe(1))

    def _record_exit(self, error: BaseException) -> None:
        """Record the exception that leaves the loop or block as the cause of the leadership's end."""
        if not self._is_lock:
            self._native.set_cause(cause_of(error))

    def _leave_soon(self, error: BaseException | None) -> None:
        """End the lease's block without waiting for the release."""
        if self._native.is_in_owner_process():
            self._native.leave(error)

    def _record_hold(self, entering: FrameType | None = None) -> None:
        self._hold_record = _deadlocks.record_hold(self, self._request, entering)

    def __reduce__(self) -> tuple[object, ...]:
        raise TypeError("a lease cannot be pickled or copied: pass its term instead")

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name!r}, term {self._native.term}, {self.remaining():.1f} s remaining>"


class Lease(_AnyLease, _native.LeaseBlock):
    """A lock or a leadership that this process holds.

    The lease is true while the work may continue, and is renewed in the background. Release it with
    `release()`, or use it in a `with` statement.

    >>> lease = voters.lock("invoice-42").acquire()
    >>> bool(lease), lease.remaining() > 5
    (True, True)
    >>> lease.release()
    >>> bool(lease), lease.remaining()
    (False, 0.0)
    """

    if not TYPE_CHECKING:

        def __await__(self) -> NoReturn:
            """Reject an `await lock.acquire()` that `acquire` did not detect, and release the lock."""
            if self._is_lock and self._native.is_unreleased() and not self._has_block:
                self.release()
            raise TypeError(AWAIT_ACQUIRE_MESSAGE)

    def verify(self) -> bool:
        """Return whether a majority of the voters confirms the lease after this call has started.

        Use it before an operation that cannot be fenced with `term`. It costs one round trip. Keep
        the lease during the operation, and finish within `remaining()`. Only your own release can
        shorten that time.
        """
        return self._warn_if_unconfirmed(block_on(self._native.verify()))

    def wait(self, timeout: Duration | None = None) -> str | None:
        """Block until the work must stop, and return the reason.

        Args:
            timeout: Seconds or a `timedelta`. `None` waits indefinitely.

        Returns:
            `None` if the timeout expired, or else one of these strings.
            "released": The lease was released, or must be released for a pause or a handover.
            "lapsed": A majority of the voters was unreachable for too long, or the process was
                stopped.
            "lost": A majority of the voters lost its data.
            "suspended": The machine was suspended, or its clock stopped.
            "held-too-long": `hold_at_most` has passed.
            "no-heartbeat": `heartbeat_timeout` has passed.
        """
        reason = block_on(self._native.wait(optional_milliseconds("timeout", timeout)))
        self._warn_of_stop()
        return reason

    def release(self) -> None:
        """Release the lease, so that the next holder can acquire it immediately.

        Stop your work first. Further calls do nothing.
        """
        block_on(self._native.release())

    def __enter__(self) -> Lease:
        """Return the lease, which is released when the block exits. A lease can be entered only once."""
        self._begin_block()
        return self

    def _finish_exit(self, releasing: Pending[None], is_lost: bool) -> None:
        """Wait for the release that the native `__exit__` has started, and raise if a lock was lost."""
        block_on(releasing)
        if is_lost and self._is_lock:
            raise LeaseLostError(self.name, self._native.term)


class AsyncLease(_AnyLease):
    """A lock or a leadership that this process holds: the asyncio version of `Lease`.

    `async with lease:` cancels its task when the work must stop. The block of a lock then raises
    `LeaseLostError`. The block of a leadership exits without an error.

    The cancellation can come too late. If the process gets very little CPU time, or its event loop
    is blocked, the task can run up to its next `await` after the lease has ended, and may pass one
    `await asyncio.sleep(0)`. So check `if lease:` before each action, and send `term` with each write.
    """

    _task: asyncio.Task[object] | None = None
    _watch: asyncio.TimerHandle | CompletionWatch
    _has_cancelled = False
    _prior_cancels = 0

    def __init__(self, native: _native.Lease, request: _deadlocks.LeaseRequest, is_lock: bool = False) -> None:
        super().__init__(native, request, is_lock)
        self._threads = ThreadCalls()

    async def to_thread[**P, T](self, function: Callable[P, T], /, *arguments: P.args, **named: P.kwargs) -> T:
        """Run `function` like `asyncio.to_thread`, and do not release the lease until it returns.

        If the task is cancelled, a function that has not started is skipped, and a running function
        is awaited. A second cancellation ends that wait, and the lease is released when the
        function returns. The lease can still be lost meanwhile, so a long function should check
        `if lease:` between its steps.

        Raises:
            LeaseLostError: The lease was lost before the function started. The function was not
                called.
            NotHeldError: The lease has been released.

        >>> import asyncio
        >>> async def pay():
        ...     async with voters.lock("invoice-42", wait=15) as lease:
        ...         await lease.to_thread(charge, "invoice 42", token=lease.term)
        >>> asyncio.run(pay())
        charged invoice 42
        """
        if inspect.iscoroutinefunction(function):
            raise TypeError("to_thread() is for blocking functions, and would not run a coroutine: await it directly")
        if not self._native.is_in_owner_process():
            raise ForkedError
        if self._is_ending or not self._native.is_unreleased():
            raise NotHeldError("this lease has been released: call to_thread() before its block or loop iteration ends")

        # The closure keeps the lease alive, so garbage collection cannot release it while the thread runs.
        def work() -> T:
            if self._native.is_lost():
                raise LeaseLostError(self.name, self._native.term)
            return function(*arguments, **named)

        return await self._threads.run(work)

    async def verify(self) -> bool:
        """Return whether a majority of the voters confirms the lease. See `Lease.verify`."""
        return self._warn_if_unconfirmed(await await_result(self._native.verify()))

    async def wait(self, timeout: Duration | None = None) -> str | None:
        """Wait until the work must stop, and return the reason. See `Lease.wait`."""
        reason = await await_result(self._native.wait(optional_milliseconds("timeout", timeout)))
        self._warn_of_stop()
        return reason

    async def release(self) -> None:
        """Wait for all `to_thread` calls to return, then release the lease. See `Lease.release`."""
        if self._native.is_in_owner_process():
            await self._wait_for_threads(self._release_soon)
        await await_result(self._native.release())

    async def _wait_for_threads(self, if_cancelled: Callable[[], None]) -> None:
        self._is_ending = True
        try:
            await self._threads.wait()
        except BaseException:
            if_cancelled()
            raise

    def _release_soon(self) -> None:
        self._after_threads(self._native.release)

    def _leave_soon(self, error: BaseException | None) -> None:
        self._task = None
        self._after_threads(functools.partial(self._native.leave, error))

    def _after_threads(self, release: Callable[[], object]) -> None:
        self._is_ending = True
        if self._native.is_in_owner_process():
            self._threads.then(release)

    async def __aenter__(self) -> AsyncLease:
        """Return the lease, and cancel the current task if the work must stop during the block."""
        self._begin_block()
        self._task = task = asyncio.current_task()
        if task is not None:
            self._prior_cancels = task.cancelling()
        if (delay := self._native.watch_delay()) is None:
            self._start_watch()
        else:
            self._watch = asyncio.get_running_loop().call_later(delay, self._weakly(AsyncLease._watch_or_cancel))
        return self

    def _weakly(self, method: Callable[[AsyncLease], None]) -> Callable[[], None]:
        """Bind a callback for the event loop. A strong reference would keep the lease held if the loop ended early."""
        weak_self = weakref.ref(self)
        return lambda: None if (lease := weak_self()) is None else method(lease)

    def _watch_or_cancel(self) -> None:
        if self._native.may_work():
            self._start_watch()
        else:
            self._cancel()

    def _start_watch(self) -> None:
        self._watch = watch = CompletionWatch(self._native.wait())
        watch.start(self._weakly(AsyncLease._cancel))

    def _cancel(self) -> None:
        # The body may release the lease itself, and then continue.
        if self._has_cancelled or self._task is None or self._task.done() or not self._native.is_unreleased():
            return
        self._warn_of_stop()
        self._has_cancelled = True
        self._task.cancel()

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> bool:
        """Release the lease. Raise `LeaseLostError` if it is a lock that was lost."""
        task, self._task = self._task, None
        self._watch.cancel()
        is_own_cancel = self._has_cancelled and kind is asyncio.CancelledError
        # If other code also cancelled the task, propagate the error.
        if self._has_cancelled and task is not None and task.uncancel() > self._prior_cancels:
            is_own_cancel = False
        try:
            if error is not None:
                self._record_exit(error)
        finally:
            is_lost = await self._leave(error)
        if self._is_lock and (is_own_cancel or (is_lost and kind is None)):
            raise LeaseLostError(self.name, self._native.term) from error
        return is_own_cancel

    async def _leave(self, error: BaseException | None) -> bool:
        """Release the lease at the end of its block. Return whether it had been lost."""
        is_cancelled = isinstance(error, (asyncio.CancelledError, KeyboardInterrupt))
        if (
            not self._native.is_in_owner_process()
            or current_task_or_none() is None
            or (is_cancelled and self._threads.running())
        ):
            is_lost = self._native.is_lost()
            self._leave_soon(error)
            return is_lost
        await self._wait_for_threads(functools.partial(self._leave_soon, error))
        is_lost = self._native.is_lost()
        await await_result(self._native.leave(error))
        return is_lost
