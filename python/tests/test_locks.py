"""Locks with the blocking API."""

from __future__ import annotations

import logging
import pickle
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable, Generator
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest
import quorate
from conftest import Servers, eventually


def test_one_has_the_lock_and_others_are_told_who(voters: quorate.Voters) -> None:
    with voters.lock("one-has-it", identity="first") as first:
        assert first and first.remaining() > 5 and first.verify()
        with pytest.raises(quorate.TakenError, match="'one-has-it' is held by first") as refused:
            voters.lock("one-has-it", wait=0).acquire()
        assert (refused.value.holder, refused.value.term) == ("first", first.term)
        assert isinstance(refused.value, TimeoutError)
    assert not first and first.remaining() == 0 and not first.verify()
    with voters.lock("one-has-it", wait=0) as second:
        assert second.term > first.term


def test_who_waits_has_the_lock_as_soon_as_it_is_released(voters: quorate.Voters) -> None:
    # With this TTL, neither polling nor expiry can explain a quick acquisition.
    first = voters.lock("soon", ttl=600).acquire()
    threading.Timer(0.3, first.release).start()
    begun = time.monotonic()
    with voters.lock("soon", wait=timedelta(seconds=20), ttl=600):
        assert time.monotonic() - begun < 10


def test_an_error_in_the_block_releases_and_goes_on(voters: quorate.Voters) -> None:
    with pytest.raises(ZeroDivisionError), voters.lock("error"):
        _ = 1 / 0
    voters.lock("error", wait=0).acquire().release()


def test_a_limit_is_one_whatever_the_servers_do(new_servers: Callable[..., Servers]) -> None:
    servers = new_servers(3)
    voters = servers.voters()
    voters.lock("warm").acquire().release()
    for server in servers[:2]:
        server.process.send_signal(signal.SIGSTOP)
    begun = time.monotonic()
    with pytest.raises(quorate.VotersMissingError, match=r"too few voters respond.*a \(") as missing:
        voters.lock("silent", wait=1.5).acquire()
    assert 1.5 <= time.monotonic() - begun < 6
    assert set(missing.value.missing) == {"a", "b"}


def test_who_waits_without_a_limit_is_told_that_servers_are_missing(caplog: pytest.LogCaptureFixture) -> None:
    # Reserve a port on which nothing listens.
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        lock = quorate.Voters(f"redis://127.0.0.1:{server.getsockname()[1]}").lock("told")
        threading.Thread(target=lock.acquire, daemon=True).start()
        eventually("it is told", lambda: "too few voters answer: a (nothing listens" in caplog.text)


def test_new_servers_are_an_error_of_their_own_and_are_waited_for(new_servers: Callable[..., Servers]) -> None:
    voters = new_servers(1, is_new=True).voters()
    with pytest.raises(quorate.VotersStartedError, match=r"try again in \d+\.\d s") as young:
        voters.lock("new", wait=0, ttl=60).acquire()
    assert young.value.retry_in is not None and 30 < young.value.retry_in < 61
    voters = new_servers(1, is_new=True).voters()
    voters.lock("new", ttl=2).acquire().release()


def test_a_lost_lock_becomes_false_in_time_and_its_block_ends_with_an_error(
    new_servers: Callable[..., Servers],
) -> None:
    servers = new_servers(1)
    without_block = servers.voters().lock("lost without a block", ttl=4)
    other = without_block.acquire()
    with (
        pytest.raises(quorate.LeaseLostError, match="check what the work has done"),
        servers.voters().lock("lost", ttl=4) as lease,
    ):
        servers[0].process.send_signal(signal.SIGSTOP)
        assert lease.wait(timeout=0.1) is None
        assert lease.wait() == "lapsed"
        assert not lease and lease.remaining() > 0.2, "there is time to stop"
        eventually("somebody else can have it", lambda: lease.remaining() == 0)
    eventually("the other one, too", lambda: other.remaining() == 0)
    with pytest.raises(quorate.LeaseLostError):
        without_block.release()


