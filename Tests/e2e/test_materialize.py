"""MATERIALIZE: what `$out` and `$merge` promise beside other writers, failures and followers. The differential test covers their options."""
import concurrent.futures

import pytest

from rig import wire
from rig.gateway import Http
from rig.node import Node, tool
from rig.transaction_link import Link
from rig.waiting import wait_until

COUNT = 5_000
ADD = [{"$set": {"n": {"$add": ["$n", "$$new.n"]}}}]


def fill(link, name="source", count=COUNT):
    link.ok(wire.BATCH_WRITE, collection=name, documents=[{"_id": f"{n:05}", "n": n} for n in range(count)])


def materialize(link, *pipeline, **fields):
    return link.ask(wire.MATERIALIZE, collection="source", pipeline=list(pipeline), **fields)


def values(link, name, field="n"):
    return link.ok(wire.AGGREGATE, collection=name, pipeline=[{"$group": {"_id": None, "all": {"$push": f"${field}"}}}])[0]["all"]


def collections(link):
    return sorted(link.ok(wire.LIST_COLLECTIONS)["collections"])


@pytest.fixture
def node(make_node):
    return make_node("node", "--http-port", "0").start()


@pytest.fixture
def link(node):
    with Link(node) as one:
        fill(one)
        yield one


@pytest.fixture(scope="module")
def shared_node(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("materialize") / "node") as one:
        yield one


@pytest.fixture
def shared(shared_node):
    """A link to a node without collections."""
    with Link(shared_node) as one:
        yield one
        for name in collections(one):
            one.ok(wire.DROP_COLLECTION, collection=name)


def test_out_keeps_indexes_and_the_validator_and_changes_nothing_if_it_fails(link):
    link.ok(wire.CREATE_COLLECTION, collection="target", validator={"$jsonSchema": {"required": ["n"]}})
    link.ok(wire.CREATE_INDEX, collection="target", keys="n", unique=True)
    fill(link, "target", 3)
    for late, code in ((0, "DUPLICATE"), ("$$REMOVE", "BAD_REQUEST"), ({"$divide": [1, "$$ROOT.zero"]}, "BAD_REQUEST")):
        stages = [{"$set": {"zero": 0}}, {"$set": {"n": {"$cond": [{"$eq": ["$n", COUNT - 1]}, late, "$n"]}}}, {"$out": "target"}]
        assert materialize(link, *stages).value["code"] == code
        assert values(link, "target") == [0, 1, 2] and collections(link) == ["source", "target"]
    assert materialize(link, {"$skip": 10}, {"$out": "target"}).value == {"database": "default", "collection": "target", "count": COUNT - 10}
    assert values(link, "target") == list(range(10, COUNT)) and collections(link) == ["source", "target"]
    assert link.ask(wire.CREATE, collection="target", data={"n": 10}).type == wire.DUPLICATE
    assert link.ask(wire.CREATE, collection="target", data={}).code == "BAD_REQUEST"
    assert materialize(link, {"$match": {"n": -1}}, {"$out": "source"}).value["count"] == 0
    assert link.ok(wire.COUNT, collection="source")["count"] == 0


def test_readers_see_all_of_the_old_result_or_all_of_the_new(node, link):
    fill(link, "target")
    with concurrent.futures.ThreadPoolExecutor(1) as pool, Link(node) as reader:
        done = pool.submit(lambda: [materialize(link, {"$set": {"n": round}}, {"$out": "target"}).type for round in range(5)])
        while not done.done():
            seen = values(reader, "target")
            assert len(seen) == COUNT and len(set(seen)) in (1, COUNT)
        assert done.result() == [wire.SUCCESS] * 5


@pytest.mark.parametrize("stages", [
    [{"$lookup": {"from": "target", "localField": "_id", "foreignField": field, "as": "found"}}, {"$unwind": "$found"}] for field in ("_id", "key")
] + [[{"$match": {"n": -1}}, {"$unionWith": "target"}]])
def test_a_join_beside_out_sees_a_whole_collection(node, link, stages):
    out = [{"$limit": 20}, {"$set": {"key": "$_id"}}, {"$out": "target"}]
    materialize(link, *out)
    with concurrent.futures.ThreadPoolExecutor(1) as pool, Link(node) as reader:
        done = pool.submit(lambda: [materialize(link, *out).type for _ in range(60)])
        while not done.done():
            response = reader.ask(wire.AGGREGATE, collection="source", pipeline=[{"$limit": 20}, *stages])
            assert response.type == wire.SUCCESS and len(response.value) == 20, response.value
        assert done.result() == [wire.SUCCESS] * 60


