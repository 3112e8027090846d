"""A query that an index covers returns the bytes that were written, without reading documents."""
import math
import struct

import msgpack
import pytest

from rig import released, wire
from rig.node import Node, tool_ok
from rig.plain import PlainClient
from rig.waiting import wait_until

INTEGER_FORMATS = dict(zip(range(0xCC, 0xD4), "BHIQbhiq", strict=True))
DECIMAL_ONE = msgpack.ExtType(98, b"d128" + (1 | 6176 << 113).to_bytes(16, "little"))
#: An entry cannot restore these.
OPAQUE = [msgpack.packb(each) for each in (-0.0, math.nan, DECIMAL_ONE, {"x": 1}, {"x": 1.0})]


def encodings(number):
    """The number in every MessagePack format that holds it exactly."""
    found = [msgpack.packb(number)]
    for head, code in {**INTEGER_FORMATS, 0xCA: "f", 0xCB: "d"}.items():
        try:
            body = struct.pack(f">{code}", number)
        except (struct.error, OverflowError):
            continue
        if struct.unpack(f">{code}", body)[0] == number:
            found.append(bytes([head]) + body)
    return found


def equal_values(rng):
    """Encoded values that have one index entry. None is a missing field."""
    edge = 1 << rng.choice([0, 5, 7, 8, 15, 16, 31, 32, 53, 63])
    size = rng.choice([0, 1, 2, 3, 8, 16, 31, 32, 255, 256, 300])
    data = bytes(rng.choice([0, 1, 2, 97, 127]) for _ in range(size))
    return rng.choice([
        encodings(max(-1 << 63, rng.choice([1, -1]) * edge + rng.randint(-1, 1))),
        encodings(rng.choice([(1 << 64) - 1, 0.5, -0.1, 5e-324, 1.5e308, math.inf, -math.inf, rng.uniform(-9, 9)])),
        [*encodings(0), OPAQUE[0]], [*encodings(1), OPAQUE[2]], OPAQUE[3:], [OPAQUE[1]], [None, b"\xc0"],
        [msgpack.packb(rng.choice([True, False, data, data.decode(), "é😀", msgpack.ExtType(5, data), msgpack.ExtType(97, rng.randbytes(12))]))],
        [msgpack.packb(msgpack.Timestamp(rng.choice([0, -1, 1 << 31, 1 << 33, 1 << 35]), rng.choice([0, 999_999_999])))]])


def packed(fields):
    present = {name: value for name, value in fields.items() if value is not None}
    return bytes([0x80 | len(present)]) + b"".join(msgpack.packb(name) + value for name, value in present.items())


def packed_array(elements):
    return struct.pack(">BH", 0xDC, len(elements)) + b"".join(elements)


def exchange(link, kind, fields):
    link.raw(wire.frame(kind, packed(fields)))
    header = wire.HEADER.unpack(link.exactly(wire.HEADER.size))
    body = link.exactly(header[4])
    assert header[2] == wire.SUCCESS, body
    return body


@pytest.mark.parametrize("is_unique", [False, True])
@pytest.mark.parametrize("is_built_later", [False, True])
def test_entries_restore_the_types_and_the_order_of_the_fields(tmp_path, rng, is_unique, is_built_later):
    choices = [{"n": encodings(n), **{name: equal_values(rng) for name in "abc"}} for n in range(400)]
    keys = {"n": 1, **{name: rng.choice([1, -1]) for name in rng.sample("abc", 3)}}

    def versions():
        """Every version of a document has the same entry."""
        return [{**{name: rng.choice(each[name]) for name in rng.sample("nabc", 4)}, "other": b"\x01"} for each in choices]

    def check(db, link, documents):
        for names in ("abc", "n", *(rng.sample("nabc", 2) for _ in range(4))):
            request = {"collection": "c", "sort": "n", "hint": "i", "projection": {"_id": 0, **dict.fromkeys(names, 1)}}
            wanted = [{name: value for name, value in each.items() if name in names} for each in documents]
            response = exchange(link, wire.QUERY, {name: msgpack.packb(value) for name, value in request.items()})
            assert response.endswith(b"".join(map(packed, wanted))) and len(msgpack.unpackb(response)) == len(wanted), names
            explained = db.call(wire.EXPLAIN, request)
            assert explained["plan"]["covered"]
            assert (explained["documents_examined"] > 0) == any(value in OPAQUE for each in wanted for value in each.values())

    with Node(tmp_path / "data") as node, PlainClient(node.port) as db, node.wire() as link:
        index = {"collection": "c", "keys": keys, "name": "i", "unique": is_unique}
        if not is_built_later:
            db.call(wire.CREATE_INDEX, index)
        documents = versions()
        rows = [packed({"_id": msgpack.packb(key), **each}) for key, each in enumerate(documents)]
        exchange(link, wire.BATCH_WRITE, {"collection": b"\xa1c", "documents": packed_array(rows)})
        db.call(wire.CREATE_INDEX, index)
        check(db, link, documents)
        for _ in range(2):
            documents = versions()
            puts = [packed({"op": b"\xa3put", "key": msgpack.packb(key), "data": packed(each)}) for key, each in enumerate(documents)]
            exchange(link, wire.BATCH_WRITE, {"collection": b"\xa1c", "operations": packed_array(puts)})
            check(db, link, documents)
        assert [each["entries"] for each in db.call(wire.LIST_INDEXES, {"collection": "c"})["indexes"]] == [len(documents)]
        assert node.stop() == 0
    tool_ok("check", str(tmp_path / "data"))


