"""The part of `Runner` that is specific to threads: the pool's lifetime and the read fast path."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import Any

from .._core import requests
from .._core.calls import Call
from .._core.engine import Engine, clock
from .._core.link import Reply
from .._core.messages import ERROR
from .._core.process import detect_fork
from .._core.routing import Router
from .._core.tracing import current_traceparent
from ..errors import ClosedError, NexaError
from .alone import read_alone
from .connection import Connection
from .pool import Pool


def forget_frames(error: BaseException | None) -> None:
    """Removes the tracebacks of an error before the next attempt.

    Other threads may hold the same error after losing the connection. Its traceback would keep the objects of this thread
    alive, for example a cursor, which would then not be closed.
    """
    while error is not None:
        error.__traceback__ = None
        error = error.__cause__ or error.__context__


class RunnerBase(ABC):
    engine: Engine
    _pool: Pool | None
    _is_closed: bool
    router: Router[Any]
    #: `router.others`, one attribute closer to each call.
    _others: Mapping[Engine, RunnerBase]

    @abstractmethod
    def run(self, call: Call, timeout_ms: int | None = None) -> Reply: ...

    @abstractmethod
    def _read_again(self, call: Call, connection: Connection, error: NexaError, started: float, deadline: float) -> Reply: ...

    @property
    def pool(self) -> Pool:
        """Created with the first operation."""
        detect_fork()
        if self._is_closed:
            raise ClosedError("this client was closed")
        if self._pool is None:
            with self.engine.lock:
                if self._is_closed:
                    raise ClosedError("this client was closed")
                if self._pool is None:
                    self._pool = Pool(self.engine)
        return self._pool

    def close(self) -> None:
        detect_fork()
        with self.engine.lock:
            self._is_closed = True
        if self._pool is not None:
            self._pool.close()
        for other in list(self._others.values()):
            other.close()

    def read(
        self,
        collection: str,
        key: bytes,
        options: requests.ReadOptions | None,
        database: str | None,
        preference: str | None,
        timeout_ms: int | None,
    ) -> Reply:
        """The response to READ for an encoded key. Uses the fast path if there are no options and no other threads."""
        detect_fork()
        owner: RunnerBase = self.router.owner(None) if self._others else self
        engine, pool = owner.engine, owner._pool
        connection = None if pool is None else pool.current
        is_plain = not (
            options or database or preference or timeout_ms is not None or engine.in_flight or engine.listeners or current_traceparent()
        )
        if connection is not None and is_plain and engine.plain_options and (engine.position is engine.implied or connection.link.is_alone):
            started, error = clock(), None
            deadline = started + engine.plain_seconds
            engine.topology.is_in_use = True
            engine.in_flight += 1
            try:
                reply = read_alone(connection, collection, key, engine.plain_options, started, deadline)
                if reply is not None:
                    if reply[0] != ERROR:
                        return reply
                    error = engine.refusal(reply)
            except NexaError as problem:
                error = problem
            finally:
                engine.in_flight -= 1
            if error is not None:
                return self._read_again(engine.call(requests.read(key), collection), connection, error, started, deadline)
        call = self.engine.call(requests.read(key, options), collection, database=database, preference=preference)
        return self.run(call, timeout_ms)
