"""The calls that wait because their connection has `max-streams` open streams. Does no I/O.

Only the node knows whether a result needs a stream, so every call is sent, and one that the node
refuses joins the queue. When a stream ends, the first call is admitted and sent again. It holds the
free slot until it leaves, so a call that fails or needs no stream passes the slot on.
"""

from __future__ import annotations

import logging
import re
from collections import OrderedDict
from collections.abc import Container
from typing import Any

from ..errors import NexaError, OverloadedError

log = logging.getLogger("nexadb")
#: A longer wait is logged, because the streams may belong to the very task that waits.
WARNING_SECONDS = 5.0
_REFUSAL = re.compile(r"at most ([0-9]+) streams \(max-streams\)")
_ADVICE = "close cursors that are no longer read, or raise the node's max-streams"


def stream_limit(error: NexaError) -> int:
    """The node's `max-streams` if that is why it refused a call, otherwise 0."""
    found = _REFUSAL.search(str(error)) if isinstance(error, OverloadedError) else None
    return int(found[1]) if found else 0


def no_free_stream(limit: int) -> NexaError:
    return OverloadedError("OVERLOADED", f"timed out waiting for one of the connection's {limit} streams (max-streams): {_ADVICE}")


class StreamQueue:
    def __init__(self, pending: Container[int]):
        #: Waiters in the order of their first refusal.
        self.waiting: OrderedDict[Any, None] = OrderedDict()
        self._admitted: set[Any] = set()
        #: A stream is open, even if cancelled, for as long as the link has its request id pending.
        self._pending = pending
        self._streams: set[int] = set()
        self._limit = 0
        self._has_warned = False

    def started(self, request_id: int) -> None:
        self._streams = self._open_streams() | {request_id}

    def join(self, waiter: object, limit: int, *, is_first: bool) -> None:
        self._limit = limit
        self.waiting[waiter] = None
        self.waiting.move_to_end(waiter, last=not is_first)

    def leave(self, waiter: object) -> None:
        self.waiting.pop(waiter, None)
        self._admitted.discard(waiter)

    def admit(self) -> list[Any]:
        """Removes and returns the waiters for which a slot is free."""
        free = self._limit - len(self._open_streams()) - len(self._admitted)
        admitted = [self.waiting.popitem(last=False)[0] for _ in range(min(free, len(self.waiting)))]
        self._admitted.update(admitted)
        return admitted

    def warn(self) -> None:
        if not self._has_warned:
            self._has_warned = True
            log.warning("a read has waited %.0f s for one of %d streams (max-streams): %s", WARNING_SECONDS, self._limit, _ADVICE)

    def _open_streams(self) -> set[int]:
        return {each for each in self._streams if each in self._pending}