def test_a_covered_query_adds_no_id(db, name):
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": "a"})
    db.batch(name, documents=[{"_id": 1, "a": 1}, {"_id": 2, "a": 2, "id": "own"}, {"_id": 3, "a": 3}])
    db.update(name, 3, {"$set": {"id": "later"}})
    request = {"collection": name, "filters": {"a": {"$gt": 0}}, "hint": "a_1", "projection": ["a"]}
    assert db.call(wire.QUERY, request) == [{"_id": 1, "a": 1}, {"_id": 2, "a": 2}, {"_id": 3, "a": 3}]
    assert db.call(wire.EXPLAIN, request)["documents_examined"] == 0


@pytest.mark.parametrize(("fields", "expected"), [
    ({"filters": {"shop": 1, "item": {"$regex": "7$"}}, "projection": {"_id": 0, "price": 1}, "sort": "item", "limit": 2}, [{"price": 7}, {"price": 37.0}]),
    ({"filters": {"shop": 1}, "projection": {"_id": 0, "item": 1}, "sort": "-price", "limit": 1}, [{"item": "item2998"}]),
    ({"pipeline": [{"$match": {"shop": 0, "item": {"$lt": "item0005"}}}, {"$group": {"_id": "$shop", "sum": {"$sum": "$price"}}}]}, [{"_id": 0, "sum": 3}]),
    ({"pipeline": [{"$match": {"shop": 1, "item": {"$lt": "item0005"}}}, {"$group": {"_id": "$shop", "sum": {"$sum": "$price"}}}]}, [{"_id": 1, "sum": 5.0}]),
    ({"pipeline": [{"$group": {"_id": "$shop"}}, {"$sort": {"_id": 1}}]}, [{"_id": 0}, {"_id": 1}, {"_id": 2}]),
], ids=["filter", "sort", "sum of integers", "sum with a double", "skip scan"])
def test_filters_sorts_and_groups_run_on_entries(db, name, fields, expected):
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": ["shop", "item", "price"]})
    db.batch(name, documents=[{"price": float(n) if n % 9 == 1 else n, "item": f"item{n:04}", "shop": n % 3} for n in range(3000)])
    request = {"collection": name, **fields}
    assert repr(db.call(wire.AGGREGATE if "pipeline" in fields else wire.QUERY, request)) == repr(expected)
    assert db.call(wire.EXPLAIN, request)["documents_examined"] == 0


def test_distinct_elements_are_found_by_a_skip_scan(db, name):
    def examined():
        return sum(each["documents_examined"] for each in db.call(wire.COLLECTION_LOAD, {})["collections"] if each["collection"] == name)

    db.call(wire.CREATE_INDEX, {"collection": name, "keys": "tags"})
    db.batch(name, documents=[{"tags": [n % 5, 10 + n % 7] if n % 100 else []} for n in range(3000)] + [{"tags": "one"}, {}])
    expected = [*range(5), *range(10, 17), "one"]
    assert db.call(wire.DISTINCT, {"collection": name, "field": "tags"})["values"] == expected
    assert 0 < wait_until(examined, "the request to be counted") <= 20
    db.batch(name, documents=[{"tags": [0, [1, 2]]}])
    assert db.call(wire.DISTINCT, {"collection": name, "field": "tags"})["values"] == [*expected, [1, 2]]


def test_distinct_elements_include_those_of_matches_that_were_read_ahead(db, name):
    db.batch(name, documents=[{"_id": 1, "t": ["a", "c"], "x": 0}, {"_id": 2, "t": ["a", "c", "d"], "x": 1}, {"_id": 3, "t": ["a", "b", "c"], "x": 1}])
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": "t"})
    assert db.call(wire.DISTINCT, {"collection": name, "field": "t", "filters": {"x": 1}, "hint": "t_1"})["values"] == ["a", "b", "c", "d"]


def test_an_index_of_format_1_covers_nothing_until_it_is_created_again(make_node):
    node = make_node()
    released.unpack("1f8f6491/indexed", node.data)
    query = {"collection": "people", "filters": {"age": 30}, "projection": ["age"], "hint": "age"}
    with node, PlainClient(node.port) as db:
        assert not db.call(wire.EXPLAIN, query)["plan"].get("covered", False)
        db.call(wire.DROP_INDEX, {"collection": "people", "name": "age"})
        db.call(wire.CREATE_INDEX, {"collection": "people", "keys": "age", "name": "age"})
        assert db.call(wire.EXPLAIN, query)["plan"]["covered"]
