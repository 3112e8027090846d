"""The reads that a node refused because a connection has `max-streams` open streams. Does no I/O.

Only the first is retried, because the node runs a query up to its first chunk before it refuses it:
at once, then with a backoff. The streams may belong to tasks that wait here, so after two refused
retries it asks for an overflow connection. See "Streams" in clients/conformance/README.md.
"""

from __future__ import annotations

import asyncio
import random
import threading
from collections import OrderedDict
from typing import Generic, TypeVar

from ..errors import NexaError, OverloadedError
from .retry import backoff

#: The limit of connections to a node beyond `pool_size`.
OVERFLOW_MAX = 64

E = TypeVar("E", asyncio.Event, threading.Event)


def is_stream_limit(error: NexaError) -> bool:
    return isinstance(error, OverloadedError) and "max-streams" in str(error)


class StreamQueue(Generic[E]):
    """FIFO. Safe for threads."""

    def __init__(self) -> None:
        self.places: OrderedDict[Place[E], None] = OrderedDict()
        self._lock = threading.RLock()

    def join(self, place: Place[E]) -> bool:
        """Returns whether `place` is the first. If it is queued already, it keeps its position."""
        with self._lock:
            self.places[place] = None
            return next(iter(self.places)) is place

    def leave(self, place: Place[E]) -> None:
        with self._lock:
            self.places.pop(place, None)
            if self.places:
                next(iter(self.places)).became_first.set()


class Place(Generic[E]):
    """One read in a queue."""

    def __init__(self, refusal: NexaError, became_first: E):
        self.became_first: E = became_first
        self._refusal, self._retries = str(refusal), 0

    @property
    def is_stalled(self) -> bool:
        return self._retries > 1

    def pause(self, rng: random.Random) -> float:
        """The seconds until the next retry of the first read."""
        return backoff(self._retries, 0.02, 1.0, rng) if self._retries else 0.0

    def retry(self, now: float, deadline: float) -> None:
        """Counts a retry, or raises if there is no time for it."""
        if now >= deadline:
            raise self.timed_out()
        self._retries += 1

    def timed_out(self) -> NexaError:
        return OverloadedError(
            "OVERLOADED",
            f"timed out waiting for a stream: {self._refusal}, and a client at most {OVERFLOW_MAX} connections beyond poolSize."
            " Close cursors that are no longer read, or raise either setting",
        )
