"""Redis locks for Python side by side, on one server. They take turns, so that all meet the machine in the same state.

Prints tables. `make bench-python` runs it with the defaults, and `make bench-python OPTIONS='--names several'` with
others. Turns and intervals are those of bench/rivals/src/turns.rs. BENCH_QUICK=1 only shows that everything runs.
"""

import argparse
import asyncio
import itertools
import math
import os
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import pottery
import quorate
import redis
import redis.asyncio
import redlock

IS_QUICK = os.environ.get("BENCH_QUICK", "") not in ("", "0")
#: On loopback, and at a distance, where rates vary less.
TURNS, DISTANT_TURNS = (2, 2) if IS_QUICK else (12, 6)
#: In seconds. The lead-in of a long turn is not counted: Quorate's terms may run ahead of the clock for about 250 locks.
SHORT, LEAD_IN, LONG = (0.03, 0.1, 0.2) if IS_QUICK else (0.1, 1, 2)
SHORT_PER_LONG = 4
NAMES, SEVERAL_NAMES = ("one", "several", "new"), 16
CONFIDENCE = 0.95
RIVALS = Path(__file__).parent / "rivals/target/release/rivals"
#: Of the lock whose process is stopped, and for how long that is.
TTL, PAUSE = 1, 2.5


class Quorate:
    """Quorate."""

    def __init__(self, url):
        self.voters = quorate.Voters(url)

    def acquire(self, name, ttl=10):
        self.lock = self.voters.lock(name, ttl=ttl)
        self.lease = self.lock.__enter__()

    def release(self):
        self.lock.__exit__(None, None, None)

    def async_lock(self, name):
        return self.voters.lock(name, ttl=10)

    async def close(self):
        pass

    def look(self):
        return f"`if lease:` is {str(bool(self.lease)).lower()}"


class RedisPy:
    """redis-py's `Lock`."""

    def __init__(self, url):
        self.client = redis.Redis.from_url(url)
        self.async_client = redis.asyncio.Redis.from_url(url)

    def acquire(self, name, ttl=10):
        self.lock = self.client.lock(name, timeout=ttl)
        assert self.lock.acquire()

    def release(self):
        self.lock.release()

    def async_lock(self, name):
        return self.async_client.lock(name, timeout=10)

    async def close(self):
        await self.async_client.aclose()

    def look(self):
        return f"`owned()` is {str(self.lock.owned()).lower()}, by a request"


class RedlockPy:
    """redlock-py."""

    def __init__(self, url):
        self.manager = redlock.Redlock([url])

    def acquire(self, name, ttl=10):
        self.lock = self.manager.lock(name, ttl * 1000)
        assert self.lock

    def release(self):
        self.manager.unlock(self.lock)

    def look(self):
        return "nothing to ask; `validity` is what it was"


class Pottery:
    """pottery."""

    def __init__(self, url):
        self.masters = {redis.Redis.from_url(url)}

    def acquire(self, name, ttl=10):
        self.lock = pottery.Redlock(key=name, masters=self.masters, auto_release_time=ttl)
        assert self.lock.acquire()

    def release(self):
        self.lock.release()

    def look(self):
        return f"`locked()` is {self.lock.locked()}, by a request"


class ByHand:
    """`SET NX EX` and a Lua script."""

    SCRIPT = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end"

    def __init__(self, url):
        self.client = redis.Redis.from_url(url)

    def acquire(self, name, ttl=10):
        self.name, self.token = name, uuid.uuid4().hex
        while not self.client.set(name, self.token, nx=True, ex=ttl):
            time.sleep(0.1)

    def release(self):
        self.client.eval(self.SCRIPT, 1, self.name, self.token)

    def look(self):
        return "nothing to ask"


KINDS = [Quorate, RedisPy, RedlockPy, Pottery, ByHand]


def row(kind, *cells):
    """Of a table."""
    return "|" + "".join(f" {cell} |" if cell else " |" for cell in (kind.__doc__.rstrip("."), *cells))


def names_of(names):
    """The names that one caller locks, without an end."""
    own = uuid.uuid4().hex[:12]
    numbers = {"one": itertools.repeat(0), "several": itertools.cycle(range(SEVERAL_NAMES)), "new": itertools.count()}
    return (f"{own}-{number}" for number in numbers[names])


