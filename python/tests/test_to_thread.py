"""Blocking work in a thread keeps the lease of its task."""

import asyncio
import contextvars
import threading
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
import quorate
import quorate.testing
from conftest import WAIT_TIMEOUT, Servers


class Work:
    """A function that blocks until `may_end` is set."""

    def __init__(self) -> None:
        self.has_begun, self.may_end = threading.Event(), threading.Event()

    def __call__(self) -> None:
        self.has_begun.set()
        assert self.may_end.wait(WAIT_TIMEOUT)

    async def begun(self) -> None:
        assert await asyncio.to_thread(self.has_begun.wait, WAIT_TIMEOUT)


@pytest.fixture
def work() -> Iterator[Work]:
    yield (work := Work())
    work.may_end.set()


@pytest.fixture(params=["real", "in memory"])
def voters(request: pytest.FixtureRequest, one_server: Servers) -> quorate.Voters:
    return one_server.voters() if request.param == "real" else quorate.testing.Voters()


@pytest.fixture
def lock(voters: quorate.Voters) -> quorate.Lock:
    return voters.lock(uuid.uuid4().hex, ttl=600, wait=WAIT_TIMEOUT)


async def settle() -> None:
    """Yield to other tasks until they can only wait for threads."""
    for _ in range(20):
        await asyncio.sleep(0)


def test_to_thread_forwards_arguments_context_result_and_error(lock: quorate.Lock) -> None:
    request = contextvars.ContextVar[int]("request")

    async def main() -> None:
        request.set(1)
        async with lock as lease:
            assert await lease.to_thread(lambda a, function: request.get() + a + function, 2, function=3) == 6
            assert await lease.to_thread(threading.get_ident) != threading.get_ident()
            with pytest.raises(ZeroDivisionError):
                await lease.to_thread(divmod, 1, 0)
            coroutine_function: Any = main
            with pytest.raises(TypeError, match="await it directly"):
                await lease.to_thread(coroutine_function)
        with pytest.raises(quorate.NotHeldError, match="before its block"):
            await lease.to_thread(int)

    asyncio.run(main())


@pytest.mark.parametrize("cancellations", [1, 2])
def test_cancelled_task_keeps_lock_until_thread_returns(lock: quorate.Lock, work: Work, cancellations: int) -> None:
    leases = []

    async def handle() -> None:
        async with lock as lease:
            leases.append(lease)
            await lease.to_thread(work)

    async def main() -> None:
        task = asyncio.create_task(handle())
        await work.begun()
        for _ in range(cancellations):
            task.cancel()
            await settle()
        assert task.done() == (cancellations == 2)
        assert leases[0] and await lock.locked_async()
        work.may_end.set()
        with pytest.raises(asyncio.CancelledError):
            await task
        await (await lock).release()

    asyncio.run(main())


@pytest.mark.parametrize("ending", ["block", "release", "turn"])
def test_release_waits_for_threads_of_other_tasks(voters: quorate.Voters, work: Work, ending: str) -> None:
    name = uuid.uuid4().hex
    lock = voters.lock(name, ttl=600, wait=WAIT_TIMEOUT)
    leases, tasks = [], []

    async def begin(lease: quorate.AsyncLease) -> None:
        leases.append(lease)
        tasks.append(asyncio.create_task(lease.to_thread(work)))
        await work.begun()
        is_ending.set_result(None)

    async def handle() -> None:
        if ending == "block":
            async with lock as lease:
                await begin(lease)
        elif ending == "release":
            await begin(lease := await lock)
            await lease.release()
        else:
            async for leadership in voters.election(name, ttl=600):
                await begin(leadership)
                break

    async def main() -> None:
        task = asyncio.create_task(handle())
        await is_ending
        await settle()
        assert leases[0] and await lock.locked_async()
        work.may_end.set()
        await asyncio.gather(task, *tasks)
        await (await lock).release()

    loop = asyncio.new_event_loop()
    is_ending = loop.create_future()
    try:
        loop.run_until_complete(main())
    finally:
        loop.close()


def test_task_can_relock_while_abandoned_thread_runs(lock: quorate.Lock, work: Work) -> None:
    async def main() -> None:
        with pytest.raises(asyncio.CancelledError):
            async with lock as first:
                task = asyncio.create_task(first.to_thread(work))
                await work.begun()
                raise asyncio.CancelledError
        asyncio.get_running_loop().call_soon(work.may_end.set)
        async with lock as second:
            assert second.term > first.term
        await task

    asyncio.run(main())


def test_cancellation_skips_queued_function(lock: quorate.Lock, work: Work) -> None:
    calls: list[int] = []

    async def main() -> None:
        loop = asyncio.get_running_loop()
        loop.set_default_executor(ThreadPoolExecutor(1))
        busy = loop.run_in_executor(None, work)
        async with lock as lease:
            task = asyncio.create_task(lease.to_thread(calls.append, 1))
            await settle()
            task.cancel()
        assert not await lock.locked_async()
        work.may_end.set()
        await busy

    asyncio.run(main())
    assert calls == []


@pytest.mark.parametrize("is_queued", [True, False])
def test_to_thread_skips_function_after_lease_loss(work: Work, is_queued: bool) -> None:
    voters = quorate.testing.Voters()
    calls: list[int] = []

    async def main() -> None:
        loop = asyncio.get_running_loop()
        loop.set_default_executor(ThreadPoolExecutor(1))
        busy = loop.run_in_executor(None, work)
        lease = await voters.lock("lost")
        task = asyncio.create_task(lease.to_thread(calls.append, 1))
        if is_queued:
            await settle()
        voters.lose("lost")
        work.may_end.set()
        with pytest.raises(quorate.LeaseLostError):
            await task
        await busy

    asyncio.run(main())
    assert calls == []


def test_thread_sees_lost_lease() -> None:
    voters = quorate.testing.Voters()
    seen = []

    def work(lease: quorate.AsyncLease) -> None:
        voters.lose("lost")
        seen.append(bool(lease))

    async def main() -> None:
        with pytest.raises(quorate.LeaseLostError):
            async with voters.lock("lost") as lease:
                await lease.to_thread(work, lease)

    asyncio.run(main())
    assert seen == [False]
