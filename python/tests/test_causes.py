"""Each way to lead records the true cause of each end of a leadership, and counts it as docs/reference/churn.md says.

A cell of the table starts a leader and a standby, provokes one event, and reads the history and the standby's metrics.
Its place is a `host`, a `pod` whose replacement has the same revision, or a `rollout`, in which it has another.

The programs in workers/ take the arguments ENDING, ELECTION, IDENTITY and TTL. They print `started` and `leads`, and
shut down at SIGTERM. ENDING is one of these:

    none                   nothing more
    error, panic, resign   the work ends in that way at SIGUSR1
    late-error             the work fails after it was told to stop
    hang                   the work does not stop (only the command of `exec`)
    exit                   the program exits when it loses the lease (only the clients of an agent)
"""

import os
import signal
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import NamedTuple

import pytest
from cause_scene import GO_WORKER, PROGRAM, RUST_WORKER, TTL, Process, Scene, wait_for
from conftest import Servers

#: How many cells of one way run at a time. Each has up to five processes, and other ways run next to it.
CONCURRENT_CELLS = 4
#: So many stops of one host would be a loop, if each of them counted.
WORKERS = 4

LIBRARIES = ("threads", "asyncio", "rust")
CLIENTS = ("go", "http")
WAYS = ("run", "exec", *LIBRARIES, *CLIENTS)


def shut_down(scene: Scene, ending: str = "none") -> None:
    scene.start_leader(ending).terminate()
    scene.replace_leader()


def end_work(scene: Scene, ending: str) -> None:
    leader = scene.start_leader(ending)
    os.kill(command_of(leader) if scene.way == "exec" else leader.pid, signal.SIGUSR1)
    scene.replace_leader()


def ask_to_resign(scene: Scene) -> None:
    leader = scene.start_leader("late-error")
    scene.cli("resign", f"--address={(scene.agent or leader).address()}")
    scene.replace_leader()


def deploy_workers(scene: Scene) -> None:
    """Stop each worker only when it leads, as when they finish their requests one after the other."""
    workers = [scene.start_worker() for _ in range(WORKERS)]
    for worker in workers:
        worker.wait_for_line("started")
    while workers:
        leader = wait_for("a worker leads", lambda: next((one for one in workers if one.has_said("leads")), None))
        leader.terminate()
        leader.wait_for_exit()
        workers.remove(leader)
    scene.replace_leader()


def kill(scene: Scene) -> None:
    scene.start_leader().kill()


def kill_all(scene: Scene) -> None:
    scene.start_leader().kill_family()


def kill_container(scene: Scene) -> None:
    """Restart the container only after its lease has expired, as the kubelet does from the second kill on."""
    state = scene.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm"))
    scene.flags.append(f"--state-dir={state}")
    as_process_one = ("unshare", "--user", "--map-root-user", "--pid", "--fork", "--mount-proc")
    scene.start_leader(launcher=as_process_one).kill_family()
    assert scene.standby is not None
    scene.standby.wait_until_leading()
    scene.start_worker(launcher=as_process_one)


def kill_command(scene: Scene) -> None:
    os.kill(command_of(scene.start_leader()), signal.SIGKILL)


def kill_command_during_shutdown(scene: Scene) -> None:
    leader = scene.start_leader("hang")
    leader.terminate()
    leader.wait_for_line("stopping")
    os.kill(command_of(leader), signal.SIGKILL)
    scene.replace_leader()


def stall_briefly(scene: Scene) -> None:
    """Stall beyond the soft deadline, and wake before the hard one.

    The soft deadline comes within 0.44 TTL. An agent counts from one renewal later, if it still responds to a `keep`.
    """
    scene.settings["QUORATE_TIMING_STOP_GRACE"] = f"{TTL * 500}ms"
    scene.settings["QUORATE_TIMING_RENEW_INTERVAL"] = f"{TTL * 100}ms"
    leader = scene.start_leader()
    leader.signal_family(signal.SIGSTOP)
    time.sleep(0.6 * TTL)
    leader.signal_family(signal.SIGCONT)


def stall(scene: Scene) -> None:
    leader = scene.start_leader()
    leader.signal_family(signal.SIGSTOP)
    assert scene.standby is not None
    scene.standby.wait_until_leading()
    leader.signal_family(signal.SIGCONT)


def silence_voter(scene: Scene, ending: str = "none") -> None:
    leader = scene.start_leader(ending)
    scene.server.process.send_signal(signal.SIGSTOP)
    # The outage must outlast the lease, and meanwhile nobody can be asked about it.
    time.sleep(TTL + 1)
    if ending == "exit":
        leader.wait_for_exit()
    scene.server.process.send_signal(signal.SIGCONT)


def command_of(leader: Process) -> int:
    return leader.family()[-1]


class Row(NamedTuple):
    event: str
    provoke: Callable[[Scene], None]
    ways: tuple[str, ...]
    #: The `cause.kind` of each end.
    kind: str
    #: For each place, the label with which the event counts once, or `None` if it does not count.
    labels: dict[str, str | None]
    ends: int = 1
    stops_voter: bool = False


def always(label: str) -> dict[str, str | None]:
    return {"host": label, "pod": label}


def as_stop(label: str) -> dict[str, str | None]:
    return {"host": None, "pod": label}


