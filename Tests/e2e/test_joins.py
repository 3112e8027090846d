"""Joins: the work of their inner side, equal results with every method, and one snapshot."""
import itertools
import math

import pytest
from msgpack import Timestamp

from rig import wire
from rig.node import Node, metric
from rig.transaction_link import Link
from rig.typed import decimal, object_id, uuid
from rig.waiting import wait_until

COUNT = 300
EVENTS = [{"_id": n, "tenant": n % 3, "at": n, "sku": n, "in": {"at": n}, "tags": [n, n + 1]} for n in range(COUNT)]


def match(*conditions):
    return {"$match": {"$expr": {"$and": list(conditions)}}}


def lookup(source, *pipeline, **options):
    return {"$lookup": {"from": source, "let": {"t": "$tenant", "a": "$at"}, "pipeline": list(pipeline), "as": "found", **options}}


def examine(link, collection, *pipeline):
    """The rows, and the number of documents that the node has examined for them."""
    def load():
        rows = [row for row in link.ok(wire.COLLECTION_LOAD)["collections"] if row["collection"] == collection]
        return (rows[0]["queries"], rows[0]["documents_examined"]) if rows else (0, 0)

    queries, examined = load()
    rows = link.ok(wire.AGGREGATE, collection=collection, pipeline=list(pipeline))
    wait_until(lambda: load()[0] > queries, "the statistics of the request")
    return rows, load()[1] - examined


@pytest.fixture(scope="module")
def link(node):
    with Link(node) as one:
        for name in ("rows", "plain", "indexed", "partial"):
            one.ok(wire.BATCH_WRITE, collection=name, documents=EVENTS)
        for keys in ({"tenant": 1, "at": 1}, "sku", "in.at"):
            one.ok(wire.CREATE_INDEX, collection="indexed", keys=keys)
        one.ok(wire.CREATE_INDEX, collection="partial", keys="sku", sparse=True)
        one.ok(wire.CREATE_INDEX, collection="partial", keys="at", filters={"tenant": 1})
        yield one


# MARK: Work

