"""No revision of a database recurs, and every request shows and takes the same one.

The source's log is longer than the target's, so a bare LSN of the target is an old revision.
"""
import json
from collections.abc import Callable, Iterator

import pytest

from rig import wire
from rig.changes import Watcher
from rig.cluster import Cluster
from rig.gateway import Http
from rig.moves import Steps, address, move, run_move
from rig.node import Node, tool_ok
from rig.transaction_link import FEATURES, Link, new_op_id

STOCK = {"database": "shop", "collection": "stock"}
SELL = {"$inc": {"sold": 1}}
Pair = tuple[Node, Node]


def revision(node: Node, key: object = "tea", **place: str) -> int:
    with node.wire() as link:
        return link.ok(wire.READ, STOCK | place, key=key, rev=True)["_rev"]


def sell(node: Node, count: int, **place: str) -> list[int]:
    with node.wire() as link:
        return [link.ok(wire.UPDATE, STOCK | place, key="tea", updates=SELL, upsert=True, rev=True)["_rev"] for _ in range(count)]


@pytest.fixture
def pair(make_node: Callable[..., Node]) -> Pair:
    return make_node("source").start(), make_node("target", "--http-port", "0").start()


@pytest.fixture
def last(pair: Pair) -> int:
    """Moves `shop`, and returns the last revision of the source."""
    issued = sell(pair[0], 200)
    move(*pair)
    return issued[-1]


@pytest.fixture
def shop(pair: Pair, last: int) -> Iterator[Link]:
    with Link(pair[1], database="shop") as link:
        yield link


def test_revisions_grow_through_moves_there_and_back(pair: Pair) -> None:
    source, target = pair
    issued = sell(source, 40)
    for old, new in (pair, (target, source), pair):
        move(old, new)
        issued += [revision(new), *sell(new, 5)]
        assert new.stop() == 0
        new.options = (*new.options, "--port", str(new.port))
        assert revision(new.start()) == issued[-1]
    assert issued == sorted(set(issued)) and issued[-1] < 1000


def test_an_old_revision_is_refused_after_each_write(pair: Pair) -> None:
    old = sell(pair[0], 40)[-1]
    move(*pair)
    with pair[1].wire() as link:
        for _ in range(50):
            current = sell(pair[1], 1)[0]
            refusal = link.ask(wire.UPDATE, STOCK | {"key": "tea", "updates": SELL, "if_match": old})
            assert (refusal.code, refusal.value["_rev"]) == ("CONFLICT", current)


def test_the_lsn_is_the_revision_only_where_nothing_has_moved(pair: Pair, last: int) -> None:
    for database, is_same in (("other", True), ("shop", False)):
        place = STOCK | {"database": database}
        with Watcher(pair[1], **place, projection=["_rev", "sold"]) as watcher, pair[1].wire() as link:
            written = sell(pair[1], 1, database=database)[0]
            event = watcher.count(1)[0]
            assert event["fullDocument"]["_rev"] == written and (event["lsn"] == written) == is_same
            guarded = link.ask(wire.UPDATE, place | {"key": "tea", "updates": SELL, "if_match": event["lsn"]})
            assert guarded.code == (None if is_same else "CONFLICT")


