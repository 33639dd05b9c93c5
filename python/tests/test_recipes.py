"""The programs of examples/, with the real packages."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import celery
import pytest
import quorate
from conftest import WAIT_TIMEOUT, Program, Servers, eventually

EXAMPLES = Path(__file__).parents[1] / "examples"


@pytest.fixture
def start(run: Callable[..., Program], one: Servers, tmp_path: Path) -> Callable[..., Program]:
    """A program that finds the examples, the server, and its own files."""
    path = os.pathsep.join([str(EXAMPLES), str(tmp_path), os.environ["PYTHONPATH"]])
    environment = {**os.environ, "PYTHONPATH": path, "REDIS_URL": one[0].url}

    def start(code: str | Path, *arguments: str) -> Program:
        return run(code, *arguments, env=environment, cwd=tmp_path)

    return start


def stop(program: Program, how: int = signal.SIGINT) -> str:
    program.send_signal(how)
    return program.ended()[1]


def test_of_two_celery_beats_one_sends(start: Callable[..., Program], one: Servers, tmp_path: Path) -> None:
    (tmp_path / "tasks.py").write_text("""
import os
from celery import Celery
app = Celery("tasks", broker=os.environ["REDIS_URL"])
app.conf.beat_schedule = {"tick": {"task": "tasks.tick", "schedule": 0.1}}
@app.task
def tick(): pass
""")
    beat = "import sys; from celery.__main__ import main; sys.argv[0] = 'celery'; main()"
    options = [
        "--app",
        "tasks",
        "beat",
        "--scheduler",
        "celery_beat.ElectedScheduler",
        "--loglevel",
        "info",
        "--schedule",
    ]

    def senders() -> list[int]:
        """The process of each task that was sent, the oldest first. Celery calls it gen123@host."""
        origins = [json.loads(task)["headers"]["origin"] for task in one[0].client.lrange("celery", 0, -1)]
        return [int(origin[len("gen") : origin.index("@")]) for origin in reversed(origins)]

    first = start(beat, *options, "schedule-1")
    eventually("tasks are sent", senders)
    second = start(beat, *options, "schedule-2")
    eventually("both take part", lambda: one[0].client.pubsub_numsub("quorate:{celery-beat}:hint")[0][1] >= 2)
    before = len(senders())
    eventually("more tasks are sent", lambda: len(senders()) > before + 10)
    assert set(senders()) == {first.pid}
    stop(first, signal.SIGTERM)
    eventually("the other one sends", lambda: senders()[-1] == second.pid)
    stop(second, signal.SIGTERM)
    one[0].client.delete("celery")


def test_of_two_apschedulers_one_runs_the_jobs(start: Callable[..., Program]) -> None:
    first = start(EXAMPLES / "scheduled_reports.py")
    term = first.line()
    assert term.startswith("reported in term ")
    second = start(EXAMPLES / "scheduled_reports.py")
    assert first.line() == first.line() == term
    assert "KeyboardInterrupt" in stop(first)
    assert second.line() > term, "all that it printed is of the next term"


def test_a_django_command_runs_on_one_host_also_after_a_crash(
    start: Callable[..., Program], one: Servers, tmp_path: Path
) -> None:
    (tmp_path / "manage.py").write_text("""
import os, sys
from django.conf import settings
from django.core.management import execute_from_command_line
settings.configure(INSTALLED_APPS=["billing"], REDIS_URL=os.environ["REDIS_URL"], HOLD_AT_LEAST=5)
execute_from_command_line(sys.argv)
""")
    crashed = start("""
import os, time, quorate
with quorate.Voters(os.environ["REDIS_URL"]).lock("send-invoices", ttl=5):
    print("held")
    time.sleep(60)
""")
    assert crashed.line() == "held"
    crashed.kill()
    # As if a day had passed.
    one[0].client.delete("quorate:{send-invoices}:lease")
    commands = [start(tmp_path / "manage.py", "send_invoices") for _ in range(3)]
    ends = sorted(command.ended() for command in commands)
    assert [code for code, _ in ends] == [0, 0, 0]
    assert [output.split(" ")[0] for _, output in ends] == ["left", "left", "sending"], ends


def test_of_two_asyncio_consumers_one_takes_the_orders(start: Callable[..., Program], one: Servers) -> None:
    first = start(EXAMPLES / "order_consumer.py")
    one[0].client.rpush("orders", "first")
    assert first.line().startswith("first in term ")
    second = start(EXAMPLES / "order_consumer.py")
    one[0].client.rpush("orders", "second")
    assert first.line().startswith("second in term ")

    def waits_for_an_order() -> bool:
        clients: Any = one[0].client.client_list()
        return any(client["cmd"] == "blmove" and "b" in client["flags"] for client in clients)

    eventually("it waits for the next one", waits_for_an_order)
    # As if it had been cut while it handled an order.
    one[0].client.rpush("orders:taken", "cut")
    stop(first)
    one[0].client.rpush("orders", "third")
    assert second.line().startswith("cut in term ")
    assert second.line().startswith("third in term ")
    eventually("nothing is left", lambda: not one[0].client.exists("orders:taken"))


@pytest.fixture
def gunicorn(one: Servers, tmp_path: Path) -> Iterator[subprocess.Popen[str]]:
    """Workers that are forked from a process which leads."""
    (tmp_path / "web.py").write_text("""
