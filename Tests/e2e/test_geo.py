"""Geospatial queries: their cost, their limits and errors, and every way to them. `rig/differential/geo.py` checks the results."""
import json
import math
import re
from urllib.parse import quote

import pytest

from rig import manual, sphere, wire
from rig.backups import made, restored
from rig.differential.mongodb import encode
from rig.gateway import Http
from rig.node import ROOT, tool_ok
from rig.sphere import EARTH_RADIUS, point
from rig.terminal import Terminal
from rig.transactions import Conflict, Session
from rig.transfer import load

NODE_OPTIONS = ("--http-port", "0")
ROME, GEO = [12.5, 41.9], {"loc": "2dsphere"}
LINE = {"type": "LineString", "coordinates": [[1, 1], [2, 2]]}
SQUARE = [[0, 0], [9, 0], [9, 9], [0, 9], [0, 0]]
# From east to west, so that the order of keys is not that of the distance from the origin.
ROW = [{"_id": key, "loc": point([4 - number, 0])} for number, key in enumerate("abcd")]


@pytest.fixture
def db(node, name):
    with Session(node, collection=name) as session:
        yield session


def near(centre: list, **distances: float) -> dict:
    return {"loc": {"$near": {"$geometry": point(centre), **{f"${name}Distance": value for name, value in distances.items()}}}}


def polygon(*rings: list) -> dict:
    return {"loc": {"$geoWithin": {"$geometry": {"type": "Polygon", "coordinates": list(rings)}}}}


def fill(db, documents: list[dict], keys: dict = GEO) -> None:
    db.ask(wire.CREATE_INDEX, keys=keys)
    db.ask(wire.BATCH_WRITE, documents=documents)


def found(db, filters: dict, **fields) -> list[str]:
    return [each["_id"] for each in db.ask(wire.QUERY, filters=filters, projection=["_id"], **fields)]


def paged(db, filters: dict, limit: int, **fields) -> list[str]:
    keys, page = [], True
    while page:
        response = db.ask(wire.QUERY, filters=filters, projection=["_id"], limit=limit, page=page, **fields)
        keys, page = keys + [each["_id"] for each in response["documents"]], response["next"]
    return keys


def refusal(db, kind: int, **fields) -> str:
    response = db.link.ask(kind, {**db.defaults, **fields})
    return f"{response.code}: {response.value.get('error')}"


def cloud(rng, centre: list, count: int, radius: float = 0.01) -> list[dict]:
    return [{"_id": f"{number:05}", "loc": sphere.around(rng, centre, radius), "kind": number % 50} for number in range(count)]


def by_distance(documents: list[dict], centre: list) -> list[str]:
    return [each["_id"] for each in sorted(documents, key=lambda each: (sphere.distance(each["loc"], centre), each["_id"]))]


# Cost and order

@pytest.mark.parametrize("centre", [ROME, [180, -20], [0, 0]], ids=["Rome", "antimeridian", "origin"])
def test_a_query_reads_only_its_neighbourhood(db, rng, centre):
    documents = cloud(rng, centre, 10_000)
    fill(db, documents)
    expected = by_distance(documents, centre)
    assert found(db, near(centre), limit=10) == expected[:10]
    cost = db.ask(wire.EXPLAIN, filters=near(centre), limit=10)
    assert (cost["plan"]["index"], cost["plan"]["sort"], cost["documents_examined"]) == ("loc_2dsphere", "index", 10)
    assert cost["keys_examined"] < 2_000

    count = sum(sphere.distance(each["loc"], centre) <= 0.001 for each in documents)
    ring = [sphere.destination(centre, 2 * math.pi * (n % 720) / 720, 0.001) for n in range(721)]
    for filters in ({"loc": {"$geoWithin": {"$centerSphere": [centre, 0.001]}}}, polygon(ring), near(centre, max=0.001 * EARTH_RADIUS)):
        assert set(found(db, filters)) == set(expected[:count])
        cost = db.ask(wire.EXPLAIN, filters=filters)
        assert cost["plan"]["index"] == "loc_2dsphere" and "$cells" in cost["plan"]["bounds"][0]["loc"]
        assert cost["documents_examined"] < 3 * count
    assert found(db, near(centre)) == found(db, near(centre), hint="none") == expected


