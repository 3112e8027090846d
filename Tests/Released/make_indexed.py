"""The store with indexes: every kind of index, expiry, vector indexes, and writes by operators.

`make` returns the probes, including those of the modules in `features`.
"""
import random
import struct
import time
from collections.abc import Callable
from pathlib import Path

import node as nodes
import wire
from features import FEATURES, Probed, between, catalog, collation, covered, geo, keys, text, transactions, typed
from node import Node, tool

CITIES = ["Oslo", "Rome", "Lima", "\u00c5re", "Kyiv"]
INDEXES = {
    "age": {"keys": [["age", 1]]},
    "compound": {"keys": [["home.city", 1], ["age", -1]]},
    "multikey": {"keys": [["tags", 1]]},
    "unique": {"keys": [["email", 1]], "unique": True},
    "sparse": {"keys": [["badge", -1]], "unique": True, "sparse": True},
    "partial": {"keys": [["score", 1]], "filters": {"active": True}},
    "mixed": {"keys": [["any", 1]]},
}
#: One value of each type, in the order that docs/using/queries.md gives for a sort.
ORDERED = [None, -2**63, -0.5, 0, 1.5, 2**53 + 1, 2**64 - 1, "", "a", "a\x00b", "\u00e9", {"a": 1},
           b"\x00", False, True, wire.msgpack.Timestamp(5, 7), wire.msgpack.ExtType(3, b"x")]
#: Field, metric and precision.
VECTOR_INDEXES = [("vector", "cosine", "int4"), ("vector", "l2", "int8"),
                  ("vector", "dot", "float32"), ("other.vector", "cosine", "binary")]
#: Clusters need 10,000 vectors. Many documents share each vector, so that the archive is small.
DIMENSIONS, GROUPS, VECTORS = 12, 240, 12_000
SIGNS = random.Random(1).sample(range(1 << DIMENSIONS), GROUPS + 1)


def person(number: int) -> dict:
    draw = random.Random(number)
    return {"_id": f"p{number:03}", "age": draw.randrange(18, 60),
            "home": {"city": draw.choice(CITIES)}, "tags": draw.sample("abcdefgh", number % 4),
            "email": f"{number}@example.org", "active": number % 3 == 0,
            "score": draw.randrange(400) / 4, **({"badge": number} if number % 7 == 0 else {})}


def corner(group: int) -> list[float]:
    """All have one length, so a vector is its own nearest neighbour under every metric."""
    return [1.0 if SIGNS[group] >> bit & 1 else -1.0 for bit in range(DIMENSIONS)]


def point(key: str, group: int) -> dict:
    packed = struct.pack(f"<{DIMENSIONS}f", *corner(group))
    return {"_id": key, "group": group, "vector": packed, "other": {"vector": packed}}


class Store(Probed):
    """Adds the model of the collection `people`."""

    def __init__(self, node: Node, link: wire.Wire) -> None:
        super().__init__(node, link)
        self.people: dict[str, dict] = {}

    def add_people(self, numbers: range) -> None:
        added = [person(number) for number in numbers]
        self.ask(wire.BATCH_WRITE, "people", documents=added)
        self.people |= {one["_id"]: one for one in added}

    def probe_query(self, index: str, filters: dict, matches: Callable[[dict], bool]) -> None:
        found = [{"_id": key} for key, one in sorted(self.people.items()) if matches(one)]
        assert found, index
        query = {"filters": filters, "hint": index, "sort": "_id", "projection": ["_id"]}
        self.probe(f"query by {index}", wire.QUERY, "people", query, {"documents": found})
        self.probe(f"count by {index}", wire.COUNT, "people", {"filters": filters, "hint": index},
                   {"count": len(found)})
        self.probe(f"plan of {index}", wire.EXPLAIN, "people", query, {"plan": {"index": index}})


