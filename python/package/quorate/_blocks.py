"""Matches each `__exit__` of a shared lock object to its `__enter__`, which Python does not do.

The thread or task does not identify a block: generators interleave in one thread, and move between
the threads of a pool. But a `with` statement enters and exits in the same frame, and an `ExitStack`
with the same callback list. That frame or list is the block's owner. Only its address is stored,
because a reference to a frame would keep a generator and its lock alive.

A manual call of `__exit__` is matched to the only block of its generator or coroutine, or else of
its thread. If the match is ambiguous, no lease is released until all possible blocks have ended.

No mutex guards the lists, because a forked child could inherit it locked. A thread claims a block
by removing it from its list.
"""

import dis
import functools
import sys
import threading
from types import CodeType, FrameType
from typing import Any, NamedTuple

from ._frames import Resumable, resumables_of
from .errors import NotHeldError

EXIT_STACK_METHODS = frozenset({"enter_context", "enter_async_context"})
#: Methods that enter or leave a block for their caller.
_ENTER_METHODS = frozenset({"__enter__", "__aenter__"})
_EXIT_METHODS = frozenset({"__exit__", "__aexit__"})
#: The opcodes that lead from the `LOAD_SPECIAL` of a `with` statement up to its `__enter__` call.
_CALL_OPCODES = frozenset(
    {"CALL", "GET_AWAITABLE", "PUSH_NULL", "LOAD_COMMON_CONSTANT", "SEND", "YIELD_VALUE", "RESUME"}
)


class Owner(NamedTuple):
    """A `with` statement's frame, or an `ExitStack`."""

    address: int
    #: False if the owner entered the lock through another context manager.
    is_direct: bool


class Block(NamedTuple):
    """An open `with` block. The native module reads the first two fields."""

    owner: Owner | None
    lease: Any
    #: The generator or coroutine that entered the block, or else the thread and greenlet.
    runner: Resumable | tuple[int, int]
    #: The call site that entered the block.
    call_site: tuple[CodeType, int] | None

    def may_exit_manually(self) -> bool:
        return (self.owner is None or not self.owner.is_direct) and self.lease._native.is_in_owner_process()


def new_block(lease: object, caller: FrameType | None) -> Block:
    """Create the record of a block. `caller` is the frame that called `__enter__`."""
    return Block(_entering_owner(caller), lease, _runner(caller), _call_site(caller))


class Blocks(list[Block]):
    """The open blocks of one lock, oldest first."""

    def __init__(self) -> None:
        # Blocks that were removed by an ambiguous `__exit__`. Their work may still be running.
        self._deferred: list[Block] = []

    def leave(self, caller: FrameType | None, error: BaseException | None) -> Any:
        """Remove the block that `caller` exits. Return its lease, or `None` if the release must be deferred."""
        while True:
            block, is_certain = self._find(caller)
            if _claim(self, block):
                break
        if not is_certain:
            self._deferred.append(block)
        ended = list(self._deferred)
        if ended and not any(other.may_exit_manually() for other in list(self)):
            for other in ended:
                if not _claim(self._deferred, other):
                    continue
                if other is block:
                    is_certain = True
                else:
                    other.lease._leave_soon(error)
        return block.lease if is_certain else None

    def _find(self, caller: FrameType | None) -> tuple[Block, bool]:
        """Return the block that `caller` most likely exits, and whether the match is certain."""
        blocks = self[::-1]
        for owner in _leaving_owners(caller):
            for block in blocks:
                if block.owner == owner:
                    return block, True
        manual = [block for block in blocks if block.may_exit_manually()]
        runner, call_site = _runner(caller), _call_site(caller)
        # A call site that both enters and exits belongs to a thread pool, so its thread identifies no block.
        own = [block for block in manual or blocks if block.runner == runner and block.call_site != call_site]
        if len(own) == 1 and not self._deferred:
            return own[0], True
        if manual:
            return manual[0], False
        if len(blocks) == 1:
            return blocks[0], True
        raise NotHeldError


def _claim(blocks: list[Block], block: Block) -> bool:
    """Remove `block` from `blocks`. Return False if another thread removed it first."""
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
        if frame.f_code.co_name in EXIT_STACK_METHODS and (stack := exit_stack_of(frame)) is not None:
            # `pop_all` moves the callback list to another stack.
            return Owner(id(stack._exit_callbacks), frame is caller)
        frame = frame.f_back if frame.f_code.co_name in _ENTER_METHODS else None
    return None


def _leaving_owners(caller: FrameType | None) -> list[Owner]:
    owners: list[Owner] = []
    frame = caller
    while frame is not None:
        is_leaving = frame.f_code.co_name in _EXIT_METHODS
        if is_leaving and (stack := exit_stack_of(frame)) is not None:
            return [*owners, Owner(id(stack._exit_callbacks), frame is caller)]
        owners.append(Owner(id(frame), frame is caller))
        frame = frame.f_back if is_leaving else None
    return owners


@functools.lru_cache(maxsize=1024)
def _is_with_statement(code: CodeType, offset: int) -> bool:
    """Return whether this offset is the start of a `with` statement. Only then does the frame outlive the block."""
    is_entering = False
    for instruction in dis.get_instructions(code):
        if instruction.offset > offset:
            break
        is_entering = instruction.opname == "LOAD_SPECIAL" or (is_entering and instruction.opname in _CALL_OPCODES)
    return is_entering


def _call_site(caller: FrameType | None) -> tuple[CodeType, int] | None:
    return None if caller is None else (caller.f_code, caller.f_lineno)


def _runner(caller: FrameType | None) -> Resumable | tuple[int, int]:
    if resumables := resumables_of(caller):
        return resumables[-1]
    # Another thread may still be importing greenlet. A thread's main greenlet counts as no greenlet, so that the import
    # does not change the result.
    current = getattr(sys.modules.get("greenlet"), "getcurrent", None)
    greenlet = None if current is None or current().parent is None else current()
    return threading.get_native_id(), id(greenlet)
