"""Leases, snapshots, temporary space, buffers and connections are charged to the database that holds them."""
import os
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest

from rig import wire
from rig.gateway import Http
from rig.node import Node, metric
from rig.tenants import add_user, limit, log_in, secure
from rig.waiting import wait_until

MakeNode = Callable[..., Node]
LEASE_COUNT_MAX = 1024


def connect(node: Node, database: str) -> wire.Wire:
    link = node.wire()
    link.connect(dialect="plain", database=database, features=["transactions", "stream", "request_id"])
    return link


def lease(link: wire.Wire, **fields: object) -> bytes:
    return link.ok(wire.LEASE_SNAPSHOT, **fields)["snapshot"]


def begin(link: wire.Wire, token: bytes) -> wire.Answer:
    response = link.ask(wire.BEGIN, {"txn": 9, "read_only": True, "snapshot": token})
    link.ok(wire.ABORT, txn=9)
    return response


def open_cursor(link: wire.Wire, **query: object) -> None:
    """It uses up its credit, and then waits."""
    link.send(wire.QUERY, {"collection": "c", "stream": True, "batch_size": 1, **query}, request_id=1)
    assert [link.recv().type for _ in range(3)] == [wire.STREAM_START, wire.STREAM_CHUNK, wire.STREAM_CHUNK]


@pytest.mark.parametrize("named", ["other", "shop"])
def test_a_tenant_displaces_only_its_own_leases_whichever_database_it_names(make_node: MakeNode, named: str) -> None:
    node = make_node().start()
    with secure(node) as admin:
        for database in ("shop", "other"):
            admin.ok(wire.CREATE, database=database, collection="c", data={})
            add_user(admin, database, databases={database: "read"})
        with log_in(node, "shop", features=["transactions"]) as quiet, log_in(node, "other", features=["transactions"]) as busy:
            kept = lease(quiet)
            tokens = [lease(busy, database=named) for _ in range(LEASE_COUNT_MAX)]
            assert begin(quiet, kept).code is None
            assert "1024 leases" in begin(busy, tokens[0]).value["error"]
            assert quiet.ok(wire.GET_DATABASE_STATS)["snapshot_leases"] == 1
    assert metric(node, 'nexadb_database_snapshot_leases{database="shop"}') == 1


def test_a_successor_has_neither_the_leases_nor_the_connections_of_its_predecessor(make_node: MakeNode) -> None:
    node = make_node().start()
    with secure(node) as admin:
        def create() -> None:
            admin.ok(wire.CREATE, collection="c", data={})
            limit(admin, max_connections=1)

        create()
        add_user(admin, "app")
        with log_in(node, "app", features=["transactions"]) as old, log_in(node, "app") as new:
            token = lease(old)
            old.ok(wire.COUNT, collection="c")
            assert new.ask(wire.COUNT, {"collection": "c"}).code == "QUOTA_EXCEEDED"
            admin.ok(wire.DROP_DATABASE, database="shop")
            create()
            new.ok(wire.COUNT, collection="c")
            lost = begin(old, token)
            assert lost.code == "SNAPSHOT_LOST" and "dropped" in lost.value["error"]
            assert "snapshot_leases" not in admin.ok(wire.GET_DATABASE_STATS)


def test_snapshots_end_before_the_disk_refuses_a_write(make_node: MakeNode, make_disk: Callable[[str, int], Path], tmp_path: Path) -> None:
    make_disk("volume", 128)
    node = make_node("volume/data", output=tmp_path / "node.log").start()
    with connect(node, "busy") as writer, connect(node, "idle") as reader, connect(node, "idle") as streamer:
        reader.insert("c", [{"n": n} for n in range(10)])
        first = lease(reader)
        reader.ok(wire.BEGIN, txn=1, read_only=True)
        open_cursor(streamer)
        for _ in range(1000):
            writer.ok(wire.BATCH_WRITE, collection="c", operations=[{"op": "put", "data": {"_id": n, "pad": os.urandom(20_000)}} for n in range(10)])
            lease(reader)
        responses = [begin(reader, first), streamer.recv(), reader.ask(wire.COUNT, {"txn": 1, "collection": "c"})]
        assert [each.code for each in responses] == ["SNAPSHOT_LOST", "SNAPSHOT_LOST", "TRANSACTION_ABORTED"]
        assert all("disk-reserve" in each.value["error"] for each in responses)
    assert metric(node, "nexadb_snapshots_reclaimed_total") >= 3


