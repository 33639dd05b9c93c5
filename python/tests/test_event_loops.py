"""How the native module wakes asyncio, uvloop, gevent and eventlet: through one pipe for each loop."""

import os
from collections.abc import Callable

import pytest
from conftest import Program, Servers
from test_servers import PRELUDES

SETUP = """
import asyncio, gc, os, quorate, sys, threading, time
voters, name = quorate.Voters(sys.argv[1]), sys.argv[2]
lock = voters.lock(name, ttl=600)

def until(condition):
    end = time.monotonic() + 20
    while not condition():
        assert time.monotonic() < end, "timed out"
        time.sleep(0.005)

def pipes():
    links = []
    for number in os.listdir("/proc/self/fd"):
        try:
            links.append(os.readlink(f"/proc/self/fd/{number}"))
        except FileNotFoundError:
            pass
    return sum(link.startswith("pipe:") for link in links)

async def use(lock=lock):
    async with lock as lease:
        assert await lease.verify()
"""

LOOPS = {
    "asyncio": "from asyncio import new_event_loop, run",
    "uvloop": "from uvloop import new_event_loop, run",
}

Output = Callable[[str], str]


@pytest.fixture
def output_of(request: pytest.FixtureRequest, run_python: Callable[..., Program], one_server: Servers) -> Output:
    """A function that runs code after a prelude and `SETUP`. The program must succeed."""

    def run(code: str) -> str:
        kind = request.node.callspec.params["kind"]
        environment = {**os.environ, "PYTHONWARNINGS": "ignore"}
        source = (LOOPS | PRELUDES)[kind] + SETUP + code
        status, output = run_python(source, one_server[0].url, request.node.name, env=environment).wait_for_exit()
        assert status == 0, output
        return output

    return run


@pytest.mark.parametrize("kind", LOOPS)
def test_loop_is_woken_while_no_other_thread_gets_the_gil(kind: str, output_of: Output) -> None:
    code = """
import ctypes
sleep_with_gil = ctypes.PyDLL(None).sleep
async def main():
    await use()
    task = asyncio.ensure_future(lock)
    await asyncio.sleep(0)
    sleep_with_gil(5)
    # The first turn of the loop finds the result, and the second resumes the task.
    for _ in range(3):
        await asyncio.sleep(0)
    print(task.done())
    await (await task).release()
run(main())
print(sorted(open(f"/proc/self/task/{one}/comm").read().strip() for one in os.listdir("/proc/self/task"))[1:])
"""
    assert output_of(code) == "True\n['quorate', 'quorate-logs']\n"


@pytest.mark.parametrize("kind", LOOPS)
@pytest.mark.parametrize("turns", [None, 0, 1], ids=["still waiting", "won", "won and seen by the loop"])
def test_closing_the_loop_releases_what_its_tasks_have_won(kind: str, turns: int | None, output_of: Output) -> None:
    code = f"""
gc.disable()
holder, loop, before = lock.acquire(), new_event_loop(), pipes()
task = loop.create_task(use())
loop.run_until_complete(asyncio.sleep(0.1))
if {turns} is not None:
    holder.release()
    until(lambda: (found := lock.holder()) and found.term > holder.term)
    time.sleep(0.2)
    for _ in range({turns}):
        loop.stop()
        loop.run_forever()
loop.close()
holder.release()
# The task still exists.
until(lambda: not lock.locked())
time.sleep(0.2)
print(lock.locked(), pipes() <= before, flush=True)
os._exit(0)
"""
    assert output_of(code) == "False True\n"


@pytest.mark.parametrize("kind", LOOPS)
@pytest.mark.parametrize("turns", [0, 1], ids=["won", "won and seen by the loop"])
def test_lock_that_is_won_for_a_cancelled_task_is_released(kind: str, turns: int, output_of: Output) -> None:
    code = f"""
async def main():
    await use()
    task = asyncio.create_task(use())
    await asyncio.sleep(0)
    until(lock.locked)
    time.sleep(0.2)
    for _ in range({turns}):
        await asyncio.sleep(0)
    task.cancel()
    await asyncio.wait([task])
    until(lambda: not lock.locked())
    await use()
    print(task.cancelled())
run(main())
"""
    assert output_of(code) == "True\n"


@pytest.mark.parametrize("kind", LOOPS)
def test_loops_leave_no_pipe_open(kind: str, output_of: Output) -> None:
    code = """
gc.disable()
kept = []
async def keep():
    async with lock as lease:
        await asyncio.sleep(0.02)
    kept.append((lease, asyncio.get_running_loop()))
run(asyncio.sleep(0))
before = pipes()
for _ in range(10):
    run(keep())
# The runtime's thread closes a pipe when it has ended the loop's last operation.
until(lambda: pipes() == before)

# Two loops that take turns in one thread.
loops, counts = [new_event_loop(), new_event_loop()], []
for loop in loops * 3:
    loop.run_until_complete(use())
    counts.append(pipes())
print(len(set(counts[1:])))
"""
    assert output_of(code) == "1\n"


