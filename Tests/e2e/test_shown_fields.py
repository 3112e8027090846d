"""The fields that the server shows in a response, `_rev`, `_created_at` and `_updated_at`, mean in
a request what they show. `id` and the other names are ordinary fields.

The oracle is a second collection without indexes, which stores the shown values in ordinary fields.
"""
import datetime
import json
import os
import re

import msgpack
import pytest

from rig import wire
from rig.plain import PlainClient, Refused
from rig.transaction_link import Link
from rig.typed import object_id, uuid

RELEASED = os.environ.get("NEXA_RELEASED_BIN")
COPIES = {"id": "copy_id", "_rev": "copy_rev", "_created_at": "copy_at"}
EARLY, LATER = "2019-03-01T08:00:00.000001Z", "2020-05-06T07:08:09.100000Z"
TIMES = {"_created_at": EARLY, "_updated_at": LATER}
INDEXES = [
    None,
    {"keys": "id"},
    {"keys": {"id": -1}, "sparse": True},
    {"keys": {"group": 1, "id": 1}},
    {"keys": "group", "filters": {"id": {"$gt": "k050"}}},
    {"keys": "_rev"},
    {"keys": "_created_at"},
    {"keys": {"group": 1, "_created_at": -1}},
]


def instant(text: str) -> datetime.datetime:
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z", text), text
    return datetime.datetime.fromisoformat(text)


def stamp(moment: datetime.datetime, nanoseconds: int = 0) -> msgpack.Timestamp:
    return msgpack.Timestamp(int(moment.replace(microsecond=0).timestamp()), moment.microsecond * 1000 + nanoseconds)


def on_copies(value):
    """The same request for the oracle."""
    if isinstance(value, dict):
        return {on_copies(key): on_copies(part) for key, part in value.items()}
    if isinstance(value, list):
        return [on_copies(part) for part in value]
    if isinstance(value, str):
        return "$" + COPIES[value[1:]] if value[:1] == "$" and value[1:] in COPIES else COPIES.get(value, value)
    return value


def keys(documents) -> list[str]:
    return [document["_id"] for document in documents]


def fill(db, rng, name, own_share):
    """More documents than the planner's probe reads. A share of them has an `id` of its own."""
    for numbers in [range(start, start + 10) for start in rng.sample(range(0, 100, 10), 10)]:
        documents = [{"_id": f"k{number:03}", "group": number % 3} for number in numbers]
        for document in documents:
            if rng.random() < own_share:
                document["id"] = rng.choice([f"k{rng.randrange(120):03}", rng.randrange(20)])
        db.batch(name, documents=documents)
    shown = db.query(name, rev=True)
    db.batch(f"{name}_oracle", documents=[
        {"_id": one["_id"], "group": one["group"], "copy_rev": one["_rev"],
         "copy_at": stamp(instant(one["_created_at"]))} | ({"copy_id": one["id"]} if "id" in one else {}) for one in shown])
    return shown


def random_filter(rng, shown):
    def value(field):
        one = rng.choice(shown)
        if field == "_created_at":
            return stamp(instant(one[field]), rng.choice([0, 0, 500]))
        return one[field] if field == "_rev" else rng.choice([one.get("id"), one.get("id"), one["_id"], None])

    def condition():
        field = rng.choice(["id", "_rev", "_created_at", "_created_at"])
        operator = rng.choice(["$eq", "$ne", "$gt", "$gte", "$lt", "$lte", "$in", "$nin", None])
        if field == "id" and rng.random() < 0.15:
            return {field: rng.choice([{"$exists": True}, {"$exists": False}, {"$regex": "^k01"}, {"$type": "string"}])}
        if operator is None:
            return {field: value(field)}
        return {field: {operator: [value(field), value(field)] if "in" in operator else value(field)}}

    group = {"group": rng.randrange(3)}
    return rng.choice([{}, group, condition(), condition(), condition() | group, condition() | condition(),
                       {rng.choice(["$or", "$nor"]): [condition(), condition()]}])


