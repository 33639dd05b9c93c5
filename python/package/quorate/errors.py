"""The exceptions of this package. Each message suggests a remedy."""

import math
from typing import Literal


def _quoted(name: str) -> str:
    """Quote a name. A slot's name contains a no-break space, which plain `repr` would escape."""
    return repr(name.replace("\N{NO-BREAK SPACE}", " "))


class QuorateError(Exception):
    """The base class of this package's exceptions."""


class SettingError(QuorateError, ValueError):
    """An argument is invalid."""


class OtherVotersError(QuorateError):
    """The servers are in use with a different list of voters, or by an incompatible version of Quorate.

    Existing objects work again once the mismatch is fixed.
    """


class StillHeldError(QuorateError, RuntimeError):
    """This thread or task already holds the lease, and would wait for itself.

    Attributes:
        term: The term of the lease that is still held.
    """

    def __init__(self, term: int) -> None:
        super().__init__(f"the lease of term {term} is still held by the caller: release it before acquiring another")
        self.term = term

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.term,)


class NotHeldError(QuorateError, RuntimeError):
    """The caller released or exited a lock that it does not hold, or reused a lease."""

    def __init__(
        self,
        text: str = "this thread or task does not hold the lock: release it where it was acquired, "
        "or call release() of the lease that acquire() or `await lock` has returned",
    ) -> None:
        super().__init__(text)


class ForkedError(QuorateError, RuntimeError):
    """A forked child used a lease, election loop, set or event iterator of its parent process."""

    def __init__(
        self,
        text: str = "this lease, election loop, set or event iterator was created before a fork, and belongs to the "
        "parent process: create a new lock or election in the child, which can use the same Voters",
    ) -> None:
        super().__init__(text)


class LeaseLostError(QuorateError):
    """A lock was lost before its `with` block ended, or before `Lock.release` was called.

    Attributes:
        name: The name of the lock.
        term: The term of the lost lease.
    """

    def __init__(self, name: str, term: int) -> None:
        super().__init__(
            f"the lock {_quoted(name)} (term {term}) was lost before the work had ended: check what the work has "
            "done, because another process may have acquired the lock meanwhile"
        )
        self.name = name
        self.term = term

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.name, self.term)


def _seconds(duration: float) -> str:
    """Format a duration, rounded up to a tenth of a second."""
    return f"{math.ceil(duration * 10) / 10:.1f} s"


class NotAcquiredError(QuorateError, TimeoutError):
    """The lock or leadership was not acquired within `wait`. The subclass gives the cause.

    Attributes:
        name: The name of the lock or the election.
        retry_in: The seconds after which a retry on this host can succeed, unless a holder renews
            or releases its lease first. `None` if the servers do not show it.
    """

    def __init__(self, name: str, text: str, retry_in: float | None = None) -> None:
        super().__init__(text)
        self.name = name
        self.retry_in = retry_in


class TakenError(NotAcquiredError):
    """The lock or leadership has another holder, or its holder crashed and the lease has not expired.

    Once the lease of a crashed holder has expired, the error is an `UndecidedError`.

    `holder`, `term` and `renewed_ago` are `None` while the lock passes to an earlier waiter, or if
    another kind of Redis lock holds the name. If the lock has a `limit`, all slots are held, and
    these attributes describe the first slot.

    Attributes:
        holder: The holder's identity.
        term: The holder's fencing token.
        renewed_ago: The seconds since the holder's last renewal, or `None` if the servers do not
            know.
        limit: The number of slots.
        reserved: True if the name is held on the former server of a voter's address. The holder is
            then unknown.
    """

    def __init__(
        self,
        name: str,
        holder: str | None = None,
        term: int | None = None,
        renewed_ago: float | None = None,
        retry_in: float | None = None,
        limit: int = 1,
        reserved: bool = False,
    ) -> None:
        held = f"{_quoted(name)} is held" if limit == 1 else f"all {limit} slots of {_quoted(name)} are held, the first"
        unseen = "an earlier waiter, or by another kind of Redis lock"
        who = unseen if term is None else f"{holder or 'an unnamed holder'} (term {term})"
        renewed = "" if renewed_ago is None else f", last renewed {_seconds(renewed_ago)} ago"
        retry = "" if retry_in is None else f". Unless it is renewed, a retry can succeed in {_seconds(retry_in)}"
        text = f"{held} by {who}{renewed}: wait longer, or let the holder do the work{retry}"
        if reserved:
            text = f"{held} on the former server of a voter's address; if the move is intended, stop that server"
        super().__init__(name, text, retry_in)
        self.limit = limit
        self.reserved = reserved
        self.holder = holder
        self.term = term
        self.renewed_ago = renewed_ago

    def __reduce__(self) -> tuple[object, ...]:
        arguments = (self.name, self.holder, self.term, self.renewed_ago, self.retry_in, self.limit, self.reserved)
        return type(self), arguments


