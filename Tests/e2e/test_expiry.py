"""Documents that end at a time: an index with `expire_after` on a date. What is over is in no answer, whether it was removed yet or not."""
import datetime
import time

import msgpack

from rig import wire
from rig.changes import Watcher
from rig.waiting import wait_until

CREATE_INDEX = 0x24
HOUR = 3600


def date(seconds_from_now: float) -> msgpack.Timestamp:
    return msgpack.Timestamp.from_unix(time.time() + seconds_from_now)


def text(seconds_from_now: float) -> str:
    moment = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=seconds_from_now)
    return moment.strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def expire(link: wire.Wire, collection: str, field: str, after: int):
    answer = link.ask(CREATE_INDEX, {"collection": collection, "keys": {field: 1}, "expire_after": after})
    assert answer.type == wire.SUCCESS and answer.value["state"] == "ready", answer.value


def create(link: wire.Wire, collection: str, key: str, **fields) -> wire.Answer:
    return link.ask(wire.CREATE, {"collection": collection, "data": {"_id": key, **fields}})


def keys(link: wire.Wire, collection: str, **fields) -> list[str]:
    return [document["_id"] for document in link.ask(wire.QUERY, {"collection": collection, **fields}).value]


#: Written into `seen` of a document that is over an hour after it: those that are over, and those that stay.
OVER = {"date": date(-2 * HOUR), "iso": text(-2 * HOUR), "old": "1999-12-31T23:59:59Z", "one of two": [date(HOUR), date(-2 * HOUR)]}
STAY = {"recent": date(-HOUR / 2), "recent iso": text(-HOUR / 2), "later": date(HOUR), "number": 5, "words": "soon", "nil": None}


def fill(link: wire.Wire, collection: str):
    for number, (key, seen) in enumerate({**OVER, **STAY}.items()):
        assert create(link, collection, key, seen=seen, n=number, vector=[1.0, number]).type == wire.SUCCESS
    assert create(link, collection, "no date", n=100, vector=[1.0, 100]).type == wire.SUCCESS


def check_answers(link: wire.Wire, collection: str):
    kept = sorted([*STAY, "no date"])
    assert keys(link, collection) == kept
    assert keys(link, collection, filters={"n": {"$gte": 0}}) == kept
    assert sorted(keys(link, collection, sort="seen")) == kept
    assert keys(link, collection, filters={"_id": {"$in": [*OVER, "later"]}}) == ["later"]
    assert link.ask(wire.COUNT, {"collection": collection}).value["count"] == len(kept)
    assert link.ask(wire.COUNT, {"collection": collection, "filters": {"n": {"$lt": len(OVER)}}}).value["count"] == 0
    assert link.ask(wire.DISTINCT, {"collection": collection, "field": "n"}).value["values"] == [*range(len(OVER), len(OVER) + len(STAY)), 100]
    for key in OVER:
        assert link.ask(wire.READ, {"collection": collection, "key": key}).type == wire.NOT_FOUND, key
    for key in kept:
        assert link.ask(wire.READ, {"collection": collection, "key": key}).value["_id"] == key
    several = link.ask(wire.MULTI_READ, {"collection": collection, "keys": ["date", "later", "iso"]}).value
    assert several[0] is None and several[1]["_id"] == "later" and several[2] is None
    near = link.ask(wire.VECTOR_SEARCH, {"collection": collection, "vector": [1.0, 0.0], "limit": 50}).value
    assert sorted(each["id"] for each in near) == kept


def test_what_is_over_is_in_no_answer(node, name):
    with node.wire() as link:
        expire(link, name, "seen", HOUR)
        fill(link, name)
        check_answers(link, name)


def test_an_index_that_is_made_later_ends_what_was_there(node, name):
    with node.wire() as link:
        fill(link, name)
        assert len(keys(link, name)) == len(OVER) + len(STAY) + 1
        expire(link, name, "seen", HOUR)
        check_answers(link, name)


def test_a_key_whose_document_is_over_can_be_created_anew(node, name):
    with node.wire() as link:
        expire(link, name, "until", 0)
        for _ in range(20):
            assert create(link, name, "again", until=date(-1)).type == wire.SUCCESS
        assert create(link, name, "again", until=date(HOUR), n=2).type == wire.SUCCESS
        assert create(link, name, "again", until=date(HOUR), n=3).type == wire.DUPLICATE
        assert link.ask(wire.READ, {"collection": name, "key": "again"}).value["n"] == 2


