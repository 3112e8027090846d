"""MongoDB's documents and ids in the form in which the node stores them. Pure functions."""

from __future__ import annotations

import math
from datetime import datetime
from decimal import Context, Decimal
from typing import Any, cast

import bson
from bson import Binary, Decimal128, Int64, ObjectId
from bson.raw_bson import RawBSONDocument
from pymongo.errors import OperationFailure

from ..pymongo._values import pack
from ._bson import Unreadable, only_id, plain

#: A document as MessagePack, or None if it is left out, and what that changes or why.
Converted = tuple[bytes | None, tuple[str, ...]]

_KEY_BYTE_COUNT_MAX, _KEY_DEPTH_MAX = 1024, 32
#: The node's limits, less what a request adds around a document.
_BYTE_COUNT_MAX, _DEPTH_MAX = (16 << 20) - 1024, 97
_PLAIN_KEYS = frozenset({ObjectId, int, Int64, datetime})
_SERVER_FIELDS = ("_created_at", "_updated_at")
_REFERENCE_FIELDS = frozenset({"$ref", "$id", "$db"})
_FLOAT32_MAX = 3.4028235e38


def _is_plain_key(value: Any) -> bool:
    kind: Any = value.__class__
    return kind in _PLAIN_KEYS or (kind in (str, bytes) and 0 < len(value) <= _KEY_BYTE_COUNT_MAX // 4) or (kind is Binary and len(value) == 16)


def convert(document: Any) -> Converted:
    """For a document from `documents_in`."""
    if type(document) is dict:
        fields: dict[str, Any] = document  # pyright: ignore[reportUnknownVariableType]
        try:
            key = fields["_id"]
            is_key_exact = key.__class__ in _PLAIN_KEYS or _is_plain_key(key) or key_of(fields) == pack(key)
            if is_key_exact and "_created_at" not in fields and "_updated_at" not in fields:
                return pack(fields), ()
        except OperationFailure:
            pass  # It has a type that NexaDB lacks.
    changes: set[str] = set()
    try:
        fields = plain(_encoded(document), changes)
        fields = {"_id": _key(fields.pop("_id", None), changes), **fields}
    except Unreadable as error:
        return None, (f"a document is left out, because {error}",)
    for name in _SERVER_FIELDS:
        if name in fields:
            del fields[name]
            changes.add(f"the field {name} is left out, because the node sets it")
    return pack(fields), tuple(sorted(changes))


def _encoded(document: Any) -> bytes:
    return bytes(document.raw) if isinstance(document, RawBSONDocument) else bson.encode(document)


def key_of(document: Any) -> bytes | None:
    """The encoded `_id` on the target, or None if it cannot be a key."""
    value = document["_id"]
    if _is_plain_key(value) and type(document) is dict:
        return pack(value)
    try:
        return pack(_key(plain(only_id(document), set())["_id"], set()))
    except Unreadable:
        return None


def _key(value: Any, changes: set[str]) -> object:
    if value is None or (isinstance(value, str) and not value) or _is_nan(value):
        raise Unreadable("its _id is null, NaN or empty")
    key = _normalized(value, changes, 1)
    if len(key.encode() if isinstance(key, str) else pack(key)) > _KEY_BYTE_COUNT_MAX:
        raise Unreadable(f"its _id has more than {_KEY_BYTE_COUNT_MAX:,} bytes")
    return key


def _is_nan(value: object) -> bool:
    return (isinstance(value, float) and math.isnan(value)) or (isinstance(value, Decimal128) and value.to_decimal().is_nan())


def _normalized(value: object, changes: set[str], depth: int) -> object:
    """Equal numbers are one id, and have one stored form (docs/reference/types.md)."""
    if isinstance(value, (dict, list)) and depth > _KEY_DEPTH_MAX:
        raise Unreadable(f"its _id has more than {_KEY_DEPTH_MAX} levels")
    if isinstance(value, dict):
        fields = cast("dict[str, object]", value)
        if any(name.startswith("$") and name not in _REFERENCE_FIELDS for name in fields):
            raise Unreadable("its _id has a type that NexaDB lacks, or a field that begins with $")
        return {name: _normalized(each, changes, depth + 1) for name, each in fields.items()}
    if isinstance(value, list):
        return [_normalized(each, changes, depth + 1) for each in cast("list[object]", value)]
    if not isinstance(value, (float, Decimal128)):
        return value
    number = Decimal(value) if isinstance(value, float) else value.to_decimal()
    if number.is_nan():
        stored: object = math.nan
    elif -(2**63) <= number < 2**64 and number == int(number):
        stored = int(number)
    else:
        stored = float(number) if Decimal(float(number)) == number else Decimal128(number.normalize(Context(prec=34)))
    if pack(stored) != pack(value):
        changes.add("a number in an _id becomes the simplest equal one, as 7.0 becomes 7")
    return stored


class Limits:
    """Predicts which documents of a collection the node will reject.

    Only the check before the copy pays for this. Later the node decides.
    """

    def __init__(self) -> None:
        self._dimensions = 0

    def problem(self, document: Any, packed: bytes) -> str | None:
        if len(packed) > _BYTE_COUNT_MAX:
            return "it is within 1 KiB of the node's limit of 16 MiB"
        # Each level takes a byte that begins a map or an array, and counting those is fast.
        if len(packed.translate(None, _OTHER_BYTES)) > _DEPTH_MAX and _depth(plain(_encoded(document), set())) > _DEPTH_MAX:
            return f"it has more than {_DEPTH_MAX} levels"
        return self._vector_problem(plain(_encoded(document), set()).get("vector")) if b"\xa6vector" in packed else None

    def _vector_problem(self, vector: Any) -> str | None:
        if type(vector) is bytes and len(vector) % 4 == 0:
            vector = memoryview(vector).cast("f").tolist()
        numbers = cast("list[Any]", vector) if isinstance(vector, list) else []
        if not numbers or not all(type(each) in (int, Int64, float) for each in numbers):
            return None
        if not all(abs(each) <= _FLOAT32_MAX for each in numbers):
            return "its field vector has a number that is not a finite float32"
        self._dimensions = self._dimensions or len(numbers)
        return None if len(numbers) == self._dimensions else "its field vector has other dimensions than the collection's first"


_OTHER_BYTES = bytes(byte for byte in range(256) if not (0x80 <= byte <= 0x9F or 0xDC <= byte <= 0xDF))


def _depth(value: Any) -> int:
    if isinstance(value, dict):
        value = list(cast("dict[str, Any]", value).values())
    return 1 + max(map(_depth, cast("list[Any]", value)), default=0) if isinstance(value, list) else 0
