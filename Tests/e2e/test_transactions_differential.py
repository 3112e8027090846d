"""Random statements run in a transaction on one database and plainly on a twin. Every response, and
the data after COMMIT or ABORT, must be equal."""
import random
from collections import Counter

from rig import wire
from rig.node import tool_ok
from rig.scale import scaled
from rig.transaction_link import Link, Requests, bare

COLLECTIONS = ("items", "groups")
KEYS = [first + rest for first in "abcdefgh" for rest in ("", "\0", "a", "ab", "é")]
WORDS = ["red", "green", "blue", "mug", "pot"]
INDEXES = {
    "compound": {"keys": {"a": 1, "b": -1}},
    "multikey": {"keys": {"tags": 1}},
    "unique": {"keys": {"u": 1}, "unique": True, "sparse": True},
    "sparse": {"keys": {"s": -1}, "sparse": True},
    "partial": {"keys": {"b": 1}, "filters": {"a": {"$gte": 3}}},
    "text": {"keys": "title", "text": {}},
    "vector": {"keys": "vector", "vector": {"dimensions": 2, "metric": "l2"}},
}
WRITES = (wire.CREATE, wire.UPDATE, wire.DELETE, wire.BATCH_WRITE, wire.UPDATE_BY_FILTER, wire.DELETE_BY_FILTER)
NOT_FAILED = ("SUCCESS", "NOT_FOUND")


