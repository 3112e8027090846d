"""Where failover is automatic, a default read shows no write that can still be rolled back."""
from pathlib import Path

import pytest

from rig import wire
from rig.cluster import PATIENT, SMALL, Cluster, ClusterNode, create, ids
from rig.gateway import Http
from rig.ports import free_ports

#: Requests whose result depends on the document "ghost".
READS = [
    (wire.READ, {"key": "ghost"}),
    (wire.MULTI_READ, {"keys": ["old", "ghost"]}),
    (wire.QUERY, {}),
    (wire.QUERY, {"filters": {"tag": "ghost"}}),
    (wire.QUERY, {"filters": {"tag": {"$gt": "a"}}}),
    (wire.QUERY, {"stream": True, "batch_size": 1}),
    (wire.COUNT, {}),
    (wire.COUNT, {"filters": {"tag": "ghost"}}),
    (wire.DISTINCT, {"field": "tag"}),
    (wire.AGGREGATE, {"pipeline": [{"$group": {"_id": "$tag"}}]}),
    (wire.VECTOR_SEARCH, {"vector": [1.0, 0.0]}),
    (wire.TEXT_SEARCH, {"text": "ghost"}),
    (wire.COLLECTION_STATS, {}),
]


def ask(node: ClusterNode, message_type: int, /, **fields: object) -> wire.Answer:
    with node.wire() as link:
        link.connect(dialect="plain", features=["stream", "transactions"])
        return link.ask(message_type, fields)


def read(node: ClusterNode, message_type: int, /, **fields: object) -> wire.Answer:
    return ask(node, message_type, **{"collection": "c", "wait_ms": 50, **fields})


def write_alone(node: ClusterNode, message_type: int, /, **fields: object) -> None:
    assert ask(node, message_type, collection="c", w=1, **fields).type == wire.SUCCESS


def fill(c: Cluster) -> None:
    with c[0].wire() as link:
        for key in ("old", "other"):
            create(link, "c", key, tag=key, body=key, vector=[0.0, 1.0])
        link.ok(wire.CREATE_INDEX, collection="c", keys={"tag": 1})
        link.ok(wire.CREATE_INDEX, collection="c", keys={"body": "text"})
    c.wait_caught_up(*c.nodes[1:])


def add_ghost(node: ClusterNode) -> None:
    write_alone(node, wire.CREATE, data={"_id": "ghost", "tag": "ghost", "body": "ghost", "vector": [1.0, 0.0]})


def assert_hides_ghost(node: ClusterNode) -> None:
    for message_type, fields in READS:
        assert read(node, message_type, **fields).code == "STALE_READ", (message_type, fields)
        assert read(node, message_type, **fields, read_concern="local").type in (wire.SUCCESS, wire.STREAM_START), (message_type, fields)
    assert ask(node, wire.BEGIN, txn=1, read_only=True, wait_ms=50).code == "STALE_READ"


def add_replica(c: Cluster, directory: Path) -> ClusterNode:
    replica = ClusterNode(directory / "r1", "r1", free_ports(1)[0], *SMALL)
    replica.follows = c[0].advertised
    c.nodes.append(replica.start())
    c.wait(lambda: replica.http("/readyz")[0] == 200, "the replica")
    return replica


@pytest.fixture
def alone(cluster) -> Cluster:
    """A cluster with documents, whose leader can commit nothing more."""
    c = cluster(3, *PATIENT, "--http-port", "0")
    fill(c)
    for follower in c.nodes[1:]:
        follower.freeze()
    return c


def test_no_read_shows_an_uncommitted_write_on_any_kind_of_node(cluster, tmp_path: Path) -> None:
    c = cluster(5, *PATIENT)
    leader, follower, absent, replica = c[0], c[1], c.nodes[2:], add_replica(c, tmp_path)
    fill(c)
    for node in absent:
        node.freeze()
    add_ghost(leader)
    c.wait_caught_up(follower, replica)
    for node in (leader, follower, replica):
        assert_hides_ghost(node)
    with leader.wire() as link:
        link.send(wire.COUNT, {"collection": "c"})
        absent[0].thaw()
        assert link.recv().value["count"] == 3
    for node in (follower, replica):
        assert read(node, wire.READ, key="ghost", wait_ms=30_000).type == wire.SUCCESS