TENANT, AT = {"$eq": ["$tenant", "$$t"]}, {"$eq": ["$$a", "$at"]}
LATEST = [{"$sort": {"at": -1}}, {"$limit": 1}]
BY_TENANT = {"localField": "tenant", "foreignField": "tenant"}
NEXT_TWO = [{"$gt": ["$sku", "$$a"]}, {"$gte": [{"$add": ["$$a", 2]}, "$sku"]}]
# The stage, and the ids that it finds for the row n.
SHAPES = {
    "two keys": (lookup("indexed", match(TENANT, AT)), lambda n: [n]),
    "two keys, hashed": (lookup("plain", match(TENANT, AT)), lambda n: [n]),
    "field and key, hashed": (lookup("plain", match(AT), **BY_TENANT), lambda n: [n]),
    "field and range": (lookup("indexed", match({"$gt": ["$at", "$$a"]}, {"$lt": ["$at", {"$add": ["$$a", 4]}]}), **BY_TENANT), lambda n: [n + 3]),
    "computed id": (lookup("plain", match({"$eq": ["$_id", {"$toLong": {"$toString": "$$a"}}]})), lambda n: [n]),
    "range of ids": (lookup("plain", match({"$gt": ["$_id", "$$a"]}, {"$lt": ["$_id", {"$add": ["$$a", 1.5]}]})), lambda n: [n + 1]),
    "computed inner key": (lookup("plain", match({"$eq": [{"$add": ["$at", -1]}, "$$a"]})), lambda n: [n + 1]),
    "range": (lookup("indexed", match(*NEXT_TWO)), lambda n: [n + 1, n + 2]),
    "sparse index": (lookup("partial", match(*NEXT_TWO)), lambda n: [n + 1, n + 2]),
    "partial index": (lookup("partial", {"$match": {"tenant": 1, **match({"$gte": ["$at", "$$a"]}, {"$lte": ["$at", "$$a"]})["$match"]}}),
                      lambda n: [n] * (n % 3 == 1)),
    "nested field": (lookup("indexed", match({"$gte": ["$in.at", "$$a"]}, {"$lte": ["$in.at", "$$a"]})), lambda n: [n]),
    "outer array": (lookup("plain", match({"$in": ["$sku", ["$$a", {"$add": ["$$a", 2]}]]})), lambda n: [n, n + 2]),
    "inner array": (lookup("plain", match({"$in": ["$$a", "$tags"]})), lambda n: [n - 1, n]),
    "or": (lookup("indexed", match({"$or": [{"$eq": ["$sku", "$$a"]}, {"$eq": ["$in.at", {"$add": ["$$a", 1]}]}]})), lambda n: [n, n + 1]),
    "latest": (lookup("indexed", *LATEST, **BY_TENANT), lambda n: [COUNT - 3 + n % 3]),
    "as of": (lookup("indexed", match(TENANT, {"$lt": ["$at", "$$a"]}), *LATEST), lambda n: [n - 3]),
    "repeated parameters": (lookup("plain", match({"$gt": ["$tenant", "$$t"]}), *LATEST, let={"t": "$tenant"}), lambda n: [COUNT - 1] * (n % 3 < 2)),
    "prefix": (lookup("plain", {"$group": {"_id": "$at"}}, match({"$eq": ["$_id", "$$a"]})), lambda n: [n]),
    "prefix, rewritten": (lookup("plain", {"$group": {"_id": "$at"}}, {"$set": {"z": 1}}, match({"$eq": ["$_id", "$$a"]}), {"$match": {"z": 1}}), lambda n: [n]),
    "prefix with a union": (lookup("plain", {"$unionWith": "indexed"}, match({"$eq": ["$at", "$$a"]})), lambda n: [n, n]),
    "nested": (lookup("indexed", match(TENANT, AT), lookup("plain", match({"$eq": ["$sku", {"$add": ["$$a", "$$b"]}]}), let={"b": "$tenant"}),
                      {"$unwind": "$found"}, {"$replaceWith": "$found"}), lambda n: [n + n % 3]),
}


@pytest.mark.parametrize("shape", SHAPES)
def test_the_work_of_a_join_is_linear(link, shape):
    stage, expected = SHAPES[shape]
    rows, examined = examine(link, "rows", stage, {"$project": {"ids": "$found._id"}})
    assert [sorted(row["ids"]) for row in rows] == [[key for key in expected(n) if 0 <= key < COUNT] for n in range(COUNT)]
    # The planner may scan so small a collection for a few rows. A nested loop examines 100 times COUNT or more.
    assert COUNT < examined <= 15 * COUNT


def test_an_index_serves_few_rows_and_a_hash_table_many(link):
    join = {"$lookup": {"from": "indexed", "localField": "at", "foreignField": "sku", "as": "found"}}
    assert examine(link, "rows", {"$limit": 5}, join)[1] == 5 + 5
    many = [{"$set": {"copy": {"$range": [0, 10]}}}, {"$unwind": "$copy"}, join, {"$unwind": "$found"}, {"$count": "n"}]
    rows, examined = examine(link, "rows", *many)
    assert rows == [{"n": 10 * COUNT}] and examined <= 3 * COUNT


def test_an_unwound_array_may_exceed_the_size_of_a_row(link):
    padding = {"$set": {"padding": "x" * 60_000}}
    unwind = {"$unwind": {"path": "$found", "includeArrayIndex": "i", "preserveNullAndEmptyArrays": True}}
    rows = link.ok(wire.AGGREGATE, collection="rows", pipeline=[
        {"$limit": 2}, lookup("plain", match({"$eq": ["$$t", 0]}), padding), unwind, {"$project": {"i": 1, "id": "$found._id"}}])
    assert rows == [{"_id": 0, "i": n, "id": n} for n in range(COUNT)] + [{"_id": 1, "i": None}]


