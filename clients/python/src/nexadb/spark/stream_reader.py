"""The source of a streaming query: the change stream of a collection.

The driver follows the stream without its documents, and cuts it into spans. A span is a resume
token and a number of events, and one task reads it. Committed events are the same on every node, so
a span always has the same rows. The offset at the end of a micro-batch lists its spans, because
Spark does not store where the first micro-batch starts.

    {"token": hex, "events": the number so far, "spans": [[hex, count, LSN], ...], "selection": hash}
"""

from __future__ import annotations

import hashlib
import itertools
import time
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from typing import Any, cast

from .._core import requests
from .._core.changes import consumer_token
from .._core.codec import Timestamp, encode
from .._core.engine import clock
from .._core.values import map_of
from .._frames import require
from .._frames.reading import record_batch
from .._sync.client import NexaClient
from ..errors import ConfigurationError, HistoryLostError, NexaError, ServerError
from ..types import Document
from .api import arrow_schema, datasource, retyped, stored_schema, types
from .changes import Changes, explained
from .options import StreamReadOptions
from .reader import projection_of
from .retry import retried

streaming = require("pyspark.sql.streaming.datasource", "spark")

#: The columns that describe an event, with the names of their types.
_EVENT_COLUMNS = {
    "_operation": "string",
    "_sequence": "long",
    "_lsn": "long",
    "_timestamp": "timestamp",
    "_before": "struct",
    "_renamed_to": "string",
}
#: Without events, the offset moves this often, so that it stays within the retained log. Each move
#: is an empty micro-batch, whose commit may itself write to the log.
IDLE_ADVANCE_SECONDS = 60.0
#: Spark asks for an offset every 10 ms while there is no new one.
_IDLE_PAUSE_SECONDS = 0.1
#: A task converts its events when they have this size, even if they are fewer than `batchSize`.
_CHUNK_BYTES_MAX = 16 << 20


@dataclass
class Span(datasource.InputPartition):  # type: ignore[misc]
    token: bytes
    #: The number of its first event in the query.
    sequence: int
    count: int
    #: Of its last event.
    lsn: int


