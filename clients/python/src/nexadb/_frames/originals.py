"""The shapes that a frame has lost with its metadata, taken from the originals of its rows.

A stored document is the original of a row if it has the row's key and `_created_at`, and is not
older. So a row that a program built, or a newer one from another collection, is stored as it is.
An original is in the collection that is written, or in one that the client has read as a frame.
"""

from __future__ import annotations

from typing import Any
from weakref import WeakKeyDictionary

from .._core.codec import Timestamp
from ..types import Document
from .object_columns import is_nan
from .reading import server_times
from .shapes import digest, restored, shape_of

#: Database and collection.
Source = tuple[str | None, str]
#: Bounds the queries for one slice of rows.
SOURCE_COUNT_MAX = 16
#: By a client's engine, the collections that it has read as frames, the latest first.
_sources: WeakKeyDictionary[object, tuple[Source, ...]] = WeakKeyDictionary()


def note_source(engine: object, source: Source) -> None:
    _sources[engine] = (source, *(each for each in sources_of(engine) if each != source))[:SOURCE_COUNT_MAX]


def sources_of(engine: object) -> tuple[Source, ...]:
    return _sources.get(engine, ())


class Originals:
    """Gives rows the shapes of their originals. One of the `nans` is a value if the original has it too."""

    def __init__(self, rows: list[Document], nans: dict[int, list[str]]):
        self.rows, self._nans = rows, nans
        self._pending: list[int] = [index for index, row in enumerate(rows) if type(row.get("_created_at")) is Timestamp]

    def keys(self) -> list[Any]:
        """Those of the rows whose originals have not been found."""
        return [self.rows[index]["_id"] for index in self._pending]

    def apply(self, stored: list[Document], *, is_replaced: bool) -> None:
        """Unless a row replaces it, a later version is no original: the row is a copy of the one that was read."""
        by_key = {digest(each["_id"]): each for each in stored}
        found = [by_key.get(digest(key), {}) for key in self.keys()]
        created, updated = (server_times([each.get(name) for each in found]) for name in ("_created_at", "_updated_at"))
        pending = self._pending
        self._pending = []
        for index, original, at, until in zip(pending, found, created, updated, strict=True):
            row = self.rows[index]
            version = row.get("_updated_at")
            if at is None or row["_created_at"] != at or _is_later(version, until) or (not is_replaced and _is_later(until, version)):
                self._pending.append(index)
            else:
                values = {name: original[name] for name in self._nans.get(index, ()) if is_nan(original.get(name))}
                self.rows[index] = restored(row | values, shape_of(original))


def _is_later(time: Any, other: Any) -> bool:
    return type(time) is type(other) is Timestamp and bool(time.to_unix_nano() > other.to_unix_nano())
