"""A grant belongs to a database, and not to its name."""
from collections.abc import Iterator

import pytest

from rig import wire
from rig.gateway import Http, basic
from rig.node import Node, tool_ok
from rig.tenants import PASSWORD, add_user, log_in, secure

ORDERS = {"database": "shop", "collection": "orders"}


@pytest.fixture
def node(make_node) -> Node:
    return make_node("node", "--http-port", "0").start()


@pytest.fixture
def admin(node: Node) -> Iterator[wire.Wire]:
    with secure(node) as link:
        link.ok(wire.CREATE, ORDERS, data={"_id": "first"})
        yield link


def rights(admin: wire.Wire, name: str) -> tuple[dict, bool]:
    listed = admin.ok(wire.LIST_USERS)["users"][name]
    return listed["database_permissions"], listed.get("no_access", False)


@pytest.mark.parametrize("grant", ["shop", "shop/orders"])
def test_the_users_of_a_dropped_database_cannot_open_or_create_its_successor(node: Node, admin: wire.Wire, grant: str) -> None:
    add_user(admin, "app", databases={grant: "write", "shopping": "read"})
    with log_in(node, "app") as app:
        assert app.ok(wire.COUNT, ORDERS)["count"] == 1
        admin.ok(wire.DROP_DATABASE, database="shop")
        assert app.ask(wire.CREATE, ORDERS | {"data": {}}).code == "FORBIDDEN"
        admin.ok(wire.CREATE, ORDERS, data={"_id": "second"})
        assert app.ask(wire.COUNT, ORDERS).code == "FORBIDDEN"
        assert rights(admin, "app") == ({"shopping": "read"}, False)
        admin.ok(wire.ALTER_USER, username="app", databases={grant: "write"})
        assert app.ok(wire.COUNT, ORDERS)["count"] == 1


def test_a_user_that_loses_its_last_grant_has_access_to_nothing(node: Node, admin: wire.Wire) -> None:
    add_user(admin, "app", databases={"shop": "write"})
    admin.ok(wire.CREATE, database="depot", collection="orders", data={})
    admin.ok(wire.DROP_DATABASE, database="shop")
    admin.ok(wire.ALTER_USER, username="app", role="write_data")
    assert rights(admin, "app") == ({}, True) and rights(admin, "root") == ({}, False)
    node.stop()
    node.start()
    with log_in(node, "app", database="") as app:
        for database in ("shop", "depot", "default"):
            assert app.ask(wire.COUNT, ORDERS | {"database": database}).code == "FORBIDDEN"
        assert app.ask(wire.SUBSCRIBE_CHANGES, {}).code == "FORBIDDEN"
        assert app.ok(wire.LIST_DATABASES)["databases"] == []
    listed = tool_ok("user", "list", "--port", str(node.port), env={"NEXADB_USER": "root", "NEXADB_PASSWORD": PASSWORD})
    assert listed.stdout.splitlines()[0].split(None, 2) == ["app", "write_data", "(no database)"]
    assert Http(node, Authorization=basic("app", PASSWORD))("GET", "/auth/session")[1]["no_access"] is True
    with log_in(node, "root") as root:
        root.ok(wire.ALTER_USER, username="app", all_databases=True)
        assert rights(root, "app") == ({}, False)


def test_a_grant_for_a_missing_database_is_that_of_the_first_one(node: Node, admin: wire.Wire) -> None:
    add_user(admin, "app", databases={"later": "write"})
    later = ORDERS | {"database": "later"}
    with log_in(node, "app") as app:
        app.ok(wire.CREATE, later, data={})
        admin.ok(wire.DROP_DATABASE, database="later")
        assert app.ask(wire.CREATE, later | {"data": {}}).code == "FORBIDDEN"


def test_an_application_that_resets_its_own_database_keeps_its_grant(node: Node, admin: wire.Wire) -> None:
    """Only an admin may drop a database, so a test suite with a grant drops its collections."""
    add_user(admin, "app", databases={"shop": "write"})
    with log_in(node, "app") as app:
        assert app.ask(wire.DROP_DATABASE, {"database": "shop"}).code == "FORBIDDEN"
        app.ok(wire.DROP_COLLECTION, ORDERS)
        app.ok(wire.CREATE, ORDERS, data={"_id": "first"})


@pytest.mark.parametrize("swaps", [False, True])
def test_grants_stay_with_a_name_whose_database_is_replaced(node: Node, admin: wire.Wire, swaps: bool) -> None:
    add_user(admin, "app", databases={"shop": "read"})
    admin.ok(wire.CREATE, ORDERS, database="restored", data={"_id": "restored"})
    if swaps:
        admin.ok(wire.RENAME_DATABASE, database="restored", to="shop", swap=True)
    else:
        admin.ok(wire.RENAME_DATABASE, database="shop", to="damaged")
        admin.ok(wire.RENAME_DATABASE, database="restored", to="shop")
    admin.ok(wire.DROP_DATABASE, database="restored" if swaps else "damaged")
    with log_in(node, "app") as app:
        assert app.ok(wire.READ, ORDERS, key="restored")["_id"] == "restored"
