"""Per-task and per-event-loop state for the admission control of lock requests."""

from __future__ import annotations

import asyncio
import threading
import weakref
from contextvars import ContextVar
from typing import TYPE_CHECKING

from . import _native

if TYPE_CHECKING:
    from ._lease import AsyncLease


class _Paces(threading.local):
    """The backpressure state of the event loop that this thread ran last."""

    loop: weakref.ref[asyncio.AbstractEventLoop] | None = None
    pace: _native.Pace


_paces = _Paces()
#: A task's ID and its first lock. Child tasks inherit the value, so the ID shows which task holds the lock.
_first_lock: ContextVar[tuple[int, weakref.ref[AsyncLease]] | None] = ContextVar("first_lock", default=None)


def pace() -> _native.Pace:
    """Return the backpressure state of the running event loop."""
    loop = asyncio.get_running_loop()
    if _paces.loop is None or _paces.loop() is not loop:
        _paces.loop, _paces.pace = weakref.ref(loop), _native.Pace()
    return _paces.pace


def is_holder() -> bool:
    """Return whether the current task holds a lock."""
    if (first := _first_lock.get()) is None:
        return False
    task, lease = first[0], first[1]()
    return task == id(asyncio.current_task()) and lease is not None and lease._native.is_unreleased()


def record_first_lock(lease: AsyncLease) -> None:
    """Record the lease of a task that held no lock before."""
    _first_lock.set((id(asyncio.current_task()), weakref.ref(lease)))
