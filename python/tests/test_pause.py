"""`quorate pause` and `quorate resume`, for each way of taking part in an election."""

import asyncio
import subprocess
from collections.abc import Callable, Iterator

import pytest
import quorate
from conftest import ROOT, WAIT_TIMEOUT, Servers, eventually

TTL = 4
Cli = Callable[..., "subprocess.Popen[bytes]"]


@pytest.fixture
def election(request: pytest.FixtureRequest, three_servers: Servers) -> quorate.Election:
    return three_servers.voters().election(request.node.name, ttl=TTL)


@pytest.fixture
def cli(request: pytest.FixtureRequest, three_servers: Servers) -> Iterator[Cli]:
    """Starts a command about the test's election."""
    voters = [f"--voter={name}={server.url}" for name, server in zip("abc", three_servers)]
    started: list[subprocess.Popen[bytes]] = []

    def start(*command: str) -> subprocess.Popen[bytes]:
        program = str(ROOT / "target/debug/quorate")
        started.append(subprocess.Popen([program, *command, f"--election={request.node.name}", *voters]))
        return started[-1]

    yield start
    for process in started:
        process.kill()
        process.wait()


def test_pause_cancels_leader_task(election: quorate.Election, cli: Cli) -> None:
    async def main() -> None:
        leaderships = election.__aiter__()
        async with await leaderships.__anext__():
            pause = cli("pause", "--for=1h")
            await asyncio.sleep(WAIT_TIMEOUT)
            pytest.fail("the work goes on")
        assert pause.wait(WAIT_TIMEOUT) == 0

    asyncio.run(main())


def test_pause_ends_leadership_and_campaign_raises_paused_error(election: quorate.Election, cli: Cli) -> None:
    with election.campaign() as leadership:
        pause = cli("pause", "--for=1h", "--reason=upgrade")
        assert leadership.wait(WAIT_TIMEOUT) == "released"
        assert not leadership
    assert pause.wait(WAIT_TIMEOUT) == 0
    with pytest.raises(quorate.PausedError, match="upgrade; wait until then"):
        election.campaign(wait=0.1)
    resume = cli("resume")
    with election.campaign(wait=WAIT_TIMEOUT):
        assert resume.wait(WAIT_TIMEOUT) == 0


def test_dropping_stopped_leadership_releases_lease(election: quorate.Election, cli: Cli) -> None:
    leadership = election.campaign()
    pause = cli("pause", "--for=1h")
    assert leadership.wait(WAIT_TIMEOUT) == "released"
    del leadership
    assert pause.wait(WAIT_TIMEOUT) == 0


def test_pause_ends_unreferenced_leadership(election: quorate.Election, cli: Cli) -> None:
    assert election.campaign()
    assert cli("pause", "--for=1h").wait(WAIT_TIMEOUT) == 0


def test_background_campaign_respects_pause(election: quorate.Election, cli: Cli) -> None:
    with election:
        eventually("it leads", lambda: election.leadership)
        assert cli("pause", "--for=1h").wait(WAIT_TIMEOUT) == 0
        assert election.leadership is None
        assert cli("resume").wait(WAIT_TIMEOUT) == 0
        eventually("it leads again", lambda: election.leadership)
