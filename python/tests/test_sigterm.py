"""At SIGTERM, the leader of each example finishes its action and releases, and a standby exits at once."""

import os
import signal
import textwrap
import time
from collections.abc import Callable
from pathlib import Path
from socket import create_server

import pytest
from conftest import ROOT, Program, Servers, eventually, free_port
from test_manual import RECIPES, example

#: An action that the test ends, by the file `go`.
PRELUDE = """
import asyncio, os, signal, time
import quorate
voters = quorate.Voters(os.environ["REDIS_URL"])

def act(*_arguments, **_named):
    os.write(1, b"begun\\n")
    while not os.path.exists("go"):
        time.sleep(0.02)
    os.write(1, b"finished\\n")

async def act_async(*_arguments):
    os.write(1, b"begun\\n")
    while not os.path.exists("go"):
        await asyncio.sleep(0.02)
    os.write(1, b"finished\\n")

read_batch = send_batch = send_reports = act
consume = act_async
"""


def replaced(code: str, *replacements: tuple[str, str]) -> str:
    for old, new in replacements:
        assert old in code
        code = code.replace(old, new)
    return code


def recipe(file: str, *replacements: tuple[str, str]) -> str:
    return replaced((ROOT / "python/examples" / file).read_text(), *replacements)


#: Each example with `act` as its action, and the name that it campaigns for.
EXAMPLES: dict[str, tuple[Callable[[], str], str]] = {
    "elect a leader": (
        lambda: replaced(example("Elect a leader"), ("send_batch(leadership", "act(leadership")),
        "outbox",
    ),
    "readme": (
        lambda: replaced(
            example("Quorate for Python", "python/README.md"), ('print("leading', 'act("'), ('print("paying', '("')
        ),
        "scheduler",
    ),
    "asyncio": (lambda: example("asyncio") + "asyncio.run(main())", "consumer"),
    "set": (lambda: replaced(example("Many elections", RECIPES), ("range(16)", "range(1)")), "orders-0"),
    "heartbeats": (lambda: example("Work that may hang"), "outbox"),
    "apscheduler": (lambda: recipe("scheduled_reports.py", ("print(", "act(")), "reports"),
    "consumer": (lambda: recipe("order_consumer.py", ("await handle(", "await act_async(")), "order-consumer"),
    "shards": (
        lambda: recipe("sharded_consumer.py", ("await handle(", "await act_async("), ("range(8)", "range(1)")),
        "orders-0",
    ),
}


@pytest.fixture
def server(new_servers: Callable[..., Servers]) -> Servers:
    return new_servers(1)


@pytest.fixture
def start(run_python: Callable[..., Program], server: Servers, tmp_path: Path) -> Callable[..., Program]:
    def start(code: str, **variables: str) -> Program:
        code = code.replace("redis://localhost:6379", server[0].url)
        return run_python(PRELUDE + code, env={**os.environ, "REDIS_URL": server[0].url, **variables}, cwd=tmp_path)

    return start


def assert_finishes_action(leader: Program, folder: Path, is_held: Callable[[], object] = lambda: True) -> None:
    leader.terminate()
    time.sleep(1)
    assert leader.poll() is None and is_held()
    (folder / "go").touch()
    status, output = leader.wait_for_exit()
    assert (status, output.count("finished"), output.count("begun")) == (0, 1, 0), output


@pytest.mark.parametrize("which", EXAMPLES)
def test_example_ends_well(which: str, start: Callable[..., Program], server: Servers, tmp_path: Path) -> None:
    code, name = EXAMPLES[which]
    client = server[0].client
    client.rpush("orders", "apples", "pears")
    client.rpush("orders-0", "apples", "pears")
    leader = start(code())
    assert leader.read_line() == "begun"
    standby = start(code())
    eventually("the standby has its handler", lambda: handles_sigterm(standby))
    # The signal may come at any moment, but the standby should usually be campaigning by then.
    time.sleep(1)
    standby.terminate()
    assert standby.wait_for_exit() == (0, "")

    lease = f"quorate:{{{name}}}:lease"
    assert_finishes_action(leader, tmp_path, lambda: client.exists(lease))
    assert not client.exists(lease)
    assert not client.keys("*:taken")


