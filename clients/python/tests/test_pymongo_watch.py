"""The pipelines and pre-images of change streams in `nexadb.pymongo`.

The expected result of a pipeline is that of the node's own aggregation over the unfiltered events.
"""

import re

import pytest
from bson import DBRef
from hostile_node import Hostile
from pymongo.errors import OperationFailure, PyMongoError
from rig.node import Node

from nexadb._core.codec import decode
from nexadb.pymongo import MongoClient
from nexadb.pymongo._changes import Subscription

IMAGES = "changeStreamPreAndPostImages"
BEFORE = "fullDocumentBeforeChange"
MODES = [{}, {"full_document": "updateLookup", "full_document_before_change": "whenAvailable"}]
CONDITIONS = [None, 1, [], "b", {"$exists": True}, {"$exists": 0}, {"$ne": None}, {"$ne": []}, {"$in": [None, 2]}, {"$nin": [1]}, {"$size": 0}]
CONDITIONS += [{"$gte": None}, {"$gt": 1}, {"$not": {"$gt": 1}}, {"$type": "null"}, {"$type": "array"}, {"$all": ["b"]}]
PATHS = ["fullDocument", "fullDocument.a", BEFORE, f"{BEFORE}.a", "documentKey._id", "to.coll"]
PATHS += [f"updateDescription.{each}" for each in ("updatedFields.a", "removedFields", "truncatedArrays")]
FILTERS = [
    *({"operationType": each} for each in ("insert", "update", "replace", "delete", "drop", "rename", "invalidate", "renameCollection")),
    *({"operationType": each} for each in ({"$ne": "replace"}, {"$in": ["update", "replace"]}, {"$nin": ["rename"]}, re.compile("^re"))),
    *({path: condition} for path in PATHS for condition in CONDITIONS),
    {},
    {"updateDescription": {"$exists": False}},
    {"operationType": "update", "fullDocument.a": 2},
    {"$or": [{"fullDocument.a": 1}, {"operationType": "invalidate"}]},
    {"$nor": [{"fullDocument.a": 2}, {"$and": [{"operationType": "delete"}, {"ns.db": "shop"}]}]},
]
PROJECTIONS = [
    {"_id": 1},
    {"operationType": 1, "fullDocument.a": 1},
    {"fullDocument": {"lines": {"n": True}, "_rev": 1}},
    {"fullDocument.lines.n": 1, f"{BEFORE}.b": 1, "updateDescription.updatedFields.a": 1},
    {"fullDocument.id": 1, "updateDescription.updatedFields.id": 1, "updateDescription.updatedFields._id": 1},
    {"fullDocument.a": 1, "updateDescription": 1},
    {"fullDocument.a": 1, "updateDescription.removedFields": 1},
    {"fullDocument.a": 1, BEFORE: 1},
    {"fullDocument.a": 0, "fullDocument.lines.n": 0, "_id": 1},
    {"fullDocument.a": 0, "fullDocument._id": 0, "updateDescription": 0},
    {"fullDocument.a": 0, "fullDocument.b": 0, f"{BEFORE}.b": 0, "updateDescription": 0},
    {"fullDocument": 0, BEFORE: 0, "updateDescription": 0},
]


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
    """Not on the shared node, because these tests create a database."""
    node = Node(tmp_path_factory.mktemp("watch") / "node", "--memory", "64MiB", "--threads", "1")
    node.start()
    try:
        with MongoClient(f"nexadb://127.0.0.1:{node.port}/shop?durability=os") as client:
            yield client.shop
    finally:
        node.kill()


@pytest.fixture(scope="module")
def history(shop):
    """A collection that has had every kind of change up to its rename, and a token from before them."""
    items = shop.create_collection("history")
    with items.watch() as stream:
        token = stream.resume_token
    items.insert_one({"_id": 1, "b": 1, "a": 1, "id": 7, "lines": [{"n": 1, "m": 2}, 3, [{"n": 4}, 5], {}]})
    items.update_one({"_id": 1}, {"$set": {"c": 1}})
    shop.command("collMod", items.name, **{IMAGES: {"enabled": True}})
    items.update_one({"_id": 1}, {"$set": {"a": 2}, "$unset": {"b": 1}})
    items.update_one({"_id": 1}, {"$pop": {"lines": 1}})
    items.replace_one({"_id": 1}, {"a": 1, "b": 2, "lines": 6})
    items.insert_one({"_id": 2, "a": None})
    items.delete_one({"_id": 1})
    items.rename("renamed")
    return items, token


def events_of(history, pipeline, mode):
    items, token = history
    with items.watch(pipeline, resume_after=token, **mode) as stream:
        # The time of a rename is that of its delivery.
        return [{name: value for name, value in each.items() if not name.endswith("Time")} for each in stream]


