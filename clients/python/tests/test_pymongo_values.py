"""The values and operations of PyMongo work in this client, or the error names what to use."""

import collections
import dataclasses
import enum
import re
import subprocess
import sys
import uuid
from datetime import datetime, timezone
from decimal import Decimal

import bson
import msgpack
import pymongo
import pytest
from pymongo.collation import Collation
from pymongo.read_concern import ReadConcern
from pymongo.read_preferences import Secondary

from nexadb import ObjectId, ValidationError
from nexadb._core import codec

OID = "57e193d7a9cc81b4027498b5"


@pytest.mark.parametrize("encode", [codec._ormsgpack_encode, codec._msgpack_encode])
@pytest.mark.parametrize(
    ("value", "read"),
    [
        (bson.ObjectId(OID), ObjectId(OID)),
        (bson.Decimal128("-19.90"), Decimal("-19.90")),
        (bson.Int64(7), 7),
        (bson.Binary(b"a"), b"a"),
        (bson.Binary(b"a", 128), msgpack.ExtType(100, b"\x80a")),
        (bson.Binary(bytes(16), 3), msgpack.ExtType(100, b"\3" + bytes(16))),
        (bson.Binary(bytes(16), 4), uuid.UUID(int=0)),
        (bson.Regex(r"\pL", "iu"), msgpack.ExtType(99, b"\\pL\0iu")),
        (bson.Regex("^a", "im"), re.compile("^a", re.I | re.M)),
        (bson.DatetimeMS(-1), datetime(1969, 12, 31, 23, 59, 59, 999_000, timezone.utc)),
        (bson.SON([("b", 1), ("a", 2)]), {"b": 1, "a": 2}),
        (bson.raw_bson.RawBSONDocument(bson.encode({"a": 1})), {"a": 1}),
        (bson.DBRef("users", bson.ObjectId(OID)), {"$ref": "users", "$id": ObjectId(OID)}),
    ],
)
def test_a_value_is_stored_as_its_equivalent(encode, value, read):
    assert repr(codec.decode(encode({"v": value}))["v"]) == repr(read)


@pytest.mark.parametrize("encode", [codec._ormsgpack_encode, codec._msgpack_encode])
@pytest.mark.parametrize("value", [bson.Code("f()"), bson.Code("f(x)", {"x": 1}), bson.Timestamp(1, 1), bson.MinKey(), bson.MaxKey()], ids=repr)
def test_a_value_without_an_equivalent_is_refused_by_name(encode, value):
    with pytest.raises(ValidationError, match=rf"'v\.0' cannot be stored: PyMongo's {type(value).__name__} "):
        encode({"v": [value]})


@pytest.mark.parametrize("encode", [codec._ormsgpack_encode, codec._msgpack_encode])
def test_other_subclasses_are_stored_as_their_content(encode):
    ordered = collections.OrderedDict(a=1, b=2)
    ordered.move_to_end("a")
    color, size = enum.Enum("Color", {"RED": "red"}, type=str).RED, enum.IntEnum("Size", "S M").M
    subclassed = [type("Own", (type(each),), {})(each) for each in (1, 0.5, "a", b"b", bytearray(b"c"), [1], (2,), {"k": 3})]
    for value in (ordered, {color: size}, collections.namedtuple("Point", "x y")(1, (2, 3)), msgpack.ExtType(5, b"x"), *subclassed):
        assert encode([value]) == msgpack.packb([value])


def test_the_values_of_bson_are_keys(db, name):
    things = db.collection(name)
    for n, key in enumerate([bson.Decimal128("0.1"), bson.DatetimeMS(-1), bson.Binary(b"a"), bson.Binary(b"a", 3), bson.DBRef("users", 1)]):
        things.insert_one({"_id": key, "n": n})
        assert things.get(key)["n"] == n


def test_an_objectid_is_a_key(db, name):
    things, key = db.collection(name), bson.ObjectId()
    read = things.insert_one({"_id": key})["_id"]
    assert read == key
    assert key == read == ObjectId(key)
    assert {key: 1}[read] == 1
    assert bson.ObjectId(OID) < read
    things.put(key, {"n": 1})
    assert things.get(key)["n"] == things.get_many([key])[0]["n"] == things.count({"_id": key}) == 1
    assert things.delete(key)


