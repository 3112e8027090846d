"""Gives a new document the type of key that its class declares.

The node generates strings, or ObjectIds on a `verbatim` connection. The client generates the other
types that can be generated, and refuses a write whose key could not be read as declared.
"""

from __future__ import annotations

import functools
import typing
from collections.abc import Mapping
from typing import Any, cast
from uuid import UUID, uuid4

from ..errors import invalid
from ..objectid import ObjectId
from .annotations import declared_fields, is_record, members, resolved
from .bson_values import bson_name
from .codec import fields_of
from .values import list_of, map_of


def with_declared_key(document: object) -> object:
    """A document for a collection without a type, which stores fields under their Python names.

    A field with the alias `_id` is also the key.
    """
    kind = cast("Any", type(document))
    if kind is dict or (name := _key_attribute(kind)) is None or (fields := fields_of(document)) is None:
        return document
    return fields if fields.get(name) is None else {"_id": fields[name], **fields}


def with_key(document: object) -> object:
    """Like `with_declared_key`, for an insert."""
    kind = cast("Any", type(document))
    if kind is dict or (name := _key_attribute(kind)) is None or (fields := fields_of(document)) is None:
        return document
    key = new_key(kind, is_verbatim=False) if fields.get(name) is None else fields[name]
    return fields if key is None else {"_id": key, **fields, name: key}


def new_key(shape: Any, *, is_verbatim: bool) -> str | UUID | ObjectId | None:
    """None if the key that the node generates will do."""
    if not needs_key(shape, is_verbatim=is_verbatim):
        return None
    kinds = _key_types(shape)
    if ObjectId in kinds:
        return ObjectId()
    if UUID in kinds:
        return uuid4()
    if str in kinds:
        return str(ObjectId())
    raise invalid(f"the document has no _id, and a key of the type {_name(kinds[0])} cannot be generated: set it", "data")


def needs_key(shape: Any, *, is_verbatim: bool) -> bool:
    """Whether a key that the node generates would not have the declared type."""
    kinds = _key_types(shape)
    return bool(kinds) and (ObjectId if is_verbatim else str) not in kinds


def upsert_key(shape: Any, filters: Any, change: Any, *, is_verbatim: bool) -> str | UUID | ObjectId | None:
    """The key for the document that an upsert by filter inserts. None if the request names one, or the node's will do."""
    fields = map_of(change)
    is_named = _has_key(filters) or any("_id" in map_of(each) for each in (fields, fields.get("$set"), fields.get("$setOnInsert")))
    return None if is_named else new_key(shape, is_verbatim=is_verbatim)


def _has_key(filters: Any) -> bool:
    """Whether an upsert takes its key from this filter. What is no filter is refused elsewhere."""
    if not isinstance(filters, Mapping):
        return True
    clauses = cast("Mapping[str, Any]", filters)
    condition = clauses.get("_id")
    names = list(cast("Mapping[str, Any]", condition)) if isinstance(condition, Mapping) else []
    is_equality = "$eq" in names or "$ref" in names or not any(name.startswith("$") for name in names)
    return (condition is not None and is_equality) or any(map(_has_key, list_of(clauses.get("$and"))))


def _name(kind: Any) -> str:
    return getattr(kind, "__name__", str(kind))


@functools.lru_cache(maxsize=1024)
def _key_attribute(shape: Any) -> str | None:
    fields = declared_fields(shape).values() if is_record(typing.get_origin(shape) or shape) else ()
    return next((each.name for each in fields if "_id" in each.accepted), None)


@functools.lru_cache(maxsize=1024)
def _key_types(shape: Any) -> list[Any]:
    """The types of `_id` in a dataclass, model or TypedDict; empty if it takes any."""
    if (name := _key_attribute(shape)) is not None:
        annotation = declared_fields(shape)[name].annotation
    else:
        kind = typing.get_origin(shape) or shape
        is_declared = not is_record(kind) and "_id" in getattr(kind, "__annotations__", ())
        annotation = resolved(kind, "_id", kind.__annotations__["_id"]) if is_declared else Any
    kinds = [ObjectId if bson_name(each) == "ObjectId" else each for each in members(annotation) if each is not type(None)]
    return [] if any(each in (Any, object) or isinstance(each, typing.TypeVar) for each in kinds) else kinds
