"""Documents as dataclasses: nested classes come back as such, and writing them back changes nothing."""

from __future__ import annotations

import datetime
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Optional
from uuid import UUID

import msgpack
import pydantic
import pytest

from nexadb import InsertOne, NexaClient, ObjectId, ReplaceOne, ValidationError
from nexadb._core import codec
from nexadb._core.typed import Shape

if TYPE_CHECKING:
    from decimal import Decimal


@dataclass(frozen=True)
class Address:
    city: str


@dataclass(slots=True)
class Box:
    number: int


@dataclass
class Street:
    city: str
    street: str


class Phone(pydantic.BaseModel):
    digits: str


@dataclass
class Person:
    home: Address | Street | None = None
    box: Optional[Box] = None  # noqa: UP045
    former: list[Address] = field(default_factory=list)
    by_year: dict[str, tuple[Address, ...]] = field(default_factory=dict)
    pair: tuple[int, Address] | None = None
    phone: Phone | None = None
    parent: Person | None = None
    salary: Decimal | None = None


def round_trip(value):
    return Shape(type(value)).of(codec.decode(codec.encode(value)))


@pytest.mark.parametrize(
    "person",
    [
        Person(),
        Person(Address("Oslo"), Box(1), [Address("Bern")], {"2020": (Address("Rome"),)}, (1, Address("Graz")), Phone(digits="1")),
        Person(Street("Oslo", "Storgata"), parent=Person(parent=Person(Address("Oslo")))),
    ],
)
def test_nested_classes_come_back(person):
    assert round_trip(person) == person


@pytest.mark.parametrize(
    ("fields", "kind"),
    [
        ({"home": {"city": "Oslo", "floor": 2}}, Address),
        ({"home": {"town": "Oslo"}}, dict),
        ({"home": "Oslo"}, str),
        ({"box": {"number": 1, "key": "a"}}, dict),
        ({"phone": {"digits": 1}}, dict),
    ],
)
def test_a_value_that_its_class_does_not_describe_is_written_back_whole(fields, kind):
    person, (name,) = Shape(Person).of(fields), fields
    assert type(getattr(person, name)) is kind
    assert codec.decode(codec.encode(person))[name] == fields[name]


def test_a_model_keeps_nanoseconds():
    class Event(pydantic.BaseModel):
        at: datetime.datetime

    packed = msgpack.packb({"at": msgpack.Timestamp(1_700_000_000, 123_456_789)})
    assert codec.encode(Shape(Event).of(codec.decode(packed))) == packed


@dataclass
class City:
    _id: str
    name: str

    @property
    def key(self):
        return self._id


class Town(pydantic.BaseModel):
    key: str = pydantic.Field(alias="_id")
    name: str


def put_in_bulk(db, places, place):
    with places.bulk_writer() as writer:
        writer.put(place.key, place)


REPLACEMENTS = {
    "put": lambda db, places, place: places.put(place.key, place),
    "bulk_writer": put_in_bulk,
    "transaction": lambda db, places, place: db.transaction(lambda tx: tx.collection(places.name, type(place)).put(place.key, place)),
    "replace_one": lambda db, places, place: places.replace_one({"_id": place.key}, place, upsert=True),
    "find_one_and_replace": lambda db, places, place: places.find_one_and_replace({"_id": place.key}, place, upsert=True),
    "bulk_write": lambda db, places, place: places.bulk_write([ReplaceOne({"_id": place.key}, place, upsert=True)]),
}


@pytest.mark.parametrize("method", REPLACEMENTS)
@pytest.mark.parametrize("shape", [City, Town])
def test_writing_back_adds_no_field(node, name, shape, method):
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        places = db.collection(name, shape)
        db.create(name, {"_id": "stored", "name": "a"})
        for place in [*places.find(), shape(name="c", _id="new")]:
            REPLACEMENTS[method](db, places, place)
        fields = ["_id", "_created_at", "_updated_at", "name"]
        assert {each["_id"]: list(each) for each in db.find(name)} == {"stored": fields, "new": fields}


@dataclass
class Invoice:
    _id: ObjectId | None = None


class Device(pydantic.BaseModel):
    id: UUID | None = pydantic.Field(None, alias="_id")


class Counter(pydantic.BaseModel):
    id: int | None = pydantic.Field(None, alias="_id")


@pytest.mark.parametrize(("shape", "kind"), [(Invoice, ObjectId), (Device, UUID)])
def test_an_unset_key_is_generated_in_its_declared_type(node, name, shape, kind):
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        things = db.collection(name, shape)
        things.insert_one(shape())
        key, _ = things.insert_many([shape(), shape()])
        things.bulk_write([InsertOne(shape())])
        db.batch_write(name, operations=[{"op": "create", "data": shape()}])
        things.put(key, shape())
        with pytest.raises(ValidationError, match="cannot be generated"):
            db.collection(name, Counter).insert_one(Counter())
        assert [type(each["_id"]) for each in db.find(name)] == [kind] * 5
