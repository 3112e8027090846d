"""Changes of documents and collections, and the ways in which a run ends."""

import shutil
import signal
from datetime import datetime, timezone

import pytest
from bson import Timestamp
from comparison import assert_same, assert_same_documents, connect
from rig import wire
from rig.waiting import wait_until

from nexadb import NexaClient

each_feed = pytest.mark.parametrize("feed", [(), ("--change-stream",)], ids=["oplog", "change_stream"])


def finished(migrate, source, node, *flags):
    output = migrate("--finish", *flags).exits()
    assert f"safe to switch: {assert_same(source, node):,} document" in output
    return output


@each_feed
def test_changes_arrive_while_it_follows_and_a_second_run_fences_the_first(migrate, source, target, node, feed):
    source.users.insert_many([{"_id": n, "tags": ["a", "b"]} for n in range(3)])
    first = migrate(*feed).says("^verified")
    source.users.update_one({"_id": 0}, [{"$set": {"tags": {"$slice": ["$tags", 1]}}}])
    source.users.delete_one({"_id": 1})
    source.users.rename("people")
    first.wait_until(
        lambda: list(target.collection("people").find()) == [{"_id": 0, "tags": ["a"]}, {"_id": 2, "tags": ["a", "b"]}], "the changes"
    )
    first.says(r"^following; [2-5] changes, .*lag 0 s")
    source.client.drop_database(source)
    source.later.insert_one({"_id": 1})
    first.wait_until(lambda: target.list_collections() == ["later"], "the drop of the database")
    finished(migrate, source, node)
    source.later.insert_one({"_id": 2})
    assert "another run has taken over" in first.exits(5)
    assert f"the target already has {source.name}.later" in migrate("--restart").exits(1)
    assert list(target.collection("later").find()) == [{"_id": 1}]


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_collections_that_exchange_names_while_it_is_stopped_are_not_copied_again(migrate, source, target, node, number):
    for name in "abc":
        source[name].insert_many([{"_id": n, "from": name} for n in range(10)])
    tool = migrate().says("^verified")
    tool.process.send_signal(number)
    assert "the same command resumes" in tool.exits(128 + number)
    with NexaClient(host="127.0.0.1", port=node.port, database=source.name) as plain:
        created_at = plain.collection("a").get(5)["_created_at"]
        source.a.update_one({"_id": 1}, {"$set": {"before": "the rename"}})
        source.a.rename("c", dropTarget=True)
        source.b.rename("a")
        source.c.rename("b")
        source.c.insert_one({"_id": 1, "new": True})
        finished(migrate, source, node)
        assert plain.collection("b").get(5)["_created_at"] == created_at


def test_only_chosen_collections_are_migrated(migrate, source, target, node):
    for name in ("chosen", "other"):
        source[name].insert_one({"_id": name})
    target.collection("other").insert_one({"_id": "the target's own"})
    names = [f"{source.name}.chosen"]
    migrate(names=names).says("^verified")
    source.chosen.rename("old")
    source.other.rename("chosen")
    migrate("--finish", names=names).exits()
    assert {name: list(target.collection(name).find()) for name in target.list_collections()} == {
        "chosen": [{"_id": "other"}],
        "other": [{"_id": "the target's own"}],
    }


@each_feed
def test_events_and_responses_above_16_mib(migrate, source, node, feed):
    source.big.insert_many([{"_id": n, "text": "x" * (9 << 20)} for n in range(2)])
    migrate().says("^verified").kill()
    source.big.update_many({}, {"$set": {"text": "y" * (15 << 20)}})
    source.big.insert_many([{"_id": n, "text": "z" * (9 << 20)} for n in (2, 3)])
    migrate("--finish", *feed).exits()
    assert assert_same_documents(source, node, "big", page_size=1) == 4


