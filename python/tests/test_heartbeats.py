"""`heartbeat_timeout` hands over an election whose work hangs, on real voters and in memory."""

import asyncio
import json
import math
import threading
import time
import uuid
from collections.abc import Callable
from typing import Any

import pytest
import quorate
import quorate.testing
from conftest import WAIT_TIMEOUT, Cli, Program, Servers, eventually

#: Long enough for a busy machine to send a heartbeat in.
TIMEOUT = 2
#: The lease of hung work is released 1.1 s after the timeout.
WATCHED: dict[str, Any] = {"ttl": 20, "stop_grace": 0.1, "heartbeat_timeout": TIMEOUT}


@pytest.fixture(params=["real", "in memory"])
def voters(request: pytest.FixtureRequest, one_server: Servers) -> quorate.Voters:
    return one_server.voters() if request.param == "real" else quorate.testing.Voters()


@pytest.fixture
def name() -> str:
    return uuid.uuid4().hex


def beat_for(leadership: quorate.Lease, seconds: float) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        leadership.heartbeat()
        assert 0 < leadership.remaining() <= TIMEOUT
        time.sleep(0.02)


def test_hung_leader_is_replaced(voters: quorate.Voters, name: str, caplog: pytest.LogCaptureFixture) -> None:
    election = voters.election(name, **WATCHED)
    with election.campaign() as hung:
        beat_for(hung, TIMEOUT * 1.5)
        assert hung
        with voters.election(name).campaign(WAIT_TIMEOUT):
            hung.heartbeat()
            assert (bool(hung), hung.remaining(), hung.verify(), hung.wait()) == (False, 0, False, "no-heartbeat")
        with pytest.raises(quorate.StillHeldError):
            election.campaign()
    with election.campaign(WAIT_TIMEOUT) as again:
        assert again
    eventually("a warning", lambda: "did not call heartbeat() within heartbeat_timeout" in caplog.text)


def test_checking_the_leadership_is_no_heartbeat(voters: quorate.Voters, name: str) -> None:
    with voters.election(name, heartbeat_timeout=0.3).campaign() as leadership:
        eventually("it ends", lambda: not (leadership and leadership.verify()))
        leadership.heartbeat()
        assert not leadership and leadership.wait() == "no-heartbeat"


def test_hung_task_is_cancelled_and_campaigns_again(voters: quorate.Voters, name: str) -> None:
    async def main() -> list[int]:
        terms = []
        async for leadership in voters.election(name, heartbeat_timeout=0.3):
            terms.append(leadership.term)
            if len(terms) == 2:
                break
            async with leadership:
                leadership.heartbeat()
                await asyncio.sleep(WAIT_TIMEOUT)
                pytest.fail("the work goes on")
        return terms

    first, second = asyncio.run(main())
    assert first < second


def test_blocked_event_loop_hands_over(voters: quorate.Voters, name: str) -> None:
    async def main() -> None:
        async for leadership in voters.election(name, **WATCHED):
            with voters.election(name).campaign(WAIT_TIMEOUT):
                assert not leadership
            return

    asyncio.run(main())


def test_background_campaign_waits_until_the_work_asks_again(voters: quorate.Voters, name: str) -> None:
    with voters.election(name, **WATCHED) as election:
        hung = eventually("it leads", lambda: election.leadership)
        other = voters.election(name)
        other.campaign(WAIT_TIMEOUT).release()
        time.sleep(1)
        other.campaign(WAIT_TIMEOUT).release()
        time.sleep(1)
        assert election.leadership is None, "it has not campaigned"
        assert eventually("it leads again", lambda: election.leadership).term > hung.term


def test_hung_shard_is_won_again_only_after_its_release(voters: quorate.Voters, name: str) -> None:
    with voters.elections([f"{name}-0", f"{name}-1"], **WATCHED) as shards, next(shards) as healthy:
        with next(shards) as hung:
            beat_for(healthy, TIMEOUT * 2)
            assert healthy and not hung and shards.next(0) is None
        again: quorate.Lease | None = None
        while again is None:
            beat_for(healthy, 0.1)
            again = shards.next(0.01)
        with again:
            assert again.name == hung.name and again.term > hung.term


