"""Converts the values in a filter, update or pipeline of a typed collection to their stored forms.

The form of a nested instance depends on its place: the outermost model around it decides whether
None is omitted, and its field may have a serializer. So the field names on the way to a value are
looked up in the collection's class.

A naive `datetime` outside an instance is left for the codec to refuse. A `datetime` field may hold
text or timestamps, and the wrong guess would match nothing.
"""

from __future__ import annotations

import functools
import importlib
import typing
from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import Any, NamedTuple, cast

from .annotations import Field, bare, declared_fields, is_model, is_record, is_root_model, members
from .codec import ExtType, _needs_none
from .typed_writing import SCALARS, _dump, stored, stored_key, stored_record

_SERIALIZERS = ("PlainSerializer", "WrapSerializer")


class _Place(NamedTuple):
    #: The outermost model on the path. pydantic dumps everything within it.
    model: Any
    #: The first field on the path that has a serializer, and its class.
    serialized: tuple[Any, Field] | None = None
    #: Whether the path ends at that field.
    is_whole: bool = False


def operand(value: Any, shape: Any, path: tuple[str, ...] = ()) -> Any:
    """The stored form of a value at `path` in a document of the class `shape`. Operators are no part of a path."""
    kind = cast("Any", type(value))
    if kind in SCALARS or kind is ExtType or isinstance(value, datetime):
        return value
    if is_record(kind):
        return _placed(value, _place(shape, path))
    if isinstance(value, Mapping):
        return dict(_entry(stored_key(name), each, shape, path) for name, each in cast("Mapping[Any, Any]", value).items())
    if isinstance(value, (list, tuple)):
        elements = cast("list[Any]", value)
        return elements if SCALARS.issuperset(map(type, elements)) else [operand(each, shape, path) for each in elements]
    form = stored(value)
    # Enums and the codec's own types count as stored forms, to which no serializer applies.
    return form if form is value or hasattr(kind, "__members__") else _placed(value, _place(shape, path))


def _entry(name: str, value: Any, shape: Any, path: tuple[str, ...]) -> tuple[str, Any]:
    kind = cast("Any", type(value))
    if name.startswith("$"):
        # As in `{"$set": instance}`, the instance is no value of a field, but has fields of the document.
        has_fields = not path and name != "$literal" and is_record(kind)
        return name, stored_record(value, is_document=kind is shape) if has_fields else operand(value, shape, path)
    if kind is list and any(is_record(cast("Any", type(each))) for each in value) and (place := _place(shape, (*path, name))).is_whole:
        return name, _placed(value, place)
    return name, operand(value, shape, (*path, name))


def _placed(value: Any, place: _Place) -> Any:
    if place.model is None:
        return stored(value)
    omits_none = not _needs_none(place.model)
    if place.serialized is None:
        kind = cast("Any", type(value))
        dump = _dump(value) if is_model(kind) else _adapter(kind).dump_python(value) if is_record(kind) else value
        return stored(dump, value, omits_none)
    owner, field = place.serialized
    kinds = tuple(kind for each in members(field.annotation) if isinstance(kind := typing.get_origin(each) or each, type) and kind is not Any)
    if not (place.is_whole and isinstance(value, kinds)):
        raise TypeError(f"the field '{field.name}' of {owner.__name__} has a serializer: pass the stored form of this {type(value).__name__}")
    # `model_construct` would run `model_post_init`, which may need the other fields.
    holder = object.__new__(owner)
    holder.__setstate__({"__dict__": {field.name: value}, "__pydantic_fields_set__": {field.name}})
    dump = holder.model_dump(include={field.name}, warnings=False)
    return stored(dump.get(field.name, dump.get(field.serialization_alias)), value, omits_none)


@functools.lru_cache(maxsize=1024)
def _adapter(kind: Any) -> Any:
    """Dumps a dataclass as a model does. The program has imported pydantic, since it has a model."""
    pydantic: Any = importlib.import_module("pydantic")
    try:
        return pydantic.TypeAdapter(kind)
    except pydantic.PydanticUserError:
        return pydantic.TypeAdapter(Any)


@functools.lru_cache(maxsize=1024)
def _place(shape: Any, path: tuple[str, ...]) -> _Place:
    """A name that no class declares is an array index, a positional operator or the key of a dict."""
    annotation, model = shape, shape if is_model(shape) else None
    names = [name for each in path for name in each.split(".")]
    for index, name in enumerate(names):
        if (found := _declared(annotation, name)) is None:
            continue
        owner, field = found
        annotation, model = field.annotation, model or (owner if is_model(owner) else None)
        if is_model(owner) and _has_serializer(owner, field):
            return _Place(model, found, index == len(names) - 1)
        if any(typing.get_origin(each) in (set, frozenset) for each in members(annotation)):
            # pydantic cannot dump a set of models, so each is dumped by itself.
            model = None
    return _Place(model)


def _declared(annotation: Any, name: str) -> tuple[Any, Field] | None:
    return next(((kind, each) for kind in _records(annotation, []) for each in declared_fields(kind).values() if name in each.names), None)


def _records(annotation: Any, seen: list[Any]) -> Iterator[Any]:
    """The outermost dataclasses and models in an annotation, which may contain itself."""
    if annotation in seen:
        return
    seen.append(annotation)
    annotation = bare(annotation)
    kind = typing.get_origin(annotation) or annotation
    if is_root_model(kind):
        yield from _records(declared_fields(kind)["root"].annotation, seen)
    elif isinstance(kind, type) and is_record(cast("Any", kind)):
        yield annotation
    else:
        for each in typing.get_args(annotation):
            yield from _records(each, seen)


def _has_serializer(model: Any, field: Field) -> bool:
    """A serializer for JSON alone does not change the stored form."""
    decorated = [each.info for each in model.__pydantic_decorators__.field_serializers.values() if {field.name, "*"} & set(each.info.fields)]
    annotated = [
        each for each in _metadata([field.annotation, *model.model_fields[field.name].metadata]) if type(each).__name__ in _SERIALIZERS
    ]
    return any(not each.when_used.startswith("json") for each in (*decorated, *annotated))


def _metadata(arguments: Any) -> Iterator[Any]:
    for each in arguments:
        yield each
        yield from _metadata(typing.get_args(each))
