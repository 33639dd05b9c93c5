"""Shared lock objects: each block releases its own lease, and an interruption leaks no lock."""

import asyncio
import contextlib
import itertools
import random
import sys
import uuid
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
import quorate
import quorate.testing
from conftest import WAIT_TIMEOUT, Servers, eventually

SLOTS = 3


@pytest.fixture
def lock(one_server: Servers) -> quorate.Lock:
    return one_server.voters().lock(uuid.uuid4().hex, limit=SLOTS, wait=WAIT_TIMEOUT, ttl=600)


@pytest.fixture
def threads() -> Iterator[list[ThreadPoolExecutor]]:
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(ThreadPoolExecutor(1)) for _ in range(3)]


class Wrapper:
    """A delegating context manager, like one that adds logs or metrics to a lock."""

    def __init__(self, lock: Any) -> None:
        self.lock = lock

    def __enter__(self) -> Any:
        return self.lock.__enter__()

    def __exit__(self, *error: object) -> None:
        self.lock.__exit__(*error)

    async def __aenter__(self) -> Any:
        return await self.lock.__aenter__()

    async def __aexit__(self, *error: object) -> None:
        await self.lock.__aexit__(*error)


def by_statement(lock: quorate.Lock) -> Iterator[quorate.Lease]:
    with lock as lease:
        yield lease


def by_wrapper(lock: quorate.Lock) -> Iterator[quorate.Lease]:
    with Wrapper(lock) as lease:
        yield lease


def by_context_manager(lock: quorate.Lock) -> Iterator[quorate.Lease]:
    with contextlib.contextmanager(by_statement)(lock) as lease:
        yield lease


def by_exit_stack(lock: quorate.Lock) -> Iterator[quorate.Lease]:
    with contextlib.ExitStack() as stack:
        lease = stack.enter_context(lock)
        later = stack.pop_all()
    yield lease
    later.close()


def by_acquire(lock: quorate.Lock) -> Iterator[quorate.Lease]:
    yield lock.acquire()
    lock.release()


class AcquireWrapper(Wrapper):
    def __enter__(self) -> Any:
        return self.lock.acquire()

    def __exit__(self, *error: object) -> None:
        self.lock.release()

    async def __aenter__(self) -> Any:
        return self.__enter__()

    async def __aexit__(self, *error: object) -> None:
        self.__exit__()


class IndirectWrapper(Wrapper):
    def __enter__(self) -> Any:
        return self.take()

    def take(self) -> Any:
        return self.lock.__enter__()


def by_acquiring_wrapper(lock: quorate.Lock) -> Iterator[quorate.Lease]:
    with AcquireWrapper(lock) as lease:
        yield lease


def by_helper(lock: quorate.Lock) -> Iterator[quorate.Lease]:
    with IndirectWrapper(lock) as lease:
        yield lease


def by_push(lock: quorate.Lock) -> Iterator[quorate.Lease]:
    with contextlib.ExitStack() as stack:
        lease = lock.__enter__()
        stack.push(lock)
        yield lease


@pytest.mark.parametrize(
    "request_",
    [
        by_statement,
        by_wrapper,
        by_context_manager,
        by_exit_stack,
        by_acquire,
        by_acquiring_wrapper,
        by_helper,
        by_push,
    ],
)
def test_generators_in_thread_pool_release_own_slots(
    lock: quorate.Lock, threads: list[ThreadPoolExecutor], request_: Callable[[quorate.Lock], Iterator[quorate.Lease]]
) -> None:
    rng = random.Random(54)
    running: list[tuple[Iterator[quorate.Lease], quorate.Lease]] = []
    for step in itertools.count():
        if step < 30 and len(running) < SLOTS:
            generator = request_(lock)
            running.append((generator, rng.choice(threads).submit(generator.__next__).result()))
        elif running:
            generator, lease = running.pop(rng.randrange(len(running)))
            assert rng.choice(threads).submit(list, generator).result() == []
            assert not lease and all(other for _, other in running), step
        else:
            break
    assert lock.holders() == []


async def by_async_statement(lock: quorate.Lock) -> AsyncIterator[quorate.AsyncLease]:
    async with lock as lease:
        yield lease


async def by_async_wrapper(lock: quorate.Lock) -> AsyncIterator[quorate.AsyncLease]:
    async with Wrapper(lock) as lease:
        yield lease


async def by_async_exit_stack(lock: quorate.Lock) -> AsyncIterator[quorate.AsyncLease]:
    async with contextlib.AsyncExitStack() as stack:
        yield await stack.enter_async_context(lock)


async def by_async_acquire(lock: quorate.Lock) -> AsyncIterator[quorate.AsyncLease]:
    async with AcquireWrapper(lock) as lease:
        yield lease


@pytest.mark.parametrize("has_tasks", [False, True])
@pytest.mark.parametrize("request_", [by_async_statement, by_async_wrapper, by_async_exit_stack, by_async_acquire])
def test_async_generators_release_own_slots(lock: quorate.Lock, request_: Any, has_tasks: bool) -> None:
    async def advance(generator: AsyncIterator[quorate.AsyncLease]) -> quorate.AsyncLease | None:
        async for lease in generator:
            return lease
        return None

    def step(generator: AsyncIterator[quorate.AsyncLease]) -> Any:
        return asyncio.create_task(advance(generator)) if has_tasks else advance(generator)

    async def main() -> None:
        generators = [request_(lock) for _ in range(SLOTS)]
        leases = [await step(generator) for generator in generators]
        for ending, expected in (1, [True, False, True]), (0, [False, False, True]), (2, [False] * 3):
            await step(generators[ending])
            assert list(map(bool, leases)) == expected
        assert await lock.holders_async() == []

    asyncio.run(main())


