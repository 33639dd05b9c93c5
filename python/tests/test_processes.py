"""Pauses, signals, forks and ends of processes."""

import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from conftest import Program, Servers

PRELUDE = """
import multiprocessing, os, signal, sys, threading, time
import quorate
voters = quorate.Voters(sys.argv[1])
"""


@pytest.fixture
def start(run_python: Callable[..., Program], one_server: Servers) -> Callable[..., Program]:
    """A factory of subprocesses in which `voters` is defined."""
    return lambda code: run_python(PRELUDE + code, one_server[0].url)


def is_free(servers: Servers, name: str) -> bool:
    """Return whether the lock can be acquired without waiting for a lease to expire."""
    begun = time.monotonic()
    servers.voters().lock(name).acquire().release()
    return time.monotonic() - begun < 5


def test_expired_lease_is_false_immediately_after_sigcont(start: Callable[..., Program], one_server: Servers) -> None:
    program = start("""
for leadership in voters.election("paused", ttl=2):
    print("leads")
    while leadership:
        term = leadership.term
        # Freeze the process immediately before the check.
        os.kill(os.getpid(), signal.SIGSTOP)
        print(bool(leadership), leadership.remaining())
        break
    break
""")
    assert program.read_line() == "leads"
    with one_server.voters().lock("paused", ttl=2) as lease:
        assert lease, "somebody else leads meanwhile"
        program.send_signal(signal.SIGCONT)
        assert program.read_line() == "False 0.0"


@pytest.mark.parametrize(
    "code", ["with voters.lock('interrupted'): hold()", "for _ in voters.election('interrupted'): hold()"]
)
def test_ctrl_c_releases_lease(start: Callable[..., Program], one_server: Servers, code: str) -> None:
    program = start(f"""
def hold():
    print("held")
    time.sleep(60)
try:
    {code}
except KeyboardInterrupt:
    print("interrupted")
    time.sleep(60)
""")
    assert program.read_line() == "held"
    program.send_signal(signal.SIGINT)
    assert program.read_line() == "interrupted"
    assert is_free(one_server, "interrupted"), "while the program still runs"


def test_ctrl_c_interrupts_acquire(start: Callable[..., Program], one_server: Servers) -> None:
    with one_server.voters().lock("waited-for"):
        program = start('print("waits"); voters.lock("waited-for").acquire()')
        assert program.read_line() == "waits"
        time.sleep(0.2)
        begun = time.monotonic()
        program.send_signal(signal.SIGINT)
        _, output = program.wait_for_exit()
        assert time.monotonic() - begun < 5 and "KeyboardInterrupt" in output
    assert is_free(one_server, "waited-for")


def test_ctrl_c_at_any_moment_leaks_no_lock(start: Callable[..., Program], one_server: Servers) -> None:
    program = start("""
for _ in range(50):
    try:
        print("begins")
        while True:
            with voters.lock("any-moment"):
                pass
    except KeyboardInterrupt:
        pass
print("is over")
time.sleep(60)
""")
    for number in range(50):
        assert program.read_line() == "begins"
        time.sleep(0.001 * (number % 10) + 0.0007 * number)
        program.send_signal(signal.SIGINT)
    assert program.read_line() == "is over"
    assert is_free(one_server, "any-moment"), "while the program still runs"


def test_signal_during_block_exit_leaks_no_lock(start: Callable[..., Program]) -> None:
    program = start("""
import ctypes
arrives = ctypes.pythonapi.PyErr_SetInterrupt
arrives.argtypes = [ctypes.py_object]
class Signal:
    # Python handles the signal before the first line of the next function.
    now = property(arrives)
lock, signal = voters.lock("end of a block"), Signal()
for _ in range(3):
    try:
        with lock:
            signal.now
    except KeyboardInterrupt:
        print("interrupted")
""")
    assert [program.read_line() for _ in range(3)] == ["interrupted"] * 3


