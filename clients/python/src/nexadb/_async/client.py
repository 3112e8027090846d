"""`AsyncNexaClient`: the client for asyncio. Decisions are made in `_core`; this module contains only what awaits."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from types import TracebackType
from typing import Any, TypeVar, overload

from .._core import requests
from .._core.arguments import (
    batch_call,
    client_options,
    document_of,
    documents_of,
    packed_document,
    packed_filter,
    packed_key,
    packed_keys,
)
from .._core.calls import Position
from .._core.codec import decode
from .._core.engine import Engine
from .._core.messages import NOT_FOUND, SUCCESS
from .._core.typed import Shape
from .._core.vectors import search
from ..events import Listener
from ..options import ClientOptions, Durability, Effort, ReadConcern, ReadPreference, WriteConcern
from ..types import Document, Filter, Projection, Sort
from ..vector import VectorLike
from .administration import AsyncAdministration
from .collection import AsyncCollection
from .cursor import AsyncCursor
from .runner import Runner
from .watch import AsyncChangeStream

T = TypeVar("T")


class AsyncNexaClient(AsyncAdministration):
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
        """The latest position in any response. Set it on another client to make its reads include this client's writes."""
        return self._engine.position

    @position.setter
    def position(self, value: Position | None) -> None:
        self._engine.position = self._engine.required = value

    # Documents

    async def create(
        self,
        collection: str,
        data: object,
        *,
        database: str | None = None,
        w: WriteConcern | None = None,
        wtimeout_ms: int | None = None,
        durability: Durability | None = None,
        timeout_ms: int | None = None,
    ) -> Document:
        """Stores a document and returns it. Its key is `_id` or `id`, if given. Raises DuplicateKeyError if the key exists."""
        options: requests.CreateOptions = {"w": w, "wtimeout_ms": wtimeout_ms, "durability": durability}
        call = self._engine.call(requests.create(packed_document(data), options), collection, database=database)
        reply = await self._runner.run(call, timeout_ms)
        return document_of(self._engine.result(reply))

    async def get(
        self,
        collection: str,
        key: str,
        *,
        database: str | None = None,
        rev: bool | None = None,
        read_preference: ReadPreference | None = None,
        read_concern: ReadConcern | None = None,
        timeout_ms: int | None = None,
    ) -> Document | None:
        """The document with this key, or None. `rev` adds its revision as `_rev`."""
        options: requests.ReadOptions | None = {"rev": rev, "read_concern": read_concern} if rev or read_concern else None
        reply = await self._runner.read(collection, packed_key(key), options, database, read_preference, timeout_ms)
        if reply[0] == SUCCESS:
            return document_of(decode(reply[2]))
        return None if reply[0] == NOT_FOUND else document_of(self._engine.result(reply))

    async def get_many(
        self,
        collection: str,
        keys: Iterable[str],
        *,
        database: str | None = None,
        read_preference: ReadPreference | None = None,
        read_concern: ReadConcern | None = None,
        timeout_ms: int | None = None,
    ) -> list[Document | None]:
        """The documents with these keys, in the same order; None for missing ones."""
        call = self._engine.call(
            requests.multi_read(packed_keys(keys), {"read_concern": read_concern}),
            collection,
            database=database,
            preference=read_preference,
        )
        found: list[Document | None] = list(documents_of(self._engine.result(await self._runner.run(call, timeout_ms))))
        return found

    async def update(
        self,
        collection: str,
        key: str,
        updates: Mapping[str, Any],
        *,
        upsert: bool = False,
        if_match: int | None = None,
        database: str | None = None,
        w: WriteConcern | None = None,
        wtimeout_ms: int | None = None,
        durability: Durability | None = None,
        timeout_ms: int | None = None,
    ) -> Document | None:
        """Replaces the given fields and returns the updated document; None if it does not exist (without `upsert`)."""
        options: requests.UpdateOptions = {
            "upsert": upsert or None,
            "if_match": if_match,
            "w": w,
            "wtimeout_ms": wtimeout_ms,
            "durability": durability,
        }
        call = self._engine.call(requests.update(packed_key(key), packed_document(updates), options), collection, database=database)
        reply = await self._runner.run(call, timeout_ms)
        return None if reply[0] == NOT_FOUND else document_of(self._engine.result(reply))

    async def delete(
        self,
        collection: str,
        key: str,
        *,
        if_match: int | None = None,
        database: str | None = None,
        w: WriteConcern | None = None,
        wtimeout_ms: int | None = None,
        durability: Durability | None = None,
        timeout_ms: int | None = None,
    ) -> bool:
        """Deletes a document. Returns whether it existed."""
        options: requests.DeleteOptions = {"if_match": if_match, "w": w, "wtimeout_ms": wtimeout_ms, "durability": durability}
        call = self._engine.call(requests.delete(packed_key(key), options), collection, database=database)
        return self._engine.result(await self._runner.run(call, timeout_ms)) is not None

    # Queries

    async def query(
        self,
        collection: str,
        filters: Filter | None = None,
        *,
        sort: Sort | None = None,
        limit: int | None = None,
        skip: int | None = None,
        projection: Projection | None = None,
        database: str | None = None,
        read_preference: ReadPreference | None = None,
        read_concern: ReadConcern | None = None,
        timeout_ms: int | None = None,
        hint: str | None = None,
    ) -> list[Document]:
        """All matching documents as a list, without a limit unless one is given. For large results use `find`."""
        options: requests.QueryOptions = {
            "sort": sort,
            "limit": limit,
            "skip": skip,
            "projection": projection,
            "hint": hint,
            "read_concern": read_concern,
        }
        call = self._engine.call(requests.query(packed_filter(filters), options), collection, database=database, preference=read_preference)
        return await self._runner.documents(call, timeout_ms)

    def find(
        self,
        collection: str,
        filters: Filter | None = None,
        *,
        sort: Sort | None = None,
        limit: int | None = None,
        skip: int | None = None,
        projection: Projection | None = None,
        batch_size: int | None = None,
        database: str | None = None,
        read_preference: ReadPreference | None = None,
        read_concern: ReadConcern | None = None,
        timeout_ms: int | None = None,
        hint: str | None = None,
    ) -> AsyncCursor[Document]:
        """A cursor over all matching documents, which are sent as they are read. The time limit applies to each step."""
        options: requests.QueryOptions = {
            "sort": sort,
            "limit": limit,
            "skip": skip,
            "projection": projection,
            "batch_size": batch_size,
            "stream": True,
            "hint": hint,
            "read_concern": read_concern,
        }
        call = self._engine.call(requests.query(packed_filter(filters), options), collection, database=database, preference=read_preference)
        return AsyncCursor(self._runner, call, timeout_ms, Shape[Document](None))

    async def count(
        self,
        collection: str,
        filters: Filter | None = None,
        *,
        database: str | None = None,
        read_preference: ReadPreference | None = None,
        read_concern: ReadConcern | None = None,
        timeout_ms: int | None = None,
        hint: str | None = None,
    ) -> int:
        call = self._engine.call(
            requests.count(packed_filter(filters), {"hint": hint, "read_concern": read_concern}),
            collection,
            database=database,
            preference=read_preference,
        )
        return int(document_of(self._engine.result(await self._runner.run(call, timeout_ms)))["count"])

    def aggregate(
        self,
        collection: str,
        pipeline: Sequence[Mapping[str, Any]],
        *,
        batch_size: int | None = None,
        hint: str | None = None,
        database: str | None = None,
        read_preference: ReadPreference | None = None,
        read_concern: ReadConcern | None = None,
        timeout_ms: int | None = None,
    ) -> AsyncCursor[Document]:
        """A cursor over the results of an aggregation pipeline: `[{"$match": {...}}, {"$group": {...}}]`."""
        options: requests.AggregateOptions = {
            "pipeline": list(pipeline),
            "batch_size": batch_size,
            "stream": True,
            "hint": hint,
            "read_concern": read_concern,
        }
        call = self._engine.call(requests.aggregate(options), collection, database=database, preference=read_preference)
        return AsyncCursor(self._runner, call, timeout_ms, Shape[Document](None))

    async def vector_search(
        self,
        collection: str,
        vector: VectorLike | None = None,
        limit: int = 10,
        *,
        filters: Filter | None = None,
        metric: str | None = None,
        field: str | None = None,
        like: str | None = None,
        effort: Effort | None = None,
        exact: bool = False,
        min_score: float | None = None,
        skip: int | None = None,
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
            "read_concern": read_concern,
        }
        call = self._engine.call(search(vector, like, limit, options), collection, database=database, preference=read_preference)
        return documents_of(self._engine.result(await self._runner.run(call, timeout_ms)))

    async def batch_write(
        self,
        collection: str,
        documents: Iterable[object] | None = None,
        *,
        operations: Iterable[Mapping[str, Any]] | None = None,
        atomic: bool = True,
        ordered: bool = True,
        database: str | None = None,
        w: WriteConcern | None = None,
        wtimeout_ms: int | None = None,
        durability: Durability | None = None,
        timeout_ms: int | None = None,
    ) -> Document:
        """Sends many documents or `operations` in one request. Returns `{ids, count}`, and `errors` if not atomic.

        An update, put or delete operation can have `filters`: it fails with CONFLICT unless its document matches.
        """
        options: requests.BatchWriteOptions = {
            "atomic": atomic,
            "ordered": ordered,
            "w": w,
            "wtimeout_ms": wtimeout_ms,
            "durability": durability,
        }
        call = batch_call(self._engine, collection, documents, operations, options, database)
        return document_of(self._engine.result(await self._runner.run(call, timeout_ms)))

    # Indexes

    async def create_index(
        self,
        collection: str,
        keys: Sort | Sequence[str],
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

    async def list_indexes(self, collection: str, *, database: str | None = None) -> list[Document]:
        """All indexes with `name`, `keys`, options, `state`, `entries`, `uses` and `last_used`."""
        return await self.collection(collection, database=database).list_indexes()

    # Collections

    @overload
    def collection(self, name: str, *, database: str | None = None) -> AsyncCollection[Document]: ...

    @overload
    def collection(self, name: str, shape: type[T], *, database: str | None = None) -> AsyncCollection[T]: ...

    def collection(self, name: str, shape: type[Any] | None = None, *, database: str | None = None) -> AsyncCollection[Any]:
        """A collection. `shape` is the type of its documents: a TypedDict, a dataclass or a pydantic model."""
        return AsyncCollection(self._runner, name, Shape(shape), database)

    def watch(
        self,
        operations: Iterable[str] | None = None,
        *,
        database: str | None = None,
        resume_after: bytes | None = None,
        after: tuple[int, int] | None = None,
        heartbeat_ms: int = 10_000,
        read_preference: ReadPreference | None = None,
    ) -> AsyncChangeStream[Document]:
        """The committed changes of all collections of a database."""
        fields = {
            "database": database,
            "operations": None if operations is None else list(operations),
            "resume_after": resume_after,
            "after": None if after is None else list(after),
        }
        return AsyncChangeStream(self._runner, fields, heartbeat_ms, Shape[Document](None), read_preference)