def test_every_read_shows_the_revision(pair: Pair, last: int, shop: Link) -> None:
    point = {"type": "Point", "coordinates": [1, 1]}
    shop.ok(wire.BATCH_WRITE, collection="items", documents=[{"_id": n, "n": n} for n in range(30_000)])
    shop.ok(wire.UPDATE, collection="items", key=29_999, updates={"body": "green tea", "vector": [1, 0], "at": point})
    expected, bulk = revision(pair[1], 29_999, collection="items"), revision(pair[1], 0, collection="items")
    assert last < bulk < expected

    def found(**fields: object) -> list[int]:
        return [each["_rev"] for each in shop.ok(wire.QUERY, collection="items", **fields)]

    def aggregated(*pipeline: dict, collection: str = "items") -> list:
        return [each["r"] for each in shop.ok(wire.AGGREGATE, collection=collection, pipeline=list(pipeline))]

    def searched(kind: int, **fields: object) -> list[int]:
        results = shop.ok(kind, collection="items", rev=True, filters={"_rev": expected}, **fields)
        return [each["document"]["_rev"] for each in results]

    near = {"at": {"$near": {"$geometry": point}}}
    indexes = [{"keys": "n"}, {"keys": {"at": "2dsphere"}}, {"keys": {"vector": 1}, "vector": {"dimensions": 2, "metric": "cosine"}}]
    shop.ok(wire.CREATE_INDEX, collection="items", keys={"body": 1}, text={})
    for added in ([], indexes):
        for index in added:
            shop.ok(wire.CREATE_INDEX, collection="items", **index)
        for filters in ({"_id": 29_999}, {"n": 29_999}, {"n": {"$gt": 29_998}}, {"_rev": expected}, {"_rev": {"$gt": bulk}}, near,
                        {"$text": {"$search": "tea"}}, {"$expr": {"$eq": ["$_rev", expected]}}):
            assert found(filters=filters, rev=True) == [expected], filters
            assert found(filters=filters, projection=["_rev"], sort={"missing": 1}) == [expected], filters
        assert searched(wire.VECTOR_SEARCH, vector=[1, 0]) == searched(wire.TEXT_SEARCH, text="tea") == [expected]
        assert searched(wire.HYBRID_SEARCH, text="tea", vector=[1, 0]) == [expected]
    assert found(sort={"_rev": -1}, limit=2, rev=True) == [expected, bulk]
    assert shop.ok(wire.MULTI_READ, collection="items", keys=[29_999], rev=True)[0]["_rev"] == expected
    assert shop.ok(wire.COUNT, collection="items", filters={"_rev": bulk})["count"] == 29_999
    assert shop.ok(wire.DISTINCT, collection="items", field="_rev")["values"] == [bulk, expected]
    assert aggregated({"$group": {"_id": None, "r": {"$min": "$_rev"}}}) == [bulk]
    assert set(aggregated({"$sample": {"size": 3}}, {"$project": {"r": "$_rev"}})) <= {bulk, expected}
    for field in ("_id", "n"):
        lookup = {"from": "items", "localField": "k", "foreignField": field, "as": "j", "pipeline": [{"$project": {"r": "$_rev"}}]}
        joined = aggregated({"$set": {"k": 29_999}}, {"$lookup": lookup}, {"$project": {"r": "$j.r"}}, collection="stock")
        assert joined == [[expected]]
    # The planner judges a document with nested arrays apart from the index.
    shop.ok(wire.CREATE_INDEX, collection="items", keys="a.b")
    irregular = shop.ok(wire.CREATE, collection="items", data={"a": [{"b": 1}, {"b": 5}]}, rev=True)["_rev"]
    assert found(filters={"a.b": {"$gt": 4, "$lt": 2}, "_rev": irregular}, rev=True) == [irregular]
    # The second read by a connection takes a shorter path.
    assert [shop.ok(wire.READ, collection="items", key=0, rev=True)["_rev"] for _ in range(3)] == [bulk] * 3


def test_every_write_takes_the_revision_and_not_the_lsn(pair: Pair, last: int, shop: Link) -> None:
    def batch(op: str, **fields: object) -> tuple[int, dict]:
        return wire.BATCH_WRITE, {"operations": [{"op": op, "key": "tea", **fields}]}

    writes: list[tuple[Callable[[int], tuple[int, dict]], str | None]] = [
        (lambda rev: (wire.UPDATE, {"key": "tea", "updates": SELL, "if_match": rev}), "CONFLICT"),
        (lambda rev: (wire.DELETE, {"key": "tea", "if_match": rev}), "CONFLICT"),
        (lambda rev: batch("put", data={}, if_match=rev), "CONFLICT"),
        (lambda rev: batch("update", updates=SELL, if_match=rev), "CONFLICT"),
        (lambda rev: batch("delete", if_match=rev), "CONFLICT"),
        (lambda rev: batch("update", updates=SELL, filters={"_rev": rev}), "CONFLICT"),
        (lambda rev: batch("put", data={"_rev": rev}), "BAD_UPDATE"),
        (lambda rev: (wire.UPDATE, {"key": "tea", "updates": {"_rev": rev, "a": 1}}), "BAD_UPDATE"),
        (lambda rev: (wire.UPDATE, {"key": "tea", "updates": {"$set": {"_rev": rev, "a": 2}}}), "BAD_UPDATE"),
        (lambda rev: (wire.UPDATE_BY_FILTER, {"filters": {}, "data": {"_rev": rev}}), "BAD_UPDATE"),
        (lambda rev: (wire.UPDATE_BY_FILTER, {"filters": {"_rev": rev}, "updates": SELL, "sort": "sold"}), None),
        (lambda rev: (wire.DELETE_BY_FILTER, {"filters": {"_rev": rev}}), None),
    ]
    for number, (write, code) in enumerate(writes):
        for is_transaction in (False, True):
            update = STOCK | {"key": "tea", "updates": SELL, "upsert": True, "rev": True}
            written = shop.link.ask(wire.UPDATE, update, flags=wire.TOKEN)
            for given, is_current in ((written.position[1], False), (written.value["_rev"], True)):
                sender, (kind, fields) = shop.begin() if is_transaction else shop, write(given)
                assert sender.ask(kind, collection="stock", **fields).code == (None if is_current else code), number
                if is_transaction:
                    sender.commit()
                now = shop.ok(wire.QUERY, collection="stock", rev=True)
                assert (now != [written.value]) == is_current, number
                assert all("_rev" not in each for each in shop.ok(wire.QUERY, collection="stock")), number


