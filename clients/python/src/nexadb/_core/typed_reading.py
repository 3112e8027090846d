"""Converts stored values to their annotated types.

A converter returns a value of another form unchanged. An annotation that needs no conversion has
no converter, so that its fields cost nothing. Within a model (`is_validated`), pydantic converts
most values, and its validators expect the stored form; only what it cannot read is prepared here.
"""

from __future__ import annotations

import collections
import collections.abc
import enum
import functools
import sys
import typing
from collections.abc import Callable
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import Any, cast
from uuid import UUID

from ..objectid import ObjectId
from ..vector import Vector
from .annotations import bare, is_record, members, resolved
from .bson_values import bson_name
from .codec import encode
from .extensions import as_bson_binary
from .typed_writing import SCALARS, is_text_type, stored, stored_key

Converter = Callable[[Any], Any]
#: Makes the converter of a dataclass or model.
RecordConverter = Callable[[Any, bool], Converter]
#: What a constructor raises for a value that it does not accept.
UNFIT = (ValueError, TypeError, ArithmeticError)

_ARRAYS: dict[Any, Any] = {
    **{kind: kind for kind in (list, tuple, set, frozenset, collections.deque)},
    **dict.fromkeys((collections.abc.Sequence, collections.abc.MutableSequence, collections.abc.Collection, collections.abc.Iterable), list),
    **dict.fromkeys((collections.abc.Set, collections.abc.MutableSet), set),
}
_MAPS: dict[Any, Any] = {
    **{kind: kind for kind in (dict, collections.OrderedDict, collections.Counter)},
    **dict.fromkeys((collections.abc.Mapping, collections.abc.MutableMapping, collections.defaultdict), dict),
}


class Converters:
    def __init__(self, record: RecordConverter, is_validated: bool):
        self._record, self._is_validated = record, is_validated
        #: The annotations that are being resolved. A type alias or a TypedDict may contain itself.
        self._open: list[Any] = []

    def of(self, annotation: Any) -> Converter | None:
        if annotation in self._open:
            later = functools.cache(lambda: Converters(self._record, self._is_validated).of(annotation))
            return lambda value: _applied(later(), value)
        self._open.append(annotation)
        try:
            return self._of(bare(annotation))
        finally:
            self._open.pop()

    def _of(self, annotation: Any) -> Converter | None:
        kind, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
        if len(choices := members(annotation)) > 1:
            return self._union(choices)
        if kind is typing.Literal:
            return _choice([each for each in arguments if isinstance(each, enum.Enum)])
        if not isinstance(kind, type):
            return None
        if is_record(kind):
            convert = self._record(annotation, self._is_validated)
            return None if self._is_validated and cast("Any", convert).is_readable_as_stored() else convert
        if kind in _MAPS:
            return self._map(_MAPS[kind], *(*arguments, Any, Any)[:2])
        if kind is tuple and arguments and arguments[-1] is not ...:
            return self._tuple(tuple, arguments)
        if kind in _ARRAYS:
            return self._array(_ARRAYS[kind], arguments[0] if arguments else Any)
        if issubclass(kind, (dict, tuple)):
            return self._structure(cast("Any", kind))
        return _scalar(kind, self._is_validated)

    def _structure(self, kind: Any) -> Converter | None:
        """A TypedDict or a named tuple."""
        hints = {name: resolved(kind, name, each) for name, each in getattr(kind, "__annotations__", {}).items()}
        if hasattr(kind, "_fields"):
            return self._tuple(kind._make, [hints.get(name, Any) for name in kind._fields])
        converters = {name: convert for name, each in hints.items() if (convert := self.of(each))}
        return _when(dict, lambda value: {name: _applied(converters.get(name), each) for name, each in value.items()}) if converters else None

    def _array(self, make: Any, element: Any) -> Converter | None:
        convert = self.of(element)
        build: Converter = cast("Converter", list) if self._is_validated else make
        if convert is None:
            return None if self._is_validated or make is list else _when(list, build)
        return _when(list, lambda value: build(map(convert, value)))

    def _tuple(self, make: Any, elements: collections.abc.Sequence[Any]) -> Converter | None:
        converters = [self.of(each) for each in elements]
        build: Converter = cast("Converter", list) if self._is_validated else make
        if self._is_validated and not any(converters):
            return None
        return _when(list, lambda value: build(map(_applied, converters, value)) if len(value) == len(converters) else value)

    def _map(self, make: Any, key: Any, element: Any) -> Converter | None:
        parse, convert = _key(key, self._is_validated), self.of(element)
        if parse is None and convert is None and (make is dict or self._is_validated):
            return None
        build: Converter = cast("Converter", dict) if self._is_validated else make
        return _when(dict, lambda value: build({_applied(parse, name): _applied(convert, each) for name, each in value.items()}))

    def _union(self, choices: list[Any]) -> Converter | None:
        converters = [(each, self.of(each)) for each in choices]
        if not any(convert for _, convert in converters):
            return None
        # A class that needs no conversion competes too, so that its maps do not go to another.
        records = [each for each, convert in converters if convert is None and isinstance(each, type) and is_record(cast("Any", each))]
        active = [convert or self._record(each, True) for each, convert in converters if convert or each in records]
        # A value that has the type of a member is that member: `str | Path` returns strings.
        exact = {each for each, convert in converters if convert is None and isinstance(each, type)} - {dict, list}
        exact |= {datetime} & {each for each in choices if isinstance(each, type)}
        return functools.partial(_best, exact, active)


