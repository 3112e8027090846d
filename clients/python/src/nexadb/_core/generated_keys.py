"""Gives a new document the type of key that its class declares.

The node generates strings, or ObjectIds on a `verbatim` connection. The client generates the other
types that can be generated, and refuses a write whose key could not be read as declared.
"""

from __future__ import annotations

import enum
import functools
import typing
from typing import Any, cast
from uuid import UUID, uuid4

import msgpack

from ..errors import invalid
from ..objectid import ObjectId
from .annotations import declared_fields, is_record, members, resolved
from .bson_values import bson_name
from .codec import ExtType, fields_of, opaque
from .extensions import REGEX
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


def upsert_key(shape: Any, filters: bytes, change: bytes, *, is_verbatim: bool) -> str | UUID | ObjectId | None:
    """The key for the document that an upsert by filter inserts. None if the request names one, or the node's will do.

    It reads the encoded filter and change, in which each value has the one form that the node sees.
    """
    is_named = _names_key(_unpacked(filters)) or _sets_key(_unpacked(change))
    return None if is_named else new_key(shape, is_verbatim=is_verbatim)


def _unpacked(packed: bytes) -> object:
    """Extensions stay opaque. A field name that is no string becomes one, so that the node is the one to refuse it."""

    def fields(pairs: list[tuple[object, object]]) -> dict[str, object]:
        return {str(name): value for name, value in pairs}

    return cast("Any", msgpack).unpackb(packed, ext_hook=opaque, object_pairs_hook=fields, strict_map_key=False)


def _names_key(filters: object) -> bool:
    """Whether the node takes the key of a new document from this filter, as its `UpsertSeed` decides."""
    clauses = map_of(filters)
    branches = list_of(clauses.get("$and")) + _only_value(clauses.get("$or"))
    return any(_is_key_path(name) and _is_one_value(each) for name, each in clauses.items()) or any(map(_names_key, branches))


def _sets_key(change: object) -> bool:
    """Whether a replacement, an update or a stage of a pipeline gives `_id` a value."""
    if stages := list_of(change):
        return any(_stage_sets_key(name, body) for stage in stages for name, body in map_of(stage).items())
    fields = map_of(change)
    if "$pipeline" in fields:
        return _sets_key(fields["$pipeline"])
    return any("_id" in map_of(each) for each in (fields, fields.get("$set"), fields.get("$setOnInsert")))


def _stage_sets_key(name: str, body: object) -> bool:
    fields = map_of(map_of(body).get("newRoot") if name == "$replaceRoot" else body)
    if parts := list_of(fields.get("$mergeObjects")):
        return any(_stage_sets_key("$replaceWith", each) for each in parts)
    # In a projection, a number or a boolean only keeps or drops the field.
    return any(_is_key_path(path) and not (name == "$project" and isinstance(each, (int, float))) for path, each in fields.items())


def _is_key_path(name: str) -> bool:
    return name.partition(".")[0] == "_id"


def _is_one_value(condition: object) -> bool:
    """Whether a condition is a value, an equality or a list of one value."""
    operators = map_of(condition)
    listed = _only_value(operators.get("$in")) + _only_value(operators.get("$all"))
    return "$eq" in operators or any(map(_is_literal, (condition, *listed)))


def _is_literal(value: Any) -> bool:
    """Whether a value is neither an object of operators nor a regular expression."""
    if type(cast("object", value)) is ExtType and value.code == REGEX:
        return False
    first = next(iter(map_of(value)), "")
    return first == "$ref" or not first.startswith("$")


def _only_value(array: object) -> list[Any]:
    """The first element of an array whose elements are all equal, or nothing."""
    values = list_of(array)
    return values[:1] if all(each == values[0] for each in values) else []


def _base(kind: Any) -> Any:
    """The type that is generated for a key declared as `kind`. An enum allows only its members."""
    if bson_name(kind) == "ObjectId":
        return ObjectId
    if getattr(kind, "_name", None) == "LiteralString":
        return str
    bases: tuple[type, ...] = kind.__mro__ if isinstance(kind, type) else ()
    return kind if enum.Enum in bases else next((each for each in (str, ObjectId) if each in bases), kind)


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
    kinds = [_base(each) for each in members(annotation) if each is not type(None)]
    return [] if any(each in (Any, object) or isinstance(each, typing.TypeVar) for each in kinds) else kinds
