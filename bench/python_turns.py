"""Redis locks for Python under contention: processes, asyncio tasks or threads want one name, 1 ms at a time.

Starts its own servers, prints a table for each part, and fails if two held the lock at once. `make bench-python` runs
it with the defaults.
"""

import argparse
import asyncio
import multiprocessing
import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
import uuid
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any

import quorate
import redis
import redis.asyncio

HOLD, TTL = 0.001, 10
#: For a server to start, and for the last waiters to get their turn after a run.
WAIT_TIMEOUT = 60
#: The crowd whose scripts per lock are the measure for larger ones.
FEW = 4
PARTS = ("processes", "tasks", "threads")

Locks = Callable[[str], AbstractContextManager[Any]]
AsyncLocks = Callable[[str], AbstractAsyncContextManager[Any]]


def of_quorate(urls: Sequence[str]) -> Callable[..., quorate.Lock]:
    return partial(quorate.Voters(dict(zip("abc", urls))).lock, ttl=TTL)


def of_redis_py(urls: Sequence[str]) -> Locks:
    return partial(redis.Redis.from_url(urls[0]).lock, timeout=TTL)


def of_redis_py_asyncio(urls: Sequence[str]) -> AsyncLocks:
    return partial(redis.asyncio.Redis.from_url(urls[0]).lock, timeout=TTL)


def of_python_redis_lock(urls: Sequence[str]) -> Locks:
    # Here, so that the other contenders run without it.
    import redis_lock

    # It waits in BLPOP, for longer than redis-py waits for a response by default.
    return partial(redis_lock.Lock, redis.Redis.from_url(urls[0], socket_timeout=None), expire=TTL)


@dataclass(frozen=True)
class Contender:
    """A library with its default settings, and how many servers it gets."""

    title: str
    servers: int
    locks: Callable[[Sequence[str]], Locks]
    async_locks: Callable[[Sequence[str]], AsyncLocks] | None


CONTENDERS = {
    "quorate-1": Contender("Quorate, one server", 1, of_quorate, of_quorate),
    "quorate-3": Contender("Quorate, three", 3, of_quorate, of_quorate),
    "redis-py": Contender("redis-py", 1, of_redis_py, of_redis_py_asyncio),
    "python-redis-lock": Contender("python-redis-lock", 1, of_python_redis_lock, None),
}


def wait_until(what: str, condition: Callable[[], object]) -> None:
    end = time.monotonic() + WAIT_TIMEOUT
    while not condition():
        if time.monotonic() > end:
            sys.exit(f"after {WAIT_TIMEOUT} s still not true: {what}")
        time.sleep(0.01)


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def servers(count: int) -> Iterator[list[str]]:
    """The URLs of new servers that grant locks at once."""
    with ExitStack() as stack:
        urls = []
        for _ in range(count):
            with socket.socket() as free:
                free.bind(("127.0.0.1", 0))
                port = free.getsockname()[1]
            folder = stack.enter_context(tempfile.TemporaryDirectory())
            options = ["--port", str(port), "--bind", "127.0.0.1", "--save", "", "--repl-backlog-ttl", "0"]
            command = ["redis-server", *options, "--dir", folder]
            stack.callback(stack.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL)).kill)
            wait_until("the server listens", partial(is_listening, port))
            urls.append(f"redis://127.0.0.1:{port}")
        # A new server grants nothing for a ttl. As in the tests, these wait for a short one and then count as old.
        of_quorate(urls)("first", ttl=1).acquire().release()
        for url in urls:
            with redis.Redis.from_url(url) as client:
                wait_until("the server has joined", partial(client.hget, "quorate:memory", ":waited"))
                client.hset("quorate:memory", ":waited", 24 * 3600 * 1000)
        yield urls


def used(urls: Sequence[str]) -> tuple[float, float]:
    """So far: the scripts that a server ran on average, and the processor time of all servers."""
    scripts = seconds = 0.0
    for url in urls:
        with redis.Redis.from_url(url) as client:
            info: Any = client.info("all")
        scripts += sum(info.get(f"cmdstat_{name}", {}).get("calls", 0) for name in ("eval", "evalsha"))
        seconds += info["used_cpu_sys"] + info["used_cpu_user"]
    return scripts / len(urls), seconds


