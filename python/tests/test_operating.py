"""Switchover, priority, pause, history and metrics of a Python candidate."""

from __future__ import annotations

import asyncio
import json
import subprocess
from collections.abc import Callable
from typing import Any

import pytest
import quorate
from conftest import WAIT_TIMEOUT, Operator, Program, Servers, eventually

Candidate = Callable[..., quorate.Election]


@pytest.fixture
def candidate(three: Servers, prefix: str) -> Candidate:
    def make(identity: str, ttl: int = 4, **settings: Any) -> quorate.Election:
        return three.voters().election("orders", identity=identity, ttl=ttl, key_prefix=prefix, **settings)

    return make


def test_a_lone_url_is_the_same_voter_as_in_the_program(one: Servers, prefix: str, operate: Operator) -> None:
    operate.flags = [f"--key-prefix={prefix}", f"--voter={one[0].url}"]
    election = quorate.Voters(one[0].url).election("orders", identity="python", key_prefix=prefix)
    with election.campaign() as leadership:
        job = ["--election=orders", "--listen=127.0.0.1:0", "--on-exit=exit", "--", "printenv", "QUORATE_TERM"]
        program = operate.start("exec", "--identity=program", *job)
        eventually("the program stands by", lambda: "program, python" in operate("status", "orders"))
        assert program.poll() is None
    assert int(program.communicate(timeout=WAIT_TIMEOUT)[0]) > leadership.term


def test_a_switchover_chooses_a_program_and_the_history_says_so(candidate: Candidate, operate: Operator) -> None:
    first = candidate("first")
    leadership = first.campaign()
    with candidate("second") as second, candidate("third") as third:
        eventually("it is known", lambda: "third" in operate("status", "--election=orders"))
        switchover = operate.start("switchover", "--election=orders", "--to=third")
        with leadership:
            assert leadership.wait(WAIT_TIMEOUT) == "released"
        assert switchover.wait(WAIT_TIMEOUT) == 0
        eventually("the chosen one leads", lambda: third.leadership)

        def history() -> list[tuple[str, str | None]]:
            return sorted((tenure["identity"], tenure["ended"]) for tenure in second.status()["history"])

        eventually("the history has both", lambda: history() == [("first", "switchover"), ("third", None)])


def test_a_higher_priority_takes_the_leadership_back(candidate: Candidate) -> None:
    leadership = candidate("spare").campaign()
    with candidate("preferred", priority=100, failback_after=1) as preferred:
        with leadership:
            assert leadership.wait(WAIT_TIMEOUT) == "released"
        eventually("it leads", lambda: preferred.leadership)


def test_a_pause_does_not_wait_for_a_poll(candidate: Candidate, operate: Operator) -> None:
    with candidate("only", ttl=60).campaign() as leadership:
        pause = operate.start("pause", "--election=orders", "--for=1h")
        # The next poll is 10 s after the start.
        assert leadership.wait(7) == "released"
    assert pause.wait(WAIT_TIMEOUT) == 0


@pytest.mark.parametrize(
    "code",
    [
        "election = voters.election('orders', **settings); leadership = election.campaign()",
        "for leadership in voters.election('orders', **settings): break",
        "election = voters.election('orders', **settings).start()\nwhile not election.leadership: time.sleep(0.01)",
        "elections = voters.elections(['orders'], **settings); leadership = next(elections)",
    ],
    ids=["kept", "dropped", "background", "set"],
)
def test_a_program_that_ends_leaves_its_last_notes(
    run: Callable[..., Program], three: Servers, prefix: str, operate: Operator, code: str
) -> None:
    settings = {"identity": "gone", "ttl": 20, "key_prefix": prefix}
    program = run(f"import time, quorate\nvoters, settings = quorate.Voters({three.urls()}), {settings}\n{code}")
    assert program.ended() == (0, "")
    (tenure,) = json.loads(operate("history", "--election=orders", "--output=json"))
    assert tenure["identity"] == "gone" and tenure["ended"] in ("resigned", "shutdown")
    status = json.loads(operate("status", "--election=orders", "--output=json"))
    assert status["candidates"] == []


def test_a_standby_in_a_daemon_thread_leaves_its_last_notes(
    run: Callable[..., Program], candidate: Candidate, three: Servers, prefix: str, operate: Operator
) -> None:
    code = f"""
import sys, threading, quorate
election = quorate.Voters({three.urls()}).election("orders", identity="standby", ttl=20, key_prefix={prefix!r})
threading.Thread(target=election.campaign, daemon=True).start()
sys.stdin.read()
"""
    with candidate("leader", ttl=20).campaign():
        program = run(code, stdin=subprocess.PIPE)

        def candidates() -> list[str]:
            status = json.loads(operate("status", "--election=orders", "--output=json"))
            return sorted(one["identity"] for one in status["candidates"])

        eventually("it is known", lambda: candidates() == ["leader", "standby"])
        assert program.ended() == (0, "")
        assert candidates() == ["leader"]


def test_an_election_still_works_in_a_later_function_of_atexit(
    run: Callable[..., Program], one: Servers, prefix: str
) -> None:
    code = f"""
import atexit
@atexit.register
def last():
    with election.campaign(wait={WAIT_TIMEOUT}) as leadership:
        print(bool(leadership))
import quorate
election = quorate.Voters({one[0].url!r}).election("orders", key_prefix={prefix!r})
election.campaign().release()
"""
    assert run(code).ended() == (0, "True\n")


def test_events_follow_an_election_in_a_thread_and_in_a_task(candidate: Candidate) -> None:
    election = candidate("first")
    events, seen = election.events(), candidate("second").events()
    assert next(events) == quorate.Event("orders", "leader-changed", None, None, None, missed=0)
    assert events.next(wait=0.05) is None

    async def next_leader() -> quorate.Leader | None:
        async for event in seen:
            if event.leader:
                return event.leader
        return None

    with election.campaign() as leadership:
        assert asyncio.run(asyncio.wait_for(next_leader(), WAIT_TIMEOUT)) == ("first", None, leadership.term)
    assert next(event for event in events if event.kind == "elected").term == leadership.term
    assert next(event for event in events if event.kind == "released").reason == "resigned"


def test_metrics_count_an_election_while_something_refers_to_it(candidate: Candidate) -> None:
    metrics = quorate.Metrics()
    election = candidate("only", metrics=metrics)
    with election.campaign():
        assert 'quorate_is_leader{election="orders"} 1\n' in metrics.render()
    assert 'quorate_is_leader{election="orders"} 0\n' in metrics.render()
    assert 'quorate_transitions_total{election="orders",reason="resigned"} 1\n' in metrics.render()
    del election
    eventually("its series are gone", lambda: not metrics.render())
