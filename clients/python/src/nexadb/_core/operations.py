"""Encodes the operations that bulk writers and channel writers collect. Pure functions."""

from __future__ import annotations

from typing import Any

from ..types import Filter, Key, Update
from .arguments import packed_replacement
from .codec import encode
from .conditions import packed_conditions
from .keys import checked_key, packed_key
from .typed import Shape

_PUT, _DATA = b"\x83" + encode("op") + encode("put") + encode("key"), encode("data")
#: Turns the encoded document that follows into an operation.
CREATE_PREFIX = b"\x82" + encode("op") + encode("create") + _DATA


def put_operation(shape: Shape[Any], key: Key, document: object) -> bytes:
    return _PUT + packed_key(shape.key(key)) + _DATA + packed_replacement(shape.replacement(document))


def update_operation(shape: Shape[Any], key: Key, updates: Update, upsert: bool) -> bytes:
    return encode({"op": "update", "key": checked_key(shape.key(key)), "updates": shape.updates(updates), "upsert": upsert})


def delete_operation(shape: Shape[Any], key: Key) -> bytes:
    return encode({"op": "delete", "key": checked_key(shape.key(key))})


def with_field(operation: bytes, name: str, value: bytes) -> bytes:
    """An operation is a small map, so its first byte counts its entries."""
    return bytes((operation[0] + 1,)) + operation[1:] + encode(name) + value


def with_conditions(operation: bytes, shape: Shape[Any], filters: Filter | None, if_match: int | None) -> bytes:
    if filters is not None:
        operation = with_field(operation, "filters", packed_conditions(shape.filters(filters)))
    return operation if if_match is None else with_field(operation, "if_match", encode(if_match))