class Run:
    """One crowd at one name. Its counts are in memory that forked processes share."""

    def __init__(self, size: int, seconds: float) -> None:
        self.size, self.seconds, self.name = size, seconds, uuid.uuid4().hex
        self.counter = multiprocessing.RawValue("q")
        self.end = multiprocessing.RawValue("d")
        #: Of each member: all its locks, and those before the end. A member that waits then still gets one.
        self.locks, self.in_time = multiprocessing.RawArray("q", size), multiprocessing.RawArray("q", size)
        self.longest = multiprocessing.RawArray("d", size)
        #: Processor time, of each process.
        self.processor = multiprocessing.RawArray("d", size)
        self.scripts = self.server_processor = 0.0

    @contextmanager
    def measured(self, urls: Sequence[str]) -> Iterator[None]:
        before = used(urls)
        self.end.value = time.monotonic() + self.seconds
        yield
        after = used(urls)
        if self.counter.value != sum(self.locks):
            sys.exit(f"two held the lock at once: {sum(self.locks)} locks counted to {self.counter.value}")
        self.scripts, self.server_processor = ((new - old) / sum(self.locks) for old, new in zip(before, after))

    @contextmanager
    def holding(self, member: int, asked: float) -> Iterator[None]:
        """Reads the counter first and writes it last, so that two holders at once lose a count."""
        count, now = self.counter.value, time.monotonic()
        yield
        self.locks[member] += 1
        self.in_time[member] += now < self.end.value
        self.longest[member] = max(self.longest[member], now - asked)
        self.counter.value = count + 1

    def work(self, locks: Locks, member: int) -> None:
        while (asked := time.monotonic()) < self.end.value:
            with locks(self.name), self.holding(member, asked):
                time.sleep(HOLD)

    async def work_as_task(self, locks: AsyncLocks, member: int) -> None:
        while (asked := time.monotonic()) < self.end.value:
            async with locks(self.name):
                with self.holding(member, asked):
                    await asyncio.sleep(HOLD)

    def rate(self) -> float:
        return float(sum(self.in_time) / self.seconds)

    def fairness(self) -> float:
        """Jain's index: 1 if all got as many locks, 1/size if one got them all."""
        return float(sum(self.in_time) ** 2 / (self.size * sum(count**2 for count in self.in_time)))

    def longest_wait(self) -> str:
        starved = list(self.in_time).count(0)
        return f"{max(self.longest):.2f} s" + (f": {starved} never got it" if starved else "")

    def processor_time(self) -> str:
        return f"{sum(self.processor) / sum(self.locks) * 1000:.1f} + {self.server_processor * 1000:.1f} ms"


def among_processes(contender: Contender, urls: Sequence[str], run: Run) -> Run:
    forks = multiprocessing.get_context("fork")
    gate = forks.Barrier(run.size + 1, timeout=WAIT_TIMEOUT)

    def work(member: int) -> None:
        locks = contender.locks(urls)
        with locks(f"{run.name}-warm-{member}"):
            pass
        # First all are ready, then the end is set.
        gate.wait()
        gate.wait()
        before = time.process_time()
        run.work(locks, member)
        run.processor[member] = time.process_time() - before

    workers = [forks.Process(target=work, args=(member,), daemon=True) for member in range(run.size)]
    for worker in workers:
        worker.start()
    gate.wait()
    with run.measured(urls):
        gate.wait()
        for worker in workers:
            worker.join(run.end.value + WAIT_TIMEOUT - time.monotonic())
            if worker.exitcode != 0:
                sys.exit(f"{contender.title}: a process {'hangs' if worker.is_alive() else 'has failed'}")
    return run


def among_threads(contender: Contender, urls: Sequence[str], run: Run) -> Run:
    locks, finished = contender.locks(urls), []
    with locks(f"{run.name}-warm"):
        pass

    def work(member: int) -> None:
        run.work(locks, member)
        finished.append(member)

    threads = [threading.Thread(target=work, args=(member,), daemon=True) for member in range(run.size)]
    with run.measured(urls):
        before = time.process_time()
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join(run.end.value + WAIT_TIMEOUT - time.monotonic())
        run.processor[0] = time.process_time() - before
        if len(finished) < run.size:
            sys.exit(f"{contender.title}: a thread hangs or has failed")
    return run


