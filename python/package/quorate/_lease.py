"""What a program has while it holds a lock or leads."""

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
from ._names import Name, text_of
from ._threads import Threads
from ._waiting import LOGGER, Duration, T, Watch, finish, finish_async, limit, this_task
from .errors import ForkedError, LeaseLostError, NotHeldError, SettingError

if TYPE_CHECKING:
    from typing_extensions import ParamSpec

    from ._native import Pending

    P = ParamSpec("P")

#: How often a body is cancelled at most, and how many seconds lie in between at least.
_MAX_CUTS, _AGAIN = 100, 0.01

_STOP_REASONS = {
    "lapsed": "the lease was not renewed in time; check the voters, and whether this process was stopped",
    "lost": "a majority of the voters has lost the lease",
    "suspended": "the machine or its clock stood still",
    "held-too-long": "hold_at_most has passed",
}

AWAIT_THE_LOCK = "acquire() would block the event loop: write `lease = await lock`, or `async with lock as lease:`"


class _Terms(Mapping[Name, int]):
    """Finds a name in each of its forms."""

    def __init__(self, terms: Iterable[tuple[str, int]]) -> None:
        self._terms = dict(terms)

    def __getitem__(self, name: Name) -> int:
        try:
            return self._terms[text_of(name)]
        except (KeyError, SettingError):
            raise KeyError(name) from None

    def __iter__(self) -> Iterator[str]:
        return iter(self._terms)

    def __len__(self) -> int:
        return len(self._terms)

    def __repr__(self) -> str:
        return repr(self._terms)


class _AnyLease:
    """What can be asked without waiting."""

    #: Whether its release only waits for the functions of `to_thread`.
    _is_ending = False
    _has_warned_of_stop = False

    def __init__(self, native: _native.Lease, wanted: _deadlocks.Wanted, is_lock: bool = False) -> None:
        self._native = native
        self._wanted = wanted
        # If a lock is lost, its block ends with an error. A candidate campaigns again.
        self._is_lock = is_lock
        self._has_block = False
        self._warned_in: int | None = None

    @property
    def name(self) -> str:
        """The name of the lock or the election. With a `limit` that of the slot; of several names, all with commas."""
        return self._native.name

    @property
    def term(self) -> int:
        """The fencing token: larger than that of everybody who had this name before.

        Send it with every write, and let the resource refuse smaller ones. Below 2**53.
        """
        if len(self._wanted.names) > 1:
            raise TypeError("each of several names has a term of its own: use `lease.terms[name]`")
        return self._native.term

    @property
    def terms(self) -> Mapping[Name, int]:
        """The term of each name, for a lease of `Voters.lock_all`."""
        return _Terms(self._native.terms)

    @property
    def slot(self) -> int:
        """Which slot of a lock with a `limit` this is, from 0. No two holders have the same. Each has its own terms."""
        return self._native.slot

    def __bool__(self) -> bool:
        """Whether the work may go on.

        False early enough to finish what was begun: three tenths of the ttl before anybody else can have the name,
        unless the process was suspended. Compares the time at each call, so it needs no network and is right after a
        pause. Once false it stays false. Unless it was released or is handed over, the first false logs a warning.
        """
        if self._native.may_work():
            return True
        self._warn_of_stop()
        if not self._native.is_ours() and self._warned_in != os.getpid():
            self._warned_in = os.getpid()
            LOGGER.warning(
                "the lease of %r belongs to the parent process, so it is always false in this child of a fork "
                "(pid %d): take the lock or campaign after the fork, or pass on its term",
                self.name,
                os.getpid(),
            )
        return False

    def _warn_of_stop(self) -> None:
        """Work that stops in time ends without an error, and would look complete."""
        reason = self._native.stop_reason()
        if reason is None or reason == "released" or self._has_warned_of_stop:
            return
        self._has_warned_of_stop = True
        self._native.warn(
            f"the work under the lease of {self.name!r} (term {self._native.term}) has to stop early, "
            f"and may be incomplete: {_STOP_REASONS.get(reason, reason)}"
        )

    def _verified(self, is_confirmed: bool) -> bool:
        if not is_confirmed and self._native.may_work():
            self._native.warn(
                f"no majority of the voters has confirmed the lease of {self.name!r}: work may be left undone"
            )
        self._warn_of_stop()
        return is_confirmed

    def remaining(self) -> float:
        """For how many seconds certainly nobody else has the name: a timeout for requests that must not last longer."""
        return self._native.remaining()

    def _begin_block(self) -> None:
        if not self._native.is_ours():
            raise ForkedError
        if self._has_block or not self._native.is_kept():
            raise NotHeldError("this lease has been released, or has a `with` block already: acquire the next one")
        self._has_block = True
        # The work ends with the block, also if its event loop is closed inside of it.
        self._native.set_needs_release(False)
        self._note_hold(sys._getframe(1))

    def _leave_soon(self, error: BaseException | None) -> None:
        """Ends its block without waiting."""
        if self._native.is_ours():
            self._native.leave(error)

    def _note_hold(self, entering: FrameType | None = None) -> None:
        self._noted = _deadlocks.note_hold(self, self._wanted, entering)

    def __reduce__(self) -> tuple[object, ...]:
        raise TypeError("a lease belongs to the process that has it: pass on its term")

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name!r}, term {self._native.term}, {self.remaining():.1f} s remaining>"


