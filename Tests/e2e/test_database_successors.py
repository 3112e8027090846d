"""Retries of writes whose database has lost its name to another."""
import os
from collections.abc import Callable

import pytest

from rig import wire
from rig.cluster import Cluster

WRITES = {
    "create": (wire.CREATE, {"data": {"secret": 2}}),
    "update": (wire.UPDATE, {"key": "a", "updates": {"n": 2}}),
    "delete": (wire.DELETE, {"key": "a"}),
    "batch": (wire.BATCH_WRITE, {"documents": [{"secret": 2}]}),
    "update by filter": (wire.UPDATE_BY_FILTER, {"filters": {}, "updates": {"n": 2}, "many": True}),
    "delete by filter": (wire.DELETE_BY_FILTER, {"filters": {}, "many": True}),
    "create index": (wire.CREATE_INDEX, {"keys": {"n": 1}}),
    "drop collection": (wire.DROP_COLLECTION, {}),
}


@pytest.mark.parametrize("ending", ["drop", "rename"])
@pytest.mark.parametrize("write", WRITES)
def test_a_retry_neither_answers_for_a_successor_nor_changes_it(link: wire.Wire, name: str, write: str, ending: str) -> None:
    orders = {"database": name, "collection": "orders"}
    kind, fields = WRITES[write]
    request = orders | fields | {"op_id": os.urandom(24)}
    link.ok(wire.CREATE, orders, data={"_id": "a", "secret": 1})
    first = link.ok(kind, request)
    end = (wire.DROP_DATABASE, {}) if ending == "drop" else (wire.RENAME_DATABASE, {"to": name + "_new"})
    ended = end[0], end[1] | {"database": name, "op_id": os.urandom(24)}
    link.ok(*ended)
    if write != "create index":
        assert link.ok(kind, request) == first
    assert name not in link.ok(wire.LIST_DATABASES)["databases"]

    link.ok(wire.CREATE, orders, data={"_id": "a", "n": 1})
    before = link.ok(wire.QUERY, orders)
    refusal = link.ask(kind, request).value
    assert (refusal["code"], refusal["applied"]) == ("HISTORY_LOST", True) and "secret" not in str(refusal)
    link.ok(*ended)
    assert link.ok(wire.QUERY, orders) == before


def test_a_new_leader_tells_a_predecessors_retry_from_one_of_the_same_database(cluster: Callable[..., Cluster]) -> None:
    members = cluster(3)
    old, own = ({"database": "shop", "collection": "orders", "data": {}, "op_id": os.urandom(24)} for _ in range(2))
    with members.leader_wire() as link:
        link.ok(wire.CREATE, old)
        link.ok(wire.DROP_DATABASE, database="shop")
        first = link.ok(wire.CREATE, own)
        link.ok(wire.ALTER_DATABASE, database="shop", limits={"max_streams": 7}, w="majority")
    members.failover()
    with members.leader_wire() as link:
        assert link.ask(wire.CREATE, old).code == "HISTORY_LOST"
        assert link.ok(wire.CREATE, own) == first
