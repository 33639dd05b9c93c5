"""Elections and sets in memory."""

from __future__ import annotations

import json
import socket
from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING

from ..errors import StillHeldError, TakenError
from .state import NOT_YET, Key, Lease, Pending, State

if TYPE_CHECKING:
    from .._native import EventFields, LeaderFields, Settings


class Election:
    def __init__(self, state: State, name: str, settings: Settings) -> None:
        self._state, self._settings = state, settings
        self.key = Key(settings["key_prefix"], name)
        #: The latest lease that this candidate has won.
        self.lease: Lease | None = None
        self._background: Pending[Lease] | None = None
        #: Whether the background campaign waits for work that has missed its heartbeat.
        self._awaits_work = False
        self._is_finished = False

    def try_acquire(self) -> Lease:
        """Take the lease, or return `NOT_YET` if the name is held. Call this inside `State.change`."""
        lease: Lease = NOT_YET
        if self.key not in self._state.holders and not self._is_finished:
            ttl, identity, address = self._settings["ttl"], self._settings["identity"], self._settings["address"]
            self.lease = lease = Lease(self._state, [self.key], ttl, identity, address, owner=self)
            if (timeout := self._settings["heartbeat_timeout"]) is not None:
                # The work gets as long to stop as with real voters.
                stop_grace = self._settings["stop_grace"]
                lease.expect_heartbeats(timeout, (ttl * 3 // 10 if stop_grace is None else stop_grace) + ttl // 20)
        return lease

    def has_lease(self) -> bool:
        """Return whether this candidate has an unreleased leadership, even a lost one."""
        return self.lease is not None and self.lease.is_unreleased()

    def campaign(self, wait: int | None) -> Pending[Lease | None]:
        if self.lease is not None and self.has_lease() and not self._is_finished:
            raise StillHeldError(self.lease.term)

        def on_timeout() -> Lease:
            if (leader := self.leader()) is not None:
                raise TakenError(self.key.name, leader[0], leader[2])
            return self.try_acquire()

        return Pending(self._state, lambda: None if self._is_finished else self.try_acquire(), wait, on_timeout)

    def finish(self) -> None:
        with self._state.change():
            self._is_finished = True
            if self.lease is not None:
                self.lease.stop_work("released")

    def start(self) -> None:
        with self._state.change():
            if self._background is None:
                self._awaits_work = False
                self._background = Pending(self._state, self.try_acquire)
                self._state.observers.append(self._campaign_again)

    def _campaign_again(self, lease: Lease) -> None:
        if lease.owner is self and lease.reason is not None:
            self._awaits_work = lease.reason == "no-heartbeat"
            self._background = Pending(self._state, lambda: NOT_YET if self._awaits_work else self.try_acquire())

    def leadership(self) -> Lease | None:
        with self._state.change():
            self._awaits_work = False
            return self.lease if self._background and self.lease and self.lease.may_work() else None

    def stop(self) -> Pending[None] | None:
        with self._state.change():
            background, self._background = self._background, None
            if background is None:
                return None
            self._state.observers.remove(self._campaign_again)
            background.cancel()
        return None if self.lease is None else self.lease.release()

    def leader(self) -> LeaderFields | None:
        lease = self._state.holders.get(self.key)
        return None if lease is None else lease.leader

    def status(self) -> str:
        """Return the status as JSON, with only the fields that apply without servers. Its lists are empty."""
        lease = self._state.holders.get(self.key)
        own = lease if lease is not None and lease.owner is self else None
        return json.dumps(
            {
                "election": self.key.name,
                "identity": self._settings["identity"] or socket.gethostname(),
                "role": "leader" if own else "standby",
                "phase": "leading" if own else "observing",
                "term": own and own.term,
                "validityRemainingMs": int(own.remaining() * 1000) if own else 0,
                "leaseRemainingMs": int(lease.remaining() * 1000) if lease else 0,
                "ttlMs": self._settings["ttl"],
                "leader": lease and {"cluster": None, **dict(zip(("identity", "address", "term"), lease.leader))},
                "pause": None,
                "voter": [],
                "lastTransitions": [],
                "history": [],
            }
        )

    def events(self) -> Events:
        return Events(self._state, {self.key.name: self}, lambda: False)

    def event(self, lease: Lease | None) -> EventFields:
        """Return the event for a lease of this election that has started or ended."""
        leader = self.leader()
        if lease is None or lease.owner is not self:
            return self.key.name, "leader-changed", leader and leader[2], None, leader, 0
        if lease.reason is None:
            return self.key.name, "elected", lease.term, "vacant", leader, 0
        if lease.reason in ("released", "no-heartbeat"):
            return self.key.name, "released", lease.term, "resigned", leader, 0
        reason = "clock_stood" if lease.reason == "suspended" else lease.reason
        return self.key.name, "lost", lease.term, reason, leader, 0


class Elections:
    """An in-memory set, which wins an election only when the program requests the next leadership."""

    def __init__(self, state: State, names: list[str], settings: Settings, make: Callable[[str], Election]) -> None:
        self._state, self._ttl, self._make = state, settings["ttl"], make
        self._elections: dict[str, Election] = {}
        self._is_stopped = False
        self.set_names(names)

    def next(self, wait: int | None) -> Pending[Lease | None]:
        def attempt() -> Lease | None:
            if self._is_stopped:
                return None
            won = (election.try_acquire() for election in self._elections.values() if not election.has_lease())
            return next((lease for lease in won if lease is not NOT_YET), NOT_YET)

        return Pending(self._state, attempt, wait)

    def set_names(self, names: list[str]) -> Pending[None]:
        with self._state.change():
            desired = {name: self._elections.get(name) or self._make(name) for name in sorted(names)}
            for name, election in self._elections.items():
                if name not in desired and election.lease is not None:
                    election.lease.stop_work("released")
            # Update the dict in place, because event readers share it.
            self._elections.clear()
            if not self._is_stopped:
                self._elections.update(desired)
        return self._state.done(None)

    def leader(self, name: str) -> Pending[LeaderFields | None]:
        election = self._elections.get(name)
        return self._state.done(None if election is None else election.leader())

    def status(self, name: str) -> Pending[str]:
        election = self._elections.get(name)
        return self._state.done("null" if election is None else election.status())

    def events(self) -> Pending[Events | None]:
        return self._state.done(None if self._is_stopped else Events(self._state, self._elections, self._has_ended))

    def _has_ended(self) -> bool:
        return self._is_stopped and not any(election.has_lease() for election in self._elections.values())

    def set_cause(self, cause: str) -> None:
        """Do nothing, because in-memory elections have no history."""

    def finish(self) -> None:
        with self._state.change():
            self._is_stopped = True
            for election in self._elections.values():
                if election.lease is not None:
                    election.lease.stop_work("released")

    def stop(self) -> Pending[None]:
        self.finish()
        return Pending(self._state, lambda: None if self._has_ended() else NOT_YET, self._ttl)


class Events:
    """One reader's event queue. It is unbounded, so no event is missed."""

    def __init__(self, state: State, elections: dict[str, Election], has_ended: Callable[[], bool]) -> None:
        self._state, self._elections, self._has_ended = state, elections, has_ended
        with state.change():
            self._events = deque(election.event(state.holders.get(election.key)) for election in elections.values())
            state.observers.append(self._record_event)

    def _record_event(self, lease: Lease) -> None:
        self._events.extend(
            election.event(lease) for election in self._elections.values() if election.key in lease.keys
        )

    def next(self, wait: int | None) -> Pending[EventFields | None]:
        def attempt() -> EventFields | None:
            if self._events:
                return self._events.popleft()
            return None if self._has_ended() else NOT_YET

        return Pending(self._state, attempt, wait)
