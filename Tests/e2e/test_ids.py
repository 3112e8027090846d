"""Every type of `_id`, in every request that takes or returns an id.

`rig/differential/ids.py` compares filters and order with MongoDB.
"""
import math

import pytest
from msgpack import ExtType, Timestamp

from rig import typed, wire
from rig.changes import Watcher
from rig.ids import EMPTY_IDS, LEGACY_UUID, REFUSAL, VALUE_IDS, Exactly, exactly, fill, found, in_order, mixed
from rig.node import Node, tool
from rig.plain import PlainClient, Refused, own
from rig.transaction_link import Link, new_op_id
from rig.transfer import run
from rig.typed import OID, UID, decimal, object_id, uuid

NODE_OPTIONS = ("--durability", "os")
CHECKS_DATA = True
KEYS = {"0": 0, "negative": -1, "uint64": 2**64 - 1, "uuid": uuid(UID), "objectId": object_id(OID), **VALUE_IDS, **EMPTY_IDS,
        "long object": {"a": "x" * 900}, "legacy UUID": LEGACY_UUID}
EACH = pytest.mark.parametrize("key", KEYS.values(), ids=KEYS)


@pytest.fixture
def db(node):
    with PlainClient(node.port, features=["op_id"]) as client:
        yield client


def nested(depth):
    return {"a": nested(depth - 1)} if depth else 1


def writes(db, name, key):
    """Each way to give a new document its id."""
    return [lambda: db.create(name, {"_id": key}), lambda: db.update(name, key, {"n": 1}, upsert=True),
            lambda: db.batch(name, documents=[{"_id": key}]), lambda: db.batch(name, operations=[{"op": "put", "key": key, "data": {}}]),
            lambda: db.batch(name, operations=[{"op": "put", "data": {"_id": key}}]),
            lambda: db.call(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {"_id": {"$eq": key}}, "updates": {"n": 1}, "upsert": True}),
            lambda: db.call(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {"n": 2}, "data": {"_id": key}, "upsert": True}),
            *(lambda stage=stage: db.call(wire.MATERIALIZE, {"collection": "one", "pipeline": [{"$replaceWith": {"$literal": {"_id": key}}}, {stage: name}]})
              for stage in ("$merge", "$out"))]


@pytest.fixture(scope="module", autouse=True)
def one(node):
    with PlainClient(node.port) as db:
        db.create("one", {})


@EACH
def test_requests_take_and_return_the_id_in_its_type(node, db, name, key):
    same = Exactly(key)
    with Watcher(node, collection=name) as watcher:
        assert same == db.create(name, {"_id": key}, **{"return": "id"})
        with pytest.raises(Refused) as refusal:
            db.create(name, {"_id": key})
        assert same == refusal.value.answer.value["id"]
        document = db.get(name, key)
        assert (same, False, None) == (document["_id"], "id" in document, db.get(name, str(key)))
        db.update(name, key, {**document, "n": 1})
        assert db.call(wire.MULTI_READ, {"collection": name, "keys": ["none", key]})[1]["n"] == 1
        assert found(db, name, {"_id": key}) == found(db, name, {"_id": {"$in": [key, "none"]}}) == [key]
        assert [same] == db.call(wire.DISTINCT, {"collection": name, "field": "_id"})["values"]
        with node.wire() as link:
            link.connect()
            assert "id" not in link.ask(wire.READ, {"collection": name, "key": key}).value["document"]
        assert {"id": same, "deleted": True} == db.delete(name, key)
        upsert = {"collection": name, "filters": {"_id": key}, "updates": {"$inc": {"n": 1}}, "upsert": True, "op_id": new_op_id()}
        assert [same] * 2 == [db.call(wire.UPDATE_BY_FILTER, upsert)["upserted_id"] for _ in range(2)]
        batch = {"operations": [{"op": "update", "key": key, "updates": {"n": 5}}, {"op": "put", "key": key, "data": {"_id": key}},
                                {"op": "create", "data": {"_id": "a"}}, {"op": "delete", "key": key}], "op_id": new_op_id()}
        assert [[same, same, "a", same]] * 2 == [db.batch(name, **batch)["ids"] for _ in range(2)]
        assert [same] * 4 == [event["documentKey"]["_id"] for event in watcher.count(4)[:4]]


