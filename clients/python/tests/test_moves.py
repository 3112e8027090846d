"""Databases that move between clusters, with real nodes."""

import asyncio
import functools
import itertools
import math
import os
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from faces import FLAVOURS, client, until
from rig import node as rig_node
from rig.moves import address, move
from scripted_node import Scripted, answer

from nexadb import AsyncNexaClient, ClosedError, MovedError, NexaClient, ServerError, ServerSelectionError, ValidationError
from nexadb._core import retry, routing
from nexadb._core.engine import slept
from nexadb._core.messages import ERROR, Request
from nexadb._core.retry import Sent
from nexadb._sync.connection import Connection
from nexadb.pymongo import MongoClient

each_flavour = pytest.mark.parametrize("flavour", FLAVOURS)
numbers = itertools.count(1)


def in_a_loop(test):
    @functools.wraps(test)
    def run(*arguments, **options) -> None:
        asyncio.run(test(*arguments, **options))

    return run


class Shop:
    """A database of its own for one test, with ten orders on `source`."""

    def __init__(self, source: rig_node.Node, target: rig_node.Node):
        self.source, self.target, self.name = source, target, f"shop{next(numbers)}"
        self.uri = f"nexadb://{address(source)}/{self.name}"
        with NexaClient(self.uri) as db:
            db.collection("orders").insert_many([{"_id": n, "n": n} for n in range(10)])

    def there(self) -> None:
        move(self.source, self.target, database=self.name)

    def back(self) -> None:
        move(self.target, self.source, database=self.name)


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    directory = tmp_path_factory.mktemp("moves")
    nodes = [rig_node.Node(directory / name, "--memory", "64MiB", "--threads", "1") for name in ("source", "target")]
    try:
        yield [each.start() for each in nodes]
    finally:
        for each in nodes:
            each.kill()


@pytest.fixture
def shop(pair) -> Shop:
    return Shop(*pair)


@each_flavour
@pytest.mark.parametrize("is_default", [True, False])
@in_a_loop
async def test_each_kind_of_operation_follows_as_the_first_of_its_client(shop, flavour, is_default):
    with NexaClient(shop.uri) as db:
        notes = db.collection("notes")
        notes.insert_one({"_id": 1, "body": "red fox", "vector": [1.0, 0.0]})
        notes.create_index(["body"], text=True)
        token = db.collection("orders").page(size=4, sort="_id").next
    shop.there()
    given = {} if is_default else {"database": shop.name}

    async def bulk(db, orders) -> int:
        async with orders.bulk_writer(batch_size=2) as writer:
            for n in range(5):
                await writer.insert({"bulk": n})
        return await orders.count({"bulk": {"$gte": 0}})

    async def channel(db, orders) -> str:
        async with await orders.channel("feed") as writer:
            await writer.insert({"fed": 1})
            await writer.advance("1")
        return writer.offset

    async def live(db, orders) -> list[object]:
        async with orders.watch(filters={"_id": 3}, live=True) as changes:
            return [(await anext(changes)).key, (await anext(changes)).operation]

    async def increment(tx) -> int:
        return (await tx.update("orders", 2, {"$inc": {"n": 10}}, **given))["n"]

    for operation, check in [
        (lambda db, c: c.get(1), lambda found: found["n"] == 1),
        (lambda db, c: c.count(), lambda count: count == 10),
        (lambda db, c: c.find(batch_size=2).to_list(), lambda found: len(found) == 10),
        (lambda db, c: db.query("orders", {"n": 3}, **given), lambda found: len(found) == 1),
        (lambda db, c: c.page(size=4, sort="_id", token=token), lambda page: page.documents[0]["n"] == 4),
        (lambda db, c: c.aggregate([{"$group": {"_id": None, "n": {"$sum": "$n"}}}]).to_list(), lambda rows: rows[0]["n"] == 45),
        (lambda db, c: db.vector_search("notes", [1.0, 0.0], **given), lambda hits: len(hits) == 1),
        (lambda db, c: db.collection("notes", **given).text_search("fox"), lambda hits: len(hits) == 1),
        (lambda db, c: db.list_collections(**given), lambda names: names == ["notes", "orders"]),
        (lambda db, c: c.create_index("n"), lambda index: index["name"] == "n_1"),
        (lambda db, c: db.compact("orders", **given), lambda started: started["node"] == address(shop.target)),
        (lambda db, c: c.update_many({"n": {"$gte": 5}}, {"$inc": {"n": 1}}), lambda result: result.modified == 5),
        (lambda db, c: db.create("orders", {"_id": "new"}, **given), lambda created: created["_id"] == "new"),
        (lambda db, c: db.transaction(increment), lambda n: n == 12),
        (lambda db, c: db.transaction(lambda tx: tx.count("orders", **given), read_only=True), lambda count: count == 11),
        (lambda db, c: db.create_consumer("mailer", **given), lambda is_new: is_new),
        (bulk, lambda count: count == 5),
        (channel, lambda offset: offset == "1"),
        (live, lambda events: events == [3, "ready"]),
    ]:
        async with client(flavour, shop.uri if is_default else f"nexadb://{address(shop.source)}") as db:
            assert check(await operation(db, db.collection("orders", **given)))


