"""The text of stored values that no Arrow or Spark type holds exactly. Each form is reversible.

Values are those of `codec.decode_exactly`.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Any, NamedTuple
from uuid import UUID

from .._core.codec import ExtType, Timestamp, decode_exactly, encode_portably, opaque
from .._core.extensions import REGEX
from ..errors import ProtocolError
from ..objectid import ObjectId

_EPOCH = datetime(1970, 1, 1)  # noqa: DTZ001
#: The Gregorian calendar repeats after 400 years, which extends `datetime` to any year.
_CYCLE_SECONDS = 146_097 * 86_400
_TIMESTAMP = re.compile(r"([+-]?[0-9]{4,12})(-[0-9-]{5}T[0-9:]{8})(?:\.([0-9]{1,9}))?Z")


class TextForm(NamedTuple):
    #: Whether the form can express a value.
    holds: Callable[[Any], bool]
    format: Callable[[Any], str]
    #: Raises ValueError or ArithmeticError.
    parse: Callable[[str], Any]


def _is(kind: type) -> Callable[[object], bool]:
    return lambda value: type(value) is kind


def _is_any(value: object) -> bool:
    return True


def _format_timestamp(value: Any) -> str:
    cycles, seconds = divmod(value.seconds, _CYCLE_SECONDS)
    moment = _EPOCH + timedelta(seconds=seconds)
    year = moment.year + 400 * cycles
    return (f"{year:04}" if 0 <= year <= 9999 else f"{year:+07}") + f"{moment:-%m-%dT%H:%M:%S}.{value.nanoseconds:09}Z"


def _parse_timestamp(text: str) -> Any:
    match = _TIMESTAMP.fullmatch(text)
    if match is None:
        raise ValueError(text)
    cycles, years = divmod(int(match[1]) - 1970, 400)
    seconds = (datetime.fromisoformat(f"{1970 + years}{match[2]}") - _EPOCH) // timedelta(seconds=1)
    return Timestamp(seconds + cycles * _CYCLE_SECONDS, int((match[3] or "").ljust(9, "0")))


def _is_regex(value: Any) -> bool:
    if type(value) is not ExtType or value.code != REGEX:
        return False
    try:
        return bool(_parse_regex(_format_regex(value)) == value)
    except ValueError:
        return False


def _format_regex(value: Any) -> str:
    pattern, _, options = value.data.decode().rpartition("\0")
    return f"/{pattern}/{options}"


def _parse_regex(text: str) -> Any:
    match = re.fullmatch("/(.*)/([a-z]*)", text, re.DOTALL)
    if match is None:
        raise ValueError(text)
    return ExtType(REGEX, f"{match[1]}\0{match[2]}".encode())


def _format_ext(value: Any) -> str:
    return f"{value.code}:{value.data.hex()}"


def _parse_ext(text: str) -> Any:
    code, data = text.split(":")
    if not -128 <= int(code) <= 127:
        raise ValueError(text)
    return opaque(int(code), bytes.fromhex(data))


def _format_boolean(value: bool) -> str:
    return "true" if value else "false"


def _parse_boolean(text: str) -> bool:
    return bool(("false", "true").index(text))


def _format_packed(value: object) -> str:
    return encode_portably(value).hex()


def _parse_packed(text: str) -> Any:
    try:
        return decode_exactly(bytes.fromhex(text))
    except ProtocolError:
        raise ValueError(text) from None


def _format_mixed(value: Any) -> str:
    name, form = next(each for each in _MEMBERS.items() if each[1].holds(value))
    return f"{name}:{form.format(value)}"


def _parse_mixed(text: str) -> Any:
    name, member = text.split(":", 1)
    if name not in _MEMBERS:
        raise ValueError(text)
    return _MEMBERS[name].parse(member)


_SINGLE = {
    "decimal": TextForm(_is(Decimal), str, Decimal),
    "uuid": TextForm(_is(UUID), str, UUID),
    "objectid": TextForm(_is(ObjectId), str, ObjectId),
    "timestamp": TextForm(_is(Timestamp), _format_timestamp, _parse_timestamp),
    "regex": TextForm(_is_regex, _format_regex, _parse_regex),
    "ext": TextForm(_is(ExtType), _format_ext, _parse_ext),
}
#: The forms within a column of mixed types. A value has the first that holds it.
_MEMBERS = {
    "string": TextForm(_is(str), str, str),
    "integer": TextForm(_is(int), str, int),
    "double": TextForm(_is(float), repr, float),
    "boolean": TextForm(_is(bool), _format_boolean, _parse_boolean),
    "binary": TextForm(_is(bytes), bytes.hex, bytes.fromhex),
    **_SINGLE,
    "msgpack": TextForm(_is_any, _format_packed, _parse_packed),
}
FORMS = {**_SINGLE, "mixed": TextForm(_is_any, _format_mixed, _parse_mixed)}


def parse(name: str, text: str) -> Any:
    """The stored value with this text. Raises ValueError."""
    try:
        return FORMS[name].parse(text)
    except (ValueError, ArithmeticError):
        raise ValueError(f"{text!r} is not a valid {name}") from None
