"""Decorators, holders, limits, several names and other kinds of names: the same on Redis and in memory."""

import asyncio
import contextlib
import enum
import functools
import inspect
import threading
import time
import uuid
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from typing import Any

import pytest
import quorate
import quorate.testing
from conftest import WAIT_TIMEOUT, Servers, free_port


@pytest.fixture(params=["three_servers", "memory"])
def voters(request: pytest.FixtureRequest) -> quorate.Voters:
    if request.param == "memory":
        return quorate.testing.Voters()
    servers: Servers = request.getfixturevalue("three_servers")
    return servers.voters()


def test_decorator_does_not_evaluate_annotations() -> None:
    class Invoice:
        number = 7

        # `Invoice` is not defined yet, like a name that is imported only for type checkers.
        @quorate.testing.Voters().lock("invoice-{other.number}")
        def merge(self, other: Invoice) -> str:
            return quorate.current_lease().name

    assert Invoice().merge(Invoice()) == "invoice-7"


def test_decorator_formats_lock_name_from_arguments(voters: quorate.Voters) -> None:
    @voters.lock("{tenant}/invoice-{invoice.id:03}{{x}}", wait=0)
    def pay(invoice: SimpleNamespace, tenant: bytes = b"acme") -> tuple[str, int]:
        """Pays."""
        lease = quorate.current_lease()
        assert voters.lock(lease.name).locked()
        return lease.name, lease.term

    (name, first), (_, second) = pay(SimpleNamespace(id=7)), pay(tenant=b"acme", invoice=SimpleNamespace(id=7))
    assert name == "acme/invoice-007{x}" and first < second
    assert (pay.__name__, pay.__doc__, list(inspect.signature(pay).parameters)) == (
        "pay",
        "Pays.",
        ["invoice", "tenant"],
    )
    with voters.lock(name), pytest.raises(quorate.TakenError):
        pay(SimpleNamespace(id=7))
    with pytest.raises(TypeError, match="invoice"):
        pay()  # type: ignore[call-arg]  # mypy insists on this comment, so the types are kept
    with pytest.raises(quorate.NotHeldError, match="current_lease"):
        quorate.current_lease()


def test_error_shows_slot_name_unescaped() -> None:
    voters = quorate.testing.Voters()
    lock = voters.lock("export", limit=2)
    with lock, pytest.raises(quorate.LeaseLostError, match="the lock 'export #1' "), lock as second:
        voters.lose(second.name)


def test_decorated_coroutines_exclude_each_other_by_name(voters: quorate.Voters) -> None:
    inside: list[int] = []

    class Shop:
        @voters.lock_all(lambda self, *carts: carts)
        async def merge(self, *carts: int) -> list[int]:
            assert not set(carts) & set(inside)
            inside.extend(carts)
            await asyncio.sleep(0.01)
            for cart in carts:
                inside.remove(cart)
            return [quorate.current_lease().terms[cart] for cart in carts]

    async def main() -> list[list[int]]:
        return await asyncio.gather(*(Shop().merge(*carts) for carts in [(901, 902), (902, 901), (903,)] * 2))

    assert inspect.iscoroutinefunction(Shop.merge)
    assert [len(terms) for terms in asyncio.run(main())] == [2, 2, 1] * 2


def test_decorator_rejects_generators_and_invalid_templates() -> None:
    voters = quorate.testing.Voters()

    def rows(table: object) -> Iterator[None]:
        yield

    async def async_rows() -> AsyncIterator[None]:
        yield

    async def work(order: object) -> None:
        pytest.fail("it has no lock")

    unfit: list[Any] = [rows, async_rows, contextlib.contextmanager(rows)]
    for generator in unfit:
        with pytest.raises(TypeError, match=r"is a generator.*use `with`"):
            voters.lock("unfit")(generator)
    with pytest.raises(TypeError, match="has returned a coroutine"):
        voters.lock("unfit")(functools.wraps(work)(lambda: work(1)))()  # type: ignore[unused-coroutine]
    with pytest.raises(quorate.SettingError, match=r"\{id\} .* not a parameter .* one of these: order"):
        voters.lock("order-{id}")(work)
    with pytest.raises(quorate.SettingError, match="not a template"):
        voters.lock("order-{order")(work)
    for value in object(), {"a", "b"}:
        with pytest.raises(quorate.SettingError, match="differs between processes"):
            asyncio.run(voters.lock("order-{order}")(work)(value))
    with pytest.raises(quorate.SettingError, match="decorator only"):
        voters.lock(lambda: "name").acquire()


