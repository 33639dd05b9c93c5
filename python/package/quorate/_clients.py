"""Converts redis-py and valkey-py clients and pools, and Django caches, to voter URLs.

A Sentinel or Redis Cluster client is one voter. Only settings are read: no connection is opened,
and no client is kept. Options go into the URL, whose parser accepts or rejects them
(crates/library/redis/src/settings/url/query.rs). Error messages never include a value, because it may be a
password.
"""

import inspect
import os
import re
from annotationlib import Format
from collections.abc import Iterable, Mapping
from enum import Enum
from importlib import import_module
from typing import Any
from urllib.parse import quote

from ._waiting import require_strings
from .errors import SettingError

#: The voter name of a single server. The servers store the list of names, so all programs must use the same name.
_SINGLE_VOTER_NAME = "a"
#: The arguments of `redis.Redis` from version 2 to 8, except for those that begin with `ssl_`; and `path` of its pools.
_ARGUMENTS = frozenset(
    """
    cache cache_config charset client_name connection_pool credential_provider db decode_responses driver_info encoding
    encoding_errors errors event_dispatcher health_check_interval host legacy_responses lib_name lib_version
    maint_notifications_config max_connections metadata_resolver oss_cluster_maint_notifications_handler password path
    port protocol redis_connect_func retry retry_on_error retry_on_timeout single_connection_client
    socket_connect_timeout socket_keepalive socket_keepalive_options socket_read_size socket_timeout ssl
    unix_socket_path username
    """.split()  # noqa: SIM905
)
#: The authentication options that are copied to the URL, in addition to the `ssl_` options.
_AUTH_OPTIONS = ("credential_provider", "redis_connect_func", "valkey_connect_func")
#: Matches the separator between two URLs in Django's LOCATION.
_URL_SEPARATOR = re.compile(r"[,;]\s*(rediss?|valkeys?|unix)([+-]\w+)?://")
_DICT_EXAMPLE = 'a dictionary such as {"a": "redis://redis-a:6379", "b": …, "c": …}'
_REPLICA_HINT = "If these are a primary and its replicas, as in Django's LOCATION, give only the first one"
_ANNOUNCE_HINT = "Quorate connects to the addresses that the servers announce, so let them announce reachable ones"
#: Clients without a single real server. Maps part of a class name to a description and a remedy.
_UNSUPPORTED_CLIENTS = {
    "ShardClient": ("a sharded cache", "give the URL of one of its servers"),
    "Fake": ("fakeredis", "give the URL of a real server, or use quorate.testing.Voters in tests"),
}


def urls_by_name(servers: object) -> dict[str, str]:
    """Return each voter's URL by name, given one server or a mapping of names to servers."""
    if isinstance(servers, (list, tuple)) and len(servers) == 1:
        servers = servers[0]
    if isinstance(servers, (list, tuple, set, frozenset)):
        remedy = f'give "redis://localhost:6379", or {_DICT_EXAMPLE}. {_REPLICA_HINT}'
        raise SettingError(
            f"expected one server or a dictionary of named servers, not {type(servers).__name__}: {remedy}"
        )
    if not isinstance(servers, Mapping) or _is_one_server(servers):
        return {_SINGLE_VOTER_NAME: url_of(servers)}
    if isinstance(default := servers.get("default"), Mapping) and "BACKEND" in default:
        # Otherwise each cache would become a voter, and the servers would store that list.
        raise SettingError('got the whole CACHES setting: pass one entry, such as CACHES["default"]')
    for name in servers:
        require_strings(name=name)
    return {name: url_of(server) for name, server in servers.items()}


def former_urls_by_name(servers: object) -> dict[str, str]:
    """Like `urls_by_name`, but accept an empty value, such as that of an unset environment variable."""
    if servers is None or (isinstance(servers, (str, list, tuple, Mapping)) and not servers):
        return {}
    try:
        return urls_by_name(servers)
    except SettingError as error:
        raise SettingError(f"former_voters: {error}") from None


