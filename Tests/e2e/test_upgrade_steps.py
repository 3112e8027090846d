"""The steps of docs/operating/upgrading.md for programs and indexes of release 1.1.0."""
from pathlib import Path

import pytest

from rig import released as archives
from rig import wire
from rig.cluster import Cluster
from rig.manual import blocks, run
from rig.node import Node, tool
from rig.plain import PlainClient, Refused

NODE_OPTIONS = ("--http-port", "0")
SEARCH, GUARD, STRICT_GUARD = blocks("docs/operating/upgrading.md")
LONG = {"collection": "seats", "keys": "number", "unique": True, "filters": {"number": {"$type": "long"}}}


def keys(db: PlainClient, collection: str, filters: dict | None = None) -> list:
    return [document["_id"] for document in db.query(collection, filters)]


def refusal(db: PlainClient, collection: str, document: dict) -> str | None:
    try:
        db.create(collection, document)
    except Refused as refused:
        return refused.code
    return None


# Programs that use `id` as the key

def test_the_search_finds_the_uses_of_id(node: Node, tmp_path: Path) -> None:
    uses = ["users.delete_many({'id': {'$ne': key}})", "users.deleteMany({id: {$nin: keys}})", 'sort="id"', '{"$group": {"_id": "$id"}}',
            "await db.get('users', user.id)", "dict(id=key)", 'Key string `json:"id"`']
    others = ["users.find({_id: 7})", 'user["_id"]', "user._id", "valid = True", "user_id: int"]
    (tmp_path / "src").mkdir()
    (tmp_path / "src/program").write_text("\n".join(uses + others))
    assert [line.split(":", 2)[2] for line in run(SEARCH, node, tmp_path).splitlines()] == uses


def test_the_guard_keeps_filters_and_duplicates_as_they_were(make_node, tmp_path: Path) -> None:
    with make_node("node", "--http-port", "0") as node, PlainClient(node.port) as db:
        # As 1.1.0 stored a document that came with `id`, with `_id`, and with both.
        db.batch("users", documents=[{"_id": "ann", "id": "ann"}, {"_id": "bob"}, {"_id": "cy"}, {"_id": "dee", "id": 7}])
        assert keys(db, "users", {"id": {"$nin": ["ann", "bob", 7]}}) == ["bob", "cy"], "the danger"

        run(GUARD, node, tmp_path)
        stale = {"collection": "users", "filters": {"id": {"$nin": ["ann", "bob", 7]}}, "many": True}
        db.call(wire.DELETE_BY_FILTER, stale)
        assert keys(db, "users") == ["ann", "bob", "dee"]
        assert keys(db, "users", {"id": {"$ne": "bob"}}) == ["ann", "dee"] and keys(db, "users", {"id": "bob"}) == ["bob"]
        assert [refusal(db, "users", {"id": key}) for key in ("ann", "bob", "eve", "eve")] == ["DUPLICATE", "DUPLICATE", None, "DUPLICATE"]
        # No write may leave a document that `$ne` would match by mistake.
        assert refusal(db, "users", {"_id": "fay"}) == "BAD_REQUEST"
        with pytest.raises(Refused, match="'id'"):
            db.batch("users", operations=[{"op": "put", "key": "bob", "data": {"n": 1}}])

        assert db.get("users", "eve") is None, "the reason for the second step"
        run(STRICT_GUARD, node, tmp_path)
        assert [refusal(db, "users", each) for each in ({"id": "gus"}, {"_id": "gus"}, {"_id": "gus", "id": "gus"})] == ["BAD_REQUEST", "BAD_REQUEST", None]
        assert db.get("users", "gus")["id"] == "gus"
        db.call(wire.UPDATE_BY_FILTER, {"collection": "users", "filters": {"id": "eve"}, "updates": {"$set": {"n": 1}}})
        assert [each["id"] for each in db.query("users", {"n": 1})] == ["eve"]


# Partial indexes on `long` and `binData`

def unpack(directory: Path) -> None:
    """A store with the old index `LONG` in `seats`, which has the numbers {a: 7, b: 7, c: 2**40}, and
    in `rooms`, which has {a: 7, c: 2**40}. `visits` has a TTL index on `at` with the same filter, and
    the document {old: 7} of 1970."""
    archives.unpack("96abe11c/partial", directory)


@pytest.fixture
def released(make_node) -> Node:
    node = make_node()
    unpack(node.data)
    return node


def listed(db: PlainClient, collection: str) -> dict:
    index, = db.call(wire.LIST_INDEXES, {"collection": collection})["indexes"]
    return index


def wait_for_rebuilds(node: Node, db: PlainClient) -> None:
    node.wait_until(lambda: "outdated" not in listed(db, "rooms"), "the rebuild")
    node.wait_until(lambda: listed(db, "seats").get("rebuild", {}).get("state") == "failed", "the failed rebuild")