def test_a_compound_index_searches_only_the_wanted_values(db, rng):
    documents = cloud(rng, [0, 90], 5_000)
    fill(db, documents, {"kind": 1, **GEO})
    filters = {**near([30, 89.9]), "kind": {"$in": [3, 4]}}
    assert found(db, filters, limit=20) == by_distance([each for each in documents if each["kind"] in (3, 4)], [30, 89.9])[:20]
    cost = db.ask(wire.EXPLAIN, filters=filters, limit=20)
    assert cost["documents_examined"] == 20 and [each["kind"] for each in cost["plan"]["bounds"]] == [3, 4]
    # The index lacks documents without a point.
    db.ask(wire.CREATE, data={"_id": "nowhere", "kind": 3})
    assert "nowhere" in found(db, {"kind": 3})
    assert "lacks documents" in refusal(db, wire.QUERY, filters={"kind": 3}, hint="kind_1_loc_2dsphere")


def test_the_index_serves_no_other_condition_on_its_field(db, name):
    fill(db, [{"_id": "a", "loc": [1, 2]}, {"_id": "b"}])
    assert (found(db, {"loc": 1}), found(db, {"loc": [1, 2]}), found(db, {}, sort="loc")) == (["a"], ["a"], ["b", "a"])
    assert db.ask(wire.DISTINCT, field="loc")["values"] == [1, 2]
    joined = db.ask(wire.AGGREGATE, pipeline=[{"$lookup": {"from": name, "localField": "loc", "foreignField": "loc", "as": "same"}}])
    assert [[each["_id"] for each in row["same"]] for row in joined] == [["a"], ["b"]]


@pytest.mark.parametrize("keys", [GEO, {**GEO, "kind": -1}], ids=["alone", "compound"])
def test_ties_and_crowded_cells_come_by_distance_and_key_also_in_pages(db, rng, keys):
    """Three points within a millimetre have most of the documents, and 60 others lie in the same leaf cell."""
    spots = [[10.00000005 + step * 1e-10, 20.00000005] for step in range(63)]
    documents = [{"_id": f"{number:05}", "loc": spots[number] if number < 63 else rng.choice(spots[:61:30]), "kind": number % 7} for number in range(700)]
    fill(db, documents, keys)
    expected = by_distance(documents, [10.001, 20])
    assert found(db, near([10.001, 20])) == expected
    assert paged(db, near([10.001, 20]), 45) == paged(db, near([10.001, 20]), 45, hint="none") == expected


def test_a_limit_reads_few_of_the_documents_at_one_point(db):
    fill(db, [{"_id": f"{number:05}", "loc": ROME} for number in range(10_000)])
    assert found(db, near([0, 0]), limit=3) == ["00000", "00001", "00002"]
    assert db.ask(wire.EXPLAIN, filters=near([0, 0]), limit=3)["keys_examined"] < 1_000


def test_a_document_with_several_points_comes_once_at_its_nearest(db):
    fill(db, [{"_id": "a", "loc": [[5, 0], point([2, 0]), [-2, 0]]}, {"_id": "b", "loc": [3, 0]}, {"_id": "c", "loc": [[1, 0], [8, 0]]}])
    for hint in ("none", "loc_2dsphere"):
        assert found(db, near([0, 0]), hint=hint) == paged(db, near([0, 0]), 1, hint=hint) == ["c", "a", "b"]
        assert found(db, near([0, 0], min=250_000), hint=hint) == ["b"]
        assert sorted(found(db, {"loc": {"$geoWithin": {"$box": [[-3, -1], [6, 1]]}}}, hint=hint)) == ["a", "b", "c"]


