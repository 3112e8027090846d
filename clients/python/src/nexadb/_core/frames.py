"""The frames of the NEXA protocol: constants, the header, and the splitting of received bytes into frames. Does no I/O.

    0   "NEXA"     magic            then, depending on the flags, in this order:
    4   u8         version 1        0x0001 REQUEST_ID  u32
    5   u8         message type     0x0002 TOKEN       u64 epoch, u64 LSN   (answers)
    6   u16        flags            0x0004 COMPRESSED  u32 raw length, LZ4 block
    8   u32        length of the rest

`Framer` never stores more than one incomplete frame, whose length is within the limit. It allocates memory only for received
bytes, not for the length in the header.
"""

from __future__ import annotations

import struct

from ..errors import ProtocolError
from .messages import RESPONSES

HEADER = struct.Struct(">4sBBHI")
HEADER_BYTE_COUNT = HEADER.size
REQUEST_HEADER = struct.Struct(">4sBBHII")
MAGIC, VERSION = b"NEXA", 1

FLAG_REQUEST_ID, FLAG_TOKEN, FLAG_COMPRESSED, FLAG_MORE, FLAG_SLOW_DOWN = 0x1, 0x2, 0x4, 0x8, 0x10
_FLAGS_MAX = FLAG_REQUEST_ID | FLAG_TOKEN | FLAG_COMPRESSED | FLAG_MORE | FLAG_SLOW_DOWN

Frame = tuple[int, int, bytes | memoryview]
"""Message type, flags, and all bytes after the header."""

#: Up to this size, copying bytes is faster than creating a view.
COPY_BYTE_COUNT = 1024


class Framer:
    """Splits received bytes into frames. `feed` returns the complete frames in order."""

    __slots__ = ("_have", "_need", "_parts", "is_between_frames", "limit")

    def __init__(self, limit: int):
        self.limit = limit
        #: Whether the next byte starts a frame.
        self.is_between_frames = True
        self._parts: list[bytes] = []
        self._have = 0
        self._need = HEADER_BYTE_COUNT

    def feed(self, data: bytes) -> list[Frame]:
        if self._parts:
            self._parts.append(data)
            self._have += len(data)
            if self._have < self._need:
                return []
            data = b"".join(self._parts)
            self._parts.clear()
        frames: list[Frame] = []
        start, end, limit, unpack = 0, len(data), self.limit, HEADER.unpack_from
        while end - start >= HEADER_BYTE_COUNT:
            magic, version, kind, flags, length = unpack(data, start)
            if magic != MAGIC or version != VERSION or length > limit or flags > _FLAGS_MAX or kind not in RESPONSES:
                raise self._problem(magic, version, kind, flags, length)
            body = start + HEADER_BYTE_COUNT
            if end - body < length:
                self._need = HEADER_BYTE_COUNT + length
                break
            start = body + length
            frames.append((kind, flags, data[body:start] if length <= COPY_BYTE_COUNT else memoryview(data)[body:start]))
        else:
            self._need = HEADER_BYTE_COUNT
        self.is_between_frames = start == end
        if start < end:
            self._parts.append(data[start:] if start else data)
            self._have = end - start
        return frames

    def _problem(self, magic: bytes, version: int, kind: int, flags: int, length: int) -> ProtocolError:
        if magic != MAGIC:
            return ProtocolError(f"the peer does not speak NEXA: it sent {magic!r} where a frame should begin")
        if version != VERSION:
            return ProtocolError(f"the peer speaks version {version} of NEXA, and this client version {VERSION}")
        if length > self.limit:
            return ProtocolError(f"the peer announced a frame of {length:,} bytes; the limit is {self.limit:,}")
        if kind not in RESPONSES:
            return ProtocolError(f"the peer sent a frame of type 0x{kind:02x}, which is not a response")
        return ProtocolError(f"the peer sent flags 0x{flags:04x} that were not negotiated")