def handles_sigterm(program: Program) -> bool:
    caught = Path(f"/proc/{program.pid}/status").read_text().split("SigCgt:")[1].split()[0]
    return bool(int(caught, 16) >> (signal.SIGTERM - 1) & 1)


def django_command() -> str:
    code = recipe("billing/management/commands/send_invoices.py", ('self.stdout.write(f"sending', 'act(f"'))
    return (
        code
        + """
import django.core.management
settings.configure(REDIS_URL=os.environ["REDIS_URL"], HOLD_AT_LEAST=1)
django.setup()
"""
    )


def job_example(which: str) -> str:
    if which == "django":
        return django_command() + 'Command().run_from_argv(["manage.py", "send_invoices"])'
    code = replaced(example("Run a job once", RECIPES), ("hold_at_least=30", "hold_at_least=1"))
    return code + "\nassert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL"


@pytest.mark.parametrize("which", ["manual", "django"])
def test_job_example_finishes(which: str, start: Callable[..., Program], tmp_path: Path) -> None:
    job = start(job_example(which))
    assert job.read_line() == "begun"
    assert_finishes_action(job, tmp_path)


@pytest.mark.parametrize("which", ["manual", "django"])
def test_job_example_ends_at_once_while_it_waits(which: str, start: Callable[..., Program]) -> None:
    with create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(30)
        job = start(job_example(which), REDIS_URL=f"redis://127.0.0.1:{silent.getsockname()[1]}")
        with silent.accept()[0]:
            job.terminate()
            assert job.wait_for_exit()[0] == -signal.SIGTERM


def test_django_command_runs_in_any_thread(start: Callable[..., Program], tmp_path: Path) -> None:
    (tmp_path / "go").touch()
    call = "import threading; threading.Thread(target=django.core.management.call_command, args=[Command()]).start()"
    assert start(django_command() + call).wait_for_exit() == (0, "begun\nfinished\n")


def test_sidecar_worker_finishes(start: Callable[..., Program], tmp_path: Path) -> None:
    manifest = (ROOT / "deploy/examples/python-worker.yaml").read_text()
    code = textwrap.dedent(manifest.split("worker.py: |\n")[1].split("---")[0])
    leader = start(replaced(code, ("leading := term()", "leading := 7"), ("print(", "act(")))
    assert leader.read_line() == "begun"
    assert_finishes_action(leader, tmp_path)


def test_agent_client_ends_well(
    start: Callable[..., Program], run_python: Callable[..., Program], server: Servers, tmp_path: Path
) -> None:
    folder, socket = ROOT / "examples/leases/python", tmp_path / "socket"
    variables = {"QUORATE_SOCKET": str(socket), "QUORATE_HTTP_LISTEN": f"127.0.0.1:{free_port()}"}
    line = [str(ROOT / "target/debug/quorate"), "agent", f"--voter={server[0].url}", "--ttl=30s"]
    run_python("import os, sys; os.execv(sys.argv[1], sys.argv[1:])", *line, env={**os.environ, **variables})
    eventually("the agent listens", socket.exists)
    code = f"import sys; sys.dont_write_bytecode = True; sys.path.append({str(folder)!r})\n"
    code += replaced((folder / "main.py").read_text(), ("print(", "act("))
    leader = start(code, **variables)
    assert leader.read_line() == "begun"
    standby = start(code, **variables)
    eventually("the standby has its handler", lambda: handles_sigterm(standby))
    standby.terminate()
    assert standby.wait_for_exit() == (0, "")
    assert_finishes_action(leader, tmp_path)
    eventually("it is released", lambda: not server[0].client.exists("quorate:{orders}:lease"))


BACKGROUND = """
election = voters.election("beat")
signals = []
signal.signal(signal.SIGTERM, lambda *_: (election.finish(), signals.append(True)))
with election:
    while not signals:
        if election.leadership:
            act()
        time.sleep(0.02)
"""


def test_background_leader_finishes(start: Callable[..., Program], server: Servers, tmp_path: Path) -> None:
    leader = start(BACKGROUND)
    assert leader.read_line() == "begun"
    assert_finishes_action(leader, tmp_path, lambda: server[0].client.exists("quorate:{beat}:lease"))
    assert not server[0].client.exists("quorate:{beat}:lease")