class Lease(_AnyLease, _native.LeaseBlock):
    """A lock or a leadership that this process has. True while its work may go on.

    >>> lease = voters.lock("invoice-42").acquire()
    >>> bool(lease), lease.remaining() > 5
    (True, True)
    >>> lease.release()
    >>> bool(lease), lease.remaining()
    (False, 0.0)
    """

    if not TYPE_CHECKING:

        def __await__(self) -> NoReturn:
            """For what `acquire` has not recognized as an `await`."""
            if self._is_lock and self._native.is_kept() and not self._has_block:
                self.release()
            raise TypeError(AWAIT_THE_LOCK)

    def verify(self) -> bool:
        """Asks the voters: true only if a majority of them confirmed the lease after the call.

        For acts that no resource can refuse. Costs a round trip. Keep the lease during the act, and finish within
        `remaining()`: only your own release ends that time early.
        """
        return self._verified(finish(self._native.verify()))

    def wait(self, timeout: Duration | None = None) -> str | None:
        """Waits until the work must stop, and says why; `None` once the timeout has passed.

        "released" (also if it is to be released for a pause or a handover), "lapsed" (no majority of the voters could
        be reached for too long, or the process was stopped), "lost" (a majority lost its data), "suspended" (the
        machine or its clock stood still) or "held-too-long" (`hold_at_most` has passed).
        """
        reason = finish(self._native.wait(limit("timeout", timeout)))
        self._warn_of_stop()
        return reason

    def release(self) -> None:
        """Lets the next one have it at once. Call this when the work has stopped; a second call does nothing."""
        finish(self._native.release())

    def __enter__(self) -> Lease:
        self._begin_block()
        return self

    def _left(self, releasing: Pending[None], is_lost: bool) -> None:
        """What is left to do once `__exit__` of the native module has begun the release."""
        finish(releasing)
        if is_lost and self._is_lock:
            raise LeaseLostError(self.name, self._native.term)


