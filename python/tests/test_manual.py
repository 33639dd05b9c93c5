"""Runs the examples of docs/libraries and python/README.md on a fresh server. Only the addresses are replaced."""

import doctest
import json
import os
import re
import signal
import socket
import subprocess
from collections.abc import Callable, Iterator
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

import pytest
import quorate
from conftest import ROOT, WAIT_TIMEOUT, Program, Servers, eventually, free_port

RECIPES = "docs/libraries/python-recipes.md"

#: What the guide's recipes leave to the reader.
PRELUDE = """
import signal
import quorate
voters = quorate.Voters("redis://localhost:6379")

def send_reports():
    print("sent")
"""


def example(heading: str, page: str = "docs/libraries/python.md", language: str = "python") -> str:
    """Return the first code block in this language after a heading."""
    return (ROOT / page).read_text().split(f"# {heading}\n")[1].split(f"```{language}\n")[1].split("```")[0]


@pytest.fixture
def fresh(new_servers: Callable[..., Servers]) -> Servers:
    """A server that has just started, and so grants nothing for one TTL."""
    return new_servers(1, is_new=True)


@pytest.fixture
def run(run_python: Callable[..., Program], fresh: Servers) -> Callable[[str], Program]:
    """A factory of subprocesses that run an example on the fresh server."""
    return lambda code: run_python(code.replace("redis://localhost:6379", fresh[0].url))


@pytest.fixture
def start_command(fresh: Servers) -> Iterator[Callable[..., None]]:
    """Start a `quorate` command of a guide in a folder, with extra variables. It is stopped after the test."""
    started: list[subprocess.Popen[bytes]] = []

    def start(command: str, folder: Path, **variables: str) -> None:
        _, *arguments = command.replace("redis://localhost:6379", fresh[0].url).split()
        environment = {**os.environ, "QUORATE_HTTP_LISTEN": "127.0.0.1:0", **variables}
        started.append(subprocess.Popen([ROOT / "target/debug/quorate", *arguments], cwd=folder, env=environment))

    yield start
    for process in started:
        process.terminate()
        process.wait()


def matches_sample_output(page: str, name: str, printed: str) -> bool:
    """Return whether `printed` matches the page's sample output. Terms may differ, and `…` matches any text."""
    text = (ROOT / "docs" / page).read_text()
    shown = text.split(f"<!-- output: {name} -->\n```console\n")[1].split("\n```")[0]
    pattern = re.sub(r"\d{13}", r"\\d{13}", re.escape(shown)).replace("…", ".*")
    return re.fullmatch(pattern, printed.strip(), re.DOTALL) is not None


def test_election_example_releases_on_signals(run: Callable[[str], Program], fresh: Servers) -> None:
    code = example("Elect a leader")
    first = run(code)
    line = first.read_line()
    assert matches_sample_output("libraries/python.md", "leading", f"{line}\n{first.read_line()}")
    second = run(code)
    first.send_signal(signal.SIGINT)
    assert first.wait_for_exit()[0] == 0
    assert int(second.read_line().split()[-1]) > int(line.split()[-1])
    second.terminate()
    assert second.wait_for_exit()[0] == 0
    assert not fresh[0].client.exists("quorate:{outbox}:lease")


def worker_with_heartbeat() -> str:
    return example("Elect a leader").split("election = ")[0] + example("Work that may hang")


def test_standby_replaces_killed_worker(run: Callable[[str], Program]) -> None:
    first = run(worker_with_heartbeat())
    term = int(first.read_line().split()[-1])
    second = run(worker_with_heartbeat())
    first.kill()
    assert int(second.read_line().split()[-1]) > term


def test_hung_worker_hands_over_and_exits(run: Callable[[str], Program]) -> None:
    hung = run(worker_with_heartbeat().replace("time.sleep(2)", "time.sleep(3600)"))
    line = hung.read_line()
    assert int(run(worker_with_heartbeat()).read_line().split()[-1]) > int(line.split()[-1])
    assert hung.poll() is None, "the heartbeat's timeout must come before the exit"
    status, output = hung.wait_for_exit()
    assert status == 1 and matches_sample_output("libraries/python.md", "hang", f"{line}\n{output}"), output


