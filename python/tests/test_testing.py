"""Voters in memory. test_lock_forms.py runs on them, too."""

import asyncio
import pickle
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import quorate
from conftest import WAIT_TIMEOUT
from quorate.compat import Redlock
from quorate.testing import Voters


def test_lose_frees_lock_and_raises_on_block_exit() -> None:
    voters = Voters("redis://ignored", password="ignored")
    with pytest.raises(quorate.LeaseLostError), voters.lock_all([1, 2]) as lease:
        assert lease and lease.verify() and lease.remaining() == 10 and not Voters().lock(2).locked()
        voters.lose(2, reason="suspended")
        assert (bool(lease), lease.verify(), lease.remaining(), lease.wait()) == (False, False, 0, "suspended")
        other = voters.lock(2, wait=0).acquire()
    assert other and other.term > lease.terms[2], "the end of the lost block has released nothing of the next holder"
    with pytest.raises(quorate.NotHeldError, match="Names held: '2'"):
        voters.lose("typo")
    with pytest.raises(TypeError, match="another process"):
        pickle.dumps(voters)


def test_lose_can_target_one_slot() -> None:
    voters = Voters()
    leases = [voters.lock("slots", limit=3).acquire() for _ in range(3)]
    voters.lose("slots", slot=1)
    assert [bool(lease) for lease in leases] == [True, False, True]


def test_in_memory_wait_ends_on_release_timeout_or_cancellation() -> None:
    voters = Voters()

    async def main() -> None:
        lease = await voters.lock("waited", identity="first")
        with pytest.raises(quorate.TakenError, match="held by first"):
            await voters.lock("waited", wait=0.05)
        with pytest.raises(quorate.TakenError):
            await voters.lock("waited", only_if_free=True)
        cancelled, still_waiting = (asyncio.ensure_future(voters.lock("waited")) for _ in range(2))
        await asyncio.sleep(0.01)
        releasing = lease._native.release()
        # The task has been granted the lock, but has not resumed yet.
        cancelled.cancel()
        with pytest.raises(quorate.LeaseLostError):
            async with await asyncio.wait_for(still_waiting, WAIT_TIMEOUT):
                voters.lose("waited")
                await asyncio.sleep(WAIT_TIMEOUT)
        assert releasing.result() is None

    asyncio.run(main())
    begun = time.monotonic()
    with voters.lock("waited", hold_at_least=0.1):
        pass
    assert time.monotonic() - begun >= 0.09 and not voters.lock("waited").locked()
    manager = Redlock(voters, retry_count=1, retry_delay=0.01)
    assert manager.lock("compat", 60_000) and not manager.lock("compat", 60_000)


def test_deposed_leader_queues_behind_waiting_candidates() -> None:
    voters = Voters()
    terms = []
    for leadership in voters.election("loop"):
        terms.append(leadership.term)
        if len(terms) == 2:
            break
        voters.lose("loop")
        assert not leadership
    assert terms[0] < terms[1]

    with voters.election("beat", identity="a") as first, voters.election("beat", identity="b") as second:
        events = first.events()
        assert first.leadership and not second.leadership and first.status()["role"] == "leader"
        with pytest.raises(quorate.TakenError):
            voters.election("beat").campaign(wait=0)
        voters.lose("beat")
        assert not first.leadership and second.leadership
        assert first.leader() == ("b", None, second.leadership.term)
        second.stop()
        kinds = [event.kind for event in iter(lambda: events.next(wait=0), None)]
        assert kinds == ["elected", "lost", "leader-changed", "leader-changed", "elected"]
    assert first.leader() is None
    with pytest.raises(quorate.SettingError, match="must not be empty"):
        voters.election("")


def test_set_yields_leadership_again_after_loss() -> None:
    voters = Voters()
    with ThreadPoolExecutor() as threads, voters.elections(range(2)) as shards:
        first, second = next(shards), next(shards)
        assert (first.name, second.name, shards.next(wait=0)) == ("0", "1", None)
        voters.lose(0)
        first.release()
        again = next(shards)
        assert (
            again.name == "0" and again.term > first.term and (leader := shards.leader(0)) and leader.term == again.term
        )
        shards.set_names([0])
        assert again and not second
        second.release()
        threads.submit(again.wait, WAIT_TIMEOUT).add_done_callback(lambda _: again.release())
    assert list(shards) == [] and not voters.lock(0).locked()
