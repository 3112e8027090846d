"""The requests for vector indexes and vector searches, with a scripted node. End-to-end tests use real nodes."""

import struct

import pytest
from faces import FLAVOURS, run
from scripted_node import answering

from nexadb import Hit, ValidationError
from nexadb._core.messages import Request

ASKED = {Request.CREATE_INDEX, Request.VECTOR_SEARCH, Request.EXPLAIN}


def asked(node):
    return [payload for kind, payload in node.requests if kind in ASKED]


def floats(*numbers):
    return struct.pack(f"<{len(numbers)}f", *numbers)


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_vector_index_has_its_own_options(flavour):
    ready = {"name": "embedding_vector", "state": "ready"}
    with answering(ready, ready, ready) as node:

        async def body(db):
            await db.create_index("c", "embedding", vector={"metric": "l2", "dimensions": 3})
            await db.collection("c").create_index("vector", vector=True)
            await db.create_index("c", "n")

        run(flavour, node, body)
    first, second, third = asked(node)
    assert first["vector"] == {"metric": "l2", "dimensions": 3}
    assert second["vector"] == {}
    assert "vector" not in third


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_search_says_how_much_to_read(flavour):
    hits = [{"id": "a", "score": 0.5, "document": {"_id": "a"}}]
    with answering(hits, hits, hits) as node:

        async def body(db):
            assert await db.vector_search("c", [1, 0.5], 3, effort="fast", min_score=0.25, skip=2) == hits
            assert await db.collection("c").vector_search(like="a", exact=True) == [Hit("a", 0.5, {"_id": "a"})]
            await db.vector_search("c", [1, 0.5])

        run(flavour, node, body)
    first, second, third = asked(node)
    assert (first["vector"], first["limit"]) == (floats(1, 0.5), 3)
    assert (first["effort"], first["min_score"], first["skip"]) == ("fast", 0.25, 2)
    assert (second["like"], second["limit"], second["exact"]) == ("a", 10, True)
    assert "vector" not in second
    # A node that does not know these fields gets none of them unless they were given.
    assert not {"like", "effort", "exact", "min_score", "skip"} & set(third)


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_several_vectors_are_one_request(flavour):
    found = [[{"id": "a", "score": 1.0, "document": {"n": 1}}], []]
    with answering(found) as node:

        async def body(db):
            assert await db.collection("c").vector_search_many([[1, 0], [0, 1]], 1) == [[Hit("a", 1.0, {"n": 1})], []]

        run(flavour, node, body)
    (request,) = asked(node)
    assert (request["vectors"], request["limit"]) == ([floats(1, 0), floats(0, 1)], 1)


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_search_can_be_explained(flavour):
    with answering({"plan": {"access": "vector index"}}) as node:

        async def body(db):
            assert await db.collection("c").explain_vector_search([1, 0], effort=5, check=True) == {"plan": {"access": "vector index"}}

        run(flavour, node, body)
    (request,) = asked(node)
    assert (request["vector"], request["limit"], request["effort"], request["check"]) == (floats(1, 0), 10, 5, True)


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_search_has_one_target(flavour):
    with answering() as node:

        async def body(db):
            for arguments in ({}, {"vector": [1], "like": "a"}, {"like": ""}):
                with pytest.raises(ValidationError):
                    await db.vector_search("c", **arguments)

        run(flavour, node, body)
    assert asked(node) == []
