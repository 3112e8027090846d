"""`AsyncBulkWriter`: sends many writes in few requests."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from types import TracebackType
from typing import Any, Generic, TypeVar

from .._core import requests
from .._core.arguments import packed_document
from .._core.batching import FRAME_OVERHEAD, Batcher, BulkResult, failed_items
from .._core.calls import array_header
from .._core.engine import clock
from .._core.operations import delete_operation, put_operation, update_operation, with_conditions
from .._core.process import detect_fork
from .._core.typed import Shape
from ..errors import ClosedError
from ..types import Filter, Key, Update
from .beside import Beside, Lock
from .runner import Runner

T = TypeVar("T")
log = logging.getLogger("nexadb")


class AsyncBulkWriter(Generic[T]):
    """Collects items and sends them in batches. A batch is sent when it has enough items or bytes, or after a time.

    Leaving the `with` block sends the remaining items. `result.acknowledged` is the number of the first unfinished item, so
    that an interrupted load can continue there. If `ordered`, the first failed item ends the writer with a BulkWriteError;
    otherwise `flush` raises the errors of all failed items. If a whole batch fails, the writer ends in any case. Batches are
    also sent in the background; if one fails there, the next call raises the error.
    """

    def __init__(
        self,
        runner: Runner,
        collection: str,
        database: str | None,
        *,
        ordered: bool,
        batch_size: int,
        batch_bytes: int,
        batch_ms: int,
        options: Mapping[str, Any],
        timeout_ms: int | None,
        shape: Shape[T] | None = None,
    ):
        self._shape = shape or Shape[T](None)
        self.result = BulkResult()
        self._runner, self._collection, self._database = runner, collection, database
        self._options: Any = {**options, "atomic": False, "ordered": ordered}
        self._is_ordered, self._timeout_ms = ordered, timeout_ms
        self._batcher = Batcher(batch_size, batch_bytes - FRAME_OVERHEAD, batch_ms / 1000)
        self._holds_documents = True
        self._told_errors = 0
        #: Held until a batch is answered, so that items are numbered in the order in which they are sent.
        self._lock = Lock()
        self._beside = Beside()
        self._is_watched = False
        self._process = detect_fork()
        self._failure: Exception | None = None

    @property
    def acknowledged(self) -> int:
        return self.result.acknowledged

    async def insert(self, document: T) -> None:
        await self._add(packed_document(self._shape.inserted(document)), is_document=True)

    async def put(self, key: Key, document: T, *, filters: Filter | None = None, if_match: int | None = None) -> None:
        """Stores a document, and replaces it if the key exists.

        `filters` and `if_match` are conditions on the stored document. If it does not meet them, the item fails with CONFLICT.
        """
        await self._add(with_conditions(put_operation(self._shape, key, document), self._shape, filters, if_match))

    async def update(
        self, key: Key, updates: Update, *, upsert: bool = False, filters: Filter | None = None, if_match: int | None = None
    ) -> None:
        await self._add(with_conditions(update_operation(self._shape, key, updates, upsert), self._shape, filters, if_match))

    async def delete(self, key: Key, *, filters: Filter | None = None, if_match: int | None = None) -> None:
        await self._add(with_conditions(delete_operation(self._shape, key), self._shape, filters, if_match))

    async def flush(self) -> BulkResult:
        """Sends the remaining items and returns the result of all items so far."""
        self._check_process()
        async with self._lock:
            self._raise_failure()
            await self._send_rest()
            if len(self.result.errors) > self._told_errors:
                self._told_errors = len(self.result.errors)
                raise failed_items(self.result)
            return self.result

    async def __aenter__(self) -> AsyncBulkWriter[T]:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        try:
            if error is None:
                await self.flush()
        finally:
            if self._process == detect_fork():
                self._beside.stop()

    async def _add(self, item: bytes, *, is_document: bool = False) -> None:
        self._check_process()
        async with self._lock:
            self._raise_failure()
            if is_document != self._holds_documents:
                await self._send_rest()
                self._holds_documents = is_document
            try:
                batch = self._batcher.add(item, clock())
                if batch is not None:
                    await self._send(batch)
            except BaseException as error:
                self._end(error)
                raise
            if not self._is_watched and len(self._batcher):
                self._beside.start(self._watch)
                self._is_watched = True

    async def _send_rest(self) -> None:
        try:
            if len(self._batcher):
                await self._send(self._batcher.close())
        except BaseException as error:
            # An interrupt can arrive after the items have left the batcher and before `_send`.
            self._end(error)
            raise

    async def _watch(self) -> None:
        """Sends each batch that has waited long enough, until no items are left."""
        try:
            await self._send_in_time()
        except BaseException:
            self._is_watched = False
            raise

    async def _send_in_time(self) -> None:
        while True:
            async with self._lock:
                seconds = self._batcher.due_in(clock())
                if seconds is None or self._failure is not None:
                    self._is_watched = False
                    return
                if seconds <= 0 or self._beside.is_ending:
                    batch = self._batcher.close()
                    try:
                        await self._send(batch)
                    except Exception as error:
                        # The next call raises the error, but there may be no further call.
                        log.warning("a bulk writer failed with a batch of %d items: %s", len(batch), error)
                    continue
            if not await self._beside.pause(seconds):
                return

    def _check_process(self) -> None:
        """A child process must not send the copied items, and the copied lock may never be released."""
        if self._process != detect_fork():
            raise ClosedError("this bulk writer belongs to the parent process: create another one in this process")

    def _raise_failure(self) -> None:
        if self._failure is not None:
            raise self._failure

    async def _send(self, batch: list[bytes]) -> None:
        engine = self._runner.engine
        packed = array_header(len(batch)) + b"".join(batch)
        build = requests.batch_write if self._holds_documents else requests.batch_write_operations
        try:
            call = engine.call(build(packed, self._options), self._collection, database=self._database)
            answer = engine.result(await self._runner.run(call, self._timeout_ms))
            self.result.take(len(batch), answer, self._is_ordered)
            if self._is_ordered and self.result.errors:
                self._told_errors = len(self.result.errors)
                raise failed_items(self.result)
        except BaseException as error:
            self._end(error)
            raise

    def _end(self, error: BaseException) -> None:
        """After an error it is unknown which items of the batch were written, so the writer cannot number further items."""
        self._failure = error if isinstance(error, Exception) else ClosedError("a batch of this bulk writer was abandoned")
