"""The limits of expressions, and accumulators with `n` in little memory. `rig/differential/expressions.py` checks their results."""
import random
import re
import statistics

import pytest
from msgpack import Timestamp

from rig import wire
from rig.node import metric

NODE_OPTIONS = ("--memory", "256MiB", "--durability", "os")
# With 256 MiB a request spills beyond 40 MiB and can require 60 MiB. A padding in each document makes 72 MB.
COUNT, PADDING = 6_000, "x" * 12_000
RANDOM = random.Random(39)
DOCUMENTS = [{"_id": f"{n:04}", "k": RANDOM.randrange(1_500), "v": RANDOM.randrange(40), "text": "y" * RANDOM.randrange(60),
              "map": {f"f{RANDOM.randrange(5)}": n}} for n in range(COUNT)]


@pytest.fixture(scope="module")
def node(node):
    with node.wire(timeout=120) as link:
        for name, documents in (("many", DOCUMENTS), ("one", [{"_id": "one"}])):
            assert link.ask(wire.BATCH_WRITE, {"collection": name, "documents": documents}).type == wire.SUCCESS
    return node


def ask(node, collection, *pipeline, **options):
    with node.wire(timeout=120) as link:
        return link.ask(wire.AGGREGATE, {"collection": collection, "pipeline": list(pipeline), **options})


def run(node, *pipeline, spills=False):
    def spilled_bytes():
        return int(metric(node, "nexadb_spilled_bytes_total"))
    before = spilled_bytes()
    answer = ask(node, "many", *pipeline)
    assert answer.type == wire.SUCCESS, answer.value
    assert (spilled_bytes() > before) == spills
    return answer.value


def evaluate(node, expression, **options):
    return ask(node, "one", {"$project": {"r": expression}}, **options)


def result(node, expression):
    answer = evaluate(node, expression)
    assert answer.type == wire.SUCCESS, answer.value
    return answer.value[0]["r"]


def repeated(count, initial, body):
    return {"$reduce": {"input": {"$range": [0, count]}, "initialValue": initial, "in": body}}


def doubled(count):
    return repeated(count, "x", {"$concat": ["$$value", "$$value"]})


@pytest.mark.parametrize("expression", [
    {"$range": [0, 2**31 - 1]},
    doubled(100),
    repeated(100, [1], {"$concatArrays": ["$$value", "$$value"]}),
    {"$replaceAll": {"input": doubled(16), "find": "x", "replacement": doubled(16)}},
    {"$zip": {"inputs": [{"$range": [0, 100_000]}, []], "useLongestLength": True, "defaults": [0, doubled(16)]}},
    {"$regexFindAll": {"input": doubled(23), "regex": "^((((x+))))$"}},
    {"$setUnion": [{"$range": [0, 2_000_000]}]},
])
def test_a_value_beyond_the_memory_is_refused_with_the_limit(node, expression):
    answer = evaluate(node, {"$type": expression})
    assert answer.code == "RESULT_TOO_LARGE" and re.search(r"more than 64 MiB|\(memory\)", answer.value["error"]), answer.value


def test_reduce_needs_memory_only_for_its_current_value(node):
    """The values of all steps together have 450 MB, and those of the inner loops 200 MB."""
    assert result(node, repeated(3_000, "", {"$concat": ["$$value", "a" * 96, {"$toString": {"$add": ["$$this", 1_000]}}]})) == "".join(
        f"{'a' * 96}{n + 1_000}" for n in range(3_000))
    inner = {"$let": {"vars": {"outer": "$$value"}, "in": {"$concat": [
        "$$outer", {"$substrBytes": [repeated(100, {"$toString": "$$this"}, {"$concat": ["$$value", "b" * 1_000]}), 0, 3]}]}}}
    assert result(node, repeated(40, "", inner)) == "".join(f"{n}bb"[:3] for n in range(40))


def test_reduce_cannot_nest_without_end(node):
    assert result(node, {"$strLenCP": {"$toString": repeated(100, 0, ["$$value"])}}) == 201
    answer = evaluate(node, repeated(1_000_000, 0, ["$$value"]))
    assert answer.code == "BAD_REQUEST" and "more than 100 levels" in answer.value["error"]


