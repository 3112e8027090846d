"""Arrow to documents, one column at a time, and the keys of rows.

A value is stored exactly or not at all: `scalars.converter` restores it from the stored value.
"""

from __future__ import annotations

import itertools
import os
import time
import uuid
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from .._core.codec import Timestamp
from ..errors import invalid, suggestion
from ..types import Document
from ..vector import Vector
from .reading import SERVER_TIMES
from .scalars import SECOND, native_type, number, pa, seconds, tick_nanoseconds

#: The number of rows that exist as Python objects at a time.
SLICE_ROW_COUNT = 1000

#: The node acknowledges a document in which one of these fields is true, but does not store it.
_MARKERS = ("_nexadb_collection_marker", "_collection_init")

#: The key of a row, if the frame has keys, and its document without `_id`.
Row = tuple[str | int | None, Document]


def new_key_prefix() -> str:
    """The start of the generated keys of one write. It is unique, and sorts by time."""
    return f"{time.time_ns() // 10**6:011x}{os.urandom(6).hex()}"


@dataclass(frozen=True)
class Layout:
    """How the columns of a frame become the key and the fields of a document."""

    names: Sequence[str]
    key: str | None
    vectors: Sequence[str]
    omit_nulls: bool

    @staticmethod
    def of(names: Sequence[Any], key: str | None, vectors: Sequence[str], omit_nulls: bool) -> Layout:
        """Checks the arguments against the column names. The key is `_id` by default."""
        for name, count in Counter(names).items():
            if not isinstance(name, str):
                raise invalid(f"a column name is a string, not {name!r}", "frame")
            if name in _MARKERS:
                raise invalid(f"the column name '{name}' is reserved", "frame")
            if count > 1:
                raise invalid(f"{count} columns are named '{name}'", "frame")
        vectors = [vectors] if isinstance(vectors, str) else list(vectors)
        for name in vectors if key is None else [key, *vectors]:
            if name not in names:
                raise invalid(f"the frame has no column {name!r}{suggestion(str(name), names)}", "frame")
        if "_id" in names and key not in (None, "_id"):
            raise invalid(f"the key is '{key}', but the frame also has the column '_id': drop or rename it", "key")
        kept = [name for name in names if name not in SERVER_TIMES or name == key]
        return Layout(kept, "_id" if "_id" in names else key, [name for name in vectors if name in kept], omit_nulls)

    def check_types(self, schema: Any) -> None:
        """Raises an error if a column cannot be stored, whatever its values."""
        for name in self.names:
            self.values(name, pa.nulls(0, schema.field(name).type))

    def values(self, name: str, array: Any) -> list[Any]:
        """The stored values of an Arrow array."""
        try:
            return stored_values(array, self.omit_nulls)
        except (ValueError, pa.ArrowException) as error:
            raise invalid(f"column '{name}' cannot be stored: {error}", name) from error

    def arrow_rows(self, batch: Any) -> Iterator[list[Row]]:
        for start in range(0, batch.num_rows, SLICE_ROW_COUNT):
            part = batch.slice(start, SLICE_ROW_COUNT)
            yield self.rows({name: self.values(name, part.column(name)) for name in self.names}, part.num_rows)

    def rows(self, columns: dict[str, list[Any]], count: int) -> list[Row]:
        """Assembles `count` rows from stored values. Consumes `columns`."""
        for name in self.vectors:
            columns[name] = [None if each is None else _vector(name, each) for each in columns[name]]
        keys: list[str | int | None] = [None] * count if self.key is None else [_key(self.key, each) for each in columns[self.key]]
        columns.pop("_id", None)
        documents = _objects(columns, count, self.omit_nulls)
        if self.key == "_id" and "id" in columns:
            # A read shows `_id` as the `id` of a document that has none. A copy must not store it.
            for key, document in zip(keys, documents, strict=True):
                if document.get("id") == key:
                    del document["id"]
        return list(zip(keys, documents, strict=True))


def _key(column: str, value: object) -> str | int:
    if isinstance(value, str) and value:
        return value
    # Stored collections have the decimal form of another column as their keys. Its field keeps the integer.
    if type(value) is int:
        return value if column == "_id" else str(value)
    raise invalid(f"the key column '{column}' contains {value!r}: a key is a non-empty string or an integer", column)


def _vector(column: str, value: Any) -> bytes:
    try:
        return Vector(value).data
    except (TypeError, ValueError, OverflowError) as error:
        raise invalid(f"column '{column}' cannot be stored as vectors: {error}", column) from error


def _objects(columns: dict[str, list[Any]], count: int, omit_nulls: bool) -> list[Document]:
    if not columns:
        return [{} for _ in range(count)]
    names, rows = list(columns), zip(*columns.values(), strict=True)
    if omit_nulls:
        return [{name: value for name, value in zip(names, row, strict=True) if value is not None} for row in rows]
    return [dict(zip(names, row, strict=True)) for row in rows]


def stored_values(array: Any, omit_nulls: bool) -> list[Any]:
    kind, types = array.type, pa.types
    if native_type(kind) is not None or types.is_null(kind) or types.is_fixed_size_binary(kind):
        return list(array.to_pylist())
    if types.is_floating(kind):
        return list(array.cast(pa.float64()).to_pylist())
    if types.is_time(kind):
        return list(array.cast(pa.string()).to_pylist())
    if types.is_decimal(kind):
        return [None if each is None else number(each) for each in array.to_pylist()]
    if types.is_timestamp(kind) or types.is_date(kind) or types.is_duration(kind):
        tick, ticks = tick_nanoseconds(kind), array.view(pa.int32() if kind.bit_width == 32 else pa.int64()).to_pylist()
        if types.is_duration(kind):
            return [None if each is None else seconds(each * tick) for each in ticks]
        return [None if each is None else Timestamp(*divmod(each * tick, SECOND)) for each in ticks]
    if types.is_dictionary(kind):
        return stored_values(array.dictionary_decode(), omit_nulls)
    if getattr(kind, "extension_name", None) == "arrow.uuid":
        return [None if each is None else str(uuid.UUID(bytes=each)) for each in array.storage.to_pylist()]
    if types.is_struct(kind):
        columns = {field.name: stored_values(child, omit_nulls) for field, child in zip(kind, array.flatten(), strict=True)}
        if len(columns) < kind.num_fields:
            raise ValueError(f"{kind} repeats a field name")
        objects = _objects(columns, len(array), omit_nulls)
        return [each if is_valid else None for each, is_valid in zip(objects, array.is_valid().to_pylist(), strict=True)]
    if types.is_map(kind) and native_type(kind.key_type) is str:
        entries = array.cast(pa.list_(pa.struct([kind.key_field, kind.item_field])))
        names, items = (stored_values(each, omit_nulls) for each in entries.flatten().flatten())
        return [None if each is None else _map(each) for each in _split(list(zip(names, items, strict=True)), entries)]
    if types.is_list(kind) or types.is_large_list(kind) or types.is_fixed_size_list(kind):
        return _split(stored_values(array.flatten(), omit_nulls), array)
    raise ValueError(f"a document cannot hold the type {kind}")


def _split(elements: list[Any], lists: Any) -> list[Any]:
    rest = iter(elements)
    return [None if length is None else list(itertools.islice(rest, length)) for length in lists.value_lengths().to_pylist()]


def _map(entries: list[tuple[str, Any]]) -> Document:
    fields = dict(entries)
    if len(fields) < len(entries):
        raise ValueError("a map repeats a key")
    return fields
