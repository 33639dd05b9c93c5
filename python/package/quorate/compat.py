"""`Redlock` with the arguments of redlock-py, over Quorate's locks.

A program changes one line, from `from redlock import Redlock` to `from quorate.compat import Redlock`.
docs/from-other-locks.md lists what differs.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping
from typing import Any, Literal, NamedTuple, Union
from urllib.parse import quote, unquote, urlsplit

from . import _native
from ._voters import Voters
from ._waiting import LOGGER, finish
from .errors import (
    NotAcquiredError,
    OtherVotersError,
    QuorateError,
    SettingError,
    VotersMissingError,
    VotersStartedError,
)

__all__ = ["CannotObtainLock", "Lock", "MultipleRedlockException", "Redlock"]

#: What redlock-py raises, for programs that catch it.
CannotObtainLock = MultipleRedlockException = QuorateError

#: The key of Quorate's lease: a program that names it shares its lock with Quorate already.
_LEASE_KEY = re.compile(r"quorate:\{([^{}]+)\}:lease")
_NAMES = "abcdefghi"
#: Of the cause that a voter is missing: other programs know that server by another name.
_OTHER_VOTERS = "its data belongs to another configuration"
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


class Lock(NamedTuple):
    """What `Redlock.lock` returns."""

    #: For how many milliseconds the lock is held, unless it is unlocked.
    validity: int
    resource: str
    key: bytes


class Redlock:
    """Locks that end after their ttl, or by `unlock`, whatever becomes of this object.

    >>> manager = Redlock([url])
    >>> lock = manager.lock("invoice-42", 1000)       # for 1000 ms; False if somebody else has it
    >>> manager.lock("invoice-42", 1000)
    False
    >>> manager.unlock(lock)
    """

    default_retry_count = 3
    default_retry_delay = 0.2

    def __init__(
        self,
        connection_list: Union[Voters, Iterable[Any]],
        retry_count: int | None = None,
        retry_delay: float | None = None,
    ) -> None:
        """Servers as URLs, as dictionaries of redis-py's arguments, or as clients of redis-py; or `Voters`."""
        self._voters = connection_list if isinstance(connection_list, Voters) else _voters(connection_list)
        self.retry_count = retry_count or self.default_retry_count
        self.retry_delay = retry_delay or self.default_retry_delay
        # By the keys of their locks. No lock of Python's guards it: the child of a fork could find that one locked.
        self._leases: dict[bytes, _native.Lease] = {}
        # In the keys, so that another object's lock can be told from one that has ended.
        self._id = os.urandom(8).hex().encode()

    def lock(self, resource: str | bytes, ttl: int) -> Lock | Literal[False]:
        """Takes the lock for `ttl` milliseconds. False if somebody has it for as long as redlock-py would try."""
        if not isinstance(ttl, int):
            raise ValueError(f"ttl {ttl} is not an integer: give milliseconds")
        text = resource.decode() if isinstance(resource, bytes) else str(resource)
        shared = _LEASE_KEY.fullmatch(text)
        name = unquote(shared.group(1)) if shared else text
        try:
            lease = self._take(name, ttl / 1000)
        except VotersStartedError:
            # False would say that somebody else does the work.
            raise
        except NotAcquiredError as error:
            if isinstance(error, VotersMissingError):
                if any(_OTHER_VOTERS in cause for cause in error.missing.values()):
                    raise OtherVotersError(str(error)) from None
                LOGGER.warning("%s", error)
            return False
        for key, former in list(self._leases.items()):
            if not former.is_kept():
                self._leases.pop(key, None)
        key = self._id + os.urandom(8).hex().encode()
        self._leases[key] = lease
        validity = min(ttl, int(lease.remaining() * 1000))
        # Not earlier, so that it is released after all that was promised.
        lease.release_after(ttl)
        return Lock(validity, text, key)

    def _take(self, name: str, ttl: float) -> _native.Lease:
        def attempt(wait: float, only_if_free: bool) -> _native.Lease:
            return finish(self._voters.lock(name, wait=wait, only_if_free=only_if_free, ttl=ttl)._begin())

        try:
            return attempt(self.retry_count * self.retry_delay, False)
        except VotersMissingError:
            raise
        except NotAcquiredError:
            # If nobody has it, a program has ended with it, or the servers are new. That is over after about one ttl.
            return attempt(1.5 * ttl, True)

    def unlock(self, lock: Lock) -> None:
        """Lets the next one have it. Does nothing if the lock has ended."""
        if not lock.key.startswith(self._id):
            raise SettingError("another Redlock object has taken this lock: unlock it with that one")
        lease = self._leases.pop(lock.key, None)
        if lease is not None:
            finish(lease.release())


