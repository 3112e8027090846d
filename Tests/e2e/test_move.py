"""`nexadb move`: what arrives, what is refused, and the states between."""
import itertools
import json
import os
import random
import subprocess
import time
import uuid

import msgpack
import pytest

from rig import wire
from rig.changes import Watcher
from rig.gateway import Http
from rig.moves import Steps, address, image, move, phase, run_move
from rig.node import BINARY, environment, tool, tool_ok
from rig.tenants import PASSWORD, add_user, limit, log_in, secure
from rig.transaction_link import FEATURES
from rig.waiting import holds, wait_until

ORDERS = {"database": "shop", "collection": "orders"}
ROOT = {"env": {"NEXADB_USER": "root", "NEXADB_PASSWORD": PASSWORD}}


@pytest.fixture
def pair(make_node):
    source, target = make_node("source").start(), make_node("target").start()
    with source.wire() as link:
        link.ok(wire.BATCH_WRITE, ORDERS, documents=[{"_id": number, "n": number} for number in range(10)])
    return source, target


def ask(node, kind, /, **fields) -> wire.Answer:
    with node.wire() as link:
        return link.ask(kind, ORDERS | fields)


def insert(node, key, **fields) -> wire.Answer:
    return ask(node, wire.CREATE, data={"_id": key}, **fields)


def image_of(node) -> dict:
    with node.wire() as link:
        return image(link)


def populate(link, rng: random.Random):
    def create(name, documents, *indexes, **options):
        link.ok(wire.CREATE_COLLECTION, database="shop", collection=name, **options)
        for start in range(0, len(documents), 1000):
            link.ok(wire.BATCH_WRITE, database="shop", collection=name, documents=documents[start:start + 1000])
        for index in indexes:
            link.ok(wire.CREATE_INDEX, database="shop", collection=name, **index)

    create("empty", [])
    create("people", [{"_id": number, "email": f"{number}@example.com", "tags": [number % 7, "a"], "pad": "x" * 600, "name": f"N{number}",
                       "at": {"type": "Point", "coordinates": [number % 90, 10]}} for number in range(6000)],
           {"keys": {"email": 1}, "unique": True}, {"keys": {"tags": 1, "name": -1}, "sparse": True}, {"keys": {"at": "2dsphere"}},
           {"keys": {"name": 1}, "collation": {"locale": "en", "strength": 2}, "filters": {"_id": {"$gt": 5}}}, before_images=True)
    create("notes", [{"_id": f"n{number}", "body": f"word{number % 50} common", "vector": [rng.random() for _ in range(8)]} for number in range(300)],
           {"keys": {"body": 1}, "text": {"language": "english"}}, {"keys": {"vector": 1}, "vector": {"dimensions": 8, "metric": "cosine"}})
    create("sessions", [{"_id": "later", "ends": msgpack.Timestamp(4_000_000_000)}], {"keys": {"ends": 1}, "expire_after": 60})
    for key in (1.5, {"a": 1}, uuid.uuid4().bytes):
        create(f"ids_{type(key).__name__}", [{"_id": key}])
    # Stored documents need not satisfy a later validator.
    link.ok(wire.ALTER_COLLECTION, ORDERS, validator={"$jsonSchema": {"required": ["total"]}})
    limit(link, max_streams=7)


def test_a_database_arrives_whole_and_the_source_redirects(pair, rng):
    source, target = pair
    with source.wire() as link:
        populate(link, rng)
        link.ok(wire.CREATE, database="other", collection="c", data={})
        before = image(link)
    assert move(source, target)["phase"] == "released"
    for node in pair:
        node.stop()
        tool_ok("check", str(node.data))
    named = address(target)
    source.options = ["--http-port", "0"]
    for node in pair:
        node.start()
    with target.wire() as link:
        assert image(link) == before
        assert link.ok(wire.LIST_DATABASES)["databases"] == ["default", "shop"]
        assert link.ok(wire.GET_DATABASE_STATS, database="shop")["limits"] == {"max_streams": 7}
        assert link.ask(wire.CREATE, {"database": "shop", "collection": "people", "data": {"email": "7@example.com"}}).type == wire.DUPLICATE
        assert link.ask(wire.CREATE, ORDERS | {"data": {}}).code == "BAD_REQUEST"
        assert len(link.ok(wire.TEXT_SEARCH, database="shop", collection="notes", text="word7", limit=50)) == 6
    with source.wire() as link:
        assert link.ok(wire.LIST_DATABASES)["databases"] == ["default", "other"]
        refusal = link.ask(wire.READ, ORDERS | {"key": 1}).value
        assert (refusal["code"], refusal["database"], refusal["cluster"], refusal["generation"]) == ("MOVED", "shop", [named], 1)
        assert named in refusal["error"]
        link.ok(wire.CREATE, database="other", collection="c", data={})
    assert Http(source)("GET", "/databases/shop/collections")[0] == 421


