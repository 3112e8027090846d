"""The two ways to read MongoDB's changes, both limited to those that a majority has.

The oplog costs MongoDB a tenth of a change stream, which cannot deliver bulk writes as fast as they
are made. But its format is internal, and reading it needs a right that reveals all databases.

A position is a time of the oplog, not a resume token: it is short, can be compared, and survives
`dropDatabase`. Resuming there repeats the events of that time, which does no harm.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from pymongo.database import Database
from pymongo.errors import OperationFailure

from ..types import Document
from ._bson import RAW, fields
from ._events import Changes, Events
from ._report import Stop
from ._source import Source, time_of, timestamp_of

_HISTORY_LOST = 286
#: The codes with which MongoDB and Atlas refuse a read.
FORBIDDEN = (13, 8000)
#: MongoDB 8.0, the last version whose oplog was tested.
_WIRE_VERSION_MAX = 25
_BATCH_COUNT, _AWAIT_MS = 10_000, 200
#: Without `updateDescription`, no event is much larger than a document.
_AS_ENTRY = {"op": "$operationType", "ui": "$collectionUUID", "o": {"$ifNull": ["$fullDocument", "$documentKey"]}}
_ENTRY_FIELDS = dict.fromkeys(["op", "ns", "ui", "o", "o2", "ts", "prevOpTime"], 1)
#: The entries of a transaction before the one that commits it.
_UNCOMMITTED = [{"o.partialTxn": True}, {"o.prepare": True}]


@dataclass
class Batch:
    #: By the UUID of the collection.
    changes: dict[bytes, Changes]
    has_ddl: bool
    #: All earlier events are in this batch or before it.
    position: int
    #: More events may have that time, since all those of a transaction have one.
    is_partial: bool
    #: How far the source was ahead of `position`.
    behind_seconds: int
    #: The first batch of a cursor. The source may have been restarted or replaced before it.
    is_first: bool = False


def _history_lost() -> Stop:
    return Stop("MongoDB's oplog no longer has the migration's position: enlarge it with replSetResizeOplog, and pass --restart")


def _time_in(value: bytes) -> int:
    return int.from_bytes(value, "little")


def _responses(database: Database[Document], command: Document, collection: str) -> Iterator[tuple[dict[bytes, bytes], int]]:
    """The fields of each `cursor`, and the source's time. PyMongo's cursors would decode each event, and hide where a batch ends."""
    session = database.client.start_session(causal_consistency=False)
    with session:
        opened = database.command(command, session=session)
        more = {"getMore": opened["cursor"]["id"], "collection": collection, "batchSize": _BATCH_COUNT, "maxTimeMS": _AWAIT_MS}
        while True:
            response: Any = database.command(more, session=session, codec_options=RAW)
            yield fields(bytes(response["cursor"].raw)), time_of(response["operationTime"])


def _batch(events: Events, position: int, now: int, *, is_partial: bool = False) -> Batch:
    return Batch(*events.take(), position, is_partial, max((now >> 32) - (position >> 32), 0))


def change_stream(source: Source, databases: list[str], position: int) -> Iterator[Batch]:
    """Ends if the stream is invalidated. The stream of one database needs no rights on the others."""
    options: Document = {"startAtOperationTime": timestamp_of(position), "showExpandedEvents": True}
    if len(databases) == 1:
        database, stages = source.client[databases[0]], [{"$changeStream": options}]
    else:
        database = source.client.admin
        stages = [{"$changeStream": options | {"allChangesForCluster": True}}, {"$match": {"ns.db": {"$in": databases}}}]
    command = {"aggregate": 1, "pipeline": [*stages, {"$project": _AS_ENTRY}], "cursor": {"batchSize": 0}}
    events = Events(databases)
    try:
        for cursor, now in _responses(database, command, "$cmd.aggregate"):
            # A resume token is hexadecimal, and begins with the tag of a timestamp and its eight bytes.
            token = fields(cursor[b"postBatchResumeToken"])[b"_data"][4:]
            if not token.startswith(b"82") or list(events.add(cursor[b"nextBatch"])):
                raise Stop("this version of MongoDB has change events of an unknown format")
            position = max(position, int(token[2:18], 16))
            yield _batch(events, position, now, is_partial=bool(cursor[b"nextBatch"][4]))
            if not any(cursor[b"id"]):
                yield _batch(events, position + 1, now, is_partial=True)
                return
    except OperationFailure as error:
        if error.code in FORBIDDEN:
            raise Stop("MongoDB's user may not follow the changes: give it read on local, or readAnyDatabase for several databases") from None
        raise _history_lost() if error.code == _HISTORY_LOST else error from None


def has_oplog(source: Source) -> bool:
    """Whether the oplog has a known format, and the user may read it."""
    try:
        _find_entry(source, {}, {"ts": 1})
    except OperationFailure as error:
        if error.code not in FORBIDDEN:
            raise
        return False
    return bool(source.client.admin.command("hello")["maxWireVersion"] <= _WIRE_VERSION_MAX)


def _find_entry(source: Source, filters: Document, projection: Document) -> dict[bytes, bytes] | None:
    entry: Any = source.client.local.get_collection("oplog.rs", RAW).find_one(filters, projection)
    return None if entry is None else fields(bytes(entry.raw))


def oplog(source: Source, databases: list[str], position: int) -> Iterator[Batch]:
    """Tails the oplog. `$_requestResumeToken` makes each response tell how far the scan has come, also without a match."""
    commits = {"$or": [{"o.applyOps": {"$exists": True}}, {"o.commitTransaction": {"$exists": True}}], "op": "c", "$nor": _UNCOMMITTED}
    chosen = {"ns": {"$regex": f"^({'|'.join(map(re.escape, databases))})\\."}}
    command = {"find": "oplog.rs", "filter": {"ts": {"$gte": timestamp_of(position)}, "$or": [chosen, commits]}, "projection": _ENTRY_FIELDS}
    options = {"tailable": True, "awaitData": True, "batchSize": 0, "hint": {"$natural": 1}, "$_requestResumeToken": True}
    events, is_first = Events(databases), True
    for cursor, now in _responses(source.client.local, command | options | {"readConcern": {"level": "majority"}}, "oplog.rs"):
        # A cursor fails if the oplog is truncated past it, but starts at any later entry.
        if is_first and _time_in((_find_entry(source, {}, {"ts": 1}) or {})[b"ts"]) > position:
            raise _history_lost()
        is_first = False
        for commit in events.add(cursor[b"nextBatch"]):
            for time in _earlier_parts(source, commit):
                _add_operations(events, _entry_at(source, time, _ENTRY_FIELDS))
                # A part has up to 16 MiB, and a transaction any number of them.
                yield _batch(events, _time_in(commit[b"ts"]), now, is_partial=True)
            _add_operations(events, commit)
        position = max(position, _time_in(fields(cursor[b"postBatchResumeToken"])[b"ts"]))
        yield _batch(events, position, now)
        if not any(cursor[b"id"]):
            return


def _add_operations(events: Events, entry: dict[bytes, bytes]) -> None:
    if operations := fields(entry[b"o"]).get(b"applyOps"):
        for nested in events.add(operations):
            _add_operations(events, nested)


def _entry_at(source: Source, time: int, projection: Document) -> dict[bytes, bytes]:
    if (entry := _find_entry(source, {"ts": timestamp_of(time)}, projection)) is None:
        raise _history_lost()
    return entry


def _earlier_parts(source: Source, commit: dict[bytes, bytes]) -> list[int]:
    """The times of the entries that `commit` commits, oldest first. Only a large or prepared transaction has any."""
    times: list[int] = []
    entry = commit
    if fields(commit[b"o"]).keys() & {b"count", b"commitTransaction"}:
        while time := _time_in(fields(entry[b"prevOpTime"])[b"ts"]):
            times.append(time)
            entry = _entry_at(source, time, {"prevOpTime": 1})
    return times[::-1]
