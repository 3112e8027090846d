"""Both clients with default options while the members, the leader or the access rules change."""

import asyncio
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from faces import FLAVOURS, client
from rig.cluster import ClusterNode, free_ports, ids
from rig.node import tool
from scripted_node import Scripted, answer
from write_load import Load

from nexadb import AsyncNexaClient, AuthenticationError, NexaClient, WriteConcernError
from nexadb._async import connection as async_connection
from nexadb._core import topology
from nexadb._core.messages import ERROR, Request
from nexadb._sync import connection as sync_connection
from nexadb.events import CommandEvent


async def until(condition, what):
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        await asyncio.sleep(0.01)


def known(db):
    return getattr(db, "inner", db)._engine.topology.servers


def in_threads(pool, work):
    """Runs `work(flavour)` for both clients at the same time."""
    return [pool.submit(asyncio.run, work(flavour)) for flavour in FLAVOURS]


def test_an_idle_client_learns_members_that_are_added_later(make_cluster, tmp_path):
    cluster = make_cluster(1)
    first = cluster[0]

    def grow():
        for name, port in zip(("n2", "n3"), free_ports(2), strict=True):
            node = ClusterNode(tmp_path / name, name, port, "--memory", "64MiB", "--threads", "1")
            node.follows = first.address
            cluster.nodes.append(node)
            node.start()
            cluster.wait_followers(node)
            cluster.wait(lambda: not tool("cluster", "add", first.address, "--name", name, "--address", node.address).returncode, name)  # noqa: B023
        cluster.wait(lambda: all(len(node.replication()["members"]) == 3 for node in cluster.nodes), "three members")

    async def run():
        async with client("sync", f"nexadb://{first.address}") as one, client("async", f"nexadb://{first.address}") as other:
            for db in (one, other):
                await db.create("c", {})
            await asyncio.to_thread(grow)
            await until(lambda: len(known(one)) > 1 and len(known(other)) > 1, "a second member")
            await one.create("c", {}, w=3)
            first.kill()
            for db in (one, other):
                await db.create("c", {})
            assert await other.count("c") == 5

    asyncio.run(run())
    asyncio.run(until(lambda: all(each.name != "nexadb-poll" for each in threading.enumerate()), "the polling thread to end"))


def test_a_counter_that_is_incremented_through_five_failovers_is_exact(make_cluster):
    cluster = make_cluster()
    uri = f"nexadb://{','.join(node.address for node in cluster.nodes)}/?serverSelectionTimeoutMS=30000"
    counts, numbers = dict.fromkeys(FLAVOURS, 0), []
    is_done = threading.Event()

    async def increment(flavour):
        async with client(flavour, uri) as db:
            while not is_done.is_set():
                numbers.append((await db.update("counters", "hits", {"$inc": {"n": 1}}, upsert=True))["n"])
                counts[flavour] += 1

    def wait_for_increments():
        targets = {flavour: count + 20 for flavour, count in counts.items()}
        cluster.wait(lambda: any(each.done() for each in workers) or all(counts[f] >= targets[f] for f in FLAVOURS), "increments")

    with ThreadPoolExecutor() as pool:
        workers = in_threads(pool, increment)
        try:
            for _ in range(5):
                wait_for_increments()
                cluster.failover()
            wait_for_increments()
        finally:
            is_done.set()
        assert [each.result() for each in workers] == [None, None]
    with NexaClient(uri) as db:
        assert db.get("counters", "hits")["n"] == sum(counts.values())
    assert sorted(numbers) == list(range(1, len(numbers) + 1))