@pytest.mark.parametrize("kind", LOOPS)
def test_loops_in_several_threads_take_turns(kind: str, output_of: Output) -> None:
    code = """
total = 0
async def add():
    global total
    async with lock:
        seen = total
        await asyncio.sleep(0.001)
        total = seen + 1
async def main():
    await asyncio.gather(*(add() for _ in range(10)))
threads = [threading.Thread(target=run, args=[main()]) for _ in range(4)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
print(total)
"""
    assert output_of(code) == "40\n"


@pytest.mark.parametrize("kind", LOOPS)
def test_more_results_than_a_pipe_holds_wait_for_a_busy_loop(kind: str, output_of: Output) -> None:
    code = """
from quorate._inbox import inbox_of
async def main():
    lease, inbox, ended = await lock, inbox_of(asyncio.get_running_loop()), []
    await lease.release()
    for _ in range(70_000):
        inbox.watch(lease._native.release(), lambda: ended.append(1))
    await use()
    print(len(ended))
run(main())
"""
    assert output_of(code) == "70000\n"


@pytest.mark.parametrize("kind", LOOPS)
def test_loop_keeps_no_context_variable_of_its_first_task(kind: str, output_of: Output) -> None:
    code = """
import contextvars, weakref
class Request: pass
current = contextvars.ContextVar("request")
async def serve():
    current.set(request := Request())
    await lock.locked_async()
    return weakref.ref(request)
async def main():
    request = await asyncio.create_task(serve())
    await asyncio.sleep(0)
    gc.collect()
    print(request())
run(main())
"""
    assert output_of(code) == "None\n"


@pytest.mark.parametrize("kind", LOOPS)
def test_forked_child_does_not_take_its_parents_wakeup(kind: str, output_of: Output) -> None:
    code = """
async def main():
    await use()
    task = asyncio.create_task(use())
    await asyncio.sleep(0)
    until(lock.locked)
    if (child := os.fork()) == 0:
        run(use(voters.lock(name + " child")))
        os._exit(7)
    print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    await task
run(main())
"""
    assert output_of(code) == "7\n"


#: Leaves a wake-up in the pipe of `loop`, which is not running.
STOPPED_LOOP = """
loop = new_event_loop()
holder = lock.acquire()
task = loop.create_task(use())
loop.run_until_complete(asyncio.sleep(0.1))
holder.release()
until(lock.locked)
time.sleep(0.2)
"""


@pytest.mark.parametrize("kind", ["asyncio"])
def test_parent_is_woken_after_its_child_has_run_the_same_loop(kind: str, output_of: Output) -> None:
    code = """
if (child := os.fork()) == 0:
    loop.run_until_complete(use(voters.lock(name + " child")))
    os._exit(7)
print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
loop.run_until_complete(task)
"""
    assert output_of(STOPPED_LOOP + code) == "7\n"


@pytest.mark.parametrize("kind", ["asyncio"])
def test_daemon_goes_on_with_the_loop_of_its_parent(kind: str, output_of: Output) -> None:
    code = """
parent = os.getpid()
if os.fork() != 0:
    os._exit(0)
until(lambda: os.getppid() != parent)
loop.run_until_complete(use(voters.lock(name + " child")))
before = time.thread_time()
loop.run_until_complete(asyncio.sleep(1))
print("is idle" if time.thread_time() - before < 0.02 else "spins", flush=True)
os._exit(0)
"""
    assert output_of(STOPPED_LOOP + code) == "is idle\n"


@pytest.mark.parametrize("kind", LOOPS)
def test_block_that_holds_up_the_loop_beyond_its_deadline_is_cancelled(kind: str, output_of: Output) -> None:
    code = """
import logging
logging.disable()
async def main():
    steps = 0
    try:
        async with voters.lock(name, ttl=600, hold_at_most=0.5) as lease:
            until(lambda: not lease)
            while True:
                await asyncio.sleep(0)
                steps += 1
    except quorate.LeaseLostError:
        print(steps <= 1)
run(main())
"""
    assert output_of(code) == "True\n"


@pytest.mark.parametrize("kind", LOOPS)
def test_lease_in_memory_cancels_its_task_at_the_next_await(kind: str, output_of: Output) -> None:
    code = """
import logging, quorate.testing
logging.disable()
async def main():
    voters = quorate.testing.Voters()
    try:
        async with voters.lock(name):
            voters.lose(name)
            await asyncio.sleep(0)
            print("still working")
    except quorate.LeaseLostError:
        print("cancelled")
run(main())
"""
    assert output_of(code) == "cancelled\n"


