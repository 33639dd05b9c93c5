"""Decides what the history records when an exception ends a leadership."""

import asyncio
import inspect
import itertools
import signal
import traceback
from types import FrameType
from typing import Literal

Cause = Literal["error", "shutdown", "resigned"]

_STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)


def cause_of(error: BaseException | None) -> Cause:
    """Return the cause of a leadership's end, given the exception that has left its loop or block."""
    if _follows_stop_signal(error) or (isinstance(error, asyncio.CancelledError) and _is_runner_interrupted()):
        return "shutdown"
    return "error" if isinstance(error, Exception) else "resigned"


def _follows_stop_signal(error: BaseException | None) -> bool:
    """Return whether Ctrl-C or SIGTERM has raised `error`, or an exception during whose handling it was raised."""
    seen = set()
    # A program can assign a cycle to `__context__`.
    while error is not None and id(error) not in seen:
        frames = (frame for frame, _ in traceback.walk_tb(error.__traceback__))
        if isinstance(error, KeyboardInterrupt) or any(map(_handles_stop_signal, frames)):
            return True
        seen.add(id(error))
        error = error.__context__
    return False


def _handles_stop_signal(frame: FrameType) -> bool:
    """Return whether `frame` was called as a signal handler: with the signal's number and the interrupted frame.

    `signal.getsignal` cannot tell, because a handler may be wrapped, or may have replaced itself.
    """
    names, rest_name, _, values = inspect.getargvalues(frame)
    rest = None if rest_name is None else values.get(rest_name)
    arguments = [*map(values.get, names), *(rest if isinstance(rest, tuple) else ())]
    return frame.f_back is not None and any(
        interrupted is frame.f_back and isinstance(number, int) and number in _STOP_SIGNALS
        for number, interrupted in itertools.pairwise(arguments)
    )


def _is_runner_interrupted() -> bool:
    """Return whether `asyncio.run` has got a Ctrl-C, which it turns into a cancellation. It has no API for that."""
    runner = getattr(getattr(signal.getsignal(signal.SIGINT), "func", None), "__self__", None)
    return isinstance(runner, asyncio.Runner) and getattr(runner, "_interrupt_count", 0) > 0
