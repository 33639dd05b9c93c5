"""How threads and event loops wait for the native module."""

from __future__ import annotations

import asyncio
import logging
import math
import os
import threading
from collections.abc import Callable
from datetime import timedelta
from typing import TYPE_CHECKING, TypeVar, Union

from . import _green, _native
from .errors import SettingError

if TYPE_CHECKING:
    from ._native import Pending

T = TypeVar("T")

#: Seconds, or a `timedelta`.
Duration = Union[float, timedelta]

LOGGER = logging.getLogger("quorate")
#: Ten years: more than that is a mistake, or means for ever.
_MAX_SECONDS = 10 * 365 * 24 * 3600

os.register_at_fork(before=_native.before_fork, after_in_parent=_native.after_fork, after_in_child=_native.forked)


def milliseconds(setting: str, duration: Duration) -> int:
    """Rounds up, so that only zero is zero."""
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if isinstance(seconds, bool) or not isinstance(seconds, (int, float)):
        raise SettingError(f"{setting} = {duration!r} must be a duration: give seconds, such as 2.5, or a timedelta")
    if not 0 <= seconds <= _MAX_SECONDS:
        raise SettingError(f"{setting} = {duration!r} must be from 0 to ten years: correct it, or leave it out")
    return math.ceil(round(seconds * 1000, 3))


def limit(setting: str, duration: Duration | None) -> int | None:
    """The same for a limit, which there need not be."""
    return None if duration is None or duration == math.inf else milliseconds(setting, duration)


def texts(**settings: object) -> None:
    """Refuses what is not text. It may be a password, so it is not shown."""
    for setting, given in settings.items():
        if not isinstance(given, str):
            raise SettingError(f"{setting} must be a str, not {type(given).__name__}")
        if not given.isascii() and any("\ud800" <= character <= "\udfff" for character in given):
            raise SettingError(f"{setting} contains a lone surrogate: decode it with the right encoding")


def optional_texts(**settings: object) -> None:
    """The same, for what may be left out."""
    texts(**{setting: given for setting, given in settings.items() if given is not None})


def finish(pending: Pending[T]) -> T:
    """Waits in this thread or greenlet; the others run meanwhile."""
    try:
        if (wait := _green.way_to_wait()) is not None and not _native.is_closed():
            wait(pending.then)
            return pending.result()
        return pending.wait(threading.current_thread() is threading.main_thread())
    finally:
        # Does nothing once there was a result.
        pending.cancel()


async def finish_async(pending: Pending[T]) -> T:
    """Waits in this task. If the task is cancelled, the operation is, too."""
    ended = asyncio.Event()
    try:
        call_back(pending, ended.set)
        await ended.wait()
        return pending.result()
    finally:
        # Does nothing once there was a result.
        pending.cancel()


def this_task() -> asyncio.Task[object] | None:
    """`None` if there is none: Python closes the coroutines that an event loop has left when it ended."""
    try:
        return asyncio.current_task()
    except RuntimeError:
        return None


def call_back(pending: Pending[T], callback: Callable[[], object]) -> None:
    """Calls back in the running event loop."""
    loop = asyncio.get_running_loop()

    def from_thread() -> None:
        try:
            loop.call_soon_threadsafe(callback)
        except RuntimeError:
            # The loop is closed. Nobody takes what this has won, so it is released.
            pending.cancel()

    pending.then(from_thread)
