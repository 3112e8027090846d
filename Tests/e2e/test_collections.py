"""Renames, validators and changes of a TTL (docs/using/collections.md)."""
import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from msgpack import Timestamp

from rig import wire
from rig.archive import Repository, moment
from rig.changes import Watcher
from rig.differential.mongodb import encode as bson
from rig.gateway import Http
from rig.transaction_link import Link, new_op_id
from rig.transfer import load
from rig.waiting import wait_until

NODE_OPTIONS = ("--http-port", "0", "--memory", "64MiB")
CHECKS_DATA = True
ADULTS = {"$jsonSchema": {"required": ["age"], "properties": {"age": {"bsonType": "int", "minimum": 18}}}}


@pytest.fixture
def link(node, name):
    """Its default database is the test's own."""
    with Link(node, database=name) as one:
        yield one


def rename(link, source, target, **options):
    return link.ok(wire.RENAME_COLLECTION, collection=source, to=target, **options)


def collections(link):
    return link.ok(wire.LIST_COLLECTIONS)["collections"]


def indexes(link, collection):
    return {index["name"]: index for index in link.ok(wire.LIST_INDEXES, collection=collection)["indexes"]}


def fault(response):
    assert response.code == "BAD_REQUEST", response.value
    return response.value["path"], response.value["rule"]


def ago(seconds):
    return Timestamp(int(time.time()) - seconds)


# Renames

def test_a_renamed_collection_keeps_documents_indexes_and_validator(link, name):
    link.ok(wire.CREATE_COLLECTION, collection="a", validator=ADULTS)
    link.put("a", "k", age=20, bio="plays the cello", vector=[1.0, 0.0])
    link.ok(wire.CREATE_INDEX, collection="a", keys={"age": 1}, unique=True)
    link.ok(wire.CREATE_INDEX, collection="a", keys={"bio": "text"})
    link.ok(wire.CREATE_INDEX, collection="a", keys="vector", vector={})
    assert rename(link, "a", "b") == {"database": name, "collection": "b", "message": "Collection renamed"}
    assert collections(link) == ["b"] and link.get("a", "k") is None
    link.put("b", "l", age=21, bio="a cello", vector=[0.0, 1.0])
    assert link.ids("b", filters={"age": {"$gt": 0}}, hint="age_1") == link.ids("b", filters={"$text": {"$search": "cello"}}) == ["k", "l"]
    assert link.ask(wire.CREATE, collection="b", data={"age": 20}).type == wire.DUPLICATE
    assert fault(link.ask(wire.CREATE, collection="b", data={})) == ("age", "required")
    link.put("a", "new")
    assert link.ids("a") == ["new"] and not indexes(link, "a")
    rename(link, "b", "b", to_database=name + "_2")
    assert link.ids("b", database=name + "_2") == ["k", "l"] and collections(link) == ["a"]


def test_a_target_is_replaced_only_on_request(link):
    for collection in "ab":
        link.put(collection, collection)
        link.ok(wire.CREATE_INDEX, collection=collection, keys={collection: 1})
    for fields, code in [({"to": "b"}, "CONFLICT"), ({"to": "a", "drop_target": True}, "BAD_REQUEST"), ({}, "BAD_REQUEST"),
                         ({"to": "no/name"}, "BAD_REQUEST"), ({"to": "b", "drop_target": 1}, "BAD_REQUEST"),
                         ({"to": "c", "to_databse": "x"}, "BAD_REQUEST"), ({"to": "c", "to_database": ""}, "BAD_REQUEST"),
                         ({"collection": "none", "to": "b", "drop_target": True}, "NO_SUCH_COLLECTION")]:
        assert link.ask(wire.RENAME_COLLECTION, **{"collection": "a"} | fields).code == code, fields
    assert (link.ids("a"), link.ids("b")) == (["a"], ["b"])
    op_id = new_op_id()
    rename(link, "a", "b", drop_target=True, op_id=op_id)
    link.put("a", "later")
    rename(link, "a", "b", drop_target=True, op_id=op_id)
    assert (link.ids("a"), link.ids("b"), list(indexes(link, "b"))) == (["later"], ["a"], ["a_1"])


