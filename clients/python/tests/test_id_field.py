"""`id` is an ordinary field, and the key and the times have the types that a class declares."""

import copy
import dataclasses
import enum
import json
import re
from datetime import datetime, timezone
from typing import TypedDict
from uuid import UUID

import numpy
import pytest
from faces import FLAVOURS, run
from pydantic import BaseModel, Field
from typing_extensions import LiteralString

from nexadb import NexaClient, ObjectId, ReplaceOne, UpdateOne, ValidationError, Vector

SERVER = ["_id", "_created_at", "_updated_at"]


def keyed(kind):
    return dataclasses.make_dataclass("Keyed", [("n", int), ("_id", kind | None, None)])


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_create_gives_the_key_as_id_without_adding_a_field(node, name, flavour):
    async def body(db):
        user = await db.create(name, {"name": "John"})
        assert user["id"] == user.get("id") == copy.deepcopy(user)["id"] == user["_id"]
        assert list(user) == list(json.loads(json.dumps(user))) == [*SERVER, "name"]
        assert ("id" in user, user.get("age", 5)) == (False, 5)
        with pytest.raises(KeyError):
            user["age"]
        assert await db.get(name, user["id"]) == user
        await db.collection(name).put(user["id"], user)
        assert list(await db.collection(name).insert_one({**user, "_id": "copy"})) == [*SERVER, "name"]
        assert (await db.count(name), await db.count(name, {"id": {"$exists": True}})) == (2, 0)

    run(flavour, node, body)


@pytest.mark.parametrize("value", [None, "a", 7])
def test_the_id_of_a_document_wins_and_is_not_its_key(db, name, value):
    first, second = db.create(name, {"id": value}), db.collection(name).insert_one({"id": value})
    assert first["id"] == first.get("id", 0) == second["id"] == value
    assert len({first["_id"], second["_id"], value}) == 3


@dataclasses.dataclass
class Row:
    id: UUID | None = None


class Model(BaseModel, extra="forbid"):
    id: int | None


@pytest.mark.parametrize("is_typed", [False, True])
@pytest.mark.parametrize("value", [Row(), Row(UUID(int=1)), Model(id=None), Model(id=7)], ids=["none", "uuid", "null", "integer"])
def test_a_field_id_of_a_class_is_neither_generated_nor_dropped(db, name, value, is_typed):
    things = db.collection(name, type(value)) if is_typed else db.collection(name)
    things.insert_many([value, value])
    things.put("k", value)
    assert db.query(name, projection={"_id": 0, "id": 1}) == [{"id": value.id}] * 3
    assert db.collection(name, type(value)).find().to_list() == [value] * 3


def test_the_alias_of_the_key_also_applies_without_a_type(db, name):
    class User(BaseModel):
        id: UUID | None = Field(None, alias="_id")

    assert db.create(name, User(_id=UUID(int=1)))["_id"] == UUID(int=1)
    assert type(db.create(name, User())["_id"]) is UUID


@pytest.mark.parametrize("verbatim", ["false", "true"])
@pytest.mark.parametrize("kind", [str, UUID, ObjectId])
def test_a_generated_key_has_the_declared_type(node, name, kind, verbatim):
    shape = keyed(kind)
    with NexaClient(f"nexadb://127.0.0.1:{node.port}?verbatim={verbatim}") as db:
        things = db.collection(name, shape)
        things.insert_many([shape(0), {"n": 1}])
        db.collection(name, TypedDict("Fields", {"_id": kind, "n": int}, total=False)).insert_one({"n": 2})
        for _ in range(2):
            things.update_one({"n": 3}, {"$set": {"m": 1}}, upsert=True)
            things.update_many({"n": 4}, [{"$set": {"m": 1}}], upsert=True)
            things.find_one_and_replace({"n": 5}, shape(5), upsert=True)
            things.bulk_write([UpdateOne({"n": 6}, {"m": 1}, upsert=True), ReplaceOne({"n": 7}, shape(7), upsert=True)])
        assert [(each.n, type(each._id)) for each in things.find(sort="n")] == [(n, kind) for n in range(8)]
        assert ("_created_at" in db.query(name)[0]) == (verbatim == "false")


@pytest.mark.parametrize("kind", [int, bytes])
def test_a_key_that_cannot_be_generated_must_be_given(db, name, kind):
    shape = keyed(kind)
    things = db.collection(name, shape)
    for write in (lambda: things.insert_one(shape(1)), lambda: things.replace_one({"_id": {"$gt": kind(1)}}, shape(1), upsert=True)):
        with pytest.raises(ValidationError, match=f"type {kind.__name__} cannot be generated"):
            write()
    things.replace_one({"$and": [{"_id": kind(1)}]}, shape(1), upsert=True)
    things.replace_one({"n": 2}, shape(2, kind(2)), upsert=True)
    things.put(kind(3), shape(3))
    assert things.find().to_list() == [shape(n, kind(n)) for n in (1, 2, 3)]


