"""Admission control: a burst of lock requests only slows the program down."""

import asyncio
import os
import pickle
import time
import uuid

import pytest
import quorate
from conftest import Servers, eventually

TASKS = 1200


@pytest.fixture
def voters(three_servers: Servers) -> quorate.Voters:
    return three_servers.voters()


@pytest.fixture
def name() -> str:
    return uuid.uuid4().hex


def admission(metrics: quorate.Metrics, what: str) -> int:
    series = dict(line.split() for line in metrics.render().splitlines() if not line.startswith("#"))
    return int(series[f"quorate_admission_{what}"])


def test_blocked_event_loop_pauses_lock_acquisition(voters: quorate.Voters, name: str) -> None:
    metrics = quorate.Metrics()
    metrics.watch(voters)

    async def work(number: int) -> None:
        async with voters.lock(f"{name}-{number}"):
            pass

    async def main() -> None:
        tasks = [asyncio.create_task(work(number)) for number in range(TASKS)]
        await asyncio.sleep(0)
        # The event loop is now blocked. A blocking request must not queue behind the requests of the loop's tasks.
        with voters.lock(name) as held:
            before = -1
            while before != (before := admission(metrics, "queued")):
                time.sleep(0.3)
            assert before > TASKS * 2 / 3
            await asyncio.gather(*tasks)
            assert held

    asyncio.run(main())


def test_lock_holders_bypass_admission_queue(voters: quorate.Voters, name: str) -> None:
    holding: set[int] = set()
    max_holding = 0

    async def transfer(number: int) -> None:
        nonlocal max_holding
        async with voters.lock(f"{name}-from-{number}", ttl=30):
            holding.add(number)
            max_holding = max(max_holding, len(holding))
            async with voters.lock(f"{name}-to-{number}", ttl=30):
                holding.remove(number)

    async def main() -> None:
        await asyncio.gather(*map(transfer, range(2 * TASKS)))

    asyncio.run(main())
    assert max_holding < 1.5 * TASKS


def test_timeout_in_admission_queue_raises_overloaded_error(voters: quorate.Voters, name: str) -> None:
    metrics = quorate.Metrics()
    metrics.watch(voters)

    async def work(number: int, wait: float | None) -> None:
        async with voters.lock(f"{name}-{number}", wait=wait):
            pass

    async def main() -> BaseException | None:
        ahead = [asyncio.create_task(work(number, None)) for number in range(TASKS)]
        last = asyncio.create_task(work(TASKS, 0.005))
        await asyncio.sleep(0)
        # The queue does not advance while this call blocks the event loop.
        eventually("the last one has given up", lambda: admission(metrics, "refusals_total"))
        for task in ahead:
            task.cancel()
        await asyncio.gather(*ahead, last, return_exceptions=True)
        return last.exception()

    error = asyncio.run(main())
    assert isinstance(error, quorate.OverloadedError)
    assert f"this process (pid {os.getpid()}) is overloaded" in str(error)
    assert isinstance(error, quorate.UndecidedError)
    assert str(pickle.loads(pickle.dumps(error))) == str(error)