def server_time(otherwise: Converter | None) -> Converter:
    """For `_created_at` and `_updated_at` as a `datetime`. The node shows them as text, and takes a timestamp."""
    # `fromisoformat` reads the suffix only from Python 3.11 on.
    parse = _when(str, lambda text: datetime.fromisoformat(f"{text[:-1]}+00:00") if text.endswith("Z") else text)
    return lambda value: _applied(otherwise, parse(value))


def _applied(convert: Converter | None, value: Any) -> Any:
    return value if convert is None else convert(value)


def _when(kinds: Any, convert: Converter) -> Converter:
    def converter(value: Any) -> Any:
        if not isinstance(value, kinds):
            return value
        if kinds in (list, dict):
            # An error of a nested constructor is the program's own.
            return convert(value)
        try:
            return convert(value)
        except UNFIT:
            return value

    return converter


def _best(exact: set[Any], converters: list[Converter], value: Any) -> Any:
    """The member of a union that fits a value best, and the first among equals."""
    if type(value) in exact:
        return value
    if len(converters) == 1:
        return converters[0](value)
    ranked = sorted(((getattr(convert, "misfit", _no_misfit)(value), index) for index, convert in enumerate(converters)))
    return next((result for _, index in ranked if (result := converters[index](value)) is not value), value)


def _no_misfit(value: Any) -> tuple[int, int]:
    return 0, 1


def _choice(choices: list[Any]) -> Converter | None:
    forms = [(stored(each), each) for each in choices]
    return (lambda value: next((each for form, each in forms if value in (form, _midnight(form))), value)) if forms else None


def _midnight(day: Any) -> Any:
    return datetime(day.year, day.month, day.day, tzinfo=timezone.utc) if type(day) is date else day


def _exactly(parse: Converter, form: Converter) -> Converter:
    """Converts only a value that would be written back as it is."""
    return lambda value: result if form(result := parse(value)) == value else value


def _duration(seconds: Any) -> timedelta:
    numerator, denominator = seconds.as_integer_ratio()
    return timedelta(microseconds=(2_000_000 * numerator + denominator) // (2 * denominator))


def _numpy_array(value: Any) -> Any:
    """The program has imported numpy, since it names its class. A list stays one if numpy would coerce its elements."""
    numpy: Any = sys.modules["numpy"]
    if isinstance(value, bytes):
        return numpy.frombuffer(value, "<f4").copy()
    array = numpy.array(value)
    return array if encode(array) == encode(value) else value


def _scalar(kind: Any, is_validated: bool) -> Converter | None:
    if (name := bson_name(kind)) == "ObjectId":
        return _when(ObjectId, lambda value: kind(value.binary))
    if name == "Decimal128":
        return _when(Decimal, kind)
    if name == "Binary":
        return functools.partial(as_bson_binary, kind)
    if name == "Int64":
        return lambda value: kind(value) if type(value) is int else value
    if (kind.__module__, kind.__name__) == ("numpy", "ndarray"):
        return _when((bytes, list), _numpy_array)
    if kind is Vector:
        return _when(bytes, Vector)
    if issubclass(kind, enum.Enum):
        if all(type(each.value) in SCALARS for each in kind):
            return None if is_validated else _when((str, int, float, bytes), kind)
        return _choice(list(kind))
    if kind is timedelta:
        return _when(Decimal if is_validated else (int, float, Decimal), _duration)
    if is_validated:
        return None
    if kind is date:
        return _when(datetime, _exactly(datetime.date, _midnight))
    if kind in (datetime, time):
        return _when(str, _exactly(kind.fromisoformat, stored))
    if hasattr(kind, "get_secret_value"):
        return _when((str, bytes), kind)
    return _when(str, _exactly(kind, str)) if is_text_type(kind) else None


def _key(annotation: Any, is_validated: bool) -> Converter | None:
    """Converts a field name to the key of a dict."""
    choices = members(annotation)
    if str in choices:
        return None
    parsers = [_when(str, _exactly(parse, stored_key)) for each in choices if (parse := _key_parser(each, is_validated))]
    return (lambda name: next((key for parse in parsers if (key := parse(name)) is not name), name)) if parsers else None


def _key_parser(kind: Any, is_validated: bool) -> Converter | None:
    is_enum = isinstance(kind, type) and issubclass(kind, enum.Enum)
    if is_enum or kind is bool or typing.get_origin(kind) is typing.Literal:
        choices: Any = cast("Any", kind) if is_enum else typing.get_args(kind) or (False, True)
        keys = {stored_key(each): each for each in choices if each is not None}
        return lambda name: keys.get(name, name)
    if kind is timedelta:
        return lambda name: _duration(Decimal(name))
    if kind in (date, datetime, time):
        return None if is_validated else cast("Converter", kind.fromisoformat)
    if kind is float:
        return lambda name: int(name) if name.lstrip("-").isdigit() else float(name)
    return kind if kind in (int, Decimal, UUID, ObjectId) or (isinstance(kind, type) and is_text_type(kind)) else None
