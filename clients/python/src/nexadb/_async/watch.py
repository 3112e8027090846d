"""`AsyncChangeStream`: a stream of committed changes."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Mapping
from contextlib import AsyncExitStack
from types import TracebackType
from typing import Any, Generic, TypeVar

from .._core import requests
from .._core.arguments import named
from .._core.changes import backoff, consumer_token, event_of, is_resumable, is_stale, subscription_token
from .._core.engine import Engine, clock, timeout_until
from .._core.identity import reports_mismatch
from .._core.messages import CHANGE_EVENT, ERROR, Request
from .._core.retry import Sent, after_move, midway
from .._core.routing import is_same_cluster
from .._core.topology import Server
from .._core.typed import Shape
from .._core.values import text_of
from ..errors import ClosedError, HistoryLostError, MovedError, NexaError, ServerError, ServerSelectionError, TimeoutError, invalid
from ..options import Address, ReadPreference
from ..types import ChangeEvent
from .connection import Expired, Sink
from .runner import Runner

T = TypeVar("T")

log = logging.getLogger("nexadb")
#: The stream delivers nothing while a heartbeat advances its consumer, so that does not wait for a failover.
_ADVANCE_MS = 1000


class AsyncChangeStream(Generic[T]):
    """Iterate over it to get all changes from now on, or after `resume_after`. It has its own connection.

    If the connection or the node fails, the stream continues on another node without missing or repeating a change. If no node
    has that part of the log any more, it ends with HistoryLostError. Store `resume_token` to continue after a restart of your
    program, or use a named consumer and `ack`.
    """

    def __init__(
        self,
        runner: Runner,
        fields: Mapping[str, Any],
        heartbeat_ms: int,
        shape: Shape[T],
        preference: ReadPreference | None,
        *,
        selection: Mapping[str, bytes] | None = None,
        consumer: str | None = None,
        write: Mapping[str, Any] | None = None,
        timeout_ms: int | None = None,
    ):
        """`selection` has the encoded filters and projection, `write` the options for the consumer, and `timeout_ms` limits `open`."""
        if consumer is not None and (fields.get("resume_after") is not None or fields.get("after") is not None):
            raise invalid("a stream with a consumer starts at its position, and takes no resume_after or after", "consumer")
        self._runner, self._shape, self._preference = runner, shape, preference
        self._fields = {**fields, "heartbeat_ms": heartbeat_ms or None}
        self._database = text_of(self._fields.pop("database", None))
        self._selection = selection or {}
        #: The fields of every request for the consumer.
        self._consumer: Any = None if consumer is None else {**(write or {}), "name": named("consumer", consumer)}
        #: The token of the last event that was returned, until it is acknowledged.
        self._unacknowledged: bytes | None = None
        self._silence_seconds = heartbeat_ms * 3 / 1000
        self._resources = AsyncExitStack()
        self._sink: Sink | None = None
        self._failures = 0
        self._was_stale = False
        #: From HISTORY_LOST to the next subscription: that error, the nodes asked, and the next.
        self._history_lost: HistoryLostError | None = None
        self._asked: set[Address] = set()
        self._candidate: Server | None = None
        self._has_begun = self._is_closed = False
        #: The cluster with the next events, which may be a former owner. None: ask the owner.
        self._cluster: Engine | None = None
        #: The cluster to which `after` belongs.
        self._origin = runner.router.owner(None).engine
        #: The redirects since the last subscription.
        self._moves = 0
        self._timeout_ms = timeout_ms
        #: The end of all attempts while `open` runs. Otherwise 0: a stream resumes for as long as it takes.
        self._deadline = 0.0
        token = fields.get("resume_after")
        self.resume_token: bytes | None = token if isinstance(token, bytes) else None

    def __aiter__(self) -> AsyncChangeStream[T]:
        return self

    async def __anext__(self) -> ChangeEvent[T]:
        if not self._has_begun:
            await self.open()
        while True:
            event = await self._step(None)
            if event is not None:
                return event

    async def next(self, timeout_ms: int) -> ChangeEvent[T] | None:
        """The next change, or None if there was none in this time."""
        until = clock() + timeout_ms / 1000
        if not self._has_begun:
            await self.open()
        while True:
            event = await self._step(until)
            if event is not None or clock() >= until:
                return event

    async def open(self) -> None:
        """Subscribes now, so that all later changes are included. Like any operation, this fails at the time limit."""
        self._deadline = self._runner.engine.deadline(self._timeout_ms, clock())
        try:
            while self._sink is None:
                await self._step(clock())
        finally:
            self._deadline = 0.0

    async def ack(self) -> None:
        """Advances the stream's consumer to the last event that the stream has returned."""
        if self._consumer is None:
            raise invalid("only a change stream with a consumer can acknowledge events", "consumer")
        if (token := self._unacknowledged) is not None:
            await self._advance(token, None)
            # Another task or thread may have taken an event in the meantime.
            if self._unacknowledged is token:
                self._unacknowledged = None

    async def close(self) -> None:
        self._is_closed = True
        await self._drop()

    async def __aenter__(self) -> AsyncChangeStream[T]:
        await self.open()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        await self.close()

    async def _step(self, until: float | None) -> ChangeEvent[T] | None:
        """Returns one event, or None if there was none or the stream had to subscribe first."""
        if self._is_closed:
            raise ClosedError("this change stream was closed")
        try:
            if self._sink is None:
                await self._subscribe()
                return None
            return await self._take(self._sink, until)
        except NexaError as error:
            await self._drop()
            if isinstance(error, MovedError):
                await asyncio.sleep(self._follow(error))
                return None
            pause = backoff(self._failures + 1, self._runner.engine.rng)
            if is_resumable(error) and self._is_late(pause):
                self._is_closed = True
                if isinstance(error, (ServerError, ServerSelectionError)):
                    raise
                raise TimeoutError(f"the change stream was not opened in time: {error}") from None
            if self._history_lost is not None and not isinstance(error, ClosedError):
                self._candidate = (self._cluster or self._runner.engine).topology.other_than(self._asked)
                if self._candidate is None:
                    self._is_closed = True
                    raise self._history_lost from None
                self._asked.add(self._candidate.address)
                return None
            if not is_resumable(error) or (isinstance(error, ServerSelectionError) and (not self._has_begun or reports_mismatch(error))):
                self._is_closed = True
                raise midway(error) if isinstance(error, Sent) else error from error.__cause__
            if isinstance(error, ServerSelectionError):
                self._cluster = None
            self._failures += 1
            self._was_stale = is_stale(error)
            await asyncio.sleep(pause)
            return None
        except BaseException:
            await self._drop()
            raise

    def _is_late(self, pause: float) -> bool:
        return 0 < self._deadline <= clock() + pause

    def _follow(self, error: MovedError) -> float:
        """Turns to the cluster that a redirect names. Returns the pause before it is asked."""
        engine = self._runner.engine
        # A stream that has ended may lag by several moves.
        is_current = (self._preference or engine.options.read_preference) == "primary" and "resume_token" not in error.details
        target = self._runner.router.learn(self._cluster or engine, error, is_current=is_current)
        if isinstance(token := error.details.get("resume_token"), bytes):
            self.resume_token = token
        self._moves += 1
        pause = after_move(self._moves, engine.rng)
        if target is None or self._starts_at_position or self._is_late(pause):
            self._is_closed = True
            raise error
        self._cluster = target.engine
        self._history_lost = self._candidate = None
        self._asked.clear()
        return pause

    @property
    def _starts_at_position(self) -> bool:
        """Unlike a token, a position does not tell its cluster, so it must not go to another."""
        return self.resume_token is None and self._fields.get("after") is not None

    async def _subscribe(self) -> None:
        fields: Any = dict(self._fields)
        router = self._runner.router
        deadline = self._deadline or self._runner.engine.deadline(None, clock())
        if self._starts_at_position:
            self._cluster, owner = self._origin, router.owner(self._database)
            if owner.engine is not self._origin and not is_same_cluster(
                (await self._runner.locate(self._database, timeout_until(deadline))).engine, self._origin
            ):
                raise invalid(f"after is a position of another cluster than that of {router.name(self._database)!r}: use resume_after", "after")
        if self._consumer is not None and self.resume_token is None:
            message = requests.create_consumer(self._consumer | {"live": fields.get("live")})
            self.resume_token = consumer_token(await self._write(message, timeout_until(deadline)))
        if self.resume_token is not None:
            fields["resume_after"] = self.resume_token
            fields.pop("after", None)
        preference = "primaryPreferred" if self._was_stale else self._preference
        message = Request.SUBSCRIBE_CHANGES, tuple(self._selection.values()), fields, tuple(self._selection)
        call = self._runner.engine.call(message, database=self._database, preference=preference)
        resources = self._resources
        call.cluster, call.deadline = self._cluster, deadline
        opening = self._runner.subscription(call) if self._candidate is None else router.route(call).subscription_at(self._candidate, call)
        sink, reply = await resources.enter_async_context(opening)
        self._cluster = call.cluster
        if self._is_closed:
            await resources.aclose()
            raise ClosedError("this change stream was closed")
        if reply[0] == ERROR:
            error = self._runner.engine.refusal(reply)
            if isinstance(error, HistoryLostError):
                self._history_lost = error
                self._asked.add(sink.connection.server.address)
            raise error
        answer = self._runner.engine.result(reply)
        token = subscription_token(answer)
        if token is not None:
            self.resume_token = token
        self._sink, self._has_begun, self._moves = sink, True, 0
        self._history_lost = self._candidate = None
        self._asked.clear()

    async def _take(self, sink: Sink, until: float | None) -> ChangeEvent[T] | None:
        now = clock()
        silent_at = now + self._silence_seconds if self._silence_seconds else float("inf")
        deadline = silent_at if until is None else min(until, silent_at)
        if sink.state or (now >= deadline and await sink.has_arrived()):
            # An event that is here already is returned even if no time is left.
            deadline = float("inf")
        try:
            reply = await sink.next(deadline)
        except Expired:
            if until is not None and clock() < silent_at:
                return None
            raise
        if reply[0] == ERROR:
            error = self._runner.engine.refusal(reply)
            token = error.details.get("resume_token") if isinstance(error, ServerError) and error.code == "SUBSCRIPTION_LOST" else None
            if isinstance(token, bytes):
                self.resume_token = token
            raise error
        if reply[0] != CHANGE_EVENT:
            return None
        event = self._event(reply[2])
        self._failures = 0
        self.resume_token = event.resume_token
        if event.operation != "heartbeat":
            self._unacknowledged = event.resume_token
            return event
        # A program that has paused finds many heartbeats, of which only the last is worth a write.
        if self._consumer is not None and self._unacknowledged is None and not sink.state:
            try:
                await self._advance(event.resume_token, _ADVANCE_MS)
            except NexaError as error:
                log.warning("a heartbeat did not advance the consumer %r: %s", self._consumer["name"], error)
        return None

    async def _advance(self, token: bytes, timeout_ms: int | None) -> None:
        await self._write(requests.advance_consumer(self._consumer | {"resume_after": token}), timeout_ms)

    async def _write(self, message: requests.Message, timeout_ms: int | None) -> object:
        engine = self._runner.engine
        return engine.result(await self._runner.run(engine.call(message, database=self._database), timeout_ms))

    def _event(self, body: bytes | memoryview) -> ChangeEvent[T]:
        return event_of(body, self._shape)

    async def _drop(self) -> None:
        self._sink = None
        await self._resources.aclose()
        self._resources = AsyncExitStack()
