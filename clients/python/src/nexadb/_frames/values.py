"""Arrow arrays to stored values.

A value is stored exactly or not at all: `scalars.converter` restores it from the stored value.
"""

from __future__ import annotations

import itertools
from typing import Any
from uuid import UUID

from .._core.codec import Timestamp
from ..types import Document
from .scalars import SECOND, is_uuid, native_type, pa, seconds, tick_nanoseconds
from .shapes import SHAPE, digest, reshaped, restored
from .stored_type import StoredType


class Conversion:
    """Converts the values of a column."""

    def __init__(self, *, omit_nulls: bool):
        self.omit_nulls = omit_nulls

    def values(self, array: Any) -> list[Any]:
        """Raises ValueError if a document cannot hold the type or one of the values."""
        kind, types = array.type, pa.types
        if native_type(kind) is not None or types.is_null(kind) or types.is_fixed_size_binary(kind) or types.is_decimal(kind):
            return list(array.to_pylist())
        if types.is_floating(kind):
            return list(array.cast(pa.float64()).to_pylist())
        if types.is_time(kind):
            return list(array.cast(pa.string()).to_pylist())
        if types.is_timestamp(kind) or types.is_date(kind) or types.is_duration(kind):
            tick, ticks = tick_nanoseconds(kind), array.view(pa.int32() if kind.bit_width == 32 else pa.int64()).to_pylist()
            if types.is_duration(kind):
                return [None if each is None else seconds(each * tick) for each in ticks]
            return [None if each is None else Timestamp(*divmod(each * tick, SECOND)) for each in ticks]
        if types.is_dictionary(kind):
            return self.values(array.dictionary_decode())
        if is_uuid(kind):
            return [None if each is None else UUID(bytes=each) for each in array.storage.to_pylist()]
        if isinstance(kind, StoredType):
            return list(map(kind.stored, array.storage.to_pylist()))
        if types.is_struct(kind):
            return self._structs(array)
        if types.is_map(kind) and native_type(kind.key_type) is str:
            return [None if each is None else _map(each) for each in self.entries(array)]
        if types.is_list(kind) or types.is_large_list(kind) or types.is_fixed_size_list(kind):
            return _split(self.values(array.flatten()), array)
        return self.other(array)

    def other(self, array: Any) -> list[Any]:
        raise ValueError(f"a document cannot hold the type {array.type}")

    def entries(self, maps: Any) -> list[Any]:
        """Each map as a list of pairs."""
        entries = maps.cast(pa.list_(pa.struct([maps.type.key_field, maps.type.item_field])))
        names, items = map(self.values, entries.flatten().flatten())
        return _split(list(zip(names, items, strict=True)), entries)

    def _structs(self, array: Any) -> list[Any]:
        columns = {field.name: self.values(child) for field, child in zip(array.type, array.flatten(), strict=True)}
        if len(columns) < array.type.num_fields:
            raise ValueError(f"{array.type} repeats a field name")
        rows = objects(columns, len(array), self.omit_nulls)
        return [each if is_valid else None for each, is_valid in zip(rows, array.is_valid().to_pylist(), strict=True)]


def documents(columns: dict[str, list[Any]], count: int, omit_nulls: bool, shapes: dict[str, Any]) -> list[Document]:
    """The documents of `count` rows, with the `recorded` shapes. Raises ValueError."""
    rows = objects(columns, count, omit_nulls)
    if SHAPE in columns:
        return list(map(reshaped, rows))
    return [restored(each, shapes.get(digest(each.get("_id")))) for each in rows] if shapes else rows


def objects(columns: dict[str, list[Any]], count: int, omit_nulls: bool) -> list[Document]:
    if not columns:
        return [{} for _ in range(count)]
    names, rows = list(columns), zip(*columns.values(), strict=True)
    if omit_nulls:
        return [{name: value for name, value in zip(names, row, strict=True) if value is not None} for row in rows]
    return [dict(zip(names, row, strict=True)) for row in rows]


def _split(elements: list[Any], lists: Any) -> list[Any]:
    rest = iter(elements)
    return [None if length is None else list(itertools.islice(rest, length)) for length in lists.value_lengths().to_pylist()]


def _map(entries: list[tuple[str, Any]]) -> Document:
    fields = dict(entries)
    if len(fields) < len(entries):
        raise ValueError("a map repeats a key")
    return fields
