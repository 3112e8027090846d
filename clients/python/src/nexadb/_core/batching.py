"""The logic of the bulk writer: it forms the batches and records the result of each item. Does no I/O.

A batch is complete when it has enough items or bytes, or when its first item is old enough. Items are numbered in the order in
which they were added. All items before `acknowledged` of the result are finished, so an interrupted load can continue there.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from ..errors import BulkWriteError, ProtocolError
from .values import list_of, map_of

#: The part of a frame that is reserved for other fields than the items.
FRAME_OVERHEAD = 4096


@dataclass(frozen=True)
class BulkItemError:
    """An item that was not written, with its number and the error."""

    index: int
    code: str
    message: str


@dataclass
class BulkResult:
    """`ids[n]` is the key of item n, or None if it failed or was not sent."""

    ids: list[Any] = field(default_factory=list[Any])
    errors: list[BulkItemError] = field(default_factory=list[BulkItemError])
    #: All items before this number are finished: written, or in `errors`.
    acknowledged: int = 0

    @property
    def count(self) -> int:
        """The number of written items."""
        return sum(each is not None for each in self.ids)

    def take(self, size: int, answer: object, is_ordered: bool) -> None:
        """Records the response to a batch of `size` items. An ordered batch stops at its first failed item."""
        fields = map_of(answer)
        if not isinstance(fields.get("ids"), list):
            raise ProtocolError("the response to a batch lacks the ids of its items")
        failed: dict[int, BulkItemError] = {}
        for each in map(map_of, list_of(fields.get("errors"))):
            index = each.get("index")
            if not isinstance(index, int) or not 0 <= index < size:
                raise ProtocolError("the response to a batch has an error for a nonexistent item")
            code, text = str(each.get("code", "INTERNAL")), str(each.get("error", ""))
            failed[index] = BulkItemError(self.acknowledged + index, code, text)
        if is_ordered and failed:
            size = min(failed) + 1
        written = iter(list_of(fields.get("ids")))
        for index in range(size):
            self.ids.append(None if index in failed else next(written, None))
        self.errors += [failed[index] for index in sorted(failed)]
        self.acknowledged += size


def failed_items(result: BulkResult) -> BulkWriteError:
    first = result.errors[0]
    count = f"{len(result.errors)} of {result.acknowledged}"
    return BulkWriteError(f"{count} items failed, the first (item {first.index}) with {first.code}: {first.message}", result)


def complete_batch(answer: dict[str, Any], is_ordered: bool) -> dict[str, Any]:
    """The response to a batch, unless it has failed items."""
    if not answer.get("errors"):
        return answer
    result = BulkResult()
    result.take(len(list_of(answer.get("ids"))) + len(list_of(answer["errors"])), answer, is_ordered)
    raise failed_items(result)


class Batcher:
    """Collects encoded items until a batch is complete."""

    __slots__ = ("_byte_count", "_items", "_opened_at", "byte_count_max", "count_max", "seconds_max")

    def __init__(self, count_max: int, byte_count_max: int, seconds_max: float):
        self.count_max, self.byte_count_max, self.seconds_max = count_max, byte_count_max, seconds_max
        self._items: list[bytes] = []
        self._byte_count = 0
        self._opened_at = 0.0

    def __len__(self) -> int:
        return len(self._items)

    def add(self, item: bytes, now: float) -> list[bytes] | None:
        """Adds an item. Returns the batch that has to be sent now, if there is one."""
        full: list[bytes] | None = None
        if self._items and self._byte_count + len(item) > self.byte_count_max:
            full = self.close()
        if not self._items:
            self._opened_at = now
        self._items.append(item)
        self._byte_count += len(item)
        if full is None and (len(self._items) >= self.count_max or self._byte_count >= self.byte_count_max):
            return self.close()
        return full

    def due_in(self, now: float) -> float | None:
        """The seconds until the batch has to be sent because of its age (zero or less: now); None if there are no items."""
        return self._opened_at + self.seconds_max - now if self._items else None

    def close(self) -> list[bytes]:
        items, self._items, self._byte_count = self._items, [], 0
        return items
