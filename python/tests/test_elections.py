"""Elections with the blocking API."""

from __future__ import annotations

import signal
import threading
import time
from collections.abc import Callable
from functools import partial

import pytest
import quorate
from conftest import Servers, eventually


def test_each_turn_of_the_loop_is_a_leadership_that_is_released_at_its_end(voters: quorate.Voters) -> None:
    terms = []
    for leadership in voters.election("turns"):
        assert leadership
        terms.append(leadership.term)
        if len(terms) == 3:
            break
    assert terms == sorted(set(terms))
    # `break` also releases the leadership.
    voters.lock("turns", wait=1).acquire().release()


def test_one_leads_and_the_next_one_follows_at_once(voters: quorate.Voters) -> None:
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


def test_a_limit_is_one_also_while_another_thread_campaigns(voters: quorate.Voters) -> None:
    election = voters.election("busy")
    with voters.lock("busy") as lease:
        threading.Thread(target=lambda: election.campaign().release(), daemon=True).start()
        eventually("the other thread campaigns", election.leader)
        for wait in (0, 0.5):
            begun = time.monotonic()
            with pytest.raises(quorate.TakenError) as refused:
                election.campaign(wait=wait)
            assert refused.value.term == lease.term and time.monotonic() - begun < 8


def test_a_campaign_without_time_is_one_try(voters: quorate.Voters) -> None:
    with voters.election("one try").campaign(wait=0) as leadership:
        assert leadership
        with pytest.raises(quorate.TakenError):
            voters.election("one try").campaign(wait=0)


def test_a_background_refuses_wrong_settings_at_once(one: Servers) -> None:
    with pytest.raises(quorate.SettingError, match=r"ttl.* must be whole milliseconds"):
        one.voters().election("wrong", ttl=0.5).start()


def test_after_a_loss_the_loop_campaigns_again(new_servers: Callable[..., Servers]) -> None:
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


def test_the_background_leads_for_a_framework(new_servers: Callable[..., Servers]) -> None:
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


def test_the_background_campaigns_again_while_its_leadership_is_used(new_servers: Callable[..., Servers]) -> None:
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


def test_threads_that_start_an_election_share_its_background(voters: quorate.Voters) -> None:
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


def test_a_background_that_only_waits_can_be_stopped(voters: quorate.Voters) -> None:
    with voters.lock("waits"):
        election = voters.election("waits").start().start()
        eventually("it knows the leader", election.leader)
        election.stop()
    assert election.leadership is None
