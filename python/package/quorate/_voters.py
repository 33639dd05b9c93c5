"""`Voters`, the entry point that creates locks and elections."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable
from functools import lru_cache, partial
from os import PathLike
from typing import Any, Literal

from . import _native
from ._clients import former_urls_by_name, urls_by_name
from ._deadlocks import LeaseRequest
from ._decorator import NameFunction
from ._election import Election
from ._elections import Elections
from ._lock import Lock, unique_names
from ._names import Name, normalize_name, normalize_names
from ._observing import Metrics
from ._waiting import Duration, milliseconds, optional_milliseconds, require_optional_strings, require_strings
from .errors import SettingError

Path = str | PathLike[str]


class Voters:
    """The Redis servers that grant locks and leaderships by majority.

    Create one object per process: its locks and elections share one connection to each server.
    Connections are opened on first use. A forked child, or a process that unpickles the object,
    opens its own connections.

    >>> quorate.Voters({"a": "redis://redis-a:6379", "b": "redis://redis-b:6379", "c": "redis://redis-c:6379"})
    <Voters a, b, c>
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
        trust_servers: Literal["none", "data", "all"] = "none",
        former_voters: object = None,
    ) -> None:
        """Configure the voters, without connecting to them.

        Args:
            servers: One server, or a dict of 3, 5, 7 or 9 servers by name. All programs must use
                the same names. A server is a URL, a redis-py or valkey-py client or pool, or a
                Django cache. A URL is `redis://host:port`, `rediss://host:port` or `unix:///path`,
                and may include `user:password@` and redis-py's options.
            username: The Redis user to log in as.
            password: The Redis password. It cannot be combined with `password_file`.
            password_file: A file that contains the password. The file may change at any time.
            previous_password_file: A file with a password to try if the first one is rejected.
            ca_file: For `rediss://`, a PEM file with the only certificate authorities to trust.
            client_certificate: For `rediss://`, the PEM files of the certificate chain and its key.
            server_name: The name in the servers' certificates, if it differs from the URL's host.
            trust_servers: Gives up some safety, and must be the same in all programs that share a
                key prefix. "data" is for services that hide `INFO` from scripts: a lock may have
                two holders after a failover to a lagging replica. "all" never waits for new
                servers, and is for tests and for locks that only avoid duplicate work: a lock may
                have two holders after any data loss.
            former_voters: The previous value of `servers`, during a change of voters. A single
                server has the name "a". A lock needs a majority of each list until all programs
                have both lists and `quorate change-voters` has run.

        Raises:
            SettingError: An argument is invalid.
        """
        self._servers, self._former = urls_by_name(servers), former_urls_by_name(former_voters)
        require_optional_strings(username=username, password=password, server_name=server_name)
        if trust_servers not in ("none", "data", "all"):
            raise SettingError(f'trust_servers = {trust_servers!r} must be "none", "data" or "all"')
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
            "trust_servers": trust_servers,
        }
        former = list(self._former.items())
        self._native = _native.Voters(list(self._servers.items()), former_voters=former, **self._settings)

    def lock(
        self,
        name: Name | Callable[..., Name],
        *,
        wait: Duration | None = None,
        only_if_free: bool = False,
        hold_at_least: Duration = 0,
        hold_in_background: bool = False,
        hold_at_most: Duration | None = None,
        limit: int = 1,
        ttl: Duration = 10,
        identity: str | None = None,
        key_prefix: str = "quorate",
    ) -> Lock:
        """Create a lock on any name, such as an invoice, a tenant or a nightly job.

        This call does not acquire the lock: see `Lock`. A name needs no setup, and a held lock is
        renewed automatically. Durations are seconds or a `timedelta`.

        Args:
            name: A str, int, UUID or bytes. For a decorator, it can also be a template or a
                callable.
            wait: A hard timeout for acquiring the lock, after which a `NotAcquiredError` gives the
                cause. 0 tries once, and `None` waits indefinitely. Servers that were just started
                or flushed grant nothing for about one TTL, so a shorter wait fails on them.
            only_if_free: Raise `TakenError` as soon as a live holder is seen. `wait` then only
                applies to servers that have just started, and to a holder that crashed on another
                host.
            hold_at_least: If a `with` block exits without an error, keep the lock until this long
                after it was acquired. The end of the block waits for that. Use it for a job that
                only one host should run, so that the other hosts find the lock held however short
                the job is. Combine it with `only_if_free`, and catch `TakenError` to skip the job.
            hold_in_background: Wait for `hold_at_least` when the program exits, instead of at the
                end of the block.
            hold_at_most: A limit for work that hangs. The lease becomes false this long after it
                was acquired, and is released about a third of the TTL later.
            limit: The maximum number of concurrent holders, up to 64.
            ttl: How long the name stays locked after a crash, from 1 s to 10 min.
            identity: The holder's name, as other processes see it. Defaults to the hostname.
            key_prefix: The prefix of the keys in Redis.

        >>> with voters.lock("invoice-42", wait=15) as lease:
        ...     charge("invoice 42", token=lease.term)
        charged invoice 42
        """
        names = (lambda *arguments, **named: [name(*arguments, **named)]) if callable(name) else (normalize_name(name),)
        settings = _lock_settings(
            wait, only_if_free, hold_at_least, hold_in_background, hold_at_most, limit, ttl, identity, key_prefix
        )
        return self._lock(names, settings)

    def lock_all(
        self,
        names: Iterable[Name] | Callable[..., Iterable[Name]],
        *,
        wait: Duration | None = None,
        only_if_free: bool = False,
        hold_at_least: Duration = 0,
        hold_in_background: bool = False,
        hold_at_most: Duration | None = None,
        ttl: Duration = 10,
        identity: str | None = None,
        key_prefix: str = "quorate",
    ) -> Lock:
        """Create one lock on up to 1000 names, which acquires either all of them or none.

        The order of the names does not matter, and cannot cause a deadlock. `wait` is the timeout
        for all names together. The lease becomes false as soon as any name is lost. See `lock` for
        the other arguments.

        >>> with voters.lock_all(["account-7", "account-3"], wait=15) as lease:
        ...     charge("account 7", token=lease.terms["account-7"])
        charged account 7
        """
        settings = _lock_settings(
            wait, only_if_free, hold_at_least, hold_in_background, hold_at_most, 1, ttl, identity, key_prefix
        )
        return self._lock(names if callable(names) else unique_names(normalize_names(names)), settings)

    def _lock(self, names: tuple[str, ...] | NameFunction, settings: _native.LockSettings) -> Lock:
        return Lock(self._native, self._scope(settings.key_prefix), names, settings)

    def _scope(self, key_prefix: str) -> Hashable:
        """Identify the namespace of lock names. It uses the URLs, because a program may create `Voters` per lock."""
        return frozenset(self._servers.values()), key_prefix

    def election(
        self,
        name: Name,
        *,
        ttl: Duration = 10,
        stop_grace: Duration | None = None,
        heartbeat_timeout: Duration | None = None,
        identity: str | None = None,
        address: str | None = None,
        key_prefix: str = "quorate",
        priority: int = 0,
        failback_after: Duration | None = None,
        metrics: Metrics | None = None,
    ) -> Election:
        """Create an election of one leader among all processes that use the same name.

        This call does not campaign: see `Election`. Durations are seconds or a `timedelta`.

        Args:
            name: A str, int, UUID or bytes.
            ttl: How long a lease lasts without renewal. If the leader crashes, a standby takes over
                about one TTL later.
            stop_grace: How long the work may take to stop. A leadership becomes false this long
                before it ends. Defaults to 30% of the TTL.
            heartbeat_timeout: A limit for work that hangs, of at least 0.1 s. The work must call its
                leadership's `heartbeat()` within this time of its election and of its last call.
                Otherwise the leadership becomes false, and is released about a third of the TTL
                later, even if the work still runs. The history shows it as "failed". This process
                campaigns again when the work has released that leadership, or, after `start()`,
                when it next reads `leadership`. By default, work that hangs keeps its lease.
            identity: This candidate's name, as other processes see it. Defaults to the hostname.
            address: An address that other processes see while this candidate leads.
            key_prefix: The prefix of the keys in Redis.
            priority: From 0 to 1000. If there is no leader, a candidate with a higher priority is
                elected first.
            failback_after: Take over from a leader with a lower priority, once this candidate has
                been able to lead for this long.
            metrics: The `Metrics` that report this election.
        """
        settings = _settings(
            ttl, stop_grace, heartbeat_timeout, identity, address, key_prefix, priority, failback_after, metrics
        )
        text = normalize_name(name)
        return Election(
            self._native.election(text, settings), LeaseRequest(self._scope(key_prefix), (text,), 1, identity)
        )

    def elections(
        self,
        names: Iterable[Name],
        *,
        weight: int = 1,
        balance: Literal["share", "none"] = "share",
        name: str = "several",
        ttl: Duration = 10,
        stop_grace: Duration | None = None,
        heartbeat_timeout: Duration | None = None,
        identity: str | None = None,
        address: str | None = None,
        key_prefix: str = "quorate",
        priority: int = 0,
        failback_after: Duration | None = None,
        metrics: Metrics | None = None,
    ) -> Elections:
        """Join one election per name, and start campaigning immediately.

        The leaderships are spread over the processes that use the same names and have the highest
        `priority`. See `election` for the arguments that are not listed here.

        Args:
            names: The names of the elections. They are literal: "orders-{0..15}" is not expanded.
            weight: This process's relative share, up to 1000. A process with weight 2 leads twice
                as many elections as one with weight 1.
            balance: "share" hands elections over to even out the shares. "none" does not: first
                come, first served.
            name: The label under which the set appears in metrics.
        """
        require_strings(name=name)
        if balance not in ("share", "none"):
            raise SettingError(f'balance = {balance!r} must be "share" or "none"')
        weight = _int_in_range("weight", weight, _native.WEIGHT)
        settings = _settings(
            ttl, stop_grace, heartbeat_timeout, identity, address, key_prefix, priority, failback_after, metrics
        )
        native = self._native.elections(normalize_names(names), name, weight, balance == "share", settings)
        return Elections(native, LeaseRequest(self._scope(key_prefix), (), 1, identity))

    def __repr__(self) -> str:
        former = f"; formerly {', '.join(self._former)}" if self._former else ""
        return f"<Voters {', '.join(self._servers)}{former}>"

    def __reduce__(self) -> tuple[object, ...]:
        return partial(Voters, self._servers, former_voters=self._former, **self._settings), ()