@pytest.mark.parametrize("own_share", [0, 0.5, 1])
@pytest.mark.parametrize("index", INDEXES, ids=json.dumps)
def test_requests_see_what_responses_show(db, rng, name, own_share, index):
    shown = fill(db, rng, name, own_share)
    oracle = f"{name}_oracle"
    if index:
        db.call(wire.CREATE_INDEX, {"collection": name, **index})

    def both(message, **fields):
        return db.call(message, {"collection": name, **fields}), db.call(message, {"collection": oracle, **on_copies(fields)})

    for _ in range(25):
        filters, field = random_filter(rng, shown), rng.choice(["id", "id", "_rev"])
        sort, case = {field: rng.choice([1, -1])}, (filters, field)
        found, expected = both(wire.QUERY, filters=filters, rev=True)
        assert sorted(found, key=lambda one: one["_id"]) == [one for one in shown if one["_id"] in keys(expected)], case
        assert db.call(wire.COUNT, {"collection": name, "filters": filters})["count"] == len(expected), case
        found, expected = both(wire.QUERY, filters=filters, sort=sort, limit=rng.choice([3, 200]), rev=True)
        assert keys(found) == keys(expected) and all(one in shown for one in found), case
        found, expected = both(wire.DISTINCT, filters=filters, field=field)
        assert found["values"] == expected["values"], case
        first = rng.choice([[], [{"$skip": 0}]])
        stages = [{"$match": filters}, {"$sort": sort | {"_id": 1}}, {"$project": {"value": f"${field}"}}]
        found, expected = both(wire.AGGREGATE, pipeline=first + stages)
        assert found == expected, case

    filters = random_filter(rng, shown)
    both(wire.DELETE_BY_FILTER, filters=filters, many=True)
    assert keys(db.query(name)) == keys(db.query(oracle)), filters


@pytest.mark.parametrize("dialect", ["plain", "envelope"])
def test_only_a_stored_id_is_shown_and_found(node, db, name, dialect):
    db.batch(name, documents=[{"_id": "a"}, {"_id": "b", "id": "a"}])
    with PlainClient(node.port) as client:
        client.wire.connect(dialect=dialect)
        for filters, expected in [({"id": "a"}, [("b", "a")]), ({"id": {"$exists": False}}, [("a", "absent")])]:
            found = client.query(name, filters)
            assert [(one["_id"], one.get("id", "absent")) for one in (found if dialect == "plain" else found["documents"])] == expected


def test_only_create_puts_the_key_in_front_as_id(db, name):
    assert list(db.create(name, {"_id": "a"}).items())[:2] == [("id", "a"), ("_id", "a")]
    assert "id" not in db.get(name, "a") and "id" not in db.update(name, "a", {"n": 1})
    for own in ["a", 7, None, [1]]:
        made = db.create(name, {"id": own})
        assert list(made) == ["_id", "_created_at", "_updated_at", "id"] and made["id"] == own and len(made["_id"]) == 16


@pytest.mark.parametrize("body", [{"data": {"id": "x"}}, {"updates": {"id": "x"}}, {"updates": {"$set": {"id": "x"}}},
                                  {"updates": [{"$set": {"id": "x"}}]}], ids=json.dumps)
def test_an_upsert_does_not_take_id_for_the_key(db, name, body):
    for tenant in "ab":
        db.call(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {"tenant": tenant, "id": "x"}, "upsert": True, **body})
    assert [(len(one["_id"]), one["id"]) for one in db.query(name)] == [(16, "x")] * 2


def test_an_upsert_takes_the_default_key_if_it_names_none(db, name):
    request = {"collection": name, "updates": {"$inc": {"n": 1}}, "default_key": 7}
    for filters in [{"a": 1}, {"a": 1}, {"_id": 8}]:
        db.call(wire.UPDATE_BY_FILTER, request | {"filters": filters, "upsert": True})
    assert [(one["_id"], one["n"]) for one in db.query(name)] == [(7, 2), (8, 1)]
    with pytest.raises(Refused, match="default_key"):
        db.call(wire.UPDATE_BY_FILTER, request | {"filters": {}})


@pytest.mark.parametrize("connect,count", [(None, 2), ({"dialect": "plain"}, 2), ({"dialect": "envelope"}, 2), ({}, 0)], ids=str)
def test_a_marker_is_discarded_only_without_a_named_dialect(node, db, name, connect, count):
    with PlainClient(node.port) as client:
        if connect is not None:
            client.wire.connect(**connect)
        client.create(name, {"_collection_init": True})
        client.batch(name, documents=[{"_nexadb_collection_marker": True, "_vector_dimensions": 3}])
    assert len(db.query(name)) == count


