"""VECTOR_SEARCH with `projection`, and the documents that repeated searches return after writes."""

import json
import random
import struct

import pytest

from conftest import SEED
from rig import wire
from rig.gateway import Http
from rig.node import Node, tool_ok
from rig.waiting import wait_until

#: Enough for an index with partitions.
COUNT, DIMENSIONS = 12_000, 8
PROJECTIONS = [["_id"], ["n"], {"_id": 0, "n": 1}, {"vector": 0}, {"tags": {"$slice": 1}}, {"place.city": 1}, {}, []]


def ask(link, kind, **fields):
    response = link.ask(kind, {"collection": "c", **fields})
    assert response.type == wire.SUCCESS, response
    return response.value


def fill(link):
    """Returns the vectors, of which number n belongs to the document with the id n."""
    rng = random.Random(f"{SEED}/projection")
    vectors = [struct.pack(f"<{DIMENSIONS}f", *(rng.gauss(0, 1) for _ in range(DIMENSIONS))) for _ in range(COUNT)]
    documents = [{"_id": n, "n": n % 4, "tags": ["a", "b"], "place": {"city": "Oslo", "zip": n}, "vector": vector}
                 for n, vector in enumerate(vectors)]
    for start in range(0, COUNT, 1_000):
        ask(link, wire.BATCH_WRITE, documents=documents[start:start + 1_000])
    assert ask(link, wire.CREATE_INDEX, keys="vector", vector={})["clusters"] > 10
    return vectors


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("projection") / "node", "--http-port", "0", "--memory", "128MiB") as one:
        with one.wire(timeout=60) as link:
            link.connect(dialect="plain")
            fill(link)
        yield one


@pytest.fixture
def link(node):
    with node.wire() as one:
        one.connect(dialect="plain")
        yield one


@pytest.mark.parametrize("projection", PROJECTIONS, ids=json.dumps)
@pytest.mark.parametrize("search", [{"vector": [1] * DIMENSIONS}, {"like": 7, "skip": 10}, {"like": 7, "exact": True},
                                    {"vector": [1] * DIMENSIONS, "filters": {"n": 1}, "rev": True}], ids=json.dumps)
def test_a_projection_changes_only_the_documents_and_as_in_a_query(link, search, projection):
    whole, projected = ask(link, wire.VECTOR_SEARCH, **search), ask(link, wire.VECTOR_SEARCH, projection=projection, **search)
    assert len(whole) == 10
    for hit, other in zip(whole, projected, strict=True):
        document, = ask(link, wire.QUERY, filters={"_id": hit["id"]}, projection=projection, rev=search.get("rev", False))
        assert other == {**hit, "document": document}


def test_a_projection_applies_to_each_of_several_searches(link):
    found = ask(link, wire.VECTOR_SEARCH, vectors=[[1] * DIMENSIONS, [-1] * DIMENSIONS], limit=1, projection={"_id": 0, "place.city": 1})
    assert [[hit["document"] for hit in hits] for hits in found] == [[{"place": {"city": "Oslo"}}]] * 2


def test_the_positional_operator_uses_the_filter(link):
    hit, = ask(link, wire.VECTOR_SEARCH, like=7, limit=1, filters={"tags": "b"}, projection={"_id": 0, "tags.$": 1})
    assert hit["document"] == {"tags": ["b"]}


@pytest.mark.parametrize("projection", [1, "n", [1], {"n": 1, "tags": 0}, {"tags": {"$size": 1}}, {"tags.$": 1}], ids=json.dumps)
@pytest.mark.parametrize(("kind", "collection"), [("VECTOR_SEARCH", "c"), ("EXPLAIN", "c"), ("VECTOR_SEARCH", "missing")])
def test_a_bad_projection_is_refused_as_in_a_query(link, kind, collection, projection):
    error = link.ask(getattr(wire, kind), {"collection": collection, "vector": [1] * DIMENSIONS, "projection": projection}).value
    expected = link.ask(wire.QUERY, {"collection": "c", "projection": projection})
    assert expected.type != wire.SUCCESS and error == expected.value


def test_a_projection_that_fails_on_a_result_returns_only_the_error(link):
    fields = {"filters": {"tags": {"$gt": "a", "$lt": "b"}}, "projection": {"tags.$": 1}}
    response = link.ask(wire.VECTOR_SEARCH, {"collection": "c", "vector": [1] * DIMENSIONS, **fields})
    first = ask(link, wire.VECTOR_SEARCH, vector=[1] * DIMENSIONS, filters=fields["filters"])[0]
    assert (response.code, response.value["id"]) == ("BAD_REQUEST", first["id"])


def test_http_and_the_shell_take_a_projection(node):
    for name in ("projection", "fields"):
        status, body = Http(node)("POST", "/collections/c/vector_search", {"like": 7, "limit": 1, name: {"_id": 0, "tags": 1}})
        assert (status, body["results"][0]["document"]) == (200, {"tags": ["a", "b"]})
    statement = "db.c.vectorSearch({like: 7, limit: 1, projection: {_id: 0, tags: 1}})"
    hit, = json.loads(tool_ok("shell", "--port", str(node.port), "--mode", "jsonl", "-e", statement).stdout)
    assert hit["document"] == {"tags": ["a", "b"]}


def test_repeated_searches_return_each_write_on_leader_and_follower(cluster):
    nodes = cluster(2)
    with nodes[0].wire(timeout=60) as leader, nodes[1].wire(timeout=60) as follower:
        for each in (leader, follower):
            each.connect(dialect="plain")
        vectors = fill(leader)

        def nearest():
            """The document nearest to the first vector, which all nodes must agree on."""
            nodes.wait_caught_up(nodes[1])
            found = [ask(each, wire.VECTOR_SEARCH, vector=vectors[0], projection=["n"]) for each in (leader, follower) * 2]
            assert all(hits == found[0] for hits in found)
            return found[0][0]["id"], found[0][0]["document"]["n"]

        assert nearest() == (0, 0)
        for each in nodes:
            assert 'nexadb_vector_cache_bytes{kind="documents"} 0\n' not in each.http("/metrics")[1]
        ask(leader, wire.UPDATE, key=0, updates={"n": 9})
        assert nearest() == (0, 9)
        # Dropping a neighbouring key range must not disturb the cache.
        ask(leader, wire.CREATE, collection="other", data={})
        ask(leader, wire.DROP_COLLECTION, collection="other")
        ask(leader, wire.UPDATE, key=0, updates={"vector": vectors[1]})
        second, _ = nearest()
        assert second != 0
        ask(leader, wire.DELETE, key=second)
        assert nearest()[0] not in (0, second)
        ask(leader, wire.CREATE, data={"_id": second, "n": 8, "vector": vectors[0]})
        assert nearest() == (second, 8)
        ask(leader, wire.CREATE_INDEX, keys="until", expire_after=0)
        assert nearest() == (second, 8)
        ask(leader, wire.UPDATE, key=second, updates={"$currentDate": {"until": True}})
        for each in (leader, follower):
            wait_until(lambda link=each: ask(link, wire.VECTOR_SEARCH, vector=vectors[0], projection=["_id"])[0]["id"] != second,
                       "a search without the expired document")