def swap_under_readers(writer: Link, readers: list[Link], swap_count: int):
    def swap():
        for key in "abc":
            writer.put("next", key)
        rename(writer, "next", "live", drop_target=True)

    def read(reader):
        wait_until(lambda: reader.ids("live"), "the first version")
        while not done.is_set():
            for _ in range(10):
                reader.link.send(wire.READ, {"collection": "live", "key": "c"})
                reader.link.send(wire.COUNT, {"collection": "live", "filters": {"x": None}})
            for _ in range(10):
                assert reader.link.recv().type == wire.SUCCESS
                assert reader.link.recv().value["count"] == 3

    done = threading.Event()
    swap()
    with ThreadPoolExecutor() as pool:
        running = [pool.submit(read, reader) for reader in readers]
        try:
            for _ in range(swap_count):
                swap()
        finally:
            done.set()
        for each in running:
            each.result()


def test_readers_of_a_target_never_find_it_empty(cluster):
    nodes = cluster(2)
    with Link(nodes[0]) as writer, Link(nodes[0]) as near, Link(nodes[1]) as far:
        swap_under_readers(writer, [near, far], 150)


def test_writes_during_renames_are_neither_refused_nor_lost(node, link, name):
    link.put("log", "first")

    def write():
        with Link(node, database=name) as writer:
            for number in range(400):
                writer.ok(wire.CREATE, collection="log", data={"_id": f"k{number}"})

    with ThreadPoolExecutor() as pool:
        writing, number = pool.submit(write), 0
        while not writing.done():
            number += link.ask(wire.RENAME_COLLECTION, collection="log", to=f"log{number}").type == wire.SUCCESS
        writing.result()
    assert number > 0 and sum(len(link.ids(collection)) for collection in collections(link)) == 401


def test_a_stream_and_an_index_build_continue(node, link, name):
    link.ok(wire.BATCH_WRITE, collection="a", documents=[{"n": n} for n in range(5000)])
    with Link(node, ["stream"], database=name) as reader:
        start = reader.ask(wire.QUERY, collection="a", stream=True, batch_size=100)
        link.ok(wire.CREATE_INDEX, collection="a", keys={"n": 1}, wait=False)
        rename(link, "a", "b")
        documents, end = reader.rest_of_stream(start.value["stream"])
    assert (len(documents), end.type) == (5000, wire.STREAM_END)
    wait_until(lambda: indexes(link, "b")["n_1"]["state"] == "ready", "the index")
    assert link.ok(wire.COUNT, collection="b", filters={"n": {"$gte": 0}}, hint="n_1")["count"] == 5000


@pytest.mark.parametrize("used", ["source", "target", "missing"])
def test_a_transaction_that_has_used_a_name_conflicts(link, used):
    link.put("source", "k")
    link.put("target", "k")
    link.put("other", "k")
    transaction, unrelated = link.begin(), link.begin()
    transaction.get(used, "k")
    transaction.put("other", "a")
    unrelated.put("other", "b")
    rename(link, "source", "missing" if used == "missing" else "target", drop_target=True)
    assert transaction.commit().code == "TRANSACTION_CONFLICT"
    assert unrelated.committed() == 1 and link.ids("other") == ["b", "k"]


def test_a_transaction_cannot_read_under_a_name_that_its_snapshot_lacks(link):
    link.put("a", "k")
    transaction = link.begin()
    rename(link, "a", "b")
    assert transaction.ask(wire.READ, collection="b", key="k").code == "TRANSACTION_CONFLICT"


def test_change_streams_use_the_name_at_the_time_of_each_write(make_node):
    def told(events):
        return [(event["operationType"], event["ns"]["coll"], event.get("to", {}).get("coll") or event.get("documentKey", {}).get("_id"))
                for event in events]

    expected = [("insert", "a", "1"), ("insert", "b", "2"), ("dropCollection", "b", None), ("renameCollection", "a", "b"), ("insert", "b", "3"),
                ("insert", "a", "4"), ("renameCollection", "b", "c"), ("insert", "c", "5")]
    node = make_node().start()
    with Link(node) as link, Watcher(node) as live:
        start = live.token
        link.put("a", "1")
        link.put("b", "2")
        rename(link, "a", "b", drop_target=True)
        link.put("b", "3")
        link.put("a", "4")
        rename(link, "b", "c")
        link.put("c", "5")
        assert told(live.count(8)) == expected
    for state in ("running", "restarted", "dropped after a restart"):
        if state != "running":
            node.kill()
            node.start()
        if state.startswith("dropped"):
            with Link(node) as link:
                link.ok(wire.DROP_COLLECTION, collection="c")
        with Watcher(node, resume_after=start, collection="b") as one:
            assert told(one.count(5)) == [expected[at] for at in (1, 2, 3, 4, 6)], state
        with Watcher(node, resume_after=start) as every:
            assert told(every.count(8))[:8] == expected, state