def test_a_database_takes_its_share_of_the_temporary_space_from_idle_cursors(make_node: MakeNode) -> None:
    """A sort of these 48 MB spills, and the space holds two."""
    node = make_node("node", "--memory", "256MiB", "--durability", "os", "--max-temp-space", "100MiB").start()
    with connect(node, "greedy") as first, connect(node, "greedy") as second, connect(node, "modest") as other:
        for link in (first, other):
            link.insert("c", [{"v": n * 7 % 6000, "pad": "p" * 8000} for n in range(6000)], batch=500)
        for link in (first, second):
            open_cursor(link, sort="v")
        assert other.ok(wire.GET_DATABASE_STATS, database="greedy")["temporary_bytes"] > 80 << 20
        assert [each["v"] for each in other.ok(wire.QUERY, collection="c", projection=["v"], sort="v", skip=5990)] == list(range(5990, 6000))
        wait_until(lambda: metric(node, 'nexadb_database_temporary_bytes{database="greedy"}') < 50 << 20, "the end of one cursor")


def ask_for_all(node: Node, transport: str) -> wire.Wire:
    """Sends a query for the 14 MB of the database `slow`, and reads nothing."""
    link = wire.Wire(node.http_port if transport == "http" else node.port, receive_buffer=128 << 10)
    if transport == "http":
        link.raw(b"POST /databases/slow/collections/c/query HTTP/1.1\r\nHost: localhost\r\n"
                 b'Content-Type: application/json\r\nContent-Length: 14\r\n\r\n{"limit": 900}')
    else:
        link.send(wire.QUERY, {"database": "slow", "collection": "c", "limit": 900})
    return link


@contextmanager
def slow_readers(node: Node, transport: str, count: int) -> Iterator[None]:
    """Each reads about 600 KB per second, which is too fast to count as stalled."""
    done = threading.Event()

    def read(link: wire.Wire) -> None:
        link.socket.setblocking(False)
        while not done.wait(0.1):
            with suppress(BlockingIOError, ConnectionError):
                link.socket.recv(64 << 10)

    with ExitStack() as stack:
        for _ in range(count):
            thread = threading.Thread(target=read, args=(stack.enter_context(ask_for_all(node, transport)),))
            thread.start()
            stack.callback(thread.join)
        stack.callback(done.set)
        yield


def node_with_large_results(make_node: MakeNode) -> Node:
    node = make_node("node", "--http-port", "0", "--memory", "256MiB", "--durability", "os", "--request-timeout", "120s").start()
    for database in ("slow", "other"):
        with connect(node, database) as link:
            link.insert("c", [{"_id": n, "pad": "p" * 16_000} for n in range(900)], batch=100)
    return node


@pytest.mark.parametrize("transport", ["nexa", "http"])
def test_slow_readers_give_way_to_another_database(make_node: MakeNode, transport: str) -> None:
    """In the order of arrival, the query would wait for all these responses."""
    node = node_with_large_results(make_node)
    with node.wire() as other, slow_readers(node, transport, 24):
        wait_until(lambda: metric(node, "nexadb_buffer_waiters") >= 2, "responses that wait for buffers")
        found = other.ok(wire.QUERY, database="other", collection="c", limit=900, timeout_ms=10_000)
        assert [each["_id"] for each in found] == list(range(900))
    wait_until(lambda: metric(node, "nexadb_buffered_bytes") == 0, "the release of all buffers")


def test_responses_that_gave_up_their_work_memory_arrive_whole(make_node: MakeNode) -> None:
    node = node_with_large_results(make_node)
    with connect(node, "other") as other, ExitStack() as stack, ThreadPoolExecutor(4) as pool:
        with slow_readers(node, "nexa", 2):
            wait_until(lambda: metric(node, "nexadb_buffered_bytes") > 20 << 20, "full buffers")
            waiting = [pool.submit(stack.enter_context(ask_for_all(node, "nexa")).recv) for _ in range(4)]
            wait_until(lambda: metric(node, "nexadb_buffer_waiters") >= 3 or waiting[0].done(), "responses that wait for buffers")
            pipeline = [{"$group": {"_id": None, "all": {"$push": "$pad"}}}, {"$project": {"_id": 0, "n": {"$size": "$all"}}}]
            assert other.ok(wire.AGGREGATE, collection="c", pipeline=pipeline, timeout_ms=15_000) == [{"n": 900}]
        assert [[each["_id"] for each in response.result().value] for response in waiting] == [list(range(900))] * 4