def test_set_whose_loop_hangs_does_not_win_again(one_server: Servers, name: str) -> None:
    with one_server.voters().elections([name], heartbeat_timeout=0.2, ttl=4) as shards:

        def history() -> list[Any]:
            status = shards.status(name)
            return [] if status is None else status["history"]

        eventually("it has failed", lambda: [led for led in history() if led["ended"] == "failed"])
        time.sleep(3)
        [failed] = history()
        with next(shards) as leadership:
            assert leadership.term > failed["term"]


@pytest.mark.parametrize("command", [["pause", "--for=1h"], ["switchover", "--to=standby"]], ids=lambda line: line[0])
def test_work_that_hangs_after_a_request_to_stop_is_churn(
    three_servers: Servers, prefix: str, cli: Cli, command: list[str]
) -> None:
    voters = three_servers.voters()
    with (
        voters.election("orders", key_prefix=prefix, **WATCHED).campaign() as leadership,
        voters.election("orders", key_prefix=prefix, identity="standby"),
    ):

        def work() -> None:
            while leadership:
                beat_for(leadership, 0.02)

        worker = threading.Thread(target=work)
        worker.start()
        eventually("the standby is listed", lambda: "standby" in cli("status", "--election=orders"))
        cli(*command, "--election=orders")
        worker.join()
        assert leadership.wait() == "released" and leadership.remaining() == 0

        def ended() -> list[Any]:
            history = json.loads(cli("history", "--election=orders", "--output=json"))
            return [led for led in history if led["term"] == leadership.term and led["ended"]]

        [led] = eventually("it is recorded", ended)
        assert (led["ended"], led["churn"]) == ("failed", 1)
        assert led["cause"] == {"kind": "work", "failure": {"kind": "noHeartbeat", "ms": 2000}}
        assert "the work sent no heartbeat for 2 s" in cli("history", "--election=orders")


def test_status_shows_candidates_whose_work_hangs(three_servers: Servers, prefix: str, cli: Cli) -> None:
    # Without a leader, `status` finds the candidates of a set only by all of its names.
    names = "--election=shard-0", "--election=shard-1"
    voters = three_servers.voters()
    with (
        voters.elections(["shard-0", "shard-1"], key_prefix=prefix, **WATCHED) as shards,
        next(shards) as hung,
        voters.election("orders", key_prefix=prefix, **WATCHED).campaign(),
    ):
        eventually("the election", lambda: "has not returned yet" in cli("status", "--election=orders"))
        eventually("its lease is released", lambda: "nobody holds" in cli("status", f"--election={hung.name}"))
        eventually("the set asks for no share", lambda: "hangs in one" in cli("status", *names))


def test_heartbeat_in_forked_child_raises(run_python: Callable[..., Program], one_server: Servers, name: str) -> None:
    code = """
import os, sys, quorate
leadership = quorate.Voters(sys.argv[1]).election(sys.argv[2], heartbeat_timeout=60).campaign()
if os.fork() == 0:
    leadership.heartbeat()
os.wait()
"""
    assert "ForkedError" in run_python(code, one_server[0].url, name).wait_for_exit()[1]


@pytest.mark.parametrize("timeout", [0, 0.05, -1, math.nan, True, "30"])
def test_invalid_heartbeat_timeout_is_rejected(voters: quorate.Voters, timeout: Any) -> None:
    with pytest.raises(quorate.SettingError, match="heartbeat_timeout"):
        voters.election("invalid", heartbeat_timeout=timeout).campaign(0)
    with pytest.raises(quorate.SettingError, match="heartbeat_timeout"):
        voters.elections(["invalid"], heartbeat_timeout=timeout)


@pytest.mark.parametrize("timeout", [None, math.inf])
def test_heartbeat_without_timeout_does_nothing(voters: quorate.Voters, name: str, timeout: float | None) -> None:
    with voters.election(name, heartbeat_timeout=timeout).campaign() as leadership:
        leadership.heartbeat()
        assert leadership.remaining() > TIMEOUT
