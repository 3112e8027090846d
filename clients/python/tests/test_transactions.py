"""Transactions of both clients: results, retries, failures inside the function, and lost commits."""

import asyncio
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
from faces import FLAVOURS, client
from rig.node import tool

import nexadb
from nexadb._core.codec import decode
from nexadb._core.frames import HEADER
from nexadb._core.messages import Request

both = pytest.mark.parametrize("flavour", FLAVOURS)


def run(flavour, port, main, **options):
    async def with_client():
        async with client(flavour, **{"hosts": (("127.0.0.1", port),), **options}) as db:
            return await main(db)

    return asyncio.run(with_client())


class Relay:
    """Records the requests to a node, and cuts the connection at the first COMMIT.

    `cut` is "before" (the node never gets it), "after" (its response is dropped) or "forever" (also every later one).
    """

    def __init__(self, port, cut=None):
        self.target, self.cut, self.requests = port, cut, []
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        with suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, near):
        is_muted = threading.Event()

        def back():
            with suppress(OSError):
                while (data := far.recv(65536)) and not is_muted.is_set():
                    near.sendall(data)
                near.shutdown(socket.SHUT_RDWR)

        with suppress(OSError), near, socket.create_connection(("127.0.0.1", self.target)) as far, near.makefile("rb") as stream:
            for each in (near, far):
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=back, daemon=True).start()
            while len(header := stream.read(HEADER.size)) == HEADER.size:
                kind, flags, length = HEADER.unpack(header)[2:]
                body = stream.read(length)
                if kind not in (Request.CONNECT, Request.BIND):
                    self.requests.append((kind, decode(body[4 * (flags & 1) :])))
                if kind == Request.COMMIT and (cut := self.cut):
                    self.cut = cut if cut == "forever" else None
                    if cut != "after":
                        break
                    is_muted.set()
                far.sendall(header + body)
            far.shutdown(socket.SHUT_RDWR)

    @property
    def kinds(self):
        return [Request(kind).name for kind, _ in self.requests]


def increment(name, runs):
    async def function(tx):
        runs.append(None)
        counter = await tx.get(name, "n")
        return (await tx.update(name, "n", {"n": counter["n"] + 1 if counter else 1}, upsert=True))["n"]

    return function


@both
def test_it_sees_its_own_writes_and_commits_them_together(node, name, flavour):
    async def main(db):
        async def function(tx):
            items = tx.collection(name)
            await items.insert_many([{"_id": f"k{n}", "n": n} for n in range(5)])
            await tx.create(name, {"_id": "far"}, database="other")
            assert (await items.update_many({"n": {"$gte": 3}}, {"$inc": {"n": 10}})).modified == 2
            assert await items.delete_one({"n": 0})
            assert [each["n"] async for each in items.find(sort="n", batch_size=1)] == [1, 2, 13, 14]
            assert [len(page.documents) async for page in items.pages(size=3)] == [3, 1]
            assert [row async for row in tx.aggregate(name, [{"$count": "n"}])] == [{"n": 4}]
            assert await db.count(name) == 0
            return await items.distinct("n")

        assert await db.transaction(function) == [1, 2, 13, 14]
        assert (await db.count(name), await db.count(name, database="other")) == (4, 1)
        assert await db.transaction(lambda tx: tx.count(name), read_only=True) == 4

    run(flavour, node.port, main)


@both
def test_the_options_go_to_commit_only_and_an_empty_transaction_sends_nothing(node, name, flavour):
    async def main(db):
        assert await db.transaction(nothing) == 7
        assert relay.requests == []
        await db.transaction(increment(name, []), durability="os")
        assert getattr(db, "inner", db).position is not None

    async def nothing(tx):
        return 7

    with Relay(node.port) as relay:
        run(flavour, relay.port, main, w=1, read_concern="committed")
    assert relay.kinds == ["BEGIN", "READ", "UPDATE", "COMMIT"]
    _, read, update, commit = (payload for _, payload in relay.requests)
    assert (set(read[-1]), set(update[-1])) == ({"txn", "timeout_ms"}, {"txn", "timeout_ms", "upsert"})
    assert (commit["w"], commit["durability"], len(commit["op_id"])) == (1, "os", 24)


