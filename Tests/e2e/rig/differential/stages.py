"""Random joins, unions, graph searches, automatic buckets, window functions, `$out`, `$merge`, and `$expr` in filters.

Values and operators are those on which the servers agree: the family `pipelines` covers the rest.
An array whose order MongoDB leaves open is named `set`.
"""
import math

from msgpack import Timestamp

from . import Case, Exemption, Group, generate
from .compare import entries, mapped, operators, same, sorted_fields, walk

SAMPLE = 1200
KEYS = [0, 1, 1, 2, 2, 3, 2.0, "a", "b", "c", None]
NUMBERS = [0, 1, 2, 3, 5, 8, -1, -4, 100, 0.5, 2.25, -1.5, 0.1, 1234.5]
EXTREMES = [math.nan, math.inf, -math.inf, 1e300, 2**53 + 1]
PATHS = ["k", "k", "j", "j", "n", "_id", "d.x", "l.x", "nothing"]
SERIES = ["R5", "R10", "R20", "R40", "R80", "1-2-5", "E6", "E12", "E24", "E48", "E96", "E192", "POWERSOF2"]


def key(rng):
    return rng.choice(KEYS) if rng.random() < 0.8 else [rng.choice([*KEYS, [1]]) for _ in range(rng.randint(0, 3))]


def document(rng, name: str, is_plain: bool) -> dict:
    """`i`, `t` and `x` are always a small integer, a date and a positive number."""
    loose = {"k": key(rng), "j": key(rng), "g": rng.choice(["a", "a", "b", 1, 1.0, None]), "d": {"x": key(rng)},
             "l": [{"x": key(rng)} for _ in range(rng.randint(0, 2))],
             "n": rng.choice(NUMBERS if is_plain else [*NUMBERS, *EXTREMES, None, "a", [1]])}
    hours = rng.choice([0, 1, 1, 2, 5, 24, 25, 24 * 31, 24 * 100, 24 * 400])
    return {"_id": name, "i": rng.randint(0, 9), "t": Timestamp(1704067200 + 3600 * hours), "x": rng.choice([1, 2, 10, 0.0]) * rng.randint(1, 900) / 8,
            **{field: each for field, each in loose.items() if rng.random() < 0.88}}


def predicate(rng, variables: list[str], depth: int = 1):
    def operand():
        return "$$" + rng.choice(variables) if variables and rng.random() < 0.8 else rng.choice(["$" + rng.choice(PATHS), 1, 2, "a", None])

    if depth and rng.random() < 0.3:
        return {rng.choice(["$and", "$and", "$or"]): [predicate(rng, variables, depth - 1) for _ in range(rng.randint(1, 3))]}
    field = "$" + rng.choice(PATHS)
    return rng.choice([
        *[{"$eq": rng.sample([field, operand()], 2)}] * 4, {rng.choice(["$ne", "$gt", "$lte"]): [field, operand()]}, field,
        {"$in": [field, "$$list" if "list" in variables else [1, "a", None]]}, {"$gt": [{"$multiply": ["$i", 2]}, operand()]}])


def match(rng, variables: list[str]) -> dict:
    made, plain = {"$expr": predicate(rng, variables)}, {rng.choice(["i", "k"]): {rng.choice(["$gt", "$lte", "$eq"]): rng.choice([1, 2, 5])}}
    return rng.choice([made, made, made, {**made, **plain}, {rng.choice(["$and", "$or", "$nor"]): [plain, made]}])


def source(rng) -> str:
    return rng.choice(["c"] * 19 + ["nowhere"])


