"""A timer in the work's own thread stops the work, even if the renewal thread gets no CPU time."""

import os
from collections.abc import Callable

import pytest
from conftest import Program, Servers
from test_servers import PRELUDES

SETUP = """
import asyncio, logging, quorate, sys
from concurrent.futures import ThreadPoolExecutor
logging.disable()
voters, name = quorate.Voters(sys.argv[1]), sys.argv[2]
lock = voters.lock(name, ttl=3)
# The fork hooks suspend only the renewal thread.
starve, resume = quorate._native.before_fork, quorate._native.after_fork
"""

WAIT = """
lease = lock.acquire()
starve()
print({}, bool(lease))
resume()
lease.release()
"""

AWAIT = """
async def main():
    lease = await lock
    starve()
    print(await lease.wait(), bool(lease))
    resume()
    await lease.release()
asyncio.run(main())
"""

WAITERS = {
    "main thread": SETUP + WAIT.format("lease.wait()"),
    "other thread": SETUP + WAIT.format("ThreadPoolExecutor().submit(lease.wait, 600).result()"),
    "asyncio": SETUP + AWAIT,
    **{kind: PRELUDES[kind] + SETUP + WAIT.format("join(spawn(lease.wait))") for kind in ("gevent", "eventlet")},
}


@pytest.mark.parametrize("kind", WAITERS)
def test_wait_returns_while_renewal_thread_is_starved(
    kind: str, run_python: Callable[..., Program], one_server: Servers
) -> None:
    program = run_python(
        WAITERS[kind], one_server[0].url, f"starved {kind}", env={**os.environ, "PYTHONWARNINGS": "ignore"}
    )
    assert program.wait_for_exit() == (0, "lapsed False\n")


BLOCK = """
async def work(lease):
    # With a short TTL, wait until a renewal has extended the deadline.
    await asyncio.sleep({renewing})
    starve()
    # The event loop may have scheduled one step before the deadline.
    late_steps = 0
    while late_steps < 3:
        await asyncio.sleep(0.02)
        late_steps += not lease
    print("still working")

async def main():
    try:
        async with {lock} as lease:
            try:
                await work(lease)
            finally:
                print(bool(lease))
                resume()
                await lease.wait()
                await lease.verify()
                print("cleaned up")
    except quorate.LeaseLostError:
        print("cancelled")
asyncio.run(main())
"""

BLOCKS = {
    "lapsed": BLOCK.format(lock="voters.lock(name, ttl=6)", renewing=3),
    "held too long": BLOCK.format(lock="voters.lock(name, ttl=600, hold_at_most=1)", renewing=0),
    "several names": BLOCK.format(lock="voters.lock_all([name, name + '2'], ttl=6)", renewing=0),
}


@pytest.mark.parametrize("kind", BLOCKS)
def test_task_is_cancelled_once_while_renewal_thread_is_starved(
    kind: str, run_python: Callable[..., Program], one_server: Servers
) -> None:
    program = run_python(SETUP + BLOCKS[kind], one_server[0].url, f"starved {kind}")
    assert program.wait_for_exit() == (0, "False\ncleaned up\ncancelled\n")
