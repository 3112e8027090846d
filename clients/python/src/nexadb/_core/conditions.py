"""Checks filters, pipelines and the operations of a batch, so that no condition is lost on the way
to the node. Pure functions.

A None in a dict is sent as null and is a condition like any other. A dataclass or a pydantic model
omits fields that are None, so it is refused wherever a filter is expected.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any, cast

from ..errors import invalid, suggestion
from .codec import encode

_CLAUSE_LISTS = frozenset({"$and", "$or", "$nor"})
_CLAUSES = frozenset({"$elemMatch", "$match"})
#: Finds an operator with clauses in an encoded filter. Most filters have none and need no walk.
_CLAUSE_OPERATOR = re.compile(rb"\$(?:and|n?or|elemMatch)")
_OPERATION_FIELDS = frozenset(
    {"op", "collection", "key", "document_id", "_id", "id", "data", "document", "updates", "upsert", "if_match", "filters"}
)


def packed_conditions(filters: object, path: str = "filters") -> bytes:
    """Encodes a filter. Encoding comes first, because it refuses a value that contains itself."""
    packed = encode(filters)
    if not _is_map(filters) or _CLAUSE_OPERATOR.search(packed):
        _check_filter(filters, path)
    return packed


def check_options(options: Mapping[str, Any]) -> None:
    """Checks the filter and the pipeline among options that were encoded without an error."""
    if "filters" in options:
        _check_filter(options["filters"], "filters")
    if not isinstance(options.get("hint", ""), str):
        raise invalid("'hint' must be a string: the name of an index, as list_indexes shows it", "hint")
    if "pipeline" in options:
        _check_clauses(options["pipeline"], "pipeline")


def _is_map(value: object) -> bool:
    return isinstance(value, (dict, Mapping))


def _check_filter(filters: object, path: str) -> None:
    if not _is_map(filters):
        given = "None" if filters is None else f"a {type(filters).__name__}"
        raise invalid(f"'{path}' is {given}: a filter must be a map, and {{}} matches all documents", path)
    for name, operand in cast("Mapping[str, object]", filters).items():
        if name in _CLAUSE_LISTS or (path.endswith(".$facet") and isinstance(operand, list)):
            _check_clauses(cast("object", operand), f"{path}.{name}")
        elif name in _CLAUSES or type(operand) is dict:
            _check_filter(cast("object", operand), f"{path}.{name}")


def _check_clauses(clauses: object, path: str) -> None:
    if isinstance(clauses, (list, tuple)):
        for index, clause in enumerate(cast("Iterable[object]", clauses)):
            _check_filter(clause, f"{path}.{index}")


def check_operations(operations: Iterable[Mapping[str, Any]]) -> None:
    """Checks the field names and conditions of operations."""
    for operation in operations:
        if not _is_map(operation):
            name = type(operation).__name__
            raise invalid(f"an operation must be a map, not a {name}: InsertOne, UpdateOne and the like are for bulk_write", "operations")
        if not _OPERATION_FIELDS.issuperset(operation):
            name = next(str(each) for each in operation if each not in _OPERATION_FIELDS)
            raise invalid(f"{name!r} is not a field of an operation{suggestion(name, _OPERATION_FIELDS)}", name)
        if "filters" in operation:
            packed_conditions(operation["filters"])
        elif "if_match" not in operation:
            continue
        if operation.get("op") == "create":
            raise invalid("a create operation takes no filters or if_match: there is no document to check", "operations")
