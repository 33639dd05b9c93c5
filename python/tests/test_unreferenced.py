"""A dropped lease stays held, because its work may still be running."""

import asyncio
import gc
import signal
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest
import quorate
from conftest import WAIT_TIMEOUT, Program, Servers, eventually


def in_an_if(voters: quorate.Voters, name: str) -> None:
    if not voters.lock(name).acquire():
        pytest.fail("it is free")


def as_a_statement(voters: quorate.Voters, name: str) -> None:
    voters.lock(name).acquire()


def by_a_function_that_returns(voters: quorate.Voters, name: str) -> None:
    lock = voters.lock(name)
    assert lock.acquire()


def by_a_thread_that_ends(voters: quorate.Voters, name: str) -> None:
    with ThreadPoolExecutor() as threads:
        threads.submit(as_a_statement, voters, name).result()


def awaited(voters: quorate.Voters, name: str) -> None:
    async def main() -> None:
        assert await voters.lock(name)

    asyncio.run(main())


def by_a_campaign(voters: quorate.Voters, name: str) -> None:
    assert voters.election(name).campaign()


@pytest.mark.parametrize(
    "take", [in_an_if, as_a_statement, by_a_function_that_returns, by_a_thread_that_ends, awaited, by_a_campaign]
)
def test_dropped_lease_stays_held_and_warns(
    take: Callable[[quorate.Voters, str], None], one_server: Servers, caplog: pytest.LogCaptureFixture
) -> None:
    name = take.__name__
    take(one_server.voters(), name)
    gc.collect()
    with pytest.raises(quorate.TakenError):
        one_server.voters().lock(name, wait=1).acquire().release()
    eventually("a warning", lambda: f"'{name}' (term" in caplog.text)
    assert "stays locked until this program ends" in caplog.text


def test_dropped_lease_is_renewed_until_exit(one_server: Servers, run_python: Callable[..., Program]) -> None:
    code = """
import quorate, signal, sys
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
if quorate.Voters(sys.argv[1]).lock("digest", ttl=4).acquire():
    print("works")
    signal.pause()
"""
    program = run_python(code, one_server[0].url)
    assert program.read_line() == "works"
    with pytest.raises(quorate.TakenError):
        one_server.voters().lock("digest", ttl=4, wait=6).acquire().release()
    program.terminate()
    assert program.wait_for_exit()[0] == 0
    assert not one_server[0].client.exists("quorate:{digest}:lease")


def test_dropped_lease_is_freed_after_loss(new_servers: Callable[..., Servers]) -> None:
    servers = new_servers(1)
    voters = servers.voters()
    voters.lock("lost", ttl=2).acquire()
    with voters.lock("witness", ttl=4).acquire() as witness:
        servers[0].process.send_signal(signal.SIGSTOP)
        assert witness.wait() == "lapsed"
        servers[0].process.send_signal(signal.SIGCONT)
        witness.release()
    voters.lock("lost", ttl=2, wait=WAIT_TIMEOUT).acquire().release()


def test_next_campaign_releases_dropped_leadership(one_server: Servers) -> None:
    election = one_server.voters().election("turns without release")
    terms = [election.campaign(wait=WAIT_TIMEOUT).term for _ in range(3)]
    assert terms == sorted(set(terms))
    with election.campaign(wait=WAIT_TIMEOUT) as leadership:
        with pytest.raises(quorate.StillHeldError):
            election.campaign(wait=1)
        assert leadership


def test_dropping_released_lease_does_not_warn(one_server: Servers, caplog: pytest.LogCaptureFixture) -> None:
    voters = one_server.voters()
    voters.lock("tidy").acquire().release()
    with voters.lock("tidy").acquire():
        pass
    voters.lock("untidy").acquire()
    eventually("the later warning", lambda: "'untidy'" in caplog.text)
    assert "'tidy' (term" not in caplog.text
