"""Grants, API keys, limits, named consumers, ingest channels, remembered updates, and a backup of
one database.

The tenant `early` is in tables, and `late` only in the log of a node that was killed.
"""
from pathlib import Path

import wire
from node import Node, Report, tool

from . import Probed, Sessions, between, check_sessions, contains

ADMIN = {"username": "ann", "password": "released ann 1"}
AS_ADMIN = {"NEXADB_USER": ADMIN["username"], "NEXADB_PASSWORD": ADMIN["password"]}
TENANTS = ("early", "late")
LIMITS = {"max_stored_bytes": 10**9, "max_connections": 50, "max_streams": 1, "max_request_ms": 90_000}
VALIDATOR = {"$jsonSchema": {"required": ["total"]}}
#: Longer than anybody will run these checks.
YEARS_50 = 50 * 365 * 86_400
FORBIDDEN = {"code": "FORBIDDEN"}
#: A write that is permitted, and leaves the data as it is.
TAKEN = {"code": "DUPLICATE"}


def add_user(link: wire.Wire, name: str, role: str, **fields: object) -> dict:
    """Returns the login by its API key."""
    made = link.ask(wire.CREATE_USER, {"username": name, "password": f"released {name}", "role": role, **fields})
    return {"api_key": made["api_key"]}


def add_grants(link: wire.Wire, sessions: Sessions, tenant: str) -> None:
    """Each user may do what its role and grants allowed, and no more."""
    def rights(login: dict, reads: str, writes: str, alters: bool = False) -> None:
        session = sessions.open(login)
        for database, name in ((tenant, "orders"), (tenant, "notes"), ("default", "notes")):
            place = {"database": database}
            label = name if database == tenant else "other"
            session.probe(f"read of {label}", wire.READ, name, {**place, "key": "a"},
                          {"document": {"_id": "a"}} if label in reads else FORBIDDEN)
            session.probe(f"write to {label}", wire.CREATE, name, {**place, "data": {"_id": "a", "total": 1}},
                          TAKEN if label in writes else FORBIDDEN)
        session.probe("change of the catalog", wire.ALTER_COLLECTION, "orders",
                      {"database": tenant, "validator": VALIDATOR}, {"collection": "orders"} if alters else FORBIDDEN)

    everything = "orders notes other"
    rights(add_user(link, f"{tenant}_reader", "read"), everything, "")
    rights(add_user(link, f"{tenant}_writer", "write_data"), everything, everything)
    rights(add_user(link, f"{tenant}_owner", "write", databases={tenant: "write"}), "orders notes", "orders notes", True)
    rights(add_user(link, f"{tenant}_clerk", "write", databases={tenant: "read", f"{tenant}/orders": "write_data"}),
           "orders notes", "orders")
    rights(add_user(link, f"{tenant}_guest", "read", databases={f"{tenant}/notes": "write"}), "notes", "")
    lifted = add_user(link, f"{tenant}_lifted", "write", databases={tenant: "read"})
    link.ask(wire.ALTER_USER, {"username": f"{tenant}_lifted", "all_databases": True})
    rights(lifted, everything, everything, True)


