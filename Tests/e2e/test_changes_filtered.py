"""Filters, projections, before-images, live queries and named consumers, on the wire of one node."""
import random
import shutil
from functools import partial

import pytest

from rig import filter_model, wire
from rig.background import Background
from rig.changes import CHANGE_EVENT, LiveCopy, Watcher, stored, write_at_random
from rig.node import tool_ok
from rig.waiting import wait_until

NODE_OPTIONS = ("--max-subscriptions", "1000")


def with_images(link, collection):
    link.ok(wire.CREATE_COLLECTION, collection=collection, before_images=True)


def kinds(events):
    return [(event["operationType"], event.get("documentKey", {}).get("_id"), event.get("cause")) for event in events]


def test_updates_and_deletes_carry_the_old_document(node, link, name):
    link.ok(wire.CREATE, collection=name, data={"_id": "k", "n": 0})
    with Watcher(node, collection=name) as watcher, Watcher(node, collection=name, before_images=False) as without:
        link.ok(wire.UPDATE, collection=name, key="k", updates={"n": 1})
        link.ok(wire.ALTER_COLLECTION, collection=name, before_images=True)
        link.ok(wire.UPDATE, collection=name, key="k", updates={"n": 2})
        link.ok(wire.BATCH_WRITE, collection=name, operations=[
            {"op": "update", "key": "k", "updates": {"n": 3}}, {"op": "put", "data": {"_id": "k", "n": 4}}])
        link.ok(wire.UPDATE_BY_FILTER, collection=name, filters={}, updates={"$inc": {"n": 1}})
        link.ok(wire.DELETE, collection=name, key="k")
        assert [event.get("fullDocumentBeforeChange", {}).get("n") for event in watcher.count(6)] == [None, 1, 2, 3, 4, 5]
        assert not any("fullDocumentBeforeChange" in event for event in without.count(6))
    assert link.ok(wire.DESCRIBE_COLLECTION, collection=name)["before_images"] is True


def test_a_transaction_describes_its_net_update(node, name):
    with node.wire() as link:
        link.connect(dialect="plain", features=["transactions"])
        with_images(link, name)
        link.insert(name, [{"_id": key, "a": 1, "b": 1, "c": 1} for key in "kr"])
        with Watcher(node, collection=name) as watcher:
            link.ok(wire.BEGIN, txn=1)
            for updates in ({"$set": {"a": 2}}, {"$unset": {"b": 1}}, {"$set": {"d": 1}}):
                link.ok(wire.UPDATE, txn=1, collection=name, key="k", updates=updates)
            link.ok(wire.BATCH_WRITE, txn=1, collection=name, operations=[{"op": "put", "data": {"_id": "r"}}])
            link.ok(wire.UPDATE, txn=1, collection=name, key="r", updates={"a": 5})
            link.ok(wire.COMMIT, txn=1)
            updated, replaced = watcher.count(2)
    assert updated["updateDescription"] == {"updatedFields": {"a": 2, "d": 1}, "removedFields": ["b"]}
    assert updated["fullDocumentBeforeChange"]["a"] == 1 and "updateDescription" not in replaced


def test_routing_delivers_what_the_filter_matches(node, link, name, rng):
    with_images(link, name)
    documents = [{**filter_model.random_document(rng), "_id": f"d{number}"} for number in range(300)]
    values = [(field, value) for document in documents for field, value in document.items()]
    filters = [filter_model.random_filter(rng) for _ in range(150)]
    filters += [{field: {"$eq": value} for field, value in rng.sample(values, rng.choice([1, 1, 2]))} for _ in range(150)]
    filters += [{field: {"$in": [value, rng.choice(values)[1]]}} for field, value in rng.sample(values, 50)]
    with node.wire() as subscriber:
        subscriber.connect(dialect="plain", features=["request_id"])
        for number, each in enumerate(filters):
            assert subscriber.ask(wire.SUBSCRIBE_CHANGES, {"collection": name, "filters": each}, request_id=number).code is None, each
        for document in documents[:100]:
            link.ok(wire.CREATE, collection=name, data=document)
        link.insert(name, documents[100:])
        link.ok(wire.DELETE_BY_FILTER, collection=name, filters={}, many=True)
        link.ok(wire.DROP_COLLECTION, collection=name)
        seen, open_count = [set() for _ in filters], len(filters)
        while open_count:
            answer = subscriber.recv()
            assert answer.type == CHANGE_EVENT, answer.value
            if answer.value["operationType"] == "dropCollection":
                open_count -= 1
            else:
                seen[answer.request_id].add((answer.value["operationType"], answer.value["documentKey"]["_id"]))
    for each, events in zip(filters, seen, strict=True):
        assert events == {(kind, document["_id"]) for document in documents if filter_model.matches(document, each)
                          for kind in ("insert", "delete")}, each


