"""The state of a connection without its socket: the requests in flight, and the bytes to send.

The id of a request in flight is never used for another request, and a response goes only to the request with its id. A
cancelled request keeps its id (as a tombstone) until its last response was received and dropped. So a cancelled request never
affects other responses or the connection. The owner makes sure that only one thread at a time uses a link.
"""

from __future__ import annotations

import re
import struct
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Generic, TypeVar, cast

from ..errors import ConnectionError, ProtocolError, server_error
from ..options import ClientOptions
from . import lz4
from .calls import COMPACT_HEADS, Begin, Call, Position, payload, timeouts
from .codec import decode, encode
from .frames import (
    COPY_BYTE_COUNT,
    FLAG_COMPRESSED,
    FLAG_REQUEST_ID,
    FLAG_SLOW_DOWN,
    FLAG_TOKEN,
    HEADER,
    HEADER_BYTE_COUNT,
    MAGIC,
    REQUEST_HEADER,
    VERSION,
    Framer,
)
from .messages import CHANGE_EVENT, DUPLICATE, ERROR, NOT_FOUND, OLDEST_NODE, STREAM_CHUNK, STREAM_START, SUCCESS, Request
from .retry import too_large

Reply = tuple[int, int, bytes | memoryview, Position | None]
"""Message type, flags, payload (still encoded), and the position that a write reached."""

Name = str | tuple[str, str]
"""A collection in the connection's database, or a pair with another database."""

W = TypeVar("W")

_ID = struct.Struct(">I")
_PREFIX = {
    FLAG_REQUEST_ID: _ID,
    FLAG_TOKEN: struct.Struct(">QQ"),
    FLAG_REQUEST_ID | FLAG_TOKEN: struct.Struct(">IQQ"),
}
#: The start of a response: magic, version, type and flags as one number; the length; the id.
_unpack_answer = struct.Struct(">QII").unpack_from
_unpack_position = struct.Struct(">QQ").unpack_from
_ANSWER_BYTE_COUNT = HEADER_BYTE_COUNT + _ID.size
#: That number for common final responses, with their type, their flags, and the number of bytes before the payload.
_USUAL = {
    int.from_bytes(HEADER.pack(MAGIC, VERSION, kind, flags, 0)[:8], "big"): (kind, flags, HEADER_BYTE_COUNT + _PREFIX[flags].size)
    for kind in (SUCCESS, ERROR, NOT_FOUND, DUPLICATE)
    for flags in (FLAG_REQUEST_ID, FLAG_REQUEST_ID | FLAG_TOKEN)
}
_CONTINUES = frozenset({STREAM_START, STREAM_CHUNK, CHANGE_EVENT})
_SUBSCRIBE = Request.SUBSCRIBE_CHANGES
_pack = REQUEST_HEADER.pack
#: The number of frames that a node may send after a stream was cancelled. With more, the connection is closed.
FLOOD_CHUNK_COUNT = 64
#: The greatest number of collections whose handles a connection stores.
_HANDLE_COUNT_MAX = 512
ID_MAX = 0xFFFF_FFFF


@dataclass(frozen=True)
class ServerInfo:
    """The information about a node from its response to CONNECT."""

    version: str
    node_id: str
    role: str
    leader: str | None
    epoch: int
    max_frame: int
    op_id_window_seconds: float
    #: Empty for a standalone node, and for a node without an id yet.
    cluster_id: str = ""
    has_directory: bool = False

    @staticmethod
    def of(answer: object) -> ServerInfo:
        if not isinstance(answer, dict):
            raise ProtocolError("the response to CONNECT is not a map")
        fields = cast("dict[str, Any]", answer)

        def text(name: str) -> str:
            return value if isinstance(value := fields.get(name), str) else ""

        def number(name: str, default: int) -> int:
            return value if isinstance(value := fields.get(name), int) else default

        return ServerInfo(
            version=text("version"),
            node_id=text("node_id"),
            role=text("role_in_cluster") or "single",
            leader=text("leader") or None,
            epoch=number("epoch", 0),
            max_frame=number("max_frame", 16 << 20),
            op_id_window_seconds=number("op_id_window_s", 0),
            cluster_id=text("cluster_id"),
            has_directory=fields.get("directory") is True,
        )


def check_version(version: str) -> None:
    """Every node that passes has all features that this client asks for."""
    if tuple(map(int, re.findall(r"\d{1,9}", version)[:3])) < OLDEST_NODE:
        oldest = ".".join(map(str, OLDEST_NODE))
        raise ProtocolError(f"the node has version {version or 'unknown'}, and this client needs {oldest} or later: upgrade the nodes first")


