"""The feature `verbatim`: documents have only `_id` and the program's own fields."""
import time

import pytest

from rig import typed, wire
from rig.plain import connect

DOCUMENTS = [{"_id": n, "n": n % 3, "text": f"red mug {n}", "vector": [1.0, float(n)]} for n in range(1, 7)] + [
    {"_id": "wide", "n": 9, "id": None, "_rev": "1-a", **{f"f{n}": n for n in range(12)}}]
SMALL = DOCUMENTS[:6]


@pytest.fixture
def own(node, name):
    """`own(kind, **fields)` returns the response to a request on the test's collection."""
    with node.wire() as link:
        assert "verbatim" in link.connect(dialect="plain", features=["verbatim"])["features"]

        def ask(kind, **fields):
            return link.ok(kind, {"collection": name, **fields})
        ask.link = link
        yield ask


@pytest.fixture
def loaded(own):
    own(wire.BATCH_WRITE, documents=DOCUMENTS)
    return own


def same(found, expected):
    """Also the order of the fields."""
    assert repr(found) == repr(expected)


@pytest.mark.parametrize("is_indexed", [False, True])
def test_reads_return_what_was_written(loaded, is_indexed):
    if is_indexed:
        loaded(wire.CREATE_INDEX, keys={"n": 1})
    same([loaded(wire.READ, key=each["_id"]) for each in DOCUMENTS], DOCUMENTS)
    same(loaded(wire.MULTI_READ, keys=[2, 0, "wide"]), [DOCUMENTS[1], None, DOCUMENTS[6]])
    same(loaded(wire.QUERY), DOCUMENTS)
    same(loaded(wire.QUERY, filters={"n": 1}), [SMALL[0], SMALL[3]])
    same(loaded(wire.QUERY, sort={"n": -1}, limit=2), [DOCUMENTS[6], SMALL[1]])
    same(loaded(wire.QUERY, limit=1, page=True)["documents"], SMALL[:1])
    same(loaded(wire.QUERY, filters={"n": 1}, projection={"n": 1, "id": 1, "_rev": 1}), [{"_id": 1, "n": 1}, {"_id": 4, "n": 1}])
    same(loaded(wire.QUERY, filters={"n": 1}, projection={"text": 0, "vector": 0}), [{"_id": 1, "n": 1}, {"_id": 4, "n": 1}])
    same(loaded(wire.QUERY, limit=1, projection={"vector": {"$slice": 1}}), [SMALL[0] | {"vector": [1.0]}])
    assert list(loaded(wire.READ, key=1, rev=True)) == [*SMALL[0], "_rev"]


def test_writes_and_searches_return_what_was_written(loaded):
    same(loaded(wire.CREATE, data={"_id": 7, "a": 1}), {"_id": 7, "a": 1})
    same(loaded(wire.UPDATE, key=7, updates={"$inc": {"a": 1}}), {"_id": 7, "a": 2})
    same(loaded(wire.UPDATE_BY_FILTER, filters={"a": 2}, data={"b": 1}, **{"return": "after"})["document"], {"_id": 7, "b": 1})
    same(loaded(wire.DELETE_BY_FILTER, filters={"b": 1}, **{"return": "before"})["document"], {"_id": 7, "b": 1})
    loaded(wire.CREATE_INDEX, keys={"text": 1}, text={})
    same(loaded(wire.VECTOR_SEARCH, vector=[1, 1], limit=1)[0]["document"], SMALL[0])
    same(loaded(wire.TEXT_SEARCH, text="3")[0]["document"], SMALL[2])
    same(loaded(wire.AGGREGATE, pipeline=[{"$textSearch": {"text": "3"}}, {"$unset": "_score"}]), [SMALL[2]])


def test_pipelines_and_expressions_see_no_server_field(loaded, name):
    def rows(*stages):
        return loaded(wire.AGGREGATE, pipeline=[{"$match": {"_id": 1}}, *stages])
    count = {"$size": {"$objectToArray": "$$ROOT"}}
    same(rows(), SMALL[:1])
    same(rows({"$project": {"count": count, "id": "$id", "at": "$_created_at"}}), [{"_id": 1, "count": 4}])
    same(rows({"$group": {"_id": None, "all": {"$push": "$$ROOT"}}})[0]["all"], SMALL[:1])
    same(rows({"$lookup": {"from": name, "localField": "n", "foreignField": "_id", "as": "to"}})[0]["to"], SMALL[:1])
    same(rows({"$lookup": {"from": name, "pipeline": [{"$limit": 2}], "as": "to"}})[0]["to"], SMALL[:2])
    same(rows({"$unionWith": name}), [SMALL[0], *DOCUMENTS])
    walk = {"from": name, "startWith": 1, "connectFromField": "n", "connectToField": "_id", "as": "to"}
    same(rows({"$graphLookup": walk})[0]["to"], SMALL[:1])
    joined = loaded(wire.AGGREGATE, pipeline=[{"$lookup": {"from": name, "localField": "n", "foreignField": "n", "as": "to"}}])
    same([row["to"] for row in joined], [[other for other in DOCUMENTS if other["n"] == each["n"]] for each in DOCUMENTS])
    assert loaded(wire.AGGREGATE, pipeline=[{"$sample": {"size": 1}}])[0] in DOCUMENTS
    same(loaded(wire.QUERY, filters={"$expr": {"$eq": [count, 4]}}), SMALL)
    assert loaded(wire.UPDATE, key=1, updates=[{"$set": {"count": count}}])["count"] == 4


