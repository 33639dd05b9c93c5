"""Fixtures that run real Redis servers on loopback, and stop them after the tests."""

import os
import socket
import subprocess
import sys
import time
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import quorate
import redis

#: The timeout for any expected event, long enough for a busy machine.
WAIT_TIMEOUT = 30.0
ROOT = Path(__file__).parents[2]


#: The first cells of the rows of docs/libraries/migrating.md that have a test.
covered_rows: list[str] = []


def covers_rows[Test: Callable[..., None]](*rows: str) -> Callable[[Test], Test]:
    """Mark the table rows of docs/libraries/migrating.md that a test verifies, with the real package on each side."""
    covered_rows.extend(rows)
    return lambda test: test


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Run the installation from source first, because compiling takes longest."""
    items.sort(key=lambda item: "installs_from[source]" not in item.name)


def eventually(what: str, condition: Callable[[], Any]) -> Any:
    """Poll `condition` until its result is true, and return that result."""
    end = time.monotonic() + WAIT_TIMEOUT
    while not (found := condition()):
        assert time.monotonic() < end, f"timed out waiting until: {what}"
        time.sleep(0.005)
    return found


def free_port() -> int:
    """Return an unused TCP port on loopback."""
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port: int = free.getsockname()[1]
        return port


class Certificate:
    """A self-signed certificate for 127.0.0.1, used as the server, client and CA certificate."""

    def __init__(self, folder: Path) -> None:
        self.key, self.file = str(folder / "key.pem"), str(folder / "the certificate.pem")
        make = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=test"
        names = ["-addext", "subjectAltName=IP:127.0.0.1", "-keyout", self.key, "-out", self.file]
        subprocess.run([*make.split(), *names], check=True, capture_output=True)

    def options(self, port: int) -> list[str]:
        """Return the redis-server options that enable TLS on `port`."""
        files = ["--tls-cert-file", self.file, "--tls-key-file", self.key, "--tls-ca-cert-file", self.file]
        return ["--tls-port", str(port), *files]


class Server:
    """A Redis server, or a Sentinel if `sentinel` holds the content of sentinel.conf."""

    def __init__(self, folder: Path, *options: str, password: str | None = None, sentinel: str = "") -> None:
        binary = os.environ.get("QUORATE_TEST_REDIS_70", "redis-server")
        self.port = free_port()
        self.url = f"redis://127.0.0.1:{self.port}"
        if sentinel:
            (folder / "sentinel.conf").write_text(sentinel)
        role = [str(folder / "sentinel.conf"), "--sentinel"] if sentinel else []
        command = [binary, *role, "--port", str(self.port), "--bind", "127.0.0.1", "--dir", str(folder)]
        settings = ["--save", "", "--repl-backlog-ttl", "0", *(["--requirepass", password] if password else [])]
        # pytest shows what the server has logged during a test that fails.
        self.process = subprocess.Popen([*command, *settings, *options])
        self.client = redis.Redis(port=self.port, password=password)
        eventually("the server answers", self.responds)

    def responds(self) -> bool:
        assert self.process.poll() is None, "the server has ended"
        try:
            return bool(self.client.ping())
        except redis.ConnectionError, redis.InvalidResponse:
            # If another program has taken the port, the server is about to end.
            return False

    def has_joined(self) -> bool:
        return self.client.hget("quorate:memory", ":waited") is not None

    def stop(self) -> None:
        self.client.close()
        self.process.kill()
        self.process.wait()


class Servers(list[Server]):
    """A group of servers that act as voters."""

    def urls(self) -> str | dict[str, str]:
        return self[0].url if len(self) == 1 else {name: server.url for name, server in zip("abcde", self)}

    def voters(self) -> quorate.Voters:
        return quorate.Voters(self.urls())


def connections(servers: Servers) -> list[Any]:
    """Return a connection list for redlock-py that uses a different form for each server: dict, URL and client."""
    ways: list[Callable[..., Any]] = [
        lambda server: {"host": "127.0.0.1", "port": server.port, "db": 0},
        lambda server: f"redis://127.0.0.1:{server.port}/0",
        lambda server: redis.StrictRedis(host="127.0.0.1", port=server.port, db=0),
    ]
    return [way(server) for way, server in zip(ways, servers)]


@pytest.fixture(scope="session")
def new_servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Callable[..., Servers]]:
    """A factory of servers. Unless `is_new`, they appear to be a day old, so that tests need not wait for a TTL."""
    started = Servers()

    def start(count: int, is_new: bool = False) -> Servers:
        fresh = [Server(tmp_path_factory.mktemp("server")) for _ in range(count)]
        # `quorate.compat` names them in this order, too.
        servers = Servers(sorted(fresh, key=lambda server: server.url))
        started.extend(servers)
        if not is_new:
            servers.voters().lock("first", ttl=1).acquire().release()
            for server in servers:
                eventually("it has joined", server.has_joined)
                server.client.hset("quorate:memory", ":waited", 24 * 3600 * 1000)
        return servers

    yield start
    for server in started:
        server.stop()


@pytest.fixture(scope="session")
def one_server(new_servers: Callable[..., Servers]) -> Servers:
    """One shared server, for tests that inject no faults."""
    return new_servers(1)


@pytest.fixture(scope="session")
def three_servers(new_servers: Callable[..., Servers]) -> Servers:
    """Three shared servers, for tests that inject no faults."""
    return new_servers(3)


@pytest.fixture(params=["one_server", "three_servers"])
def voters(request: pytest.FixtureRequest) -> quorate.Voters:
    """Run the test once with one voter, and once with three."""
    servers: Servers = request.getfixturevalue(request.param)
    return servers.voters()


class Program(subprocess.Popen[str]):
    """A Python subprocess whose output can be read line by line."""

    def __init__(self, code: str | Path, *arguments: str, **options: Any) -> None:
        program = [str(code)] if isinstance(code, Path) else ["-c", code]
        # Python itself warns of each fork in a process that has threads.
        command = [sys.executable, "-u", "-W", "ignore:This process (pid=:DeprecationWarning", *program, *arguments]
        super().__init__(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **options)

    def read_line(self) -> str:
        assert self.stdout is not None
        line = self.stdout.readline()
        if not line:
            _, errors = self.communicate()
            pytest.fail(f"the program has ended: {errors}")
        return line.strip()

    def wait_for_exit(self) -> tuple[int, str]:
        """Wait for the process, and return its exit code and remaining output."""
        output, errors = self.communicate(timeout=WAIT_TIMEOUT)
        return self.returncode, output + errors


@pytest.fixture
def run_python() -> Iterator[Callable[..., Program]]:
    """A factory of Python subprocesses, which are killed after the test."""
    programs: list[Program] = []

    def start(code: str, *arguments: str, **options: Any) -> Program:
        programs.append(Program(code, *arguments, **options))
        return programs[-1]

    yield start
    for program in programs:
        if program.poll() is None:
            program.kill()
        # pytest shows this output if the test has failed.
        print(*program.communicate(), sep="")


class Cli:
    """Runs commands of the real `quorate` program on the voters and the key prefix of a test."""

    def __init__(self, servers: Servers, prefix: str) -> None:
        self.flags = [
            f"--key-prefix={prefix}",
            *(f"--voter={name}={server.url}" for name, server in zip("abc", servers)),
        ]
        self.started: list[subprocess.Popen[str]] = []

    def start(self, *command: str) -> subprocess.Popen[str]:
        program = str(ROOT / "target/debug/quorate")
        line = [program, command[0], *self.flags, *command[1:]]
        self.started.append(subprocess.Popen(line, stdout=subprocess.PIPE, text=True))
        return self.started[-1]

    def __call__(self, *command: str) -> str:
        """Run a command, and return its stdout. It must succeed, except `status`, which fails without a leader."""
        process = self.start(*command)
        output, _ = process.communicate(timeout=WAIT_TIMEOUT)
        assert process.returncode == 0 or command[0] == "status", output
        return output


@pytest.fixture
def prefix(one_server: Servers, three_servers: Servers) -> str:
    """A unique key prefix that appears to have been in use for a day."""
    name = uuid.uuid4().hex
    for servers in one_server, three_servers:
        for server in servers:
            server.client.copy("quorate:memory", f"{name}:memory")
    return name


@pytest.fixture
def cli(three_servers: Servers, prefix: str) -> Iterator[Cli]:
    cli = Cli(three_servers, prefix)
    yield cli
    for process in cli.started:
        process.kill()
        process.wait()