def test_no_request_reaches_the_copy_on_either_side(pair):
    source, target = pair
    with source.wire() as link:
        link.ok(wire.CREATE, database="other", collection="c", data={})
    requests = [
        (wire.CREATE, ORDERS | {"data": {}}), (wire.CREATE, {"database": "shop", "collection": "new", "data": {}}), (wire.COUNT, ORDERS),
        (wire.BATCH_WRITE, {"database": "shop", "operations": [{"op": "delete", "collection": "orders", "key": 1}]}),
        (wire.DELETE_BY_FILTER, ORDERS | {"filters": {}, "many": True}), (wire.AGGREGATE, ORDERS | {"pipeline": []}),
        (wire.MATERIALIZE, ORDERS | {"pipeline": [{"$out": "copy"}]}), (wire.DROP_COLLECTION, ORDERS), (wire.DROP_DATABASE, {"database": "shop"}),
        (wire.CREATE_DATABASE, {"database": "shop"}), (wire.CREATE_INDEX, ORDERS | {"keys": {"n": 1}}), (wire.LIST_COLLECTIONS, {"database": "shop"}),
        (wire.RENAME_DATABASE, {"database": "shop", "to": "store"}), (wire.ALTER_DATABASE, {"database": "shop", "limits": {}}),
        (wire.RENAME_DATABASE, {"database": "other", "to": "shop", "swap": True}), (wire.OPEN_CHANNEL, ORDERS | {"name": "c"}),
        (wire.RENAME_COLLECTION, {"database": "other", "collection": "c", "to": "d", "to_database": "shop"}),
        (wire.CREATE_CONSUMER, {"database": "shop", "name": "c"}), (wire.SUBSCRIBE_CHANGES, ORDERS), (wire.LIST_CHANNELS, ORDERS)]

    def assert_redirects(node, to):
        for kind, fields in requests:
            with node.wire() as link:
                refusal = link.ask(kind, fields).value
            assert (refusal.get("code"), refusal.get("cluster")) == ("MOVED", [address(to)]), (kind, fields, refusal)

    with target.wire() as link:
        link.ok(wire.CREATE, database="other", collection="c", data={})
    steps = Steps(source, target).copy()
    assert_redirects(target, source)
    steps.fence().ready().release().adopt()
    assert_redirects(source, target)


def test_writes_wait_at_the_fence_and_go_on_when_its_mover_is_gone(pair):
    source, target = pair
    steps = Steps(source, target).copy().fence().ready()
    assert ask(source, wire.COUNT).value["count"] == 10
    assert insert(source, "waited").type == wire.SUCCESS
    assert phase(source) == "moving"
    assert steps.try_release().code == "CONFLICT"
    # A later fence must not make the release of an earlier one valid.
    steps.fence()
    assert steps.try_release().code == "CONFLICT"
    move(source, target)
    assert ask(target, wire.COUNT).value["count"] == 11


def test_a_fence_survives_a_crash_and_still_expires(pair):
    source, target = pair
    Steps(source, target).copy().fence()
    source.kill()
    assert phase(source.start()) == "fenced"
    assert insert(source, "waited").type == wire.SUCCESS


def test_a_superseded_mover_changes_nothing(pair):
    source, target = pair
    first = Steps(source, target).copy().fence().ready()
    second = Steps(source, target)
    assert first.try_release().value["reason"] == "superseded"
    assert first.ask(wire.MOVE_IN_WRITE, entries=b"", staged=0, progress=first.progress).value["reason"] == "superseded"
    assert first.ask(wire.MOVE_IN_BEGIN, source=first.begun, cluster=["x"]).value["reason"] == "superseded"
    second.copy().fence().ready().release().adopt()
    assert second.ask(wire.MOVE_IN_SCHEMA, **second.schema, progress=second.progress, restarts=True).code == "CONFLICT"
    assert ask(target, wire.COUNT).value["count"] == 10