def test_forked_child_can_lock_but_inherits_no_lease(start: Callable[..., Program]) -> None:
    program = start("""
lock = voters.lock("inherited")
with lock as lease:
    if os.fork() == 0:
        print(bool(lease), lease.remaining())
        for use in (lease.verify, lease.wait, lease.release):
            try:
                use()
            except quorate.ForkedError as error:
                print("create a new lock or election in the child" in str(error))
        try:
            voters.lock("inherited", wait=0).acquire()
        except quorate.TakenError:
            print("the parent has it")
        with voters.lock("own", wait=5) as own:
            print(bool(own))
        sys.exit()
    os.wait()
    print(bool(lease), lease.verify())
""")
    assert [program.read_line() for _ in range(7)] == [
        "False 0.0",
        *["True"] * 3,
        "the parent has it",
        "True",
        "True True",
    ]
    code, output = program.wait_for_exit()
    assert code == 0 and output.count("\n") == 1 and "'inherited' belongs to the parent process" in output


def test_forked_child_warns_once_about_inherited_election(start: Callable[..., Program]) -> None:
    program = start("""
election = voters.election("preloaded")
def ask():
    return [election.leadership for _ in range(3)]
def own_block():
    with election:
        while not election.leadership:
            time.sleep(0.01)
    print("stopped", election.leadership)
def in_child(function):
    (child := multiprocessing.get_context("fork").Process(target=function)).start()
    return child
in_child(ask).join()
with election:
    ask()
    in_child(ask).join()
    last = in_child(own_block)
last.join()
in_child(ask).join()
""")
    code, output = program.wait_for_exit()
    assert code == 0 and output.count("\n") == 2 and output.startswith("stopped None\n")
    assert "'preloaded' was started before a fork" in output and "call start() after the fork" in output


def test_continuing_parent_election_loop_raises_forked_error(start: Callable[..., Program]) -> None:
    program = start("""
election = voters.election("forked-loop")
for leadership in election:
    if os.fork() == 0:
        continue
    _, status = os.wait()
    print(status != 0, bool(leadership))
    break
""")
    assert program.read_line() == "True True"
    code, output = program.wait_for_exit()
    assert code == 0 and "ForkedError" in output


def test_forks_at_any_moment_do_not_hang(start: Callable[..., Program]) -> None:
    # Focus on the first milliseconds, when a child could inherit half-finished initialization.
    for moment in range(12):
        program = start(f"""
def busy(number):
    while True:
        with voters.lock(f"busy-{{number}}"):
            pass
for number in range(2):
    threading.Thread(target=busy, args=(number,), daemon=True).start()
for number in range(6):
    time.sleep({moment / 2000})
    child = os.fork()
    if child == 0:
        signal.alarm(60)
        with voters.lock(f"child-{{os.getpid()}}", wait=20):
            os._exit(7)
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 7
print("done")
""")
        assert program.read_line() == "done"


@pytest.mark.parametrize("call", ["lock(name, wait=20).acquire()", "election(name)"])
def test_fork_during_first_call_does_not_hang(start: Callable[..., Program], call: str) -> None:
    # The main thread forks when the other thread first releases the GIL. On a single CPU it preempts that thread.
    program = start(f"""
import ctypes
sleep_with_interpreter = ctypes.PyDLL(None).usleep
def call():
    name = f"first-{{os.getpid()}}"
    voters.{call}
def call_first():
    os.nice(10)
    is_about_to_call.set()
    sleep_with_interpreter(200_000)
    call()
os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
sys.setswitchinterval(60)
is_about_to_call = threading.Event()
threading.Thread(target=call_first, daemon=True).start()
is_about_to_call.wait()
sleep_with_interpreter(500_000)
if os.fork() == 0:
    signal.alarm(30)
    call()
    os._exit(7)
print(os.waitstatus_to_exitcode(os.wait()[1]))
""")
    assert program.read_line() == "7"


