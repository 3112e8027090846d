"""Documents as dataclasses: nested classes come back as such, and writing them back changes nothing."""

from __future__ import annotations

import datetime
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Optional

import msgpack
import pydantic
import pytest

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