def test_the_source_delivers_a_release_whose_mover_is_gone_and_nobody_else_can(pair):
    source, target = pair
    steps = Steps(source, target).copy().fence().ready()
    target.options = ["--port", str(target.port)]
    secure(target).close()
    with target.wire() as stranger:
        for database, secret in (("shop", "0" * 32), ("shop", ""), ("other", "")):
            assert stranger.ask(wire.ADOPT_DATABASE, {"database": database, "secret": secret}).code == "FORBIDDEN"
    target.kill()
    steps.release()
    assert steps.ask(wire.MOVE_DROP, expected=steps.released, consumers=[]).code == "CONFLICT"
    source.kill()
    source.start().wait_until(lambda: "has not confirmed" in source.output(), "a warning")
    with log_in(target.start(), "root") as link:
        wait_until(lambda: link.ask(wire.CREATE, ORDERS | {"data": {}}).type == wire.SUCCESS)
    wait_until(lambda: source.metric("nexadb_move_unconfirmed_releases") == 0)
    assert run_move(source, "--drop-copy", **ROOT).returncode == 0


def test_an_abort_after_the_release_completes_the_move(pair):
    source, target = pair
    Steps(source, target).copy().fence().ready().release()
    late = run_move(source, "--abort")
    assert late.returncode == 4 and "too late" in late.stderr
    assert insert(target, "x").type == wire.SUCCESS


def test_a_retry_gets_its_result_from_the_source_and_a_transaction_runs_again(pair):
    source, target = pair
    done, lost = os.urandom(24), os.urandom(24)
    increment = {"key": 1, "updates": {"$inc": {"n": 1}}}
    assert ask(source, wire.UPDATE, **increment, op_id=done).type == wire.SUCCESS
    with source.wire() as link:
        link.connect(features=FEATURES)
        link.ok(wire.BEGIN, txn=1)
        link.ok(wire.UPDATE, ORDERS | increment, txn=1)
        move(source, target)
        assert link.ask(wire.COMMIT, {"txn": 1}).code == "TRANSACTION_CONFLICT"
    assert ask(source, wire.UPDATE, **increment, op_id=lost).code == "MOVED"
    assert ask(source, wire.UPDATE, **increment, op_id=done).type == wire.SUCCESS
    assert run_move(source, "--drop-copy").returncode == 0
    assert ask(source, wire.UPDATE, **increment, op_id=done).type == wire.SUCCESS
    assert ask(target, wire.READ, key=1).value["n"] == 2


def test_a_channel_continues_with_its_owner_and_sequence(pair):
    source, target = pair
    owner = ask(source, wire.OPEN_CHANNEL, name="feed").value["owner"]

    def write(node, sequence):
        return ask(node, wire.CHANNEL_WRITE, name="feed", owner=owner, sequence=sequence, source_offset=str(sequence), documents=[{"s": sequence}])
    assert write(source, 1).type == wire.SUCCESS
    steps = Steps(source, target).copy()
    assert write(source, 2).type == wire.SUCCESS
    steps.fence().ready().release().adopt()
    assert write(source, 3).code == "MOVED"
    assert [write(target, sequence).type for sequence in (2, 3)] == [wire.SUCCESS] * 2
    assert ask(target, wire.COUNT).value["count"] == 13


def keys_until_moved(node, **fields) -> tuple[list, dict]:
    with Watcher(node, **ORDERS, **fields) as watcher:
        ended = watcher.wait_end()
        assert ended.code == "MOVED", ended.value
        return [event["documentKey"]["_id"] for event in watcher.events], ended.value


