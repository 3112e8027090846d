"""A connection that any number of threads can use. There is no background thread: one of the waiting threads reads the
responses for all, and passes this task on when it has its own response. So with a single thread, no thread switches are needed.

Locks, in the order in which they are acquired: `_send_lock` is held while sending; `_lock` protects the link and the choice of
the reading thread. No lock is held while waiting for input, and `_lock` is not held while writing.

A signal handler can raise anywhere in the main thread. If that thread was reading or writing, it is unknown which part of a
frame was processed. Then the connection is closed, and its requests are repeated on another one.
"""

from __future__ import annotations

import queue
import socket
import ssl
import threading
from collections.abc import Callable

from .._core.calls import Call
from .._core.engine import Engine, clock
from .._core.link import Link, Reply
from .._core.process import detect_fork
from .._core.resolver import Resolution, resolve
from .._core.retry import Interrupted, NotSent, Sent
from .._core.stream import StreamState
from .._core.tls import TlsStream
from .._core.topology import REPLACED_SECONDS, Server
from ..errors import ClosedError, ConnectionError, NexaError, TimeoutError
from ..options import Address, text_of
from .channel import TICK_SECONDS, Channel, is_foreign

PROBE_SECONDS, LOST_SECONDS = 2.0, 8.0
#: After this time without use, the connection is checked before the next request, because the node may have closed it.
IDLE_SECONDS = 0.2
_NEVER = float("inf")


class Expired(TimeoutError):
    """The time limit of a request has passed. Internal: the user never gets this error."""


class Waiter:
    """Waits for one response. `wake` is locked while its thread sleeps."""

    # Class attributes, because most waiters change only a few of them.
    reply: Reply | None = None
    error: NexaError | None = None
    is_ready = is_promoted = False
    #: Whether its thread is sleeping, so that an interruption does not affect the connection.
    is_asleep = False
    wake: threading.Lock | None = None

    def deliver(self, reply: Reply) -> None:
        self.reply, self.is_ready = reply, True

    def fail(self, error: NexaError) -> None:
        self.error, self.is_ready = error, True


class Sink(Waiter):
    """Receives the frames of a stream."""

    def __init__(self, connection: Connection, state: StreamState):
        self.connection, self.state = connection, state
        self.request_id = 0

    def deliver(self, reply: Reply) -> None:
        self.state.deliver(reply)
        self.is_ready = bool(self.state)

    def next(self, deadline: float) -> Reply:
        """Returns the next frame. Raises the error that ended the stream, or Expired."""
        return self.connection.next(self, deadline)

    def has_arrived(self) -> bool:
        """Whether `next` returns without waiting, after reading what the socket has."""
        detect_fork()
        if not self.is_ready:
            try:
                self.connection.read_available()
            except BaseException:
                self.connection.interrupted(None)
                raise
        return self.is_ready

    def close(self) -> None:
        """Cancels the stream."""
        detect_fork()
        if not self.state.is_complete and self.error is None:
            self.connection.give_up(self)

    def orphan(self) -> None:
        """Like `close`, but for destructors, which can run anywhere: the stream is cancelled with the next request."""
        if not self.state.is_complete and self.error is None:
            self.connection.link.orphans.append(self.request_id)


def _lost(error: NexaError) -> Sent:
    lost = Sent(str(error))
    lost.__cause__ = error
    return lost


def _connected(address: Address, deadline: float) -> socket.socket:
    """Resolves a name and connects to the first of its addresses that accepts."""

    def remaining() -> float | None:
        return None if deadline == _NEVER else max(0.001, deadline - clock())

    results: queue.SimpleQueue[Resolution] = queue.SimpleQueue()
    resolve(address[0], results.put)
    try:
        resolution = results.get(timeout=remaining())
    except queue.Empty:
        raise ConnectionError(f"cannot connect to {text_of(address)}: the name lookup timed out") from None
    failure = resolution if isinstance(resolution, Exception) else None
    for host in () if isinstance(resolution, Exception) else resolution:
        try:
            return socket.create_connection((host, address[1]), remaining())
        except OSError as error:
            # The socket's own timeout has no errno either.
            if is_foreign(error) and clock() < deadline:
                raise
            failure = error
    raise ConnectionError(f"cannot connect to {text_of(address)}: {failure}") from failure


