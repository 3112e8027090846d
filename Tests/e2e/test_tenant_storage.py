"""No single request takes a database far beyond `max_stored_bytes`."""
from collections.abc import Callable, Iterator

import pytest

from rig import wire
from rig.gateway import Http
from rig.node import Node, metric
from rig.tenants import limit
from rig.waiting import wait_until

LIMIT = 1 << 20
# The manual allows 64 KiB beyond the limit.
BOUND = LIMIT + (64 << 10)
COUNT, PAD = 2000, "x" * 5000
GROW = {"$set": {"pad": PAD}}
SERIES = 'nexadb_database_stored_bytes{database="shop"}'


@pytest.fixture
def node(make_node: Callable[..., Node]) -> Node:
    return make_node("node", "--durability", "os", "--http-port", "0").start()


@pytest.fixture
def shop(node: Node) -> Iterator[wire.Wire]:
    with node.wire() as link:
        link.connect(dialect="plain", database="shop", features=["transactions"])
        link.insert("items", [{"_id": n} for n in range(COUNT)], batch=COUNT)
        limit(link, max_stored_bytes=LIMIT)
        wait_until(lambda: f"{SERIES} {stored(link)}\n" in node.http("/metrics")[1], "the first measurement")
        yield link


def stored(link: wire.Wire) -> int:
    return link.ok(wire.GET_DATABASE_STATS)["storage_bytes"]


def updates(count: int, change: dict = GROW) -> list[dict]:
    return [{"op": "update", "key": n, "updates": change} for n in range(count)]


def toon(replace: bool) -> dict:
    return {"replace": replace, "toon_data": "\n".join(["documents[400]{pad}:", *[f"  {PAD}"] * 400])}


@pytest.mark.parametrize("kind, fields", [
    (wire.CREATE, {"data": {"pad": PAD * 400}}),
    (wire.UPDATE, {"key": 0, "updates": {"$set": {"pad": PAD * 400}}}),
    (wire.BATCH_WRITE, {"documents": [{"pad": PAD}] * 400}),
    (wire.BATCH_WRITE, {"operations": updates(400), "atomic": False}),
    (wire.MATERIALIZE, {"pipeline": [GROW, {"$merge": "items"}]}),
    (wire.MATERIALIZE, {"pipeline": [GROW, {"$out": "copies"}]}),
    (wire.IMPORT_TOON, toon(False)),
    (wire.IMPORT_TOON, toon(True)),
], ids=["create", "update", "inserts", "updates", "merge", "out", "import", "import that replaces"])
def test_a_large_write_is_refused(shop: wire.Wire, kind: int, fields: dict) -> None:
    response = shop.ask(kind, {"collection": "items", **fields})
    assert (response.code, response.value["setting"]) == ("QUOTA_EXCEEDED", "max_stored_bytes")
    assert stored(shop) <= BOUND


@pytest.mark.parametrize("pad", [500, 2000])
def test_an_update_by_filter_stops_and_reports_what_it_has_written(shop: wire.Wire, pad: int) -> None:
    request = {"collection": "items", "filters": {}, "many": True, "updates": {"$set": {"pad": "x" * pad}}}
    first = shop.ok(wire.UPDATE_BY_FILTER, request)
    assert not first["done"]
    assert shop.ask(wire.UPDATE_BY_FILTER, {**request, "start_after": first["next"]}).code == "QUOTA_EXCEEDED"
    assert shop.ok(wire.COUNT, collection="items", filters={"pad": {"$exists": True}})["count"] == first["modified"]
    assert stored(shop) <= BOUND


def test_a_transaction_is_charged_with_its_net_growth(shop: wire.Wire) -> None:
    def commit(*batches: list[dict]) -> str | None:
        shop.ok(wire.BEGIN, txn=1)
        for operations in batches:
            shop.ok(wire.BATCH_WRITE, txn=1, collection="items", operations=operations)
        return shop.ask(wire.COMMIT, {"txn": 1}).code

    assert commit(updates(400)) == "QUOTA_EXCEEDED"
    assert commit(updates(150)) is None
    assert commit([{"op": "delete", "key": n} for n in range(150)], [{"op": "create", "data": {"pad": PAD}}] * 150) is None


def test_rewrites_that_add_nothing_pass_and_the_meter_is_exact(node: Node, shop: wire.Wire) -> None:
    shop.ok(wire.BATCH_WRITE, collection="items", operations=updates(150) * 3)
    for letter in "abc":
        shop.ok(wire.BATCH_WRITE, collection="items", operations=updates(150, {"$set": {"pad": letter * len(PAD)}}))
    shop.ok(wire.DELETE, collection="items", key=0)
    wait_until(lambda: metric(node, SERIES) == stored(shop), "the size in the metrics")


def test_dead_letters_are_refused_with_their_batch_and_its_offset(node: Node, shop: wire.Wire) -> None:
    names = {"collection": "items", "name": "feed"}
    batch = {**names, "owner": shop.ok(wire.OPEN_CHANNEL, names)["owner"], "sequence": 1, "source_offset": "1", "dead_letters": "dead",
             "rejected": [{"record": PAD, "error": "not JSON"}] * 400}
    assert shop.ask(wire.CHANNEL_WRITE, batch).code == "QUOTA_EXCEEDED"
    assert [(each["source_offset"], each["rejected"]) for each in shop.ok(wire.LIST_CHANNELS)["channels"]] == [(None, 0)]
    path = "/databases/shop/collections/items/bulk?channel=web&dead_letters=dead"
    assert Http(node)("POST", path, f"{PAD}\n" * 400, Content_Type="application/x-ndjson")[0] == 507
    assert stored(shop) <= BOUND
    limit(shop, max_stored_bytes=8 * LIMIT)
    assert shop.ok(wire.CHANNEL_WRITE, batch)["rejected"] == 400
