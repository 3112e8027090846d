"""Indexes for those who use them: what they hold, what is refused, and that neither writers nor crashes leave them wrong."""
import json
import threading
import time

import pytest
from msgpack import ExtType

from rig import typed, wire
from rig.gateway import Http
from rig.node import tool, tool_ok
from rig.waiting import wait_until

NODE_OPTIONS = ("--http-port", "0", "--memory", "64MiB")
PEOPLE = [
    {"_id": "anna", "age": 31, "city": "Bonn", "tags": ["a", "b"], "mail": "anna@x"},
    {"_id": "ben", "age": 25, "city": "Bonn"},
    {"_id": "cara", "age": 47, "city": "Rome", "mail": "cara@x"},
    {"_id": "dan", "age": 25, "city": "Rome"},
]


@pytest.fixture
def people(node, name):
    """`people(type, ...)` asks about a collection of four people."""
    with node.wire() as link:
        link.connect(dialect="plain")
        assert link.ask(wire.BATCH_WRITE, {"collection": name, "documents": PEOPLE}).value["count"] == 4
        yield lambda message_type, **fields: link.ask(message_type, {"collection": name, **fields}).value


def indexes(ask):
    return {index["name"]: index for index in ask(wire.LIST_INDEXES)["indexes"]}


def test_a_misspelt_option_is_refused_over_http(node, name):
    http = Http(node)
    status, answer = http("POST", f"/collections/{name}/indexes", {"keys": {"mail": 1}, "uniqe": True})
    assert status == 400 and answer["field"] == "uniqe" and "'unique'" in answer["error"], answer
    status, answer = http("POST", f"/collections/{name}/indexes", {"keys": {"mail": 1}, "unique": True})
    assert (status, answer["name"], answer["unique"]) == (201, "mail_1", True), answer


TYPED = {"small": 7, "negative": -2**31, "large": 2**31, "unsigned": 2**64 - 1, "double": 7.5, "bytes": b"a", "uuid": typed.uuid(typed.UID),
         "subtype": ExtType(typed.SUBTYPED, b"\x80a"), "object id": typed.object_id(typed.OID), "opaque": ExtType(13, b"a")}


@pytest.mark.parametrize(("kind", "number", "expected"), [
    ("int", 16, {"small", "negative"}), ("long", 18, {"small", "negative", "large", "unsigned"}), ("binData", 5, {"bytes", "uuid", "subtype"})])
def test_a_type_means_the_same_in_filters_partial_indexes_and_validators(db, name, kind, number, expected):
    def accepted(collection, suffix=""):
        return {key for key, value in TYPED.items()
                if db.wire.ask(wire.CREATE, {"collection": collection, "data": {"_id": key + suffix, "v": value}}).type == wire.SUCCESS}

    assert accepted(name) == TYPED.keys()
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": "v", "name": "all"})
    for spelling in (kind, number):
        for hint in ("none", "all"):
            assert {each["_id"] for each in db.query(name, {"v": {"$type": spelling}}, hint=hint)} == expected
    if kind == "binData":
        assert {each["_id"] for each in db.query(name, {"$expr": {"$eq": [{"$type": "$v"}, kind]}})} == expected
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": "v", "unique": True, "filters": {"v": {"$type": kind}}})
    assert accepted(name, " again") == TYPED.keys() - expected
    db.call(wire.CREATE_COLLECTION, {"collection": f"{name}_valid", "validator": {"$jsonSchema": {"properties": {"v": {"bsonType": kind}}}}})
    assert accepted(f"{name}_valid") == expected


def test_a_partial_index_takes_a_time_as_reads_show_it(people):
    time_of_anna = people(wire.READ, key="anna")["_created_at"]
    for _ in range(2):
        assert people(wire.CREATE_INDEX, keys="age", filters={"_id": "anna", "_created_at": {"$in": [time_of_anna]}})["entries"] == 1


@pytest.mark.parametrize("filters", [{}, {"age": {"$gt": 0}}])
def test_a_count_applies_skip_and_limit(people, filters):
    for _ in range(2):
        windows = [{"limit": 3}, {"skip": 1}, {"skip": 3, "limit": 2}, {"skip": 9}, {"limit": 9}, {"limit": 0}]
        assert [people(wire.COUNT, filters=filters, **each)["count"] for each in windows] == [3, 3, 1, 0, 4, 0]
        people(wire.CREATE_INDEX, keys="age")


