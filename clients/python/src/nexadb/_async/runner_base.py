"""The part of `Runner` that is specific to asyncio: the pool's lifetime and the read fast path."""

from __future__ import annotations

import asyncio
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
from ..errors import ClosedError, ConfigurationError, NexaError
from .connection import Connection
from .plain import submit_read
from .pool import Pool


class RunnerBase(ABC):
    engine: Engine
    _pool: Pool | None
    _is_closed: bool
    router: Router[Any]
    #: `router.others`, one attribute closer to each call.
    _others: Mapping[Engine, RunnerBase]

    @abstractmethod
    async def run(self, call: Call, timeout_ms: int | None = None) -> Reply: ...

    @abstractmethod
    async def _read_again(self, call: Call, connection: Connection, error: NexaError, started: float, deadline: float) -> Reply: ...

    @property
    def pool(self) -> Pool:
        """Created with the first operation in an event loop. If that loop has ended, a new pool is created."""
        detect_fork()
        if self._is_closed:
            raise ClosedError("this client was closed")
        if self._pool is not None and not self._pool.is_here:
            self._leave(self._pool)
        if self._pool is None:
            self._pool = Pool(self.engine)
        return self._pool

    def _leave(self, pool: Pool) -> None:
        if pool.loop.is_running():
            raise ConfigurationError("this client is in use by another event loop: create one client per event loop")
        self._pool = None
        pool.leave()
        self.engine.forget_nodes()

    async def close(self) -> None:
        detect_fork()
        if self._pool is not None and not self._pool.is_here:
            self._leave(self._pool)
        self._is_closed = True
        # All at once, so that a cancellation leaves no cluster open.
        others = [each.close() for each in self._others.values()]
        own = [] if self._pool is None else [self._pool.close()]
        if others:
            await asyncio.gather(*own, *others)
        elif own:
            await own[0]

    async def read(
        self,
        collection: str,
        key: bytes,
        options: requests.ReadOptions | None,
        database: str | None,
        preference: str | None,
        timeout_ms: int | None,
    ) -> Reply:
        """The response to READ for an encoded key. Reads without options use the fast path."""
        detect_fork()
        owner: RunnerBase = self.router.owner(None) if self._others else self
        engine, pool = owner.engine, owner._pool
        connection = None if pool is None else pool.current
        is_plain = not (options or database or preference or timeout_ms is not None or engine.listeners or current_traceparent())
        if pool is not None and connection is not None and is_plain and (engine.position is engine.implied or connection.link.is_alone):
            started = clock()
            deadline = started + engine.plain_seconds
            engine.topology.is_in_use = True
            request_id = connection.link.next_id
            future = submit_read(connection, collection, key, engine.plain_options, started, deadline) if pool.runs_here() else None
            if future is not None:
                server = connection.server
                server.in_flight += 1
                engine.in_flight += 1
                try:
                    reply = await future
                    if reply[0] != ERROR:
                        return reply
                    error = engine.refusal(reply)
                except asyncio.CancelledError:
                    connection.abandon(request_id)
                    raise
                except NexaError as problem:
                    error = problem
                finally:
                    server.in_flight -= 1
                    engine.in_flight -= 1
                return await self._read_again(engine.call(requests.read(key), collection), connection, error, started, deadline)
        call = self.engine.call(requests.read(key, options), collection, database=database, preference=preference)
        return await self.run(call, timeout_ms)