def test_a_stored_rev_keeps_its_meaning(db, name):
    db.batch(name, documents=[{"_id": "a", "_rev": "1-abc"}, {"_id": "b"}])
    assert keys(db.query(name, {"_rev": {"$exists": False}})) == ["b"]
    assert keys(db.query(name, {"_rev": "1-abc"})) == ["a"]
    assert keys(db.query(name, {"_rev": {"$gt": 0}})) == ["b"]


def test_a_revision_that_is_written_back_is_not_stored(db, name):
    db.create(name, {"_id": "a", "n": 0})
    writes = [
        lambda one: db.update(name, "a", one),
        lambda one: db.update(name, "a", {"$set": one}),
        lambda one: db.batch(name, operations=[{"op": "put", "data": one}]),
        lambda one: db.call(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {"_rev": one["_rev"]}, "data": one}),
    ]
    for number, write in enumerate(writes, 1):
        read = db.get(name, "a", rev=True)
        write(read | {"n": number, f"new{number}": 1})
        stored = db.get(name, "a")
        assert "_rev" not in stored and stored["n"] == number and stored[f"new{number}"] == 1
        assert db.query(name, {"_rev": read["_rev"]}) == []
    # A counter of the program's own is stored, whatever its value.
    db.update(name, "a", {"$inc": {"_rev": 0}})
    revision = db.get(name, "a", rev=True)["_rev"]
    db.update(name, "a", {"_rev": revision})
    assert db.get(name, "a")["_rev"] == revision


def stored_fields(db, name):
    rows = db.call(wire.AGGREGATE, {"collection": name, "pipeline": [{"$unset": ["_created_at", "_updated_at"]}]})
    return [list(row.items()) for row in rows]


@pytest.mark.parametrize("key", ["k", 7, uuid("ab" * 16), object_id("cd" * 12)], ids=["string", "integer", "uuid", "objectId"])
@pytest.mark.parametrize("own", ["none", "key", "other", "null"])
def test_writing_back_what_was_read_changes_nothing(node, db, name, key, own):
    db.create(name, {"_id": key, "n": 1} | ({"id": key} if own == "key" else {}))
    if own in ("other", "null"):
        db.update(name, key, {"id": "x" if own == "other" else None})
    expected = [[("_id", key), ("n", 1), *{"none": [], "key": [("id", key)], "other": [("id", "x")], "null": [("id", None)]}[own]]]

    def put(one, count=1):
        db.batch(name, operations=[{"op": "put", "key": key, "data": one}] * count)

    def replace(one):
        db.call(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {"_id": key}, "data": one, "upsert": True})

    def put_in_transaction(one):
        with Link(node) as link:
            transaction = link.begin()
            transaction.ok(wire.BATCH_WRITE, collection=name, operations=[{"op": "put", "data": one}])
            transaction.committed()

    def put_sorted(one):
        put({field: one[field] for field in ("_created_at", "_id", "n", "id") if field in one})

    updates = [lambda one: db.update(name, key, one), lambda one: db.update(name, key, {"$set": one})]
    for write in [put, lambda one: put(one, 2), put_sorted, replace, put_in_transaction, *updates]:
        write(db.get(name, key))
        assert stored_fields(db, name) == expected, write
    for write in [put, replace, lambda one: db.create(name, one), lambda one: db.batch(name, documents=[one])]:
        read = db.get(name, key)
        db.delete(name, key)
        write(read)
        assert stored_fields(db, name) == expected, write


def test_a_large_copy_adds_no_id(db, name):
    db.batch(name, documents=[{"_id": n} | ({"id": n} if n % 2 else {}) for n in range(300)])
    db.batch(f"{name}_copy", documents=db.query(name, limit=300))
    assert stored_fields(db, f"{name}_copy") == [[("_id", n), *[("id", n)] * (n % 2)] for n in range(300)]


def test_an_id_is_stored_in_any_position(db, name):
    times = {"_created_at": EARLY, "_updated_at": EARLY}
    db.batch(name, documents=[{"id": "a", "_id": "a", **times}, {"_id": "b"}, {"_id": "c"}])
    db.batch(name, operations=[{"op": "put", "data": db.get(name, "b") | {"id": "b"}}, {"op": "update", "key": "c", "updates": {"id": "c"}}])
    assert [dict(one)["id"] for one in stored_fields(db, name)] == ["a", "b", "c"]


