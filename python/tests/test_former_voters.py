"""`former_voters`: a program with both lists, on real servers."""

import pickle
from collections.abc import Callable

import pytest
import quorate
from conftest import WAIT_TIMEOUT, Servers, eventually


def test_locks_stay_exclusive_and_available_during_voter_change(new_servers: Callable[..., Servers]) -> None:
    old, new = new_servers(1), new_servers(3, is_new=True)
    urls = {name: server.url for name, server in zip("xyz", new)}
    both = pickle.loads(pickle.dumps(quorate.Voters(urls, former_voters=old[0].client)))
    assert repr(both) == "<Voters x, y, z; formerly a>"
    with both.lock("invoice", ttl=3, wait=WAIT_TIMEOUT) as lease:
        first = lease.term
        assert old.voters().lock("invoice", ttl=3).locked()
        eventually(
            "new voters have a floor", lambda: all(server.client.hget("quorate:memory", ":floor") for server in new)
        )
    # Simulate `quorate change-voters`.
    for server in new:
        server.client.hset("quorate:memory", mapping={":voters": "3 x,y,z", ":floor": first})
    old[0].stop()
    with both.lock("invoice", ttl=3, wait=WAIT_TIMEOUT) as lease:
        assert lease.term > first


@pytest.mark.parametrize("empty", [None, "", {}, []])
def test_empty_former_voters_count_as_absent(empty: object) -> None:
    assert repr(quorate.Voters("unix:///dev/null", former_voters=empty)) == "<Voters a>"


@pytest.mark.parametrize(
    ("former", "message"),
    [
        ("redis://one", "former_voters must differ from voters"),
        ("redis://:hunter2@two", "give a new server a new name"),
        ({"x": "redis://x", "y": "redis://y"}, "2 are given"),
        (
            ["redis://x", "redis://y", "redis://z"],
            "former_voters: expected one server or a dictionary of named servers",
        ),
        (7, "former_voters: a server must be a URL"),
    ],
)
def test_invalid_former_voters_are_rejected(former: object, message: str) -> None:
    with pytest.raises(quorate.SettingError, match=message) as refused:
        quorate.Voters("redis://one", former_voters=former)
    assert "hunter2" not in str(refused.value)
