"""Sets of elections, for threads and for asyncio."""

import asyncio
import threading
from collections.abc import Callable, Iterator
from typing import Any

import pytest
import quorate
from conftest import WAIT_TIMEOUT, Cli, Program, Servers, eventually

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
def join(three_servers: Servers, prefix: str) -> Iterator[Callable[..., Member]]:
    members: list[Member] = []

    def start(identity: str, **settings: Any) -> Member:
        members.append(
            Member(three_servers.voters().elections(NAMES, identity=identity, key_prefix=prefix, **settings, ttl=TTL))
        )
        return members[-1]

    yield start
    for member in members:
        member.elections.stop()


def wait_for_shares(*counts: tuple[Member, int]) -> None:
    eventually("each has its share", lambda: all(len(member.working) == count for member, count in counts))


def test_set_balances_by_weight_and_hands_over_on_stop(join: Callable[..., Member]) -> None:
    first = join("first")
    wait_for_shares((first, 6))
    second = join("second", weight=2)
    wait_for_shares((first, 2), (second, 4))
    assert first.working | second.working == set(NAMES)
    name = min(second.working)
    eventually("the other sees it", lambda: (seen := first.elections.leader(name)) and seen.identity == "second")
    second.elections.stop()
    assert not second.working
    second.loop.join(WAIT_TIMEOUT)
    assert not second.loop.is_alive()
    wait_for_shares((first, 6))


def test_balance_none_disables_handover(join: Callable[..., Member]) -> None:
    first = join("first", balance="none")
    wait_for_shares((first, 6))
    with join("second", balance="none").elections as second:
        events = first.elections.events()
        assert [next(events).kind for _ in NAMES] == ["elected"] * 6
        assert events.next(wait=2 * TTL) is None
    assert second.next() is None


def test_set_names_adds_and_removes_elections(join: Callable[..., Member]) -> None:
    member = join("only")
    wait_for_shares((member, 6))
    kept = member.elections.leader("shard-0")
    with pytest.raises(quorate.SettingError):
        member.elections.set_names(["shard-0", "two\nlines"])
    member.elections.set_names(name for name in ["shard-0", "new"])
    eventually("it leads the new names", lambda: member.working == {"shard-0", "new"})
    assert member.elections.leader("shard-0") == kept
    eventually("the others are gone", lambda: member.elections.status("shard-1") is None)


def test_pause_stops_only_one_election_in_set(join: Callable[..., Member], cli: Cli) -> None:
    member = join("only")
    wait_for_shares((member, 6))
    cli("pause", "--for=1h", "--election=shard-2")
    assert member.working == set(NAMES) - {"shard-2"}
    status = member.elections.status("shard-2")
    assert status is not None and status["pause"]
    cli("resume", "--election=shard-2")
    wait_for_shares((member, 6))


def test_unconsumed_leadership_does_not_block_pause(three_servers: Servers, prefix: str, cli: Cli) -> None:
    with three_servers.voters().elections(["a"], ttl=TTL, key_prefix=prefix) as elections:
        eventually("it leads", lambda: elections.leader("a"))
        cli("pause", "--for=1h", "--election=a")
        assert elections.next(wait=0) is None


def test_stopping_set_keeps_unreleased_leadership(three_servers: Servers, prefix: str) -> None:
    with three_servers.voters().elections(["a"], ttl=TTL, key_prefix=prefix) as elections:
        leadership = next(elections)
    assert not leadership and leadership.remaining() > 0
    leadership.release()


def test_async_set_cancels_tasks_and_reports_events_and_metrics(three_servers: Servers, prefix: str) -> None:
    metrics, cancelled = quorate.Metrics(), []

    async def work(leadership: quorate.AsyncLease) -> None:
        async with leadership:
            await asyncio.sleep(WAIT_TIMEOUT)
            pytest.fail("the work goes on")
        cancelled.append(leadership.name)

    async def main() -> None:
        tasks = []
        async with three_servers.voters().elections(
            NAMES, ttl=TTL, key_prefix=prefix, name="all", metrics=metrics
        ) as shards:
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


def test_forked_child_cannot_use_parent_set(
    run_python: Callable[..., Program], one_server: Servers, prefix: str
) -> None:
    program = run_python(
        """
import os, sys, warnings, quorate
warnings.simplefilter("ignore")
metrics = quorate.Metrics()
with quorate.Voters(sys.argv[1]).elections(["a"], ttl=60, key_prefix=sys.argv[2], metrics=metrics) as elections:
    with next(elections) as leadership:
        if os.fork() == 0:
            try:
                next(elections)
            except quorate.ForkedError:
                print("child:", bool(leadership), bool(metrics.render()))
            sys.exit()
        print("parent:", os.wait()[1], leadership.verify(), bool(metrics.render()))
""",
        one_server[0].url,
        prefix,
    )
    code, output = program.wait_for_exit()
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
def test_set_error_names_invalid_setting(one_server: Servers, setting: str, value: Any) -> None:
    settings: dict[str, Any] = {"names": NAMES, setting: value}
    with pytest.raises(quorate.SettingError, match=setting.rstrip("s")):
        one_server.voters().elections(**settings)
