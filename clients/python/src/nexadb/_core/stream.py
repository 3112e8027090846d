"""The unread frames of a result that is sent as a stream, and the number of chunks that the node may still send. Does no I/O.

The node may send two chunks in advance, and one more for each chunk that was read. If it sends far more than that, the stream
ends with a ProtocolError, so that it cannot use up the memory.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Any, cast

from ..errors import ProtocolError
from .codec import decode
from .link import FLOOD_CHUNK_COUNT, Reply
from .messages import CHANGE_EVENT, STREAM_CHUNK, STREAM_END, STREAM_START

#: The number of chunks that a node sends before the first credit.
INITIAL_CREDIT = 2


class StreamState:
    __slots__ = ("_allowed", "_replies", "excess_max", "is_complete", "stream", "taken")

    def __init__(self, excess_max: int = FLOOD_CHUNK_COUNT):
        self._replies: deque[Reply] = deque()
        self._allowed = INITIAL_CREDIT
        self.excess_max = excess_max
        self.stream: int | None = None
        self.taken = 0
        #: Whether the last frame was received; it may still be unread.
        self.is_complete = False

    def __bool__(self) -> bool:
        """Whether `take` can return a frame."""
        return bool(self._replies)

    def deliver(self, reply: Reply) -> None:
        kind = reply[0]
        if kind == STREAM_START:
            fields = decode(reply[2])
            stream = cast("dict[str, Any]", fields).get("stream") if isinstance(fields, dict) else None
            if not isinstance(stream, int):
                raise ProtocolError("the node started a stream without an id")
            self.stream = stream
            return
        if kind == STREAM_CHUNK:
            self._allowed -= 1
            if self._allowed < -self.excess_max:
                raise ProtocolError("the node exceeded the credit of a stream")
        elif kind != CHANGE_EVENT:
            self.is_complete = True
        self._replies.append(reply)

    @property
    def backlog(self) -> int:
        return len(self._replies)

    @property
    def is_ahead(self) -> bool:
        """Whether the node sent more than it is allowed to, so that reading from the socket has to stop."""
        return self._allowed < -INITIAL_CREDIT

    def take(self) -> tuple[Reply, bool]:
        """The next frame, and whether the node may now send another chunk."""
        reply = self._replies.popleft()
        if reply[0] == STREAM_CHUNK and self.stream is not None:
            self._allowed += 1
            return reply, not self.is_complete
        return reply, False

    def documents(self, reply: Reply, decoder: Callable[[bytes | memoryview], Any] = decode) -> list[dict[str, Any]] | None:
        """The documents in a frame; None at the end. Error frames are handled by the caller."""
        kind, _, body, _ = reply
        if kind == STREAM_END:
            return None
        value = decoder(body)
        if kind == STREAM_CHUNK and isinstance(value, dict):
            value = cast("dict[str, Any]", value).get("documents")
        if not isinstance(value, list):
            raise ProtocolError("the response is not an array of documents")
        return cast("list[dict[str, Any]]", value)