class Threads:
    """Callers with a client and names of their own. A single one runs in the main thread."""

    def __init__(self, kind, url, names, count):
        self.callers = [(kind(url), names_of(names)) for _ in range(count)]
        self.pool = ThreadPoolExecutor(count)

    def run(self, locks):
        """Each caller takes so many locks. Returns how long it took to take each, and to release it."""

        def work(caller):
            client, names = caller
            times = []
            for name in itertools.islice(names, locks):
                begun = time.perf_counter()
                client.acquire(name)
                held = time.perf_counter()
                client.release()
                times.append((held - begun, time.perf_counter() - held))
            return times

        each = map if len(self.callers) == 1 else self.pool.map
        return list(itertools.chain.from_iterable(each(work, self.callers)))

    def close(self):
        self.pool.shutdown()


class Tasks:
    """Callers in one asyncio loop, with one client and names of their own."""

    def __init__(self, kind, url, names, count):
        self.client, self.names = kind(url), [names_of(names) for _ in range(count)]
        self.runner = asyncio.Runner(loop_factory=asyncio.new_event_loop)

    def run(self, locks):
        """As `Threads.run`."""
        times = []

        async def work(names):
            for name in itertools.islice(names, locks):
                begun = time.perf_counter()
                async with self.client.async_lock(name):
                    held = time.perf_counter()
                times.append((held - begun, time.perf_counter() - held))

        async def work_all():
            await asyncio.gather(*map(work, self.names))

        self.runner.run(work_all())
        return times

    def close(self):
        self.runner.run(self.client.close())
        self.runner.close()


CALLERS = {"1-thread": (Threads, 1), "8-threads": (Threads, 8), "1-task": (Tasks, 1), "8-tasks": (Tasks, 8)}


def take_turn(callers, locks, seconds=0):
    """Runs so many locks per caller, again and again for `seconds`. Returns the locks per second, and their times."""
    begun = time.perf_counter()
    times = callers.run(locks)
    while time.perf_counter() - begun < seconds:
        times += callers.run(locks)
    return len(times) / (time.perf_counter() - begun), times


def spread(ratios):
    """The median and its interval, by the sign test. Fewer than six ratios do not reach `CONFIDENCE`."""
    ratios, count = sorted(ratios), len(ratios)

    def confidence(outside):
        return 1 - 2 * sum(math.comb(count, below) for below in range(outside + 1)) / 2**count

    outside = 0
    while confidence(outside + 1) >= CONFIDENCE:
        outside += 1
    interval = f"{ratios[outside]:.2f} to {ratios[-1 - outside]:.2f}, {confidence(outside) * 100:.0f} %"
    return f"{statistics.median(ratios):.2f} ({interval})"


def quantiles(times, part):
    """In ms, of taking and of releasing."""
    return ", ".join(f"{sorted(column)[len(times) * part // 100] * 1000:.2f}" for column in zip(*times))


def compare(kinds, url, distance, names, callers, turns):
    """Prints a row for each kind."""
    crowd, count = CALLERS[callers]
    kinds = [kind for kind in kinds if crowd is Threads or hasattr(kind, "async_lock")]
    # Only here can a name get near 1,000 locks a second.
    is_long = names == "one" and count == 1 and distance == 0
    turns = max(turns // SHORT_PER_LONG, 1) if is_long else turns
    rates, times, latest = {kind: [] for kind in kinds}, {kind: [] for kind in kinds}, {}
    with ExitStack() as stack:
        crowds = {kind: stack.enter_context(closing(crowd(kind, url, names, count))) for kind in kinds}
        for kind in kinds:
            # Connections and caches warm up, and each name has its first use.
            crowds[kind].run(SEVERAL_NAMES if names == "several" else 1)
            latest[kind], _ = take_turn(crowds[kind], 1, SHORT / 3)
        for _, kind in itertools.product(range(turns), kinds):
            locks = max(round(latest[kind] * SHORT / count), 1)
            if is_long:
                take_turn(crowds[kind], locks, LEAD_IN)
            elif names == "one":
                # The first lock after the break is not counted.
                crowds[kind].run(1)
            latest[kind], took = take_turn(crowds[kind], locks, LONG if is_long else 0)
            rates[kind].append(latest[kind])
            times[kind] += took
    for kind in kinds:
        is_compared = RedisPy in kinds and kind is not RedisPy
        ratio = spread([ours / theirs for ours, theirs in zip(rates[kind], rates[RedisPy])]) if is_compared else ""
        speed = f"{statistics.median(rates[kind]):.0f}", ratio, quantiles(times[kind], 50), quantiles(times[kind], 99)
        print(row(kind, names, callers.replace("-", " "), turns, *speed), flush=True)


def hold(kind, url):
    """What is stopped: says what it sees first, and how its release ends."""
    lock = kind(url)
    lock.acquire(f"{kind.__name__}-paused", TTL)
    os.kill(os.getpid(), signal.SIGSTOP)
    print(lock.look())
    try:
        lock.release()
        print("nothing")
    except Exception as error:
        print(f"`{type(error).__name__}`")


def measure_pause(kind, url):
    """Stops a process for longer than its ttl."""
    command = [sys.executable, __file__, "hold", kind.__name__, url]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WNOWAIT)
        time.sleep(PAUSE)
        process.send_signal(signal.SIGCONT)
        return process.communicate()[0].splitlines()


