"""Generates the unset key of a new dataclass or pydantic model in its declared type. The node generates only strings."""

from __future__ import annotations

import dataclasses
import functools
import types
import typing
from typing import Any, cast
from uuid import UUID, uuid4

from ..errors import invalid
from ..objectid import ObjectId
from .codec import fields_of
from .typed import field_annotation


def with_key(document: object) -> object:
    """A document for an insert."""
    declared = _declared_key(cast("Any", type(document)))
    if declared is None:
        return document
    name, kind = declared
    # The node takes `id` as the key if there is no `_id`.
    if getattr(document, name, None) is not None or isinstance(getattr(document, "id", None), kind):
        return document
    if kind is int:
        raise invalid(f"{name} is None, and an integer key cannot be generated: set it", "data")
    fields = fields_of(document)
    return document if fields is None else {**fields, name: ObjectId() if kind is ObjectId else uuid4()}


@functools.lru_cache(maxsize=1024)
def _declared_key(shape: Any) -> tuple[str, type] | None:
    """The name and type of the key, unless a string will do. A dataclass does not check that an `int` is one."""
    kinds: tuple[type, ...] = (ObjectId, UUID)
    if dataclasses.is_dataclass(shape):
        annotations = {each.name: field_annotation(shape, each) for each in dataclasses.fields(shape) if each.name in ("_id", "id")}
    else:
        annotations = {name: each.annotation for name, each in getattr(shape, "model_fields", {}).items()}
        kinds += (int,)
    name = "_id" if "_id" in annotations else "id"
    annotation = annotations.get(name)
    is_union = typing.get_origin(annotation) in (typing.Union, types.UnionType)
    members = typing.get_args(annotation) if is_union else (annotation,)
    members = tuple(typing.get_args(each)[0] if typing.get_origin(each) is typing.Annotated else each for each in members)
    return None if str in members else next(((name, kind) for kind in kinds if kind in members), None)