def _is_one_server(settings: Mapping[Any, object]) -> bool:
    """Return whether the mapping is a `CACHES` entry or redis-py arguments. A voter named "host" has a URL."""
    host = settings.get("host")
    return "BACKEND" in settings or (isinstance(host, str) and "://" not in host)


def url_of(server: object) -> str:
    """Return the URL for a URL, client, pool, dict of redis-py arguments, Django cache or `CACHES` entry."""
    if isinstance(server, str):
        require_strings(url=server)
        if _URL_SEPARATOR.search(server):
            raise SettingError(f"a URL lists several servers: give voters as {_DICT_EXAMPLE}. {_REPLICA_HINT}")
        return server
    if not isinstance(server, Mapping):
        return _url_of_client(server)
    if "BACKEND" in server:
        return _url_of_client(_cache(server))
    unknown = [key for key in server if key not in _ARGUMENTS and not str(key).startswith("ssl_")]
    if unknown:
        names = ", ".join(repr(key) if str(key).isidentifier() else "'…'" for key in unknown)
        remedy = 'correct the dictionary, such as {"host": "redis-a", "port": 6379}, or give a URL instead'
        raise SettingError(f"redis-py has no argument {names}: {remedy}")
    # As in redis-py: a pool overrides the other arguments.
    if server.get("connection_pool") is not None:
        return _url_of_client(server["connection_pool"])
    return _url(dict(server))


def _cache(entry: Mapping[str, Any]) -> object:
    """Instantiate the backend of a `CACHES` entry, because each backend parses `LOCATION` and `OPTIONS` differently."""
    module, _, name = str(entry["BACKEND"]).rpartition(".")
    try:
        backend = getattr(import_module(module), name)
    except ImportError, AttributeError, ValueError:
        raise SettingError("the BACKEND of the cache cannot be imported: correct it, or install its package") from None
    return backend(entry.get("LOCATION", ""), {key: entry[key] for key in entry.keys() - {"BACKEND", "LOCATION"}})


def _class_names(*things: object) -> list[str]:
    return [kind.__name__ for thing in things for kind in (thing if isinstance(thing, type) else type(thing)).__mro__]


def _reject_unsupported(*things: object) -> None:
    for part, (what, remedy) in _UNSUPPORTED_CLIENTS.items():
        if any(part in name for name in _class_names(*things)):
            raise SettingError(f"a client of {what} is not supported: {remedy}")


def _pool(server: Any) -> Any:
    """Return the pool of a client or of a cache's primary. Return any other object unchanged."""
    _reject_unsupported(server)
    if hasattr(server, "nodes_manager"):
        return server
    if hasattr(server, "connection_pool"):
        return server.connection_pool
    try:
        # django-redis has a `client`, Django's own backend a `_cache`.
        for inner in (getattr(server, "client", None), getattr(server, "_cache", None), server):
            if inner is not None and hasattr(inner, "get_client"):
                _reject_unsupported(inner)
                return _pool(inner.get_client(write=True))
    except SettingError:
        raise
    except ValueError:
        # The original message may contain part of the password.
        remedy = "write redis://host:port/0, and percent-encode a password"
        raise SettingError(f"redis-py cannot read the LOCATION or the OPTIONS of the cache: {remedy}") from None
    return server


def _url_of_client(server: object) -> str:
    pool = _pool(server)
    if hasattr(pool, "nodes_manager"):
        return _url_of_cluster(pool)
    if hasattr(pool, "sentinel_manager"):
        return _url_of_sentinels(pool)
    if hasattr(pool, "master_for"):
        raise SettingError('a Sentinel may watch several primaries: name one, as in sentinel.master_for("NAME")')
    return _url(_settings_of_server(pool))


