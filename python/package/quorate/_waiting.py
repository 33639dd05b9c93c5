"""How threads and event loops wait for the native module."""

from __future__ import annotations

import asyncio
import logging
import math
import os
import threading
from collections.abc import Callable
from datetime import timedelta
from typing import TYPE_CHECKING, Any

from . import _green, _native
from ._inbox import inbox_of
from .errors import SettingError

if TYPE_CHECKING:
    from ._native import Pending


#: Seconds, or a `timedelta`.
Duration = float | timedelta

LOGGER = logging.getLogger("quorate")
#: Ten years. A longer duration is a mistake, or is meant as "no limit".
_MAX_SECONDS = 10 * 365 * 24 * 3600

os.register_at_fork(before=_native.before_fork, after_in_parent=_native.after_fork, after_in_child=_native.forked)


def milliseconds(setting: str, duration: Duration) -> int:
    """Validate a duration, and convert it to milliseconds. Round up, so that a short duration does not become 0."""
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if isinstance(seconds, bool) or not isinstance(seconds, (int, float)):
        raise SettingError(f"{setting} = {duration!r} must be a duration: give seconds, such as 2.5, or a timedelta")
    if not 0 <= seconds <= _MAX_SECONDS:
        raise SettingError(f"{setting} = {duration!r} must be from 0 to ten years: correct it, or leave it out")
    return math.ceil(round(seconds * 1000, 3))


def optional_milliseconds(setting: str, duration: Duration | None) -> int | None:
    """Like `milliseconds`, but return `None` for `None` and for infinity."""
    return None if duration is None or duration == math.inf else milliseconds(setting, duration)


def require_strings(**settings: object) -> None:
    """Raise `SettingError` unless each value is a valid str. The message omits the value, which may be a password."""
    for setting, given in settings.items():
        if not isinstance(given, str):
            raise SettingError(f"{setting} must be a str, not {type(given).__name__}")
        if not given.isascii() and any("\ud800" <= character <= "\udfff" for character in given):
            raise SettingError(f"{setting} contains a lone surrogate: decode it with the right encoding")


def require_optional_strings(**settings: object) -> None:
    """Like `require_strings`, but also accept `None`."""
    require_strings(**{setting: given for setting, given in settings.items() if given is not None})


def block_on[T](pending: Pending[T]) -> T:
    """Block this thread or greenlet until the operation ends, and return its result."""
    try:
        if (wait := _green.cooperative_waiter()) is not None:
            wait(pending)
            return pending.result()
        return pending.wait(threading.current_thread() is threading.main_thread())
    finally:
        # Has no effect once the result has been taken.
        pending.cancel()


async def await_result[T](pending: Pending[T]) -> T:
    """Await the operation's result. Cancelling the task cancels the operation."""
    watch = CompletionWatch(pending)
    try:
        ended = asyncio.get_running_loop().create_future()
        # The future is done if the task has just been cancelled.
        watch.start(lambda: None if ended.done() else ended.set_result(None))
        await ended
        return pending.result()
    finally:
        watch.cancel()


def current_task_or_none() -> asyncio.Task[object] | None:
    """Return the current task, or `None`, as when Python closes a coroutine after its event loop has ended."""
    try:
        return asyncio.current_task()
    except RuntimeError:
        return None


class CompletionWatch:
    """Calls back once in the running event loop, when an operation has ended.

    A timer of that loop checks the operation's deadline, because the threads of the native module may be behind.
    """

    _callback: Callable[[], object] | None = None
    _timer: asyncio.TimerHandle | None = None
    _key: int | None = None

    def __init__(self, pending: Pending[Any]) -> None:
        self._pending = pending

    def start(self, callback: Callable[[], object]) -> None:
        self._callback, self._loop = callback, asyncio.get_running_loop()
        self._inbox = inbox_of(self._loop)
        self._key = self._inbox.watch(self._pending, self._call_back)
        # Use a timer even if the operation has ended, because the caller does not expect the callback yet.
        if (left := self._pending.check_deadline()) is not None:
            self._timer = self._loop.call_later(left, self._check_deadline)

    def cancel(self) -> None:
        """Cancel the callback, and also the operation unless its result has been taken."""
        self._pending.cancel()
        if self._key is not None:
            self._inbox.forget(self._key)
        if self._timer is not None:
            self._timer.cancel()

    def _check_deadline(self) -> None:
        if (left := self._pending.check_deadline()) == 0:
            self._call_back()
        elif left is not None:
            self._timer = self._loop.call_later(left, self._check_deadline)

    def _call_back(self) -> None:
        if (callback := self._callback) is not None:
            # A callback that a signal handler interrupts has to run again.
            callback()
            self._callback = None
