"""`Voters` created from redis-py, valkey-py and Django objects. Each lock is checked on the real server."""

from __future__ import annotations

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

pytestmark = pytest.mark.usefixtures("event_loop_of_the_thread")

if not settings.configured:
    settings.configure()


class Guarded(Server):
    """A server that accepts only the user in `LOGIN`, over TCP, a Unix socket, or TLS with a client certificate."""

    def __init__(self, folder: Path) -> None:
        self.socket, self.tls_port = str(folder / "a socket"), free_port()
        certificate = Certificate(folder)
        self.key, self.certificate = certificate.key, certificate.file
        super().__init__(folder, "--unixsocket", self.socket, *certificate.options(self.tls_port))
        self.address: dict[str, Any] = {"host": "127.0.0.1", "port": self.port}

    def guard(self) -> None:
        self.client.acl_setuser(
            "shop", True, passwords=[f"+{PASSWORD}"], commands=["+@all"], keys=["*"], channels=["*"]
        )
        self.client.config_set("requirepass", "another")
        self.client.close()
        self.client = redis.Redis(**self.address, **LOGIN)
        quorate.Voters(f"redis://shop:{ENCODED}@127.0.0.1:{self.port}/3").lock("first", ttl=1).acquire().release()
        eventually("it has joined", self.has_joined)
        self.client.hset("quorate:memory", ":waited", 24 * 3600 * 1000)

    def gets_locks_of(self, server: object) -> None:
        voters, name = quorate.Voters(server), uuid.uuid4().hex
        assert repr(voters) == "<Voters a>"
        with pickle.loads(pickle.dumps(voters)).lock(name, wait=WAIT_TIMEOUT):
            assert self.client.exists(f"quorate:{{{name}}}:lease")


@pytest.fixture(scope="module")
def guarded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Guarded]:
    server = Guarded(tmp_path_factory.mktemp("guarded"))
    try:
        server.guard()
        yield server
    finally:
        server.end()


def test_urls_lead_where_they_lead_redis_py(guarded: Guarded) -> None:
    harmless = "socket_timeout=30&decode_responses=True&protocol=3&health_check_interval=30&client_name=shop"
    socket = guarded.socket.replace(" ", "%20")
    for url in (
        f"{guarded.url}?db=3&username=shop&password={ENCODED.replace('%20', '+')}&{harmless}",
        f"unix://shop@{socket}?db=3&password={ENCODED}",
        f"unix://shop:{ENCODED}@{socket}?db=3",
    ):
        with redis.Redis.from_url(url) as client:
            assert client.exists("quorate:memory")
        guarded.gets_locks_of(url)
        guarded.gets_locks_of(client)
    guarded.gets_locks_of(f"valkey://shop:{ENCODED}@127.0.0.1:{guarded.port}/3")


def test_clients_and_pools_lead_to_their_server(guarded: Guarded) -> None:
    library: Any
    for library in (redis, redis.asyncio, valkey, valkey.asyncio):
        guarded.gets_locks_of(library.Redis(**guarded.address, **LOGIN, decode_responses=True))
        guarded.gets_locks_of(library.Redis(unix_socket_path=guarded.socket, **LOGIN))
        guarded.gets_locks_of(library.BlockingConnectionPool(**guarded.address, **LOGIN))
    provider = redis.UsernamePasswordCredentialProvider("shop", PASSWORD)
    guarded.gets_locks_of(redis.Redis(**guarded.address, db=3, credential_provider=provider))


def test_certificates_are_taken_over(guarded: Guarded, tmp_path: Path) -> None:
    files = {"ssl_ca_certs": guarded.certificate, "ssl_certfile": guarded.certificate, "ssl_keyfile": Path(guarded.key)}
    arguments = {"host": "127.0.0.1", "port": guarded.tls_port, "ssl": True, **files, **LOGIN}
    library: Any
    for library in (redis, redis.asyncio, valkey, valkey.asyncio):
        guarded.gets_locks_of(library.Redis(**arguments, ssl_cert_reqs=ssl.CERT_REQUIRED))
    assert quorate.compat.Redlock([arguments]).lock("tls", 60_000)

    both = tmp_path / "both.pem"
    both.write_text(Path(guarded.certificate).read_text() + Path(guarded.key).read_text())
    url = f"rediss://shop:{ENCODED}@127.0.0.1:{guarded.tls_port}/3?ssl_certfile={both}&ssl_cert_reqs=required"
    guarded.gets_locks_of(f"{url}&ssl_ca_certs={both}")
    quorate.Voters(url, ca_file=both).lock("two sources", wait=WAIT_TIMEOUT).acquire().release()
    with pytest.raises(quorate.SettingError, match="has ssl_ca_certs, and the settings for TLS name another file"):
        quorate.Voters(f"{url}&ssl_ca_certs={both}", ca_file=guarded.certificate)


def test_the_arguments_of_redis_py_are_one_server(one: Servers) -> None:
    voters = quorate.Voters({"host": "127.0.0.1", "port": one[0].port, "decode_responses": True})
    with voters.lock("by arguments"):
        assert one.voters().lock("by arguments").locked()
    assert repr(quorate.Voters({"host": one[0].url})) == "<Voters host>"


def test_clients_are_voters_by_name(three: Servers) -> None:
    voters = quorate.Voters({name: redis.Redis("127.0.0.1", server.port) for name, server in zip("abc", three)})
    with voters.lock("by clients"), pytest.raises(quorate.TakenError):
        three.voters().lock("by clients", wait=0).acquire()


