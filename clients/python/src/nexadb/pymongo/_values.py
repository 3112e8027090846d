"""BSON values as MessagePack and back (docs/reference/protocol.md).

Hooks convert the types that MessagePack lacks, so that documents are not traversed in Python.
"""

from __future__ import annotations

import re
from datetime import datetime, timedelta
from typing import Any

import msgpack
from bson import Binary, CodecOptions, DatetimeConversion, DatetimeMS, DBRef, Decimal128, Int64, ObjectId, Regex
from bson.binary import UUID_SUBTYPE, UuidRepresentation
from bson.errors import InvalidBSON
from bson.tz_util import utc

from .._core.notices import warn_once
from ..errors import ConversionWarning, ProtocolError
from ._errors import BAD_VALUE, failure, unsupported

try:
    import ormsgpack
except ImportError:
    ormsgpack = None  # type: ignore[assignment]

_TIMESTAMP, _UUID, _OBJECT_ID, _DECIMAL, _REGEX = -1, 96, 97, 98, 99
#: A subtype other than 0 in one byte, and the binary data.
_BINARY = 100
_OPTIONS = {"i": re.IGNORECASE, "l": re.LOCALE, "m": re.MULTILINE, "s": re.DOTALL, "u": re.UNICODE, "x": re.VERBOSE}
_msgpack: Any = msgpack
_new_tuple: Any = tuple[object, ...].__new__
_TRUNCATED = (
    "a stored timestamp is read without its digits beyond milliseconds, which BSON lacks. As an _id or in a filter, the value that was "
    "read does not match its document, and writing it back changes it: use nexadb.NexaClient for such documents"
)

#: Decodes a command without losing anything, whatever the application's codec options are.
LOSSLESS: CodecOptions[dict[str, Any]] = CodecOptions(tz_aware=True, datetime_conversion=DatetimeConversion.DATETIME_AUTO)


class Packed(bytes):
    """A value that is already encoded."""


def _plain(value: Any) -> object:
    kind: Any = value.__class__
    if kind is ObjectId:
        # The constructor's checks cost as much as encoding a small document.
        return _new_tuple(_msgpack.ExtType, (_OBJECT_ID, value.binary))
    if kind is Int64:
        return int(value)
    if kind is Decimal128:
        return _msgpack.ExtType(_DECIMAL, b"d128" + value.bid)
    if kind is Binary:
        is_uuid = value.subtype == UUID_SUBTYPE and len(value) == 16
        return _msgpack.ExtType(_UUID, bytes(value)) if is_uuid else _msgpack.ExtType(_BINARY, bytes((value.subtype,)) + value)
    if kind is Regex:
        letters = "".join(letter for letter, flag in _OPTIONS.items() if value.flags & flag)
        return _msgpack.ExtType(_REGEX, f"{value.pattern}\0{letters}".encode())
    if kind is DBRef:
        return dict(value.as_doc())
    if kind is DatetimeMS:
        return _msgpack.Timestamp.from_unix_nano(int(value) * 1_000_000)
    raise unsupported(f"the BSON type {kind.__name__}")


#: Unused packers, since creating one takes longer than encoding a small document.
_packers: list[Any] = []
#: A packer never frees memory, so one that encoded more is dropped.
_KEPT_BYTE_COUNT = 1 << 16


def pack(value: object) -> bytes:
    """Encodes a value that was decoded with LOSSLESS."""
    if type(value) is Packed:
        return value
    try:
        packer = _packers.pop()
    except IndexError:
        packer = _msgpack.Packer(default=_plain, strict_types=True, datetime=True)
    try:
        packed: bytes = packer.pack(value)
    except ValueError as error:
        raise failure(BAD_VALUE, f"a value cannot be stored: {error}") from None
    if len(packed) <= _KEPT_BYTE_COUNT:
        _packers.append(packer)
    return packed


