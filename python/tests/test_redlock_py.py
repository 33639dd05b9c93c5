"""The rows of docs/libraries/migrating.md about redlock-py: what `quorate.compat` does differently."""

import signal
import time
from collections.abc import Callable
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
import quorate
import quorate.compat
import redis
import redis.sentinel
import redlock
from conftest import WAIT_TIMEOUT, Program, Server, Servers, connections, covers_rows, eventually


@covers_rows("TTL", "names")
def test_compat_rejects_unsupported_ttls_and_names(one_server: Servers) -> None:
    theirs, ours = redlock.Redlock(connections(one_server)), quorate.compat.Redlock(connections(one_server))
    for ttl in (999, 600_001):
        assert theirs.lock(f"ttl {ttl}", ttl)
        with pytest.raises(quorate.SettingError, match="must be whole milliseconds from 1s to 600s: 10 s is right"):
            ours.lock(f"ttl {ttl}", ttl)
    for name in ("two\nlines", "a" * 201, ""):
        assert theirs.lock(name, 60_000)
        with pytest.raises(quorate.SettingError, match=r"lock = .* must "):
            ours.lock(name, 60_000)
    for name in ("two words", "ä" * 100):
        assert theirs.lock(name, 60_000) and ours.lock(name, 60_000)


@covers_rows("servers")
def test_even_server_count_is_rejected(three_servers: Servers) -> None:
    two = Servers(three_servers[:2])
    theirs = redlock.Redlock(connections(two))
    theirs.unlock(theirs.lock("two servers", 60_000))
    with pytest.raises(quorate.SettingError, match="must be 1, 3, 5, 7 or 9"):
        quorate.compat.Redlock(connections(two))


@covers_rows("a client of Sentinel")
def test_sentinel_client_resolves_to_primary(one_server: Servers, tmp_path: Path) -> None:
    sentinel = Server(tmp_path, sentinel=f"sentinel monitor shop 127.0.0.1 {one_server[0].port} 1\n")
    try:
        library: Any = redis.sentinel
        client = library.Sentinel([("127.0.0.1", sentinel.port)]).master_for("shop")
        assert redlock.Redlock([client]).lock("sentinel", 60_000)
        for number, connection in enumerate((client, {"connection_pool": client.connection_pool})):
            assert quorate.compat.Redlock([connection]).lock(f"sentinel {number}", 60_000)
            assert one_server.voters().lock(f"sentinel {number}").locked()
    finally:
        sentinel.stop()


@covers_rows("a dictionary with a key that redis-py does not know")
def test_misspelt_connection_keys_are_rejected(one_server: Servers) -> None:
    connection = {"hots": "127.0.0.1", "port": one_server[0].port, "pasword": "s3cret"}
    with pytest.raises(Warning, match="hots"):
        redlock.Redlock([connection])
    with pytest.raises(quorate.SettingError, match="redis-py has no argument 'hots', 'pasword'") as refused:
        quorate.compat.Redlock([connection])
    assert "s3cret" not in str(refused.value)


@covers_rows("unlock by another object than the one that locked")
def test_only_acquiring_manager_can_unlock(one_server: Servers) -> None:
    lock = redlock.Redlock(connections(one_server)).lock("other object", 60_000)
    redlock.Redlock(connections(one_server)).unlock(lock)
    assert not one_server[0].client.exists("other object")

    manager = quorate.compat.Redlock(connections(one_server))
    ours = manager.lock("other object", 60_000)
    assert ours
    with pytest.raises(quorate.SettingError, match="unlock it with that one"):
        quorate.compat.Redlock(connections(one_server)).unlock(ours)
    manager.unlock(ours)


@covers_rows("a program ends or crashes with the lock")
@pytest.mark.parametrize("module", [redlock, quorate.compat], ids=["redlock-py", "compat"])
def test_lock_of_crashed_process_expires(
    module: ModuleType, one_server: Servers, run_python: Callable[..., Program]
) -> None:
    code = f"import sys, time, {module.__name__} as m; print(bool(m.Redlock([sys.argv[1]]).lock(sys.argv[2], 2000)))"
    program = run_python(code + "; time.sleep(60)", one_server[0].url, f"crashed {module.__name__}")
    assert program.read_line() == "True"
    program.kill()
    begun = time.monotonic()
    while not module.Redlock(connections(one_server), retry_count=1).lock(f"crashed {module.__name__}", 2000):
        assert time.monotonic() - begun < WAIT_TIMEOUT


@covers_rows("servers that have just been started or have lost their data")
def test_data_loss_does_not_grant_lock_twice(new_servers: Callable[..., Servers]) -> None:
    servers = new_servers(1)
    ours = [quorate.compat.Redlock(connections(servers)) for _ in range(2)]
    first, begun = eventually("it is locked", lambda: ours[0].lock("twice", 4000)), time.monotonic()
    servers[0].client.flushall()
    eventually("it is locked again", lambda: ours[1].lock("twice", 4000))
    assert time.monotonic() - begun > first.validity / 1000, "the first one has ended"

    theirs = [redlock.Redlock(connections(servers)) for _ in range(2)]
    assert theirs[0].lock("twice", 60_000)
    servers[0].client.flushall()
    assert theirs[1].lock("twice", 60_000)


