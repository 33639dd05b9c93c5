"""Leader election, for long-running work that only one process may do at a time."""

from __future__ import annotations

import json
import os
import sys
import weakref
from collections.abc import AsyncIterator, Iterator
from typing import TYPE_CHECKING, Any, NoReturn

from . import _deadlocks, _ending, _green, _native
from ._causes import cause_of
from ._lease import AsyncLease, Lease
from ._observing import Events, Leader
from ._waiting import LOGGER, Duration, await_result, block_on, optional_milliseconds
from .errors import QuorateError, StillHeldError

if TYPE_CHECKING:
    from ._native import Pending


class Election(_native.CandidateBlock):
    """An election in which this process is a candidate. Create it with `Voters.election`.

    Iterate over it with `for` or `async for`. Each iteration starts when this process is elected,
    and yields the leadership as a `Lease` or an `AsyncLease`. The leadership is released when the
    iteration ends for any reason. To end the loop after the running action, as at SIGTERM, call
    `finish()`.

    The history records why each leadership has ended. An `Exception` that leaves the loop or a
    `with` block is an error. `finish()`, Ctrl-C and an exception from the handler of SIGTERM are a
    shutdown. `break`, `stop()`, `sys.exit()` and a cancellation are a resignation. The loop cannot
    see an exception if you store its iterator, or wrap it in a generator of your own.

    If a framework owns the main loop, call `start()` to campaign in the background, and check
    `leadership` before each operation.

    >>> for leadership in voters.election("scheduler"):
    ...     while leadership:
    ...         print("working")
    ...         break
    ...     break
    working
    """

    def __init__(self, native: _native.Election, request: _deadlocks.LeaseRequest) -> None:
        self._native, self._request = native, request
        # The latest result of `campaign`, and a native handle to release it after the program has dropped it.
        self._last_lease: tuple[weakref.ref[Lease], _native.Lease] | None = None
        # The PID that called `start`, or that of a forked child that has already logged its warning.
        self._started_pid: int | None = None

    def __bool__(self) -> NoReturn:
        """Raise `TypeError`, because `if election:` would otherwise do the work on every host."""
        raise TypeError("an election has no truth value: check its `leadership` instead")

    def campaign(self, wait: Duration | None = None) -> Lease:
        """Block until this process is elected, and return the leadership.

        Each thread that campaigns needs its own `Election`. If you drop the leadership without
        releasing it, it stays held until this object campaigns again or the program exits.

        Args:
            wait: The timeout, in seconds or as a `timedelta`. 0 tries once, and `None` waits
                indefinitely.

        Raises:
            NotAcquiredError: The timeout expired. A `TakenError` names the current leader.
            StillHeldError: The previous leadership has not been released.
            QuorateError: `finish()` was called before or during the campaign.
        """
        if (lease := self._campaign(wait)) is None:
            raise QuorateError(
                f"finish() has ended the campaigns for {self._request.names[0]!r}: create a new election"
            )
        self._last_lease = weakref.ref(lease), lease._native.clone_handle()
        lease._native.set_needs_release(True)
        return lease

    def _campaign(self, wait: Duration | None = None) -> Lease | None:
        """Return the next leadership, or `None` after `finish()`."""
        limit_ms = optional_milliseconds("wait", wait)
        if self._last_lease is not None:
            returned, native = self._last_lease
            if returned() is None and native.is_unreleased():
                block_on(native.release())
            elif native.is_unreleased():
                # After a heartbeat timeout, the campaign itself would wait for this release.
                raise StillHeldError(native.term)
        won = block_on(self._native.campaign(limit_ms))
        return None if won is None else Lease(won, self._request)

    def __iter__(self) -> Iterator[Lease]:
        """Campaign until `finish()`. Yield each leadership, and release it when its iteration ends."""
        latest = _LatestLease[Lease]()
        return _native.Loop(self._leaderships(latest), latest.record_exit)

    def _leaderships(self, latest: _LatestLease[Lease]) -> Iterator[Lease]:
        while (lease := self._campaign()) is not None:
            try:
                latest.lease = lease
                # For deadlock detection, the loop body counts as the lease's `with` block.
                lease._record_hold(sys._getframe())
                yield lease
                # Raises `ForkedError` in a forked child that continues its parent's loop.
                lease.release()
            finally:
                lease.__exit__(None, None, None)

    def __aiter__(self) -> AsyncIterator[AsyncLease]:
        """Campaign until `finish()`, like `__iter__`, and yield each leadership as an `AsyncLease`."""
        leaderships = _AsyncLeaderships(self._native, self._request)
        return _native.Loop(leaderships, leaderships.record_exit)

    def leader(self) -> Leader | None:
        """Return the leader as last seen by this process, or `None`.

        The first call starts watching the election.
        """
        leader = self._native.leader()
        return None if leader is None else Leader(*leader)

    def status(self) -> dict[str, Any]:
        """Return this process's view of the election.

        The result is the status document described in docs/reference/http-api.md. Its "history"
        lists the most recent leaderships of all candidates.
        """
        status: dict[str, Any] = json.loads(self._native.status())
        return status

    def events(self) -> Events:
        """Return an iterator over the election's current state and every later change.

        The first call starts watching the election.
        """
        return Events(self._native.events(), self)

    def start(self) -> Election:
        """Start campaigning in the background, and return this election.

        The candidate campaigns again after each lost leadership, until you call `finish()` or
        `stop()`, or drop this object. A forked child takes part only after it has called `start()`
        itself.

        `with voters.election("beat") as election:` calls `start()` and `stop()` for you. If several
        blocks share the object, the last block to exit stops it.

        >>> election = voters.election("beat").start()
        >>> leadership = election.leadership       # before each operation; None on a standby
        >>> election.stop()                        # when the work has stopped
        """
        _green.register_log_hub()
        self._native.start()
        _ending.register_election(self)
        self._started_pid = os.getpid()
        return self

    @property
    def leadership(self) -> Lease | None:
        """The leadership won after `start()`, or `None` if this process may not work right now."""
        native = self._native.leadership()
        if native is None and self._started_pid not in (None, os.getpid()):
            self._started_pid = os.getpid()
            LOGGER.warning(
                "the election %r was started before a fork, so this child (pid %d) takes no part and never leads: "
                "call start() after the fork, such as in gunicorn's post_fork or Celery's worker_process_init",
                self._request.names[0],
                os.getpid(),
            )
        return None if native is None else Lease(native, self._request)

    def finish(self) -> None:
        """Ask the work to end after its running action, as at SIGTERM, and campaign no more.

        Any thread or signal handler may call this. The call does not block, releases nothing, and
        cannot be undone.

        The leadership becomes false, and stays held until the work releases it. In a loop, that is at
        the end of the iteration. After `start()`, it is at `stop()`, and `leadership` is `None`
        meanwhile. A task in `async with leadership:` is cancelled, as at any handover.

        Loops over the election end, on a standby at once. `campaign()` raises `QuorateError`.

        The history records a shutdown, even if the work then raises an exception. So call this
        before you close anything that the work uses, such as a database pool.

        >>> election = voters.election("mailer")
        >>> for leadership in election:
        ...     while leadership:
        ...         election.finish()                  # as by a handler for SIGTERM
        ...         print("finished the action")
        finished the action
        """
        self._native.finish()

    def stop(self) -> None:
        """Stop the background campaign, and release its leadership. Stop your work first."""
        self._finish_exit(self._native.stop())

    def _record_exit(self, error: BaseException) -> None:
        """Record the exception that leaves the last block as the cause of the leadership's end."""
        if (native := self._native.leadership()) is not None:
            native.set_cause(cause_of(error))

    def _finish_exit(self, stopping: Pending[None] | None) -> None:
        """Wait for the stop that `stop` or the native `__exit__` has started."""
        self._started_pid = None
        if stopping is not None:
            block_on(stopping)


class _LatestLease[T: (Lease, AsyncLease)]:
    """The latest leadership of one loop. An exception in that loop must not reach another loop's leadership."""

    lease: T | None = None

    def record_exit(self, error: BaseException) -> None:
        if self.lease is not None:
            self.lease._record_exit(error)


class _AsyncLeaderships(_LatestLease[AsyncLease], AsyncIterator[AsyncLease]):
    """The iterator behind `async for`. An async generator would be finalized late, delaying the release."""

    def __init__(self, native: _native.Election, request: _deadlocks.LeaseRequest) -> None:
        self._native, self._request = native, request

    async def __anext__(self) -> AsyncLease:
        if self.lease is not None:
            await self.lease.release()
        if (native := await await_result(self._native.campaign(None))) is None:
            raise StopAsyncIteration
        self.lease = AsyncLease(native, self._request)
        return self.lease

    def __del__(self) -> None:
        if self.lease is not None:
            self.lease._release_soon()
