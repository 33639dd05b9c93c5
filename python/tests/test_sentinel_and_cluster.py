"""Sentinel and Redis Cluster clients and URLs, against real servers that require passwords and certificates."""

import asyncio
import pickle
import uuid
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from typing import Any
from urllib.parse import quote

import pytest
import quorate
import quorate.compat
import redis
import redis.asyncio
import valkey
import valkey.asyncio
from conftest import WAIT_TIMEOUT, Certificate, Server, eventually, free_port
from django.conf import settings  # type: ignore[import-untyped]

PASSWORD, SENTINEL_PASSWORD = "s3cret/?#@:&+%,", "0ther/?#@:&+%,"
HOST = "127.0.0.1"
SENTINELS: list[Any] = [redis.Sentinel, redis.asyncio.Sentinel, valkey.Sentinel, valkey.asyncio.Sentinel]

if not settings.configured:
    settings.configure()


class Node(Server):
    """A server with a TLS port and a plain port."""

    def __init__(self, group: Group, *options: str, password: str = PASSWORD, sentinel: str = "") -> None:
        # Another process may take one of its ports before it starts.
        for tries_left in reversed(range(5)):
            self.tls_port, self.bus_port = free_port(), free_port()
            ports = [*group.certificate.options(self.tls_port), "--cluster-port", str(self.bus_port)]
            folder = group.folders.mktemp("node")
            try:
                own = ["--tls-replication", "yes", "--logfile", "log"]
                super().__init__(folder, *ports, *own, *options, password=password, sentinel=sentinel)
                break
            except AssertionError:
                self.stop()
                assert tries_left, (folder / "log").read_text()
        group.append(self)

    def execute(self, *command: object) -> Any:
        return self.client.execute_command(*command)  # type: ignore[no-untyped-call]


class Group(list[Node]):
    def __init__(self, folders: pytest.TempPathFactory) -> None:
        self.folders, self.certificate = folders, Certificate(folders.mktemp("certificate"))
        file, key = self.certificate.file, self.certificate.key
        self.files = {"ssl_ca_certs": file, "ssl_certfile": file, "ssl_keyfile": key}
        self.tls: dict[str, Any] = {"ssl": True, **self.files}
        self.query = "&".join(f"{name}={quote(path)}" for name, path in self.files.items())


@pytest.fixture
def group(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Group]:
    group = Group(tmp_path_factory)
    yield group
    for node in group:
        node.stop()


def start_sentinels(group: Group) -> tuple[list[Node], list[Node]]:
    """Start a primary, its replica, and three Sentinels that announce the servers' TLS ports."""
    options = ["--masterauth", PASSWORD, "--repl-diskless-sync-delay", "0"]
    primary = Node(group, *options)
    replica = Node(group, *options, "--replicaof", HOST, str(primary.tls_port))
    eventually("the replica follows", lambda: replica.execute("INFO")["master_link_status"] == "up")
    lines = f'sentinel monitor shop {HOST} {primary.tls_port} 2\nsentinel auth-pass shop "{PASSWORD}"\n'
    return [primary, replica], [Node(group, password=SENTINEL_PASSWORD, sentinel=lines) for _ in range(3)]


def assert_grants_locks(server: object, exists: Callable[[str], object]) -> None:
    voters, name = quorate.Voters(server), uuid.uuid4().hex
    assert repr(voters) == "<Voters a>"
    with pickle.loads(pickle.dumps(voters)).lock(name, wait=WAIT_TIMEOUT, ttl=3):
        assert exists(f"{{{name}}}:lease")


def test_sentinel_clients_and_urls_resolve_to_primary(group: Group) -> None:
    (primary, _), sentinels = start_sentinels(group)
    observer = redis.Redis(HOST, primary.port, db=2, password=PASSWORD)
    with_tls, without = [(HOST, node.tls_port) for node in sentinels], [(HOST, node.port) for node in sentinels]
    own, login = {"password": SENTINEL_PASSWORD}, {"password": PASSWORD, "db": 2, **group.tls}
    addresses = ",".join(f"{host}:{port}" for host, port in with_tls)
    url = (
        f"rediss+sentinel://:{quote(PASSWORD, '')}@{addresses}/shop/2?sentinel_password={quote(SENTINEL_PASSWORD, '')}"
    )
    options = {
        "CONNECTION_FACTORY": "django_redis.pool.SentinelConnectionFactory",
        "SENTINELS": with_tls,
        "SENTINEL_KWARGS": {**own, **group.tls},
        "CONNECTION_POOL_KWARGS": {"password": PASSWORD, **group.tls},
    }
    cache = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": "redis://shop/2", "OPTIONS": options}
    clients = [kind(with_tls, sentinel_kwargs={**own, **group.tls}, **login).master_for("shop") for kind in SENTINELS]
    mixed = SENTINELS[0](without, sentinel_kwargs=own).master_for("shop", **login)
    assert clients[0].ping() and mixed.ping()
    for server in (*clients, mixed, cache, f"{url}&{group.query}"):
        assert_grants_locks(server, lambda key: observer.exists(f"quorate:{key}"))


