"""The requests for indexes, and the handling of their responses, with a scripted node. End-to-end tests use real nodes."""

import pytest
from faces import FLAVOURS, run
from scripted_node import ASKED, answering

from nexadb import ValidationError
from nexadb._core.messages import Request


def asked(node):
    return [(kind, payload) for kind, payload in node.requests if kind in ASKED]


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_an_index_is_asked_for_until_it_is_built(flavour):
    with answering({"name": "email_1", "state": "building"}, {"name": "email_1", "state": "ready"}) as node:
        made = run(flavour, node, lambda db: db.create_index("users", {"email": 1}, unique=True, expire_after=60))
    assert made["state"] == "ready"
    for kind, payload in asked(node):
        assert kind == Request.CREATE_INDEX
        assert (payload["collection"], payload["keys"], payload["unique"], payload["expire_after"]) == ("users", {"email": 1}, True, 60)
        assert "sparse" not in payload
        assert "wait" not in payload


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_one_that_nobody_waits_for_is_asked_for_once(flavour):
    building = {"name": "a_1_b_-1", "state": "building"}
    with answering(building, building) as node:
        keys = [("a", 1), ("b", -1)]
        assert run(flavour, node, lambda db: db.create_index("c", keys, wait=False)) == building
        assert run(flavour, node, lambda db: db.create_index("c", keys, timeout_ms=10_000)) == building
    first, second = [payload for _, payload in asked(node)]
    assert (first["keys"], first["wait"]) == ([["a", 1], ["b", -1]], False)
    # Part of the time limit is reserved for the response.
    assert second["timeout_ms"] <= 9_000


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_indexes_are_listed_and_dropped(flavour):
    with answering({"indexes": [{"name": "a_1"}], "count": 1}, {"name": "a_1", "message": "Index dropped"}) as node:

        async def body(db):
            assert await db.list_indexes("c") == [{"name": "a_1"}]
            await db.drop_index("c", "a_1")
            with pytest.raises(ValidationError):
                await db.drop_index("c", "")

        run(flavour, node, body)
    assert [(kind, payload.get("name")) for kind, payload in asked(node)] == [(Request.LIST_INDEXES, None), (Request.DROP_INDEX, "a_1")]


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_queries_name_an_index(flavour):
    changed = {"matched": 0, "modified": 0, "done": True}
    with answering([], {"count": 0}, {"values": []}, changed, {"plan": {}}) as node:

        async def body(db):
            collection = db.collection("c")
            await db.query("c", {"a": 1}, hint="a_1")
            await collection.count({"a": 1}, hint="a_1")
            await collection.distinct("a", hint="a_1")
            await collection.update_many({"a": 1}, {"b": 2}, hint="a_1")
            await collection.explain({"a": 1}, hint="a_1")

        run(flavour, node, body)
    for kind, payload in asked(node):
        options = payload if isinstance(payload, dict) else payload[-1]
        assert options["hint"] == "a_1", kind


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_pipeline_gives_its_results_one_by_one(flavour):
    stages = [{"$group": {"_id": "$name", "n": {"$sum": 1}}}]
    with answering([{"_id": "a", "n": 1}]) as node:
        found = run(flavour, node, lambda db: db.aggregate("c", stages, hint="none").to_list())
    assert found == [{"_id": "a", "n": 1}]
    ((kind, payload),) = asked(node)
    assert (kind, payload["pipeline"], payload["hint"], payload["stream"]) == (Request.AGGREGATE, stages, "none", True)


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_pipeline_that_writes_has_no_op_id_and_returns_its_count(flavour):
    with answering({"count": 2}) as node:
        assert run(flavour, node, lambda db: db.collection("c").materialize([{"$out": "copy"}])) == 2
    ((kind, payload),) = asked(node)
    assert (kind, payload["pipeline"], payload.get("op_id")) == (Request.MATERIALIZE, [{"$out": "copy"}], None)