@each_feed
def test_a_transaction_of_more_than_one_batch_and_oplog_entry(migrate, source, node, feed):
    source.items.insert_one({"_id": -1})
    migrate().says("^verified").kill()
    with source.client.start_session() as session, session.start_transaction():
        source.items.insert_many([{"_id": n, "text": "x" * 3300} for n in range(10_500)], session=session)
        source.items.update_many({"_id": {"$lt": 5500}}, {"$set": {"a": 1}}, session=session)
        source.items.delete_many({"_id": {"$lt": 100}}, session=session)
    assert source.client.local["oplog.rs"].count_documents({"o.partialTxn": True, "o.applyOps.ns": source.items.full_name}) >= 2
    migrate("--finish", *feed).exits()
    assert assert_same_documents(source, node, "items", page_size=1000) == 10_400


@each_feed
def test_a_prepared_transaction_counts_only_once_it_commits(migrate, source, target, feed):
    source.items.insert_one({"_id": "first"})
    tool = migrate(*feed).says("^verified")
    for outcome in ("abortTransaction", "commitTransaction"):
        with source.client.start_session() as session:
            session.start_transaction()
            source.items.insert_one({"_id": outcome}, session=session)
            time = source.client.admin.command("prepareTransaction", session=session)["prepareTimestamp"]
            source.client.other.items.insert_one({})
            source.client.admin.command(outcome, session=session, **({"commitTimestamp": time} if outcome[0] == "c" else {}))
    items = target.collection("items")
    tool.wait_until(lambda: items.get("commitTransaction"), "the commit")
    assert {each["_id"] for each in items.find()} == {"first", "commitTransaction"}


def test_bulk_writes_and_documents_that_look_like_oplog_entries(migrate, source, node):
    """MongoDB logs some bulk writes like transactions."""
    source.items.insert_one({"_id": -1})
    migrate().says("^verified").kill()
    inner = {"op": "d", "ns": source.items.full_name, "o": {"_id": -1}}
    source.items.insert_many([{"_id": n, **inner, "applyOps": [inner], "partialTxn": True, "o2": {"_id": -1}} for n in range(3000)])
    source.items.delete_many({"_id": {"$gte": 1000}})
    source.items.replace_one({"_id": 5}, {"o2": {"_id": 6}, "prepare": True})
    source.items.find_one_and_update({"_id": 7}, {"$set": {"o.o": 1}})
    source.client[source.name[:-1]].items.insert_one({"_id": "of a database whose name is a prefix"})
    finished(migrate, source, node)


@each_feed
def test_a_view_that_is_created_later_is_reported(migrate, source, feed):
    source.items.insert_one({"_id": 1})
    source.command("create", "early", viewOn="items", pipeline=[])
    tool = migrate("--allow-loss", *feed).says("^verified")
    source.command("create", "late", viewOn="items", pipeline=[])
    tool.says(r"\.late: .*view")


def test_constraints_and_ttls_take_effect_only_at_the_end(migrate, source, target):
    source.sessions.insert_many([{"_id": 1, "at": datetime(2001, 1, 1, tzinfo=timezone.utc), "u": 1}, {"_id": 2, "u": 2}])
    source.sessions.create_index("at", expireAfterSeconds=60)
    source.sessions.create_index("u", unique=True)
    source.command("collMod", "sessions", validator={"$jsonSchema": {"required": ["name"]}}, validationLevel="moderate")
    migrate().says("^verified")
    sessions = target.collection("sessions")
    assert [(each["name"], each.get("expire_after")) for each in sessions.list_indexes()] == [("at_1", None)]
    assert sessions.count() == 2
    source.command("collMod", "sessions", index={"name": "at_1", "expireAfterSeconds": 90})
    assert "safe to switch: 2 documents" in migrate("--finish").exits()
    assert [(each.get("expire_after"), bool(each.get("unique"))) for each in sessions.list_indexes()] == [(90, False), (None, True)]
    assert sessions.describe()["validation_level"] == "moderate"
    assert list(sessions.find()) == [{"_id": 2, "u": 2}]
    assert sessions.list_channels() == []


