"""RENAME_DATABASE."""
import os
import select
from concurrent.futures import ThreadPoolExecutor

import pytest

from rig import wire
from rig.changes import Watcher
from rig.gateway import Http
from rig.node import tool_ok
from rig.tenants import add_user, limit, log_in, secure
from rig.waiting import wait_until


def contents(link):
    return {database: {name: [each["_id"] for each in link.ok(wire.QUERY, database=database, collection=name)]
                       for name in link.ok(wire.LIST_COLLECTIONS, database=database)["collections"]}
            for database in link.ok(wire.LIST_DATABASES)["databases"] if database != "default"}


def populate(link):
    for database, collection in (("shop", "orders"), ("shop", "items"), ("spare", "orders")):
        link.ok(wire.CREATE, database=database, collection=collection, data={"_id": database, "n": 1})


def test_followers_restarts_and_a_new_leader_have_the_renames_and_the_repeat_of_one_is_harmless(cluster):
    members = cluster(3)
    swap = {"database": "store", "to": "spare", "swap": True, "op_id": os.urandom(24), "w": "majority"}
    with members.leader_wire() as link:
        populate(link)
        link.ok(wire.CREATE_INDEX, database="shop", collection="items", keys={"n": 1}, unique=True)
        limit(link, max_streams=7)
        link.ok(wire.RENAME_DATABASE, database="shop", to="store")
        link.ok(wire.RENAME_DATABASE, swap)
    members.failover()
    with members.leader_wire() as link:
        link.ok(wire.RENAME_DATABASE, swap)
        assert link.ask(wire.RENAME_DATABASE, {**swap, "swap": False}).code == "BAD_REQUEST"
        assert link.ask(wire.CREATE, {"database": "spare", "collection": "items", "data": {"n": 1}}).type == wire.DUPLICATE
    members.wait_caught_up()
    for node in members.nodes:
        with node.wire() as link:
            assert contents(link) == {"store": {"orders": ["spare"]}, "spare": {"items": ["shop"], "orders": ["shop"]}}
            assert [link.ok(wire.GET_DATABASE_STATS, database=each).get("limits") for each in ("store", "spare")] == [{"max_streams": 7}, None]


@pytest.mark.parametrize("moves", [False, True])
def test_grants_move_only_on_request(make_node, moves):
    node = make_node().start()
    with secure(node) as admin:
        populate(admin)
        add_user(admin, "app", databases={"shop": "read", "shop/items": "write", "shopping": "read"})
        with log_in(node, "app") as app:
            message = admin.ok(wire.RENAME_DATABASE, database="shop", to="store", move_grants=moves)["message"]
            assert ("1 user has grants on 'shop'" in message) != moves
            assert app.ask(wire.CREATE, {"database": "store", "collection": "items", "data": {}}).code == (None if moves else "FORBIDDEN")
    node.stop()
    with log_in(node.start(), "root") as admin:
        name = "store" if moves else "shop"
        assert admin.ok(wire.LIST_USERS)["users"]["app"]["database_permissions"] == {name: "read", f"{name}/items": "write", "shopping": "read"}


def test_refusals_name_their_cause_and_change_nothing(make_node):
    with make_node().start().wire() as link:
        populate(link)
        link.ok(wire.CREATE_COLLECTION, database="half", collection=f"nexadb_restoring_{'0' * 16}_{'f' * 16}")
        before = contents(link)
        for fields, code, words in [
                ({"to": "spare"}, "CONFLICT", "swap"), ({"to": "default"}, "CONFLICT", "exists"), ({"to": "shop"}, "BAD_REQUEST", "own name"),
                ({}, "BAD_REQUEST", "'to' is missing"), ({"to": "a/b"}, "BAD_REQUEST", "database name"), ({"to": 1}, "BAD_REQUEST", "string"),
                ({"to": "new", "swap": True}, "NO_SUCH_DATABASE", "new"), ({"database": "gone", "to": "new"}, "NO_SUCH_DATABASE", "gone"),
                ({"database": "default", "to": "new"}, "BAD_REQUEST", "swap"), ({"to": "spare", "swap": 1}, "BAD_REQUEST", "true or false"),
                ({"to": "spare", "swap": True, "move_grants": True}, "BAD_REQUEST", "combined"),
                ({"to": "half", "swap": True}, "CONFLICT", "restore"), ({"database": "half", "to": "new"}, "CONFLICT", "restore"),
                ({"to": "spare", "drop_target": True}, "BAD_REQUEST", "drop_target")]:
            response = link.ask(wire.RENAME_DATABASE, {"database": "shop", **fields})
            assert response.code == code and words in response.value["error"], (fields, response.value)
        assert contents(link) == before