def add_keys(link: wire.Wire, sessions: Sessions, tenant: str) -> None:
    """Keys that are valid, replaced, in their overlap, and expired by the time of the check."""
    name = f"{tenant}_rotated"

    def rotate(**fields: int) -> dict:
        return {"api_key": link.ask(wire.ALTER_USER, {"username": name, "new_api_key": True, **fields})["api_key"]}

    replaced = add_user(link, name, "read")
    previous = rotate(api_key_ttl_s=YEARS_50)
    current = rotate(api_key_ttl_s=YEARS_50, api_key_overlap_s=YEARS_50 // 2)
    for login in (previous, current, {"username": name, "password": f"released {name}"}):
        sessions.open(login, {"username": name})
    for login in (replaced, add_user(link, f"{tenant}_expired", "read", api_key_ttl_s=1)):
        sessions.open(login, {"code": "UNAUTHENTICATED"})
    created = link.ask(wire.LIST_USERS, {})["users"][name]["created_at"]
    sessions.open(ADMIN).probe("expiry of keys", wire.LIST_USERS, None, {}, {"users": {name: {
        "api_key_expires_at": between(created + YEARS_50 - 1, created + YEARS_50 + 600),
        "previous_api_key_expires_at": between(created + YEARS_50 // 2 - 1, created + YEARS_50 // 2 + 600)}}})


def add_limits(link: wire.Wire, sessions: Sessions, tenant: str) -> None:
    link.ask(wire.ALTER_DATABASE, {"database": tenant, "limits": LIMITS})
    limited = add_user(link, f"{tenant}_limited", "read", limits={"max_streams": 2})
    admin = sessions.open(ADMIN)
    admin.probe("limits of a database", wire.GET_DATABASE_STATS, None, {"database": tenant}, {"limits": LIMITS})
    admin.probe("limits of a user", wire.LIST_USERS, None, {},
                {"users": {f"{tenant}_limited": {"limits": {"max_streams": 2}}}})
    # The second exceeds the database's limit, and the fourth the user's.
    for number, database in enumerate((tenant, tenant, "default", "default")):
        sessions.open(limited).probe(f"a stream of {database}", wire.SUBSCRIBE_CHANGES, "quiet", {"database": database},
                                     {"code": "QUOTA_EXCEEDED"} if number % 2 else {"subscribed": True})


def add_channel(link: wire.Wire, session: Probed, database: str) -> None:
    """The owner repeats its last batch, and then continues."""
    channel = {"database": database, "name": "feed"}
    fenced, owner = (link.ask(wire.OPEN_CHANNEL, {**channel, "collection": "fed"})["owner"] for _ in range(2))

    def batch(sequence: int, *keys: int) -> dict:
        return {**channel, "owner": owner, "sequence": sequence, "source_offset": f"line {sequence}",
                "dead_letters": "rejects", "documents": [{"_id": key} for key in keys]}

    for fields in (batch(1, 1, 2), batch(2, 2, 3)):
        link.ask(wire.CHANNEL_WRITE, {"collection": "fed", **fields})
    state = {"sequence": 2, "source_offset": "line 2", "written": 3, "rejected": 1}
    session.probe("channels", wire.LIST_CHANNELS, "fed", {"database": database}, {"channels": [{"name": "feed", **state}]})
    session.probe("repeated batch", wire.CHANNEL_WRITE, "fed", batch(2, 2, 3), {**state, "repeated": True})
    session.probe("fenced owner", wire.CHANNEL_WRITE, "fed", {**batch(3, 9), "owner": fenced}, {"code": "CHANNEL_FENCED"})
    session.probe("next batch", wire.CHANNEL_WRITE, "fed", batch(3, 4), {"written": 4, "repeated": False})
    session.probe("fed documents", wire.QUERY, "fed", {"database": database, "sort": "_id"},
                  {"documents": [{"_id": key} for key in (1, 2, 3, 4)]})
    session.probe("dead letters", wire.COUNT, "rejects", {"database": database}, {"count": 1})


def add_repeats(link: wire.Wire, session: Probed, tenant: str) -> None:
    """A client that lost a response repeats its write after the upgrade. None is applied twice."""
    place = {"database": tenant}
    link.ask(wire.BATCH_WRITE, {**place, "collection": "counters", "documents": [{"_id": key, "n": 0} for key in "abcde"]})
    for name in ("blue", "green"):
        link.ask(wire.CREATE, {"database": f"{tenant}_{name}", "collection": "colour", "data": {"_id": name}})
    add = {"updates": {"$inc": {"n": 1}}}
    for number, (kind, collection, fields, expected) in enumerate((
        (wire.UPDATE, "counters", {"key": "a", **add}, {"document_id": "a"}),
        (wire.UPDATE, "counters", {"key": "f", "upsert": True, **add}, {"document_id": "f"}),
        (wire.UPDATE_BY_FILTER, "counters", {"filters": {"_id": "b"}, "return": "after", **add}, {"document": {"n": 1}}),
        (wire.UPDATE_BY_FILTER, "counters", {"filters": {"_id": {"$in": ["b", "c"]}}, "many": True, **add}, {"modified": 2}),
        (wire.DELETE_BY_FILTER, "counters", {"filters": {"n": 0}, "sort": "_id", "return": "before"}, {"document": {"_id": "d"}}),
        (wire.RENAME_DATABASE, None, {"database": f"{tenant}_blue", "to": f"{tenant}_green", "swap": True}, {}),
    )):
        fields = {**place, **fields, "op_id": tenant.encode().ljust(23) + bytes([number])}
        response = link.ask(kind, {"collection": collection, **fields})
        assert contains(response, expected), response
        session.probe(f"repeat of write {number}", kind, collection, fields, expected or {"database": response["database"]})
    session.probe("counters", wire.QUERY, "counters", {**place, "sort": "_id"},
                  {"documents": [{"_id": key, "n": n} for key, n in zip("abcef", (1, 2, 1, 0, 1), strict=True)]})
    session.probe("swapped once", wire.QUERY, "colour", {"database": f"{tenant}_blue"}, {"documents": [{"_id": "green"}]})


def add_consumer(link: wire.Wire, tenant: str) -> list[dict]:
    """Returns the events that the consumer has not acknowledged."""
    orders, consumer = wire.named(f"{tenant}/orders"), {"database": tenant, "name": "billing"}
    link.ask(wire.CREATE_CONSUMER, consumer)
    link.ask(wire.CREATE, {**orders, "data": {"_id": "b", "total": 2}})
    link.ask(wire.ADVANCE_CONSUMER, {**consumer, "to_end": True})
    link.ask(wire.UPDATE, {**orders, "key": "b", "updates": {"total": 3}})
    link.ask(wire.DELETE, {**orders, "key": "b"})
    return [{"operationType": "update", "fullDocument": {"total": 3}, "fullDocumentBeforeChange": {"total": 2}},
            {"operationType": "delete", "fullDocumentBeforeChange": {"total": 3}}]


def make(binary: str, folder: Path) -> dict:
    sessions, extracted, events = Sessions(), Sessions(), {}
    with Node(binary, folder / "data") as running:
        with wire.Wire(running.port, client="make_data") as link:
            link.ask(wire.CREATE_USER, {**ADMIN, "role": "admin"})
        with wire.Wire(running.port, features=["op_id"], **ADMIN) as link:
            link.ask(wire.CREATE, {"collection": "notes", "data": {"_id": "a"}})
            for tenant in TENANTS:
                orders = wire.named(f"{tenant}/orders")
                link.ask(wire.CREATE_COLLECTION, {**orders, "validator": VALIDATOR, "before_images": True})
                link.ask(wire.CREATE_INDEX, {**orders, "name": "totals", "keys": "total"})
                for name in ("orders", "notes"):
                    link.ask(wire.CREATE, {**orders, "collection": name, "data": {"_id": "a", "total": 1}})
                for add in (add_keys, add_grants, add_limits):
                    add(link, sessions, tenant)
                channel = sessions.open(ADMIN)
                add_channel(link, channel, tenant)
                add_repeats(link, sessions.open(ADMIN), tenant)
                events[tenant] = add_consumer(link, tenant)
                if tenant == "early":
                    alone = extracted.open({})
                    alone.probes += channel.probes[1:]
                    probe_extracted(alone, tenant)
                    for command in (("backup", "create", folder / "backup", "--database", tenant, "--name", "one"), ("compact",)):
                        done = tool(binary, *command, "--port", running.port, **AS_ADMIN)
                        assert done.returncode == 0, done.stderr
        running.kill()
    return {"sessions": sessions.probes(), "extracted": extracted.probes(), "events": events}


def probe_extracted(session: Probed, tenant: str) -> None:
    """A backup of one database has its indexes, validators and limits, and nothing of others."""
    place = {"database": tenant}
    session.probe("limits", wire.GET_DATABASE_STATS, None, place, {"limits": LIMITS})
    session.probe_index("orders", "totals", {**place, "filters": {"total": 1}, "hint": "totals"}, ["a"])
    session.probe("validator", wire.CREATE, "orders", {**place, "data": {}}, {"rule": "required"})
    session.probe("another database", wire.COUNT, "notes", {}, {"count": 0})


def check_consumer(report: Report, port: int, tenant: str, events: list[dict]) -> None:
    consumer = {"database": tenant, "name": "billing"}
    with wire.Wire(port, **ADMIN) as link, wire.Wire(port, **ADMIN) as stream:
        found = link.ask(wire.CREATE_CONSUMER, consumer)
        report.equal(found["created"], False, f"{tenant}: the consumer is new")
        stream.ask(wire.SUBSCRIBE_CHANGES, {**wire.named(f"{tenant}/orders"), "resume_after": found["resume_token"]})
        received = [stream.receive()[1] for _ in events]
        report.check(contains(received, events), f"{tenant}: the consumer's events: {received}")
        advanced = link.ask(wire.ADVANCE_CONSUMER, {**consumer, "resume_after": received[-1]["resume_token"]})
        report.equal(advanced["advanced"], True, f"{tenant}: the consumer advances")


def check(report: Report, binary: str, folder: Path, content: dict) -> None:
    with Node(binary, folder / "data") as running:
        check_sessions(report, running.port, content["sessions"], "tenants")
        for tenant, events in content["events"].items():
            check_consumer(report, running.port, tenant, events)
        report.equal(running.stop(), 0, "tenants: exit code")
    for command in (("check", "--quiet", folder / "data"), ("backup", "verify", folder / "backup"),
                    ("backup", "restore", folder / "backup", "one", folder / "restored")):
        done = tool(binary, *command)
        report.check(done.returncode == 0, f"tenants: {command[:2]}: {done.stdout[-300:]}{done.stderr[-300:]}")
    with Node(binary, folder / "restored") as running:
        check_sessions(report, running.port, content["extracted"], "backup of one database")
