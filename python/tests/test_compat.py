"""The documented behaviour of redlock-py, tested against both redlock-py and `quorate.compat`."""

import inspect
import signal
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from types import ModuleType

import pytest
import quorate
import quorate.compat
import redis
import redlock
from conftest import WAIT_TIMEOUT, Program, Servers, connections
from quorate._clients import url_of


@pytest.fixture(params=[redlock, quorate.compat], ids=["redlock-py", "compat"])
def module(request: pytest.FixtureRequest) -> ModuleType:
    """The module that provides `Redlock`."""
    module: ModuleType = request.param
    return module


@pytest.fixture(params=["one_server", "three_servers"])
def servers(request: pytest.FixtureRequest) -> Servers:
    """One server, or three as in redlock-py's README."""
    servers: Servers = request.getfixturevalue(request.param)
    return servers


def test_lock_has_validity_resource_and_key(module: ModuleType, servers: Servers) -> None:
    manager = module.Redlock(connections(servers))
    lock = manager.lock("my_resource_name", 10_000)
    assert 0 < lock.validity <= 10_000 and lock.resource == "my_resource_name" and isinstance(lock.key, bytes)
    manager.unlock(lock)


def test_held_lock_returns_false_until_unlocked(module: ModuleType, servers: Servers) -> None:
    first, second = (module.Redlock(connections(servers), retry_count=2, retry_delay=0.1) for _ in range(2))
    lock = first.lock("taken", 60_000)
    begun = time.monotonic()
    assert second.lock("taken", 60_000) is False
    assert 0.15 < time.monotonic() - begun < 3
    first.unlock(lock)
    again = second.lock("taken", 60_000)
    assert again
    # Unlocking a stale lock has no effect.
    first.unlock(lock)
    assert first.lock("taken", 60_000) is False
    second.unlock(again)