def test_computed_fields_can_be_read_but_are_not_stored(link):
    rows = [{"$limit": 1}, {"$set": {"key": "$_id", "seen": "$_rev"}}]
    for last in ({"$out": "target"}, {"$merge": {"into": "target", "whenMatched": [{"$set": {"key": "$_id", "seen": "$_rev"}}]}}):
        assert materialize(link, *rows, last).type == wire.SUCCESS
        link.ok(wire.UPDATE, collection="target", key="00000", updates={"$inc": {"n": 1}})
        assert link.ok(wire.COUNT, collection="target", filters={"key": "00000", "seen": {"$gt": 0}, "$expr": {"$gt": ["$_rev", "$seen"]}})["count"] == 1
        assert link.ok(wire.AGGREGATE, collection="target", pipeline=[])[0].keys() == {"_id", "n", "key", "seen", "_created_at", "_updated_at"}


@pytest.mark.parametrize("pipeline", [
    [{"$sort": {"id": 1, "_rev": 1}}, {"$out": "source"}],
    [{"$project": {"id": 1, "_rev": 1}}, {"$out": "source"}],
    [{"$sort": {"id": 1, "_rev": 1}}, {"$out": "target"}],
    [{"$sort": {"id": 1, "_rev": 1}}, {"$merge": "target"}],
    [{"$merge": {"into": "target", "whenMatched": "replace"}}],
    [{"$match": {"n": -1}}, {"$unionWith": "source"}, {"$sort": {"id": 1, "_rev": 1}}, {"$out": "target"}],
    [{"$merge": {"into": "source", "whenMatched": [{"$set": {"id": "$id", "_rev": "$_rev"}}]}}],
], ids=str)
def test_a_rewrite_or_copy_keeps_stored_fields_and_creation_times(shared, pipeline):
    documents = [{"_id": 7, "id": 7}, {"_id": 8}, {"_id": "ann", "id": "ANN"}, {"_id": "bob", "_rev": 5}]
    shared.ok(wire.BATCH_WRITE, collection="source", documents=documents)
    times = values(shared, "source", "_created_at")
    assert materialize(shared, *pipeline, collation={"locale": "en", "strength": 2}).type == wire.SUCCESS
    written = "target" if "target" in str(pipeline[-1]) else "source"
    assert shared.ok(wire.AGGREGATE, collection=written, pipeline=[{"$unset": "_updated_at"}]) == [
        one | {"_created_at": time} for one, time in zip(documents, times, strict=True)]


OLD, SET = "2001-01-01T00:00:00.000000Z", "2002-02-02T00:00:00.000000Z"
OLD_TIMES = {"_created_at": OLD, "_updated_at": OLD}
SET_TIMES = dict.fromkeys(OLD_TIMES, SET)


def times(link, name):
    return link.ok(wire.AGGREGATE, collection=name, pipeline=[{"$project": {"_id": 0, "_created_at": 1, "_updated_at": 1}}])[0]


@pytest.mark.parametrize("stages", [
    [{"$set": {"author": {"_created_at": "$u._created_at", "_updated_at": "$u._updated_at"}}}],
    [{"$replaceWith": {"$mergeObjects": ["$$ROOT", {"author": SET_TIMES}]}}],
    [{"$replaceWith": {"$setField": {"field": "author", "input": "$$ROOT", "value": SET_TIMES}}}],
    [{"$set": SET_TIMES}, {"$unset": list(SET_TIMES)}],
    [{"$replaceWith": {"_id": "$_id", "_created_at": "$_created_at", "_updated_at": "$_updated_at"}}],
], ids=str)
def test_a_time_that_does_not_reach_the_top_level_is_not_supplied(shared, stages):
    shared.ok(wire.CREATE, collection="source", data={"_id": "k", **OLD_TIMES, "u": SET_TIMES})
    shared.ok(wire.CREATE, collection="target", data={"_id": "k"})
    start = times(shared, "target")["_created_at"]
    for name, created in [("target", start), ("source", OLD)]:
        assert materialize(shared, *stages, {"$merge": name}).type == wire.SUCCESS
        assert times(shared, name)["_created_at"] == created and times(shared, name)["_updated_at"] >= start


