"""Translates Spark's filters to those of the node. Pure functions.

A translation matches at least the documents whose rows Spark's filter accepts. Spark applies its
filter again, so one that matches more is correct, and so is leaving a filter out.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from datetime import date, datetime, time, timezone
from typing import Any

from .._core.annotations import SERVER_TIMES
from .._frames.shapes import SHAPE
from ..types import Document
from .api import STORED_TYPE, types

#: Together these stay below the node's limits of 1,000 conditions and 50,000 values in `$in`.
_FILTERS_MAX, _IN_VALUES_MAX = 40, 1000
_RANGES = {"GreaterThan": "$gt", "GreaterThanOrEqual": "$gte", "LessThan": "$lt", "LessThanOrEqual": "$lte"}
#: The Python type of a literal, by the name of its column's type.
_LITERALS: dict[str, type] = {
    "boolean": bool,
    **dict.fromkeys(("byte", "short", "integer", "long"), int),
    "double": float,
    "string": str,
    "date": date,
    "timestamp": datetime,
    "timestamp_ntz": datetime,
}


def translate(filters: Iterable[Any], schema: Any) -> list[Document]:
    """The conditions for the filters that the node can evaluate."""
    return [condition for each in filters if (condition := _condition(each, schema))][:_FILTERS_MAX]


def is_path_segment(name: str) -> bool:
    """Whether a filter or a projection can name this field."""
    return bool(name) and "." not in name and not name.startswith("$")


def _condition(given: Any, schema: Any) -> Document | None:
    is_negated = type(given).__name__ == "Not"
    if is_negated:
        given = given.child
    operator, attribute = type(given).__name__, getattr(given, "attribute", ())
    literal_type = _literal_type(attribute, schema)
    if literal_type is None:
        return None
    path = ".".join(attribute)
    if operator in ("IsNull", "IsNotNull"):
        return {path: {"$eq" if (operator == "IsNull") != is_negated else "$ne": None}}
    literals = [each for each in given.value if each is not None] if operator == "In" else [given.value]
    if len(literals) > _IN_VALUES_MAX or any(type(each) is not literal_type or each != each for each in literals):
        return None
    values = [_stored(each) for each in literals]
    if operator in ("EqualTo", "EqualNullSafe", "In"):
        return {path: {"$nin" if is_negated else "$in": values}}
    if is_negated:
        return None
    if operator in _RANGES:
        condition = {path: {_RANGES[operator]: values[0]}}
        # Spark orders NaN above every number. On the node it is in no range.
        return {"$or": [condition, {path: math.nan}]} if literal_type is float and operator.startswith("Greater") else condition
    return {path: _prefix_range(values[0])} if operator == "StringStartsWith" else None


def _prefix_range(prefix: str) -> Document:
    stem = prefix.rstrip("\U0010ffff")
    if not stem:
        return {"$gte": prefix}
    # UTF-8 has no surrogates.
    successor = "\ue000" if stem[-1] == "\ud7ff" else chr(ord(stem[-1]) + 1)
    return {"$gte": prefix, "$lt": stem[:-1] + successor}


def _literal_type(attribute: Sequence[str], schema: Any) -> type | None:
    """None unless the node compares the values of this column as Spark does."""
    kind = schema
    for name in attribute:
        if not is_path_segment(name) or not isinstance(kind, types.StructType) or name not in kind.names:
            return None
        if STORED_TYPE in kind[name].metadata:
            return None
        kind = kind[name].dataType
    literal_type = _LITERALS.get(kind.typeName())
    if literal_type is None or getattr(kind, "collation", "UTF8_BINARY") != "UTF8_BINARY":
        return None
    # In a filter, these fields can have another value or type than in a row.
    top = attribute[0]
    if top in ("_rev", SHAPE) or (top in SERVER_TIMES and literal_type is not datetime):
        return None
    return literal_type


def _stored(literal: Any) -> Any:
    if isinstance(literal, datetime):
        return literal if literal.tzinfo else literal.replace(tzinfo=timezone.utc)
    return datetime.combine(literal, time(), timezone.utc) if isinstance(literal, date) else literal