def test_lock_reports_holder(voters: quorate.Voters) -> None:
    lock = voters.lock("who has it")

    async def ask() -> tuple[bool, quorate.Holder | None]:
        return await lock.locked_async(), await lock.holder_async()

    with voters.lock("who has it", identity="first") as lease:
        holder = quorate.Holder("first", lease.term, "who has it", 0)
        assert (lock.locked(), lock.holder()) == asyncio.run(ask()) == (True, holder)
        both = voters.lock_all(["nobody has it", "who has it"])
        assert both.locked() and both.holders() == [holder]
    assert (lock.locked(), lock.holder()) == asyncio.run(ask()) == (False, None)


def test_holder_query_handles_new_client_foreign_lock_and_outage(one_server: Servers) -> None:
    with one_server.voters().lock("first call") as lease:
        assert one_server.voters().lock("first call").locked()
        assert (holder := one_server.voters().lock("first call").holder()) and holder.term == lease.term
    one_server[0].client.set("quorate:{foreign holder}:lease", "theirs", ex=60)
    assert one_server.voters().lock("foreign holder").holder() == (None, None, "foreign holder", 0)
    with pytest.raises(quorate.VotersMissingError):
        quorate.Voters(f"redis://127.0.0.1:{free_port()}").lock("first call").locked()


def test_reserved_name_is_taken_on_the_former_server(one_server: Servers) -> None:
    one_server[0].client.set("quorate:{reserved}:lease", "held at 17 by quorate:ab", ex=60)
    lock = one_server.voters().lock("reserved", wait=0)
    assert lock.locked()
    with pytest.raises(quorate.TakenError, match="held on the former server") as taken, lock:
        pass
    assert taken.value.reserved


def test_lock_all_does_not_deadlock_in_any_order(voters: quorate.Voters) -> None:
    balances = {"left": 0, "right": 0}

    def transfer(names: list[str]) -> None:
        with voters.lock_all(names, wait=WAIT_TIMEOUT):
            seen = dict(balances)
            time.sleep(0.002)
            balances.update({name: seen[name] + 1 for name in names})

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(transfer, [["left", "right"], ["right", "left", "right"]] * 6))
    assert balances == {"left": 12, "right": 12}


def test_lock_all_acquires_all_or_none(voters: quorate.Voters) -> None:
    with voters.lock("all-2"), pytest.raises(quorate.TakenError, match="all-2"):
        voters.lock_all(["all-1", "all-2"], wait=0).acquire()
    with voters.lock_all(["all-2", "all-1"], wait=WAIT_TIMEOUT) as lease:
        assert lease and lease.verify() and lease.wait(0) is None and list(lease.terms) == ["all-1", "all-2"]
        with pytest.raises(TypeError, match=r"lease\.terms"):
            _ = lease.term
    assert not voters.lock_all(["all-1", "all-2"]).locked()
    for names, text in [("ab", "must be a collection"), ([], "at least one"), (["a", ""], "must not be empty")]:
        with pytest.raises(quorate.SettingError, match=text):
            voters.lock_all(names).acquire()


