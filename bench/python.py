"""Redis locks for Python side by side: on one server, in the same minutes. Prints tables.

usage: make bench-python [SAMPLES=2000]
"""

import os
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import uuid

import pottery
import quorate
import redis
import redlock

SAMPLES = int(os.environ.get("SAMPLES", "2000"))
THREADS = 8
#: All kinds take turns, so that other work on the machine slows each of them.
TURNS = 10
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

    def look(self):
        return f"`if lease:` is {str(bool(self.lease)).lower()}"


class RedisPy:
    """redis-py's `Lock`."""

    def __init__(self, url):
        self.client = redis.Redis.from_url(url)

    def acquire(self, name, ttl=10):
        self.lock = self.client.lock(name, timeout=ttl)
        assert self.lock.acquire()

    def release(self):
        self.lock.release()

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


def quantiles(columns, part):
    """In ms, of each column."""
    return ", ".join(f"{sorted(times)[len(times) * part // 100] * 1000:.2f}" for times in columns)


def name_of(kind, thread, names, turn, number):
    """The name that a thread locks next. `names` is "reused" or "new"."""
    own = f"{kind.__name__}-{thread}"
    return own if names == "reused" else f"{own}-{turn}-{number}"


def measure(kind, url, turn, names):
    """One thread: how long it took to take each lock, and to release it."""
    lock, times = kind(url), []
    for number in range(SAMPLES // TURNS + 50):
        begun = time.perf_counter()
        lock.acquire(name_of(kind, "alone", names, turn, number))
        held = time.perf_counter()
        lock.release()
        times.append((held - begun, time.perf_counter() - held))
    return times[50:]


def measure_threads(kind, url, turn, names):
    """Locks per second of several threads, each with names of its own."""
    each = SAMPLES // TURNS // THREADS

    def work(thread):
        lock = kind(url)
        for number in range(each):
            lock.acquire(name_of(kind, thread, names, turn, number))
            lock.release()

    threads = [threading.Thread(target=work, args=(thread,)) for thread in range(THREADS)]
    begun = time.perf_counter()
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return each * THREADS / (time.perf_counter() - begun)


def compare(url, names):
    """Prints the times and rates of all kinds."""
    print(f"\n| {names} names: take, release | locks | p50 | p99 | by 1 and 8 threads |")
    print("|---|---|---|---|---|")
    times, rates = {kind: [] for kind in KINDS}, {kind: [] for kind in KINDS}
    for turn in range(TURNS):
        for kind in KINDS:
            times[kind] += measure(kind, url, turn, names)
            rates[kind].append(measure_threads(kind, url, turn, names))
    for kind in KINDS:
        columns = list(zip(*times[kind]))
        middle, slow = (quantiles(columns, part) for part in (50, 99))
        by_one, by_threads = len(times[kind]) / sum(map(sum, columns)), statistics.median(rates[kind])
        speed = f"{by_one:.0f}, {by_threads:.0f} locks/s"
        print(row(kind, len(times[kind]), middle, f"{slow} ms", speed))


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
    command = [sys.executable, __file__, kind.__name__, url]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WNOWAIT)
        time.sleep(PAUSE)
        process.send_signal(signal.SIGCONT)
        return process.communicate()[0].splitlines()


def main():
    """Starts a server and measures everything."""
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = str(free.getsockname()[1])
    url = f"redis://127.0.0.1:{port}"
    with tempfile.TemporaryDirectory() as folder:
        options = ["--port", port, "--bind", "127.0.0.1", "--save", "", "--repl-backlog-ttl", "0", "--dir", folder]
        server = subprocess.Popen(["redis-server", *options], stdout=subprocess.DEVNULL)
        try:
            time.sleep(0.5)
            # A new server grants nothing for a ttl.
            quorate.Voters(url).lock("first").acquire().release()
            # The steady state: in a voter's first ten minutes, a lock's poll takes the slow rules.
            redis.Redis.from_url(url).hset("quorate:memory", ":waited", 24 * 3600 * 1000)
            print(f"{SAMPLES} locks each, {os.cpu_count()} cores, load average {os.getloadavg()[0]:.1f}")
            for names in ("reused", "new"):
                compare(url, names)
            print("\n| | after a pause, first | at the release |\n|---|---|---|")
            for kind in KINDS:
                print(row(kind, *measure_pause(kind, url)))
        finally:
            server.kill()
            server.wait()


if __name__ == "__main__":
    if len(sys.argv) == 3:
        hold(next(kind for kind in KINDS if kind.__name__ == sys.argv[1]), sys.argv[2])
    else:
        main()
