"""Change streams: converts events, and determines after which errors a stream continues. Pure functions."""

from __future__ import annotations

import random
from typing import TypeVar

from ..errors import ConnectionError, NexaError, ProtocolError, ServerError, TimeoutError
from ..types import ChangeEvent
from .codec import decode
from .typed import Shape
from .values import list_of, map_of, text_of

T = TypeVar("T")

_RESUMABLE = frozenset({"SUBSCRIPTION_LOST", "SHUTTING_DOWN", "OVERLOADED", "STALE_READ", "NOT_LEADER"})
_BACKOFF_MIN, _BACKOFF_MAX = 0.02, 2.0


def event_of(body: bytes | memoryview, shape: Shape[T]) -> ChangeEvent[T]:
    fields = map_of(decode(body))
    namespace, key, document = map_of(fields.get("ns")), map_of(fields.get("documentKey")), fields.get("fullDocument")
    token, epoch, lsn = fields.get("resume_token"), fields.get("epoch"), fields.get("lsn")
    if not isinstance(token, bytes):
        raise ProtocolError("the node sent a change event without a resume token")
    to, description, before = map_of(fields.get("to")), map_of(fields.get("updateDescription")), fields.get("fullDocumentBeforeChange")
    truncated = map(map_of, list_of(description.get("truncatedArrays")))
    return ChangeEvent(
        operation=str(fields.get("operationType", "")),
        database=str(namespace.get("db", "")),
        collection=str(namespace.get("coll", "")),
        key=key.get("_id"),
        document=None if document is None else shape.of(map_of(document)),
        updated_fields=description.get("updatedFields"),
        timestamp=float(fields.get("timestamp") or 0.0),
        resume_token=token,
        position=(epoch, lsn) if isinstance(epoch, int) and isinstance(lsn, int) else None,
        to=(str(to.get("db")), str(to.get("coll"))) if to else None,
        before=None if before is None else shape.of(map_of(before)),
        cause=text_of(fields.get("cause")),
        removed_fields=list_of(description.get("removedFields")),
        truncated_arrays={each["field"]: each["newSize"] for each in truncated if "field" in each and "newSize" in each},
    )


def subscription_token(answer: object) -> bytes | None:
    token = map_of(answer).get("resume_token")
    return token if isinstance(token, bytes) else None


def consumer_token(answer: object) -> bytes:
    token = subscription_token(answer)
    if token is None:
        raise ProtocolError("the node sent a consumer without a resume token")
    return token


def is_stale(error: NexaError) -> bool:
    """Whether the node has stopped receiving changes. The read preference might select it again."""
    return isinstance(error, ServerError) and error.details.get("reason") == "stale"


def is_resumable(error: NexaError) -> bool:
    if isinstance(error, ServerError):
        return error.code in _RESUMABLE
    is_protocol = isinstance(error, ProtocolError) or isinstance(error.__cause__, ProtocolError)
    return isinstance(error, (ConnectionError, TimeoutError)) and not is_protocol


def backoff(failures: int, rng: random.Random) -> float:
    most: float = min(_BACKOFF_MAX, _BACKOFF_MIN * 2 ** min(failures - 1, 10))
    return rng.uniform(most / 2, most)
