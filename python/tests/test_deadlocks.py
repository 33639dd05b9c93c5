"""Deadlock detection rejects waits that could never end, and allows all others."""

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

LockFactory = Callable[[], quorate.Lock]


@pytest.fixture
def lock(one_server: Servers, request: pytest.FixtureRequest) -> LockFactory:
    """A factory of locks on the test's name, each with its own `Voters`. The timeout only ends a failing test."""
    return lambda: one_server.voters().lock(request.node.name, wait=WAIT_TIMEOUT)


def take(lock: LockFactory) -> None:
    with lock():
        pass


def in_a_called_function(lock: LockFactory) -> None:
    with lock():
        take(lock)


def on_one_line(lock: LockFactory) -> None:
    first, second = lock(), lock()
    with first, second:
        pass


def by_acquire(lock: LockFactory) -> None:
    with lock().acquire():
        lock().acquire()


def in_a_context_manager(lock: LockFactory) -> None:
    @contextlib.contextmanager
    def wrapped() -> Iterator[None]:
        with lock():
            yield

    with wrapped(), wrapped():
        pass


def on_an_exit_stack(lock: LockFactory) -> None:
    with contextlib.ExitStack() as stack:
        for _ in range(2):
            stack.enter_context(lock())


def in_a_generator(lock: LockFactory) -> None:
    def rows() -> Iterator[None]:
        with lock():
            yield take(lock)  # type: ignore[func-returns-value]

    list(rows())


def in_the_loop_over_a_generator(lock: LockFactory) -> None:
    def rows() -> Any:
        with lock():
            yield

    with contextlib.closing(rows()) as reading:
        for _ in reading:
            take(lock)


def by_recursion(lock: LockFactory) -> None:
    @lock()
    def again() -> None:
        again()

    again()


def in_a_task(lock: LockFactory) -> None:
    async def main() -> None:
        async with lock(), lock():
            pass

    asyncio.run(main())


def injected_into_a_task(lock: LockFactory) -> None:
    async def inject(stack: contextlib.AsyncExitStack) -> None:
        await stack.enter_async_context(lock())

    async def main() -> None:
        async with contextlib.AsyncExitStack() as stack:
            await inject(stack)
            await lock()

    asyncio.run(main())


def in_an_event_loop_inside_of_the_block(lock: LockFactory) -> None:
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
def test_nested_acquire_raises_deadlock_error(lock: LockFactory, nest: Callable[[LockFactory], None]) -> None:
    with pytest.raises(quorate.DeadlockError, match="inside its own `with` block") as refused:
        nest(lock)
    assert isinstance(refused.value, quorate.StillHeldError) and isinstance(refused.value, quorate.TakenError)
    take(lock)


def test_nesting_unrelated_locks_is_allowed(one_server: Servers, three_servers: Servers, prefix: str) -> None:
    voters = one_server.voters()
    with voters.lock(7007) as lease:
        with voters.lock(7008), three_servers.voters().lock(7007), voters.lock(7007, key_prefix=prefix):
            pass
        with voters.lock(7007, limit=2), pytest.raises(quorate.DeadlockError), voters.lock(7007, limit=2, wait=5):
            pass
        with pytest.raises(quorate.DeadlockError), voters.lock_all([7006, b"7007"], wait=5):
            pass
        lease.release()
        with voters.lock(7007):
            pass


def test_locking_own_election_raises_deadlock_error(one_server: Servers) -> None:
    voters = one_server.voters()
    for _ in voters.election("both kinds"):
        with pytest.raises(quorate.DeadlockError):
            voters.lock("both kinds", wait=5).acquire()
        break


@pytest.mark.parametrize("is_wrapped", [True, False])
def test_pool_thread_may_wait_for_injected_lock(lock: LockFactory, is_wrapped: bool) -> None:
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


def test_child_and_dispatcher_tasks_may_wait_for_lock(lock: LockFactory) -> None:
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


def test_awaiting_acquire_raises_type_error_with_remedy(one_server: Servers) -> None:
    lock: Any = one_server.voters().lock("awaited", wait=WAIT_TIMEOUT)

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
def test_blocking_holders_event_loop_raises_deadlock_error(one_server: Servers, is_waiting: bool) -> None:
    lock = one_server.voters().lock(f"blocked loop {is_waiting}")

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


def test_waiting_after_exit_stack_pop_all_is_allowed(lock: LockFactory) -> None:
    def start() -> None:
        with contextlib.ExitStack() as stack:
            stack.enter_context(lock())
            threading.Timer(0.05, stack.pop_all().close).start()

    for _ in range(4):
        start()
    take(lock)


def test_acquire_result_can_be_passed_to_coroutine(lock: LockFactory) -> None:
    async def use(lease: quorate.Lease) -> None:
        lease.release()

    async def main() -> None:
        await use(lock().acquire())

    asyncio.run(main())
