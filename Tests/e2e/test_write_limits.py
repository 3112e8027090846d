"""Writes within their memory and time: batches that write a document many times, and the limits of one write."""

import pytest

from rig import update_model, wire
from rig.changes import Replica, Watcher, stored
from rig.plain import ask
from rig.random_updates import random_update, unordered

MIB = 1 << 20
KEYS = [f"k{number}" for number in range(6)]


def update(key, updates, **more):
    return {"op": "update", "key": key, "updates": updates, **more}


@pytest.fixture
def small(make_node):
    """One request may use 60 MiB."""
    node = make_node("node", "--memory", "256MiB").start()
    with node.wire(timeout=120) as link:
        link.connect(dialect="plain")
        yield node, link


def random_operation(rng):
    """`u` has a unique index. `k0` has the padding and is never removed, so it decides the size of the record."""
    key, kind = rng.choice(KEYS), rng.randrange(10)
    if rng.random() < 0.3:
        return update("k0", {"$inc": {"n": 1}})
    if kind < 3 and key != "k0":
        data = {"u": rng.randrange(8), "n": 0, "a": [rng.randrange(5)]}
        return {"op": "delete", "key": key} if kind == 0 else {"op": ["create", "put"][kind - 1], "key": key, "data": data}
    if kind < 6:
        return update(key, {"$set": {"u": rng.randrange(8)}})
    if kind == 6:
        return update(key, {"$inc": {"n": 1}}, filters={"u": {"$lt": 4}})
    return update(key, random_update(rng))


def apply(operation, documents) -> str | None:
    """Changes the model, or returns the code of the operation's error."""
    key, kind = operation["key"], operation["op"]
    old = documents.get(key)
    if kind == "create" and old is not None:
        return "DUPLICATE"
    if kind in ("update", "delete") and (old is None or ("filters" in operation and old["u"] >= 4)):
        return "CONFLICT"
    if kind == "delete":
        del documents[key]
        return None
    try:
        new = update_model.apply(operation["updates"], old) if kind == "update" else operation["data"]
    except update_model.Refused:
        return "BAD_UPDATE"
    if any(other["u"] == new["u"] for name, other in documents.items() if name != key):
        return "DUPLICATE"
    documents[key] = new
    return None


@pytest.mark.parametrize("padding", [10, MIB])
def test_batches_on_few_keys_follow_the_model(cluster, rng, padding):
    """With the small padding every write is an event; with the large one the versions exceed a log record."""
    leader, follower = (nodes := cluster(2)).nodes
    nodes.wait_followers(follower)
    with leader.wire(timeout=60) as link, Watcher(leader, collection="c") as watcher:
        link.connect(dialect="plain")
        documents = {"k0": {"u": 0, "n": 0, "pad": "x" * padding}}
        ask(link, wire.CREATE, data={"_id": "k0", **documents["k0"]})
        ask(link, wire.CREATE_INDEX, keys="u", unique=True)
        ask(link, wire.CREATE_INDEX, keys="a")
        ask(link, wire.CREATE_INDEX, keys={"n": 1, "b": 1})
        event_count = 1
        for number in range(4):
            operations = [random_operation(rng) for _ in range(400)]
            before = set(documents)
            codes = [apply(operation, documents) for operation in operations]
            written = [operation["key"] for operation, code in zip(operations, codes, strict=True) if code is None]
            request = {"operations": operations, "atomic": False, "ordered": False, "op_id": bytes([number + 1]) * 24}
            result = ask(link, wire.BATCH_WRITE, **request)
            assert result["ids"] == written
            for error in result["errors"]:
                # An invalid update is refused before its document is looked up.
                assert error["code"] == codes[error["index"]] or (error["code"], codes[error["index"]]) == ("BAD_UPDATE", "CONFLICT")
            assert len(result["errors"]) + len(written) == len(operations)
            assert ask(link, wire.BATCH_WRITE, **request) == result
            event_count += len(written) if padding == 10 else len(set(written) & (before | set(documents)))

            nodes.wait_caught_up(follower)
            for node in (leader, follower):
                found = stored(node, "c")
                assert {key: unordered(each) for key, each in found.items()} == {key: unordered(each) for key, each in documents.items()}
                with node.wire() as reader:
                    reader.connect(dialect="plain")
                    assert ask(reader, wire.COUNT)["count"] == len(documents)
                    for value in range(8):
                        owners = ask(reader, wire.QUERY, filters={"u": value}, hint="u_1", projection={"u": 1})
                        assert [each["_id"] for each in owners] == [key for key, each in documents.items() if each["u"] == value]

        # An index that is built now has the entries that the batches should have left.
        entries = {index["name"]: index["entries"] for index in ask(link, wire.LIST_INDEXES)["indexes"]}
        assert entries["u_1"] == len(documents)
        assert entries["a_1"] == ask(link, wire.CREATE_INDEX, keys={"a": -1})["entries"]
        assert entries["n_1_b_1"] == ask(link, wire.CREATE_INDEX, keys={"n": -1, "b": 1})["entries"]

        ask(link, wire.CREATE, data={"_id": "end", "u": -1})
        events = watcher.wait(lambda events: events and events[-1]["documentKey"]["_id"] == "end", "the last event")
        assert len(events) == event_count + 1
        replica = Replica()
        for event in events:
            event.pop("updateDescription", None)
            replica.apply(event)
        assert replica.of("c") == stored(leader, "c")


