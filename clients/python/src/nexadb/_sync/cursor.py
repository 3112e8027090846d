# Written by tools/make_sync.py from _async/cursor.py: change that file.
"""`Cursor`: the documents of a query, in chunks."""

from __future__ import annotations

from collections.abc import Iterator
from types import TracebackType
from typing import Any, Generic, TypeVar

from .._core.arguments import documents_of, row_of
from .._core.calls import Call
from .._core.codec import decode, decode_exactly
from .._core.engine import clock
from .._core.link import Reply
from .._core.messages import ERROR, SUCCESS, Request
from .._core.retry import Sent, midway
from .._core.typed import Shape
from .._frames import require
from ..errors import ClosedError, invalid
from ..types import Document
from .connection import Expired, Sink
from .runner import Runner

T = TypeVar("T")


class Cursor(Generic[T]):
    """Iterate over it, or call `to_list`. The node sends a few chunks in advance; all documents are from the same snapshot.

    The cursor closes itself after the last document. If you stop earlier, close it or use it in a `with` block, so that the
    node can free its memory at once.
    """

    _sink: Sink | None = None
    _closed_message = "this cursor was closed"
    #: Set when the cursor is read as a data frame, whose timestamps have nanoseconds.
    _is_exact = False

    def __init__(self, runner: Runner, call: Call, timeout_ms: int | None, shape: Shape[T]):
        self._runner, self._call, self._timeout_ms, self._shape = runner, call, timeout_ms, shape
        call.is_stepwise = True
        self._chunk: list[Document] = []
        self._place = 0
        self._is_started = self._is_over = self._is_closed = False
        runner.adopt(self._close)

    def __iter__(self) -> Cursor[T]:
        return self

    def __next__(self) -> T:
        while self._place >= len(self._chunk):
            if self._is_closed:
                raise ClosedError(self._closed_message)
            if self._is_over:
                raise StopIteration
            self._advance()
        document = self._chunk[self._place]
        self._place += 1
        return self._shape.of(row_of(document))

    def next(self) -> T | None:
        """The next document, or None at the end."""
        try:
            return self.__next__()
        except StopIteration:
            return None

    def to_list(self, limit: int | None = None) -> list[T]:
        """All remaining documents, or the next `limit` of them."""
        if limit is not None and limit < 0:
            raise invalid(f"limit must not be negative, not {limit}", "limit")
        found: list[T] = []
        try:
            while limit is None or len(found) < limit:
                found.append(self.__next__())
        except StopIteration:
            pass
        except BaseException:
            # A later call would silently skip the documents in `found`.
            self._close(self._closed_message)
            raise
        return found

    def to_arrow(self, schema: Any = None) -> Any:
        """All documents as a `pyarrow.Table`. Needs the extra `arrow`.

        `schema` selects the columns and their types; by default they are inferred from all documents.
        A value that its column cannot hold exactly raises SchemaError.
        """
        from .._frames import reading

        with self:
            if schema is not None:
                schema = reading.checked_schema(schema)
            parts: list[Any] = []
            while chunk := self._next_exact_chunk():
                parts.append(chunk if schema is None else reading.record_batch(chunk, schema, is_given=True))
        return reading.table(parts, is_pipeline=self._call.type != Request.QUERY) if schema is None else reading.joined(parts, schema)

    def to_pandas(self, schema: Any = None) -> Any:
        """Like `to_arrow`, as a `pandas.DataFrame` with Arrow-backed columns. Needs the extra `pandas`."""
        require("pandas", "pandas")
        require("pyarrow", "pandas")
        from .._frames import reading

        return reading.data_frame(self.to_arrow(schema))

    def arrow_batches(self, schema: Any) -> Iterator[Any]:
        """Like `to_arrow`, as one `pyarrow.RecordBatch` for each chunk, so that memory use is bounded."""
        from .._frames import reading

        with self:
            schema = reading.checked_schema(schema)
            while chunk := self._next_exact_chunk():
                yield reading.record_batch(chunk, schema, is_given=True)

    def _next_exact_chunk(self) -> list[Document]:
        """The next documents as `decode_exactly` returns them; empty at the end."""
        if self._is_started and not self._is_exact:
            raise invalid("a data frame needs a cursor that has not been read", "cursor")
        from .._frames.originals import note_source

        if not self._is_exact and self._call.collection is not None:
            note_source(self._runner.engine, (self._call.database, self._call.collection))
        self._is_exact = True
        while not self._chunk:
            if self._is_closed:
                raise ClosedError(self._closed_message)
            if self._is_over:
                break
            self._advance()
        chunk, self._chunk = self._chunk, []
        return [row_of(each) for each in chunk]

    def close(self) -> None:
        """Drops the remaining documents. Further calls do nothing."""
        self._close(self._closed_message)

    def _close(self, message: str) -> None:
        self._is_closed, self._closed_message = True, message
        self._chunk, self._place = [], 0
        if self._sink is not None:
            self._sink.close()
            self._sink = None

    def __enter__(self) -> Cursor[T]:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self.close()

    def __del__(self) -> None:
        if self._sink is not None:
            self._sink.orphan()

    def _advance(self) -> None:
        """Reads the next chunk."""
        try:
            if not self._is_started:
                self._is_started = True
                sink, reply = self._runner.open_stream(self._call, self._timeout_ms)
                self._sink = sink
                if self._is_closed:
                    raise ClosedError(self._closed_message)
            elif self._sink is not None:
                reply = self._sink.next(self._runner.engine.deadline(self._timeout_ms, clock()))
            else:
                raise ClosedError("this cursor has already failed")
            self._take(reply)
        except Expired:
            self.close()
            raise self._runner.engine.timed_out(self._call) from None
        except Sent as error:
            self.close()
            self._runner.report(error)
            raise midway(error) from error.__cause__
        except BaseException as error:
            self.close()
            self._runner.report(error)
            raise

    def _take(self, reply: Reply) -> None:
        self._place = 0
        if reply[0] == ERROR:
            raise self._runner.engine.refusal(reply)
        decoder = decode_exactly if self._is_exact else decode
        if reply[0] == SUCCESS or self._sink is None:
            self._chunk, self._is_over, self._sink = documents_of(decoder(reply[2])), True, None
            return
        documents = self._sink.state.documents(reply, decoder)
        self._chunk = documents or []
        if documents is None:
            self._is_over, self._sink = True, None
