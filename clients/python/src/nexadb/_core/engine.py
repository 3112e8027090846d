"""The parts of a client without I/O, shared by `NexaClient` and `AsyncNexaClient`: calls, positions, retries, slower writes,
and the decoding of responses. Can be used by several threads: operations with more than one step hold `lock`.
"""

from __future__ import annotations

import itertools
import logging
import math
import os
import random
import threading
import time
import weakref
from collections.abc import Callable
from typing import Any, NoReturn

from ..errors import (
    NexaError,
    ProtocolError,
    QueueFullError,
    ServerError,
    TimeoutError,
    UnknownOutcomeError,
    invalid,
    server_error,
)
from ..events import CommandEvent, ConnectionEvent, Listener
from ..options import Address, ClientOptions
from ..telemetry import OpenTelemetryListener
from ..uri import parse_address
from . import retry
from .calls import EXPLICIT_DATABASE, IDEMPOTENT_WRITES, POSITIONED_READS, Call, Position, timeout_field
from .codec import decode
from .link import Link, Reply
from .messages import DUPLICATE, ERROR, NOT_FOUND, PONG, STRICT, SUCCESS, UNRETRYABLE_WRITES, WRITES, Request
from .pace import Pace
from .process import detect_fork, on_fork
from .requests import Message
from .tls import TlsFiles
from .topology import Server, Topology
from .tracing import current_traceparent

log = logging.getLogger("nexadb")
clock = time.monotonic
_FOREVER = float("inf")
_AWAKE_OR_NOT: int | None = getattr(time, "CLOCK_BOOTTIME", getattr(time, "CLOCK_MONOTONIC", None))


def slept() -> float:
    """The number of seconds that this machine has been suspended, plus a constant.

    `clock` stops while the machine is suspended, so that time limits do not pass in the meantime. But nodes continue, and
    forget the `op_id` of old writes.
    """
    return 0.0 if _AWAKE_OR_NOT is None else time.clock_gettime(_AWAKE_OR_NOT) - clock()


#: With less time left than this, there is no further attempt, because its error would only hide the previous one.
_ATTEMPT_SECONDS = 0.02

#: Shorter time limits need a more precise timer than the fast path for reads has.
_PLAIN_MS_MIN = 1000
_DESTINATION_FIELDS: dict[int, str] = {Request.RENAME_COLLECTION: "to_database", Request.RENAME_DATABASE: "to"}

#: Longer time limits count as none, because they overflow the timeout of a lock.
_TIMEOUT_MS_MAX = threading.TIMEOUT_MAX * 1000

_engines: weakref.WeakSet[Engine] = weakref.WeakSet()


def _after_fork() -> None:
    for engine in list(_engines):
        engine.after_fork()


on_fork(_after_fork)


def _checked_timeout(timeout_ms: int) -> int:
    """An error while sending would close the connection, so the value is checked before."""
    try:
        if not math.isnan(timeout_ms):
            return timeout_ms if timeout_ms < _TIMEOUT_MS_MAX else 0
    except TypeError:
        pass
    raise invalid(f"timeout_ms must be a number, not {timeout_ms!r}", "timeout_ms")


def timeout_until(deadline: float) -> int:
    """The `timeout_ms` of a call that must end at this time; 0: never."""
    return 0 if deadline == _FOREVER else max(1, int((deadline - clock()) * 1000))


