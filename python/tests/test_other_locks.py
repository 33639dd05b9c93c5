"""docs/libraries/migrating.md: its programs, and the rows of its tables, with the packages that it names."""

from __future__ import annotations

import asyncio
import importlib.util
import re
import signal
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from typing import Any

import pottery
import pytest
import quorate
import redis
import redis.asyncio
import redis.lock
from conftest import ROOT, Servers, eventually, rows_shown, shows
from redis.backoff import NoBackoff
from redis.exceptions import LockError, LockNotOwnedError
from redis.retry import Retry

# The last section is about the old programs, and compares no packages.
PAGE = (ROOT / "docs/libraries/migrating.md").read_text().split("\n## Share a lock with Redlock clients\n")[0]


def programs() -> list[str]:
    """Return the page's code blocks. A block with alternative imports of `Redlock` gives one program per import."""
    found = []
    for block in re.findall(r"```python\n(.*?)```", PAGE, re.DOTALL):
        imports = re.findall(r"^from .* import Redlock.*\n", block, re.MULTILINE)
        found += [line + block.replace("".join(imports), "") for line in imports] or [block]
    return found


@pytest.mark.parametrize("program", programs(), ids=lambda program: program.split("(")[0].split("  ")[0])
def test_a_program_charges_under_a_lock_and_releases_it(program: str, one: Servers, three: Servers) -> None:
    urls = {"localhost": one[0].url, **{f"redis-{name}": server.url for name, server in zip("abc", three)}}
    program = re.sub(r"redis://([\w-]+):6379", lambda url: urls[url[1]], program)

    def locked() -> list[Any]:
        return [key for server in (*one, *three) for key in server.client.keys("*invoice-42*")]

    charged = []

    def charge(invoice: int, token: int | None = None) -> None:
        charged.append(len(locked()))

    names = {
        "charge": charge,
        "client": one[0].client,
        "invoice": 42,
        "pottery": pottery,
        "quorate": quorate,
        # The page's `redis.Redis()` would connect to the machine's default server, so substitute the test's server.
        "redis": SimpleNamespace(Redis=lambda: one[0].client),
        "sleep": time.sleep,
        "uuid4": uuid.uuid4,
        "voters": three.voters(),
        **{f"redis_{name}": server.client for name, server in zip("abc", three)},
    }
    exec(program, names)
    assert len(charged) == (1 if "import" in program else 2) and all(charged)
    eventually("every server has released it", lambda: not locked())


def test_each_row_of_the_page_has_a_test() -> None:
    importlib.import_module("test_redlock_py")
    rows = re.findall(r"^\| (.+?) \|.*\n(?!\|---)", PAGE, re.MULTILINE)
    assert sorted(rows) == sorted(rows_shown)


@shows("Quorate", "redis-py's `Lock`", "redlock-py", "pottery", "`SET NX EX` and a Lua script")
def test_after_a_pause_each_lock_says_what_the_page_says(one: Servers) -> None:
    found = importlib.util.spec_from_file_location("bench_python", ROOT / "bench/python.py")
    assert found is not None and found.loader is not None
    bench: Any = importlib.util.module_from_spec(found)
    found.loader.exec_module(bench)

    def row(kind: object) -> str:
        text: str = bench.row(kind, *bench.measure_pause(kind, one[0].url))
        return text

    with ThreadPoolExecutor() as threads:
        rows = list(threads.map(row, bench.KINDS))
    assert "\n".join(rows) in PAGE


@shows("`if lock.acquire():` …, `lock.release()`")
def test_acquire_and_release(one: Servers) -> None:
    theirs, ours = one[0].client.lock("pair"), one.voters().lock("pair")
    if theirs.acquire():
        assert one[0].client.lock("pair").acquire(blocking=False) is False
        theirs.release()
    if ours.acquire():
        with pytest.raises(quorate.TakenError):
            one.voters().lock("pair", wait=0).acquire()
        ours.release()
    lease = ours.acquire()
    assert lease
    with ThreadPoolExecutor() as threads:
        threads.submit(lease.release).result()
    assert not lease


@shows("`if client.lock(name, timeout=30).acquire():` without `release()`")
def test_a_lock_without_a_release_stays_locked(one: Servers) -> None:
    client = one[0].client
    if client.lock("no release", timeout=30).acquire():
        assert 0 < client.pttl("no release") <= 30_000
    if one.voters().lock("no release").acquire():
        with pytest.raises(quorate.TakenError):
            one.voters().lock("no release", wait=1).acquire()


def test_with_asyncio_both_are_an_async_with(one: Servers) -> None:
    async def main() -> None:
        client = redis.asyncio.Redis(port=one[0].port)
        async with client, client.lock("async", timeout=30, blocking_timeout=5) as theirs:
            assert await theirs.owned()
        async with one.voters().lock("async", wait=5) as ours:
            assert ours

    asyncio.run(main())