class Decoder:
    """Decodes responses as PyMongo would with `options`: a client's `tz_aware` and UUID representation, and no other option."""

    def __init__(self, client: CodecOptions[Any]):
        self.options: CodecOptions[Any] = CodecOptions(tz_aware=client.tz_aware, uuid_representation=client.uuid_representation)
        self._epoch = datetime(1970, 1, 1, tzinfo=utc if client.tz_aware else None)

    def serves(self, options: CodecOptions[Any]) -> bool:
        """Whether decoding BSON with these options would give the same values."""
        return (
            options.document_class is dict
            and options.tz_aware == self.options.tz_aware
            and options.uuid_representation == self.options.uuid_representation
            and options.tzinfo is None
            and options.datetime_conversion == DatetimeConversion.DATETIME
            and not options.type_registry._decoder_map
        )

    def __call__(self, payload: bytes | memoryview) -> Any:
        data = bytes(payload)
        if ormsgpack is not None and b"\xa4$ref" not in data:
            try:
                return ormsgpack.unpackb(data, ext_hook=self._extension)
            except ValueError:
                pass  # It hides the cause, which the other decoder reports.
        try:
            # msgpack does not pass timestamps to `ext_hook`.
            return self._element(_msgpack.unpackb(data, ext_hook=self._extension, object_hook=self._object, list_hook=self._array))
        except (ValueError, TypeError, msgpack.UnpackException) as error:
            raise ProtocolError(f"the node sent a payload that is not MessagePack: {error}") from error

    def progress(self, payload: bytes | memoryview) -> Any:
        """The response to a write by filter. Its position stays encoded, because decoding rounds a date and drops its zone."""
        result = _msgpack.unpackb(payload)
        return self(payload) if result["done"] else result | {"next": Packed(_msgpack.packb(result["next"]))}

    def _extension(self, code: int, data: bytes) -> object:
        if code == _OBJECT_ID and len(data) == 12:
            return ObjectId(data)
        if code == _TIMESTAMP:
            if len(data) == 12:
                return self._stored_date(int.from_bytes(data[4:], "big", signed=True), int.from_bytes(data[:4], "big"))
            both = int.from_bytes(data, "big")
            if (both >> 34) % 1_000_000:
                return self._stored_date(both & 0x3_FFFF_FFFF, both >> 34)
            return self._epoch + timedelta(0, both & 0x3_FFFF_FFFF, (both >> 34) // 1000)
        if code == _DECIMAL and len(data) == 20 and data.startswith(b"d128"):
            return Decimal128.from_bid(data[4:])
        if code == _UUID and len(data) == 16:
            return self._binary(Binary(data, UUID_SUBTYPE))
        if code == _BINARY and data:
            return self._binary(Binary(data[1:], data[0]))
        if code == _REGEX and b"\0" in data:
            pattern, _, letters = data.decode().rpartition("\0")
            return Regex(pattern, sum(int(flag) for letter, flag in _OPTIONS.items() if letter in letters))
        raise InvalidBSON(f"a document has the MessagePack extension type {code}, which BSON cannot represent")

    def date(self, seconds: int, nanoseconds: int) -> datetime | DatetimeMS:
        try:
            return self._epoch + timedelta(0, seconds, nanoseconds // 1_000_000 * 1000)
        except OverflowError:
            return DatetimeMS(seconds * 1000 + nanoseconds // 1_000_000)

    def _stored_date(self, seconds: int, nanoseconds: int) -> datetime | DatetimeMS:
        """Keeping the microseconds would not help, because PyMongo drops them when it encodes a command."""
        if nanoseconds % 1_000_000:
            warn_once(ConversionWarning, _TRUNCATED)
        return self.date(seconds, nanoseconds)

    def _binary(self, value: Binary) -> object:
        representation = self.options.uuid_representation
        subtype = UUID_SUBTYPE if representation == UuidRepresentation.STANDARD else 3
        is_uuid = representation != UuidRepresentation.UNSPECIFIED and value.subtype == subtype and len(value) == 16
        return value.as_uuid(representation) if is_uuid else value

    def _element(self, value: Any) -> Any:
        return self._stored_date(value.seconds, value.nanoseconds) if type(value) is _msgpack.Timestamp else value

    def _array(self, values: list[Any]) -> list[Any]:
        return [self._element(each) for each in values]

    def _object(self, fields: dict[str, Any]) -> object:
        fields = {name: self._element(each) for name, each in fields.items()}
        # A stored document begins with `_id`, and PyMongo takes only embedded ones for references.
        is_reference = isinstance(fields.get("$ref"), str) and "$id" in fields and isinstance(fields.get("$db"), (str, type(None)))
        if is_reference and next(iter(fields)) != "_id":
            return DBRef(fields.pop("$ref"), fields.pop("$id"), fields.pop("$db", None), fields)
        return fields
