# Written by tools/make_sync.py from _async/channel_writer.py: change that file.
"""`ChannelWriter`: writes the records of a source exactly once, on an ingest channel."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from types import TracebackType
from typing import Any, Generic, TypeVar

from .._core.arguments import checked_name, packed_document
from .._core.channels import OFFSET_BYTE_COUNT_MAX, ChannelBatcher, Operation, Rejected, check_offset
from .._core.codec import encode
from .._core.engine import clock
from .._core.operations import CREATE_PREFIX, delete_operation, put_operation, update_operation, with_conditions, with_field
from .._core.process import detect_fork
from .._core.typed import Shape
from ..errors import ClosedError, invalid
from ..types import Filter, Key, Update
from .beside import Beside, Lock
from .channel_pipeline import Pipeline

T = TypeVar("T")
log = logging.getLogger("nexadb")
#: How often an idle writer looks for responses.
_POLL_SECONDS = 0.05


class ChannelWriter(Generic[T]):
    """Created by `collection.channel(name)`, for one thread or task at a time.

    Add the items of a source's record, then call `advance` with its offset. Each batch commits
    atomically with its last offset. A failed batch ends the writer, and later calls raise its error:
    open the channel again and continue after its `offset`. A call that rejects its own arguments adds
    nothing, and the writer stays usable.

    `collection` names another collection of the database, to which the type of this one does not apply.
    """

    def __init__(self, name: str, collection: str, shape: Shape[T], batcher: ChannelBatcher, pipeline: Pipeline, *, has_dead_letters: bool):
        self.name = name
        self._collection, self._shape, self._untyped = collection, shape, shape.untyped()
        self._batcher, self._pipeline, self._has_dead_letters = batcher, pipeline, has_dead_letters
        #: Protects the pipeline and the open batch, which the background work also uses.
        self._lock = Lock()
        self._beside = Beside()
        self._is_watched = self._is_closed = False
        self._process = detect_fork()
        self._failure: Exception | None = None

    @property
    def offset(self) -> str | None:
        """The last acknowledged offset; None if the channel has never committed one."""
        return self._pipeline.progress.offset

    @property
    def written(self) -> int:
        """The items that the channel has written since its creation, up to `offset`."""
        return self._pipeline.progress.written

    @property
    def rejected(self) -> int:
        """The dead letters that the channel has written since its creation, up to `offset`."""
        return self._pipeline.progress.rejected

    def insert(self, document: T | Mapping[str, Any], *, collection: str | None = None) -> None:
        if collection is None or collection == self._collection:
            self._add(packed_document(self._shape.inserted(document)))
        else:
            self._add_operation(CREATE_PREFIX + packed_document(document), collection)

    def put(
        self,
        key: Key,
        document: T | Mapping[str, Any],
        *,
        filters: Filter | None = None,
        if_match: int | None = None,
        collection: str | None = None,
    ) -> None:
        """Stores a document, and replaces it if the key exists. `filters` and `if_match` are conditions on the stored one."""
        self._add_operation(put_operation(self._shape_of(collection), key, document), collection, filters, if_match)

    def update(
        self,
        key: Key,
        updates: Update,
        *,
        upsert: bool = False,
        filters: Filter | None = None,
        if_match: int | None = None,
        collection: str | None = None,
    ) -> None:
        """Without `upsert`, the item is rejected if the document is missing."""
        self._add_operation(update_operation(self._shape_of(collection), key, updates, upsert), collection, filters, if_match)

    def delete(self, key: Key, *, filters: Filter | None = None, if_match: int | None = None, collection: str | None = None) -> None:
        """Without a condition, it succeeds even if the document is missing."""
        self._add_operation(delete_operation(self._shape_of(collection), key), collection, filters, if_match)

    def reject(self, record: object, reason: str) -> None:
        """Adds a dead letter for a record that cannot be turned into a write, such as bytes that do not parse."""
        if not self._has_dead_letters:
            raise invalid("reject() needs a channel that was opened with dead_letters", "dead_letters")
        if not isinstance(reason, str):
            raise invalid(f"the reason must be a string, not a {type(reason).__name__}", "reason")
        self._add(Rejected(encode({"record": record, "error": reason})))

    def advance(self, offset: str) -> None:
        """States that all items so far came from the source up to `offset`. Only then can they be sent."""
        if type(offset) is not str or not offset.isascii() or len(offset) > OFFSET_BYTE_COUNT_MAX:
            check_offset(offset)
        self._check_process()
        with self._lock:
            if self._failure is not None:
                raise self._failure
            try:
                for batch in self._batcher.advance(offset, clock()):
                    self._pipeline.send(batch)
                if not self._is_watched:
                    self._beside.start(self._watch)
                    self._is_watched = True
            except BaseException as error:
                self._end(error)
                self._beside.stop()
                raise

    def flush(self) -> None:
        """Commits everything up to the last `advance`, and waits for the acknowledgement. Later items stay."""
        self._check_process()
        with self._lock:
            if self._failure is not None:
                raise self._failure
            try:
                for batch in self._batcher.close():
                    self._pipeline.send(batch)
                self._pipeline.drain()
            except BaseException as error:
                self._end(error)
                self._beside.stop()
                raise

    def close(self) -> None:
        """Flushes and ends the writer; the channel keeps its offset. Items after the last `advance` are an error."""
        if self._is_closed:
            return
        try:
            self.flush()
        finally:
            self._stop()
        if count := len(self._batcher.record):
            raise invalid(f"the channel is committed up to the last advance(), and the items after it were not written: {count}")

    def __enter__(self) -> ChannelWriter[T]:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        """After an exception no further batch is started. Those in flight may still commit."""
        if error is None:
            self.close()
        else:
            self._stop()

    def _shape_of(self, collection: str | None) -> Shape[Any]:
        return self._shape if collection is None or collection == self._collection else self._untyped

    def _add_operation(self, operation: bytes, collection: str | None, filters: Filter | None = None, if_match: int | None = None) -> None:
        operation = with_conditions(operation, self._shape_of(collection), filters, if_match)
        if collection is not None:
            operation = with_field(operation, "collection", encode(checked_name("collection", collection)))
        self._add(Operation(operation))

    def _add(self, item: bytes) -> None:
        if self._failure is not None:
            raise self._failure
        self._batcher.add(item)

    def _watch(self) -> None:
        """Sends each batch that has waited long enough and takes responses, until nothing is left."""
        while True:
            with self._lock:
                seconds = self._work()
                if seconds is None:
                    self._is_watched = False
                    return
            if not self._beside.pause(seconds):
                return

    def _work(self) -> float | None:
        """Returns the seconds until more may be due, or None if nothing is left."""
        if self._failure is not None:
            return None
        try:
            seconds = self._batcher.due_in(clock())
            if seconds is not None and (seconds <= 0 or self._beside.is_ending):
                for batch in self._batcher.close():
                    self._pipeline.send(batch)
            (self._pipeline.drain() if self._beside.is_ending else self._pipeline.poll())
        except BaseException as error:
            # The next call raises the error, but there may be no further call.
            if self._failure is None:
                log.warning("the writer of the channel %r failed: %r", self.name, error)
            self._end(error)
            if not isinstance(error, Exception):
                raise
            return None
        seconds = self._batcher.due_in(clock())
        if self._pipeline.is_empty:
            return seconds
        return _POLL_SECONDS if seconds is None else min(seconds, _POLL_SECONDS)

    def _check_process(self) -> None:
        """A child process must not send the copied items, and the copied lock may never be released."""
        if self._process != detect_fork():
            raise ClosedError("this channel writer belongs to the parent process: open the channel in this process")

    def _end(self, error: BaseException) -> None:
        """The caller holds the lock."""
        if self._failure is None:
            self._failure = error if isinstance(error, Exception) else ClosedError("this channel writer was interrupted")
        self._pipeline.abandon()

    def _stop(self) -> None:
        """Takes no lock, so that an exception is not delayed by a batch that is being repeated."""
        self._is_closed = True
        if self._failure is None:
            self._failure = ClosedError("this channel writer was closed")
        if self._process == detect_fork():
            self._beside.stop()
            # Once there is a failure, only work that already holds the lock can use the pipeline.
            if not self._lock.locked():
                self._pipeline.abandon()
