"""Reads changes on a thread, so that MongoDB prepares a batch while the last is applied."""

from __future__ import annotations

import queue
import threading
import time
from collections.abc import Iterator

from pymongo.errors import OperationFailure

from ._feeds import FORBIDDEN, Batch, change_stream, has_oplog, oplog
from ._report import warn
from ._source import Source

#: After a smaller batch the reader pauses, because few large batches cost all three sides less.
_SMALL_COUNT, _SMALL_BYTE_COUNT, _PAUSE_SECONDS = 1000, 1 << 18, 0.05


def _is_small(batch: Batch) -> bool:
    count = sum(len(each.documents) for each in batch.changes.values())
    return 0 < count < _SMALL_COUNT and sum(sum(map(len, each.documents)) for each in batch.changes.values()) < _SMALL_BYTE_COUNT


class Stream:
    def __init__(self, source: Source, databases: list[str], position: int):
        self._source, self._databases, self._position = source, databases, position
        self._batches: queue.Queue[tuple[Batch, float] | BaseException] = queue.Queue(1)
        threading.Thread(target=self._run, name="changes", daemon=True).start()

    def next(self, seconds: float) -> tuple[Batch, float] | None:
        """A batch, and when the source was at its position, by the monotonic clock and to within a second."""
        try:
            item = self._batches.get(timeout=seconds)
        except queue.Empty:
            return None
        if isinstance(item, BaseException):
            raise item
        return item

    def _run(self) -> None:
        try:
            while True:
                self._source.retried(self._follow)
        except BaseException as error:
            self._batches.put(error)

    def _follow(self) -> None:
        if self._source.may_use_oplog and has_oplog(self._source):
            try:
                return self._read(oplog(self._source, self._databases, self._position))
            except OperationFailure as error:
                if error.code not in FORBIDDEN:
                    raise
                warn("MongoDB's user may no longer read the oplog: following a change stream")
        self._read(change_stream(self._source, self._databases, self._position))

    def _read(self, batches: Iterator[Batch]) -> None:
        for number, batch in enumerate(batches):
            batch.is_first = number == 0
            self._position, is_small = batch.position, _is_small(batch)
            self._batches.put((batch, time.monotonic() - batch.behind_seconds))
            if is_small:
                time.sleep(_PAUSE_SECONDS)