def test_name_types_normalize_to_same_lock(voters: quorate.Voters) -> None:
    class Kind(str, enum.Enum):  # noqa: UP042 - unlike a StrEnum, its `str()` is not its value
        ORDERS = "kind orders"

    known = uuid.UUID(int=5)
    forms: list[tuple[Any, str]] = [
        (4242, "4242"),
        (known, "00000000-0000-0000-0000-000000000005"),
        ("forme\u0301".encode(), "form\u00e9"),
        (b"\xff\x00", "ff00"),
        (known.bytes, known.hex),
        (Kind.ORDERS, "kind orders"),
    ]
    for name, text in forms:
        with voters.lock(name) as lease:
            assert lease.name == text and lease.terms[name] == lease.term and voters.lock(text).locked()
            assert name in lease.terms and lease.terms.get(name) == lease.term and lease.terms == {text: lease.term}
    with voters.election(4243).campaign() as leadership:
        assert leadership.name == "4243"
    wrong: list[Any] = [True, 1.5, None]
    for name in wrong:
        with pytest.raises(quorate.SettingError, match="an int, a UUID or bytes"):
            voters.lock(name)


def test_limit_caps_concurrent_holders(voters: quorate.Voters) -> None:
    lock, one_try = voters.lock("exports", limit=3, wait=WAIT_TIMEOUT), voters.lock("exports", limit=3, wait=0)
    inside, may_leave = threading.Barrier(4, timeout=WAIT_TIMEOUT), threading.Event()
    names = ["exports", "exports\xa0#1", "exports\xa0#2"]

    def export() -> int:
        with lock as lease:
            inside.wait()
            may_leave.wait(WAIT_TIMEOUT)
            assert lease, "no other thread has released it"
            assert lease.name == names[lease.slot]
            return lease.slot

    with ThreadPoolExecutor() as threads:
        slots = [threads.submit(export) for _ in range(3)]
        inside.wait()
        try:
            assert lock.locked() and [holder.slot for holder in lock.holders()] == [0, 1, 2]
            with pytest.raises(quorate.TakenError, match="all 3 slots of 'exports' are held"):
                one_try.acquire()
        finally:
            may_leave.set()
        first, second = lock.acquire(), lock.acquire()
    assert sorted(slot.result() for slot in slots) == [0, 1, 2]
    assert not lock.locked()
    lock.release()
    assert first and not second
    lock.release()
    assert not first


@pytest.mark.parametrize("is_async", [True, False])
def test_hold_at_most_releases_lock_of_hung_work(voters: quorate.Voters, is_async: bool) -> None:
    name = f"hangs {is_async}"
    lock = voters.lock(name, ttl=4, hold_at_most=0.2)

    async def hang() -> None:
        async with lock:
            await asyncio.sleep(2 * WAIT_TIMEOUT)

    with pytest.raises(quorate.LeaseLostError):
        if is_async:
            asyncio.run(hang())
        with lock as lease, ThreadPoolExecutor() as threads:
            assert not is_async
            assert lease.wait(WAIT_TIMEOUT) == "held-too-long" and not lease
            with threads.submit(voters.lock(name, ttl=4, wait=WAIT_TIMEOUT).acquire).result():
                assert lease.remaining() == 0


@pytest.mark.parametrize(
    ("settings", "text"),
    [
        ({"name": "two\nlines"}, "control character"),
        ({"ttl": 0.5, "limit": 2, "wait": 5}, "ttl"),
        ({"limit": 0}, "limit = 0 must be a whole number from 1 to 64"),
        ({"hold_at_most": 0}, "hold_at_most.* more than zero"),
        ({"hold_at_most": 1, "hold_at_least": 2}, "is above hold_at_most"),
    ],
)
def test_invalid_lock_settings_are_rejected(voters: quorate.Voters, settings: dict[str, Any], text: str) -> None:
    with pytest.raises(quorate.SettingError, match=text):
        voters.lock(**{"name": "settings", **settings}).acquire()


def test_cached_settings_do_not_hide_a_wrong_type(voters: quorate.Voters) -> None:
    voters.lock("cached", limit=1, ttl=1)
    wrong: list[dict[str, Any]] = [{"limit": True}, {"limit": 1.0}, {"ttl": True}, {"ttl": [1]}]
    for settings in wrong:
        with pytest.raises(quorate.SettingError, match=f"^{next(iter(settings))} = "):
            voters.lock("cached", **{"limit": 1, "ttl": 1, **settings})
