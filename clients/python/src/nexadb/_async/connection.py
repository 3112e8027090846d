"""A connection on an event loop. All requests of one turn of the loop are sent with one write.

Used only by its event loop. Each request in flight has an entry in the link, with its deadline and the future or stream that
receives the response. One timer handles all deadlines.
"""

from __future__ import annotations

import asyncio
import builtins
import socket
import ssl
from collections.abc import Callable
from contextlib import suppress
from typing import cast

from .._core.calls import Call
from .._core.engine import Engine, clock
from .._core.keepalive import keep_alive
from .._core.link import Link, Reply
from .._core.process import detect_fork
from .._core.resolver import Resolution, resolve
from .._core.retry import Interrupted, Sent
from .._core.stream import StreamState
from .._core.tls import name_to_verify
from .._core.topology import REPLACED_SECONDS, SILENT_SECONDS, Server
from ..errors import ClosedError, ConnectionError, NexaError, TimeoutError
from ..options import text_of

#: Without data for the first time, while requests are in flight, a PING is sent; after the second, the connection is closed.
PROBE_SECONDS, LOST_SECONDS = 2.0, 8.0
#: The number of unread change events at which reading from the socket stops.
_BACKLOG_MAX = 256
_NEVER = float("inf")


class Expired(TimeoutError):
    """The deadline of a request has passed. Internal: the user never gets this error."""


class Sink:
    """Receives the frames of a stream."""

    __slots__ = ("_wake", "connection", "error", "request_id", "state")

    def __init__(self, connection: Connection, state: StreamState):
        self.connection, self.state = connection, state
        self.request_id = 0
        self.error: NexaError | None = None
        self._wake: asyncio.Future[None] | None = None

    def deliver(self, reply: Reply) -> None:
        self.state.deliver(reply)
        self._signal()
        if self.state.is_complete:
            self.connection.release(self)
        elif self.state.is_ahead or self.state.backlog > _BACKLOG_MAX:
            self.connection.pause(self)

    def fail(self, error: NexaError) -> None:
        self.error = error
        self._signal()

    def _signal(self) -> None:
        if self._wake is not None and not self._wake.done():
            self._wake.set_result(None)

    async def next(self, deadline: float) -> Reply:
        """Returns the next frame. Raises the error that ended the stream, or Expired."""
        if not self.connection.is_here:
            raise ClosedError("the event loop of this stream has ended")
        if clock() >= deadline:
            raise Expired("timed out waiting for the end of a stream")
        while not self.state:
            if self.error is not None:
                raise self.error
            self._wake = self.connection.loop.create_future()
            seconds = None if deadline == _NEVER else max(0.0, deadline - clock())
            done, _ = await asyncio.wait({self._wake}, timeout=seconds)
            if not done:
                raise Expired("timed out waiting for the next batch of a stream")
        reply, is_credit_due = self.state.take()
        if is_credit_due:
            self.connection.credit(self.state)
        self.connection.resume(self)
        return reply

    async def has_arrived(self) -> bool:
        """Whether `next` returns without waiting, after the loop has read what the socket has."""
        if not self.state and self.error is None:
            # The loop looks at its sockets after the first turn, and reads in the second.
            await asyncio.sleep(0)
            await asyncio.sleep(0)
        return bool(self.state) or self.error is not None

    def orphan(self) -> None:
        """Like `close`, but for destructors: the connection cancels the request in its next turn."""
        if not self.state.is_complete and self.error is None:
            self.connection.link.orphans.append(self.request_id)

    def close(self) -> None:
        """Cancels the stream and drops the frames that were not read."""
        if not self.connection.is_here:
            return
        self.connection.release(self)
        if not self.state.is_complete and self.error is None:
            self.connection.abandon(self.request_id)
            self.fail(ClosedError("this stream was closed"))


Entry = tuple["asyncio.Future[Reply] | Sink", float]


async def _resolved(host: str) -> list[str]:
    """Avoids the loop's executor: slow lookups would fill it, and `asyncio.run` waits for it."""
    loop = asyncio.get_running_loop()
    results: asyncio.Queue[Resolution] = asyncio.Queue()

    def deliver(resolution: Resolution) -> None:
        # The loop may have been closed during the lookup.
        with suppress(RuntimeError):
            loop.call_soon_threadsafe(results.put_nowait, resolution)

    resolve(host, deliver)
    resolution = await results.get()
    if isinstance(resolution, Exception):
        raise resolution
    return resolution