@pytest.mark.parametrize("update", [{"id": "k"}, {"$set": {"id": "k"}}, [{"$set": {"id": "k"}}]])
def test_an_update_sets_a_stored_id_to_the_key(db, name, update):
    db.create(name, {"_id": "k", "id": "other"})
    db.update(name, "k", update)
    assert db.get(name, "k")["id"] == "k"


def test_projections_and_restored_documents(db, name):
    db.create(name, {"_id": "a", "n": 0})
    revision = db.get(name, "a", rev=True)["_rev"]
    assert db.query(name, projection={"id": 1, "_rev": 1, "_id": 0}) == [{"_rev": revision}]
    pipeline = [{"$group": {"_id": "$n", "one": {"$first": "$$ROOT"}}}, {"$replaceWith": "$one"}, {"$match": {"_rev": revision}}]
    assert keys(db.call(wire.AGGREGATE, {"collection": name, "pipeline": pipeline})) == ["a"]


def test_a_bound_that_is_no_time_is_refused(db, name):
    db.create(name, {"_id": "a"})
    for bound in ["Sat Dec 26 2020 17:00:00 GMT+0000", "26/12/2020", "2020-01-01T10:00:00 01:00", 1577836800]:
        with pytest.raises(Refused, match="ISO 8601"):
            db.call(wire.DELETE_BY_FILTER, {"collection": name, "filters": {"_created_at": {"$lt": bound}}, "many": True})
    for bound in ["9999", "9999-12", "9999-12-31T2", "9999-12-31~", "~"]:
        assert keys(db.query(name, {"_created_at": {"$gt": "", "$lt": bound}})) == ["a"]


def test_guards_and_changes_by_filter(db, name):
    db.create(name, {"_id": "a", "n": 0})
    filters = {"id": None, "_rev": db.get(name, "a", rev=True)["_rev"], "_created_at": {"$gt": msgpack.Timestamp(0)}}
    guarded = [{"op": "update", "key": "a", "filters": filters, "updates": {"$inc": {"n": 1}}}]
    db.batch(name, operations=guarded)
    with pytest.raises(Refused, match="does not match"):
        db.batch(name, operations=guarded)
    db.call(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {"id": "a"}, "updates": {"$inc": {"n": 5}}, "upsert": True})
    assert sorted(one["n"] for one in db.query(name)) == [1, 5]


def test_server_times_compare_as_instants(db, name):
    db.create(name, {"_id": "a"})
    created = instant(db.get(name, "a")["_created_at"])
    minute = datetime.timedelta(minutes=1)
    forms = [stamp] + [
        lambda moment, hours=hours: moment.astimezone(datetime.timezone(datetime.timedelta(hours=hours))).isoformat()
        for hours in (-8, 0, 9)] + [lambda moment: moment.replace(tzinfo=None).isoformat(" ")]

    def rows(*stages):
        return db.call(wire.AGGREGATE, {"collection": name, "pipeline": list(stages)})

    for form in forms:
        for moment, order in [(created - minute, 1), (created, 0), (created + minute, -1)]:
            operand = form(moment)
            for operator, holds in [("$gt", order > 0), ("$eq", order == 0), ("$lte", order <= 0)]:
                for field in ("_created_at", "_updated_at"):
                    assert len(db.query(name, {field: {operator: operand}})) == holds, (operator, operand)
                latest = {"$group": {"_id": None, "latest": {"$max": "$_created_at"}}}
                assert len(rows(latest, {"$match": {"latest": {operator: operand}}})) == holds, (operator, operand)
            assert rows({"$project": {"order": {"$cmp": ["$_created_at", operand]}}})[0]["order"] == order
    assert rows({"$project": {"age": {"$subtract": [stamp(created + minute), "$_created_at"]}}})[0]["age"] == 60_000
    converted = {"$set": {"_created_at": {"$toDate": "$_created_at"}}}
    assert len(rows(converted, {"$match": {"_created_at": {"$gt": stamp(created - minute)}}})) == 1
    boundaries = [stamp(created - minute), stamp(created + minute)]
    assert rows({"$bucket": {"groupBy": "$_created_at", "boundaries": boundaries}}) == [{"_id": boundaries[0], "count": 1}]


