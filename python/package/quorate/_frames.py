"""Finds the generator or coroutine for which a function is called."""

from __future__ import annotations

import dis
import inspect
from types import CodeType, FrameType
from typing import NamedTuple

#: Functions that take turns with others in a thread, and may go on in another.
_SUSPENDING = inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR


class Resumable(NamedTuple):
    """A generator or coroutine. Its frame would keep it alive. A later call may get the same address."""

    address: int
    code: CodeType


def resumables_of(frame: FrameType | None) -> list[Resumable]:
    """The nearest one on the stack, if any. After a coroutine come those that await it."""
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
    # One that calls `send` may drive several in turns.
    return None if "CALL" in dis.opname[outer.f_code.co_code[outer.f_lasti]] else outer