def fill_tables(store: Store) -> None:
    """Indexes are built over existing documents, and maintained for later ones."""
    store.add_people(range(150))
    store.ask(wire.CREATE_INDEX, "people", name="dropped", keys="score")
    for name, definition in INDEXES.items():
        store.ask(wire.CREATE_INDEX, "people", name=name, **definition)
    store.ask(wire.DROP_INDEX, "people", name="dropped")
    store.add_people(range(150, 250))
    store.ask(wire.CREATE_INDEX, "types", name="mixed", **INDEXES["mixed"])
    store.ask(wire.BATCH_WRITE, "types",
              documents=[{"_id": f"t{99 - at}", "any": value} for at, value in enumerate(ORDERED)])
    store.ask(wire.CREATE_INDEX, "sessions", name="expiry", keys="seen", expire_after=60)
    store.ask(wire.BATCH_WRITE, "sessions", documents=[
        {"_id": "future", "seen": wire.msgpack.Timestamp(2**33)}, {"_id": "never"},
        {"_id": "future text", "seen": "2250-01-01T00:00:00Z"},
        {"_id": "past", "seen": wire.msgpack.Timestamp(1)}])
    for start in range(0, VECTORS, 1000):
        store.ask(wire.BATCH_WRITE, "points", documents=[
            point(f"{number:05}", number * GROUPS // VECTORS) for number in range(start, start + 1000)])
    for field, metric, precision in VECTOR_INDEXES:
        store.ask(wire.CREATE_INDEX, "points", name=precision, keys=field,
                  vector={"metric": metric, "dimensions": DIMENSIONS, "precision": precision})
    nodes.wait(lambda: all(one["clusters"] for one in store.ask(wire.LIST_INDEXES, "points")["indexes"]),
               "clusters", 120)
    store.ask(wire.BATCH_WRITE, "few", documents=[point(f"f{group}", group) for group in range(5)])
    store.ask(wire.CREATE, "few", data={"_id": "malformed", "vector": [None] * DIMENSIONS})
    store.ask(wire.CREATE_INDEX, "few", keys="vector", vector={})


def fill_log(store: Store) -> None:
    """Writes that only the log has when the node is killed."""
    store.add_people(range(250, 300))
    store.ask(wire.UPDATE_BY_FILTER, "people", filters={"home.city": "Rome"}, many=True,
              updates={"$inc": {"age": 1}, "$push": {"tags": "z"}})
    store.ask(wire.DELETE_BY_FILTER, "people", filters={"age": {"$gt": 55}}, many=True)
    for key, one in list(store.people.items()):
        if one["home"]["city"] == "Rome":
            one["age"] += 1
            one["tags"].append("z")
        if one["age"] > 55:
            del store.people[key]
    store.ask(wire.CREATE, "points", data=point("late", GROUPS))
    store.ask(wire.DELETE, "points", key="00000")
    store.ask(wire.CREATE, "operators", data={
        "_id": "o", "n": 1, "m": 3, "low": 5, "high": 5, "old": "x", "gone": 1, "push": [3], "set": [1],
        "pull": [1, 5, 9], "all": [1, 2, 1], "pop": [1, 2], "marks": [{"p": 10}, {"p": 90}]})
    store.ask(wire.UPDATE, "operators", key="o", updates={
        "$inc": {"n": 2}, "$mul": {"m": 1.5}, "$min": {"low": 4}, "$max": {"high": 4},
        "$rename": {"old": "new"}, "$unset": {"gone": 1}, "$addToSet": {"set": {"$each": [1, 2]}},
        "$push": {"push": {"$each": [9, 1], "$sort": 1, "$slice": 2}}, "$pull": {"pull": {"$gte": 5}},
        "$pullAll": {"all": [1]}, "$pop": {"pop": -1}, "$set": {"a.b": 1, "marks.$[low].p": 0},
        "$arrayFilters": [{"low.p": {"$lt": 50}}]})
    store.probe("result of operators", wire.QUERY, "operators",
                {"filters": {"gone": {"$exists": False}, "old": {"$exists": False}}}, {"documents": [{
                    "n": 3, "m": 4.5, "low": 4, "high": 5, "new": "x", "push": [1, 3], "set": [1, 2],
                    "pull": [1], "all": [2], "pop": [2], "a": {"b": 1}, "marks": [{"p": 0}, {"p": 90}]}]})
    # Live when the node is killed, and expired by the time a later version opens the store.
    store.ask(wire.CREATE, "sessions",
              data={"_id": "soon", "seen": wire.msgpack.Timestamp(int(time.time()) - 57)})
    store.ask(wire.READ, "sessions", key="soon")


def probe_indexes(store: Store) -> None:
    listed = [{"name": name, "state": "ready", **definition} for name, definition in sorted(INDEXES.items())]
    store.probe("indexes", wire.LIST_INDEXES, "people", {}, {"indexes": listed})
    store.probe_query("age", {"age": {"$gte": 30, "$lt": 34}}, lambda one: 30 <= one["age"] < 34)
    store.probe_query("compound", {"home.city": "Rome", "age": {"$gt": 45}},
                      lambda one: one["home"]["city"] == "Rome" and one["age"] > 45)
    store.probe_query("multikey", {"tags": {"$all": ["z", "a"]}}, lambda one: {"z", "a"} <= {*one["tags"]})
    store.probe_query("unique", {"email": {"$regex": "^26"}}, lambda one: one["email"].startswith("26"))
    store.probe_query("sparse", {"badge": {"$gt": 200}}, lambda one: one.get("badge", 0) > 200)
    store.probe_query("partial", {"active": True, "score": {"$lt": 20}},
                      lambda one: one["active"] and one["score"] < 20)
    store.probe("order of types", wire.QUERY, "types", {"sort": "any", "hint": "mixed"},
                {"documents": [{"_id": f"t{99 - at}"} for at in range(len(ORDERED))]})
    taken = next(one for one in store.people.values() if "badge" in one)
    for index, data in (("unique", {"email": taken["email"]}), ("sparse", {"email": "", "badge": taken["badge"]})):
        store.probe(f"duplicate in {index}", wire.CREATE, "people", {"data": data},
                    {"code": "DUPLICATE", "id": taken["_id"], "index": index})
    store.probe("expiry", wire.LIST_INDEXES, "sessions", {}, {"indexes": [{"expire_after": 60}]})
    store.probe("live sessions", wire.QUERY, "sessions", {"sort": "_id"},
                {"documents": [{"_id": "future"}, {"_id": "future text"}, {"_id": "never"}]})


def probe_aggregation(store: Store) -> None:
    people = store.people.values()
    ages = {city: [one["age"] for one in people if one["home"]["city"] == city and one["age"] >= 40]
            for city in sorted(CITIES)}
    pipeline = [{"$match": {"age": {"$gte": 40}}},
                {"$group": {"_id": "$home.city", "n": {"$sum": 1}, "sum": {"$sum": "$age"}, "max": {"$max": "$age"}}},
                {"$sort": {"_id": 1}}]
    store.probe("aggregation", wire.AGGREGATE, "people", {"pipeline": pipeline}, {"documents": [
        {"_id": city, "n": len(found), "sum": sum(found), "max": max(found)} for city, found in ages.items()]})
    store.probe("distinct", wire.DISTINCT, "people", {"field": "tags"},
                {"values": sorted({tag for one in people for tag in one["tags"]})})


def probe_vectors(store: Store) -> None:
    store.probe("vector indexes", wire.LIST_INDEXES, "points", {}, {"indexes": [
        {"name": precision, "state": "ready", "vectors": VECTORS,
         "vector": {"metric": metric, "dimensions": DIMENSIONS, "precision": precision}}
        for _, metric, precision in sorted(VECTOR_INDEXES, key=lambda index: index[2])]})
    for field, metric, precision in VECTOR_INDEXES:
        for group, limit in ((0, 5), (77, 5), (GROUPS - 1, 5), (GROUPS, 1)):
            search = {"vector": corner(group), "field": field, "metric": metric, "limit": limit, "effort": "thorough"}
            store.probe(f"search by {precision}", wire.VECTOR_SEARCH, "points", search,
                        {"results": [{"document": {"group": group}}] * limit})
        store.probe(f"plan of {precision}", wire.EXPLAIN, "points", search,
                    {"plan": {"access": "vector index", "index": precision},
                     "documents_examined": between(1, VECTORS // 4)})
        store.probe(f"filtered search by {precision}", wire.VECTOR_SEARCH, "points",
                    {**search, "filters": {"group": 9}}, {"results": [{"document": {"group": 9}}]})
    store.probe("search without clusters", wire.VECTOR_SEARCH, "few", {"vector": corner(3), "limit": 1},
                {"results": [{"document_id": "f3"}]})
    store.probe("malformed vectors", wire.LIST_INDEXES, "few", {}, {"indexes": [{"invalid_vectors": 1}]})


def probe_writes(store: Store) -> None:
    """The later version maintains the stored entries. These probes can be repeated."""
    one = next(iter(store.people.values()))
    for age in (99, one["age"]):
        store.probe("update of an indexed field", wire.UPDATE, "people",
                    {"key": one["_id"], "updates": {"$set": {"age": age}}}, {"document_id": one["_id"]})
        one["age"] = age
        store.probe_query("age", {"age": {"$gte": 55}}, lambda each: each["age"] >= 55)
    store.probe("deletion of a vector", wire.DELETE_BY_FILTER, "points", {"filters": {"_id": "00001"}}, {"done": True})
    store.probe("remaining vectors", wire.COUNT, "points", {"filters": {"group": 0}}, {"count": VECTORS // GROUPS - 2})


def make(binary: str, data: Path) -> list[dict]:
    with Node(binary, data) as running, wire.Wire(running.port, timeout=120, features=FEATURES) as link:
        store = Store(running, link)
        parts = [part.fill(store) for part in (text, geo, collation, typed, keys, covered, catalog, transactions)]
        fill_tables(store)
        for part in parts:
            next(part)
        compacted = tool(binary, "compact", "--port", running.port)
        assert compacted.returncode == 0, compacted.stderr
        nodes.wait(lambda: len([*data.rglob("*.sst")]) == 1, "deletion of the compaction's inputs")
        fill_log(store)
        for part in parts:
            next(part, None)
        running.kill()
    for add in (probe_indexes, probe_aggregation, probe_vectors, probe_writes):
        add(store)
    return store.probes