class Statements:
    """Draws requests whose results do not depend on the planner's choice or on generated keys."""

    def __init__(self, rng: random.Random):
        self.rng = rng

    def key(self) -> str:
        return self.rng.choice(KEYS)

    def small(self) -> int:
        return self.rng.randrange(6)

    def document(self) -> dict:
        rng = self.rng
        optional = {
            "u": rng.randrange(200), "s": rng.choice([self.small(), "x", None]), "tags": rng.sample(range(6), rng.randrange(4)),
            "title": " ".join(rng.sample(WORDS, 2)), "vector": [rng.randrange(-9, 10) + 0.5, rng.randrange(-9, 10) + 0.5],
            "pad": "p" * rng.choice([1, 100, 9000]),
        }
        return {"a": self.small(), "b": self.small()} | {name: value for name, value in optional.items() if rng.random() < 0.7}

    def updates(self, many: bool = False) -> dict:
        # A duplicate in an update of many documents would leave the twin partly changed.
        unique = [] if many else [{"u": self.rng.randrange(200)}]
        return self.rng.choice([
            *unique, {"$inc": {"a": self.rng.choice([-1, 1])}}, {"b": self.small()}, {"s": self.small()}, {"$unset": {"s": 1, "u": 1}},
            {"$addToSet": {"tags": self.small()}}, {"$pull": {"tags": self.small()}}, {"$max": {"b": 3}},
            {"title": self.rng.choice(WORDS)}, {"$unset": {"title": 1, "vector": 1}}, {"vector": [self.small() + 0.25, 1.0]},
        ])

    def bound(self, high: int = 6) -> dict:
        low, other = sorted(self.rng.randrange(high) for _ in range(2))
        return self.rng.choice([{"$eq": low}, {"$gte": low}, {"$lt": other}, {"$gt": low, "$lte": other}, {"$in": [low, other]}])

    def access(self) -> dict:
        """A filter, the index that serves it, and an order in which the index can be read."""
        way = self.rng.choice([1, -1])
        hint, filters, sort = self.rng.choice([
            ("compound", {"a": self.bound()}, {"a": way, "b": -way}),
            ("compound", {"a": self.small(), "b": self.bound()}, {"b": way}),
            ("multikey", {"tags": self.bound()}, {"_id": way}),
            ("unique", {"u": self.bound(200)}, {"u": way}),
            ("sparse", {"s": self.bound()}, {"s": way}),
            ("partial", {"a": {"$gte": 3}, "b": self.bound()}, {"b": way}),
            ("none", {"b": self.bound()}, {"a": way}),
            ("none", {}, {"_id": way}),
            (None, {"_id": {self.rng.choice(["$gt", "$gte", "$lt", "$lte"]): self.key()}}, {"_id": way}),
            (None, {"_id": {"$in": self.rng.sample(KEYS, 4)}}, {"_id": way}),
            (None, {"$or": [{"a": self.small()}, {"tags": self.small()}]}, {"b": way, "_id": 1}),
            (None, {"$text": {"$search": self.rng.choice(WORDS)}}, {"_id": way}),
        ])
        return {"filters": filters, "sort": sort} | ({"hint": hint} if hint else {})

    def matches(self) -> dict:
        return {name: value for name, value in self.access().items() if name != "sort"}

    def operation(self) -> dict:
        return self.rng.choice([
            {"op": "put", "key": self.key(), "data": self.document()},
            {"op": "put", "collection": "groups", "key": f"g{self.small()}", "data": {"a": self.small()}},
            {"op": "create", "data": {"_id": self.key(), **self.document()}},
            {"op": "update", "key": self.key(), "updates": self.updates(), "upsert": True},
            {"op": "update", "key": self.key(), "updates": self.updates(), "filters": {"a": self.bound()}},
            {"op": "delete", "key": self.key()},
        ])

    def pipeline(self) -> list[dict]:
        access = self.access()
        by_key = {"$sort": {"_id": 1}}
        return [{"$match": access["filters"]}, *self.rng.choice([
            [{"$group": {"_id": "$a", "n": {"$sum": 1}, "b": {"$max": "$b"}}}, by_key],
            [{"$unwind": "$tags"}, {"$group": {"_id": "$tags", "n": {"$sum": "$b"}}}, by_key],
            [{"$sort": access["sort"] | {"_id": 1}}, {"$limit": 4}],
            [{"$count": "n"}],
            *([{"$lookup": {"from": source, "localField": local, "foreignField": foreign, "as": "j"}}, {"$unwind": "$j"},
               {"$project": {"other": "$j._id", "b": "$j.b"}}, {"$sort": {"_id": 1, "other": 1}}]
              for source, local, foreign in [("groups", "a", "a"), ("items", "b", "a"), ("items", "_id", "_id")]),
        ])]

    def read(self) -> list[tuple[int, dict]]:
        rng = self.rng
        return [rng.choice([
            lambda: (wire.READ, {"key": self.key()}),
            lambda: (wire.MULTI_READ, {"keys": rng.choices(KEYS, k=5)}),
            lambda: (wire.QUERY, self.access()),
            lambda: (wire.QUERY, self.access() | {"limit": rng.randrange(1, 5), "skip": rng.randrange(3)}),
            lambda: (wire.QUERY, self.access() | {"projection": {"a": 1, "b": 1}}),
            lambda: (wire.QUERY, self.access() | {"page": True, "limit": rng.randrange(3, 12)}),
            lambda: (wire.QUERY, self.access() | {"stream": True, "batch_size": 5}),
            lambda: (wire.COUNT, self.matches()),
            lambda: (wire.COUNT, {"collection": rng.choice(COLLECTIONS)}),
            lambda: (wire.DISTINCT, rng.choice([{}, self.matches()]) | {"field": rng.choice(["a", "tags", "s", "u"])}),
            lambda: (wire.AGGREGATE, {"pipeline": self.pipeline()}),
            lambda: (wire.EXPLAIN, self.access()),
        ])()]

    def write(self) -> list[tuple[int, dict]]:
        rng = self.rng
        return [rng.choice([
            lambda: (wire.CREATE, {"data": {"_id": self.key(), **self.document()}}),
            lambda: (wire.UPDATE, {"key": self.key(), "updates": self.updates(), "upsert": rng.random() < 0.5}),
            lambda: (wire.DELETE, {"key": self.key()}),
            lambda: (wire.BATCH_WRITE, {"operations": [self.operation() for _ in range(rng.randrange(1, 4))]}),
            lambda: (wire.BATCH_WRITE, {"operations": [self.operation() for _ in range(8)], "atomic": False, "ordered": False}),
            lambda: (wire.BATCH_WRITE, {"documents": [{"_id": self.key(), **self.document()} for _ in range(2)]}),
            lambda: (wire.UPDATE_BY_FILTER, self.matches() | {"updates": self.updates(many=True), "many": True}),
            lambda: (wire.UPDATE_BY_FILTER, self.access() | {"updates": self.updates(), "return": rng.choice(["before", "after"])}),
            lambda: (wire.UPDATE_BY_FILTER, {"filters": {"_id": self.key()}, "data": self.document(), "upsert": True}),
            lambda: (wire.DELETE_BY_FILTER, self.access() | {"return": "before"}),
            lambda: (wire.DELETE_BY_FILTER, {"filters": {"a": self.small(), "b": self.bound()}, "many": True}),
        ])()]

    def swap(self, twin: Requests) -> list[tuple[int, dict]]:
        """Exchanges the unique values of two documents."""
        holders = twin.documents("items", filters={"u": {"$exists": True}})
        if len(holders) < 2:
            return []
        first, second = self.rng.sample(holders, 2)
        steps = [(first, {"$unset": {"u": 1}}), (second, {"u": first["u"]}), (first, {"u": second["u"]})]
        return [(wire.UPDATE, {"key": document["_id"], "updates": updates}) for document, updates in steps]


