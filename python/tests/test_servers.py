"""The package in the real gevent, eventlet and uWSGI."""

import os
import signal
import socket
import urllib.request
from collections.abc import Callable
from pathlib import Path

import pytest
from conftest import WAIT_TIMEOUT, Program, Servers

GEVENT = "from gevent import sleep, spawn; join = lambda one: one.get()"
EVENTLET = "from eventlet import sleep, spawn; join = lambda one: one.wait()"
PRELUDES = {
    "gevent": "from gevent import monkey; monkey.patch_all(); " + GEVENT,
    "gevent without patches": GEVENT,
    "eventlet": "import eventlet; eventlet.monkey_patch(); " + EVENTLET,
    "eventlet without patches": EVENTLET,
}

GREENLETS = """
import logging, os, quorate, select, sys
voters, name = quorate.Voters(sys.argv[1]), sys.argv[2]
inside, most = [], [0]

def request(lock):
    with lock as lease:
        inside.append(1)
        most[0] = max(most[0], len(inside))
        sleep(0.01)
        while most[0] < limit:
            sleep(0.01)
        assert lease, "another greenlet has released it"
        inside.pop()

for limit in 1, 2:
    lock = voters.lock(name, limit=limit)
    for one in [spawn(request, lock) for _ in range(6)]:
        join(one)
    print(most[0])

with voters.lock(name):
    try:
        voters.lock(name).acquire()
    except quorate.DeadlockError:
        print("refused")
    killed = spawn(request, voters.lock(name))
    sleep(0.05)
    killed.kill()

if (child := os.fork()) == 0:
    join(spawn(request, voters.lock(name)))
    os._exit(0)
request(voters.lock(name))
print(os.waitpid(child, 0)[1])

class Slow(logging.Handler):
    lines = []
    def emit(self, record):
        self.lines.append(record.getMessage())
        select.select([], [], [], 0.05)
logger = logging.getLogger("quorate")
logger.addHandler(Slow())
logger.setLevel(logging.INFO)
for leadership in voters.election(name):
    while not any("elected" in line for line in Slow.lines):
        sleep(0.001)
    logger.info("while the handler is busy")
    break
print("logged")
"""


@pytest.mark.parametrize("kind", PRELUDES)
def test_locks_and_logging_work_in_greenlets(
    kind: str, run_python: Callable[..., Program], one_server: Servers
) -> None:
    program = run_python(
        PRELUDES[kind] + GREENLETS, one_server[0].url, kind, env={**os.environ, "PYTHONWARNINGS": "ignore"}
    )
    assert program.wait_for_exit() == (0, "1\n2\nrefused\n0\nlogged\n")


APPLICATION = """
import atexit, os, quorate
voters, name = quorate.Voters(os.environ["URL"]), os.environ["NAME"]
kept = []

def last():
    if kept:
        voters.election(name + " at exit").campaign(wait=20).release()
        print("has led at exit", flush=True)
atexit.register(last)

def application(environment, respond):
    with voters.lock(name + " short"):
        kept.append(voters.lock(name, ttl=600).acquire())
    respond("200 OK", [])
    return [b"locked"]
"""


@pytest.mark.parametrize("options", [[], ["--lazy-apps", "--threads", "2"]], ids=["prefork", "threads"])
def test_uwsgi_shutdown_releases_locks_without_panic(
    options: list[str], run_python: Callable[..., Program], one_server: Servers, tmp_path: Path
) -> None:
    name, application, log = f"uwsgi {len(options)}", tmp_path / "application.py", tmp_path / "log"
    application.write_text(APPLICATION)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        flags = ["--master", "--http-socket", f"fd://{listener.fileno()}", "--logto", str(log)]
        # With --die-on-term, a worker that has not quite finished its request would not end its interpreter.
        flags += ["--hook-master-start", "unix_signal:15 gracefully_kill_them_all"]
        server = run_python(
            "import pyuwsgi; pyuwsgi.run()",
            *[*flags, "--wsgi-file", str(application), *options],
            env={**os.environ, "URL": one_server[0].url, "NAME": name},
            pass_fds=[listener.fileno()],
            start_new_session=True,
        )
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=WAIT_TIMEOUT) as response:
            assert response.read() == b"locked"
        server.terminate()
        code, output = server.wait_for_exit()
    finally:
        if server.poll() is None:
            os.killpg(server.pid, signal.SIGKILL)
    output += log.read_text()
    assert code == 0 and "panic" not in output.lower() and "has led at exit" in output, output
    assert not one_server.voters().lock(name).locked()