@both
def test_a_conflict_is_retried_with_its_token_up_to_the_limit(node, name, flavour):
    async def main(db):
        async def function(tx):
            await increment(name, runs)(tx)
            if len(runs) < 4:
                await db.update(name, "n", {"$inc": {"n": 10}}, upsert=True)

        with pytest.raises(nexadb.TransactionConflictError) as raised:
            await db.transaction(function, max_attempts=2)
        assert (len(runs), raised.value.details["id"]) == (2, "n")
        await db.transaction(function)
        assert (await db.get(name, "n"))["n"] == 31

    runs = []
    with Relay(node.port) as relay:
        run(flavour, relay.port, main)
    assert ["retry" in payload for kind, payload in relay.requests if kind == Request.BEGIN] == [False, True, False, True]


@both
def test_an_exception_or_a_swallowed_failed_write_commits_nothing(node, name, flavour):
    async def raises(tx):
        await tx.create(name, {"_id": "a"})
        raise KeyError("mine")

    def swallows(write):
        async def function(tx):
            await tx.create(name, {"_id": "a"})
            with pytest.raises(nexadb.ServerError):
                await write(tx)

        return function

    async def main(db):
        with pytest.raises(KeyError):
            await db.transaction(raises)
        assert await db.count(name) == 0
        assert relay.kinds == ["BEGIN", "CREATE", "ABORT", "COUNT"]
        for write in (
            lambda tx: tx.create(name, {"_id": "a"}),
            lambda tx: tx.update(name, "a", {"$nonsense": {"n": 1}}),
            lambda tx: tx.collection(name).with_options(timeout_ms=9000).delete_many(None),
        ):
            with pytest.raises(nexadb.TransactionAbortedError):
                await db.transaction(swallows(write))
        assert await db.count(name) == 0

    with Relay(node.port) as relay:
        run(flavour, relay.port, main)


@both
def test_a_swallowed_retryable_error_still_leads_to_a_retry(node, name, flavour):
    async def main(db):
        async def function(tx):
            runs.append(None)
            await tx.create(name, {"_id": "a"})
            if len(runs) == 1:
                for connections in list(getattr(db, "inner", db)._runner.pool._connections.values()):
                    connections[0].close()
            with suppress(nexadb.ConnectionError):
                await tx.create(name, {"_id": "b"})

        await db.transaction(function)
        assert (len(runs), await db.count(name)) == (2, 2)

    runs = []
    run(flavour, node.port, main)


REFUSED_WRITES = {
    "transaction": lambda tx, items: tx.transaction(print),
    "drop_collection": lambda tx, items: tx.drop_collection(items.name),
    "bulk_writer": lambda tx, items: items.bulk_writer(),
    "channel": lambda tx, items: items.channel("main"),
    "drop": lambda tx, items: items.drop(),
    "create_index": lambda tx, items: items.create_index("n"),
    "materialize": lambda tx, items: items.materialize([{"$out": "other"}]),
}


@both
@pytest.mark.parametrize("write", REFUSED_WRITES)
def test_a_refused_write_aborts_the_transaction_even_if_it_is_caught(node, name, flavour, write):
    async def function(tx):
        await tx.create(name, {"n": 1})
        with pytest.raises(nexadb.ServerError, match="cannot be part of a transaction"):
            await REFUSED_WRITES[write](tx, tx.collection(name))

    async def main(db):
        with pytest.raises(nexadb.TransactionAbortedError):
            await db.transaction(function)
        assert await db.count(name) == 0

    run(flavour, node.port, main)


@both
def test_misuse_is_refused_by_name(node, name, flavour):
    async def function(tx):
        items = tx.collection(name)
        for call in [lambda: tx.status(), lambda: tx.watch(), items.watch, lambda: items.text_search("a")]:
            with pytest.raises(nexadb.ServerError, match="cannot be part of a transaction"):
                await call()
        with pytest.raises(nexadb.ValidationError, match="read_concern"):
            await tx.get(name, "a", read_concern="committed")
        await items.insert_many([{"n": n} for n in range(20)])
        cursor = items.find(batch_size=2)
        await cursor.next()
        return tx, cursor

    async def main(db):
        tx, cursor = await db.transaction(function)
        for call in (cursor.next, lambda: tx.get(name, "a")):
            with pytest.raises(nexadb.ClosedError, match="has ended"):
                await call()
        assert await db.count(name) == 20

    run(flavour, node.port, main)


