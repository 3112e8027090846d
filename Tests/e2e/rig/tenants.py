"""Users and limits for the tests of tenants."""
from . import wire

PASSWORD = "made-up"
CHANGE_EVENT = 0x90


def log_in(node, user: str, **fields) -> wire.Wire:
    link = node.wire()
    link.connect(**{"username": user, "password": PASSWORD, "dialect": "plain", "database": "shop", **fields})
    return link


def secure(node) -> wire.Wire:
    """Creates the admin `root`, and returns its connection to the database `shop`."""
    with node.wire() as link:
        link.ok(wire.CREATE_USER, username="root", password=PASSWORD, role="admin")
    return log_in(node, "root")


def add_user(admin: wire.Wire, name: str, role: str = "write", **fields) -> None:
    admin.ok(wire.CREATE_USER, username=name, password=PASSWORD, role=role, **fields)


def limit(admin: wire.Wire, database: str = "shop", **limits: int) -> None:
    admin.ok(wire.ALTER_DATABASE, database=database, limits=limits)