@each_flavour
@in_a_loop
async def test_the_fast_path_follows_and_is_then_used_on_the_new_cluster(shop, flavour, monkeypatch):
    async with client(flavour, shop.uri) as db:
        runner = getattr(db, "inner", db)._runner
        for go in (lambda: None, shop.there, shop.back):
            go()
            for n in range(3):
                assert (await db.get("orders", n))["n"] == n
            with monkeypatch.context() as patch:
                patch.setattr(runner, "run", None)
                patch.setattr("nexadb._sync.alone.IDLE_SECONDS", 60)
                assert (await db.get("orders", 5))["n"] == 5
        [other] = runner.router.others.values()
    assert other._pool.is_closed
    with pytest.raises(ClosedError):
        await db.get("orders", 1)


@each_flavour
def test_work_is_exact_while_the_database_moves_there_and_back(shop, flavour):
    done = dict.fromkeys(["counter", "transfers", "channel", "consumer"], 0)
    is_over, seen = threading.Event(), []

    async def counter(db) -> None:
        while not is_over.is_set():
            done["counter"] += 1
            assert (await db.update("orders", 0, {"$inc": {"n": 1}}))["n"] == done["counter"]
        await db.delete("orders", 0)

    async def transfers(db) -> None:
        async def transfer(tx) -> None:
            await tx.update("accounts", "a", {"$inc": {"n": -1}})
            await tx.update("accounts", "b", {"$inc": {"n": 1}})

        while not is_over.is_set():
            await db.transaction(transfer)
            done["transfers"] += 1

    async def channel(db) -> None:
        async with await db.collection("feed").channel("main", batch_size=1) as writer:
            while not is_over.is_set():
                done["channel"] += 1
                await writer.update("sum", {"$inc": {"n": done["channel"]}}, upsert=True)
                await writer.advance(str(done["channel"]))

    async def consumer(db) -> None:
        async with db.collection("orders").watch(consumer="mailer") as changes:
            async for change in changes:
                if change.operation == "delete":
                    return
                seen.append(change.document["n"])
                done["consumer"] += 1
                if len(seen) % 5 == 0:
                    await changes.ack()

    async def with_client(*works) -> None:
        async with client(flavour, shop.uri) as db:
            await asyncio.gather(*(work(db) for work in works))

    with NexaClient(shop.uri) as db, ThreadPoolExecutor() as threads:
        db.collection("accounts").insert_many([{"_id": "a", "n": 0}, {"_id": "b", "n": 0}])
        db.create_consumer("mailer")
        works = [counter, transfers, channel, consumer]
        if flavour == "async":
            running = [threads.submit(asyncio.run, with_client(*works))]
        else:
            shared = client(flavour, shop.uri)
            running = [threads.submit(asyncio.run, work(shared)) for work in works]
        try:
            for go in (shop.there, shop.back, is_over.set):
                goal = {name: count + 10 for name, count in done.items()}
                until(lambda goal=goal: all(done[name] >= goal[name] for name in done) or any(each.done() for each in running))
                go()
        finally:
            is_over.set()
            try:
                for each in running:
                    each.result(30)
            finally:
                if flavour == "sync":
                    shared.inner.close()
        assert seen == list(range(1, done["counter"] + 1))
        assert [db.get("accounts", key)["n"] for key in "ab"] == [-done["transfers"], done["transfers"]]
        assert db.get("feed", "sum")["n"] == sum(range(done["channel"] + 1))


