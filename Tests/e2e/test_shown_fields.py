"""The fields that the server shows in a response, `id`, `_rev`, `_created_at` and `_updated_at`,
mean in a request what they show.

The oracle is a second collection without indexes, which stores the shown values in ordinary fields.
"""
import datetime
import json

import msgpack
import pytest

from rig import wire
from rig.plain import PlainClient, Refused
from rig.transaction_link import Link
from rig.typed import object_id, uuid

COPIES = {"id": "copy_id", "_rev": "copy_rev", "_created_at": "copy_at"}
INDEXES = [
    None,
    {"keys": "id"},
    {"keys": {"id": -1}, "sparse": True},
    {"keys": {"group": 1, "id": 1}},
    {"keys": "group", "filters": {"id": {"$gt": "k050"}}},
    {"keys": "_rev"},
    {"keys": "_created_at"},
]


def instant(text: str) -> datetime.datetime:
    return datetime.datetime.fromisoformat(text).replace(tzinfo=datetime.UTC)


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
        {"_id": one["_id"], "group": one["group"], "copy_id": one["id"], "copy_rev": one["_rev"],
         "copy_at": stamp(instant(one["_created_at"]))} for one in shown])
    return shown


def random_filter(rng, shown):
    def value(field):
        one = rng.choice(shown)
        if field == "_created_at":
            return stamp(instant(one[field]), rng.choice([0, 0, 500]))
        return one[field] if field == "_rev" else rng.choice([one["id"], one["id"], one["_id"], None])

    def condition():
        field = rng.choice(["id", "id", "id", "_rev", "_created_at"])
        operator = rng.choice(["$eq", "$ne", "$gt", "$gte", "$lt", "$lte", "$in", "$nin", None])
        if field == "id" and rng.random() < 0.15:
            return {field: rng.choice([{"$exists": True}, {"$exists": False}, {"$regex": "^k01"}, {"$type": "string"}])}
        if operator is None:
            return {field: value(field)}
        return {field: {operator: [value(field), value(field)] if "in" in operator else value(field)}}

    group = {"group": rng.randrange(3)}
    return rng.choice([{}, group, condition(), condition(), condition() | group, condition() | condition(),
                       {rng.choice(["$or", "$nor"]): [condition(), condition()]}])


@pytest.mark.parametrize("own_share", [0, 0.5, 0.98, 1])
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


def test_an_index_on_id_serves_stored_and_computed_ids(db, name):
    for collection, own in [(f"{name}_stored", lambda n: {"id": f"u{n:04}"}), (f"{name}_computed", lambda n: {})]:
        db.batch(collection, documents=[{"_id": f"k{n:04}", **own(n)} for n in range(2000)])
        db.call(wire.CREATE_INDEX, {"collection": collection, "keys": "id"})
        explained = db.call(wire.EXPLAIN, {"collection": collection, "filters": {"id": {"$in": ["u0007", "k0008"]}}})
        assert (explained["documents_examined"], explained["documents_returned"]) == (1, 1), explained
    explained = db.call(wire.EXPLAIN, {"collection": f"{name}_stored", "sort": "-id", "limit": 5})
    assert explained["plan"]["sort"] == "index", explained


def test_pages_in_the_order_of_id(db, name):
    db.batch(name, documents=[{"_id": "b"}, {"_id": "x", "id": "a"}, {"_id": "d"}, {"_id": "y", "id": "c"}, {"_id": "e"}])
    for sort, expected in [("id", "abcde"), ("-id", "edcba")]:
        seen, page = "", True
        while page:
            response = db.query(name, sort=sort, limit=2, page=page)
            seen, page = seen + "".join(one["id"] for one in response["documents"]), response.get("next")
        assert seen == expected


def test_the_envelope_dialect_shows_no_id_and_finds_none(node, db, name):
    db.batch(name, documents=[{"_id": "a"}, {"_id": "b", "id": "a"}])
    with PlainClient(node.port) as old:
        old.wire.connect(dialect="envelope")
        assert keys(old.query(name, {"id": "a"})["documents"]) == ["b"]
        assert keys(old.query(name, {"id": {"$exists": False}})["documents"]) == ["a"]
    assert keys(db.query(name, {"id": "a"})) == ["a", "b"]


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
    db.update(name, "a", {"_rev": 0})
    revision = db.get(name, "a", rev=True)["_rev"]
    db.update(name, "a", {"_rev": revision})
    assert db.get(name, "a")["_rev"] == revision


def stored_fields(db, name):
    """A pipeline that does not name `id` returns documents as they are stored."""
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
        put({field: one[field] for field in ("_created_at", "_id", "n", "id")})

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


def test_an_id_of_the_programs_own_is_stored(db, name):
    db.batch(name, documents=[{"id": "a"}, {"id": "b", "_id": "b"}, {"_id": "c"}, {"_id": "d"}])
    db.batch(name, operations=[{"op": "put", "data": {"id": "c"}}, {"op": "put", "data": db.get(name, "d") | {"id": "x"}}])
    assert [dict(one)["id"] for one in stored_fields(db, name)] == ["a", "b", "c", "x"]


@pytest.mark.parametrize("update", [{"id": "k"}, {"$set": {"id": "k"}}, [{"$set": {"id": "k"}}]])
def test_an_update_sets_a_stored_id_to_the_key(db, name, update):
    db.create(name, {"_id": "k", "id": "other"})
    db.update(name, "k", update)
    assert db.get(name, "k")["id"] == "k"


def test_projections_and_restored_documents(db, name):
    db.create(name, {"_id": "a", "n": 0})
    revision = db.get(name, "a", rev=True)["_rev"]
    assert db.query(name, projection={"id": 1, "_rev": 1, "_id": 0}) == [{"id": "a", "_rev": revision}]
    pipeline = [{"$group": {"_id": "$n", "one": {"$first": "$$ROOT"}}}, {"$replaceWith": "$one"}, {"$match": {"id": "a"}}]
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
    filters = {"id": "a", "_rev": db.get(name, "a", rev=True)["_rev"], "_created_at": {"$gt": msgpack.Timestamp(0)}}
    guarded = [{"op": "update", "key": "a", "filters": filters, "updates": {"$inc": {"n": 1}}}]
    db.batch(name, operations=guarded)
    with pytest.raises(Refused, match="does not match"):
        db.batch(name, operations=guarded)
    db.call(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {"id": "a"}, "updates": {"$inc": {"n": 1}}, "upsert": True})
    assert [one["n"] for one in db.query(name)] == [2]


def test_lookup_and_vector_search_by_id(db, name):
    db.batch(name, documents=[{"_id": "ann", "vector": [1, 0]}, {"_id": "bob", "vector": [0, 1], "boss": "ann"}])
    for _ in ["table", "index"]:
        rows = db.call(wire.AGGREGATE, {"collection": name, "pipeline": [
            {"$lookup": {"from": name, "localField": "boss", "foreignField": "id", "as": "up"}},
            {"$lookup": {"from": name, "localField": "id", "foreignField": "boss", "as": "down"}},
            {"$project": {"up": "$up.id", "down": "$down._id"}}]})
        assert rows == [{"_id": "ann", "up": [], "down": ["bob"]}, {"_id": "bob", "up": ["ann"], "down": []}]
        db.call(wire.CREATE_INDEX, {"collection": name, "keys": "id"})
    hits = db.call(wire.VECTOR_SEARCH, {"collection": name, "vector": [1, 0], "filters": {"id": {"$ne": "ann"}}})
    assert [hit["id"] for hit in hits] == ["bob"]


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
