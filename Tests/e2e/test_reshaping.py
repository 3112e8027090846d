"""Projection operators, updates by pipeline and the shell's `bulkWrite`. `rig/differential/reshaping.py` checks the results."""
import json

import pytest

from rig import wire
from rig.changes import Watcher
from rig.gateway import Http
from rig.node import tool
from rig.plain import own
from rig.transactions import Session

NODE_OPTIONS = ("--http-port", "0")
ORDER = {"_id": "a", "price": 4, "count": 3, "note": "new", "lines": [{"sku": "x", "n": 1}, {"sku": "y", "n": 2}, {"sku": "z", "n": 2}]}
TOTAL = [{"$set": {"total": {"$multiply": ["$price", "$count"]}}}, {"$unset": ["note", "lines"]}]
TOTALLED = {"price": 4, "count": 3, "total": 12}
OPERATORS = {"Content_Type": "application/vnd.nexadb.update+json"}


@pytest.fixture
def ask(node, name):
    """Sends a request for a collection that holds ORDER."""
    with node.wire(timeout=60) as link:
        link.connect(dialect="plain")
        link.ask(wire.CREATE, {"collection": name, "data": ORDER})
        yield lambda kind, **fields: link.ask(kind, {"collection": name, **fields}).value


def shell(node, name: str, statement: str) -> tuple[int, list, str]:
    ran = tool("shell", "--port", str(node.port), "-e", f"db.{name}.{statement}")
    return ran.returncode, [json.loads(line) for line in ran.stdout.splitlines()], ran.stderr


# Projections

@pytest.mark.parametrize("projection", [{"lines.$": 1}, {"lines": {"$elemMatch": {"n": 2}}}, {"_id": 1, "lines": {"$slice": [1, 1]}}])
def test_every_read_takes_projection_operators(node, name, ask, projection):
    expected, conditions = {"lines": [{"sku": "y", "n": 2}]}, {"lines.n": 2}
    assert ask(wire.CREATE_INDEX, keys={"note": "text"})["state"] == "ready"
    assert own(ask(wire.QUERY, filters=conditions, projection=projection, sort={"price": 1})[0]) == expected
    assert own(ask(wire.TEXT_SEARCH, text="new", filters=conditions, projection=projection)[0]["document"]) == expected
    assert own(Http(node)("POST", f"/collections/{name}/query", {"filter": conditions, "fields": projection})[1]["documents"][0]) == expected
    assert own(shell(node, name, f"findOne({json.dumps(conditions)}, {json.dumps(projection)})")[1][0]) == expected
    assert own(ask(wire.DELETE_BY_FILTER, filters=conditions, projection=projection, **{"return": "before"})["document"]) == expected


def test_a_positional_projection_without_an_element_fails_before_the_write(ask):
    fields = {"filters": {"lines.sku": "x", "lines.n": 2}, "projection": ["lines.$"]}
    for response in (ask(wire.QUERY, **fields), ask(wire.UPDATE_BY_FILTER, **fields, updates={"count": 0}, **{"return": "before"})):
        assert (response["code"], response["path"], response["id"]) == ("BAD_REQUEST", "lines", "a")
    assert ask(wire.READ, key="a")["count"] == 3


def test_the_work_of_projection_conditions_is_bounded(ask):
    ask(wire.CREATE, data={"_id": "long", "l": [0] * 1_000_000})
    assert ask(wire.QUERY, filters={"_id": "long"}, projection={"l": {"$slice": -2}})[0]["l"] == [0, 0]
    many = {"$or": [{f"f{number}": 1} for number in range(400)]}
    assert ask(wire.QUERY, filters={"_id": "long"}, projection={"l": {"$elemMatch": many}})["code"] == "RESULT_TOO_LARGE"
    patterns = {f"f{number}": {"$elemMatch": {"$regex": f"a{number}"}} for number in range(17)}
    assert ask(wire.QUERY, projection=patterns)["code"] == "BAD_FILTER"


# Updates by pipeline

@pytest.mark.parametrize("updates", [TOTAL, {"$pipeline": TOTAL}], ids=["array", "object"])
@pytest.mark.parametrize("way", ["key", "filter", "many", "batch", "transaction", "patch", "post", "shell"])
def test_every_update_takes_a_pipeline(node, name, ask, way, updates):
    if way == "key":
        ask(wire.UPDATE, key="a", updates=updates)
    elif way in ("filter", "many"):
        ask(wire.UPDATE_BY_FILTER, filters={"price": 4}, updates=updates, many=way == "many")
    elif way == "batch":
        ask(wire.BATCH_WRITE, operations=[{"op": "update", "key": "a", "updates": updates}])
    elif way == "transaction":
        with Session(node, collection=name) as session:
            transaction = session.begin()
            assert own(transaction.ask(wire.UPDATE, key="a", updates=updates)) == TOTALLED
            assert transaction.ask(wire.UPDATE_BY_FILTER, filters={"total": 12}, updates=updates)["matched"] == 1
            assert own(ask(wire.READ, key="a")) == own(ORDER)
            transaction.commit()
    elif way == "patch":
        assert Http(node)("PATCH", f"/collections/{name}/a", updates)[0] == 400
        Http(node)("PATCH", f"/collections/{name}/a", updates, **OPERATORS)
    elif way == "post":
        Http(node)("POST", f"/collections/{name}/update", {"filter": {}, "update": updates})
    else:
        assert shell(node, name, f"updateOne({{_id: 'a'}}, {json.dumps(updates)}, {{arrayFilters: [{{e: 1}}]}})")[0] != 0
        shell(node, name, f"updateOne({{_id: 'a'}}, {json.dumps(updates)})")
    assert own(ask(wire.READ, key="a")) == TOTALLED