def test_each_kind_has_the_entries_that_it_should(people):
    for fields, name, count in [
        ({"keys": "age"}, "age_1", 4),
        ({"keys": {"city": 1, "age": -1}}, "city_1_age_-1", 4),
        # An array has an entry for each element and one for itself; a missing field counts as null.
        ({"keys": [["tags", 1]]}, "tags_1", 6),
        ({"keys": {"tags": 1}, "sparse": True, "name": "tagged"}, "tagged", 3),
        ({"keys": {"age": 1}, "filters": {"city": "Bonn"}, "name": "in_bonn"}, "in_bonn", 2),
        ({"keys": {"mail": 1}, "unique": True, "sparse": True}, "mail_1", 2),
    ]:
        made = people(wire.CREATE_INDEX, **fields)
        assert (made["name"], made["state"], made["entries"]) == (name, "ready", count), fields
        again = people(wire.CREATE_INDEX, **fields)
        assert (again["name"], again["keys"]) == (made["name"], made["keys"]), "the same definition is the same index"
    found = indexes(people)
    assert found["city_1_age_-1"]["keys"] == [["city", 1], ["age", -1]]
    assert (found["mail_1"]["unique"], found["mail_1"]["sparse"], found["in_bonn"]["filters"]) == (True, True, {"city": "Bonn"})
    people(wire.UPDATE, key="anna", updates={"$unset": {"tags": 1}, "$set": {"city": "Rome"}})
    people(wire.DELETE, key="dan")
    counts = {name: index["entries"] for name, index in indexes(people).items()}
    assert counts == {"age_1": 3, "city_1_age_-1": 3, "tags_1": 3, "tagged": 0, "in_bonn": 1, "mail_1": 2}


def test_one_that_goes_takes_nothing_along(people):
    people(wire.CREATE_INDEX, keys="age")
    assert people(wire.DROP_INDEX, name="age_1")["message"] == "Index dropped"
    assert indexes(people) == {} and people(wire.COUNT)["count"] == 4
    assert people(wire.DROP_INDEX, name="age_1")["code"] == "NO_SUCH_INDEX"
    assert people(wire.LIST_INDEXES, collection="nobody")["indexes"] == []


def test_large_documents_of_one_value_come_as_a_stream(node, name):
    with node.wire() as link:
        link.connect(dialect="plain", features=["stream"])
        for number in range(20):
            document = {"_id": f"d{number}", "k": 1, "pad": b"x" * 1_000_000}
            assert link.ask(wire.CREATE, {"collection": name, "data": document}).type == wire.SUCCESS
        assert link.ask(wire.CREATE_INDEX, {"collection": name, "keys": "k"}).type == wire.SUCCESS
        link.send(wire.QUERY, {"collection": name, "filter": {"k": 1}})
        begin = link.recv()
        assert begin.type == wire.STREAM_START, begin


def test_what_is_wrong_is_said(people):
    people(wire.CREATE_INDEX, keys="age")
    for fields, code, field in [
        ({}, "BAD_REQUEST", "keys"), ({"keys": {}}, "BAD_REQUEST", "keys"), ({"keys": {"a": 2}}, "BAD_REQUEST", "keys"),
        ({"keys": [["a", 1], ["a", -1]]}, "BAD_REQUEST", "keys"), ({"keys": "a", "name": "none"}, "BAD_REQUEST", "name"),
        ({"keys": "a", "unique": 1}, "BAD_REQUEST", "unique"), ({"keys": "a", "expire_after": -1}, "BAD_REQUEST", "expire_after"),
        ({"keys": {"a": 1, "b": 1}, "expire_after": 5}, "BAD_REQUEST", "expire_after"),
        ({"keys": "a", "filters": {"a": {"$foo": 1}}}, "BAD_FILTER", None),
        ({"keys": "city", "name": "age_1"}, "CONFLICT", None), ({"keys": "age", "name": "other"}, "CONFLICT", None),
    ]:
        answer = people(wire.CREATE_INDEX, **fields)
        assert (answer.get("code"), answer.get("field")) == (code, field), (fields, answer)
    assert list(indexes(people)) == ["age_1"]


def test_a_repeat_under_one_op_id_is_done_once(node, name):
    with node.wire() as link:
        link.connect(dialect="plain", features=["op_id"])
        made, dropped = ({"collection": name, "op_id": bytes([number]) * 24} for number in (1, 2))
        for _ in range(2):
            assert link.ask(wire.CREATE_INDEX, {**made, "keys": "a"}).value["name"] == "a_1"
        for _ in range(2):
            assert link.ask(wire.DROP_INDEX, {**dropped, "name": "a_1"}).value["message"] == "Index dropped"