class DeadlockError(TakenError, StillHeldError):  # type: ignore[misc]  # its term may be None
    """Waiting would deadlock, because the caller blocks the lock's holder.

    This is a subclass of `TakenError`, which the wait would have raised at its timeout.

    Attributes:
        blocks_event_loop: True if the call would block an event loop whose task holds or awaits the
            lock. False if the caller is inside its own `with` block.
    """

    def __init__(self, name: str, holder: str | None, term: int | None, blocks_event_loop: bool = False) -> None:
        if blocks_event_loop:
            text = (
                f"a task of this event loop holds or awaits {_quoted(name)}, and this call would block the loop "
                "for ever: write `await lock`, or `async with lock:`"
            )
        else:
            text = (
                f"{_quoted(name)} is held by {holder} (term {term}), and this thread or task waits for it inside "
                "its own `with` block. Locks are not re-entrant: release it before acquiring it, or reuse the lease"
            )
        OSError.__init__(self, text)
        self.name, self.holder, self.term, self.blocks_event_loop = name, holder, term, blocks_event_loop
        self.renewed_ago = self.retry_in = None
        self.limit = 1
        self.reserved = False

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.name, self.holder, self.term, self.blocks_event_loop)


class VotersMissingError(NotAcquiredError):
    """Fewer than a majority of the voters respond.

    Attributes:
        missing: The cause for each unavailable voter, by voter name.
    """

    def __init__(
        self, name: str, missing: dict[str, str], _outage: Literal["mismatch", "refused"] | None = None
    ) -> None:
        causes = ", ".join(f"{voter} ({cause})" for voter, cause in missing.items())
        remedy = "start them or correct their URLs"
        super().__init__(name, f"cannot acquire {_quoted(name)}, because too few voters respond: {remedy}: {causes}")
        self.missing = missing
        # "mismatch" if a server has the data of other voters, and "refused" if each is down or refuses the login.
        self._outage = _outage

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.name, self.missing, self._outage)


class VotersStartedError(NotAcquiredError):
    """A majority of the voters have just started or lost their data, and cannot grant a lease yet."""

    def __init__(self, name: str, retry_in: float | None = None) -> None:
        wait = "about one TTL (10 s unless given)" if retry_in is None else _seconds(retry_in)
        super().__init__(
            name,
            f"cannot acquire {_quoted(name)} yet, because the Redis servers have just been started or have lost "
            f"their data: try again in {wait}, or wait that long. This also happens once for a TTL that is longer "
            "than any used before",
            retry_in,
        )

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.name, self.retry_in)


class PausedError(NotAcquiredError):
    """The election was paused with `quorate pause`. Locks are never paused.

    Attributes:
        details: A description of the pause.
    """

    def __init__(self, name: str, details: str) -> None:
        super().__init__(name, f"{_quoted(name)} is paused {details}; wait until then, or run `quorate resume`")
        self.details = details

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.name, self.details)


class UndecidedError(NotAcquiredError):
    """No live holder was seen, but `wait` was too short to acquire the lease. Do not skip the work.

    If the last holder has let its lease expire, as after a crash, a host must first watch that lease
    for one TTL. `holder`, `term` and `renewed_ago` then describe that holder. Otherwise they are `None`.

    Attributes:
        waited: How long the call waited, in seconds.
        holder: The last holder's identity.
        term: The last holder's fencing token.
        renewed_ago: The seconds since that holder's last renewal, or `None` if the servers do not
            know.
    """

    def __init__(
        self,
        name: str,
        waited: float,
        retry_in: float | None = None,
        holder: str | None = None,
        term: int | None = None,
        renewed_ago: float | None = None,
    ) -> None:
        if term is None:
            text = f"{_quoted(name)} was not acquired within {waited:g} s, although no holder was seen: wait longer"
            retry = "" if retry_in is None else f". A retry can succeed in {_seconds(retry_in)}"
        else:
            renewed = "" if renewed_ago is None else f", last renewed {_seconds(renewed_ago)} ago"
            text = (
                f"{_quoted(name)} was not acquired, because its last holder {holder or 'without a name'} (term {term}"
                f"{renewed}) has let the lease expire, and may have crashed: wait for longer than the TTL"
            )
            retry = "" if retry_in is None else f", or try again on this host in {_seconds(retry_in)}"
        super().__init__(name, text + retry, retry_in)
        self.waited = waited
        self.holder = holder
        self.term = term
        self.renewed_ago = renewed_ago

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.name, self.waited, self.retry_in, self.holder, self.term, self.renewed_ago)


class OverloadedError(UndecidedError):
    """This process requests more locks than it can handle.

    The error does not mean that the name is held or that the servers have a problem. `waited` is 0
    if the request was rejected immediately, because too many requests were pending.
    """

    def __init__(self, name: str, waited: float, text: str) -> None:
        NotAcquiredError.__init__(self, name, text)
        self.waited = waited
        self.holder = self.term = self.renewed_ago = None

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.name, self.waited, str(self))
