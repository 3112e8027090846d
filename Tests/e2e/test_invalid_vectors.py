"""A field with a vector index rejects vectors that the index cannot hold, and reports older ones."""
import math
import struct

import pytest

from rig import wire
from rig.typed import decimal
from rig.waiting import wait_until

INVALID = [[1, 0], [1, 0, 0, 0], struct.pack("<2f", 1, 0), [math.nan, 0, 0], [1e39, 0, 0], struct.pack("<3f", math.inf, 0, 0),
           b"\x27\0" + struct.pack("<3f", 1, 0, 0), [1, None, 0], ["1", "0", "0"], [[1, 0, 0]], [decimal("0.5"), 1, 0]]


class Collection:
    def __init__(self, link, name):
        self.link, self.name = link, name

    def ask(self, kind, **fields):
        return self.link.ask(kind, {"collection": self.name, **fields})

    def call(self, kind, **fields):
        response = self.ask(kind, **fields)
        assert response.type == wire.SUCCESS, response.value
        return response.value

    def index(self, field="embedding", name=None, **options):
        return self.call(wire.CREATE_INDEX, keys=field, name=name, vector={"dimensions": 3, **options})

    def invalid_count(self):
        indexes = self.call(wire.LIST_INDEXES)["indexes"]
        return indexes[0].get("invalid_vectors", 0) if indexes else None

    def rejects(self, kind, field="embedding", **fields):
        error = self.ask(kind, **({"field": field} if kind in (wire.VECTOR_SEARCH, wire.EXPLAIN) else {}), **fields).value
        assert error["code"] == "BAD_REQUEST" and f"'{field}'" in error["error"] and "expects 3" in error["error"], (fields, error)
        return error


@pytest.fixture
def texts(node, name):
    with node.wire() as link:
        yield Collection(link, name)


@pytest.mark.parametrize("vector", INVALID, ids=range(len(INVALID)))
def test_every_write_and_search_rejects_an_invalid_vector(texts, vector):
    texts.index()
    texts.call(wire.CREATE, data={"_id": "k", "embedding": [1, 0, 0]})
    stored = texts.call(wire.READ, key="k")
    data = {"embedding": vector}
    error = texts.rejects(wire.CREATE, data=data)
    assert (error["path"], error["dimensions"]) == ("embedding", 3)
    texts.rejects(wire.CREATE, data=data, op_id=b"\1" * 24)
    texts.rejects(wire.BATCH_WRITE, documents=[{"embedding": [0, 1, 0]}] * 100 + [data])
    for key in "k", "new":
        texts.rejects(wire.BATCH_WRITE, operations=[{"op": "put", "key": key, "data": data}])
        texts.rejects(wire.UPDATE_BY_FILTER, filters={"_id": key}, data=data, upsert=True)
        for updates in data, {"$set": data}:
            texts.rejects(wire.UPDATE, key=key, updates=updates, upsert=True)
            texts.rejects(wire.BATCH_WRITE, operations=[{"op": "update", "key": key, "updates": updates, "upsert": True}])
            texts.rejects(wire.UPDATE_BY_FILTER, filters={"_id": key}, updates=updates, upsert=True, many=True)
    for kind in wire.VECTOR_SEARCH, wire.EXPLAIN:
        texts.rejects(kind, vector=vector)
    assert texts.call(wire.QUERY) == [stored]


def test_operators_imports_and_nested_fields_are_checked(texts):
    texts.index("a.v")
    texts.call(wire.CREATE, data={"_id": "k", "a": {"v": [1, 0, 0]}, "short": [1]})
    stored = texts.call(wire.READ, key="k")
    for updates in {"$push": {"a.v": 1}}, {"$pop": {"a.v": 1}}, {"$set": {"a.v.0": math.nan}}, {"$rename": {"short": "a.v"}}, {"a": {"v": [1]}}:
        texts.rejects(wire.UPDATE, "a.v", key="k", updates=updates)
    texts.rejects(wire.IMPORT_TOON, "a.v", toon_data="a:\n  v[2]: 1,0", replace=True)
    texts.rejects(wire.VECTOR_SEARCH, "a.v", vectors=[[1, 0]])
    assert texts.call(wire.QUERY) == [stored]
    result = texts.call(wire.BATCH_WRITE, documents=[{"a": {"v": value}} for value in ([1], None, "pending", [])], atomic=False, ordered=False)
    assert [error["index"] for error in result["errors"]] == [0], "a value that is not a vector is accepted"


def test_the_first_vector_cannot_contradict_the_index(texts):
    texts.index("vector")
    texts.rejects(wire.CREATE, "vector", data={"vector": [1, 0]})
    texts.rejects(wire.BATCH_WRITE, "vector", documents=[{"vector": [1, 0]}])
    texts.rejects(wire.UPDATE_BY_FILTER, "vector", filters={}, updates={"vector": [1, 0]}, upsert=True)
    texts.rejects(wire.CREATE_COLLECTION, "vector", dimensions=2)
    texts.rejects(wire.VECTOR_SEARCH, "vector", vector=[1, 0])
    texts.call(wire.CREATE, data={"vector": [1, 0, 0]})
    texts.rejects(wire.CREATE, "vector", data={"vector": [1, None, 0]})