def test_nested_loops_end_at_the_timeout(node):
    endless = repeated(100_000, 0, repeated(100_000, "$$value", {"$add": ["$$value", 1]}))
    assert evaluate(node, endless, timeout_ms=200).code == "TIMEOUT"


def test_large_sets_and_objects_take_no_quadratic_time(node):
    evens, thirds = {"$range": [0, 120_000, 2]}, {"$range": [119_997, -1, -3]}
    assert result(node, {"$setIntersection": [evens, thirds]}) == list(range(0, 120_000, 6))
    assert result(node, {"$setDifference": [thirds, evens]}) == list(range(119_997, 0, -6))
    pairs = {"$map": {"input": evens, "in": [{"$toString": {"$mod": ["$$this", 100_000]}}, "$$this"]}}
    assert result(node, {"$arrayToObject": pairs}) == {str(n % 100_000): n for n in range(0, 120_000, 2)}


@pytest.mark.parametrize("expression, part", [
    ({"$let": {"vars": {"CURRENT": 1}, "in": 1}}, "lowercase letter"),
    ({"$reduce": {"input": [], "in": 1}}, "needs 'initialValue'"),
    ({"$range": [0, 2**31]}, "32 bits"),
    ({"$convert": {"input": "1", "to": "array", "onError": 0}}, "not 'array'"),
    ({"$convert": {"input": "1", "to": "int", "base": 16}}, "takes no 'base'"),
    ({"$convert": {"input": "x", "to": "int"}}, "has no 'onError'"),
    ({"$regexFind": {"input": "a", "regex": "$pattern"}}, "string literals"),
    ({"$regexFind": {"input": "a", "regex": "()" * 101}}, "more than 100 capturing groups"),
    ({"$regexFind": {"input": "ü", "regex": "\\C"}}, "part of a character"),
    ({"$dateFromString": {"dateString": "next week"}}, "cannot read 'next week'"),
    *(({name: {"startDate": "$$NOW", "unit": unit, "amount": amount}}, "overflows the date range")
      for name in ("$dateAdd", "$dateSubtract") for unit in ("year", "week", "second") for amount in (2**39, 2**63 - 1, -2**63) if (unit, amount) != ("second", 2**39)),
    ({"$dateFromParts": {"year": 1, "second": -2**63}}, "overflows the date range"),
])
def test_an_error_names_the_operator_and_the_cause(node, expression, part):
    answer = evaluate(node, expression)
    assert answer.code == "BAD_REQUEST" and answer.value["operator"] == next(iter(expression)) and part in answer.value["error"], answer.value


def test_rand_differs_from_row_to_row(node):
    numbers = [row["r"] for row in run(node, {"$project": {"r": {"$rand": {}}}})]
    assert len(set(numbers)) > COUNT - 5 and 0 <= min(numbers) < 0.1 and 0.9 < max(numbers) < 1


def test_operators_see_the_fields_of_the_server(node, name):
    with node.wire() as link:
        for key in "bca":
            assert link.ask(wire.BATCH_WRITE, {"collection": name, "documents": [{"_id": key}]}).type == wire.SUCCESS
    newest = {"$topN": {"output": "$_id", "sortBy": {"_rev": -1}, "n": 3}}
    assert ask(node, name, {"$group": {"_id": None, "keys": newest}}).value == [{"_id": None, "keys": ["a", "c", "b"]}]
    assert ask(node, name, {"$project": {"_id": 0, "key": {"$getField": "id"}}}).value == [{}] * 3
    revisions = {"$project": {"_id": 0, "is": {"$isNumber": {"$getField": "_rev"}}}}
    assert ask(node, name, revisions).value == [{"is": True}] * 3
    created = {"$group": {"_id": None, "at": {"$top": {"output": "$_created_at", "sortBy": {"_id": 1}}}}}
    assert ask(node, name, created, {"$match": {"at": {"$gt": Timestamp(0)}}}, {"$count": "n"}).value == [{"n": 1}]


