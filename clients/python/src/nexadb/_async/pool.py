"""The connections of an `AsyncNexaClient`, and the state of their nodes. Used by one event loop."""

from __future__ import annotations

import asyncio
import logging
import math
import weakref
from collections.abc import Callable
from contextlib import suppress
from threading import get_ident
from typing import Any, TypeVar

from .._core.calls import Call
from .._core.engine import Engine, clock
from .._core.link import ServerInfo
from .._core.messages import Request
from .._core.process import detect_fork
from .._core.retry import after_unsuccessful_selection, closed
from .._core.stream_queue import OVERFLOW_MAX, Place, StreamQueue
from .._core.topology import GROW_AT, POLL_SECONDS, PREFERENCE_SECONDS, Server
from ..errors import AuthenticationError, ClosedError, NexaError
from ..events import ConnectionEvent
from ..options import text_of
from .connection import Connection

T = TypeVar("T")
log = logging.getLogger("nexadb")


class Pool:
    def __init__(self, engine: Engine):
        self.engine = engine
        self.topology = engine.topology
        self.is_closed = False
        self.loop, self.thread = asyncio.get_running_loop(), get_ident()
        #: The first `pool_size` of a node serve any request. The others are overflow connections.
        self._connections: dict[Server, list[Connection]] = {}
        self.stream_queue: StreamQueue[asyncio.Event] = StreamQueue()
        #: All connections that may still be open, including those of change streams.
        self._made: weakref.WeakSet[Connection] = weakref.WeakSet()
        # Unusable files fail the call, not an attempt to connect.
        engine.tls.current()
        self._tasks: set[asyncio.Task[None]] = set()
        self._waiting: set[asyncio.Future[None]] = set()
        self._refusal: tuple[float, AuthenticationError] | None = None
        self._is_polling = False
        #: The only connection to the leader, as long as nothing changes.
        self.current: Connection | None = None

    @property
    def is_here(self) -> bool:
        return self.loop is asyncio.get_running_loop()

    def runs_here(self) -> bool:
        """Like `is_here`, but without a system call before Python 3.12. Only for a loop that stays in its thread."""
        return self.thread == get_ident() and self.loop.is_running()

    def ready(self, preference: str) -> Connection | None:
        """A connection that can be used now, or None."""
        current = self.current
        if current is not None and preference == "primary" and not current.is_full:
            return current
        server = self.topology.choose(preference)
        if server is None:
            return None
        usable = self._connections.get(server)
        if not usable:
            return None
        options = self.engine.options
        connection = usable[0] if len(usable) == 1 else min(usable[: options.pool_size], key=lambda each: len(each.link.pending))
        if len(connection.link.pending) >= GROW_AT:
            self._grow_up_to(options.pool_size, server)
        if connection.is_full:
            return None
        if preference == "primary" and options.pool_size == 1:
            self.current = connection
        return connection

    def least_loaded(self, beside: Connection) -> Connection:
        """A connection to the same node, which may be an overflow connection."""
        usable = self._connections.get(beside.server, ())
        return beside if len(usable) < 2 else min(usable, key=lambda each: each.link.load)

    def overflow(self, server: Server) -> None:
        """Opens another connection in the background, unless the limit is reached."""
        self._grow_up_to(self.engine.options.pool_size + OVERFLOW_MAX, server)

    def _grow_up_to(self, count: int, server: Server) -> None:
        if len(self._connections.get(server, ())) < count and server.may_grow and not self.is_closed:
            self._spawn(self._grow(server), server)

    async def wait_for_stream(self, place: Place[asyncio.Event], server: Server, deadline: float) -> None:
        """Returns when a read that `server` refused should be sent again."""
        if self.stream_queue.join(place):
            if place.is_stalled:
                self.overflow(server)
            await asyncio.sleep(min(place.pause(self.engine.rng), deadline - clock()))
        else:
            with suppress(asyncio.TimeoutError):
                await asyncio.wait_for(place.became_first.wait(), None if deadline == math.inf else deadline - clock())
        place.retry(clock(), deadline)

    async def select(self, call: Call, started: float) -> Connection:
        """Waits for a suitable node and opens connections as needed."""
        seconds = self.engine.options.server_selection_timeout_ms / 1000
        limit = min(call.deadline, clock() + seconds)
        while True:
            if self.is_closed:
                raise closed(call)
            now = clock()
            self.topology.settle(now)
            self.topology.wants(call.preference)
            for server in self.topology.to_refresh(now):
                self._look(server)
            connection = self.ready(call.preference)
            waits_for_better = now - started < PREFERENCE_SECONDS and self.topology.is_preferred_missing(call.preference, now)
            if connection is not None and not waits_for_better:
                return connection
            for server in self.topology.to_look_at(now, connection is None):
                self._look(server)
            if self._refusal is not None and self._refusal[0] >= started and not self.topology.is_any_ready():
                raise after_unsuccessful_selection(call, self._refusal[1])
            if now >= limit:
                raise after_unsuccessful_selection(call, self.topology.explain(call.preference, now - started))
            full = self._full(call.preference)
            if full is not None:
                await full.drained(call.deadline)
                continue
            pause = min(limit - now, max(0.005, self.topology.next_attempt(now)))
            await self._change(min(pause, PREFERENCE_SECONDS) if waits_for_better else pause)

    def _full(self, preference: str) -> Connection | None:
        """A connection that would be suitable if its node accepted more data."""
        server = self.topology.choose(preference)
        usable = self._connections.get(server) if server is not None else None
        return usable[0] if usable and usable[0].is_full else None

    async def _change(self, seconds: float) -> None:
        future = asyncio.get_running_loop().create_future()
        self._waiting.add(future)
        try:
            await asyncio.wait({future}, timeout=seconds)
        finally:
            self._waiting.discard(future)

    def changed(self, change: Callable[[], T]) -> T:
        """Runs a function that changes the topology, and then wakes the waiting operations."""
        try:
            return change()
        finally:
            self._notify()

    def _forget_current(self) -> None:
        self.current = None

    def _notify(self) -> None:
        self.current = None
        for future in self._waiting:
            if not future.done():
                future.set_result(None)

    # Nodes

    def _spawn(self, work: Any, connecting: Server | None = None) -> None:
        """`connecting` is the server that `work` connects to, and whose flag it resets."""

        def finished(task: asyncio.Task[None]) -> None:
            self._tasks.discard(task)
            # A task that is cancelled before its first step runs none of its code.
            if connecting is not None and task.cancelled():
                connecting.is_connecting = False

        if connecting is not None:
            self.topology.connecting(connecting)
        task: asyncio.Task[None] = asyncio.ensure_future(work)
        self._tasks.add(task)
        task.add_done_callback(finished)

    def _look(self, server: Server) -> None:
        """Connects to a node to find out its role."""
        self._spawn(self._ask(server), server)

    async def _ask(self, server: Server) -> None:
        try:
            info = await self._add(server)
            self.topology.greeted(server, info, clock())
        except NexaError as error:
            self._refused(server, error)
            return
        finally:
            server.is_connecting = False
            self._notify()
        if self.topology.servers.get(server.address) is not server:
            self._retire(server)
        elif info.role != "single":
            if not self._is_polling:
                self._is_polling = True
                reference: weakref.ref[Pool] = weakref.ref(self)
                self.loop.call_later(POLL_SECONDS, Pool._poll, reference)
            await self._members(server)

    @staticmethod
    def _poll(reference: weakref.ref[Pool]) -> None:
        """Keeps the member list up to date, also while the client is idle. Ends with the pool."""
        detect_fork()
        pool = reference()
        if pool is None or pool.is_closed:
            return
        pool.loop.call_later(POLL_SECONDS, Pool._poll, reference)
        for server in pool.topology.to_poll(clock()):
            if server.is_ready:
                pool._spawn(pool._members(server))
            else:
                pool._look(server)

    def log_in_again(self, connection: Connection, error: AuthenticationError) -> None:
        """Replaces the connections to a node that now requires a login. Their requests finish first."""
        if self.engine.options.has_credentials and connection in self._connections.get(connection.server, []):
            self._retire(connection.server)
            self.topology.lost(connection.server, error)
            self._notify()

    def _retire(self, server: Server) -> None:
        """Stops using the connections of a server, and closes each when it is idle."""
        for connection in self._connections.pop(server, []):
            connection.retire()

    async def _members(self, server: Server) -> None:
        """Asks for the other members of the cluster, for reads, and because one of them will lead if this node fails."""
        ping, call = Call(Request.PING, None, None), Call(Request.STATUS, None, None)
        now = clock()
        ping.deadline = call.deadline = now + (self.engine.options.connect_timeout_ms / 1000 or 10.0)
        connection = next(iter(self._connections.get(server, [])), None)
        if connection is None:
            return
        try:
            is_far = True
            while is_far:
                now = clock()
                await connection.submit(ping, now)[0]
                is_far = self.topology.measured(server, clock() - now)
            reply = await connection.submit(call, clock())[0]
            for gone in self.topology.learned(server, self.engine.result(reply), clock()):
                self._retire(gone)
        except AuthenticationError as error:
            self.log_in_again(connection, error)
        except NexaError as error:
            log.debug("%s did not report its members: %s", text_of(server.address), error)
        self._notify()

    async def _grow(self, server: Server) -> None:
        try:
            await self._add(server, is_further=True)
        except NexaError as error:
            log.debug("could not add a connection to %s: %s", text_of(server.address), error)
            server.is_login_refused = isinstance(error, AuthenticationError)
        finally:
            server.is_connecting = False
            self._notify()

    async def _add(self, server: Server, is_further: bool = False) -> ServerInfo:
        """Opens a connection to a node. It is kept if it is the first one, or if a further one is wanted.

        An address can lead to several nodes, for example by a name with several addresses. All connections of a `Server` lead to one
        of them: another node replaces it, unless it leads as far as is known.
        """
        connection = await self.open(server)
        assert connection.link.info is not None
        usable = self._connections.setdefault(server, [])
        known = usable[0].link.info if usable else None
        if known is not None and known.node_id != connection.link.info.node_id:
            if is_further or server.leads:
                server.is_shared = True
                connection.close()
                return known
            self._retire(server)
            usable = self._connections.setdefault(server, [])
        if usable and not is_further:
            for each in usable:
                each.link.told(connection.link.info)
            connection.close()
        else:
            connection.on_lost, connection.on_full = self._lost, self._forget_current
            usable.append(connection)
        return connection.link.info

    async def open(self, server: Server, deadline: float = math.inf) -> Connection:
        """Opens a connection, which is closed with the pool at the latest."""
        try:
            connection = await Connection.open(self.engine, server, self.engine.tls.current(), deadline)
            if connection.link.info is not None and (mismatch := self.topology.identity.mismatch(server.address, connection.link.info)):
                connection.discard()
                raise mismatch
        except NexaError as error:
            self.engine.tell(ConnectionEvent(server.address, False, error))
            raise
        if self.is_closed:
            connection.discard()
            raise ClosedError("this client was closed")
        self._made.add(connection)
        connection.on_silence = self._silent
        log.info("connected to %s", text_of(server.address))
        self.engine.tell(ConnectionEvent(server.address, True, None))
        return connection

    def _refused(self, server: Server, error: NexaError) -> None:
        now = clock()
        log.log(server.log_level(error), "no connection to %s: %s", text_of(server.address), error)
        self.topology.failed(server, error, now)
        if isinstance(error, AuthenticationError):
            self._refusal = (now, error)

    def _lost(self, connection: Connection, error: NexaError) -> None:
        server = connection.server
        left = self._connections.get(server, [])
        if connection in left:
            left.remove(connection)
        if not left:
            self._connections.pop(server, None)
            self.topology.lost(server, error)
        if not self.is_closed and not connection.is_retiring:
            log.warning("lost the connection to %s: %s", text_of(server.address), error)
            self.engine.tell(ConnectionEvent(server.address, False, error))
        self._notify()

    def _silent(self, connection: Connection) -> bool:
        """Asks the other nodes who leads, while this one sends nothing. Returns whether one of them is now the leader."""
        for server in self.topology.to_ask_instead(connection.server, clock()):
            self._look(server)
        return self.topology.is_replaced(connection.server)

    def forget(self) -> None:
        """Drops the event loop and its transports, which belong to another process."""
        self.is_closed = True
        self._connections.clear()
        for connection in list(self._made):
            connection.forget()

    def leave(self) -> None:
        """Closes all connections after their event loop has ended."""
        for connection in list(self._made):
            connection.shut()
        self.forget()

    async def close(self) -> None:
        self.is_closed = True
        self._notify()
        for task in list(self._tasks):
            task.cancel()
        connections = list(self._made)
        for connection in connections:
            connection.close()
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=1)
        for connection in connections:
            await connection.wait_closed()
        self._connections.clear()
