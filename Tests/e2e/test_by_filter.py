"""Changes by filter: what MongoDB's manual says of them, counters that lose nothing, and repeats that do nothing twice."""
import json
import os
import threading
import time

import pytest

from rig import wire
from rig.changes import Watcher
from rig.gateway import Http
from rig.node import tool_ok
from rig.plain import own
from rig.waiting import wait_until

NODE_OPTIONS = ("--http-port", "0")
PEOPLE = [
    {"_id": "anna", "age": 31, "city": "Bonn", "tags": ["a", "b"]},
    {"_id": "ben", "age": 25, "city": "Bonn"},
    {"_id": "cara", "age": 47, "city": "Rome"},
    {"_id": "dan", "age": 25, "city": "Rome"},
]


@pytest.fixture
def people(link, name):
    """`people(type, ...)` asks about a collection of four people."""
    assert link.ask(wire.BATCH_WRITE, {"collection": name, "documents": PEOPLE}).value["count"] == 4

    def ask(message_type, **fields):
        return link.ask(message_type, {"collection": name, **fields}).value

    return ask


def ages(ask):
    return {one["_id"]: one.get("age") for one in ask(wire.QUERY)}


# One document

def test_one_is_the_first_by_key_or_by_the_sort(people):
    assert people(wire.UPDATE_BY_FILTER, filters={"age": 25}, updates={"$inc": {"age": 1}}) == {"matched": 1, "modified": 1, "done": True}
    assert ages(people) == {"anna": 31, "ben": 26, "cara": 47, "dan": 25}
    people(wire.UPDATE_BY_FILTER, filters={}, sort={"age": -1}, updates={"$set": {"age": 48}})
    people(wire.UPDATE_BY_FILTER, filters={"city": "Rome"}, sort={"age": 1, "_id": -1}, updates={"age": 5})
    assert ages(people) == {"anna": 31, "ben": 26, "cara": 48, "dan": 5}


def test_no_match_is_no_error(people):
    assert people(wire.UPDATE_BY_FILTER, filters={"age": 99}, updates={"age": 1}) == {"matched": 0, "modified": 0, "done": True}
    assert people(wire.DELETE_BY_FILTER, filters={"age": 99}) == {"deleted": 0, "done": True}
    assert people(wire.DELETE_BY_FILTER, collection="nobody", filters={}, many=True) == {"deleted": 0, "done": True}
    answer = people(wire.UPDATE_BY_FILTER, collection="nobody", filters={}, updates={"a": 1}, **{"return": "after"})
    assert answer == {"matched": 0, "modified": 0, "done": True, "document": None}


def test_what_stays_as_it_is_is_matched_and_not_written(people):
    before = people(wire.READ, key="ben")
    for updates in ({"$set": {"age": 25}}, {"age": 25}, {"$max": {"age": 3}}, {"$unset": {"nothing": 1}}, {"$addToSet": {"age2": {"$each": []}}}):
        answer = people(wire.UPDATE_BY_FILTER, filters={"_id": "ben"}, updates=updates)
        if "$addToSet" not in updates:
            assert answer == {"matched": 1, "modified": 0, "done": True}
            assert people(wire.READ, key="ben") == before


def test_a_replacement_keeps_the_id_and_the_time_of_creation(people):
    before = people(wire.READ, key="cara")
    assert people(wire.UPDATE_BY_FILTER, filters={"age": 47}, data={"name": "Cara"}) == {"matched": 1, "modified": 1, "done": True}
    after = people(wire.READ, key="cara")
    assert own(after) == {"name": "Cara"} and after["_created_at"] == before["_created_at"]
    assert people(wire.UPDATE_BY_FILTER, filters={"name": "Cara"}, data={"_id": "other"})["code"] == "BAD_UPDATE"
    assert people(wire.UPDATE_BY_FILTER, filters={"name": "Cara"}, data={"_id": "cara", "name": "Cara"})["modified"] == 0