@pytest.mark.parametrize("outer, sizes", [(0, [30_000, (16 << 20) - 2_000]), (0, [7 << 20, 10 << 20]), (12 << 20, [3 << 20] * 2)])
def test_the_size_limit_applies_to_each_unwound_row(link, name, outer, sizes):
    link.ok(wire.BATCH_WRITE, collection=f"{name}_outer", documents=[{"g": 0, "text": "x" * outer}])
    for n, size in enumerate(sizes):
        link.ok(wire.BATCH_WRITE, collection=name, documents=[{"_id": n, "g": 0, "text": "x" * size}])
    length = {"$project": {"_id": 0, "n": {"$strLenBytes": "$found.text"}, "outer": {"$strLenBytes": "$text"}}}
    for join in ({"localField": "g", "foreignField": "g"}, {"pipeline": []}, {"let": {"g": "$g"}, "pipeline": [match({"$eq": ["$g", "$$g"]})]}):
        stage = {"$lookup": {"from": name, "as": "found", **join}}
        rows = link.ok(wire.AGGREGATE, collection=f"{name}_outer", pipeline=[stage, {"$unwind": "$found"}, length])
        assert rows == [{"n": size, "outer": outer} for size in sizes]
        assert link.ask(wire.AGGREGATE, collection=f"{name}_outer", pipeline=[stage]).code == "RESULT_TOO_LARGE"


# MARK: Results

OID = object_id("57e193d7a9cc81b4027498b5")
IDS = [-3, 0, 1, 2, 2**63, "\0", "\0a", "\0é", "A", "a", "b", "2026-03-01", uuid("0f3f7d0e-64a1-4c3b-9d5e-2f1a7b8c9d0e"), OID]
# The same instant in several forms, the first of which is that of the server's times.
TIMES = ["2026-03-01T00:00:00.000000", "2026-03-01", "2026-02-28T19:00-05:00", "20260301T00", "2026-03-01t00:00:00.000000", Timestamp(1772323200)]
VALUES = [None, math.nan, -math.inf, -3, 0.5, 1, 1.0, decimal("1.0"), 2, "", "\0", "\0a", "A", "a", "x" * 2000 + "a", "x" * 2000 + "b",
          {}, {"x": 1}, {"x": [1]}, [], [1], [1, 2], [[1]], [None], [{"x": 1}], b"a", False, True, OID, *TIMES, "2027-01-01T00:00:00.000000"]
ODD = [{"_id": n, "v": value, "w": n % 2} for n, value in enumerate(VALUES)] + [{"_id": -1}]
OPERATORS = ["$eq", "$gt", "$gte", "$lt", "$lte"]
IGNORE_CASE = {"locale": "en", "strength": 2}


@pytest.fixture(scope="module")
def both(link, tmp_path_factory):
    """Connections to a node with all optimizations and to one whose joins are nested loops."""
    disabled = "expression-bounds,hash-join,memoize,parameterized-join"
    with Node(tmp_path_factory.mktemp("loops") / "node", "--disable-optimizations", disabled) as other, Link(other) as reference:
        for one in (link, reference):
            one.ok(wire.BATCH_WRITE, collection="ids", documents=[{"_id": key} for key in IDS])
            for name in ("odd", "odd_indexed"):
                one.ok(wire.BATCH_WRITE, collection=name, documents=ODD)
            for path, (label, collation) in itertools.product(("v", "v.x"), [("", {}), ("_ci", {"collation": IGNORE_CASE})]):
                one.ok(wire.CREATE_INDEX, collection="odd_indexed", keys=path, name=path + label, **collation)
        yield link, reference