def test_what_is_over_takes_no_changes(node, name):
    with node.wire() as link:
        expire(link, name, "until", 0)
        create(link, name, "gone", until=date(-1))
        assert link.ask(wire.UPDATE, {"collection": name, "key": "gone", "updates": {"until": date(HOUR)}}).type == wire.NOT_FOUND
        changed = link.ask(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {}, "updates": {"until": date(HOUR)}, "many": True})
        assert changed.value["matched"] == 0
        assert link.ask(wire.DELETE, {"collection": name, "key": "gone"}).type == wire.NOT_FOUND


def test_each_document_ends_at_its_own_time(node, name):
    with node.wire() as link:
        expire(link, name, "until", 0)
        create(link, name, "soon", until=date(0.5))
        create(link, name, "soon, as text", until=text(0.5))
        create(link, name, "late", until=date(HOUR))
        wait_until(lambda: keys(link, name) == ["late"], "the end of two documents")
        # Put off, it stays.
        create(link, name, "soon", until=date(-1))
        create(link, name, "put off", until=date(HOUR))
        link.ask(wire.UPDATE, {"collection": name, "key": "put off", "updates": {"until": date(2 * HOUR)}})
        assert keys(link, name) == ["late", "put off"]


def test_what_is_over_is_removed_and_told_as_a_delete(node, name):
    with node.wire() as link, Watcher(node, collection=name) as watcher:
        expire(link, name, "until", 0)
        for number in range(300):
            create(link, name, f"k{number}", until=date(-1 if number % 3 else HOUR))

        def deleted(events: list[dict]) -> list[str]:
            return [event["documentKey"]["_id"] for event in events if event["operationType"] == "delete"]
        events = watcher.wait(lambda events: len(deleted(events)) >= 200, "the last delete", within=60)
        assert sorted(deleted(events)) == sorted(f"k{number}" for number in range(300) if number % 3)
        assert link.ask(wire.COUNT, {"collection": name}).value["count"] == 100


def test_followers_agree(cluster):
    nodes = cluster(2)
    with nodes.leader_wire() as link, nodes[1].wire() as follower, Watcher(nodes[1], collection="ends") as watcher:
        expire(link, "ends", "seen", HOUR)
        fill(link, "ends")
        nodes.wait_caught_up(nodes[1])
        check_answers(follower, "ends")
        watcher.wait(lambda events: sum(event["operationType"] == "delete" for event in events) == len(OVER), "the deletes", within=60)
        check_answers(follower, "ends")
        check_answers(link, "ends")


def test_unique_values_of_what_is_over_are_free(node, name):
    with node.wire() as link:
        expire(link, name, "until", 0)
        assert link.ask(CREATE_INDEX, {"collection": name, "keys": {"mail": 1}, "unique": True, "sparse": True}).value["state"] == "ready"

        def end(mail: str):
            assert create(link, name, f"old {mail}", mail=mail, until=date(-1)).type == wire.SUCCESS
        for turn in range(20):
            end("a")
            assert create(link, name, f"k{turn}", mail="a", until=date(-1)).type == wire.SUCCESS, turn
        end("b")
        batch = link.ask(wire.BATCH_WRITE, {"collection": name, "documents": [{"_id": "1", "mail": "a"}, {"_id": "2", "mail": "b"}]})
        assert batch.value["count"] == 2
        end("c")
        assert link.ask(wire.UPDATE, {"collection": name, "key": "1", "updates": {"mail": "c"}}).type == wire.SUCCESS
        end("d")
        changed = link.ask(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {"mail": "c"}, "updates": {"$set": {"mail": "d"}}})
        assert changed.value["modified"] == 1
        end("e")
        link.ok(wire.UPDATE_BY_FILTER, {"collection": name, "filters": {"mail": "e"}, "updates": {"$set": {"n": 1}}, "upsert": True})
        refused = create(link, name, "3", mail="d")
        assert refused.type == wire.DUPLICATE and refused.value["id"] == "1", refused.value
        assert sorted(document["mail"] for document in link.ask(wire.QUERY, {"collection": name}).value) == ["b", "d", "e"]
