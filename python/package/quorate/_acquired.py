"""Finds the lease that `Lock.release` means."""

from __future__ import annotations

import inspect
import threading
from types import CodeType, FrameType
from typing import TYPE_CHECKING

from .errors import NotHeldError

if TYPE_CHECKING:
    from ._lease import Lease

#: Functions that take turns with others in a thread, and may go on in another.
_SUSPENDING = inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR


class Acquired:
    """The leases that `acquire` of one lock has returned."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._of_thread = threading.local()
        # With the address of the frame. A later call of the same function may get it again, so the latest counts.
        self._of_generators: dict[Lease, tuple[int, CodeType]] = {}

    def add(self, lease: Lease, caller: FrameType | None) -> None:
        self._of_thread.leases = [*self._kept_by_thread(), lease]
        for former in list(self._of_generators):
            if not former._native.is_kept():
                self._of_generators.pop(former, None)
        if caller is not None and caller.f_code.co_flags & _SUSPENDING:
            # As in a thread, the next lease replaces one that was lost.
            for former in self._kept_by_generator(caller)[: -self._limit]:
                self._of_generators.pop(former, None)
            self._of_generators[lease] = id(caller), caller.f_code

    def last(self, caller: FrameType | None) -> Lease:
        """What the calling generator or coroutine has acquired last, or else this thread."""
        if not (leases := self._kept_by_generator(caller) or self._kept_by_thread()):
            raise NotHeldError
        return leases[-1]

    def _kept_by_generator(self, caller: FrameType | None) -> list[Lease]:
        key = None if caller is None else (id(caller), caller.f_code)
        return [
            lease for lease, owner in self._of_generators.copy().items() if owner == key and lease._native.is_kept()
        ]

    def _kept_by_thread(self) -> list[Lease]:
        """Several only with a `limit`: else the next lease replaces one that was lost."""
        leases: list[Lease] = getattr(self._of_thread, "leases", [])
        return [lease for lease in leases[-self._limit :] if lease._native.is_kept()]
