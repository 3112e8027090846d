"""AGGREGATE within the work memory: a stage that spills returns what it returns in memory, and a refusal names `memory`."""
import contextlib
import os
import random

import pytest

from rig import aggregate_model, filter_model, wire
from rig.node import metric

NODE_OPTIONS = ("--memory", "256MiB", "--durability", "os")
# With 256 MiB a request spills beyond 40 MiB and can require 60 MiB. The padding of all documents is 54 MB.
COUNT, PADDING = 12_000, "x" * 4_500
ODD_KEYS = [None, [], [None], 7.0, 2.5, "7", [7, 7, 8], [[7]], {"a": 1}, {"a": 1.0}, True, -1, 2**64 - 1]


def make_documents():
    rng = random.Random(31)
    documents = [{"_id": f"{n:05}", "k": rng.randrange(8_000), **aggregate_model.random_document(rng)} for n in range(COUNT)]
    for document in documents:
        kind = rng.random()
        if kind < 0.99:
            document["f"] = rng.choice(ODD_KEYS) if kind < 0.02 else "hot" if kind < 0.1 else document["k"]
    return documents


DOCUMENTS = make_documents()


@pytest.fixture(scope="module")
def node(node):
    with node.wire(timeout=120) as link:
        link.insert("slim", DOCUMENTS, batch=500)
        link.insert("padded", [{**document, "pad": PADDING} for document in DOCUMENTS], batch=500)
        link.insert("one", [{"_id": "one", "list": list(range(1_000)), "text": "x" * 1_000_000}], batch=500)
    return node


def ask(node, collection, *pipeline):
    with node.wire(timeout=120) as link:
        return link.ask(wire.AGGREGATE, {"collection": collection, "pipeline": list(pipeline)})


def spilled_bytes(node):
    return int(metric(node, "nexadb_spilled_bytes_total"))


def run(node, collection, *pipeline, spills=False):
    before = spilled_bytes(node)
    answer = ask(node, collection, *pipeline)
    assert answer.type == wire.SUCCESS, answer.value
    assert (spilled_bytes(node) > before) == spills
    return answer.value


@pytest.mark.parametrize("collection", ["slim", "padded"])
@pytest.mark.parametrize("key", ["$k", "$s"])
def test_groups_and_their_order_do_not_depend_on_spilling(node, collection, key):
    group = {"_id": key, "rows": {"$count": {}}, "sum": {"$sum": "$n"}, "avg": {"$avg": "$m"}, "deviation": {"$stdDevPop": "$n"},
             "min": {"$min": "$t"}, "max": {"$max": "$n"}, "first": {"$first": "$d"}, "last": {"$last": "$a"},
             "ids": {"$push": "$_id"}, "set": {"$addToSet": "$m"}}
    rows = run(node, collection, {"$group": {**group, "pad": {"$push": "$pad"}}}, {"$unset": "pad"}, spills=collection == "padded")
    assert aggregate_model.agree(rows, aggregate_model.group(DOCUMENTS, group))


def test_groups_that_are_only_summed_are_spilled_once(node):
    # The keys -1 and 2**64 - 1 have the same hash.
    group = {"_id": "$f", "rows": {"$count": {}}, "first": {"$first": "$k"}, "last": {"$last": "$k"}}
    groups = aggregate_model.group(DOCUMENTS, group)
    assert all(key in [each["_id"] for each in groups] for key in (-1, 2**64 - 1))
    padded = {"$group": {**group, "pad": {"$push": "$pad"}}}
    totals = {"_id": None, "groups": {"$count": {}}, **{name: {"$sum": f"${name}"} for name in ("rows", "first", "last")}}
    before = spilled_bytes(node)
    assert run(node, "padded", padded, {"$unset": "pad"}, {"$group": totals}, spills=True) == aggregate_model.group(groups, totals)
    assert spilled_bytes(node) - before < 1.1 * COUNT * len(PADDING)
    for observer in ({"_id": None, "firsts": {"$push": "$first"}}, {"_id": "$first", "groups": {"$count": {}}}):
        assert run(node, "padded", padded, {"$group": observer}, spills=True) == aggregate_model.group(groups, observer)


def test_first_fails_only_on_the_first_row_of_a_group_after_a_spill(node):
    def pipeline(key):
        first = {"$first": {"$size": {"$cond": [{"$lt": ["$_id", "11990"]}, [1], "no array"]}}}
        return [{"$group": {"_id": key, "first": first, "pad": {"$push": "$pad"}}}, {"$group": {"_id": "$first"}}]
    late = {"$cond": [{"$eq": ["$_id", "11999"]}, "late", {"$mod": ["$k", 1_000]}]}
    assert run(node, "padded", *pipeline({"$mod": ["$k", 1_000]}), spills=True) == [{"_id": 1}]
    assert ask(node, "padded", *pipeline(late)).value["operator"] == "$size"


