"""Integers, strings, UUIDs and ObjectIds as `_id`, alone and mixed: lookups, ranges, order, joins and writes."""
import random

from .. import typed
from ..typed import decimal, object_id, regex, uuid
from . import Case, Exemption, Group, compare, generate
from .queries import find
from .types import aggregate

SAMPLE = 1200

INTEGERS = [*range(-2, 4), *(sign * 2**bits + step for sign in (1, -1) for bits in (5, 7, 8, 16, 31, 32, 53) for step in (-1, 0)), 2**63 - 1, -2**63]
STRINGS = ["0", "1", "-1", "7", "a", "ab", "$a", "\x01", "\xe9", "\U0010ffff", "57e193d7a9cc81b4027498b5"]
UUIDS = [uuid(each * 16) for each in ("00", "01", "7f", "fe", "ff")] + [uuid("00" + "ff" * 15), uuid("01" + "00" * 15)]
OBJECT_IDS = [object_id(each) for each in ("00" * 12, "00" + "ff" * 11, "01" + "00" * 11, "57e193d7a9cc81b4027498b5", "ff" * 12)]
POOLS = [INTEGERS, STRINGS, UUIDS, OBJECT_IDS]
OTHERS = [1.0, -0.0, 1.5, -1.5, 256.0, 2.0**53, 2.0**63, -1e30, float("inf"), float("nan"), decimal("2.00"), decimal("2.5"), decimal("1E+40"),
          None, True, "", {"a": 1}, [1]]
BOUNDS = ["$gt", "$gte", "$lt", "$lte"]


def upsert(key) -> Case:
    return Case([], {"op": "update", "filter": {"_id": key}, "update": {"$set": {"n": 1}}, "upsert": True})


FIXED = [upsert(each) for each in (0, UUIDS[0], OBJECT_IDS[0], 2.0, decimal("2.0"), 1.5, True, {"a": 1})]


def condition(rng: random.Random, ids: list) -> dict:
    def operand():
        return rng.choice(rng.choices([ids, rng.choice(POOLS), OTHERS], [5, 3, 2])[0])

    roll = rng.random()
    if roll < 0.2:
        return {"_id": operand()}
    if roll < 0.5:
        return {"_id": {name: operand() for name in rng.sample(generate.COMPARISONS, rng.choice([1, 1, 2]))}}
    if roll < 0.65:
        return {"_id": {rng.choice(["$in", "$in", "$nin"]): [operand() for _ in range(rng.randrange(5))]}}
    if roll < 0.85:
        return {"$expr": {rng.choice(BOUNDS): ["$_id", {"$literal": rng.choice(rng.choice([ids, *POOLS, OTHERS[:5]]))}]}}
    if roll < 0.92:
        return {"_id": rng.choice([{"$type": rng.choice(["number", "string", "objectId", "binData"])}, regex("^a"), {"$not": {"$gt": operand()}}])}
    return {rng.choice(["$or", "$and", "$nor"]): [condition(rng, ids), condition(rng, ids)]}


def operation(rng: random.Random, ids: list) -> dict:
    roll, filters = rng.random(), {**condition(rng, ids), **({"n": {"$lte": rng.randrange(3)}} if rng.random() < 0.3 else {})}
    key = rng.choice(rng.choice([ids, *POOLS]))
    if roll < 0.45:
        sort = rng.choice([{"_id": 1}, {"_id": -1}, {"n": 1}, {"n": -1, "_id": -1}])
        return find(filter=filters, sort=sort, **({"limit": rng.randint(1, 4)} if rng.random() < 0.3 else {}))
    if roll < 0.55:
        return {"op": "count", "filter": filters} if roll < 0.51 else {"op": "distinct", "field": "_id", "filter": filters}
    if roll < 0.65:
        return {"op": "update", "filter": filters, "update": {"$inc": {"n": 1}}, "many": True} if roll < 0.6 else {"op": "delete", "filter": filters, "many": True}
    if roll < 0.77:
        same = rng.choice([key, key, rng.choice(ids)])
        change = rng.choice([{"update": {"$inc": {"n": 1}}}, {"update": {"$setOnInsert": {"_id": key}, "$inc": {"n": 1}}},
                             {"replacement": {"_id": same, "n": 9}}, {"update": [{"$set": {"ref": "$_id"}}]}])
        return {"op": "update", "filter": {"_id": key}, **change, "upsert": True}
    if roll < 0.87:
        fields = rng.sample(["ref", "_id"], 2)
        return aggregate({"$match": filters}, {"$lookup": {"from": "c", "localField": fields[0], "foreignField": fields[1], "as": "to"}},
                         {"$project": {"v": {"$sortArray": {"input": "$to._id", "sortBy": 1}}}})
    if roll < 0.94:
        return aggregate({"$match": filters}, {"$group": {"_id": "$n", "least": {"$min": "$_id"}, "greatest": {"$max": "$_id"}}})
    target = rng.choice([{"$out": "c"}, {"$merge": {"into": "c", "whenMatched": rng.choice(["merge", "replace", "keepExisting"])}}])
    return {"op": "materialize", "many": True, "pipeline": [{"$group": {"_id": "$owner", "count": {"$sum": 1}}}, target]}


def group(rng: random.Random) -> Group:
    pool = [each for pool in rng.sample(POOLS, rng.choice([1, 2, 4, 4])) for each in pool]
    ids = sorted(rng.sample(pool, min(len(pool), rng.choice([4, 10, 25]))), key=typed.id_order)
    stored = [{"_id": key, "n": rng.randrange(3), "owner": rng.choice(pool),
               "ref": rng.choice([rng.choice(ids), rng.choice(pool), rng.sample(ids, 2), rng.choice(OTHERS[:5])])} for key in ids]
    indexes = [{"keys": keys} for keys in rng.sample([{"n": 1}, {"n": -1, "_id": 1}, {"ref": 1}], 2)]
    return Group(stored, [operation(rng, ids) for _ in range(40)], indexes)


def ordered(operation: dict) -> bool:
    return "sort" in operation


def is_whole(case: Case, mongodb: dict, nexadb: dict) -> bool:
    """A double or decimal is stored as the integer that it equals."""
    def whole(outcome):
        return compare.by_value(compare.mapped(outcome, lambda each: float(typed.number(each)) if typed.is_a(typed.DECIMAL, each) else each))

    return bool(case.operation.get("upsert")) and compare.same(case, whole(mongodb), whole(nexadb))


EXEMPTIONS = [
    Exemption("`_id`", lambda case, mongodb, nexadb: "is the document key and must be" in nexadb.get("error", "")
              and not any(case.operation["filter"].get("_id") in pool for pool in POOLS[1:]) and type(case.operation["filter"].get("_id")) is not int),
    Exemption("`_id`", is_whole),
]
