"""`trust_servers`, on a real server without `INFO`."""

import pickle
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import quorate
from conftest import WAIT_TIMEOUT, Server


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    started = Server(tmp_path, "--rename-command", "INFO", "")
    yield started
    started.stop()


def test_trust_all_locks_immediately_on_new_or_flushed_server(server: Server) -> None:
    voters = pickle.loads(pickle.dumps(quorate.Voters(server.url, trust_servers="all")))
    terms = []
    for _ in range(2):
        with voters.lock("invoice", ttl=600, wait=WAIT_TIMEOUT) as lease:
            terms.append(lease.term)
        server.client.flushall()
    assert terms[0] < terms[1]


def test_trust_data_works_without_info_and_excludes_other_modes(server: Server) -> None:
    with pytest.raises(quorate.QuorateError, match="trustServers: data"), quorate.Voters(server.url).lock("a", wait=1):
        pass
    with quorate.Voters(server.url, trust_servers="data").lock("a", ttl=3, wait=WAIT_TIMEOUT):
        assert server.client.hget("quorate:memory", ":format") == b"2-data"
    other = quorate.Voters(server.url, trust_servers="all").lock("a", wait=WAIT_TIMEOUT)
    with pytest.raises(quorate.OtherVotersError, match="trustServers: data, and this program has all"), other:
        pass


@pytest.mark.parametrize("mode", ["Data", "", None, True])
def test_unknown_trust_mode_is_rejected(mode: Any) -> None:
    with pytest.raises(quorate.SettingError, match='must be "none", "data" or "all"'):
        quorate.Voters("unix:///dev/null", trust_servers=mode)
