"""Tracks acquired leases, so that `Lock.release` can find its caller's lease."""

from __future__ import annotations

import threading
from types import CodeType, FrameType
from typing import TYPE_CHECKING

from ._frames import Resumable, resumables_of
from .errors import NotHeldError

if TYPE_CHECKING:
    from ._lease import Lease


class AcquiredLeases:
    """The leases that one lock's `acquire` has returned, by thread, generator and coroutine."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._thread_local = threading.local()
        # A later call of the same function may reuse the frame address, so the latest entry wins.
        self._generator_owners: dict[Lease, list[Resumable]] = {}
        # The code of every generator or coroutine that has acquired the lock, and of those that awaited them.
        self._acquiring_code: set[CodeType] = set()
        self._awaiting_code: set[CodeType] = set()

    def add(self, lease: Lease, caller: FrameType | None) -> None:
        self._thread_local.leases = [*self._kept_by_thread(), lease]
        for former in list(self._generator_owners):
            if not former._native.is_unreleased():
                self._generator_owners.pop(former, None)
        if not (owners := resumables_of(caller)):
            self._thread_local.has_acquired = True
            return
        # As in a thread, the next lease replaces one that was lost.
        for former in self._kept_by_generator(owners[0])[: -self._limit]:
            self._generator_owners.pop(former, None)
        self._generator_owners[lease] = owners
        self._acquiring_code.add(owners[0].code)
        self._awaiting_code.update(owner.code for owner in owners[1:])

    def last(self, caller: FrameType | None) -> Lease:
        """Return the latest lease of the calling generator or coroutine, or else of this thread."""
        owners = resumables_of(caller)
        if not (leases := self._kept_by_generators(owners) if owners else self._kept_outside_of_generators()):
            leases = [] if self._has_ever_acquired(owners) else self._inherited_leases()
        if not leases:
            raise NotHeldError
        return leases[-1]

    def _has_ever_acquired(self, owners: list[Resumable]) -> bool:
        """Return whether the caller has ever acquired the lock. If so, it must not release another caller's lease."""
        if not owners:
            return hasattr(self._thread_local, "has_acquired")
        return any(owner.code in self._acquiring_code or owner.code in self._awaiting_code for owner in owners)

    def _inherited_leases(self) -> list[Lease]:
        """Return leases that other code left for the caller, as a startup hook does for a shutdown hook.

        With a `limit`, leases of generators are excluded, because the choice would be ambiguous.
        """
        return self._kept_by_thread() if self._limit == 1 else self._kept_outside_of_generators()

    def _kept_by_generators(self, owners: list[Resumable]) -> list[Lease]:
        for owner in owners:
            if (leases := self._kept_by_generator(owner)) or owner.code in self._acquiring_code:
                return leases
        return []

    def _kept_by_generator(self, owner: Resumable) -> list[Lease]:
        return [
            lease
            for lease, owners in self._generator_owners.copy().items()
            if owner in owners and lease._native.is_unreleased()
        ]

    def _kept_outside_of_generators(self) -> list[Lease]:
        return [lease for lease in self._kept_by_thread() if lease not in self._generator_owners]

    def _kept_by_thread(self) -> list[Lease]:
        """Return this thread's unreleased leases. At most `limit` count, because a new lease replaces a lost one."""
        leases: list[Lease] = getattr(self._thread_local, "leases", [])
        return [lease for lease in leases[-self._limit :] if lease._native.is_unreleased()]