def test_the_groups_of_a_facet_share_the_memory(node):
    sizes = [{"$group": {"_id": "$k", "pad": {"$first": "$pad"}}}, {"$limit": 50}, {"$project": {"_id": 1}}]
    expected = aggregate_model.group(DOCUMENTS, {"_id": "$k"})[:50]
    assert run(node, "padded", {"$facet": {name: sizes for name in "abc"}}, spills=True) == [dict.fromkeys("abc", expected)]


@pytest.mark.parametrize("foreign", ["slim", "padded"])
def test_lookup_finds_what_a_filter_finds(node, name, foreign):
    keys = [*ODD_KEYS, "hot", "absent", 3, [9, "hot", 3, 9], [5] * 30 + list(range(30))]
    with node.wire() as link:
        link.insert(name, [{"_id": f"{n:02}", "v": key} for n, key in enumerate(keys)] + [{"_id": "without"}], batch=500)
    join = [{"$lookup": {"from": foreign, "localField": "v", "foreignField": "f", "as": "found"}}, {"$project": {"found": "$found._id"}}]
    rows = run(node, name, {"$facet": {"rows": join}}, spills=foreign == "padded")[0]["rows"]
    values = {repr(document.get("f")): document for document in DOCUMENTS}
    for row, key in zip(rows, [*keys, None], strict=True):
        wanted = {"f": {"$in": (key or [None]) if isinstance(key, list) else [key]}}
        matching = {text for text, document in values.items() if filter_model.matches(document, wanted)}
        assert row["found"] == [document["_id"] for document in DOCUMENTS if repr(document.get("f")) in matching], key


def test_many_stages_on_a_large_row_need_the_memory_of_two(node):
    stages = [{"$addFields": {"n": n}} for n in range(200)]
    assert run(node, "one", *stages, {"$project": {"n": 1, "size": {"$strLenCP": "$text"}}}) == [{"_id": "one", "n": 199, "size": 1_000_000}]


@pytest.mark.parametrize("pipeline", [
    [{"$project": {"n": {"$size": {"$map": {"input": "$list", "in": {"$strLenCP": {"$concat": ["$text", "y"]}}}}}}}],
    [{"$project": {"n": {"$size": {"$map": {"input": "$list", "in": "$text"}}}}}],
    [{"$unwind": "$list"}, {"$sample": {"size": 100}}, {"$count": "n"}],
    [{"$group": {"_id": None, **{f"a{n}": {"$last": "$text"} for n in range(70)}}}, {"$count": "n"}],
])
def test_what_cannot_spill_is_refused_by_the_name_of_the_setting(node, pipeline):
    answer = ask(node, "one", *pipeline)
    assert answer.code == "RESULT_TOO_LARGE" and answer.value["setting"] == "memory" and "(memory)" in answer.value["error"], answer.value


def test_large_operands_that_are_hashed_or_selected(node):
    left, right = {f"f{n}": n for n in range(300)}, {f"f{n}": -n for n in range(450, 150, -1)}
    row = run(node, "one", {"$project": {
        "merged": {"$mergeObjects": [{"f200": 0, "own": 1}, left, right]},
        "in": {"$filter": {"input": "$list", "cond": {"$in": ["$$this", [n / 2 for n in range(100)]]}}}}})[0]
    assert list(row["merged"].items()) == list({"f200": 0, "own": 1, **left, **right}.items()) and row["in"] == list(range(50))
    numbers, shares = sorted(document["k"] for document in DOCUMENTS), [0.75, 0, 0.5, 0.5, 1]
    row = run(node, "slim", {"$group": {"_id": None, "p": {"$percentile": {"input": "$k", "p": shares, "method": "approximate"}}}})[0]
    assert row["p"] == [numbers[max(0, int(share * COUNT) - 1)] for share in shares]


def test_nested_unwinds_share_their_threads(node):
    endless = [{"$project": {name: "$list" for name in "abcd"}}, *({"$unwind": f"${name}"} for name in "abcd"), {"$count": "n"}]
    with contextlib.ExitStack() as stack:
        for _ in range(2 * os.cpu_count()):
            stack.enter_context(node.wire()).send(wire.AGGREGATE, {"collection": "one", "pipeline": endless})
        for _ in range(2):
            assert run(node, "one", {"$unwind": "$list"}, {"$group": {"_id": "$_id", "n": {"$sum": "$list"}}}, {"$limit": 1}) == [
                {"_id": "one", "n": 499_500}]
