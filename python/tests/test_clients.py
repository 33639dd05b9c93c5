"""`Voters` created from redis-py, valkey-py and Django objects. Each lock is checked on the real server."""

import inspect
import pickle
import ssl
import traceback
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import quorate
import quorate.compat
import redis
import redis.asyncio
import redis.sentinel
import valkey
import valkey.asyncio
from conftest import WAIT_TIMEOUT, Certificate, Server, Servers, eventually, free_port
from django.conf import settings  # type: ignore[import-untyped]
from django.core.cache import cache, caches  # type: ignore[import-untyped]
from django.test import override_settings  # type: ignore[import-untyped]
from django_redis import get_redis_connection  # type: ignore[import-untyped]

#: A password that contains the special characters of URLs.
PASSWORD, ENCODED = "s3cret /?#@:&+%ä", "s3cret%20%2F%3F%23%40%3A%26%2B%25%C3%A4"
LOGIN: dict[str, Any] = {"username": "shop", "password": PASSWORD, "db": 3}
BUILT_IN, DJANGO_REDIS = "django.core.cache.backends.redis.RedisCache", "django_redis.cache.RedisCache"

if not settings.configured:
    settings.configure()


class AuthServer(Server):
    """A server that accepts only the user in `LOGIN`, over TCP, a Unix socket, or TLS with a client certificate."""

    def __init__(self, folder: Path) -> None:
        self.socket, self.tls_port = str(folder / "a socket"), free_port()
        certificate = Certificate(folder)
        self.key, self.certificate = certificate.key, certificate.file
        super().__init__(folder, "--unixsocket", self.socket, *certificate.options(self.tls_port))
        self.address: dict[str, Any] = {"host": "127.0.0.1", "port": self.port}

    def require_login(self) -> None:
        self.client.acl_setuser(
            "shop", True, passwords=[f"+{PASSWORD}"], commands=["+@all"], keys=["*"], channels=["*"]
        )
        self.client.config_set("requirepass", "another")
        self.client.close()
        self.client = redis.Redis(**self.address, **LOGIN)
        quorate.Voters(f"redis://shop:{ENCODED}@127.0.0.1:{self.port}/3").lock("first", ttl=1).acquire().release()
        eventually("it has joined", self.has_joined)
        self.client.hset("quorate:memory", ":waited", 24 * 3600 * 1000)

    def assert_reached_by(self, server: object) -> None:
        voters, name = quorate.Voters(server), uuid.uuid4().hex
        assert repr(voters) == "<Voters a>"
        with pickle.loads(pickle.dumps(voters)).lock(name, wait=WAIT_TIMEOUT):
            assert self.client.exists(f"quorate:{{{name}}}:lease")


@pytest.fixture(scope="module")
def auth_server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[AuthServer]:
    server = AuthServer(tmp_path_factory.mktemp("guarded"))
    try:
        server.require_login()
        yield server
    finally:
        server.stop()


def test_urls_resolve_as_in_redis_py(auth_server: AuthServer) -> None:
    harmless = "socket_timeout=30&decode_responses=True&protocol=3&health_check_interval=30&client_name=shop"
    socket = auth_server.socket.replace(" ", "%20")
    for url in (
        f"{auth_server.url}?db=3&username=shop&password={ENCODED.replace('%20', '+')}&{harmless}",
        f"unix://shop@{socket}?db=3&password={ENCODED}",
        f"unix://shop:{ENCODED}@{socket}?db=3",
    ):
        with redis.Redis.from_url(url) as client:
            assert client.exists("quorate:memory")
        auth_server.assert_reached_by(url)
        auth_server.assert_reached_by(client)
    auth_server.assert_reached_by(f"valkey://shop:{ENCODED}@127.0.0.1:{auth_server.port}/3")


def test_clients_and_pools_work_as_voters(auth_server: AuthServer) -> None:
    library: Any
    for library in (redis, redis.asyncio, valkey, valkey.asyncio):
        auth_server.assert_reached_by(library.Redis(**auth_server.address, **LOGIN, decode_responses=True))
        auth_server.assert_reached_by(library.Redis(unix_socket_path=auth_server.socket, **LOGIN))
        auth_server.assert_reached_by(library.BlockingConnectionPool(**auth_server.address, **LOGIN))
    provider = redis.UsernamePasswordCredentialProvider("shop", PASSWORD)
    auth_server.assert_reached_by(redis.Redis(**auth_server.address, db=3, credential_provider=provider))