@pytest.mark.parametrize(("stored", "others"), [
    (7, [7.0, decimal("7.00"), decimal("0.7E+1")]),
    (0, [-0.0, decimal("-0E+99")]),
    (2**63, [2.0**63, decimal(2**63)]),
    (2.5, [decimal("2.50")]),
    (2.0**64, [decimal(2**64)]),
    (-math.inf, [decimal("-Infinity")]),
    (decimal("0.1"), [decimal("0.10")]),
    (decimal("1E+400"), [decimal("1000E+397")]),
    ({"a": [7, {"b": 2.5}], "c": math.nan}, [{"a": [7.0, {"b": decimal("2.50")}], "c": decimal("NaN")}]),
], ids=["7", "0", "2^63", "2.5", "2^64", "infinity", "0.1", "1E+400", "object"])
def test_equal_numbers_are_one_id_in_one_form(db, name, stored, others):
    for other in others:
        for write in writes(db, name, other):
            write()
            assert found(db, name) == [stored] and Exactly(stored) == db.get(name, other)["_id"]
            assert db.delete(name, stored)["deleted"]
        db.create(name, {"_id": stored})
        db.update(name, other, {"_id": other, "n": 1})
        assert found(db, name, {"n": 1}) == [stored]
        with pytest.raises(Refused, match="exists"):
            db.create(name, {"_id": other})
        db.delete(name, other)


def test_similar_values_are_different_and_immutable_ids(db, name):
    ids = in_order([0, 1, 0.1, decimal("0.1"), "1", b"1", True, False, b"", b"\0", {}, {"": None}, {"a": 1}, {"a": True}, {"a": [1]}, {"a": 1, "b": 2},
                    {"b": 2, "a": 1}, {"a.b": 1}, {"a": {"b": 1}}, Timestamp(0), Timestamp(0, 1), uuid(UID), uuid(UID).data, object_id(OID).data,
                    object_id(OID), {"$ref": "c", "$id": 1, "$db": "d"}])
    db.batch(name, documents=[{"_id": key, "n": n} for n, key in enumerate(ids)])
    assert [each["n"] for each in db.call(wire.MULTI_READ, {"collection": name, "keys": ids})] == list(range(26))
    for key, other in zip(ids, ids[1:], strict=False):
        with pytest.raises(Refused, match="immutable"):
            db.update(name, key, {"$set": {"_id": other}})
    assert found(db, name) == ids


TOO_LARGE = "more than 1,024 bytes or 32 levels"
#: Each with the cause that its refusal names.
WRONG = {"NaN": (math.nan, "NaN"), "decimal NaN": (decimal("NaN"), "NaN"), "array": ([7], "an array"), "empty array": ([], "an array"),
         "regex": (typed.regex("a"), "a regular expression"), "extension": (ExtType(5, b"7"), "type 5"), "short UUID": (ExtType(typed.UUID, b"7"), "type 96"),
         "operator": ({"$gt": 1}, "'[$]gt'"), "nested operator": ({"a": [{"b": 1, "$c": 1}]}, "'[$]c'"), "33 levels": (nested(33), TOO_LARGE),
         "long object": ({"a": "x" * 1024}, TOO_LARGE), "long name": ({"x" * 1024: 1}, TOO_LARGE), "long array": ({"a": [1] * 1024}, TOO_LARGE),
         "long binary": (b"x" * 1025, TOO_LARGE)}