def test_a_move_needs_the_right_to_write_in_both_databases(make_node):
    node = make_node("node", "--auth", "auto").start()
    with Link(node) as first:
        first.ok(wire.CREATE_USER, username="root", password="a long password", role="admin")
    with Link(node, username="root", password="a long password") as root:
        root.ok(wire.CREATE_USER, username="u", password="a long password", role="write", databases={"x": "write", "y": "write", "z": "read"})
        root.ok(wire.CREATE_COLLECTION, database="z", collection="c")
    with Link(node, username="u", password="a long password", database="x") as user:
        user.put("c", "k")
        for source, target in [("x", "z"), ("x", "other"), ("z", "x")]:
            assert user.ask(wire.RENAME_COLLECTION, database=source, collection="c", to="c", to_database=target, drop_target=True).code == "FORBIDDEN"
        rename(user, "c", "c", to_database="y")


def test_the_log_lists_a_rename_and_a_restore_undoes_it(make_node, tmp_path):
    node, repository = make_node("data").start(), Repository(tmp_path / "backups")
    with Link(node) as link:
        link.put("a", "1")
        link.put("b", "2")
        repository.ok("create", "--port", node.port)
        link.put("a", "3")
        link.ok(wire.ALTER_COLLECTION, collection="b", validator=ADULTS)
        before = moment()
        rename(link, "a", "b", drop_target=True)
        link.put("b", "4")
        # Inserts of one second share a row.
        rows = repository.ok("log", "--log-from", node.data)
        assert sum(row["count"] for row in rows if (row["operation"], row["name"]) == ("insert", "a")) == 2
        assert [(row["operation"], row["name"]) for row in rows[-5:]] == [
            ("alter-collection", "b"), ("drop-collection", "b"), ("rename-from", "a"), ("rename-to", "b"), ("insert", "b")]
    for target, expected in [(before, (["1", "3"], ["2"], ADULTS)), ("latest", ([], ["1", "3", "4"], None))]:
        restored = make_node(f"restored-{len(target)}")
        repository.ok("restore", restored.data, "--log-from", node.data, "--to", target)
        with restored, Link(restored) as link:
            assert (link.ids("a"), link.ids("b"), link.ok(wire.DESCRIBE_COLLECTION, collection="b").get("validator")) == expected


# Validators

WRITES = {
    "create": lambda data: (wire.CREATE, {"data": data}),
    "update": lambda data: (wire.UPDATE, {"key": "k", "updates": data}),
    "upsert": lambda data: (wire.UPDATE, {"key": "new", "updates": {"$set": data}, "upsert": True}),
    "update_many": lambda data: (wire.UPDATE_BY_FILTER, {"filters": {}, "updates": {"$set": data}, "many": True}),
    "replace": lambda data: (wire.UPDATE_BY_FILTER, {"filters": {"age": 30}, "data": data}),
    "upsert_by_filter": lambda data: (wire.UPDATE_BY_FILTER, {"filters": data, "updates": {"$set": {"x": 1}}, "upsert": True}),
    "batch": lambda data: (wire.BATCH_WRITE, {"operations": [{"op": "create", "data": {"age": 40}}, {"op": "put", "key": "k", "data": data}]}),
    "large_batch": lambda data: (wire.BATCH_WRITE, {"documents": [{"age": 40}] * 200 + [data]}),
}


@pytest.mark.parametrize("in_transaction", [False, True])
@pytest.mark.parametrize("write", WRITES)
def test_every_write_is_validated(link, write, in_transaction):
    link.ok(wire.CREATE_COLLECTION, collection="c", validator=ADULTS)
    link.put("c", "k", age=30)
    kind, fields = WRITES[write]({"age": 17})
    assert fault((link.begin() if in_transaction else link).ask(kind, collection="c", **fields)) == ("age", "minimum")
    assert link.documents("c") == [{"_id": "k", "age": 30}]
    kind, fields = WRITES[write]({"age": 18})
    link.ok(kind, collection="c", **fields)
    assert len(link.ids("c", filters={"age": 18})) == 1


def test_a_replacing_import_keeps_and_meets_the_validator(link):
    link.ok(wire.CREATE_COLLECTION, collection="c", validator=ADULTS)
    link.ok(wire.IMPORT_TOON, collection="c", toon_data="documents[1]{age}:\n  20", replace=True)
    assert fault(link.ask(wire.IMPORT_TOON, collection="c", toon_data="documents[1]{age}:\n  2", replace=True)) == ("age", "minimum")
    assert [document["age"] for document in link.documents("c")] == [20]


