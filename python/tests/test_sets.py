"""Sets of elections, for threads and for asyncio."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Iterator
from typing import Any

import pytest
import quorate
from conftest import WAIT_TIMEOUT, Operator, Program, Servers, eventually

TTL = 5
NAMES = [f"shard-{number}" for number in range(6)]


class Member:
    """A participant in a set, with one thread per leadership."""

    def __init__(self, elections: quorate.Elections) -> None:
        self.elections = elections
        self.working: set[str] = set()
        self.loop = threading.Thread(target=self.take)
        self.loop.start()

    def take(self) -> None:
        for leadership in self.elections:
            threading.Thread(target=self.work, args=[leadership]).start()

    def work(self, leadership: quorate.Lease) -> None:
        with leadership:
            self.working.add(leadership.name)
            leadership.wait()
            self.working.remove(leadership.name)


@pytest.fixture
def join(three: Servers, prefix: str) -> Iterator[Callable[..., Member]]:
    members: list[Member] = []

    def start(identity: str, **settings: Any) -> Member:
        members.append(
            Member(three.voters().elections(NAMES, identity=identity, key_prefix=prefix, **settings, ttl=TTL))
        )
        return members[-1]

    yield start
    for member in members:
        member.elections.stop()


def lead(*counts: tuple[Member, int]) -> None:
    eventually("each has its share", lambda: all(len(member.working) == count for member, count in counts))


def test_a_set_is_shared_by_weight_and_handed_over_at_its_end(join: Callable[..., Member]) -> None:
    first = join("first")
    lead((first, 6))
    second = join("second", weight=2)
    lead((first, 2), (second, 4))
    assert first.working | second.working == set(NAMES)
    name = min(second.working)
    eventually("the other sees it", lambda: (seen := first.elections.leader(name)) and seen.identity == "second")
    second.elections.stop()
    assert not second.working
    second.loop.join(WAIT_TIMEOUT)
    assert not second.loop.is_alive()
    lead((first, 6))


def test_without_balance_a_set_hands_nothing_over(join: Callable[..., Member]) -> None:
    first = join("first", balance="none")
    lead((first, 6))
    with join("second", balance="none").elections as second:
        events = first.elections.events()
        assert [next(events).kind for _ in NAMES] == ["elected"] * 6
        assert events.next(wait=2 * TTL) is None
    assert second.next() is None


def test_the_names_of_a_set_change(join: Callable[..., Member]) -> None:
    member = join("only")
    lead((member, 6))
    kept = member.elections.leader("shard-0")
    with pytest.raises(quorate.SettingError):
        member.elections.set_names(["shard-0", "two\nlines"])
    member.elections.set_names(name for name in ["shard-0", "new"])
    eventually("it leads the new names", lambda: member.working == {"shard-0", "new"})
    assert member.elections.leader("shard-0") == kept
    eventually("the others are gone", lambda: member.elections.status("shard-1") is None)


def test_a_pause_stops_one_election_of_a_set(join: Callable[..., Member], operate: Operator) -> None:
    member = join("only")
    lead((member, 6))
    operate("pause", "--for=1h", "--election=shard-2")
    assert member.working == set(NAMES) - {"shard-2"}
    status = member.elections.status("shard-2")
    assert status is not None and status["pause"]
    operate("resume", "--election=shard-2")
    lead((member, 6))


def test_a_leadership_of_a_set_that_was_not_taken_holds_up_no_pause(
    three: Servers, prefix: str, operate: Operator
) -> None:
    with three.voters().elections(["a"], ttl=TTL, key_prefix=prefix) as elections:
        eventually("it leads", lambda: elections.leader("a"))
        operate("pause", "--for=1h", "--election=a")
        assert elections.next(wait=0) is None


def test_stopping_a_set_releases_no_leadership_that_the_program_still_has(three: Servers, prefix: str) -> None:
    with three.voters().elections(["a"], ttl=TTL, key_prefix=prefix) as elections:
        leadership = next(elections)
    assert not leadership and leadership.remaining() > 0
    leadership.release()


def test_a_set_cancels_its_tasks_and_has_events_and_metrics(three: Servers, prefix: str) -> None:
    metrics, cancelled = quorate.Metrics(), []

    async def work(leadership: quorate.AsyncLease) -> None:
        async with leadership:
            await asyncio.sleep(WAIT_TIMEOUT)
            pytest.fail("the work goes on")
        cancelled.append(leadership.name)

    async def main() -> None:
        tasks = []
        async with three.voters().elections(NAMES, ttl=TTL, key_prefix=prefix, name="all", metrics=metrics) as shards:
            async for leadership in shards:
                tasks.append(asyncio.create_task(work(leadership)))
                if len(tasks) == len(NAMES):
                    break
            assert 'quorate_set_led{election="all"} 6\n' in metrics.render()
            events = shards.events()
            assert (await events.__anext__()).kind == "elected"
        await asyncio.gather(*tasks)
        assert sorted([event.election async for event in events if event.kind == "released"]) == NAMES

    asyncio.run(main())
    assert sorted(cancelled) == NAMES


def test_a_set_belongs_to_the_parent_of_a_fork(run: Callable[..., Program], one: Servers, prefix: str) -> None:
    program = run(
        """
import os, sys, warnings, quorate
warnings.simplefilter("ignore")
metrics = quorate.Metrics()
with quorate.Voters(sys.argv[1]).elections(["a"], ttl=3, key_prefix=sys.argv[2], metrics=metrics) as elections:
    with next(elections) as leadership:
        if os.fork() == 0:
            try:
                next(elections)
            except quorate.ForkedError:
                print("child:", bool(leadership), bool(metrics.render()))
            sys.exit()
        print("parent:", os.wait()[1], leadership.verify(), bool(metrics.render()))
""",
        one[0].url,
        prefix,
    )
    code, output = program.ended()
    assert code == 0 and output.startswith("child: False False\nparent: 0 True True\nthe lease of 'a' belongs to the")
    assert output.count("\n") == 3


@pytest.mark.parametrize(
    ("setting", "value"),
    [
        ("names", "shard"),
        ("names", [1.5]),
        ("names", None),
        ("weight", 0),
        ("weight", 1.5),
        ("balance", "even"),
        ("priority", -1),
        ("priority", 1001),
        ("failback_after", "1s"),
        ("metrics", True),
        ("ttl", 0.1),
    ],
)
def test_a_wrong_setting_of_a_set_is_named(one: Servers, setting: str, value: Any) -> None:
    settings: dict[str, Any] = {"names": NAMES, setting: value}
    with pytest.raises(quorate.SettingError, match=setting.rstrip("s")):
        one.voters().elections(**settings)
