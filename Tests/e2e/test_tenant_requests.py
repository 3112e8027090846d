"""Every request of the request table against the roles, the grants on collections and the limits.

The expected results follow from a request's permission and fields, and from the lists below.
"""
import functools
import json
import sys

import pytest

from rig import wire
from rig.node import ROOT, Node
from rig.tenants import add_user, limit, log_in, secure
from rig.waiting import wait_until

sys.path.insert(0, str(ROOT / "Tests/scripts"))
from requestgen.load import load  # noqa: E402

REQUESTS = [each for each in load(ROOT / "Sources/Protocol/NexaWire/Table").requests if each.permission != "none"]
RANKS = {name: rank for rank, name in enumerate(["login", "read", "write_data", "write", "admin"])}
#: They concern the node, or a snapshot of it, and no database.
OF_THE_NODE = {"LIST_DATABASES", "BEGIN", "LEASE_SNAPSHOT", "LIST_CHANNELS"}
#: They need a grant on a whole database.
OF_A_DATABASE = {"CREATE_DATABASE", "GET_DATABASE_STATS", "GET_VECTORS", "CREATE_CONSUMER", "ADVANCE_CONSUMER", "DROP_CONSUMER",
                 "LIST_CONSUMERS"}
#: The writes that a database at its storage limit still accepts.
WITHOUT_GROWTH = {"DELETE", "DELETE_BY_FILTER", "DROP_COLLECTION", "DROP_INDEX", "DROP_CHANNEL", "DROP_CONSUMER", "ALTER_COLLECTION",
                  "ALTER_INDEX", "RENAME_COLLECTION", "OPEN_CHANNEL", "CREATE_CONSUMER", "ADVANCE_CONSUMER", "CREATE_DATABASE",
                  "CREATE_COLLECTION", "CREATE_INDEX", "BUILD_HNSW_INDEX"}
#: Their filter is not evaluated within the request.
KEEPING_A_FILTER = {"SUBSCRIBE_CHANGES", "CREATE_INDEX"}
#: A billion steps for each document.
ENDLESS = {"$expr": {"$lt": [functools.reduce(
    lambda body, _: {"$reduce": {"input": {"$range": [0, 1_000]}, "initialValue": 0, "in": {"$add": ["$$value", body]}}}, range(3), "$n"), 0]}}
each_request = pytest.mark.parametrize("entry", REQUESTS, ids=lambda each: each.name)


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("tenants") / "node", "--memory", "64MiB", "--durability", "os") as node, secure(node) as admin:
        for role in ("read", "write_data", "write"):
            add_user(admin, role, role)
            add_user(admin, f"{role}_on_mine", databases={"shop/mine": role, "shop/result": role})
        for database in ("full", "crowded"):
            admin.ok(wire.CREATE, database=database, collection="kept", data={"text": "x" * 100})
        limit(admin, "full", max_stored_bytes=50)
        limit(admin, "crowded", max_connections=1)
        for database in ("streaming", "hurried"):
            admin.ok(wire.CREATE, database=database, collection="kept", data={"n": 1, "body": "red mugs", "vector": [1, 0]})
        admin.ok(wire.CREATE_INDEX, database="hurried", collection="kept", keys={"body": 1}, text={})
        limit(admin, "streaming", max_streams=1)
        limit(admin, "hurried", max_request_ms=50)
        add_user(admin, "holder")
        with log_in(node, "holder", database="crowded") as holder:
            holder.ok(wire.COUNT, collection="kept")
            holder.ok(wire.SUBSCRIBE_CHANGES, database="streaming", collection="kept")
            wait_until(lambda: admin.ask(wire.CREATE, {"database": "full", "collection": "kept", "data": {}}).code, "the limit")
            yield node


