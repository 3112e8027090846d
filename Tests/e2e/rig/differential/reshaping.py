"""Projections with `$slice`, `$elemMatch` and `$`, and updates by pipeline, valid and invalid.

Filters and expressions are those on which the two servers agree; other families cover the rest.
"""
import random

from . import Case, Exemption, Group, compare, generate
from .compare import entries
from .queries import find, keyed
from .query_exemptions import mongodb_refuses, nexadb_refuses
from .update_exemptions import conjuncts
from .updates import element_filter, undisputed

SAMPLE = 1200
NAMES = [*generate.FIELDS, "n", "a.x", "m.x", "m.y", "l.x", "a.x.y", "n.x"]
INVALID_PROJECTIONS = [
    {"l": {"$slice": "a"}}, {"l": {"$slice": [1]}}, {"l": {"$slice": [1, 0]}}, {"l": {"$slice": [1, 2, 3]}}, {"l": {"$slice": 1, "x": 1}},
    {"l": {"$elemMatch": 1}}, {"l": {"$elemMatch": {"$near": 1}}}, {"a.x": {"$elemMatch": {}}}, {"a": {"x": {"$elemMatch": {}}}},
    {"l.$": 0}, {"l.$.x": 1}, {"l.$": 1, "m.$": 1}, {"l.$": 1, "m": {"$elemMatch": {}}}, {"l.$": 1, "b": 0}, {"l.$": {"$slice": 1}},
    {"l.$": 1, "l": 1}, {"l": 0, "l.x": {"$slice": 1}}, {"l": {"$slice": 1}, "l.x": 1}]
INVALID_PIPELINES = [[1], [{}], [{"$match": {}}], [{"$group": {"_id": 1}}], [{"$set": {"a": 1}, "$unset": "b"}], [{"$set": {"_id": "z"}}],
                     [{"$set": {"_id": None}}], [{"$replaceWith": 1}], [{"$set": {"a": {"$divide": [1, "$b"]}}}], [{"$unset": []}]]


def update(pipeline: list, **fields) -> dict:
    return {"op": "update", "filter": {}, "update": pipeline, **fields}


ROW = keyed({"l": [1, 2, 3], "m": [{"x": 1, "y": [1, 2]}, [{"y": [3, 4]}], {"x": 2, "y": [5, 6]}], "b": 0})
FIXED = [
    *(Case(ROW, find(filter={"l": 2}, projection=each)) for each in INVALID_PROJECTIONS),
    *(Case(ROW, update(each)) for each in INVALID_PIPELINES),
    Case(ROW, find(projection={"l": {"$slice": 1}, "_id": 1})),
    Case(ROW, find(projection={"m.y": {"$slice": -1}})),
    Case(ROW, find(projection={"m": {"$elemMatch": {"x": 2}}, "l": {"$elemMatch": {"$gt": 1}}, "b": 1})),
    Case(ROW, find(projection={"l": {"$slice": ["$l", 1]}})),
    Case(ROW, find(filter={"l": 2}, projection={"m.$": 1})),
    Case(ROW, find(filter={"l": {"$ne": 7}}, projection={"l.$": 1})),
    Case(ROW, find(filter={"m.x": 2, "m.y": 1}, projection={"m.$": 1})),
    Case(ROW, update({"$set": {"l.1": 7}}, filter={"l": 2}, projection={"l.$": 1}) | {"return": "before"}),
    Case(ROW, update({"$set": {"l.1": 7}}, filter={"l": 2}, projection={"l.$": 1}) | {"return": "after"}),
    Case(ROW, {"op": "delete", "filter": {}, "projection": {"l.$": 1}, "return": "before"}),
    Case(ROW, update([])),
    Case(ROW, update([{"$unset": "_id"}])),
    Case(ROW, update([{"$set": {"_id": {"$concat": ["k", "$n"]}}}], filter={"n": "x"}, upsert=True)),
    Case(ROW, update([{"$set": {"n": {"$type": "$_id"}}}], filter={"b": 7}, upsert=True)),
    Case(ROW, update([{"$set": {"_id": "y"}}], filter={"_id": "x"}, upsert=True)),
]


# Projections

def slice_of(rng: random.Random) -> dict:
    counts = [0, 1, 1, 2, 3, -1, -1, -2, -5, 1.5, 2**40]
    return {"$slice": rng.choice(counts) if rng.random() < 0.6 else [rng.choice(counts), rng.choice([1, 1, 2, 2.5, 9])]}


