"""The processes of one cell of test_causes.py: a leader, the candidates around it, and what they report."""

import contextlib
import http.client
import itertools
import json
import os
import re
import signal
import subprocess
import sys
import time
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

from conftest import ROOT, WAIT_TIMEOUT, Server

#: In seconds. A leader outlasts 3.5 s without CPU time, which a busy machine needs.
TTL = 8
#: Dozens of threads poll at once.
POLL_INTERVAL = 0.25
#: The revisions in the names of a Deployment's pods.
OLD_REVISION, NEW_REVISION = "7c9d5b6f48", "5b846b7f4f"

PROGRAM = os.environ.get("QUORATE", str(ROOT / "target/debug/quorate"))
PYTHON_WORKER = [sys.executable, "-uS", str(Path(__file__).parent / "workers/worker.py")]
RUST_WORKER = str(ROOT / "target/debug/examples/cause-worker")
GO_WORKER = str(ROOT / "target/python/cause-worker")


def wait_for[Found](what: str, condition: Callable[[], Found | None]) -> Found:
    """Like `eventually`, for many threads at once: it polls seldom, and also allows for a lease to expire."""
    end = time.monotonic() + WAIT_TIMEOUT + 2 * TTL
    while not (found := condition()):
        assert time.monotonic() < end, f"timed out waiting until {what}"
        time.sleep(POLL_INTERVAL)
    return found


