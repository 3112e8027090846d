"""Lists of writes, updates by pipeline and projection operators."""

import asyncio

import pytest
from faces import FLAVOURS, client, with_collection
from scripted_node import answering

from nexadb import (
    BulkWriteError,
    DeleteMany,
    DeleteOne,
    DuplicateKeyError,
    InsertOne,
    ReadOnlyError,
    ReplaceOne,
    UpdateMany,
    UpdateOne,
    ValidationError,
)

DOUBLE = [{"$set": {"n": {"$multiply": ["$n", 2]}}}]
WRITES = [
    InsertOne({"_id": "a", "n": 1}),
    InsertOne({"_id": "b", "n": 1}),
    UpdateMany({"n": 1}, DOUBLE),
    InsertOne({"_id": "c", "n": "text"}),
    InsertOne({"_id": "a"}),
    UpdateOne({"n": "text"}, {"$inc": {"n": 1}}),
    UpdateOne({"_id": "d"}, {"$inc": {"n": 5}}, upsert=True),
    ReplaceOne({"n": 2}, {"n": 7}, sort={"_id": -1}),
    DeleteOne({"_id": "none"}),
    DeleteMany({"n": 2}),
]


@pytest.mark.parametrize("flavour", FLAVOURS)
@pytest.mark.parametrize(
    ("ordered", "counts", "errors", "stored"),
    [
        (True, (3, 2, 2, 0, {}), [(4, "DUPLICATE")], {"a": 2, "b": 2, "c": "text"}),
        (False, (3, 3, 3, 1, {6: "d"}), [(4, "DUPLICATE"), (5, "BAD_UPDATE")], {"b": 7, "c": "text", "d": 5}),
    ],
)
def test_failed_operations_are_reported_and_the_others_remain(node, db, name, flavour, ordered, counts, errors, stored):
    async def run():
        async with client(flavour, host="127.0.0.1", port=node.port) as other:
            await other.collection(name).bulk_write(WRITES, ordered=ordered)

    with pytest.raises(BulkWriteError) as raised:
        asyncio.run(run())
    result = raised.value.result
    assert (result.inserted, result.matched, result.modified, result.deleted, result.upserted_ids) == counts
    assert [(error.index, error.code) for error in result.errors] == errors
    assert {each["_id"]: each["n"] for each in db.collection(name).find()} == stored


def test_inserts_beyond_one_request_keep_their_numbers(db, name):
    writes = [InsertOne({"_id": str(number % 2400), "text": "x" * 2000}) for number in range(2401)]
    with pytest.raises(BulkWriteError) as raised:
        db.collection(name).bulk_write(writes)
    assert (raised.value.result.count, raised.value.result.errors[0].index) == (2400, 2400)


@pytest.mark.parametrize("mistake", [DeleteMany(None), UpdateOne({}, None), InsertOne(7), {"deleteMany": {}}])
def test_an_invalid_operation_stops_the_list_before_its_first_write(db, name, mistake):
    with pytest.raises(ValidationError):
        db.collection(name).bulk_write([InsertOne({}), mistake])
    assert db.collection(name).count() == 0


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_an_error_of_the_node_ends_an_unordered_list(flavour):
    with answering({"deleted": 1, "done": True}, {"code": "READ_ONLY", "error": "the disk is full"}) as node:
        with pytest.raises(BulkWriteError) as raised:
            with_collection(flavour, node, lambda things: things.bulk_write([DeleteOne({})] * 3, ordered=False))
        assert isinstance(raised.value.__cause__, ReadOnlyError)
        assert (raised.value.result.acknowledged, raised.value.result.deleted) == (1, 1)


@pytest.mark.parametrize("ordered", [True, False])
def test_in_a_transaction_it_writes_all_or_nothing(db, name, ordered):
    db.collection(name).insert_one({"_id": "z"})
    with pytest.raises(DuplicateKeyError):
        db.transaction(lambda each: each.collection(name).bulk_write(WRITES, ordered=ordered))
    assert db.collection(name).count() == 1
    assert db.transaction(lambda each: each.collection(name).bulk_write(WRITES[:4], ordered=ordered)).modified == 2


def test_every_update_takes_a_pipeline(db, name):
    things = db.collection(name)
    things.insert_one({"_id": "a", "n": 1, "l": [1, 2, 3]})
    things.update("a", DOUBLE)
    db.update(name, "a", DOUBLE)
    things.update_one({}, DOUBLE)
    things.update_many({}, tuple(DOUBLE))
    with things.bulk_writer() as writer:
        writer.update("a", DOUBLE)
    changed = things.find_one_and_update({}, DOUBLE, return_document="after", projection={"l": {"$slice": -1}})
    assert (changed["n"], changed["l"]) == (64, [3])
