"""A warning is logged when work must stop early."""

import asyncio
import logging
import signal
import threading
from collections.abc import Callable

import pytest
import quorate
from conftest import Servers, eventually


def warnings_about(name: str, voters: quorate.Voters, caplog: pytest.LogCaptureFixture) -> list[str]:
    """Return the warnings about a lease. Logs are ordered, so waiting for a later warning flushes them."""
    voters.lock(f"after-{name}").acquire()
    eventually("the last warning", lambda: f"'after-{name}'" in caplog.text)
    records = [record for record in caplog.records if f"lease of '{name}'" in record.getMessage()]
    for record in records:
        assert record.levelno == logging.WARNING
        assert record.thread != threading.get_ident(), "a slow handler would delay the end of the work"
    return [record.getMessage() for record in records]


def test_early_stop_warns_once(
    new_servers: Callable[..., Servers], voters: quorate.Voters, caplog: pytest.LogCaptureFixture
) -> None:
    servers = new_servers(1)
    with servers.voters().lock("invoices") as lease:
        servers[0].process.send_signal(signal.SIGSTOP)
        assert not lease.verify()
        eventually("the lease is in doubt", lambda: not lease)
        servers[0].process.send_signal(signal.SIGCONT)
        assert not lease
    unconfirmed, stopped = warnings_about("invoices", voters, caplog)
    assert "work may be left undone" in unconfirmed
    assert "may be incomplete: the lease was not renewed in time" in stopped


def test_cancelled_leader_logs_warning(
    new_servers: Callable[..., Servers], voters: quorate.Voters, caplog: pytest.LogCaptureFixture
) -> None:
    servers = new_servers(1)

    async def lead() -> None:
        async for leadership in servers.voters().election("reports", ttl=4):
            async with leadership:
                servers[0].process.send_signal(signal.SIGSTOP)
                await asyncio.sleep(60)
            break

    asyncio.run(lead())
    [warning] = warnings_about("reports", voters, caplog)
    assert "may be incomplete" in warning


def test_exceeding_hold_at_most_logs_warning(voters: quorate.Voters, caplog: pytest.LogCaptureFixture) -> None:
    lease = voters.lock("too-long", hold_at_most=1).acquire()
    assert lease.wait() == "held-too-long"
    lease.release()
    [warning] = warnings_about("too-long", voters, caplog)
    assert "hold_at_most has passed" in warning


def test_released_lease_is_false_without_warning(voters: quorate.Voters, caplog: pytest.LogCaptureFixture) -> None:
    with voters.lock("finished") as lease:
        assert lease and lease.wait(timeout=0.01) is None
    assert not lease and not lease.verify() and lease.wait() == "released"
    assert not warnings_about("finished", voters, caplog)