def test_a_track_of_many_points_is_not_read_for_each_of_them(db):
    fill(db, [{"_id": 1, "loc": [[step / 1000, 1] for step in range(30_000)]}, {"_id": 2, "loc": [100, 0]}, {"_id": 3, "loc": [5, 4]}])
    assert found(db, near([5, 5])) == paged(db, near([5, 5]), 1) == [3, 1, 2]


def test_a_unique_value_is_looked_up_instead_of_searching_outward(db, rng):
    documents = [{**each, "code": number} for number, each in enumerate(cloud(rng, ROME, 500))]
    fill(db, documents)
    db.ask(wire.CREATE_INDEX, keys="code", unique=True)
    filters = {**near(ROME), "code": {"$in": [7, 8, 9]}}
    assert db.ask(wire.EXPLAIN, filters=filters)["plan"]["index"] == "code_1"
    assert found(db, filters) == by_distance(documents[7:10], ROME)


def test_without_an_index_the_distances_spill(make_node, rng):
    with Session(make_node("small", "--memory", "32MiB").start(), collection="c") as db:
        documents = [{**each, "_id": each["_id"] * 100} for each in cloud(rng, ROME, 12_000)]
        for start in range(0, len(documents), 500):
            db.ask(wire.BATCH_WRITE, documents=documents[start:start + 500])
        assert found(db, near(ROME), skip=11_990) == by_distance(documents, ROME)[11_990:]


# Writes

def test_writes_move_entries_and_take_the_nearest(db):
    fill(db, ROW)
    claim = {"filters": {**near([0, 0]), "busy": None}, "updates": {"$set": {"busy": True}}, "return": "after"}
    assert [db.ask(wire.UPDATE_BY_FILTER, **claim)["document"]["_id"] for _ in range(2)] == ["d", "c"]
    db.ask(wire.UPDATE, key="a", updates={"$set": {"loc.coordinates.0": 0}})
    db.ask(wire.UPDATE, key="b", updates={"$unset": {"loc": 1}})
    assert db.ask(wire.DELETE_BY_FILTER, filters=near([2.1, 0]))["deleted"] == 1
    assert found(db, near([0, 0])) == ["a", "d"] and db.ask(wire.LIST_INDEXES)["indexes"][0]["entries"] == 2
    guarded = {"op": "update", "key": "d", "updates": {"n": 1}}
    db.ask(wire.BATCH_WRITE, operations=[{**guarded, "filters": near([0, 0], max=120_000)}])
    assert refusal(db, wire.BATCH_WRITE, operations=[{**guarded, "filters": near([0, 0], max=100_000)}]).startswith("CONFLICT")


def test_a_transaction_sees_its_points_and_conflicts_with_a_nearer_one(db):
    fill(db, ROW)
    transaction = db.begin()
    transaction.ask(wire.CREATE, data={"_id": "own", "loc": [0.5, 0]})
    assert found(transaction, near([0, 0]), limit=2) == ["own", "d"]
    db.ask(wire.CREATE, data={"_id": "nearer", "loc": [0.1, 0]})
    with pytest.raises(Conflict):
        transaction.commit()


# Errors

@pytest.mark.parametrize(("value", "cause"), [([41.9, 112.5], "position [41.9, 112.5]"), (point([181, 0]), "position [181.0, 0.0]"),
                                              (LINE, "GeoJSON LineString"), ("Rome", "neither"), ([[1, 2], ["1", "2"]], "neither")])