def test_threads_share_a_lock_and_wait_without_the_interpreter(voters: quorate.Voters) -> None:
    lock = voters.lock("threads")
    inside: list[int] = []
    counts: list[int] = []

    def work() -> None:
        with lock:
            inside.append(1)
            counts.append(len(inside))
            time.sleep(0.02)
            inside.pop()

    threads = [threading.Thread(target=work) for _ in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert counts == [1] * 8


def test_who_has_the_lock_is_told_instead_of_waiting_for_itself(voters: quorate.Voters) -> None:
    lock = voters.lock("again")
    with lock, pytest.raises(quorate.StillHeldError, match="release it before"), lock:
        pass
    with lock:
        pass


def test_acquire_and_release_hold_the_lock_in_between(voters: quorate.Voters) -> None:
    lock = voters.lock("pair")
    lock.acquire()
    with pytest.raises(quorate.TakenError):
        voters.lock("pair", wait=0).acquire()
    lock.release()
    voters.lock("pair", wait=0).acquire().release()
    with pytest.raises(quorate.NotHeldError, match="release it where it was acquired"):
        lock.release()


def test_only_a_lease_says_whether_work_may_go_on(voters: quorate.Voters) -> None:
    with pytest.raises(TypeError, match="check the lease"):
        bool(voters.lock("asked"))
    with pytest.raises(TypeError, match="check its `leadership`"):
        bool(voters.election("asked"))


def test_a_lease_has_one_block(voters: quorate.Voters) -> None:
    with voters.lock("one block").acquire() as lease:
        with pytest.raises(quorate.NotHeldError, match="acquire a new one"), lease:
            pass
        assert lease
    with pytest.raises(quorate.NotHeldError), lease:
        pass


def test_a_block_may_be_left_by_another_thread(voters: quorate.Voters) -> None:
    lock = voters.lock("moved")

    def hold() -> Generator[quorate.Lease, None, None]:
        with lock as lease:
            yield lease

    # Enter and exit in different threads, as dependency injection does.
    holding = hold()
    with ThreadPoolExecutor() as threads:
        lease = threads.submit(next, holding).result()
        assert lease
        holding.close()
    assert not lease
    with lock:
        pass
    with pytest.raises(quorate.NotHeldError):
        lock.__exit__(None, None, None)


def test_a_short_job_keeps_its_lock_until_the_others_have_come(voters: quorate.Voters) -> None:
    lock = voters.lock("short job", wait=15, only_if_free=True, hold_at_least=1.5)

    def job(delay: float) -> bool:
        time.sleep(delay)
        try:
            with lock:
                return True
        except quorate.TakenError:
            return False

    with ThreadPoolExecutor() as hosts:
        assert sorted(hosts.map(job, [0, 0.3, 0.6])) == [False, False, True]
    # A failed job releases the lock immediately, so that another host can retry.
    begun = time.monotonic()
    for _ in range(2):
        with pytest.raises(ZeroDivisionError), lock:
            _ = 1 / 0
    assert time.monotonic() - begun < 1.5
    # `sys.exit(0)` counts as success.
    with pytest.raises(SystemExit), lock:
        sys.exit(0)
    assert time.monotonic() - begun >= 1.5


def test_a_lease_cannot_be_passed_to_another_process(one: Servers) -> None:
    with one.voters().lock("pickled lease") as lease, pytest.raises(TypeError, match="pass its term instead"):
        pickle.dumps(lease)


@pytest.mark.parametrize(
    ("settings", "text"),
    [
        ({"wait": -1}, "wait = -1 must be from 0 to ten years"),
        ({"wait": "5"}, "give seconds"),
        ({"ttl": 0.5}, "ttl.* must be whole milliseconds from 1s to"),
        ({"name": ""}, "lock"),
        ({"name": 4.2}, "name must be a str, an int, a UUID or bytes, not float"),
        ({"name": "\udcff"}, "name contains a lone surrogate"),
        ({"identity": 42}, "identity must be a str, not int"),
        ({"wait": True}, "wait = True must be a duration"),
        ({"key_prefix": "a b"}, "key_prefix"),
    ],
)
def test_a_wrong_setting_is_named_with_a_remedy(one: Servers, settings: dict[str, object], text: str) -> None:
    with pytest.raises(quorate.SettingError, match=text):
        one.voters().lock(**{"name": "settings", **settings}).acquire()  # type: ignore[arg-type]


def test_a_wrong_url_is_refused_without_its_password() -> None:
    with pytest.raises(ValueError, match="URL of voter a") as refused:
        quorate.Voters("http://user:secret@host")
    assert "secret" not in str(refused.value)
    with pytest.raises(ValueError, match=r"voter = .* must be") as swapped:
        quorate.Voters({"redis://user:secret@host": "a"})
    assert "secret" not in str(swapped.value)
    with pytest.raises(ValueError, match="must be 1, 3, 5, 7 or 9"):
        quorate.Voters({"a": "redis://a", "b": "redis://b"})
    with pytest.raises(quorate.SettingError, match="always checks the server's certificate"):
        quorate.Voters("rediss://a/0?ssl_cert_reqs=none")
    with pytest.raises(quorate.SettingError, match="password must be a str"):
        quorate.Voters("redis://a", password=5)  # type: ignore[arg-type]
    with pytest.raises(quorate.SettingError, match="both given"):
        quorate.Voters("redis://a", password="b", password_file="/c")
    with pytest.raises(quorate.SettingError, match="client_certificate must be two paths"):
        quorate.Voters("redis://a", client_certificate="a.pem")  # type: ignore[arg-type]
    with pytest.raises(quorate.SettingError, match="ca_file must be a path, not int"):
        quorate.Voters("redis://a", ca_file=5)  # type: ignore[arg-type]
    with pytest.raises(quorate.SettingError, match=r"not list: give .* or a dictionary"):
        quorate.Voters(["redis://a", "redis://b", "redis://c"])


def test_logs_go_to_logging(one: Servers, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, logger="quorate")
    # Locks log hardly anything, and must not silence the elections after them.
    one.voters().lock("silent").acquire().release()
    for _ in one.voters().election("logged"):
        break
    eventually("it is logged", lambda: "elected" in caplog.text and "election=logged" in caplog.text)


def test_errors_and_voters_can_be_pickled(one: Servers) -> None:
    errors = [
        quorate.TakenError("a", "b", 3),
        quorate.TakenError("a", "b", 3, 0.5, 9.5),
        quorate.VotersMissingError("a", {"b": "c"}),
        quorate.VotersStartedError("a"),
        quorate.VotersStartedError("a", 9.5),
        quorate.PausedError("a", "by somebody"),
        quorate.UndecidedError("a", 1.5),
        quorate.UndecidedError("a", 1.5, 9.5),
        quorate.LeaseLostError("a", 3),
        quorate.StillHeldError(3),
        quorate.TakenError("a", "b", 3, limit=2),
        quorate.DeadlockError("a", "b", 3),
        quorate.DeadlockError("a", None, None, blocks_event_loop=True),
        quorate.NotHeldError(),
        quorate.ForkedError(),
        quorate.SettingError("a"),
    ]
    for error in errors:
        again = pickle.loads(pickle.dumps(error))
        assert (str(again), vars(again)) == (str(error), vars(error))
    voters: quorate.Voters = pickle.loads(pickle.dumps(one.voters()))
    voters.lock("pickled").acquire().release()