@pytest.mark.parametrize("mode", MODES, ids=["default", "images"])
def test_a_pipeline_has_the_result_of_an_aggregation(shop, history, name, mode):
    events = events_of(history, [], mode)
    assert [each["operationType"] for each in events] == ["insert", *["update"] * 3, "replace", "insert", "delete", "rename", "invalidate"]
    shop[name].insert_many({"_id": place, "event": each} for place, each in enumerate(events))
    pipelines = [[{"$match": each}] for each in FILTERS] + [[{"$project": each}] for each in PROJECTIONS]
    pipelines.append([{"$match": {"fullDocument.a": 1}}, {"$match": FILTERS[0]}, {"$project": {"fullDocument.b": 1}}, {"$project": {"ns": 0}}])
    for pipeline in pipelines:
        expected = list(shop[name].aggregate([{"$sort": {"_id": 1}}, {"$replaceRoot": {"newRoot": "$event"}}, *pipeline]))
        assert repr(events_of(history, pipeline, mode)) == repr(expected), pipeline


def test_pre_images(shop, history):
    assert not any(BEFORE in each for each in events_of(history, [], {}))
    images = [each[BEFORE] for each in events_of(history, [], MODES[1]) if BEFORE in each]
    assert [each and each["a"] for each in images] == [None, 1, 2, 2, 1]
    with pytest.raises(OperationFailure, match=IMAGES) as raised:
        events_of(history, [], {"full_document_before_change": "required"})
    assert raised.value.code == 47


def test_the_option_for_pre_images(shop, name):
    items = shop.create_collection(name, **{IMAGES: {"enabled": True}})
    assert items.options() == {IMAGES: {"enabled": True}}
    with pytest.raises(OperationFailure, match="enabled"):
        shop.command("collMod", name, **{IMAGES: {}})
    shop.command("collMod", name, **{IMAGES: {"enabled": False}})
    assert items.options() == {}


def test_a_drop_ends_a_filtered_stream_and_a_reference_is_projected(shop, name):
    with shop[name].watch([{"$match": {"fullDocument.a": 1}}, {"$project": {"fullDocument.to.note": 0}}]) as stream:
        shop[name].insert_one({"_id": 1, "a": 1, "to": DBRef("users", 2, note="x")})
        shop[name].drop()
        assert [each["fullDocument"] for each in stream] == [{"_id": 1, "a": 1, "to": DBRef("users", 2)}]


def test_the_node_gets_equalities_to_route_by_and_a_projection():
    pipeline = [{"$match": {"fullDocument.tenant": 1, "documentKey._id": 2}}, {"$project": {"fullDocument.address.city": 1}}]
    subscription = Subscription("shop", "items", [{"$changeStream": {}}, *pipeline])
    tenant = {"$and": [{"fullDocument.tenant": 1}, {"$nor": [{"updateDescription": {"$exists": True}}]}]}
    assert decode(subscription.selection["event_filters"]) == {"$and": [{"$and": [tenant, {"documentKey._id": 2}]}]}
    assert decode(subscription.selection["projection"]) == {"_id": 1, "address": 1}
    assert subscription.fields["before_images"] is False


@pytest.mark.parametrize(
    ("stage", "cause"),
    [
        ({"$project": {}}, "empty"),
        ({"$project": {"a..b": 1}}, "empty name"),
        ({"$project": {"_id": 0, "ns": 1}}, "resume token"),
        ({"$project": {"_id._data": 0}}, "resume token"),
        ({"$project": {"ns": 1, "to": 0}}, "include and exclude"),
        ({"$project": {"ns": 1, "ns.db.a": 1}}, "collision"),
        ({"$project": {"ns.db": 0, "ns": 0}}, "collision"),
        ({"$match": {"$or": []}}, "empty"),
        ({"$match": {"ns.db": {"$nope": 1}}}, "nope"),
        ({"$match": {}, "$project": {"ns": 1}}, "one field"),
    ],
)
def test_an_invalid_stage_is_refused(shop, stage, cause):
    with pytest.raises(OperationFailure, match=cause):
        shop.items.watch([stage])


def test_a_token_of_mongodb_is_lost_history(shop):
    with pytest.raises(OperationFailure, match="from MongoDB") as raised:
        shop.items.watch(resume_after={"_data": "826B40F1C2000000012B0429296E1404"})
    assert raised.value.code == 286


def test_opening_obeys_the_time_limit():
    with Hostile("silence") as node, MongoClient("127.0.0.1", node.port, timeoutMS=300) as client:
        with pytest.raises(PyMongoError) as raised:
            client.shop.items.watch()
        assert raised.value.timeout