SHUTDOWN = as_stop("eviction") | {"rollout": None}
ERROR = always("work") | {"rollout": None}
PROGRAMS = (*LIBRARIES, *CLIENTS)

# The slow events come first, so that the fast ones fill the gaps.
TABLE = [
    Row("silent voter", silence_voter, WAYS, "voters", always("voters"), stops_voter=True),
    Row(
        "exit during an outage",
        partial(silence_voter, ending="exit"),
        CLIENTS,
        "voters",
        always("voters"),
        stops_voter=True,
    ),
    Row("long stall", stall, ("run", *LIBRARIES), "stall", always("stall")),
    Row("long stall", stall, ("exec",), "unknown", always("unknown")),
    Row("long stall", stall, CLIENTS, "clientSilent", always("killed")),
    Row("brief stall", stall_briefly, ("exec",), "stall", always("stall")),
    Row("brief stall", stall_briefly, CLIENTS, "clientLate", always("stall")),
    Row("SIGKILL", kill, ("run", *LIBRARIES), "unknown", always("unknown")),
    Row("SIGKILL", kill, ("exec",), "killed", always("killed")),
    Row("SIGKILL", kill, CLIENTS, "clientSilent", always("killed")),
    Row("SIGKILL of all", kill_all, ("exec",), "unknown", {"host": "unknown"}),
    Row("SIGKILL of container", kill_container, ("exec",), "containerKilled", {"pod": "killed"}),
    Row("panic", partial(end_work, ending="panic"), ("go",), "clientSilent", always("killed")),
    Row("SIGKILL of command", kill_command, ("exec",), "work", always("work")),
    Row("SIGKILL in shutdown", kill_command_during_shutdown, ("exec",), "work", {"host": "work"}),
    Row(
        "SIGKILL in shutdown", kill_command_during_shutdown, ("exec",), "shutdown", {"pod": "eviction", "rollout": None}
    ),
    Row("deploy of workers", deploy_workers, PROGRAMS, "shutdown", SHUTDOWN, ends=WORKERS),
    Row("shutdown", shut_down, WAYS, "shutdown", SHUTDOWN),
    Row(
        "error after shutdown",
        partial(shut_down, ending="late-error"),
        ("exec", *LIBRARIES, "go"),
        "shutdown",
        as_stop("eviction"),
    ),
    Row("quorate resign", ask_to_resign, ("run",), "operator", as_stop("operator")),
    Row("error after resign", ask_to_resign, ("exec", *CLIENTS), "operator", as_stop("operator")),
    Row("error", partial(end_work, ending="error"), ("exec",), "work", always("work") | {"rollout": "work"}),
    Row("error", partial(end_work, ending="error"), PROGRAMS, "error", ERROR),
    Row("panic", partial(end_work, ending="panic"), ("rust",), "error", always("work")),
    Row("end without a reason", partial(end_work, ending="resign"), ("exec",), "exited", as_stop("work")),
    Row("end without a reason", partial(end_work, ending="resign"), PROGRAMS, "resigned", as_stop("restarts")),
]


def check(scene: Scene, row: Row) -> None:
    label = row.labels[scene.place]
    expected = {"labels": [label] if label else [], "kinds": [row.kind] * row.ends, "churn": int(label is not None)}
    seen: dict[str, object] = {}

    def read_history() -> bool:
        ended = [entry for entry in scene.history() if entry["ended"]]
        seen["kinds"] = [entry["cause"]["kind"] for entry in ended]
        seen["churn"] = sum(entry.get("churn") or 0 for entry in ended)
        # An undecided stop does not count either.
        return scene.place != "rollout" or label is not None or any(entry.get("rollout") for entry in ended)

    def is_as_expected() -> bool:
        seen["labels"] = scene.labels()
        return seen["labels"] == expected["labels"] and read_history() and seen == expected

    try:
        wait_for("the cause is right", is_as_expected)
    except AssertionError:
        read_history()
        raise AssertionError(f"expected {expected}, but saw {seen}\n{scene.history()}") from None


@pytest.mark.parametrize("way", WAYS)
def test_each_end_has_its_cause_and_count(way: str, one_server: Servers, new_servers: Callable[..., Servers]) -> None:
    for program in PROGRAM, {"rust": RUST_WORKER, "go": GO_WORKER}.get(way, PROGRAM):
        assert os.access(program, os.X_OK), f"{program} is missing: `make test-python` builds it"

    def failure_of(row: Row, place: str) -> str | None:
        with tempfile.TemporaryDirectory() as folder:
            try:
                servers = new_servers(1) if row.stops_voter else one_server
                with Scene(way, place, servers[0], Path(folder)) as scene:
                    row.provoke(scene)
                    check(scene, row)
            except Exception as error:
                logs = (f"\n--- {log.name}\n{log.read_text()}" for log in sorted(Path(folder).glob("*.log")))
                print(f"=== {row.event}, {place}: {error}", *logs)
                return f"{row.event}, {place}: {str(error).partition('\n')[0]}"
        return None

    with ThreadPoolExecutor(CONCURRENT_CELLS) as pool:
        cells = [pool.submit(failure_of, row, place) for row in TABLE if way in row.ways for place in row.labels]
    failures = [failure for cell in cells if (failure := cell.result())]
    if failures:
        pytest.fail("\n".join([f"{len(failures)} of {len(cells)} cells have failed:", *failures]), pytrace=False)