@pytest.mark.parametrize("pipeline", [
    [{"$replaceWith": {"$setField": {"field": "_updated_at", "input": "$$ROOT", "value": SET}}}, {"$merge": "source"}],
    [{"$replaceRoot": {"newRoot": {"$mergeObjects": ["$$ROOT", {"_updated_at": SET}]}}}, {"$merge": "source"}],
    [{"$replaceWith": {"$cond": {"if": True, "then": {"_id": "k", "_updated_at": SET}, "else": "$$ROOT"}}}, {"$out": "source"}],
    [{"$set": {"next": {"_id": "k", "_updated_at": SET}}}, {"$replaceWith": "$next"}, {"$merge": "source"}],
    [{"$merge": {"into": "source", "whenMatched": [{"$set": {"_updated_at": SET}}]}}],
    [{"$match": {"_id": "none"}}, {"$unionWith": {"coll": "source", "pipeline": [{"$set": {"_updated_at": SET}}]}}, {"$merge": "source"}],
], ids=str)
def test_a_time_that_reaches_the_top_level_is_supplied(shared, pipeline):
    shared.ok(wire.CREATE, collection="source", data={"_id": "k", **OLD_TIMES})
    assert materialize(shared, *pipeline).type == wire.SUCCESS
    assert times(shared, "source") == {"_created_at": OLD, "_updated_at": SET}


def test_an_id_that_becomes_the_key_stays_stored(shared):
    shared.ok(wire.CREATE, collection="source", data={"_id": "old", "id": "new"})
    materialize(shared, {"$set": {"_id": "$id"}}, {"$out": "source"})
    assert shared.ok(wire.AGGREGATE, collection="source", pipeline=[{"$unset": ["_created_at", "_updated_at"]}]) == [{"_id": "new", "id": "new"}]


@pytest.mark.parametrize("stage", ["$out", "$merge"])
def test_a_copy_is_new_where_documents_expire_by_their_creation_time(shared, stage):
    shared.ok(wire.BATCH_WRITE, collection="source", operations=[{"op": "create", "data": {}, "created_at": "2001-01-01T00:00:00.000000"}])
    shared.ok(wire.CREATE_INDEX, collection="target", keys="_created_at", expire_after=3600)
    materialize(shared, {stage: "target"})
    times = values(shared, "target", "_created_at")
    assert times[0] > "2020"
    shared.ok(wire.MATERIALIZE, collection="target", pipeline=[{"$out": "target"}])
    assert values(shared, "target", "_created_at") == times


def test_merge_loses_no_concurrent_write(node, link):
    def merge(_):
        with Link(node) as own:
            rows = {"$project": {"_id": {"$toString": {"$mod": ["$n", 7]}}, "n": {"$literal": 1}}}
            return materialize(own, {"$limit": 700}, rows, {"$merge": {"into": "sums", "whenMatched": ADD}}, durability="os").value

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        merges = pool.map(merge, range(3))
        for n in range(140):
            link.ok(wire.UPDATE, collection="sums", key=str(n % 7), updates={"$inc": {"n": 1}}, upsert=True, durability="os")
        assert [each.get("count", each) for each in merges] == [700] * 3
    assert values(link, "sums") == [320] * 7


def test_merge_on_a_unique_index(link):
    stages = [{"$project": {"_id": 0, "k.a": {"$mod": ["$n", 10]}, "b": "x", "n": 1}}, {"$merge": {"into": "sums", "on": ["b", "k.a"], "whenMatched": ADD}}]
    assert "unique index" in materialize(link, *stages).value["error"]
    link.ok(wire.CREATE_INDEX, collection="sums", keys={"k.a": 1, "b": -1}, unique=True)
    assert materialize(link, *stages, durability="os").value["count"] == COUNT
    assert sorted(values(link, "sums")) == [sum(range(digit, COUNT, 10)) for digit in range(10)]
    refusal = materialize(link, {"$set": {"k.a": 1, "b": "x"}}, {"$merge": {"into": "sums", "on": ["b", "k.a"]}})
    assert "would change the '_id'" in refusal.value["error"]


