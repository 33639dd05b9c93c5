"""In-memory voters, which grant locks and create elections."""

from __future__ import annotations

from typing import TYPE_CHECKING

from .. import _native
from ..errors import TakenError
from .elections import Election, Elections
from .state import NOT_YET, Key, Lease, Pending, State

if TYPE_CHECKING:
    from .._native import HolderFields, LockSettings, Settings


class MemoryVoters:
    def __init__(self) -> None:
        self.state = State()
        # Never connects. It only validates names and settings as real voters do.
        self._validator = _native.Voters(
            [("a", "unix:///dev/null")], None, None, None, None, None, None, None, None, []
        )

    def lock(self, names: tuple[str, ...], settings: LockSettings, *_admission: object) -> Pending[Lease]:
        self._validator.check_lock(names, settings)
        slots_by_name = [_slots(name, settings) for name in sorted(names)]

        def attempt() -> Lease:
            keys = [key for slots in slots_by_name if (key := self._free(slots)) is not None]
            lease: Lease = NOT_YET
            if len(keys) == len(names):
                lease = Lease(self.state, keys, settings.ttl, settings.identity)
                lease.hold(settings.hold_at_least, settings.hold_in_background, settings.hold_at_most)
            return lease

        def on_timeout() -> Lease:
            for slots in slots_by_name:
                if self._free(slots) is None:
                    identity, term, name, _ = self._holder(slots[0])
                    raise TakenError(name, identity, term, limit=len(slots))
            return attempt()

        return Pending(self.state, attempt, 0 if settings.only_if_free else settings.wait, on_timeout)

    def _free(self, slots: list[Key]) -> Key | None:
        return next((key for key in slots if key not in self.state.holders), None)

    def _holder(self, key: Key) -> HolderFields:
        lease = self.state.holders[key]
        return lease.leader[0], lease.terms[lease.keys.index(key)][1], key.name, key.slot

    def is_locked(self, name: str, settings: LockSettings) -> Pending[bool]:
        self._validator.check_lock((name,), settings)
        return Pending(self.state, lambda: self._free(_slots(name, settings)) is None)

    def holders(self, name: str, settings: LockSettings) -> Pending[list[HolderFields]]:
        self._validator.check_lock((name,), settings)
        slots = _slots(name, settings)
        return Pending(self.state, lambda: [self._holder(key) for key in slots if key in self.state.holders])

    def election(self, name: str, settings: Settings) -> Election:
        self._validator.check_election(name, settings)
        return Election(self.state, name, settings)

    def elections(self, names: list[str], name: str, weight: int, is_balanced: bool, settings: Settings) -> Elections:
        self._validator.check_election(name, settings)
        return Elections(self.state, names, settings, lambda name: self.election(name, settings))


def _slots(name: str, settings: LockSettings) -> list[Key]:
    return [Key(settings.key_prefix, name, slot) for slot in range(settings.limit)]
