# Written by tools/make_sync.py from _async/cursors.py: change that file.
"""Cursors: the batches of a query, pipeline or change stream."""

from __future__ import annotations

from typing import Any, cast

from bson import Int64

from ..._core.calls import Call
from ..._core.engine import clock
from ..._core.link import Reply
from ..._core.messages import ERROR, SUCCESS
from ..._sync.cursor import Cursor
from ..._sync.watch import ChangeStream
from ...errors import ClosedError
from ...types import ChangeEvent, Document
from .._changes import Subscription, token_of
from .._commands import count_in
from .._errors import CURSOR_KILLED, CURSOR_NOT_FOUND, failure
from .context import Context, Source

#: The sizes of MongoDB's batches.
FIRST_BATCH_COUNT, _BATCH_BYTE_COUNT = 101, 16 << 20
_AWAIT_MS, _HEARTBEAT_MS = 1000, 5000
_EXHAUSTED = Int64(0)


class Rows(Cursor[Document]):
    def __init__(self, context: Context, call: Call):
        super().__init__(context.runner, call, context.timeout_ms, cast("Any", None))
        self._decoder = context.backend.decoder
        self._byte_count = 0

    def _take(self, reply: Reply) -> None:
        if reply[0] == ERROR:
            raise self._runner.engine.refusal(reply)
        self._byte_count += len(reply[2])
        is_whole = reply[0] == SUCCESS or self._sink is None
        documents = self._decoder(reply[2]) if is_whole or self._sink is None else self._sink.state.documents(reply, self._decoder)
        self._chunk = self._chunk[self._place :] + (documents or [])
        self._place = 0
        if is_whole or documents is None:
            self._is_over, self._sink = True, None

    def batch(self, size: int | None, wait_ms: int | None) -> tuple[Document, bool]:
        if self._is_closed:
            raise ClosedError(self._closed_message)
        self._byte_count = 0
        # Reads beyond the batch, so that the last one is known to be the last.
        while not self._is_over and self._byte_count < _BATCH_BYTE_COUNT and (size is None or len(self._chunk) - self._place <= size):
            self._advance()
        documents = self._chunk[self._place : None if size is None else self._place + size]
        self._place += len(documents)
        return {"documents": documents}, not self._is_over or self._place < len(self._chunk)


class Changes(ChangeStream[Any]):
    def __init__(self, context: Context, subscription: Subscription):
        shape, preference = cast("Any", None), cast("Any", context.preference)
        super().__init__(
            context.runner,
            subscription.fields,
            _HEARTBEAT_MS,
            shape,
            preference,
            selection=subscription.selection,
            timeout_ms=context.timeout_ms,
        )
        self._subscription, self._decoder = subscription, context.backend.decoder

    def _event(self, body: bytes | memoryview) -> ChangeEvent[Any]:
        """Its `document` is the whole event."""
        fields = self._decoder(body)
        return ChangeEvent(fields["operationType"], "", "", None, fields, None, 0.0, fields["resume_token"], None)

    def batch(self, size: int | None, wait_ms: int | None) -> tuple[Document, bool]:
        """Has one change at most, which bounds its size. PyMongo asks for the next without a round trip."""
        if not self._has_begun:
            self.open()
        events: list[Document] = []
        until = clock() + (_AWAIT_MS if wait_ms is None else wait_ms) / 1000
        while size != 0 and (change := self.next(max(round((until - clock()) * 1000), 0))) is not None:
            events = self._subscription.events(cast("Document", change.document), self._decoder)
            if events or self._subscription.is_over or clock() >= until:
                break
        return {"documents": events, "postBatchResumeToken": token_of(self.resume_token or b"")}, not self._subscription.is_over


def exhausted(namespace: str, documents: list[Document]) -> Document:
    """The response for a result that is complete."""
    return {"cursor": {"id": _EXHAUSTED, "ns": namespace, "firstBatch": documents}}


def first_batch(context: Context, source: Source, size: int | None, namespace: str) -> Document:
    cursor_id = _EXHAUSTED
    try:
        fields, has_more = source.batch(size, None)
        if has_more and not context.command.get("singleBatch"):
            cursor_id = context.backend.register(source)
    finally:
        if not cursor_id:
            source.close()
    return {"cursor": {"id": cursor_id, "ns": namespace, "firstBatch": fields.pop("documents"), **fields}}


def get_more(context: Context) -> Document:
    command = context.command
    cursor_id, has_more = command["getMore"], False
    source = context.backend.cursors.get(cursor_id)
    if source is None:
        raise failure(CURSOR_NOT_FOUND, f"cursor id {cursor_id} not found")
    try:
        wait_ms = context.timeout_ms and min(context.timeout_ms, count_in(command, "maxTimeMS") or _AWAIT_MS)
        fields, has_more = source.batch(count_in(command, "batchSize") or None, wait_ms)
    except ClosedError as error:
        raise failure(CURSOR_KILLED, str(error)) from None
    finally:
        if not has_more:
            context.backend.close_cursor(cursor_id)
    namespace = f"{context.database}.{command.get('collection')}"
    return {"cursor": {"id": cursor_id if has_more else _EXHAUSTED, "ns": namespace, "nextBatch": fields.pop("documents"), **fields}}


def kill_cursors(context: Context) -> Document:
    cursor_ids = context.command.get("cursors", ())
    killed = [each for each in cursor_ids if context.backend.close_cursor(each)]
    missing = [each for each in cursor_ids if each not in killed]
    return {"cursorsKilled": killed, "cursorsNotFound": missing, "cursorsAlive": [], "cursorsUnknown": []}


COMMANDS = {"getmore": get_more, "killcursors": kill_cursors}
