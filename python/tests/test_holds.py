"""`hold_in_background`: the caller goes on, and the name stays locked."""

import asyncio
import signal
import time
import uuid
from collections.abc import Callable

import pytest
import quorate
import quorate.testing
from conftest import WAIT_TIMEOUT, Program, Servers, eventually

PRELUDE = """
import logging, multiprocessing, sys, time
import quorate
voters, name, hold = quorate.Voters(sys.argv[1]), sys.argv[2], float(sys.argv[3])
def job():
    print(time.monotonic())
    with voters.lock(name, ttl=4, hold_at_least=hold, hold_in_background=True):
        pass
    print("goes on")
"""


@pytest.mark.parametrize("form", ["with", "async with", "decorator", "release", "all", "in memory"])
def test_hold_in_background_keeps_lock_without_blocking(
    one_server: Servers, run_python: Callable[..., Program], form: str
) -> None:
    # Use a subprocess, because the process would wait for `hold_at_least` at exit.
    code = """
import asyncio, quorate.testing
form = sys.argv[4]
voters = quorate.testing.Voters() if form == "in memory" else voters
settings = dict(only_if_free=True, wait=20, hold_at_least=hold, hold_in_background=True)
lock = voters.lock_all([name, name + "2"], **settings) if form == "all" else voters.lock(name, **settings)
async def main():
    async with lock:
        pass
if form == "async with":
    asyncio.run(main())
elif form == "decorator":
    lock(lambda: None)()
elif form == "release":
    lock.acquire()
    lock.release()
else:
    with lock as lease:
        pass
    lease.release()
try:
    lock.acquire()
except quorate.TakenError as error:
    print(type(error).__name__)
"""
    assert run_python(PRELUDE + code, one_server[0].url, uuid.uuid4().hex, "600", form).read_line() == "TakenError"


def test_failed_work_skips_hold_at_least(one_server: Servers) -> None:
    lock = one_server.voters().lock("failed hold", hold_at_least=600, hold_in_background=True)

    async def main() -> None:
        async with lock:
            raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError), lock:
        raise ZeroDivisionError
    assert not lock.locked()
    with pytest.raises(ZeroDivisionError):
        asyncio.run(main())
    assert not lock.locked()


def test_in_memory_hold_at_least_expires() -> None:
    lock = quorate.testing.Voters().lock("held", wait=WAIT_TIMEOUT, hold_at_least=0.05, hold_in_background=True)
    with lock as first:
        pass
    with lock as second:
        assert second.term > first.term


@pytest.mark.parametrize(
    "code", ["job()", "multiprocessing.get_context('fork').Process(target=job).start()"], ids=["program", "child"]
)
def test_hold_at_least_outlasts_work_and_ttl(
    one_server: Servers, run_python: Callable[..., Program], code: str
) -> None:
    name, hold = uuid.uuid4().hex, 6
    program = run_python(PRELUDE + code, one_server[0].url, name, str(hold))
    begun = float(program.read_line())
    assert program.read_line() == "goes on"
    with one_server.voters().lock(name, wait=WAIT_TIMEOUT):
        assert time.monotonic() - begun >= hold
    assert program.wait_for_exit() == (0, "")


def test_exit_resigns_first_and_ctrl_c_interrupts_hold(one_server: Servers, run_python: Callable[..., Program]) -> None:
    code = """
class Prints(logging.Handler):
    def emit(self, record):
        if "hold_at_least" in record.getMessage():
            print(record.getMessage())
logging.basicConfig(level=logging.INFO, handlers=[Prints()])
leadership = voters.election(name + "-led", ttl=600).campaign()
job()
"""
    name = uuid.uuid4().hex
    program = run_python(PRELUDE + code, one_server[0].url, name, "600")
    assert "ends once hold_at_least" in [program.read_line() for _ in range(3)][-1]
    eventually("it has resigned", lambda: not one_server.voters().lock(f"{name}-led").locked())
    assert program.poll() is None
    program.send_signal(signal.SIGINT)
    assert "its locks expire" in program.read_line()
    assert program.wait_for_exit() == (0, "")


def test_exit_by_ctrl_c_skips_hold_at_least(one_server: Servers, run_python: Callable[..., Program]) -> None:
    program = run_python(PRELUDE + "job(); raise KeyboardInterrupt", one_server[0].url, uuid.uuid4().hex, "600")
    assert "KeyboardInterrupt" in program.wait_for_exit()[1]
