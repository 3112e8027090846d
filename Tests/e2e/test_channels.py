"""Ingest channels on the wire: offsets, fencing, order, dead letters, and the life of a collection."""
import json
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import msgpack
import pytest

from rig import wire
from rig.changes import Watcher
from rig.node import tool_ok
from rig.plain import connect

CHECKS_DATA = True


class Channel:
    def __init__(self, link, collection, name="main", **common):
        self.link, self.sequence = link, 0
        self.names = {"collection": collection, "name": name, **common}
        self.opened = link.ok(wire.OPEN_CHANNEL, self.names)

    def batch(self, offset, sequence=None, **fields):
        return {**self.names, "owner": self.opened["owner"], "sequence": sequence or self.sequence + 1, "source_offset": offset, **fields}

    def ask(self, offset, **fields):
        return self.link.ask(wire.CHANNEL_WRITE, self.batch(offset, **fields))

    def write(self, offset, **fields):
        response = self.link.ok(wire.CHANNEL_WRITE, self.batch(offset, **fields))
        self.sequence += 1
        return response


def increment(key="total", by=1, **fields):
    return {"op": "update", "key": key, "updates": {"$inc": {"n": by}}, "upsert": True, **fields}


def rows(link, collection, **fields):
    return link.ok(wire.QUERY, collection=collection, limit=100_000, **fields)


def offsets(link, **fields):
    return {each["name"]: each["source_offset"] for each in link.ok(wire.LIST_CHANNELS, fields)["channels"]}


@pytest.mark.parametrize("count", [3, 2000])
def test_a_repeated_batch_is_written_once(link, name, count):
    channel = Channel(link, name)
    assert channel.opened["source_offset"] is None
    documents = [{"n": n} for n in range(count)]
    first = channel.write("a", documents=documents)
    assert first == {"source_offset": "a", "sequence": 1, "written": count, "rejected": 0, "repeated": False}
    assert channel.ask("a", sequence=1, documents=documents).value == {**first, "repeated": True}
    assert channel.ask("a", sequence=1, documents=documents[1:]).value["field"] == "sequence"
    assert channel.write("b")["written"] == count
    assert channel.ask("a", sequence=1, documents=documents).value["source_offset"] == "b"
    gap = channel.ask("d", sequence=4, documents=documents)
    assert (gap.code, gap.value["sequence"]) == ("CHANNEL_GAP", 2)
    assert link.ok(wire.COUNT, collection=name)["count"] == count


def test_opening_fences_the_previous_owner(link, name):
    zombie = Channel(link, name)
    zombie.write("1", operations=[increment()])
    heir = Channel(link, name)
    assert (heir.opened["source_offset"], heir.opened["written"], heir.opened["sequence"]) == ("1", 1, 0)
    assert zombie.ask("2", operations=[increment(collection=name + "_other")], dead_letters=name + "_dead").code == "CHANNEL_FENCED"
    assert not {name + "_other", name + "_dead"} & set(link.ok(wire.LIST_COLLECTIONS)["collections"])
    heir.write("2", operations=[increment()])
    assert link.ok(wire.DROP_CHANNEL, heir.names)["dropped"] and not link.ok(wire.DROP_CHANNEL, heir.names)["dropped"]
    assert heir.ask("3", operations=[increment()]).code == "CHANNEL_FENCED"
    assert link.ok(wire.READ, collection=name, key="total")["n"] == 2
    assert Channel(link, name).opened["source_offset"] is None


def test_writers_that_fence_each_other_apply_each_record_once(node, link, name):
    def run():
        with connect(node) as own:
            while True:
                channel = Channel(own, name)
                position = int(channel.opened["source_offset"] or 0)
                while position < 300:
                    response = channel.ask(str(position + 1), operations=[increment(by=position + 1), {"op": "create", "data": {}}])
                    if response.code == "CHANNEL_FENCED":
                        break
                    assert response.type == wire.SUCCESS, response.value
                    position, channel.sequence = position + 1, channel.sequence + 1
                    if position % 10 == 0:
                        break
                if position == 300:
                    return

    with ThreadPoolExecutor(3) as pool:
        for each in [pool.submit(run) for _ in range(3)]:
            each.result()
    assert link.ok(wire.READ, collection=name, key="total")["n"] == 300 * 301 // 2
    assert link.ok(wire.COUNT, collection=name)["count"] == 301