class Connection:
    def __init__(self, engine: Engine, server: Server, channel: Channel, tls: TlsStream | None):
        self.engine, self.server = engine, server
        self.link: Link[Waiter] = Link(engine.options)
        #: Set by the pool that owns the connection.
        self.on_lost: Callable[[Connection, NexaError], None] = lambda connection, error: None
        #: Called when the node sends nothing while requests are in flight. Returns whether another node is now the leader.
        self.on_silence: Callable[[Connection], bool] = lambda connection: False
        self.is_usable = True
        self.is_retiring = self._has_ended = False
        self._channel, self._tls = channel, tls
        self._unsent = b""
        self._send_lock, self._lock = threading.Lock(), threading.Lock()
        self._is_reading = False
        self._sleepers: dict[Waiter, None] = {}
        self._heard_at = clock()
        self._probed_at = 0.0

    # Life

    @staticmethod
    def open(engine: Engine, server: Server, context: ssl.SSLContext | None, until: float = _NEVER) -> Connection:
        """Connects and sends CONNECT, within `connectTimeoutMS` and before `until`."""
        seconds = engine.connect_seconds(until)
        deadline = clock() + seconds if seconds else _NEVER
        line = _connected(server.address, deadline)
        try:
            channel = Channel(line)
            tls = TlsStream(context, server.address[0]) if context is not None else None
            connection = Connection(engine, server, channel, tls)
            if tls is not None:
                connection._shake_hands(tls, deadline)
            connection._greet(deadline)
        except BaseException as error:
            line.close()
            if isinstance(error, Expired):
                raise ConnectionError(f"{text_of(server.address)} did not respond within {seconds} s") from None
            if isinstance(error, OSError) and not isinstance(error, NexaError) and not is_foreign(error):
                raise ConnectionError(f"cannot connect to {text_of(server.address)}: {error}") from error
            raise
        return connection

    def _shake_hands(self, tls: TlsStream, deadline: float) -> None:
        is_over, output = tls.shake_hands(b"")
        while True:
            self._write(output, deadline)
            if is_over:
                return
            is_over, output = tls.shake_hands(self._read_raw(deadline))

    def _greet(self, deadline: float) -> None:
        self._send(self.link.greeting(), deadline)
        while True:
            data = self._read_raw(deadline)
            if self._tls is not None:
                data = self._tls.decrypted(data)
            if data and self.link.greeted(data) is not None:
                return

    def _read_raw(self, deadline: float) -> bytes:
        """Reads at least one byte, while no other thread uses this connection."""
        while True:
            data = self._channel.receive(deadline - clock())
            if data:
                return data
            if data is not None:
                raise ConnectionError(f"{text_of(self.server.address)} closed the connection")
            if clock() >= deadline:
                raise Expired("timed out waiting for a response")

    def close(self, error: NexaError | None = None) -> None:
        self._end(error or ConnectionError("this client closed the connection"))

    def forget(self) -> None:
        """In a child process, closes only the descriptor. Replaces the locks, which threads of the parent may hold."""
        self._send_lock, self._lock = threading.Lock(), threading.Lock()
        self._is_reading, self._sleepers = False, {}
        self.is_usable, self._has_ended = False, True
        for waiter in self.link.waiters():
            waiter.fail(_lost(ConnectionError("the connection belongs to the parent process")))
        self.link.pending.clear()
        self._channel.socket.close()

    def retire(self) -> None:
        """Closes the connection when no requests are in flight."""
        with self._lock:
            self.is_retiring = True
            is_busy = bool(self.link.waiters())
        if not is_busy:
            self.close()

    def _end(self, error: NexaError) -> None:
        """Ends the connection and passes the error to all waiting threads.

        If it is interrupted, the next call completes it.
        """
        detect_fork()
        if self._has_ended:
            return
        with self._lock:
            self.is_usable = False
            # An interrupted thread may have removed a waiter from the link without passing on its response.
            for waiter in {*self.link.waiters(), *self._sleepers}:
                if not waiter.is_ready or isinstance(waiter, Sink):
                    waiter.fail(_lost(error))
            self.link.pending.clear()
            for waiter in list(self._sleepers):
                self._wake(waiter)
        self._channel.shut()
        with self._send_lock:
            self._channel.close()
            had_ended, self._has_ended = self._has_ended, True
        if not had_ended:
            self.on_lost(self, error)

    # Requests

    def exchange(self, call: Call, now: float) -> Reply:
        """Sends a call and waits for its response."""
        waiter = Waiter()
        try:
            request_id, reads = self._submit(call, waiter, now)
            return self._answer(waiter, request_id, reads, call.deadline)
        except NexaError:
            raise
        except BaseException:
            self.interrupted(waiter)
            raise

    def interrupted(self, waiter: Waiter | None) -> None:
        """Called when an exception from outside, such as one from a signal handler, interrupted this waiter's thread."""
        if waiter is None or not waiter.is_asleep:
            self.close(Interrupted("a request was interrupted half-way"))

    def _answer(self, waiter: Waiter, request_id: int, reads: bool, deadline: float, data: bytes = b"") -> Reply:
        """Waits for the response to a request. `reads`: this thread reads for all, and has already read `data`."""
        try:
            if reads:
                self._read_for(waiter, deadline, data)
            elif not waiter.is_ready:
                self.wait(waiter, deadline)
        except BaseException as error:
            if waiter.is_asleep or isinstance(error, NexaError):
                self.abandon(request_id)
            raise
        if waiter.reply is not None:
            return waiter.reply
        assert waiter.error is not None
        raise waiter.error

    def open_stream(self, call: Call, now: float, state: StreamState) -> Sink:
        sink = Sink(self, state)
        try:
            sink.request_id, reads = self._submit(call, sink, now)
            if reads:
                self._hand_over()
            return sink
        except NexaError:
            raise
        except BaseException:
            self.interrupted(sink)
            raise

    def next(self, sink: Sink, deadline: float) -> Reply:
        detect_fork()
        if clock() >= deadline:
            raise Expired("timed out waiting for the end of a stream")
        try:
            self.wait(sink, deadline)
            with self._lock:
                if not sink.state:
                    assert sink.error is not None
                    raise sink.error
                reply, is_credit_due = sink.state.take()
                sink.is_ready = bool(sink.state) or sink.error is not None
                frame = self.link.credit(sink.state.stream, 1) if is_credit_due and sink.state.stream is not None else b""
        except NexaError:
            raise
        except BaseException:
            self.interrupted(sink)
            raise
        if frame:
            self._send_quietly(frame)
        return reply

    def abandon(self, request_id: int) -> None:
        with self._lock:
            frame = self.link.abandon(request_id)
        if frame:
            self._send_quietly(frame)

    def abort(self, transaction: int) -> None:
        detect_fork()
        with self._lock:
            frame = self.link.abort(transaction) if self.is_usable else b""
        if frame:
            self._send_quietly(frame)

    def give_up(self, sink: Sink) -> None:
        """Cancels a stream. If a thread waits for its next frame, that thread gets an error."""
        with self._lock:
            frame = self.link.abandon(sink.request_id)
            sink.fail(ClosedError("this stream was closed"))
            self._wake(sink)
        if frame:
            self._send_quietly(frame)

    def _submit(self, call: Call, waiter: Waiter, now: float) -> tuple[int, bool]:
        """Sends a call. Returns its id, and whether this thread now reads for all."""
        if now - self._heard_at > IDLE_SECONDS:
            self.read_available()
        problem: NexaError
        link = self.link
        with self._send_lock:
            with self._lock:
                if not self.is_usable:
                    raise NotSent("the connection was lost before the request left")
                frame, request_id = self.engine.submit(link, call, waiter, now)
                if link.orphans:
                    frame += link.abandon_orphans()
                reads = not self._is_reading
                self._is_reading = True
            try:
                if self._tls is not None:
                    frame = self._tls.encrypted(frame)
                count = 0 if self._unsent else self._channel.send(frame)
                if count < len(frame):
                    if reads:
                        reads = False
                        self._hand_over()
                    self._write_rest(frame, count, call.deadline)
                return request_id, reads
            except Expired:
                with self._lock:
                    cancel = self.link.abandon(request_id)
                self._unsent += self._tls.encrypted(cancel) if cancel and self._tls is not None else cancel
                raise
            except OSError as error:
                if is_foreign(error):
                    raise
                problem = error if isinstance(error, NexaError) else ConnectionError(f"{text_of(self.server.address)}: {error}")
        # The waiter gets the error in the same way as all others.
        self._end(problem)
        return request_id, reads

    def read_available(self) -> None:
        """Reads without waiting, unless another thread is reading. Also finds out whether the node has closed this connection."""
        with self._lock:
            if self._is_reading or not self.is_usable:
                return
            self._is_reading = True
        try:
            self._receive(0.0)
        except NexaError as error:
            self._end(error)
        finally:
            self._hand_over()

    # Output

    def _send_quietly(self, frame: bytes) -> None:
        """Sends a frame without a waiter. If that fails, the waiting threads get the error."""
        try:
            if self.is_usable:
                self._send(frame, clock() + PROBE_SECONDS)
        except Expired:
            pass
        except ConnectionError as error:
            # While waiting to write, this thread also read, and found this error. It would not occur again.
            self._end(error)
        except OSError as error:
            if is_foreign(error):
                self.interrupted(None)
                raise
        except BaseException:
            self.interrupted(None)
            raise

    def _send(self, frame: bytes, deadline: float) -> None:
        with self._send_lock:
            self._send_locked(frame, deadline)

    def _send_locked(self, frame: bytes, deadline: float) -> None:
        self._write(frame if self._tls is None else self._tls.encrypted(frame), deadline)

    def _write(self, data: bytes, deadline: float) -> None:
        self._write_rest(data, 0, deadline)

    def _write_rest(self, data: bytes, count: int, deadline: float) -> None:
        """Writes the bytes after the first `count`. If it cannot write all, the next write starts with the rest.

        So every frame is sent completely before the next one.
        """
        if self._unsent:
            data, count = self._unsent + data[count:], 0
        try:
            count += self._channel.send(memoryview(data)[count:])
            while count < len(data):
                self._wait_to_write(deadline)
                count += self._channel.send(memoryview(data)[count:])
        finally:
            self._unsent = data[count:]

    def _wait_to_write(self, deadline: float) -> None:
        """Waits until the node accepts more data. Reads if no other thread does, because the node may wait for that."""
        remaining = deadline - clock()
        if remaining <= 0:
            raise Expired("timed out sending to the node")
        with self._lock:
            reads = not self._is_reading and self.link.info is not None
            self._is_reading = self._is_reading or reads
        try:
            if self._channel.wait(reads, True, min(remaining, TICK_SECONDS)):
                self._receive(0.0)
            elif clock() - self._heard_at > PROBE_SECONDS and self.on_silence(self):
                raise ConnectionError(f"{text_of(self.server.address)} accepts no data, and another node is the leader")
        finally:
            if reads:
                self._hand_over()

    # Input

    def wait(self, waiter: Waiter, deadline: float) -> None:
        """Returns when the waiter is ready. Raises Expired."""
        wake: threading.Lock | None = None
        with self._lock:
            if waiter.is_ready:
                return
            if not self.is_usable:
                raise NotSent("the connection was lost")
            if self._is_reading:
                wake = waiter.wake = threading.Lock()
                wake.acquire()
                self._sleepers[waiter] = None
            else:
                self._is_reading = True
        if wake is not None:
            seconds = -1 if deadline == _NEVER else max(0.0, deadline - clock())
            try:
                waiter.is_asleep = True
                wake.acquire(timeout=seconds)
                waiter.is_asleep = False
            except BaseException:
                if self._is_promoted(waiter):
                    self._hand_over()
                raise
            if not self._is_promoted(waiter):
                if waiter.is_ready:
                    return
                raise Expired("timed out waiting for a response")
        self._read_for(waiter, deadline)

    def _is_promoted(self, waiter: Waiter) -> bool:
        """Whether a waiter was woken because its thread now has to read for all."""
        with self._lock:
            self._sleepers.pop(waiter, None)
            is_reader, waiter.is_promoted = waiter.is_promoted, False
            return is_reader

    def _read_for(self, waiter: Waiter, deadline: float, data: bytes = b"") -> None:
        """Reads for all threads until this waiter is ready. `data` was already read."""
        try:
            if data:
                try:
                    with self._lock:
                        self._deliver(data)
                except NexaError as error:
                    self._end(error)
            while not waiter.is_ready:
                remaining = deadline - clock()
                if remaining <= 0:
                    raise Expired("timed out waiting for a response")
                try:
                    self._receive(remaining)
                except NexaError as error:
                    self._end(error)
                    if not waiter.is_ready:
                        waiter.fail(_lost(error))
        finally:
            self._hand_over()
        if self.is_retiring:
            self.retire()

    def _hand_over(self) -> None:
        """Ends reading in this thread. The thread that has waited longest continues."""
        with self._lock:
            self._read_no_more()

    def _read_no_more(self) -> None:
        """Same as `_hand_over`, for callers that hold the lock."""
        self._is_reading = False
        for waiter in self._sleepers:
            if not waiter.is_ready and waiter.wake is not None:
                self._is_reading = waiter.is_promoted = True
                del self._sleepers[waiter]
                waiter.wake.release()
                return

    def _receive(self, seconds: float) -> None:
        """Reads the available data, after waiting for at most `seconds`, and passes the responses to their waiters."""
        try:
            data = self._channel.receive(seconds)
        except (OSError, ValueError) as error:
            if isinstance(error, OSError) and is_foreign(error):
                raise
            raise ConnectionError(f"{text_of(self.server.address)} closed the connection: {error}") from error
        if data is None:
            self._probe()
            return
        if not data:
            raise ConnectionError(f"{text_of(self.server.address)} closed the connection")
        self._heard_at, self._probed_at = clock(), 0.0
        if self._tls is not None:
            try:
                data = self._tls.decrypted(data)
            except ssl.SSLError as error:
                raise ConnectionError(f"TLS failed: {error}") from error
        with self._lock:
            self._deliver(data)

    def _deliver(self, data: bytes) -> None:
        """Passes responses to their waiters. The caller holds the lock."""
        for waiter, reply in self.link.receive(data):
            waiter.deliver(reply)
            if waiter.is_ready:
                self._wake(waiter)

    def _wake(self, waiter: Waiter) -> None:
        """Wakes the thread of a waiter if it sleeps. The caller holds the lock."""
        if waiter.wake is not None and waiter in self._sleepers:
            del self._sleepers[waiter]
            waiter.wake.release()

    def _probe(self) -> None:
        """Called when nothing was received for a while. Sends a PING, and raises an error if there is no response to it."""
        now = clock()
        silence = now - self._heard_at
        if silence < PROBE_SECONDS or not self.link.pending or not self.is_usable:
            return
        if self._probed_at == 0.0:
            self._probed_at = now
            with self._lock:
                frame = self.link.ping()
            acquired: list[bool] = []
            try:
                # One call into C acquires and records, so no signal handler runs in between.
                acquired.extend(map(self._send_lock.acquire, [False]))
                if acquired[0] and not self._unsent:
                    self._send_locked(frame, now + 0.1)
            except (OSError, NexaError) as error:
                if isinstance(error, OSError) and is_foreign(error):
                    raise
            finally:
                if acquired == [True]:
                    self._send_lock.release()
            return
        # Only after an unanswered PING: an idle change stream is silent, too.
        is_replaced = self.on_silence(self)
        if now - self._probed_at > (REPLACED_SECONDS if is_replaced else LOST_SECONDS - PROBE_SECONDS):
            why = ", and another node is the leader" if is_replaced else ""
            raise ConnectionError(f"{text_of(self.server.address)} has been silent for {silence:.0f} s{why}")