def test_a_unique_one_over_doubles_names_both(people):
    refused = people(wire.CREATE_INDEX, keys="age", unique=True)
    assert refused["code"] == "DUPLICATE" and "'ben'" in refused["error"] and "'dan'" in refused["error"], refused
    failed = indexes(people)["age_1"]
    assert failed["state"] == "failed" and "'ben'" in failed["error"]
    assert people(wire.CREATE, data={"age": 31})["age"] == 31, "one that failed refuses nothing"
    people(wire.DELETE_BY_FILTER, filters={"age": {"$in": [25, 31]}}, many=True)
    assert people(wire.CREATE_INDEX, keys="age", unique=True)["state"] == "ready"
    taken = people(wire.CREATE, data={"age": 47})
    assert (taken["code"], taken["id"], taken["index"]) == ("DUPLICATE", "cara", "age_1")
    failed = people(wire.BATCH_WRITE, documents=[{"age": 60}, {"age": 47}], atomic=False)["errors"]
    assert [(each["index"], each["index_name"], each["id"]) for each in failed] == [(1, "age_1", "cara")]


def test_a_unique_value_is_never_taken_twice(make_node, rng, report):
    """64 writers want the same hundred values, and the node is killed under them."""
    node = make_node("node", "--memory", "64MiB").start()
    with node.wire() as link:
        assert link.ask(wire.CREATE_INDEX, {"collection": "users", "keys": "mail", "unique": True}).value["state"] == "ready"
    mails = [f"user{number}@example.com" for number in range(100)]
    settled, stops = [0], 0
    is_up = threading.Event()
    is_up.set()

    def register(order):
        link = None
        for mail in order:
            while True:
                try:
                    if link is None:
                        assert is_up.wait(60)
                        link = node.wire(timeout=60)
                    answer = link.ask(wire.CREATE, {"collection": "users", "data": {"mail": mail}, "return": "id"})
                    assert answer.type in (wire.SUCCESS, wire.DUPLICATE), answer
                    settled[0] += 1
                    break
                except (OSError, wire.Closed):
                    link = None
                    time.sleep(0.01)
        link.close()

    writers = [threading.Thread(target=register, args=(rng.sample(mails, len(mails)),)) for _ in range(64)]
    for writer in writers:
        writer.start()
    for threshold in (500, 2_000):
        wait_until(lambda threshold=threshold: settled[0] >= threshold, f"{threshold} answers")
        is_up.clear()
        node.kill()
        node.start()
        stops += 1
        is_up.set()
    for writer in writers:
        writer.join(120)
        assert not writer.is_alive()
    with node.wire() as link:
        found = [document["mail"] for document in link.ask(wire.QUERY, {"collection": "users"}).value]
        assert sorted(found) == sorted(mails)
        assert link.ask(wire.LIST_INDEXES, {"collection": "users"}).value["indexes"][0]["entries"] == 100
    report(f"unique index: {settled[0]} creates by 64 writers, {stops} kills, 100 values once each")


def test_one_is_built_while_others_write_and_after_a_kill(make_node, rng):
    node = make_node("node", "--memory", "64MiB", "--durability", "os").start()
    count = 60_000
    with node.wire() as link:
        for start in range(0, count, 1_000):
            documents = [{"_id": f"k{number:06}", "n": number % 1_000} for number in range(start, start + 1_000)]
            assert link.ask(wire.BATCH_WRITE, {"collection": "c", "documents": documents}).value["count"] == 1_000
        # A search that looks at all of them for a few is told to the log, once, with the index that would help.
        for _ in range(2):
            assert link.ask(wire.COUNT, {"collection": "c", "filters": {"n": 7}}).value["count"] == 60
        assert [line.count("{n: 1}") for line in node.output().splitlines() if "consider an index" in line] == [1]
        assert link.ask(wire.CREATE_INDEX, {"collection": "c", "keys": "n", "wait": False}).value["state"] in ("building", "ready")
        for _ in range(50):
            key = f"k{rng.randrange(count):06}"
            link.ask(wire.UPDATE, {"collection": "c", "key": key, "updates": {"n": [1, 2]}})
            link.ask(wire.DELETE, {"collection": "c", "key": f"k{rng.randrange(count):06}"})
    node.kill()
    node.start()
    with node.wire() as link:
        def index():
            return link.ask(wire.LIST_INDEXES, {"collection": "c"}).value["indexes"][0]
        wait_until(lambda: index()["state"] == "ready", "index that is built")
        documents = link.ask(wire.COUNT, {"collection": "c"}).value["count"]
        lists = link.ask(wire.COUNT, {"collection": "c", "filters": {"n": {"$type": "array"}}}).value["count"]
        # [1, 2] has three entries: its elements, and itself.
        assert index()["entries"] == documents + 2 * lists
    assert node.stop() == 0
    tool_ok("check", str(node.data))