def test_the_events_of_a_swap_can_be_applied_one_by_one_on_every_member_and_after_a_restart(cluster):
    members = cluster(2)
    with members.leader_wire() as link:
        start = link.ok(wire.SUBSCRIBE_CHANGES, collection="none")["resume_token"]
        populate(link)
        link.ok(wire.RENAME_DATABASE, database="spare", to="shop", swap=True)
        link.ok(wire.CREATE, database="shop", collection="orders", data={"_id": "later"})
        link.ok(wire.RENAME_DATABASE, database="spare", to="store")
        expected = contents(link)

    def mirrored(node):
        mirror = {}
        with Watcher(node, resume_after=start) as watcher:
            for event in watcher.wait(lambda events: events and events[-1]["operationType"] == "dropDatabase", "the last event")[:-1]:
                collections = mirror.setdefault(event["ns"]["db"], {})
                if event["operationType"] == "insert":
                    collections.setdefault(event["ns"]["coll"], []).append(event["documentKey"]["_id"])
                else:
                    target = mirror.setdefault(event["to"]["db"], {})
                    assert event["to"]["coll"] not in target, event
                    target[event["to"]["coll"]] = collections.pop(event["ns"]["coll"])
        return {database: {name: sorted(ids) for name, ids in collections.items()} for database, collections in mirror.items() if collections}

    members.wait_caught_up()
    assert [mirrored(node) for node in members.nodes] == [expected] * 2
    members[1].stop()
    members[1].start()
    members.wait_followers(members[1])
    assert mirrored(members[1]) == expected


@pytest.mark.parametrize(("database", "other"), [("shop", "spare"), ("spare", "shop")])
def test_a_live_query_gets_the_documents_of_the_other_database(make_node, database, other):
    node = make_node().start()
    with node.wire() as link:
        populate(link)
        with Watcher(node, database=database, collection="orders", live=True) as watcher:
            watcher.count(2)
            link.ok(wire.RENAME_DATABASE, database="spare", to="shop", swap=True)
            events = [(each["operationType"], each.get("documentKey", {}).get("_id")) for each in watcher.count(5)]
    assert events == [("insert", database), ("ready", None), ("dropCollection", None), ("insert", other), ("ready", None)]


@pytest.mark.parametrize("stage", ["$out", "$merge"])
@pytest.mark.parametrize("swap", [False, True])
def test_a_pipeline_does_not_write_into_the_database_that_takes_its_name(make_node, stage, swap):
    node = make_node().start()
    with node.wire(timeout=120) as link, node.wire() as admin:
        # The pipeline grows until the rename comes before its only row.
        for size in (40, 80, 160, 320, 640):
            old, new = f"old{size}", f"new{size}"
            for database in (old, new) if swap else (old,):
                admin.ok(wire.CREATE, database=database, collection=database, data={"_id": 1})
            slow = [{"$set": {"n": {"$range": [0, size]}}}, {"$unwind": "$n"}] * 3 + [{"$count": "n"}]
            link.send(wire.MATERIALIZE, {"database": old, "collection": old, "pipeline": [*slow, {stage: "result"}]})
            wait_until(lambda: select.select([link.socket], [], [], 0)[0]
                       or any(each["documents_examined"] for each in admin.ok(wire.LIST_OPERATIONS)["operations"]), "the start")
            admin.ok(wire.RENAME_DATABASE, database=old, to=new, swap=swap)
            response, found = link.recv(), contents(admin)
            assert found.get(old) == ({new: [1]} if swap else None)
            if response.code == "CONFLICT":
                break
        assert f"'{old}' was renamed" in response.value["error"] and found[new] == {old: [1]}


def test_reads_and_writes_during_swaps_find_one_of_the_two_databases(make_node):
    node = make_node("node", "--durability", "os").start()

    def swap():
        with node.wire() as link:
            for _ in range(300):
                link.ok(wire.RENAME_DATABASE, database="spare", to="shop", swap=True)

    with node.wire() as link, ThreadPoolExecutor(1) as pool:
        populate(link)
        swaps, written = pool.submit(swap), 0
        while not swaps.done():
            link.ok(wire.CREATE, database="shop", collection="orders", data={})
            written += 1
            assert link.ok(wire.COUNT, database="shop", collection="orders", filters={"n": 1})["count"] == 1
        swaps.result()
        assert sum(link.ok(wire.COUNT, database=each, collection="orders")["count"] for each in ("shop", "spare")) == written + 2


def test_the_shell_and_http_rename(make_node):
    node = make_node("node", "--http-port", "0").start()
    with node.wire() as link:
        populate(link)
        tool_ok("shell", "--port", str(node.port), "--database", "shop", "-e", 'db.renameDatabase("store", {moveGrants: true})')
        http = Http(node)
        assert [http("POST", "/databases/store/rename", {"to": "spare", "swap": swaps})[0] for swaps in (False, True)] == [409, 200]
        assert contents(link) == {"store": {"orders": ["spare"]}, "spare": {"items": ["shop"], "orders": ["shop"]}}