async def among_tasks(locks: AsyncLocks, urls: Sequence[str], run: Run) -> Run:
    async with locks(f"{run.name}-warm"):
        pass
    with run.measured(urls):
        before = time.process_time()
        tasks = asyncio.gather(*(run.work_as_task(locks, member) for member in range(run.size)))
        await asyncio.wait_for(tasks, run.seconds + WAIT_TIMEOUT)
        run.processor[0] = time.process_time() - before
    return run


def table(title: str, head: Sequence[str], rows: dict[str, list[str]]) -> None:
    print(f"\n| {title} | {' | '.join(head)} |\n|{'---|' * (len(head) + 1)}")
    for key, cells in rows.items():
        print(f"| {CONTENDERS[key].title} | {' | '.join(cells)} |", flush=True)


def report_processes(few: dict[str, Run], many: dict[str, Run], size: int) -> None:
    head = ["locks/s", "longest wait", "fairness (Jain)", "processor time per lock: clients + servers"]
    rows = {}
    for key, run in many.items():
        rows[key] = [f"{run.rate():.0f}", run.longest_wait(), f"{run.fairness():.2f}", run.processor_time()]
        rows[key].append(f"{few[key].scripts:.1f}, {run.scripts:.1f}")
    table(f"{size} processes", [*head, f"scripts per lock and server: {FEW}, {size} processes"], rows)


def report_one_process(title: str, runs: dict[str, Run]) -> None:
    head = ["a turn", "longest wait", "fairness (Jain)", "processor time per lock"]
    rows = {}
    for key, run in runs.items():
        turn = 1 / run.rate()
        rows[key] = [f"{turn * 1000:.1f} ms", run.longest_wait(), f"{run.fairness():.2f}"]
        rows[key] += [run.processor_time(), f"{run.scripts:.1f}"]
    table(title, [*head, "scripts per lock and server"], rows)


def positive(kind: Callable[[str], float]) -> Callable[[str], float]:
    def number(text: str) -> float:
        if not 0 < kind(text) < float("inf"):
            raise argparse.ArgumentTypeError(f"{text} must be more than 0")
        return kind(text)

    return number


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--seconds", type=positive(float), default=10, help="of each run")
    parser.add_argument("--processes", type=positive(int), default=32, help=f"how many, after a run with {FEW}")
    parser.add_argument("--tasks", type=positive(int), default=50, help="how many, in one process")
    parser.add_argument("--threads", type=positive(int), default=50, help="how many, in one process")
    parser.add_argument("--contenders", nargs="+", choices=CONTENDERS, default=list(CONTENDERS), help="which locks")
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=PARTS, help="which crowds")
    return parser.parse_args()


def main() -> None:
    given = options()
    chosen = {key: CONTENDERS[key] for key in given.contenders}
    machine = f"{os.cpu_count()} cores, load average {os.getloadavg()[0]:.1f}"
    print(f"One name, held for {HOLD * 1000:.0f} ms, {given.seconds:g} s each, {machine}", flush=True)
    with ExitStack() as stack:
        started = {count: stack.enter_context(servers(count)) for count in {one.servers for one in chosen.values()}}

        def each(among: Callable[[Contender, Sequence[str], Run], Run], size: int) -> dict[str, Run]:
            return {key: among(one, started[one.servers], Run(size, given.seconds)) for key, one in chosen.items()}

        if "processes" in given.parts:
            few = each(among_processes, FEW)
            many = few if given.processes == FEW else each(among_processes, given.processes)
            report_processes(few, many, given.processes)
        if "tasks" in given.parts:
            runs = {}
            for key, one in chosen.items():
                if one.async_locks:
                    urls = started[one.servers]
                    runs[key] = asyncio.run(among_tasks(one.async_locks(urls), urls, Run(given.tasks, given.seconds)))
            report_one_process(f"{given.tasks} asyncio tasks", runs)
        if "threads" in given.parts:
            report_one_process(f"{given.threads} threads", each(among_threads, given.threads))


if __name__ == "__main__":
    main()