def _lock_settings(*arguments: Any) -> _native.LockSettings:
    """Cache `_validate_lock_settings`, because a program creates many locks with the same few settings."""
    try:
        return _validate_lock_settings(*arguments)
    except TypeError:
        # An argument cannot be hashed. The validation says which one is wrong.
        return _validate_lock_settings.__wrapped__(*arguments)


# By type, because True and 1.0 equal 1, but are not a valid `limit`.
@lru_cache(maxsize=256, typed=True)
def _validate_lock_settings(
    wait: Duration | None,
    only_if_free: bool,
    hold_at_least: Duration,
    hold_in_background: bool,
    hold_at_most: Duration | None,
    holders: int,
    ttl: Duration,
    identity: str | None,
    key_prefix: str,
) -> _native.LockSettings:
    """Validate the settings of a lock, and convert them for the native module."""
    require_strings(key_prefix=key_prefix)
    require_optional_strings(identity=identity)
    minimum, maximum = milliseconds("hold_at_least", hold_at_least), optional_milliseconds("hold_at_most", hold_at_most)
    if maximum is not None and minimum > maximum:
        raise SettingError(f"hold_at_least = {hold_at_least!r} is above hold_at_most = {hold_at_most!r}: lower it")
    return _native.LockSettings(
        wait=optional_milliseconds("wait", wait),
        only_if_free=bool(only_if_free),
        hold_at_least=minimum,
        hold_in_background=bool(hold_in_background),
        hold_at_most=maximum,
        limit=_int_in_range("limit", holders, _native.LOCK_LIMIT),
        ttl=milliseconds("ttl", ttl),
        identity=identity,
        key_prefix=key_prefix,
    )


