"""Runs the relay of docs/libraries/outbox.md on a real PostgreSQL, and disturbs it between sending and marking."""

import os
import shutil
import signal
import subprocess
import tempfile
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import psycopg
import pytest
from conftest import Program, Servers, eventually, free_port
from test_manual import example, matches_sample_output

PAGE = "docs/libraries/outbox.md"
ROWS = [1, 2, 3, 4, 5]

type Database = psycopg.Connection[tuple[Any, ...]]


def postgres_programs() -> Path:
    """Return the folder of the server's programs. Debian does not have it in PATH."""
    found = shutil.which("initdb") or max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None)
    assert found, "PostgreSQL is missing: run `scripts/tools.sh resources`"
    return Path(found).parent


@pytest.fixture
def database() -> Iterator[Database]:
    """A connection to a new PostgreSQL server that has the page's tables."""
    programs, port = postgres_programs(), free_port()
    # The server refuses to run as root, and another user cannot enter pytest's folders.
    user = "postgres" if os.geteuid() == 0 else None
    with tempfile.TemporaryDirectory() as folder:
        if user:
            shutil.chown(folder, user)
        initdb = [str(programs / "initdb"), "-D", folder, "-A", "trust", "-N", "-U", "tester", "-E", "UTF8"]
        subprocess.run([*initdb, "--no-locale"], user=user, cwd=folder, check=True)
        postgres = [str(programs / "postgres"), "-D", folder, "-k", "", "-h", "127.0.0.1", "-F", "-p", str(port)]
        server = subprocess.Popen(postgres, user=user, cwd=folder)

        def connect() -> Database | None:
            assert server.poll() is None, "PostgreSQL has ended"
            try:
                return psycopg.connect(f"postgresql://tester@127.0.0.1:{port}/postgres", autocommit=True)
            except psycopg.OperationalError:
                return None

        try:
            with eventually("PostgreSQL answers", connect) as connection:
                connection.execute(example("Create the tables", PAGE, "sql"))
                yield connection
        finally:
            server.send_signal(signal.SIGQUIT)
            server.wait()


class Receiver(ThreadingHTTPServer):
    """Records each request. Before it first responds to row 3, it calls `disturb`, which returns the status."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.requests: list[tuple[str, bytes]] = []
        self.disturb: Callable[[], int] = lambda: 200

    def has_received(self, rows: list[int]) -> bool:
        return self.requests == [(f"outbox-{row}", b'{"order": %d}' % row) for row in rows]


class Handler(BaseHTTPRequestHandler):
    server: Receiver

    def do_POST(self) -> None:
        request = self.headers["Idempotency-Key"], self.rfile.read(int(self.headers["Content-Length"]))
        is_disturbed = request[0] == "outbox-3" and request not in self.server.requests
        self.server.requests.append(request)
        self.send_response(self.server.disturb() if is_disturbed else 200)
        self.end_headers()


@pytest.fixture
def receiver() -> Iterator[Receiver]:
    with Receiver() as server:
        threading.Thread(target=server.serve_forever).start()
        yield server
        server.shutdown()


@pytest.fixture
def leader(
    database: Database, receiver: Receiver, new_servers: Callable[..., Servers], run_python: Callable[..., Program]
) -> Program:
    """Start two relays, and return the one that leads."""
    environment = {
        **os.environ,
        "REDIS_URL": new_servers(1)[0].url,
        "DATABASE_URL": f"postgresql://tester@127.0.0.1:{database.info.port}/postgres",
        "RECEIVER_URL": f"http://127.0.0.1:{receiver.server_port}/",
        "no_proxy": "127.0.0.1",
    }
    first = run_python(example("Run the relay", PAGE), env=environment)
    eventually("the first relay has claimed", lambda: database.execute("SELECT FROM leader WHERE fence > 0").rowcount)
    run_python(example("Run the relay", PAGE), env=environment)
    return first


def relay_all(database: Database) -> None:
    database.execute("INSERT INTO outbox (payload) SELECT jsonb_build_object('order', unnest(%s::int[]))", [ROWS])
    eventually("all rows are marked", lambda: not database.execute("SELECT FROM outbox WHERE sent_at IS NULL").rowcount)


def signal_and_wait(program: Program, number: signal.Signals) -> int:
    """Kill or suspend the program, and return the status 200 once it can no longer read that."""
    program.send_signal(number)
    os.waitid(os.P_PID, program.pid, os.WEXITED | os.WSTOPPED | os.WNOWAIT)
    return 200


def test_successor_of_killed_leader_repeats_key(database: Database, receiver: Receiver, leader: Program) -> None:
    receiver.disturb = lambda: signal_and_wait(leader, signal.SIGKILL)
    relay_all(database)
    assert receiver.has_received([1, 2, 3, 3, 4, 5]), receiver.requests


def test_fence_refuses_suspended_leader(database: Database, receiver: Receiver, leader: Program) -> None:
    receiver.disturb = lambda: signal_and_wait(leader, signal.SIGSTOP)
    relay_all(database)
    marked = database.execute("SELECT * FROM outbox ORDER BY id").fetchall()
    leader.send_signal(signal.SIGCONT)
    status, output = leader.wait_for_exit()
    assert status == 1, output
    assert any(matches_sample_output("libraries/outbox.md", "refused", line) for line in output.splitlines()), output
    assert database.execute("SELECT * FROM outbox ORDER BY id").fetchall() == marked
    assert receiver.has_received([1, 2, 3, 3, 4, 5]), receiver.requests


def test_sigterm_repeats_nothing(database: Database, receiver: Receiver, leader: Program) -> None:
    def terminate() -> int:
        leader.terminate()
        return 200

    receiver.disturb = terminate
    relay_all(database)
    assert leader.wait_for_exit()[0] == 0
    assert receiver.has_received(ROWS), receiver.requests


def test_rejected_row_is_sent_again(database: Database, receiver: Receiver, leader: Program) -> None:
    receiver.disturb = lambda: 503
    relay_all(database)
    assert leader.poll() is None
    assert receiver.has_received([1, 2, 3, 3, 4, 5]), receiver.requests


def test_guides_fence_statements_refuse_smaller_term(database: Database) -> None:
    database.execute("INSERT INTO outbox (payload) VALUES ('{}')")
    database.execute("CREATE TABLE invoice AS SELECT 1 AS id, 0::bigint AS fence")
    for page in "python", "web-locks":
        for statement in example("Protect your data", f"docs/libraries/{page}.md", "sql").split("\n\n"):
            changed = [database.execute(statement, {"id": 1, "term": term}).rowcount for term in (11, 10)]
            assert changed == [1, 0], statement
