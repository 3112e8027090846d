"""Generates the unset key of a new dataclass or pydantic model in its declared type. The node generates only strings."""

from __future__ import annotations

import functools
from collections.abc import Mapping
from typing import Any, cast
from uuid import UUID, uuid4

from ..errors import invalid
from ..objectid import ObjectId
from .annotations import declared_fields, is_model, is_record, members
from .bson_values import bson_name
from .codec import fields_of


def with_key(document: object) -> object:
    """A document for an insert into a collection without a type, which stores fields under their Python names."""
    kind = cast("Any", type(document))
    if kind is dict or _declared_key(kind, by_alias=False) is None or (fields := fields_of(document)) is None:
        return document
    return fields | _generated(_declared_key(kind, by_alias=False), fields, is_verbatim=False)


def generated_key(kind: Any, fields: Mapping[str, Any], is_verbatim: bool) -> dict[str, Any]:
    """The key to add to the stored fields of an instance; empty if it needs none."""
    return _generated(_declared_key(kind, by_alias=True), fields, is_verbatim)


def _generated(declared: tuple[str, type] | None, fields: Mapping[str, Any], is_verbatim: bool) -> dict[str, Any]:
    if declared is None:
        return {}
    name, kind = declared
    # The node takes `id` as the key if there is no `_id`.
    if fields.get(name) is not None or (name == "id" if is_verbatim else isinstance(fields.get("id"), kind)):
        return {}
    if kind is int:
        raise invalid(f"{name} is None, and an integer key cannot be generated: set it", "data")
    return {name: ObjectId() if kind is ObjectId else uuid4()}


@functools.lru_cache(maxsize=1024)
def _declared_key(shape: Any, *, by_alias: bool) -> tuple[str, type] | None:
    """The name and type of the key, unless a string will do. A dataclass does not check that an `int` is one."""
    if not is_record(shape):
        return None
    fields = declared_fields(shape).values()
    annotations = {name: each.annotation for each in fields for name in (each.accepted if by_alias else (each.name,))}
    name = "_id" if "_id" in annotations else "id"
    choices = [ObjectId if bson_name(each) == "ObjectId" else each for each in members(annotations.get(name))]
    kinds = (ObjectId, UUID, int) if is_model(shape) else (ObjectId, UUID)
    return None if str in choices else next(((name, kind) for kind in kinds if kind in choices), None)