def test_a_projection_hides_fields_in_every_part(node, link, name):
    with_images(link, name)
    link.ok(wire.CREATE, collection=name, data={"_id": "k", "a": {"x": 1, "y": 1}, "b": 1, "secret": 1, "list": [1, 2]})
    with Watcher(node, collection=name, projection={"a.x": 1, "b": 1}) as watcher:
        link.ok(wire.UPDATE, collection=name, key="k", updates={"$set": {"a.x": 2}, "$unset": {"b": 1, "secret": 1}, "$pop": {"list": 1}})
        event, = watcher.count(1)
    assert event["fullDocument"].keys() == {"_id", "a"} and event["fullDocumentBeforeChange"]["a"] == {"x": 1}
    assert event["updateDescription"] == {"updatedFields": {"a": {"x": 2}}, "removedFields": ["b"]}


def test_event_filters_see_the_event(node, link, name):
    condition = {"fullDocument.t": 1, "updateDescription.updatedFields.n": {"$exists": True}}
    with Watcher(node, collection=name, event_filters=condition) as watcher:
        link.insert(name, [{"_id": "a", "t": 1}, {"_id": "b", "t": 2}])
        for key, updates in [("a", {"m": 1}), ("b", {"n": 1}), ("a", {"n": 1})]:
            link.ok(wire.UPDATE, collection=name, key=key, updates=updates)
        link.ok(wire.DROP_COLLECTION, collection=name)
        update, drop = watcher.count(2)
    assert update["updateDescription"]["updatedFields"] == {"n": 1} and update["documentKey"] == {"_id": "a"}
    assert (drop["operationType"], drop["excluded"]) == ("dropCollection", True)


@pytest.mark.parametrize(("fields", "code", "mentions"), [
    ({"filters": {"t": 1}}, "BAD_REQUEST", "before_images"), ({"filters": {"t": 1}, "live": True}, "BAD_REQUEST", "before_images"),
    ({"filters": {"t": 1}, "collection": None}, "BAD_REQUEST", "collection"), ({"live": True, "collection": None}, "BAD_REQUEST", "collection"),
    ({"live": True, "operations": ["insert"]}, "BAD_REQUEST", "operations"), ({"live": 1}, "BAD_REQUEST", "live"),
    ({"filters": {"$expr": True}}, "BAD_FILTER", "$expr"), ({"filters": {"$text": {"$search": "a"}}}, "BAD_FILTER", "$text"),
    ({"event_filters": 5}, "BAD_REQUEST", "event_filters"), ({"projection": {"a": {"$slice": 1}}}, "BAD_REQUEST", "$slice")])
def test_what_cannot_be_served_is_refused(link, fields, code, mentions):
    answer = link.ask(wire.SUBSCRIBE_CHANGES, {"collection": "plain", **fields})
    assert answer.code == code and mentions in answer.value["error"], answer.value


def test_a_missing_before_image_ends_only_the_streams_that_need_it(node, link, name):
    with_images(link, name)
    with Watcher(node, collection=name, filters={"t": 2}) as needy, Watcher(node, collection=name, filters={"_id": "b"}) as keyed:
        link.insert(name, [{"_id": "a", "t": 1}, {"_id": "b", "t": 1}])
        link.ok(wire.ALTER_COLLECTION, collection=name, before_images=False)
        link.ok(wire.DELETE_BY_FILTER, collection=name, filters={}, many=True)
        assert "before_images" in needy.wait_end().value["error"]
        assert kinds(keyed.count(2)) == [("insert", "b", None), ("delete", "b", None)]