def test_writes_return_the_revision(pair: Pair, last: int, shop: Link) -> None:
    created = shop.ok(wire.CREATE, collection="stock", data={"_id": "mate"}, rev=True)["_rev"]
    assert last < created == revision(pair[1], "mate")
    by_filter = {"collection": "stock", "filters": {"_id": "mate"}, "updates": SELL, "rev": True}
    assert shop.ok(wire.UPDATE_BY_FILTER, **by_filter, **{"return": "before"})["document"]["_rev"] == created
    assert shop.ok(wire.UPDATE_BY_FILTER, **by_filter, **{"return": "after"})["document"]["_rev"] == revision(pair[1], "mate")
    transaction = shop.begin()
    assert transaction.ok(wire.UPDATE, collection="stock", key="mate", updates=SELL, rev=True)["_rev"] == 0
    assert transaction.ok(wire.QUERY, collection="stock", filters={"_id": "mate"}, rev=True)[0]["_rev"] == 0
    transaction.abort()
    before = revision(pair[1])
    merge = {"into": "stock", "whenMatched": [{"$set": {"was": "$_rev"}}]}
    shop.ok(wire.MATERIALIZE, collection="stock", pipeline=[{"$match": {"_id": "tea"}}, {"$merge": merge}])
    assert shop.get("stock", "tea")["was"] == before


def test_retries_and_events_keep_the_revision_of_their_time(pair: Pair, last: int) -> None:
    source, target = pair
    writes = [(wire.CREATE, {"data": {"_id": "mate"}}), (wire.UPDATE, {"key": "tea", "updates": SELL}),
              (wire.UPDATE_BY_FILTER, {"filters": {"_id": "tea"}, "updates": SELL, "return": "after"})]
    requests = [(kind, STOCK | fields | {"rev": True, "op_id": new_op_id()}) for kind, fields in writes]

    def send() -> list[int]:
        with target.wire() as link:
            link.connect(dialect="plain", features=FEATURES)
            return [(response := link.ok(*request)).get("document", response)["_rev"] for request in requests]

    with Watcher(target, **STOCK) as watcher:
        token = watcher.token
    first = send()
    assert last < first[0] < first[1] < first[2]

    def check() -> None:
        assert send() == first
        with Watcher(target, **STOCK, resume_after=token, projection=["_rev"]) as watcher:
            assert [event["fullDocument"]["_rev"] for event in watcher.count(3)[:3]] == first

    check()
    move(target, source)
    check()
    Steps(source, target).copy()
    check()
    move(source, target)
    check()


def test_http_tags_are_revisions(pair: Pair, last: int) -> None:
    api, tea = Http(pair[1]), "/collections/stock/tea?database=shop"

    def tag(key: str = "tea") -> str:
        return f'"{revision(pair[1], key)}"'

    assert api("POST", "/collections/stock?database=shop", {"_id": "mate"})[0] == 201 and api.last.headers["ETag"] == tag("mate")
    for media in ("application/json", "application/merge-patch+json"):
        assert api("PATCH", tea, {"a": media}, If_Match=f'"{last}"', Content_Type=media)[0] == 412
        assert api("PATCH", tea, {"a": media}, If_Match=tag(), Content_Type=media)[0] == 200 and api.last.headers["ETag"] == tag()
    assert api("PUT", tea, {}, If_Match=tag())[1]["_rev"] == revision(pair[1])
    assert api("GET", tea, If_None_Match=tag())[0] == 304
    assert api("DELETE", tea, If_Match=tag())[0] == 200


def test_all_collections_of_the_database_have_its_revisions(pair: Pair, last: int, shop: Link) -> None:
    target = pair[1]
    sell(target, 1, collection="created")
    sell(target, 1, database="other", collection="renamed")
    sell(target, 1, database="staging", collection="swapped")
    shop.ok(wire.RENAME_COLLECTION, database="other", collection="renamed", to="renamed", to_database="shop")
    shop.ok(wire.MATERIALIZE, collection="created", pipeline=[{"$out": "stock"}])
    assert min(revision(target, collection=name) for name in ("created", "renamed", "stock")) > last
    shop.ok(wire.RENAME_DATABASE, database="staging", to="shop", swap=True)
    swapped = revision(target, collection="swapped")
    assert swapped > last
    # The base goes with a renamed database, and on to the next cluster.
    shop.ok(wire.RENAME_DATABASE, database="shop", to="store")
    assert revision(target, database="store", collection="swapped") == swapped
    move(target, pair[0], database="store")
    assert revision(pair[0], database="store", collection="swapped") > swapped + 200
    # Programs may still hold revisions of the name.
    assert sell(target, 1)[0] > last