def test_many_updates_of_one_document_need_its_memory_once(small):
    node, link = small
    ask(link, wire.CREATE, data={"_id": "k", "body": "x" * 200_000, "n": 0})
    before = node.peak_bytes()
    increments = [update("k", {"$inc": {"n": 1}})] * 2000
    assert ask(link, wire.BATCH_WRITE, operations=increments)["count"] == 2000

    failing = [*increments, update("k", {"$inc": {"body": 1}}), *increments]
    answer = link.ask(wire.BATCH_WRITE, {"collection": "c", "operations": failing})
    assert (answer.code, answer.value["index"]) == ("BAD_UPDATE", 2000)
    assert ask(link, wire.READ, key="k")["n"] == 2000
    assert ask(link, wire.BATCH_WRITE, operations=failing, atomic=False)["count"] == 2000
    assert ask(link, wire.READ, key="k")["n"] == 4000
    assert node.peak_bytes() - before < 32 * MIB


def test_writes_that_cancel_out_are_remembered(small):
    _, link = small
    operations = [{"op": "create", "key": "k", "data": {"body": "x" * MIB}}, *[update("k", {"$inc": {"n": 1}})] * 100, {"op": "delete", "key": "k"}]
    assert ask(link, wire.BATCH_WRITE, operations=operations)["count"] == 102
    assert ask(link, wire.BATCH_WRITE, operations=operations, op_id=b"1" * 24)["count"] == 102
    assert ask(link, wire.COUNT)["count"] == 0
    ask(link, wire.CREATE, data={"_id": "k"})
    assert ask(link, wire.BATCH_WRITE, operations=operations, op_id=b"1" * 24)["count"] == 102
    assert ask(link, wire.COUNT)["count"] == 1


@pytest.mark.parametrize(("memory", "fitting", "limit", "named"), [("256MiB", 33, 32 * MIB, "raise memory"), ("1GiB", 67, 64 * MIB, "log record")])
def test_a_batch_that_rewrites_too_much_is_refused_whole(make_node, memory, fitting, limit, named):
    with make_node("node", "--memory", memory).start().wire(timeout=60) as link:
        link.connect(dialect="plain")
        for start in range(0, 70, 10):
            ask(link, wire.BATCH_WRITE, documents=[{"_id": str(number), "body": "x" * 1_000_000} for number in range(start, start + 10)])
        operations = [update(str(number), {"n": 1}) for number in range(70)]
        answer = link.ask(wire.BATCH_WRITE, {"collection": "c", "operations": operations, "atomic": False, "ordered": False})
        assert (answer.code, answer.value["limit"]) == ("TOO_LARGE", limit) and named in answer.value["error"], answer.value
        assert ask(link, wire.COUNT, filters={"n": 1})["count"] == 0
        assert ask(link, wire.BATCH_WRITE, operations=operations[:fitting])["count"] == fitting


