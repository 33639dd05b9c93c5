"""Metrics and events of elections."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from typing import TYPE_CHECKING, NamedTuple

from . import _native
from ._waiting import Duration, await_result, block_on, optional_milliseconds

if TYPE_CHECKING:
    from ._voters import Voters


class Leader(NamedTuple):
    """The leader of an election, as last seen by a candidate.

    Attributes:
        identity: The leader's `identity`, if known.
        address: The `address` that the leader advertises, if any.
        term: The leader's fencing token.
    """

    identity: str | None
    address: str | None
    term: int


class Event(NamedTuple):
    """A change in an election, or its current state.

    An event is not permission to work: check the lease for that.

    Attributes:
        election: The name of the election.
        kind: "elected", "jeopardy", "safe", "lost", "released" or "leader-changed", as on `/watch`
            (docs/reference/http-api.md).
        term: The term that the event is about, if any.
        reason: The cause of the change, if any.
        leader: The leader, if one is known.
        missed: How many events of this election the reader missed before this one.
    """

    election: str
    kind: str
    term: int | None
    reason: str | None
    leader: Leader | None
    missed: int


class Events(Iterator[Event], AsyncIterator[Event]):
    """A sync and async iterator of events, from `Election.events` or `Elections.events`.

    The first event of each election is its current state. An election buffers 16 events per reader,
    and never waits for a reader. A reader that falls further behind gets the current state instead,
    and `Event.missed` counts the skipped events.

    >>> election = voters.election("observed", identity="host-1")
    >>> events = election.events()
    >>> with election.campaign():
    ...     next(event for event in events if event.kind == "elected").leader.identity
    'host-1'
    """

    def __init__(self, native: _native.Events | None, owner: object) -> None:
        self._native = native
        # Keeps the election alive while its events are being read.
        self._owner = owner

    def next(self, wait: Duration | None = None) -> Event | None:
        """Block until the next event, and return it.

        Args:
            wait: The timeout, in seconds or as a `timedelta`. `None` waits indefinitely.

        Returns:
            The event, or `None` if the timeout expired or the stream has ended.
        """
        return (
            None if self._native is None else _event(block_on(self._native.next(optional_milliseconds("wait", wait))))
        )

    def __next__(self) -> Event:
        """Block until the next event, and return it."""
        if (event := self.next()) is None:
            raise StopIteration
        return event

    async def __anext__(self) -> Event:
        """Wait for the next event, and return it."""
        if self._native is None or (event := _event(await await_result(self._native.next(None)))) is None:
            raise StopAsyncIteration
        return event


def _event(fields: _native.EventFields | None) -> Event | None:
    if fields is None:
        return None
    election, kind, term, reason, leader, missed = fields
    return Event(election, kind, term, reason, leader and Leader(*leader), missed)


class Metrics:
    """Prometheus metrics for any number of elections and sets.

    The series are the same as on the `/metrics` endpoint of the `quorate` program. The label
    `election` is the name of the election or set, and candidates with the same name are counted
    together. An election has series from its first use until it is garbage collected. Each process
    reports only its own series.

    >>> metrics = quorate.Metrics()
    >>> with voters.election("counted", metrics=metrics).campaign():
    ...     'quorate_is_leader{election="counted"} 1' in metrics.render()
    True
    """

    #: The Content-Type header to send with the result of `render`.
    CONTENT_TYPE: str = _native.Metrics.CONTENT_TYPE

    def __init__(self) -> None:
        self._native = _native.Metrics()
        self._watched: list[_native.Voters] = []

    def watch(self, voters: Voters) -> None:
        """Add series that count this process's queued and rejected requests to `voters`.

        The voters of an election that uses these metrics are watched automatically.

        >>> metrics = quorate.Metrics()
        >>> metrics.watch(voters)
        >>> "quorate_admission_refusals_total 0" in metrics.render()
        True
        """
        if isinstance(voters._native, _native.Voters) and voters._native not in self._watched:
            self._watched.append(voters._native)

    def render(self) -> str:
        """Return the current value of all series in Prometheus text format, without contacting a voter."""
        # Register the voters only now, because a forked child has its own connections and series.
        for voters in self._watched:
            self._native.watch(voters)
        return self._native.render()