class AsyncLease(_AnyLease):
    """The same for asyncio.

    `async with lease:` cancels its task when the work must stop. Then the block of a lock ends with a `LeaseLostError`,
    and that of a leadership without an error.
    """

    _task: asyncio.Task[object] | None = None
    _cuts = 0
    _others = 0

    def __init__(self, native: _native.Lease, wanted: _deadlocks.Wanted, is_lock: bool = False) -> None:
        super().__init__(native, wanted, is_lock)
        self._threads = Threads()

    async def to_thread(self, function: Callable[P, T], /, *arguments: P.args, **named: P.kwargs) -> T:
        """As `asyncio.to_thread`, but the lease is not released before the function has returned.

        If the task is cancelled, a function that has not begun is dropped, and one that runs is waited for. A second
        cancellation ends that wait, and the lease is released when the function returns. A lease can still be lost
        meanwhile, so a long function asks `if lease:` between its steps. If it is lost before the function has begun,
        this raises a `LeaseLostError` and does not call it.

        >>> import asyncio
        >>> async def pay():
        ...     async with voters.lock("invoice-42", wait=5) as lease:
        ...         await lease.to_thread(charge, "invoice 42", token=lease.term)
        >>> asyncio.run(pay())
        charged invoice 42
        """
        if inspect.iscoroutinefunction(function):
            raise TypeError("to_thread() is for blocking functions, and would not run a coroutine: await it directly")
        if not self._native.is_ours():
            raise ForkedError
        if self._is_ending or not self._native.is_kept():
            raise NotHeldError("this lease has been released: call to_thread() before its block or its turn ends")

        # By this the thread also refers to the lease, which garbage collection would release.
        def work() -> T:
            if self._native.is_lost():
                raise LeaseLostError(self.name, self._native.term)
            return function(*arguments, **named)

        return await self._threads.run(work)

    async def verify(self) -> bool:
        """As `Lease.verify`."""
        return self._verified(await finish_async(self._native.verify()))

    async def wait(self, timeout: Duration | None = None) -> str | None:
        """As `Lease.wait`."""
        reason = await finish_async(self._native.wait(limit("timeout", timeout)))
        self._warn_of_stop()
        return reason

    async def release(self) -> None:
        """As `Lease.release`, once the functions of `to_thread` have returned."""
        if self._native.is_ours():
            await self._wait_for_threads(self._release_soon)
        await finish_async(self._native.release())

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
        if self._native.is_ours():
            self._threads.then(release)

    async def __aenter__(self) -> AsyncLease:
        self._begin_block()
        self._task = task = asyncio.current_task()
        if sys.version_info >= (3, 11) and task is not None:
            self._others = task.cancelling()
        # The native module keeps the callback. That must not keep the lease if the event loop ends inside of the block.
        this = weakref.ref(self)

        def cut() -> None:
            if (lease := this()) is not None:
                lease._cancel()

        self._watch = Watch(self._native.wait(), cut)
        self._watch.start()
        return self

    def _cancel(self) -> None:
        # The body itself may release it, and go on.
        if self._task is None or self._task.done() or not self._native.is_kept():
            return
        self._warn_of_stop()
        self._cuts += 1
        self._task.cancel()
        # `asyncio.wait_for` may have dropped it. The clean-up of others has nine tenths of the remaining time.
        if sys.version_info < (3, 12) and self._cuts < _MAX_CUTS:
            asyncio.get_running_loop().call_later(max(self.remaining() * 0.9, _AGAIN), self._cancel)

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> bool:
        task, self._task = self._task, None
        self._watch.cancel()
        is_cut = self._cuts > 0 and kind is asyncio.CancelledError
        # Python 3.11 counts who wants the task to end. If somebody else does, too, the error is theirs.
        if sys.version_info >= (3, 11) and task is not None:
            for _ in range(self._cuts):
                task.uncancel()
            is_cut = is_cut and task.cancelling() <= self._others
        is_lost = await self._leave(error)
        if self._is_lock and (is_cut or (is_lost and kind is None)):
            raise LeaseLostError(self.name, self._native.term) from error
        return is_cut

    async def _leave(self, error: BaseException | None) -> bool:
        """Releases it at the end of its block. Returns whether it was lost before."""
        is_cancelled = isinstance(error, (asyncio.CancelledError, KeyboardInterrupt))
        if not self._native.is_ours() or this_task() is None or (is_cancelled and self._threads.running()):
            is_lost = self._native.is_lost()
            self._leave_soon(error)
            return is_lost
        await self._wait_for_threads(functools.partial(self._leave_soon, error))
        is_lost = self._native.is_lost()
        await finish_async(self._native.leave(error))
        return is_lost
