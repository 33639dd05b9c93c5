"""The Redis servers, and what a program does with them."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from os import PathLike
from typing import Any, Literal, Union

from . import _native
from ._clients import urls_by_name
from ._election import Election
from ._elections import Elections, names_of
from ._lock import Lock
from ._observing import Metrics
from ._waiting import Duration, limit, milliseconds, optional_texts, texts
from .errors import SettingError

Path = Union[str, "PathLike[str]"]

#: The largest priority, and the largest weight.
_LARGEST = 1000


class Voters:
    """The Redis servers that grant locks and leaderships: the URL of one, or three, five, seven or nine by name.

    >>> quorate.Voters({"a": "redis://redis-a:6379", "b": "redis://redis-b:6379", "c": "redis://redis-c:6379"})
    <Voters a, b, c>

    URLs are `redis://host:port`, `rediss://host:port` or `unix:///path`, with `user:password@` and the options of
    redis-py where needed. A client or a pool of redis-py or valkey-py, or a cache of Django, can stand for a URL. All
    programs give the same names. Make one object for a process: its locks and elections share one connection to each
    server. Nothing is connected before it is needed. A child of a fork, and a process that gets the object by pickle,
    has connections of its own.
    """

    def __init__(
        self,
        servers: object,
        *,
        username: str | None = None,
        password: str | None = None,
        password_file: Path | None = None,
        previous_password_file: Path | None = None,
        ca_file: Path | None = None,
        client_certificate: tuple[Path, Path] | None = None,
        server_name: str | None = None,
    ) -> None:
        """`password_file` is read at each connection, and `previous_password_file` tried if the first password is
        refused.

        For `rediss://`: `ca_file` has the only authorities to trust, `client_certificate` is the chain and its key, all
        PEM, and `server_name` is the name in the servers' certificates, if it is not that of the URL.
        """
        self._servers = urls_by_name(servers)
        optional_texts(username=username, password=password, server_name=server_name)
        if password is not None and password_file is not None:
            raise SettingError("password and password_file are both given: remove one of them")
        if client_certificate is not None and not (
            isinstance(client_certificate, tuple) and len(client_certificate) == 2
        ):
            raise SettingError("client_certificate must be two paths: the chain and its key")
        files = {"password_file": password_file, "previous_password_file": previous_password_file, "ca_file": ca_file}
        for setting, file in [*files.items(), *(("client_certificate", file) for file in client_certificate or ())]:
            if file is not None and not isinstance(file, (str, PathLike)):
                raise SettingError(f"{setting} must be a path, not {type(file).__name__}")
        self._settings: dict[str, Any] = {
            "username": username,
            "password": password,
            "password_file": password_file,
            "previous_password_file": previous_password_file,
            "ca_file": ca_file,
            "client_certificate": client_certificate,
            "server_name": server_name,
        }
        self._native = _native.Voters(list(self._servers.items()), **self._settings)

    def lock(
        self,
        name: str,
        *,
        wait: Duration | None = None,
        only_if_free: bool = False,
        hold_at_least: Duration = 0,
        ttl: Duration = 10,
        identity: str | None = None,
        key_prefix: str = "quorate",
    ) -> Lock:
        """A lock on any name: an invoice, a tenant, tonight's job. Nothing has to be set up for it.

        `wait` is a hard limit, after which a `NotAcquiredError` says why there is no lock. 0 is one try; without it the
        lock is waited for. While the lock is held it is extended by itself. `ttl`, 1 s to 10 min, is for how long the
        name stays locked after a crash. `identity` is shown to others who want the lock; the host name unless given.

        `only_if_free` gives up as soon as somebody is seen to have the lock. Then `wait` is only for servers that have
        just been started, and for a holder that crashed on another host. If only one host has to do a job, the others
        have to find the lock taken, however short the job is: a `with` block that ends without an error keeps it until
        `hold_at_least` has passed since it was taken.

        >>> with voters.lock("invoice-42", wait=5) as lease:
        ...     charge("invoice 42", token=lease.term)
        charged invoice 42
        """
        texts(name=name, key_prefix=key_prefix)
        optional_texts(identity=identity)
        limit_ms, hold_ms, ttl_ms = (
            limit("wait", wait),
            milliseconds("hold_at_least", hold_at_least),
            milliseconds("ttl", ttl),
        )
        is_one_look = bool(only_if_free)
        return Lock(lambda: self._native.lock(name, limit_ms, is_one_look, hold_ms, ttl_ms, identity, key_prefix))

    def election(
        self,
        name: str,
        *,
        ttl: Duration = 10,
        stop_grace: Duration | None = None,
        identity: str | None = None,
        address: str | None = None,
        key_prefix: str = "quorate",
        priority: int = 0,
        failback_after: Duration | None = None,
        metrics: Metrics | None = None,
    ) -> Election:
        """An election of one leader among all processes that give this name.

        After a crash of the leader the next one takes over about one `ttl` later. `stop_grace` is how long the work may
        take to stop, three tenths of the ttl unless given: so much earlier a leadership becomes false. `identity` and
        `address` are shown to others.

        A candidate with a higher `priority`, 0 to 1000, gets a free election first. With `failback_after` it also takes
        the leadership from a lower priority, once it has been able to lead for so long.
        """
        texts(name=name)
        settings = _settings(ttl, stop_grace, identity, address, key_prefix, priority, failback_after, metrics)
        return Election(_native.Election(self._native, name, settings))

    def elections(
        self,
        names: Iterable[str],
        *,
        weight: int = 1,
        balance: Literal["share", "none"] = "share",
        name: str = "several",
        ttl: Duration = 10,
        stop_grace: Duration | None = None,
        identity: str | None = None,
        address: str | None = None,
        key_prefix: str = "quorate",
        priority: int = 0,
        failback_after: Duration | None = None,
        metrics: Metrics | None = None,
    ) -> Elections:
        """One election for each name, spread over all processes that give the same names. Takes part from now on.

        A process of `weight` 2 leads twice as many as one of weight 1; the largest is 1000. With `balance="none"`
        nothing is handed over: first come, first served. The processes of the highest `priority` share the elections.
        `name` is the label of the metrics that the elections share. The other arguments are those of `election`.
        """
        texts(name=name)
        if balance not in ("share", "none"):
            raise SettingError(f'balance = {balance!r} must be "share" or "none"')
        weight = _number("weight", weight, least=1)
        settings = _settings(ttl, stop_grace, identity, address, key_prefix, priority, failback_after, metrics)
        return Elections(_native.Elections(self._native, names_of(names), name, weight, balance == "share", settings))

    def __repr__(self) -> str:
        return f"<Voters {', '.join(self._servers)}>"

    def __reduce__(self) -> tuple[object, ...]:
        return partial(Voters, self._servers, **self._settings), ()


def _settings(
    ttl: Duration,
    stop_grace: Duration | None,
    identity: str | None,
    address: str | None,
    key_prefix: str,
    priority: int,
    failback_after: Duration | None,
    metrics: Metrics | None,
) -> _native.Settings:
    """What an election and a set have in common, as the native module takes it."""
    texts(key_prefix=key_prefix)
    optional_texts(identity=identity, address=address)
    if metrics is not None and not isinstance(metrics, Metrics):
        raise SettingError(f"metrics must be a quorate.Metrics, not {type(metrics).__name__}")
    return {
        "ttl": milliseconds("ttl", ttl),
        "stop_grace": None if stop_grace is None else milliseconds("stop_grace", stop_grace),
        "identity": identity,
        "address": address,
        "key_prefix": key_prefix,
        "priority": _number("priority", priority, least=0),
        "failback_after": limit("failback_after", failback_after),
        "metrics": None if metrics is None else metrics._native,
    }


def _number(setting: str, number: int, least: int) -> int:
    if isinstance(number, bool) or not isinstance(number, int) or not least <= number <= _LARGEST:
        raise SettingError(f"{setting} = {number!r} must be a whole number from {least} to {_LARGEST}")
    return number