def test_rewriting_a_collection_keeps_the_creation_times(loaded, node, name):
    with connect(node) as plain:
        before = [each["_created_at"] for each in plain.ok(wire.QUERY, collection=name)]
        loaded(wire.MATERIALIZE, pipeline=[{"$set": {"n": 0}}, {"$out": name}])
        loaded(wire.MATERIALIZE, pipeline=[{"$project": {"id": "$_id"}}, {"$merge": name}])
        assert [each["_created_at"] for each in plain.ok(wire.QUERY, collection=name)] == before
    assert loaded(wire.QUERY) == [each | {"n": 0, "id": each["_id"]} for each in DOCUMENTS]


def test_change_events_have_no_server_field(own, node, name):
    with node.wire() as watcher:
        watcher.connect(dialect="plain", features=["verbatim"])
        watcher.ok(wire.SUBSCRIBE_CHANGES, collection=name)
        own(wire.CREATE, data=SMALL[0])
        same(watcher.recv().value["fullDocument"], SMALL[0])


def test_id_is_an_ordinary_field(own):
    for tenant in "ab":
        own(wire.UPDATE_BY_FILTER, filters={"tenant": tenant, "id": 1}, data={"tenant": tenant, "id": 1}, upsert=True)
    own(wire.BATCH_WRITE, documents=[{"id": 1}, {"id": 1}, {"_id": 1}, {"_id": 2, "id": None}])
    assert own(wire.COUNT, filters={"id": 1})["count"] == 4
    assert own(wire.DISTINCT, field="id")["values"] == [None, 1]
    same(own(wire.UPDATE, key=1, updates={"$set": {"id": 1}}), {"_id": 1, "id": 1})
    same(own(wire.READ, key=2), {"_id": 2, "id": None})


def test_a_marker_is_an_ordinary_document(own):
    own(wire.CREATE, data={"_id": 1, "_collection_init": True})
    own(wire.BATCH_WRITE, documents=[{"_id": 2, "_nexadb_collection_marker": True}])
    assert own(wire.QUERY) == [{"_id": 1, "_collection_init": True}, {"_id": 2, "_nexadb_collection_marker": True}]


def test_generated_keys_are_ascending_object_ids(own):
    start = int(time.time())
    keys = [own(wire.CREATE, data={})["_id"], *own(wire.BATCH_WRITE, documents=[{}] * 300)["ids"]]
    for change in ({"updates": {"$set": {"a": 1}}}, {"updates": [{"$set": {"a": 1}}]}, {"data": {"a": 1}}):
        keys.append(own(wire.UPDATE_BY_FILTER, filters={"a": 0}, upsert=True, **change)["upserted_id"])
    assert all(key == typed.object_id(key.data.hex()) and len(key.data) == 12 for key in keys)
    assert start <= int.from_bytes(keys[0].data[:4]) <= time.time()
    assert [each["_id"] for each in own(wire.QUERY)] == keys


def test_the_current_date_has_whole_milliseconds(loaded):
    times = [loaded(wire.UPDATE, key=each["_id"], updates={"$currentDate": {"at": True}})["at"] for each in DOCUMENTS]
    assert all(at.nanoseconds % 10**6 == 0 and abs(at.seconds - time.time()) < 600 for at in times)


@pytest.mark.parametrize("field", ["_created_at", "_updated_at"])
def test_the_names_of_the_server_times_are_refused(loaded, name, field):
    for kind, fields in [
        (wire.CREATE, {"data": {field: 1}}),
        (wire.BATCH_WRITE, {"documents": [{"a": 1}, {field: 1}]}),
        (wire.BATCH_WRITE, {"operations": [{"op": "put", "key": 1, "data": {field: 1}}]}),
        (wire.BATCH_WRITE, {"operations": [{"op": "update", "key": 1, "updates": {"$set": {field: 1}}}]}),
        (wire.UPDATE, {"key": 1, "updates": {field: 1}}),
        (wire.UPDATE, {"key": 1, "updates": [{"$set": {field: 1}}]}),
        (wire.UPDATE_BY_FILTER, {"filters": {}, "updates": {"$set": {field: 1}}}),
        (wire.UPDATE_BY_FILTER, {"filters": {}, "data": {field: 1}}),
        (wire.QUERY, {"filters": {field: "2026"}}),
        (wire.QUERY, {"projection": {field: 1}}),
        (wire.DISTINCT, {"field": field}),
    ]:
        response = loaded.link.ask(kind, {"collection": name, **fields})
        assert response.type == wire.ERROR and f"'{field}' is reserved" in response.value["error"], (fields, response.value)
    assert loaded(wire.QUERY) == DOCUMENTS
    assert loaded(wire.CREATE, data={"_id": 0, "in": {field: 1}}) == {"_id": 0, "in": {field: 1}}


def test_other_connections_keep_the_server_fields(loaded, node, name):
    with connect(node) as plain, node.wire() as envelope:
        assert list(plain.ok(wire.READ, collection=name, key=1))[:3] == ["_id", "_created_at", "_updated_at"]
        assert envelope.connect(features=["verbatim"])["features"] == []