def test_a_write_that_waits_on_a_deposed_leader_is_retried_and_waits_for_its_write_concern_again(make_cluster):
    cluster = make_cluster()
    old, heir, absent = cluster.nodes
    absent.kill()

    async def write(flavour):
        async with client(flavour, f"nexadb://{old.address}") as db:
            return (await db.create("c", {}, w=3))["id"]

    with ThreadPoolExecutor() as pool:
        writes = in_threads(pool, write)
        cluster.wait(lambda: len(ids(heir, "c")) == 2, "both writes on the heir")
        cluster.wait(lambda: not tool("switchover", old.address, "--to", heir.name).returncode, "switchover")
        cluster.wait(lambda: any(each.done() for each in writes) or heir.metric("nexadb_op_id_repeats_total") >= 2, "retries")
        assert not any(each.done() for each in writes), "a write ended although only two nodes have it"
        absent.start()
        assert sorted(each.result() for each in writes) == ids(absent, "c")


def test_writes_reads_and_change_streams_leave_a_frozen_leader(make_cluster, monkeypatch):
    # Without these limits, only the new leader can end the wait for the frozen one.
    for module in (async_connection, sync_connection):
        monkeypatch.setattr(module, "LOST_SECONDS", 3600.0)
    cluster = make_cluster()
    old, uri = cluster[0], f"nexadb://{cluster[0].address}"
    is_ready, is_frozen = threading.Barrier(7, timeout=30), threading.Event()

    async def connected(db):
        await db.ping()
        await until(lambda: len(known(db)) == 3, "the members")
        await asyncio.to_thread(is_ready.wait)
        await asyncio.to_thread(is_frozen.wait, 30)

    async def watch(flavour):
        async with client(flavour, uri) as db, db.collection("large").watch(heartbeat_ms=0) as stream:
            await connected(db)
            return sorted([(await stream.next(30_000)).key for _ in FLAVOURS])

    async def write_more_than_a_socket_holds(flavour):
        async with client(flavour, uri) as db:
            await connected(db)
            await db.collection("large").insert_many([{"_id": flavour, "text": "x" * (7 << 20)}])

    async def read(flavour):
        async with client(flavour, uri) as db:
            await connected(db)
            return await db.count("made")

    with Load("made", uri) as load, ThreadPoolExecutor(6) as pool:
        load.wait(20)
        streams, writes, reads = (in_threads(pool, work) for work in (watch, write_more_than_a_socket_holds, read))
        is_ready.wait()
        old.freeze()
        is_frozen.set()
        assert [each.result() for each in writes] == [None, None]
        assert [each.result() for each in streams] == [sorted(FLAVOURS)] * 2
        assert all(each.result() >= 20 for each in reads)
        old.thaw()
        load.wait(50)
    assert not load.failures
    with NexaClient("nexadb://" + ",".join(node.address for node in cluster.nodes[1:])) as db:
        load.judge(db.find("made"))


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_client_with_credentials_logs_in_when_the_first_user_appears(make_node, flavour):
    node = make_node().start()
    address = {"host": "127.0.0.1", "port": node.port}

    async def run():
        async with client(flavour, **address) as anonymous, client(flavour, **address, username="ann", password="secret") as db:
            await db.create("c", {"_id": "before"})
            async with db.collection("c").watch() as stream:
                await anonymous.create_user("ann", "secret", "admin")
                assert all(await asyncio.gather(*(db.get("c", "before") for _ in range(5))))
                await db.create("c", {"_id": "after"})
                assert (await stream.next(20_000)).key == "after"
            with pytest.raises(AuthenticationError):
                await anonymous.get("c", "before")
            await anonymous.close()
            connections = lambda: int(node.http("/metrics")[1].split("\nnexadb_connections ")[1].split()[0])  # noqa: E731
            await until(lambda: connections() == 1, "the replaced connection to close")

    asyncio.run(run())


def test_requests_in_flight_when_the_first_user_appears_do_not_fail(make_node):
    node = make_node().start()
    with Load("made", host="127.0.0.1", port=node.port, username="ann", password="secret") as load:
        load.wait(20)
        with NexaClient(host="127.0.0.1", port=node.port) as anonymous:
            anonymous.create_user("ann", "secret", "admin")
        load.wait(100)
    assert not load.failures


def succeed(send, kind, request_id):
    send(answer(request_id, {"_id": "k", "id": "k", "ids": ["k"], "count": 1}))