def test_the_document_before_or_after(people):
    ben = {"filters": {"_id": "ben"}, "projection": {"age": 1, "_id": 0}}
    answer = people(wire.UPDATE_BY_FILTER, **ben, updates={"$inc": {"age": 1}}, **{"return": "before"})
    assert answer["matched"] == answer["modified"] == 1 and answer["document"]["age"] == 25
    assert people(wire.UPDATE_BY_FILTER, **ben, updates={"$inc": {"age": 1}}, **{"return": "after"})["document"]["age"] == 27
    answer = people(wire.DELETE_BY_FILTER, filters={"city": "Rome"}, sort="age", **{"return": "before"})
    assert (answer["deleted"], answer["done"], answer["document"]["_id"]) == (1, True, "dan")
    assert people(wire.DELETE_BY_FILTER, filters={"city": "Oslo"}, **{"return": "before"}) == {"deleted": 0, "done": True, "document": None}
    assert sorted(ages(people)) == ["anna", "ben", "cara"]


def test_a_queue_gives_each_job_to_one_worker(node, name):
    jobs = 200
    with node.wire() as link:
        link.connect(dialect="plain")
        link.ask(wire.BATCH_WRITE, {"collection": name, "documents": [{"n": n, "state": "ready"} for n in range(jobs)]})
    taken: list = []

    def work(sort):
        with node.wire() as link:
            link.connect(dialect="plain")
            while (job := link.ask(wire.UPDATE_BY_FILTER, {
                    "collection": name, "filters": {"state": "ready"}, "updates": {"$set": {"state": "taken"}}, "return": "before",
                    **sort}).value["document"]):
                taken.append(job["n"])
    crew = [threading.Thread(target=work, args=({"sort": {"n": -1}} if number % 2 else {},), daemon=True) for number in range(8)]
    [one.start() for one in crew]
    [one.join(60) for one in crew]
    assert sorted(taken) == list(range(jobs))


def test_a_positional_dollar_is_the_element_that_the_filter_found(people):
    people(wire.UPDATE_BY_FILTER, filters={"tags": "b"}, updates={"$set": {"tags.$": "B"}})
    assert people(wire.READ, key="anna")["tags"] == ["a", "B"]


# Many documents

def test_many(people):
    rome = {"filters": {"city": "Rome"}, "many": True}
    assert people(wire.UPDATE_BY_FILTER, **rome, updates={"$inc": {"age": 1}}) == {"matched": 2, "modified": 2, "done": True}
    assert ages(people) == {"anna": 31, "ben": 25, "cara": 48, "dan": 26}
    assert people(wire.UPDATE_BY_FILTER, filters={}, many=True, updates={"city": "Rome"}) == {"matched": 4, "modified": 2, "done": True}
    assert people(wire.DELETE_BY_FILTER, **rome, start_after="ben") == {"deleted": 2, "done": True}
    assert people(wire.DELETE_BY_FILTER, filters={}, many=True) == {"deleted": 2, "done": True}


def test_many_stops_at_a_document_that_cannot_be_changed(people):
    answer = people(wire.UPDATE_BY_FILTER, filters={}, many=True, updates={"$push": {"tags": "c"}, "$inc": {"city": 1}})
    assert (answer["code"], answer["path"], answer["id"]) == ("BAD_UPDATE", "city", "anna")
    assert people(wire.READ, key="anna")["tags"] == ["a", "b"]


def test_thousands_in_batches_that_say_how_far_they_came(link, name):
    count = 3000
    fill(link, name, count)
    request = {"collection": name, "filters": {}, "updates": {"$inc": {"n": 1}}, "many": True}
    assert link.ask(wire.UPDATE_BY_FILTER, request).value == {"matched": count, "modified": count, "done": True}
    # However little time it has, each request gets on, and none does what another one did.
    matched, more = 0, {}
    for _ in range(count + 1):
        answer = link.ask(wire.UPDATE_BY_FILTER, {**request, **more, "timeout_ms": 1}).value
        matched += answer["matched"]
        if answer["done"]:
            break
        more = {"start_after": answer["next"]}
    assert answer["done"] and matched == count
    assert link.ask(wire.COUNT, {"collection": name, "filters": {"n": 2}}).value["count"] == count


# Upserts