def accumulators(n):
    return {"first": {"$firstN": {"input": "$text", "n": n}}, "last": {"$lastN": {"input": "$text", "n": n}},
            "min": {"$minN": {"input": "$text", "n": n}}, "max": {"$maxN": {"input": "$v", "n": n}},
            "top": {"$top": {"output": "$_id", "sortBy": {"v": -1}}}, "bottom": {"$bottom": {"output": "$_id", "sortBy": {"v": -1}}},
            "tops": {"$topN": {"output": "$_id", "sortBy": {"v": 1}, "n": n}},
            "bottoms": {"$bottomN": {"output": "$_id", "sortBy": {"v": 1}, "n": n}},
            "merged": {"$mergeObjects": "$map"}, "joined": {"$concatArrays": {"$map": {"input": [0, 1], "in": ["$$this", "$v"]}}},
            "union": {"$setUnion": {"$range": ["$v", 40, 13]}}, "median": {"$median": {"input": "$v", "method": "approximate"}},
            "deviation": {"$stdDevSamp": "$v"}}


def expected(rows, n):
    """Python's sort is stable, so earlier rows win ties."""
    texts, numbers = [row["text"] for row in rows], [row["v"] for row in rows]
    ascending, descending = sorted(rows, key=lambda row: row["v"]), sorted(rows, key=lambda row: -row["v"])
    return {"first": texts[:n], "last": texts[-n:], "min": sorted(texts)[:n], "max": sorted(numbers, reverse=True)[:n],
            "top": descending[0]["_id"], "bottom": ascending[0]["_id"], "tops": [row["_id"] for row in ascending[:n]],
            "bottoms": [row["_id"] for row in sorted(descending[:n], key=lambda row: row["v"])],
            "merged": {name: each for row in rows for name, each in row["map"].items()},
            "joined": [[at, each] for each in numbers for at in (0, 1)],
            "union": list(dict.fromkeys(member for each in numbers for member in range(each, 40, 13))),
            "median": statistics.median_low(numbers), "deviation": pytest.approx(statistics.stdev(numbers)) if len(rows) > 1 else None}


@pytest.mark.parametrize("spills", [False, True])
@pytest.mark.parametrize("count", [20, 1_500])
def test_accumulators_and_their_ties_do_not_depend_on_spilling(node, spills, count):
    groups = {}
    for document in DOCUMENTS:
        groups.setdefault(document["k"] % count, []).append(document)
    fields = {**accumulators({"$add": [1, {"$mod": ["$key", 37]}]}), "pad": {"$push": PADDING if spills else ""}}
    rows = run(node, {"$group": {"_id": {"key": {"$mod": ["$k", count]}}, **fields}}, {"$unset": "pad"}, spills=spills)
    assert rows == [{"_id": {"key": key}, **expected(members, 1 + key % 37)} for key, members in groups.items()]


def test_a_group_needs_memory_for_n_values_however_many_rows_it_has(node):
    """Each row replaces a value of each accumulator."""
    padded, last = {"$concat": ["$_id", PADDING]}, [document["_id"] + PADDING for document in DOCUMENTS[-3:]]
    fields = {"last": {"$lastN": {"input": padded, "n": 3}}, "max": {"$maxN": {"input": padded, "n": 3}},
              "bottom": {"$bottomN": {"output": padded, "sortBy": {"_id": 1}, "n": 3}}, "merged": {"$mergeObjects": {"text": padded}}}
    assert run(node, {"$group": {"_id": None, **fields}}) == [{"_id": None, "last": last, "max": last[::-1], "bottom": last, "merged": {"text": last[2]}}]


def test_a_huge_n_costs_only_what_the_group_has(node):
    rows = run(node, {"$group": {"_id": None, "all": {"$minN": {"input": "$k", "n": 2**63 - 1}}}})
    assert rows[0]["all"] == sorted(document["k"] for document in DOCUMENTS)
    assert ask(node, "many", {"$group": {"_id": None, "all": {"$firstN": {"input": PADDING, "n": COUNT}}}}).code == "RESULT_TOO_LARGE"
