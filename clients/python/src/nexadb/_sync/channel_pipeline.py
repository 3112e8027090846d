# Written by tools/make_sync.py from _async/channel_pipeline.py: change that file.
"""Sends the batches of an ingest channel without waiting for each response.

Batches in flight share one connection, on which the node executes them in order, and their
responses are taken in that order. If the oldest fails, the attempts behind it are abandoned and all
are repeated one at a time (go-back-N). So a batch is repeated only after its predecessor was
acknowledged, and the first error is that of the earliest batch.
"""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from .._core.calls import Call
from .._core.channels import Batch, Progress
from .._core.engine import clock
from .._core.link import Reply
from .._core.messages import ERROR
from .._core.stream import StreamState
from ..errors import ChannelGapError, ClosedError, NexaError
from .connection import Connection, Expired, Sink
from .runner import Runner

#: A response that has arrived is still read after the time limit, for example in a process that was suspended.
_LATE_READ_SECONDS = 0.05
#: After this time `poll` waits for a response, because only a waiting reader detects a silent node.
_OVERDUE_SECONDS = 1.0
_ROLLED_BACK = "a failover rolled back acknowledged batches: the channel must be opened again, to continue from its offset"


@dataclass
class _Pending:
    call: Call
    started: float
    #: Whether it was sent before its predecessor was acknowledged, so that CHANNEL_GAP proves no rollback.
    is_early: bool
    #: None if the batch has to be sent again.
    sink: Sink | None = None


class Pipeline:
    """Not safe for concurrent calls. After an error, only `abandon` may be called."""

    def __init__(self, runner: Runner, progress: Progress, build: Callable[[int, Batch], Call], count_max: int, timeout_ms: int | None):
        self.progress = progress
        self._runner, self._build, self._count_max, self._timeout_ms = runner, build, count_max, timeout_ms
        self._sequence = progress.sequence
        self._pending: deque[_Pending] = deque()

    @property
    def is_empty(self) -> bool:
        return not self._pending

    def send(self, batch: Batch) -> None:
        """Waits only while the greatest number of batches is in flight, or a failed one is repeated."""
        self.poll()
        while len(self._pending) >= self._count_max or (self._pending and self._shared_connection() is None):
            self._acknowledge_oldest()
        self._sequence += 1
        call = self._build(self._sequence, batch)
        engine = self._runner.router.owner(call.database).engine
        try:
            pending = _Pending(call, engine.begin(call, self._timeout_ms), is_early=bool(self._pending))
        finally:
            if call.is_counted:
                # The pipeline has its own bound, so a batch does not keep a place in the client's queue.
                engine.in_flight -= 1
                call.is_counted = False
        connection = self._shared_connection()
        if connection is not None and engine.pace.pause:
            time.sleep(engine.pace.pause)
        self._pending.append(pending)
        try:
            connection = connection or self._runner._connection(call, pending.started)
            pending.sink = connection.open_stream(call, clock(), StreamState())
        except NexaError as error:
            engine.end(call, None, pending.started, error)
            if connection is None and len(self._pending) == 1:
                raise
            call.is_in_doubt = call.attempts > 0
            self.drain()

    def poll(self) -> None:
        """Takes the responses that have arrived or are overdue."""
        while self._pending:
            oldest = self._pending[0]
            if oldest.sink is not None and not oldest.sink.has_arrived() and clock() < oldest.started + _OVERDUE_SECONDS:
                return
            self._acknowledge_oldest()

    def drain(self) -> None:
        while self._pending:
            self._acknowledge_oldest()

    def abandon(self) -> None:
        """Stops waiting for the batches in flight, which may still commit."""
        for pending in self._pending:
            sink, pending.sink = pending.sink, None
            if sink is not None:
                sink.close()
                pending.call.is_in_doubt = True
                self._runner.engine.end(pending.call, sink.connection.server, pending.started, ClosedError("the batch was abandoned"))

    def _shared_connection(self) -> Connection | None:
        """The connection of the batches in flight, if it can take another."""
        sink = self._pending[-1].sink if self._pending else None
        return sink.connection if sink is not None and sink.connection.is_usable and not sink.connection.is_retiring else None

    def _acknowledge_oldest(self) -> None:
        oldest = self._pending[0]
        reply = None
        if oldest.sink is None:
            # It has waited for its predecessors, so its retries and its time limit start again.
            oldest.call.attempts = 0
        else:
            reply = self._first_reply(oldest, oldest.sink)
        try:
            progress = Progress.of(self._runner.engine.result(reply or self._runner.run(oldest.call, self._timeout_ms)))
        except ChannelGapError as error:
            raise ChannelGapError(error.code, _ROLLED_BACK, error.details) from None
        self._pending.popleft()
        # The response to a repeated batch may already include later ones.
        if progress.sequence > self.progress.sequence:
            self.progress = progress

    def _first_reply(self, oldest: _Pending, sink: Sink) -> Reply | None:
        """The response to the pipelined attempt, or None if the batch has to be repeated now."""
        engine, call, connection = sink.connection.engine, oldest.call, sink.connection
        try:
            reply = sink.next(max(call.deadline, clock() + _LATE_READ_SECONDS))
            engine.answered(call, reply, connection.link.is_slowed)
            failure = engine.refusal(reply) if reply[0] == ERROR else None
        except NexaError as error:
            reply, failure = None, error
        sink.close()
        oldest.sink = None
        engine.end(call, connection.server, oldest.started, failure)
        if failure is None or (isinstance(failure, ChannelGapError) and not oldest.is_early):
            return reply
        self.abandon()
        if isinstance(failure, Expired):
            raise engine.timed_out(call)
        if not isinstance(failure, ChannelGapError):
            time.sleep(self._runner._after(call, connection, failure))
        return None
