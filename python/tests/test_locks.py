"""Locks with the blocking API."""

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


def test_lock_is_exclusive_and_error_names_holder(voters: quorate.Voters) -> None:
    with voters.lock("one-has-it", identity="first") as first:
        assert first and first.remaining() > 5 and first.verify()
        with pytest.raises(quorate.TakenError, match="'one-has-it' is held by first") as refused:
            voters.lock("one-has-it", wait=0).acquire()
        assert (refused.value.holder, refused.value.term) == ("first", first.term)
        assert isinstance(refused.value, TimeoutError)
    assert not first and first.remaining() == 0 and not first.verify()
    with voters.lock("one-has-it", wait=0) as second:
        assert second.term > first.term


def test_waiter_acquires_immediately_after_release(voters: quorate.Voters) -> None:
    # With this TTL, neither polling nor expiry can explain a quick acquisition.
    first = voters.lock("soon", ttl=600).acquire()
    threading.Timer(0.3, first.release).start()
    begun = time.monotonic()
    with voters.lock("soon", wait=timedelta(seconds=20), ttl=600):
        assert time.monotonic() - begun < 10


def test_exception_releases_lock_and_propagates(voters: quorate.Voters) -> None:
    with pytest.raises(ZeroDivisionError), voters.lock("error"):
        _ = 1 / 0
    voters.lock("error", wait=0).acquire().release()


def test_wait_times_out_when_servers_hang(new_servers: Callable[..., Servers]) -> None:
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


def test_unbounded_wait_logs_missing_voters(caplog: pytest.LogCaptureFixture) -> None:
    # Reserve a port on which nothing listens.
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        lock = quorate.Voters(f"redis://127.0.0.1:{server.getsockname()[1]}").lock("told")
        threading.Thread(target=lock.acquire, daemon=True).start()
        eventually("it is told", lambda: "too few voters answer: a (nothing listens" in caplog.text)


def test_new_servers_raise_voters_started_error_until_ready(new_servers: Callable[..., Servers]) -> None:
    voters = new_servers(1, is_new=True).voters()
    with pytest.raises(quorate.VotersStartedError, match=r"try again in \d+\.\d s") as young:
        voters.lock("new", wait=0, ttl=60).acquire()
    assert young.value.retry_in is not None and 30 < young.value.retry_in < 61
    voters = new_servers(1, is_new=True).voters()
    voters.lock("new", ttl=2).acquire().release()


def test_lost_lock_turns_false_early_and_raises_on_exit(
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


def test_shared_lock_excludes_threads(voters: quorate.Voters) -> None:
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


def test_reentering_lock_raises_still_held_error(voters: quorate.Voters) -> None:
    lock = voters.lock("again")
    with lock, pytest.raises(quorate.StillHeldError, match="release it before"), lock:
        pass
    with lock:
        pass


def test_lock_is_held_between_acquire_and_release(voters: quorate.Voters) -> None:
    lock = voters.lock("pair")
    lock.acquire()
    with pytest.raises(quorate.TakenError):
        voters.lock("pair", wait=0).acquire()
    lock.release()
    voters.lock("pair", wait=0).acquire().release()
    with pytest.raises(quorate.NotHeldError, match="release it where it was acquired"):
        lock.release()


def test_lock_and_election_have_no_truth_value(voters: quorate.Voters) -> None:
    with pytest.raises(TypeError, match="check the lease"):
        bool(voters.lock("asked"))
    with pytest.raises(TypeError, match="check its `leadership`"):
        bool(voters.election("asked"))


def test_lease_can_be_entered_only_once(voters: quorate.Voters) -> None:
    with voters.lock("one block").acquire() as lease:
        with pytest.raises(quorate.NotHeldError, match="acquire a new one"), lease:
            pass
        assert lease
    with pytest.raises(quorate.NotHeldError), lease:
        pass


def test_block_can_exit_in_another_thread(voters: quorate.Voters) -> None:
    lock = voters.lock("moved")

    def hold() -> Generator[quorate.Lease]:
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


def test_hold_at_least_runs_short_job_once(voters: quorate.Voters) -> None:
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


def test_lease_cannot_be_pickled(one_server: Servers) -> None:
    with one_server.voters().lock("pickled lease") as lease, pytest.raises(TypeError, match="pass its term instead"):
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
def test_setting_error_names_setting_and_remedy(one_server: Servers, settings: dict[str, object], text: str) -> None:
    with pytest.raises(quorate.SettingError, match=text):
        one_server.voters().lock(**{"name": "settings", **settings}).acquire()  # type: ignore[arg-type]


def test_invalid_voters_are_rejected_without_leaking_password() -> None:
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


def test_native_logs_reach_python_logging(one_server: Servers, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, logger="quorate")
    # Locks log hardly anything, and must not silence the elections after them.
    one_server.voters().lock("silent").acquire().release()
    for _ in one_server.voters().election("logged"):
        break
    eventually("it is logged", lambda: "elected" in caplog.text and "election=logged" in caplog.text)


def test_errors_and_voters_can_be_pickled(one_server: Servers) -> None:
    errors = [
        quorate.TakenError("a", "b", 3),
        quorate.TakenError("a", reserved=True),
        quorate.TakenError("a", "b", 3, 0.5, 9.5),
        quorate.VotersMissingError("a", {"b": "c"}),
        quorate.VotersStartedError("a"),
        quorate.VotersStartedError("a", 9.5),
        quorate.PausedError("a", "by somebody"),
        quorate.UndecidedError("a", 1.5),
        quorate.UndecidedError("a", 1.5, 9.5),
        quorate.UndecidedError("a", 1.5, 9.5, "b", 3, 22.0),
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
    voters: quorate.Voters = pickle.loads(pickle.dumps(one_server.voters()))
    voters.lock("pickled").acquire().release()