def outcome(target: Requests, kind: int, fields: dict) -> tuple[str, object]:
    """The part of a response that cannot differ between the databases."""
    fields = {"collection": "items"} | fields
    response = target.ask(kind, **fields)
    if response.type == wire.STREAM_START:
        documents, end = target.rest_of_stream(response.value["stream"])
        assert end.type == wire.STREAM_END and end.value["count"] == len(documents), end.value
        return "SUCCESS", bare(documents)
    if response.type != wire.SUCCESS:
        return str(response), {name: response.value.get(name) for name in ("id", "index", "field")}
    value = response.value
    if "page" in fields:
        rest = outcome(target, kind, fields | {"page": value["next"]}) if value["next"] else None
        return "SUCCESS", (bare(value["documents"]), rest)
    if kind == wire.EXPLAIN:
        return "SUCCESS", (value["documents_returned"], value["plan"].get("index") if "hint" in fields else None)
    if kind == wire.BATCH_WRITE:
        return "SUCCESS", (value["ids"], value["count"], [(error["index"], error["code"]) for error in value.get("errors", [])])
    return "SUCCESS", bare(value)


def contents(target: Requests) -> dict[str, list[dict]]:
    return {collection: target.documents(collection) for collection in COLLECTIONS}


def restore(target: Requests, wanted: dict[str, list[dict]]):
    for collection, documents in wanted.items():
        target.ok(wire.DELETE_BY_FILTER, collection=collection, filters={}, many=True)
        target.ok(wire.BATCH_WRITE, collection=collection, documents=documents)


def assert_searches_find(target: Requests, documents: list[dict], rng: random.Random):
    word = rng.choice(WORDS)
    found = target.ok(wire.TEXT_SEARCH, collection="items", text=word, limit=100)
    assert sorted(hit["id"] for hit in found) == [each["_id"] for each in documents if word in each.get("title", "").split()]
    found = target.ok(wire.VECTOR_SEARCH, collection="items", vector=[0, 0], limit=100, effort=100, include_vector=True)
    assert {hit["id"]: hit["document"]["vector"] for hit in found} == {each["_id"]: each["vector"] for each in documents if "vector" in each}


def test_statements_in_a_transaction_equal_plain_ones(make_node, rng):
    node = make_node("node", "--memory", "64MiB", "--durability", "os", "--transaction-timeout", "10m").start()
    draw, seen = Statements(rng), Counter()
    with Link(node) as own, Link(node) as other:
        twin, outside = Requests(other.link, database="twin"), Requests(other.link, database="real")
        for target in (twin, outside):
            for collection in COLLECTIONS:
                target.ok(wire.CREATE_COLLECTION, collection=collection)
            for name, definition in INDEXES.items():
                target.ok(wire.CREATE_INDEX, collection="items", name=name, **definition)

        for number in range(scaled(48, 3000, "NEXA_TRANSACTION_ROUNDS")):
            ending = ["commit", "commit", "abort", "commit", "failed write", "commit", "later writes", "commit"][number % 8]
            before = contents(twin)
            transaction = own.begin()
            transaction.fields["database"] = "real"
            later, history = [], []
            for step in range(rng.choice([2, 15, 60])):
                if ending == "later writes" and step % 3 == 0:
                    later += [(*statement, outcome(outside, *statement)) for statement in draw.write()]
                if number % 16 == 6 and step == 1:
                    # Moves the snapshot's versions into tables.
                    other.ask(wire.COMPACT)
                for kind, fields in rng.choices([draw.read, draw.write, lambda: draw.swap(twin)], [12, 10, 1])[0]():
                    expected = outcome(twin, kind, fields)
                    # A failed write has not changed the twin, and would abort the transaction.
                    if kind not in WRITES or expected[0] in NOT_FAILED:
                        history.append((kind, fields))
                        assert outcome(transaction, kind, fields) == expected, (number, ending, len(history), history[-1])
                    seen[kind, expected[0]] += 1
            assert contents(transaction) == contents(twin), (number, ending)
            if not later:
                assert contents(outside) == before, (number, ending)

            if ending == "commit":
                transaction.committed()
            else:
                if ending == "failed write":
                    statement = draw.write()[0]
                    while (expected := outcome(twin, *statement))[0] in NOT_FAILED:
                        assert outcome(transaction, *statement) == expected, (number, statement)
                        statement = draw.write()[0]
                    assert outcome(transaction, *statement) == expected, (number, statement)
                    assert transaction.commit().code == "TRANSACTION_ABORTED", (number, statement)
                else:
                    assert transaction.abort()
                restore(twin, before)
                for kind, fields, result in later:
                    assert outcome(twin, kind, fields) == result, (number, kind, fields)

            after = contents(twin)
            assert contents(outside) == after, (number, ending)
            for kind, fields in (draw.read()[0] for _ in range(5)):
                assert outcome(outside, kind, fields) == outcome(twin, kind, fields), (number, ending, kind, fields)
            assert_searches_find(outside, after["items"], rng)

    # Equal errors would prove little.
    assert not {status for _, status in seen} - {*NOT_FAILED, "DUPLICATE DUPLICATE", "ERROR CONFLICT"}, seen
    assert node.stop() == 0
    tool_ok("check", str(node.data))
