"""The shapes that a frame has lost with its metadata, taken from the documents that its rows replace.

A stored document is the original of a row if it has the row's key and `_created_at`, and is not
older. So a row that a program built, or a newer one from another collection, is stored as it is.
"""

from __future__ import annotations

from typing import Any

from .._core.codec import Timestamp
from ..types import Document
from .object_columns import is_nan
from .reading import server_times
from .shapes import digest, restored, shape_of


def keys_to_read(rows: list[Document]) -> list[Any]:
    return [each["_id"] for each in rows if type(each.get("_created_at")) is Timestamp]


def shaped_like(rows: list[Document], stored: list[Document], nans: dict[int, list[str]]) -> list[Document]:
    """The rows in the shapes of their originals. One of the `nans` is a value if the original has it too."""
    by_key = {digest(each["_id"]): each for each in stored}
    originals = [by_key.get(digest(each["_id"]), {}) for each in rows]
    created, updated = (server_times([each.get(name) for each in originals]) for name in ("_created_at", "_updated_at"))
    return [
        restored(row | {name: original[name] for name in nans.get(index, ()) if is_nan(original.get(name))}, shape_of(original))
        if at is not None and row.get("_created_at") == at and not _is_later(row.get("_updated_at"), until)
        else row
        for index, (row, original, at, until) in enumerate(zip(rows, originals, created, updated, strict=True))
    ]


def _is_later(time: Any, other: Any) -> bool:
    return type(time) is type(other) is Timestamp and bool(time.to_unix_nano() > other.to_unix_nano())
