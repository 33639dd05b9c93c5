"""Makes a voter's URL of what a program has for Redis: a client or a pool of redis-py or valkey-py, a cache of Django.

Only settings are read: nothing is connected, and no client is kept. The options go into the URL, whose parser uses or
refuses them (crates/redis/src/url/query.rs). No message shows a value, because it may be a password.
"""

from __future__ import annotations

import inspect
import os
import re
from collections.abc import Mapping
from enum import Enum
from importlib import import_module
from typing import Any
from urllib.parse import quote

from ._waiting import texts
from .errors import SettingError

#: What a single server is called. The list of names is stored there, and all programs must give the same one.
_ONLY = "a"
#: The arguments of `redis.Redis` from version 2 to 8, except for those that begin with `ssl_`; and `path` of its pools.
_ARGUMENTS = frozenset(
    """
    cache cache_config charset client_name connection_pool credential_provider db decode_responses driver_info encoding
    encoding_errors errors event_dispatcher health_check_interval host legacy_responses lib_name lib_version
    maint_notifications_config max_connections oss_cluster_maint_notifications_handler password path port protocol
    redis_connect_func retry retry_on_error retry_on_timeout single_connection_client socket_connect_timeout
    socket_keepalive socket_keepalive_options socket_read_size socket_timeout ssl unix_socket_path username
    """.split()  # noqa: SIM905
)
#: With those that begin with `ssl_`, the options that decide whom a client trusts and how it logs in.
_LOGINS = ("credential_provider", "redis_connect_func", "valkey_connect_func")
#: Where Django splits a LOCATION.
_NEXT_URL = re.compile(r"[,;]\s*(rediss?|valkeys?|unix)://")
_BY_NAME = 'a dictionary such as {"a": "redis://redis-a:6379", "b": …, "c": …}'
_PRIMARY = "If these are a primary and its replicas, as in Django's LOCATION, give only the first one"
#: Clients that have no one server, by a part of the name of a class: what they are for, and the remedy.
_WITHOUT_SERVER = {
    "Sentinel": ("Sentinel", "give an address that always leads to the primary, such as that of a proxy"),
    "Cluster": ("Redis Cluster", "give the URL of a server that is in no cluster"),
    "ShardClient": ("a sharded cache", "give the URL of one of its servers"),
    "Fake": ("fakeredis", "give the URL of a real server, or use quorate.testing.Voters in tests"),
}


def urls_by_name(servers: object) -> dict[str, str]:
    """Of one server, or of several by name."""
    if isinstance(servers, (list, tuple)) and len(servers) == 1:
        servers = servers[0]
    if isinstance(servers, (list, tuple, set, frozenset)):
        remedy = f'give "redis://localhost:6379", or {_BY_NAME}. {_PRIMARY}'
        raise SettingError(f"the servers must be one, or several by name, not {type(servers).__name__}: {remedy}")
    if not isinstance(servers, Mapping) or _is_one_server(servers):
        return {_ONLY: url_of(servers)}
    if isinstance(default := servers.get("default"), Mapping) and "BACKEND" in default:
        # Else each cache would be a voter, and the servers would store that list.
        raise SettingError('these are all of the CACHES of Django: give one of them, such as CACHES["default"]')
    for name in servers:
        texts(name=name)
    return {name: url_of(server) for name, server in servers.items()}


def _is_one_server(settings: Mapping[Any, object]) -> bool:
    """An entry of `CACHES`, or the arguments of redis-py. A voter may be called "host", but then it has a URL."""
    host = settings.get("host")
    return "BACKEND" in settings or (isinstance(host, str) and "://" not in host)


def url_of(server: object) -> str:
    """Of a URL, a client, a pool, a dictionary of redis-py's arguments, a cache of Django, or an entry of `CACHES`."""
    if isinstance(server, str):
        texts(url=server)
        if _NEXT_URL.search(server):
            raise SettingError(f"a URL lists several servers: give voters as {_BY_NAME}. {_PRIMARY}")
        return server
    if not isinstance(server, Mapping):
        return _url(_settings_of_client(server))
    if "BACKEND" in server:
        return _url(_settings_of_client(_cache(server)))
    unknown = [key for key in server if key not in _ARGUMENTS and not str(key).startswith("ssl_")]
    if unknown:
        names = ", ".join(repr(key) if str(key).isidentifier() else "'…'" for key in unknown)
        remedy = 'correct the dictionary, such as {"host": "redis-a", "port": 6379}, or give a URL in its place'
        raise SettingError(f"redis-py has no argument {names}: {remedy}")
    # As in redis-py: a pool overrides the other arguments, and those for TLS count only with `ssl`.
    if server.get("connection_pool") is not None:
        return _url(_settings_of_client(server["connection_pool"]))
    return _url({key: value for key, value in server.items() if server.get("ssl") or not key.startswith("ssl_")})


def _cache(entry: Mapping[str, Any]) -> object:
    """What Django makes of an entry of `CACHES`. Each backend has rules of its own for `LOCATION` and `OPTIONS`."""
    module, _, name = str(entry["BACKEND"]).rpartition(".")
    try:
        backend = getattr(import_module(module), name)
    except (ImportError, AttributeError, ValueError):
        raise SettingError("the BACKEND of the cache cannot be imported: correct it, or install its package") from None
    return backend(entry.get("LOCATION", ""), {key: entry[key] for key in entry.keys() - {"BACKEND", "LOCATION"}})