def test_a_write_during_the_finish_is_not_missed(migrate, source, node):
    source.seats.insert_many([{"_id": n, "seat": n} for n in range(2)])
    source.seats.create_index("seat", unique=True)
    migrate().says("^verified").kill()
    admin = source.client.admin
    # Holds the count, which is the finish's only aggregation on a collection.
    data = {"failCommands": ["aggregate"], "namespace": f"{source.name}.seats", "blockConnection": True, "blockTimeMS": 2000}
    admin.command("configureFailPoint", "failCommand", mode={"times": 1}, data=data)
    tool = migrate("--finish").says("^finishing")
    for key, seat in ((0, -1), (1, 0), (0, 1)):
        source.seats.update_one({"_id": key}, {"$set": {"seat": seat}})
    assert "not finished: the source has changed" in tool.exits()
    assert_same(source, node)


@pytest.mark.parametrize("is_in_source", [False, True])
def test_a_collection_that_a_fenced_run_still_adds_is_dropped(migrate, source, target, node, is_in_source):
    source.items.insert_one({"_id": 1})
    tool = migrate("--finish", "--quiet-time", "3")

    def has_begun():
        source.items.update_one({"_id": 1}, {"$inc": {"n": 1}})
        return "items" in target.list_collections()

    wait_until(has_begun, lambda: tool.output)
    with connect(node, source.name) as link:
        link.ok(wire.OPEN_CHANNEL, collection="late", name="mongodb-" + "00" * 16)
    if is_in_source:
        source.late.insert_one({"_id": 1})
    assert "safe to switch" in tool.exits()
    assert_same(source, node)


def test_the_verification_finds_another_type_a_missing_document_and_an_extra_one(migrate, source, target, node):
    source.items.insert_many([{"_id": n, "v": 1} for n in range(5)])
    # A run repeats the last write before it, which would repair the target.
    source.client.other.items.insert_one({})
    migrate().says("^verified").kill()
    items = target.collection("items")
    items.replace_one({"_id": 1}, {"v": 1.0})
    items.delete(3)
    items.insert_one({"_id": 9})
    assert "2 documents differed from the source (_id 1, 3)" in migrate("--reverify").exits(4)
    assert "1 document more than the source" in migrate("--finish").exits(4)
    finished(migrate, source, node, "--restart")


@pytest.mark.parametrize("is_finishing", [False, True], ids=["between_runs", "during_finish"])
def test_a_source_that_is_set_back_to_a_snapshot_is_not_safe(make_replica_set, start, node, source, target, is_finishing):
    mongodb = make_replica_set()
    accounts = mongodb.client[source.name].accounts
    arguments = ["--from", mongodb.uri, "--to", f"nexadb://127.0.0.1:{node.port}", source.name]
    accounts.insert_many({"_id": number, "balance": 100} for number in range(3))
    mongodb.restart(lambda data: shutil.copytree(data, f"{data}.snapshot"))
    accounts.update_many({}, {"$set": {"balance": 0}})
    # A run repeats the last write before it, which would repair the target.
    mongodb.client.other.items.insert_one({})
    if is_finishing:
        tool = start(*arguments, "--finish", "--quiet-time", "600").says("^waiting for writes to stop")
    else:
        start(*arguments).says("^verified").kill()
    assert target.collection("accounts").count({"balance": 0}) == 3

    def restore(data):
        shutil.rmtree(data)
        shutil.move(f"{data}.snapshot", data)

    mongodb.restart(restore)
    if not is_finishing:
        tool = start(*arguments, "--finish")
    assert "3 documents differed from the source" in tool.exits(4)


