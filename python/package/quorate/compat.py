"""A replacement for redlock-py's `Redlock`, built on Quorate's locks.

Change `from redlock import Redlock` to `from quorate.compat import Redlock`.
docs/libraries/migrating.md lists the differences.
"""

import os
import re
from collections.abc import Iterable, Mapping
from typing import Literal, NamedTuple
from urllib.parse import unquote

from . import _native
from ._clients import url_of
from ._voters import Voters
from ._waiting import block_on
from .errors import (
    NotAcquiredError,
    OtherVotersError,
    QuorateError,
    SettingError,
    TakenError,
    UndecidedError,
    VotersMissingError,
)

__all__ = ["CannotObtainLock", "Lock", "MultipleRedlockException", "Redlock"]

#: The names of redlock-py's exceptions, for programs that catch them.
CannotObtainLock = MultipleRedlockException = QuorateError

#: Matches Quorate's lease key. A program that uses it as the resource already shares its lock with Quorate.
_LEASE_KEY = re.compile(r"quorate:\{([^{}]+)\}:lease")
_VOTER_NAMES = "abcdefghi"
#: Matches URL options that would disable certificate verification.
_INSECURE_TLS_OPTIONS = re.compile(r"(?<=[?&])ssl_(cert_reqs=none|check_hostname=false)(&|$)", re.IGNORECASE)
#: Matches everything in a URL except its address and path.
_AROUND_ADDRESS = re.compile(r"^[^/]*//([^/?#]*@)?|[?#].*")


class Lock(NamedTuple):
    """A held lock, as returned by `Redlock.lock`.

    Attributes:
        validity: How many milliseconds the lock stays held, unless it is unlocked.
        resource: The name of the lock.
        key: A random value that identifies this acquisition to `Redlock.unlock`.
    """

    validity: int
    resource: str
    key: bytes


class Redlock:
    """A lock manager with the interface of redlock-py.

    A lock is held until its TTL expires or `unlock` is called, even if this object is dropped.

    >>> manager = Redlock([url])
    >>> lock = manager.lock("invoice-42", 1000)       # for 1000 ms; False if it is already held
    >>> manager.lock("invoice-42", 1000)
    False
    >>> manager.unlock(lock)
    """

    default_retry_count = 3
    default_retry_delay = 0.2

    def __init__(
        self,
        connection_list: object,
        retry_count: int | None = None,
        retry_delay: float | None = None,
    ) -> None:
        """Configure the servers, without connecting to them.

        Args:
            connection_list: A list of servers, one server, or a `Voters`. A server is a URL, a dict
                of redis-py arguments, or a client.
            retry_count: `lock` waits `retry_count * retry_delay` seconds for a held lock. Defaults
                to 3.
            retry_delay: In seconds. Defaults to 0.2.
        """
        self._voters = connection_list if isinstance(connection_list, Voters) else _voters(connection_list)
        self.retry_count = retry_count or self.default_retry_count
        self.retry_delay = retry_delay or self.default_retry_delay
        # Indexed by `Lock.key`. No mutex guards the dict, because a forked child could inherit it locked.
        self._leases: dict[bytes, _native.Lease] = {}
        # The prefix of each key, which distinguishes another manager's lock from an expired lock.
        self._id = os.urandom(8).hex().encode()

    def lock(self, resource: str | bytes, ttl: int) -> Lock | Literal[False]:
        """Acquire the lock on `resource` for `ttl` milliseconds.

        Returns:
            The lock, or False if somebody else holds it for as long as redlock-py would retry.

        Raises:
            NotAcquiredError: No holder was seen, but the servers are down, or have not granted
                the lock within 1.5 times `ttl`. The subclass gives the cause, such as `VotersMissingError`.
        """
        if not isinstance(ttl, int):
            raise ValueError(f"ttl {ttl} is not an integer: give milliseconds")
        text = resource.decode() if isinstance(resource, bytes) else str(resource)
        shared = _LEASE_KEY.fullmatch(text)
        name = unquote(shared.group(1)) if shared else text
        try:
            lease = self._acquire(name, ttl / 1000)
        except TakenError:
            return False
        except UndecidedError as error:
            if error.term is None:
                raise
            return False  # The lease of a crashed holder still blocks the name.
        except VotersMissingError as error:
            if error._outage == "mismatch":
                raise OtherVotersError(str(error)) from None
            raise
        for key, former in list(self._leases.items()):
            if not former.is_unreleased():
                self._leases.pop(key, None)
        key = self._id + os.urandom(8).hex().encode()
        self._leases[key] = lease
        validity = min(ttl, int(lease.remaining() * 1000))
        # Start the timer after computing `validity`, so that the lock is held at least that long.
        lease.release_after(ttl)
        return Lock(validity, text, key)

    def _acquire(self, name: str, ttl: float) -> _native.Lease:
        def attempt(wait: float, only_if_free: bool) -> _native.Lease:
            return block_on(self._voters.lock(name, wait=wait, only_if_free=only_if_free, ttl=ttl)._start_acquire())

        try:
            return attempt(self.retry_count * self.retry_delay, False)
        except VotersMissingError as error:
            # redlock-py does not wait for servers that are down or refuse the login, and a mismatch lasts.
            if error._outage is not None:
                raise
        except NotAcquiredError:
            pass
        # This attempt ends as soon as it sees a live holder. Otherwise it waits for servers that do not respond, for
        # new servers, or for the lease of a holder that exited without unlocking. The last two take about one TTL.
        return attempt(1.5 * ttl, True)

    def unlock(self, lock: Lock) -> None:
        """Release the lock. Do nothing if it has already expired or been released.

        Raises:
            SettingError: Another `Redlock` object acquired the lock.
        """
        if not lock.key.startswith(self._id):
            raise SettingError("another Redlock object has taken this lock: unlock it with that one")
        lease = self._leases.pop(lock.key, None)
        if lease is not None:
            block_on(lease.release())


def _secure_url(connection: object) -> str:
    """Return the server's URL, dropping client arguments that would disable certificate verification."""
    url = url_of(connection)
    return url if isinstance(connection, (str, bytes)) else _INSECURE_TLS_OPTIONS.sub("", url).rstrip("?&")


def _voters(connections: object) -> Voters:
    if isinstance(connections, (str, bytes, Mapping)) or not isinstance(connections, Iterable):
        return Voters(_secure_url(connections))
    # Sort by address: redlock-py ignores the order, but each server must always get the same voter name.
    urls = sorted(map(_secure_url, connections), key=lambda url: _AROUND_ADDRESS.sub("", url))
    if len(urls) == 1:
        return Voters(urls[0])
    if len(urls) > len(_VOTER_NAMES):
        raise SettingError(f"{len(urls)} servers are too many: give 1, 3, 5, 7 or 9")
    return Voters(dict(zip(_VOTER_NAMES, urls)))
