"""Decimals, UUIDs, ObjectIds, regular expressions and dates."""

import datetime
import re
import uuid
from decimal import Decimal

import msgpack
import pytest

from nexadb import NexaClient, ObjectId
from nexadb._core import codec

ENCODERS = [codec._ormsgpack_encode, codec._msgpack_encode]
DECODERS = [codec._ormsgpack_decode, codec._msgpack_decode]
OID = "57e193d7a9cc81b4027498b5"


def decimal(bits):
    return msgpack.ExtType(98, b"d128" + bytes.fromhex(bits)[::-1])


@pytest.mark.parametrize(
    ("value", "extension"),
    [
        (Decimal("12.50"), decimal("303c00000000000000000000000004e2")),
        (Decimal("-0"), decimal("b0400000000000000000000000000000")),
        (Decimal("1E-6176"), decimal("00000000000000000000000000000001")),
        (Decimal("9" * 34 + "E+6111"), decimal("5fffed09bead87c0378d8e63ffffffff")),
        (Decimal("-Infinity"), decimal("f8000000000000000000000000000000")),
        (Decimal("NaN"), decimal("7c000000000000000000000000000000")),
        (uuid.UUID(int=1), msgpack.ExtType(96, bytes(15) + b"\1")),
        (ObjectId(OID), msgpack.ExtType(97, bytes.fromhex(OID))),
        (re.compile("^é", re.IGNORECASE | re.DOTALL), msgpack.ExtType(99, "^é\0is".encode())),
        *[(each, each) for each in (msgpack.ExtType(98, bytes(16)), msgpack.ExtType(96, b"x"), msgpack.ExtType(99, b"\\pL\0"))],
    ],
)
def test_a_value_has_the_documented_bytes(value, extension):
    assert [encode(value) for encode in ENCODERS] == [msgpack.packb(extension)] * 2
    assert [repr(decode(msgpack.packb(extension))) for decode in DECODERS] == [repr(value)] * 2


@pytest.mark.parametrize("decode", DECODERS)
@pytest.mark.parametrize("encode", ENCODERS)
def test_a_value_that_was_read_is_written_with_the_same_bytes(encode, decode):
    patterns = [b"a\0u", b"a\0", b"a\0iu", b"(?i)a\0", b"(?i)a\0i", b"(?i)a\0u", b"(?a)a\0u", b"[[:alpha:]]\0"]
    for packed in [*(msgpack.packb(msgpack.ExtType(99, each)) for each in patterns), b"\xd4\xfb\x01", b"\xd4\x80\x01"]:
        assert encode(decode(packed)) == packed
    read = decode(msgpack.packb(msgpack.ExtType(99, b"a\0u")))
    assert read == re.compile("a")
    assert encode(re.compile(read.pattern, re.IGNORECASE)) == msgpack.packb(msgpack.ExtType(99, b"a\0i"))


@pytest.mark.parametrize("text", ["1E+6144", "1" + "0" * 50, "1000E-6179", "0E+9999"])
def test_zeros_give_way_to_the_limits_of_a_decimal(text):
    assert codec.decode(codec.encode(Decimal(text))) == Decimal(text)


def test_an_objectid_tells_its_time():
    assert ObjectId(OID).generation_time == datetime.datetime(2016, 9, 20, 19, 53, 59, tzinfo=datetime.timezone.utc)
    assert ObjectId(OID) < ObjectId() != ObjectId()
    with pytest.raises(ValueError, match="24 hexadecimal digits"):
        ObjectId("57")


def test_the_node_understands_them(node, name):
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        things = db.collection(name)
        fields = {"ref": ObjectId(), "key": uuid.uuid4(), "day": datetime.date(2026, 3, 1)}
        things.insert_many([{"name": "Mug", "price": Decimal("0.10"), **fields} for _ in range(3)])
        pipeline = [{"$match": {"name": re.compile("^m", re.IGNORECASE), **fields}}, {"$group": {"_id": "$day", "sum": {"$sum": "$price"}}}]
        [row] = things.aggregate(pipeline)
        assert (row["_id"], str(row["sum"])) == (datetime.datetime(2026, 3, 1, tzinfo=datetime.timezone.utc), "0.30")