class Engine:
    def __init__(self, options: ClientOptions):
        detect_fork()
        self.options = options
        self.tls = TlsFiles(options)
        self.pace = Pace()
        #: Drops the objects that a child process must not share with its parent.
        self.on_fork: Callable[[], None] = lambda: None
        self.listeners: list[Listener] = [OpenTelemetryListener()] if options.telemetry else []
        #: The latest position in any response. Reads have to include it.
        self.position: Position | None = None
        #: The latest position of a write. A read may see a record that is not committed yet; if a
        #: failover rolls that back, reads continue from here.
        self.required: Position | None = None
        #: A value of `position` that plain reads from the leader need not require.
        self.implied: Position | None = None
        self.topology = Topology(options)
        self._begin_anew()
        _engines.add(self)
        self._write_options = self._concern()
        self._read_options: dict[str, Any] = {}
        if options.read_concern is not None:
            self._read_options["read_concern"] = options.read_concern
        if options.max_staleness_seconds:
            self._read_options["max_staleness_ms"] = options.max_staleness_seconds * 1000
        #: The time limit of reads without options, and the encoded options with it; empty if the client has other ones.
        self.plain_seconds = options.timeout_ms / 1000
        is_plain = options.read_preference == "primary" and not self._read_options
        self.plain_options = b"\x81" + timeout_field(options.timeout_ms) if is_plain and options.timeout_ms > _PLAIN_MS_MIN else b""

    def for_cluster(self, hosts: tuple[Address, ...]) -> Engine:
        """The engine of the same client for another cluster."""
        other = Engine(self.options.with_(hosts=hosts, telemetry=False))
        other.tls, other.listeners = self.tls, self.listeners
        return other

    def _begin_anew(self) -> None:
        """Resets the state that belongs to one process, above all the client id in the `op_id` of writes."""
        self._client_id = os.urandom(16)
        self._counter = itertools.count(1)
        self.rng = random.Random()
        self.lock = threading.Lock()
        self.in_flight = 0
        self.forget_nodes()

    def forget_nodes(self) -> None:
        """Starts again with the configured nodes and the same cluster, after all connections were dropped."""
        self.topology = Topology(self.options, self.rng, self.topology.identity.pinned)

    def __reduce__(self) -> NoReturn:
        """Called when a client, collection, cursor or writer is pickled or copied."""
        raise TypeError("a client has connections and cannot be pickled or copied: create one in each process, with the same address")

    def after_fork(self) -> None:
        self._begin_anew()
        self.on_fork()

    def _concern(self) -> dict[str, Any]:
        concern = {
            "durability": self.options.durability,
            "w": self.options.w,
            "wtimeout_ms": self.options.wtimeout_ms or None,
        }
        return {name: value for name, value in concern.items() if value is not None}

    # Calls

    def call(self, message: Message, collection: str | None = None, *, database: str | None = None, preference: str | None = None) -> Call:
        kind, values, options, names = message
        if database is not None and database == self.options.database and kind not in EXPLICIT_DATABASE:
            database = None
        if collection == "":
            raise invalid("the collection has no name", "collection")
        call = Call(kind, database, collection, values)
        if kind in WRITES or kind in UNRETRYABLE_WRITES:
            call.is_write = call.wants_position = True
            defaults = self._write_options
            if self.options.retry_writes and kind in WRITES:
                call.op_id = self.new_op_id()
            if kind in _DESTINATION_FIELDS and options and isinstance(to := options.get(_DESTINATION_FIELDS[kind]), str):
                call.destination = to
        else:
            defaults = {} if self._read_options and kind in STRICT else self._read_options
            chosen = preference or self.options.read_preference
            if chosen != "primary":
                call.preference, call.wants_position = chosen, True
            elif collection is not None and call.database is None and not options and not defaults and names is None:
                call.is_plain = True
                return call
        given = {name: value for name, value in options.items() if value is not None} if options else None
        if given:
            call.set_options({**defaults, **given})
        elif defaults:
            call.set_options(defaults)
        if names is not None:
            call.names = names
        return call

    def new_op_id(self) -> bytes:
        detect_fork()
        return self._client_id + next(self._counter).to_bytes(8, "big")

    def deadline(self, timeout_ms: int | None, now: float) -> float:
        budget = self.options.timeout_ms if timeout_ms is None else _checked_timeout(timeout_ms)
        return now + budget / 1000 if budget else _FOREVER

    def connect_seconds(self, deadline: float) -> float | None:
        """The time limit of one attempt to connect, for a call that ends at `deadline`."""
        return min(filter(None, (self.options.connect_timeout_ms, timeout_until(deadline))), default=0) / 1000 or None

    def begin(self, call: Call, timeout_ms: int | None) -> float:
        """Adds a call to `in_flight` and starts its time limit. The caller has to remove it from `in_flight` in any case."""
        detect_fork()
        if self.in_flight >= self.options.max_queue:
            raise QueueFullError(f"{self.in_flight} operations are already waiting (maxQueue)")
        self.in_flight += 1
        call.is_counted = self.topology.is_in_use = True
        now = clock()
        if call.attempts == 0:
            budget = self.options.timeout_ms if timeout_ms is None else _checked_timeout(timeout_ms)
            call.deadline = now + budget / 1000 if budget else _FOREVER
        if self.listeners or current_traceparent() is not None:
            self._trace(call)
        return now

    def submit(self, link: Link[Any], call: Call, waiter: Any, now: float) -> tuple[bytes, int]:
        """The frame for the next attempt of a call."""
        if call.is_in_doubt:
            window = link.info.op_id_window_seconds if link.info is not None else 0.0
            retry.check_repetition(call, window, now + slept() - call.slept)
        call.attempts += 1
        if call.first_sent_at == 0.0:
            call.first_sent_at = now
            if call.is_write:
                call.slept = slept()
        remaining = 0
        if call.deadline != _FOREVER and not call.is_stepwise:
            remaining = int((call.deadline - now) * 1000 + 0.5) - call.answer_ms
            if remaining < 1:
                remaining = 1
        after = self.position
        if after is not None or call.after is not None:
            if link.is_alone or call.type not in POSITIONED_READS or call.begin is not None:
                after = None
            call.after, call.follows_read = after, after != self.required
        return link.submit(call, waiter, remaining, call.op_id, after)

    # Answers

    def answered(self, call: Call, reply: Reply, is_slowed: bool = False) -> None:
        """Records the position in a response, and whether the node asks for slower writes."""
        position = reply[3]
        if position is not None:
            with self.lock:
                if self.position is None or position > self.position:
                    self.position = position
                if call.is_write and (self.required is None or position > self.required):
                    self.required = position
        if call.is_write and (is_slowed or self.pace.pause):
            self.pace.observe(is_slowed, clock())

    def arrived(self, position: Position) -> None:
        """Records the position at which this cluster has all earlier writes of a moved database."""
        with self.lock:
            if self.position is None or position > self.position:
                # A leader serves the database only after that position.
                if self.position is self.implied:
                    self.implied = position
                self.position = position

    def result(self, reply: Reply) -> Any:
        """The payload of SUCCESS, or None for NOT_FOUND. All other responses are raised as errors."""
        kind = reply[0]
        if kind in (SUCCESS, PONG):
            return decode(reply[2])
        if kind == NOT_FOUND:
            return None
        raise self.refusal(reply)

    def refusal(self, reply: Reply) -> NexaError:
        kind, _, body, _ = reply
        if kind == ERROR:
            error = server_error(decode(body))
        elif kind == DUPLICATE:
            error = server_error(decode(body), "DUPLICATE")
        elif kind == NOT_FOUND:
            error = server_error(decode(body), "NOT_FOUND")
        else:
            return ProtocolError(f"unexpected response type 0x{kind:02x} for this request")
        if isinstance(error, ServerError) and error.code == "TIMEOUT":
            return TimeoutError(f"the request timed out on the node: {error}")
        return error

    def observe(self, call: Call, server: Server | None, error: NexaError, now: float) -> None:
        """Records what an error says about the call, the node and the client's position."""
        if server is not None and server.info is not None and server.info.role != "single":
            call.is_clustered = True
        if error.code == "TOKEN_LOST" and call.after is not None:
            self._forget_position(call)
        needs_failover = isinstance(error, ServerError) and retry.needs_failover(call, error)
        if call.is_write and (needs_failover or isinstance(error, retry.Sent)):
            call.is_in_doubt = True
            if call.type not in IDEMPOTENT_WRITES:
                # No other cluster remembers its `op_id`.
                call.cluster = self
        if isinstance(error, ServerError) and retry.was_not_executed(error) and not call.is_in_doubt:
            # The write was not executed, so its outcome is known.
            call.first_sent_at = 0.0
        if isinstance(error, ServerError) and server is not None:
            if error.code == "NOT_LEADER":
                leader = error.details.get("leader")
                self.topology.refused(server, parse_address(leader) if isinstance(leader, str) else None, now)
            elif error.code == "SHUTTING_DOWN" or retry.is_deposed(error):
                self.topology.refused(server, None, now)
            elif needs_failover or error.code == "STALE_READ":
                call.preference = "primary"
                self.topology.poll_soon()

    def _forget_position(self, call: Call) -> None:
        """Drops the position that a failover has rolled back, so that later reads do not require it.

        Any other position stays required: the error may arrive after the response to a newer write.
        """
        with self.lock:
            if self.required == call.after:
                self.required, call.follows_read = None, False
            if self.position == call.after:
                self.position = self.required

    def failed(self, call: Call, server: Server | None, error: NexaError, now: float) -> float:
        """The seconds until the next attempt of a failed call. Raises the error if there is none."""
        self.observe(call, server, error, now)
        window = server.info.op_id_window_seconds if server is not None and server.info is not None else 0.0
        awake_or_not = now + slept() - call.slept if call.is_write else now
        pause = retry.after_failure(call, error, self.options, window, awake_or_not, self.rng)
        if now + pause + _ATTEMPT_SECONDS >= call.deadline:
            raise self.timed_out(call) if isinstance(error, (retry.Sent, retry.NotSent)) else retry.refused(call, error)
        return pause

    def timed_out(self, call: Call) -> NexaError:
        name = Request(call.type).name
        if call.is_write and call.first_sent_at:
            return UnknownOutcomeError(f"{name} timed out after it was sent, and may have been applied", timeout=True)
        return TimeoutError(f"{name} timed out")

    # Telemetry

    def _trace(self, call: Call) -> None:
        """Starts the span of a call, and chooses the parent of the node's span: the explicit context, else that span."""
        # A subclass may override `__call__` without the parameter `span`.
        listener = next((each for each in self.listeners if type(each) is OpenTelemetryListener), None)
        traceparent = None
        if isinstance(listener, OpenTelemetryListener):
            try:
                span, traceparent = listener.start(Request(call.type).name.lower(), call.collection)
                call.span = listener, span
            except Exception:
                log.exception("a listener failed")
        call.traceparent = current_traceparent() or traceparent
        if call.traceparent is not None:
            call.is_plain = False

    def end(self, call: Call, server: Server | None, started: float, error: BaseException | None) -> None:
        """Reports the end of a call, with its error if it failed."""
        if self.listeners:
            event = CommandEvent(
                operation=Request(call.type).name.lower(),
                database=call.database or self.options.database or "default",
                collection=call.collection,
                address=server.address if server is not None else None,
                seconds=clock() - started,
                attempts=call.attempts,
                error=error,
            )
            self.tell(event, call.span)

    def tell(self, event: CommandEvent | ConnectionEvent, span: tuple[Any, Any] | None = None) -> None:
        """Calls the listeners. An exception in a listener is only logged and does not affect the operation."""
        for listener in self.listeners:
            try:
                if span is not None and isinstance(listener, OpenTelemetryListener) and listener is span[0]:
                    listener(event, span[1])
                else:
                    listener(event)
            except Exception:
                log.exception("a listener failed")