def inner(rng, variables: list[str], depth: int) -> list:
    """A pipeline within a stage. Its result does not depend on the order of the documents."""
    by_key = {"$sort": {rng.choice(["i", "x"]): rng.choice([1, -1]), "_id": 1}}
    rest = rng.choice([
        [], [{"$project": {"k": 1, "v": "$$" + rng.choice(variables) if variables else "$i"}}], [by_key, {"$limit": rng.randint(1, 2)}],
        [by_key, {"$skip": 1}], [{"$count": "n"}], [{"$group": {"_id": {"$mod": ["$i", 2]}, "n": {"$sum": "$i"}}}], [{"$unwind": "$k"}],
        [{"$unwind": "$k"}, {"$limit": 1}, {"$count": "n"}], [{"$facet": {"set": [{"$project": {"i": 1}}], "n": [{"$count": "n"}]}}],
        [{"$project": {"i": 1}}, {"$match": match(rng, variables)}],
        *([[join(rng, variables, depth - 1), {"$project": {"set": 1}}]] * 3 if depth else []),
        *([[by_key, window(rng)], [by_key, buckets(rng)], [union(rng, variables, depth - 1)]] if depth else [])])
    return [{"$match": match(rng, variables)}] * (rng.random() < 0.8) + rest


def join(rng, outer: list[str], depth: int) -> dict:
    made = {"from": source(rng), "as": "set"}
    if rng.random() < 0.3:
        made |= {"startWith": rng.choice(["$k", "$j", "$_id", "$l.x", "$nothing", [1, "a"]]), "connectFromField": rng.choice(PATHS),
                 "connectToField": rng.choice(PATHS)}
        optional = {"maxDepth": rng.choice([0, 1, 2, 1.0]), "depthField": rng.choice(["depth", "d.depth"]), "restrictSearchWithMatch": {"i": {"$gt": 2}}}
        return {"$graphLookup": made | {name: each for name, each in optional.items() if rng.random() < 0.4}}
    if rng.random() < 0.3:
        made |= {"localField": rng.choice(PATHS), "foreignField": rng.choice(PATHS)}
        if rng.random() < 0.3:
            return {"$lookup": made}
    bound = {name: "$" + rng.choice(PATHS) for name in rng.sample(["a", "b"], rng.choice([0, 1, 1, 1, 2]))}
    if rng.random() < 0.3:
        bound["list"] = rng.choice([["$k", "$j"], [], {"$ifNull": ["$l.x", []]}])
    return {"$lookup": made | {"let": bound, "pipeline": inner(rng, [*outer, *bound], depth)}}


def union(rng, variables: list[str], depth: int) -> dict:
    return {"$unionWith": rng.choice([source(rng), {"coll": source(rng)}, *[{"coll": source(rng), "pipeline": inner(rng, variables, depth)}] * 3])}


def buckets(rng) -> dict:
    made = {"groupBy": rng.choice(["$i", "$x", "$k", "$n", "$t", {"$mod": ["$i", 3]}]), "buckets": rng.choice([1, 2, 2, 3, 3, 4, 7, 100, 2.0])}
    if rng.random() < 0.4:
        made |= {"groupBy": rng.choice(["$i", "$x", "$x", "$x", "$n"]), "granularity": rng.choice(SERIES)}
    if rng.random() < 0.5:
        made["output"] = {name: {rng.choice(["$sum", "$avg", "$min", "$max", "$push", "$first", "$last"]): "$i"} for name in "ab"[:rng.randint(0, 2)]}
    return {"$bucketAuto": made}