@pytest.mark.parametrize(("filters", "body", "made"), [
    ({"a": 1, "b.c": {"$eq": 2}, "n": {"$gt": 5}, "$and": [{"d": 3}]}, {"updates": {"$set": {"e": 4}}}, {"a": 1, "b": {"c": 2}, "d": 3, "e": 4}),
    ({"a": 1}, {"updates": {"$inc": {"a": 1, "n": 5}, "$setOnInsert": {"new": True}}}, {"a": 2, "n": 5, "new": True}),
    ({"a": 1}, {"updates": {"b": 2}}, {"a": 1, "b": 2}),
    ({"a": 1}, {"data": {"b": 2}}, {"b": 2}),
    ({"$or": [{"a": 1}, {"a": 2}], "b": {"$in": [1]}}, {"updates": {"$push": {"list": 1}}}, {"b": 1, "list": [1]}),
    ({"tags": {"$all": ["a"]}}, {"updates": {"$addToSet": {"tags": "a"}}}, {"tags": ["a"]}),
])
def test_an_upsert_makes_a_document_from_filter_and_body(link, name, filters, body, made):
    answer = link.ask(wire.UPDATE_BY_FILTER, {"collection": name, "filters": filters, **body, "upsert": True, "return": "after"}).value
    assert (answer["matched"], answer["modified"], answer["done"]) == (0, 0, True)
    assert answer["document"]["_id"] == answer["upserted_id"] and own(answer["document"]) == made
    assert [own(one) for one in link.ask(wire.QUERY, {"collection": name}).value] == [made]


def test_the_key_of_an_upsert(link, name):
    def upsert(**fields):
        return link.ask(wire.UPDATE_BY_FILTER, {"collection": name, "upsert": True, **fields}).value
    assert upsert(filters={"_id": "a"}, updates={"$inc": {"n": 1}})["upserted_id"] == "a"
    assert upsert(filters={"_id": "a"}, updates={"$inc": {"n": 1}}) == {"matched": 1, "modified": 1, "done": True}
    assert upsert(filters={"n": 9}, updates={"$setOnInsert": {"_id": "b"}})["upserted_id"] == "b"
    assert upsert(filters={"n": 8}, data={"_id": "c", "n": 8})["upserted_id"] == "c"
    assert upsert(filters={"_id": "d"}, data={"n": 4})["upserted_id"] == "d"
    assert upsert(filters={"_id": {"$in": ["e"]}}, updates={"n": 5})["upserted_id"] == "e"
    assert upsert(filters={"_id": "a", "n": 77}, updates={"m": 1})["error"]
    assert upsert(filters={"_id": [7]}, updates={"m": 1})["code"] == "BAD_REQUEST"
    assert upsert(filters={"x": 1, "$and": [{"x": 2}]}, updates={"m": 1})["code"] == "BAD_FILTER"
    assert upsert(filters={"n": 6}, many=True, updates={"$set": {"m": 1}})["matched"] == 0
    assert link.ask(wire.COUNT, {"collection": name, "filters": {"n": 6, "m": 1}}).value["count"] == 1


def test_concurrent_upserts_and_increments_lose_nothing(node, name):
    """Eight connections count in sixteen counters that none of them has made."""
    rounds, crew = 200, []

    def work(first):
        with node.wire() as link:
            link.connect(dialect="plain")
            for number in range(rounds):
                link.ok(wire.UPDATE_BY_FILTER, {
                    "collection": name, "filters": {"name": f"c{(first + number) % 16}"}, "updates": {"$inc": {"n": 1}}, "upsert": True})
    crew = [threading.Thread(target=work, args=(number,), daemon=True) for number in range(8)]
    [one.start() for one in crew]
    [one.join(60) for one in crew]
    with node.wire() as link:
        link.connect(dialect="plain")
        counters = link.ask(wire.QUERY, {"collection": name}).value
    assert sorted(one["name"] for one in counters) == sorted(f"c{n}" for n in range(16))
    assert sum(one["n"] for one in counters) == 8 * rounds


# Refusals

