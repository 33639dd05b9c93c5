"""Work that stops because its lease is in doubt does not do so in silence."""

from __future__ import annotations

import asyncio
import logging
import signal
from collections.abc import Callable

import pytest
import quorate
from conftest import Servers, eventually


def warnings(caplog: pytest.LogCaptureFixture, text: str = "may be incomplete") -> list[str]:
    return [one.getMessage() for one in caplog.records if one.levelno == logging.WARNING and text in one.getMessage()]


def test_a_block_that_stops_in_time_warns_once(
    new_servers: Callable[..., Servers], caplog: pytest.LogCaptureFixture
) -> None:
    servers = new_servers(1)
    with servers.voters().lock("invoices") as lease:
        servers[0].process.send_signal(signal.SIGSTOP)
        assert not lease.verify() and warnings(caplog, "work may be left undone")
        eventually("the lease is in doubt", lambda: not lease)
        servers[0].process.send_signal(signal.SIGCONT)
        assert not lease
    [warning] = warnings(caplog)
    assert "'invoices'" in warning and "not renewed in time" in warning


def test_a_leader_whose_block_is_cancelled_warns(
    new_servers: Callable[..., Servers], caplog: pytest.LogCaptureFixture
) -> None:
    servers = new_servers(1)

    async def lead() -> None:
        async for leadership in servers.voters().election("reports", ttl=4):
            async with leadership:
                servers[0].process.send_signal(signal.SIGSTOP)
                await asyncio.sleep(60)
            break

    asyncio.run(lead())
    assert len(warnings(caplog)) == 1


def test_the_end_of_hold_at_most_warns(voters: quorate.Voters, caplog: pytest.LogCaptureFixture) -> None:
    lease = voters.lock("too-long", hold_at_most=1).acquire()
    assert lease.wait() == "held-too-long"
    lease.release()
    assert "hold_at_most has passed" in warnings(caplog)[0]


def test_a_released_lease_is_false_without_a_warning(voters: quorate.Voters, caplog: pytest.LogCaptureFixture) -> None:
    with voters.lock("finished") as lease:
        assert lease and lease.wait(timeout=0.01) is None
    assert not lease and not lease.verify() and lease.wait() == "released"
    assert not warnings(caplog, "lease of")
