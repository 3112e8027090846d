"""Queries are correct when the id of a collection or index ends in 0xFF, where a bound carries."""
import pytest

from rig import wire
from rig.node import tool
from rig.plain import ask

DOCUMENTS = [{"_id": f"k{number}", "tags": [number, number + 1], "n": number} for number in range(6)]
KEYS = [document["_id"] for document in DOCUMENTS]


@pytest.mark.parametrize("carry", [0xFF, 0xFFFF, 0xFF_FFFF], ids=hex)
@pytest.mark.parametrize("position", range(4), ids=["collection", "multikey", "unique", "expiry"])
def test_each_kind_of_id_can_end_in_ff(make_node, carry, position):
    node = make_node("node", "--durability", "os", env={"NEXA_TEST_FIRST_ID": str(carry - position)}).start()
    with node.wire() as link:
        ask(link, wire.BATCH_WRITE, documents=DOCUMENTS)
        ask(link, wire.CREATE_INDEX, name="multikey", keys={"tags": 1})
        ask(link, wire.CREATE_INDEX, name="unique", keys={"n": -1}, unique=True)
        ask(link, wire.CREATE_INDEX, name="expiry", keys={"at": -1}, expire_after=0)
        ask(link, wire.CREATE, "next", data={"_id": "neighbour"})
        for hint in "none", "multikey", "unique", "expiry":
            assert sorted(found["_id"] for found in ask(link, wire.QUERY, hint=hint)) == KEYS, hint
            assert ask(link, wire.COUNT, hint=hint)["count"] == len(KEYS), hint
            assert ask(link, wire.DISTINCT, field="tags", hint=hint)["values"] == list(range(7)), hint
            for order in 1, -1:
                first = ask(link, wire.QUERY, hint=hint, sort={"n": order}, limit=4, page=True)
                rest = ask(link, wire.QUERY, hint=hint, sort={"n": order}, limit=4, page=first["next"])
                assert [found["_id"] for found in first["documents"] + rest["documents"]] == KEYS[::order], hint
        ask(link, wire.DROP_COLLECTION)
        assert [found["_id"] for found in ask(link, wire.QUERY, "next")] == ["neighbour"]
    assert node.stop() == 0
    assert tool("check", str(node.data)).returncode == 0


def test_collection_ids_do_not_run_into_those_of_indexes(make_node):
    node = make_node("node", env={"NEXA_TEST_FIRST_ID": str(2**31 - 1)}).start()
    with node.wire() as link:
        ask(link, wire.CREATE, data={"_id": "k"})
        for kind, fields in (wire.CREATE, {"collection": "next", "data": {}}), (wire.CREATE_INDEX, {"collection": "c", "keys": "a"}):
            assert link.ask(kind, fields).code == "TOO_LARGE"
        assert ask(link, wire.COUNT)["count"] == 1