@pytest.mark.parametrize(("message_type", "fields", "code", "field"), [
    (wire.UPDATE_BY_FILTER, {"updates": {"a": 1}}, "BAD_REQUEST", "filters"),
    (wire.DELETE_BY_FILTER, {"filters": None}, "BAD_REQUEST", "filters"),
    (wire.UPDATE_BY_FILTER, {"filters": {}}, "BAD_REQUEST", "updates"),
    (wire.UPDATE_BY_FILTER, {"filters": {}, "updates": {"a": 1}, "data": {}}, "BAD_REQUEST", "data"),
    (wire.UPDATE_BY_FILTER, {"filters": {}, "data": {}, "many": True}, "BAD_REQUEST", "data"),
    (wire.UPDATE_BY_FILTER, {"filters": {}, "updates": {"a": 1}, "sort": "a", "many": True}, "BAD_REQUEST", "sort"),
    (wire.UPDATE_BY_FILTER, {"filters": {}, "updates": {"a": 1}, "return": "after", "many": True}, "BAD_REQUEST", "return"),
    (wire.DELETE_BY_FILTER, {"filters": {}, "return": "after"}, "BAD_REQUEST", "return"),
    (wire.DELETE_BY_FILTER, {"filters": {}, "upsert": True}, "BAD_REQUEST", "upsert"),
    (wire.DELETE_BY_FILTER, {"filters": {"a": {"$foo": 1}}}, "BAD_FILTER", None),
    (wire.UPDATE_BY_FILTER, {"filters": {"a": 1}, "updates": {"$foo": {"a": 1}}}, "BAD_UPDATE", None),
    (wire.UPDATE_BY_FILTER, {"filters": {"a": 1}, "data": {"$set": {"a": 1}}}, "BAD_UPDATE", "data"),
])
def test_what_makes_no_sense_is_refused(people, message_type, fields, code, field):
    """Whether anything matches or not, and nothing is changed."""
    answer = people(message_type, **fields)
    assert (answer["code"], answer.get("field")) == (code, field)
    assert ages(people) == {"anna": 31, "ben": 25, "cara": 47, "dan": 25}


# Repeats

def operation():
    return os.urandom(24)


def test_a_repeat_is_answered_from_memory(people):
    named = {"op_id": operation()}
    taken = {"filters": {"city": "Rome"}, "updates": {"$set": {"city": "Oslo"}}, "return": "before", **named}
    first = people(wire.UPDATE_BY_FILTER, **taken)
    people(wire.DELETE, key="cara")
    assert people(wire.UPDATE_BY_FILTER, **taken) == first and first["document"]["_id"] == "cara"
    assert people(wire.UPDATE_BY_FILTER, **{**taken, "updates": {"a": 1}})["code"] == "BAD_REQUEST"
    made = {"filters": {"city": "Nice"}, "updates": {"$inc": {"n": 1}}, "upsert": True, "op_id": operation()}
    assert people(wire.UPDATE_BY_FILTER, **made) == people(wire.UPDATE_BY_FILTER, **made)
    gone = {"filters": {}, "many": True, "op_id": operation()}
    first = people(wire.DELETE_BY_FILTER, **gone)
    people(wire.CREATE, data={"_id": "zoe"})
    assert people(wire.DELETE_BY_FILTER, **gone) == first == {"deleted": 4, "done": True}
    assert list(ages(people)) == ["zoe"]


def count_up(connect, request, count, interrupt, rounds):
    """Sends one `many` after the other, each until it is answered, while `interrupt` does its worst; answers how many there were."""
    done = 0
    stop = threading.Event()
    failures: list = []

    def work():
        nonlocal done
        while not stop.is_set():
            named = {**request, "op_id": operation()}
            while True:
                try:
                    with connect() as link:
                        link.connect(dialect="plain")
                        answer = link.ask(wire.UPDATE_BY_FILTER, named)
                except (OSError, wire.Closed):
                    time.sleep(0.02)
                    continue
                if answer.type == wire.SUCCESS and answer.value["done"]:
                    if answer.value["matched"] != count:
                        failures.append(answer.value)
                    break
                if answer.type == wire.ERROR and "leadership changed" in answer.value["error"]:
                    continue  # an election; protocol.md has clients retry with the same op_id
                if answer.type != wire.SUCCESS and answer.code not in ("NOT_LEADER", "READ_ONLY", "OVERLOADED", "SHUTTING_DOWN"):
                    return failures.append(answer.value)
            done += 1
    writer = threading.Thread(target=work, daemon=True)
    writer.start()
    for _ in range(rounds):
        mark = done
        wait_until(lambda: done > mark or not writer.is_alive(), "progress", every=0.002)
        interrupt()
    stop.set()
    writer.join(60)
    assert not writer.is_alive() and not failures, failures
    return done


def fill(link, name, count):
    link.ask(wire.BATCH_WRITE, {"collection": name, "documents": [{"_id": f"{n:05}", "n": 0} for n in range(count)]})