@pytest.mark.parametrize("options", [{}, {"collation": IGNORE_CASE}])
@pytest.mark.parametrize(("collection", "path", "hint"), [("ids", "$_id", None), ("odd_indexed", "$v", "v"), ("odd_indexed", "$v.x", "v.x")])
def test_bounds_keep_all_documents_for_which_an_expression_is_true(both, collection, path, hint, options):
    for operator in [*OPERATORS, "$in"]:
        # A constant bound on `_id` continues a scan, and so compares a time with the ids as a string.
        values = [value for value in VALUES if path != "$_id" or operator in ("$eq", "$in") or value != TIMES[0]]
        operands = [{"$literal": [value, 2] if operator == "$in" else value} for value in values] + ["$$REMOVE"] * (operator != "$in")
        conditions = [{operator: [path, operand]} for operand in operands]
        truth = both[0].ok(wire.AGGREGATE, collection=collection, pipeline=[{"$project": {"holds": conditions}}], **options)
        hinted = {"hint": hint + "_ci" * bool(options)} if hint else {}
        for place, condition in enumerate(conditions):
            count = both[0].ok(wire.COUNT, collection=collection, filters={"$expr": condition}, **hinted, **options)["count"]
            assert count == sum(row["holds"][place] for row in truth), condition


@pytest.mark.parametrize("options", [{}, {"collation": IGNORE_CASE}])
@pytest.mark.parametrize(("collection", "path"), [("ids", "_id"), ("odd", "v"), ("odd_indexed", "v"), ("odd_indexed", "v.x")])
def test_every_method_finds_what_a_nested_loop_finds(both, collection, path, options):
    field, equal = f"${path}", {"$eq": [f"${path}", "$$v"]}
    inner = [[match({operator: [field, "$$v"]})] for operator in OPERATORS] + [
        [match({"$gte": [field, "$$v"]}, {"$lte": [field, "$$v"]})],
        [match(equal, {"$eq": ["$w", "$$w"]})],
        [match({"$isArray": "$$v"}, {"$in": [field, "$$v"]})],
        [match({"$isArray": field}, {"$in": ["$$v", field]})],
        [match({"$isNumber": field}, {"$eq": [{"$multiply": [field, 1]}, "$$v"]})],
        [match({"$gt": [{"$divide": [1, {"$cond": [equal, 1, 0]}]}, 0]}, equal)],
        [{"$set": {"key": field}}, match({"$eq": ["$key", "$$v"]})],
        [match(equal), {"$set": {"_id": ["$_id", {"$type": "$$v"}]}}],
    ]
    joins = [{"let": {"v": "$v", "w": "$w"}, "pipeline": stages} for stages in inner]
    joins += [{"localField": "v", "foreignField": path, **more} for more in ({}, {"pipeline": [{"$match": {"w": {"$ne": 1}}}]})]
    # The second copy of the rows meets the hash table and the cache that the first has filled.
    pipeline = [{"$unionWith": "odd"}] + [{"$lookup": {"from": collection, "as": f"j.j{n}", **join}} for n, join in enumerate(joins)]
    pipeline.append({"$project": {"ids": [f"$j.j{n}._id" for n in range(len(joins))]}})

    def found(requests):
        rows = requests.ok(wire.AGGREGATE, collection="odd", pipeline=pipeline, **options)
        return {(place, n): sorted(map(repr, ids)) for place, row in enumerate(rows) for n, ids in enumerate(row["ids"])}

    expected = found(both[1])
    assert any(expected.values()) and found(both[0]) == expected
    transactions = [one.begin() for one in both]
    for transaction in transactions:
        transaction.put(collection, "B", v="a")
    assert found(transactions[0]) == found(transactions[1]) != expected
    assert all(transaction.abort() for transaction in transactions)


def test_a_key_that_fails_is_reported_by_a_hash_join_too(both):
    join = lookup("odd", match({"$gt": ["$$a", 5]}, {"$in": ["$$a", "$v"]}), let={"a": "$_id"})
    for one in both:
        assert len(one.ok(wire.AGGREGATE, collection="odd", pipeline=[{"$limit": 7}, join])) == 7
        assert "needs an array" in one.ask(wire.AGGREGATE, collection="odd", pipeline=[join]).value["error"]