def test_streams_and_a_lagging_consumer_follow_a_database_there_and_back(pair):
    first, second = pair
    with first.wire() as link:
        token = link.ok(wire.CREATE_CONSUMER, database="shop", name="mailer")["resume_token"]
    insert(first, "a")
    with Watcher(first, database="shop") as running, Watcher(first) as of_all:
        move(first, second)
        assert running.wait_end().code == "MOVED" and not running.events
        with first.wire() as link:
            link.ok(wire.CREATE, collection="c", data={})
        assert of_all.count(1)[0]["ns"]["db"] == "default"
    insert(second, "b")
    with second.wire() as link:
        [consumer] = link.ok(wire.LIST_CONSUMERS, database="shop")["consumers"]
        assert (consumer["name"], consumer["resume_token"], consumer["lost"]) == ("mailer", token, False)
    refusal = ask(second, wire.SUBSCRIBE_CHANGES, resume_after=token).value
    assert (refusal["code"], refusal["cluster"], refusal["history"]) == ("MOVED", [address(first)], True)
    move(second, first)
    insert(first, "c")
    keys, end = keys_until_moved(first, resume_after=token)
    assert (keys, end["cluster"]) == (["a"], [address(second)])
    with first.wire() as link:
        assert link.ok(wire.ADVANCE_CONSUMER, database="shop", name="mailer", resume_after=end["resume_token"])["advanced"]
    keys, end = keys_until_moved(second, resume_after=end["resume_token"])
    assert (keys, end["cluster"], end["generation"]) == (["b"], [address(first)], 2)
    with Watcher(first, **ORDERS, resume_after=end["resume_token"]) as watcher:
        assert watcher.count(1)[0]["documentKey"]["_id"] == "c"


def test_changes_of_the_catalog_during_a_move_arrive(pair):
    source, target = pair
    with source.wire() as link:
        link.connect(database="shop", dialect="plain")
        for name in ("dropped", "renamed", "recreated"):
            link.insert(name, [{"_id": name}])
        link.ok(wire.CREATE_INDEX, collection="orders", keys={"n": 1}, unique=True)
        steps = Steps(source, target).copy().build_indexes()
        link.ok(wire.DROP_COLLECTION, collection="dropped")
        link.ok(wire.RENAME_COLLECTION, collection="renamed", to="a_name")
        link.ok(wire.DROP_COLLECTION, collection="recreated")
        link.insert("recreated", [{"_id": "second"}])
        link.ok(wire.DROP_INDEX, collection="orders", name="n_1")
        link.insert("orders", [{"_id": 50, "n": 1}])
        link.ok(wire.CREATE, database="other", collection="incoming", data={})
        link.ok(wire.RENAME_COLLECTION, database="other", collection="incoming", to="incoming", to_database="shop")
        assert steps.ask(wire.MOVE_OUT_FENCE).value["reason"] == "schema"
        before = image(link)
    move(source, target)
    assert image_of(target) == before


@pytest.mark.parametrize("count", [1, 50], ids=["one chunk", "several chunks"])
def test_a_collection_that_is_replaced_during_a_move_arrives_without_its_former_content(pair, count):
    source, target = pair
    Steps(source, target).copy()
    with source.wire() as link:
        link.ok(wire.OPEN_CHANNEL, ORDERS, name="feed")
        for number in range(count):
            link.ok(wire.CREATE, ORDERS, data={"_id": 100 + number, "pad": "x" * 100_000})
        link.ok(wire.IMPORT_TOON, ORDERS, toon_data="documents[2]{_id,n}:\n  100,1\n  7,2", replace=True)
        link.ok(wire.CREATE, ORDERS, data={"_id": 8})
        before = image(link)
    move(source, target)
    assert image_of(target) == before and ask(target, wire.COUNT).value["count"] == 3


def test_exchanged_unique_values_large_records_and_the_largest_document_arrive(make_node):
    source, target = make_node("source", "--max-frame", "32MiB").start(), make_node("target", "--max-frame", "1MiB").start()
    with source.wire(timeout=60) as link:
        link.connect(database="shop", dialect="plain", features=FEATURES)
        link.insert("seats", [{"_id": number, "seat": number, "pad": "x" * 20_000} for number in range(300)], batch=100)
        link.ok(wire.CREATE_INDEX, collection="seats", keys={"seat": 1}, unique=True)
        steps = Steps(source, target)
        target.stop()
        target.options = ["--port", str(target.port)]
        steps.target = target.start()
        steps.copy().build_indexes()
        for number, count in enumerate((2, 300), 1):
            link.ok(wire.BEGIN, txn=number)
            link.ok(wire.UPDATE_BY_FILTER, collection="seats", filters={"_id": {"$lt": count}}, updates={"$inc": {"seat": 1000}}, many=True, txn=number)
            for key in range(count):
                link.ok(wire.UPDATE, collection="seats", key=key, updates={"seat": count - 1 - key if number == 1 else (key + 7) % count}, txn=number)
            link.ok(wire.COMMIT, txn=number)
            if number == 1:
                steps.follow()
        link.ok(wire.UPDATE, collection="seats", key=0, updates={"pad": "y" * ((16 << 20) - 200)})
        seats = link.ok(wire.QUERY, collection="seats", projection={"seat": 1}, sort={"seat": 1}, limit=300)
    target.stop()
    target.options += ["--max-frame", "1MiB"]
    done = run_move(source, "--to", address(target.start()))
    assert done.returncode == 0 and "again" not in done.stderr, done.stderr
    assert ask(target, wire.QUERY, collection="seats", projection={"seat": 1}, sort={"seat": 1}, limit=300).value == seats


