"""Distributed locks and leader election over Redis, with advance notice before a lease expires.

Start with `Voters`, which creates locks and elections. For guides, see docs/libraries/python.md (a worker),
docs/libraries/web-locks.md (locks) and docs/libraries/migrating.md in the repository.

>>> import quorate
>>> voters = quorate.Voters(url)                      # such as redis://localhost:6379
>>> with voters.lock("invoice-42", wait=15) as lease:
...     charge("invoice 42", token=lease.term)
charged invoice 42

A Redis that was just started or flushed grants nothing for about 10 s, so `wait` is longer than that.
"""

from . import _ending
from ._decorator import current_lease
from ._election import Election
from ._elections import Elections
from ._lease import AsyncLease, Lease
from ._lock import Holder, Lock
from ._native import VERSION
from ._observing import Event, Events, Leader, Metrics
from ._voters import Voters
from .errors import (
    DeadlockError,
    ForkedError,
    LeaseLostError,
    NotAcquiredError,
    NotHeldError,
    OtherVotersError,
    OverloadedError,
    PausedError,
    QuorateError,
    SettingError,
    StillHeldError,
    TakenError,
    UndecidedError,
    VotersMissingError,
    VotersStartedError,
)

__version__ = VERSION

_ending.register_exit_handler()

__all__ = [
    "AsyncLease",
    "DeadlockError",
    "Election",
    "Elections",
    "Event",
    "Events",
    "ForkedError",
    "Holder",
    "Leader",
    "Lease",
    "LeaseLostError",
    "Lock",
    "Metrics",
    "NotAcquiredError",
    "NotHeldError",
    "OtherVotersError",
    "OverloadedError",
    "PausedError",
    "QuorateError",
    "SettingError",
    "StillHeldError",
    "TakenError",
    "UndecidedError",
    "Voters",
    "VotersMissingError",
    "VotersStartedError",
    "__version__",
    "current_lease",
]
