"""Switchover, priority, pause, history and metrics of a Python candidate."""

import asyncio
import json
import subprocess
from collections.abc import Callable
from typing import Any

import pytest
import quorate
from conftest import WAIT_TIMEOUT, Cli, Program, Servers, eventually

Candidate = Callable[..., quorate.Election]


@pytest.fixture
def candidate(three_servers: Servers, prefix: str) -> Candidate:
    def make(identity: str, ttl: int = 4, **settings: Any) -> quorate.Election:
        return three_servers.voters().election("orders", identity=identity, ttl=ttl, key_prefix=prefix, **settings)

    return make


def test_single_url_shares_election_with_cli(one_server: Servers, prefix: str, cli: Cli) -> None:
    cli.flags = [f"--key-prefix={prefix}", f"--voter={one_server[0].url}"]
    election = quorate.Voters(one_server[0].url).election("orders", identity="python", key_prefix=prefix)
    with election.campaign() as leadership:
        job = ["--election=orders", "--listen=127.0.0.1:0", "--on-exit=exit", "--", "printenv", "QUORATE_TERM"]
        program = cli.start("exec", "--identity=program", *job)
        eventually("the program stands by", lambda: "program, python" in cli("status", "orders"))
        assert program.poll() is None
    assert int(program.communicate(timeout=WAIT_TIMEOUT)[0]) > leadership.term


def test_switchover_elects_target_and_appears_in_history(candidate: Candidate, cli: Cli) -> None:
    first = candidate("first")
    leadership = first.campaign()
    with candidate("second") as second, candidate("third") as third:
        eventually("it is known", lambda: "third" in cli("status", "--election=orders"))
        switchover = cli.start("switchover", "--election=orders", "--to=third")
        with leadership:
            assert leadership.wait(WAIT_TIMEOUT) == "released"
        assert switchover.wait(WAIT_TIMEOUT) == 0
        eventually("the chosen one leads", lambda: third.leadership)

        def history() -> list[tuple[str, str | None]]:
            return sorted((tenure["identity"], tenure["ended"]) for tenure in second.status()["history"])

        eventually("the history has both", lambda: history() == [("first", "switchover"), ("third", None)])


def test_higher_priority_candidate_fails_back(candidate: Candidate) -> None:
    leadership = candidate("spare").campaign()
    with candidate("preferred", priority=100, failback_after=1) as preferred:
        with leadership:
            assert leadership.wait(WAIT_TIMEOUT) == "released"
        eventually("it leads", lambda: preferred.leadership)


def test_pause_takes_effect_before_next_poll(candidate: Candidate, cli: Cli) -> None:
    with candidate("only", ttl=60).campaign() as leadership:
        pause = cli.start("pause", "--election=orders", "--for=1h")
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
def test_exit_records_history_and_deregisters_candidate(
    run_python: Callable[..., Program], three_servers: Servers, prefix: str, cli: Cli, code: str
) -> None:
    settings = {"identity": "gone", "ttl": 20, "key_prefix": prefix}
    program = run_python(
        f"import time, quorate\nvoters, settings = quorate.Voters({three_servers.urls()}), {settings}\n{code}"
    )
    assert program.wait_for_exit() == (0, "")
    (tenure,) = json.loads(cli("history", "--election=orders", "--output=json"))
    assert tenure["identity"] == "gone" and tenure["ended"] in ("resigned", "shutdown")
    status = json.loads(cli("status", "--election=orders", "--output=json"))
    assert status["candidates"] == []


def test_exit_deregisters_standby_in_daemon_thread(
    run_python: Callable[..., Program], candidate: Candidate, three_servers: Servers, prefix: str, cli: Cli
) -> None:
    code = f"""
import sys, threading, quorate
election = quorate.Voters({three_servers.urls()}).election("orders", identity="standby", ttl=20, key_prefix={prefix!r})
threading.Thread(target=election.campaign, daemon=True).start()
sys.stdin.read()
"""
    with candidate("leader", ttl=20).campaign():
        program = run_python(code, stdin=subprocess.PIPE)

        def candidates() -> list[str]:
            status = json.loads(cli("status", "--election=orders", "--output=json"))
            return sorted(entry["identity"] for entry in status["candidates"])

        eventually("it is known", lambda: candidates() == ["leader", "standby"])
        assert program.wait_for_exit() == (0, "")
        assert candidates() == ["leader"]


def test_election_works_in_late_atexit_handler(
    run_python: Callable[..., Program], one_server: Servers, prefix: str
) -> None:
    code = f"""
import atexit
@atexit.register
def last():
    with election.campaign(wait={WAIT_TIMEOUT}) as leadership:
        print(bool(leadership))
import quorate
election = quorate.Voters({one_server[0].url!r}).election("orders", key_prefix={prefix!r})
election.campaign().release()
"""
    assert run_python(code).wait_for_exit() == (0, "True\n")


def test_events_support_sync_and_async_iteration(candidate: Candidate) -> None:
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


def test_metrics_report_election_until_dropped(candidate: Candidate) -> None:
    metrics = quorate.Metrics()
    election = candidate("only", metrics=metrics)
    with election.campaign():
        assert 'quorate_is_leader{election="orders"} 1\n' in metrics.render()
    assert 'quorate_is_leader{election="orders"} 0\n' in metrics.render()
    assert 'quorate_transitions_total{election="orders",reason="resigned"} 1\n' in metrics.render()
    del election
    eventually("its series are gone", lambda: not metrics.render())