def test_an_upsert_by_key_starts_from_the_key(ask):
    count = [{"$set": {"key": "$_id", "n": {"$add": [{"$ifNull": ["$n", 0]}, 1]}}}]
    assert [own(ask(wire.UPDATE, key="b", updates=count, upsert=True)) for _ in range(2)] == [{"key": "b", "n": 1}, {"key": "b", "n": 2}]
    ask(wire.BATCH_WRITE, operations=[{"op": "update", "key": "c", "updates": count, "upsert": True}] * 3)
    assert own(ask(wire.READ, key="c")) == {"key": "c", "n": 3}


def test_server_fields_are_read_but_not_written(ask):
    before = ask(wire.READ, key="a", rev=True)
    assert "_created_at" in ask(wire.UPDATE, key="a", updates=[{"$set": {"_created_at": "never"}}])["error"]
    ask(wire.UPDATE, key="a", updates=[{"$set": {"was": ["$_id", "$_rev", "$_created_at"]}}])
    ask(wire.UPDATE, key="a", updates=[{"$replaceWith": {"$mergeObjects": ["$$ROOT", {"key": "$_id"}]}}])
    after = ask(wire.READ, key="a")
    assert own(after) == own(ORDER) | {"was": ["a", before["_rev"], before["_created_at"]], "key": "a"}
    assert after["_created_at"] == before["_created_at"]
    assert "id" not in ask(wire.AGGREGATE, pipeline=[{"$project": {"stored": "$$ROOT"}}])[0]["stored"]


def test_change_events_name_the_changed_and_removed_fields(node, name, ask):
    with Watcher(node, collection=name) as watcher:
        assert ask(wire.UPDATE_BY_FILTER, filters={}, updates=[{"$unset": "lines.none"}])["modified"] == 0
        ask(wire.UPDATE_BY_FILTER, filters={}, updates=[{"$set": {"price": 4, "count": 5}}, *TOTAL])
        assert watcher.count(1)[0]["updateDescription"] == {"updatedFields": {"count": 5, "total": 20}, "removedFields": ["note", "lines"]}


def test_now_is_one_time_for_all_documents_and_indexes_follow(ask):
    ask(wire.BATCH_WRITE, documents=[{"n": number, "wide": dict.fromkeys(map(str, range(20)), 0)} for number in range(3000)])
    ask(wire.CREATE_INDEX, name="twice", keys={"twice": 1})
    changed = ask(wire.UPDATE_BY_FILTER, filters={"n": {"$gte": 0}}, many=True,
                  updates=[{"$replaceWith": {"$mergeObjects": ["$wide", {"at": "$$NOW", "twice": {"$add": ["$n", "$n"]}}]}}])
    assert changed == {"matched": 3000, "modified": 3000, "done": True}
    assert len(ask(wire.DISTINCT, field="at")["values"]) == 1
    assert ask(wire.COUNT, filters={"twice": {"$gte": 5000}}, hint="twice")["count"] == 500


@pytest.mark.parametrize(("stages", "code", "words"), [
    ([{"$match": {}}], "BAD_UPDATE", "$match is not allowed in an update"),
    ({"$pipeline": {"$set": {}}}, "BAD_UPDATE", "array of stages"),
    ([{"$set": {"n": {"$divide": [1, {"$subtract": ["$price", 4]}]}}}], "BAD_UPDATE", "$divide"),
    ([{"$set": {"_id": "b"}}], "BAD_UPDATE", "immutable"),
    ([{"$set": {"vector": ["$price", "$count"]}}], "BAD_UPDATE", "vector"),
    ([{"$set": {"deep": "$$ROOT"}}] * 100, "BAD_UPDATE", "deeper"),
    ([{"$set": {"note": {"$concat": ["$note"] * 8}}}] * 9, "TOO_LARGE", ""),
], ids=["stage", "form", "expression", "key", "vector", "depth", "size"])
def test_a_refused_pipeline_changes_nothing(ask, stages, code, words):
    refusal = ask(wire.UPDATE, key="a", updates=stages)
    assert refusal["code"] == code and words in refusal["error"], refusal
    batch = ask(wire.BATCH_WRITE, atomic=False, ordered=False, operations=[{"op": "update", "key": "a", "updates": stages}, {"op": "create", "data": {}}])
    assert (batch["count"], [error["code"] for error in batch["errors"]]) == (1, [code])
    assert own(ask(wire.READ, key="a")) == own(ORDER)