def test_followers_have_them_and_a_new_leader_keeps_them(cluster):
    nodes = cluster(2)
    with nodes[0].wire() as link:
        assert link.ask(wire.CREATE, {"collection": "c", "data": {"_id": "a", "n": 1}}).type == wire.SUCCESS
        assert link.ask(wire.CREATE_INDEX, {"collection": "c", "keys": "n", "unique": True, "w": 2}).value["state"] == "ready"
    nodes.wait_caught_up(nodes[1])
    with nodes[1].wire() as link:
        told = link.ask(wire.LIST_INDEXES, {"collection": "c"}).value["indexes"]
        assert [(index["name"], index["state"]) for index in told] == [("n_1", "ready")]
        assert link.ask(wire.CREATE_INDEX, {"collection": "c", "keys": "m"}).code == "NOT_LEADER"
    nodes.switchover()
    with nodes.leader_wire() as link:
        assert link.ask(wire.CREATE, {"collection": "c", "data": {"n": 1}}).code == "DUPLICATE"
        assert link.ask(wire.CREATE_INDEX, {"collection": "c", "keys": "m"}).value["state"] == "ready"


def test_a_backup_brings_them_back(node, people, name, tmp_path, make_node):
    people(wire.CREATE_INDEX, keys="mail", unique=True, sparse=True)
    made = tool_ok("backup", "create", str(tmp_path / "copies"), "--port", str(node.port), "--json")
    other = make_node("other")
    tool_ok("backup", "restore", str(tmp_path / "copies"), json.loads(made.stdout)["name"], str(other.data))
    with other.start().wire() as link:
        (index,) = link.ask(wire.LIST_INDEXES, {"collection": name}).value["indexes"]
        assert (index["name"], index["unique"], index["state"]) == ("mail_1", True, "ready")
        assert link.ask(wire.CREATE, {"collection": name, "data": {"mail": "cara@x"}}).type == wire.DUPLICATE


def test_http_and_metrics_tell_of_them(node, people, name):
    api = Http(node)
    status, made = api("POST", f"/collections/{name}/indexes", {"keys": {"city": 1}, "filter": {"age": {"$gt": 30}}})
    assert (status, made["name"], made["state"], made["entries"]) == (201, "city_1", "ready", 2)
    assert api("POST", f"/databases/default/collections/{name}/indexes", {"keys": "-age"})[1]["name"] == "age_-1"
    assert api("POST", f"/collections/{name}/indexes", {"keys": {"age": 1}, "unique": True})[0] == 409
    assert [index["name"] for index in api("GET", f"/collections/{name}/indexes")[1]["indexes"]] == ["city_1", "age_-1", "age_1"]
    labels = f'{{database="default",collection="{name}",index="city_1"}}'
    metrics = node.http("/metrics")[1]
    assert f"nexadb_index_entries{labels} 2\n" in metrics and f"nexadb_index_uses_total{labels} " in metrics
    assert 'nexadb_indexes{state="failed"} ' in metrics
    assert api("DELETE", f"/collections/{name}/indexes/city_1")[0] == 200
    assert api("DELETE", f"/collections/{name}/indexes/city_1")[0] == 404


def test_import_makes_them_when_all_is_in(node, name, tmp_path):
    source = tmp_path / "people.jsonl"
    source.write_text("".join(json.dumps(one) + "\n" for one in PEOPLE))
    tool_ok("import", name, str(source), "--port", str(node.port), "--index", "mail", "--index", "city,-age")
    with node.wire() as link:
        told = link.ask(wire.LIST_INDEXES, {"collection": name}).value["indexes"]
    assert [(index["name"], index["entries"]) for index in told] == [("mail_1", 4), ("city_1_age_-1", 4)]
    assert tool("import", name, str(source), "--index", "a,,b").returncode == 64


def test_the_shell_knows_them(node, people, name):
    statements = [f"db.{name}.createIndex({{mail: 1}}, {{unique: true, partialFilterExpression: {{mail: {{$exists: true}}}}}})",
                  f"db.{name}.getIndexes()", f"db.{name}.dropIndex({{mail: 1}})", f"db.{name}.getIndexes()"]
    ran = tool_ok("shell", "--port", str(node.port), *[part for statement in statements for part in ("-e", statement)])
    made, listed, dropped = [json.loads(line) for line in ran.stdout.splitlines()]
    assert (made["name"], made["unique"], made["entries"]) == ("mail_1", True, 2)
    assert listed["name"] == "mail_1" and dropped["message"] == "Index dropped"