def test_a_batch_that_is_not_atomic_stores_its_valid_documents(link):
    link.ok(wire.CREATE_COLLECTION, collection="c", validator=ADULTS)
    link.ok(wire.CREATE_INDEX, collection="c", keys={"age": 1})
    result = link.ok(wire.BATCH_WRITE, collection="c", documents=[{"age": age} for age in range(16, 116)], atomic=False, ordered=False)
    assert [(error["index"], error["path"], error["rule"]) for error in result["errors"]] == [(0, "age", "minimum"), (1, "age", "minimum")]
    assert len(link.ids("c")) == indexes(link, "c")["age_1"]["entries"] == 98


def test_errors_name_the_path_and_the_rule(link):
    line = {"required": ["sku"], "properties": {"sku": {"pattern": "^s"}, "n": {"oneOf": [{"minimum": 5}, {"maximum": 6}]}}, "additionalProperties": False}
    link.ok(wire.CREATE_COLLECTION, collection="c", validator={"$jsonSchema": {
        "properties": {"lines": {"items": line, "uniqueItems": True}}, "maxProperties": 3, "dependencies": {"card": ["address"]}}})
    good = {"sku": "s1"}
    for data, path, rule, words in [
        ({"lines": [good, {}]}, "lines.1.sku", "required", "'lines.1.sku' is missing"),
        ({"lines": [{"sku": "x"}]}, "lines.0.sku", "pattern", 'must match "^s"'),
        ({"lines": [good | {"more": {"a": 1}}]}, "lines.0.more", "additionalProperties", "is not allowed"),
        ({"lines": [good | {"n": 5}]}, "lines.0.n", "oneOf", "exactly one"),
        ({"lines": [good, good]}, "lines", "uniqueItems", "equal elements"),
        ({"card": 1}, "address", "dependencies", "'card' requires it"),
        ({"a": 1, "b": 2, "c": 3}, "", "maxProperties", "it must have at most 3 fields"),
    ]:
        response = link.ask(wire.CREATE, collection="c", data=data)
        assert fault(response) == (path, rule) and words in response.value["error"], response.value


def test_a_document_can_be_written_back_with_its_server_fields(link):
    link.ok(wire.CREATE_COLLECTION, collection="c", validator={"$jsonSchema": {"properties": {"n": {}}, "additionalProperties": False}})
    link.put("c", "k", n=1)
    read = link.ok(wire.READ, collection="c", key="k", rev=True)
    link.ok(wire.BATCH_WRITE, collection="c", operations=[{"op": "put", "key": "k", "data": read | {"n": 2}}])
    assert fault(link.ask(wire.UPDATE, collection="c", key="k", updates={"id": "other"})) == ("id", "additionalProperties")


def test_a_validator_is_set_relaxed_and_removed(link, name):
    op_id = new_op_id()
    for _ in range(2):
        link.ok(wire.CREATE, collection="c", data={"_id": "old", "age": 1}, op_id=op_id)
        link.ok(wire.ALTER_COLLECTION, collection="c", validator=ADULTS)
    link.put("c", "valid", age=20)
    assert fault(link.ask(wire.UPDATE, collection="c", key="old", updates={"x": 1})) == ("age", "minimum")
    link.ok(wire.ALTER_COLLECTION, collection="c", validation_level="moderate")
    assert link.ok(wire.DESCRIBE_COLLECTION, collection="c") == {"database": name, "collection": "c", "validator": ADULTS, "validation_level": "moderate"}
    link.ok(wire.UPDATE, collection="c", key="old", updates={"x": 1})
    assert fault(link.ask(wire.UPDATE, collection="c", key="valid", updates={"$unset": {"age": 1}})) == ("age", "required")
    link.ok(wire.ALTER_COLLECTION, collection="c", validator={})
    link.put("c", "free")
    assert link.ok(wire.DESCRIBE_COLLECTION, collection="c") == {"database": name, "collection": "c"}


def test_a_commit_meets_a_validator_that_was_set_after_its_writes(link):
    link.put("c", "k", age=30)
    invalid, valid = link.begin(), link.begin()
    invalid.put("c", "a", age=1)
    valid.put("c", "b", age=20)
    link.ok(wire.ALTER_COLLECTION, collection="c", validator=ADULTS)
    assert fault(invalid.commit()) == ("age", "minimum")
    assert valid.committed() == 1 and link.ids("c") == ["b", "k"]


