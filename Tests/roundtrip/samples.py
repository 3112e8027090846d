"""The samples of the matrix: the edges of every type, and random values from a seed.

A value is what `msgpack` packs, or a `Float32`. Its bytes and its texts are made here, from
docs/reference/protocol.md and the manual, and never by the code under test.
"""
import base64
import json
import math
import random
import struct
import uuid
from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Any, NamedTuple

import msgpack
from msgpack import ExtType, Timestamp

from rig import typed

EXTENSIONS = {typed.UUID: "uuid", typed.OBJECT_ID: "objectId", typed.DECIMAL: "decimal", typed.REGEX: "regex"}
PACKER, SINGLE_PACKER = msgpack.Packer(), msgpack.Packer(use_single_float=True)


class Float32(float):
    pass


TYPES = {type(None): "null", bool: "boolean", int: "integer", float: "double", Float32: "float32", str: "string",
         bytes: "binary", Timestamp: "timestamp", list: "array", dict: "object"}


class Sample(NamedTuple):
    name: str
    #: Its row in the matrix, and its name in the manual's table.
    kind: str
    #: The type under test, which `value` has or contains.
    type: str
    #: The field that conditions compare: `_id`, `id` or `value`.
    field: str
    value: Any

    @property
    def key(self) -> Any:
        return self.value if self.field == "_id" else self.name

    @property
    def document(self) -> dict:
        return {"_id": self.key, "name": self.name, "id" if self.field == "id" else "value": self.value}


def type_of(value: Any) -> str:
    return EXTENSIONS.get(value.code, "extension") if isinstance(value, ExtType) else TYPES[type(value)]


def value_kinds(rng: random.Random) -> dict[str, list]:
    """A type has several kinds where languages differ in what they hold of it."""
    def random_float(layout: str, end: int) -> float:
        return struct.unpack(layout, rng.randrange(1, end).to_bytes(struct.calcsize(layout)))[0]

    return {
        "null": [None],
        "Boolean": [True, False],
        "integer": [0, -1, 2**31, 1 - 2**53, rng.randrange(2**53)],
        "64-bit integer": [2**53 + 1, -2**63, 2**63 - 1, 2**64 - 1, rng.randrange(2**63, 2**64)],
        "double": [0.1, 5e-324, -1.7976931348623157e308, 1e22, random_float(">d", 0x3FF << 52)],
        "whole double": [1.0, 0.0, float(-rng.randrange(2**53))],
        "special double": [math.nan, math.inf, -math.inf, -0.0],
        "float32": [Float32(1.5), Float32(random_float(">f", 0xFF << 23))],
        "string": ["", "7", "=1+1", "57e193d7a9cc81b4027498b5", "2026-11-22T14:22:46Z", "\ufeff é\"'\\,\t\r\n\u2028😀 ",
                   "".join(chr(rng.choice([rng.randrange(1, 128), rng.randrange(1, 0xD800)])) for _ in range(12))],
        "string with NUL": ["a\0b"],
        "binary": [b"", b"\0\xff", rng.randbytes(16)],
        "timestamp": [Timestamp(0), Timestamp(-1, 999_000_000), Timestamp(-62135596800), Timestamp(253402300799),
                      Timestamp(rng.randrange(2**32), rng.randrange(1000) * 10**6)],
        "nanosecond timestamp": [Timestamp(-2**31, 1), Timestamp(rng.randrange(2**30, 2**32), rng.randrange(10**6) * 1000 + 7)],
        "distant timestamp": [Timestamp(-62135596801), Timestamp(253402300800), Timestamp(2**50)],
        "decimal": [*map(typed.decimal, ["19.90", "7", "0.00", f"{rng.randrange(-10**15, 10**15)}E-{rng.randrange(20)}"])],
        "decimal beyond a double": [*map(typed.decimal, ["1E-6176", f"-{'9' * 34}E6111", f"{rng.randrange(10**32, 10**33)}1E-17"])],
        "special decimal": [*map(typed.decimal, ["NaN", "Infinity", "-Infinity"])],
        "decimal -0": [typed.decimal("-0.0")],
        "UUID": [ExtType(typed.UUID, each) for each in (bytes(16), b"\xff" * 16, rng.randbytes(16))],
        "ObjectId": [ExtType(typed.OBJECT_ID, each) for each in (bytes(12), b"\xff" * 12, rng.randbytes(12))],
        "regular expression": [typed.regex("^a"), typed.regex(r'^"é\.\/\d+$', "ims")],
        "extension": [ExtType(0, b""), ExtType(rng.randrange(1, 96), rng.randbytes(5))],
        "array": [[], [[]], [1, None, 2]],
        "mixed array": [[1, "a", [0.5]]],
        "empty object": [{}],
        "object": [{"z": 1, "a": {"y": None, "b": 2}}, {"": 1, "a.b": 2, "é \"": 3, "__proto__": 4}],
        "object with integer keys": [{"b": 1, "10": 2, "9": 3}],
        "object like Extended JSON": [{"$oid": "57e193d7a9cc81b4027498b5"}, {"$numberDecimal": "1.50"}, {"$numberLong": "7"},
                                      {"$date": "2026-11-22T14:22:46Z"}, {"$binary": "AA=="}],
    }