def test_the_target_expires_nothing_until_it_owns_the_database(pair):
    source, target = pair
    ask(source, wire.CREATE_INDEX, keys={"ends": 1}, expire_after=0)
    steps = Steps(source, target).copy().build_indexes()
    ask(source, wire.CREATE, data={"_id": "soon", "ends": msgpack.Timestamp.from_unix(time.time() + 0.5)})
    steps.fence().ready()

    def stored(node):
        with node.wire() as link:
            return link.ok(wire.MOVE_STATUS, database="shop")["documents"]
    holds(lambda: stored(source) == stored(target) == 11, "both copies are frozen", 1.2)
    move(source, target)
    wait_until(lambda: stored(target) == 10)


def test_a_copy_that_differs_is_not_cut_over(pair):
    source, target = pair
    steps = Steps(source, target).copy()
    delete = b"\x02\x06\x00\x00\x00\x01\x00\x89"
    steps.progress["verifying"] = {"id": 0, "key": b""}
    steps.write(delete)
    done = run_move(source, "--to", address(target))
    assert done.returncode == 1 and "'orders' differs" in done.stderr and "--abort" in done.stderr
    assert insert(source, "x").type == wire.SUCCESS


def test_a_move_whose_wal_is_gone_copies_again(make_node):
    small = ("--memory", "16MiB", "--consumer-log-bytes", "1MiB", "--change-log-bytes", "1MiB")
    source, target = make_node("source", *small).start(), make_node("target").start()
    insert(source, "first")
    steps = Steps(source, target).copy()
    with source.wire() as link:
        def is_overrun():
            link.ok(wire.BATCH_WRITE, ORDERS, operations=[{"op": "put", "key": key, "data": {"pad": os.urandom(200_000)}} for key in range(5)])
            return link.ok(wire.LIST_CONSUMERS, database="shop")["consumers"][0]["lost"]
        wait_until(is_overrun)
        link.ok(wire.DELETE, ORDERS, key="first")
        before = image(link)
    assert steps.ask(wire.MOVE_OUT_LOG, position=steps.progress["position"], part=0).code == "HISTORY_LOST"
    done = run_move(source, "--to", address(target))
    assert done.returncode == 0 and "copying again" in done.stderr, done.stderr
    assert image_of(target) == before


def test_an_abort_leaves_nothing_on_the_target_and_a_former_owner_redirects_again(pair):
    source, target = pair
    steps = Steps(source, target).copy().fence().ready()
    assert run_move(source, "--abort").returncode == 0
    assert (phase(source), phase(target), insert(source, "x").type) == ("owner", None, wire.SUCCESS)
    assert steps.try_release().code == "CONFLICT"
    with source.wire() as link:
        assert link.ok(wire.LIST_CONSUMERS, database="shop")["consumers"] == []
    move(source, target)
    Steps(target, source).copy()
    assert run_move(target, "--abort").returncode == 0
    assert insert(source, "y").value["cluster"] == [address(target)]


def test_the_source_keeps_its_copy_and_its_redirect_until_it_is_told(pair):
    source, target = pair
    assert run_move(source, "--drop-copy").returncode == 4
    move(source, target)
    assert json.loads(run_move(source, "--json").stdout)["has_data"]
    assert "give that cluster as --host" in run_move(source, "--to", "127.0.0.1:1").stderr
    assert not json.loads(run_move(source, "--drop-copy", "--json").stdout)["has_data"]
    assert insert(source, "x").code == "MOVED"
    assert run_move(source, "--forget").returncode == 0
    assert insert(source, "x").type == wire.SUCCESS and ask(source, wire.COUNT).value["count"] == 1