def test_a_partial_index_refuses_a_time_that_it_would_compare_as_bytes(db, name):
    for operand in [msgpack.Timestamp(1577836800), "2020-01-01T02:00:00+02:00"]:
        with pytest.raises(Refused, match='write "2020-01-01T00:00:00.000000"'):
            db.call(wire.CREATE_INDEX, {"collection": name, "keys": "n", "filters": {"_created_at": {"$gte": operand}}})


@pytest.mark.skipif(not RELEASED, reason="NEXA_RELEASED_BIN names no released binary")
def test_the_request_that_created_a_partial_index_in_release_1_finds_it_again(make_node):
    new, old = make_node(), make_node(binary=RELEASED)
    request = {"collection": "c", "keys": "n", "filters": {"_created_at": {"$gte": LATER}}}
    for running in (old, new):
        with running, PlainClient(running.port) as db:
            db.create("c", {})
            db.call(wire.CREATE_INDEX, request)
            assert [index["filters"] for index in db.call(wire.LIST_INDEXES, {"collection": "c"})["indexes"]] == [request["filters"]]
    with new, PlainClient(new.port) as db:
        with pytest.raises(Refused, match="another definition"):
            db.call(wire.CREATE_INDEX, request | {"filters": {"_created_at": {"$gte": EARLY}}})
        db.call(wire.CREATE_INDEX, request | {"name": "successor"})


def aggregate(db, name, *stages):
    return db.call(wire.AGGREGATE, {"collection": name, "pipeline": list(stages)})


def times(document):
    return {field: document[field] for field in TIMES}


@pytest.mark.parametrize("width", [0, 40])
@pytest.mark.parametrize("index", [None, {"_created_at": 1}, {"_updated_at": -1, "n": 1, "_created_at": 1}], ids=["scan", "one", "both"])
def test_the_times_have_their_zone_wherever_they_are_shown(db, name, width, index):
    """Enough wide documents for a scan that selects their fields."""
    documents = [{"_id": n, **TIMES, "n": n, "vector": [1.0, n], **{f"f{k}": k for k in range(width)}} for n in range(100)]
    db.batch(name, documents=documents)
    if index:
        db.call(wire.CREATE_INDEX, {"collection": name, "keys": index})
    assert db.query(name, limit=100) == documents and db.call(wire.MULTI_READ, {"collection": name, "keys": [3]}) == [documents[3]]
    assert times(db.get(name, 3, rev=True)) == times(db.query(name, projection={"n": 0, "_created_at.x": 0})[0]) == TIMES
    assert times(db.call(wire.VECTOR_SEARCH, {"collection": name, "vector": [1, 0]})[0]["document"]) == TIMES
    for field, time in TIMES.items():
        match = {field: {"$gte": time}}
        assert db.query(name, match, projection={field: 1, "_id": 0}, sort=field, limit=100) == [{field: time}] * 100
        assert db.call(wire.DISTINCT, {"collection": name, "field": field})["values"] == [time]
        for first in [[], [{"$match": match}], [{"$sort": {field: 1}}], [{"$sort": {"n": -1}}, {"$limit": 70}], [{"$sample": {"size": 2}}]]:
            assert aggregate(db, name, *first, {"$group": {"_id": f"${field}"}}) == [{"_id": time}]
            assert times(aggregate(db, name, *first)[0]) == TIMES
        for spelling in [time, time[:-1]]:
            for filters in [{field: spelling}, {field: {"$in": [spelling]}}, {"$expr": {"$eq": [f"${field}", spelling]}},
                            {field: {"$lte": spelling, "$regex": "Z$"}}, {field: spelling, "$expr": {"$eq": [{"$strLenCP": f"${field}"}, 27]}}]:
                assert len(db.query(name, filters, limit=200)) == len(aggregate(db, name, {"$skip": 1}, {"$match": filters})) + 1 == 100, filters
            for operator in ["$gt", "$lt", "$ne"]:
                for filters in [{field: {operator: spelling}}, {"$expr": {operator: [f"${field}", spelling]}}]:
                    assert db.query(name, filters) == aggregate(db, name, {"$skip": 1}, {"$match": filters}) == [], filters
        for filters in [{field: {"$regex": "^" + re.escape(time)}}, {"$expr": {"$in": [f"${field}", [time]]}}]:
            assert len(db.query(name, filters, limit=200)) == 100, filters
    joins = [{"$lookup": {"from": name, "localField": "n", "foreignField": "_id", "as": "to"}},
             {"$lookup": {"from": name, "pipeline": [{"$sort": {"n": 1}}, {"$limit": 1}], "as": "to"}}]
    assert {json.dumps(times(row["to"][0])) for join in joins for row in aggregate(db, name, join)} == {json.dumps(TIMES)}
    assert [times(row) for row in aggregate(db, name, {"$unionWith": name})] == [TIMES] * 200
    assert db.update(name, 0, [{"$set": {"copy": "$_created_at"}}])["copy"] == EARLY


