"""Keys of other types than `str`."""

import asyncio
import dataclasses
import math
import re
import uuid
from datetime import date, datetime, timezone
from decimal import Decimal

import msgpack
import numpy as np
import pandas as pd
import pyarrow as pa
import pydantic
import pytest
from faces import FLAVOURS, client
from stored_values import exact

from nexadb import DuplicateKeyError, IncompleteWriteError, ObjectId, PreciseDateTime, UpdateOne, ValidationError
from nexadb._core.by_filter import Progress
from nexadb.errors import ServerError

OID = "57e193d7a9cc81b4027498b5"
NOON = datetime(2026, 3, 1, 12, tzinfo=timezone.utc)
#: In key order.
KEYS = [
    *(-math.inf, -(2**63), 0, Decimal("0.1"), 0.5, 1, 7, 2**64 - 1, 1e30),
    *(OID, "7"),
    *({}, {"b": None, "a": 1}, {"_id": 7}, {"a": 1, "b": None}, {"c": [math.nan, re.compile("x")]}),
    *(b"", b"7", False, True),
    *(msgpack.Timestamp(-(2**40)), NOON, PreciseDateTime.of(NOON, 1)),
    *(uuid.UUID(int=7), ObjectId(OID)),
    *(msgpack.ExtType(100, b"\3" + bytes(16)), msgpack.ExtType(100, b"\x80")),
]


def given(key):
    return {"_id": key} if isinstance(key, dict) else key


def same(left, right):
    """`==` ignores the order of fields, takes True for 1, and fails for NaN."""
    return repr(left) == repr(right)


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_key_keeps_its_type_in_requests_results_and_events(flavour, node, name):
    async def run():
        async with client(flavour, host="127.0.0.1", port=node.port) as db:
            things = db.collection(name)
            async with things.watch() as changes:
                assert same(await things.insert_many({"_id": key, "vector": [n, 1]} for n, key in enumerate(KEYS)), KEYS)
                assert same([(await changes.next(20_000)).key for _ in KEYS], KEYS)
            assert same([each["_id"] for each in await things.get_many(list(map(given, KEYS)))], KEYS)
            assert same([each["_id"] async for page in things.pages(size=3) for each in page.documents], KEYS)
            assert same([hit.id for hit in await things.vector_search(like=KEYS[0], metric="l2", limit=50)], KEYS[1:])
            for index, key in enumerate(KEYS):
                with pytest.raises(DuplicateKeyError) as duplicate:
                    await things.insert_one({"_id": key})
                assert same(duplicate.value.key, key)
                assert len(await things.vector_search(like=given(key), metric="l2")) == min(len(KEYS) - index - 1, 10)
                assert (await things.update_many({}, {"seen": index}, start_after=key)).matched == len(KEYS) - index - 1
                await things.put(given(key), {"n": index})
                assert (await things.update(given(key), {"$inc": {"n": 1}}))["n"] == index + 1
                assert await things.delete(given(key))
                assert await things.get(given(key)) is None
            result = await things.bulk_write([UpdateOne({"_id": key}, {"n": 1}, upsert=True) for key in KEYS])
            assert same((result.ids, result.upserted_ids, result.count), (KEYS, dict(enumerate(KEYS)), len(KEYS)))
            async with things.bulk_writer() as writer:
                for key in map(given, KEYS):
                    await writer.put(key, {"n": 1})
                    await writer.update(key, {"n": 2})
            assert same(writer.result.ids, [key for key in KEYS for _ in range(2)])
            deletes = [{"op": "delete", "key": given(key), "filters": {"n": 2}} for key in KEYS]
            assert same((await db.batch_write(name, operations=deletes))["ids"], KEYS)

    asyncio.run(run())


@pytest.mark.parametrize("key", KEYS, ids=repr)
def test_a_change_of_many_continues_after_any_key(key):
    progress = Progress(None, 0, 0.0)
    assert not progress.take({"matched": 1, "modified": 1, "done": False, "next": key})
    assert progress.next is key
    with pytest.raises(IncompleteWriteError) as incomplete:
        Progress(None, 0, 0.0).end(ServerError("BAD_UPDATE", "no number", {"modified": 1, "next": key}))
    assert incomplete.value.next is key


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
    assert things.find().to_arrow().select(["_id"]).to_pydict() == {"_id": [0, 7]}


def test_equal_values_are_one_key(db, name):
    things = db.collection(name)
    keys = [7.0, Decimal("2.50"), Decimal("0.10"), date(2026, 3, 1), bytearray(b"a")]
    assert same(things.insert_many({"_id": key} for key in keys), [7, 2.5, Decimal("0.1"), NOON.replace(hour=0), b"a"])
    assert all(map(things.get, [*keys, {"_id": 7}]))