def test_a_deposed_leader_hides_the_write_that_it_loses(proxied) -> None:
    c = proxied(3)
    fill(c)
    c.proxy.hold(*c.ways(c[0]))
    add_ghost(c[0])
    c.wait(lambda: c[0].replication()["role"] != "leader" and c.leader(), "another leader")
    assert_hides_ghost(c[0])
    assert ids(c.wait_leader(), "c") == ["old", "other"]


def test_a_short_read_waits_only_for_its_own_documents(alone: Cluster) -> None:
    leader = alone[0]
    add_ghost(leader)
    lookups = [(wire.READ, {"key": "old"}), (wire.QUERY, {"filters": {"tag": "old"}})]
    assert [read(leader, kind, **fields).type for kind, fields in lookups] == [wire.SUCCESS] * 2
    # The index entry stays as it is.
    write_alone(leader, wire.UPDATE, key="old", updates={"n": 1})
    assert [read(leader, kind, **fields).code for kind, fields in lookups] == ["STALE_READ"] * 2


def test_no_read_shows_an_uncommitted_delete(alone: Cluster) -> None:
    write_alone(alone[0], wire.DELETE, key="old")
    assert read(alone[0], wire.READ, key="old").code == "STALE_READ"
    assert read(alone[0], wire.QUERY, filters={"tag": "old"}).code == "STALE_READ"


def test_no_read_shows_an_uncommitted_change_of_the_catalog(alone: Cluster) -> None:
    write_alone(alone[0], wire.RENAME_COLLECTION, to="d")
    for message_type, fields in [(wire.READ, {"collection": "d", "key": "old"}), (wire.QUERY, {}), (wire.LIST_INDEXES, {}),
                                 (wire.COLLECTION_STATS, {}), (wire.DESCRIBE_COLLECTION, {})]:
        assert read(alone[0], message_type, **fields).code == "STALE_READ", (message_type, fields)
    assert ask(alone[0], wire.LIST_COLLECTIONS, wait_ms=50).code == "STALE_READ"
    assert ask(alone[0], wire.DROP_COLLECTION, collection="c", wtimeout_ms=50).code == "WRITE_CONCERN_TIMEOUT"


def test_no_error_reveals_an_uncommitted_write(alone: Cluster) -> None:
    write_alone(alone[0], wire.UPDATE, key="old", updates={"n": "text"})
    for message_type, fields in [(wire.UPDATE, {"key": "old"}), (wire.UPDATE_BY_FILTER, {"filters": {"tag": "old"}, "many": True})]:
        increment = {"collection": "c", "updates": {"$inc": {"n": 1}}, **fields}
        assert ask(alone[0], message_type, **increment, w=1).code == "BAD_UPDATE"
        assert ask(alone[0], message_type, **increment, wtimeout_ms=50).code == "WRITE_CONCERN_TIMEOUT"


def test_a_transaction_that_may_write_begins_at_once_and_is_confirmed_by_its_commit(alone: Cluster) -> None:
    add_ghost(alone[0])
    with alone[0].wire() as link:
        link.connect(dialect="plain", features=["transactions"])
        link.ok(wire.BEGIN, txn=1)
        link.ok(wire.READ, txn=1, collection="c", key="ghost")
        assert link.ask(wire.COMMIT, {"txn": 1}).code == "STALE_READ"


def test_a_read_over_http_shows_no_uncommitted_write(alone: Cluster) -> None:
    add_ghost(alone[0])
    api = Http(alone[0], X_Nexa_Wait_Ms="50")
    assert api("GET", "/collections/c/ghost")[0] == 503
    assert api("GET", "/collections/c/ghost", X_Nexa_Read_Concern="local")[0] == 200


def test_with_manual_failover_the_leader_and_its_replicas_show_every_write(cluster, tmp_path: Path) -> None:
    c = cluster(2)
    replica = add_replica(c, tmp_path)
    c[1].kill()
    add_ghost(c[0])
    c.wait_caught_up(replica)
    assert ids(c[0], "c") == ids(replica, "c") == ["ghost"]
