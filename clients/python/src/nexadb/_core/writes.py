"""The operations of `bulk_write`, the requests that they become, and their result. Does no I/O."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, fields
from typing import Any, NamedTuple, Union

from ..errors import BulkWriteError, IncompleteWriteError, NexaError, ServerError, invalid
from ..types import Collation, Filter, Sort, Update, UpdateResult
from . import requests
from .arguments import packed_document, packed_replacement, packed_update
from .batching import BulkItemError, BulkResult
from .bson_values import bson_name
from .by_filter import packed_target
from .typed import Shape

_INSERT_COUNT_MAX = 1000
_INSERT_BYTES_MAX = 1 << 20
#: Errors that concern one operation, after which an unordered list continues.
_OPERATION_ERRORS = frozenset({"BAD_FILTER", "BAD_REQUEST", "BAD_UPDATE", "CONFLICT", "DUPLICATE", "NO_SUCH_INDEX", "TOO_LARGE"})


@dataclass(frozen=True)
class InsertOne:
    document: object


@dataclass(frozen=True)
class UpdateOne:
    filters: Filter
    updates: Update
    upsert: bool = False
    hint: str | None = None
    sort: Sort | None = None
    collation: Collation | None = None
    any_order: bool = False


@dataclass(frozen=True)
class UpdateMany:
    filters: Filter
    updates: Update
    upsert: bool = False
    hint: str | None = None
    collation: Collation | None = None


@dataclass(frozen=True)
class ReplaceOne:
    filters: Filter
    document: object
    upsert: bool = False
    hint: str | None = None
    sort: Sort | None = None
    collation: Collation | None = None
    any_order: bool = False


@dataclass(frozen=True)
class DeleteOne:
    filters: Filter
    hint: str | None = None
    collation: Collation | None = None
    any_order: bool = False


@dataclass(frozen=True)
class DeleteMany:
    filters: Filter
    hint: str | None = None
    collation: Collation | None = None


Write = Union[InsertOne, UpdateOne, UpdateMany, ReplaceOne, DeleteOne, DeleteMany]
_WRITES = (InsertOne, UpdateOne, UpdateMany, ReplaceOne, DeleteOne, DeleteMany)
_UNTYPED = Shape[Any](None)
#: The attributes of PyMongo's operations, where they are not our names with an underscore.
_PYMONGO_ATTRIBUTES = {"filters": "_filter", "updates": "_doc", "document": "_doc"}


class Change(NamedTuple):
    """An update or delete by filter."""

    message: requests.Message
    is_many: bool = False
    is_delete: bool = False


def steps_of(operations: Iterable[object], shape: Shape[Any] = _UNTYPED) -> list[Change | list[bytes]]:
    """Encodes all operations, so that an invalid one stops the list before its first write. Consecutive inserts share a step."""
    steps: list[Change | list[bytes]] = []
    size = 0
    for given in operations:
        operation = given if isinstance(given, _WRITES) else _from_pymongo(given)
        if not isinstance(operation, InsertOne):
            steps.append(_change_of(operation, shape))
            continue
        document = packed_document(shape.inserted(operation.document))
        size += len(document)
        if steps and isinstance(last := steps[-1], list) and len(last) < _INSERT_COUNT_MAX and size <= _INSERT_BYTES_MAX:
            last.append(document)
        else:
            steps.append([document])
            size = len(document)
    return steps


def _from_pymongo(operation: object) -> Write:
    name = bson_name(type(operation))
    kind = next((each for each in _WRITES if each.__name__ == name), None)
    if kind is None:
        given = type(operation).__name__
        raise invalid(f"an operation must be a write model such as nexadb.InsertOne or nexadb.UpdateOne, not a {given}", "operations")
    if getattr(operation, "_namespace", None):
        raise invalid(f"nexadb.{name} has no namespace: call bulk_write of that collection", "namespace")
    arguments: dict[str, Any] = {
        each.name: getattr(operation, _PYMONGO_ATTRIBUTES.get(each.name, f"_{each.name}"), None) for each in fields(kind)
    }
    if array_filters := getattr(operation, "_array_filters", None):
        if not isinstance(arguments["updates"], Mapping):
            raise invalid("an update pipeline takes no array_filters", "array_filters")
        arguments["updates"] = {**arguments["updates"], "$arrayFilters": array_filters}
    return kind(**arguments)


def _change_of(write: UpdateOne | UpdateMany | ReplaceOne | DeleteOne | DeleteMany, shape: Shape[Any] = _UNTYPED) -> Change:
    any_order = None if isinstance(write, (UpdateMany, DeleteMany)) else write.any_order or None
    if isinstance(write, (DeleteOne, DeleteMany)):
        target = packed_target(shape.filters(write.filters))
        message = requests.delete_by_filter(target, {"hint": write.hint, "collation": write.collation, "any_order": any_order})
        return Change(message, isinstance(write, DeleteMany), is_delete=True)
    sort = None if isinstance(write, UpdateMany) else write.sort
    options: requests.UpdateByFilterOptions = {"sort": sort, "upsert": write.upsert or None, "hint": write.hint, "collation": write.collation}
    options["any_order"] = any_order
    if isinstance(write, ReplaceOne):
        return Change(replacement_message(shape, write.filters, write.document, options))
    return Change(update_message(shape, write.filters, write.updates, options), isinstance(write, UpdateMany))


def update_message(shape: Shape[Any], filters: Filter, updates: Update, options: requests.UpdateByFilterOptions) -> requests.Message:
    target, change = packed_target(shape.filters(filters)), packed_update(shape.updates(updates))
    return requests.update_by_filter(target, change, shape.upserting(options, target, change))


def replacement_message(shape: Shape[Any], filters: Filter, document: object, options: requests.UpdateByFilterOptions) -> requests.Message:
    target, change = packed_target(shape.filters(filters)), packed_replacement(shape.replacement(document))
    return requests.update_by_filter_data(target, change, shape.upserting(options, target, change))


@dataclass
class BulkWriteResult(BulkResult):
    """`ids[n]` is the key of the document that operation n inserted or upserted, or None; `count` is their number."""

    matched: int = 0
    modified: int = 0
    deleted: int = 0
    #: The keys that upserts created, by the number of the operation.
    upserted_ids: dict[int, Any] = field(default_factory=dict[int, Any])

    @property
    def inserted(self) -> int:
        return self.count - len(self.upserted_ids)


def add_change(result: BulkWriteResult, change: Change, done: UpdateResult) -> None:
    _add_counts(result, change, done.matched, done.modified)
    if done.upserted_id is not None:
        result.upserted_ids[result.acknowledged] = done.upserted_id
    result.ids.append(done.upserted_id)
    result.acknowledged += 1


def add_failure(result: BulkWriteResult, step: Change | list[bytes], error: NexaError) -> None:
    """Records the error of an operation. Raises any other error, as the cause of a BulkWriteError if something was written."""
    cause: BaseException | None = error
    if isinstance(step, Change) and isinstance(error, IncompleteWriteError):
        _add_counts(result, step, error.matched, error.modified)
        cause = error.__cause__
    if isinstance(step, Change) and isinstance(cause, ServerError) and cause.code in _OPERATION_ERRORS:
        result.errors.append(BulkItemError(result.acknowledged, cause.code, str(cause)))
        result.ids.append(None)
        result.acknowledged += 1
    elif result.acknowledged == 0:
        raise error
    else:
        raise BulkWriteError(f"the writes stopped at operation {result.acknowledged}: {error}", result) from error


def checked(result: BulkWriteResult) -> BulkWriteResult:
    if not result.errors:
        return result
    first = result.errors[0]
    raise BulkWriteError(f"{len(result.errors)} of the operations failed, first {first.index} with {first.code}: {first.message}", result)


def _add_counts(result: BulkWriteResult, change: Change, matched: int, modified: int) -> None:
    if change.is_delete:
        result.deleted += matched
    else:
        result.matched += matched
        result.modified += modified
