"""The shapes that a frame has lost with its metadata, taken from the documents that its rows replace.

A stored document is the original of a row if it has the row's key and `_created_at`, and is not
older. So a row that a program built, or a newer one from another collection, is stored as it is.
"""

from __future__ import annotations

from typing import Any

from .._core.codec import Timestamp
from ..types import Document
from .reading import server_times
from .shapes import digest, restored, shape_of


def keys_to_read(rows: list[Document]) -> list[Any]:
    return [each["_id"] for each in rows if type(each.get("_created_at")) is Timestamp]


def shaped_like(rows: list[Document], stored: list[Document]) -> list[Document]:
    by_key = {digest(each["_id"]): each for each in stored}
    originals = [by_key.get(digest(each["_id"]), {}) for each in rows]
    created, updated = (server_times([each.get(name) for each in originals]) for name in ("_created_at", "_updated_at"))
    return [
        restored(row, shape_of(original))
        if at is not None and row.get("_created_at") == at and not _is_later(row.get("_updated_at"), until)
        else row
        for row, original, at, until in zip(rows, originals, created, updated, strict=True)
    ]


def _is_later(time: Any, other: Any) -> bool:
    return type(time) is type(other) is Timestamp and bool(time.to_unix_nano() > other.to_unix_nano())
