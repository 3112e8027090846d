"""A call is one operation, which may be sent several times. This module also builds its payload.

A compact payload is `[collection, value..., {options}]`, where the collection is a handle from BIND or a name. Any other is a
map with named fields. A call stores its values encoded, so that repeating it does not encode them again.
"""

from __future__ import annotations

import struct
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from ..errors import NexaError, invalid
from .codec import encode
from .conditions import check_options
from .messages import NAMES, READS, Request

if TYPE_CHECKING:
    from .engine import Engine

#: Requests whose database must be sent even if it is the database of the connection.
EXPLICIT_DATABASE = frozenset({Request.CREATE_DATABASE, Request.DROP_DATABASE, Request.RENAME_DATABASE, Request.COMPACT})
#: Reads that are sent with a minimum position: all but those of names and sizes.
POSITIONED_READS = READS - {Request.LIST_DATABASES, Request.LIST_COLLECTIONS, Request.COLLECTION_STATS, Request.GET_DATABASE_STATS}
#: Writes that can be repeated without an `op_id`.
IDEMPOTENT_WRITES = frozenset(
    {
        Request.CREATE_CONSUMER,
        Request.ADVANCE_CONSUMER,
        Request.DROP_CONSUMER,
        Request.OPEN_CHANNEL,
        Request.CHANNEL_WRITE,
        Request.DROP_CHANNEL,
    }
)

_COLLECTION, _DATABASE = encode("collection"), encode("database")
_TIMEOUT, _OP_ID, _AFTER = encode("timeout_ms"), encode("op_id") + b"\xc4\x18", encode("after")
_TRACEPARENT = encode("traceparent")
_POSITION = struct.Struct(">BBQBQ")

Position = tuple[int, int]


def checked_position(value: Any) -> Position:
    """A list is accepted, as a position that was passed through JSON."""
    try:
        epoch, lsn = value
        _POSITION.pack(0, 0, epoch, 0, lsn)
    except (TypeError, ValueError, struct.error):
        raise invalid(f"a position must be a pair of unsigned integers, not {value!r}", "position") from None
    return epoch, lsn


class Begin:
    """The BEGIN of a transaction. The link sends it in front of the first statement, and stores its error."""

    payload = b""
    is_sent = False
    error: NexaError | None = None


class Call:
    """An operation. Used by the thread or task that created it; the link only reads it while sending."""

    # Class attributes, because most calls do not change them, which makes creating a call faster.
    names: tuple[str, ...] | None = None
    op_id: bytes | None = None
    option_count = 0
    options = b""
    attempts = 0
    #: The attempts that went to the wrong node or connection. They do not count against other limits.
    redirects = 0
    #: Those of them that went to the wrong cluster.
    moves = 0
    #: The only cluster that may get the next attempt; None: the owner of the database.
    cluster: Engine | None = None
    #: The database into which it renames something.
    destination: str | None = None
    #: An attempt failed on a member of a cluster, so another member may serve the next one.
    is_clustered = False
    #: The position that the last attempt required.
    after: Position | None = None
    #: Whether only a read had returned that position.
    follows_read = False
    first_sent_at = 0.0
    #: The result of `engine.slept` at that time.
    slept = 0.0
    deadline = 0.0
    wants_position = False
    is_write = False
    #: An earlier attempt of this write was lost after sending, so it may have been executed, whatever a later error says.
    is_in_doubt = False
    #: Whether it is a read from the connection's database without options.
    is_plain = False
    #: For requests that return their progress at the time limit: the node gets a time limit that is this much shorter.
    answer_ms = 0
    #: Whether the deadline is that of the first step only. The node gets no time limit, which would end the whole stream.
    is_stepwise = False
    #: Whether the call is included in `engine.in_flight`.
    is_counted = False
    #: Set for a statement of a transaction.
    begin: Begin | None = None
    preference = "primary"
    #: The caller's trace context.
    traceparent: str | None = None
    #: The listener that started a span for this call, and the span.
    span: tuple[Any, Any] | None = None

    def __init__(self, kind: int, database: str | None, collection: str | None, values: tuple[bytes, ...] = ()):
        # An error while sending would close the connection, so the names are checked here.
        if collection is not None and not isinstance(collection, str):
            raise invalid(f"the name of a collection must be a string, not {collection!r}", "collection")
        if database is not None and not isinstance(database, str):
            raise invalid(f"the name of a database must be a string, not {database!r}", "database")
        self.type = kind
        self.database = database
        self.collection = collection
        self.values = values

    def set_options(self, options: Mapping[str, Any]) -> None:
        packed = encode(options)
        check_options(options)
        if packed[0] > 0x8F:
            raise invalid("too many options for a request")
        self.option_count, self.options = packed[0] & 0x0F, packed[1:]


#: The first byte of a compact payload, by its number of elements.
COMPACT_HEADS = tuple(bytes((0x90 + count,)) for count in range(16))
#: Map headers, by the number of entries: up to 15 options, and what `payload` adds.
_MAPS = tuple(bytes((0x80 + count,) if count < 16 else (0xDE, 0, count)) for count in range(32))


def payload(call: Call, prefix: bytes | None, remaining_ms: int, op_id: bytes | None, after: Position | None) -> bytes:
    """The payload of a call. `prefix` is the encoded handle or name of the collection; None: the payload is a map."""
    count, values = call.option_count, call.values
    parts = [call.options]
    if remaining_ms:
        parts.append(timeouts.get(remaining_ms) or timeout_field(remaining_ms))
        count += 1
    if op_id is not None:
        parts.append(_OP_ID + op_id)
        count += 1
    if after is not None:
        parts.append(_AFTER + _POSITION.pack(0x92, 0xCF, after[0], 0xCF, after[1]))
        count += 1
    if call.traceparent is not None:
        parts.append(_TRACEPARENT + encode(call.traceparent))
        count += 1
    if prefix is not None:
        if count:
            return b"".join((COMPACT_HEADS[len(values) + 2], prefix, *values, _MAPS[count], *parts))
        return b"".join((COMPACT_HEADS[len(values) + 1], prefix, *values))
    if call.collection is not None:
        parts += (_COLLECTION, encode(call.collection))
        count += 1
    if call.database is not None:
        parts += (_DATABASE, encode(call.database))
        count += 1
    for name, value in zip(call.names or NAMES.get(call.type, ()), values, strict=True):
        parts += (encode(name), value)
        count += 1
    return b"".join((_MAPS[count], *parts))


#: A cache of encoded time limits.
timeouts: dict[int, bytes] = {}


def timeout_field(milliseconds: int) -> bytes:
    known = _TIMEOUT + encode(milliseconds)
    if len(timeouts) < 64:
        timeouts[milliseconds] = known
    return known


def array_header(count: int) -> bytes:
    """The array header for `count` values that are already encoded."""
    return COMPACT_HEADS[count] if count < 16 else b"\xdd" + count.to_bytes(4, "big")