@each_flavour
@in_a_loop
async def test_a_lagging_consumer_reads_each_former_owner_and_redirects_no_write(shop, flavour):
    async with client(flavour, shop.uri) as db:
        await db.create_consumer("mailer")
        for key, go in (("a", shop.there), ("b", shop.back), ("c", shop.there), ("d", lambda: None)):
            await db.create("orders", {"_id": key})
            go()
        events = []
        db.add_listener(events.append)
        async with db.watch(consumer="mailer") as changes:
            for key in "abcd":
                assert (await anext(changes)).key == key
                await changes.ack()
        assert {(each.address[1], each.attempts) for each in events if hasattr(each, "attempts")} == {(shop.target.port, 1)}


@pytest.mark.parametrize("kind", [Request.UPDATE, Request.COMMIT])
@pytest.mark.parametrize("is_executed", [True, False])
def test_a_write_in_doubt_stays_with_its_cluster(shop, monkeypatch, kind, is_executed):
    exchange, ports = Connection.exchange, []

    def losing(connection, call, now):
        if call.type != kind:
            return exchange(connection, call, now)
        ports.append(connection.server.address[1])
        if len(ports) > 1:
            return exchange(connection, call, now)
        if is_executed:
            exchange(connection, call, now)
        shop.there()
        assert db.count("orders") == 10
        call.attempts, call.first_sent_at, call.slept = 1, now, slept()
        connection.close()
        raise Sent("the connection was lost")

    def increment(target) -> None:
        target.update("orders", 0, {"$inc": {"n": 1}})

    monkeypatch.setattr(Connection, "exchange", losing)
    with NexaClient(shop.uri) as db:
        db.transaction(increment) if kind == Request.COMMIT else increment(db)
        assert db.get("orders", 0)["n"] == 1
    assert ports == [shop.source.port] * 2 + [shop.target.port] * (not is_executed)


@each_flavour
@in_a_loop
async def test_nothing_spans_clusters(shop, flavour):
    stays, follows = Shop(shop.source, shop.target), Shop(shop.source, shop.target)
    shop.there()
    follows.there()

    def touching(*shops: Shop):
        async def touch(tx) -> None:
            for each in shops:
                await tx.update("orders", 0, {"$inc": {"n": 1}}, database=each.name)

        return touch

    for first, other in ((shop, stays), (stays, shop)):
        async with client(flavour, shop.uri) as db:
            for _ in range(2):
                with pytest.raises(ServerError, match=f"span clusters.*'{first.name}' and '{other.name}'") as raised:
                    await db.transaction(touching(first, other))
                assert raised.value.code == "UNSUPPORTED"
        async with client(flavour, first.uri) as db:
            with pytest.raises(ServerError) as raised:
                await db.collection("orders").rename("taken", to_database=other.name)
            assert raised.value.code == ("MOVED" if first is stays else "UNSUPPORTED")
    async with client(flavour, shop.uri) as db:
        with pytest.raises(ServerError, match="span clusters"):
            await db.rename_database(shop.name, f"{shop.name}_renamed")
    # The redirect back names the configured node by another address.
    async with client(flavour, f"nexadb://localhost:{shop.source.port}") as db:
        await db.transaction(touching(shop, follows))
        shop.back()
        await db.transaction(touching(shop, stays))
        assert [(await db.get("orders", 0, database=each.name))["n"] for each in (shop, stays, follows)] == [2, 1, 1]


def test_a_rename_does_not_follow_a_move_that_overtakes_it(shop, monkeypatch):
    stays, exchange = Shop(shop.source, shop.target), Connection.exchange

    def overtaken(connection, call, now):
        if call.type == Request.RENAME_COLLECTION:
            monkeypatch.undo()
            shop.there()
        return exchange(connection, call, now)

    monkeypatch.setattr(Connection, "exchange", overtaken)
    with NexaClient(shop.uri) as db:
        with pytest.raises(MovedError):
            db.collection("orders").rename("taken", to_database=stays.name)
        assert db.count("orders") == 10