def _class_names(*things: object) -> list[str]:
    """Without those for commands: every client has `SentinelCommands` and `ClusterCommands`."""
    kinds = [kind for thing in things for kind in (thing if isinstance(thing, type) else type(thing)).__mro__]
    return [kind.__name__ for kind in kinds if not kind.__name__.endswith("Commands")]


def _refuse_without_server(*things: object) -> None:
    for part, (what, remedy) in _WITHOUT_SERVER.items():
        if any(part in name for name in _class_names(*things)):
            raise SettingError(f"a client of {what} cannot be taken over: {remedy}")


def _pool(server: Any) -> Any:
    """The pool of a client, or the one that a cache writes to, which is that of its primary. Else the object itself."""
    _refuse_without_server(server)
    if hasattr(server, "connection_pool"):
        return server.connection_pool
    try:
        # django-redis has a `client`, Django's own backend a `_cache`.
        for inner in (getattr(server, "client", None), getattr(server, "_cache", None), server):
            if inner is not None and hasattr(inner, "get_client"):
                _refuse_without_server(inner)
                client = inner.get_client(write=True)
                _refuse_without_server(client)
                return getattr(client, "connection_pool", None)
    except SettingError:
        raise
    except ValueError:
        # Its text may have a piece of the password.
        remedy = "write redis://host:port/0, and percent-encode a password"
        raise SettingError(f"redis-py cannot read the LOCATION or the OPTIONS of the cache: {remedy}") from None
    return server


def _settings_of_client(server: object) -> dict[str, Any]:
    """The arguments of redis-py. Refuses all for which its default, localhost:6379, may not be what is meant."""
    pool = _pool(server)
    if not (isinstance(getattr(pool, "connection_kwargs", None), Mapping) and hasattr(pool, "connection_class")):
        kinds = "a URL, a client or a pool of redis-py or valkey-py, or a cache of Django that uses Redis"
        raise SettingError(f"a server must be {kinds}, not {type(server).__name__}")
    _refuse_without_server(pool, pool.connection_class)
    settings, names = dict(pool.connection_kwargs), _class_names(pool.connection_class)
    if names[0] not in ("Connection", "SSLConnection") and not (settings.get("host") or settings.get("path")):
        raise SettingError(f"a client with {names[0]} names no host: give the URL of its server in its place")
    if not _checks_hostname_by_default(pool.connection_class):
        # Then False is not the program's choice. Quorate checks the name, and says so if it is another one.
        settings.pop("ssl_check_hostname", None)
    return {**settings, "ssl": any("SSL" in name for name in names)}


def _checks_hostname_by_default(connection: object) -> bool:
    """valkey-py does not, and neither does redis-py before version 6."""
    for kind in getattr(connection, "__mro__", ()):
        if option := inspect.signature(kind.__init__).parameters.get("ssl_check_hostname"):
            return bool(option.default)
    return True


def _url(settings: dict[str, Any]) -> str:
    user, password = settings.get("username"), settings.get("password")
    provider: Any = settings.get("credential_provider")
    if type(provider).__name__ == "UsernamePasswordCredentialProvider":
        user, password, settings = provider.username, provider.password, {**settings, "credential_provider": None}
    if settings.get("ssl") and not settings.get("ssl_cert_reqs", "required"):
        # Also None turns the check off.
        settings = {**settings, "ssl_cert_reqs": "none"}
    options = [
        f"{quote(name)}={_encoded(value)}"
        for name, value in settings.items()
        if (name.startswith("ssl_") or name in _LOGINS) and (value or (name, value) == ("ssl_check_hostname", False))
    ]
    credentials = f"{_encoded(user or '')}:{_encoded(password or '')}@" if user or password else ""
    database = _encoded(settings.get("db") or 0)
    if path := settings.get("unix_socket_path") or settings.get("path"):
        return f"unix://{credentials}{_encoded(os.path.abspath(path), '/')}?{'&'.join([f'db={database}', *options])}"
    host, port = settings.get("host", "localhost"), settings.get("port", 6379)
    if not (host and port):
        # As from an environment variable that is not set.
        raise SettingError(f"the {'port' if host else 'host'} of a server is empty: give it a value")
    host = _encoded(host, ":")
    # An IPv6 address needs brackets in a URL.
    place = f"[{host}]:{_encoded(port)}" if ":" in host else f"{host}:{_encoded(port)}"
    url = f"redis{'s' if settings.get('ssl') else ''}://{credentials}{place}/{database}"
    return f"{url}?{'&'.join(options)}" if options else url


def _encoded(value: object, safe: str = "") -> str:
    if isinstance(value, Enum):
        value = value.value
    elif isinstance(value, os.PathLike):
        value = os.fspath(value)
    # The parser refuses a lone surrogate without showing it; `encode` would show the whole text.
    return quote(value if isinstance(value, bytes) else str(value).encode(errors="surrogatepass"), safe)
