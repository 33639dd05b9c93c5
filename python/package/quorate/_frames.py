"""Finds the generator or coroutine on whose behalf a function is called."""

import dis
import inspect
from types import CodeType, FrameType
from typing import NamedTuple

#: The code flags of functions that can be suspended, and then resumed in any thread.
_SUSPENDING = inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR


class Resumable(NamedTuple):
    """Identifies a generator or coroutine without keeping it alive. A later call may reuse the address."""

    address: int
    code: CodeType


def resumables_of(frame: FrameType | None) -> list[Resumable]:
    """Return the nearest generator or coroutine on the stack, if any, followed by the coroutines that await it."""
    while frame is not None and (not frame.f_code.co_flags & _SUSPENDING or frame.f_code.co_name == "<genexpr>"):
        frame = frame.f_back
    found = []
    while frame is not None:
        found.append(Resumable(id(frame), frame.f_code))
        frame = _awaiting(frame)
    return found


def _awaiting(frame: FrameType) -> FrameType | None:
    outer = frame.f_back
    if outer is None or not frame.f_code.co_flags & inspect.CO_COROUTINE or not outer.f_code.co_flags & _SUSPENDING:
        return None
    # A frame that calls `send` is not awaiting: it may be driving several coroutines.
    return None if "CALL" in dis.opname[outer.f_code.co_code[outer.f_lasti]] else outer
