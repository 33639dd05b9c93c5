"""Deadlock detection rejects waits that could never end, and allows all others."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
import quorate
from conftest import WAIT_TIMEOUT, Servers

Locking = Callable[[], quorate.Lock]


@pytest.fixture
def lock(one: Servers, request: pytest.FixtureRequest) -> Locking:
    """A factory of locks on the test's name, each with its own `Voters`. The timeout only ends a failing test."""
    return lambda: one.voters().lock(request.node.name, wait=WAIT_TIMEOUT)


def take(lock: Locking) -> None:
    with lock():
        pass


def in_a_called_function(lock: Locking) -> None:
    with lock():
        take(lock)


def on_one_line(lock: Locking) -> None:
    first, second = lock(), lock()
    with first, second:
        pass


def by_acquire(lock: Locking) -> None:
    with lock().acquire():
        lock().acquire()


def in_a_context_manager(lock: Locking) -> None:
    @contextlib.contextmanager
    def wrapped() -> Iterator[None]:
        with lock():
            yield

    with wrapped(), wrapped():
        pass


def on_an_exit_stack(lock: Locking) -> None:
    with contextlib.ExitStack() as stack:
        for _ in range(2):
            stack.enter_context(lock())


def in_a_generator(lock: Locking) -> None:
    def rows() -> Iterator[None]:
        with lock():
            yield take(lock)  # type: ignore[func-returns-value]

    list(rows())


def in_the_loop_over_a_generator(lock: Locking) -> None:
    def rows() -> Any:
        with lock():
            yield

    with contextlib.closing(rows()) as reading:
        for _ in reading:
            take(lock)


def by_recursion(lock: Locking) -> None:
    @lock()
    def again() -> None:
        again()

    again()


def in_a_task(lock: Locking) -> None:
    async def main() -> None:
        async with lock(), lock():
            pass

    asyncio.run(main())


def injected_into_a_task(lock: Locking) -> None:
    async def inject(stack: contextlib.AsyncExitStack) -> None:
        await stack.enter_async_context(lock())

    async def main() -> None:
        async with contextlib.AsyncExitStack() as stack:
            await inject(stack)
            await lock()

    asyncio.run(main())


def in_an_event_loop_inside_of_the_block(lock: Locking) -> None:
    async def main() -> None:
        await lock()

    with lock():
        asyncio.run(main())


@pytest.mark.parametrize(
    "nest",
    [
        in_a_called_function,
        on_one_line,
        by_acquire,
        in_a_context_manager,
        on_an_exit_stack,
        in_a_generator,
        in_the_loop_over_a_generator,
        by_recursion,
        in_a_task,
        injected_into_a_task,
        in_an_event_loop_inside_of_the_block,
    ],
)
def test_a_wait_inside_its_own_block_is_refused(lock: Locking, nest: Callable[[Locking], None]) -> None:
    with pytest.raises(quorate.DeadlockError, match="inside its own `with` block") as refused:
        nest(lock)
    assert isinstance(refused.value, quorate.StillHeldError) and isinstance(refused.value, quorate.TakenError)
    take(lock)


def test_other_names_servers_prefixes_and_slots_are_not_a_deadlock(one: Servers, three: Servers, prefix: str) -> None:
    voters = one.voters()
    with voters.lock(7007) as lease:
        with voters.lock(7008), three.voters().lock(7007), voters.lock(7007, key_prefix=prefix):
            pass
        with voters.lock(7007, limit=2), pytest.raises(quorate.DeadlockError), voters.lock(7007, limit=2, wait=5):
            pass
        with pytest.raises(quorate.DeadlockError), voters.lock_all([7006, b"7007"], wait=5):
            pass
        lease.release()
        with voters.lock(7007):
            pass


def test_a_lock_is_refused_inside_a_leadership_of_its_name(one: Servers) -> None:
    voters = one.voters()
    for _ in voters.election("both kinds"):
        with pytest.raises(quorate.DeadlockError):
            voters.lock("both kinds", wait=5).acquire()
        break