@shows(
    "`timeout=30`",
    "`lock.extend(…)`, `lock.reacquire()`",
    "`auto_release_time`, `num_extensions`, `extend()`",
)
def test_quorate_extends_a_lock_by_itself(one: Servers) -> None:
    client = one[0].client

    def their_locks(ttl: float) -> tuple[redis.lock.Lock, pottery.Redlock]:
        redlock = pottery.Redlock(key="extended", masters={client}, auto_release_time=ttl, num_extensions=1)
        return client.lock("extended", timeout=ttl), redlock

    lock, redlock = their_locks(0.5)
    assert lock.acquire() and redlock.acquire()
    eventually("both have ended", lambda: not lock.owned() and not redlock.locked())

    lock, redlock = their_locks(60)
    assert lock.acquire() and redlock.acquire()
    lock.extend(600)
    assert client.pttl("extended") > 60_000
    lock.reacquire()
    assert client.pttl("extended") <= 60_000
    redlock.extend()
    with pytest.raises(pottery.TooManyExtensions):
        redlock.extend()

    with one.voters().lock("extended", ttl=4) as lease:
        seen = [lease.remaining()]

        def is_extended() -> bool:
            seen.append(lease.remaining())
            return seen[-1] > seen[-2]

        eventually("it is extended", is_extended)


@shows(
    "`blocking_timeout=5`, `blocking=False`",
    "`LockError` because the time has passed",
    "`acquire(timeout=5)`, `acquire(blocking=False)`",
    "`QuorumNotAchieved`",
)
def test_who_waits_in_vain_is_told(one: Servers) -> None:
    client = one[0].client

    def redlock(**settings: Any) -> pottery.Redlock:
        return pottery.Redlock(key="in vain", masters={client}, **settings)

    with client.lock("in vain"), redlock(auto_release_time=60), one.voters().lock("in vain", identity="first"):
        assert client.lock("in vain", blocking_timeout=0.2).acquire() is False
        assert client.lock("in vain", blocking=False).acquire() is False
        with pytest.raises(LockError, match="within the time"), client.lock("in vain", blocking_timeout=0.2):
            pass
        assert redlock().acquire(timeout=0.2) is False
        assert redlock().acquire(blocking=False) is False
        with pytest.raises(pottery.QuorumNotAchieved), redlock(context_manager_timeout=0.2):
            pass
        for wait in (3, 0):
            with pytest.raises(quorate.TakenError, match="held by first"), one.voters().lock("in vain", wait=wait):
                pass


@shows("`lock.locked()`")
def test_anybody_can_ask_whether_a_name_is_locked(one: Servers) -> None:
    client, voters = one[0].client, one.voters()
    with client.lock("seen"), voters.lock("seen", identity="host-1"):
        assert client.lock("seen").locked() and one.voters().lock("seen").locked()
        assert [holder.identity for holder in one.voters().lock("seen").holders()] == ["host-1"]
    assert not client.lock("seen").locked() and not voters.lock("seen").locked()


@shows("`lock.owned()`", "`locked()`")
def test_a_lease_is_asked_without_a_request(new_servers: Callable[..., Servers]) -> None:
    server = new_servers(1)[0]
    client = redis.Redis(port=server.port, socket_timeout=0.2, retry=Retry(NoBackoff(), 0))
    theirs = client.lock("asked")
    pottery_s = pottery.Redlock(key="asked", masters={client}, raise_on_redis_errors=True, auto_release_time=600)
    with theirs, pottery_s, quorate.Voters(server.url).lock("asked", ttl=600) as lease:
        assert theirs.owned() and pottery_s.locked() and lease
        server.process.send_signal(signal.SIGSTOP)
        with pytest.raises(redis.TimeoutError):
            theirs.owned()
        with pytest.raises(pottery.QuorumIsImpossible):
            pottery_s.locked()
        assert lease and lease.remaining() > 300
        server.process.send_signal(signal.SIGCONT)


@shows("`LockNotOwnedError` at the end", "`ReleaseUnlockedLock` at the end")
def test_quorate_says_before_the_end_that_a_lock_is_lost(new_servers: Callable[..., Servers]) -> None:
    servers = new_servers(1)
    client = servers[0].client
    with pytest.raises(LockNotOwnedError), client.lock("lost"):
        client.flushall()
    with pytest.raises(pottery.ReleaseUnlockedLock), pottery.Redlock(key="lost", masters={client}):
        client.flushall()
    ended = False
    with pytest.raises(quorate.LeaseLostError), servers.voters().lock("lost", ttl=4) as lease:
        # After a flush alone, the holder would recover its lease.
        transaction = client.pipeline()
        transaction.flushall()
        transaction.set("quorate:{lost}:lease", "another client")
        transaction.execute()
        while lease:
            time.sleep(0.01)
        ended = True
    assert ended