@dataclasses.dataclass(frozen=True)
class Day:
    shop: str
    on: date


@dataclasses.dataclass
class Sales:
    _id: Day
    total: int


@pytest.mark.parametrize("shape", [None, Sales])
@pytest.mark.parametrize("key", [{"status": "old"}, {}, {"_id": 1, "status": "old"}, {"_id": {"$gt": 0}}, Day("a", NOON.date())], ids=repr)
def test_a_filter_is_no_key(db, name, shape, key):
    things = db.collection(name, shape)
    for call in (
        things.get,
        things.delete,
        things.bulk_writer().delete,
        lambda key: things.get_many(["a", key]),
        lambda key: things.put(key, {}),
        lambda key: things.update(key, {"n": 1}, upsert=True),
        lambda key: things.vector_search(like=key),
        lambda key: db.delete(name, key),
        lambda key: db.batch_write(name, operations=[{"op": "put", "key": key, "data": {}}]),
    ):
        with pytest.raises(ValidationError, match="by a filter use find_one"):
            call(key)


@pytest.mark.parametrize("key", [math.nan, Decimal("NaN"), [1], re.compile("a"), {"_id": None}, {"_id": [1]}], ids=repr)
def test_other_values_are_no_keys(db, name, key):
    with pytest.raises(ValidationError, match="key"):
        db.delete(name, key)


class Place(pydantic.BaseModel):
    city: str
    street: str | None = None


class Shop(pydantic.BaseModel):
    key: Place | datetime = pydantic.Field(alias="_id")


class TaxedShop(Shop):
    #: Makes the model store its None values, also those of `Place`.
    rate: float | None = 0.2


@pytest.mark.parametrize(
    ("document", "key"),
    [
        (Sales(Day("a", NOON.date()), 3), {"_id": Day("a", NOON.date())}),
        (Shop(_id=Place(city="Rome")), {"_id": Place(city="Rome")}),
        (TaxedShop(_id=Place(city="Rome")), {"_id": Place(city="Rome")}),
        (Shop(_id=NOON), NOON),
        (Shop(_id=NOON.replace(tzinfo=None)), NOON.replace(tzinfo=None)),
    ],
    ids=["dataclass", "model", "model with nulls", "timestamp", "naive"],
)
def test_a_typed_collection_takes_a_key_in_its_annotated_type(db, name, document, key):
    things = db.collection(name, type(document))
    assert things.insert_one(document) == document
    things.put(key, document)
    assert [things.get(key), *things.get_many([key]), *things.find()] == [document] * 3
    assert things.delete(key)


@pytest.mark.parametrize("form", ["to_arrow", "to_pandas"])
@pytest.mark.parametrize(
    "keys",
    [
        KEYS,
        [0.5, 1],
        [Decimal("0.1"), Decimal("0.2")],
        [b"", b"a"],
        [False, True],
        [NOON, PreciseDateTime.of(NOON, 1)],
        [{"a": 1, "b": None}, {"a": 2, "b": NOON}],
        [{"a": 1}, {"a": 1, "b": None}],
        [{"o": [{"a": 1, "b": 2}]}, {"o": [{"b": 2, "a": 1}]}],
    ],
    ids=["all", "numbers", "decimals", "binary", "booleans", "timestamps", "struct", "other fields", "other order"],
)
def test_a_frame_is_written_back_under_the_same_keys(db, name, keys, form):
    things = db.collection(name)
    things.insert_many({"_id": key, "n": n} for n, key in enumerate(keys))
    before, frame = repr(exact(things)), getattr(things.find(), form)()
    things.put_frame(frame, omit_nulls=True)
    assert repr(exact(things)) == before
    things.delete_many({})
    things.insert_frame(frame)
    assert repr(exact(things)) == before


def test_objects_with_the_same_fields_are_a_struct(db, name):
    things = db.collection(name)
    things.insert_many([{"_id": {"a": 1, "b": "x"}}, {"_id": {"a": 2, "b": None}}])
    table = things.find().to_arrow()
    assert table["_id"].type == pa.struct({"a": pa.int64(), "b": pa.string()})
    assert table["_id"].to_pylist() == [{"a": 1, "b": "x"}, {"a": 2, "b": None}]


def test_a_key_column_may_have_any_type_of_key(db, name):
    things = db.collection(name)
    things.insert_frame(pa.table({"k": [1]}), key="k")
    things.put_frame(pd.DataFrame({"k": [1.0, 1.5, True, {"a": 1}, b"a", NOON.date()]}), key="k")
    assert same([(each["_id"], each["k"]) for each in things.find()][:2], [(1, 1.0), (1.5, 1.5)])
    assert same([each["_id"] for each in things.find()][2:], [{"a": 1}, b"a", True, NOON.replace(hour=0)])
