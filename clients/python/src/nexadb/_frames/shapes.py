"""What the columns of a row cannot hold: the shape of its document.

A table gives all rows the same fields in one order, and all numbers of a column one type. The shape
says which fields a document had, in which order, and which of its doubles were integers. A frame
has the shapes in its metadata, by key, where a program that writes its rows elsewhere does not take
them for data. Only a schema that names the column SHAPE gets them as a column.

A shape is JSON, or empty if the row says it all. It has the structure of its value: an object with
the value's fields, an array with its elements, "integer", or null for a part that needs nothing.
"""

from __future__ import annotations

import base64
import functools
import hashlib
import json
from collections import defaultdict
from collections.abc import Callable, Iterable
from typing import Any

from .._core.codec import encode
from ..types import Document
from .scalars import pa

SHAPE = "_nexadb_shape"
#: The entry in the metadata of a schema, or in the `attrs` of a DataFrame.
ENTRY = "nexadb.shapes"
_INTEGER = "integer"
_Describer = Callable[[Any], Any]
_to_json = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode


def shapes_of(documents: list[Document], schema: Any) -> list[str]:
    """For documents whose values fit the schema."""
    describe = _object_describer([field for field in schema if field.name != SHAPE])
    return ["" if shape is None else _to_json(shape) for shape in map(describe, documents)]


def digest(key: Any) -> str:
    """Stands for a key in metadata, which must not reveal the rows that a filter has removed."""
    return base64.b64encode(hashlib.blake2b(encode(_with_integers(key)), digest_size=9).digest()).decode()


def _with_integers(value: Any) -> Any:
    """A column of doubles has the key 4 as 4.0."""
    if value.__class__ is dict:
        return {name: _with_integers(each) for name, each in value.items()}
    return list(map(_with_integers, value)) if value.__class__ is list else restored(value, _INTEGER)


def entry_of(documents: list[Document], schema: Any) -> str:
    """The keys of each shape. pandas keeps an entry that all parts of a `concat` have, so it differs with the schema."""
    groups: dict[str, list[str]] = defaultdict(list)
    for document, shape in zip(documents, shapes_of(documents, schema), strict=True):
        if shape:
            groups[shape].append(digest(document.get("_id")))
    return _to_json({"schema": digest(schema.serialize().to_pybytes()), "keys": groups})


def metadata_of(schema: Any) -> dict[bytes, bytes]:
    return dict(schema.metadata or ())


def recorded(entry: str | bytes | None) -> dict[str, Any]:
    """The shapes of an entry by the digests of their keys. Raises ValueError."""
    try:
        groups: Iterable[Any] = json.loads(entry)["keys"].items() if entry else ()
        return {key: shape for text, keys in groups for shape in [json.loads(text)] for key in keys}
    except (AttributeError, KeyError, TypeError, ValueError):
        raise ValueError(f"the metadata '{ENTRY}' does not hold the shapes of documents: remove it") from None


def shape_of(value: Any) -> Any:
    """The shape that restores a value from columns of any schema."""
    if value.__class__ is dict:
        return {name: shape_of(each) for name, each in value.items()}
    return list(map(shape_of, value)) if value.__class__ is list else _INTEGER if type(value) is int else None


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
    document: Document = restored(row, shape)
    return document


_parsed = functools.lru_cache(maxsize=256)(json.loads)


def restored(value: Any, shape: Any) -> Any:
    """The value in that shape. What the program has set or changed is kept."""
    kinds = value.__class__, shape.__class__
    if kinds == (dict, dict):
        known = {name: value[name] if part is None else restored(value[name], part) for name, part in shape.items() if name in value}
        return known | {name: each for name, each in value.items() if each is not None and name not in shape}
    if kinds == (list, list) and len(value) == len(shape):
        return list(map(restored, value, shape))
    is_integer = shape == _INTEGER and kinds[0] is float and value.is_integer() and -(1 << 63) <= value < 1 << 64
    return int(value) if is_integer else value