def test_log_thread_stays_attached_to_interpreter(start: Callable[..., Program]) -> None:
    # A thread that attached again during the shutdown could crash the process.
    program = start("""
import logging
of_thread, counts = threading.local(), []
class Counts(logging.Handler):
    def emit(self, record):
        of_thread.count = getattr(of_thread, "count", 0) + 1
        counts.append(of_thread.count)
logging.basicConfig(level=logging.INFO, handlers=[Counts()])
while len(counts) < 3:
    for _ in voters.election("attached"):
        break
print(counts[:3])
""")
    assert program.read_line() == "[1, 2, 3]"


def test_fork_while_loading_certificates_does_not_hang(run_python: Callable[..., Program]) -> None:
    code = """
def connect():
    try:
        voters.lock("tls", wait=2, ttl=60).acquire()
    except quorate.VotersMissingError as error:
        os.write(1, (error.missing["a"] + "\\n").encode())
thread = threading.Thread(target=connect)
thread.start()
for _ in range(10):
    time.sleep(0.003)
    if os.fork() == 0:
        connect()
        os._exit(0)
thread.join()
"""
    # Nothing listens on the port, but the client loads the system's certificates before it notices.
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        program = run_python(PRELUDE + code, f"rediss://127.0.0.1:{server.getsockname()[1]}")
        causes = {program.read_line() for _ in range(11)}
    assert len(causes) == 1 and "no answer" not in causes.pop()


@pytest.mark.parametrize("method", ["fork", "spawn", "forkserver"])
def test_locks_work_in_multiprocessing_pool(
    run_python: Callable[..., Program], one_server: Servers, tmp_path: Path, method: str
) -> None:
    script = tmp_path / "pool.py"
    script.write_text("""
import multiprocessing, sys
import quorate

def work(voters, number):
    with voters.lock("pool", wait=20) as lease:
        return lease.term

if __name__ == "__main__":
    voters = quorate.Voters(sys.argv[1])
    with voters.lock("parent"), multiprocessing.get_context(sys.argv[2]).Pool(3) as pool:
        terms = pool.starmap(work, [(voters, number) for number in range(9)])
    print(len(set(terms)))
""")
    assert run_python(script, one_server[0].url, method).read_line() == "9"


def test_multiprocessing_child_releases_leadership_on_block_exit(
    start: Callable[..., Program], one_server: Servers
) -> None:
    program = start("""
def lead():
    with voters.election("child") as election:
        while not election.leadership:
            pass
child = multiprocessing.get_context("fork").Process(target=lead)
child.start()
child.join()
print(child.exitcode)
""")
    assert program.read_line() == "0"
    assert is_free(one_server, "child")


def test_exit_releases_locks_and_leaderships(start: Callable[..., Program], one_server: Servers) -> None:
    program = start("""
lease = voters.lock("last").acquire()
election = voters.election("last election").start()
while not election.leadership:
    pass
""")
    assert program.wait_for_exit() == (0, "")
    assert is_free(one_server, "last")
    assert is_free(one_server, "last election")


def test_exit_releases_under_lazy_imports(run_python: Callable[..., Program], one_server: Servers) -> None:
    code = "import sys, quorate; lease = quorate.Voters(sys.argv[1]).lock('lazy', ttl=600).acquire()"
    program = run_python(code, one_server[0].url, env={**os.environ, "PYTHON_LAZY_IMPORTS": "all"})
    assert program.wait_for_exit() == (0, "")
    assert not one_server[0].client.exists("quorate:{lazy}:lease")


def test_exit_during_election_leaks_no_lease(start: Callable[..., Program], one_server: Servers) -> None:
    for moment in range(8):
        assert start(f'election = voters.election("moment").start(); time.sleep({moment / 500})').wait_for_exit() == (
            0,
            "",
        )
        assert is_free(one_server, "moment"), moment


def test_immediate_exit_prints_nothing(start: Callable[..., Program]) -> None:
    programs = [start('voters.election("at once").leader()') for _ in range(10)]
    assert [program.wait_for_exit() for program in programs] == [(0, "")] * 10