def _voters(connections: Iterable[Any]) -> Voters:
    if isinstance(connections, str):
        connections = [connections]
    # By address, because redlock-py does not mind the order, and a server keeps its name for good.
    urls = sorted(map(_url, connections), key=lambda url: urlsplit(url).netloc.rpartition("@")[2] + urlsplit(url).path)
    if len(urls) == 1:
        return Voters(urls[0])
    if len(urls) > len(_NAMES):
        raise SettingError(f"{len(urls)} servers are too many: give 1, 3, 5, 7 or 9")
    return Voters(dict(zip(_NAMES, urls)))


def _settings(connection: Any) -> dict[str, Any]:
    """The arguments of redis-py. Refuses all for which its default, localhost:6379, may not be what is meant."""
    if not isinstance(connection, Mapping):
        pool: Any = getattr(connection, "connection_pool", None)
    else:
        unknown = [key for key in connection if key not in _ARGUMENTS and not str(key).startswith("ssl_")]
        if unknown:
            remedy = 'correct the dictionary, such as {"host": "redis-a", "port": 6379}, or give a URL in its place'
            raise SettingError(f"redis-py has no argument {', '.join(map(repr, unknown))}: {remedy}")
        # With a pool, redis-py ignores the other arguments.
        if (pool := connection.get("connection_pool")) is None:
            return dict(connection)
    if not (hasattr(pool, "connection_kwargs") and hasattr(pool, "connection_class")):
        kinds = "a URL, a dictionary of redis-py's arguments, or a client of redis-py for one server"
        raise SettingError(f"a server must be {kinds}, not {type(connection).__name__}")
    settings = dict(pool.connection_kwargs)
    names = [kind.__name__ for kind in getattr(pool.connection_class, "__mro__", [type(pool.connection_class)])]
    if any("Sentinel" in name for name in names):
        remedy = "give an address that always leads to the primary, such as that of a proxy"
        raise SettingError(f"a client of Sentinel cannot be taken over: {remedy}")
    if names[0] not in ("Connection", "SSLConnection") and not (settings.get("host") or settings.get("path")):
        raise SettingError(f"a client with {names[0]} names no host: give the URL of its server in its place")
    return {**settings, "ssl": any("SSL" in name for name in names)}


def _url(connection: Any) -> str:
    if isinstance(connection, str):
        return connection
    settings = _settings(connection)
    unknown = sorted(name for name, value in settings.items() if name.startswith("ssl_") and value)
    if unknown:
        remedy = "make a quorate.Voters with ca_file and client_certificate, and give it in place of the list"
        raise SettingError(f"{', '.join(unknown)} cannot be taken over: {remedy}")
    if settings.get("credential_provider"):
        remedy = "make a quorate.Voters with password_file, and give it in place of the list"
        raise SettingError(f"credential_provider cannot be taken over: {remedy}")
    path = settings.get("unix_socket_path") or settings.get("path")
    database = settings.get("db") or 0
    user, password = settings.get("username") or "", settings.get("password")
    if path and (user or password):
        remedy = "make a quorate.Voters with them, and give it in place of the list"
        raise SettingError(f"the credentials for a Unix socket cannot be taken over: {remedy}")
    if path:
        return f"unix://{quote(path)}?db={database}"
    credentials = f"{quote(user, safe='')}:{quote(password or '', safe='')}@" if user or password else ""
    host, port = settings.get("host", "localhost"), settings.get("port", 6379)
    if not (host and port):
        # As from an environment variable that is not set.
        raise SettingError(f"the {'port' if host else 'host'} of a server is empty: give it a value")
    # An IPv6 address needs brackets in a URL.
    place = f"[{host}]" if ":" in host else host
    return f"redis{'s' if settings.get('ssl') else ''}://{credentials}{place}:{port}/{database}"