def test_a_pipeline_may_change_the_numbers_of_a_vector(ask):
    ask(wire.UPDATE, key="a", updates={"vector": [1, 2]})
    doubled = [{"$set": {"vector": {"$map": {"input": "$vector", "in": {"$multiply": ["$$this", 2]}}}}}]
    assert ask(wire.UPDATE, key="a", updates=doubled, include_vector=True)["vector"] == [2, 4]


def test_a_long_pipeline_ends_at_its_time_limit(ask):
    ask(wire.UPDATE, key="a", updates={"l": [1] * 3000})
    cubic = "$$this"
    for _ in range(3):
        cubic = {"$size": {"$filter": {"input": "$l", "cond": cubic}}}
    for kind, target in ((wire.UPDATE, {"key": "a"}), (wire.UPDATE_BY_FILTER, {"filters": {}, "many": True})):
        assert ask(kind, **target, updates=[{"$set": {"n": cubic}}], timeout_ms=200)["code"] == "TIMEOUT"
    assert "n" not in ask(wire.READ, key="a")


def test_a_follower_has_the_result_of_the_leader(cluster, name):
    members = cluster(2)
    leader = members.wait_leader()
    with leader.wire() as link:
        link.connect(dialect="plain")
        written = link.ask(wire.UPDATE, {"collection": name, "key": "a", "upsert": True, "w": 2, "updates": [{"$set": {"at": "$$NOW"}}]}).value
    follower = members[0] if leader is members[1] else members[1]
    members.wait_caught_up(follower)
    with follower.wire() as link:
        link.connect(dialect="plain")
        assert link.ask(wire.READ, {"collection": name, "key": "a"}).value["at"] == written["at"]


# bulkWrite

BULK = """bulkWrite([
  {insertOne: {document: {_id: "b", price: 1}}}, {insertOne: {document: {_id: "c", price: 1}}},
  {updateMany: {filter: {price: 1}, update: [{$set: {price: 2}}]}},
  {insertOne: {document: {_id: "d"}}}, {insertOne: {document: {_id: "a"}}},
  {updateOne: {filter: {price: 4}, update: {$inc: {note: 1}}}},
  {updateOne: {filter: {_id: "b", price: 9}, update: {$set: {n: 1}}, upsert: true}},
  {updateOne: {filter: {_id: "e"}, update: {$set: {n: 1}}, upsert: true}},
  {updateOne: {filter: {}, update: {$set: {"lines.$[e].n": 0}}, arrayFilters: [{"e.sku": "y"}]}},
  {replaceOne: {filter: {price: 2}, replacement: {price: 7}}},
  {deleteOne: {filter: {_id: "none"}}}, {deleteMany: {filter: {price: 2}}}], {ordered: %s})"""


@pytest.mark.parametrize(("ordered", "counts", "errors", "keys"), [
    ("true", {"inserted": 3, "matched": 2, "modified": 2, "deleted": 0}, [(4, "DUPLICATE")], "abcd"),
    ("false", {"inserted": 3, "matched": 4, "modified": 4, "deleted": 1, "upserted": [{"index": 7, "_id": "e"}]},
     [(4, "DUPLICATE"), (5, "BAD_UPDATE"), (6, "DUPLICATE")], "abde")], ids=["ordered", "unordered"])
def test_bulk_write_in_the_shell(node, name, ask, ordered, counts, errors, keys):
    status, (shown,), _ = shell(node, name, BULK % ordered)
    assert status != 0 and [(error["index"], error["code"]) for error in shown.pop("errors")] == errors
    assert shown == counts
    assert "".join(document["_id"] for document in ask(wire.QUERY)) == keys


@pytest.mark.parametrize(("mistake", "words"), [
    ("{deleteMany: {}}", "needs an object as 'filter'"), ("{deleteMani: {filter: {}}}", "did you mean deleteMany?"),
    ("{updateOne: {filter: {}, update: {}, upsret: true}}", "did you mean upsert?"), ("7", "an object with one field")])
def test_a_mistake_in_a_bulk_write_stops_it_before_the_first_write(node, name, ask, mistake, words):
    status, _, complaint = shell(node, name, f"bulkWrite([{{deleteMany: {{filter: {{}}}}}}, {mistake}])")
    assert status != 0 and words in complaint
    assert shell(node, name, "bulkWrite([{deleteMany: {filter: {}}}])")[:2] == (0, [{"inserted": 0, "matched": 0, "modified": 0, "deleted": 1}])