@contextmanager
def running(*command, **options):
    """A process that ends with the block."""
    with subprocess.Popen(command, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def start_server(stack, distance):
    """Returns the URL of a server with a round trip of so many ms."""
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = str(free.getsockname()[1])
    folder = stack.enter_context(tempfile.TemporaryDirectory())
    options = ["--port", port, "--bind", "127.0.0.1", "--save", "", "--repl-backlog-ttl", "0", "--dir", folder]
    stack.enter_context(running("redis-server", *options, stdout=subprocess.DEVNULL))
    address = f"127.0.0.1:{port}"
    if distance:
        relay = running(RIVALS, "relay", str(distance), "127.0.0.1:0", address, stdout=subprocess.PIPE, text=True)
        address = stack.enter_context(relay).stdout.readline().strip()
    return f"redis://{address}"


def make_steady(url):
    """A new server grants nothing for a ttl. In a voter's first ten minutes, a lock's poll takes the slow rules."""
    quorate.Voters(url).lock("first").acquire().release()
    redis.Redis.from_url(url).hset("quorate:memory", ":waited", 24 * 3600 * 1000)


def options():
    kinds = [kind.__name__ for kind in KINDS]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--turns", type=int, help=f"default: {TURNS}, and {DISTANT_TURNS} at a distance")
    parser.add_argument("--distances", nargs="+", type=int, default=[0, 2, 30], help="round trips in ms; default: 0 2 30")
    parser.add_argument("--names", nargs="+", choices=NAMES, help="default: all, but no new ones at a distance")
    parser.add_argument("--callers", nargs="+", choices=CALLERS, default=list(CALLERS), help="threads, or asyncio tasks")
    parser.add_argument("--contenders", nargs="+", choices=kinds, help="default: all, but the first two at a distance")
    given = parser.parse_args()
    if (given.turns is not None and given.turns < 1) or min(given.distances) < 0:
        parser.error("--turns must be at least 1, and --distances at least 0")
    return given


def main():
    """Starts a server for each distance and measures everything."""
    given = options()
    chosen = [kind for kind in KINDS if kind.__name__ in (given.contenders or ())]
    print(f"{os.cpu_count()} cores, load average {os.getloadavg()[0]:.1f}")
    with ExitStack() as stack, ThreadPoolExecutor() as threads:
        urls = {distance: start_server(stack, distance) for distance in given.distances}
        time.sleep(0.5)
        list(threads.map(make_steady, urls.values()))
        for distance, url in urls.items():
            kinds, all_names, turns = (KINDS[:2], NAMES[:2], DISTANT_TURNS) if distance else (KINDS, NAMES, TURNS)
            where = f"{distance} ms away" if distance else "on loopback"
            head = "names | callers | turns | locks/s | to redis-py: median (interval) | take, release: p50 ms | p99 ms"
            print(f"\n| {where} | {head} |\n{'|---' * 8}|")
            for names, callers in itertools.product(given.names or all_names, given.callers):
                compare(chosen or kinds, url, distance, names, callers, given.turns or turns)
        if 0 in urls:
            print("\n| | after a pause, first | at the release |\n|---|---|---|")
            print(*threads.map(lambda kind: row(kind, *measure_pause(kind, urls[0])), chosen or KINDS), sep="\n")


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["hold", name, url]:
            hold(next(kind for kind in KINDS if kind.__name__ == name), url)
        case _:
            main()