@pytest.mark.parametrize(("key", "cause"), WRONG.values(), ids=WRONG)
def test_other_values_are_refused(db, name, key, cause):
    with pytest.raises(Refused, match=f"{REFUSAL}, not .*{cause}"):
        db.create(name, {"_id": key})
    for request in (*writes(db, name, key), lambda: db.get(name, key), lambda: db.delete(name, key),
                    lambda: db.call(wire.MULTI_READ, {"collection": name, "keys": [key]}),
                    lambda: db.batch(name, operations=[{"op": "delete", "key": key}])):
        with pytest.raises(Refused, match=REFUSAL) as refusal:
            request()
        assert refusal.value.code == "BAD_REQUEST"
    assert found(db, name) == []


def test_ids_up_to_the_limits_are_stored_and_larger_operands_still_compare(db, name):
    ids = in_order([nested(32), {"a": "x" * 1000}, {"a": "y"}, b"x" * 1000, b"y"])
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": {"n": 1, "_id": -1}, "name": "n"})
    db.batch(name, documents=[{"_id": key, "n": 1} for key in ids])
    assert found(db, name) == found(db, name, {"n": 1}, sort="_id", hint="n") == ids
    for operand in ({"a": "x" * 2000}, b"x" * 2000, nested(40), {"a": "x", "$b": 1}, {"a": {"$b": 1}}):
        order = typed.id_order(operand)
        same_type = [key for key in ids if type(key) is type(operand)]
        assert found(db, name, {"_id": {"$eq": operand}}) == []
        assert found(db, name, {"_id": {"$gt": operand}}) == [key for key in same_type if typed.id_order(key) > order]
        assert found(db, name, {"$expr": {"$lte": ["$_id", {"$literal": operand}]}}) == [key for key in ids if typed.id_order(key) < order]


def test_a_numeric_id_field_stays_a_field_in_an_upsert(db, name):
    response = db.call(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {"id": 7}, "updates": {"n": 1}, "upsert": True})
    db.create(name, {"_id": 7})
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": "id"})
    assert found(db, name, {"id": 7}) == found(db, name, {"id": {"$gt": 6}}, sort="_id") == [response["upserted_id"]]


def test_order_holds_in_tables_and_indexes_across_a_restart(tmp_path, rng):
    with Node(tmp_path / "node") as node:
        with PlainClient(node.port) as db:
            db.call(wire.CREATE_INDEX, {"collection": "c", "keys": "n", "name": "n"})
            ids = fill(db, "c", rng, 150)
            db.call(wire.CREATE_INDEX, {"collection": "c", "keys": "text", "text": {}})
            assert found(db, "c") == ids
        run(node, "compact")
        with PlainClient(node.port) as db:
            # These are only in the log when the node is killed.
            late = mixed(rng, 20)
            db.batch("c", operations=[{"op": "put", "key": key, "data": {"n": 0, "text": "word"}} for key in late])
        ids = in_order(ids + late)
        node.kill()
        with PlainClient(node.start().port) as db:
            assert found(db, "c") == found(db, "c", sort="-_id")[::-1] == ids
            assert found(db, "c", {"n": {"$gte": 0}}, hint="n", sort="_id", projection=["_id"]) == ids
            for place in rng.sample(range(len(ids)), 20):
                rest = {"$expr": {"$gte": ["$_id", {"$literal": ids[place]}]}}
                assert found(db, "c", rest) == found(db, "c", {**rest, "$text": {"$search": "word"}}, sort="_id") == ids[place:]
            points = db.call(wire.SPLIT_POINTS, {"collection": "c", "count": 4})["points"]
            assert points and [key for key in exactly(ids) if key in exactly(points)] == points
        assert node.stop() == 0
        assert tool("check", str(node.data)).returncode == 0