def _settings(
    ttl: Duration,
    stop_grace: Duration | None,
    heartbeat_timeout: Duration | None,
    identity: str | None,
    address: str | None,
    key_prefix: str,
    priority: int,
    failback_after: Duration | None,
    metrics: Metrics | None,
) -> _native.Settings:
    """Validate the settings that elections and sets share, and convert them for the native module."""
    require_strings(key_prefix=key_prefix)
    require_optional_strings(identity=identity, address=address)
    if metrics is not None and not isinstance(metrics, Metrics):
        raise SettingError(f"metrics must be a quorate.Metrics, not {type(metrics).__name__}")
    return {
        "ttl": milliseconds("ttl", ttl),
        "stop_grace": None if stop_grace is None else milliseconds("stop_grace", stop_grace),
        "heartbeat_timeout": optional_milliseconds("heartbeat_timeout", heartbeat_timeout),
        "identity": identity,
        "address": address,
        "key_prefix": key_prefix,
        "priority": _int_in_range("priority", priority, _native.PRIORITY),
        "failback_after": optional_milliseconds("failback_after", failback_after),
        "metrics": None if metrics is None else metrics._native,
    }


def _int_in_range(setting: str, number: int, allowed: tuple[int, int]) -> int:
    minimum, maximum = allowed
    if isinstance(number, bool) or not isinstance(number, int) or not minimum <= number <= maximum:
        raise SettingError(f"{setting} = {number!r} must be a whole number from {minimum} to {maximum}")
    return number
