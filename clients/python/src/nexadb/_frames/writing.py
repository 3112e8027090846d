"""Columns to rows: the key and the document of each."""

from __future__ import annotations

import os
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, cast

from .._core.keys import is_key
from ..errors import invalid, suggestion
from ..types import Document, Key
from ..vector import Vector
from .scalars import pa
from .shapes import recorded
from .values import Conversion, documents

#: The number of rows that exist as Python objects at a time.
SLICE_ROW_COUNT = 1000

#: The key of a row, if the frame has keys, and its document without `_id`.
Row = tuple[Key | None, Document]


def new_key_prefix() -> str:
    """The start of the generated keys of one write. It is unique, and sorts by time."""
    return f"{time.time_ns() // 10**6:011x}{os.urandom(6).hex()}"


class Layout:
    """How the columns of a frame become the key and the fields of a document, in one write."""

    def __init__(self, names: Sequence[Any], key: str | None, vectors: Sequence[str], omit_nulls: bool, entry: str | bytes | None = None):
        """Checks the arguments against the column names. The key is `_id` by default. `entry` has the shapes."""
        for name, count in Counter(names).items():
            if not isinstance(name, str):
                raise invalid(f"a column name must be a string, not {name!r}", "frame")
            if count > 1:
                raise invalid(f"{count} columns are named '{name}'", "frame")
        vectors = [vectors] if isinstance(vectors, str) else list(vectors)
        for name in vectors if key is None else [key, *vectors]:
            if name not in names:
                raise invalid(f"the frame has no column {name!r}{suggestion(str(name), names)}", "frame")
        if "_id" in names and key not in (None, "_id"):
            raise invalid(f"the key is '{key}', but the frame also has the column '_id': drop or rename it", "key")
        self.key = "_id" if "_id" in names else key
        # An object without its nulls would be another key.
        self.columns: dict[str, Conversion] = {name: Conversion(omit_nulls=omit_nulls and name != self.key) for name in names}
        self._vectors, self._omit_nulls = vectors, omit_nulls
        try:
            self._shapes = recorded(entry)
        except ValueError as error:
            raise invalid(str(error), "frame") from error

    def check_types(self, schema: Any) -> None:
        """Raises an error if a column cannot be stored, whatever its values."""
        for name in self.columns:
            self.values(name, pa.nulls(0, schema.field(name).type))

    def values(self, name: str, array: Any) -> list[Any]:
        """The stored values of an Arrow array."""
        try:
            return self.columns[name].values(array)
        except (ValueError, pa.ArrowException) as error:
            raise invalid(f"column '{name}' cannot be stored: {error}", name) from error

    def arrow_rows(self, batch: Any) -> Iterator[list[Row]]:
        for start in range(0, batch.num_rows, SLICE_ROW_COUNT):
            part = batch.slice(start, SLICE_ROW_COUNT)
            yield self.rows({name: self.values(name, part.column(name)) for name in self.columns}, part.num_rows)

    def rows(self, columns: dict[str, list[Any]], count: int) -> list[Row]:
        """Assembles `count` rows from stored values. Consumes `columns`."""
        for name in self._vectors:
            columns[name] = [None if each is None else _vector(name, each) for each in columns[name]]
        try:
            rows = documents(columns, count, self._omit_nulls, self._shapes)
        except ValueError as error:
            raise invalid(str(error), "frame") from error
        if self.key is None:
            return [(None, each) for each in rows]
        return [(_key(self.key, each.pop("_id", None) if self.key == "_id" else each.get(self.key)), each) for each in rows]


def _key(column: str, value: Any) -> Key:
    if not is_key(value) or value == "":
        kinds = "a non-empty string, a number, an object, binary data, a Boolean, a timestamp, a UUID or an ObjectId"
        raise invalid(f"the key column '{column}' contains {value!r}: a key must be {kinds}", column)
    return cast("Key", value)


def _vector(column: str, value: Any) -> bytes:
    try:
        return Vector(value).data
    except (TypeError, ValueError, OverflowError) as error:
        raise invalid(f"column '{column}' cannot be stored as vectors: {error}", column) from error