def test_split_points_of_object_ids_divide_the_collection(node, db, name):
    ids = [{"day": Timestamp(86400 * day), "user": f"user {user:02}"} for day in range(40) for user in range(50)]
    db.batch(name, documents=[{"_id": key, "pad": "x" * 200} for key in ids])
    for _ in range(2):
        points = db.call(wire.SPLIT_POINTS, {"collection": name, "count": 4})["points"]
        ranges = [{"_id": {"$gte": low, "$lt": high}} for low, high in zip([{}, *points], [*points, {"z": Timestamp(0)}], strict=True)]
        parts = [found(db, name, each) for each in ranges]
        assert len(parts) > 1 and all(parts) and sum(parts, []) == ids
        run(node, "compact")


def explain(db, name, filters, **more):
    response = db.call(wire.EXPLAIN, {"collection": name, "filters": filters, **more})
    return ({field: response["plan"][field] for field in ("access", "from", "after", "below", "through") if field in response["plan"]},
            response["documents_examined"])


def test_bounds_on_an_id_are_key_ranges(db, name, rng):
    ids = fill(db, name, rng)
    orders = [typed.id_order(key) for key in ids]
    for low, high in [(3, 9), (-0.5, decimal("1.1")), ({"a": 1}, {"b": "x"}), (b"", b"\xff"), (False, True), (Timestamp(0), Timestamp(2**33))]:
        count = sum(typed.id_order(low) < order <= typed.id_order(high) for order in orders)
        assert (Exactly({"access": "key range", "after": low, "through": high}), count) == explain(db, name, {"_id": {"$gt": low, "$lte": high}})
    for key in (object_id(OID), *VALUE_IDS.values()):
        count = sum(order < typed.id_order(key) for order in orders)
        assert (Exactly({"access": "key range", "below": key}), count) == explain(db, name, {"$expr": {"$lt": ["$_id", {"$literal": key}]}})
        # One bound reads only its own type.
        count = sum(order >= typed.id_order(key) and order[0] == typed.id_order(key)[0] for order in orders)
        assert explain(db, name, {"_id": {"$gte": key}})[1] == count, key
    assert explain(db, name, {"_id": {"$in": [1, *VALUE_IDS.values()]}}) == ({"access": "keys"}, 7)


def test_paths_within_an_id_are_indexed_projected_and_upserted(db, name):
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": "_id.user", "name": "user"})
    for day, user in [(day, user) for day in range(20) for user in range(10)] + [(3, 7)]:
        db.call(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {"_id.day": day, "_id.user": user}, "updates": {"$inc": {"n": 1}}, "upsert": True})
    assert found(db, name, {"n": 2}) == [{"day": 3, "user": 7}]
    assert explain(db, name, {"_id.user": 7})[1] == 20
    assert found(db, name, {"n": 2}, projection={"_id.user": 1}) == found(db, name, {"n": 2}, projection={"_id.day": 0}) == [{"user": 7}]


@pytest.mark.parametrize("stage", ["$out", "$merge"])
def test_a_group_by_two_fields_is_materialized(db, name, stage):
    db.batch(name, documents=[{"city": "AB"[n % 2], "size": [1, 1.0, 2.5][n % 3]} for n in range(12)])
    for _ in range(2):
        group = {"_id": {"size": "$size", "city": "$city"}, "n": {"$sum": 1}}
        db.call(wire.MATERIALIZE, {"collection": name, "pipeline": [{"$group": group}, {stage: f"{name}_groups"}]})
        assert exactly((each["_id"], own(each)) for each in db.query(f"{name}_groups")) == [
            ({"size": size, "city": city}, {"n": n}) for size, n in ((1, 4), (2.5, 2)) for city in "AB"]


@pytest.mark.parametrize("sort", [{"_id": 1}, {"_id": -1}, {"text": 1}], ids=["_id", "-_id", "text"])
@pytest.mark.parametrize("projection", [{"n": 1}, {"n": 1, "_id.a": 1}], ids=["whole", "part"])
def test_pages_cross_the_types(node, db, name, rng, sort, projection):
    ids, numbers, page = mixed(rng, 10), [], True
    db.batch(name, documents=[{"_id": key, "n": n, "text": "same"} for n, key in enumerate(ids)])
    with node.wire() as link:
        link.connect()
        while page and len(numbers) <= len(ids):
            response = link.ok(wire.QUERY, collection=name, sort=sort, projection=projection, limit=7, page=page)
            numbers, page = numbers + [each["n"] for each in response["documents"]], response["next"]
    assert numbers == sorted(range(len(ids)), reverse=sort == {"_id": -1})