@pytest.mark.parametrize("indexed", [False, True])
def test_a_copy_of_a_time_equals_it_with_and_without_the_zone(db, name, indexed):
    db.batch(name, documents=[{"_id": n, **TIMES, "copy": EARLY[:26 + n % 2]} for n in range(40)])
    for field in ["copy", "_created_at"] * indexed:
        db.call(wire.CREATE_INDEX, {"collection": name, "keys": field})
    assert len(db.query(name, {"$expr": {"$eq": ["$copy", "$_created_at"]}}, limit=50)) == 40
    for local, foreign in [("copy", "_created_at"), ("_created_at", "copy"), ("_created_at", "_created_at")]:
        match = {"$match": {"$expr": {"$eq": [f"${foreign}", "$$at"]}, "_updated_at": {"$lte": LATER}}}
        for join in [{"localField": local, "foreignField": foreign}, {"let": {"at": f"${local}"}, "pipeline": [match]}]:
            rows = aggregate(db, name, {"$lookup": {"from": name, "as": "to", **join}})
            assert [len(row["to"]) for row in rows] == [40] * 40, join


def by_filter(db, name, **fields):
    db.call(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {"_id": "k"}, "upsert": True} | fields)


def in_transaction(node, name, fields):
    with Link(node) as link:
        transaction = link.begin()
        transaction.ok(wire.BATCH_WRITE, collection=name, operations=[{"op": "put", "key": "k", "data": fields}])
        transaction.committed()


WRITES = {
    "put": lambda node, db, name, fields: db.batch(name, operations=[{"op": "put", "key": "k", "data": fields}]),
    "batch": lambda node, db, name, fields: db.batch(name, operations=[{"op": "update", "key": "k", "updates": fields, "upsert": True}]),
    "update": lambda node, db, name, fields: db.update(name, "k", fields, upsert=True),
    "set": lambda node, db, name, fields: db.update(name, "k", {"$set": fields}, upsert=True),
    "pipeline": lambda node, db, name, fields: db.update(name, "k", [{"$set": fields}], upsert=True),
    "filter": lambda node, db, name, fields: by_filter(db, name, updates=fields),
    "replace": lambda node, db, name, fields: by_filter(db, name, data=fields),
    "transaction": lambda node, db, name, fields: in_transaction(node, name, fields),
}


@pytest.mark.parametrize("way", [way for way in WRITES if way != "transaction"])
def test_a_stale_revision_is_refused(node, db, name, way):
    db.create(name, {"_id": "k", "n": 0})
    stale = db.get(name, "k", rev=True)["_rev"]
    WRITES[way](node, db, name, {"_rev": stale, "n": 1})
    # A transaction shows 0 for what it has written.
    for revision in (stale, 0, stale + 10**6):
        with pytest.raises(Refused, match="is not the revision") as refused:
            WRITES[way](node, db, name, {"_rev": revision, "n": 2})
        assert refused.value.code == "BAD_UPDATE"
    assert stored_fields(db, name) == [[("_id", "k"), ("n", 1)]]


@pytest.mark.parametrize("way", WRITES)
def test_a_new_document_may_have_a_rev_of_its_own(node, db, name, way):
    for counter in (5, 6):
        WRITES[way](node, db, name, {"_rev": counter})
        assert stored_fields(db, name) == [[("_id", "k"), ("_rev", counter)]]