class Connection(asyncio.Protocol):
    def __init__(self, engine: Engine, server: Server, loop: asyncio.AbstractEventLoop):
        self.engine, self.server, self.loop = engine, server, loop
        self.link: Link[Entry] = Link(engine.options)
        #: Set by the pool that owns the connection.
        self.on_lost: Callable[[Connection, NexaError], None] = lambda connection, error: None
        self.on_full: Callable[[], None] = lambda: None
        #: Called when the node sends nothing while requests are in flight. Returns whether another node is now the leader.
        self.on_silence: Callable[[Connection], bool] = lambda connection: False
        self.is_usable = False
        self.is_retiring = False
        #: Whether the node currently accepts no more data.
        self.is_full = False
        self._greeting: asyncio.Future[None] | None = None
        self._transport: asyncio.Transport | None = None
        self._output: list[bytes] = []
        self._is_flush_due = False
        #: Several responses arrived together, so that several new requests are likely in the same turn.
        self._is_busy = False
        self._drained: asyncio.Future[None] | None = None
        self._paused_by: set[Sink] = set()
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = _NEVER
        self._heard_at = 0.0
        self._probed_at = 0.0
        self._closed = loop.create_future()

    # Life

    @staticmethod
    async def open(engine: Engine, server: Server, tls: ssl.SSLContext | None, until: float = _NEVER) -> Connection:
        """Connects and sends CONNECT, within `connectTimeoutMS` and before `until`."""
        loop = asyncio.get_running_loop()
        connection = Connection(engine, server, loop)
        seconds = engine.connect_seconds(until)
        try:
            await asyncio.wait_for(connection._open(tls), seconds)
        except (asyncio.TimeoutError, builtins.TimeoutError):
            connection.discard()
            raise ConnectionError(f"{text_of(server.address)} did not respond within {seconds} s") from None
        except NexaError:
            connection.discard()
            raise
        except (OSError, ssl.SSLError, UnicodeError) as error:
            connection.discard()
            raise ConnectionError(f"cannot connect to {text_of(server.address)}: {error}") from error
        except BaseException:
            connection.discard()
            raise
        # The loop has run since the response. Nobody would ever learn of a loss in between.
        if not connection.is_usable:
            raise ConnectionError(f"{text_of(server.address)} closed the connection")
        return connection

    async def _open(self, tls: ssl.SSLContext | None) -> None:
        host, port = self.server.address
        self._greeting = self.loop.create_future()
        name = name_to_verify(host) if tls else None
        addresses = await _resolved(host)
        for number, address in enumerate(addresses, 1):
            try:
                await self.loop.create_connection(lambda: self, address, port, ssl=tls, server_hostname=name)
                break
            except OSError as error:
                if number == len(addresses) or isinstance(error, ssl.SSLError):
                    raise
        await self._greeting

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        # The transports of other event loops, such as uvloop, have the same methods as those of asyncio, but other classes.
        self._transport = transport = cast(asyncio.Transport, transport)
        if self._greeting is None or self._greeting.done():
            transport.abort()
            return
        line = transport.get_extra_info("socket")
        if line is not None:
            keep_alive(line)
        transport.write(self.link.greeting())

    def connection_lost(self, exc: Exception | None) -> None:
        self._end(ConnectionError(f"{text_of(self.server.address)} closed the connection" + (f": {exc}" if exc else "")))
        if not self._closed.done():
            self._closed.set_result(None)

    def _end(self, error: NexaError) -> None:
        """Ends the connection and passes the error to all waiting requests."""
        was_usable, self.is_usable = self.is_usable, False
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._greeting is not None and not self._greeting.done():
            self._greeting.set_exception(error)
            # Marks the exception as retrieved, because nobody may be waiting for the future, and asyncio would log an error.
            self._greeting.exception()
        waiting = self.link.waiters()
        self.link.pending.clear()
        self._output.clear()
        for waiter, _ in waiting:
            lost = Sent(str(error))
            lost.__cause__ = error
            if isinstance(waiter, Sink):
                waiter.fail(lost)
            elif not waiter.done():
                waiter.set_exception(lost)
        if self._drained is not None and not self._drained.done():
            self._drained.set_result(None)
        if was_usable:
            self.on_lost(self, error)

    def close(self, error: NexaError | None = None) -> None:
        detect_fork()
        self._flush()
        if self._transport is not None:
            if error is not None:
                self._transport.abort()
            elif not self._transport.is_closing():
                # After a second `close`, asyncio's TLS transport ignores `abort`.
                self._transport.close()
        self._end(error or ConnectionError("this client closed the connection"))

    def discard(self) -> None:
        """Closes the socket without a TLS shutdown, which would have to wait for the node."""
        self.close(ConnectionError("this client closed the connection"))

    @property
    def is_here(self) -> bool:
        """Whether this connection belongs to the running event loop."""
        detect_fork()
        return self._transport is not None and self.loop is asyncio.get_running_loop()

    def shut(self) -> None:
        """Closes the socket if its event loop has ended and cannot do it any more."""
        line = None if self._transport is None else self._transport.get_extra_info("socket")
        try:
            if line is not None:
                line.shutdown(socket.SHUT_RDWR)
        except (OSError, TypeError):
            # uvloop has no such method, but closes its connections when the loop ends.
            pass

    def forget(self) -> None:
        """Drops the transport without using it, because it belongs to an ended event loop or to another process."""
        self.is_usable = False
        self._transport = self._timer = None

    async def wait_closed(self) -> None:
        if self._transport is not None:
            await asyncio.wait({self._closed}, timeout=1)
            if not self._closed.done():
                self.discard()
                await asyncio.sleep(0)
            if not self._closed.done():
                self._transport.abort()

    def retire(self) -> None:
        """Closes the connection when no requests are in flight."""
        self.is_retiring = True
        if not self.link.waiters():
            self.close()

    # Requests

    def submit(self, call: Call, now: float) -> tuple[asyncio.Future[Reply], int]:
        future: asyncio.Future[Reply] = self.loop.create_future()
        frame, request_id = self.engine.submit(self.link, call, (future, call.deadline), now)
        if self.link.orphans:
            frame += self._abandon_orphans()
        if self._is_flush_due:
            self._output.append(frame)
        else:
            self._send(frame)
        if call.deadline < self._timer_at or self._timer is None:
            self._arm(min(call.deadline, now + PROBE_SECONDS), now)
        return future, request_id

    def open_stream(self, call: Call, now: float, state: StreamState) -> Sink:
        sink = Sink(self, state)
        frame, sink.request_id = self.engine.submit(self.link, call, (sink, _NEVER), now)
        self._send(self._abandon_orphans() + frame if self.link.orphans else frame)
        if self._timer is None:
            self._arm(now + PROBE_SECONDS, now)
        return sink

    def abandon(self, request_id: int) -> None:
        self._send(self.link.abandon(request_id))

    def abort(self, transaction: int) -> None:
        if self.is_usable:
            self._send(self.link.abort(transaction))

    def credit(self, state: StreamState) -> None:
        if state.stream is not None:
            self._send(self.link.credit(state.stream, 1))

    def _send(self, frame: bytes) -> None:
        if not frame or self._transport is None:
            return
        self._output.append(frame)
        if not self._is_flush_due:
            self._plan_flush()

    def _plan_flush(self) -> None:
        """Sends `_output`: a single request at once, several requests together at the end of the turn."""
        if len(self.link.pending) == 1 and not self._is_busy:
            self._flush()
        else:
            # In this order, Ctrl-C cannot leave the flag set without a flush.
            self.loop.call_soon(self._flush)
            self._is_flush_due = True

    def _flush(self) -> None:
        self._is_flush_due = False
        if self._output and self._transport is not None:
            data = self._output[0] if len(self._output) == 1 else b"".join(self._output)
            self._output.clear()
            self._transport.write(data)

    def pause_writing(self) -> None:
        self.is_full = True
        self.on_full()
        self._drained = self.loop.create_future()
        if self._timer is None:
            now = clock()
            self._arm(now + PROBE_SECONDS, now)

    def resume_writing(self) -> None:
        self.is_full = False
        if self._drained is not None and not self._drained.done():
            self._drained.set_result(None)
        self._drained = None

    async def drained(self, deadline: float) -> None:
        """Waits while the node accepts no more data."""
        while self._drained is not None and self.is_usable:
            seconds = None if deadline == _NEVER else max(0.0, deadline - clock())
            done, _ = await asyncio.wait({self._drained}, timeout=seconds)
            if not done:
                raise Expired("timed out sending to the node")

    # Answers

    def data_received(self, data: bytes) -> None:
        try:
            if not self.is_usable:
                self._greeted(data)
                return
            self._heard_at = clock()
            pending = self.link.pending
            count = len(pending)
            for (waiter, _), reply in self.link.receive(data):
                if isinstance(waiter, Sink):
                    waiter.deliver(reply)
                elif not waiter.done():
                    waiter.set_result(reply)
            self._is_busy = count - len(pending) > 1
        except NexaError as error:
            self.close(error)
        except BaseException:
            # Ctrl-C can interrupt the loop, which may run again later. Then it is unknown which part of a frame was processed.
            self.close(Interrupted("an event loop was interrupted while it processed a frame"))
            raise
        if self.is_retiring and not self.link.waiters():
            self.close()

    def _greeted(self, data: bytes) -> None:
        if self._greeting is None or self._greeting.done():
            return
        if self.link.greeted(data) is not None:
            self.is_usable = True
            self._heard_at = clock()
            self._greeting.set_result(None)

    def pause(self, sink: Sink) -> None:
        """Stops reading from the socket: a stream has too many unread frames, because the node ignores its credit."""
        if self._transport is not None and not self._paused_by:
            self._transport.pause_reading()
        self._paused_by.add(sink)

    def resume(self, sink: Sink) -> None:
        """Continues reading when the frames of the stream have been read."""
        if not (sink.state.is_ahead and sink.state):
            self.release(sink)

    def release(self, sink: Sink) -> None:
        """The stream no longer stops the connection from reading: it was closed, or it will receive no more frames."""
        if sink in self._paused_by:
            self._paused_by.discard(sink)
            if not self._paused_by and self._transport is not None and not self._transport.is_closing():
                self._transport.resume_reading()

    def _abandon_orphans(self) -> bytes:
        for sink in [each for each in self._paused_by if each.request_id in self.link.orphans]:
            self.release(sink)
        return self.link.abandon_orphans()

    # Time

    def _arm(self, at: float, now: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer_at = at
        self._timer = self.loop.call_later(max(0.0, at - now), self._tick)

    def _tick(self) -> None:
        self._timer, self._timer_at = None, _NEVER
        if self.link.orphans:
            self._send(self._abandon_orphans())
        now, earliest = clock(), _NEVER
        is_waiting, has_waited = self.is_full, False
        for request_id, entry in list(self.link.pending.items()):
            if not isinstance(entry, tuple):
                continue
            waiter, deadline = entry
            if deadline <= now:
                has_waited = True
                self.abandon(request_id)
                if not isinstance(waiter, Sink) and not waiter.done():
                    waiter.set_exception(Expired("timed out waiting for a response"))
            else:
                is_waiting = True
                earliest = min(earliest, deadline)
        if (is_waiting or has_waited) and self.is_usable:
            self._probe(now)
        if is_waiting and self.is_usable:
            pause = max(self._heard_at + PROBE_SECONDS - now, SILENT_SECONDS)
            self._arm(min(earliest, now + pause), now)

    def _probe(self, now: float) -> None:
        silence = now - self._heard_at
        if self._paused_by or silence < PROBE_SECONDS:
            return
        if self._probed_at <= self._heard_at:
            self._probed_at = now
            self._send(self.link.ping())
            return
        # Only after an unanswered PING: an idle change stream is silent, too.
        is_replaced = self.on_silence(self)
        if now - self._probed_at > (REPLACED_SECONDS if is_replaced else LOST_SECONDS - PROBE_SECONDS):
            why = ", and another node is the leader" if is_replaced else ""
            self.close(ConnectionError(f"{text_of(self.server.address)} has been silent for {silence:.0f} s{why}"))