def test_a_write_by_filter_resumes_after_any_id(db, name, rng):
    ids = fill(db, name, rng)
    for place in sorted(rng.sample(range(len(ids)), 12), reverse=True):
        db.call(wire.DELETE_BY_FILTER, {"collection": name, "filters": {}, "many": True, "start_after": ids[place]})
        assert found(db, name) == ids[:place + 1]


@EACH
def test_searches_and_unique_indexes_name_the_id(db, name, key):
    db.batch(name, documents=[{"_id": key, "vector": [1.0, 0.0], "text": "red"}, {"_id": 5, "vector": [1.0, 1.0], "text": "blue"}])
    for index in ({"keys": "text", "text": {}}, {"keys": "vector", "vector": {"dimensions": 2}}, {"keys": "text", "unique": True}):
        db.call(wire.CREATE_INDEX, {"collection": name, **index})
    assert exactly(each["id"] for each in db.call(wire.TEXT_SEARCH, {"collection": name, "text": "red"})) == [key]
    assert exactly(each["id"] for like in (5, key) for each in db.call(wire.VECTOR_SEARCH, {"collection": name, "like": like})) == [key, 5]
    assert exactly(each["id"] for each in db.call(wire.HYBRID_SEARCH, {"collection": name, "text": "red", "vector": [1.0, 0.0]})) == [key, 5]
    assert exactly(each["id"] for each in db.call(wire.VECTOR_SEARCH, {"collection": name, "vector": [1.0, 1.0], "filters": {"_id": key}})) == [key]
    with pytest.raises(Refused) as refusal:
        db.create(name, {"text": "red"})
    assert Exactly(key) == refusal.value.answer.value["id"]


@EACH
def test_a_conflict_of_transactions_names_the_id(node, db, name, key):
    db.create(name, {"_id": key, "n": 0})
    with Link(node) as link:
        retry = {}
        for _ in range(2):
            loser = link.begin(**retry)
            loser.ok(wire.UPDATE, collection=name, key=key, updates={"$inc": {"n": 10}})
            db.update(name, key, {"$inc": {"n": 1}})
            conflict = loser.commit().value
            assert Exactly(key) == conflict["id"]
            retry = {"retry": conflict["retry"]}


def test_a_transaction_reads_its_own_writes_in_order(node, db, name, rng):
    ids = mixed(rng, 10)
    db.batch(name, documents=[{"_id": key} for key in ids[::2]])
    with Link(node) as link:
        transaction = link.begin()
        transaction.ok(wire.BATCH_WRITE, collection=name, operations=[
            *({"op": "create", "data": {"_id": key}} for key in ids[1::2]), *({"op": "delete", "key": key} for key in ids[::4])])
        left = [key for place, key in enumerate(ids) if place % 4]
        assert exactly(transaction.ids(name)) == left and found(db, name) == ids[::2]
        transaction.committed()
    assert found(db, name) == left


@pytest.mark.parametrize(("inserted", "conflicts"), [({"a": 1.5}, True), ({"a": 2.5}, False), (1.5, False)])
def test_an_insert_conflicts_with_a_transaction_that_read_its_range(node, db, name, inserted, conflicts):
    db.create(name, {"_id": {"a": 1}})
    with Link(node) as link:
        transaction = link.begin()
        assert transaction.ids(name, filters={"_id": {"$gte": {"a": 1}, "$lt": {"a": 2}}}) == [{"a": 1}]
        transaction.put(name, "count", n=1)
        db.create(name, {"_id": inserted})
        assert (transaction.commit().type != wire.SUCCESS) == conflicts
