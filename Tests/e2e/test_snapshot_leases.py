"""Snapshots that are leased for transactions on several connections and nodes."""
import time
from contextlib import contextmanager

import msgpack
import pytest

from rig import wire
from rig.node import tool_ok
from rig.waiting import wait_until


@contextmanager
def session(node):
    with node.wire() as link:
        link.connect(dialect="plain", features=["transactions"])
        yield link


def read(node, token, collection):
    """The documents of a leased snapshot, or the code of the error."""
    with session(node) as link:
        responses = [link.ask(wire.BEGIN, {"txn": 1, "read_only": True, "snapshot": token}),
                     link.ask(wire.QUERY, {"txn": 1, "collection": collection})]
        return responses[0].code or responses[1].code or {each["_id"]: each["n"] for each in responses[1].value}


def leases(link):
    return [each for each in link.ok(wire.LIST_OPERATIONS)["operations"] if each["type"] == "SNAPSHOT_LEASE"]


def test_a_lease_outlasts_its_connection_and_a_compaction(node, link, name):
    link.insert(name, [{"_id": key, "n": 1} for key in "ab"])
    with session(node) as holder:
        token = holder.ok(wire.LEASE_SNAPSHOT)["snapshot"]
    link.ok(wire.BATCH_WRITE, collection=name, operations=[
        {"op": "delete", "key": "a"}, {"op": "update", "key": "b", "updates": {"n": 2}}, {"op": "create", "data": {"n": 3}}])
    tool_ok("compact", "--port", str(node.port))
    assert read(node, token, name) == read(node, token, name) == {"a": 1, "b": 1}
    link.ok(wire.LEASE_SNAPSHOT, snapshot=token, lease_ms=0)
    assert read(node, token, name) == "SNAPSHOT_LOST"
    assert link.ask(wire.LEASE_SNAPSHOT, {"snapshot": token}).code == "SNAPSHOT_LOST"


def test_a_dropped_collection_is_not_read_as_empty(node, link, name):
    link.insert(name, [{"_id": "a", "n": 1}])
    token = link.ok(wire.LEASE_SNAPSHOT)["snapshot"]
    link.ok(wire.DROP_COLLECTION, collection=name)
    assert read(node, token, name) == "TRANSACTION_CONFLICT"


def test_documents_do_not_expire_within_a_snapshot(node, link, name):
    link.ok(wire.CREATE_INDEX, collection=name, keys={"at": 1}, expire_after=0)
    link.insert(name, [{"_id": "a", "n": 1, "at": msgpack.Timestamp.from_unix(time.time() + 3)}])
    token = link.ok(wire.LEASE_SNAPSHOT)["snapshot"]
    wait_until(lambda: link.ok(wire.COUNT, collection=name)["count"] == 0, "the expiry")
    assert read(node, token, name) == {"a": 1}


def test_a_lease_ends_by_time_by_a_kill_and_at_the_limit(make_node):
    node = make_node().start()
    with session(node) as link:
        link.ok(wire.LEASE_SNAPSHOT, lease_ms=50)
        wait_until(lambda: node.status()["engine"]["snapshots"] == 0 and not leases(link), "the end of the lease")
        killed = link.ok(wire.LEASE_SNAPSHOT)["snapshot"]
        link.ok(wire.KILL_OPERATION, operation=leases(link)[0]["id"])
        assert read(node, killed, "c") == "SNAPSHOT_LOST"
        tokens = [link.ok(wire.LEASE_SNAPSHOT)["snapshot"] for _ in range(1024)]
        assert read(node, tokens[0], "c") == {}
        link.ok(wire.LEASE_SNAPSHOT)
        assert [read(node, token, "c") for token in tokens[:3]] == [{}, "SNAPSHOT_LOST", {}]
    assert node.stop() == 0


def test_the_first_token_of_a_name_wins(link):
    first, second = (link.ok(wire.LEASE_SNAPSHOT)["snapshot"] for _ in range(2))
    assert link.ask(wire.LEASE_SNAPSHOT, {"name": "job"}).code == "SNAPSHOT_LOST"
    assert [link.ok(wire.LEASE_SNAPSHOT, name="job", snapshot=each)["snapshot"] for each in (first, second, None)] == [first] * 3
    link.ok(wire.LEASE_SNAPSHOT, name="job", lease_ms=0)
    link.ok(wire.CREATE_COLLECTION, collection="changes_the_catalog")
    lost = link.ask(wire.LEASE_SNAPSHOT, {"name": "job", "snapshot": second})
    assert (lost.code, lost.value["snapshot"]) == ("SNAPSHOT_LOST", first)


@pytest.mark.parametrize("fields", [{"snapshot": b"short"}, {"lease_ms": 0}, {"lease_ms": 3_600_001}, {"name": "x" * 129}])
def test_a_bad_field_is_named(link, fields):
    assert link.ask(wire.LEASE_SNAPSHOT, fields).value["field"] in fields


def test_only_a_read_only_transaction_takes_a_snapshot(node):
    with session(node) as link:
        assert link.ask(wire.BEGIN, {"txn": 1, "snapshot": link.ok(wire.LEASE_SNAPSHOT)["snapshot"]}).value["field"] == "snapshot"


def test_followers_hold_the_snapshot_of_the_leader_through_a_failover(cluster):
    nodes = cluster(3)
    leader = nodes.wait_leader()
    followers = [each for each in nodes.nodes if each is not leader]
    with session(leader) as link:
        link.ok(wire.CREATE, collection="c", data={"_id": "a", "n": 1})
        token = link.ok(wire.LEASE_SNAPSHOT, read_concern="committed")["snapshot"]
        link.ok(wire.UPDATE, collection="c", key="a", updates={"n": 2}, w=3)
    for follower in followers:
        assert read(follower, token, "c") == "SNAPSHOT_LOST"
        with session(follower) as link:
            assert link.ok(wire.LEASE_SNAPSHOT, snapshot=token, wait_ms=10_000)["snapshot"] == token
    nodes.failover()
    assert [read(each, token, "c") for each in (*followers, leader)] == [{"a": 1}, {"a": 1}, "SNAPSHOT_LOST"]
