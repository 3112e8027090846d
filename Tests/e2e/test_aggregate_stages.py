"""Joins, windows, automatic buckets and `$expr` on more rows than the differential test has: they pause, spill and stream."""
import collections
import random

import pytest

from rig import wire
from rig.node import metric

NODE_OPTIONS = ("--memory", "64MiB", "--durability", "os", "--request-timeout", "120s")
# The padding of all documents, 48 MB, exceeds the work memory of a node with 64 MiB.
COUNT, PADDING = 6_000, "x" * 8_000
RANDOM = random.Random(39)
DOCUMENTS = [{"_id": f"{n:05}", "n": n, "k": RANDOM.randrange(1_500), "g": n % 3, "v": RANDOM.randrange(-500, 500)} for n in range(COUNT)]
BY_K = collections.defaultdict(list)
for each in DOCUMENTS:
    BY_K[each["k"]].append(each)


@pytest.fixture(scope="module")
def node(node):
    with node.wire(timeout=120) as link:
        for name, more in (("slim", {}), ("indexed", {}), ("padded", {"pad": PADDING})):
            for start in range(0, COUNT, 200):
                link.ok(wire.BATCH_WRITE, collection=name, documents=[each | more for each in DOCUMENTS[start:start + 200]])
        link.ok(wire.CREATE_INDEX, collection="indexed", keys="k")
    return node


@pytest.fixture
def link(node):
    with node.wire(timeout=120) as one:
        yield one


def run(link, collection, *pipeline):
    return link.ok(wire.AGGREGATE, collection=collection, pipeline=list(pipeline))


def spills(node):
    return metric(node, "nexadb_spilled_bytes_total")


@pytest.mark.parametrize("other", ["slim", "indexed", "padded"])
def test_a_pipeline_runs_on_the_documents_of_each_row(node, link, other):
    before = spills(node)
    inner = [{"$match": {"$expr": {"$and": [{"$eq": ["$k", "$$k"]}, {"$gte": ["$v", "$$v"]}]}}}, {"$sort": {"v": -1, "n": 1}}, {"$limit": 2}]
    rows = run(link, "slim", {"$lookup": {"from": other, "let": {"k": "$k", "v": "$v"}, "pipeline": inner, "as": "best"}},
               {"$project": {"best": "$best.n"}})
    assert [row["best"] for row in rows] == [
        [each["n"] for each in sorted(BY_K[row["k"]], key=lambda each: -each["v"]) if each["v"] >= row["v"]][:2] for row in DOCUMENTS]
    assert (spills(node) > before) == (other == "padded")