class StreamReader(datasource.DataSourceStreamReader, streaming.SupportsTriggerAvailableNow):  # type: ignore[misc, name-defined]
    """One lives on the driver for a run of the query. The tasks get another, which never plans."""

    def __init__(self, options: StreamReadOptions, schema: Any):
        for field in schema:
            if _EVENT_COLUMNS.get(field.name, field.dataType.typeName()) != field.dataType.typeName():
                raise ConfigurationError(f"the column '{field.name}' must have the type {_EVENT_COLUMNS[field.name]}")
        self._options, self._arrow_schema, self._stored_schema = options, arrow_schema(schema), stored_schema(schema)
        record_batch([], self._stored_schema)
        self._has_before = "_before" in schema.names
        before = schema["_before"].dataType if self._has_before else types.StructType()
        self._projection = projection_of(["_id", *(name for name in schema.names if name not in _EVENT_COLUMNS), *before.names])
        self._selection = hashlib.blake2b(encode([options.target.collection, options.filter, options.operations]), digest_size=8).hexdigest()
        self._opened: NexaClient | None = None
        self._changes: Changes | None = None
        self._initial: Document | None = None
        #: The offset that `_changes` continues, and the time at which one last moved.
        self._latest: Document | None = None
        self._moved_at = -IDLE_ADVANCE_SECONDS
        self._final_lsn: int | None = None

    # On the driver

    def initialOffset(self) -> Document:
        self._initial = self._initial or self._offset(retried(self._first_token), 0, [])
        return self._initial

    def getDefaultReadLimit(self) -> Any:
        return streaming.ReadMaxRows(self._options.events_max)

    def prepareForTriggerAvailableNow(self) -> None:
        self._final_lsn = retried(self._last_lsn)

    def latestOffset(self, start: Document, limit: Any) -> Document:
        lsn = retried(self._last_lsn) if self._final_lsn is None else self._final_lsn
        changes = self._follow(start)
        changes.check_cluster()
        span_max = -(-self._options.events_max // self._options.partitions)
        spans: list[list[Any]] = []
        for index, (token, event) in enumerate(itertools.islice(changes.until(lsn), getattr(limit, "max_rows", None))):
            if index % span_max == 0:
                spans.append([token.hex(), 0, 0])
            spans[-1][1:] = index % span_max + 1, event["lsn"]
        if spans or (changes.token.hex() != start["token"] and clock() >= self._moved_at + IDLE_ADVANCE_SECONDS):
            start, self._moved_at = self._offset(changes.token, start["events"] + sum(each[1] for each in spans), spans), clock()
        else:
            time.sleep(_IDLE_PAUSE_SECONDS)
        self._latest = start
        return start

    def partitions(self, start: Document, end: Document) -> list[Span]:
        if start == end or not end["spans"]:
            return []
        if end["selection"] != self._selection:
            raise ConfigurationError(
                "the checkpoint has an unfinished micro-batch with another collection, 'filter' or 'operations': "
                "finish it with the earlier options, for example with the trigger availableNow"
            )
        counts = [count for _, count, _ in end["spans"]]
        firsts = itertools.accumulate(counts, initial=end["events"] - sum(counts) + 1)
        return [Span(bytes.fromhex(token), first, count, lsn) for (token, count, lsn), first in zip(end["spans"], firsts, strict=False)]

    def commit(self, end: Document) -> None:
        if (name := self._options.consumer) is not None:
            token = bytes.fromhex(end["token"])
            # After a restart, Spark commits before it asks for an offset.
            if self._changes is None:
                retried(lambda: self._consumer_token(name, token))
            retried(lambda: self._client().advance_consumer(name, resume_after=token))

    def stop(self) -> None:
        if self._changes is not None:
            self._changes.close()
        if self._opened is not None:
            self._opened.close()

    def _client(self) -> NexaClient:
        self._opened = self._opened or self._options.target.client()
        return self._opened

    def _offset(self, token: bytes, events: int, spans: list[list[Any]]) -> Document:
        return {"token": token.hex(), "events": events, "spans": spans, "selection": self._selection}

    def _follow(self, start: Document) -> Changes:
        if self._changes is None or start != self._latest:
            token, name = bytes.fromhex(start["token"]), self._options.consumer
            if self._changes is not None:
                self._changes.close()
            if name is not None:
                retried(lambda: self._consumer_token(name, token))
            self._changes = Changes(self._client(), self._options, token, {"_id": 1}, has_before=False)
        return self._changes

    def _last_lsn(self) -> int:
        """A position that includes every acknowledged write, and that no failover takes back."""
        client = self._client()
        message = requests.read(encode("position"), {"read_concern": "linearizable"})
        # Only a read that a follower could serve asks for its position.
        position = client._runner.run(client._engine.call(message, self._options.target.collection, preference="primaryPreferred"))[3]
        assert position is not None
        return position[1]

    def _first_token(self) -> bytes:
        client, start, name = self._client(), self._options.start, self._options.consumer
        if name is not None and any(each["name"] == name for each in client.list_consumers()):
            return self._consumer_token(name, None)
        if start == "latest":
            # A stream of a misspelled collection would wait for ever.
            client.collection_stats(self._options.target.collection, scan=False)
        if isinstance(start, str):
            try:
                with client.watch(after=(0, 0) if start == "earliest" else None, read_preference="primaryPreferred") as stream:
                    start = cast(bytes, stream.resume_token)
            except HistoryLostError as error:
                start = cast(bytes, error.details["resume_token"])
        if name is None:
            return start
        self._consumer_token(name, start)
        # Unlike `start`, the consumer's own token ties the stream's acknowledgements to its collection.
        return self._consumer_token(name, None)

    def _consumer_token(self, name: str, token: bytes | None) -> bytes:
        """Creates the consumer at the token unless it exists, and returns its position."""
        try:
            return consumer_token(self._client()._map(requests.create_consumer({"name": name, "resume_after": token})))
        except ServerError as error:
            raise explained(error) from None

    # In a task

    def read(self, partition: Span) -> Iterator[Any]:
        options = self._options
        with (
            options.target.client() as client,
            closing(Changes(client, options, partition.token, self._projection, self._has_before)) as changes,
        ):
            rows: list[Document] = []
            count = converted_bytes = 0
            for count, (_, event) in enumerate(itertools.islice(changes.until(partition.lsn), partition.count), 1):
                rows.append(_row(event, partition.sequence + count - 1))
                if count == partition.count or len(rows) >= options.batch_size or changes.byte_count - converted_bytes >= _CHUNK_BYTES_MAX:
                    batch = record_batch(rows, self._stored_schema, is_given=True)
                    yield batch if self._stored_schema == self._arrow_schema else retyped(batch, self._arrow_schema)
                    rows, converted_bytes = [], changes.byte_count
        if count != partition.count:
            raise NexaError(f"the log has {count} of the {partition.count} events that the checkpoint lists up to LSN {partition.lsn}")


def _row(event: Document, sequence: int) -> Document:
    operation, key, to = event["operationType"], map_of(event.get("documentKey")), map_of(event.get("to"))
    if operation in ("insert", "update") and "fullDocument" not in event:
        raise NexaError(f"the event of document {key.get('_id')!r} exceeds the node's max-frame: select fewer columns, or raise that")
    seconds, microseconds = divmod(round(event["timestamp"] * 1e6), 10**6)
    return {
        **event.get("fullDocument", key),
        "_operation": operation,
        "_sequence": sequence,
        "_lsn": event["lsn"],
        "_timestamp": Timestamp(seconds, microseconds * 1000),
        "_before": event.get("fullDocumentBeforeChange"),
        "_renamed_to": f"{to['db']}.{to['coll']}" if to else None,
    }