@covers_rows("one of three servers is away")
def test_lock_works_with_two_of_three_servers(new_servers: Callable[..., Servers]) -> None:
    servers = new_servers(3)
    servers[2].stop()
    with pytest.raises(redlock.MultipleRedlockException):
        redlock.Redlock(connections(servers)).lock("two of three", 60_000)
    assert servers[0].client.exists("two of three")
    assert quorate.compat.Redlock(connections(servers)).lock("two of three", 60_000)


@covers_rows("a majority of the servers is down or does not respond")
@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP], ids=["down", "silent"])
@pytest.mark.parametrize("count", [1, 3])
def test_missing_majority_raises(count: int, fault: signal.Signals, new_servers: Callable[..., Servers]) -> None:
    servers = new_servers(count)
    for server in servers[count // 2 :]:
        server.process.send_signal(fault)
    urls = [f"{server.url}?socket_timeout=0.1" for server in servers]
    assert redlock.Redlock(urls, retry_count=1).lock("no majority", 2000) is False
    is_down = fault == signal.SIGKILL
    begun = time.monotonic()
    with pytest.raises(quorate.compat.MultipleRedlockException) as refused:
        quorate.compat.Redlock(connections(servers)).lock("no majority", 60_000 if is_down else 2000)
    assert isinstance(refused.value, quorate.VotersMissingError)
    waited = time.monotonic() - begun
    assert waited < 60 if is_down else waited >= 3


@pytest.mark.parametrize("login", ["", ":wrong@"], ids=["no password", "wrong password"])
def test_refused_login_raises_without_waiting(login: str, new_servers: Callable[..., Servers]) -> None:
    [server] = new_servers(1, is_new=True)
    server.client.config_set("requirepass", "secret")
    begun = time.monotonic()
    with pytest.raises(quorate.VotersMissingError):
        # The retries last long enough for a busy machine to respond.
        quorate.compat.Redlock([server.url.replace("//", f"//{login}")], retry_delay=2).lock("no login", 60_000)
    assert time.monotonic() - begun < 60


@covers_rows("servers that other programs use with `quorate.Voters`")
def test_custom_voter_names_require_voters_object(
    new_servers: Callable[..., Servers],
) -> None:
    servers = new_servers(3, is_new=True)
    voters = quorate.Voters({f"redis-{server.port}": server.url for server in servers})
    voters.lock("first", ttl=4).acquire().release()
    assert redlock.Redlock(connections(servers)).lock("theirs", 60_000)
    with pytest.raises(quorate.OtherVotersError, match="correct the list"):
        quorate.compat.Redlock(connections(servers)).lock("ours", 4000)
    eventually("it is locked", lambda: quorate.compat.Redlock(voters).lock("ours", 4000))


@covers_rows("addresses of three or more servers")
def test_inconsistent_addresses_raise_other_voters_error(three_servers: Servers) -> None:
    urls = [server.url for server in three_servers]
    others = [urls[0].replace("127.0.0.1", "localhost"), *urls[1:]]
    assert redlock.Redlock(urls).lock("addresses", 60_000)
    assert redlock.Redlock(others).lock("addresses of others", 60_000)
    assert quorate.compat.Redlock(urls).lock("addresses", 60_000)
    # Servers are named in the order of their addresses.
    begun = time.monotonic()
    with pytest.raises(quorate.OtherVotersError, match="another configuration"):
        quorate.compat.Redlock(others).lock("addresses of others", 60_000)
    assert time.monotonic() - begun < 60, "it does not wait as for missing servers"


@covers_rows("unlock in a child of a fork")
@pytest.mark.parametrize(
    ("module", "outcome"), [(redlock, "unlocked"), (quorate.compat, "ForkedError")], ids=["redlock-py", "compat"]
)
def test_forked_child_cannot_unlock_compat_lock(
    module: ModuleType, outcome: str, one_server: Servers, run_python: Callable[..., Program]
) -> None:
    code = f"""
import os, sys, {module.__name__} as module
manager = module.Redlock([sys.argv[1]])
lock = manager.lock("unlocked by a child", 60000)
if os.fork() == 0:
    try:
        manager.unlock(lock)
        print("unlocked")
    except Exception as error:
        print(type(error).__name__)
    os._exit(0)
os.wait()
"""
    assert run_python(code, one_server[0].url).read_line() == outcome


@covers_rows("keys")
def test_compat_lock_uses_quorate_lease_key(one_server: Servers) -> None:
    assert redlock.Redlock(connections(one_server)).lock("key of theirs", 60_000)
    assert one_server[0].client.exists("key of theirs")
    assert quorate.compat.Redlock(connections(one_server)).lock("key of ours", 60_000)
    assert one_server[0].client.exists("quorate:{key of ours}:lease") and not one_server[0].client.exists("key of ours")
