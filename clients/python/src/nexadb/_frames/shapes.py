"""The column that records what the other columns of a row cannot: the shape of its document.

A table gives all rows the same fields in one order, and all numbers of a column one type. The shape
says which fields a document had, in which order, and which of its doubles were integers. It is a
column, not metadata, so that it stays with its row through sorts, joins, files and other engines.

A shape is JSON, or empty if the row says it all. It has the structure of its value: an object with
the value's fields, an array with its elements, "integer", or null for a part that needs nothing.
"""

from __future__ import annotations

import functools
import json
from collections.abc import Callable
from typing import Any

from ..types import Document
from .scalars import pa

SHAPE = "_nexadb_shape"
_INTEGER = "integer"
_Describer = Callable[[Any], Any]
_to_json = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode


def shapes_of(documents: list[Document], schema: Any) -> list[str]:
    """For documents whose values fit the schema."""
    describe = _object_describer([field for field in schema if field.name != SHAPE])
    return ["" if shape is None else _to_json(shape) for shape in map(describe, documents)]


def _describer(kind: Any) -> _Describer | None:
    """None for a type that holds all there is to know about its values."""
    if pa.types.is_floating(kind):
        return lambda value: _INTEGER if type(value) is int else None
    if pa.types.is_struct(kind):
        return _object_describer(list(kind))
    if (pa.types.is_list(kind) or pa.types.is_large_list(kind)) and (element := _describer(kind.value_type)):
        return functools.partial(_describe_array, element)
    return None


def _describe_array(element: _Describer, value: Any) -> list[Any] | None:
    parts = list(map(element, value)) if value.__class__ is list else []
    return parts if parts.count(None) < len(parts) else None


def _object_describer(fields: list[Any]) -> _Describer:
    names = [each.name for each in fields]
    members = [(each.name, member) for each in fields if (member := _describer(each.type))]

    def describe(value: Document | None) -> Document | None:
        if value is None:
            return None
        parts = {name: part for name, member in members if (part := member(value.get(name))) is not None}
        return dict.fromkeys(value) | parts if parts or list(value) != names else None

    return describe


def reshaped(row: Document) -> Document:
    """The document of a row with the column SHAPE. Values that the program has set or changed are kept. Raises ValueError."""
    text = row.pop(SHAPE, None)
    if text is None or text == "":
        return row
    try:
        shape = _parsed(text)
    except (TypeError, ValueError, RecursionError):
        shape = None
    if type(shape) is not dict:
        raise ValueError(f"column '{SHAPE}' contains {text!r:.100}, which is not the shape of a document: drop the column")
    document: Document = _restored(row, shape)
    return document


_parsed = functools.lru_cache(maxsize=256)(json.loads)


def _restored(value: Any, shape: Any) -> Any:
    kinds = value.__class__, shape.__class__
    if kinds == (dict, dict):
        known = {name: value[name] if part is None else _restored(value[name], part) for name, part in shape.items() if name in value}
        return known | {name: each for name, each in value.items() if each is not None and name not in shape}
    if kinds == (list, list) and len(value) == len(shape):
        return list(map(_restored, value, shape))
    is_integer = shape == _INTEGER and kinds[0] is float and value.is_integer() and -(1 << 63) <= value < 1 << 64
    return int(value) if is_integer else value