@pytest.mark.parametrize("exists", [False, True])
@pytest.mark.parametrize("way", WRITES)
def test_supplied_times_are_stored_and_a_write_back_advances(node, db, name, way, exists):
    start = instant(db.create(name, {"_id": "k" if exists else "other"})["_created_at"])
    WRITES[way](node, db, name, {"_created_at": stamp(instant(EARLY)), "_updated_at": "2020-05-06T09:08:09.1+02:00"})
    assert times(db.get(name, "k")) == TIMES
    WRITES[way](node, db, name, {**TIMES, "n": 1})
    stored = db.get(name, "k")
    assert stored["_created_at"] == EARLY and instant(stored["_updated_at"]) >= start
    WRITES[way](node, db, name, {"_created_at": EARLY, "_updated_at": "2999-01-01", "n": 1})
    assert times(db.get(name, "k")) == {"_created_at": EARLY, "_updated_at": "2999-01-01T00:00:00.000000Z"}


@pytest.mark.parametrize("way", WRITES)
def test_a_backfill_of_the_update_time_is_stored(node, db, name, way):
    db.create(name, {"_id": "k", "_created_at": EARLY})
    WRITES[way](node, db, name, {"_updated_at": LATER})
    assert times(db.get(name, "k")) == TIMES


@pytest.mark.parametrize("way", ["put", "batch", "update", "filter", "replace"])
def test_an_older_version_without_its_creation_time_is_a_write_back(node, db, name, way):
    read = latest = db.create(name, {"_id": "k"})["_updated_at"]
    for n in range(3):
        WRITES[way](node, db, name, {"_id": "k", "_updated_at": read, "n": n})
        previous, latest = latest, db.get(name, "k")["_updated_at"]
        assert latest > previous
    for outside in (EARLY, "2999-01-01T00:00:00.000000Z"):
        WRITES[way](node, db, name, {"_updated_at": outside})
        assert db.get(name, "k")["_updated_at"] == outside


@pytest.mark.parametrize("time", [1.5, True, "yesterday", "1969-12-31", msgpack.Timestamp(1, 1), msgpack.Timestamp(2**38)], ids=str)
def test_a_time_that_cannot_be_stored_is_refused(db, name, time):
    for field in TIMES:
        for write in [lambda *arguments: db.create(name, arguments[-1]), *(WRITES[way] for way in WRITES if way != "transaction")]:
            with pytest.raises(Refused, match=field):
                write(None, db, name, {field: time})
    assert db.query(name) == []


def test_the_times_of_new_documents(db, name):
    start = db.create(name, {"_id": "unset", "_created_at": None, "_updated_at": ""})["_created_at"]
    assert times(db.create(name, {"_updated_at": LATER})) == {"_created_at": LATER, "_updated_at": LATER}
    assert db.create(name, {"_created_at": EARLY})["_updated_at"] >= start
    for time in [EARLY, LATER]:
        assert db.update(name, "once", {"$setOnInsert": {"_created_at": time}}, upsert=True)["_created_at"] == EARLY
    by_filter(db, name, filters={"_id": "k", "_created_at": EARLY}, updates={"$set": {"_updated_at": LATER}})
    assert times(db.get(name, "k")) == TIMES
    db.batch(name, operations=[{"op": "create", "data": {"_id": "named"}, "created_at": EARLY}])
    assert db.get(name, "named")["_created_at"] == EARLY


def test_an_import_stores_times_and_names_as_they_are(node, db, name):
    document = {"_id": "k", **TIMES, "No. of rooms": 3}
    with PlainClient(node.port, features=["import"]) as importer:
        for operation in [{"op": "update", "updates": document, "upsert": True}, {"op": "put", "data": document}] * 2:
            importer.batch(name, operations=[operation | {"key": "k"}])
            assert db.get(name, "k") == document


def test_a_pipeline_supplies_the_times_that_it_sets(db, name):
    start = db.create(f"{name}_merged", {"_id": "k"})["_created_at"]
    db.create(name, {"_id": "k", **TIMES, "at": "2001-02-03"})
    for last, target, inherited in [("$out", f"{name}_out", EARLY), ("$merge", f"{name}_merged", start)]:
        db.call(wire.MATERIALIZE, {"collection": name, "pipeline": [{last: target}]})
        assert db.get(target, "k")["_created_at"] == inherited and db.get(target, "k")["_updated_at"] >= start
        db.call(wire.MATERIALIZE, {"collection": name, "pipeline": [{"$set": dict.fromkeys(TIMES, "$at")}, {last: target}]})
        assert times(db.get(target, "k")) == dict.fromkeys(TIMES, "2001-02-03T00:00:00.000000Z")