def test_a_finish_that_was_killed_is_completed_without_copying(migrate, source, target):
    for name in "ab":
        source[name].insert_one({"_id": 1})
        source[name].create_index("at", expireAfterSeconds=60)
    migrate().says("^verified").kill()
    # The state after a kill between the marks of two collections.
    (channel,) = target.collection("a").list_channels()
    with target.collection("a").channel(channel["name"]) as writer:
        writer.advance(channel["source_offset"].replace("verified", "finished"))
    source.b.insert_one({"_id": 2})
    assert "No later write to MongoDB is copied" in migrate("--finish").exits(1)
    for collection in map(target.collection, "ab"):
        assert (collection.count(), collection.list_channels(), collection.list_indexes()[0]["expire_after"]) == (1, [], 60)


def test_a_wrong_source_or_name_leaves_the_copy_alone(make_replica_set, start, migrate, node, source, target):
    for name in "ab":
        source[name].insert_one({"_id": 1})
    migrate().says("^verified").kill()
    staging = make_replica_set()
    assert staging.name == source.client.admin.command("hello")["setName"]

    def from_staging(*flags):
        return start("--from", staging.uri, "--to", f"nexadb://127.0.0.1:{node.port}", source.name, *flags)

    assert "the source has no" in from_staging("--restart").exits(2)
    assert "check --from" in from_staging("--finish").exits(1)
    staging.client[source.name].a.insert_one({"_id": 2})
    assert "check --from" in from_staging("--finish").exits(1)
    staging.kill()
    assert "the source has no" in migrate("--finish", names=[f"{source.name}.a", f"{source.name}.bb"]).exits(2)
    assert f"{source.name}.b was not named" in migrate("--finish", names=[f"{source.name}.a"]).exits()
    assert [list(target.collection(name).find()) for name in "ab"] == [[{"_id": 1}]] * 2


def test_a_lost_oplog_another_source_and_a_user_with_one_database(make_replica_set, start, migrate, node, source, tmp_path):
    (tmp_path / "key").write_text("a" * 20)
    (tmp_path / "key").chmod(0o600)
    small = make_replica_set(1, "--oplogSize", "1", "--syncdelay", "1", "--keyFile", tmp_path / "key", name="small")
    small.client.admin.command("createUser", "root", pwd="secret-1", roles=["root"])
    with type(small.client)(small.uri, username="root", password="secret-1", w="majority") as client:
        client.admin.command("createUser", "reader", pwd="secret-2", roles=[{"role": "read", "db": source.name}])
        client[source.name].items.insert_one({"_id": 1})

        def run(login, *flags):
            variables = {"MONGODB_URI": small.uri.replace("//", f"//{login}@"), "NEXADB_URI": f"nexadb://127.0.0.1:{node.port}"}
            return start(source.name, *flags, env=variables)

        output = run("reader:secret-3").exits(1)
        assert "Authentication failed" in output
        assert "secret" not in output
        client.admin.command("grantRolesToUser", "reader", roles=[{"role": "read", "db": "local"}])
        tool = run("reader:secret-2").says("^verified")
        client.admin.command("revokeRolesFromUser", "reader", roles=[{"role": "read", "db": "local"}])
        tool.says("may no longer read the oplog")
        tool.says("^following", after=len(tool.output)).kill()
        source.items.insert_one({"_id": 2})
        assert "from the replica set small, not source" in migrate().exits(1)
        now = Timestamp(client.admin.command("hello")["lastWrite"]["opTime"]["ts"].time + 1, 0)

        def has_wrapped():
            client.other.filler.replace_one({"_id": 1}, {"text": str(datetime.now(timezone.utc)) * 10_000}, upsert=True)
            return client.local["oplog.rs"].find_one({}, {"ts": 1})["ts"] > now

        wait_until(has_wrapped, "the truncation of the oplog", every=0.05)
        for login in ("reader:secret-2", "root:secret-1"):
            assert "oplog no longer has the migration's position" in run(login).exits(1)
        assert "the oplog holds only" in run("root:secret-1", "--restart").exits(3)
        run("reader:secret-2", "--restart", "--finish").exits()
        assert_same(client[source.name], node)
    small.kill()