def window(rng) -> dict:
    """Ties are ordered by `_id`, except for ranks and ranges, which treat them alike."""
    def bounds(*offsets):
        lower, upper = sorted(rng.choices(offsets, k=2))
        return [rng.choice([each, each, each if each or kind != "rows" else "current", "unbounded"]) for each in (lower, upper)]

    kind, value = rng.choice(["rows"] * 4 + ["range"] * 2 + ["rank", "calculus"]), rng.choice(["$n", "$n", "$i", "$x", "$k"])
    order, unordered = {rng.choice(["i", "t", "x"]): rng.choice([1, -1]), "_id": 1}, ["$sum", "$sum", "$avg", "$min", "$max", "$stdDevPop", "$count"]
    outputs = {}
    for name in rng.sample(["a", "b", "d.a", "n"], 1 if kind in ("range", "calculus") else rng.randint(1, 2)):
        if kind == "rank":
            order, made = {rng.choice(["i", "n", "g"]): rng.choice([1, -1])}, {rng.choice(["$rank", "$denseRank"]): {}}
        elif kind == "calculus":
            order, operator = {rng.choice(["i", "t"]): 1}, rng.choice(["$derivative", "$integral"])
            # The input is a function of the position, so the order of ties does not matter.
            given = {"input": {"$pow": ["$i", 2]}} if "i" in order else {"input": {"$hour": "$t"}, "unit": rng.choice(["hour", "week", "second"])}
            made = {operator: given, "window": {"range": bounds(-30, -2, 0, 2), **({"unit": "hour"} if "t" in order else {})}}
        elif kind == "range":
            order, operator = {rng.choice(["i", "x", "t", "t"]): 1}, rng.choice(unordered)
            frame = {"range": bounds(-24, -1, 0, 1, 3), "unit": rng.choice(["hour", "day", "week", "month", "year"])} if "t" in order \
                else {"range": bounds(-50, -2.5, -1, 0, 1, 3)}
            made = {operator: {} if operator == "$count" else value, "window": frame}
        elif rng.random() < 0.25:
            made = rng.choice([{"$shift": {"output": value, "by": rng.randint(-2, 3), **rng.choice([{}, {"default": "none"}])}}, {"$locf": value},
                               {"$expMovingAvg": {"input": rng.choice(["$i", "$x"]), **rng.choice([{"N": 3}, {"alpha": 0.25}])}}])
        else:
            operator = rng.choice([*unordered, "$first", "$last", "$push", "$addToSet", "$lastN", "$maxN", "$top"])
            given = {"$count": {}, "$top": {"output": "$_id", "sortBy": {"x": -1, "_id": 1}}, **dict.fromkeys(["$lastN", "$maxN"], {"input": "$i", "n": 2})}
            made = {operator: given.get(operator, value), **({"window": {"documents": bounds(-3, -1, -1, 0, 0, 1, 2)}} if rng.random() < 0.85 else {})}
            name = "set" if operator == "$addToSet" else name
        outputs[name] = made
    partition = rng.choice([{}, {"partitionBy": "$g"}, {"partitionBy": "$g"}, {"partitionBy": {"$mod": ["$i", 2]}}, {"partitionBy": {"g": "$g"}}])
    return {"$setWindowFields": {**partition, "sortBy": order, "output": outputs}}


def destination(rng) -> list:
    """Rows that repeat keys, hit documents and miss them. The sort reads all before the first is written."""
    rows = {"_id": rng.choice(["$_id", {"$toString": "$i"}, {"$substrCP": ["abcdefghijklmnop", {"$mod": ["$i", 7]}, 1]}]), "i": 1, "new": "$x", "d.y": "$i"}
    made = {"into": "c", "whenNotMatched": rng.choice(["insert", "insert", "insert", "discard", "fail"]), "whenMatched": rng.choice([
        "merge", "merge", "replace", "keepExisting", "fail", [{"$set": {"i": {"$add": ["$i", "$$new.i"]}}}, {"$unset": "k"}],
        [{"$replaceWith": {"was": "$i", "is": "$$new.new"}}], [{"$set": {"_id": "z"}}], []])}
    if rng.random() < 0.15:
        made |= {"let": {"twice": {"$multiply": ["$i", 2]}}, "whenMatched": [{"$set": {"i": {"$add": ["$i", "$$twice"]}}}]}
    last = rng.choice([{"$out": "c"}, {"$merge": "c"}, *[{"$merge": made}] * 5])
    return [{"$sort": {"x": 1, "_id": 1}}, {"$match": {"i": {"$gt": rng.choice([-1, 3])}}}, {"$project": rows}, last]


def operation(rng, documents: list[dict]) -> dict:
    kind = rng.choice(["filter", "join", "join", "join", "union", "buckets", "window", "window", "window", "write"])
    if kind == "write":
        return {"op": "materialize", "pipeline": destination(rng), "many": True}
    if kind == "filter":
        given = match(rng, [])
        return rng.choice([{"op": "find", "filter": given}, {"op": "count", "filter": given}, {"op": "delete", "filter": given, "many": True},
                           {"op": "update", "filter": given, "update": {"$inc": {"i": 1}}, "many": True},
                           {"op": "aggregate", "pipeline": [{"$match": given}]}])
    stages = {"join": lambda: [join(rng, [], 1), {"$project": {"set": 1}}], "buckets": lambda: [{"$sort": {"_id": 1}}, buckets(rng)],
              "union": lambda: [union(rng, [], 1), *rng.choice([[], [{"$limit": 3}, {"$count": "n"}], [{"$match": {"i": {"$gt": 3}}}]])],
              "window": lambda: [window(rng), {"$project": {"k": 0, "j": 0, "l": 0, "t": 0}}]}[kind]()
    return {"op": "aggregate", "pipeline": [{"$match": generate.filter(rng, documents, 0, ["i"])}] * (rng.random() < 0.03) + stages}