def test_pipelined_batches_keep_their_order(node, name, rng):
    """Small batches run on the event loop, unless they create a collection; large ones in the pool."""
    with node.wire() as link:
        link.connect(dialect="plain", features=["request_id"])
        channel = Channel(link, name)
        for n in range(1, 101):
            operations = [increment()] * rng.choice([1, 1, 400]) + [increment(collection=f"{name}_{n // 7}")]
            link.send(wire.CHANNEL_WRITE, channel.batch(str(n), sequence=n, operations=operations), request_id=n)
        assert Counter(str(link.recv()) for _ in range(100)) == {"SUCCESS": 100}


def test_without_dead_letters_a_rejected_item_fails_its_batch(link, name):
    channel = Channel(link, name)
    channel.write("1", documents=[{"_id": "a"}])
    refused = channel.ask("2", documents=[{"_id": "b"}, {"_id": "a"}])
    assert (refused.code, refused.value["index"], refused.value["source_offset"]) == ("DUPLICATE", 1, "2")
    assert channel.ask("2", rejected=[{"record": 1, "error": "no"}]).value["field"] == "rejected"
    assert offsets(link, collection=name) == {"main": "1"} and len(rows(link, name)) == 1


@pytest.mark.parametrize("padding", [0, 500])
def test_all_errors_lists_every_rejected_item_and_writes_nothing(link, name, padding):
    channel, others = Channel(link, name), [{"n": n} for n in range(padding)]
    channel.write("1", documents=[{"_id": "a"}])
    refused = channel.ask("2", all_errors=True, documents=[{"_id": "a"}, {"_id": "b"}, 7, {"_id": "b"}, *others])
    assert refused.code == "BAD_REQUEST" and [each["index"] for each in refused.value["errors"]] == [0, 2, 3]
    assert refused.value["errors"][0]["code"] == "DUPLICATE"
    assert offsets(link, collection=name) == {"main": "1"} and len(rows(link, name)) == 1
    assert channel.ask("2", all_errors=True, dead_letters=name + "_dead").value["field"] == "all_errors"
    assert channel.write("2", all_errors=True, documents=[{"_id": "b"}, *others])["written"] == 2 + padding


def test_a_collection_keeps_the_most_recently_written_channels_of_the_tools(link, name):
    names = ["main", *(f"nexadb_tool.{n}" for n in range(1_000))]
    opened = [Channel(link, name, each, durability="os") for each in names]
    opened[1].write("1")
    Channel(link, name, "nexadb_tool.new")
    assert set(offsets(link, collection=name)) == {*names, "nexadb_tool.new"} - {"nexadb_tool.1"}


@pytest.mark.parametrize("padding", [0, 500])
@pytest.mark.parametrize("kind", ["documents", "operations"])
def test_dead_letters_commit_with_their_batch(node, link, name, kind, padding):
    dead = name + "_dead"
    link.ok(wire.CREATE_COLLECTION, collection=name, validator={"$jsonSchema": {"properties": {"n": {"minimum": 0}}}})
    channel = Channel(link, name)
    channel.write("0", documents=[{"_id": "a", "n": 0}])
    items = [{"n": -1}, {"n": 1}, 7, {"_id": "a", "n": 2}, *({"n": n} for n in range(padding))]
    if kind == "operations":
        items = [{"op": "create", "data": each} for each in items]
    with Watcher(node, collection=dead) as letters, Watcher(node, collection=name) as written:
        response = channel.write("1", dead_letters=dead, rejected=[{"record": b"\xff", "error": "not JSON"}], **{kind: items})
        assert len({event["lsn"] for event in letters.count(4) + written.count(1 + padding)}) == 1
    assert [each["index"] for each in response["errors"]] == [0, 2, 3]
    assert (response["written"], response["rejected"]) == (2 + padding, 4)
    stored = rows(link, dead, sort={"_id": 1})
    assert [each["record"] for each in stored] == [items[0], items[2], items[3], b"\xff"]
    assert [each["code"] for each in stored[2:]] == ["DUPLICATE", "BAD_PAYLOAD"] and stored[3]["error"] == "not JSON"
    assert {(each["channel"], each["collection"], each["source_offset"]) for each in stored} == {("main", name, "1")}