def test_an_outdated_index_is_rebuilt_under_its_name(released: Node) -> None:
    assert tool("check", str(released.data)).returncode == 0
    for _ in ("the upgrade", "a restart"):
        with released, PlainClient(released.port) as db:
            wait_for_rebuilds(released, db)
            index = listed(db, "rooms")
            assert (index["name"], index["state"], "rebuild" in index) == ("number_1", "ready", False)
            assert [refusal(db, "rooms", {"number": number}) for number in (7, 2**40)] == ["DUPLICATE", "DUPLICATE"]
            released.wait_until(lambda: "outdated" not in listed(db, "visits"), "the rebuild of the TTL index")
            released.wait_until(lambda: keys(db, "visits") == [], "the expiry")
    assert tool("check", str(released.data)).returncode == 0


def test_a_failed_rebuild_is_reported_and_leaves_the_index_in_force(released: Node) -> None:
    with released, PlainClient(released.port) as db:
        wait_for_rebuilds(released, db)
        released.wait_until(lambda: "index build failed" in released.output(), "the warning")
        index = listed(db, "seats")
        assert (index["state"], index["outdated"]) == ("ready", True) and "'a' and 'b'" in index["rebuild"]["error"]
        assert released.metric('nexadb_indexes{state="failed"}') == 1
        series = [line.rsplit(" ", 1)[0] for line in released.http("/metrics")[1].splitlines() if 'index="' in line]
        assert len(series) == len(set(series))
        assert keys(db, "seats", {"number": {"$type": "long"}}) == ["a", "b", "c"]
        assert keys(db, "seats", {"number": {"$type": "long", "$eq": 7}}) == ["a", "b"]
        assert refusal(db, "seats", {"number": 2**40}) == "DUPLICATE"
        db.update("seats", "a", {"number": 2**41})
        db.update("seats", "c", {"number": 8})
        db.delete("seats", "b")
        assert [refusal(db, "seats", {"number": number}) for number in (2**40, 2**41)] == [None, "DUPLICATE"]
    assert tool("check", str(released.data)).returncode == 0


def test_creating_an_outdated_index_again_repeats_its_rebuild(released: Node) -> None:
    with released, PlainClient(released.port) as db:
        wait_for_rebuilds(released, db)
    with released, PlainClient(released.port) as db:
        with pytest.raises(Refused, match="'a' and 'b'"):
            db.call(wire.CREATE_INDEX, LONG)
        assert refusal(db, "seats", {"number": 2**40}) == "DUPLICATE"
        db.delete("seats", "b")
        db.call(wire.CREATE_INDEX, LONG)
        assert "outdated" not in listed(db, "seats") and refusal(db, "seats", {"number": 7}) == "DUPLICATE"
    assert tool("check", str(released.data)).returncode == 0


def test_dropping_an_outdated_index_drops_its_rebuild(released: Node) -> None:
    with released, PlainClient(released.port) as db:
        wait_for_rebuilds(released, db)
        db.call(wire.DROP_INDEX, {"collection": "seats", "name": "number_1"})
        assert db.call(wire.LIST_INDEXES, {"collection": "seats"})["indexes"] == []
        assert refusal(db, "seats", {"number": 2**40}) is None
    assert tool("check", str(released.data)).returncode == 0


def test_a_held_version_leaves_time_to_drop_a_ttl_index(released: Node) -> None:
    released.options = ["--max-cluster-version", "1.1"]
    with released, PlainClient(released.port) as db:
        # A program that creates its indexes at each start keeps working.
        db.call(wire.CREATE_INDEX, LONG | {"collection": "rooms"})
        assert listed(db, "rooms")["outdated"] and "rebuild" not in listed(db, "rooms")
        db.call(wire.DROP_INDEX, {"collection": "visits", "name": "at_1"})
    released.options = []
    with released, PlainClient(released.port) as db:
        wait_for_rebuilds(released, db)
        assert keys(db, "visits") == ["old"]


def test_a_rebuild_waits_for_every_member(request: pytest.FixtureRequest, tmp_path: Path) -> None:
    unpack(tmp_path / "n1")
    nodes = Cluster(tmp_path, 2)
    request.addfinalizer(nodes.kill)
    nodes[1].options += ["--max-cluster-version", "1.1"]
    nodes.start()
    with PlainClient(nodes[0].port) as db:
        db.create("rooms", {"number": 8})
        nodes.wait_caught_up(nodes[1])
        assert listed(db, "rooms")["outdated"] and "rebuild" not in listed(db, "rooms")
        nodes[1].stop()
        del nodes[1].options[-2:]
        nodes[1].start()
        wait_for_rebuilds(nodes[0], db)
    nodes.wait_caught_up(nodes[1])
    with PlainClient(nodes[1].port) as follower:
        wait_for_rebuilds(nodes[1], follower)
    nodes[1].stop()
    assert tool("check", str(nodes[1].data)).returncode == 0
