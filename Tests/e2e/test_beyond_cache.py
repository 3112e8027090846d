"""Reads and writes of several times the data that the block cache holds."""
import random

import pytest

from rig import wire
from rig.node import metric, tool

COUNT = 80_000


def document(number):
    return {"_id": f"{number * 7919 % COUNT:06}", "n": number, "text": f"{number} " * 70}


@pytest.mark.parametrize("reads", ["auto", "threads"])
def test_results_are_right_and_more_memory_is_suggested(make_node, reads):
    node = make_node("node", "--memory", "16MiB", "--disk-reads", reads).start()
    model, noise = [document(number) for number in range(COUNT)], random.Random(1)
    with node.wire(timeout=60) as link:
        def ask(kind, **fields):
            response = link.ask(kind, {"collection": "things", **fields})
            assert response.type == wire.SUCCESS, response.value
            return response.value

        def suggestion():
            return link.ask(wire.STATUS, {}).value.get("suggested_memory")

        def work():
            start = noise.randrange(COUNT - 3000)
            for changed in noise.sample(model[start:start + 3000], 5):
                changed["text"] += "x"
                ask(wire.UPDATE, key=changed["_id"], updates={"text": changed["text"]})
            rows = ask(wire.QUERY, filters={"n": {"$gte": start, "$lt": start + 3000}}, sort="n", limit=3000)
            assert [row["text"] for row in rows] == [each["text"] for each in model[start:start + 3000]]
            assert ask(wire.COUNT, filters={"n": {"$gte": start, "$lt": start + 3000}, "text": {"$gt": ""}})["count"] == 3000
            for wanted in noise.sample(model, 50):
                assert ask(wire.READ, key=wanted["_id"])["text"] == wanted["text"]
            rows = ask(wire.QUERY, filters={"text": {"$regex": "x"}}, sort=noise.choice(["_id", "-_id"]), limit=COUNT)
            assert sorted(row["n"] for row in rows) == [each["n"] for each in model if "x" in each["text"]]
            return suggestion()

        ask(wire.CREATE_INDEX, keys="n")
        for start in range(0, COUNT, 1000):
            ask(wire.BATCH_WRITE, documents=model[start:start + 1000])
        assert suggestion() is None
        node.wait_until(work, "a suggestion", within=90)
        assert suggestion() in ("64MiB", "128MiB")
    assert metric(node, "nexadb_memory_suggested_bytes") in (64 << 20, 128 << 20)
    node.wait_until(lambda: metric(node, "nexadb_engine_snapshots") == 0, "the helpers to release their snapshots")
    assert "set memory = " in tool("doctor", "--data-dir", str(node.data), "--port", str(node.port)).stdout