class Tombstone:
    """Replaces the waiter of a cancelled request."""

    __slots__ = ("frames",)

    def __init__(self) -> None:
        self.frames = 0


class Bind:
    """Waits for the handle of a collection."""

    __slots__ = ("key",)

    def __init__(self, key: Name):
        self.key = key


_OWN = frozenset({Tombstone, Bind, Begin})


class Link(Generic[W]):
    def __init__(self, options: ClientOptions):
        self.options = options
        self.framer = Framer(min(options.max_frame_bytes, 16 << 20))
        self.pending: dict[int, W | Tombstone | Bind | Begin] = {}
        self.info: ServerInfo | None = None
        self.has_lz4 = options.compress == "lz4"
        #: The node is not in a cluster, so it always has the positions that it returned.
        self.is_alone = True
        self.is_slowed = False
        #: The longest payload that the node accepts. It closes the connection after the header of a longer one.
        self.request_max = 16 << 20
        self._subscriptions: set[int] = set()
        self.next_id = 1
        self.prefixes: dict[Name | None, bytes] = {}
        #: Cancelled requests for which nothing could be sent at that time, for example in a destructor.
        self.orphans: deque[int] = deque()

    # CONNECT

    def greeting(self) -> bytes:
        options = self.options
        features = ["request_id", "token", "stream", "compact", "duplicate", "op_id", "guard", "traceparent", "transactions", "collation"]
        if self.has_lz4:
            features.append("lz4")
        if options.verbatim:
            features.append("verbatim")
        fields: dict[str, Any] = {
            "client": options.app_name or "nexadb-python",
            "version": "2",
            "dialect": "plain",
            "features": features,
            "database": options.database,
            "username": options.username,
            "password": options.password,
            "api_key": options.api_key,
        }
        body = encode({name: value for name, value in fields.items() if value is not None})
        return HEADER.pack(MAGIC, VERSION, Request.CONNECT, 0, len(body)) + body

    def greeted(self, data: bytes) -> ServerInfo | None:
        """Adds received bytes of the response to CONNECT. Returns its content when it is complete."""
        frames = self.framer.feed(data)
        if not frames:
            return None
        kind, flags, body = frames[0]
        if len(frames) > 1 or flags & ~FLAG_SLOW_DOWN:
            raise ProtocolError("the node sent unexpected data after the response to CONNECT")
        if kind == ERROR:
            raise server_error(decode(body))
        if kind != SUCCESS:
            raise ProtocolError(f"the response to CONNECT has the unexpected type 0x{kind:02x}")
        info = ServerInfo.of(decode(body))
        check_version(info.version)
        self.told(info)
        self.framer.limit = min(self.options.max_frame_bytes, info.max_frame)
        self.request_max = info.max_frame
        return info

    def told(self, info: ServerInfo) -> None:
        """Stores the information about the node, from this connection's CONNECT or a later one."""
        self.info = info
        self.is_alone = info.role == "single"

    # Requests

    def submit(self, call: Call, waiter: W, remaining_ms: int, op_id: bytes | None, after: Position | None) -> tuple[bytes, int]:
        """The frame of a call, whose response goes to `waiter`, and the id for cancelling it."""
        request_id = self.next_id
        if op_id is None and after is None and call.is_plain and request_id not in self.pending and request_id <= ID_MAX:
            # Most reads get here: all parts of the payload are already encoded.
            prefix, timeout = self.prefixes.get(call.collection), timeouts.get(remaining_ms)
            if prefix is not None and timeout is not None:
                body = b"".join((COMPACT_HEADS[len(call.values) + 2], prefix, *call.values, b"\x81", timeout))
                if len(body) + 4 <= self.request_max:
                    self.next_id = request_id + 1
                    self.pending[request_id] = waiter
                    return _pack(MAGIC, VERSION, call.type, FLAG_REQUEST_ID, len(body) + 4, request_id) + body, request_id
        return self._submit(call, waiter, remaining_ms, op_id, after)

    def _submit(self, call: Call, waiter: W, remaining_ms: int, op_id: bytes | None, after: Position | None) -> tuple[bytes, int]:
        prefix: bytes | None = None
        unbound: Name | None = None
        collection = call.collection
        if collection is not None and call.names is None:
            key = collection if call.database is None else (call.database, collection)
            prefix = self.prefixes.get(key)
            if prefix is None:
                unbound = key
                prefix = encode(collection) if call.database is None else None
        body = payload(call, prefix, remaining_ms, op_id, after)
        raw_count = len(body)
        flags = FLAG_TOKEN if call.wants_position else 0
        if self.has_lz4 and len(body) >= lz4.WORTHWHILE_BYTE_COUNT and (smaller := lz4.compressed(body)) is not None:
            body, flags = smaller, flags | FLAG_COMPRESSED
        byte_count = max(raw_count, len(body) + _ID.size)
        if byte_count > self.request_max:
            # Nothing of this link may have changed yet, because nothing is sent.
            raise too_large(call, byte_count, self.request_max)
        before = self._bind(unbound) if unbound is not None else b""
        if call.begin is not None and not call.begin.is_sent:
            before += self._begin(call.begin)
        request_id = self._take_id()
        self.pending[request_id] = waiter
        if call.type is _SUBSCRIBE:
            self._subscriptions.add(request_id)
        return before + self._frame(call.type, flags, request_id, body), request_id

    def _frame(self, kind: int, flags: int, request_id: int, body: bytes) -> bytes:
        return REQUEST_HEADER.pack(MAGIC, VERSION, kind, flags | FLAG_REQUEST_ID, len(body) + 4, request_id) + body

    def _free_id(self) -> int:
        request_id = self.next_id
        while request_id in self.pending or request_id > ID_MAX:
            request_id = request_id % ID_MAX + 1
        return request_id

    def _take_id(self) -> int:
        request_id = self._free_id()
        self.next_id = request_id + 1
        return request_id

    def _bind(self, key: Name) -> bytes:
        """The frame that requests the handle of a collection; empty if it is not needed.

        Until the handle arrives, the prefix is the name for the connection's own database. Requests to other databases are sent
        as maps.
        """
        database, collection = (None, key) if isinstance(key, str) else key
        if len(self.prefixes) >= _HANDLE_COUNT_MAX:
            return b""
        if database is None:
            self.prefixes[key] = encode(collection)
        elif any(isinstance(each, Bind) and each.key == key for each in self.pending.values()):
            return b""
        fields = {"collection": collection} if database is None else {"collection": collection, "database": database}
        request_id = self._take_id()
        self.pending[request_id] = Bind(key)
        return self._frame(Request.BIND, 0, request_id, encode(fields))

    def _begin(self, begin: Begin) -> bytes:
        begin.is_sent = True
        request_id = self._take_id()
        self.pending[request_id] = begin
        return self._frame(Request.BEGIN, 0, request_id, begin.payload)

    def abort(self, transaction: int) -> bytes:
        """The frame of an ABORT, whose response is dropped."""
        request_id = self._take_id()
        self.pending[request_id] = Tombstone()
        return self._frame(Request.ABORT, 0, request_id, encode({"txn": transaction}))

    def abandon(self, request_id: int) -> bytes:
        """Cancels a request, whose response will be dropped. Returns the frame that tells the node; it may be empty."""
        waiting = self.pending.get(request_id)
        if waiting is None or isinstance(waiting, (Tombstone, Bind, Begin)):
            return b""
        self.pending[request_id] = Tombstone()
        self._subscriptions.discard(request_id)
        cancel_id = self._take_id()
        self.pending[cancel_id] = Tombstone()
        return self._frame(Request.CANCEL, 0, cancel_id, encode({"request_id": request_id}))

    def abandon_orphans(self) -> bytes:
        frames = b""
        while self.orphans:
            frames += self.abandon(self.orphans.popleft())
        return frames

    def credit(self, stream: int, count: int) -> bytes:
        """Allows `count` more chunks. There is no response, so its id is not added to `pending`."""
        body = encode({"stream": stream, "credit": count})
        return self._frame(Request.CURSOR_CREDIT, 0, self._take_id(), body)

    def ping(self) -> bytes:
        """The frame of a PING, whose response only shows that the node is alive."""
        request_id = self._take_id()
        self.pending[request_id] = Tombstone()
        return self._frame(Request.PING, 0, request_id, encode({}))

    # Answers

    def receive(self, data: bytes) -> Iterator[tuple[W, Reply]]:
        """Yields the waiters with their responses. If a frame is invalid, the responses before it are yielded first.

        Responses without a waiter, such as a second one for the same request, are dropped.
        """
        start, end, pending = 0, len(data), self.pending
        if self.framer.is_between_frames and not self._subscriptions:
            # The fast path for common responses, without copying. After the first other frame, the framer splits the bytes.
            limit = self.framer.limit
            while end - start >= _ANSWER_BYTE_COUNT:
                head, length, request_id = _unpack_answer(data, start)
                usual = _USUAL.get(head)
                following = start + HEADER_BYTE_COUNT + length
                if usual is None or following > end or length > limit:
                    break
                kind, flags, before = usual
                waiter = pending.get(request_id)
                body = start + before
                if body > following or waiter is None or type(waiter) in _OWN:
                    break
                position = _unpack_position(data, start + _ANSWER_BYTE_COUNT) if flags & FLAG_TOKEN else None
                del pending[request_id]
                self.is_slowed = False
                start = following
                payload = data[body:following] if length <= COPY_BYTE_COUNT else memoryview(data)[body:following]
                yield cast(W, waiter), (kind, flags, payload, position)
            if start == end:
                return
            data = data[start:]
        for kind, flags, frame in self.framer.feed(data):
            if flags == FLAG_REQUEST_ID and kind < STREAM_START and len(frame) >= 4 and not self._subscriptions:
                (request_id,) = _ID.unpack_from(frame)
                waiter = pending.get(request_id)
                if waiter is not None and type(waiter) not in _OWN:
                    del pending[request_id]
                    self.is_slowed = False
                    yield cast(W, waiter), (kind, flags, frame[4:], None)
                    continue
            answered = self._take(kind, flags, frame)
            if answered is not None:
                yield answered

    def _take(self, kind: int, flags: int, body: bytes | memoryview) -> tuple[W, Reply] | None:
        """Handles any frame. Returns its waiter and the response, or None if there is no waiter."""
        request_id, position, body = self._unwrapped(kind, flags, body)
        self.is_slowed = flags & FLAG_SLOW_DOWN != 0
        if kind in _CONTINUES or (kind == SUCCESS and request_id in self._subscriptions):
            waiter = self.pending.get(request_id)
        else:
            waiter = self.pending.pop(request_id, None)
            self._subscriptions.discard(request_id)
        if isinstance(waiter, Tombstone):
            waiter.frames += 1
            if waiter.frames > FLOOD_CHUNK_COUNT:
                raise ConnectionError("the node continued a stream that was cancelled")
        elif isinstance(waiter, Bind):
            self._bound(waiter, kind, body)
        elif isinstance(waiter, Begin):
            waiter.error = server_error(decode(body)) if kind == ERROR else None
        elif waiter is not None:
            return waiter, (kind, flags, body, position)
        return None

    def _unwrapped(self, kind: int, flags: int, body: bytes | memoryview) -> tuple[int, Position | None, bytes | memoryview]:
        """Decodes the fields that the flags announce. Returns the request id, the position and the payload."""
        position: Position | None = None
        request_id = 0
        prefix = _PREFIX.get(flags & (FLAG_REQUEST_ID | FLAG_TOKEN))
        if prefix is not None:
            if len(body) < prefix.size:
                raise ProtocolError("the node sent a frame that is shorter than its flags require")
            numbers = prefix.unpack_from(body)
            body = body[prefix.size :]
            if flags & FLAG_REQUEST_ID:
                request_id = numbers[0]
            if flags & FLAG_TOKEN:
                position = (numbers[-2], numbers[-1])
        if request_id == 0:
            if kind == ERROR:
                raise ConnectionError(f"the node closed the connection: {server_error(decode(body))}")
            raise ProtocolError("the node sent a response without a request id")
        if flags & FLAG_COMPRESSED:
            if not self.has_lz4:
                raise ProtocolError("the node sent a compressed payload, which was not negotiated")
            body = lz4.decompressed(memoryview(body), self.framer.limit)
        return request_id, position, body

    def _bound(self, bind: Bind, kind: int, body: bytes | memoryview) -> None:
        handle = decode(body)
        if kind == SUCCESS and isinstance(handle, int) and handle >= 0:
            self.prefixes[bind.key] = encode(handle)

    @property
    def load(self) -> int:
        """The requests and streams that somebody still reads. Copies, because a caller may lack the connection's lock."""
        return sum(type(each) not in _OWN for each in self.pending.copy().values()) - len(self.orphans)

    def waiters(self) -> list[W]:
        return [each for each in self.pending.values() if not isinstance(each, (Tombstone, Bind, Begin))]