def group(rng) -> Group:
    is_plain = rng.random() < 0.6
    documents = [document(rng, name, is_plain) for name in "abcdefghijkl"[:rng.choice([0, 1, 2, 3, 4, 4, 5, 5, 6, 8, 12])]]
    indexes = [{"keys": {path: 1}} for path in rng.sample(["k", "j", "i", "d.x", "l.x"], 2)] if rng.random() < 0.4 else []
    return Group(documents, [operation(rng, documents) for _ in range(20)], indexes)


def normalize(case: Case, outcome: dict) -> dict:
    """Sorts sets. Equal numbers are the same, since either can represent a group, and a sum is
    compared to nine digits, since its rounding depends on the order."""
    def plain(value):
        if isinstance(value, float) and math.isfinite(value):
            return float(f"{round(value, 7):.9g}") + 0.0
        if type(value) is int:
            return plain(float(value))
        return {**value, "set": sorted(value["set"], key=repr)} if isinstance(value, dict) and isinstance(value.get("set"), list) else value
    return {name: mapped(each, plain) if name == "result" else each for name, each in outcome.items() if name in ("result", "error", "after")}


def slides_over_extremes(case: Case, *_) -> bool:
    return "$setWindowFields" in (used := operators(case.operation)) and bool(used & {"$sum", "$avg", "$stdDevPop"}) \
        and any(type(each) in (int, float) and not abs(each) < 2**53 for each in walk(case.documents))


def has_residue(case: Case, mongodb: dict, nexadb: dict) -> bool:
    def rounded(outcome):
        return mapped(outcome, lambda each: round(each, 3) if isinstance(each, float) else each)
    return {"$setWindowFields", "$stdDevPop"} <= operators(case.operation) and same(case, rounded(mongodb), rounded(nexadb))


def searches_nested_arrays(case: Case, *_) -> bool:
    return "$graphLookup" in operators(case.operation) and any(
        isinstance(each, list) and any(isinstance(element, list) for element in each) for each in walk(case.documents))


EXEMPTIONS = [
    Exemption("granularities `R40`, `R80`", lambda case, *_: any(each in [("granularity", "R40"), ("granularity", "R80")] for each in entries(case.operation))),
    Exemption("`granularity` of numbers beyond 10^22", lambda case, mongodb, nexadb: "result" in mongodb and "result" in nexadb
              and any(name == "granularity" for name, _ in entries(case.operation)) and 1e300 in walk(case.documents)),
    Exemption("rounding in a moving window", has_residue),
    Exemption("rounding in a moving window", slides_over_extremes),
    Exemption("`$graphLookup` through an array of arrays", searches_nested_arrays),
    Exemption("order of new fields", lambda case, mongodb, nexadb: "after" in mongodb and same(case, sorted_fields(mongodb), sorted_fields(nexadb))),
]


def stage(name: str, given) -> Case:
    return Case([{"_id": "a", "i": 1, "t": Timestamp(0)}, {"_id": "b", "i": 2, "k": [1], "t": Timestamp(9)}], {"op": "aggregate", "pipeline": [{name: given}]})


def output(function: dict, order: dict | None = None) -> Case:
    return stage("$setWindowFields", {"output": {"r": function}, **({"sortBy": order} if order else {})})


