"""A `$match` on MongoDB's change events as a filter on those of the node. Pure functions.

The node evaluates the conditions. The client does so only for values that the node's events lack:
MongoDB's names of operations, and the fields that are missing, null or empty only in MongoDB.
"""

from __future__ import annotations

from typing import Any, cast

from ..types import Document
from ._commands import documents_in, matches
from ._errors import BAD_VALUE, failure, unsupported

SUBJECT, BEFORE = "a change stream", "fullDocumentBeforeChange"
#: MongoDB's names by the node's, apart from `update`, which is an update or a replace.
OPERATIONS = {"insert": "insert", "delete": "delete", "dropCollection": "drop", "renameCollection": "rename", "dropDatabase": "dropDatabase"}
#: The node omits these if they are empty.
DESCRIPTION_ARRAYS = ("removedFields", "truncatedArrays")

_FIELDS = frozenset({"ns", "to", "documentKey", "fullDocument", BEFORE, "updateDescription"})
_IS_UPDATE: Document = {"updateDescription": {"$exists": True}}
_MISSING = object()


class EventFilter:
    def __init__(self, has_documents: bool, has_before: bool):
        """Whether the stream asks for the `fullDocument` of updates, and for pre-images."""
        self._has_documents, self._has_before = has_documents, has_before

    def translate(self, filters: Document) -> tuple[Document, bool]:
        """The filter for the node, and whether `filters` match `invalidate`, which the node does not send.

        A conjunction stays one, because the node routes changes by its equalities.
        """
        parts = [self._clause(filters, name) for name in filters if name != "$comment"]
        if len(parts) == 1:
            return parts[0]
        clauses = [clause for clause, _ in parts]
        return {"$and": clauses} if clauses else {}, all(holds for _, holds in parts)

    def _clause(self, filters: Document, name: str) -> tuple[Document, bool]:
        if name in ("$and", "$or", "$nor"):
            parts = [self.translate(each) for each in documents_in(filters, name)]
            if not parts:
                raise failure(BAD_VALUE, f"{name} must not be empty")
            results = [holds for _, holds in parts]
            return {name: [clause for clause, _ in parts]}, all(results) if name == "$and" else any(results) == (name == "$or")
        condition = filters[name]
        if name == "operationType":
            return _operations(condition), _names(condition, "invalidate")
        is_existence = isinstance(condition, dict) and list(cast("Document", condition)) == ["$exists"]
        if name.partition(".")[0] not in _FIELDS or (name == "updateDescription" and not is_existence):
            raise unsupported(f"a filter on {name} in {SUBJECT}")
        clause: Document = {name: condition}
        if (difference := self._difference(name)) is not None:
            events, value = difference
            clause = {"$or": [clause, events]} if _holds(condition, value) else {"$and": [clause, {"$nor": [events]}]}
        return clause, _holds(condition, _MISSING)

    def _difference(self, path: str) -> tuple[Document, object] | None:
        """A filter for the events in which MongoDB has another value at this path than the node, and that value."""
        field, _, rest = path.partition(".")
        if field == "fullDocument" and not self._has_documents:
            return _IS_UPDATE, _MISSING
        if field == "updateDescription" and rest in DESCRIPTION_ARRAYS:
            return {**_IS_UPDATE, path: {"$exists": False}}, []
        if path == BEFORE and self._has_before:
            return {"operationType": {"$in": ["update", "delete"]}, path: {"$exists": False}}, None
        return None


def _names(condition: object, operation: str) -> bool:
    return matches({"operationType": condition}, {"operationType": operation}, f"a filter on operationType in {SUBJECT}")


def _operations(condition: object) -> Document:
    names = [ours for ours, theirs in OPERATIONS.items() if _names(condition, theirs)]
    has_updates, has_replaces = _names(condition, "update"), _names(condition, "replace")
    if has_updates == has_replaces:
        return {"operationType": {"$in": [*names, "update"] if has_updates else names}}
    return {"$or": [{"operationType": {"$in": names}}, {"operationType": "update", "updateDescription": {"$exists": has_updates}}]}


def _holds(condition: Any, value: object) -> bool:
    """Whether a field that is missing, null or an empty array satisfies a condition."""
    operators = cast("Document", condition) if isinstance(condition, dict) else {}
    if not next(iter(operators), "").startswith("$"):
        return bool(condition == (None if value is _MISSING else value))
    return all(_operator_holds(name, operand, value) for name, operand in operators.items())


def _operator_holds(name: str, operand: Any, value: object) -> bool:
    """The node gets the condition too, and refuses an invalid one."""
    members = cast("list[Any]", operand) if isinstance(operand, list) else [operand]
    comparable = None if value is _MISSING else value
    if name in ("$eq", "$gte", "$lte", "$ne"):
        return bool(operand == comparable) != (name == "$ne")
    if name in ("$in", "$nin"):
        return (comparable in members) == (name == "$in")
    if name == "$all":
        return bool(members) and all(each == comparable for each in members)
    if name == "$not":
        return not _holds(operand, value)
    if name == "$exists":
        return (value is _MISSING) == (operand in (None, 0))
    if name == "$type":
        return value is not _MISSING and any(each in members for each in (("null", 10) if value is None else ("array", 4)))
    return name == "$size" and value == [] and operand == 0