def test_a_field_accepts_the_dimensions_of_each_of_its_indexes(texts):
    texts.index()
    texts.index(name="new_model", dimensions=4, metric="dot")
    for vector, score in ([2, 0, 0], 1), ([2, 0, 0, 0], 4):
        texts.call(wire.CREATE, data={"embedding": vector})
        assert [hit["score"] for hit in texts.call(wire.VECTOR_SEARCH, field="embedding", vector=vector)] == [score], "by its own metric"
    texts.rejects(wire.CREATE, data={"embedding": [1, 0]})


def test_older_documents_stay_usable_and_are_counted(node, texts):
    documents = [{"_id": f"k{number}", "embedding": vector} for number, vector in enumerate([*INVALID, [1, 0, 0], None])]
    texts.call(wire.BATCH_WRITE, documents=documents)
    assert texts.index()["invalid_vectors"] == len(INVALID)
    wait_until(lambda: any(texts.name in line and "first_id=k0" in line for line in node.output().splitlines()), "warning")
    assert texts.call(wire.UPDATE_BY_FILTER, filters={}, updates={"$set": {"seen": True}}, many=True)["modified"] == len(documents)
    texts.call(wire.BATCH_WRITE, operations=[{"op": "put", "key": "k0", "data": {"embedding": INVALID[0], "title": "new"}}])
    texts.rejects(wire.UPDATE, key="k0", updates={"embedding": [2, 0]})
    assert [hit["id"] for hit in texts.call(wire.VECTOR_SEARCH, field="embedding", vector=[1, 0, 0])] == [f"k{len(INVALID)}"]
    texts.call(wire.UPDATE, key="k0", updates={"embedding": [0, 1, 0]})
    texts.call(wire.DELETE, key="k1")
    wait_until(lambda: texts.invalid_count() == len(INVALID) - 2, "new count")
    texts.call(wire.DROP_INDEX, name="embedding_vector")
    texts.call(wire.CREATE, data={"embedding": [1, 0]})


def test_a_search_without_an_index_counts_what_it_skips(node, texts):
    values = [*INVALID, [1, 0, 0], None, "pending", [], b""]
    texts.call(wire.BATCH_WRITE, documents=[{"_id": f"k{number}", "embedding": value} for number, value in enumerate(values)] + [{}])
    search = {"field": "embedding", "vector": [1, 0, 0]}
    assert texts.call(wire.EXPLAIN, **search)["invalid_vectors"] == len(INVALID)
    for _ in range(3):
        assert len(texts.call(wire.VECTOR_SEARCH, **search)) == 1
    (line,) = [line for line in node.output().splitlines() if "skips documents" in line and texts.name in line]
    assert f"documents={len(INVALID)}" in line and "first_id=k0" in line


def test_a_search_with_another_metric_is_reported(node, texts):
    texts.index(metric="l2")
    texts.call(wire.CREATE, data={"embedding": [1, 0, 0]})
    search = {"field": "embedding", "vector": [1, 0, 0]}

    def warnings():
        return [line for line in node.output().splitlines() if "cannot use the index" in line and texts.name in line]

    plan = texts.call(wire.EXPLAIN, **search, metric="cosine")["plan"]
    assert plan["reason"] == "the vector index on this field has another metric"
    assert plan["unusable_index"] == {"name": "embedding_vector", "metric": "l2", "dimensions": 3}
    for options in {}, {"metric": "l2"}, {"metric": "cosine", "exact": True}:
        assert "unusable_index" not in texts.call(wire.EXPLAIN, **search, **options)["plan"]
        texts.call(wire.VECTOR_SEARCH, **search, **options)
    assert warnings() == []
    for _ in range(5):
        assert len(texts.call(wire.VECTOR_SEARCH, **search, metric="cosine")) == 1
    (line,) = warnings()
    assert "index_metric=l2" in line and "search_metric=cosine" in line


def test_a_follower_applies_older_documents_and_shows_their_count(cluster):
    nodes = cluster(2)
    with nodes[0].wire() as link, nodes[1].wire() as other:
        leader, follower = Collection(link, "c"), Collection(other, "c")
        leader.call(wire.CREATE, data={"_id": "k", "embedding": [1, 0]})
        leader.index()
        leader.call(wire.UPDATE, key="k", updates={"seen": True})
        nodes.wait_caught_up(nodes[1])
        wait_until(lambda: follower.invalid_count() == 1 and follower.call(wire.READ, key="k").get("seen"), "update on the follower")
        follower.rejects(wire.VECTOR_SEARCH, vector=[1, 0])