def _settings_of_server(pool: Any) -> dict[str, Any]:
    """Return a pool's redis-py arguments. Reject pools for which the default, localhost:6379, may be wrong."""
    if not (isinstance(getattr(pool, "connection_kwargs", None), Mapping) and hasattr(pool, "connection_class")):
        kinds = "a URL, a client or a pool of redis-py or valkey-py, or a cache of Django that uses Redis"
        raise SettingError(f"a server must be {kinds}, not {type(pool).__name__}")
    _reject_unsupported(pool, pool.connection_class)
    settings, name = _settings(pool.connection_kwargs, pool.connection_class), _class_names(pool.connection_class)[0]
    if name not in ("Connection", "SSLConnection") and not (settings.get("host") or settings.get("path")):
        raise SettingError(f"a client with {name} has no host: give the URL of its server instead")
    return settings


def _settings(arguments: Mapping[str, Any], connection: object) -> dict[str, Any]:
    """Return `arguments` with the TLS settings that the connection class implies."""
    settings = {**arguments, "ssl": any("SSL" in name for name in _class_names(connection))}
    if not _checks_hostname_by_default(connection):
        # False is only the client's default here. Quorate verifies the hostname, and reports a mismatch.
        settings.pop("ssl_check_hostname", None)
    return settings


def _url_of_sentinels(pool: Any) -> str:
    """Return the URL for a `master_for` pool. A `slave_for` pool also resolves to the primary."""
    manager, service = pool.sentinel_manager, pool.service_name
    if getattr(manager, "_force_master_ip", None):
        raise SettingError(f"a client with force_master_ip is not supported: {_ANNOUNCE_HINT} (replica-announce-ip)")
    sentinels = [_settings_of_server(_pool(client)) for client in list(manager.sentinels)]
    if not sentinels:
        raise SettingError("the client has no Sentinel addresses: list all Sentinels")
    settings, first = _settings(pool.connection_kwargs, pool.connection_class), sentinels[0]
    if len({(_login(sentinel), sentinel["ssl"], *sorted(_options(sentinel).items())) for sentinel in sentinels}) > 1:
        raise SettingError("the client's Sentinels differ in credentials or TLS settings: use the same for all")
    options = _options(settings)
    for name, value in _options(first).items():
        if options.setdefault(name, value) != value:
            remedy = "use the same value for both. The ssl_ca_certs file may contain several certificate authorities"
            raise SettingError(f"the client has a different {name} for the Sentinels than for the servers: {remedy}")
    options.update((f"sentinel_{name}", text) for name, text in zip(("username", "password"), _login(first)) if text)
    if first["ssl"] != settings["ssl"]:
        options["sentinel_tls"] = "true" if first["ssl"] else "false"
    addresses = _host_ports((sentinel.get("host"), sentinel.get("port")) for sentinel in sentinels)
    return _build_url("+sentinel", settings, f"{addresses}/{_encoded(service)}/{_database(settings)}", options)


def _url_of_cluster(client: Any) -> str:
    """Return the URL for a cluster client. Its startup nodes are the witnesses: discovered nodes vary by process."""
    manager = client.nodes_manager
    if getattr(manager, "address_remap", None):
        raise SettingError(f"a client with address_remap is not supported: {_ANNOUNCE_HINT} (cluster-announce-ip)")
    nodes = getattr(client, "startup_nodes", None)
    if not nodes:
        remedy = 'give them as "redis+cluster://n1:6379,n2:6379,n3:6379", or use redis-py 7 or later'
        raise SettingError(f"this client of Redis Cluster does not keep the nodes that it was given: {remedy}")
    # The client has replaced the program's connect function with its own.
    arguments = {name: value for name, value in manager.connection_kwargs.items() if not name.endswith("_connect_func")}
    arguments["redis_connect_func"] = getattr(client, "user_on_connect_func", None)
    settings = _settings(arguments, arguments["connection_class"]) if "connection_class" in arguments else arguments
    return _build_url("+cluster", settings, _host_ports((node.host, node.port) for node in nodes), _options(settings))