def test_many_repeated_through_kills_changes_each_document_once(make_node, rng, report):
    count = 5000
    node = make_node("node")
    node.start()
    with node.wire() as link:
        fill(link, "t", count)

    def kill():
        time.sleep(rng.random() * 0.05)
        node.kill()
        node.start()
    request = {"collection": "t", "filters": {}, "updates": {"$inc": {"n": 1}}, "many": True}
    done = count_up(lambda: wire.Wire(node.port, timeout=20), request, count, kill, 6)
    with node.wire() as link:
        assert link.ask(wire.COUNT, {"collection": "t", "filters": {"n": done}}).value["count"] == count
    report(f"by filter: {done} updates of {count} documents each, 6 SIGKILLs, every document changed once by each")


def test_many_repeated_on_a_promoted_follower_goes_on_there(cluster):
    count = 3000
    c = cluster(3)
    with c.wait_leader().wire() as link:
        fill(link, "t", count)
    request = {"collection": "t", "filters": {}, "updates": {"$inc": {"n": 1}}, "many": True, "w": "majority"}
    done = count_up(c.leader_wire, request, count, c.failover, 2)
    leader = c.wait_leader()
    c.settle(leader)
    for node in c.nodes:
        with node.wire() as link:
            assert link.ask(wire.COUNT, {"collection": "t", "filters": {"n": done}}).value["count"] == count


def test_copies_on_many_connections_are_one_request(node, name):
    count = 3000
    with node.wire() as link:
        fill(link, name, count)
    request = {"collection": name, "filters": {}, "updates": {"$inc": {"n": 1}}, "many": True, "op_id": operation()}
    answers: list = []

    def work():
        with node.wire() as link:
            link.connect(dialect="plain")
            answers.append(link.ask(wire.UPDATE_BY_FILTER, request).value)
    crew = [threading.Thread(target=work, daemon=True) for _ in range(4)]
    [one.start() for one in crew]
    [one.join(60) for one in crew]
    assert answers == [{"matched": count, "modified": count, "done": True}] * 4
    with node.wire() as link:
        assert link.ask(wire.COUNT, {"collection": name, "filters": {"n": 1}}).value["count"] == count


# Elsewhere

def test_both_dialects_and_the_compact_form(node, name):
    with node.wire() as link:
        link.connect(dialect="envelope")
        link.ask(wire.CREATE, {"collection": name, "data": {"_id": "a", "n": 1}})
        answer = link.ask(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {"n": 1}, "updates": {"$inc": {"n": 1}}, "return": "after"})
        assert (answer.value["database"], answer.value["collection"], answer.value["document"]["n"]) == ("default", name, 2)
        link.connect(dialect="plain", features=["compact"])
        assert link.ask(wire.UPDATE_BY_FILTER, [name, {"n": 2}, {"$inc": {"n": 1}}]).value == {"matched": 1, "modified": 1, "done": True}
        assert link.ask(wire.DELETE_BY_FILTER, [name, {"n": 3}, {"many": True}]).value == {"deleted": 1, "done": True}


def test_change_streams_tell_of_every_document(people, node, name):
    with Watcher(node, collection=name) as watcher:
        people(wire.UPDATE_BY_FILTER, filters={"city": "Rome"}, many=True, updates={"$inc": {"age": 1}, "$unset": {"city": 1}})
        people(wire.UPDATE_BY_FILTER, filters={"_id": "anna"}, updates={"$set": {"age": 32}})
        people(wire.UPDATE_BY_FILTER, filters={"_id": "zoe"}, updates={"$set": {"age": 1}}, upsert=True)
        people(wire.DELETE_BY_FILTER, filters={"_id": {"$in": ["ben", "zoe"]}}, many=True)
        events = watcher.count(6)
    assert [(event["operationType"], event["documentKey"]["_id"]) for event in events] == [
        ("update", "cara"), ("update", "dan"), ("update", "anna"), ("insert", "zoe"), ("delete", "ben"), ("delete", "zoe")]
    assert events[0]["updateDescription"] == {"updatedFields": {"age": 48}, "removedFields": ["city"]}
    assert events[2]["updateDescription"] == {"updatedFields": {"age": 32}}


