"""Reads the change stream on a thread, so that MongoDB prepares a batch while the last is applied.

A position is a time of the oplog, not a resume token: it is short, can be compared, and survives
`dropDatabase`. Resuming there repeats the events of that time, which does no harm.
"""

from __future__ import annotations

import itertools
import queue
import struct
import threading
import time
from collections import defaultdict
from dataclasses import dataclass
from typing import Any

from pymongo.errors import OperationFailure

from ..types import Document
from ._bson import RAW, fields
from ._report import Stop
from ._source import Source, time_of, timestamp_of

#: The types of a collection's events, and for each the BSON of its document, or else of its key.
Changes = tuple[list[str], list[bytes]]

_DOCUMENT_EVENTS = frozenset({"insert", "update", "replace", "delete"})
_LENGTH = struct.Struct("<i").unpack_from
_HISTORY_LOST = 286
_BATCH_COUNT, _AWAIT_MS = 10_000, 200
#: After a smaller batch the reader pauses, because few large batches cost all three sides less.
_SMALL_BYTE_COUNT, _PAUSE_SECONDS = 1 << 18, 0.05
#: Without `updateDescription`, no event is much larger than a document.
_PROJECTION = {"type": "$operationType", "uuid": "$collectionUUID", "document": {"$ifNull": ["$fullDocument", "$documentKey"]}}


@dataclass
class Batch:
    #: A BSON array of events with `_id` and the fields of `_PROJECTION`, in that order.
    events: bytes
    #: All earlier events are in this batch or before it.
    position: int
    #: When the source was at `position`, by the monotonic clock, to within a second.
    written_at: float
    #: The stream was opened again, perhaps after a failover that has rolled back DDL without an event.
    is_first: bool

    @property
    def is_empty(self) -> bool:
        return not self.events[4]

    def changes(self) -> dict[bytes | None, Changes]:
        """By the UUID of the collection. DDL is under None.

        Decoding the fields around a document would cost more than the document, so they are only
        cut out. A resume token is hexadecimal, and cannot contain what is searched for.
        """
        events, changes = self.events, defaultdict[bytes | None, Changes](lambda: ([], []))
        known: dict[bytes, tuple[str, Changes]] = {}
        end = 4
        while events[end]:
            start = events.index(0, end) + 1
            end = start + _LENGTH(events, start)[0]
            head_start = events.index(b"\x02type\0", start, end)
            head_end = events.find(b"\x03document\0", head_start, end)
            head = events[head_start : end - 1 if head_end < 0 else head_end]
            if head not in known:
                described = fields(bytes(4) + head + b"\0")
                kind = described[b"type"][4:-1].decode()
                known[head] = kind, changes[described[b"uuid"][5:] if kind in _DOCUMENT_EVENTS else None]
            kind, (kinds, documents) = known[head]
            kinds.append(kind)
            documents.append(events[head_end + 10 : end - 1] if head_end >= 0 else b"")
        return changes


def _time_in(token: bytes) -> int:
    """A resume token is hexadecimal, and begins with the tag of a timestamp and its eight bytes."""
    text = fields(token)[b"_data"][4:]
    if not text.startswith(b"82"):
        raise Stop("this version of MongoDB has resume tokens of an unknown format")
    return int(text[2:18], 16)


class Stream:
    def __init__(self, source: Source, databases: list[str], position: int):
        self._source, self._databases, self._position = source, databases, position
        self._batches: queue.Queue[Batch | BaseException] = queue.Queue(1)
        threading.Thread(target=self._run, name="change stream", daemon=True).start()

    def next(self, seconds: float) -> Batch | None:
        try:
            batch = self._batches.get(timeout=seconds)
        except queue.Empty:
            return None
        if isinstance(batch, OperationFailure) and batch.code == _HISTORY_LOST:
            raise Stop("MongoDB's oplog no longer has the migration's position: enlarge it with replSetResizeOplog, and pass --restart")
        if isinstance(batch, BaseException):
            raise batch
        return batch

    def _run(self) -> None:
        try:
            while True:
                self._source.retried(self._follow)
        except BaseException as error:
            self._batches.put(error)

    def _follow(self) -> None:
        """Returns if the stream was invalidated. The stream of one database needs no rights on the others."""
        options: Document = {"startAtOperationTime": timestamp_of(self._position), "showExpandedEvents": True}
        if len(self._databases) == 1:
            database, stages = self._source.client[self._databases[0]], [{"$changeStream": options}]
        else:
            database = self._source.client.admin
            stages = [{"$changeStream": options | {"allChangesForCluster": True}}, {"$match": {"ns.db": {"$in": self._databases}}}]
        # PyMongo's `watch` would decode each event, and hide where a batch ends.
        session = self._source.client.start_session(causal_consistency=False)
        with session:
            opened = database.command("aggregate", 1, pipeline=[*stages, {"$project": _PROJECTION}], cursor={"batchSize": 0}, session=session)
            more = {"getMore": opened["cursor"]["id"], "collection": "$cmd.aggregate", "batchSize": _BATCH_COUNT, "maxTimeMS": _AWAIT_MS}
            for number in itertools.count():
                reply: Any = database.command(more, session=session, codec_options=RAW)
                cursor = fields(bytes(reply["cursor"].raw))
                self._position = max(self._position, _time_in(cursor[b"postBatchResumeToken"]))
                behind = max((time_of(reply["operationTime"]) >> 32) - (self._position >> 32), 0)
                batch = Batch(cursor[b"nextBatch"], self._position, time.monotonic() - behind, number == 0)
                self._batches.put(batch)
                if not any(cursor[b"id"]):
                    self._position += 1
                    return
                if not batch.is_empty and len(batch.events) < _SMALL_BYTE_COUNT:
                    time.sleep(_PAUSE_SECONDS)