@pytest.mark.parametrize("count", [1, 3])
def test_free_lock_is_granted_after_stall(module: ModuleType, count: int, new_servers: Callable[..., Servers]) -> None:
    servers = new_servers(count)
    majority = servers[count // 2 :]
    settings = [{"host": "127.0.0.1", "port": server.port, "socket_timeout": None} for server in servers]
    manager = module.Redlock(settings, retry_count=1, retry_delay=2)
    for server in majority:
        server.process.send_signal(signal.SIGSTOP)
    with ThreadPoolExecutor() as threads:
        lock = threads.submit(manager.lock, "stalled", 20_000)
        # The stall outlasts the retries.
        time.sleep(4)
        for server in majority:
            server.process.send_signal(signal.SIGCONT)
        assert lock.result()


def test_lock_expires_after_ttl(module: ModuleType, one_server: Servers) -> None:
    manager = module.Redlock(connections(one_server), retry_count=1)
    begun = time.monotonic()
    lock = manager.lock("ends", 4000)
    while not manager.lock("ends", 4000):
        assert time.monotonic() - begun < WAIT_TIMEOUT
    assert time.monotonic() - begun >= lock.validity / 1000


def test_lock_outlives_manager_and_process(
    module: ModuleType, one_server: Servers, run_python: Callable[..., Program]
) -> None:
    assert module.Redlock(connections(one_server)).lock("no object", 60_000)
    assert module.Redlock(connections(one_server), retry_count=1).lock("no object", 60_000) is False
    code = f"import sys, {module.__name__} as m; print(bool(m.Redlock([sys.argv[1]]).lock('no program', 60_000)))"
    assert run_python(code, one_server[0].url).wait_for_exit() == (0, "True\n")
    assert module.Redlock(connections(one_server), retry_count=1).lock("no program", 60_000) is False


def test_manager_is_thread_safe(module: ModuleType, one_server: Servers) -> None:
    manager, other = module.Redlock(connections(one_server)), module.Redlock(connections(one_server), retry_count=1)
    names = [f"thread-{number}" for number in range(60)]
    with ThreadPoolExecutor(12) as threads:
        locks = list(threads.map(lambda name: manager.lock(name, 60_000), names))
        assert all(locks)
        assert not any(threads.map(lambda name: other.lock(name, 60_000), names))
        list(threads.map(manager.unlock, locks))
        assert all(threads.map(lambda name: manager.lock(name, 60_000), names))


def test_non_integer_ttl_is_rejected(module: ModuleType, one_server: Servers) -> None:
    with pytest.raises(ValueError, match="not an integer"):
        module.Redlock(connections(one_server)).lock("ttl", 1000.0)


def test_redlock_py_and_compat_exclude_each_other(one_server: Servers) -> None:
    old, new = (module.Redlock(connections(one_server), retry_count=1) for module in (redlock, quorate.compat))
    resource = "quorate:{moving}:lease"
    lock = new.lock(resource, 60_000)
    assert lock and not old.lock(resource, 60_000)
    new.unlock(lock)
    lock = old.lock(resource, 60_000)
    assert lock and not new.lock(resource, 60_000)
    with pytest.raises(quorate.TakenError, match="an earlier waiter, or by another kind of Redis lock"):
        one_server.voters().lock("moving", wait=0).acquire()
    old.unlock(lock)


@pytest.mark.parametrize(
    ("connection", "url"),
    [
        ({"host": "::1"}, "redis://[::1]:6379/0"),
        ({"username": "a@b", "password": "c:d"}, "redis://a%40b:c%3Ad@localhost:6379/0"),
        ({"password": "a@b", "db": 3, "ssl": True}, "rediss://:a%40b@localhost:6379/3"),
    ],
)
def test_redis_py_arguments_convert_to_url(connection: dict[str, object], url: str) -> None:
    assert url_of(connection) == url
    quorate.compat.Redlock([connection])


def test_voters_are_named_in_address_order() -> None:
    urls = ["redis://:z@redis-a/1?client_name=z@z", "rediss://redis-b", "redis://a:a@redis-c?db=1"]
    assert quorate.compat.Redlock(urls[::-1])._voters._servers == dict(zip("abc", urls))


def test_username_without_password_is_rejected() -> None:
    with pytest.raises(quorate.SettingError, match="username needs a password"):
        quorate.compat.Redlock([{"username": "a"}])


# None of these tests takes a lock, so nothing is connected.
@pytest.mark.parametrize(
    ("connection", "message"),
    [
        ({"url": "redis://redis-a"}, "no argument 'url'"),
        ({"host": "redis-a", "prot": 6380}, "no argument 'prot'"),
        ({"HOST": "redis-a"}, "no argument 'HOST'"),
        ({"host": None}, "host of a server is empty"),
        ({"host": ""}, "host of a server is empty"),
        ({"host": "redis-a", "port": None}, "port of a server is empty"),
        ({"host": "redis-a", "credential_provider": object()}, "has the option credential_provider, but"),
        (("redis-a", 6379), "not tuple"),
        (b"redis://redis-a", "not bytes"),
        (None, "not NoneType"),
    ],
)
def test_invalid_server_settings_are_rejected(connection: object, message: str) -> None:
    with pytest.raises(quorate.SettingError, match=message):
        quorate.compat.Redlock([connection])


def test_connection_pool_argument_selects_server() -> None:
    pool = redis.ConnectionPool(host="redis-a", port=6380, db=2)
    assert url_of({"connection_pool": pool}) == "redis://redis-a:6380/2"


def test_every_argument_of_redis_py_is_known() -> None:
    arguments = dict.fromkeys(inspect.signature(redis.Redis).parameters)
    assert url_of({**arguments, "host": "redis-a", "port": 6380}) == "redis://redis-a:6380/0"


@pytest.mark.parametrize("option", [{"ssl_cert_reqs": None}, {"ssl_check_hostname": False}])
def test_compat_ignores_options_that_disable_tls_verification(option: dict[str, object]) -> None:
    server = {"host": "127.0.0.1", "port": 1, "ssl": True, **option}
    quorate.compat.Redlock([server])
    with pytest.raises(quorate.SettingError, match="always checks"):
        quorate.Voters(server)
