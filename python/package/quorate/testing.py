"""In-memory voters, for testing code that uses locks and elections without Redis.

>>> from quorate.testing import Voters
>>> voters = Voters()
>>> with voters.lock("invoice-42") as lease:          # doctest: +ELLIPSIS
...     voters.lose("invoice-42")
...     bool(lease)
Traceback (most recent call last):
quorate.errors.LeaseLostError: the lock 'invoice-42' (term 1) was lost before the work had ended: ...
"""

import uuid
from typing import Literal, NoReturn, cast

from . import _native, _voters
from ._memory.voters import MemoryVoters
from ._names import Name, normalize_name
from .errors import SettingError

__all__ = ["Voters"]


class Voters(_voters.Voters):
    """An in-memory `quorate.Voters` for the threads, tasks and greenlets of one process.

    Each object is a separate namespace. The constructor accepts and ignores the arguments of the
    real class. Locks and elections are the real classes, and reject the same names and settings.

    A lease never lapses by itself: call `lose` to simulate that. `hold_at_most` and
    `heartbeat_timeout` count real time. Names are granted in request order. Priorities, weights
    and balance have no effect, and metrics have no series.
    """

    def __init__(self, servers: object = None, **settings: object) -> None:
        """Create empty in-memory voters. All arguments are ignored."""
        self._servers = {"memory": uuid.uuid4().hex}
        self._memory = MemoryVoters()
        self._native = cast(_native.Voters, self._memory)

    def lose(
        self, name: Name, *, reason: Literal["lapsed", "lost", "suspended"] = "lapsed", slot: int | None = None
    ) -> None:
        """Simulate the loss of a lease, as after a long pause of the process.

        The lease becomes false, and the name is free immediately. The `with` block of a lock raises
        `LeaseLostError`, and the task in an `async with` block is cancelled. A candidate campaigns
        again, behind those already waiting.

        Args:
            name: The name of the lock or the election.
            reason: The value that the lease's `wait()` returns.
            slot: The slot to lose, for a lock with a `limit`. Defaults to all slots.

        Raises:
            NotHeldError: The name is not held.
        """
        if reason not in ("lapsed", "lost", "suspended"):
            raise SettingError(f'reason = {reason!r} must be "lapsed", "lost" or "suspended"')
        self._memory.state.lose(normalize_name(name), slot, reason)

    def __repr__(self) -> str:
        return "<Voters in memory>"

    def __reduce__(self) -> NoReturn:
        raise TypeError("in-memory voters cannot be shared with another process: use a real Redis server")
