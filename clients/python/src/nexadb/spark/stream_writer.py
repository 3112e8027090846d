"""The exactly-once sink of a streaming query: a two-phase commit on one ingest channel.

Spark repeats tasks and micro-batches, and promises neither the order of their rows nor their
partitions. A task therefore cannot tell which of its rows an earlier attempt has written, and
writes none: it stages them. Spark picks one attempt of each task, and the driver copies the batches
of those to the channel, without decoding them.

The first of these batches commits the name of that choice, the plan, in the channel's offset. From
then on every driver completes this plan and discards the rows of its own run. It fails instead if
their number differs, because Spark would then record other rows as written than the channel has.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from typing import Any

from .._core import requests
from .._core.channels import Batch
from .._core.engine import clock
from .._frames import require
from .._sync.channel_writer import ChannelWriter
from .._sync.client import NexaClient
from .._sync.collection import Collection
from ..errors import ChannelFencedError, ConfigurationError, NexaError, NotFoundError, ServerError
from ..types import Document
from .api import datasource
from .items import Items
from .options import StreamWriteOptions
from .retry import retried
from .staging import COLLECTION, Attempt, Staging

_CHANNEL_PREFIX = "spark-"


@dataclass
class Staged(datasource.WriterCommitMessage):  # type: ignore[misc]
    #: Spark tells only the tasks.
    query: str
    attempt: Attempt


@dataclass(frozen=True)
class Offset:
    """The channel has `done` of the `total` batches of this micro-batch, and all earlier micro-batches."""

    micro_batch: int
    done: int
    total: int
    rows: int
    plan: str
    #: A hash of the checkpoint's location.
    checkpoint: str | None

    @staticmethod
    def parse(text: str | None) -> Offset | None:
        """None if the channel has no offset, or that of another program."""
        try:
            return Offset(**json.loads(text or ""))
        except (ValueError, TypeError):
            return None

    def __str__(self) -> str:
        return json.dumps(asdict(self), separators=(",", ":"))


def is_begun(offset: Offset | None, micro_batch: int, channel: str) -> bool:
    """Whether the channel has a plan for this micro-batch. Raises an error if it and the checkpoint disagree."""
    if offset is None or (offset.micro_batch == micro_batch - 1 and offset.done == offset.total):
        return False
    if offset.micro_batch == micro_batch:
        return True
    if offset.micro_batch > micro_batch:
        cause = "the checkpoint was restored from an older copy, or the query runs twice. To write the rows since then again"
    else:
        cause = "a restore of the database, or a failover without w=majority, has lost rows. To continue without them"
    raise NexaError(f"Spark is at micro-batch {micro_batch}, and the channel '{channel}' at {offset.micro_batch}: {cause}, drop the channel")


class StreamWriter(datasource.DataSourceStreamArrowWriter):  # type: ignore[misc]
    """Spark creates one for the tasks of each micro-batch, and another for its commit."""

    def __init__(self, options: StreamWriteOptions, schema: Any):
        self._target, self._dead_letters = options.rows.target, options.dead_letters
        if COLLECTION in (self._target.collection, self._dead_letters):
            raise ConfigurationError(f"the collection '{COLLECTION}' is reserved for staged rows")
        self._items, self._keep_first_run = Items(options, schema), options.keep_first_run
        self._checkpoint = options.checkpoint and _digest(options.checkpoint.rstrip("/"))
        self._is_idempotent = self._items.layout.key is not None and not options.increment

    def write(self, iterator: Iterator[Any]) -> Staged:
        task = require("pyspark", "spark").TaskContext.get()
        return self.stage(task.getLocalProperty("sql.streaming.queryId"), int(task.getLocalProperty("streaming.sql.batchId")), iterator)

    def stage(self, query: str, micro_batch: int, record_batches: Iterable[Any]) -> Staged:
        with self._client() as client:
            batches = self._items.batches(record_batches, retried(lambda: _max_frame(client)))
            return Staged(query, Staging(client, query, micro_batch).write(batches))

    def commit(self, messages: list[Staged], batchId: int) -> None:
        """Spark runs at least one task, even for a micro-batch without rows."""
        query, attempts = messages[0].query, [each.attempt for each in messages if each.attempt.batch_count]
        total, rows = sum(each.batch_count for each in attempts), sum(each.row_count for each in attempts)
        offset = Offset(batchId, 0, total, rows, _plan(messages), self._checkpoint)
        with self._client() as client:
            collection, staging = client.collection(self._target.collection), Staging(client, query, batchId)
            if batchId == 0:
                self._check_new_query(collection, _CHANNEL_PREFIX + query)
            with retried(lambda: collection.channel(_CHANNEL_PREFIX + query, dead_letters=self._dead_letters)) as channel:
                committed = Offset.parse(channel.offset)
                if is_begun(committed, batchId, channel.name) and committed is not None:
                    offset = committed
                    if offset.rows != rows and batchId != self._keep_first_run:
                        raise _other_rows(offset, rows, channel.name)
                    attempts = staging.load_plan(offset.plan) if offset.done < offset.total else []
                elif attempts:
                    staging.save_plan(offset.plan, attempts)
                else:
                    channel.advance(str(offset))
                self._copy(staging.read(attempts, offset.done), channel, offset)
            staging.clear()

    def abort(self, messages: list[Staged | None], batchId: int) -> None:
        """Discards the staged rows, unless a failed commit has begun to write them."""
        staged = [each for each in messages if each is not None]
        if not staged:
            return
        name = _CHANNEL_PREFIX + staged[0].query
        # An error here would hide the one that caused the abort.
        with suppress(NexaError), self._client() as client:
            collection = client.collection(self._target.collection)
            if len(staged) == len(messages) and name in _offsets(collection):
                # Opening the channel fences the batches that the commit left in flight.
                with collection.channel(name) as channel:
                    if (offset := Offset.parse(channel.offset)) and offset.plan == _plan(staged):
                        return
            Staging(client, staged[0].query, batchId).discard([_plan(staged), *(each.attempt.name for each in staged)])

    def _client(self) -> NexaClient:
        return self._target.client(read_preference="primary", read_concern="linearizable")

    def _check_new_query(self, collection: Collection[Document], name: str) -> None:
        """A query whose checkpoint was deleted has a new id, and may read its source from the start."""
        if self._is_idempotent or self._checkpoint is None:
            return
        for other, offset in retried(lambda: _offsets(collection)).items():
            if other != name and offset is not None and offset.checkpoint == self._checkpoint:
                raise NexaError(
                    f"the query has a new checkpoint, but an earlier one in the same location has written micro-batches up to "
                    f"{offset.micro_batch} to '{collection.name}'. Restore that checkpoint. To start again, and write a second time "
                    f"what the source repeats, drop the channel '{other}' or use another location"
                )

    def _copy(self, batches: Iterable[dict[str, bytes]], channel: ChannelWriter[Document], offset: Offset) -> None:
        try:
            for done, arrays in enumerate(batches, offset.done + 1):
                channel._pipeline.send(Batch(str(replace(offset, done=done)), arrays))
            channel.flush()
        except ChannelFencedError as error:
            message = f"another run of this query has opened the channel '{channel.name}', or it was dropped: {error}"
            raise ChannelFencedError(error.code, message, error.details) from None
        except ServerError as error:
            if "index" not in error.details:
                raise
            advice = "Restart the query with the option 'deadLetters', or after changing the collection to accept the row"
            raise type(error)(error.code, f"a row of micro-batch {offset.micro_batch} was rejected: {error}. {advice}", error.details) from None


def _other_rows(first: Offset, rows: int, channel: str) -> NexaError:
    return NexaError(
        f"micro-batch {first.micro_batch} has {rows} rows, but had {first.rows} in its first run, which is partly or wholly written: "
        f"the source or the query has changed. To complete the first run and discard these rows, restart the query with the option "
        f"keepFirstRun={first.micro_batch}. To write these rows in addition to what is written, drop the channel '{channel}'"
    )


def _max_frame(client: NexaClient) -> int:
    owner = client._runner.locate(None)
    owner.connect()
    return owner._connection(owner.engine.call(requests.ping()), clock()).link.request_max


def _offsets(collection: Collection[Document]) -> dict[str, Offset | None]:
    try:
        return {each["name"]: Offset.parse(each["source_offset"]) for each in collection.list_channels()}
    except NotFoundError:
        return {}


def _plan(messages: list[Staged]) -> str:
    return _digest(" ".join(each.attempt.name for each in messages))


def _digest(text: str) -> str:
    return hashlib.blake2b(text.encode(), digest_size=8).hexdigest()