def _checks_hostname_by_default(connection: object) -> bool:
    """Return the default of `ssl_check_hostname`, which is False in valkey-py and before redis-py 6."""
    for kind in getattr(connection, "__mro__", ()):
        signature = inspect.signature(kind.__init__, annotation_format=Format.STRING)
        if option := signature.parameters.get("ssl_check_hostname"):
            return bool(option.default)
    return True


def _url(settings: dict[str, Any]) -> str:
    """Return the URL of a standalone server."""
    options, database = _options(settings), _database(settings)
    if path := settings.get("unix_socket_path") or settings.get("path"):
        query = _query({"db": database, **options})
        return f"unix://{_credentials(settings)}{_encoded(os.path.abspath(path), '/')}{query}"
    address = _host_port(settings.get("host", "localhost"), settings.get("port", 6379))
    return _build_url("", settings, f"{address}/{database}", options)


def _build_url(kind: str, settings: dict[str, Any], address: str, options: dict[str, str]) -> str:
    return f"redis{'s' if settings.get('ssl') else ''}{kind}://{_credentials(settings)}{address}{_query(options)}"


def _query(options: dict[str, str]) -> str:
    return f"?{'&'.join(f'{name}={value}' for name, value in options.items())}" if options else ""


def _database(settings: dict[str, Any]) -> str:
    return _encoded(settings.get("db") or 0)


def _static_provider(settings: dict[str, Any]) -> Any:
    """The `credential_provider`, if it only holds a user and a password."""
    provider = settings.get("credential_provider")
    return provider if type(provider).__name__ == "UsernamePasswordCredentialProvider" else None


def _login(settings: dict[str, Any]) -> tuple[str, str]:
    """Return the percent-encoded username and password."""
    login = vars(provider) if (provider := _static_provider(settings)) else settings
    return _encoded(login.get("username") or ""), _encoded(login.get("password") or "")


def _credentials(settings: dict[str, Any]) -> str:
    user, password = _login(settings)
    return f"{user}:{password}@" if user or password else ""


def _options(settings: dict[str, Any]) -> dict[str, str]:
    """Return the percent-encoded TLS and authentication options. As in redis-py, TLS options need `ssl`."""
    is_tls = settings.get("ssl")
    options = {
        name: value for name, value in settings.items() if name in _AUTH_OPTIONS or (is_tls and name[:4] == "ssl_")
    }
    if _static_provider(settings):
        del options["credential_provider"]
    # None also disables verification. The default has several spellings, which must compare equal.
    cert_reqs = options.pop("ssl_cert_reqs", "required") or "none"
    if _encoded(cert_reqs) not in ("required", "2"):
        options["ssl_cert_reqs"] = cert_reqs
    return {
        quote(name): _encoded(value)
        for name, value in options.items()
        if value or (name, value) == ("ssl_check_hostname", False)
    }


def _host_ports(addresses: Iterable[tuple[object, object]]) -> str:
    """Join the addresses in sorted order, because a client moves the node that responded to the front."""
    return ",".join(sorted({_host_port(host, port) for host, port in addresses}))


def _host_port(host: object, port: object) -> str:
    if not (host and port):
        # The usual cause is an unset environment variable.
        raise SettingError(f"the {'port' if host else 'host'} of a server is empty: give it a value")
    name = _encoded(host, ":")
    # An IPv6 address needs brackets in a URL.
    return f"[{name}]:{_encoded(port)}" if ":" in name else f"{name}:{_encoded(port)}"


def _encoded(value: object, safe: str = "") -> str:
    if isinstance(value, Enum):
        value = value.value
    elif isinstance(value, os.PathLike):
        value = os.fspath(value)
    # The parser refuses a lone surrogate without showing it; `encode` would show the whole text.
    return quote(value if isinstance(value, bytes) else str(value).encode(errors="surrogatepass"), safe)