def test_a_backup_of_one_database_is_never_of_a_partial_or_stale_copy(pair, tmp_path):
    source, target = pair

    def back_up(node, *more):
        return tool("backup", "create", str(tmp_path / f"of{node.port}"), "--port", str(node.port), *more)
    Steps(source, target).copy()
    assert f"is on {address(source)}" in back_up(target, "--database", "shop").stderr
    move(source, target)
    assert insert(target, "later").type == wire.SUCCESS
    own = str(tmp_path / "own")
    name = json.loads(tool_ok("backup", "create", own, "--port", str(source.port), "--database", "shop", "--json").stdout)["name"]
    tool_ok("backup", "restore", own, name, "--database", "shop", "--into", "current", "--port", str(source.port))
    assert ask(source, wire.COUNT, database="current").value["count"] == 11
    # The kept copy is the last resort if the target is lost.
    name = json.loads(back_up(source, "--json").stdout)["name"]
    tool_ok("backup", "restore", str(tmp_path / f"of{source.port}"), name, "--database", "shop", "--into", "rescued", "--kept-copy", "--port", str(source.port))
    assert ask(source, wire.COUNT, database="rescued").value["count"] == 10


def test_the_fence_waits_for_a_running_merge_unless_it_is_told_otherwise(pair):
    source, target = pair
    steps = Steps(source, target).copy()
    slow = {"$reduce": {"input": {"$range": [0, 1_000]}, "initialValue": 0, "in": 1}}
    for _ in range(2):
        slow = {"$reduce": {"input": {"$range": [0, 1_000]}, "initialValue": 0, "in": slow}}
    with source.wire() as link, source.wire() as observer:
        link.send(wire.MATERIALIZE, ORDERS | {"pipeline": [{"$set": {"n": slow}}, {"$merge": "orders"}]})
        wait_until(lambda: any(each.get("database") == "shop" for each in observer.ok(wire.LIST_OPERATIONS)["operations"]))
        assert steps.ask(wire.MOVE_OUT_FENCE).value["reason"] == "busy"
        assert steps.ok(wire.MOVE_OUT_FENCE, interrupts=True)["placement"]["phase"] == "fenced"


def test_pages_continue_on_the_target(pair):
    source, target = pair
    with target.wire() as link:
        link.ok(wire.CREATE, collection="takes_the_first_id", data={})
    first = ask(source, wire.QUERY, page=True, limit=4, sort={"n": -1}).value
    move(source, target)
    assert [each["n"] for each in ask(target, wire.QUERY, page=first["next"], limit=4, sort={"n": -1}).value["documents"]] == [5, 4, 3, 2]


def test_mistakes_are_refused_before_anything_changes(pair, make_node):
    source, target = pair
    third = make_node("third").start()
    insert(third, "own")
    for arguments, options, code, words in [
            (("--to", address(source)), {}, 4, "names the source"), (("--to", address(third)), {}, 4, "has a database of this name"),
            (("--to", address(target)), {"database": "shops"}, 3, "no database"), (("--to", address(target)), {"database": "default"}, 2, "cannot move"),
            (("--to", "127.0.0.1:1"), {}, 5, "the target: cannot connect"), (("--to", "nexadb://x"), {}, 64, "is not a host"),
            (("--abort",), {}, 4, "no move")]:
        done = run_move(source, *arguments, **options)
        assert (done.returncode, words in done.stderr) == (code, True), done.stderr
    assert [phase(node) for node in (source, target, third)] == [None] * 3
    steps = Steps(source, target).copy()
    assert "abort that move first" in run_move(source, "--to", address(make_node("fourth").start())).stderr
    for entries in (b"\x01", b"\x01\x05\x00\x00\x00\x01k\x02\x00\x80", b"\x02\x05\x00\x00\x00\x09k", b"\x02\x05\x00\x00\x00\x00n", b"\x02\x04\x00\x00\x00\x01"):
        assert steps.ask(wire.MOVE_IN_WRITE, entries=entries, staged=0, progress=steps.progress).code == "BAD_REQUEST"
    for kind, places in itertools.product((wire.MOVE_OUT_SCAN, wire.MOVE_IN_HASH), ([], [0, 1], [2], [1] * 1001)):
        assert steps.ask(kind, places=places, after_key=b"").value["field"] == "places"
    for collections in ([], steps.schema["collections"] * 2):
        assert steps.ask(wire.MOVE_IN_SCHEMA, header=steps.schema["header"], collections=collections, progress=steps.progress).code == "BAD_REQUEST"