def test_a_record_is_written_or_rejected_as_a_whole(link, name, rng):
    """Against a model. Whether a record fails depends on which earlier ones were written."""
    link.ok(wire.CREATE_INDEX, collection=name, keys={"u": 1}, unique=True, sparse=True)
    channel, model, letters = Channel(link, name, "2027-01-05.jsonl"), {}, []

    def apply(state, item):
        key = item.get("key") or item["data"]["_id"]
        if item["op"] == "create":
            if key in state or any(each.get("u") == item["data"]["u"] for each in state.values()):
                return False
            state[key] = {"u": item["data"]["u"], "n": 0}
        elif item["op"] == "update" and key in state:
            state[key] = {**state[key], "n": state[key]["n"] + 1}
        elif item["op"] == "delete":
            state.pop(key, None)
        else:
            return False
        return True

    def random_item():
        key = f"k{rng.randrange(12)}"
        return rng.choices([{"op": "create", "data": {"_id": key, "u": rng.randrange(20), "n": 0}}, {**increment(key), "upsert": False},
                            {"op": "delete", "key": key}, {"op": "unknown", "key": key}], [6, 4, 4, 1])[0]

    written = 0
    for number in range(30):
        records = [[random_item() for _ in range(rng.randint(1, 4))] for _ in range(rng.choice([5, 100]))]
        for record in records:
            state = dict(model)
            if all(apply(state, item) for item in record):
                model, written = state, written + len(record)
            else:
                letters.append(record if len(record) > 1 else record[0])
        response = channel.write(str(number), operations=sum(records, []), record_sizes=list(map(len, records)), dead_letters=name + "_dead")
        assert {each["_id"]: {"u": each["u"], "n": each["n"]} for each in rows(link, name)} == model
        assert (response["written"], response["rejected"]) == (written, len(letters))
    assert [each["record"] for each in rows(link, name + "_dead", sort={"_id": 1})] == letters


def test_a_malformed_document_takes_its_record_along(link, name):
    documents = [*({"n": n} for n in range(2001)), "text"]
    Channel(link, name).write("1", documents=documents, record_sizes=[2] * 1001, dead_letters=name + "_dead")
    assert [(each["record"], each["index"]) for each in rows(link, name + "_dead")] == [(documents[-2:], 1)]
    assert link.ok(wire.COUNT, collection=name)["count"] == 2000


def test_a_malformed_item_among_new_documents_is_one_dead_letter(link, name):
    """The record of many new documents is built before the latches are taken."""
    channel = Channel(link, name)
    channel.write("1", documents=[*({"n": n} for n in range(2000)), "text"], dead_letters=name + "_dead")
    assert [each["record"] for each in rows(link, name + "_dead")] == ["text"]
    assert link.ok(wire.COUNT, collection=name)["count"] == 2000


@pytest.mark.parametrize("padding", [0, 20_000])
def test_an_invalid_item_does_not_block_its_channel(link, name, padding):
    deep = {}
    for _ in range(98):
        deep = {"a": deep}
    items = [{1: 2}, {"good": "x" * padding}, deep, {"text": "INVALID"}]
    channel = Channel(link, name)

    def ask(**fields):
        link.raw(wire.frame(wire.CHANNEL_WRITE, wire.pack(channel.batch("1", documents=items, **fields)).replace(b"INVALID", b"\xff" * 7)))
        return link.recv()

    assert ask().code == "BAD_PAYLOAD"
    fields = {"dead_letters": name + "_dead", "rejected": [{"record": "INVALID", "error": "why"}]}
    assert [each["index"] for each in ask(**fields).value["errors"]] == [0, 2, 3]
    assert ask(**fields).value["repeated"]
    letters = rows(link, name + "_dead", sort={"_id": 1})
    assert [msgpack.unpackb(each["record"], strict_map_key=False) for each in letters[:2]] == [items[0], deep]
    assert "UTF-8" in letters[2]["error"] and letters[3]["record"] == b"\xff" * 7
    assert {each["code"] for each in letters} == {"BAD_PAYLOAD"} and len(rows(link, name)) == 1


def test_a_dead_letter_that_cannot_be_stored_fails_the_batch(link, name):
    link.ok(wire.CREATE_COLLECTION, collection=name + "_dead", validator={"$jsonSchema": {"required": ["absent"]}})
    channel = Channel(link, name)
    assert "dead letter cannot be stored" in channel.ask("1", documents=[{}, 1], dead_letters=name + "_dead").value["error"]
    assert channel.ask("1", documents=[{}], dead_letters=name).value["field"] == "dead_letters"
    assert offsets(link, collection=name) == {"main": None} and rows(link, name) == []