GRAPH = {"from": "c", "startWith": "$i", "connectFromField": "i", "connectToField": "i", "as": "set"}
FIXED = [
    *(stage("$lookup", {"from": "c", "as": "set", **more}) for more in (
        {}, {"let": {}}, {"pipeline": {}}, {"pipeline": [], "localField": "i"}, {"pipeline": [], "let": {"A": 1}}, {"pipeline": [], "let": []},
        {"pipeline": [], "let": {"a-b": 1}}, {"pipeline": [{"$set": {"v": "$$nothing"}}]}, {"pipeline": [], "let": {"a": 1, "b": "$$a"}},
        {"let": {"a": "$i"}, "pipeline": [{"$match": {"$expr": {"$in": ["$i", "$$a"]}}}]}, {"pipeline": [{"$nothing": 1}]})),
    *(stage("$graphLookup", GRAPH | more) for more in ({"maxDepth": -1}, {"maxDepth": 1.5}, {"depthField": 1}, {"restrictSearchWithMatch": 1}, {"x": 1})),
    *(Case([{"_id": "a", "i": 1}], {"op": "materialize", "pipeline": stages, "many": True}) for stages in (
        [{"$out": "c"}, {"$limit": 1}], [{"$out": 1}], [{"$facet": {"a": [{"$out": "c"}]}}, {"$out": "c"}], [{"$merge": {"into": "c", "on": "i"}}],
        [{"$merge": {"into": "c", "on": []}}], [{"$merge": {"into": "c", "let": {}}}], [{"$merge": {"into": "c", "whenMatched": "x"}}],
        [{"$merge": {"into": "c", "whenMatched": [{"$limit": 1}]}}], [{"$merge": {"into": "c", "on": ["_id"]}}])),
    *(stage("$unionWith", given) for given in (1, {}, {"coll": "c", "x": 1}, {"coll": "c", "pipeline": 1})),
    *(stage("$bucketAuto", {"groupBy": "$i", "buckets": 2} | more) for more in (
        {"buckets": 0}, {"buckets": 1.5}, {"groupBy": 1}, {"granularity": "R7"}, {"granularity": "R5", "groupBy": "$k"}, {"output": 1})),
    *(stage("$setWindowFields", given) for given in ({}, {"output": {}}, {"output": {"r": 1}}, {"output": {}, "partitionBy": "$k"},
                                                     {"output": {"r": {"$sum": 1}, "r.a": {"$sum": 1}}})),
    *(output(function) for function in ({"$rank": {}}, {"$sum": 1, "window": {"documents": [-1, 0]}}, {"$nothing": 1}, {"$locf": "$k"},
                                        {"$sum": 1, "window": {"documents": ["unbounded", "unbounded"]}}, {"$sum": 1, "window": {}})),
    *(output({"$sum": 1, "window": frame}, order) for order in ({"i": 1}, {"i": -1}, {"t": 1}, {"i": 1, "t": 1}) for frame in (
        {"documents": [1, 0]}, {"documents": [0.5, 1]}, {"documents": [0]}, {"documents": [0, 1], "unit": "day"}, {"range": [-1, 0]},
        {"range": [-1, 0], "unit": "day"}, {"range": [-1.5, 0], "unit": "day"}, {"range": [-1, 0], "unit": "days"})),
    *(output({"$push": "$_id", "window": {"range": frame, "unit": "hour"}}, {"t": 1})._replace(documents=[{"_id": name, "t": Timestamp(0)} for name in "abc"])
      for frame in (["current", 0], [0, "current"], ["unbounded", "current"], ["current", "current"])),
    *(output(function, {"i": 1}) for function in (
        {"$rank": 1}, {"$rank": {}, "window": {"documents": [0, 1]}}, {"$documentNumber": {}}, {"$shift": {"output": "$i"}},
        {"$shift": {"output": "$i", "by": 1, "default": "$i"}}, {"$expMovingAvg": {"input": "$i"}}, {"$expMovingAvg": {"input": "$i", "alpha": 1}},
        {"$derivative": {"input": "$i"}}, {"$integral": {"input": "$i"}}, {"$integral": {"input": "$k"}}, {"$integral": {"input": "$i", "unit": "day"}})),
    *(Case([{"_id": "a", "i": 0, "l": [{}]}], {"op": "find", "filter": given}) for given in (
        {"$expr": {"$divide": [1, "$i"]}}, {"$expr": {"$nothing": 1}}, {"i": {"$expr": 1}}, {"l": {"$elemMatch": {"$expr": 1}}}, {"$expr": "$$a"})),
]
