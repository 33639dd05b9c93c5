"""Finds out which block of a shared lock ends, because Python does not tell `__exit__`.

The thread or task does not show it: generators take turns in a thread, and move between those of a pool. But a `with`
statement enters and leaves in the same frame, and an `ExitStack` with the same callbacks. That is the block's owner.
Only its address is kept: a frame would keep a generator, and with it its lock.

If a program calls `__enter__` and `__exit__` itself, the block is the only one of its generator or coroutine, or else
of its thread. If there is none or several, no lease is released until all blocks that may be meant have ended.

No lock of Python's guards the lists: the child of a fork could find it locked. To remove a block is to claim it.
"""

from __future__ import annotations

import dis
import functools
import sys
import threading
from types import CodeType, FrameType
from typing import Any, NamedTuple

from ._frames import Resumable, resumables_of
from .errors import NotHeldError

EXIT_STACKS = frozenset({"enter_context", "enter_async_context"})
#: Methods that enter or leave a block for their caller.
_ENTERING = frozenset({"__enter__", "__aenter__"})
_LEAVING = frozenset({"__exit__", "__aexit__"})
#: The instructions that begin a `with` statement in some version of Python, and those from there to its `__enter__`.
_WITH = frozenset({"SETUP_WITH", "BEFORE_WITH", "BEFORE_ASYNC_WITH", "LOAD_SPECIAL"})
_OPERANDS = frozenset({"LOAD_CONST", "LOAD_COMMON_CONSTANT", "PUSH_NULL"})
_CALLING = _OPERANDS | {"CALL", "GET_AWAITABLE", "SEND", "YIELD_FROM", "YIELD_VALUE", "RESUME"}


class Owner(NamedTuple):
    """A `with` statement's frame, or an `ExitStack`."""

    address: int
    #: False if it has entered another context manager, which has entered the lock.
    is_direct: bool


class Block(NamedTuple):
    """A block that has not ended. The native module reads the first two fields."""

    owner: Owner | None
    lease: Any
    #: The generator or coroutine that has entered it, or else the thread and greenlet.
    runner: Resumable | tuple[int, int]
    #: The call that has entered it.
    call: tuple[CodeType, int] | None

    def may_end_by_hand(self) -> bool:
        return (self.owner is None or not self.owner.is_direct) and self.lease._native.is_ours()


def new_block(lease: object, caller: FrameType | None) -> Block:
    """`caller` has called `__enter__`."""
    return Block(_entering_owner(caller), lease, _runner(caller), _call(caller))


class Blocks(list[Block]):
    """The blocks of one lock that have not ended, oldest first."""

    def __init__(self) -> None:
        # Stand-ins for blocks that have ended, when it was not known which. Their own work may still run.
        self._deferred: list[Block] = []

    def leave(self, caller: FrameType | None, error: BaseException | None) -> Any:
        """Removes the block for which `caller` has called `__exit__`. Returns its lease, unless that has to stay."""
        while True:
            block, is_known = self._find(caller)
            if _claim(self, block):
                break
        if not is_known:
            self._deferred.append(block)
        ended = list(self._deferred)
        if ended and not any(other.may_end_by_hand() for other in list(self)):
            for other in ended:
                if not _claim(self._deferred, other):
                    continue
                if other is block:
                    is_known = True
                else:
                    other.lease._leave_soon(error)
        return block.lease if is_known else None

    def _find(self, caller: FrameType | None) -> tuple[Block, bool]:
        """The block that ends and true, or one of those that may be meant and false."""
        blocks = self[::-1]
        for owner in _leaving_owners(caller):
            for block in blocks:
                if block.owner == owner:
                    return block, True
        by_hand = [block for block in blocks if block.may_end_by_hand()]
        runner, call = _runner(caller), _call(caller)
        # One call that both enters and leaves is that of a pool, whose threads serve anybody.
        own = [block for block in by_hand or blocks if block.runner == runner and block.call != call]
        if len(own) == 1 and not self._deferred:
            return own[0], True
        if by_hand:
            return by_hand[0], False
        if len(blocks) == 1:
            return blocks[0], True
        raise NotHeldError


def _claim(blocks: list[Block], block: Block) -> bool:
    """False if another thread was first."""
    try:
        blocks.remove(block)
    except ValueError:
        return False
    return True


def exit_stack_of(frame: FrameType) -> Any:
    """The `ExitStack` or `AsyncExitStack` whose method runs in this frame, or `None`."""
    stack = frame.f_locals.get("self")
    return stack if hasattr(stack, "_exit_callbacks") else None


def _entering_owner(caller: FrameType | None) -> Owner | None:
    frame = caller
    while frame is not None:
        if _is_with_statement(frame.f_code, frame.f_lasti):
            return Owner(id(frame), frame is caller)
        if frame.f_code.co_name in EXIT_STACKS and (stack := exit_stack_of(frame)) is not None:
            # `pop_all` hands the callbacks on to another stack.
            return Owner(id(stack._exit_callbacks), frame is caller)
        frame = frame.f_back if frame.f_code.co_name in _ENTERING else None
    return None


def _leaving_owners(caller: FrameType | None) -> list[Owner]:
    owners: list[Owner] = []
    frame = caller
    while frame is not None:
        is_leaving = frame.f_code.co_name in _LEAVING
        if is_leaving and (stack := exit_stack_of(frame)) is not None:
            return [*owners, Owner(id(stack._exit_callbacks), frame is caller)]
        owners.append(Owner(id(frame), frame is caller))
        frame = frame.f_back if is_leaving else None
    return owners


@functools.lru_cache(maxsize=1024)
def _is_with_statement(code: CodeType, running: int) -> bool:
    """Whether the instruction at this offset enters a block. Any other frame may end before its block does."""
    is_entering = False
    for instruction in dis.get_instructions(code):
        # Before Python 3.11 the offset of an instruction is that of its prefix.
        if instruction.opname == "EXTENDED_ARG":
            running += 2 * (instruction.offset == running)
        elif instruction.offset <= running:
            is_entering = instruction.opname in _WITH or (is_entering and instruction.opname in _CALLING)
        else:
            break
    return is_entering


def _call(caller: FrameType | None) -> tuple[CodeType, int] | None:
    """By its line, because the offset of a call varies as Python specializes it."""
    return None if caller is None else (caller.f_code, caller.f_lineno)


def _runner(caller: FrameType | None) -> Resumable | tuple[int, int]:
    if resumables := resumables_of(caller):
        return resumables[-1]
    # Another thread may be importing the module. A thread has its first greenlet without it, too.
    current = getattr(sys.modules.get("greenlet"), "getcurrent", None)
    greenlet = None if current is None or current().parent is None else current()
    return threading.get_native_id(), id(greenlet)
