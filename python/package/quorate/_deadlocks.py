"""Detects deadlocks in which the caller that waits for a lock blocks the lock's holder.

Each thread tracks the names that it holds. Two kinds of wait are rejected: a wait inside the
caller's own `with` block, and a wait that would block an event loop whose tasks hold or await the
name. Sharing a thread with the holder does not prove a deadlock. With dependency injection, a pool
thread may enter a block for one request, and then wait for the name for another request.

Only weak references and addresses are stored, because a reference to a frame would keep a generator
and its lock alive.
"""

from __future__ import annotations

import asyncio
import dis
import functools
import inspect
import socket
import sys
import threading
import weakref
from collections.abc import Hashable
from types import CodeType, FrameType
from typing import TYPE_CHECKING, NamedTuple

from ._blocks import EXIT_STACK_METHODS, exit_stack_of
from .errors import DeadlockError

if TYPE_CHECKING:
    from ._lease import _AnyLease

#: Functions that enter a block for their caller, and return while the block is open.
_ENTER_METHODS = frozenset({"_enter_block", "__enter__", "__aenter__"})
_GENERATORS = inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR
#: The instructions between a call and an `await` of its result, or of a call that takes it as an argument.
_ARGUMENT_OPCODES = ("LOAD_", "CALL", "PUSH_NULL", "EXTENDED_ARG")
#: Functions that take an awaitable. Other functions may take a lease as an ordinary argument.
_AWAITABLE_WRAPPERS = frozenset({"wait_for", "shield", "gather", "create_task", "ensure_future"})
#: How many unused names a thread may track before it prunes them.
_MIN_PRUNE_SIZE = 64


class LeaseRequest(NamedTuple):
    """The names that a lock or a candidate requests, and its identity."""

    #: The servers and the key prefix.
    scope: Hashable
    names: tuple[str, ...]
    #: The maximum number of concurrent holders of each name.
    limit: int
    identity: str | None


class _CallSite(NamedTuple):
    """A frame and its instruction offset at the time a block was entered."""

    frame: int
    code: CodeType
    instruction: int


class _Hold:
    """A lease that this thread holds."""

    def __init__(self, lease: _AnyLease, identity: str | None, frame: FrameType | None) -> None:
        """Record a lease. `frame` is the frame that enters its `with` block, if any."""
        self.lease, self.slot, self.term, self.identity = weakref.ref(lease), lease.slot, lease._native.term, identity
        loop = asyncio._get_running_loop()
        task = None if loop is None else asyncio.current_task(loop)
        self.loop = None if loop is None else weakref.ref(loop)
        self.task = None if task is None else weakref.ref(task)
        # The `ExitStack` that owns the block, and the address of its callback list, which `pop_all` moves.
        self.exit_stack: tuple[weakref.ref[object], int] | None = None
        # The generators that contain the block, followed by the function that called them.
        self.call_sites: list[_CallSite] = []
        while frame is not None:
            code = frame.f_code
            if code.co_name in EXIT_STACK_METHODS:
                if (stack := exit_stack_of(frame)) is not None:
                    self.exit_stack = weakref.ref(stack), id(stack._exit_callbacks)
            elif code.co_name not in _ENTER_METHODS:
                self.call_sites.append(_CallSite(id(frame), code, frame.f_lasti))
                if not code.co_flags & _GENERATORS:
                    break
            frame = frame.f_back

    def is_active(self) -> bool:
        """Return False if the lease is released, only waits for its threads, or belongs to the parent process."""
        lease = self.lease()
        return lease is not None and lease._native.is_unreleased() and not lease._is_ending

    def holder(self) -> tuple[str, int]:
        return socket.gethostname() if self.identity is None else self.identity, self.term

    def encloses_caller(self, loop: asyncio.AbstractEventLoop | None) -> bool:
        """Whether the running code is inside of the lease's block."""
        task = None if loop is None else asyncio.current_task(loop)
        if not self.call_sites or (self.task is not None and self.task() is not task):
            return False
        stack = None if self.exit_stack is None else self.exit_stack[0]()
        if self.exit_stack is not None and id(getattr(stack, "_exit_callbacks", None)) != self.exit_stack[1]:
            return False
        is_reentered = False
        frame: FrameType | None = sys._getframe()
        while frame is not None:
            if stack is not None and frame.f_code.co_name in EXIT_STACK_METHODS and frame.f_locals.get("self") is stack:
                return True
            for site in self.call_sites:
                if frame.f_code is not site.code:
                    continue
                if frame.f_lasti == site.instruction:
                    # The same call site runs again, so it is a loop that enters blocks on behalf of other code.
                    is_reentered = True
                elif id(frame) == site.frame:
                    return True
            frame = frame.f_back
        # A task serves one request, so an injected block belongs to that task.
        return self.task is not None and not is_reentered


