"""Grants on collections and the role write_data, on every path to another collection."""
import pytest

from rig import wire
from rig.node import tool, tool_ok
from rig.tenants import CHANGE_EVENT, PASSWORD, add_user, log_in, secure

GRANTS = {"shop/orders": "write_data", "shop/products": "read", "shop/totals": "write_data", "shop/report": "write"}
AS_ROOT = {"NEXADB_USER": "root", "NEXADB_PASSWORD": PASSWORD}


@pytest.fixture
def shop(make_node):
    node = make_node("node", "--durability", "os").start()
    with secure(node) as admin:
        for name in ("orders", "products", "secrets"):
            admin.insert(name, [{"_id": n, "n": n} for n in range(3)])
        add_user(admin, "app", databases=GRANTS)
        with log_in(node, "app", features=["compact", "transactions", "request_id"]) as app:
            yield node, admin, app


def joins(name):
    lookup = {"$lookup": {"from": name, "localField": "n", "foreignField": "n", "as": "x"}}
    graph = {"$graphLookup": {"from": name, "startWith": "$n", "connectFromField": "n", "connectToField": "n", "as": "x"}}
    direct = [lookup, graph, {"$unionWith": name}, {"$unionWith": {"coll": name, "pipeline": []}}]
    return direct + [stage for inner in direct for stage in (
        {"$facet": {"f": [inner]}}, {"$unionWith": {"coll": "orders", "pipeline": [inner]}},
        {"$lookup": {"from": "orders", "let": {"v": "$n"}, "pipeline": [{"$match": {"$expr": {"$eq": ["$n", "$$v"]}}}, inner], "as": "y"}})]


@pytest.mark.parametrize("kind", [wire.AGGREGATE, wire.EXPLAIN, wire.MATERIALIZE])
def test_a_join_needs_a_grant_on_its_collection_even_if_that_does_not_exist(shop, kind):
    _, _, app = shop
    for name, code in (("products", None), ("secrets", "FORBIDDEN"), ("missing", "FORBIDDEN")):
        for stage in joins(name):
            pipeline = [stage, *[{"$count": "n"}, {"$merge": "totals"}] * (kind == wire.MATERIALIZE)]
            response = app.ask(kind, {"collection": "orders", "pipeline": pipeline})
            assert response.code == code, (stage, response.value)


def test_merge_needs_write_data_and_out_needs_write_on_the_target(shop):
    _, admin, app = shop
    results = {(stage, name): app.ask(wire.MATERIALIZE, {"collection": "products", "pipeline": [{stage: name}]}).code
               for stage in ("$merge", "$out") for name in ("totals", "report", "products", "secrets")}
    assert {key for key, code in results.items() if code != "FORBIDDEN"} == {("$merge", "totals"), ("$merge", "report"), ("$out", "report")}
    assert [admin.ok(wire.COUNT, collection=name)["count"] for name in ("totals", "report")] == [3, 3]


def test_batches_channels_and_transactions_write_only_granted_collections(shop):
    _, admin, app = shop
    owner = app.ok(wire.OPEN_CHANNEL, collection="orders", name="c")["owner"]
    channel = {"collection": "orders", "name": "c", "owner": owner, "sequence": 1, "source_offset": "1"}
    handle = app.ok(wire.BIND, collection="orders")
    app.ok(wire.BEGIN, txn=1)
    for name in ("products", "secrets"):
        operations = [{"op": "create", "collection": "totals", "data": {}}, {"op": "delete", "collection": name, "key": 0}]
        for kind, request in ((wire.BATCH_WRITE, {"operations": operations, "atomic": False}),
                              (wire.BATCH_WRITE, {"collection": handle, "operations": operations * 2000}),
                              (wire.CHANNEL_WRITE, channel | {"operations": operations}),
                              (wire.CHANNEL_WRITE, channel | {"documents": [{"_id": 0}], "dead_letters": name})):
            assert app.ask(kind, request).code == "FORBIDDEN", request
    assert app.ask(wire.READ, {"collection": "secrets", "key": 0, "txn": 1}).code == "FORBIDDEN"
    app.ok(wire.BATCH_WRITE, operations=[{"op": "create", "collection": name, "data": {}} for name in ("orders", "totals")], txn=1)
    admin.ok(wire.ALTER_USER, username="app", databases=GRANTS | {"shop/totals": "read"})
    assert app.ask(wire.COMMIT, {"txn": 1}).code == "FORBIDDEN"
    assert [admin.ok(wire.COUNT, collection=name)["count"] for name in ("orders", "products", "secrets", "totals")] == [3, 3, 3, 0]


