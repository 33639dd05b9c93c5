"""`quorate pause` and `quorate resume`, for each way of taking part in an election."""

from __future__ import annotations

import asyncio
import subprocess
from collections.abc import Callable, Iterator

import pytest
import quorate
from conftest import ROOT, WAIT_TIMEOUT, Servers, eventually

TTL = 4
Operator = Callable[..., "subprocess.Popen[bytes]"]


@pytest.fixture
def election(request: pytest.FixtureRequest, three: Servers) -> quorate.Election:
    return three.voters().election(request.node.name, ttl=TTL)


@pytest.fixture
def operator(request: pytest.FixtureRequest, three: Servers) -> Iterator[Operator]:
    """Starts a command about the test's election."""
    voters = [f"--voter={name}={server.url}" for name, server in zip("abc", three)]
    started: list[subprocess.Popen[bytes]] = []

    def start(*command: str) -> subprocess.Popen[bytes]:
        program = str(ROOT / "target/debug/quorate")
        started.append(subprocess.Popen([program, *command, f"--election={request.node.name}", *voters]))
        return started[-1]

    yield start
    for process in started:
        process.kill()
        process.wait()


def test_a_pause_cancels_a_task(election: quorate.Election, operator: Operator) -> None:
    async def main() -> None:
        leaderships = election.__aiter__()
        async with await leaderships.__anext__():
            pause = operator("pause", "--for=1h")
            await asyncio.sleep(WAIT_TIMEOUT)
            pytest.fail("the work goes on")
        assert pause.wait(WAIT_TIMEOUT) == 0

    asyncio.run(main())


def test_a_pause_ends_a_leadership_and_a_campaign_names_it(election: quorate.Election, operator: Operator) -> None:
    with election.campaign() as leadership:
        pause = operator("pause", "--for=1h", "--reason=upgrade")
        assert leadership.wait(WAIT_TIMEOUT) == "released"
        assert not leadership
    assert pause.wait(WAIT_TIMEOUT) == 0
    with pytest.raises(quorate.PausedError, match="upgrade; wait until then"):
        election.campaign(wait=0.1)
    resume = operator("resume")
    with election.campaign(wait=WAIT_TIMEOUT):
        assert resume.wait(WAIT_TIMEOUT) == 0


def test_a_leadership_that_is_dropped_after_its_end_is_released(election: quorate.Election, operator: Operator) -> None:
    leadership = election.campaign()
    pause = operator("pause", "--for=1h")
    assert leadership.wait(WAIT_TIMEOUT) == "released"
    del leadership
    assert pause.wait(WAIT_TIMEOUT) == 0


def test_a_pause_ends_a_leadership_that_nothing_refers_to(election: quorate.Election, operator: Operator) -> None:
    assert election.campaign()
    assert operator("pause", "--for=1h").wait(WAIT_TIMEOUT) == 0


def test_the_background_does_not_lead_in_a_pause(election: quorate.Election, operator: Operator) -> None:
    with election:
        eventually("it leads", lambda: election.leadership)
        assert operator("pause", "--for=1h").wait(WAIT_TIMEOUT) == 0
        assert election.leadership is None
        assert operator("resume").wait(WAIT_TIMEOUT) == 0
        eventually("it leads again", lambda: election.leadership)