class _NameUsage:
    """The holders and waiters of one name in one thread. Leases and waiting tasks keep this object alive."""

    def __init__(self) -> None:
        self.holds: list[_Hold] = []
        # How many tasks wait, by their event loop.
        self.waiting: dict[int, int] = {}


class _UsageByName(threading.local):
    """The holders and waiters of each name in this thread.

    A `WeakValueDictionary` would run Python code when a lease is collected, and a
    `KeyboardInterrupt` raised in that code would be lost.
    """

    def __init__(self) -> None:
        self._references: dict[Hashable, weakref.ref[_NameUsage]] = {}
        self._prune_at = _MIN_PRUNE_SIZE

    def get(self, key: Hashable) -> _NameUsage | None:
        reference = self._references.get(key)
        return None if reference is None else reference()

    def get_or_create(self, key: Hashable) -> _NameUsage:
        if (uses := self.get(key)) is None:
            if len(self._references) >= self._prune_at:
                self._references = {other: ref for other, ref in self._references.items() if ref() is not None}
                self._prune_at = _MIN_PRUNE_SIZE + 2 * len(self._references)
            uses = _NameUsage()
            self._references[key] = weakref.ref(uses)
        return uses


_by_name = _UsageByName()


def _uses(request: LeaseRequest) -> list[_NameUsage]:
    return [_by_name.get_or_create((request.scope, name)) for name in request.names]


def record_hold(lease: _AnyLease, request: LeaseRequest, entering: FrameType | None) -> object:
    """Record a new lease, or the start of its block. The lease must keep a reference to the result."""
    hold, all_uses = _Hold(lease, request.identity, entering), _uses(request)
    for uses in all_uses:
        uses.holds = [*(other for other in uses.holds if other.lease() is not lease and other.is_active()), hold]
    return all_uses


class WaitingTask:
    """Records, during a `with` block, that a task of the running event loop waits for the names."""

    def __init__(self, request: LeaseRequest) -> None:
        self._loop, self._uses = id(asyncio.get_running_loop()), _uses(request)

    def __enter__(self) -> None:
        for uses in self._uses:
            uses.waiting[self._loop] = uses.waiting.get(self._loop, 0) + 1

    def __exit__(self, *_error: object) -> None:
        for uses in self._uses:
            if count := uses.waiting.pop(self._loop) - 1:
                uses.waiting[self._loop] = count


def check_deadlock(request: LeaseRequest, blocks_event_loop: bool) -> None:
    """Raise `DeadlockError` if a wait could never end. `blocks_event_loop` means a blocking wait without a timeout."""
    for name in request.names:
        if (uses := _by_name.get((request.scope, name))) is None:
            continue
        loop = asyncio._get_running_loop()
        holds = [hold for hold in uses.holds if hold.slot < request.limit and hold.is_active()]
        own = [hold for hold in holds if hold.encloses_caller(loop)]
        if len(own) >= request.limit:
            raise DeadlockError(name, *own[-1].holder())
        if blocks_event_loop and loop is not None:
            loop_holds = [hold for hold in holds if hold.loop is not None and hold.loop() is loop]
            if len(loop_holds) + uses.waiting.get(id(loop), 0) >= request.limit:
                holder, term = loop_holds[-1].holder() if loop_holds else (None, None)
                raise DeadlockError(name, holder, term, blocks_event_loop=True)


def is_awaited(caller: FrameType) -> bool:
    """Return whether the caller awaits the result, as in `await f()` or `await asyncio.wait_for(f(), 5)`.

    Reading the bytecode is the only way to find out before the call blocks the event loop.
    """
    is_async = caller.f_code.co_flags & (inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR)
    return bool(is_async) and _is_awaited_at(caller.f_code, caller.f_lasti)


@functools.lru_cache(maxsize=256)
def _is_awaited_at(code: CodeType, call: int) -> bool:
    is_argument = False
    later = [instruction.opname for instruction in dis.get_instructions(code) if instruction.offset > call]
    for name in later:
        if not name.startswith(_ARGUMENT_OPCODES):
            return name == "GET_AWAITABLE" and not (is_argument and _AWAITABLE_WRAPPERS.isdisjoint(code.co_names))
        is_argument |= name.startswith("CALL")
    return False
