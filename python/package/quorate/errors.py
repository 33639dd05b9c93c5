"""Everything that this package raises. Each text ends with what to do."""

from __future__ import annotations


class QuorateError(Exception):
    """Any error of this package."""


class SettingError(QuorateError, ValueError):
    """An argument is not what it must be."""


class OtherVotersError(QuorateError):
    """The servers serve other programs with another list of voters, or another version of Quorate."""


class StillHeldError(QuorateError, RuntimeError):
    """This thread or task has the lease already, and would wait for itself."""

    def __init__(self, term: int) -> None:
        super().__init__(f"the lease of term {term} is still held here: release it before you ask for the next one")
        self.term = term

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.term,)


class NotHeldError(QuorateError, RuntimeError):
    """A lock was released, or its block left, by somebody who does not have it; or a lease was used again."""

    def __init__(
        self,
        text: str = "this thread or task does not have the lock: release it where it was acquired, "
        "or call release() of the lease that acquire() has returned",
    ) -> None:
        super().__init__(text)


class ForkedError(QuorateError, RuntimeError):
    """A lease or a loop of the parent process was used in a child of a fork."""

    def __init__(
        self,
        text: str = "this lease or loop belongs to the parent process: begin a lock or an election of the child's own, "
        "for which it can use the same Voters",
    ) -> None:
        super().__init__(text)


class LeaseLostError(QuorateError):
    """A lock was lost before its `with` block had ended."""

    def __init__(self, name: str, term: int) -> None:
        super().__init__(
            f"the lock {name!r} (term {term}) was lost before the work had ended: check what the work has done, "
            "because somebody else may have the lock since"
        )
        self.name = name
        self.term = term

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.name, self.term)


class NotAcquiredError(QuorateError, TimeoutError):
    """The time to `wait` has passed. The subclasses say why."""

    def __init__(self, name: str, text: str) -> None:
        super().__init__(text)
        self.name = name


class TakenError(NotAcquiredError):
    """Somebody else has the lock, or leads.

    `holder` is the identity that it gave, and `term` its term. Both are `None` if another kind of Redis lock has the
    name.
    """

    def __init__(self, name: str, holder: str | None = None, term: int | None = None) -> None:
        who = "another kind of Redis lock" if term is None else f"{holder or 'somebody without a name'} (term {term})"
        super().__init__(name, f"{name!r} is held by {who}: wait longer, or leave the work to it")
        self.holder = holder
        self.term = term

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.name, self.holder, self.term)


class VotersMissingError(NotAcquiredError):
    """Fewer than a majority of the voters answer. `missing` has the reason for each of the others."""

    def __init__(self, name: str, missing: dict[str, str]) -> None:
        causes = ", ".join(f"{voter} ({cause})" for voter, cause in missing.items())
        super().__init__(
            name, f"nobody can have {name!r}, because too few voters answer: start them or correct their URLs: {causes}"
        )
        self.missing = missing

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.name, self.missing)


class VotersStartedError(NotAcquiredError):
    """A majority of the voters are new to Quorate, have lost their data, or know only shorter ttls."""

    def __init__(self, name: str) -> None:
        super().__init__(
            name,
            f"nobody can have {name!r} yet, because the Redis servers are new to Quorate, have lost their data, "
            "or know only shorter ttls: wait for longer than one ttl (10 s unless given). It passes only while "
            "somebody waits",
        )

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.name,)


class PausedError(NotAcquiredError):
    """An operator has paused the election. Locks are never paused."""

    def __init__(self, name: str, details: str) -> None:
        super().__init__(name, f"{name!r} is paused {details}; wait until then, or run `quorate resume`")
        self.details = details

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.name, self.details)


class UndecidedError(NotAcquiredError):
    """Nobody is seen to have it, but the time was too short: its holder may have crashed."""

    def __init__(self, name: str, waited: float) -> None:
        super().__init__(
            name,
            f"{name!r} was not free within {waited:g} s, and nobody is seen to have it: wait longer. "
            "What a crashed holder had is free after about one ttl in which somebody waits",
        )
        self.waited = waited

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.name, self.waited)