def restart(node: Node) -> None:
    assert node.stop() == 0
    node.options = (*node.options, "--port", str(node.port))
    node.start()


def revisions_in_events(node: Node, token: object, count: int, **place: str) -> list[int]:
    with Watcher(node, **(STOCK | place), resume_after=token, projection=["_rev"]) as watcher:
        return [event["fullDocument"]["_rev"] for event in watcher.count(count)[:count]]


@pytest.mark.parametrize(("kind", "fields"), [
    (wire.RENAME_COLLECTION, {**STOCK, "to": "stock", "to_database": "other"}),
    (wire.RENAME_COLLECTION, {**STOCK, "to": "stock", "to_database": "new"}),
    (wire.RENAME_COLLECTION, {**STOCK, "to": "stock", "to_database": "default"}),
    (wire.RENAME_DATABASE, {"database": "shop", "to": "other", "swap": True}),
    (wire.RENAME_DATABASE, {"database": "other", "to": "shop", "swap": True}),
])
def test_a_collection_takes_its_revisions_to_another_database(pair: Pair, last: int, kind: int, fields: dict) -> None:
    target, database = pair[1], fields.get("to_database", "other")
    place = {"database": "other", "collection": "own"}
    with Watcher(target, **place) as watcher:
        token = watcher.token
    own, issued = sell(target, 2, **place), sell(target, 2)
    with target.wire() as link:
        link.ok(kind, fields)
    for _ in range(2):
        assert revision(target, database=database) == issued[-1]
        issued += sell(target, 2, database=database)
        assert revisions_in_events(target, token, 2, **place) == own
        restart(target)
    assert issued == sorted(set(issued)) and issued[0] > last


@pytest.mark.parametrize(("kind", "fields"), [(wire.DROP_DATABASE, {}), (wire.RENAME_DATABASE, {"to": "depot"})])
def test_events_keep_their_revisions_when_a_renamed_database_loses_its_name(pair: Pair, last: int, kind: int, fields: dict) -> None:
    target = pair[1]
    with target.wire() as link:
        link.ok(wire.RENAME_DATABASE, database="shop", to="store")
        with Watcher(target, database="store", collection="stock") as watcher:
            token = watcher.token
        issued = sell(target, 2, database="store")
        link.ok(kind, fields, database="store")
    for _ in range(2):
        assert revisions_in_events(target, token, 2, database="store") == issued and issued[0] > last
        restart(target)
        sell(target, 1, database="store")


@pytest.mark.parametrize("swap", [False, True])
def test_a_rename_or_swap_during_a_move_arrives_with_its_revisions(pair: Pair, last: int, swap: bool) -> None:
    target, source = pair
    sell(source, 1, database="other")
    steps = Steps(source, target, "other").copy()
    held = sell(source, 1)[0]
    with source.wire() as link:
        if not swap:
            link.ok(wire.DROP_DATABASE, database="other")
        link.ok(wire.RENAME_DATABASE, database="shop", to="other", swap=swap)
    assert steps.ask(wire.MOVE_OUT_FENCE).code == "CONFLICT"
    steps.copy().fence().ready().release().adopt()
    with target.wire() as link:
        assert link.ok(wire.READ, STOCK, database="other", key="tea")["sold"] == 201
    # The target's own log is longer than `last`.
    assert revision(target, database="other") > held + last


def test_a_follower_has_the_revisions_of_its_leader(make_node: Callable[..., Node], cluster: Callable[..., Cluster]) -> None:
    source, target = make_node("source").start(), cluster(2)
    last = sell(source, 40)[-1]
    move(source, target[0])
    written = sell(target[0], 1)[0]
    target.wait_caught_up(target[1])
    assert revision(target[1]) == written > last


def test_a_reinstated_copy_begins_above_the_lost_owner(pair: Pair, last: int) -> None:
    source, target = pair
    lost = sell(target, 300)[-1]
    target.kill()
    done = run_move(source, "--recover", "--lost", address(target))
    assert done.returncode == 0, done.stderr
    assert lost < revision(source) < sell(source, 1)[0] < 2**53


def test_a_restored_database_keeps_its_revisions(pair: Pair, last: int, make_node: Callable[..., Node]) -> None:
    target = pair[1]
    for number, only in enumerate(([], ["--database", "shop"])):
        repository, restored = str(target.data.parent / f"backups{number}"), make_node(f"restored{number}")
        name = json.loads(tool_ok("backup", "create", repository, "--port", str(target.port), *only, "--json").stdout)["name"]
        tool_ok("backup", "restore", repository, name, str(restored.data), "--database", "shop")
        assert revision(restored.start()) == revision(target) > last