def test_an_index_refuses_what_is_not_a_point(db, value, cause):
    db.ask(wire.CREATE, data={"_id": "bad", "loc": value})
    message = refusal(db, wire.CREATE_INDEX, keys=GEO)
    assert message.startswith("BAD_REQUEST") and "'bad'" in message and cause in message
    db.ask(wire.DELETE, key="bad")
    fill(db, ROW)
    assert cause in refusal(db, wire.CREATE, data={"loc": value})
    assert cause in refusal(db, wire.UPDATE, key="a", updates={"$set": {"loc": value}})
    assert cause in refusal(db, wire.BATCH_WRITE, documents=[{"loc": ROME}] * 100 + [{"loc": value}])
    assert found(db, near([0, 0])) == list("dcba")


def test_errors_name_their_cause(db):
    db.ask(wire.CREATE, data={"_id": "a", "loc": LINE, "list": [[1, 1]]})
    custom = {"type": "Polygon", "coordinates": [SQUARE], "crs": {"type": "name", "properties": {"name": "urn:x-mongodb:crs:strictwinding:EPSG:4326"}}}
    for filters, cause in [
        (polygon(SQUARE), "holds a GeoJSON LineString"), (near(ROME), "holds a GeoJSON LineString"), (polygon(SQUARE[:-1]), "ring 0 does not end"),
        (polygon([[0, 0], [1, 1], [1, 0], [0, 1], [0, 0]]), "edge 0 of ring 0 crosses edge 2"), (polygon([[0, 0], [180, 0], [9, 9], [0, 0]]), "antipodal"),
        (polygon(SQUARE, [[20, 0], [21, 0], [21, 1], [20, 0]]), "ring 1 must be a hole"), (polygon([[0, 0]] * 50_001), "50000 positions"),
        (near([41.9, 112.5]), "[41.9, 112.5]"), (near(ROME, max=-1), "'$maxDistance'"), ({"loc": {"$near": ROME}}, "in the plane"),
        ({"loc": {"$geoIntersects": {"$geometry": LINE}}}, "not 'LineString'"), ({"loc": {"$geoWithin": {"$geometry": custom}}}, "strictwinding"),
        ({"$or": [near(ROME), {"a": 1}]}, "inside '$or'"),
    ]:
        message = refusal(db, wire.QUERY, filters=filters)
        assert message.startswith("BAD_FILTER") and cause in message
    for fields, cause in [({"keys": {"loc": "2d"}}, "2d indexes"), ({"keys": {**GEO, "b": "2dsphere"}}, "at most one"), ({"keys": GEO, "unique": True}, "'unique'"),
                          ({"keys": GEO, "expire_after": 1}, "no TTL"), ({"keys": GEO, "vector": {}}, "cannot be 2dsphere"),
                          ({"keys": "a", "filters": polygon(SQUARE)}, "'$geoWithin' at 'loc' is allowed only")]:
        assert cause in refusal(db, wire.CREATE_INDEX, **fields)
    assert "allowed only" in refusal(db, wire.UPDATE, key="a", updates={"$pull": {"list": polygon(SQUARE)["loc"]}})
    assert "$geoNear" in refusal(db, wire.AGGREGATE, pipeline=[{"$match": near(ROME)}])
    assert "needs 'key'" in refusal(db, wire.AGGREGATE, pipeline=[{"$geoNear": {"near": point(ROME)}}])


# Other ways in

def test_http_pages_by_distance(node, db, name):
    db.ask(wire.BATCH_WRITE, documents=ROW)
    api = Http(node)
    assert api("POST", f"/collections/{name}/indexes", {"keys": GEO})[1]["keys"] == [["loc", "2dsphere"]]
    body = {"filter": {"$and": [near([0, 0])]}, "limit": 3}
    first = api("POST", f"/collections/{name}/query", body)[1]
    second = api("POST", f"/collections/{name}/query", {**body, "cursor": first["next_cursor"]})[1]
    assert [each["_id"] for each in first["documents"] + second["documents"]] == list("dcba")
    assert api("GET", f"/collections/{name}?limit=1&filter={quote(json.dumps(near([0, 0])))}")[1]["documents"][0]["_id"] == "d"


