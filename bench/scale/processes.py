"""Voters and candidates on loopback, and their processor time."""

import contextlib
import http.client
import os
import re
import signal
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path


def wait_until(what: str, condition: Callable[[], object], limit: float = 180) -> None:
    deadline = time.monotonic() + limit
    while not condition():
        if time.monotonic() > deadline:
            raise SystemExit(f"not within {limit} s: {what}")
        time.sleep(0.5)


class Process:
    """A process that ends with `stack`. It listens on the port that replaces `PORT` in its command."""

    def __init__(self, stack: contextlib.ExitStack, command: list[str]) -> None:
        # While this socket is bound, the kernel gives its port to nobody else.
        reserved = stack.enter_context(socket.socket())
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        self.port: int = reserved.getsockname()[1]
        # As root, a candidate would raise its priority above that of the voters.
        plain = ["setpriv", "--bounding-set", "-sys_nice", "--inh-caps", "-all"] if os.geteuid() == 0 else []
        words = plain + [word.replace("PORT", str(self.port)) for word in command]
        quiet = subprocess.DEVNULL
        self.child = stack.enter_context(subprocess.Popen(words, stdin=quiet, stdout=quiet, stderr=quiet))
        stack.callback(self.child.kill)

    def seconds(self) -> float:
        """Its processor time so far."""
        threads = Path(f"/proc/{self.child.pid}/task").glob("*/schedstat")
        return sum(int(thread.read_text().split()[0]) for thread in threads) / 1e9

    def peak_mb(self) -> float:
        status = Path(f"/proc/{self.child.pid}/status").read_text()
        return int(status.split("VmHWM:")[1].split()[0]) / 1024

    @contextlib.contextmanager
    def held_to(self, cores: float) -> Iterator[None]:
        """Stops it whenever it has used more than this share. It can save up for 100 ms, as under a cgroup."""
        done = threading.Event()

        def throttle() -> None:
            credit = 0.0
            before = cores * time.monotonic() - self.seconds()
            while not done.wait(0.01):
                balance = cores * time.monotonic() - self.seconds()
                credit = min(credit + balance - before, cores * 0.1)
                before = balance
                self.child.send_signal(signal.SIGSTOP if credit < 0 else signal.SIGCONT)
            self.child.send_signal(signal.SIGCONT)

        thread = threading.Thread(target=throttle)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()


class Candidate(Process):
    def get(self, path: str) -> str:
        """The body of a successful response, or nothing."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)) as connection:
            try:
                connection.request("GET", path)
                response = connection.getresponse()
                return response.read().decode() if response.status == http.client.OK else ""
            except ConnectionError:
                return ""

    def total(self, series: str) -> int:
        """The sum of the metrics that match this expression."""
        values = re.findall(rf"^quorate_{series}.* (\S+)$", self.get("/metrics"), re.MULTILINE)
        return int(sum(map(float, values)))

    def losses(self) -> int:
        return self.total('transitions_total{.*"(?:lapsed|lost|clock_.*)"')


class Installation:
    """Three voters that seem to have run for an hour, and the program of their candidates."""

    def __init__(self, stack: contextlib.ExitStack, program: str) -> None:
        self.stack = stack
        self.program = program
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        server = ["redis-server", "--port", "PORT", "--bind", "127.0.0.1", "--save", "", "--dir", folder]
        self.voters = [Process(stack, server) for _ in range(3)]
        self.start("exec", "--election=first", "--on-exit=exit", "--", "true").child.wait(60)
        for voter in self.voters:
            age = ["redis-cli", "-p", str(voter.port), "HINCRBY", "quorate:memory", ":waited", "3600000"]
            subprocess.run(age, check=True, capture_output=True)

    def start(self, command: str, *arguments: str) -> Candidate:
        voters = [f"--voter=v{number}=redis://127.0.0.1:{one.port}" for number, one in enumerate(self.voters)]
        options = ["--listen=127.0.0.1:PORT", "--identity=pod-PORT", "--log-level=warn"]
        return Candidate(self.stack, [self.program, command, *voters, *options, *arguments])


def shares(processes: list[Process], seconds: float) -> list[float]:
    """The share of a core that each uses in the same seconds."""
    before = [process.seconds() for process in processes]
    time.sleep(seconds)
    return [(process.seconds() - before[index]) / seconds for index, process in enumerate(processes)]
