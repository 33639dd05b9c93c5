"""The programs of examples/, with the real packages."""

import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import celery
import pytest
from conftest import WAIT_TIMEOUT, Program, Servers, eventually

EXAMPLES = Path(__file__).parents[1] / "examples"


@pytest.fixture
def start(run_python: Callable[..., Program], one_server: Servers, tmp_path: Path) -> Callable[..., Program]:
    """A factory of subprocesses that have REDIS_URL set, and can import the test's files."""
    path = os.pathsep.join([str(tmp_path), os.environ["PYTHONPATH"]])
    environment = {**os.environ, "PYTHONPATH": path, "REDIS_URL": one_server[0].url}

    def start(code: str | Path, *arguments: str) -> Program:
        return run_python(code, *arguments, env=environment, cwd=tmp_path)

    return start


@pytest.fixture
def recipe(run_python: Callable[..., Program], one_server: Servers, tmp_path: Path) -> Callable[..., Program]:
    """Run the command line in an example's docstring. Each host is a directory with the test's Python files."""
    commands = tmp_path / "bin"
    commands.mkdir()
    installed = Path(celery.__file__).parents[1] / "bin"
    for name in "python", "celery", "gunicorn":
        command = [sys.executable] if name == "python" else [sys.executable, str(installed / name)]
        (commands / name).write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
        (commands / name).chmod(0o755)
    environment = {
        "PATH": f"{commands}{os.pathsep}{os.environ['PATH']}",
        "PYTHONPATH": os.environ["PYTHONPATH"],
        "HOME": str(tmp_path),
        "GUNICORN_CMD_ARGS": "--bind 127.0.0.1:0",
    }

    def start(example: str, host: str = "host") -> Program:
        folder = tmp_path / host
        if not folder.exists():
            shutil.copytree(EXAMPLES, folder)
            for file in tmp_path.glob("*.py"):
                shutil.copy(file, folder)
        line = (EXAMPLES / example).read_text().splitlines()[2]
        line = line.replace("redis://localhost:6379", one_server[0].url).replace("/srv/shop", shlex.quote(str(folder)))
        line, is_cron = re.subn(r"^([\d*]+ +){5}", "", line)
        # bash execs the command, so the command receives the test's signals.
        shell = "import os, sys; os.execvp('bash', ['bash', '-c', sys.argv[1]])"
        return run_python(shell, line, env=environment, cwd=commands if is_cron else folder)

    return start


def stop(program: Program, how: int = signal.SIGINT) -> str:
    program.send_signal(how)
    return program.wait_for_exit()[1]


class Beats:
    """An app that sends `tick` all the time and `bill` every hour, by a clock that the test can advance."""

    def __init__(self, servers: Servers, folder: Path) -> None:
        self.client: Any = servers[0].client
        self.client.delete("celery", "celery-beat:last-sent", "minutes")
        (folder / "tasks.py").write_text("""
import datetime, os, celery, redis
clock = redis.Redis.from_url(os.environ["REDIS_URL"])
class App(celery.Celery):
    def now(self):
        return super().now() + datetime.timedelta(minutes=int(clock.get("minutes") or 0))
app = App("tasks", broker=os.environ["REDIS_URL"])
app.conf.timezone = "Asia/Tokyo"
app.conf.beat_max_loop_interval = 1
app.conf.beat_schedule = {"tick": {"task": "tick", "schedule": 0.1}, "bill": {"task": "bill", "schedule": 3600}}
""")

    def advance(self, minutes: int) -> None:
        self.client.incrby("minutes", minutes)

    def senders(self, task: str) -> list[int]:
        """Return the sender's PID for each message of `task`, oldest first. Celery reports it as gen123@host."""
        sent = [json.loads(message)["headers"] for message in reversed(self.client.lrange("celery", 0, -1))]
        return [int(each["origin"].split("@")[0].removeprefix("gen")) for each in sent if each["task"] == task]

    def wait_for_ticks(self, beat: Program) -> None:
        """Wait for several ticks, by which time `beat` has also sent every other due task."""

        def ticks() -> int:
            assert beat.poll() is None, beat.wait_for_exit()[1]
            return self.senders("tick").count(beat.pid)

        before = ticks()
        eventually("it sends tasks", lambda: ticks() > before + 5)

    def wait_for_both(self) -> None:
        eventually("both take part", lambda: self.client.pubsub_numsub("quorate:{celery-beat}:hint")[0][1] >= 2)


@pytest.fixture
def beats(one_server: Servers, tmp_path: Path) -> Beats:
    return Beats(one_server, tmp_path)