def directory(database: str, owner: rig_node.Node | Scripted, generation: int) -> Scripted:
    """A cluster that knows where a database is without having had it, so it has no position."""
    moved = {"code": "MOVED", "database": database, "cluster": [address(owner)], "generation": generation}

    def respond(send, kind: int, request_id: int) -> None:
        send(answer(request_id, {}) if kind in (Request.PING, Request.BEGIN) else answer(request_id, moved, ERROR))

    return Scripted(None, respond, features=["request_id", "op_id", "transactions"])


@each_flavour
@pytest.mark.parametrize("generations", [[0], [3], [2, 0]])
@in_a_loop
async def test_a_redirect_from_a_directory_is_followed_and_remembered(pair, flavour, generations):
    async def watch(db, name: str) -> None:
        async with db.watch():
            pass

    for first in (
        lambda db, name: db.create("orders", {}),
        lambda db, name: db.create_database(name),
        lambda db, name: db.transaction(lambda tx: tx.create("orders", {})),
        watch,
    ):
        name, chain = f"shop{next(numbers)}", [pair[1]]
        if first is watch:
            with NexaClient(f"nexadb://{address(pair[1])}") as direct:
                direct.create_database(name)
        with ExitStack() as stack:
            for generation in reversed(generations):
                chain.insert(0, stack.enter_context(directory(name, chain[0], generation)))
            async with client(flavour, f"nexadb://{address(chain[0])}/{name}") as db:
                await first(db, name)
                await db.create("orders", {"_id": "later"})
                assert await db.count("orders", {"_id": "later"}) == 1
            for each in chain[:-1]:
                assert sum(kind not in (Request.PING, Request.BEGIN, Request.ABORT, Request.DISCONNECT) for kind, _ in each.requests) == 1


@each_flavour
@in_a_loop
async def test_a_cluster_with_a_directory_gets_a_second_database_unchecked(flavour):
    def respond(send, kind: int, request_id: int) -> None:
        if "far" in owner.requests[-1][1].values():
            send(answer(request_id, {"code": "MOVED", "database": "far", "cluster": [address(home)]}, ERROR))
        else:
            send(answer(request_id, {"count": 0}))

    def counting(*names: str):
        async def count(tx) -> None:
            for name in names:
                await tx.count("orders", database=name)

        return count

    with Scripted(None, respond, features=["request_id", "transactions"], directory=True) as owner, directory("shop", owner, 0) as home:
        async with client(flavour, f"nexadb://{address(home)}/shop") as db:
            await db.rename_database("shop", "new")
            await db.transaction(counting("shop", "new"))
            with pytest.raises(MovedError) as moved:
                await db.rename_database("shop", "far")
            with pytest.raises(ServerError, match="'shop' and 'far'") as refused:
                await db.transaction(counting("shop", "far"))
    assert (moved.value.database, refused.value.code) == ("far", "UNSUPPORTED")
    assert sum("far" in fields.values() for _, fields in owner.requests + home.requests) == 2


@each_flavour
@in_a_loop
async def test_redirects_in_a_circle_back_off_until_the_time_limit_or_the_adoption(flavour, monkeypatch):
    """Real nodes end this state by themselves. The fourth pause exceeds the limit, which therefore
    never falls within an attempt: that would be a timeout."""
    refusals_left = [math.inf]
    backoff = retry.backoff
    monkeypatch.setattr(retry, "backoff", lambda attempt, *rest: backoff(attempt, *rest) if attempt < 3 else 3600.0)

    def node(redirect: Callable[[], dict[str, object]]) -> Scripted:
        def respond(send, kind: int, request_id: int) -> None:
            refusals_left[0] -= kind == Request.COUNT
            if kind == Request.BEGIN or refusals_left[0] < 0:
                send(answer(request_id, {"count": 10}))
            else:
                send(answer(request_id, {"code": "MOVED", "database": "shop", **redirect()}, ERROR))

        return Scripted(None, respond, features=["request_id", "op_id", "transactions"])

    source = node(lambda: {"cluster": [address(target)], "generation": 1, "epoch": 1, "lsn": 1})
    target = node(lambda: {"cluster": [address(source)], "generation": 0})
    with source, target:
        async with client(flavour, f"nexadb://{address(source)}/shop", timeout_ms=20_000) as db:
            for operation in (lambda: db.create("orders", {}), lambda: db.transaction(lambda tx: tx.count("orders")), db.watch().open):
                with pytest.raises(MovedError) as raised:
                    await operation()
                assert raised.value.database == "shop"
            assert sum(kind == Request.CREATE for kind, _ in source.requests + target.requests) == 4
            refusals_left[0] = 3
            assert await db.count("orders") == 10


