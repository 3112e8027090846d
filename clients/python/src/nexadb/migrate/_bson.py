"""Reads BSON without losing anything (https://bsonspec.org/spec.html). Pure functions.

PyMongo's decoder is fast, but turns symbols into strings, reorders DBRefs and keeps only the last
of two fields with one name, all silently. Its result is therefore used only if it encodes to the
same bytes again. Other documents are read here, element by element.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import bson
from bson import Binary, ObjectId
from bson.errors import BSONError
from bson.raw_bson import RawBSONDocument

from ..pymongo._values import LOSSLESS

#: Defers decoding. Invalid text is reported by `plain`, not by whoever looks at an `_id`.
RAW: Any = LOSSLESS.with_options(document_class=RawBSONDocument, unicode_decode_error_handler="replace")

_decode: Any = bson.decode  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]

_STRING, _DOCUMENT, _ARRAY, _BINARY, _UNDEFINED, _REGEX, _POINTER, _CODE, _SYMBOL, _SCOPED_CODE = 2, 3, 4, 5, 6, 11, 12, 13, 14, 15
_TIMESTAMP, _MAX_KEY, _MIN_KEY = 0x11, 0x7F, 0xFF
_FIXED_SIZES = {1: 8, _UNDEFINED: 0, 7: 12, 8: 1, 9: 8, 10: 0, 0x10: 4, _TIMESTAMP: 8, 0x12: 8, 0x13: 16, _MAX_KEY: 0, _MIN_KEY: 0}
#: The bytes of a value that its length does not count.
_UNCOUNTED = {_STRING: 4, _DOCUMENT: 0, _ARRAY: 0, _BINARY: 5, _POINTER: 16, _CODE: 4, _SYMBOL: 4, _SCOPED_CODE: 0}


class Unreadable(Exception):
    """A document that has no counterpart."""


def _number(data: bytes, at: int = 0) -> int:
    return int.from_bytes(data[at : at + 4], "little")


def elements(document: bytes) -> Iterator[tuple[int, bytes, bytes]]:
    """The type, name and encoded value of each element."""
    at = 4
    while kind := document[at]:
        start = document.index(0, at + 1) + 1
        if kind == _REGEX:
            end = document.index(0, document.index(0, start) + 1) + 1
        else:
            end = start + (_FIXED_SIZES[kind] if kind in _FIXED_SIZES else _number(document, start) + _UNCOUNTED[kind])
        yield kind, document[at + 1 : start - 1], document[start:end]
        at = end


def fields(document: bytes) -> dict[bytes, bytes]:
    return {name: value for _, name, value in elements(document)}


def _single(kind: int, name: bytes, value: bytes) -> bytes:
    return (len(name) + len(value) + 7).to_bytes(4, "little") + bytes((kind,)) + name + b"\0" + value + b"\0"


def only_id(document: Any) -> bytes:
    """The BSON of `{_id: ...}`."""
    if not isinstance(document, RawBSONDocument):
        return bson.encode({"_id": document["_id"]})
    return next(_single(*each) for each in elements(bytes(document.raw)) if each[1] == b"_id")


def array_of(documents: list[bytes]) -> bytes:
    body = b"".join([b"\x03%d\0%b" % each for each in enumerate(documents)])
    return (len(body) + 5).to_bytes(4, "little") + body + b"\0"


def _exactly(data: bytes) -> dict[str, Any] | None:
    try:
        decoded: Any = _decode(data, LOSSLESS)
        return decoded if bson.encode(decoded) == data else None
    except (BSONError, ValueError):
        return None


def documents_in(array: bytes) -> list[Any]:
    """The documents of an array: each a `dict` if that is exact, and otherwise a `RawBSONDocument`."""
    # Within an array, one with the fields `$ref` and `$id` is decoded as a DBRef.
    if (whole := _exactly(_single(_ARRAY, b"a", array))) is not None and set(map(type, whole["a"])) <= {dict}:
        return list(whole["a"])
    return [_exactly(value) or RawBSONDocument(value, RAW) for _, _, value in elements(array)]


def plain(document: bytes, changes: set[str]) -> dict[str, Any]:
    """Converts the types that NexaDB lacks as `nexadb import` does, and adds that to `changes`."""
    result: dict[str, Any] = {}
    try:
        for kind, name, value in elements(document):
            if name.decode() in result:
                raise Unreadable("two fields of an object have the same name")
            result[name.decode()] = _value(kind, value, changes)
    except (UnicodeDecodeError, BSONError):
        raise Unreadable("it has text that is not UTF-8, or another invalid value") from None
    return result


def _value(kind: int, value: bytes, changes: set[str]) -> object:
    def changed(change: str, result: object) -> object:
        changes.add(change)
        return result

    if kind == _DOCUMENT:
        return plain(value, changes)
    if kind == _ARRAY:
        return [_value(inner, each, changes) for inner, _, each in elements(value)]
    if kind == _BINARY and value[4] not in (0, 2):
        return Binary(value[5:], value[4])
    if kind == _UNDEFINED:
        return changed("undefined becomes null", None)
    if kind == _SYMBOL:
        return changed("a symbol becomes a string", value[4:-1].decode())
    if kind == _TIMESTAMP:
        return changed("a BSON timestamp becomes an object", {"$timestamp": {"t": _number(value, 4), "i": _number(value)}})
    if kind in (_MIN_KEY, _MAX_KEY):
        return changed("MinKey or MaxKey becomes an object", {"$minKey" if kind == _MIN_KEY else "$maxKey": 1})
    if kind == _CODE:
        return changed("JavaScript code becomes an object", {"$code": value[4:-1].decode()})
    if kind == _SCOPED_CODE:
        end = 8 + _number(value, 4)
        return changed("JavaScript code becomes an object", {"$code": value[8 : end - 1].decode(), "$scope": plain(value[end:], changes)})
    if kind == _POINTER:
        return changed("a DBPointer becomes an object", {"$dbPointer": {"$ref": value[4:-13].decode(), "$id": ObjectId(value[-12:])}})
    if kind == _REGEX and set(value[:-1].rpartition(b"\0")[2]) - set(b"ilmsux"):
        changes.add("a regular expression loses its unknown options")
    return _decode(_single(kind, b"v", value), LOSSLESS)["v"]