class Process(subprocess.Popen[bytes]):
    """A process whose output goes to a file."""

    def __init__(self, command: list[str], env: dict[str, str], log: Path) -> None:
        self.log = log
        with log.open("wb") as output:
            super().__init__(command, env=env, stdin=subprocess.DEVNULL, stdout=output, stderr=output)

    def has_said(self, line: str) -> bool:
        return line in self.log.read_text().splitlines()

    def wait_for_line(self, line: str) -> None:
        wait_for(f"{self.log.name} says {line!r}", lambda: self.has_said(line))

    def wait_for_exit(self) -> None:
        wait_for(f"{self.log.name} exits", lambda: self.poll() is not None)

    def address(self) -> str:
        listening = re.compile(r"listening.*?(127\.0\.0\.1:\d+)\D")
        return wait_for(f"{self.log.name} listens", lambda: listening.search(self.log.read_text()))[1]

    def get(self, path: str) -> tuple[int, str]:
        with contextlib.closing(http.client.HTTPConnection(self.address(), timeout=WAIT_TIMEOUT)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def wait_until_leading(self) -> None:
        wait_for(f"{self.log.name} leads", lambda: self.get("/leaderz")[0] == 200)

    def family(self) -> list[int]:
        """Return the IDs of this process and its descendants, parents first."""
        found = [self.pid] if self.poll() is None else []
        for pid in found:
            for children in Path(f"/proc/{pid}/task").glob("*/children"):
                with contextlib.suppress(OSError):
                    found += map(int, children.read_text().split())
        return found

    def signal_family(self, *numbers: int) -> None:
        for number, pid in itertools.product(numbers, self.family()):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def kill_family(self) -> None:
        """Kill all processes, so that none of them sees another die."""
        self.signal_family(signal.SIGSTOP, signal.SIGKILL)
        self.wait()


class Scene(contextlib.ExitStack):
    """One election, whose processes are killed at the end of the `with` block."""

    def __init__(self, way: str, place: str, server: Server, folder: Path) -> None:
        super().__init__()
        self.way, self.place, self.server, self.folder = way, place, server, folder
        self.name = uuid.uuid4().hex
        self.identity = self.new_identity("bbbbb", OLD_REVISION)
        #: More flags and variables for the leader's `quorate`.
        self.flags: list[str] = []
        self.settings: dict[str, str] = {}
        self.agent: Process | None = None
        self.standby: Process | None = None
        self._numbers = itertools.count()

    def new_identity(self, suffix: str, revision: str) -> str:
        return f"host-{suffix}" if self.place == "host" else f"billing-{revision}-{suffix}"

    def environment(self, identity: str) -> dict[str, str]:
        env = {name: value for name, value in os.environ.items() if not name.startswith(("QUORATE", "KUBE", "POD_"))}
        pod = {} if self.place == "host" else {"POD_NAME": identity, "POD_REVISION": identity.split("-")[1]}
        return {**env, **pod, "QUORATE_VOTERS": self.server.url}

    def start(self, role: str, command: list[str], env: dict[str, str]) -> Process:
        process = Process(command, env, self.folder / f"{next(self._numbers)}-{role}.log")
        self.callback(process.kill_family)
        return process

    def start_program(self, role: str, identity: str, *words: str, launcher: tuple[str, ...] = ()) -> Process:
        flags = [f"--identity={identity}", f"--ttl={TTL}s", "--listen=127.0.0.1:0"]
        env = self.environment(identity) | {"QUORATE_TIMING_VOTER_TIMEOUT": "1s"}
        if identity == self.identity:
            flags += self.flags
            env |= self.settings
        return self.start(role, [*launcher, PROGRAM, words[0], *flags, *words[1:]], env)

    def start_worker(self, ending: str = "none", launcher: tuple[str, ...] = ()) -> Process:
        """Start a process that campaigns in this scene's way."""
        arguments = [ending, self.name, self.identity, str(TTL)]
        programs = {"rust": [RUST_WORKER], "go": [GO_WORKER]}
        command = [*programs.get(self.way, [*PYTHON_WORKER, self.way]), *arguments]
        if self.way in ("run", "exec"):
            words = [self.way, f"--election={self.name}", *(["--", *command] if self.way == "exec" else [])]
            return self.start_program(self.way, self.identity, *words, launcher=launcher)
        env = self.environment(self.identity)
        if self.way in ("go", "http"):
            # The path of a socket has at most 107 bytes.
            env["QUORATE_SOCKET"] = str(self.folder / "s")
            if self.agent is None:
                self.agent = self.start_program("agent", self.identity, "agent", f"--socket={env['QUORATE_SOCKET']}")
                self.agent.address()
        return self.start(self.way, command, env)

    def start_leader(self, ending: str = "none", launcher: tuple[str, ...] = ()) -> Process:
        """Start a worker. Return when it leads, its entry is stored, and a standby has seen it."""
        leader = self.start_worker(ending, launcher)
        if self.way == "run":
            leader.wait_until_leading()
        else:
            leader.wait_for_line("leads")
        standby = self.standby = self.start_candidate("standby", "ccccc", OLD_REVISION)
        wait_for("the standby reads the history", lambda: json.loads(standby.get("/status")[1]).get("history"))
        return leader

    def start_candidate(self, role: str, suffix: str, revision: str) -> Process:
        return self.start_program(role, self.new_identity(suffix, revision), "run", f"--election={self.name}")

    def replace_leader(self) -> None:
        """Start the next pod, as a Deployment does after a stop. On a host, only make sure that somebody leads."""
        if self.standby is not None:
            self.standby.wait_until_leading()
        if self.place != "host" or self.standby is None:
            revision = NEW_REVISION if self.place == "rollout" else OLD_REVISION
            replacement = self.start_candidate("replacement", "ddddd", revision)
            self.standby = self.standby or replacement

    def cli(self, *words: str) -> str:
        """Run a command, and return its stdout. On a busy machine it may fail, so callers wait for its effect."""
        env = self.environment(self.identity) | {"QUORATE_TIMING_VOTER_TIMEOUT": "2s"}
        return subprocess.run(
            [PROGRAM, *words], env=env, stdout=subprocess.PIPE, text=True, timeout=WAIT_TIMEOUT
        ).stdout

    def history(self) -> list[dict[str, Any]]:
        entries: list[dict[str, Any]] = json.loads(self.cli("history", f"--election={self.name}", "-o=json") or "[]")
        return entries

    def labels(self) -> list[str] | None:
        """Return the label of each change that the standby counts, or `None` if it knows of no change at all."""
        assert self.standby is not None
        metrics = self.standby.get("/metrics")[1]
        counted = re.findall(r'^quorate_churn_cause_timestamp_seconds\{.*cause="(\w+)"', metrics, re.MULTILINE)
        has_ignored = re.search(r"^quorate_ignored_change_timestamp_seconds\{.*\} [1-9]", metrics, re.MULTILINE)
        return counted if counted or has_ignored else None
