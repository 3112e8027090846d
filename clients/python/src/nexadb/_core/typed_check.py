"""Compares an instance with what its stored form would be read as. Pure functions."""

from __future__ import annotations

import collections
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple, cast

from ..errors import NexaError
from .annotations import SERVER_FIELDS, declared_fields, is_model, is_record, is_root_model, needs_init_variable
from .codec import UNDECLARED_FIELDS, decode, encode_portably
from .typed_writing import stored


class Difference(NamedTuple):
    path: str
    #: Without the values, which may be secret.
    cause: str
    #: Only the Python type differs, as with a tuple in a field of type `Any`.
    keeps_data: bool = False


def differences(written: Any, read: Any, path: str = "") -> Iterator[Difference]:
    kind, read_kind = cast("Any", type(written)), cast("Any", type(read))
    if kind is read_kind and is_record(kind):
        yield from _in_record(written, read, path)
    elif isinstance(written, Mapping) and isinstance(read, Mapping):
        yield from _in_map(cast("Any", written), cast("Any", read), path)
    elif kind is read_kind and isinstance(written, (list, tuple, collections.deque)) and len(cast("Any", written)) == len(read):
        for index, (one, other) in enumerate(zip(cast("Any", written), read, strict=True)):
            if type(one) is not type(other) or type(one) not in (str, int, float) or one != other:
                yield from differences(one, other, _joined(path, index))
    elif is_record(kind) and _origin(kind) is _origin(read_kind):
        yield from _in_record(written, read, path)
    elif not _is_equal(written, read):
        keeps_data = _is_stored_alike(written, read)
        if kind is not read_kind:
            yield Difference(path, f"a {kind.__name__} would be read as a {read_kind.__name__}", keeps_data)
        elif not keeps_data:
            yield Difference(path, "it would be read as another value; a serializer, a validator or __post_init__ may change it")


def _origin(kind: Any) -> Any:
    """pydantic makes a class for each parameterization of a generic model."""
    return getattr(kind, "__pydantic_generic_metadata__", {}).get("origin") or kind


def _joined(path: str, name: object) -> str:
    return f"{path}.{name}" if path else str(name)


def _in_record(written: Any, read: Any, path: str) -> Iterator[Difference]:
    kind = cast("Any", type(written))
    fields = declared_fields(kind)
    for name, field in fields.items():
        one, other = getattr(written, name, None), getattr(read, name, None)
        is_same = one is other or (type(one) in (str, int, float) and type(one) is type(other) and one == other)
        if not (is_same or field.is_excluded or _is_unvalidated_default(kind, name, one)):
            yield from differences(one, other, path if is_root_model(kind) else _joined(path, name))
    if is_model(kind):
        if written.model_extra:
            yield from _in_map(written.model_extra, read.model_extra or {}, path)
    elif needs_init_variable(kind):
        for name in getattr(written, "__dict__", {}).keys() - fields.keys() - {UNDECLARED_FIELDS}:
            yield Difference(_joined(path, name), "it is no field, and __post_init__ cannot restore it without its InitVar")


def _is_unvalidated_default(kind: Any, name: str, value: Any) -> bool:
    """pydantic takes a default as it is, such as a string for a URL, and converts it when it is read."""
    return is_model(kind) and isinstance(value, (str, int, float)) and value is kind.model_fields[name].default


def _in_map(written: Mapping[Any, Any], read: Mapping[Any, Any], path: str) -> Iterator[Difference]:
    names = set(read)
    for key, value in written.items():
        if key in names:
            yield from differences(value, read[key], _joined(path, key))
        elif path or key not in SERVER_FIELDS:
            yield Difference(_joined(path, key), f"this key of type {type(key).__name__} would not be read back; annotate the type of the keys")


def _is_equal(written: Any, read: Any) -> bool:
    try:
        return bool(written == read)
    except (ValueError, TypeError, ArithmeticError):
        return False


def _is_stored_alike(written: Any, read: Any) -> bool:
    """Whether a collection without a type accepts the written value, and both hold the same data. Also true of two NaNs."""
    try:
        encode_portably(written)
        if isinstance(read, (set, frozenset)) and isinstance(written, (list, tuple)):
            written = set(elements) if len(elements := cast("list[Any]", written)) == len(cast("set[Any]", read)) else None
        one, other = encode_portably(stored(written)), encode_portably(stored(read))
        return one == other or bool(decode(one) == decode(other))
    except (NexaError, TypeError):
        return False