def respond(node, user, entry, database="shop", collection="mine", **more):
    """Sends the table's example for these names, on a new connection."""
    request = json.loads(entry.example)
    request.pop("database", None)
    if entry.field("database") and entry.name != "LIST_DATABASES":
        request["database"] = database
    if entry.field("collection") and entry.name not in OF_A_DATABASE:
        request["collection"] = collection
    request |= {"RENAME_COLLECTION": {"to": "result"}, "MATERIALIZE": {"pipeline": [{"$merge": "result"}]},
                "BATCH_WRITE": {"operations": None, "documents": [{}]}, "CHANGE_PASSWORD": {"username": user, "new_password": "made-up"},
                "CURSOR_CREDIT": {"stream": "malformed, so that it has a response"}}.get(entry.name, {})
    with log_in(node, user, database=database, features=["compact", "transactions", "stream"]) as link:
        return link.ask(entry.byte, request | more)


@each_request
@pytest.mark.parametrize("role", ["read", "write_data", "write"])
def test_a_role_permits_the_requests_of_its_rank(served, entry, role):
    assert (respond(served, role, entry).code == "FORBIDDEN") == (RANKS[entry.permission] > RANKS[role])


@each_request
@pytest.mark.parametrize("role", ["read", "write_data", "write"])
def test_a_grant_on_a_collection_permits_the_requests_of_its_rank_there_and_none_elsewhere(served, entry, role):
    is_above = RANKS[entry.permission] > RANKS[role] or entry.name in OF_A_DATABASE
    names_collection = entry.field("collection") is not None and entry.permission != "login"
    names_database = entry.permission != "login" and entry.name not in OF_THE_NODE - {"LIST_CHANNELS"}
    results = [respond(served, f"{role}_on_mine", entry, *names).code == "FORBIDDEN"
               for names in (("shop", "mine"), ("shop", "other"), ("payroll", "mine"))]
    assert results == [is_above, is_above or names_collection, is_above or names_database]


@each_request
def test_a_full_database_refuses_only_what_adds_data(served, entry):
    response = respond(served, "write", entry, "full")
    is_refused = entry.permission in ("write_data", "write") and entry.name not in WITHOUT_GROWTH
    assert (response.code == "QUOTA_EXCEEDED") == is_refused, response.value
    if is_refused:
        assert (response.value["setting"], response.value["limit"], response.value["database"]) == ("max_stored_bytes", 50, "full")


@each_request
def test_a_connection_beyond_the_limit_of_a_database_is_refused_every_request_there(served, entry):
    response = respond(served, "write", entry, "crowded")
    is_refused = entry.permission in ("read", "write_data", "write") and entry.name not in OF_THE_NODE - {"LIST_CHANNELS"}
    assert (response.code == "QUOTA_EXCEEDED") == is_refused, response.value
    if is_refused:
        assert (response.value["setting"], response.value["limit"], response.value["database"]) == ("max_connections", 1, "crowded")


@each_request
def test_a_database_at_its_limit_of_streams_refuses_only_what_opens_one(served, entry):
    with log_in(served, "root", database="streaming") as admin:
        admin.insert("mine", [{"name": "Ann", "age": 31}] * 3)
    is_cursor = entry.field("stream") is not None and entry.permission == "read"
    more = {"stream": True, "batch_size": 1} | ({"pipeline": []} if entry.field("pipeline") else {}) if is_cursor else {}
    response = respond(served, "write", entry, "streaming", **more)
    assert (response.code == "QUOTA_EXCEEDED") == (is_cursor or entry.name == "SUBSCRIBE_CHANGES"), response.value
    if response.code == "QUOTA_EXCEEDED":
        assert (response.value["setting"], response.value["limit"], response.value["database"]) == ("max_streams", 1, "streaming")


@pytest.mark.parametrize("entry", [each for each in REQUESTS if (each.field("filters") or each.field("pipeline")) and each.name not in KEEPING_A_FILTER],
                         ids=lambda each: each.name)
def test_the_time_limit_ends_every_request_that_evaluates_a_filter(served, entry):
    stages = [{"$match": ENDLESS}] + [{"$merge": "result"}] * (entry.name == "MATERIALIZE")
    more = {"filters": ENDLESS} if entry.field("filters") else {"pipeline": stages}
    response = respond(served, "write", entry, "hurried", "kept", **more)
    assert (response.code, response.value.get("setting"), response.value.get("limit")) == ("TIMEOUT", "max_request_ms", 50), response.value