def nested(depth):
    return {"not": nested(depth - 1)} if depth else {}


def test_what_is_unsupported_is_refused_by_name(link):
    for fields, words in [
        ({"validator": {"$jsonSchema": {"properties": {"a": {"format": "email"}}}}}, "'format' in '$jsonSchema.properties.a'"),
        ({"validator": {"$jsonSchema": {"type": "integer"}}}, "use bsonType"), ({"validator": {"age": {"$gt": 1}}}, "'age' is not supported"),
        ({"validator": []}, "must be a map"), ({"validator": ADULTS, "validation_level": "off"}, "validation_level"),
        ({"validator": {"$jsonSchema": nested(32)}}, "at most 32 deep"), ({"validator": {"$jsonSchema": {"title": "x" * 300_000}}}, "bytes"),
        ({"validator": {"$jsonSchema": {"anyOf": [{"pattern": f"{n}"} for n in range(33)]}}}, "32 different patterns"),
    ]:
        response = link.ask(wire.CREATE_COLLECTION, collection="c", **fields)
        assert response.code == "BAD_REQUEST" and words in response.value["error"], response.value
    assert link.ask(wire.ALTER_COLLECTION, collection="c", validator=ADULTS).code == "NO_SUCH_COLLECTION"
    link.ok(wire.CREATE_COLLECTION, collection="c", validator={"$jsonSchema": nested(31)})
    assert fault(link.ask(wire.CREATE, collection="c", data={})) == ("", "not")
    assert "validation_action" in link.ask(wire.ALTER_COLLECTION, collection="c", validator=ADULTS, validation_action="warn").value["error"]


def test_unique_items_of_a_long_array_take_linear_time(link):
    link.ok(wire.CREATE_COLLECTION, collection="c", validator={"$jsonSchema": {"properties": {"a": {"uniqueItems": True}}}})
    link.put("c", "k", a=list(range(200_000)))
    assert fault(link.ask(wire.UPDATE, collection="c", key="k", updates={"$push": {"a": 7.0}})) == ("a", "uniqueItems")


def test_an_import_restores_the_validator_of_a_dump_after_its_documents(node, link, name, tmp_path):
    def restore(collection, options, documents, code=0):
        (tmp_path / f"{collection}.bson").write_bytes(b"".join(map(bson, documents)))
        (tmp_path / f"{collection}.metadata.json").write_text(json.dumps({"options": options, "indexes": []}))
        ran = load(node, collection, tmp_path / f"{collection}.bson", "--database", name, "--json", code=code)
        return json.loads(ran.stdout).get("not_restored", [])

    dumped = {"$jsonSchema": {"required": ["age"], "properties": {"age": {"bsonType": "int", "minimum": {"$numberInt": "18"}}}}}
    for collection, documents in [("full", [{"_id": "old", "age": 1}]), ("empty", [])]:
        assert restore(collection, {"validator": dumped, "validationLevel": "moderate", "validationAction": "error"}, documents) == []
        described = link.ok(wire.DESCRIBE_COLLECTION, collection=collection)
        assert (described["validator"], described["validation_level"], link.documents(collection)) == (ADULTS, "moderate", documents)
    for collection, options, words in [("warning", {"validator": dumped, "validationAction": "warn"}, "warn"),
                                       ("query", {"validator": {"age": {"$gt": 1}}}, "'age'")]:
        (omission,) = restore(collection, options, [{"_id": "k"}], code=1)
        assert words in omission and "validator" not in link.ok(wire.DESCRIBE_COLLECTION, collection=collection)
    ids = {"$jsonSchema": {"properties": {"a": {"bsonType": "objectId"}}}}
    assert restore("ids", {"validator": ids}, [{"_id": "k"}]) == [] and link.ok(wire.DESCRIBE_COLLECTION, collection="ids")["validator"] == ids


# TTL