def test_an_event_has_the_time_of_the_write_and_shows_the_supplied_ones(node, db, name):
    start = instant(db.create(name, {"_id": "other"})["_created_at"]).timestamp()
    with PlainClient(node.port, features=["request_id"]) as watcher:
        watcher.call(wire.SUBSCRIBE_CHANGES, {"collection": name, "event_filters": {"fullDocument._updated_at": LATER[:-1]}})
        for n, way in enumerate(["put", "update", "put", "transaction"]):
            created = f"201{n}-01-01T00:00:00.000000Z"
            WRITES[way](node, db, name, {"_created_at": created, "_updated_at": LATER, f"n{n}": n})
            event = watcher.wire.recv().value
            assert times(event["fullDocument"]) == {"_created_at": created, "_updated_at": LATER}
            assert start - 0.001 <= event["timestamp"] < start + 600
            assert event.get("updateDescription") == ({"updatedFields": {f"n{n}": n}} if way == "update" else None)


@pytest.mark.parametrize("way", WRITES)
def test_a_supplied_time_leaves_an_update_an_update_and_a_replacement_a_replacement(node, db, name, way):
    db.create(name, {"_id": "k", "n": 1})
    with PlainClient(node.port, features=["request_id"]) as watcher:
        watcher.call(wire.SUBSCRIBE_CHANGES, {"collection": name})
        WRITES[way](node, db, name, {"_updated_at": EARLY})
        event = watcher.wire.recv().value
        assert event["fullDocument"]["_updated_at"] == EARLY
        assert event.get("updateDescription") == (None if way in ("put", "replace", "transaction") else {"updatedFields": {}})


def test_a_supplied_time_does_not_change_the_other_events_of_its_transaction(node, db, name):
    keys = ["dated", "replaced", "shortened", "touched", "twice"]
    db.batch(name, operations=[{"op": "create", "data": {"_id": key, "list": [1, 2]}} for key in keys])
    with PlainClient(node.port, features=["request_id"]) as watcher, Link(node) as link:
        watcher.call(wire.SUBSCRIBE_CHANGES, {"collection": name})
        transaction = link.begin()
        transaction.put(name, "dated", _updated_at=EARLY)
        transaction.put(name, "replaced", n=1)
        for key, updates in [("shortened", {"$pop": {"list": 1}}), ("touched", {"_updated_at": EARLY}), ("twice", {"a": 1}), ("twice", {"b": 2})]:
            transaction.ok(wire.UPDATE, collection=name, key=key, updates=updates)
        transaction.committed()
        events = [watcher.wire.recv().value for _ in keys]
    assert {event["documentKey"]["_id"]: event.get("updateDescription") for event in events} == {
        "dated": None,
        "replaced": None,
        "shortened": {"updatedFields": {}, "truncatedArrays": [{"field": "list", "newSize": 1}]},
        "touched": {"updatedFields": {}},
        "twice": {"updatedFields": {"a": 1, "b": 2}},
    }


@pytest.mark.parametrize("way", ["batch", "update", "filter"])
def test_a_dotted_name_in_an_update_without_operators_is_a_path(db, name, way):
    def write(fields):
        WRITES[way](None, db, name, fields)
        return dict(stored_fields(db, name)[0][1:])

    assert write({"address.city": "Oslo", "tags": [1, 2]}) == {"address": {"city": "Oslo"}, "tags": [1, 2]}
    assert write({"_id": "k", "address.zip": 1, "tags.1": 5}) == {"address": {"city": "Oslo", "zip": 1}, "tags": [1, 5]}
    for fields in [{"address.city.part": 1}, {"address": {}, "address.city": "Rome"}, {"address.city": "Rome", "address": {}}, {"a..b": 1}]:
        with pytest.raises(Refused, match="address|a..b"):
            write(fields)
    literal = {"a": 1, "a.b": 2, "etc.": 3}
    WRITES["put"](None, db, name, literal)
    assert write(db.get(name, "k") | {"a.b": 4}) == literal | {"a.b": 4}
    assert write(db.get(name, "k") | {"c.d": 5}) == literal | {"a.b": 4, "c": {"d": 5}}
    # A document that an upsert inserts stores no such field yet.
    db.delete(name, "k")
    assert write({"_id": "k", "a.b": 1}) == {"a": {"b": 1}}