def test_client_tls_settings_are_used(auth_server: AuthServer, tmp_path: Path) -> None:
    files = {
        "ssl_ca_certs": auth_server.certificate,
        "ssl_certfile": auth_server.certificate,
        "ssl_keyfile": Path(auth_server.key),
    }
    arguments = {"host": "127.0.0.1", "port": auth_server.tls_port, "ssl": True, **files, **LOGIN}
    library: Any
    for library in (redis, redis.asyncio, valkey, valkey.asyncio):
        auth_server.assert_reached_by(library.Redis(**arguments, ssl_cert_reqs=ssl.CERT_REQUIRED))
    assert quorate.compat.Redlock([arguments]).lock("tls", 60_000)

    both = tmp_path / "both.pem"
    both.write_text(Path(auth_server.certificate).read_text() + Path(auth_server.key).read_text())
    url = f"rediss://shop:{ENCODED}@127.0.0.1:{auth_server.tls_port}/3?ssl_certfile={both}&ssl_cert_reqs=required"
    auth_server.assert_reached_by(f"{url}&ssl_ca_certs={both}")
    quorate.Voters(url, ca_file=both).lock("two sources", wait=WAIT_TIMEOUT).acquire().release()
    with pytest.raises(quorate.SettingError, match="has ssl_ca_certs, and the settings for TLS name another file"):
        quorate.Voters(f"{url}&ssl_ca_certs={both}", ca_file=auth_server.certificate)


def test_redis_py_argument_dict_is_one_voter(one_server: Servers) -> None:
    voters = quorate.Voters({"host": "127.0.0.1", "port": one_server[0].port, "decode_responses": True})
    with voters.lock("by arguments"):
        assert one_server.voters().lock("by arguments").locked()
    assert repr(quorate.Voters({"host": one_server[0].url})) == "<Voters host>"


def test_dict_of_clients_gives_named_voters(three_servers: Servers) -> None:
    voters = quorate.Voters({name: redis.Redis("127.0.0.1", server.port) for name, server in zip("abc", three_servers)})
    with voters.lock("by clients"), pytest.raises(quorate.TakenError):
        three_servers.voters().lock("by clients", wait=0).acquire()


@pytest.mark.parametrize(("backend", "option"), [(BUILT_IN, "password"), (DJANGO_REDIS, "PASSWORD")])
def test_django_cache_resolves_to_primary(auth_server: AuthServer, backend: str, option: str) -> None:
    urls = [
        f"redis://shop@127.0.0.1:{auth_server.port}/3",
        *(f"unix://{auth_server.socket}-{replica}" for replica in "bc"),
    ]
    for location in (urls[0], urls, ",".join(urls)):
        entry = {"BACKEND": backend, "LOCATION": location, "OPTIONS": {option: PASSWORD}}
        with override_settings(CACHES={"default": entry}):
            cache.set("written-by-django", 1)
            assert auth_server.client.delete(cache.make_key("written-by-django"))
            inner = get_redis_connection() if backend == DJANGO_REDIS else cache._cache
            for server in (cache, caches["default"], settings.CACHES["default"], inner):
                auth_server.assert_reached_by(server)


def test_redlock_accepts_single_client(auth_server: AuthServer) -> None:
    assert quorate.compat.Redlock(auth_server.client).lock("no list", 60_000)
    assert auth_server.client.exists("quorate:{no list}:lease")


class Tunnel(redis.Connection):
    """A kind of connection that finds its server by itself."""


def tls_client(**options: Any) -> redis.Redis:
    return redis.Redis("redis-a", password=PASSWORD, ssl=True, **options)


def django_cache(backend: str, location: object, **options: object) -> dict[str, object]:
    return {"BACKEND": backend, "LOCATION": location, "OPTIONS": options}


URL = f"redis://:{ENCODED}@redis-a"


def sentinel_client(**options: Any) -> Any:
    library: Any = redis.sentinel
    return library.Sentinel([("redis-a", 26379)], password=PASSWORD, **options)


def cluster_client(**options: Any) -> object:
    return redis.asyncio.RedisCluster("redis-a", 6379, password=PASSWORD, **options)