def test_run_once_example_succeeds_on_skipping_hosts(run: Callable[[str], Program]) -> None:
    code = PRELUDE + example("Run a job once", RECIPES)
    hosts = [run(code), run(code)]
    by_output = {host.read_line(): host for host in hosts}
    skipped = f"skipped: the job runs on {socket.gethostname()}"
    assert set(by_output) == {"sent", skipped}
    assert by_output[skipped].wait_for_exit()[0] == 0
    # This host starts after the job has finished, during the hold.
    assert run(code).wait_for_exit() == (0, f"{skipped}\n")


def test_run_once_example_fails_without_redis(run: Callable[[str], Program], fresh: Servers) -> None:
    # A suspended server keeps its port, which another test could otherwise take.
    fresh[0].process.send_signal(signal.SIGSTOP)
    status, output = run(PRELUDE + example("Run a job once", RECIPES)).wait_for_exit()
    assert status == 1 and "VotersMissingError" in output, output


def test_asyncio_example_runs_on_fresh_server(run: Callable[[str], Program]) -> None:
    work = """
import asyncio

async def consume(term):
    print("consumed")
    await asyncio.sleep(1)

asyncio.run(main())
"""
    program = run(PRELUDE + example("asyncio") + work)
    assert program.read_line() == "consumed"


def test_set_example_reads_every_shard(run: Callable[[str], Program]) -> None:
    work = """
import os, time

def read_batch(name, term):
    os.write(1, f"{name}\\n".encode())
    time.sleep(60)
"""
    program = run(PRELUDE + work + example("Many elections", RECIPES))
    assert {program.read_line() for _ in range(16)} == {f"orders-{number}" for number in range(16)}


def test_readme_example_runs_on_fresh_server(run: Callable[[str], Program]) -> None:
    program = run(example("Quorate for Python", "python/README.md"))
    assert program.read_line().startswith("paying in term ")
    assert program.read_line().startswith("leading in term ")


def test_package_docstring_runs_on_fresh_server(fresh: Servers) -> None:
    names = {"url": fresh[0].url, "charge": lambda what, token: print(f"charged {what}")}
    result = doctest.testmod(quorate, extraglobs=names)
    assert result.attempted > 0 and result.failed == 0


def test_http_job_example_runs_once(start_command: Callable[..., None], fresh: Servers, tmp_path: Path) -> None:
    page, port = "docs/libraries/http.md", free_port()
    config = example("Start the agent", page, "yaml").replace("redis://localhost:6379", fresh[0].url)
    (tmp_path / "quorate.yaml").write_text(config)
    start_command(example("Start the agent", page, "sh"), tmp_path, QUORATE_HTTP_LISTEN=f"127.0.0.1:{port}")

    def is_listening() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    def request(method: str, path: str, body: str | None = None) -> Any:
        with closing(HTTPConnection("127.0.0.1", port, timeout=WAIT_TIMEOUT)) as agent:
            agent.request(method, path, body, {"Content-Type": "application/json"})
            return json.loads(agent.getresponse().read() or "{}")

    eventually("the agent listens", is_listening)
    job = example("Do a job once", page, "json")
    lease = request("POST", "/leases", job)
    assert "id" in lease, lease
    assert request("DELETE", f"/leases/{lease['id']}") == {}
    assert request("POST", "/leases", job)["code"] == "locked"


def test_fenced_worker_example_raises_fence_and_counts(start_command: Callable[..., None], tmp_path: Path) -> None:
    page, counter = (ROOT / "docs/libraries/fencing.md").read_text(), tmp_path / "counter"
    # The guide's previous step has written 7 in term 11.
    counter.write_text("11 7\n")
    [command] = re.findall(r"^quorate exec .*", page.replace("\\\n", ""), re.MULTILINE)
    start_command(command, ROOT, FILE=str(counter))
    eventually("the worker counts", lambda: int(counter.read_text().split()[1]) > 7)
    assert int(counter.read_text().split()[0]) > 11
