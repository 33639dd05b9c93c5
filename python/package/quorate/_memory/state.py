"""The table of holders, and the operations that wait for it to change."""

from __future__ import annotations

import itertools
import math
import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from .._waiting import LOGGER
from ..errors import NotHeldError, QuorateError

if TYPE_CHECKING:
    from .._native import Inbox, LeaderFields


#: What an attempt returns while its operation has to wait.
NOT_YET: Any = object()


class Key(NamedTuple):
    """One slot of a name, which has at most one holder."""

    prefix: str
    name: str
    slot: int = 0

    def slot_name(self) -> str:
        """Return the slot's name as real voters spell it, with a no-break space."""
        return f"{self.name}\xa0#{self.slot}" if self.slot else self.name


class State:
    """The state of one `quorate.testing.Voters`."""

    def __init__(self) -> None:
        self.holders: dict[Key, Lease] = {}
        self.terms = itertools.count(1)
        #: Called with each lease that begins or ends.
        self.observers: list[Callable[[Lease], None]] = []
        #: The pending operations, oldest first.
        self.waiting: list[Pending[Any]] = []
        # Re-entrant, because changes cause changes, and garbage collection may release a lease at any moment.
        self._guard = threading.RLock()
        self._depth = self._changes = 0

    @contextmanager
    def change(self) -> Iterator[None]:
        """Lock the state for a change, and then retry each pending operation."""
        with self._guard:
            self._depth += 1
            self._changes += 1
            try:
                yield
                seen = None
                while self._depth == 1 and seen != self._changes:
                    seen = self._changes
                    for pending in list(self.waiting):
                        pending.attempt()
            finally:
                self._depth -= 1

    def call_later(self, milliseconds: int, change: Callable[[], object]) -> threading.Timer:
        """Apply `change` after a delay, unless the returned timer is cancelled."""

        def make() -> None:
            with self.change():
                change()

        timer = threading.Timer(milliseconds / 1000, make)
        timer.daemon = True
        timer.start()
        return timer

    def done[T](self, result: T) -> Pending[T]:
        return Pending(self, lambda: result)

    def lose(self, name: str, slot: int | None, reason: str) -> None:
        with self.change():
            keys = [key for key in self.holders if name in (key.name, key.slot_name()) and slot in (None, key.slot)]
            leases = [self.holders[key] for key in keys]
            if not leases:
                held = ", ".join(sorted({repr(key.name) for key in self.holders})) or "none"
                raise NotHeldError(f"cannot lose {name!r}, which is not held: acquire it first. Names held: {held}")
            for lease in leases:
                lease.end(reason)


class Pending[T]:
    """A pending operation.

    `attempt` returns the result or `NOT_YET`. After `limit` milliseconds, `on_timeout` returns the
    result or raises.
    """

    def __init__(
        self,
        state: State,
        attempt: Callable[[], T],
        limit: int | None = None,
        on_timeout: Callable[[], Any] = lambda: None,
    ) -> None:
        self._state, self._attempt = state, attempt
        self._ended = threading.Event()
        self._callback: Callable[[], object] | None = None
        self._outcome: list[Any] = []
        self._timer: threading.Timer | None = None
        with state.change():
            state.waiting.append(self)
        with state.change():
            if limit == 0:
                self._try_complete(on_timeout)
            elif limit is not None and not self._ended.is_set():
                self._timer = state.call_later(limit, lambda: self._try_complete(on_timeout))

    def attempt(self) -> None:
        self._try_complete(self._attempt)

    def _try_complete(self, step: Callable[[], Any]) -> None:
        if self._ended.is_set():
            return
        try:
            outcome = step()
        except QuorateError as error:
            outcome = error
        if outcome is NOT_YET:
            return
        self._outcome.append(outcome)
        self._state.waiting.remove(self)
        self._ended.set()
        if self._timer is not None:
            self._timer.cancel()
        if self._callback is not None:
            self._callback()

    def wait(self, is_main_thread: bool) -> T:
        try:
            self._ended.wait()
            return self.result()
        finally:
            self.cancel()

    def then(self, inbox: Inbox, key: int) -> None:
        with self._state.change():
            self._callback = partial(inbox.wake, key)
            if self._ended.is_set():
                self._callback()

    def check_deadline(self) -> None:
        """Do nothing, because in-memory leases never lapse."""

    def result(self) -> T:
        outcome: T = self._outcome.pop()
        if isinstance(outcome, QuorateError):
            raise outcome
        return outcome

    def cancel(self) -> None:
        with self._state.change():
            self._callback = None
            self._try_complete(lambda: QuorateError("the operation was cancelled"))
            if self._outcome and isinstance(self._outcome[0], Lease):
                self._outcome.pop().release()


