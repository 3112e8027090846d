"""Bulk writes, ordered and unordered, with failures in the middle: MongoDB's command `bulkWrite` and the Python client's `bulk_write`.

    {"op": "bulk", "ordered", "writes": [{"insert": document}, or an update or delete as in the other families]}

The result has the counts, the operations that upserted, and those that failed. Updates are simple: the family `updates` covers the rest.
"""
import random

from . import Case, Exemption, Group, compare

SAMPLE = 400
KEYS = [*"abcdefgh", 1, 2]


def document(rng: random.Random, key: str | int) -> dict:
    """`$inc` of `n` fails where it is a string, and `u` may have a unique index."""
    return {"_id": key, "g": rng.randrange(3), "n": rng.choice([0, 1, 2, 3, 4, 5, 6, "text"]), "u": rng.randrange(12)}


def write(rng: random.Random) -> dict:
    roll, key = rng.random(), rng.choice(KEYS)
    if roll < 0.35:
        return {"insert": document(rng, key)}
    # Never by `u`, whose index would decide which document MongoDB finds first, and with a sort, since a new document is its last.
    conditions = rng.choice([{"_id": key}, {"_id": key}, {"_id": key, "g": 1}, {"g": rng.randrange(3)}, {"n": {"$gt": 2}}, {}])
    many = {"many": True} if rng.random() < (0.35 if "_id" in conditions else 0.5) else {"sort": {"_id": rng.choice([1, -1])}}
    if roll < 0.5:
        return {"op": "delete", "filter": conditions, "many": "_id" not in conditions or "many" in many}
    changes = [{"update": each} for each in (
        {"$inc": {"n": 1}}, {"$inc": {"n": 1}}, {"$set": {"g": rng.randrange(3)}}, {"$max": {"g": 1}}, [{"$set": {"g": {"$add": ["$g", 1]}}}],
        {"$set": {"u": rng.randrange(12)}}, rng.choice([{"$nothing": {"n": 1}}, {"$set": {"g": 1}, "$inc": {"g": 1}}]))]
    if "sort" in many:
        changes += [{"replacement": {name: each for name, each in document(rng, key).items() if name != "_id"}}] * 2
    if rng.random() < 0.03:
        conditions = {"g": {"$nothing": 1}}
    return {"op": "update", "filter": conditions, **rng.choice(changes), **many, "upsert": "_id" in conditions and rng.random() < 0.5}


def group(rng: random.Random) -> Group:
    values = rng.sample(range(12), 6)
    stored = [{**document(rng, key), "u": values.pop()} for key in sorted(rng.sample("abcdefgh", rng.randrange(7)))]
    indexes = rng.choice([[], [{"keys": {"g": 1}}], [{"keys": {"u": 1}, "unique": True}, {"keys": {"n": -1}}]])
    return Group(stored, [{"op": "bulk", "ordered": rng.random() < 0.4, "writes": [write(rng) for _ in range(rng.randint(1, 8))]} for _ in range(20)], indexes)


FIXED = [Case([], {"op": "bulk", "ordered": is_ordered, "writes": [{"insert": {"_id": number % 1100}} for number in (*range(1200), 1100)]})
         for is_ordered in (True, False)]


def normalize(_, outcome: dict) -> dict:
    """The family `updates` covers the order of new fields."""
    return compare.sorted_fields(outcome)


def fails_midway(case: Case, mongodb: dict, nexadb: dict) -> bool:
    """Both agree on the failures and upserts up to a failed update of many documents that changed some in MongoDB."""
    def until(outcome: dict, last: int) -> list:
        return [[each for each in outcome["result"][name] if each <= last] for name in ("failed", "upserted")]

    writes = case.operation["writes"]
    return "result" in mongodb and "result" in nexadb and any(
        writes[at].get("many") and "_id" not in writes[at]["filter"] and compare.operators(writes[at]["update"]) in ({"$inc"}, {"$set"})
        and until(mongodb, at) == until(nexadb, at) for at in mongodb["result"]["failed"])


def replaces_with_the_same(case: Case, mongodb: dict, nexadb: dict) -> bool:
    replacements = sum("replacement" in write for write in case.operation["writes"])
    return "result" in mongodb and any(compare.same(case, {**mongodb, "result": {**mongodb["result"], "modified": mongodb["result"]["modified"] - count}}, nexadb)
                                       for count in range(1, replacements + 1))


EXEMPTIONS = [Exemption("the number of modified documents", replaces_with_the_same), Exemption("a failed update of many documents", fails_midway)]