# None of these takes a lock, so nothing is connected.
@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: [URL, "redis://redis-b", "redis://redis-c"], "a primary and its replicas.*only the first"),
        (lambda: f"{URL}?client_name=x,redis://redis-b", "a primary and its replicas.*only the first"),
        (lambda: f"{URL}?soket_timeout=5", "unknown option, soket_timeout"),
        (lambda: "redis://redis-a?password=a&s3cret=b", "unknown option, number 2"),
        (lambda: tls_client(ssl_cert_reqs=None), "ssl_cert_reqs, but Quorate always checks"),
        (lambda: tls_client(ssl_cert_reqs=ssl.CERT_NONE), "ssl_cert_reqs, but Quorate always checks"),
        (lambda: tls_client(ssl_check_hostname=False), "ssl_check_hostname, but .* server_name"),
        (lambda: tls_client(ssl_ca_certs="/nowhere/ca.pem"), "has a file in ssl_ca_certs that"),
        (lambda: tls_client(ssl_password=PASSWORD), "ssl_password, but .* decrypt"),
        (lambda: tls_client(ssl_min_version=ssl.TLSVersion.TLSv1_3), "ssl_min_version, but"),
        (lambda: tls_client(redis_connect_func=print), "redis_connect_func, but .* password_file"),
        (lambda: redis.Redis("redis-a", credential_provider=redis.CredentialProvider()), "credential_provider, but"),
        (lambda: redis.Redis("redis-a", password="s3cret\ud800"), "must be UTF-8"),
        (lambda: redis.Redis("redis-a/3"), "names a host with other characters"),
        (lambda: redis.ConnectionPool(connection_class=Tunnel), "Tunnel has no host"),
        (lambda: f"redis+cluster://:{ENCODED}@redis-a,redis+cluster://redis-b", "a URL lists several servers"),
        (sentinel_client, "name one, as in sentinel.master_for"),
        (lambda: sentinel_client(force_master_ip="10.0.0.1").master_for("shop"), "force_master_ip is not supported"),
        (lambda: sentinel_client().master_for("shop", credential_provider=redis.CredentialProvider()), "password_file"),
        (
            lambda: sentinel_client(sentinel_kwargs={"ssl": True, "ssl_ca_certs": "a"}).master_for(
                "shop", ssl=True, ssl_ca_certs="b"
            ),
            "a different ssl_ca_certs for the Sentinels",
        ),
        (
            lambda: sentinel_client(sentinel_kwargs={"ssl": True, "ssl_cert_reqs": None}).master_for("shop"),
            "ssl_cert_reqs",
        ),
        (lambda: cluster_client(address_remap=print), "address_remap is not supported"),
        (lambda: cluster_client(credential_provider=redis.CredentialProvider()), "credential_provider, but"),
        (lambda: valkey.asyncio.ValkeyCluster("redis-a", 6379), "does not keep the nodes.*redis.cluster://"),
        (lambda: django_cache(DJANGO_REDIS, [URL], CLIENT_CLASS="django_redis.client.ShardClient"), "sharded cache"),
        (lambda: django_cache(BUILT_IN, "redis://:s3cret/@redis-a"), "cannot read the LOCATION"),
        (lambda: django_cache("django.core.cache.backends.locmem.LocMemCache", ""), "uses Redis, not LocMemCache"),
        (lambda: django_cache("no.Such", URL), "BACKEND of the cache cannot be imported"),
        (lambda: {"default": {"BACKEND": BUILT_IN, "LOCATION": URL}}, "whole CACHES setting: pass one entry"),
        (lambda: {"a": {URL: 1}}, "redis-py has no argument"),
        (lambda: None, "not NoneType"),
    ],
)
def test_unsupported_settings_are_rejected_without_leaking_password(make: Callable[[], object], message: str) -> None:
    server = make()
    with pytest.raises(quorate.SettingError, match=message) as refused:
        quorate.Voters(server)
    assert "s3cret" not in "".join(traceback.format_exception(refused.type, refused.value, refused.tb))


def test_every_option_of_redis_py_and_valkey_py_is_known() -> None:
    library: Any
    for library in (redis, valkey):
        # These arguments are not URL options: they are Python objects, or already part of the address.
        others = """
            cache cache_allow_list cache_config cache_deny_list client_cache connection_pool driver_info host port
            event_dispatcher maint_notifications_config oss_cluster_maint_notifications_handler unix_socket_path
            metadata_resolver
        """
        for option in inspect.signature(library.Redis).parameters.keys() - others.split():
            quorate.Voters(f"rediss://redis-a?{option}=")