def id_kinds(rng: random.Random) -> dict[str, list]:
    """Some strings look like ids of other types."""
    return {
        "integer id": [0, 7, -2**63, 2**53 + 1, 2**64 - 1],
        "string id": ["8", "é/ \"%😀", str(uuid.UUID(bytes=rng.randbytes(16))), rng.randbytes(12).hex()],
        "UUID id": [ExtType(typed.UUID, bytes(16)), ExtType(typed.UUID, rng.randbytes(16))],
        "ObjectId id": [ExtType(typed.OBJECT_ID, bytes(12)), ExtType(typed.OBJECT_ID, rng.randbytes(12))],
        "double id": [0.1, -7.5, 1e22, math.inf],
        "decimal id": [*map(typed.decimal, ["19.9", "-1E-6176", f"{rng.randrange(10**32, 10**33)}1E-17"])],
        "binary id": [b"", b"8", rng.randbytes(16)],
        "Boolean id": [False, True],
        "timestamp id": [Timestamp(0), Timestamp(rng.randrange(1, 2**32), rng.randrange(1000) * 10**6)],
        "object id": [{"z": 1, "a": "x"}, {"a": "x", "z": 1}, {"_id": 7}, {"é/ \"%": [0.5, 2.5], "m": {"y": None, "b": True}}],
        "extension id": [ExtType(typed.SUBTYPED, b"\3" + rng.randbytes(16))],
        "empty object": [{}],
    }


def nested(rng: random.Random, value: Any) -> Any:
    """`value` in an array and in an object with unsorted keys, and maybe in a third container."""
    containers = [lambda inner: [inner], lambda inner: {"z": "last", "m": inner, "a": 1}]
    for wrap in rng.sample(containers, 2) + rng.sample(containers, rng.randrange(2)):
        value = wrap(value)
    return value


def generate(seed: int) -> list[Sample]:
    rng = random.Random(seed)
    kinds = value_kinds(rng)
    rows = [(kind, type_of(values[0]), "value", value) for kind, values in kinds.items()
            for value in [*values, nested(rng, rng.choice(values))]]
    ids = id_kinds(rng)
    rows += [(kind, type_of(value), "_id", value) for kind, values in ids.items() for value in values]
    rows += [(f"{kind} in an object", type_of(ids[kind][1]), "_id", {"z": "last", "m": ids[kind][1]})
             for kind in ("UUID id", "ObjectId id", "binary id", "timestamp id")]
    rows += [("decimal id in an object", "decimal", "_id", {"z": "last", "m": ids["decimal id"][0]})]
    # A field `id` with each type, and with the document's own key.
    rows += [(kind, type_of(values[-1]), "id", values[-1]) for kind, values in kinds.items()]
    rows += [("string", "string", "id", f"s{len(rows):03}")]
    return [Sample(f"s{number:03}", *row) for number, row in enumerate(rows)]


