"""What only this client does with a moved database. test_harness.py has what all clients do."""

import asyncio
import functools
import itertools
import os

import pytest
from faces import FLAVOURS, client
from rig import node as rig_node
from rig.moves import address, move

from nexadb import AsyncNexaClient, ClosedError, MovedError, NexaClient, ValidationError
from nexadb._core import routing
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


def test_a_page_token_and_a_compaction_follow(shop):
    with NexaClient(shop.uri) as db:
        token = db.collection("orders").page(size=4, sort="_id").next
    shop.there()
    with NexaClient(shop.uri) as reader, NexaClient(shop.uri) as admin:
        assert reader.collection("orders").page(size=4, sort="_id", token=token).documents[0]["n"] == 4
        assert admin.compact("orders")["node"] == address(shop.target)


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
