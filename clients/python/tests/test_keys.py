"""Integers, UUIDs and ObjectIds as keys."""

import asyncio
import dataclasses
import uuid

import numpy as np
import pyarrow as pa
import pytest
from faces import FLAVOURS, client

from nexadb import DuplicateKeyError, IncompleteWriteError, ObjectId, UpdateOne
from nexadb._core.by_filter import Progress
from nexadb.errors import ServerError

OID = "57e193d7a9cc81b4027498b5"
#: In key order.
KEYS = [-(2**63), 0, 7, 2**64 - 1, OID, "7", uuid.UUID(int=7), ObjectId(OID)]


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_key_keeps_its_type_in_requests_results_and_events(flavour, node, name):
    async def run():
        async with client(flavour, host="127.0.0.1", port=node.port) as db:
            things = db.collection(name)
            async with things.watch() as changes:
                assert await things.insert_many({"_id": key, "vector": [n, 1]} for n, key in enumerate(KEYS)) == KEYS
                assert [(await changes.next(20_000)).key for _ in KEYS] == KEYS
            assert [each["_id"] for each in await things.get_many(KEYS)] == KEYS
            assert [each["_id"] async for page in things.pages(size=3) for each in page.documents] == KEYS
            assert [hit.id for hit in await things.vector_search(like=KEYS[0], metric="l2")] == KEYS[1:]
            for index, key in enumerate(KEYS):
                with pytest.raises(DuplicateKeyError) as duplicate:
                    await things.insert_one({"_id": key})
                assert duplicate.value.key == key
                assert (await things.update_many({}, {"seen": index}, start_after=key)).matched == len(KEYS) - index - 1
                await things.put(key, {"n": index})
                assert (await things.update(key, {"$inc": {"n": 1}}))["n"] == index + 1
                assert await things.delete(key)
                assert await things.get(key) is None
            result = await things.bulk_write([UpdateOne({"_id": key}, {"n": 1}, upsert=True) for key in KEYS])
            assert (result.ids, result.upserted_ids) == (KEYS, dict(enumerate(KEYS)))

    asyncio.run(run())


@pytest.mark.parametrize("key", KEYS, ids=repr)
def test_a_change_of_many_continues_after_any_key(key):
    progress = Progress(None, 0, 0.0)
    assert not progress.take({"matched": 1, "modified": 1, "done": False, "next": key})
    assert progress.next == key
    with pytest.raises(IncompleteWriteError) as incomplete:
        Progress(None, 0, 0.0).end(ServerError("BAD_UPDATE", "no number", {"modified": 1, "next": key}))
    assert incomplete.value.next == key


def test_a_model_in_a_transaction(db, name):
    @dataclasses.dataclass
    class Order:
        _id: ObjectId
        total: int

    order = Order(ObjectId(), 3)
    assert db.transaction(lambda tx: tx.collection(name, Order).insert_one(order)) == order
    assert db.transaction(lambda tx: tx.collection(name, Order).get(order._id)) == order


def test_the_integers_of_a_column_id_are_keys(db, name):
    things = db.collection(name)
    things.insert_frame(pa.table({"_id": [0, 7], "n": [1, 2]}))
    assert things.get(np.int64(7))["n"] == 2
    assert things.find().to_arrow().select(["_id", "id"]).to_pydict() == {"_id": [0, 7], "id": [0, 7]}