def test_fields_that_make_a_request_another_one_need_its_rights(shop):
    node, admin, app = shop
    add_user(admin, "editor", "write_data")
    with log_in(node, "editor") as editor:
        for link in (app, editor):
            assert link.ask(wire.IMPORT_TOON, {"collection": "orders", "toon_data": "[1]{a}:\n  1", "replace": True}).code == "FORBIDDEN"
            assert link.ask(wire.CREATE, {"collection": "orders", "create_database": True}).code == "FORBIDDEN"
            assert link.ask(wire.MATERIALIZE, {"collection": "products", "pipeline": [{"$out": "orders"}]}).code == "FORBIDDEN"
    assert app.ask(wire.COLLECTION_STATS, {"collection": "orders", "get_database_stats": True}).code == "FORBIDDEN"
    assert app.ask(wire.DROP_COLLECTION, {"name": "secrets"}).code == "FORBIDDEN"
    app.ok(wire.CREATE_COLLECTION, collection="report")
    assert app.ask(wire.RENAME_COLLECTION, {"collection": "report", "to": "orders", "drop_target": True}).code == "FORBIDDEN"
    assert app.ask(wire.SUBSCRIBE_CHANGES, {}).code == "FORBIDDEN"


@pytest.mark.parametrize("kind, arguments", [
    ("CREATE", [{}]), ("READ", [1]), ("UPDATE", [1, {"n": 5}]), ("DELETE", [1]), ("BATCH_WRITE", [[{}]]), ("MULTI_READ", [[1]]),
    ("UPDATE_BY_FILTER", [{"n": 1}, {"n": 5}]), ("DELETE_BY_FILTER", [{"n": 1}]), ("QUERY", [{}]), ("COUNT", [{}]), ("DISTINCT", ["n", {}]),
    ("VECTOR_SEARCH", [[1, 0], 1])])
def test_a_handle_needs_the_grant_on_its_own_database_and_no_other(shop, kind, arguments):
    node, admin, _ = shop
    admin.ok(wire.CREATE, collection="orders", data={"vector": [1, 0]})
    with log_in(node, "app", database="default", features=["compact"]) as link:
        handle = link.ok(wire.BIND, database="shop", collection="orders")
        assert link.ask(getattr(wire, kind), [handle, *arguments]).type == wire.SUCCESS
        admin.ok(wire.ALTER_USER, username="app", databases={"default": "write"})
        for options in ([], [{"database": "default"}]):
            assert link.ask(getattr(wire, kind), [handle, *arguments, *options]).code == "FORBIDDEN"


def test_only_a_role_that_could_remove_a_validator_restores_past_it(shop):
    node, admin, _ = shop
    admin.ok(wire.ALTER_COLLECTION, collection="orders", validator={"$jsonSchema": {"required": ["n"]}})
    add_user(admin, "editor", "write_data")
    add_user(admin, "owner", databases={"shop": "write"})
    times = dict.fromkeys(("_created_at", "_updated_at"), "2026-01-02T03:04:05.000000")
    batch = {"collection": "orders", "operations": [{"op": "create", "stored": wire.pack({"_id": "k", **times})}]}
    for user in ("app", "editor"):
        with log_in(node, user, features=["restore"]) as link:
            channel = {"name": user, "sequence": 1, "source_offset": "1", "owner": link.ok(wire.OPEN_CHANNEL, collection="orders", name=user)["owner"]}
            for response in (link.ask(wire.BATCH_WRITE, batch), link.ask(wire.CHANNEL_WRITE, batch | channel)):
                assert "the role write" in response.value["error"]
    with log_in(node, "owner", features=["restore"]) as link:
        link.ok(wire.BATCH_WRITE, batch)
    assert admin.ok(wire.COUNT, collection="orders")["count"] == 4


def access(admin, name="app"):
    listed = admin.ok(wire.LIST_USERS)["users"][name]
    return listed["role"], listed["database_permissions"]


def test_fewer_rights_never_open_other_databases(shop):
    node, admin, app = shop
    tool_ok("user", "role", "app", "read", "--port", str(node.port), env=AS_ROOT)
    for kind, fields in ((wire.ALTER_USER, {"username": "app"}), (wire.ALTER_USER, {"username": "root", "role": "read"}),
                         (wire.CREATE_USER, {"username": "new", "password": PASSWORD})):
        refused = admin.ask(kind, {**fields, "databases": {}})
        assert (refused.code, refused.value["field"]) == ("BAD_REQUEST", "databases")
    assert access(admin) == ("read", GRANTS) and "new" not in admin.ok(wire.LIST_USERS)["users"]
    assert app.ask(wire.COUNT, {"collection": "secrets"}).code == "FORBIDDEN"