def test_a_forgotten_write_or_a_cancellation_commits_nothing(node, name):
    async def main(db):
        async def forgets(tx):
            await tx.create(name, {})
            tasks.append(asyncio.ensure_future(tx.create(name, {})))

        async def waits(tx):
            await tx.create(name, {})
            asyncio.current_task().cancel()
            await asyncio.Event().wait()

        with pytest.raises(nexadb.TransactionAbortedError, match="still running"):
            await db.transaction(forgets)
        *_, cancelled = await asyncio.gather(*tasks, db.transaction(waits), return_exceptions=True)
        assert isinstance(cancelled, asyncio.CancelledError)
        assert await db.count(name) == 0

    tasks = []
    with Relay(node.port) as relay:
        run("async", relay.port, main)
    assert (relay.kinds.count("ABORT"), relay.kinds.count("COMMIT")) == (2, 0)


@both
@pytest.mark.parametrize(("cut", "run_count"), [("before", 2), ("after", 1)])
def test_a_lost_commit_counts_once(node, name, flavour, cut, run_count):
    async def main(db):
        assert await db.transaction(increment(name, runs)) == 1
        assert (await db.get(name, "n"))["n"] == 1

    runs = []
    with Relay(node.port, cut) as relay:
        run(flavour, relay.port, main)
    lost, resolving, *later = (payload for kind, payload in relay.requests if kind == Request.COMMIT)
    assert (len(runs), resolving["op_id"], "txn" in resolving) == (run_count, lost["op_id"], False)
    assert all(each["op_id"] != lost["op_id"] for each in later)


def test_a_commit_that_cannot_be_resolved_is_reported_as_unknown(node, name):
    async def main(db):
        await db.create(name, {})
        await db.transaction(increment(name, runs), timeout_ms=1000)

    runs = []
    with Relay(node.port, "forever") as relay, pytest.raises(nexadb.UnknownOutcomeError, match="unknown"):
        run("async", relay.port, main)
    assert len(runs) == 1


def test_a_counter_stays_exact_when_the_leader_is_killed(make_cluster, name):
    cluster = make_cluster(3)
    leader = cluster.wait_leader()
    cluster.wait_followers(*(each for each in cluster.nodes if each is not leader))
    hosts = tuple(("127.0.0.1", each.port) for each in cluster.nodes)

    def work(flavour):
        async def main(db):
            counts = []
            for _ in range(15):
                counts.append(await db.transaction(increment(name, []), timeout_ms=50_000))
                if counts[-1] == 10:
                    leader.kill()
            seen = await db.transaction(lambda tx: tx.get(name, "n"), read_only=True, read_preference="secondaryPreferred")
            assert seen["n"] >= counts[-1]
            return counts

        return run(flavour, None, main, hosts=hosts)

    with ThreadPoolExecutor() as pool:
        assert sorted(count for counts in pool.map(work, FLAVOURS) for count in counts) == list(range(1, 31))


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_read_only_transaction_leaves_a_former_leader(make_cluster, name, flavour):
    cluster = make_cluster(3)
    old = cluster.wait_leader()
    followers = [each for each in cluster.nodes if each is not old]
    cluster.wait_followers(*followers)
    runs = []

    async def main(db):
        await db.transaction(lambda tx: tx.get(name, "n"), read_only=True)
        cluster.wait(lambda: not tool("switchover", old.address, "--to", followers[0].name).returncode, "switchover")

        async def read(tx):
            await tx.get(name, "n")
            runs.append(None)
            if len(runs) == 1:
                old.kill()
            await tx.get(name, "n")

        await db.transaction(read, read_only=True)
        assert len(runs) == 1, "its snapshot was on the former leader"

    run(flavour, None, main, hosts=tuple(("127.0.0.1", each.port) for each in cluster.nodes))


def test_the_client_for_threads_refuses_an_async_function(node, name):
    async def function(tx):
        tx.create(name, {})

    with nexadb.NexaClient(host="127.0.0.1", port=node.port) as db, pytest.raises(TypeError, match="AsyncNexaClient"):
        db.transaction(function)