class Lease:
    """An in-memory lease, which takes its keys when created inside `State.change`. Durations are in milliseconds."""

    def __init__(
        self,
        state: State,
        keys: list[Key],
        ttl: int,
        identity: str | None,
        address: str | None = None,
        owner: object = None,
    ) -> None:
        self._state, self.keys, self._ttl, self.owner = state, keys, ttl, owner
        self.terms = [(key.slot_name(), next(state.terms)) for key in keys]
        self.name, self.term, self.slot = ", ".join(name for name, _ in self.terms), self.terms[0][1], keys[0].slot
        self.leader: LeaderFields = (socket.gethostname() if identity is None else identity, address, self.term)
        #: Why the work must stop.
        self.reason: str | None = None
        self._is_unreleased = self._is_held = True
        self._acquired_at = time.monotonic()
        self._hold_at_least = 0
        self._is_in_background = False
        self._until = float("inf")
        self._heartbeat_timeout: int | None = None
        self._timers: list[threading.Timer] = []
        with state.change():
            state.holders.update(dict.fromkeys(keys, self))
            self._notify_observers()

    def hold(self, at_least: int, is_in_background: bool, at_most: int | None) -> None:
        self._hold_at_least = at_least
        self._is_in_background = is_in_background
        if at_most is not None:
            # The work gets as long to stop as with a real lock.
            end = at_most + self._ttl * 35 // 100
            self._until = self._acquired_at + end / 1000
            self._timers.append(self._state.call_later(at_most, lambda: self.stop_work("held-too-long")))
            self._timers.append(self._state.call_later(end, lambda: self.end("held-too-long")))

    def expect_heartbeats(self, timeout: int, grace: int) -> None:
        """Stop the work if it sends no heartbeat for `timeout`, and free the keys `grace` later."""
        self._heartbeat_timeout = timeout
        self._until = self._acquired_at + timeout / 1000

        def check() -> None:
            if not self._is_held:
                return
            if (left := self._until - time.monotonic()) > 0:
                self._timers = [self._state.call_later(math.ceil(left * 1000), check)]
            else:
                self.stop_work("no-heartbeat")
                self._timers = [self._state.call_later(grace, lambda: self.end("no-heartbeat"))]

        check()

    def heartbeat(self) -> None:
        with self._state.change():
            if self._heartbeat_timeout is not None and (now := time.monotonic()) < self._until:
                self._until = now + self._heartbeat_timeout / 1000

    def _check_heartbeat(self) -> None:
        """Stop the work if its heartbeat is overdue, even if the timer is late."""
        if self._heartbeat_timeout is not None and self.reason is None:
            with self._state.change():
                if time.monotonic() >= self._until:
                    self.stop_work("no-heartbeat")

    def stop_work(self, reason: str) -> None:
        self.reason = self.reason or reason

    def end(self, reason: str) -> None:
        """Stop the work, and free the lease's keys."""
        with self._state.change():
            self.stop_work(reason)
            if self._is_held:
                self._is_held = False
                for key in self.keys:
                    del self._state.holders[key]
                for timer in self._timers:
                    timer.cancel()
                self._notify_observers()

    def _notify_observers(self) -> None:
        for observer in list(self._state.observers):
            observer(self)

    def clone_handle(self) -> Lease:
        return self

    def set_needs_release(self, needs_release: bool) -> None:
        """Do nothing, because garbage collection never releases an in-memory lease."""

    def set_cause(self, cause: str) -> None:
        """Do nothing, because in-memory elections have no history."""

    def is_in_owner_process(self) -> bool:
        return True

    def is_unreleased(self) -> bool:
        return self._is_unreleased

    def is_lost(self) -> bool:
        return self._is_unreleased and not self.remaining()

    def may_work(self) -> bool:
        self._check_heartbeat()
        return self._is_unreleased and self.reason is None

    def stop_reason(self) -> str | None:
        return self.reason if self._is_unreleased else None

    def warn(self, message: str) -> None:
        LOGGER.warning("%s", message)

    def remaining(self) -> float:
        if not (self._is_unreleased and self._is_held):
            return 0.0
        return max(0.0, min(self._ttl / 1000, self._until - time.monotonic()))

    def verify(self) -> Pending[bool]:
        return self._state.done(self.remaining() > 0)

    def wait(self, limit: int | None = None) -> Pending[str | None]:
        return Pending(self._state, lambda: (self.reason or NOT_YET) if self._is_unreleased else "released", limit)

    def watch_delay(self) -> None:
        """Have a block watch its lease at once, so that a test need not wait."""

    def release(self) -> Pending[None]:
        with self._state.change():
            # Otherwise the lease is already released, or is being kept for `hold_at_least`.
            if self._is_unreleased:
                self._free()
        return self._state.done(None)

    def _free(self) -> None:
        self._is_unreleased = False
        self.end("released")

    def leave(self, error: BaseException | None) -> Pending[None]:
        if not self._is_unreleased:
            return self._state.done(None)
        has_failed = error is not None and not (isinstance(error, SystemExit) and error.code in (None, 0))
        rest = self._hold_at_least - int((time.monotonic() - self._acquired_at) * 1000)
        if has_failed or rest <= 0 or not self._is_held:
            return self.release()
        self._is_unreleased = False
        self.release_after(rest)
        return Pending(self._state, lambda: NOT_YET if self._is_held and not self._is_in_background else None)

    def release_after(self, limit: int) -> None:
        self._timers.append(self._state.call_later(limit, self._free))
