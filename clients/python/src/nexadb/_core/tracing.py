"""The W3C trace context that requests carry, so that the node's spans join the caller's trace."""

from __future__ import annotations

import re
from collections.abc import Generator
from contextlib import contextmanager
from contextvars import ContextVar

#: A later version may append fields, which the node does not read.
_TRACEPARENT = re.compile(r"00-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}\Z|(?!00)[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}(?=-|\Z)")

_current: ContextVar[str | None] = ContextVar("nexadb_traceparent", default=None)
current_traceparent = _current.get


@contextmanager
def trace_context(traceparent: str | None) -> Generator[None, None, None]:
    """Sends `traceparent` with the operations that this thread or task starts within the block.

    None and malformed values are ignored, so the header of an incoming request can be passed as it is.
    """
    found = None if traceparent is None else _TRACEPARENT.match(traceparent)
    token = _current.set(None if found is None else found[0])
    try:
        yield
    finally:
        _current.reset(token)
