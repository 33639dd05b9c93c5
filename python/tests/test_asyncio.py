"""Locks and elections with asyncio."""

import asyncio
import gc
import logging
import signal
import time
from collections.abc import Callable

import pytest
import quorate
from conftest import WAIT_TIMEOUT, Servers


def test_async_lock_is_exclusive(voters: quorate.Voters) -> None:
    async def main() -> None:
        async with voters.lock("async") as lease:
            assert lease and await lease.verify()
            assert await lease.wait(timeout=0.05) is None
            with pytest.raises(quorate.TakenError):
                await voters.lock("async", wait=0)
        assert not lease
        async with voters.lock("async", wait=0) as lease:
            await lease.release()
            await asyncio.sleep(0.05)  # the task is not cancelled
        lease = await voters.lock("async", wait=0)
        await lease.release()

    asyncio.run(main())


def test_hundreds_of_tasks_wait_at_once(voters: quorate.Voters, prefix: str) -> None:
    async def main() -> int:
        lock, total = voters.lock("many"), 0

        async def add() -> None:
            nonlocal total
            async with lock:
                seen = total
                await asyncio.sleep(0)
                total = seen + 1

        # A request may take a twentieth of the ttl. On a busy machine a debug build needs seconds for so many at once,
        # and with the usual ttl each attempt would time out, again and again.
        names = [voters.lock(number, ttl=600, wait=4 * WAIT_TIMEOUT, key_prefix=prefix) for number in range(200)]
        leases = await asyncio.gather(*names)
        await asyncio.gather(*(lease.release() for lease in leases))
        await asyncio.gather(*(add() for _ in range(20)))
        return total

    assert asyncio.run(main()) == 20


@pytest.mark.parametrize("is_waiting", [True, False])
def test_cancelled_task_leaks_no_lock(voters: quorate.Voters, is_waiting: bool) -> None:
    name = f"cancelled-{is_waiting}"

    async def main() -> None:
        begun = asyncio.Event()

        async def work() -> None:
            if is_waiting:
                begun.set()
            async with voters.lock(name):
                begun.set()
                await asyncio.sleep(60)

        holder = await voters.lock(name) if is_waiting else None
        task = asyncio.create_task(work())
        await begun.wait()
        await asyncio.sleep(0.05)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        if holder is not None:
            await holder.release()
        async with voters.lock(name, wait=1):
            pass

    asyncio.run(main())


def test_asyncio_timeout_propagates_and_frees_lock(voters: quorate.Voters) -> None:
    async def main() -> None:
        async with voters.lock("timeout"):
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(asyncio.ensure_future(voters.lock("timeout")), 0.1)
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.1), voters.lock("timeout"):
                await asyncio.sleep(60)
        await (await voters.lock("timeout", wait=1)).release()

    asyncio.run(main())


@pytest.mark.parametrize("is_awaited", [True, False])
def test_task_is_cancelled_before_lease_expires(new_servers: Callable[..., Servers], is_awaited: bool) -> None:
    servers = new_servers(1)

    async def main() -> None:
        remaining = 0.0
        with pytest.raises(quorate.LeaseLostError):
            lock = servers.voters().lock("cut", ttl=4)
            async with await lock if is_awaited else lock as lease:
                servers[0].process.send_signal(signal.SIGSTOP)
                try:
                    await asyncio.sleep(60)
                finally:
                    remaining = lease.remaining()
        assert remaining > 0.2
        task = asyncio.current_task()
        assert task is not None and task.cancelling() == 0
        await asyncio.sleep(0)

    asyncio.run(main())


def test_external_cancellation_during_cleanup_propagates(new_servers: Callable[..., Servers]) -> None:
    servers = new_servers(1)

    async def main() -> None:
        cleans_up = asyncio.Event()

        async def work() -> None:
            async for leadership in servers.voters().election("clean-up", ttl=4):
                async with leadership:
                    servers[0].process.send_signal(signal.SIGSTOP)
                    try:
                        await asyncio.sleep(60)
                    finally:
                        cleans_up.set()
                        await asyncio.sleep(60)

        task = asyncio.create_task(work())
        await cleans_up.wait()
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task

    asyncio.run(main())


@pytest.mark.parametrize("is_gathered", [True, False])
def test_election_loop_cancels_work_and_campaigns_again(new_servers: Callable[..., Servers], is_gathered: bool) -> None:
    servers = new_servers(1)

    async def main() -> None:
        terms = []
        async for leadership in servers.voters().election("loop", ttl=4):
            terms.append(leadership.term)
            if len(terms) == 2:
                break
            async with leadership:
                servers[0].process.send_signal(signal.SIGSTOP)
                work = asyncio.sleep(60)
                await (asyncio.gather(work) if is_gathered else work)
            servers[0].process.send_signal(signal.SIGCONT)
        assert terms[1] > terms[0]
        # The variable of the loop still refers to the leadership.
        assert not leadership
        await (await servers.voters().lock("loop", wait=5)).release()

    asyncio.run(main())


def test_slow_log_handler_does_not_delay_cancellation(new_servers: Callable[..., Servers]) -> None:
    class Slow(logging.Handler):
        def emit(self, record: logging.LogRecord) -> None:
            time.sleep(5)

    servers, handler = new_servers(1), Slow(logging.INFO)
    logger = logging.getLogger("quorate")
    level = logger.level

    async def main() -> None:
        async for leadership in servers.voters().election("slow logs", ttl=4):
            async with leadership:
                servers[0].process.send_signal(signal.SIGSTOP)
                try:
                    await asyncio.sleep(60)
                finally:
                    assert leadership.remaining() > 0.2
            break

    logger.addHandler(handler)
    logger.setLevel(logging.INFO)
    try:
        asyncio.run(main())
    finally:
        logger.setLevel(level)
        logger.removeHandler(handler)


def test_block_can_exit_in_another_task(voters: quorate.Voters) -> None:
    lock = voters.lock("moved task")

    async def main() -> None:
        lease = await asyncio.create_task(lock.__aenter__())
        assert lease
        await asyncio.create_task(lock.__aexit__(None, None, None))
        assert not lease
        with pytest.raises(quorate.NotHeldError):
            await lock.__aexit__(None, None, None)

    asyncio.run(main())


def test_closed_event_loop_leaks_no_leadership(voters: quorate.Voters) -> None:
    election = voters.election("abandoned")

    async def work(elected: asyncio.Event) -> None:
        async for leadership in election:
            async with leadership:
                elected.set()
                await asyncio.sleep(60)

    loop, elected = asyncio.new_event_loop(), asyncio.Event()
    task = loop.create_task(work(elected))
    loop.run_until_complete(asyncio.wait_for(elected.wait(), 30))
    loop.close()
    del task
    gc.collect()
    voters.lock("abandoned", wait=5).acquire().release()


@pytest.mark.parametrize("is_waiting", [True, False])
def test_closed_event_loop_leaks_no_lock(voters: quorate.Voters, is_waiting: bool) -> None:
    name = f"ended-{is_waiting}"

    async def work() -> None:
        async with voters.lock(name):
            await asyncio.sleep(60)

    holder = voters.lock(name).acquire() if is_waiting else None
    loop = asyncio.new_event_loop()
    task = loop.create_task(work())
    loop.run_until_complete(asyncio.sleep(0.3))
    loop.close()
    if holder is not None:
        # The task still exists, and is next in line for the lock.
        holder.release()
        time.sleep(0.1)
    else:
        del task
        gc.collect()
    voters.lock(name, wait=5).acquire().release()