def test_the_largest_batch_of_inserts_fits_a_small_node(small):
    _, link = small
    documents = [{"_id": f"{number * 7919 % 100_000:036}", "text": "x" * 116} for number in range(100_000)]
    assert 15.5 * MIB < len(wire.pack(documents)) < 16 * MIB
    assert ask(link, wire.BATCH_WRITE, documents=documents)["count"] == 100_000


def test_updates_that_blow_up_are_refused_within_the_memory(small):
    node, link = small
    ask(link, wire.CREATE, data={"_id": "k", "lists": [[]] * 1000, "tags": []})
    ask(link, wire.CREATE_INDEX, keys="tags")
    before = node.peak_bytes()
    for updates in [
        {"$set": {"lists.$[].999999": 1}},
        {"$push": {"lists.$[]": "x" * MIB}},
        {"$push": {"tags": {"$each": [1] * 3_000_000}}},
        {"$addToSet": {"other": {"$each": [1] * 3_000_000}}},
    ]:
        answer = link.ask(wire.UPDATE, {"collection": "c", "key": "k", "updates": updates})
        assert answer.code == "TOO_LARGE", answer.value
    assert (answer.value["setting"], answer.value["limit"]) == ("memory", 60 * MIB), answer.value
    assert node.peak_bytes() - before < 96 * MIB


def test_a_batch_that_times_out_writes_nothing(small):
    _, link = small
    ask(link, wire.CREATE, data={"_id": "k", "body": "x" * 8 * MIB, "n": 0})
    answer = link.ask(wire.BATCH_WRITE, {
        "collection": "c", "operations": [update("k", {"$inc": {"n": 1}})] * 50_000, "atomic": False, "ordered": False, "timeout_ms": 200})
    assert answer.code == "TIMEOUT", answer.value
    assert ask(link, wire.READ, key="k")["n"] == 0


def test_changes_by_filter_that_wait_for_memory_change_each_document_once(make_node):
    node = make_node("node", "--memory", "256MiB", "--workers", "6").start()
    links = [node.wire(timeout=120) for _ in range(6)]
    for group, link in enumerate(links):
        link.connect(dialect="plain")
        ask(link, wire.BATCH_WRITE, documents=[{"_id": f"{group}-{number}", "group": group, "n": 0} for number in range(3)])
    padding = "x" * 8 * MIB
    for group, link in enumerate(links):
        link.send(wire.UPDATE_BY_FILTER, {
            "collection": "c", "filters": {"group": group}, "updates": {"$inc": {"n": 1}, "$set": {"a.pad": padding}}, "many": True})
    assert [link.recv().value for link in links] == [{"matched": 3, "modified": 3, "done": True}] * 6
    assert ask(links[0], wire.COUNT, filters={"n": 1})["count"] == 18
    for link in links:
        link.close()


def test_a_change_by_filter_that_enlarges_documents_continues_after_its_timeout(small):
    _, link = small
    ask(link, wire.BATCH_WRITE, documents=[{"_id": f"{number:02}", "n": 0, "a": []} for number in range(20)])
    request = {"filters": {}, "updates": {"$inc": {"n": 1}, "$set": {"a.1100000": 1}}, "many": True, "timeout_ms": 20}
    result, modified = {"done": False}, 0
    while not result["done"]:
        answer = link.ask(wire.UPDATE_BY_FILTER, {"collection": "c", **request, **({"start_after": result["next"]} if "next" in result else {})})
        if answer.code != "TIMEOUT":
            assert answer.type == wire.SUCCESS, answer.value
            result = answer.value
            modified += result["modified"]
    assert modified == ask(link, wire.COUNT, filters={"n": 1})["count"] == 20


def test_many_renames_in_one_update(small):
    _, link = small
    ask(link, wire.CREATE, data={"_id": "k", "old": {f"f{number}": number for number in range(20_000)}})
    result = ask(link, wire.UPDATE, key="k", updates={"$rename": {f"old.f{number}": f"new.g{number}" for number in range(20_000)}})
    assert (result["old"], result["new"]) == ({}, {f"g{number}": number for number in range(20_000)})
