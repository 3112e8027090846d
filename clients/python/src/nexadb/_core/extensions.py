"""UUIDs, ObjectIds, decimals and regular expressions as MessagePack extensions (docs/reference/protocol.md)."""

from __future__ import annotations

import re
from decimal import Decimal
from typing import Any, cast
from uuid import UUID

from ..objectid import ObjectId
from .bson_values import bson_name, regex_body, unsupported

_UUID, _OBJECT_ID, _DECIMAL, REGEX = 96, 97, 98, 99
#: Binary data with a BSON subtype in its first byte. It stays an `ExtType`, and can be a key.
SUBTYPED_BINARY = 100
_UUID_SUBTYPE = 4
_DECIMAL_MARKER = b"d128"
_DIGIT_COUNT_MAX, _EXPONENT_MIN, _EXPONENT_MAX = 34, -6176, 6111
_OPTIONS = {"i": re.IGNORECASE, "m": re.MULTILINE, "s": re.DOTALL, "x": re.VERBOSE}


class _StoredSource(str):
    """The source of a stored pattern whose options do not follow from its flags.

    A `re.Pattern` keeps the string that it was compiled from. Its flags lack `u`, and include those
    set within the source, as by `(?i)`.
    """

    options = ""
    flags = 0


def to_extension(value: object) -> tuple[int, bytes] | None:
    """The type and the body; None for a value of another type."""
    if isinstance(value, Decimal):
        return _DECIMAL, _DECIMAL_MARKER + _decimal_bits(value).to_bytes(16, "little")
    if isinstance(value, UUID):
        return _UUID, value.bytes
    if isinstance(value, ObjectId):
        return _OBJECT_ID, value.binary
    if isinstance(value, re.Pattern):
        pattern = cast("re.Pattern[str] | re.Pattern[bytes]", value)
        if not isinstance(pattern.pattern, str):
            raise TypeError("a regular expression must be a str pattern, not bytes")
        return REGEX, f"{pattern.pattern}\0{_options(cast('re.Pattern[str]', pattern))}".encode()
    # Every class of `bson` that is a BSON type has this attribute.
    return _from_bson(value) if hasattr(value, "_type_marker") else None


def _from_bson(value: Any) -> tuple[int, bytes] | None:
    name = bson_name(type(value))
    if name == "ObjectId":
        return _OBJECT_ID, value.binary
    if name == "Decimal128":
        return _DECIMAL, _DECIMAL_MARKER + value.bid
    if name == "Binary" and value.subtype != 0:
        data = bytes(memoryview(value))
        return (_UUID, data) if value.subtype == _UUID_SUBTYPE and len(data) == 16 else (SUBTYPED_BINARY, bytes((value.subtype,)) + data)
    if name == "Code":
        # As a subclass of `str`, it would pass for one.
        raise unsupported(name)
    return (REGEX, regex_body(value)) if name == "Regex" else None


def as_bson_binary(kind: Any, value: Any) -> Any:
    """A decoded value as the `bson.Binary` that is stored in the same way, if there is one."""
    if isinstance(value, UUID):
        return kind(value.bytes, _UUID_SUBTYPE)
    if getattr(value, "code", None) == SUBTYPED_BINARY and value.data:
        return kind(value.data[1:], value.data[0])
    return kind(value) if type(value) is bytes else value


def from_extension(code: int, data: bytes) -> object | None:
    """None for another extension, and for a regular expression that `re` cannot compile."""
    if code == _DECIMAL and len(data) == 20 and data.startswith(_DECIMAL_MARKER):
        return _decimal(int.from_bytes(data[4:], "little"))
    if code == _UUID and len(data) == 16:
        return UUID(bytes=data)
    if code == _OBJECT_ID and len(data) == 12:
        return ObjectId(data)
    if code == REGEX and b"\0" in data:
        pattern, _, options = data.rpartition(b"\0")
        try:
            return _compiled(pattern.decode(), options.decode())
        except (re.error, KeyError, ValueError, OverflowError, RecursionError, Warning):
            return None
    return None


def _options(pattern: re.Pattern[str]) -> str:
    source = pattern.pattern
    if isinstance(source, _StoredSource) and source.flags == pattern.flags:
        return source.options
    return "".join(letter for letter, flag in _OPTIONS.items() if pattern.flags & flag)


def _compiled(text: str, options: str) -> re.Pattern[str]:
    flags = sum({re.UNICODE if letter == "u" else _OPTIONS[letter] for letter in options})
    pattern = re.compile(text, flags)
    if _options(pattern) == options:
        return pattern
    source = _StoredSource(text)
    source.options, source.flags = options, pattern.flags
    return re.compile(source, flags)


def _decimal_bits(value: Decimal) -> int:
    sign, digits, exponent = value.as_tuple()
    if not isinstance(exponent, int):
        return 0x7C << 120 if value.is_nan() else sign << 127 | 0x78 << 120
    significant = "".join(map(str, digits)).rstrip("0")
    if not significant:
        return sign << 127 | (min(max(exponent, _EXPONENT_MIN), _EXPONENT_MAX) - _EXPONENT_MIN) << 113
    # Trailing zeros may be added or dropped to bring the digits and the exponent into their ranges.
    highest = exponent + len(digits) - len(significant)
    lowest = max(highest - (_DIGIT_COUNT_MAX - len(significant)), _EXPONENT_MIN)
    if lowest > min(highest, _EXPONENT_MAX):
        raise ValueError("a decimal has at most 34 digits, and lies between 1E-6176 and 1E+6145")
    fitted = min(max(exponent, lowest), _EXPONENT_MAX)
    coefficient: int = int(significant) * 10 ** (highest - fitted)
    return sign << 127 | (fitted - _EXPONENT_MIN) << 113 | coefficient


def _decimal(bits: int) -> Decimal:
    sign = "-" if bits >> 127 else ""
    if bits >> 123 & 15 == 15:
        return Decimal("NaN" if bits >> 122 & 1 else f"{sign}Infinity")
    # A coefficient of more than 34 digits stands for 0. The form that begins with 11 has no other.
    is_long = bits >> 125 & 3 == 3
    coefficient = bits & (1 << 113) - 1
    exponent = (bits >> (111 if is_long else 113) & 0x3FFF) + _EXPONENT_MIN
    return Decimal(f"{sign}{0 if is_long or coefficient >= 10**_DIGIT_COUNT_MAX else coefficient}E{exponent}")