@pytest.mark.parametrize(
    ("filters", "updates"),
    [
        ({"_id": {"$in": [7]}}, {"n": 1}),
        ({"_id": {"$in": (7, 7)}}, {"n": 1}),
        ({"_id": {"$all": [7]}}, {"n": 1}),
        ({"$or": [{"_id": 7}]}, {"n": 1}),
        ({"$and": ({"$or": [{"_id": {"$eq": 7}}]},)}, {"n": 1}),
        ({"n": 1}, [{"$set": {"_id": 7}}]),
        ({"n": 1}, {"$pipeline": [{"$addFields": {"_id": 7}}]}),
        ({"n": 1}, [{"$replaceRoot": {"newRoot": {"$mergeObjects": [{"n": "$n"}, {"_id": 7}]}}}]),
    ],
)
def test_an_upsert_takes_the_key_that_it_names(db, name, filters, updates):
    shape = keyed(int)
    things = db.collection(name, shape)
    things.update_one(filters, updates, upsert=True)
    assert things.find().to_list() == [shape(1, 7)]


def test_an_upsert_takes_a_key_from_its_parts(db, name):
    db.collection(name, keyed(dict)).update_one({"_id.a": 7}, {"n": 1}, upsert=True)
    assert db.query(name)[0]["_id"] == {"a": 7}


@pytest.mark.parametrize(
    ("filters", "updates"),
    [
        ({"_id": {"$in": [7, 8]}}, {"n": 1}),
        ({"_id": {"$in": []}}, {"n": 1}),
        ({"$or": [{"_id": 7}, {"n": 1}]}, {"n": 1}),
        ({"_id": re.compile("7")}, {"n": 1}),
        ({"_id": {"$in": [re.compile("7")]}}, {"n": 1}),
        ({"_idle": 7, "a": {"_id": 7}}, {"n": 1}),
        ({"n": {1: 2}}, {"n": 1}),
        ({"n": 1}, [{"$project": {"_id": 1, "n": 1}}]),
    ],
)
def test_an_upsert_that_leaves_such_a_key_open_is_refused(db, name, filters, updates):
    with pytest.raises(ValidationError, match="cannot be generated"):
        db.collection(name, keyed(int)).update_one(filters, updates, upsert=True)


@pytest.mark.parametrize(("kind", "base"), [(type("Name", (str,), {}), str), (LiteralString, str), (type("Key", (ObjectId,), {}), ObjectId)])
def test_a_key_of_a_subtype_is_generated_as_its_base(db, name, kind, base):
    shape = keyed(kind)
    assert isinstance(db.collection(name, shape).insert_one(shape(1))._id, base)


def test_a_key_of_an_enum_is_not_generated(db, name):
    shape = keyed(enum.Enum("Color", {"RED": "red"}, type=str))
    with pytest.raises(ValidationError, match="type Color cannot be generated"):
        db.collection(name, shape).insert_one(shape(1))


@dataclasses.dataclass
class Timed:
    _created_at: datetime | None = None


class TimedModel(BaseModel, strict=True):
    created_at: datetime | None = Field(None, alias="_created_at")


@pytest.mark.parametrize(("shape", "attribute"), [(Timed, "_created_at"), (TimedModel, "created_at")])
def test_a_time_of_the_server_is_stored_and_read_as_declared(db, name, shape, attribute):
    things, moment = db.collection(name, shape), datetime(2019, 3, 1, 8, 0, 0, 1, timezone.utc)
    assert getattr(things.insert_one(shape(_created_at=moment)), attribute) == moment
    assert db.query(name)[0]["_created_at"] == "2019-03-01T08:00:00.000001Z"
    assert getattr(things.insert_one(shape()), attribute) > moment


def test_numpy_arrays_are_read_as_declared_and_found_as_vectors(db, name):
    shape = dataclasses.make_dataclass("Point", [("_id", str), ("vector", numpy.ndarray)])
    things = db.collection(name, shape)
    for dtype in ("float32", "float64", "int64"):
        array = numpy.array([1, 19.99], dtype)
        assert repr(things.insert_one(shape(dtype, array)).vector) == repr(array)
    assert (db.get(name, "float32")["vector"], db.get(name, "float64")["vector"]) == (bytes(Vector([1, 19.99])), [1, 19.99])
    assert {hit.id for hit in things.vector_search(numpy.array([1.0, 20.0]), 2, metric="l2")} == {"float32", "float64"}