@pytest.mark.parametrize("is_wrapped", [True, False])
def test_a_thread_that_has_entered_a_block_for_another_request_waits(lock: Locking, is_wrapped: bool) -> None:
    """FastAPI enters injected dependencies in a pool thread, which then serves other requests."""

    @contextlib.contextmanager
    def wrapped() -> Iterator[quorate.Lease]:
        with lock() as lease:
            yield lease

    blocks: list[Any] = [wrapped() if is_wrapped else lock() for _ in range(3)]
    terms = []
    for block, leaving in [(block, threading.Timer(0.1, block.__exit__, [None] * 3)) for block in blocks]:
        terms.append(contextvars.copy_context().run(block.__enter__).term)
        leaving.start()
    leaving.join()
    assert terms == sorted(set(terms))

    block = wrapped()
    with ThreadPoolExecutor(1) as pool:
        pool.submit(block.__enter__).result()
        threading.Timer(0.1, block.__exit__, [None] * 3).start()
        pool.submit(take, lock).result()


def test_tasks_that_a_block_starts_or_is_entered_for_wait(lock: Locking) -> None:
    @contextlib.asynccontextmanager
    async def wrapped() -> AsyncIterator[None]:
        async with lock():
            yield

    async def child() -> None:
        async with lock():
            pass

    async def work(stack: contextlib.AsyncExitStack) -> None:
        async with stack:
            await asyncio.sleep(0.05)

    async def dispatch() -> None:
        tasks = []
        for _ in range(3):
            stack = contextlib.AsyncExitStack()
            await stack.enter_async_context(wrapped())
            tasks.append(asyncio.create_task(work(stack)))
        await asyncio.gather(*tasks)

    async def main() -> None:
        async with lock():
            task = asyncio.create_task(child())
            await asyncio.sleep(0.05)
        await task
        await dispatch()

    asyncio.run(main())


def test_await_of_acquire_fails_at_once_and_names_the_right_way(one: Servers) -> None:
    lock: Any = one.voters().lock("awaited", wait=WAIT_TIMEOUT)

    async def main() -> None:
        # Another thread holds the lock, standing in for another process.
        with ThreadPoolExecutor() as threads, threads.submit(lock.acquire).result():
            with pytest.raises(TypeError, match="await lock"):
                await lock.acquire()
            with pytest.raises(TypeError, match="await lock"):
                await asyncio.wait_for(lock.acquire(), timeout=5)
        later = lock.acquire()
        with pytest.raises(TypeError, match="await lock"):
            await later
        assert not await lock.locked_async()
        # A call that blocks the loop only briefly is still allowed.
        with lock.acquire():
            await asyncio.sleep(0)

    asyncio.run(main())


@pytest.mark.parametrize("is_waiting", [True, False])
def test_a_call_that_would_block_the_loop_of_the_holder_is_refused(one: Servers, is_waiting: bool) -> None:
    lock = one.voters().lock(f"blocked loop {is_waiting}")

    async def work() -> None:
        async with lock:
            await asyncio.sleep(WAIT_TIMEOUT)

    async def main() -> None:
        task = asyncio.create_task(work())
        await asyncio.sleep(0)
        while not is_waiting and not lock._open_async_blocks:
            await asyncio.sleep(0.01)
        with pytest.raises(quorate.DeadlockError, match=r"block the loop for ever.*await lock"), lock:
            pass
        task.cancel()

    asyncio.run(main())


def test_a_block_that_was_handed_on_is_waited_for(lock: Locking) -> None:
    def start() -> None:
        with contextlib.ExitStack() as stack:
            stack.enter_context(lock())
            threading.Timer(0.05, stack.pop_all().close).start()

    for _ in range(4):
        start()
    take(lock)


def test_a_lease_may_be_the_argument_of_a_call_that_is_awaited(lock: Locking) -> None:
    async def use(lease: quorate.Lease) -> None:
        lease.release()

    async def main() -> None:
        await use(lock().acquire())

    asyncio.run(main())