def test_users_move_with_their_grants_in_the_database_and_no_others(pair):
    source, target = pair
    with secure(source) as old, secure(target) as new:
        add_user(old, "app", databases={"shop": "read", "shop/orders": "write", "other": "write"})
        add_user(old, "clerk", databases={"shop": "write"})
        add_user(old, "anywhere")
        add_user(new, "clerk", databases={"depot": "read"})
        refused = run_move(source, "--to", address(target), "--merge-users", **ROOT)
        assert refused.returncode == 4 and "lacks accounts that may use the database: anywhere" in refused.stderr
        refused = run_move(source, "--to", address(target), "--skip-user-check", **ROOT)
        assert refused.returncode == 4 and "'clerk': --merge-users" in refused.stderr
        move(source, target, "--merge-users", "--skip-user-check", **ROOT)

        def grants(link):
            return {name: user.get("database_permissions") or None for name, user in link.ok(wire.LIST_USERS)["users"].items()}
        assert grants(new) == {"root": None, "app": {"shop": "read", "shop/orders": "write"}, "clerk": {"depot": "read", "shop": "write"}}
        with log_in(source, "app") as there, log_in(target, "app") as here:
            assert [link.ask(wire.CREATE, ORDERS | {"data": {}}).code for link in (there, here)] == ["MOVED", None]
            assert here.ask(wire.MOVE_STATUS, {"database": "shop"}).code == "FORBIDDEN"
        # What is revoked on the new owner stays revoked when the database returns.
        new.ok(wire.ALTER_USER, username="app", databases={"depot": "read"})
        new.ok(wire.ALTER_USER, username="clerk", databases={"depot": "read"})
        move(target, source, **ROOT)
        assert grants(old) == {"root": None, "app": {"other": "write"}, "anywhere": None}


def test_a_key_that_the_new_owner_has_revoked_stays_revoked_when_the_database_returns(pair):
    source, target = pair
    with secure(source) as old, secure(target) as new:
        revoked = old.ok(wire.CREATE_USER, username="app", password=PASSWORD, role="write", databases={"shop": "write"})["api_key"]
        move(source, target, **ROOT)
        current = new.ok(wire.ALTER_USER, username="app", new_api_key=True)["api_key"]
        move(target, source, **ROOT)
    for key, code in ((revoked, "UNAUTHENTICATED"), (current, None)):
        with source.wire() as link:
            assert link.ask(wire.CONNECT, {"api_key": key}).code == code


@pytest.mark.parametrize("start", ["resume_after", "after"])
def test_a_follower_that_has_missed_a_move_sends_a_stream_elsewhere(make_node, cluster, start):
    c, other = cluster(), make_node("other").start()
    assert insert(c[0], 1, w=3).type == wire.SUCCESS
    if start == "after":
        move(c[0], other)
        c.wait_caught_up(c[2])
    c[2].stop()
    if start == "resume_after":
        move(c[0], other)
    move(other, c[0])
    begun = ask(c[0], wire.SUBSCRIBE_CHANGES).value
    position = {start: begun["resume_token"] if start == "resume_after" else [begun["epoch"], begun["lsn"]]}
    for node in c.nodes[:2]:
        node.freeze()
    c[2].follows = None
    refused = ask(c[2].start(), wire.SUBSCRIBE_CHANGES, **position)
    assert refused.code == "STALE_READ"
    for node in c.nodes[:2]:
        node.thaw()
    wait_until(lambda: ask(c[2], wire.SUBSCRIBE_CHANGES, **position).type == wire.SUCCESS, "the follower to catch up")


@pytest.mark.parametrize("side", ["source", "target"])
def test_a_move_that_starts_without_a_leader_waits_for_one(make_node, cluster, side):
    cluster = cluster()
    single, leader = make_node("single").start(), cluster.wait_leader()
    with (leader if side == "source" else single).wire() as link:
        link.ok(wire.BATCH_WRITE, ORDERS, documents=[{"_id": 1}], w="majority")
    survivor = next(node for node in cluster.nodes if node is not leader)
    stopped = [node for node in cluster.nodes if node is not survivor]
    for node in stopped:
        node.kill()
    source, target = (survivor, single) if side == "source" else (single, survivor)
    command = [BINARY, "move", "shop", "--host", address(source), "--to", address(target)]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True, env=environment()) as mover:
        assert f"retrying: the {side}" in mover.stderr.readline()
        for node in stopped:
            node.start()
        cluster.wait_leader()
        assert mover.wait(90) == 0, mover.stderr.read()
    assert ask(cluster.wait_leader() if side == "target" else single, wire.COUNT).value["count"] == 1
