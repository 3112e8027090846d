"""`AsyncNexaClient`: the client for asyncio. Decisions are made in `_core`; this module contains only what awaits."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping
from types import TracebackType
from typing import Any, TypeVar

from .._core import requests
from .._core.arguments import (
    checked_preference,
    client_options,
    documents_of,
    packed_selection,
    watch_fields,
)
from .._core.calls import Position, checked_position
from .._core.engine import Engine
from .._core.transaction import TransactionState
from .._core.typed import Shape
from .._core.vectors import search
from ..administration import Index
from ..errors import invalid
from ..events import Listener
from ..options import ClientOptions, Durability, Effort, ReadConcern, ReadPreference, WriteConcern
from ..types import Document, Filter, IndexKeys, Key, Projection
from ..vector import VectorLike
from .administration import AsyncAdministration
from .documents import AsyncDocuments
from .runner import Runner
from .transaction import AsyncTransaction, run_transaction
from .watch import AsyncChangeStream

T = TypeVar("T")


class AsyncNexaClient(AsyncDocuments, AsyncAdministration):
    """A client for asyncio, used by any number of tasks of one event loop at once.

    >>> async with AsyncNexaClient("nexadb://localhost") as db:
    ...     user = await db.create("users", {"name": "Anna"})
    """

    def __init__(self, uri: str | None = None, *, host: str | None = None, port: int | None = None, **options: Any):
        self.options: ClientOptions = client_options(uri, host, port, options)
        self._engine = Engine(self.options)
        self._runner = Runner(self._engine)

    def __repr__(self) -> str:
        return f"AsyncNexaClient({', '.join(f'{host}:{port}' for host, port in self.options.hosts)})"

    # Life

    async def connect(self) -> None:
        """Connects now instead of with the first operation, so that connection errors appear at once."""
        await self._runner.connect()

    async def disconnect(self) -> None:
        """Closes all connections. Operations in flight fail, and the client cannot be used any more."""
        await self._runner.close()

    close = disconnect

    async def __aenter__(self) -> AsyncNexaClient:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        await self.disconnect()

    def add_listener(self, listener: Listener) -> None:
        self._engine.listeners.append(listener)

    @property
    def position(self) -> Position | None:
        """The latest position in any response from the cluster of the default database.

        Set it on another client to make its reads include this client's writes.
        """
        return self._runner.router.owner(None).engine.position

    @position.setter
    def position(self, value: Position | None) -> None:
        self._runner.router.set_position(None if value is None else checked_position(value))

    # Transactions

    async def transaction(
        self,
        function: Callable[[AsyncTransaction], Awaitable[T]],
        *,
        read_only: bool = False,
        read_preference: ReadPreference | None = None,
        w: WriteConcern | None = None,
        wtimeout_ms: int | None = None,
        durability: Durability | None = None,
        timeout_ms: int | None = None,
        max_attempts: int | None = None,
    ) -> T:
        """Runs `function` in a serializable transaction, commits it exactly once, and returns the function's result.

        After a conflict or a failover the function runs again, so it should have no other side effects. `timeout_ms` (by
        default the client's) limits all attempts together. If the function raises, nothing is committed.
        """
        concern: requests.CommitOptions = {"w": w, "wtimeout_ms": wtimeout_ms, "durability": durability}
        for name in [name for name, value in concern.items() if value is not None] if read_only else ():
            raise invalid(f"a read-only transaction writes nothing, so it takes no {name}", name)
        state = TransactionState(self._engine, read_only, checked_preference(read_preference), concern, timeout_ms, max_attempts)
        return await run_transaction(self._runner, state, lambda runner: function(AsyncTransaction(runner, type(self))))

    # Searches

    async def vector_search(
        self,
        collection: str,
        vector: VectorLike | None = None,
        limit: int = 10,
        *,
        filters: Filter | None = None,
        metric: str | None = None,
        field: str | None = None,
        like: Key | None = None,
        effort: Effort | None = None,
        exact: bool = False,
        min_score: float | None = None,
        skip: int | None = None,
        projection: Projection | None = None,
        database: str | None = None,
        read_preference: ReadPreference | None = None,
        read_concern: ReadConcern | None = None,
        timeout_ms: int | None = None,
    ) -> list[Document]:
        """The documents with the nearest vectors among those that match `filters`, nearest first: `{id, score, document}`.

        The other arguments are described in `AsyncCollection.vector_search`.
        """
        options: requests.VectorSearchOptions = {
            "filters": filters,
            "metric": metric,
            "field": field,
            "effort": effort,
            "exact": exact or None,
            "min_score": min_score,
            "skip": skip,
            "projection": projection,
            "read_concern": read_concern,
        }
        call = self._engine.call(
            search(vector, like, limit, options),
            collection,
            database=database,
            preference=checked_preference(read_preference),
        )
        return documents_of(self._engine.result(await self._runner.run(call, timeout_ms)))

    # Indexes

    async def create_index(
        self,
        collection: str,
        keys: IndexKeys,
        *,
        name: str | None = None,
        unique: bool = False,
        sparse: bool = False,
        filters: Filter | None = None,
        expire_after: int | None = None,
        vector: Mapping[str, Any] | bool | None = None,
        text: Mapping[str, Any] | bool | None = None,
        wait: bool = True,
        database: str | None = None,
        timeout_ms: int | None = None,
    ) -> Document:
        """Creates an index, or returns it if it exists. The arguments are described in `AsyncCollection.create_index`."""
        target = self.collection(collection, database=database).with_options(timeout_ms=timeout_ms)
        return await target.create_index(
            keys, name=name, unique=unique, sparse=sparse, filters=filters, expire_after=expire_after, vector=vector, text=text, wait=wait
        )

    async def drop_index(self, collection: str, name: str, *, database: str | None = None) -> None:
        await self.collection(collection, database=database).drop_index(name)

    async def list_indexes(self, collection: str, *, database: str | None = None) -> list[Index]:
        """All indexes with `name`, `keys`, options, `state`, `entries`, `uses` and `last_used`."""
        return await self.collection(collection, database=database).list_indexes()

    # Change streams

    def watch(
        self,
        operations: Iterable[str] | None = None,
        *,
        database: str | None = None,
        filters: Filter | None = None,
        event_filters: Filter | None = None,
        projection: Projection | None = None,
        before_images: bool = True,
        consumer: str | None = None,
        resume_after: bytes | None = None,
        after: tuple[int, int] | None = None,
        heartbeat_ms: int = 10_000,
        read_preference: ReadPreference | None = None,
    ) -> AsyncChangeStream[Document]:
        """The committed changes of all collections of a database. The arguments are described in `AsyncCollection.watch`."""
        return AsyncChangeStream(
            self._runner,
            {"database": database, **watch_fields(operations, resume_after, after, before_images)},
            heartbeat_ms,
            Shape[Document](None),
            checked_preference(read_preference),
            selection=packed_selection(filters, event_filters, projection),
            consumer=consumer,
        )