def test_celery_beat_handover_preserves_schedule(recipe: Callable[..., Program], beats: Beats) -> None:
    first = recipe("celery_beat.py", "first")
    beats.wait_for_ticks(first)
    beats.advance(30)
    second = recipe("celery_beat.py", "second")
    beats.wait_for_both()
    beats.advance(31)
    beats.wait_for_ticks(first)
    assert set(beats.senders("tick")) == {first.pid}
    stop(first, signal.SIGTERM)
    beats.wait_for_ticks(second)
    beats.advance(31)
    beats.wait_for_ticks(second)
    assert beats.senders("bill") == [first.pid], "the hour does not count from the standby's start"
    beats.advance(31)
    beats.wait_for_ticks(second)
    assert beats.senders("bill") == [first.pid, second.pid]
    stop(second, signal.SIGTERM)


def test_reelected_celery_beat_repeats_no_task(recipe: Callable[..., Program], beats: Beats) -> None:
    def lead(host: str) -> int:
        beat = recipe("celery_beat.py", host)
        beats.wait_for_ticks(beat)
        stop(beat, signal.SIGTERM)
        return beat.pid

    lead("first")
    beats.advance(61)
    second = lead("second")
    lead("first")
    assert beats.senders("bill") == [second], "what became due while nobody led is sent once, by the next leader"


def test_celery_beat_delays_task_until_send_time_is_saved(recipe: Callable[..., Program], beats: Beats) -> None:
    beat = recipe("celery_beat.py")
    beats.wait_for_ticks(beat)

    def refusals() -> int:
        return int(beats.client.info("commandstats")["cmdstat_zadd"]["failed_calls"])

    before = refusals()
    beats.client.pipeline().rename("celery-beat:last-sent", "times").set("celery-beat:last-sent", "no set").execute()
    beats.advance(61)
    eventually("it tries again", lambda: refusals() > before + 2)
    assert beats.senders("bill") == []
    beats.client.rename("times", "celery-beat:last-sent")
    beats.wait_for_ticks(beat)
    assert beats.senders("bill") == [beat.pid]
    assert "until Redis works again" in stop(beat, signal.SIGTERM)


@pytest.mark.usefixtures("beats")
def test_celery_beat_exits_after_swallowed_signal(recipe: Callable[..., Program], tmp_path: Path) -> None:
    with (tmp_path / "tasks.py").open("a") as tasks:
        tasks.write("""
import signal
def send_task(*arguments, **options):
    try:
        signal.raise_signal(signal.SIGINT)
    finally:
        raise ValueError("I/O operation on closed file")  # as redis-py does
app.send_task = send_task
""")
    code, output = recipe("celery_beat.py").wait_for_exit()
    assert code == 0, output


@pytest.mark.usefixtures("beats")
def test_celery_beat_sends_its_task_before_sigterm_ends_it(recipe: Callable[..., Program], tmp_path: Path) -> None:
    with (tmp_path / "tasks.py").open("a") as tasks:
        tasks.write("""
import signal
def send_task(*arguments, **options):
    signal.raise_signal(signal.SIGTERM)
    os.write(1, b"the task was sent")
app.send_task = send_task
""")
    code, output = recipe("celery_beat.py").wait_for_exit()
    assert (code, output.count("the task was sent")) == (0, 1), output


def test_gunicorn_finishes_its_job_at_sigterm(recipe: Callable[..., Program], tmp_path: Path) -> None:
    (tmp_path / "web.py").write_text("""
import builtins, os, time
def app(environ, start_response): ...
def report(text, flush):
    os.write(1, b"begun\\n")
    time.sleep(3)
    os.write(1, b"finished\\n")
builtins.print = report
""")
    server = recipe("gunicorn_jobs.py")
    assert server.read_line() == "begun"
    server.terminate()
    # A worker that is still starting misses the signal, and gunicorn kills it after 30 s.
    output, _ = server.communicate(timeout=3 * WAIT_TIMEOUT)
    assert output.count("finished") == output.count("begun") + 1


def test_gunicorn_reload_hands_over_jobs(recipe: Callable[..., Program], one_server: Servers, tmp_path: Path) -> None:
    (tmp_path / "web.py").write_text("def app(environ, start_response): ...")
    server = recipe("gunicorn_jobs.py")

    def has_ended(pid: int) -> bool:
        try:
            os.kill(pid, 0)
        except ProcessLookupError:
            return True
        return False

    try:
        report = server.read_line()
        assert server.read_line() == server.read_line() == report, "one worker runs the jobs"
        lease = one_server[0].client.get("quorate:{web-jobs}:lease")
        assert lease is not None
        server.send_signal(signal.SIGHUP)
        eventually("the leader has ended", lambda: has_ended(int(report.split()[1])))
        assert one_server[0].client.get("quorate:{web-jobs}:lease") != lease, "nobody has to wait for it to expire"
        eventually("another worker runs the jobs", lambda: server.read_line() != report)
    finally:
        # A worker that is still starting misses the signal, and gunicorn kills it after 30 s.
        server.terminate()
        server.wait(3 * WAIT_TIMEOUT)


