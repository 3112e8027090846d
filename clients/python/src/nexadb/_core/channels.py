"""Forms the batches of an ingest channel. Does no I/O.

A record is the items between two offsets. A batch holds whole records only, because its offset
has to cover exactly its items. See "Ingest channels" in docs/reference/protocol.md.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import islice
from typing import Any

from ..errors import ProtocolError, TooLargeError, invalid
from .batching import FRAME_OVERHEAD
from .calls import array_header
from .codec import encode
from .operations import CREATE_PREFIX
from .values import map_of

#: The node's limits for the items of a request and for an offset.
ITEM_COUNT_MAX, OFFSET_BYTE_COUNT_MAX = 100_000, 4096
#: Counted for each item, because any document may have to be sent as an operation, and with the size of its record.
_ITEM_OVERHEAD = len(CREATE_PREFIX) + 1


class Operation(bytes):
    """An encoded operation. An item of the type `bytes` is a document for the channel's collection."""

    __slots__ = ()


class Rejected(bytes):
    """An encoded record that the program has rejected."""

    __slots__ = ()


@dataclass(frozen=True)
class Batch:
    offset: str
    #: The encoded arrays of CHANNEL_WRITE, by field.
    arrays: dict[str, bytes]


@dataclass(frozen=True)
class Progress:
    """What a channel has committed. `sequence` counts the batches of its current owner."""

    sequence: int
    offset: str | None
    written: int
    rejected: int

    @staticmethod
    def of(response: object) -> Progress:
        fields = map_of(response)
        offset = fields.get("source_offset")
        if "source_offset" not in fields or not (offset is None or isinstance(offset, str)):
            raise ProtocolError("the response for a channel lacks its source_offset")
        return Progress(counter(fields, "sequence"), offset, counter(fields, "written"), counter(fields, "rejected"))


def counter(response: object, name: str) -> int:
    value = map_of(response).get(name)
    if not isinstance(value, int):
        raise ProtocolError(f"the response for a channel lacks its {name}")
    return value


def check_limits(batch_size: Any, batch_bytes: Any, batch_ms: Any, in_flight: Any) -> None:
    limits = {"batch_size": (batch_size, 1), "batch_bytes": (batch_bytes, 1), "batch_ms": (batch_ms, 0), "in_flight": (in_flight, 1)}
    for name, (value, least) in limits.items():
        if not isinstance(value, int) or value < least:
            raise invalid(f"{name} must be an integer of at least {least}, not {value!r}", name)
    if batch_size > ITEM_COUNT_MAX:
        raise invalid(f"batch_size must be at most {ITEM_COUNT_MAX}, not {batch_size}", "batch_size")


def check_offset(offset: object) -> None:
    if not isinstance(offset, str):
        raise invalid(f"an offset must be a string, not {offset!r:.100}", "offset")
    try:
        byte_count = len(offset.encode())
    except UnicodeError as error:
        raise invalid(f"an offset must be valid Unicode: {error}", "offset") from None
    if byte_count > OFFSET_BYTE_COUNT_MAX:
        raise invalid(f"an offset may have {OFFSET_BYTE_COUNT_MAX} bytes, and this one has {byte_count}", "offset")


class ChannelBatcher:
    """`add` touches only the open record, so it may run while another thread calls `close`."""

    def __init__(self, count_max: int, byte_count_max: int, seconds_max: float, max_frame: int, *, has_dead_letters: bool = False):
        self._has_dead_letters = has_dead_letters
        self._record_byte_count_max = max(max_frame - FRAME_OVERHEAD - OFFSET_BYTE_COUNT_MAX, max_frame // 2)
        self._count_max, self._seconds_max = count_max, seconds_max
        self._byte_count_max = min(byte_count_max, self._record_byte_count_max)
        #: The items since the last offset.
        self.record: list[bytes] = []
        self._record_byte_count = 0
        self._items: list[bytes] = []
        #: The number of items of each record in the open batch.
        self._sizes: list[int] = []
        #: A record without items counts as one, so that the offset keeps up with a source that is mostly skipped.
        self._count = self._byte_count = 0
        #: None while no batch is open. An open batch may have no items.
        self._offset: str | None = None
        self._due_at = 0.0

    def add(self, item: bytes) -> None:
        byte_count = self._record_byte_count + len(item) + _ITEM_OVERHEAD
        if byte_count > self._record_byte_count_max or len(self.record) >= ITEM_COUNT_MAX:
            limit, unit = (ITEM_COUNT_MAX, "items") if len(self.record) >= ITEM_COUNT_MAX else (self._record_byte_count_max, "bytes")
            message = f"the items since the last advance() must fit into one request, and this one would exceed its {limit} {unit}"
            raise TooLargeError("TOO_LARGE", message, {"limit": limit})
        self.record.append(item)
        self._record_byte_count = byte_count

    def advance(self, offset: str, now: float) -> tuple[Batch, ...]:
        """Ends the open record. Returns the batches that have to be sent now."""
        full: tuple[Batch, ...] = ()
        if self._byte_count + self._record_byte_count > self._byte_count_max or len(self._items) + len(self.record) > ITEM_COUNT_MAX:
            full = self.close()
        if self._offset is None:
            self._due_at = now + self._seconds_max
        self._offset = offset
        self._items += self.record
        self._sizes.append(len(self.record))
        self._count += len(self.record) or 1
        self._byte_count += self._record_byte_count
        self.record.clear()
        self._record_byte_count = 0
        if self._count >= self._count_max or self._byte_count >= self._byte_count_max or now >= self._due_at:
            return full + self.close()
        return full

    def due_in(self, now: float) -> float | None:
        """The seconds until the open batch has to be sent because of its age; None if there is none."""
        return None if self._offset is None else self._due_at - now

    def close(self) -> tuple[Batch, ...]:
        """The open batch, if there is one."""
        if self._offset is None:
            return ()
        batch = Batch(self._offset, _arrays(self._items))
        if self._has_dead_letters and max(self._sizes) > 1:
            batch.arrays.update(_record_sizes(self._items, self._sizes))
        self._items, self._sizes, self._count, self._byte_count, self._offset = [], [], 0, 0, None
        return (batch,)


def _record_sizes(items: list[bytes], sizes: list[int]) -> dict[str, bytes]:
    """Lets the node reject a record as a whole. The sizes count only writes, and are needless if none exceeds 1."""
    if Rejected in map(type, items):
        rest = iter(items)
        sizes = [sum(type(each) is not Rejected for each in islice(rest, size)) for size in sizes]
    return {"record_sizes": encode([size for size in sizes if size])} if max(sizes) > 1 else {}


def _arrays(items: list[bytes]) -> dict[str, bytes]:
    kinds = set(map(type, items))
    fields: dict[str, list[bytes]] = {}
    if Rejected in kinds:
        fields["rejected"] = [each for each in items if type(each) is Rejected]
        items = [each for each in items if type(each) is not Rejected]
    if Operation in kinds:
        fields["operations"] = [each if type(each) is Operation else CREATE_PREFIX + each for each in items]
    elif items:
        fields["documents"] = items
    return {name: array_header(len(values)) + b"".join(values) for name, values in fields.items()}