def test_a_live_query_follows_its_name(node, link, name):
    for collection in (name, name + "2"):
        with_images(link, collection)
        link.insert(collection, [{"_id": collection, "t": 1}, {"_id": "x", "t": 2}])
    with Watcher(node, collection=name, filters={"t": 1}, live=True) as watcher:
        watcher.count(2)
        for updates in ({"t": 1}, {"n": 1}, {"t": 3}):
            link.ok(wire.UPDATE, collection=name, key="x", updates=updates)
        link.ok(wire.RENAME_COLLECTION, collection=name + "2", to=name, drop_target=True)
        watcher.count(8)
        link.ok(wire.RENAME_COLLECTION, collection=name, to=name + "3")
        assert kinds(watcher.count(9)) == [
            ("insert", name, "initial"), ("ready", None, None), ("insert", "x", "update"), ("update", "x", None), ("delete", "x", "update"),
            ("dropCollection", None, None), ("insert", name + "2", "initial"), ("ready", None, None), ("dropCollection", None, None)]


@pytest.mark.parametrize("index", [None, "n"])
def test_a_live_query_resumes_anywhere_without_gap_or_duplicate(node, link, name, rng, index):
    with_images(link, name)
    link.insert(name, [{"_id": f"k{number}", "n": rng.randrange(200), "text": "x" * 900} for number in range(1500)])
    if index:
        link.ok(wire.CREATE_INDEX, collection=name, keys={index: 1})
    filters, copy, position, moves = {"n": {"$lt": 60}}, LiveCopy(), {}, 0

    def write(own):
        with node.wire() as writer:
            while not writers.done.is_set():
                write_at_random(writer, own, name, 5, keys=1500)
                writer.ask(wire.UPDATE, {"collection": name, "key": f"k{own.randrange(1500)}", "updates": {"n": own.randrange(200)}})

    def follow(is_done):
        with node.wire() as subscriber:
            subscriber.ok(wire.SUBSCRIBE_CHANGES, collection=name, filters=filters, live=True, **position)
            while not is_done():
                event = subscriber.recv().value
                copy.apply(event)
                position["resume_after"] = event["resume_token"]

    writers = Background(partial(write, random.Random(rng.random())))
    with writers:
        while not copy.is_ready:
            left = iter(range(rng.randrange(1, 20), -1, -1))
            follow(lambda left=left: next(left) == 0)
            moves += 1
    link.ok(wire.CREATE, collection=name, data={"_id": "the end", "n": 0})
    follow(lambda: "the end" in copy.documents)
    assert moves > 10
    assert copy.documents == {key: each for key, each in stored(node, name).items() if filter_model.matches(each, filters)}


def test_a_consumer_only_moves_forward(node, link):
    scope = {"database": "consumers", "name": "indexer"}
    created = link.ok(wire.CREATE_CONSUMER, scope)
    link.ok(wire.BATCH_WRITE, database="consumers", collection="c", documents=[{"_id": key} for key in "abc"])
    with Watcher(node, database="consumers", resume_after=created["resume_token"]) as watcher:
        first, second, _ = (event["resume_token"] for event in watcher.count(3))
    assert [link.ok(wire.ADVANCE_CONSUMER, scope, resume_after=token)["advanced"] for token in (second, first)] == [True, False]
    again = link.ok(wire.CREATE_CONSUMER, scope)
    assert (created["created"], again["created"], again["resume_token"]) == (True, False, second)
    assert [each["name"] for each in link.ok(wire.LIST_CONSUMERS, database="consumers")["consumers"]] == ["indexer"]
    assert link.ask(wire.CREATE_CONSUMER, {**scope, "live": True}).code == "CONFLICT"
    assert link.ok(wire.LIST_CONSUMERS, database="consumer")["consumers"] == []
    assert link.ask(wire.ADVANCE_CONSUMER, scope).code == link.ask(wire.CREATE_CONSUMER, {"name": "a b"}).code == "BAD_REQUEST"
    assert [link.ok(wire.DROP_CONSUMER, scope)["dropped"] for _ in range(2)] == [True, False]
    assert "not found" in link.ask(wire.ADVANCE_CONSUMER, {**scope, "resume_after": second}).value["error"]


