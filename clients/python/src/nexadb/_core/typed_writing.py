"""Converts a dataclass or pydantic model to values that the codec encodes.

The stored forms are listed in clients/python/docs/reference.md, "Typed collections". They depend on
the value alone; `typed_reading` reverses them by the annotation. A model is dumped by pydantic, so
that its serializers apply, and the dump is walked beside the model to find each nested map's class.
"""

from __future__ import annotations

import collections
import enum
import functools
import ipaddress
from collections.abc import Iterable, Mapping
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from fractions import Fraction
from pathlib import PurePath
from typing import Any, cast
from uuid import UUID

from ..objectid import ObjectId
from .annotations import Field, declared_fields, is_model, is_record, is_root_model, members
from .codec import UNDECLARED_FIELDS, ExtType, _needs_none, encode_portably

SCALARS = frozenset({str, int, float, bool, bytes, type(None)})
#: Classes that are stored as their `str`, from which their constructor restores them.
TEXT_TYPES = (PurePath, Fraction, ipaddress.IPv4Address, ipaddress.IPv6Address, ipaddress.IPv4Network, ipaddress.IPv6Network)
#: Likewise, the URL and e-mail classes of pydantic.
_TEXT_MODULES = ("pydantic.networks", "pydantic_core", "pydantic_core._pydantic_core")
_SEQUENCES = (list, tuple, collections.deque)


@functools.lru_cache(maxsize=1024)
def is_text_type(kind: Any) -> bool:
    return issubclass(kind, TEXT_TYPES) or any(each.__module__ in _TEXT_MODULES for each in kind.__mro__)


def stored(value: Any, source: Any = None, omits_none: bool = False) -> Any:
    """The stored form of a value. If the value is part of a dump, `source` is what pydantic dumped."""
    kind = cast("Any", type(value))
    if kind in SCALARS:
        return value
    if is_record(kind):
        return stored_record(value)
    while is_root_model(type(source)):
        source = source.root
    if isinstance(value, enum.Enum):
        return stored(value.value)
    if isinstance(value, Mapping):
        entries = cast("Mapping[Any, Any]", value)
        if is_record(cast("Any", type(source))):
            return _fields(entries, source, omits_none, is_document=False)
        sources = _beside(entries, cast("Any", source).values() if isinstance(source, Mapping) else None)
        return {stored_key(key): stored(each, origin, omits_none) for (key, each), origin in zip(entries.items(), sources, strict=True)}
    if isinstance(value, _SEQUENCES) and kind is not ExtType:
        elements = cast("list[Any]", value)
        if SCALARS.issuperset(map(type, elements)):
            return list(elements)
        sources = _beside(elements, source if isinstance(source, _SEQUENCES) else None)
        return [stored(each, origin, omits_none) for each, origin in zip(elements, sources, strict=True)]
    if isinstance(value, (set, frozenset)):
        return _sorted([stored(each) for each in cast("set[Any]", value)])
    return _scalar(value)


def _beside(values: Any, sources: Any) -> Iterable[Any]:
    """A serializer may have changed the length, and then no element has a known source."""
    return sources if sources is not None and len(sources) == len(values) else [None] * len(values)


def _sorted(elements: list[Any]) -> list[Any]:
    """Equal sets are stored as equal arrays, so that a filter finds them."""
    try:
        return sorted(elements)
    except (TypeError, ArithmeticError):
        return sorted(elements, key=encode_portably)


def _scalar(value: Any) -> Any:
    if isinstance(value, datetime):
        return value.isoformat(timespec="microseconds") if value.tzinfo is None else value
    if isinstance(value, time):
        return value.isoformat(timespec="microseconds")
    if isinstance(value, timedelta):
        return value.total_seconds() if abs(value.days) < 50_000 else Decimal(f"{value // timedelta(microseconds=1)}E-6")
    if hasattr(value, "get_secret_value"):
        return stored(value.get_secret_value())
    return str(value) if is_text_type(cast("Any", type(value))) else value