PYTHON = '''
from nexadb import NexaClient
with NexaClient("nexadb://localhost") as db:
    places = db.collection("NAME")
    print(places.create_index([("loc", "2dsphere")])["name"], *(each["_id"] for each in places.find(FILTER)))
'''
JAVASCRIPT = f'''node -e '
const db = new (require("{ROOT}/clients/javascript").NexaClient)("nexadb://localhost");
(async () => {{
  const places = db.collection("NAME");
  console.log((await places.createIndex({{ loc: "2dsphere" }})).name, ...(await places.find(FILTER).toArray()).map((each) => each._id));
  await db.close();
}})();'
'''


@pytest.mark.parametrize(("language", "source"), [("python", PYTHON), ("sh", JAVASCRIPT)], ids=["python", "javascript"])
def test_a_client_creates_the_index_and_finds_the_nearest(node, db, name, tmp_path, language, source):
    db.ask(wire.BATCH_WRITE, documents=ROW)
    block = manual.Block(language, source.replace("NAME", name).replace("FILTER", json.dumps(near([0, 0]))), None)
    assert manual.run(block, node, tmp_path).split() == ["loc_2dsphere", *"dcba"]


def test_the_shell_and_export_keep_the_order(node, db, name, tmp_path):
    fill(db, [{"_id": f"k{number:02}", "loc": [50 - number, 0]} for number in range(25)])
    expected = [f"k{number:02}" for number in reversed(range(25))]
    shell = Terminal(node.port, "--mode", "jsonl", term="dumb")
    try:
        shell.read_until("default> ")
        shown = shell.run(f"db.{name}.find({json.dumps(near([0, 0]))})") + shell.run("it")
    finally:
        shell.child.close(force=True)
    assert re.findall(r'"_id": "(k\d\d)"', shown) == expected
    tool_ok("export", name, str(tmp_path / "near.ndjson"), "--port", str(node.port), "--filter", json.dumps(near([0, 0])), "--limit", "3")
    assert [json.loads(line)["_id"] for line in (tmp_path / "near.ndjson").read_text().splitlines()] == expected[:3]


def test_the_index_of_a_dump_is_restored(node, db, name, tmp_path):
    indexes = [{"v": 2, "key": {"kind": {"$numberInt": "1"}, **GEO}, "name": "places", "2dsphereIndexVersion": {"$numberInt": "3"}},
               {"v": 2, "key": {"loc": "2d"}, "name": "flat"}]
    (tmp_path / "c.metadata.json").write_text(json.dumps({"indexes": indexes}))
    (tmp_path / "c.bson").write_bytes(b"\5\0\0\0\0")
    assert json.loads(load(node, name, tmp_path / "c.bson", "--json", code=1).stdout)["not_restored"] == ["index 'flat': 2d indexes are not supported"]
    assert [each["keys"] for each in db.ask(wire.LIST_INDEXES)["indexes"]] == [[["kind", 1], ["loc", "2dsphere"]]]

    (tmp_path / "c.bson").write_bytes(encode({"loc": LINE}))
    omitted = json.loads(load(node, f"{name}_lines", tmp_path / "c.bson", "--json", code=1).stdout)["not_restored"]
    assert "index 'places'" in omitted[1] and "GeoJSON LineString" in omitted[1]


def test_the_index_survives_a_crash_a_backup_and_replication(cluster, make_node, tmp_path):
    nodes = cluster(2)
    with Session(nodes[0], collection="c") as db:
        fill(db, ROW)
    nodes.wait_caught_up(nodes[1])
    made(tmp_path / "repository", nodes[0], "--name", "one")
    copy = make_node("copy")
    restored(tmp_path / "repository", "one", copy)
    copy.start().kill()
    for each in (nodes[1], copy.start()):
        with Session(each, collection="c") as db:
            assert found(db, near([0, 0]), hint="loc_2dsphere") == list("dcba")
    assert copy.stop() == 0
    tool_ok("check", str(copy.data))
