"""MessagePack with `ormsgpack` if it is installed, otherwise with `msgpack`. Both give the same results.

A `datetime` with a time zone becomes a timestamp (ext type -1) and is decoded as UTC, as a
`PreciseDateTime` if it has nanoseconds. Timestamps outside the range of `datetime` are decoded as
`msgpack.Timestamp`. A `date` becomes its midnight in UTC. `extensions` has decimals, UUIDs,
ObjectIds and regular expressions; other ext types are decoded as `msgpack.ExtType`. Vectors and
one-dimensional arrays of float32 or float16 become float32 bytes, other arrays become lists, and
dataclasses and pydantic models become maps. The error for any other value names its path.
Decoding accepts exactly one value, and its memory use is proportional to the number of received bytes.
"""

from __future__ import annotations

import array
import dataclasses
import enum
import functools
import os
import re
import struct
from collections.abc import Callable, Iterable, Mapping
from datetime import date, datetime, timedelta, timezone
from typing import Any, cast, get_args

import msgpack

from ..errors import NexaError, ProtocolError, invalid
from ..precise import PreciseDateTime
from ..vector import Vector, float32_bytes, is_array
from .annotations import SERVER_FIELDS
from .bson_values import equivalent
from .extensions import REGEX, from_extension, to_extension

try:
    import ormsgpack
except ImportError:
    ormsgpack = None  # type: ignore[assignment]

Timestamp: Any = msgpack.Timestamp
ExtType: Any = msgpack.ExtType
_EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
_TIMESTAMP_96 = struct.Struct(">Iq")
#: The first four bytes of whatever may be a timestamp of 8 or of 12 bytes.
_FRACTIONS = re.compile(rb"\xff(?:(?<=\xd7\xff)(?=(....))|(?<=\xc7\x0c\xff)(?=(....)))", re.DOTALL)
_BUILTINS: tuple[type, ...] = (dict, list, tuple, int, float, str, bytes, bytearray)
#: The attribute in which a nested dataclass keeps the stored fields that it does not declare.
UNDECLARED_FIELDS = "_nexadb_undeclared"


def timestamp(moment: datetime) -> msgpack.Timestamp:
    """Uses integers only: `Timestamp.from_datetime` rounds through a float in msgpack 1.0 and 1.1."""
    if moment.tzinfo is None:
        raise TypeError(
            "a datetime has no time zone. If a dataclass or model keeps naive datetimes in this field, they are stored as text: pass "
            "value.isoformat(timespec='microseconds'). Otherwise add a time zone, as in datetime.now(timezone.utc)"
        )
    microseconds = (moment - _EPOCH) // timedelta(microseconds=1)
    seconds, rest = divmod(microseconds, 1_000_000)
    # A pandas.Timestamp is a datetime with nanoseconds.
    return msgpack.Timestamp(seconds, rest * 1000 + getattr(moment, "nanosecond", 0))


def opaque(code: int, data: bytes) -> Any:
    """An `ExtType`. Its constructor would refuse the negative codes, which the node stores."""
    return ExtType._make((code, data))


def _from_extension(code: int, data: bytes) -> object:
    if code != -1:
        value = from_extension(code, bytes(data))
        return opaque(code, bytes(data)) if value is None else value
    if len(data) == 12:
        nanoseconds, seconds = _TIMESTAMP_96.unpack(data)
    elif len(data) == 8:
        both = int.from_bytes(data, "big")
        nanoseconds, seconds = both >> 34, both & 0x3_FFFF_FFFF
    elif len(data) == 4:
        nanoseconds, seconds = 0, int.from_bytes(data, "big")
    else:
        raise ValueError("a timestamp must have 4, 8 or 12 bytes")
    try:
        moment = _EPOCH + timedelta(seconds=seconds, microseconds=nanoseconds // 1000)
    except OverflowError:
        return msgpack.Timestamp(seconds, nanoseconds)
    return PreciseDateTime.of(moment, nanoseconds % 1000) if nanoseconds % 1000 else moment


def _plain(value: object) -> object:
    """Converts a value to types that MessagePack has, or raises TypeError."""
    if isinstance(value, Vector):
        return value.data
    if isinstance(value, array.array):
        numbers = cast("array.array[float]", value)
        return float32_bytes(numbers) if numbers.typecode == "f" else numbers.tolist()
    if is_array(value):
        return _plain_array(value)
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        fields = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
        # A new document may have no key and times yet. Then the node creates them.
        declared = {name: each for name, each in fields.items() if each is not None or name not in SERVER_FIELDS}
        return declared | getattr(value, UNDECLARED_FIELDS, {})
    dump = getattr(value, "model_dump", None)
    if dump is not None:
        if not _needs_none(cast(Any, type(value))):
            return dump(exclude_none=True)
        return {name: each for name, each in dump().items() if each is not None or name not in SERVER_FIELDS}
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, Mapping):
        return dict(cast("Mapping[object, object]", value))
    if isinstance(value, int):
        raise TypeError("an integer must fit in 64 bits")
    return equivalent(value)


