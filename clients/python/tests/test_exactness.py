"""A value is stored exactly or refused with its path, and no condition is lost on the way."""

import array
import dataclasses
import datetime
import decimal
import enum
import re
import types

import numpy
import pydantic
import pytest

from nexadb import BulkWriteError, ConfigurationError, NexaClient, ValidationError, Vector
from nexadb._core import codec

ENCODERS = [codec._ormsgpack_encode, codec._msgpack_encode]


class Colour(enum.Enum):
    RED = "red"


class Login(pydantic.BaseModel):
    token: str | None = None


class Limits(pydantic.BaseModel):
    retries: int | None = 5


class Account(pydantic.BaseModel):
    limits: list[Limits]


@dataclasses.dataclass
class Box:
    content: object


@pytest.mark.parametrize("encode", ENCODERS)
@pytest.mark.parametrize(
    ("value", "stored"),
    [
        (array.array("q", [16777217, -(2**63)]), [16777217, -(2**63)]),
        (array.array("B", [1, 255]), [1, 255]),
        (numpy.array([2**64 - 1], "u8"), [2**64 - 1]),
        (numpy.array([[1, 2], [3, 4]], "i1"), [[1, 2], [3, 4]]),
        (numpy.array([True, False]), [True, False]),
        (numpy.array(["007"]), ["007"]),
        (numpy.array([1, "a", None], object), [1, "a", None]),
        (numpy.ma.array([0.1, 2], mask=[False, True]), [0.1, None]),
        (numpy.int64(2**60 + 1), 2**60 + 1),
        (numpy.float64(0.1), 0.1),
        (Colour.RED, "red"),
        (types.MappingProxyType({"a": 1}), {"a": 1}),
        (Login(), {}),
        (Account(limits=[Limits(retries=None)]), {"limits": [{"retries": None}]}),
        *[(numpy.array([1, 0.5], kind), bytes(Vector([1, 0.5]))) for kind in ("f2", "f4", ">f4")],
        (array.array("f", [0.1]), bytes(Vector([0.1]))),
        (array.array("d", [0.1]), [0.1]),
        (numpy.array([19.99, 16_777_217.0, 1e300]), [19.99, 16_777_217.0, 1e300]),
        (numpy.array([[0.1], [2]]), [[0.1], [2.0]]),
        (numpy.array([[0.5, 2]], "f4"), [[0.5, 2.0]]),
        (numpy.ma.array([0.5, 2], "f4", mask=[False, True]), [0.5, None]),
        (numpy.array(0.5, "f4"), 0.5),
        (numpy.float16(0.5), 0.5),
        (numpy.bool_(True), True),
    ],
)
def test_a_value_is_stored_exactly(encode, value, stored):
    assert repr(codec.decode(encode({"v": value}))["v"]) == repr(stored)


@pytest.mark.parametrize("encode", ENCODERS)
@pytest.mark.parametrize(
    "value",
    [
        decimal.Decimal("0." + "1" * 35),
        decimal.Decimal("1E+6145"),
        decimal.Decimal("1E-6177"),
        re.compile(b"a"),
        {1},
        2**64,
        "\ud800",
        datetime.datetime(2026, 1, 1),  # noqa: DTZ001
        datetime.time(12),
        memoryview(b"abcd")[::2],
        numpy.array([1j]),
        numpy.zeros(1, "V2"),
        *([numpy.ones(1, "g"), numpy.longdouble(1)] if numpy.dtype("g").itemsize > 8 else []),
        numpy.zeros(1, [("a", "i4")]),
        numpy.array(["2026-01-01"], "M8[ns]"),
        numpy.datetime64("2026-01-01", "ns"),
        numpy.timedelta64(5, "ns"),
    ],
)
def test_a_refusal_names_the_path(encode, value):
    with numpy.errstate(over="ignore"), pytest.raises(ValidationError, match=r"'a\.1\.content\.b' cannot be stored"):
        encode({"fine": [1], "a": [0, Box({"b": value})]})


def test_a_value_that_contains_itself_is_refused():
    loop = {}
    loop["$or"] = [loop, loop]
    with pytest.raises(ValidationError), NexaClient() as db:
        db.count("c", loop)


@pytest.mark.parametrize(
    ("filters", "path"),
    [("", "filters"), (0, "filters"), ([], "filters"), (Login(), "filters"), ({"$or": [{"a": 1}, Login()]}, r"filters\.\$or\.1")],
)
def test_a_filter_is_never_widened(node, name, filters, path):
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        users = db.collection(name)
        for call in (
            lambda: users.find_one(filters),
            lambda: users.count(filters),
            lambda: users.explain(filters),
            lambda: users.vector_search([1], filters=filters),
            lambda: db.batch_write(name, operations=[{"op": "delete", "key": "a", "filters": filters}]),
        ):
            with pytest.raises(ValidationError, match=f"'{path}' is a"):
                call()
        with pytest.raises(ValidationError, match=r"'pipeline\.0\.\$match"):
            users.aggregate([{"$match": filters}])


def test_an_unknown_name_is_refused_with_the_nearest_known_one(node, name):
    with pytest.raises(ConfigurationError, match="did you mean read_preference"):
        NexaClient(readPreference="nearest")
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        for wrong, right in (("filter", "filters"), ("ifMatch", "if_match")):
            with pytest.raises(ValidationError, match=f"'{wrong}' .* did you mean {right}"):
                db.batch_write(name, operations=[{"op": "delete", "key": "a", wrong: 1}])


def test_the_bulk_writer_sends_guards(node, name):
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        db.create(name, {"_id": "mug", "stock": 1})
        with pytest.raises(BulkWriteError) as failed, db.collection(name).bulk_writer(ordered=False) as writer:
            for _ in range(2):
                writer.update("mug", {"$inc": {"stock": -1}}, filters={"stock": {"$gte": 1}})
            writer.put("mug", {"stock": 9}, filters={"stock": 5})
            writer.delete("mug", if_match=1)
        assert [(each.index, each.code) for each in failed.value.result.errors] == [(n, "CONFLICT") for n in (1, 2, 3)]
        assert db.get(name, "mug")["stock"] == 0


def test_a_projection_may_leave_a_row_empty(node, name):
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        people, projection = db.collection(name), {"nick": 1, "_id": 0}
        people.insert_many([{"_id": "a"}, {"_id": "b", "nick": "B"}])
        assert list(people.find({}, projection=projection)) == [{}, {"nick": "B"}]
        assert list(people.aggregate([{"$project": projection}])) == [{}, {"nick": "B"}]
        assert people.find_one({"_id": "a"}, projection=projection) == {}
