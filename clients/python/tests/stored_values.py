"""Documents with every stored type, for round trips through frames."""

import uuid
from decimal import Decimal

from msgpack import ExtType, Timestamp

from nexadb import ObjectId
from nexadb._core.codec import opaque

KEYS = {
    "string": ["a", "b"],
    "integer": [-(2**63), 7],
    "unsigned": [7, 2**64 - 1],
    "uuid": [uuid.UUID(int=1), uuid.UUID(int=2**128 - 1)],
    "objectid": [ObjectId(bytes(12)), ObjectId("57e193d7a9cc81b4027498b5")],
    "mixed": ["a", ObjectId(bytes(12))],
}
VALUES = {
    "price": [Decimal("19.90"), Decimal("0.00")],
    "long": [Decimal("9" * 30 + ".9999"), Decimal("-0.0001")],
    "scales": [Decimal("19.90"), Decimal("5.5")],
    "special": [Decimal("NaN"), Decimal("-Infinity")],
    "zero": [Decimal("-0"), None],
    "far": [Decimal("1E-6176"), Decimal("9E+6111")],
    "thousands": [Decimal("1E+3"), Decimal("2E+3")],
    "uuid": [uuid.UUID(int=5), None],
    "objectid": [None, ObjectId("57e193d7a9cc81b4027498b5")],
    "regex": [ExtType(99, "^é/\n\0iu".encode()), ExtType(99, b"\\pL\0")],
    "ext": [opaque(-5, b"\xff"), ExtType(99, b"\xff")],
    "nanoseconds": [Timestamp(1_772_366_400, 1), Timestamp(-1, 999_999_999)],
    "distant": [Timestamp(-(2**63), 1), Timestamp(2**63 - 1, 0)],
    "binary": [b"\xff", b""],
    "unsigned": [2**64 - 1, 0],
    "mixed": [Decimal("19.90"), 0],
}


def documents(key):
    """Each value is a field, a field of an object, and an element of an array."""
    rows = [dict(zip(VALUES, each, strict=True)) for each in zip(*VALUES.values(), strict=True)]
    return [
        {"_id": each, **row, "object": row, "arrays": {name: [row[name], None] for name in row}}
        for each, row in zip(KEYS[key], rows, strict=True)
    ]


#: Rows cannot tell these apart by their values: missing fields and nulls, integers and doubles, orders of fields.
IRREGULAR = [
    {"_id": 1, "n": 1, "id": None, "o": {"a": 1, "b": None}, "lines": [{"x": 1}, {"y": 0.5}, None, {}], "v": [1, 0.5]},
    {"_id": 2, "id": 2, "o": {"b": 2, "a": 1.0}, "n": 1.0, "a.b": None},
    {"_id": 3, "n": None, "o": {}, "lines": []},
    {"_id": 4},
    {"_id": 4.5, "n": 0.5, "id": 7, "o": None, "lines": [{"y": 2, "x": None}], "v": [2.0]},
]


def fields(collection):
    """The documents as text, which shows the order of their fields."""
    return repr(collection.find(projection={"_created_at": 0, "_updated_at": 0}).to_list())


def exact(collection):
    """The documents as text, in which equal values of other types or scales differ."""
    found = collection.find(projection={"_created_at": 0, "_updated_at": 0})._next_exact_chunk()
    assert found
    return [repr(sorted(each.items())) for each in found]
