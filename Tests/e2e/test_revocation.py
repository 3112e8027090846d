"""What a user restricted to one database can learn of another, and what goes on after a revocation."""
import base64
import http.client

import pytest

from rig import wire
from rig.waiting import wait_until

ALTER_USER, CHANGE_EVENT = 0x12, 0x90
PASSWORD = "made-up"


def log_in(node, user: str, **fields) -> wire.Wire:
    link = node.wire()
    link.connect(username=user, password=PASSWORD, dialect="plain", **fields)
    return link


def secure(node) -> wire.Wire:
    """Creates the admin ann, and bob, who may write in `shop`. Returns a connection of ann."""
    with node.wire() as link:
        link.ok(wire.CREATE_USER, username="ann", password=PASSWORD, role="admin")
    admin = log_in(node, "ann")
    admin.ok(wire.CREATE_USER, username="bob", password=PASSWORD, role="write", databases={"shop": "write"})
    return admin


@pytest.fixture
def shop(make_node):
    node = make_node("node", "--http-port", "0", "--slow-query-threshold", "1ms").start()
    with secure(node) as admin:
        yield node, admin


def gateway_metrics(node, user: str) -> str:
    web = http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=10)
    web.request("GET", "/metrics", headers={"Authorization": "Basic " + base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()})
    text = web.getresponse().read().decode()
    web.close()
    return text


def test_metrics_name_only_visible_databases(shop):
    node, admin = shop
    for database, collection in (("shop", "orders"), ("payroll", "salaries")):
        admin.ok(wire.CREATE, database=database, collection=collection, data={"n": 1})
        admin.ok(wire.CREATE_INDEX, database=database, collection=collection, keys={"n": 1})
    restricted = gateway_metrics(node, "bob")
    assert 'collection="orders"' in restricted and "payroll" not in restricted and "salaries" not in restricted
    assert 'collection="salaries"' in gateway_metrics(node, "ann")


def test_a_rename_between_databases_does_not_name_the_hidden_one(shop):
    node, admin = shop
    admin.ok(wire.CREATE, database="shop", collection="orders", data={})
    with log_in(node, "bob") as bob:
        bob.ok(wire.SUBSCRIBE_CHANGES, database="shop")
        admin.ok(wire.RENAME_COLLECTION, database="shop", collection="orders", to_database="payroll", to="salaries")
        admin.ok(wire.RENAME_COLLECTION, database="payroll", collection="salaries", to_database="shop", to="back")
        left, arrived = bob.recv().value, bob.recv().value
    assert (left["operationType"], left["ns"], left.get("to")) == ("dropCollection", {"db": "shop", "coll": "orders"}, None)
    assert arrived["operationType"] == "renameCollection" and arrived["ns"] == arrived["to"] == {"db": "shop", "coll": "back"}


@pytest.mark.parametrize("change, fields, code", [
    (ALTER_USER, {"databases": {"other": "read"}}, "FORBIDDEN"),
    (ALTER_USER, {"new_password": "another"}, "UNAUTHENTICATED"),
    (wire.DELETE_USER, {}, "UNAUTHENTICATED"),
], ids=["grant", "password", "user"])
def test_a_revocation_ends_streams_and_change_streams(shop, change, fields, code):
    node, admin = shop
    admin.ok(wire.BATCH_WRITE, database="shop", collection="c", documents=[{"n": n} for n in range(10)])
    with log_in(node, "bob", features=["stream"]) as reader, log_in(node, "bob") as watcher, log_in(node, "bob") as asker:
        reader.send(wire.QUERY, {"database": "shop", "collection": "c", "stream": True, "batch_size": 1})
        stream = reader.recv().value["stream"]
        assert [reader.recv().type for _ in range(2)] == [wire.STREAM_CHUNK] * 2
        for link in (watcher, asker):
            link.ok(wire.SUBSCRIBE_CHANGES, database="shop")
        admin.ok(change, username="bob", **fields)
        # A request in between brings the session up to date, which must not pass for a check of its subscription.
        asker.send(wire.STATUS, {})
        admin.ok(wire.CREATE, database="shop", collection="c", data={})
        assert watcher.recv().code == "SUBSCRIPTION_LOST"
        frames = [asker.recv(), asker.recv()]
        assert CHANGE_EVENT not in [frame.type for frame in frames] and "SUBSCRIPTION_LOST" in [frame.code for frame in frames]
        reader.send(wire.CURSOR_CREDIT, {"stream": stream, "credit": 100})
        assert reader.recv().code == code


def test_a_stream_ends_when_its_collection_moves_to_a_hidden_database(shop):
    node, admin = shop
    admin.ok(wire.BATCH_WRITE, database="shop", collection="c", documents=[{"n": n} for n in range(10)])
    with log_in(node, "bob", features=["stream"]) as bob:
        bob.send(wire.QUERY, {"database": "shop", "collection": "c", "stream": True, "batch_size": 1})
        stream = bob.recv().value["stream"]
        assert [bob.recv().type for _ in range(2)] == [wire.STREAM_CHUNK] * 2
        admin.ok(wire.CREATE_DATABASE, database="payroll")
        bob.send(wire.CURSOR_CREDIT, {"stream": stream, "credit": 1})
        assert bob.recv().type == wire.STREAM_CHUNK, "other changes of the catalog do not end it"
        admin.ok(wire.RENAME_COLLECTION, database="shop", collection="c", to_database="payroll", to="salaries")
        bob.send(wire.CURSOR_CREDIT, {"stream": stream, "credit": 100})
        ended = bob.recv()
    assert ended.code == "NO_SUCH_COLLECTION" and "payroll" not in str(ended.value)


def test_a_follower_delivers_no_change_after_a_revocation(cluster, tmp_path):
    (tmp_path / "password").write_text(PASSWORD)
    leader, follower = cluster(2, "--replication-user", "ann", "--replication-password-file", str(tmp_path / "password"),
                               with_members=False).nodes

    def knows_bob() -> bool:
        with follower.wire() as link:
            return link.ask(wire.CONNECT, {"username": "bob", "password": PASSWORD}).value.get("role") == "write"

    with secure(leader) as admin:
        wait_until(knows_bob, "bob on the follower")
        with log_in(follower, "bob") as bob:
            bob.ok(wire.SUBSCRIBE_CHANGES, database="shop")
            admin.ok(ALTER_USER, username="bob", databases={"other": "read"})
            admin.ok(wire.CREATE, database="shop", collection="c", data={})
            assert bob.recv().code == "SUBSCRIPTION_LOST"


def test_the_logs_of_requests_forget_a_revoked_database(shop):
    node, admin = shop
    admin.ok(wire.BATCH_WRITE, database="shop", collection="c", documents=[{"n": n} for n in range(5000)])
    with log_in(node, "bob") as bob:
        def logged() -> list:
            return [entry for entry in bob.ok(wire.SLOW_QUERIES)["queries"] if entry["database"] == "shop"]

        wait_until(lambda: bob.ok(wire.DISTINCT, database="shop", collection="c", field="n") and logged(), "a slow query")
        admin.ok(ALTER_USER, username="bob", databases={"other": "read"})
        assert not logged()
