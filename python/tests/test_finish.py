"""`finish()` tells the work to stop and ends all campaigns, but releases nothing, on real voters and in memory."""

import asyncio
import threading
import time
import uuid
from collections.abc import Callable

import pytest
import quorate
import quorate.testing
from conftest import WAIT_TIMEOUT, Program, Servers, eventually


@pytest.fixture(params=["real", "in memory"])
def voters(request: pytest.FixtureRequest, one_server: Servers) -> quorate.Voters:
    return one_server.voters() if request.param == "real" else quorate.testing.Voters()


@pytest.fixture
def name() -> str:
    return uuid.uuid4().hex


def assert_held(voters: quorate.Voters, name: str, seconds: float = 1) -> None:
    with pytest.raises(quorate.TakenError):
        voters.election(name).campaign(seconds)


def test_finish_ends_loops_and_keeps_lease_until_iteration_ends(voters: quorate.Voters, name: str) -> None:
    election, standby = voters.election(name), voters.election(name)
    for leadership in election:
        threading.Timer(0.1, standby.finish).start()
        assert list(standby) == []
        election.finish()
        assert not leadership and leadership.wait(WAIT_TIMEOUT) == "released" and leadership.verify()
        assert_held(voters, name)
    assert list(election) == [], "a signal may come before the loop"
    voters.election(name).campaign(WAIT_TIMEOUT).release()


def test_finish_ends_async_loops(voters: quorate.Voters, name: str) -> None:
    election, standby = voters.election(name), voters.election(name)

    async def main() -> None:
        async for leadership in election:
            asyncio.get_running_loop().call_later(0.1, standby.finish)
            assert [won async for won in standby] == []
            async with leadership:
                election.finish()
                await asyncio.sleep(WAIT_TIMEOUT)
                pytest.fail("the block goes on")

    asyncio.run(main())


def test_finish_keeps_background_lease_until_stop(voters: quorate.Voters, name: str) -> None:
    with voters.election(name, ttl=3) as leader:
        leadership = eventually("it leads", lambda: leader.leadership)
        standby = voters.election(name).start()
        leader.finish()
        standby.finish()
        assert not leadership and leader.leadership is None
        time.sleep(0.2)
        leader.start()
        assert_held(voters, name, 4)
        assert leadership.verify()
        leader.stop()
        leader.start()
        time.sleep(1)
        voters.election(name).campaign(WAIT_TIMEOUT).release()


def test_finish_ends_campaign_and_its_leadership(voters: quorate.Voters, name: str) -> None:
    election, standby = voters.election(name), voters.election(name)
    with election.campaign() as leadership:
        threading.Timer(0.1, standby.finish).start()
        with pytest.raises(quorate.QuorateError, match="finish"):
            standby.campaign()
        election.finish()
        assert not leadership and leadership.verify()
    with pytest.raises(quorate.QuorateError, match="finish"):
        election.campaign(0)


def test_finish_of_set_returns_while_leadership_is_held(voters: quorate.Voters, name: str) -> None:
    with voters.elections([name], ttl=600) as shards, next(shards) as leadership:
        began = time.monotonic()
        shards.finish()
        assert time.monotonic() - began < WAIT_TIMEOUT
        assert list(shards) == [] and leadership.wait(WAIT_TIMEOUT) == "released"
        assert_held(voters, name)
    voters.election(name).campaign(WAIT_TIMEOUT).release()


def test_spare_stop_leaves_loops_alone(voters: quorate.Voters, name: str) -> None:
    election = voters.election(name)
    election.stop()
    leaderships = iter(election)
    leadership = next(leaderships)
    election.stop()
    assert leadership


def test_finish_stays_with_its_process(run_python: Callable[..., Program], one_server: Servers, name: str) -> None:
    code = """
import os, sys, quorate
voters = quorate.Voters(sys.argv[1])
election, shards = voters.election(sys.argv[2]), voters.elections([sys.argv[2] + "-0"])
election.finish()
if os.fork() == 0:
    shards.finish()
    print(bool(next(iter(election)).term))
    sys.exit()
os.wait()
with shards, next(shards):
    print(list(election))
"""
    assert run_python(code, one_server[0].url, name).wait_for_exit() == (0, "True\n[]\n")