import os
import quorate
voters = quorate.Voters(os.environ["REDIS_URL"])
election = voters.election("web").start()
while not (master := election.leadership):
    pass

def app(environ, start_response):
    with voters.lock("request", wait=20) as lease:
        text = f"{os.getpid()} {election.leadership is None} {bool(master)} {bool(lease)}"
    start_response("200 OK", [("Content-Type", "text/plain")])
    return [text.encode()]
""")
    command = [sys.executable, "-m", "gunicorn", "--preload", "--workers", "3", "--bind", "127.0.0.1:0", "web:app"]
    server = subprocess.Popen(
        command, cwd=tmp_path, env={**os.environ, "REDIS_URL": one[0].url}, stderr=subprocess.PIPE, text=True
    )
    yield server
    server.terminate()
    server.communicate(timeout=WAIT_TIMEOUT)


def test_gunicorn_s_workers_do_not_lead_because_their_master_does(gunicorn: subprocess.Popen[str]) -> None:
    import re
    import urllib.request

    assert gunicorn.stderr is not None
    log = gunicorn.stderr
    address = eventually("it listens", lambda: re.search(r"Listening at: (\S+)", log.readline()))[1]
    answers = set()

    def everybody_has_answered() -> bool:
        with urllib.request.urlopen(address, timeout=WAIT_TIMEOUT) as answer:
            answers.add(answer.read().decode())
        return len(answers) == 3

    eventually("each worker has answered", everybody_has_answered)
    assert {answer.split(" ", 1)[1] for answer in answers} == {"True False True"}, answers


def test_celery_s_prefork_workers_take_locks(start: Callable[..., Program], one: Servers, tmp_path: Path) -> None:
    (tmp_path / "work.py").write_text("""
import os
import quorate
from celery import Celery
from redis import Redis
url = os.environ["REDIS_URL"]
app = Celery("work", broker=url)
app.conf.task_default_queue = "work"
voters = quorate.Voters(url)
election = voters.election("prefork").start()
while not (master := election.leadership):
    pass

@app.task
def charge(number):
    with voters.lock("charge", wait=20) as lease:
        Redis.from_url(url).rpush("charged", f"{election.leadership is None} {bool(master)} {bool(lease)}")
""")
    worker = "import sys; from celery.__main__ import main; sys.argv[0] = 'celery'; main()"
    process = start(worker, "--app", "work", "worker", "--pool", "prefork", "--concurrency", "3", "--loglevel", "error")
    client: Any = one[0].client
    for number in range(12):
        celery.Celery(broker=one[0].url).send_task("work.charge", [number], queue="work")
    eventually("all are charged", lambda: client.llen("charged") == 12)
    assert set(client.lrange("charged", 0, -1)) == {b"True False True"}
    stop(process, signal.SIGTERM)


def test_the_readme_s_program_runs(one: Servers) -> None:
    """What the top of docs/python.md shows."""
    page = (Path(__file__).parents[2] / "docs/python.md").read_text()
    code = page.split("```python\n")[1].split("```")[0].replace("redis://localhost:6379", one[0].url)
    done: list[int] = []

    def run_due_jobs(term: int) -> None:
        done.append(term)
        raise InterruptedError

    names = {"charge": lambda invoice, token: done.append(token), "invoice": 42, "run_due_jobs": run_due_jobs}
    with pytest.raises(InterruptedError):
        exec(code, names)
    assert len(done) == 2 and isinstance(names["voters"], quorate.Voters)


def test_two_sharded_consumers_share_the_queues(start: Callable[..., Program], one: Servers) -> None:
    shards = [f"orders-{number}" for number in range(8)]

    def readers() -> set[str]:
        """The connections that wait for an order."""
        clients: Any = one[0].client.client_list()
        return {client["id"] for client in clients if client["cmd"] == "blmove" and "b" in client["flags"]}

    def order_from_each() -> None:
        for shard in shards:
            one[0].client.rpush(shard, "apples")

    def handled(program: Program, count: int) -> list[str]:
        return [program.line().split()[2] for _ in range(count)]

    first = start(EXAMPLES / "sharded_consumer.py")
    order_from_each()
    assert sorted(handled(first, 8)) == shards
    before = eventually("it reads all queues", lambda: len(now := readers()) == 8 and now)
    second = start(EXAMPLES / "sharded_consumer.py")
    eventually("each reads four", lambda: len(now := readers()) == 8 and len(now - before) == 4)
    order_from_each()
    assert sorted(handled(first, 4) + handled(second, 4)) == shards
    eventually("all are handled", lambda: not one[0].client.keys("orders-?:taken"))
    stop(first)
    order_from_each()
    assert sorted(handled(second, 8)) == shards
