"""Runs the application of docs/libraries/web-locks.md under gunicorn. Only the addresses are replaced."""

import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import quorate
from conftest import ROOT, WAIT_TIMEOUT, Program, Servers, eventually, free_port
from test_manual import example, matches_sample_output

PAGE = "docs/libraries/web-locks.md"


def command(start: str) -> str:
    """Return the page's first block of shell that begins with `start`."""
    return start + (ROOT / PAGE).read_text().split(f"```sh\n{start}")[1].split("```")[0]


def write_application(folder: Path, servers: Servers) -> None:
    code = example("Take a lock in a view", PAGE)
    (folder / "shop.py").write_text(code.replace("redis://localhost:6379", servers[0].url))


@pytest.fixture
def servers(new_servers: Callable[..., Servers]) -> Servers:
    return new_servers(1)


@pytest.fixture
def shell(servers: Servers, tmp_path: Path) -> Iterator[Callable[[str], str]]:
    """Start gunicorn, which logs to the file `log`. Return a function that runs the page's requests."""
    write_application(tmp_path, servers)
    address = f"127.0.0.1:{free_port()}"
    environment = {**os.environ, "HOME": str(tmp_path), "no_proxy": "127.0.0.1"}

    def run(script: str) -> str:
        line = ["sh", "-c", script.replace("127.0.0.1:8000", address)]
        return subprocess.run(line, env=environment, capture_output=True, text=True, timeout=WAIT_TIMEOUT).stdout

    gunicorn = [sys.executable, "-m", *command("gunicorn").replace("127.0.0.1:8000", address).split()]
    with (tmp_path / "log").open("w") as log:
        server = subprocess.Popen(gunicorn, cwd=tmp_path, env=environment, stderr=log)
    yield run
    server.terminate()
    server.wait()
    print((tmp_path / "log").read_text())


def test_view_answers_as_guide_shows(shell: Callable[[str], str], servers: Servers, tmp_path: Path) -> None:
    def pays() -> bool:
        return matches_sample_output("libraries/web-locks.md", "paid", shell(command("curl")))

    eventually("a payment succeeds", pays)
    both = shell(command("for "))
    assert matches_sample_output("libraries/web-locks.md", "taken", both), both

    redis = servers[0]
    redis.stop()
    redis.process = subprocess.Popen(redis.process.args)
    eventually("Redis is back", redis.responds)
    refusal = shell(command("curl"))
    assert matches_sample_output("libraries/web-locks.md", "restarted", refusal), refusal
    log = (tmp_path / "log").read_text().splitlines()
    assert any(matches_sample_output("libraries/web-locks.md", "reason", line) for line in log)
    eventually("a payment succeeds again", pays)


def test_async_view_pays(run_python: Callable[..., Program], servers: Servers, tmp_path: Path) -> None:
    write_application(tmp_path, servers)
    call = "print(asyncio.run(pay(None, 42)).text)"
    program = run_python(f"import asyncio\nfrom shop import *\n{example('asyncio', PAGE)}{call}", cwd=tmp_path)
    assert program.read_line() == "paid"


def test_test_example_passes(one_server: Servers, tmp_path: Path) -> None:
    write_application(tmp_path, one_server)
    (tmp_path / "test_shop.py").write_text(example("Test without Redis", PAGE))
    subprocess.run([sys.executable, "-m", "pytest", "test_shop.py"], cwd=tmp_path, check=True)


def test_error_table_names_classes_of_package() -> None:
    rows = [line for line in (ROOT / PAGE).read_text().splitlines() if line.startswith("| `")]
    errors = [getattr(quorate, row.split("`")[1]) for row in rows]
    assert [issubclass(error, quorate.NotAcquiredError) for error in errors] == [True] * 5 + [False]