def element_match(rng: random.Random, stored: list[dict], array: str) -> dict:
    condition = generate.condition(rng, stored, array, 1)
    name = rng.choice(generate.INNER_FIELDS)
    return {"$elemMatch": rng.choice([condition, {name: condition}, {name: generate.operand(rng, stored, array)}, {name: {"$exists": True}}])}


def projected(rng: random.Random, stored: list[dict]) -> dict:
    """The fields "filter" and "projection" of an operation."""
    conditions, include, made = {}, rng.choice([0, 1]), []
    if rng.random() < 0.35:
        array, include = rng.choice(["l", "m", "m", "a"]), 1
        conditions = element_filter(rng, stored, array)
        made.append((rng.choice([f"{array}.$"] * 5 + [f"{array}.x.$"]), 1))
    elif rng.random() < 0.5:
        made += [(array, element_match(rng, stored, array)) for array in rng.sample(["l", "m", "a"], rng.choice([1, 1, 2]))]
    if not made or rng.random() < 0.3:
        made += [(rng.choice(["l", "m", generate.path(rng)]), slice_of(rng)) for _ in range(rng.choice([1, 1, 2]))]
    made += [(rng.choice(["b", generate.path(rng)]), include) for _ in range(rng.choice([0, 0, 1, 2]))]
    made += [("_id", rng.choice([0, 1]))] if rng.random() < 0.2 else []
    rng.shuffle(made)
    return {"filter": conditions, "projection": dict(made)}


# Pipelines

def expression(rng: random.Random, depth: int = 2):
    field = "$" + rng.choice([*NAMES, "_id"])
    if depth == 0 or rng.random() < 0.5:
        return rng.choice([field, field, field, {"$literal": generate.value(rng)}, "$$REMOVE"])
    first, second = expression(rng, depth - 1), expression(rng, depth - 1)
    return rng.choice([{"$ifNull": [field, first]}, {"$cond": [{"$isArray": [field]}, first, second]}, [first, second], {"$size": field},
                       {"$concatArrays": [field, [first]]}, {"$mergeObjects": [{"x": first}, {"y": second}]}, {"$eq": [field, "$b"]}])


def stage(rng: random.Random) -> dict:
    names = rng.sample(NAMES, rng.choice([1, 1, 2]))
    computed = {name: expression(rng) for name in names}
    root = rng.choice([rng.choice(["$a", "$m"]), {"b": expression(rng), "_id": "$_id", "n": expression(rng)},
                       {"$mergeObjects": [{"n": 1, "b": 2}, "$$ROOT"]}])
    key = {"_id": 0} if rng.random() < 0.2 else {}
    return rng.choice([{"$set": computed}, {"$set": computed}, {"$set": computed}, {"$addFields": computed}, {"$unset": names},
                       {"$project": dict.fromkeys(names, rng.choice([0, 1])) | key}, {"$project": {"b": 1, "n": expression(rng)} | key},
                       {"$replaceWith": root}, {"$replaceRoot": {"newRoot": root}}])


def pipeline_update(rng: random.Random, stored: list[dict]) -> dict:
    made = update([stage(rng) for _ in range(rng.choice([1, 1, 2, 3]))],
                  filter=rng.choice([{}, {"_id": rng.choice(stored)["_id"]}, {"b": generate.operand(rng, stored, "b")}]))
    if rng.random() < 0.25:
        made |= {"upsert": True, "filter": rng.choice([{"_id": "x"}, {"_id": "x", "l": [1, 2]}, {"a.x": 9, "b": {"$gt": 1}}, made["filter"]])}
    return made | rng.choice([{}, {}, {"many": True}, {"return": rng.choice(["before", "after"])}])


def operation(rng: random.Random, stored: list[dict]) -> dict:
    roll = rng.random()
    if roll < 0.45:
        return pipeline_update(rng, stored)
    if roll < 0.9:
        return find(**projected(rng, stored))
    if roll < 0.93:
        return {"op": "delete", "return": "before", **projected(rng, stored)}
    return update([{"$set": {"l": [3, 2, 1]}}], **projected(rng, stored)) | {"return": rng.choice(["before", "after"])}


