"""Translates filters on metadata into filters on stored documents. Pure functions.

No path can name a key that is empty or contains a dot, so a document repeats the values of such
keys in the field `escaped`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, cast

from ..types import Document, Filter

_LOGICAL = ("$and", "$or", "$nor")
#: Taken for metadata keys, these would match nothing and hide the mistake.
_MISPLACED = frozenset(
    {"$all", "$comment", "$elemMatch", "$eq", "$exists", "$expr", "$gt", "$gte", "$in", "$jsonSchema", "$lt", "$lte"}
    | {"$mod", "$ne", "$nin", "$not", "$regex", "$size", "$type", "$where"}
)


def _escape(key: str) -> str:
    return "k" + key.encode().hex()


def _needs_escape(key: object) -> bool:
    return isinstance(key, str) and (not key or "." in key)


def escaped_fields(metadata: Mapping[str, Any]) -> Document:
    return {_escape(key): value for key, value in metadata.items() if _needs_escape(key)}


def translate(filter: Filter | None) -> Document:
    return {} if filter is None else _conjunction(filter)


def _conjunction(filter: object) -> Document:
    if not isinstance(filter, Mapping):
        raise TypeError(f"a filter must be a mapping of metadata keys to conditions, not {type(filter).__name__}")
    clauses = [_clause(key, condition) for key, condition in cast("Mapping[object, Any]", filter).items()]
    return {"$and": clauses} if len(clauses) > 1 else clauses[0] if clauses else {}


def _clause(key: object, condition: Any) -> Document:
    if not isinstance(key, str):
        raise TypeError(f"a key of a filter must be a string, not {key!r}")
    is_array = isinstance(condition, list | tuple)
    if key in _LOGICAL:
        if not is_array:
            raise TypeError(f"{key} takes a list of filters")
        return {key: [_conjunction(each) for each in cast("Sequence[object]", condition)]}
    if key == "$text":
        return {key: condition}
    has_clauses = is_array and any(isinstance(each, Mapping) for each in cast("Sequence[object]", condition))
    if key in _MISPLACED or (key.startswith("$") and has_clauses):
        raise ValueError(f"{key} is not supported in place of a metadata key: only $and, $or, $nor and $text are")
    if not _needs_escape(key):
        return {f"metadata.{key}": condition}
    literal = f"escaped.{_escape(key)}"
    if "" in key.split("."):
        return {literal: condition}
    # A document that has the key itself is judged by it, and any other by the path.
    by_key: Document = {"$and": [{literal: {"$exists": True}}, {literal: condition}]}
    return {"$or": [by_key, {literal: {"$exists": False}, f"metadata.{key}": condition}]}