def test_late_atexit_handler_does_not_hang(run_python: Callable[..., Program], one_server: Servers) -> None:
    code = """
import asyncio, atexit, os, sys, threading
def lock():
    with voters.lock("at exit"):
        print("locked", flush=True)
async def lock_later():
    async with voters.lock("at exit") as lease:
        print(bool(lease))
def end():
    election.stop()
    lock()
    if os.fork() == 0:
        thread = threading.Thread(target=lock)
        thread.start()
        thread.join()
        os._exit(0)
    os.wait()
    asyncio.run(lock_later())
# Registered before the import, so it runs after the package's own exit handler.
atexit.register(end)
import quorate
voters = quorate.Voters(sys.argv[1])
election = voters.election("stopped at exit").start()
"""
    with one_server.voters().lock("stopped at exit"):
        assert run_python(code, one_server[0].url).wait_for_exit() == (0, "locked\nlocked\nTrue\n")


@pytest.mark.parametrize(
    "code",
    [
        # The native module logs until the interpreter exits.
        """
class Slow(logging.Handler):
    def emit(self, record):
        time.sleep(0.01)
logging.basicConfig(level=logging.INFO, handlers=[Slow()])
for leadership in voters.election(f"logs-{os.getpid()}"):
    break
""",
        # Leaves callbacks for a loop that is closed.
        """
async def work(number):
    async with voters.lock(f"tasks-{os.getpid()}-{number % 5}"):
        pass
async def main():
    await asyncio.gather(*map(work, range(20)))
asyncio.run(main())
""",
        # The background thread wakes up while the interpreter exits.
        """
election = voters.election(f"background-{os.getpid()}").start()
while not election.leadership:
    pass
""",
    ],
    ids=["logs", "asyncio", "background"],
)
def test_native_threads_do_not_crash_interpreter_shutdown(start: Callable[..., Program], code: str) -> None:
    # Suppress warnings of slow voters, which this many processes can cause on a busy machine.
    programs = [start("import asyncio, logging; logging.lastResort.setLevel(logging.ERROR)" + code) for _ in range(15)]
    assert [program.wait_for_exit() for program in programs] == [(0, "")] * 15


def test_waiting_daemon_thread_does_not_block_exit(start: Callable[..., Program]) -> None:
    program = start("""
held = voters.lock("daemon").acquire()
threading.Thread(target=voters.lock("daemon").acquire, daemon=True).start()
voters.election("daemon").start()
time.sleep(0.3)
print("ends")
""")
    assert program.read_line() == "ends"
    assert program.wait_for_exit() == (0, "")


@pytest.mark.parametrize("is_stopped", [False, True])
def test_exit_warns_if_daemon_thread_prevents_release(start: Callable[..., Program], is_stopped: bool) -> None:
    program = start(f"""
import quorate.testing
name = f"left-{{os.getpid()}}"
election, in_memory = voters.election(name).start(), quorate.testing.Voters().election(name).start()
while not (election.leadership and in_memory.leadership):
    time.sleep(0.01)
threading.Thread(target=threading.Event().wait, name="jobs", daemon=True).start()
if {is_stopped}:
    election.stop()
""")
    code, output = program.wait_for_exit()
    warning = f"without releasing 'left-{program.pid}', because daemon threads may still do its work (jobs)"
    assert (code, output.count(warning)) == (0, 0 if is_stopped else 1), output


FORK_AT_FIRST_BLOCK = """
import os, signal, sys, threading, time
from quorate import _native

class Block(_native.LockBlock):
    def __init__(self):
        self._open_blocks = []
    def _enter_block(self):
        return None, self

sys.setswitchinterval(1e-6)
go = threading.Event()
threading.Thread(target=lambda: go.wait() and Block().__enter__()).start()
go.set()
for _ in range(int(sys.argv[1])):
    time.sleep(0)
child = os.fork()
if child == 0:
    signal.alarm(20)
    Block().__enter__()
    os._exit(0)
sys.exit(os.waitpid(child, 0)[1] != 0)
"""


def test_fork_during_first_with_block_does_not_hang() -> None:
    """This is a race: about one fork in twelve coincides with the first block."""
    for attempt in range(40):
        subprocess.run([sys.executable, "-c", FORK_AT_FIRST_BLOCK, str(attempt % 4)], check=True)
