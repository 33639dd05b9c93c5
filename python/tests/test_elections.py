"""Elections with the blocking API."""

import signal
import threading
import time
from collections.abc import Callable
from functools import partial

import pytest
import quorate
from conftest import Servers, eventually


def test_election_loop_releases_after_each_iteration(voters: quorate.Voters) -> None:
    terms = []
    for leadership in voters.election("turns"):
        assert leadership
        terms.append(leadership.term)
        if len(terms) == 3:
            break
    assert terms == sorted(set(terms))
    # `break` also releases the leadership.
    voters.lock("turns", wait=1).acquire().release()


def test_standby_takes_over_immediately_after_release(voters: quorate.Voters) -> None:
    first, second = (voters.election("order", identity=name, ttl=60) for name in ("first", "second"))
    with first.campaign() as leadership:
        with pytest.raises(quorate.TakenError, match="'order' is held by first") as refused:
            second.campaign(wait=1)
        assert refused.value.term == leadership.term
        leader = second.leader()
        assert leader is not None and (leader.identity, leader.term) == ("first", leadership.term)
        assert second.status()["role"] == "standby"
        threading.Timer(0.2, leadership.release).start()
        begun = time.monotonic()
        with second.campaign() as next_one:
            assert time.monotonic() - begun < 20, "it has not waited for the ttl"
            assert next_one.term > leadership.term


def test_campaign_times_out_while_another_thread_campaigns(voters: quorate.Voters) -> None:
    election = voters.election("busy")
    with voters.lock("busy") as lease:
        threading.Thread(target=lambda: election.campaign().release(), daemon=True).start()
        eventually("the other thread campaigns", election.leader)
        for wait in (0, 0.5):
            begun = time.monotonic()
            with pytest.raises(quorate.TakenError) as refused:
                election.campaign(wait=wait)
            assert refused.value.term == lease.term and time.monotonic() - begun < 8


def test_campaign_with_zero_wait_tries_once(voters: quorate.Voters) -> None:
    with voters.election("one try").campaign(wait=0) as leadership:
        assert leadership
        with pytest.raises(quorate.TakenError):
            voters.election("one try").campaign(wait=0)


def test_start_rejects_invalid_settings_immediately(one_server: Servers) -> None:
    with pytest.raises(quorate.SettingError, match=r"ttl.* must be whole milliseconds"):
        one_server.voters().election("wrong", ttl=0.5).start()


def test_election_loop_campaigns_again_after_loss(new_servers: Callable[..., Servers]) -> None:
    servers = new_servers(1)
    terms: list[int] = []
    for leadership in servers.voters().election("lossy", ttl=4):
        terms.append(leadership.term)
        if len(terms) == 2:
            break
        servers[0].process.send_signal(signal.SIGSTOP)
        while leadership:
            time.sleep(0.001)
        assert leadership.remaining() > 0.2, "there is time to stop"
        servers[0].process.send_signal(signal.SIGCONT)
    assert terms[1] > terms[0]


def test_background_campaign_hands_over_and_recovers(new_servers: Callable[..., Servers]) -> None:
    servers = new_servers(1)
    first, second = (servers.voters().election("framework", ttl=4).start() for _ in range(2))
    orders = ((first, second), (second, first))
    leader, standby = eventually("one leads", lambda: next((order for order in orders if order[0].leadership), None))
    assert standby.leadership is None
    leadership = leader.leadership
    leader.stop()
    assert leader.leadership is None and not leadership
    eventually("the other one leads", lambda: standby.leadership)

    # After a loss, the candidate campaigns again without an explicit release.
    term = eventually("it leads", lambda: standby.leadership).term
    servers[0].process.send_signal(signal.SIGSTOP)
    eventually("it is lost", lambda: standby.leadership is None)
    servers[0].process.send_signal(signal.SIGCONT)
    again = eventually("it leads again", lambda: standby.leadership)
    assert again.term > term
    standby.stop()
    standby.stop()
    servers.voters().lock("framework", wait=1).acquire().release()


def test_background_campaign_resumes_while_old_lease_is_used(new_servers: Callable[..., Servers]) -> None:
    servers = new_servers(1)
    with servers.voters().election("used", ttl=4) as election:
        leadership = eventually("it leads", lambda: election.leadership)
        servers[0].process.send_signal(signal.SIGSTOP)
        threads = [threading.Thread(target=use) for use in (leadership.verify, leadership.wait) for _ in range(4)]
        eventually("it is lost", lambda: leadership.verify() or not leadership)
        for thread in threads:
            thread.start()
        servers[0].process.send_signal(signal.SIGCONT)
        assert eventually("it leads again", lambda: election.leadership).term > leadership.term


def test_concurrent_starts_share_one_background_campaign(voters: quorate.Voters) -> None:
    for number in range(20):
        election = voters.election(f"shared-{number}")
        threads = [threading.Thread(target=election.start) for _ in range(4)]
        for thread in threads:
            thread.start()
        eventually("it leads", partial(getattr, election, "leadership"))
        for thread in threads:
            thread.join()
        election.stop()
        voters.lock(f"shared-{number}", wait=5).acquire().release()


def test_background_standby_can_be_stopped(voters: quorate.Voters) -> None:
    with voters.lock("waits"):
        election = voters.election("waits").start().start()
        eventually("it knows the leader", election.leader)
        election.stop()
    assert election.leadership is None