def test_a_database_takes_its_share_of_the_transactions(make_node: MakeNode) -> None:
    """The last 4 of 8 are shared."""
    node = make_node("node", "--max-transactions", "8").start()
    with connect(node, "greedy") as greedy, connect(node, "modest") as modest:
        for link in (greedy, modest):
            link.ok(wire.CREATE, collection="c", data={})
        for number in range(8):
            greedy.ok(wire.BEGIN, txn=number)
            greedy.ok(wire.CREATE, txn=number, collection="c", data={})
        assert [modest.ask(wire.BEGIN, {"txn": number}).code for number in range(3)] == [None, None, "OVERLOADED"]
        assert greedy.ask(wire.BEGIN, {"txn": 8}).code == "OVERLOADED"
        codes = [greedy.ask(wire.COMMIT, {"txn": number}).code for number in range(8)]
        assert (codes.count(None), codes.count("TRANSACTION_LOST")) == (6, 2)
        assert greedy.ok(wire.COUNT, collection="c")["count"] == 1 + 6
        for number in range(2):
            modest.ok(wire.COMMIT, txn=number)


def test_idle_transactions_leave_work_memory_to_other_databases(make_node: MakeNode) -> None:
    """Three quarters of 80 MiB hold fewer than 60 transactions of more than 1 MiB."""
    def write(link: wire.Wire, number: int) -> str | None:
        link.ok(wire.BEGIN, txn=number)
        response = link.ask(wire.CREATE, {"txn": number, "collection": "c", "data": {"pad": "x" * (1 << 20)}})
        return response.code and response.value["cause"]

    node = make_node("node", "--memory", "256MiB", "--durability", "os", "--transaction-timeout", "10m").start()
    with connect(node, "greedy") as greedy, connect(node, "modest") as modest:
        for link in (greedy, modest):
            link.ok(wire.CREATE, collection="c", data={})
        codes = [write(greedy, number) for number in range(80)]
        assert [write(modest, number) for number in range(4)] == [None] * 4
        assert set(codes) == {None, "OVERLOADED"} and 20 < codes.count(None) < 60
        for number in range(10):
            greedy.ok(wire.ABORT, txn=number)
        for number in range(4):
            modest.ok(wire.COMMIT, txn=number)
        assert write(greedy, 80) is None


def test_a_database_takes_its_share_of_the_change_streams(make_node: MakeNode) -> None:
    def subscribe(link: wire.Wire, database: str, number: int) -> str | None:
        return link.ask(wire.SUBSCRIBE_CHANGES, {"database": database, "collection": "c"}, request_id=number).code

    node = make_node("node", "--max-node-subscriptions", "4").start()
    with connect(node, "greedy") as greedy, connect(node, "modest") as modest:
        for link in (greedy, modest):
            link.ok(wire.CREATE, collection="c", data={})
        assert [subscribe(greedy, "greedy", number) for number in range(1, 6)] == [None] * 4 + ["OVERLOADED"]
        assert [subscribe(modest, "modest", number) for number in range(1, 4)] == [None, None, "OVERLOADED"]
        assert [greedy.recv().code for _ in range(2)] == ["OVERLOADED"] * 2
        assert subscribe(greedy, "greedy", 6) == "OVERLOADED"
        assert metric(node, "nexadb_subscriptions") == 4


def test_sequential_http_requests_need_one_connection_on_any_event_loop(make_node: MakeNode) -> None:
    node = make_node("node", "--http-port", "0", "--threads", "4").start()
    with secure(node) as admin:
        admin.ok(wire.CREATE, collection="c", data={"_id": "a"})
        key = admin.ok(wire.CREATE_USER, username="app", password="made-up", role="write", limits={"max_connections": 1})["api_key"]
        limit(admin, max_connections=1)
        browsers = [Http(node, X_API_Key=key) for _ in range(8)]
        assert {api("GET", "/databases/shop/collections/c/a")[0] for api in browsers * 2} == {200}
        with log_in(node, "app") as app:
            app.ok(wire.COUNT, collection="c")
            assert {api("GET", "/databases/shop/collections/c/a")[0] for api in browsers} == {429}
