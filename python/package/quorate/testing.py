"""Voters in memory, for tests of programs that use locks and elections. They need no Redis.

>>> from quorate.testing import Voters
>>> voters = Voters()
>>> with voters.lock("invoice-42") as lease:          # doctest: +ELLIPSIS
...     voters.lose("invoice-42")
...     bool(lease)
Traceback (most recent call last):
quorate.errors.LeaseLostError: the lock 'invoice-42' (term 1) was lost before the work had ended: ...
"""

from __future__ import annotations

import uuid
from typing import Literal, NoReturn, cast

from . import _native, _voters
from ._memory.voters import MemoryVoters
from ._names import Name, text_of
from .errors import SettingError

__all__ = ["Voters"]


class Voters(_voters.Voters):
    """`quorate.Voters` for the threads, tasks and greenlets of one process. Each object has names of its own.

    It takes the arguments of the real class, and ignores them. Locks and elections are the real classes, and refuse the
    same names and settings. A lease never lapses by itself. The first to ask is the first to get a name: priorities,
    weights and balance have no effect, and metrics have no series.
    """

    def __init__(self, servers: object = None, **settings: object) -> None:
        self._servers = {"memory": uuid.uuid4().hex}
        self._memory = MemoryVoters()
        self._native = cast(_native.Voters, self._memory)

    def lose(
        self, name: Name, *, reason: Literal["lapsed", "lost", "suspended"] = "lapsed", slot: int | None = None
    ) -> None:
        """Makes the lease of this name get lost, as after a long pause of the process. Others can have it at once.

        The lease is false, and its `wait()` returns `reason`. The `with` block of a lock ends with `LeaseLostError`,
        the task in an `async with` block is cancelled, and a candidate campaigns again, after all who wait. Of a lock
        with a `limit` all slots are lost, unless one is given. Raises a `NotHeldError` if nobody has the name.
        """
        if reason not in ("lapsed", "lost", "suspended"):
            raise SettingError(f'reason = {reason!r} must be "lapsed", "lost" or "suspended"')
        self._memory.state.lose(text_of(name), slot, reason)

    def __repr__(self) -> str:
        return "<Voters in memory>"

    def __reduce__(self) -> NoReturn:
        raise TypeError("voters in memory exclude nobody in another process: test several processes with a Redis")