@pytest.mark.parametrize("condition", [{"$eq": ["$_id", OID]}, {"$in": ["$_id", [OID]]}, {"$gt": ["$_id", {"$literal": {}}]}])
def test_an_expression_on_the_id_is_no_scan(both, condition):
    explained = both[0].ok(wire.EXPLAIN, collection="ids", filters={"$expr": condition})
    assert 1 <= explained["documents_examined"] == explained["documents_returned"] <= 2


# MARK: One snapshot

JOINS = [
    {"$lookup": {"from": "inner", "localField": "_id", "foreignField": "_id", "as": "by_key"}},
    {"$lookup": {"from": "inner", "localField": "_id", "foreignField": "n", "as": "by_index"}},
    {"$graphLookup": {"from": "inner", "startWith": "$_id", "connectFromField": "n", "connectToField": "n", "as": "reached"}},
    {"$lookup": {"from": "later", "localField": "_id", "foreignField": "_id", "as": "absent"}},
    {"$project": {"v": {"$concatArrays": ["$by_key.v", "$by_index.v", "$reached.v", "$absent.v"]}}},
    {"$unionWith": {"coll": "inner", "pipeline": [{"$project": {"v": 1}}]}},
]


def fill(link, collection, version):
    link.ok(wire.BATCH_WRITE, collection=collection,
            operations=[{"op": "put", "key": n, "data": {"n": n, "v": version, "text": "word"}} for n in range(100)])


def begin_stream(link, first):
    started = link.ask(wire.AGGREGATE, collection="outer", pipeline=[first, *JOINS], stream=True, batch_size=2)
    assert started.type == wire.STREAM_START, started.value
    return started.value["stream"]


def test_a_statement_reads_one_snapshot(cluster):
    nodes = cluster(2)
    with Link(nodes[0]) as writer, Link(nodes[0]) as leader, Link(nodes[0]) as searcher, Link(nodes[1]) as follower:
        for collection in ("outer", "inner"):
            fill(writer, collection, 1)
        writer.ok(wire.CREATE_INDEX, collection="inner", keys="n", name="n")
        writer.ok(wire.CREATE_INDEX, collection="outer", keys="text", text={})
        nodes.wait_caught_up(nodes[1])
        streams = {link: begin_stream(link, first) for link, first in [
            (leader, {"$match": {}}), (follower, {"$match": {}}), (searcher, {"$textSearch": {"text": "word", "limit": 100}})]}
        for collection in ("inner", "later", "next"):
            fill(writer, collection, 2)
        writer.ok(wire.DROP_INDEX, collection="inner", name="n")
        writer.ok(wire.CREATE_INDEX, collection="inner", keys="n", name="again")
        writer.ok(wire.DROP_COLLECTION, collection="inner")
        writer.ok(wire.RENAME_COLLECTION, collection="next", to="inner")
        compaction = writer.ok(wire.COMPACT)["operation"]
        wait_until(lambda: writer.ok(wire.COMPACT, operation=compaction)["state"] == "done", "the compaction")
        nodes.wait_caught_up(nodes[1])
        for link, stream in streams.items():
            rows, end = link.rest_of_stream(stream)
            assert end.type == wire.STREAM_END and [row["v"] for row in rows] == [[1, 1, 1]] * 100 + [1] * 100


def test_an_abandoned_stream_releases_its_snapshot(make_node):
    node = make_node("node", "--http-port", "0").start()
    with Link(node) as link:
        for collection in ("outer", "inner"):
            fill(link, collection, 1)
        begin_stream(link, {"$match": {}})
        assert metric(node, "nexadb_engine_snapshots") >= 1
    wait_until(lambda: metric(node, "nexadb_engine_snapshots") == 0, "the release of the snapshot")