def test_the_log_is_retained_for_a_consumer_up_to_its_limit(make_node):
    node = make_node("retaining", "--memory", "16MiB", "--change-log-bytes", "0", "--consumer-log-bytes", "300MiB").start()

    def flood(count):
        with node.wire() as link:
            for _ in range(count):
                link.ok(wire.BATCH_WRITE, collection="big", operations=[{"op": "put", "data": {"_id": "k", "v": random.randbytes(2 << 20)}}])

    with node.wire() as link:
        token = link.ok(wire.CREATE_CONSUMER, name="slow")["resume_token"]
        link.ok(wire.CREATE, collection="quiet", data={"_id": "kept"})
    flood(80)
    node.stop()
    node.start()
    flood(10)
    with Watcher(node, collection="quiet", resume_after=token) as watcher:
        assert kinds(watcher.count(1)) == [("insert", "kept", None)]
    wait_until(lambda: node.metric('nexadb_consumer_retention_used_ratio{database="default",consumer="slow"}') > 0.5, "the warning")
    wait_until(lambda: flood(10) or node.status()["consumers"]["lost"] == 1, "the loss", 120)
    with node.wire() as link:
        assert link.ask(wire.SUBSCRIBE_CHANGES, {"resume_after": token}).code == "HISTORY_LOST"
        assert node.status()["consumers"]["first_lost"] == "default.slow"
        link.ok(wire.ADVANCE_CONSUMER, name="slow", to_end=True)
        assert link.ok(wire.LIST_CONSUMERS)["consumers"][0]["lost"] is False


def test_a_token_from_before_a_disk_revert_is_refused(make_node, tmp_path):
    node = make_node("reverted").start()
    node.stop()
    shutil.copytree(node.data, tmp_path / "copy")
    with Watcher(node.start()) as watcher, node.wire() as link:
        link.ok(wire.CREATE, collection="c", data={"_id": "old"})
        token = watcher.count(1)[0]["resume_token"]
    node.stop()
    shutil.rmtree(node.data)
    shutil.move(tmp_path / "copy", node.data)
    with node.start().wire() as link:
        link.ok(wire.CREATE, collection="c", data={"_id": "new"})
        assert link.ask(wire.CREATE_CONSUMER, {"name": "c", "resume_after": token}).code == "TOKEN_LOST"
        with Watcher(node, resume_after=token) as watcher:
            assert watcher.wait_end().value["reason"] == "history changed"
        assert link.ask(wire.SUBSCRIBE_CHANGES, {"resume_after": token}).code == "TOKEN_LOST"


def test_a_revocation_ends_every_form(make_node, tmp_path):
    node, secret, password = make_node("guarded"), tmp_path / "secret", "s3cret pass"
    secret.write_text(password + "\n")
    tool_ok("user", "add", "root", "--role", "admin", "--new-password-file", str(secret), "--data-dir", str(node.data))
    forms = [{"filters": {"t": 1}}, {"event_filters": {"fullDocument.t": 1}}, {"live": True, "filters": {"t": 1}}]
    with node.start().wire() as root, node.wire() as ann:
        root.connect(username="root", password=password)
        root.ok(wire.CREATE_USER, username="ann", password=password, role="write", databases={"mine": "write", "seen": "read"})
        root.ok(wire.CREATE_COLLECTION, database="mine", collection="c", before_images=True)
        root.ok(wire.CREATE_CONSUMER, database="other", name="hidden")
        ann.connect(username="ann", password=password, database="mine", dialect="plain", features=["request_id"])
        assert "consumers" not in ann.ok(wire.STATUS)
        token = ann.ok(wire.CREATE_CONSUMER, name="own")["resume_token"]
        changes = [(wire.CREATE_CONSUMER, {"name": "own"}), (wire.ADVANCE_CONSUMER, {"name": "own", "resume_after": token}),
                   (wire.DROP_CONSUMER, {"name": "own"})]
        reads = [(wire.LIST_CONSUMERS, {}), *((wire.SUBSCRIBE_CHANGES, {"collection": "c", **form}) for form in forms)]
        for database, requests in [("other", changes + reads), ("seen", changes)]:
            assert {ann.ask(kind, {**fields, "database": database}).code for kind, fields in requests} == {"FORBIDDEN"}
        for number, form in enumerate(forms):
            assert ann.ask(wire.SUBSCRIBE_CHANGES, {"collection": "c", **form}, request_id=number).code is None
        assert ann.recv().value["operationType"] == "ready"
        root.ok(wire.ALTER_USER, username="ann", databases={"seen": "read"})
        root.ok(wire.CREATE, database="mine", collection="c", data={"t": 1})
        assert [ann.recv().value.get("reason") for _ in forms] == ["forbidden"] * len(forms)
        assert {ann.ask(kind, fields).code for kind, fields in changes + reads} == {"FORBIDDEN"}