def test_only_all_databases_lifts_a_restriction(shop):
    _, admin, app = shop
    both = admin.ask(wire.ALTER_USER, {"username": "app", "all_databases": True, "databases": {"shop": "read"}})
    assert (both.code, both.value["field"]) == ("BAD_REQUEST", "all_databases")
    admin.ok(wire.ALTER_USER, username="app", all_databases=False)
    assert access(admin) == ("write", GRANTS)
    admin.ok(wire.ALTER_USER, username="app", all_databases=True)
    assert app.ok(wire.COUNT, collection="secrets")["count"] == 3


@pytest.mark.parametrize("is_stopped", [False, True])
def test_the_command_changes_grants_only_when_asked(make_node, is_stopped):
    node = make_node().start()
    with secure(node) as admin:
        add_user(admin, "app", databases=GRANTS)
    for arguments, expected in ((["read"], ("read", GRANTS)), (["write", "--database", "hr=read"], ("write", {"hr": "read"})),
                                (["read", "--all-databases"], ("read", {}))):
        if is_stopped:
            assert node.stop() == 0
            tool_ok("user", "role", "app", *arguments, "--data-dir", str(node.data))
            node.start()
        else:
            tool_ok("user", "role", "app", *arguments, "--port", str(node.port), env=AS_ROOT)
        with log_in(node, "root") as admin:
            assert access(admin) == expected
    for arguments in (["admin"], ["read", "--all-databases"]):
        assert tool("user", "role", "app", *arguments, "--database", "hr=read", "--data-dir", str(node.data)).returncode == 64


def test_other_collections_are_hidden(shop):
    _, admin, app = shop
    for name in ("orders", "secrets"):
        admin.ok(wire.OPEN_CHANNEL, collection=name, name="c")
    assert app.ok(wire.LIST_DATABASES)["databases"] == ["shop"]
    assert app.ok(wire.LIST_COLLECTIONS)["collections"] == ["orders", "products"]
    for kind, request in ((wire.LIST_CHANNELS, {}), (wire.LIST_CHANNELS, {"all_databases": True}), (wire.COLLECTION_LOAD, {})):
        assert "orders" in (text := str(app.ok(kind, request))) and "secrets" not in text


def test_a_stream_hides_a_new_name_and_ends_with_its_grant(shop):
    _, admin, app = shop
    assert app.ask(wire.SUBSCRIBE_CHANGES, {"collection": "products"}, request_id=1).type == wire.SUCCESS
    admin.ok(wire.RENAME_COLLECTION, collection="products", to="hidden")
    event = app.recv()
    assert event.type == CHANGE_EVENT and "drop" in str(event.value) and "hidden" not in str(event.value)
    admin.ok(wire.ALTER_USER, username="app", databases={"shop/orders": "read"})
    admin.ok(wire.CREATE, collection="products", data={})
    assert app.recv().value.items() >= {"code": "SUBSCRIPTION_LOST", "reason": "forbidden"}.items()


def test_a_running_join_ends_with_the_grant_on_its_other_collection(shop):
    node, admin, _ = shop
    with log_in(node, "app", features=["stream", "request_id"]) as app:
        app.send(wire.AGGREGATE, {"collection": "orders", "pipeline": joins("products")[2:3], "stream": True, "batch_size": 1},
                 request_id=1)
        stream = app.recv().value["stream"]
        assert [app.recv().type for _ in range(2)] == [wire.STREAM_CHUNK] * 2
        admin.ok(wire.ALTER_USER, username="app", databases={"shop/orders": "read"})
        assert app.ask(wire.CURSOR_CREDIT, {"stream": stream, "credit": 1}).code == "FORBIDDEN"


def test_the_command_line_grants_and_malformed_grants_are_refused(shop):
    node, admin, _ = shop
    tool_ok("user", "role", "app", "write_data", "--database", "shop=read", "--database", "shop/orders=write_data", "--port", str(node.port),
            env={"NEXADB_USER": "root", "NEXADB_PASSWORD": PASSWORD})
    with log_in(node, "app") as app:
        assert [app.ask(wire.CREATE, {"collection": name, "data": {}}).code for name in ("orders", "secrets")] == [None, "FORBIDDEN"]
        assert app.ok(wire.COUNT, collection="secrets")["count"] == 3
    for name in ("shop/", "/orders", "shop/a/b", "shop/*"):
        assert admin.ask(wire.ALTER_USER, {"username": "app", "databases": {name: "read"}}).code == "BAD_REQUEST"