def test_a_dataclass_keeps_the_classes_of_bson(db, name):
    kind = dataclasses.make_dataclass("Order", [("total", bson.Decimal128), ("_id", bson.ObjectId | None, None)])
    read = db.collection(name, kind).insert_one(kind(bson.Decimal128("1.50")))
    assert (read.total, type(read._id)) == (bson.Decimal128("1.50"), bson.ObjectId)


@pytest.mark.parametrize("value", [bson.Int64(7), bson.Binary(b"a"), bson.Binary(b"a", 128), bson.Binary(bytes(16), 4)], ids=repr)
def test_a_field_is_read_as_its_class_of_bson(db, name, value):
    kind = dataclasses.make_dataclass("Holder", [("value", type(value))])
    read = db.collection(name, kind).insert_one(kind(value)).value
    assert (type(read), read) == (type(value), value)


def test_operations_and_options_have_their_effect(db, name):
    things, any_case = db.collection(name), Collation("en", strength=2)
    things.bulk_write(
        [
            *[pymongo.InsertOne({"_id": n, "tag": "a"}) for n in range(5)],
            pymongo.UpdateOne({"tag": "A"}, {"$set": {"tag": "b"}}, collation=any_case, sort={"_id": -1}),
            pymongo.UpdateMany({"_id": {"$gt": 2}}, {"$set": {"n": 1}}),
            pymongo.ReplaceOne({"_id": 9}, {"tag": "c"}, upsert=True),
            pymongo.DeleteOne({"_id": 0}),
            pymongo.DeleteMany({"n": None, "tag": "a"}),
        ]
    )
    found = db.query(
        name, sort=[("_id", pymongo.DESCENDING)], read_preference=pymongo.ReadPreference.NEAREST, read_concern=ReadConcern("majority")
    )
    assert [(each["_id"], each["tag"]) for each in found] == [(9, "c"), (4, "b"), (3, "a")]
    for which, n in ((pymongo.ReturnDocument.BEFORE, 1), (pymongo.ReturnDocument.AFTER, 3)):
        assert things.find_one_and_update({"_id": 3}, {"$inc": {"n": 1}}, return_document=which)["n"] == n
    assert things.with_options(read_preference=pymongo.ReadPreference.PRIMARY).count({"tag": "B"}, collation=any_case) == 1


def test_array_filters_have_their_effect(db, name):
    things = db.collection(name)
    things.put("k", {"a": [1, 2]})
    things.bulk_write([pymongo.UpdateOne({}, {"$set": {"a.$[x]": 0}}, array_filters=[{"x": 2}])])
    assert things.get("k")["a"] == [1, 0]


@pytest.mark.parametrize(
    ("call", "remedy"),
    [
        (lambda things: things.insert_one({"at": bson.Timestamp(1, 1)}), "'at'.*use a datetime"),
        (lambda things: things.count({"n": {"$gt": bson.MinKey()}}), "omit the lower bound"),
        (lambda things: things.count({"n": {"$lt": bson.MaxKey()}}), "omit the upper bound"),
        (lambda things: things.with_options(w=pymongo.WriteConcern(w=1)).insert_one({}), "pass w="),
        (lambda things: things.with_options(read_preference=Secondary([{"dc": "a"}])), "no tags"),
        (lambda things: things.create_index(pymongo.IndexModel("n")), "pass its keys and options"),
        (lambda things: things.create_index([pymongo.IndexModel("n")]), "pass its keys and options"),
        (lambda things: things.insert_many([pymongo.InsertOne({})]), "bulk_write"),
        (lambda things: things.bulk_write([pymongo.DeleteOne({}, namespace="a.b")]), "bulk_write of that collection"),
        (lambda things: things.find_one(hint=[("n", 1)]), "the name of an index"),
    ],
)
def test_an_error_names_what_to_use(db, name, call, remedy):
    with pytest.raises(ValidationError, match=remedy):
        call(db.collection(name))


def test_the_client_imports_neither_pymongo_nor_pydantic():
    program = "import sys, nexadb; assert not {'bson', 'pymongo', 'pydantic'} & sys.modules.keys()"
    subprocess.run([sys.executable, "-c", program], check=True)