def pack(value: Any) -> bytes:
    """The shortest MessagePack. Two values are the same if these bytes are."""
    packer = SINGLE_PACKER if isinstance(value, Float32) else PACKER
    if isinstance(value, dict):
        return packer.pack_map_header(len(value)) + b"".join(pack(key) + pack(each) for key, each in value.items())
    if isinstance(value, list):
        return packer.pack_array_header(len(value)) + b"".join(map(pack, value))
    return packer.pack(value)


def unpack(data: bytes) -> Any:
    unpacker = msgpack.Unpacker()
    unpacker.feed(data)

    def read() -> Any:
        first = data[unpacker.tell()]
        if first >> 4 == 8 or first in (0xDE, 0xDF):
            return {read(): read() for _ in range(unpacker.read_map_header())}
        if first >> 4 == 9 or first in (0xDC, 0xDD):
            return [read() for _ in range(unpacker.read_array_header())]
        return Float32(unpacker.unpack()) if first == 0xCA else unpacker.unpack()

    return read()


def describe(value: Any) -> list:
    """The type and its parts as arrays of strings, from which a driver builds a native value."""
    parts: dict[str, Callable[[], list]] = {
        "null": lambda: [],
        "boolean": lambda: [json.dumps(value)],
        "integer": lambda: [str(value)],
        "double": lambda: [struct.pack(">d", value).hex()],
        "float32": lambda: [struct.pack(">f", value).hex()],
        "string": lambda: [value.encode().hex()],
        "binary": lambda: [value.hex()],
        "timestamp": lambda: [str(value.seconds), str(value.nanoseconds)],
        "decimal": lambda: [str(typed.number(value))],
        "uuid": lambda: [value.data.hex()],
        "objectId": lambda: [value.data.hex()],
        "regex": lambda: value.data.decode().split("\0"),
        "extension": lambda: [str(value.code), value.data.hex()],
        "array": lambda: [describe(each) for each in value],
        "object": lambda: [part for key, each in value.items() for part in (key, describe(each))],
    }
    return [type_of(value), *parts[type_of(value)]()]


def iso_text(moment: Timestamp) -> str:
    """The calendar repeats after 400 years, which brings any year into the range of `datetime`."""
    cycles, seconds = divmod(moment.seconds, 146_097 * 86_400)
    time = datetime(1970, 1, 1) + timedelta(seconds=seconds)
    year = time.year + 400 * cycles
    return f"{year:{'04' if 0 <= year <= 9999 else '+07'}}{time:-%m-%dT%H:%M:%S}.{moment.nanoseconds:09}Z"


def spell(value: Any, has_constructors: bool = False) -> str:
    """The value as the manual writes it: in Extended JSON, or with the shell's constructors."""
    def form(key: str, content: Any, constructor: str = "", *arguments: str) -> str:
        if has_constructors and constructor:
            return f"{constructor}({json.dumps(arguments or [content])[1:-1]})"
        return json.dumps({key: content})

    match type_of(value):
        case "array":
            return f"[{','.join(spell(each, has_constructors) for each in value)}]"
        case "object":
            # An escaped dollar sign makes the key an ordinary one.
            members = (json.dumps(key).replace("$", "\\u0024") + ":" + spell(each, has_constructors) for key, each in value.items())
            return f"{{{','.join(members)}}}"
        case "double" if not math.isfinite(value):
            return json.dumps(value) if has_constructors else form("$double", json.dumps(value))
        case "binary":
            return form("$binary", base64.b64encode(value).decode())
        case "timestamp" if abs(value.seconds) > 2**44:
            # No year of six digits.
            return form("$ext", {"type": -1, "data": base64.b64encode(value.to_bytes()).decode()})
        case "timestamp":
            return form("$date", iso_text(value), "ISODate")
        case "decimal":
            return form("$numberDecimal", str(typed.number(value)), "NumberDecimal")
        case "uuid":
            return form("$uuid", str(uuid.UUID(bytes=value.data)), "UUID")
        case "objectId":
            return form("$oid", value.data.hex(), "ObjectId")
        case "regex":
            pattern, options = value.data.decode().split("\0")
            return form("$regularExpression", {"pattern": pattern, "options": options}, "RegExp", pattern, options)
        case "extension":
            return form("$ext", {"type": value.code, "data": base64.b64encode(value.data).decode()})
    return json.dumps(value)