def test_only_one_apscheduler_runs_jobs(recipe: Callable[..., Program]) -> None:
    first = recipe("scheduled_reports.py")
    term = first.read_line()
    assert term.startswith("reported in term ")
    second = recipe("scheduled_reports.py")
    assert first.read_line() == first.read_line() == term
    stop(first)
    assert first.returncode == 0
    assert second.read_line() > term, "all that it printed is of the next term"


def test_django_command_runs_once_after_holder_crash(
    recipe: Callable[..., Program], start: Callable[..., Program], one_server: Servers, tmp_path: Path
) -> None:
    (tmp_path / "manage.py").write_text(f"""
import sys
from django.conf import settings
from django.core.management import execute_from_command_line
settings.configure(INSTALLED_APPS=["billing"], REDIS_URL="{one_server[0].url}", HOLD_AT_LEAST=5)
execute_from_command_line(sys.argv)
""")
    crashed = start("""
import os, time, quorate
with quorate.Voters(os.environ["REDIS_URL"]).lock("send-invoices", ttl=5):
    print("held")
    time.sleep(60)
""")
    assert crashed.read_line() == "held"
    crashed.kill()
    # As if a day had passed.
    one_server[0].client.delete("quorate:{send-invoices}:lease")
    commands = [recipe("billing/management/commands/send_invoices.py") for _ in range(3)]
    ends = sorted(command.wait_for_exit() for command in commands)
    assert [code for code, _ in ends] == [0, 0, 0]
    assert [output.split(" ")[0] for _, output in ends] == ["left", "left", "sending"], ends


def test_only_one_asyncio_consumer_reads_orders(recipe: Callable[..., Program], one_server: Servers) -> None:
    first = recipe("order_consumer.py")
    one_server[0].client.rpush("orders", "first")
    assert first.read_line().startswith("first in term ")
    second = recipe("order_consumer.py")
    one_server[0].client.rpush("orders", "second")
    assert first.read_line().startswith("second in term ")

    def waits_for_an_order() -> bool:
        clients: Any = one_server[0].client.client_list()
        return any(client["cmd"] == "blmove" and "b" in client["flags"] for client in clients)

    eventually("it waits for the next one", waits_for_an_order)
    # Simulate a consumer that crashed while handling an order.
    one_server[0].client.rpush("orders:taken", "cut")
    stop(first)
    one_server[0].client.rpush("orders", "third")
    assert second.read_line().startswith("cut in term ")
    assert second.read_line().startswith("third in term ")
    eventually("nothing is left", lambda: not one_server[0].client.exists("orders:taken"))


@pytest.fixture
def gunicorn(one_server: Servers, tmp_path: Path) -> Iterator[subprocess.Popen[str]]:
    """A gunicorn server whose workers are forked from the leader."""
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
        command, cwd=tmp_path, env={**os.environ, "REDIS_URL": one_server[0].url}, stderr=subprocess.PIPE, text=True
    )
    yield server
    server.terminate()
    server.communicate(timeout=WAIT_TIMEOUT)


def test_gunicorn_workers_do_not_inherit_leadership(gunicorn: subprocess.Popen[str]) -> None:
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


def test_celery_prefork_workers_can_lock(start: Callable[..., Program], one_server: Servers, tmp_path: Path) -> None:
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
    client: Any = one_server[0].client
    for number in range(12):
        celery.Celery(broker=one_server[0].url).send_task("work.charge", [number], queue="work")
    eventually("all are charged", lambda: client.llen("charged") == 12)
    assert set(client.lrange("charged", 0, -1)) == {b"True False True"}
    stop(process, signal.SIGTERM)


def test_sharded_consumers_split_queues(recipe: Callable[..., Program], one_server: Servers) -> None:
    shards = [f"orders-{number}" for number in range(8)]

    def readers() -> set[str]:
        """The connections that wait for an order."""
        clients: Any = one_server[0].client.client_list()
        return {client["id"] for client in clients if client["cmd"] == "blmove" and "b" in client["flags"]}

    def order_from_each() -> None:
        for shard in shards:
            one_server[0].client.rpush(shard, "apples")

    def handled(program: Program, count: int) -> list[str]:
        return [program.read_line().split()[2] for _ in range(count)]

    first = recipe("sharded_consumer.py")
    order_from_each()
    assert sorted(handled(first, 8)) == shards
    before = eventually("it reads all queues", lambda: len(now := readers()) == 8 and now)
    second = recipe("sharded_consumer.py")
    eventually("each reads four", lambda: len(now := readers()) == 8 and len(now - before) == 4)
    order_from_each()
    assert sorted(handled(first, 4) + handled(second, 4)) == shards
    eventually("all are handled", lambda: not one_server[0].client.keys("orders-?:taken"))
    stop(first)
    order_from_each()
    assert sorted(handled(second, 8)) == shards
