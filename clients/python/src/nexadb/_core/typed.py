"""Converts documents to a class of the user. The other direction is part of the codec."""

from __future__ import annotations

import collections.abc
import dataclasses
import functools
import types
import typing
from collections.abc import Callable
from typing import Any, Generic, TypeVar, cast

from ..errors import ConfigurationError
from .codec import UNDECLARED_FIELDS

T = TypeVar("T")
#: Converts a stored value to an annotated type. A value of another shape is returned unchanged.
Converter = Callable[[Any], Any]

_ARRAYS = (list, tuple, collections.abc.Sequence, collections.abc.MutableSequence)
_MAPS = (dict, collections.abc.Mapping, collections.abc.MutableMapping)


class Shape(Generic[T]):
    def __init__(self, shape: type[T] | None):
        self._make = _maker(shape)

    def of(self, document: dict[str, Any]) -> T:
        return cast(T, document if self._make is None else self._make(document))


def _maker(shape: type[Any] | None) -> Converter | None:
    if shape is None or issubclass(shape, dict):
        return None
    validate = getattr(shape, "model_validate", None)
    if validate is not None:
        return cast(Converter, validate)
    if dataclasses.is_dataclass(shape):
        return functools.partial(_instance, shape)
    raise ConfigurationError(f"{shape.__name__} is neither a TypedDict nor a dataclass nor a pydantic model")


def _instance(shape: Any, fields: dict[str, Any]) -> Any:
    declared = _fields(shape).items()
    return shape(**{name: convert(fields[name]) if convert else fields[name] for name, convert in declared if name in fields})


@functools.lru_cache(maxsize=1024)
def _fields(shape: Any) -> dict[str, Converter | None]:
    """The arguments of a dataclass. Resolved on first use, so that classes may refer to each other."""
    return {each.name: _converter(field_annotation(shape, each)) for each in dataclasses.fields(shape) if each.init}


def field_annotation(shape: Any, field: dataclasses.Field[Any]) -> Any:
    """Resolves one field by itself: another may name a class that only the type checker imports."""
    owner: type[Any] = next(each for each in shape.__mro__ if field.name in getattr(each, "__annotations__", ()))
    alone = type("_Field", (), {"__annotations__": {"value": field.type}, "__module__": owner.__module__})
    classes = {name: each for name, each in vars(owner).items() if isinstance(each, type)}
    try:
        return typing.get_type_hints(alone, localns={**classes, owner.__name__: owner})["value"]
    except (NameError, AttributeError, TypeError):
        return Any


def _converter(annotation: Any) -> Converter | None:
    """None if the annotation contains no dataclass or model, so that other fields cost nothing."""
    origin, arguments = typing.get_origin(annotation), typing.get_args(annotation)
    if dataclasses.is_dataclass(shape := origin or annotation):
        return functools.partial(_nested, shape)
    if isinstance(shape, type) and hasattr(shape, "model_validate"):
        return functools.partial(_model, shape)
    converters = [_converter(each) for each in arguments]
    if not any(converters):
        return None
    if origin in (typing.Union, types.UnionType):
        return functools.partial(_first, [each for each in converters if each])
    if origin in _MAPS and converters[-1]:
        return functools.partial(_map, converters[-1])
    if origin is tuple and arguments[-1] is not ...:
        return functools.partial(_tuple, converters)
    return functools.partial(_array, tuple if origin is tuple else list, converters[0]) if origin in _ARRAYS and converters[0] else None


def _nested(shape: Any, value: Any) -> Any:
    """An instance keeps the fields that its class lacks, so that writing it back loses none."""
    if type(value) is not dict:
        return value
    fields = cast("dict[str, Any]", value)
    declared = dataclasses.fields(shape)
    missing = dataclasses.MISSING
    if any(each.init and each.name not in fields and each.default is missing is each.default_factory for each in declared):
        return fields
    instance = _instance(shape, fields)
    if undeclared := fields.keys() - {each.name for each in declared}:
        if not hasattr(instance, "__dict__"):
            return fields
        vars(instance)[UNDECLARED_FIELDS] = {name: each for name, each in fields.items() if name in undeclared}
    return instance


def _model(shape: Any, value: Any) -> Any:
    try:
        return shape.model_validate(value) if type(value) is dict else value
    except ValueError:
        return cast(Any, value)


def _first(converters: list[Converter], value: Any) -> Any:
    """The first member of a union that fits, and among dataclasses one that declares every field."""
    results = [result for convert in converters if (result := convert(value)) is not value]
    return min(results, key=lambda each: UNDECLARED_FIELDS in getattr(each, "__dict__", ()), default=value)


def _map(convert: Converter, value: Any) -> Any:
    return {name: convert(each) for name, each in cast("dict[str, Any]", value).items()} if type(value) is dict else value


def _array(kind: Converter, convert: Converter, value: Any) -> Any:
    return kind(map(convert, cast("list[Any]", value))) if type(value) is list else value


def _tuple(converters: list[Converter | None], value: Any) -> Any:
    if type(value) is not list or len(elements := cast("list[Any]", value)) != len(converters):
        return cast(Any, value)
    return tuple(convert(each) if convert else each for convert, each in zip(converters, elements, strict=True))