def fields_of(document: object) -> dict[str, Any] | None:
    """The fields of a dataclass or model, and None for anything else."""
    if isinstance(document, dict) or not (dataclasses.is_dataclass(document) or hasattr(document, "model_dump")):
        return None
    try:
        fields = _plain(document)
    except _UNSTORABLE:
        return None  # Encoding it reports the error.
    return cast("dict[str, Any]", fields) if isinstance(fields, dict) else None


def _plain_array(value: Any) -> object:
    """Converts a numpy array or scalar. Only a row of floats that float32 holds exactly is a vector."""
    dtype: Any = getattr(value, "dtype", None)
    kind = getattr(dtype, "kind", "V")
    if kind not in "biufOSTU" or (kind == "f" and dtype.itemsize > 8):
        raise TypeError(f"a document cannot hold the numpy type {dtype}")
    is_vector = kind == "f" and dtype.itemsize <= 4 and value.ndim == 1 and not (hasattr(value, "mask") and value.mask.any())
    return float32_bytes(value) if is_vector else value.tolist()


@functools.lru_cache(maxsize=256)
def _needs_none(model: Any) -> bool:
    """Whether omitting None would change a pydantic model: it, or a model in it, has a nullable field with another default."""
    seen: set[int] = set()
    pending: list[Any] = [model]
    while pending:
        annotation = pending.pop()
        if id(annotation) in seen:
            continue
        seen.add(id(annotation))
        pending += get_args(annotation)
        for field in getattr(annotation, "model_fields", {}).values():
            if field.default is not None and (field.annotation is Any or type(None) in get_args(field.annotation)):
                return True
            pending.append(field.annotation)
    return False


def _builtin(value: Any) -> object:
    """The content of an instance of a subclass of a built-in type, whatever methods that overrides."""
    if isinstance(value, dict):
        return dict(cast("dict[object, object]", value).items())
    if isinstance(value, (list, tuple)):
        return list(cast("Iterable[object]", value))
    if isinstance(value, (int, float)):
        return int.__index__(value) if isinstance(value, int) else float.__float__(value)
    return str.__str__(value) if isinstance(value, str) else bytes(memoryview(value))


def _converted(value: Any) -> object:
    """An `int` gets to a hook only if it is too large."""
    is_subclassed = isinstance(value, _BUILTINS) and value.__class__ not in (int, ExtType)
    return _builtin(value) if is_subclassed else _plain(value)


def _for_msgpack(value: object) -> object:
    if isinstance(value, date):
        return timestamp(value if isinstance(value, datetime) else datetime(value.year, value.month, value.day, tzinfo=timezone.utc))
    extension = to_extension(value)
    return _converted(value) if extension is None else msgpack.ExtType(*extension)


_msgpack_packer: Callable[..., Any] = getattr(msgpack, "Packer")  # noqa: B009 - typed here, since its author does not
_msgpack_unpackb: Callable[..., Any] = getattr(msgpack, "unpackb")  # noqa: B009

#: `strict_types` passes subclasses to the hook, which sees what a `bson.Binary` would lose.
_new_packer = functools.partial(_msgpack_packer, default=_for_msgpack, use_bin_type=True, strict_types=True)
#: Unused packers. Creating a packer takes more time than encoding a small document.
_packers: list[Any] = []
#: Packers that encoded larger values are not kept, because a packer never frees memory.
_KEPT_BYTE_COUNT = 1 << 16
_UNSTORABLE = (TypeError, ValueError, OverflowError, RecursionError, BufferError)
#: Ends the path into a value that contains itself.
_PATH_LENGTH_MAX = 20


def _msgpack_encode(value: object) -> bytes:
    try:
        packer = _packers.pop()
    except IndexError:
        packer = _new_packer()
    try:
        packed: bytes = packer.pack(value)
    except NexaError:
        raise
    except _UNSTORABLE as error:
        path = _path_of_failure(value)
        subject = f"the value of '{path}'" if path else "this value"
        raise invalid(f"{subject} cannot be stored: {error}", path) from error
    if len(packed) <= _KEPT_BYTE_COUNT:
        _packers.append(packer)
    return packed


def _parts(value: object) -> Iterable[tuple[object, object]]:
    if isinstance(value, dict):
        return cast("dict[object, object]", value).items()
    return enumerate(cast("Iterable[object]", value)) if isinstance(value, (list, tuple)) else ()