def test_a_cancelled_request_says_how_far_it_came(link, name):
    count = 20_000
    fill(link, name, count)
    link.send(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {}, "many": True, "updates": {"$inc": {"n": 1}}}, request_id=1)
    link.send(wire.CANCEL, {"request_id": 1}, request_id=2)
    answers = {answer.request_id: answer for answer in (link.recv(), link.recv())}
    told = answers[1].value
    assert told.get("code") == "CANCELLED" or told["done"] == ("next" not in told)
    assert link.ask(wire.COUNT, {"collection": name, "filters": {"n": 1}}).value["count"] == told.get("modified", 0)


def test_a_follower_refuses_and_its_documents_follow(cluster):
    c = cluster(2)
    with c[0].wire() as leader, c[1].wire() as follower:
        leader.ask(wire.CREATE, {"collection": "t", "data": {"_id": "a", "n": 1}})
        leader.send(wire.UPDATE_BY_FILTER, {"collection": "t", "filters": {"n": 1}, "updates": {"n": 2}, "w": 2}, flags=wire.TOKEN)
        answer = leader.recv()
        assert answer.type == wire.SUCCESS and answer.position
        found = follower.ask(wire.READ, {"collection": "t", "key": "a", "after": list(answer.position), "wait_ms": 10_000})
        assert found.value["n"] == 2
        assert follower.ask(wire.DELETE_BY_FILTER, {"collection": "t", "filters": {}}).code == "NOT_LEADER"


def test_over_http(node, name):
    """The routes, with the answers of the protocol; a repeat with the same key does nothing."""
    api = Http(node)
    api("POST", f"/collections/{name}/bulk", PEOPLE)

    def change(what, body, **headers):
        status, answer = api("POST", f"/collections/{name}/{what}", body, **headers)
        return status, {field: value for field, value in answer.items() if field not in ("status", "database", "collection")}
    grow = {"filter": {"city": "Rome"}, "update": {"$inc": {"age": 1}}, "many": True}
    for _ in range(2):
        assert change("update", grow, Idempotency_Key="k1") == (200, {"matched": 2, "modified": 2, "done": True})
    status, answer = change("update", {"filter": {"age": 48}, "document": {"name": "Cara"}, "return": "after", "fields": ["name"]})
    assert status == 200 and answer["document"] == {"_id": "cara", "name": "Cara"}
    status, answer = change("update", {"filter": {"city": "Nice"}, "update": {"age": 3}, "upsert": True})
    assert status == 200 and api("GET", f"/collections/{name}/{answer['upserted_id']}?bare=true")[1]["city"] == "Nice"
    assert change("delete", {"filter": {"age": {"$lt": 30}}, "many": True}) == (200, {"deleted": 3, "done": True})
    status, answer = change("delete", {"filter": {}, "sort": {"_id": -1}, "return": "before"})
    assert status == 200 and answer["document"]["_id"] == "cara"
    for what, body, code in (("delete", {}, "BAD_REQUEST"), ("update", {"filter": {}}, "BAD_REQUEST"), ("delete", {"filter": {"a": {"$b": 1}}}, "BAD_FILTER")):
        status, problem = change(what, body)
        assert (status, problem["code"]) == (400, code)
    assert api("GET", f"/collections/{name}")[1]["count"] == 1


def test_in_the_shell(node, name):
    def shell(*statements):
        ran = tool_ok("shell", "--port", str(node.port), *[part for each in statements for part in ("-e", f"db.{name}.{each}")])
        return [json.loads(line) for line in ran.stdout.splitlines()]
    shell('insertMany([{_id: "a", n: 1}, {_id: "b", n: 1}, {_id: "c", n: 5}])')
    assert shell("updateMany({n: 1}, {$inc: {n: 1}})", "updateOne({n: 9}, {$set: {m: 1}}, {upsert: true})")[0] == {"matched": 2, "modified": 2}
    assert shell("findOneAndUpdate({n: 2}, {$inc: {n: 1}}, {returnDocument: 'after', sort: {_id: -1}})")[0]["n"] == 3
    assert shell("findOneAndDelete({n: 77})", "deleteMany({n: {$lt: 5}})", "count({n: 9, m: 1})") == [None, {"deleted": 2}, 1]
    assert shell("replaceOne({n: 5}, {k: 1})", "get('c')")[1]["k"] == 1