@pytest.mark.parametrize("limit", [1, 2])
@pytest.mark.parametrize("request_", [by_acquire, by_acquiring_wrapper])
def test_double_release_does_not_affect_other_leases(request_: Any, limit: int) -> None:
    lock = quorate.testing.Voters().lock("early", limit=limit)
    first, second, third = (request_(lock) for _ in range(3))
    next(first).release()
    lease = next(second)
    with pytest.raises(quorate.NotHeldError):
        next(first)
    assert lease
    lease.release()

    lease = lock.acquire()
    with pytest.raises(quorate.NotHeldError):
        next(second)
    assert lease
    lease.release()

    lease = next(third)
    with pytest.raises(quorate.NotHeldError):
        lock.release()
    assert lease


def test_another_coroutine_can_release_exclusive_lock() -> None:
    lock = quorate.testing.Voters().lock("hooks")

    async def start() -> quorate.Lease:
        return lock.acquire()

    async def stop() -> None:
        lock.release()

    lease = asyncio.run(start())
    asyncio.run(stop())
    assert not lease


def test_caller_can_release_lock_acquired_in_generator_expression(lock: quorate.Lock) -> None:
    assert all(each.acquire() for each in [lock])
    lock.release()
    assert lock.holders() == []


def test_manual_exits_defer_release_until_last_exit(lock: quorate.Lock) -> None:
    leases = [lock.__enter__(), lock.__enter__()]
    lock.__exit__(None, None, None)
    assert all(leases)
    lock.__exit__(None, None, None)
    assert not any(leases)


def test_exiting_lost_block_does_not_release_next_holder() -> None:
    voters = quorate.testing.Voters()
    lock = voters.lock("lost")
    first, second = by_statement(lock), by_statement(lock)
    with ThreadPoolExecutor(1) as thread:
        thread.submit(next, first).result()
    voters.lose("lost")
    lease = next(second)
    with pytest.raises(quorate.LeaseLostError, match="term 1"):
        next(first)
    assert lease


@pytest.mark.parametrize("leaving", [1, 2], ids=["the thread of another block", "a third thread"])
def test_ambiguous_cross_thread_exits_defer_release(
    lock: quorate.Lock, threads: list[ThreadPoolExecutor], leaving: int
) -> None:
    with lock as own:
        leases = [thread.submit(lock.__enter__).result() for thread in threads[:2]]
        threads[leaving].submit(lock.__exit__, None, None, None).result()
        assert all(leases)
        threads[leaving].submit(lock.__exit__, None, None, None).result()
        assert own and not any(leases)
    eventually("all are free", lambda: lock.holders() == [])


def test_manual_exit_releases_slot_of_same_thread(lock: quorate.Lock, threads: list[ThreadPoolExecutor]) -> None:
    leases = [thread.submit(lambda: lock.__enter__()).result() for thread in threads[:2]]
    for thread, expected in zip(threads, ([False, True], [False, False]), strict=False):
        thread.submit(lambda: lock.__exit__(None, None, None)).result()
        assert list(map(bool, leases)) == expected


def test_election_runs_until_last_block_exits(one_server: Servers) -> None:
    election = one_server.voters().election("shared blocks", ttl=600)
    with election:
        with election:
            leadership = eventually("it leads", lambda: election.leadership)
        assert leadership
    assert not leadership


@pytest.mark.parametrize("form", ["block", "await", "decorator", "campaign"])
def test_cancellation_at_any_await_leaks_no_lock(one_server: Servers, form: str) -> None:
    name = uuid.uuid4().hex
    voters = one_server.voters()
    lock = voters.lock(name, ttl=600, wait=WAIT_TIMEOUT)

    async def work() -> None:
        if form == "block":
            async with lock as lease:
                await lease.to_thread(int)
        elif form == "await":
            await (await lock).release()
        elif form == "decorator":
            await lock(asyncio.sleep)(0)
        else:
            async for leadership in voters.election(name, ttl=600):
                async with leadership:
                    await asyncio.sleep(0)
                break

    class Cancelled:
        """Cancels the work just as it resumes from its nth `await`, so that the awaited result is lost."""

        def __init__(self, at: int) -> None:
            self.at = at

        def __await__(self) -> Any:
            steps = work().__await__()
            with contextlib.suppress(StopIteration):
                for number in itertools.count():
                    yield steps.send(None)
                    if number == self.at:
                        yield steps.throw(asyncio.CancelledError())

    async def main() -> None:
        errors = []
        for at in itertools.count():
            try:
                await Cancelled(at)
                break
            except asyncio.CancelledError as error:
                errors.append(error)
            await (await lock).release()
        assert len(errors) >= 2

    asyncio.run(main())


@pytest.mark.parametrize("has_block", [True, False])
def test_ctrl_c_at_any_call_leaks_no_lock(one_server: Servers, has_block: bool) -> None:
    lock = one_server.voters().lock(uuid.uuid4().hex, ttl=600, wait=WAIT_TIMEOUT)
    # Keep the exceptions and the locals of their tracebacks alive, as a REPL or an error tracker does.
    errors = []

    def interrupt(at: int) -> Callable[[Any, str, object], None]:
        calls = itertools.count()

        def trace(frame: Any, event: str, _: object) -> None:
            if "quorate" in frame.f_globals["__name__"] and frame.f_code.co_name[0] != "<" and next(calls) == at:
                raise KeyboardInterrupt

        return trace

    for at in itertools.count():
        sys.settrace(interrupt(at))
        try:
            if has_block:
                with lock:
                    pass
            else:
                lease = lock.acquire()
                sys.settrace(None)
                lease.release()
            break
        except KeyboardInterrupt as error:
            errors.append(error)
        finally:
            sys.settrace(None)
        eventually(f"it is free after call {at}", lambda: not lock.locked())
    assert len(errors) > 5