@pytest.mark.parametrize(("backend", "option"), [(BUILT_IN, "password"), (DJANGO_REDIS, "PASSWORD")])
def test_a_cache_of_django_leads_to_its_primary(guarded: Guarded, backend: str, option: str) -> None:
    urls = [f"redis://shop@127.0.0.1:{guarded.port}/3", *(f"unix://{guarded.socket}-{replica}" for replica in "bc")]
    for location in (urls[0], urls, ",".join(urls)):
        entry = {"BACKEND": backend, "LOCATION": location, "OPTIONS": {option: PASSWORD}}
        with override_settings(CACHES={"default": entry}):
            cache.set("written-by-django", 1)
            assert guarded.client.delete(cache.make_key("written-by-django"))
            inner = get_redis_connection() if backend == DJANGO_REDIS else cache._cache
            for server in (cache, caches["default"], settings.CACHES["default"], inner):
                guarded.gets_locks_of(server)


def test_redlock_takes_one_client_without_a_list(guarded: Guarded) -> None:
    assert quorate.compat.Redlock(guarded.client).lock("no list", 60_000)
    assert guarded.client.exists("quorate:{no list}:lease")


class Tunnel(redis.Connection):
    """A kind of connection that finds its server by itself."""


def secured(**options: Any) -> redis.Redis:
    return redis.Redis("redis-a", password=PASSWORD, ssl=True, **options)


def of_django(backend: str, location: object, **options: object) -> dict[str, object]:
    return {"BACKEND": backend, "LOCATION": location, "OPTIONS": options}


URL = f"redis://:{ENCODED}@redis-a"


def watched(**options: Any) -> Any:
    library: Any = redis.sentinel
    return library.Sentinel([("redis-a", 26379)], password=PASSWORD, **options)


def of_cluster(**options: Any) -> object:
    return redis.asyncio.RedisCluster("redis-a", 6379, password=PASSWORD, **options)


# None of these takes a lock, so nothing is connected.
@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: [URL, "redis://redis-b", "redis://redis-c"], "a primary and its replicas.*only the first"),
        (lambda: f"{URL}?client_name=x,redis://redis-b", "a primary and its replicas.*only the first"),
        (lambda: f"{URL}?soket_timeout=5", "unknown option, soket_timeout"),
        (lambda: "redis://redis-a?password=a&s3cret=b", "unknown option, number 2"),
        (lambda: secured(ssl_cert_reqs=None), "ssl_cert_reqs, but Quorate always checks"),
        (lambda: secured(ssl_cert_reqs=ssl.CERT_NONE), "ssl_cert_reqs, but Quorate always checks"),
        (lambda: secured(ssl_check_hostname=False), "ssl_check_hostname, but .* server_name"),
        (lambda: secured(ssl_ca_certs="/nowhere/ca.pem"), "has a file in ssl_ca_certs that"),
        (lambda: secured(ssl_password=PASSWORD), "ssl_password, but .* decrypt"),
        (lambda: secured(ssl_min_version=ssl.TLSVersion.TLSv1_3), "ssl_min_version, but"),
        (lambda: secured(redis_connect_func=print), "redis_connect_func, but .* password_file"),
        (lambda: redis.Redis("redis-a", credential_provider=redis.CredentialProvider()), "credential_provider, but"),
        (lambda: redis.Redis("redis-a", password="s3cret\ud800"), "must be UTF-8"),
        (lambda: redis.Redis("redis-a/3"), "names a host with other characters"),
        (lambda: redis.ConnectionPool(connection_class=Tunnel), "Tunnel has no host"),
        (lambda: f"redis+cluster://:{ENCODED}@redis-a,redis+cluster://redis-b", "a URL lists several servers"),
        (watched, "name one, as in sentinel.master_for"),
        (lambda: watched(force_master_ip="10.0.0.1").master_for("shop"), "force_master_ip is not supported"),
        (lambda: watched().master_for("shop", credential_provider=redis.CredentialProvider()), "password_file"),
        (
            lambda: watched(sentinel_kwargs={"ssl": True, "ssl_ca_certs": "a"}).master_for(
                "shop", ssl=True, ssl_ca_certs="b"
            ),
            "a different ssl_ca_certs for the Sentinels",
        ),
        (lambda: watched(sentinel_kwargs={"ssl": True, "ssl_cert_reqs": None}).master_for("shop"), "ssl_cert_reqs"),
        (lambda: of_cluster(address_remap=print), "address_remap is not supported"),
        (lambda: of_cluster(credential_provider=redis.CredentialProvider()), "credential_provider, but"),
        (lambda: valkey.asyncio.ValkeyCluster("redis-a", 6379), "does not keep the nodes.*redis.cluster://"),
        (lambda: of_django(DJANGO_REDIS, [URL], CLIENT_CLASS="django_redis.client.ShardClient"), "sharded cache"),
        (lambda: of_django(BUILT_IN, "redis://:s3cret/@redis-a"), "cannot read the LOCATION"),
        (lambda: of_django("django.core.cache.backends.locmem.LocMemCache", ""), "uses Redis, not LocMemCache"),
        (lambda: of_django("no.Such", URL), "BACKEND of the cache cannot be imported"),
        (lambda: {"default": {"BACKEND": BUILT_IN, "LOCATION": URL}}, "whole CACHES setting: pass one entry"),
        (lambda: {"a": {URL: 1}}, "redis-py has no argument"),
        (lambda: None, "not NoneType"),
    ],
)
def test_what_cannot_be_honoured_is_refused_without_the_password(make: Callable[[], object], message: str) -> None:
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
        """
        for option in inspect.signature(library.Redis).parameters.keys() - others.split():
            quorate.Voters(f"rediss://redis-a?{option}=")