def _path_of_failure(value: object) -> str:
    """The dotted path of the first part of `value` that cannot be encoded. It encodes the parts again, so it is slow."""
    packer = _new_packer()
    names: list[str] = []
    while len(names) < _PATH_LENGTH_MAX:
        if not isinstance(value, (dict, list, tuple)):
            try:
                value = _plain(value)
            except _UNSTORABLE:
                break
        for name, part in _parts(cast("object", value)):
            try:
                packer.pack(part)
            except _UNSTORABLE:
                names.append(str(name))
                value = part
                break
        else:
            break
    return ".".join(names)


_UNREADABLE = (TypeError, ValueError, OverflowError, RecursionError, MemoryError, msgpack.UnpackException)


def _unreadable(error: BaseException) -> ProtocolError:
    return ProtocolError(f"the node sent a payload that is not MessagePack: {error}")


def _may_have_nanoseconds(data: bytes | memoryview) -> bool:
    found = _FRACTIONS.findall(data) if type(data) is not bytes or 0xFF in data else None
    return (
        any((int.from_bytes(short, "big") >> 2 if short else int.from_bytes(long, "big")) % 1000 for short, long in found) if found else False
    )


def _msgpack_decode(data: bytes | memoryview) -> Any:
    """msgpack's own conversion of timestamps is much faster than `_moments`, but drops nanoseconds."""
    try:
        if not _may_have_nanoseconds(data):
            try:
                return _msgpack_unpackb(data, raw=False, strict_map_key=True, ext_hook=_from_extension, timestamp=3)
            except OverflowError:
                pass
        return _moments(_msgpack_unpackb(data, raw=False, strict_map_key=True, ext_hook=_from_extension, timestamp=0))
    except _UNREADABLE as error:
        raise _unreadable(error) from error


def _uncompiled(code: int, data: bytes) -> object:
    return opaque(code, data) if code == REGEX else _from_extension(code, data)


def decode_exactly(data: bytes | memoryview) -> Any:
    """Like `decode`, but every timestamp is a `Timestamp`, and every regular expression an `ExtType`."""
    try:
        return _msgpack_unpackb(data, raw=False, strict_map_key=True, ext_hook=_uncompiled)
    except _UNREADABLE as error:
        raise _unreadable(error) from error


def _moments(value: Any) -> Any:
    """Converts the timestamps in a value to `datetime` where possible."""
    if isinstance(value, dict):
        return {name: _moments(each) for name, each in cast("dict[str, Any]", value).items()}
    if isinstance(value, list):
        return [_moments(each) for each in cast("list[Any]", value)]
    return _from_extension(-1, value.to_bytes()) if isinstance(value, msgpack.Timestamp) else value


#: Encodes a value as MessagePack. Raises the error of `errors.invalid` if the value is not supported.
encode: Callable[[object], bytes] = _msgpack_encode
#: Like `encode`, but the bytes do not depend on whether `ormsgpack` is installed.
encode_portably = _msgpack_encode
#: Decodes exactly one value. Raises ProtocolError.
decode: Callable[[bytes | memoryview], Any] = _msgpack_decode

if ormsgpack is not None:
    _OPTIONS = (
        ormsgpack.OPT_PASSTHROUGH_DATETIME
        | ormsgpack.OPT_PASSTHROUGH_DATACLASS
        | ormsgpack.OPT_PASSTHROUGH_UUID
        | ormsgpack.OPT_PASSTHROUGH_SUBCLASS
    )
    # Random bytes that a node cannot know. `_ormsgpack_decode` uses them to find additional or missing bytes.
    _MARK = os.urandom(12)
    _MARK_BYTES = b"\xc4\x0c" + _MARK
    _packb, _unpackb = ormsgpack.packb, ormsgpack.unpackb
    _Ext = ormsgpack.Ext

    def _for_ormsgpack(value: object) -> object:
        extension = to_extension(value)
        return _converted(value) if extension is None else _Ext(*extension)

    def _ormsgpack_encode(value: object) -> bytes:
        try:
            return _packb(value, _for_ormsgpack, _OPTIONS)
        except _UNSTORABLE:
            # ormsgpack does not support ext types below 0, such as timestamps. This call also rejects unsupported values.
            return _msgpack_encode(value)

    def _ormsgpack_decode(data: bytes | memoryview) -> Any:
        # ormsgpack ignores bytes after the value. In an array with the mark as second element, they cause an error.
        try:
            value, mark = _unpackb(b"".join((b"\x92", data, _MARK_BYTES)), ext_hook=_from_extension)
        except _UNREADABLE as error:
            raise _unreadable(error) from error
        if mark != _MARK:
            raise _unreadable(ValueError("trailing bytes after the value"))
        return value

    encode, decode = _ormsgpack_encode, _ormsgpack_decode

IS_FAST = ormsgpack is not None
