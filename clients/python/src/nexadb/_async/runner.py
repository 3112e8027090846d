"""Runs calls: chooses a connection, waits for the response, and repeats the call if `_core.retry` allows it."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager, suppress

from .._core import requests
from .._core.arguments import documents_of
from .._core.calls import Call
from .._core.codec import decode
from .._core.engine import Engine, clock, timeout_until
from .._core.link import FLOOD_CHUNK_COUNT, Reply
from .._core.messages import ERROR, SUCCESS
from .._core.retry import NotSent, Sent, closed, refused
from .._core.routing import Router, has_directory, is_same_cluster, spans_clusters
from .._core.stream import StreamState
from .._core.stream_queue import Place, is_stream_limit
from .._core.topology import Server
from ..errors import (
    AuthenticationError,
    MovedError,
    NexaError,
    NotFoundError,
    PermissionError,
    ServerSelectionError,
    TimeoutError,
    UnknownOutcomeError,
)
from ..options import text_of
from ..types import Document
from .connection import Connection, Expired, Sink
from .pool import Pool
from .runner_base import RunnerBase


class Runner(RunnerBase):
    """Has the connections to one cluster. A client's calls start at the runner of the configured
    cluster, which uses the connections of the others for databases that have moved.
    """

    router: Router[Runner]

    def __init__(self, engine: Engine):
        self.engine = engine
        self._pool: Pool | None = None
        self._is_closed = False
        self.router = Router(self, self._for_cluster)
        self._others = self.router.others
        engine.on_fork = self._forget

    def _for_cluster(self, engine: Engine) -> Runner:
        other = Runner(engine)
        other._is_closed = self._is_closed
        return other

    def call(
        self, message: requests.Message, collection: str | None = None, *, database: str | None = None, preference: str | None = None
    ) -> Call:
        """The call for a request that can be part of a transaction."""
        return self.engine.call(message, collection, database=database, preference=preference)

    def adopt(self, close: Callable[[str], None]) -> None:
        """Registers a cursor. A transaction closes its cursors when it ends."""

    def report(self, error: BaseException) -> None:
        """Reports a cursor's error, which may end a transaction."""

    def _forget(self) -> None:
        """In a child process, drops the connections, which belong to the parent process."""
        pool, self._pool = self._pool, None
        if pool is not None:
            pool.forget()

    async def connect(self) -> None:
        call = self.engine.call(requests.ping())
        now = clock()
        call.deadline = self.engine.deadline(None, now)
        await self.pool.select(call, now)

    async def leader(self) -> str:
        """The `host:port` of the leader, or of a node without a cluster."""
        call = self.engine.call(requests.status(), preference="primary")
        now = clock()
        call.deadline = self.engine.deadline(None, now)
        connection = await self.pool.select(call, now)
        if not connection.link.is_alone:
            # A deposed leader would serve the caller's request, so its role is confirmed first.
            server, status = connection.server, self.engine.result(await self.run(call))
            self.pool.changed(lambda: self.engine.topology.check_role(server, status, clock()))
            connection = await self.pool.select(call, now)
        return text_of(connection.server.address)

    async def locate(self, database: str | None, timeout_ms: int | None = None) -> Runner:
        """The runner of the cluster that has a database, confirmed by a request."""
        with suppress(NotFoundError, PermissionError):
            await self.run(self.engine.call(requests.list_collections(), database=database, preference="primary"), timeout_ms)
        return self.router.owner(database)

    async def check_rename(self, database: str | None, to: str, timeout_ms: int | None) -> None:
        """Refuses a rename into a database of another cluster, which a node without a directory would create anew."""
        first = self.router.name(database)
        if to != first and (owner := await self.locate(database, timeout_ms)) is not self and not has_directory(owner.engine):
            other = await self.locate(to, timeout_ms)
            if not is_same_cluster(owner.engine, other.engine):
                raise spans_clusters("a rename", first, to)

    async def _read_again(self, call: Call, connection: Connection, error: NexaError, started: float, deadline: float) -> Reply:
        """Handles an error on the fast path, and repeats the call if possible."""
        call.attempts, call.first_sent_at, call.deadline = 1, started, deadline
        if isinstance(error, Expired):
            raise self.engine.timed_out(call) from None
        pause = self._after(call, connection, error)
        if pause:
            await asyncio.sleep(pause)
        return await self.run(call)

    async def run(self, call: Call, timeout_ms: int | None = None) -> Reply:
        """Returns the response to a call. ERROR responses are raised."""
        owner = self.router.route(call) if self._others else self
        engine = owner.engine
        started = 0.0
        server: Server | None = None
        failure: BaseException | None = None
        try:
            started = engine.begin(call, timeout_ms)
            while True:
                pool = owner._pool
                connection = None
                if pool is not None and pool.runs_here() and call.preference == "primary" and not owner.engine.pace.pause:
                    connection = pool.current
                if connection is None or not connection.is_usable:
                    connection = await self._connection(call, started)
                server = connection.server
                future, request_id = connection.submit(call, clock())
                server.in_flight += 1
                try:
                    reply = await future
                    if call.wants_position:
                        connection.engine.answered(call, reply, connection.link.is_slowed)
                    if reply[0] != ERROR:
                        return reply
                    raise engine.refusal(reply)
                except asyncio.CancelledError:
                    connection.abandon(request_id)
                    raise
                except Expired:
                    raise engine.timed_out(call) from None
                except NexaError as error:
                    pause = self._after(call, connection, error)
                finally:
                    server.in_flight -= 1
                if pause:
                    await asyncio.sleep(pause)
                owner = self.router.route(call)
        except BaseException as error:
            failure = error
            raise
        finally:
            if call.is_counted:
                # No function may be called before these two lines, because a signal handler could raise in between.
                engine.in_flight -= 1
                call.is_counted = False
                engine.end(call, server, started, failure)

    async def open_stream(self, call: Call, timeout_ms: int | None, excess_max: int = FLOOD_CHUNK_COUNT) -> tuple[Sink, Reply]:
        """Starts a call whose result may be a stream, and waits for the first frame. `excess_max`: see StreamState."""
        engine = self.router.route(call).engine if self._others else self.engine
        started = 0.0
        server: Server | None = None
        failure: BaseException | None = None
        pool: Pool | None = None
        place: Place[asyncio.Event] | None = None
        try:
            started = engine.begin(call, timeout_ms)
            while True:
                connection = await self._connection(call, started)
                if pool is not None and place is not None and pool.engine is not connection.engine:
                    pool.stream_queue.leave(place)
                    pool = place = None
                if pool is not None:
                    connection = pool.least_loaded(connection)
                server = connection.server
                try:
                    sink = connection.open_stream(call, clock(), StreamState(excess_max))
                    try:
                        reply = await sink.next(call.deadline)
                        connection.engine.answered(call, reply)
                        if reply[0] == ERROR:
                            raise engine.refusal(reply)
                        return sink, reply
                    except BaseException:
                        sink.close()
                        raise
                except Expired:
                    raise engine.timed_out(call) from None
                except NexaError as error:
                    # A transaction has no pool, and is retried as a whole.
                    if self._pool is not None and is_stream_limit(error):
                        pool = pool or self.router.of(connection.engine).pool
                        place, pause = place or Place(error, asyncio.Event()), None
                    else:
                        pause = self._after(call, connection, error)
                if pause is not None:
                    await asyncio.sleep(pause)
                elif pool is not None and place is not None:
                    # Waiting uses up none of the call's retries.
                    call.attempts -= 1
                    await pool.wait_for_stream(place, server, call.deadline)
        except TimeoutError as error:
            failure = error if place is None else place.timed_out()
            if failure is error:
                raise
            raise failure from None
        except BaseException as error:
            failure = error
            raise
        finally:
            if call.is_counted:
                # No function may be called before these two lines, because a signal handler could raise in between.
                engine.in_flight -= 1
                call.is_counted = False
                engine.end(call, server, started, failure)
            if pool is not None and place is not None:
                pool.stream_queue.leave(place)

    def _after(self, call: Call, connection: Connection, error: NexaError) -> float:
        """The seconds until the next attempt. Raises the error if there is none."""
        if self._is_closed and isinstance(error, (Sent, NotSent)):
            raise closed(call) from error
        engine = connection.engine
        pool = self.router.of(engine).pool
        if isinstance(error, AuthenticationError):
            pool.log_in_again(connection, error)
        elif isinstance(error, MovedError) and not self.router.follow(call, engine, error):
            raise refused(call, error)
        return pool.changed(lambda: engine.failed(call, connection.server, error, clock()))

    async def _connection(self, call: Call, started: float) -> Connection:
        if self._is_closed:
            raise closed(call)
        owner = self.router.route(call) if self._others else self
        pool = owner.pool
        if call.is_write and owner.engine.pace.pause:
            await asyncio.sleep(owner.engine.pace.pause)
        if call.preference == "primary" and (connection := pool.ready("primary")) is not None:
            return connection
        try:
            return await self._select(pool, call, started)
        except Expired:
            raise self.engine.timed_out(call) from None

    async def _select(self, pool: Pool, call: Call, started: float) -> Connection:
        """Like `pool.select`, but forgets a remembered cluster that cannot be used."""
        try:
            return await pool.select(call, started)
        except (ServerSelectionError, AuthenticationError, UnknownOutcomeError) as error:
            if pool.engine is self.engine or ":" in call.preference:
                raise
            self.router.forget(self.router.of(pool.engine))
            # The configured cluster can help only a call that it has not redirected itself.
            if call.moves or call.cluster is not None or isinstance(error, UnknownOutcomeError) or clock() >= call.deadline:
                raise
        return await self.pool.select(call, clock())

    async def documents(self, call: Call, timeout_ms: int | None) -> list[Document]:
        """The whole result as a list, even if it is sent as a stream."""
        while True:
            sink, reply = await self.open_stream(call, timeout_ms, excess_max=0)
            if reply[0] == SUCCESS:
                return documents_of(decode(reply[2]))
            try:
                return await self._gathered(call, sink, reply)
            except Expired:
                raise self.engine.timed_out(call) from None
            except Sent as error:
                pause = self._after(call, sink.connection, error)
            finally:
                sink.close()
            await asyncio.sleep(pause)

    async def _gathered(self, call: Call, sink: Sink, reply: Reply) -> list[Document]:
        found: list[Document] = []
        while True:
            if reply[0] == ERROR:
                raise self.engine.refusal(reply)
            documents = sink.state.documents(reply)
            if documents is None:
                return found
            found += documents
            reply = await sink.next(call.deadline)

    @asynccontextmanager
    async def subscription(self, call: Call) -> AsyncGenerator[tuple[Sink, Reply], None]:
        """Opens a separate connection for a change stream, and returns the response to the subscription by `call.deadline`."""
        started = clock()
        chosen = await self._select(self.router.route(call).pool, call, started)
        if chosen.link.is_alone and (remembered := self.router.of(chosen.engine)) is not self:
            # An idle connection does not show that its node has gone, so the cluster would never be forgotten.
            with suppress(NexaError):
                await remembered.run(self.engine.call(requests.ping()), timeout_until(call.deadline))
            chosen = await self._select(remembered.pool, call, started)
        call.cluster, owner = chosen.engine, self.router.of(chosen.engine)
        if not chosen.link.is_alone:
            # Connecting to a frozen leader would take `connectTimeoutMS`. A PING finds its successor.
            await owner.run(self.engine.call(requests.ping(), preference=call.preference), timeout_until(call.deadline))
            chosen = await owner.pool.select(call, started)
        async with owner.subscription_at(chosen.server, call) as subscribed:
            yield subscribed

    @asynccontextmanager
    async def subscription_at(self, server: Server, call: Call) -> AsyncGenerator[tuple[Sink, Reply], None]:
        """Like `subscription`, with one attempt to connect to this node."""
        connection = await self.pool.open(server, call.deadline)
        try:
            sink = connection.open_stream(call, clock(), StreamState())
            yield sink, await sink.next(call.deadline)
        finally:
            connection.close()
