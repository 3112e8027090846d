"""The connections of a `NexaClient`, and the state of their nodes. Can be used by several threads.

One lock protects the pool and the topology. It is never held while sending or waiting for a node.
Each connection is opened in a separate thread, which ends afterwards, so that a slow node or name
delays no call beyond its time limit. A client of a cluster also has one daemon thread that polls
the member list.

A signal handler can raise anywhere in a calling thread, so each change that such a thread makes is
either atomic or repaired by the next call.
"""

from __future__ import annotations

import contextlib
import logging
import math
import threading
import time
import weakref
from collections.abc import Callable
from typing import TypeVar

from .._core.calls import Call
from .._core.engine import Engine, clock
from .._core.link import ServerInfo
from .._core.messages import Request
from .._core.retry import Interrupted, after_unsuccessful_selection, closed
from .._core.stream_queue import OVERFLOW_MAX, Place, StreamQueue
from .._core.threads import start_thread
from .._core.topology import GROW_AT, POLL_SECONDS, PREFERENCE_SECONDS, Server
from ..errors import AuthenticationError, ClosedError, ConnectionError, NexaError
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
        #: The first `pool_size` of a node serve any request. The others are overflow connections.
        self._connections: dict[Server, list[Connection]] = {}
        self.stream_queue: StreamQueue[threading.Event] = StreamQueue()
        #: All connections that may still be open, including those of change streams.
        self._made: weakref.WeakSet[Connection] = weakref.WeakSet()
        # Unusable files fail the call, not an attempt to connect.
        engine.tls.current()
        #: Used directly: `Condition.__enter__` is Python code, where a signal handler could raise after locking.
        self._lock = threading.RLock()
        self._changed = threading.Condition(self._lock)
        self._refusal: tuple[float, AuthenticationError] | None = None
        self._is_polling = False
        self._is_cluster = False
        #: The only connection to the leader, as long as nothing changes.
        self.current: Connection | None = None

    def ready(self, preference: str) -> Connection | None:
        """A connection that can be used now, or None."""
        current = self.current
        if current is not None and preference == "primary" and current.is_usable:
            return current
        with self._lock:
            self._drop_closed()
            server = self.topology.choose(preference)
            usable = self._connections.get(server) if server is not None else None
            if server is None or not usable:
                return None
            pool_size = self.engine.options.pool_size
            connection = usable[0] if len(usable) == 1 else min(usable[:pool_size], key=lambda each: len(each.link.pending))
            if len(connection.link.pending) >= GROW_AT:
                self._grow_up_to(pool_size, server)
            if self._ensure_polling() and preference == "primary" and pool_size == 1:
                self.current = connection
            return connection

    def _drop_closed(self) -> None:
        """Removes connections whose closing thread has not got to it, or was interrupted."""
        for server, connections in list(self._connections.items()):
            if not all(each.is_usable for each in connections):
                connections[:] = [each for each in connections if each.is_usable]
                if not connections:
                    self.topology.lost(server, ConnectionError("the connection was closed"))

    def least_loaded(self, beside: Connection) -> Connection:
        """A connection to the same node, which may be an overflow connection."""
        with self._lock:
            usable = self._connections.get(beside.server, ())
            return beside if len(usable) < 2 else min(usable, key=lambda each: each.link.load)

    def overflow(self, server: Server) -> None:
        """Opens another connection in the background, unless the limit is reached."""
        with self._lock:
            self._grow_up_to(self.engine.options.pool_size + OVERFLOW_MAX, server)

    def _grow_up_to(self, count: int, server: Server) -> None:
        """The caller holds the lock."""
        if len(self._connections.get(server, ())) < count and server.may_grow and not self.is_closed:
            self._connect(self._grow, server)

    def wait_for_stream(self, place: Place[threading.Event], server: Server, deadline: float) -> None:
        """Returns when a read that `server` refused should be sent again."""
        if self.stream_queue.join(place):
            if place.is_stalled:
                self.overflow(server)
            time.sleep(max(0.0, min(place.pause(self.engine.rng), deadline - clock())))
        else:
            place.became_first.wait(min(deadline - clock(), threading.TIMEOUT_MAX))
        place.retry(clock(), deadline)

    def select(self, call: Call, started: float) -> Connection:
        """Waits for a suitable node and opens connections as needed."""
        seconds = self.engine.options.server_selection_timeout_ms / 1000
        limit = min(call.deadline, clock() + seconds)
        while True:
            chosen = self._chosen(call, started, limit)
            if isinstance(chosen, Connection):
                return chosen
            if chosen is not None:
                self._look(chosen)

    def _chosen(self, call: Call, started: float, limit: float) -> Connection | Server | None:
        """The connection to use, or None to try again.

        If no thread can be started, as in an exit handler, returns a node to connect to instead.
        """
        with self._lock:
            if self.is_closed:
                raise closed(call)
            now = clock()
            self.topology.settle(now)
            self.topology.wants(call.preference)
            for server in self.topology.to_refresh(now):
                self._connect(self._look, server)
            connection = self.ready(call.preference)
            waits_for_better = now - started < PREFERENCE_SECONDS and self.topology.is_preferred_missing(call.preference, now)
            if connection is not None and not waits_for_better:
                return connection
            if self._refusal is not None and self._refusal[0] >= started and not self.topology.is_any_ready():
                raise after_unsuccessful_selection(call, self._refusal[1])
            if now >= limit:
                raise after_unsuccessful_selection(call, self.topology.explain(call.preference, now - started))
            for server in sorted(self.topology.to_look_at(now, connection is None), key=lambda each: (each.is_ready, each.failures)):
                if not self._connect(self._look, server):
                    return server
            pause = min(limit - now, max(0.005, self.topology.next_attempt(now)))
            self._wait(min(pause, PREFERENCE_SECONDS) if waits_for_better else pause)
        return None

    def _wait(self, seconds: float) -> None:
        """Returns or raises with the lock held, which `Condition.wait` does not if a signal handler
        raises just after it has released the lock."""
        try:
            self._changed.wait(seconds)
        except BaseException:
            with contextlib.suppress(RuntimeError):
                self._lock.release()
            self._lock.acquire()
            raise

    def _connect(self, work: Callable[[Server], None], server: Server) -> bool:
        """Starts a thread that connects to a node, if possible. The caller holds the lock."""
        is_started = False
        try:
            server.is_connecting = True
            is_started = start_thread("nexadb-look", work, server) is not None
        finally:
            # Otherwise the thread resets it.
            server.is_connecting = is_started
        return is_started

    # Nodes

    def _look(self, server: Server) -> None:
        """Connects to a node to find out its role."""
        try:
            info = self._add(server)
        except NexaError as error:
            self._refused(server, error)
            return
        except BaseException:
            server.is_connecting = False
            raise
        with self._lock:
            self.topology.greeted(server, info, clock())
            is_dropped = self.topology.servers.get(server.address) is not server
            unused = self._connections.pop(server, []) if is_dropped else []
            self._notify()
        for connection in unused:
            connection.retire()
        if not is_dropped and info.role != "single":
            with self._lock:
                self._is_cluster = True
                self._ensure_polling()
            self._members(server)

    def _ensure_polling(self) -> bool:
        """Returns False if the thread is needed and cannot start yet. The caller holds the lock."""
        if self._is_cluster and not self._is_polling:
            self._is_polling = start_thread("nexadb-poll", Pool._poll, weakref.ref(self)) is not None
        return self._is_polling or not self._is_cluster

    @staticmethod
    def _poll(reference: weakref.ref[Pool]) -> None:
        """Keeps the member list up to date, also while the client is idle. Ends with the pool."""
        while True:
            time.sleep(POLL_SECONDS)
            pool = reference()
            if pool is None or pool.is_closed:
                return
            with pool._lock:
                due = pool.topology.to_poll(clock())
                lost = [each for each in due if not each.is_ready]
                for server in lost:
                    pool._connect(pool._look, server)
            if due and not lost:
                pool._members(due[0])
            # A client that was dropped without `close` can be collected while this thread sleeps.
            del pool

    def log_in_again(self, connection: Connection, error: AuthenticationError) -> None:
        """Replaces the connections to a node that now requires a login. Their requests finish first."""
        with self._lock:
            if not self.engine.options.has_credentials or connection not in self._connections.get(connection.server, []):
                return
            stale = self._connections.pop(connection.server)
            self.topology.lost(connection.server, error)
            self._notify()
        for each in stale:
            each.retire()

    def _members(self, server: Server) -> None:
        """Asks for the other members of the cluster, for reads, and because one of them will lead if this node fails."""
        ping, call = Call(Request.PING, None, None), Call(Request.STATUS, None, None)
        now = clock()
        ping.deadline = call.deadline = now + (self.engine.options.connect_timeout_ms / 1000 or 10.0)
        with self._lock:
            connection = next(iter(self._connections.get(server, [])), None)
        if connection is None:
            return
        try:
            is_far = True
            while is_far:
                now = clock()
                connection.exchange(ping, now)
                with self._lock:
                    is_far = self.topology.measured(server, clock() - now)
            status = self.engine.result(connection.exchange(call, clock()))
            with self._lock:
                unused = [each for gone in self.topology.learned(server, status, clock()) for each in self._connections.pop(gone, [])]
                self._notify()
            for each in unused:
                each.retire()
        except AuthenticationError as error:
            self.log_in_again(connection, error)
        except NexaError as error:
            log.debug("%s did not report its members: %s", text_of(server.address), error)

    def _grow(self, server: Server) -> None:
        try:
            self._add(server, is_further=True)
        except NexaError as error:
            log.debug("could not add a connection to %s: %s", text_of(server.address), error)
            server.is_login_refused = isinstance(error, AuthenticationError)
        finally:
            with self._lock:
                server.is_connecting = False
                self._notify()

    def _add(self, server: Server, is_further: bool = False) -> ServerInfo:
        """Opens a connection to a node. It is kept if it is the first one, or if a further one is wanted.

        An address can lead to several nodes, for example by a name with several addresses. All connections of a `Server` lead to one
        of them: another node replaces it, unless it leads as far as is known.
        """
        connection = self.open(server)
        info = connection.link.info
        assert info is not None
        replaced: list[Connection] = []
        with self._lock:
            self._drop_closed()
            usable = self._connections.setdefault(server, [])
            is_kept = is_further or not usable
            known = usable[0].link.info if usable else None
            if known is not None and known.node_id != info.node_id:
                is_kept = not is_further and not server.leads
                if is_kept:
                    replaced, usable = usable, []
                    self._connections[server] = usable
                else:
                    server.is_shared = True
                    info = known
            if is_kept:
                connection.on_lost = self._lost
                usable.append(connection)
            for each in usable:
                each.link.told(info)
        if not is_kept:
            connection.close()
        for each in replaced:
            each.retire()
        return info

    def open(self, server: Server, deadline: float = math.inf) -> Connection:
        """Opens a connection, which is closed with the pool at the latest."""
        try:
            connection = Connection.open(self.engine, server, self.engine.tls.current(), deadline)
            if connection.link.info is not None and (mismatch := self.topology.identity.mismatch(server.address, connection.link.info)):
                connection.close()
                raise mismatch
        except NexaError as error:
            self.engine.tell(ConnectionEvent(server.address, False, error))
            raise
        with self._lock:
            is_closed = self.is_closed
            if not is_closed:
                self._made.add(connection)
        if is_closed:
            connection.close()
            raise ClosedError("this client was closed")
        connection.on_silence = self._silent
        log.info("connected to %s", text_of(server.address))
        self.engine.tell(ConnectionEvent(server.address, True, None))
        return connection

    def _refused(self, server: Server, error: NexaError) -> None:
        log.log(server.log_level(error), "no connection to %s: %s", text_of(server.address), error)
        with self._lock:
            now = clock()
            self.topology.failed(server, error, now)
            if isinstance(error, AuthenticationError):
                self._refusal = (now, error)
            self._notify()

    def _lost(self, connection: Connection, error: NexaError) -> None:
        server = connection.server
        with self._lock:
            left = self._connections.get(server, [])
            if connection in left:
                left.remove(connection)
            if not left:
                self._connections.pop(server, None)
                self.topology.lost(server, error)
            self._notify()
        if not connection.is_retiring and not self.is_closed:
            log.log(
                logging.INFO if isinstance(error, Interrupted) else logging.WARNING,
                "lost the connection to %s: %s",
                text_of(server.address),
                error,
            )
            self.engine.tell(ConnectionEvent(server.address, False, error))

    def _silent(self, connection: Connection) -> bool:
        """Asks the other nodes who leads, while this one sends nothing. Returns whether one of them is now the leader."""
        with self._lock:
            for server in self.topology.to_ask_instead(connection.server, clock()):
                self._connect(self._look, server)
            return self.topology.is_replaced(connection.server)

    def changed(self, change: Callable[[], T]) -> T:
        """Runs a function that changes the topology while holding the lock, and then wakes the waiting operations."""
        with self._lock:
            try:
                return change()
            finally:
                self._notify()

    def _notify(self) -> None:
        self.current = None
        self._changed.notify_all()

    def forget(self) -> None:
        """Closes the descriptors of this process only. Takes no locks, because they may never be released."""
        self.is_closed, self.current = True, None
        for connection in list(self._made):
            connection.forget()

    def close(self) -> None:
        with self._lock:
            self.is_closed = True
            connections = list(self._made)
            self._connections.clear()
            self._notify()
        for connection in connections:
            connection.close()
