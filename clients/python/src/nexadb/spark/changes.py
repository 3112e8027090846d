"""A change stream that tells how far it has read the log, also where no event concerns it."""

from __future__ import annotations

from collections.abc import Iterator

from .._core.arguments import packed_selection, watch_fields
from .._core.codec import decode_exactly
from .._core.engine import clock
from .._core.typed import Shape
from .._core.values import map_of
from .._sync.client import NexaClient
from .._sync.watch import ChangeStream
from ..errors import MovedError, ServerError, TimeoutError
from ..types import ChangeEvent, Document
from .options import StreamReadOptions

#: The node sends heartbeats on a tick of 250 ms, so this asks for one on every idle tick.
_HEARTBEAT_MS = 100
#: After the first time of silence the stream moves to another node, and after the second it fails.
_SILENCE_SECONDS, OUTAGE_SECONDS = 10.0, 120.0
_ADVICE = {
    "HISTORY_LOST": (
        "no node's log reaches back to the position of the query. Copy the collection again and start with a new checkpoint. "
        "The option 'consumer' retains the log for a query"
    ),
    "MOVED": "the database has moved since the position of the query. Copy the collection again and start with a new checkpoint",
    "TOKEN_LOST": "the position of the query is from another cluster, or from before a restore. Start with a new checkpoint",
}


def explained(error: ServerError) -> ServerError:
    return type(error)(error.code, f"{_ADVICE[error.code]} ({error})", error.details) if error.code in _ADVICE else error


class Changes(ChangeStream[Document]):
    """The events of the options' collection after a token, with exactly decoded documents."""

    def __init__(self, client: NexaClient, options: StreamReadOptions, token: bytes, projection: Document | None, has_before: bool):
        given = {"collection": options.target.collection} | watch_fields(options.operations or None, token, None, has_before)
        selection = packed_selection(options.filter or None, None, projection)
        super().__init__(client._runner, given, _HEARTBEAT_MS, Shape[Document](None), None, selection=selection)
        self._silence_seconds = _SILENCE_SECONDS
        #: The position after the last event that `until` has yielded, or a later one before the next event.
        self.token = token
        #: `until` has yielded all events up to this LSN.
        self.complete_lsn = -1
        self.byte_count = 0
        #: Received, but not yet yielded.
        self._next: Document | None = None
        self._heartbeat_token: bytes | None = None

    def until(self, lsn: int) -> Iterator[tuple[bytes, Document]]:
        """The events up to an LSN as the node sends them, each with a token that precedes it. A later call continues."""
        while self.complete_lsn < lsn:
            event = self._receive()
            at, token = event["lsn"], event["resume_token"]
            self.complete_lsn = max(self.complete_lsn, at - 1)
            if event["operationType"] == "heartbeat":
                # A single heartbeat may come from the middle of a log record.
                if token == self._heartbeat_token:
                    self.complete_lsn = max(self.complete_lsn, at)
                self._next, self.token, self._heartbeat_token = None, token, token
            elif at <= lsn:
                before, self._next, self.token = self.token, None, token
                yield before, event

    def check_cluster(self) -> None:
        """Raises if the client's positions now come from another cluster than the events."""
        if self._cluster not in (None, self._runner.router.owner(None).engine):
            raise MovedError("MOVED", _ADVICE["MOVED"])

    def _follow(self, error: MovedError) -> float:
        """Offsets compare LSNs, so all events of a query must come from one cluster's log."""
        if "resume_token" in error.details or error.details.get("history"):
            raise error
        return super()._follow(error)

    def _receive(self) -> Document:
        deadline = clock() + OUTAGE_SECONDS
        while self._next is None:
            if clock() >= deadline:
                raise TimeoutError(f"no node has served the change stream for {OUTAGE_SECONDS:.0f} s")
            try:
                self._step(deadline)
            except ServerError as error:
                raise explained(error) from None
        return self._next

    def _event(self, body: bytes | memoryview) -> ChangeEvent[Document]:
        """Sees the heartbeats too, which the stream does not return."""
        self._next = event = map_of(decode_exactly(body))
        self.byte_count += len(body)
        return ChangeEvent(event["operationType"], "", "", None, None, None, 0.0, event["resume_token"], None)