@pytest.mark.parametrize("kind", LOOPS)
@pytest.mark.parametrize(("pause", "steps"), [(0, {"asyncio": 1, "uvloop": 0}), (1e-9, {"asyncio": 0, "uvloop": 0})])
def test_steps_after_a_lease_has_ended_in_blocking_work(
    kind: str, pause: float, steps: dict[str, int], output_of: Output
) -> None:
    code = f"""
import logging
logging.disable()
async def main():
    steps = 0
    election = voters.election(name, ttl=600)
    leaderships = aiter(election)
    async with await anext(leaderships):
        await asyncio.sleep(0.1)
        election.finish()
        time.sleep(1)
        while True:
            await asyncio.sleep({pause})
            steps += 1
    print(steps)
run(main())
"""
    assert int(output_of(code)) == steps[kind]


#: Raises `SystemExit` once, as a signal handler would, when the given function of the package is called or returns.
INTERRUPT = """
def interrupt_at(event, function):
    def profile(frame, seen, argument):
        called = argument.__name__ if seen.startswith("c_") else frame.f_code.co_name
        if (seen, called) == (event, function) and "quorate" in frame.f_code.co_filename:
            raise SystemExit
    sys.setprofile(profile)
"""


@pytest.mark.parametrize("kind", LOOPS)
@pytest.mark.parametrize("moment", [("c_return", "take"), ("call", "_call_back"), ("c_call", "set_result")], ids=str)
def test_interrupted_loop_loses_no_wakeup(kind: str, moment: tuple[str, str], output_of: Output) -> None:
    code = f"""
async def wait():
    lease = await lock
    async def waiter():
        return await lease.wait(0.2)
    waiters = [asyncio.create_task(waiter()) for _ in range(3)]
    await asyncio.sleep(0)
    time.sleep(1)
    interrupt_at(*{moment})
    print(await asyncio.wait_for(asyncio.gather(*waiters), 10))
    await lease.release()
loop = new_event_loop()
task = loop.create_task(wait())
try:
    loop.run_until_complete(task)
except SystemExit:
    print("interrupted")
loop.run_until_complete(task)
"""
    assert output_of(INTERRUPT + code) == "interrupted\n[None, None, None]\n"


@pytest.mark.parametrize("kind", PRELUDES)
def test_interrupted_hub_loses_no_wakeup(kind: str, output_of: Output) -> None:
    code = """
import ctypes
with lock as lease:
    waiters = [spawn(lease.wait, 0.2) for _ in range(3)]
    sleep(0)
    ctypes.CDLL(None).sleep(1)
    interrupt_at("call", "_call_back")
    try:
        sleep(10)
    except SystemExit:
        print("interrupted")
    print([join(waiter) for waiter in waiters])
"""
    assert output_of(INTERRUPT + code).startswith("interrupted\n[None, None, None]\n")


@pytest.mark.parametrize("kind", PRELUDES)
def test_greenlets_share_one_pipe_and_leak_no_lock(kind: str, output_of: Output) -> None:
    code = """
def work(lock=lock):
    with lock:
        return pipes()
sleep(0)
first = work()
print({join(one) for one in [spawn(work) for _ in range(10)]} == {first})

# The lock is won while the hub does not run.
import ctypes
killed = spawn(work)
sleep(0)
ctypes.CDLL(None).sleep(1)
killed.kill()
until(lambda: not lock.locked())

waiting = spawn(work)
sleep(0)
if (child := os.fork()) == 0:
    join(spawn(work, voters.lock(name + " child")))
    os._exit(7)
join(waiting)
print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), work() > 0)
"""
    assert output_of(code) == "True\n7 True\n"


@pytest.mark.parametrize("kind", [kind for kind in PRELUDES if "gevent" in kind])
def test_gevent_runs_for_as_long_as_a_greenlet_waits(kind: str, output_of: Output) -> None:
    code = """
import gevent
spawn(lambda: print(lock.locked()))
gevent.wait()
print("ended")
"""
    assert output_of(code) == "False\nended\n"


@pytest.mark.parametrize("kind", ["gevent without patches"])
def test_hubs_of_ended_threads_leave_no_pipe_open(kind: str, output_of: Output) -> None:
    code = """
import gevent
def work():
    join(spawn(lock.locked))
    gevent.get_hub().destroy(destroy_loop=True)
join(spawn(lock.locked))
before = pipes()
for _ in range(10):
    (thread := threading.Thread(target=work)).start()
    thread.join()
gc.collect()
print(pipes() - before)
"""
    assert output_of(code) == "0\n"
