"""docs/libraries/migrating.md: its programs, and the rows of its tables, with the packages that it names."""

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
from conftest import ROOT, Servers, covered_rows, covers_rows, eventually
from redis.backoff import NoBackoff
from redis.exceptions import LockError, LockNotOwnedError
from redis.retry import Retry

PAGE = (ROOT / "docs/libraries/migrating.md").read_text()


def programs() -> list[str]:
    """Return the page's code blocks. A block with alternative imports of `Redlock` gives one program per import."""
    found = []
    for block in re.findall(r"```python\n(.*?)```", PAGE, re.DOTALL):
        imports = re.findall(r"^from .* import Redlock.*\n", block, re.MULTILINE)
        found += [line + block.replace("".join(imports), "") for line in imports] or [block]
    return found


@pytest.mark.parametrize("program", programs(), ids=lambda program: program.split("(")[0].split("  ")[0])
def test_migration_examples_acquire_and_release_lock(program: str, one_server: Servers, three_servers: Servers) -> None:
    urls = {
        "localhost": one_server[0].url,
        **{f"redis-{name}": server.url for name, server in zip("abc", three_servers)},
    }
    program = re.sub(r"redis://([\w-]+):6379", lambda url: urls[url[1]], program)

    def locked() -> list[Any]:
        return [key for server in (*one_server, *three_servers) for key in server.client.keys("*invoice-42*")]

    charged = []

    def charge(invoice: int, token: int | None = None) -> None:
        charged.append(len(locked()))

    names = {
        "charge": charge,
        "client": one_server[0].client,
        "invoice": 42,
        "pottery": pottery,
        "quorate": quorate,
        # The page's `redis.Redis()` would connect to the machine's default server, so substitute the test's server.
        "redis": SimpleNamespace(Redis=lambda: one_server[0].client),
        "sleep": time.sleep,
        "uuid4": uuid.uuid4,
        "voters": three_servers.voters(),
        **{f"redis_{name}": server.client for name, server in zip("abc", three_servers)},
    }
    exec(program, names)
    assert len(charged) == (1 if "import" in program else 2) and all(charged)
    eventually("every server has released it", lambda: not locked())


def test_every_migration_table_row_has_test() -> None:
    importlib.import_module("test_redlock_py")
    rows = re.findall(r"^\| (.+?) \|.*\n(?!\|---)", PAGE, re.MULTILINE)
    assert sorted(rows) == sorted(covered_rows)


@covers_rows("Quorate", "redis-py's `Lock`", "redlock-py", "pottery", "`SET NX EX` and a Lua script")
def test_lock_behaviour_after_process_pause_matches_manual(one_server: Servers) -> None:
    found = importlib.util.spec_from_file_location("bench_python", ROOT / "bench/python.py")
    assert found is not None and found.loader is not None
    bench: Any = importlib.util.module_from_spec(found)
    found.loader.exec_module(bench)

    def row(kind: object) -> str:
        text: str = bench.row(kind, *bench.measure_pause(kind, one_server[0].url))
        return text

    with ThreadPoolExecutor() as threads:
        rows = list(threads.map(row, bench.KINDS))
    assert "\n".join(rows) in PAGE


@covers_rows("`if lock.acquire():` …, `lock.release()`")
def test_acquire_and_release_match_redis_py(one_server: Servers) -> None:
    theirs, ours = one_server[0].client.lock("pair"), one_server.voters().lock("pair")
    if theirs.acquire():
        assert one_server[0].client.lock("pair").acquire(blocking=False) is False
        theirs.release()
    if ours.acquire():
        with pytest.raises(quorate.TakenError):
            one_server.voters().lock("pair", wait=0).acquire()
        ours.release()
    lease = ours.acquire()
    assert lease
    with ThreadPoolExecutor() as threads:
        threads.submit(lease.release).result()
    assert not lease


@covers_rows("`if client.lock(name, timeout=30).acquire():` without `release()`")
def test_unreleased_lock_stays_held(one_server: Servers) -> None:
    client = one_server[0].client
    if client.lock("no release", timeout=30).acquire():
        assert 0 < client.pttl("no release") <= 30_000
    if one_server.voters().lock("no release").acquire():
        with pytest.raises(quorate.TakenError):
            one_server.voters().lock("no release", wait=1).acquire()


def test_async_with_matches_redis_py(one_server: Servers) -> None:
    async def main() -> None:
        client = redis.asyncio.Redis(port=one_server[0].port)
        async with client, client.lock("async", timeout=30, blocking_timeout=5) as theirs:
            assert await theirs.owned()
        async with one_server.voters().lock("async", wait=5) as ours:
            assert ours

    asyncio.run(main())


@covers_rows(
    "`timeout=30`",
    "`lock.extend(…)`, `lock.reacquire()`",
    "`auto_release_time`, `num_extensions`, `extend()`",
)
def test_only_quorate_renews_automatically(one_server: Servers) -> None:
    client = one_server[0].client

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

    with one_server.voters().lock("extended", ttl=4) as lease:
        seen = [lease.remaining()]

        def is_extended() -> bool:
            seen.append(lease.remaining())
            return seen[-1] > seen[-2]

        eventually("it is extended", is_extended)


@covers_rows(
    "`blocking_timeout=5`, `blocking=False`",
    "`LockError` because the time has passed",
    "`acquire(timeout=5)`, `acquire(blocking=False)`",
    "`QuorumNotAchieved`",
)
def test_each_library_reports_acquire_timeout(one_server: Servers) -> None:
    client = one_server[0].client

    def redlock(**settings: Any) -> pottery.Redlock:
        return pottery.Redlock(key="in vain", masters={client}, **settings)

    with client.lock("in vain"), redlock(auto_release_time=60), one_server.voters().lock("in vain", identity="first"):
        assert client.lock("in vain", blocking_timeout=0.2).acquire() is False
        assert client.lock("in vain", blocking=False).acquire() is False
        with pytest.raises(LockError, match="within the time"), client.lock("in vain", blocking_timeout=0.2):
            pass
        assert redlock().acquire(timeout=0.2) is False
        assert redlock().acquire(blocking=False) is False
        with pytest.raises(pottery.QuorumNotAchieved), redlock(context_manager_timeout=0.2):
            pass
        for wait in (3, 0):
            with (
                pytest.raises(quorate.TakenError, match="held by first"),
                one_server.voters().lock("in vain", wait=wait),
            ):
                pass


@covers_rows("`lock.locked()`")
def test_locked_works_for_non_holders(one_server: Servers) -> None:
    client, voters = one_server[0].client, one_server.voters()
    with client.lock("seen"), voters.lock("seen", identity="host-1"):
        assert client.lock("seen").locked() and one_server.voters().lock("seen").locked()
        assert [holder.identity for holder in one_server.voters().lock("seen").holders()] == ["host-1"]
    assert not client.lock("seen").locked() and not voters.lock("seen").locked()


@covers_rows("`lock.owned()`", "`locked()`")
def test_lease_check_needs_no_request(new_servers: Callable[..., Servers]) -> None:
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


@covers_rows("`LockNotOwnedError` at the end", "`ReleaseUnlockedLock` at the end")
def test_only_quorate_reports_loss_before_block_exits(new_servers: Callable[..., Servers]) -> None:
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