def group(rng: random.Random) -> Group:
    documents = generate.documents(rng, 4)
    indexes = [{"keys": {rng.choice(["l", "m.x", "b"]): 1}}] if rng.random() < 0.3 else []
    operations = [operation(rng, documents) for _ in range(40)]
    return Group(compare.mapped(documents, undisputed), compare.mapped(operations, undisputed), indexes)


# Differences

def positional(operation: dict) -> list[str]:
    """The segments before `$`."""
    return next((name.split(".")[:-1] for name in operation.get("projection", {}) if name.endswith(".$")), [])


def on_elements(operation: dict) -> list[tuple[str, str, object]]:
    """The conditions of the filter that may select an element for `$`."""
    return [(path, operator, operand) for path, operator, operand in conjuncts(operation["filter"])
            if path.split(".")[:1] == positional(operation)[:1] and operator != "$size" and path.split(".")[1:2] != ["0"]]


def agree_outside(case: Case, mongodb: dict, nexadb: dict) -> bool:
    """Whether the two differ only in the field with `$`, or in which of them finds no element."""
    def rest(outcome: dict) -> dict:
        def row(each):
            return each and {name: value for name, value in each.items() if name != positional(case.operation)[0]}
        return {**outcome, "result": [*map(row, outcome["result"])] if case.operation["op"] == "find" else row(outcome["result"])}

    if not positional(case.operation):
        return False
    if "error" in mongodb or "error" in nexadb:
        return "positional operator" in mongodb.get("error", "") or "finds no element" in nexadb.get("error", "")
    return compare.same(case, rest(mongodb), rest(nexadb))


def several_conditions(case: Case, mongodb: dict, nexadb: dict) -> bool:
    return len(on_elements(case.operation)) > 1 and agree_outside(case, mongodb, nexadb)


def negation(operation: dict) -> bool:
    return any(operator in ("$ne", "$nin", "$not") or operator == "$exists" and not operand for _, operator, operand in on_elements(operation))


def path_within_element(case: Case, mongodb: dict, nexadb: dict) -> bool:
    path = positional(case.operation)
    arrays = [each[path[0]] for each in case.documents if len(path) > 1 and isinstance(each.get(path[0]), list)]
    return any(not isinstance(element, dict | list) for array in arrays for element in array) and agree_outside(case, mongodb, nexadb)


def writes_before_failing(case: Case, mongodb: dict, nexadb: dict) -> bool:
    return "positional operator" in mongodb.get("error", "") and "error" in nexadb and repr(nexadb.get("after")) == repr(case.documents)


def unchanged(case: Case, mongodb: dict, nexadb: dict) -> bool:
    if "error" in mongodb or "error" in nexadb or "return" in case.operation or case.operation["op"] != "update":
        return False
    changed = len(set(map(repr, case.documents)) - set(map(repr, nexadb["after"])))
    matched, modified, upserted = mongodb["result"]
    return modified > changed and compare.same(case, {**mongodb, "result": [matched, changed, upserted]}, nexadb)


def stages(operation: dict) -> list:
    return operation["update"] if isinstance(operation.get("update"), list) else []


def set_again(case: Case, mongodb: dict, nexadb: dict) -> bool:
    return len(stages(case.operation)) > 1 and compare.same(case, compare.sorted_fields(mongodb), compare.sorted_fields(nexadb))


def unused_expression(case: Case, mongodb: dict, nexadb: dict) -> bool:
    """MongoDB fails on a constant although no document matches, or NexaDB in a stage that a later one overwrites."""
    if "error" in nexadb:
        return "error" not in mongodb and len(stages(case.operation)) > 1 and "of the pipeline" in nexadb["error"]
    return "optimize" in mongodb.get("error", "")


def computes(operation: dict) -> bool:
    return any(name == "$slice" and isinstance(operand, list) and isinstance(operand[0], str) for name, operand in entries(operation["projection"]))


EXEMPTIONS = [
    nexadb_refuses("expressions in a projection", "for $slice", when=computes),
    nexadb_refuses("`$` without a condition on the elements", "needs a condition on the elements", when=lambda each: not on_elements(each)),
    mongodb_refuses("`$` after a negation", "positional operator", when=negation),
    Exemption("`$` after several conditions", several_conditions),
    Exemption("a path within the element before `$`", path_within_element),
    Exemption("`$` without a match in `findAndModify`", writes_before_failing),
    Exemption("the number of modified documents", unchanged),
    Exemption("a field that is removed and set again", set_again),
    Exemption("errors in unused expressions", unused_expression),
]
