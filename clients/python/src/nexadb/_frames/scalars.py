"""Exact conversions of stored scalars to Arrow types, and of durations to numbers.

Timestamps are `msgpack.Timestamp` here, because `datetime` has no nanoseconds and ends with the
year 9999.
"""

from __future__ import annotations

import math
import re
import struct
from collections.abc import Callable
from decimal import Decimal
from fractions import Fraction
from typing import Any
from uuid import UUID

from .._core.codec import Timestamp
from . import require
from .stored_type import StoredType
from .text_forms import FORMS

pa = require("pyarrow", "arrow")

SECOND = 10**9
_DAY = 86_400 * SECOND
_NANOSECONDS = {"s": SECOND, "ms": 10**6, "us": 10**3, "ns": 1}
_TIME = re.compile(r"([01][0-9]|2[0-3]):([0-5][0-9]):([0-5][0-9])(?:\.([0-9]{1,9}))?")


def tick_nanoseconds(kind: Any) -> int:
    """The unit of a temporal Arrow type."""
    if pa.types.is_date(kind):
        return _DAY if pa.types.is_date32(kind) else _NANOSECONDS["ms"]
    return _NANOSECONDS[kind.unit]


def number(value: Decimal) -> int | float:
    """The integer or double with the same digits. Raises ValueError if there is none."""
    if not value.is_finite():
        return float(value)
    if -(1 << 63) <= value < 1 << 64 and value == int(value):
        return int(value)
    if Decimal(repr(float(value))) != value:
        raise ValueError(f"no integer or double has the digits of {value}: cast it to a string or a double")
    return float(value)


def seconds(nanoseconds: int) -> int | float:
    return number(Decimal(f"{nanoseconds}e-9"))


def converter(kind: Any) -> Callable[[Any], Any] | None:
    """A function from a stored value to the input of `pyarrow.array`; None for an unsupported type.

    The function returns None if the type cannot hold the value exactly.
    """
    types = pa.types
    if isinstance(kind, StoredType):
        return _stored_converter(kind)
    if is_uuid(kind):
        return _uuid
    if (same := native_type(kind)) in (bool, str, bytes):
        return lambda value: value if type(value) is same else None
    if types.is_null(kind):
        return lambda value: None
    if types.is_fixed_size_binary(kind):
        return lambda value: value if type(value) is bytes and len(value) == kind.byte_width else None
    if types.is_integer(kind):
        low = -(1 << kind.bit_width - 1) if types.is_signed_integer(kind) else 0
        return lambda value: _scaled(value, Fraction(1), low, low + (1 << kind.bit_width), _binary_value)
    if types.is_float32(kind) or types.is_float64(kind):
        layout = struct.Struct("<f" if types.is_float32(kind) else "<d")
        return lambda value: _float(value, layout)
    if types.is_decimal(kind):
        return lambda value: _decimal(value, kind.precision, kind.scale)
    if types.is_duration(kind):
        factor = Fraction(SECOND, tick_nanoseconds(kind))
        return lambda value: _scaled(value, factor, -(1 << 63), 1 << 63, _printed_value)
    if types.is_time(kind):
        return lambda value: _time(value, tick_nanoseconds(kind))
    if types.is_timestamp(kind) or types.is_date(kind):
        tick, limit = tick_nanoseconds(kind), 1 << kind.bit_width - 1
        step = _DAY if types.is_date(kind) else tick
        return lambda value: _instant(value, tick, step, limit)
    return None


def _stored_converter(kind: Any) -> Callable[[Any], Any] | None:
    """Takes only what a write of the column restores, so a decimal must also have its scale."""
    if native_type(kind.storage_type) is str:
        form = FORMS[kind.name]
        return lambda value: form.format(value) if form.holds(value) else None
    precision, scale = kind.storage_type.precision, kind.storage_type.scale
    if kind.name == "integer":
        return lambda value: _decimal(value, precision, scale) if type(value) is int else None
    return lambda value: _decimal(value, precision, scale) if type(value) is Decimal and scale_of(value) == scale else None


def scale_of(value: Decimal) -> int | None:
    """The digits after the point; None for what Arrow's decimals lack: NaN, infinities and -0."""
    exponent = value.as_tuple().exponent
    return -exponent if isinstance(exponent, int) and (value or not value.is_signed()) else None


def is_uuid(kind: Any) -> bool:
    return getattr(kind, "extension_name", None) == "arrow.uuid"


def _uuid(value: Any) -> bytes | None:
    """Also takes the canonical text of a UUID."""
    try:
        parsed = UUID(value) if type(value) is str else value
    except ValueError:
        return None
    return parsed.bytes if type(parsed) is UUID and value in (parsed, str(parsed)) else None


def native_type(kind: Any) -> type | None:
    """The Python type that pyarrow converts to and from this Arrow type without loss."""
    types = pa.types
    if types.is_string(kind) or types.is_large_string(kind) or types.is_string_view(kind):
        return str
    if types.is_binary(kind) or types.is_large_binary(kind) or types.is_binary_view(kind):
        return bytes
    if types.is_integer(kind):
        return int
    return bool if types.is_boolean(kind) else float if types.is_float64(kind) else None


def _binary_value(value: float) -> Fraction:
    return Fraction(value)


def _printed_value(value: float) -> Fraction:
    """The inverse of `number`: the double 0.1 is one tenth."""
    return Fraction(repr(value))


def _scaled(value: Any, factor: Fraction, low: int, high: int, exact: Callable[[float], Fraction]) -> int | None:
    if not (value.is_finite() if isinstance(value, Decimal) else type(value) in (int, float) and math.isfinite(value)):
        return None
    scaled = (Fraction(value) if isinstance(value, Decimal) else exact(value)) * factor
    return scaled.numerator if scaled.denominator == 1 and low <= scaled < high else None


def _decimal(value: Any, precision: int, scale: int) -> Decimal | None:
    digits = _scaled(value, Fraction(10) ** scale, 1 - 10**precision, 10**precision, _printed_value)
    return None if digits is None else Decimal(f"{digits}e{-scale}")


def _float(value: Any, layout: struct.Struct) -> float | None:
    if type(value) not in (int, float, Decimal):
        return None
    try:
        rounded: float = layout.unpack(layout.pack(float(value)))[0]
    except OverflowError:
        return None
    return rounded if rounded == value or math.isnan(rounded) else None


def _time(value: Any, tick: int) -> int | None:
    match = _TIME.fullmatch(value) if type(value) is str else None
    if match is None:
        return None
    hour, minute, second, fraction = match.groups("")
    ticks, rest = divmod((int(hour) * 3600 + int(minute) * 60 + int(second)) * SECOND + int(fraction.ljust(9, "0")), tick)
    return None if rest else ticks


def _instant(value: Any, tick: int, step: int, limit: int) -> int | None:
    if type(value) is not Timestamp:
        return None
    nanoseconds: int = value.seconds * SECOND + value.nanoseconds
    return nanoseconds // tick if nanoseconds % step == 0 and -limit <= nanoseconds // tick < limit else None