def test_a_tombstone_may_be_repeated_but_a_condition_must_hold(link, name):
    channel = Channel(link, name)
    delete = {"op": "delete", "key": "a"}
    channel.write("1", operations=[delete, {"op": "put", "data": {"_id": "a"}}, delete, delete, {**delete, "collection": name + "_none"}])
    assert rows(link, name) == [] and name + "_none" not in link.ok(wire.LIST_COLLECTIONS)["collections"]
    for condition in ({"if_match": 1}, {"filters": {"n": 1}}):
        assert channel.ask("2", operations=[{**delete, **condition}]).code == "CONFLICT"


@pytest.mark.parametrize("fields", [
    {"owner": "1"}, {"sequence": -1}, {"source_offset": 1}, {"source_offset": "x" * 4097}, {"name": "a b"}, {"dead_letters": "a b"},
    {"rejected": {}}, {"dead_letters": "d", "rejected": [{"record": 1}]}, {"documents": [], "operations": []}, {"atomic": True},
    {"record_sizes": [1]}, {"documents": [{}], "record_sizes": [0, 1]}, {"record_sizes": 0}])
def test_a_bad_field_is_named(link, name, fields):
    response = link.ask(wire.CHANNEL_WRITE, {**Channel(link, name).batch("1"), **fields})
    assert (response.code, response.value["field"]) == ("BAD_REQUEST", list(fields)[-1])


def test_a_channel_follows_a_rename_and_is_dropped_with_its_collection(link):
    names = {"database": "life"}
    channels = {each: Channel(link, each, each, **names) for each in "abcd"}
    for channel in channels.values():
        channel.write("1", documents=[{}])
    link.ok(wire.RENAME_COLLECTION, names, collection="a", to="b", drop_target=True)
    link.ok(wire.DROP_COLLECTION, names, collection="c")
    assert offsets(link, collection="b", **names) == {"a": "1"} and offsets(link, **names) == {"a": "1", "d": "1"}
    assert [channels[each].ask("2", documents=[{}]).code for each in "abcd"] == ["CHANNEL_FENCED"] * 3 + [None]
    assert Channel(link, "c", "c", **names).opened["source_offset"] is None
    link.ok(wire.DROP_DATABASE, names)
    assert Channel(link, "d", "d", **names).opened["source_offset"] is None


def test_status_shows_each_offset_and_its_age(make_node):
    node = make_node().start()
    with connect(node) as link:
        Channel(link, "events", "p0", database="shop").write("41", documents=[{}])
        Channel(link, "events", "p1")
        assert link.ok(wire.LIST_CHANNELS, all_databases=True, limit=1)["count"] == 2
    node.kill()
    node.start()
    assert 'offset "41", age ' in next(line for line in tool_ok("status", "--port", str(node.port)).stdout.splitlines() if "shop/events/p0" in line)
    listed = json.loads(tool_ok("status", "--port", str(node.port), "--json").stdout)["channels"]
    assert [(each["source_offset"], 0 <= each["age_seconds"] < 300) for each in listed] == [("41", True), (None, True)]


def test_a_restore_into_a_node_brings_the_offsets_of_its_moment(make_node, tmp_path):
    node = make_node().start()
    with connect(node) as link:
        channel = Channel(link, "events")
        channel.write("1", documents=[{}])
        tool_ok("backup", "create", str(tmp_path / "backups"), "--name", "one", "--port", str(node.port))
        channel.write("2", documents=[{}])
        link.ok(wire.DROP_COLLECTION, collection="events")
        tool_ok("backup", "restore", str(tmp_path / "backups"), "one", "--collection", "events", "--into", "events", "--port", str(node.port))
        assert offsets(link, collection="events") == {"main": "1"} and len(rows(link, "events")) == 1
        assert channel.ask("3", documents=[{}]).code == "CHANNEL_FENCED"


def test_a_batch_is_recognized_by_the_next_leader(cluster):
    nodes = cluster(3)
    with connect(nodes.wait_leader()) as link:
        channel = Channel(link, "events", w="majority")
        channel.write("1", operations=[increment()])
    nodes.failover()
    with connect(nodes.wait_leader()) as channel.link:
        assert channel.ask("1", sequence=1, operations=[increment()]).value["repeated"]
        channel.write("2", operations=[increment()])
        assert channel.link.ok(wire.READ, collection="events", key="total")["n"] == 2