def test_merge_does_not_meet_its_own_output_and_reports_its_progress(link):
    assert materialize(link, {"$set": {"_id": {"$concat": ["z", "$_id"]}}}, {"$merge": "source"}).value["count"] == COUNT
    link.ok(wire.CREATE, collection="target", data={"_id": "02500", "n": -1})
    refusal = materialize(link, {"$merge": {"into": "target", "whenMatched": "fail"}})
    assert (refusal.value["code"], refusal.value["written"]) == ("DUPLICATE", 2_500)
    assert values(link, "target") == [*range(2_500), -1]


def test_a_killed_out_leaves_nothing_and_the_next_one_cleans_up_after_a_crash(node, link):
    endless = {"collection": "source", "pipeline": [
        {"$lookup": {"from": "source", "pipeline": [], "as": "all"}}, {"$unwind": "$all"}, {"$project": {"_id": 0, "n": 1}}, {"$out": "target"}]}
    for ending in ("kill", "crash"):
        with Link(node) as writer:
            writer.link.send(wire.MATERIALIZE, endless)
            wait_until(lambda: len(collections(link)) == 2, "the staging collection")
            if ending == "crash":
                link.ok(wire.UPDATE, collection="source", key="00000", updates={"durable": True})
                node.kill()
                break
            running, = [each for each in link.ok(wire.LIST_OPERATIONS)["operations"] if each["type"] == "MATERIALIZE"]
            link.ok(wire.KILL_OPERATION, operation=running["id"])
            assert writer.link.recv().code == "CANCELLED" and collections(link) == ["source"]
    with Link(node.start()) as link:
        assert collections(link)[1].startswith("tmp.out.")
        assert materialize(link, {"$out": "target"}).value["count"] == COUNT and collections(link) == ["source", "target"]


def test_refusals(link):
    link.ok(wire.CREATE_INDEX, collection="searched", keys={"body": "text"})
    for stages, fields, words in (
            ([{"$limit": 1}], {}, "must be $out or $merge"), ([{"$out": "searched"}], {}, "text or vector index"),
            ([{"$out": {"db": "other", "coll": "c"}}], {}, "own database"), ([{"$out": "a b"}], {}, "'a b'"),
            ([{"$group": {"_id": ["$n"]}}, {"$out": "c"}], {}, "string"), ([{"$group": {"_id": ["$n"]}}, {"$merge": "searched"}], {}, "string"),
            ([{"$group": {"_id": None}}, {"$merge": "searched"}], {}, "not null"),
            ([{"$out": "c"}], {"filters": {"n": 1}}, "filters"), ([{"$out": "c"}], {"op_id": bytes(24)}, "op_id")):
        assert words in materialize(link, *stages, **fields).value.get("error", "")
    assert "MATERIALIZE" in link.ask(wire.AGGREGATE, collection="source", pipeline=[{"$out": "c"}]).value["error"]
    assert collections(link) == ["searched", "source"]


def test_followers_get_the_result_and_refuse_the_request(cluster):
    nodes = cluster(2)
    with Link(nodes[0]) as leader, Link(nodes[1]) as follower:
        fill(leader)
        assert materialize(leader, {"$out": "target"}, w=2).type == wire.SUCCESS
        assert materialize(leader, {"$merge": {"into": "target", "whenMatched": ADD}}, w=2).type == wire.SUCCESS
        wait_until(lambda: values(follower, "target") == list(range(0, 2 * COUNT, 2)), "the result on the follower")
        assert materialize(follower, {"$out": "target"}).code == "NOT_LEADER"


def test_an_interrupted_merge_does_not_invite_a_retry(cluster):
    nodes = cluster(2)
    with Link(nodes[0]) as link, Link(nodes[0]) as writer:
        fill(link)
        writer.link.send(wire.MATERIALIZE, {"collection": "source", "pipeline": [
            {"$lookup": {"from": "source", "pipeline": [], "as": "all"}}, {"$unwind": "$all"}, {"$project": {"n": 1}},
            {"$merge": {"into": "sums", "whenMatched": ADD}}]})
        wait_until(lambda: link.ok(wire.COUNT, collection="sums")["count"], "the first write")
        assert tool("switchover", nodes[0].address, "--to", nodes[1].name, timeout=40).returncode == 0
        response = writer.link.recv()
        assert response.code == "CANCELLED" and response.value["written"] > 0, response.value


def test_over_http(node, link):
    status, body = Http(node)("POST", "/collections/source/materialize", {"pipeline": [{"$limit": 2}, {"$out": "target"}]})
    assert (status, body["count"], values(link, "target")) == (200, 2, [0, 1])