def stored_key(key: Any) -> str:
    """The field name for the key of a dict."""
    if isinstance(key, enum.Enum):
        return stored_key(key.value)
    if isinstance(key, bool):
        return "true" if key else "false"
    if isinstance(key, datetime) and key.tzinfo is not None:
        return key.astimezone(timezone.utc).isoformat(timespec="microseconds")
    form = _scalar(key)
    if isinstance(form, (str, int, float, Decimal, UUID, ObjectId, date)):
        return form if isinstance(form, str) else str(form)
    raise TypeError(f"a {type(key).__name__} cannot be the key of a stored dict")


def stored_record(record: Any, *, is_document: bool = False) -> Any:
    kind = cast("Any", type(record))
    if not is_model(kind):
        values = {name: getattr(record, name) for name, field in declared_fields(kind).items() if field.is_argument or hasattr(record, name)}
        fields = {name: stored(each) for name, each in values.items() if each is not None or not _is_unset_key(kind, name)}
        return fields | getattr(record, UNDECLARED_FIELDS, {})
    dump, omits_none = _dump(record), not _needs_none(kind)
    while is_root_model(type(record)):
        record = record.root
    if isinstance(dump, dict) and is_record(cast("Any", type(record))):
        return _fields(cast("dict[str, Any]", dump), record, omits_none, is_document)
    return stored(dump, record, omits_none)


def _is_unset_key(kind: Any, name: str) -> bool:
    return name == "_id" and declared_fields(kind)[name].defaults_to_none


def _dump(model: Any) -> Any:
    try:
        return model.model_dump()
    except TypeError as error:
        # pydantic cannot dump a set of models, because their dumps are not hashable.
        if "unhashable" not in str(error):
            raise
    if is_root_model(type(model)):
        return model.root
    dump: dict[str, Any] = {}
    kind = cast("Any", type(model))
    for name in (*kind.model_fields, *kind.model_computed_fields, *(model.model_extra or ())):
        try:
            dump |= model.model_dump(include={name})
        except TypeError:
            dump[name] = getattr(model, name)
    return dump


def _fields(dump: Mapping[str, Any], record: Any, omits_none: bool, is_document: bool) -> dict[str, Any]:
    kind = cast("Any", type(record))
    layout = _layout(kind, is_document)
    fields: dict[str, Any] = {}
    for key, value in dump.items():
        if (entry := layout.get(key)) is None:
            if value is not None or not (omits_none and key in getattr(kind, "model_computed_fields", ())):
                fields[stored_key(key)] = stored(value)
            continue
        name, field, is_nullable = entry
        if value is not None:
            fields[name] = value if type(value) in SCALARS else stored(value, getattr(record, field.name, None), omits_none)
        elif not field.defaults_to_none or (is_nullable and not omits_none):
            fields[name] = None
    return fields


@functools.lru_cache(maxsize=1024)
def _layout(kind: Any, is_document: bool) -> dict[str, tuple[str, Field, bool]]:
    """By the key in a dump: the stored name, the field, and whether it accepts None."""
    fields = declared_fields(kind).values()
    by_name = {each.name: each for each in fields}
    by_alias = {each.serialization_alias: each for each in fields if each.serialization_alias}
    is_aliased = getattr(kind, "model_config", {}).get("serialize_by_alias")
    return {
        key: (stored_name(each, key, is_document), each, any(member in (Any, object, type(None)) for member in members(each.annotation)))
        for key, each in (by_name | by_alias if is_aliased else by_alias | by_name).items()
    }


def stored_name(field: Field, dumped_name: str, is_document: bool) -> str:
    """The name in the dump if the model can read that, so that existing filters and indexes apply; otherwise its alias."""
    if is_document and "_id" in field.accepted:
        return "_id"
    return dumped_name if dumped_name in field.accepted or not field.accepted else field.accepted[0]