def test_a_ttl_is_added_raised_and_lowered_in_place(link):
    link.put("c", "day", at=ago(86_400))
    link.put("c", "now", at=ago(0))
    link.ok(wire.CREATE_INDEX, collection="c", keys={"at": 1})
    assert link.get("c", "day")
    link.ok(wire.ALTER_INDEX, collection="c", name="at_1", expire_after=3_600)
    assert link.get("c", "day") is None
    wait_until(lambda: indexes(link, "c")["at_1"]["entries"] == 1, "the purge")
    link.ok(wire.ALTER_INDEX, collection="c", name="at_1", expire_after=200_000)
    link.put("c", "day", at=ago(86_400))
    assert link.ids("c") == ["day", "now"]
    assert link.ok(wire.CREATE_INDEX, collection="c", keys={"at": 1}, expire_after=200_000)["expire_after"] == 200_000
    assert link.ask(wire.CREATE_INDEX, collection="c", keys={"at": 1}).code == "CONFLICT"
    link.ok(wire.ALTER_INDEX, collection="c", name="at_1", expire_after=3_600)
    assert link.ids("c") == ["now"]


def test_only_an_index_on_one_field_takes_a_ttl(link):
    for name, keys in [("one", {"a": 1}), ("two", {"a": 1, "b": 1}), ("words", {"t": "text"})]:
        link.ok(wire.CREATE_INDEX, collection="c", name=name, keys=keys)
    for name, seconds, code in [("two", 1, "BAD_REQUEST"), ("words", 1, "BAD_REQUEST"), ("none", 1, "NO_SUCH_INDEX"), ("one", -1, "BAD_REQUEST"),
                                ("one", 2**62, "BAD_REQUEST"), ("one", None, "BAD_REQUEST"), ("one", "1", "BAD_REQUEST")]:
        assert link.ask(wire.ALTER_INDEX, collection="c", name=name, expire_after=seconds).code == code, (name, seconds)
    assert "expire_after" not in indexes(link, "c")["one"]


# HTTP and clusters

def test_over_http(node, name):
    api, base = Http(node), f"/databases/{name}/collections"
    assert api("PUT", f"{base}/a", {"validator": ADULTS})[0] == 201
    assert api("PUT", f"{base}/a", {"validator": {"$jsonSchema": {}}})[0] == 409
    status, problem = api("POST", f"{base}/a", {"age": 1})
    assert (status, problem["path"], problem["rule"]) == (400, "age", "minimum")
    assert api("POST", f"{base}/a/indexes", {"keys": {"at": 1}})[0] == 201
    assert api("PATCH", f"{base}/a/indexes/at_1", {"expire_after": 60})[0] == 200
    assert api("PUT", f"{base}/b")[0] == 201
    assert [api("POST", f"{base}/a/rename", {"to": "b"} | more)[0] for more in ({}, {"dropTarget": True}, {"drop_target": True})] == [409, 400, 200]
    assert api("GET", f"{base}/b/indexes")[1]["indexes"][0]["expire_after"] == 60
    assert api("POST", f"{base}/b/describe")[1]["validator"] == ADULTS
    assert api("POST", f"{base}/b/alter", {"validator": {}})[0] == 200
    assert api("POST", f"{base}/b", {"age": 1})[0] == 201
    assert api("POST", f"{base}/a/describe")[0] == 404


def test_all_three_survive_a_failover_and_a_restart(cluster):
    def verify(node, is_leader):
        with Link(node) as link:
            assert collections(link) == ["b"] and link.ids("b", hint="at_1", sort={"at": 1}) == ["new"]
            assert {name: index["expire_after"] for name, index in indexes(link, "b").items()} == {"at_1": 3_600}
            assert link.ok(wire.DESCRIBE_COLLECTION, collection="b")["validator"] == ADULTS
            if is_leader:
                assert fault(link.ask(wire.CREATE, collection="b", data={"age": 1})) == ("age", "minimum")
                rename(link, "a", "b", drop_target=True, op_id=op_id)

    nodes, op_id = cluster(3), new_op_id()
    with Link(nodes[0]) as link:
        link.put("a", "old", at=ago(86_400))
        link.put("a", "new", at=ago(0))
        link.put("b", "replaced")
        link.ok(wire.CREATE_INDEX, collection="a", keys={"at": 1}, expire_after=200_000)
        link.ok(wire.ALTER_INDEX, collection="a", name="at_1", expire_after=3_600)
        link.ok(wire.ALTER_COLLECTION, collection="a", validator=ADULTS)
        rename(link, "a", "b", drop_target=True, op_id=op_id)
    nodes.wait_caught_up(nodes[1], nodes[2])
    verify(nodes[1], is_leader=False)
    with Link(nodes[1]) as link:
        assert link.ask(wire.RENAME_COLLECTION, collection="b", to="c").code == "NOT_LEADER"
    nodes.failover()
    leader = nodes.wait_leader()
    nodes.settle(leader)
    for node in nodes.nodes:
        verify(node, node is leader)