def test_a_hash_join_whose_entries_do_not_fit_either(node, link):
    """2,000,000 values have 48 MB of entries, and a request spills beyond 40 MiB. Each is in two documents."""
    for start in range(0, 5_000, 500):
        link.ok(wire.BATCH_WRITE, collection="lists",
           documents=[{"_id": f"{n:04}", "l": list(range(200 * n, 200 * n + 400))} for n in range(start, start + 500)])
    before = spills(node)
    rows = run(link, "slim", {"$set": {"at": {"$multiply": ["$n", 167]}}}, {"$lookup": {"from": "lists", "localField": "at", "foreignField": "l", "as": "in"}},
               {"$project": {"in": "$in._id"}})
    assert [row["in"] for row in rows] == [[f"{n:04}" for n in (167 * at // 200 - 1, 167 * at // 200) if 0 <= n < 5_000] for at in range(COUNT)]
    # For each value: more than 4 bytes of a document, 28 of a sorted run, and an entry.
    assert spills(node) - before > 2_000_000 * (4 + 28 + 24)


def test_an_inner_pipeline_reduces_more_documents_than_a_row_holds(link):
    double = [{"$unionWith": "padded"}, {"$group": {"_id": None, "sum": {"$sum": {"$add": ["$v", "$$g"]}}}}]
    rows = run(link, "slim", {"$limit": 2}, {"$lookup": {"from": "padded", "let": {"g": "$g"}, "pipeline": double, "as": "all"}})
    assert [row["all"][0]["sum"] for row in rows] == [2 * sum(each["v"] + g for each in DOCUMENTS) for g in (0, 1)]
    refusal = link.ask(wire.AGGREGATE, {"collection": "slim", "pipeline": [{"$lookup": {"from": "padded", "pipeline": double[:1], "as": "all"}}]})
    assert refusal.code == "RESULT_TOO_LARGE"


@pytest.mark.parametrize("other", ["slim", "indexed", "padded"])
def test_a_graph_search_finds_shortest_paths(link, other):
    search = {"from": other, "startWith": "$k", "connectFromField": "n", "connectToField": "k", "depthField": "depth", "maxDepth": 7, "as": "found"}
    rows = run(link, "slim", {"$limit": 30}, {"$graphLookup": search}, {"$project": {"found.n": 1, "found.depth": 1}})
    for row, start in zip(rows, DOCUMENTS[:30], strict=True):
        depths, level = {}, BY_K[start["k"]]
        for depth in range(8):
            depths |= {each["n"]: depth for each in level}
            level = [found for each in level for found in BY_K.get(each["n"], []) if found["n"] not in depths]
        assert sorted((each["n"], each["depth"]) for each in row["found"]) == sorted(depths.items())
    assert max(len(row["found"]) for row in rows) > 20


def test_a_union_is_streamed_in_order(link):
    pipeline = [{"$match": {"g": 0}}, {"$unionWith": {"coll": "indexed", "pipeline": [{"$sort": {"k": 1, "_id": 1}}]}}, {"$project": {"n": 1}}]
    response = link.ask(wire.AGGREGATE, {"collection": "slim", "pipeline": pipeline, "stream": True, "batch_size": 700})
    rows = []
    while response.type != wire.STREAM_END:
        assert response.type in (wire.STREAM_START, wire.STREAM_CHUNK), response.value
        if response.type == wire.STREAM_CHUNK:
            rows += response.value["documents"]
            link.send(wire.CURSOR_CREDIT, {"stream": response.value["stream"], "credit": 1})
        response = link.recv()
    assert [row["n"] for row in rows] == [each["n"] for each in DOCUMENTS[::3] + sorted(DOCUMENTS, key=lambda each: each["k"])]


@pytest.mark.parametrize("collection", ["slim", "padded"])
def test_windows_do_not_depend_on_spilling(node, link, collection):
    def frame(lower, upper):
        return {"window": {"documents": [lower, upper]}}

    before = spills(node)
    output = {"all": {"$sum": "$v"}, "running": {"$sum": "$v", **frame("unbounded", "current")}, "moving": {"$avg": "$v", **frame(-100, 50)},
              "least": {"$min": "$v", **frame(-70, 0)}, "rest": {"$min": "$n", **frame(0, "unbounded")}, "near": {"$push": "$v", **frame(-1, 1)},
              "last": {"$last": "$v", "window": {"range": [-30, 10]}}, "later": {"$shift": {"output": "$v", "by": 900}}, "rank": {"$rank": {}}}
    rows = run(link, collection, {"$setWindowFields": {"partitionBy": {"$add": ["$g", 1]}, "sortBy": {"n": 1}, "output": output}},
               {"$unset": ["pad", "_created_at", "_updated_at"]})
    expected = []
    for partition in (DOCUMENTS[g::3] for g in range(3)):
        values = [each["v"] for each in partition]
        for place, row in enumerate(partition):
            moving = values[max(0, place - 100):place + 51]
            expected.append(row | {
                "all": sum(values), "running": sum(values[:place + 1]), "moving": sum(moving) / len(moving),
                "least": min(values[max(0, place - 70):place + 1]), "rest": row["n"], "near": values[max(0, place - 1):place + 2],
                "last": values[place:place + 4][-1], "later": values[place + 900] if place + 900 < len(values) else None, "rank": place + 1})
    assert rows == expected
    assert (spills(node) > before) == (collection == "padded")


def test_a_window_takes_a_server_time_as_a_date(link):
    output = {"n": {"$count": {}, "window": {"range": [-1, 1], "unit": "year"}}}
    rows = run(link, "slim", {"$limit": 300}, {"$setWindowFields": {"sortBy": {"_created_at": 1}, "output": output}})
    assert {row["n"] for row in rows} == {300}


@pytest.mark.parametrize(("value", "least", "greatest"), [(1e300, 9.1e299, 1.1e300), (4.7e-200, 4.3e-200, 5.1e-200)])
def test_a_granularity_has_exact_boundaries_at_any_magnitude(link, value, least, greatest):
    rows = run(link, "slim", {"$limit": 1}, {"$set": {"v": value}}, {"$bucketAuto": {"groupBy": "$v", "buckets": 1, "granularity": "E24"}})
    assert rows == [{"_id": {"min": least, "max": greatest}, "count": 1}]


def test_buckets_do_not_depend_on_spilling(node, link):
    before = spills(node)
    key = {"$concat": ["$pad", "$_id"]}
    rows = run(link, "padded", {"$bucketAuto": {"groupBy": key, "buckets": 4, "output": {"n": {"$push": "$n"}}}})
    assert [row["n"] for row in rows] == [list(range(start, start + 1_500)) for start in range(0, COUNT, 1_500)]
    assert [row["_id"]["max"][-5:] for row in rows] == ["01500", "03000", "04500", "05999"]
    assert spills(node) > before


@pytest.mark.parametrize("collection", ["slim", "indexed"])
def test_an_expression_filters_reads(link, collection):
    filters = {"k": {"$lt": 100}, "$or": [{"g": 0}, {"$expr": {"$gt": ["$v", "$k"]}}]}
    expected = [each["n"] for each in DOCUMENTS if each["k"] < 100 and (each["g"] == 0 or each["v"] > each["k"])]
    assert [each["n"] for each in link.ok(wire.QUERY, collection=collection, filters=filters, sort="n", limit=COUNT)] == expected
    assert link.ok(wire.COUNT, collection=collection, filters=filters)["count"] == len(expected)
    assert link.ok(wire.COUNT, collection=collection, filters={"$expr": {"$eq": ["$_id", "00007"]}})["count"] == 1


@pytest.mark.parametrize("kind, fields", [
    (wire.QUERY, {}), (wire.COUNT, {}), (wire.DISTINCT, {"field": "g"}), (wire.DELETE_BY_FILTER, {"many": True}),
    (wire.UPDATE_BY_FILTER, {"many": True, "updates": {"v": 0}})])
def test_a_failed_expression_fails_the_request(link, kind, fields):
    refusal = link.ask(kind, {"collection": "slim", "filters": {"$nor": [{"$expr": {"$divide": [1, "$n"]}}]}, **fields})
    assert (refusal.code, refusal.value["operator"]) == ("BAD_FILTER", "$divide")
    assert link.ok(wire.COUNT, collection="slim", filters={"n": 0, "v": DOCUMENTS[0]["v"]})["count"] == 1


def test_an_expression_is_refused_where_it_cannot_be_evaluated(link):
    for kind, fields in ((wire.CREATE_INDEX, {"keys": "v", "filters": {"$expr": True}}),
                         (wire.BATCH_WRITE, {"operations": [{"op": "delete", "key": "00001", "filters": {"$expr": True}}]})):
        refusal = link.ask(kind, {"collection": "slim", **fields})
        assert refusal.code == "BAD_FILTER" and "$expr" in refusal.value["error"]