@each_flavour
@in_a_loop
async def test_an_unreachable_cluster_is_forgotten(pair, make_node, flavour):
    shop = Shop(pair[0], make_node().start())
    shop.there()
    async with client(flavour, shop.uri, server_selection_timeout_ms=500) as db:
        assert await db.count("orders") == 10
        shop.back()
        stranded = Shop(shop.source, shop.target)
        stranded.there()
        shop.target.kill()
        assert await db.count("orders") == 10
        with pytest.raises(ServerSelectionError, match=address(shop.target)):
            await db.count("orders", database=stranded.name)


def test_positions_stay_in_their_cluster_and_followers_have_earlier_writes(pair, make_cluster):
    target = make_cluster(2)
    shop = Shop(pair[0], target[0])
    with NexaClient(shop.uri, read_preference="secondary") as db, NexaClient(shop.uri, read_preference="secondary") as other:
        events = []
        db.add_listener(events.append)
        for n in range(100):
            db.create("filler", {"_id": n}, database="default")
        db.create("orders", {"_id": "before"})
        old = db.position
        shop.there()
        assert db.get("orders", "before")
        assert events[-1].address[1] == target[1].port
        for n in range(10, 20):
            db.create("orders", {"_id": n})
            assert db.get("orders", n)
            assert db.transaction(lambda tx, n=n: tx.get("orders", n), read_only=True)
        new = db.position
        db.create("filler", {}, database="default")
        assert db.position == new != old

        other.position = new
        assert other.get("orders", 19)
        assert other.position >= new
        with db.watch(after=new) as changes:
            db.create("orders", {"_id": "after"})
            assert next(changes).key == "after"
        with pytest.raises(ValidationError, match="another cluster"):
            db.watch(database="default", after=new).open()
    with NexaClient(shop.uri, read_preference="secondary") as late:
        late.position = old
        with pytest.raises(MovedError):
            late.watch(after=old).open()
        assert late.get("orders", "before")


@pytest.mark.usefixtures("leaves_sockets")
@pytest.mark.filterwarnings("ignore::ResourceWarning")
def test_a_routed_client_survives_a_fork_and_its_event_loop(shop):
    shop.there()
    unbound = AsyncNexaClient(shop.uri)
    assert [asyncio.run(unbound.count("orders")) for _ in range(2)] == [10, 10]
    asyncio.run(unbound.close())
    with NexaClient(shop.uri) as db:
        assert db.count("orders") == 10
        if (child := os.fork()) == 0:
            try:
                db.create("orders", {})
            finally:
                os._exit(0)
        os.waitpid(child, 0)
        assert db.count("orders") == 11


def test_clusters_and_routes_are_bounded(shop, monkeypatch):
    other = Shop(shop.source, shop.target)
    shop.there()
    other.there()
    monkeypatch.setattr(routing, "ROUTE_COUNT_MAX", 1)
    with NexaClient(shop.uri) as db:
        assert [db.count("orders", database=each.name) for each in (shop, other, shop)] == [10] * 3
        assert list(db._runner.router._routes) == [shop.name]
    monkeypatch.setattr(routing, "CLUSTER_COUNT_MAX", 1)
    with NexaClient(shop.uri) as db:
        for operation in (lambda: db.count("orders"), lambda: db.transaction(lambda tx: tx.count("orders")), db.watch().open):
            with pytest.raises(MovedError) as raised:
                operation()
            assert (raised.value.cluster, raised.value.generation) == ([address(shop.target)], 1)


def test_pymongo_follows(shop):
    with MongoClient(shop.uri) as mongo, mongo.start_session() as session:
        orders = mongo[shop.name].orders
        with orders.watch() as changes:
            shop.there()
            session.with_transaction(lambda session: orders.insert_one({"_id": "there"}, session=session))
            shop.back()
            orders.insert_one({"_id": "back"})
            assert [next(changes)["documentKey"]["_id"] for _ in range(2)] == ["there", "back"]
        assert len(list(orders.find())) == 12