@pytest.mark.parametrize("flavour", FLAVOURS)
@pytest.mark.parametrize("w", [None, 1, "majority"])
def test_w_is_sent_exactly_when_the_program_names_it(flavour, w):
    async def run(port):
        async with client(flavour, host="127.0.0.1", port=port, w=w) as db, client(flavour, host="127.0.0.1", port=port) as plain:
            await db.create("c", {})
            await db.delete_user("ann")
            await plain.create("c", {}, w=w)
            for collection in (db.collection("c"), plain.collection("c").with_options(w=w)):
                async with collection.bulk_writer() as writer:
                    await writer.insert({})

    with Scripted(None, succeed) as node:
        asyncio.run(run(node.port))
    assert [fields.get("w", "absent") for _, fields in node.requests] == [w or "absent"] * 5


@pytest.mark.parametrize(
    ("reason", "options"),
    [("it was not reached in time", {}), ("the leadership changed before it was known", {"retry_writes": False})],
)
def test_other_write_concern_errors_reach_the_program(reason, options):
    def refuse(send, kind, request_id):
        send(answer(request_id, {"code": "WRITE_CONCERN_TIMEOUT", "error": reason}, ERROR))

    async def run(port):
        async with AsyncNexaClient(host="127.0.0.1", port=port, **options) as db:
            with pytest.raises(WriteConcernError):
                await db.create("c", {})

    with Scripted(None, refuse) as node:
        asyncio.run(run(node.port))
    assert [kind for kind, _ in node.requests] == [Request.CREATE]


def test_a_read_replica_is_discovered_and_dropped(make_cluster, tmp_path):
    cluster = make_cluster(1)
    replica = ClusterNode(tmp_path / "r1", "r1", *free_ports(1), "--memory", "64MiB", "--threads", "1")
    replica.follows = cluster[0].address
    cluster.nodes.append(replica)
    replica.start()
    cluster.wait_followers(replica)

    async def main():
        address = f"nexadb://{cluster[0].address}/?readPreference=secondary"
        async with client("sync", address) as first, client("async", address) as second:
            for key, db in enumerate((first, second)):
                await db.create("c", {"_id": key})
                assert (await db.get("c", key))["_id"] == key
            replica.kill()
            await until(lambda: len(known(first)) == len(known(second)) == 1, "the replica to be dropped")

    asyncio.run(main())


def test_a_client_that_only_reads_leaves_a_deposed_leader(make_cluster, monkeypatch):
    monkeypatch.setattr(topology, "REFRESH_SECONDS", 3600.0)
    cluster = make_cluster()

    async def run(flavour):
        asked = []
        async with client(flavour, f"nexadb://{cluster[0].address}") as db, client(flavour, f"nexadb://{cluster[0].address}") as idle:
            db.add_listener(lambda event: asked.append(event.address) if isinstance(event, CommandEvent) else None)
            for each in (db, idle):
                await each.get("c", "k")
            await until(lambda: not idle._engine.topology.is_in_use, "a poll")
            await asyncio.to_thread(cluster.switchover)
            leader = cluster.wait_leader()
            assert (await idle.slow_queries())["node"] == leader.address
            deadline = time.monotonic() + 20
            while asked[-1][1] != leader.port:
                assert time.monotonic() < deadline, "reads still go to the deposed leader"
                await db.get("c", "k")

    for flavour in FLAVOURS:
        asyncio.run(run(flavour))


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_nodes_with_copies_of_one_id_are_distinct(flavour):
    def others(send, kind, request_id):
        send(answer(request_id, {}))

    with (
        Scripted(None, others, node_id="copied", role_in_cluster="leader") as leader,
        Scripted(None, others, node_id="copied", role_in_cluster="follower", leader=f"127.0.0.1:{leader.port}") as follower,
    ):

        async def run():
            async with client(flavour, f"nexadb://127.0.0.1:{follower.port}") as db:
                assert await db.get("c", "k") == {"_id": "first"}

        asyncio.run(run())