def test_sentinel_failover_does_not_overlap_holders(group: Group) -> None:
    (_, replica), sentinels = start_sentinels(group)

    def voters(order: list[Node]) -> quorate.Voters:
        manager = SENTINELS[0]([(HOST, node.port) for node in order], sentinel_kwargs={"password": SENTINEL_PASSWORD})
        return quorate.Voters(manager.master_for("shop", password=PASSWORD, **group.tls))

    def fails_over() -> bool:
        # The command fails until the Sentinel has discovered the replica.
        with suppress(redis.ResponseError):
            return bool(sentinels[0].execute("SENTINEL", "FAILOVER", "shop"))
        return False

    def names_replica(sentinel: Node) -> bool:
        return str(replica.tls_port) in str(sentinel.execute("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "shop"))

    # The old primary takes writes for ten seconds more, so only the Sentinels can tell the holder in time.
    first = voters(sentinels).lock("invoice", wait=WAIT_TIMEOUT, ttl=3).acquire()
    eventually("the failover begins", fails_over)
    for node in sentinels:
        eventually("it names the replica", partial(names_replica, node))
    with voters(sentinels[::-1]).lock("invoice", wait=WAIT_TIMEOUT, ttl=3) as second:
        assert not first and second.term > first.term
        assert replica.client.exists("quorate:{invoice}:lease")


def test_sentinel_order_does_not_change_voter_url() -> None:
    addresses = [("s2", 26379), ("::1", 26379), ("s1", 26380)]
    clients = [kind(order).master_for("a shop") for kind in SENTINELS for order in (addresses, addresses[::-1])]
    urls = {quorate.Voters(client)._servers["a"] for client in clients}
    assert urls == {"redis+sentinel://[::1]:26379,s1:26380,s2:26379/a%20shop/0"}


def start_cluster(group: Group) -> None:
    """Start a cluster of three shards."""
    for number in range(3):
        node = Node(group, "--cluster-enabled", "yes", "--tls-cluster", "yes")
        node.execute("CLUSTER", "ADDSLOTSRANGE", number * 5462, min(16383, number * 5462 + 5461))
        node.execute("CLUSTER", "SET-CONFIG-EPOCH", number + 1)
        for other in group[:number]:
            node.execute("CLUSTER", "MEET", HOST, other.tls_port, other.bus_port)
    eventually(
        "the cluster is up", lambda: all("cluster_state:ok" in str(node.execute("CLUSTER", "INFO")) for node in group)
    )


def test_cluster_voter_uses_only_startup_nodes(group: Group) -> None:
    start_cluster(group)
    library: Any
    login, encoded = {"password": PASSWORD, **group.tls}, quote(PASSWORD, "")
    addresses = sorted(f"{HOST}:{node.tls_port}" for node in group)
    observer: Any = redis.RedisCluster(HOST, group[0].port, password=PASSWORD)

    def voter_nodes(server: object) -> str:
        """Check that `server` grants locks, and return the node addresses in its voter URL."""
        assert_grants_locks(server, lambda key: observer.exists(f"{{quorate}}:{key}"))
        return quorate.Voters(server)._servers["a"].split("@")[1].split("?")[0]

    assert voter_nodes(observer) == f"{HOST}:{group[0].port}"
    assert voter_nodes(f"rediss+cluster://:{encoded}@{','.join(addresses)}?{group.query}")
    runner = asyncio.Runner()
    for library in (redis, redis.asyncio):
        nodes = [library.cluster.ClusterNode(HOST, node.tls_port) for node in group]
        # Load balancing makes the asyncio client install its own redis_connect_func too.
        spread = redis.cluster.LoadBalancingStrategy.ROUND_ROBIN
        every = library.RedisCluster(startup_nodes=nodes[::-1], load_balancing_strategy=spread, **login)
        single = library.RedisCluster.from_url(f"rediss://:{encoded}@{addresses[0]}?{group.query}")
        if library is redis.asyncio:
            runner.run(single.initialize())
        assert len(single.get_nodes()) == 3
        assert (voter_nodes(every), voter_nodes(single)) == (",".join(addresses), addresses[0])
        if library is redis.asyncio:
            runner.run(single.aclose())
    runner.close()
    assert quorate.compat.Redlock([observer]).lock("by redlock", 3000)
