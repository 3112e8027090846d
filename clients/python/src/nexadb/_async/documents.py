"""`AsyncDocuments`: the methods that a client and a transaction have in common."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, TypeVar, overload

from .._core import requests
from .._core.arguments import (
    batch_call,
    checked_preference,
    document_of,
    documents_of,
    inserted_of,
    packed_document,
    packed_filter,
    packed_update,
)
from .._core.batching import complete_batch
from .._core.codec import decode
from .._core.engine import Engine
from .._core.keys import packed_key, packed_keys
from .._core.messages import NOT_FOUND, SUCCESS
from .._core.typed import Shape
from ..errors import invalid
from ..options import Durability, ReadConcern, ReadPreference, WriteConcern
from ..types import Collation, Created, Document, Filter, Key, Projection, Sort, Update
from .collection import AsyncCollection
from .cursor import AsyncCursor
from .runner import Runner

T = TypeVar("T")


class AsyncDocuments:
    _engine: Engine
    _runner: Runner
    _collection: type[AsyncCollection[Any]] = AsyncCollection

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
        """Stores a document and returns it. Raises DuplicateKeyError if its `_id` exists.

        If the document has no field `id`, `result["id"]` is its key.
        """
        options: requests.CreateOptions = {"w": w, "wtimeout_ms": wtimeout_ms, "durability": durability}
        call = self._runner.call(requests.create(packed_document(data), options), collection, database=database)
        reply = await self._runner.run(call, timeout_ms)
        return Created(inserted_of(self._engine.result(reply)))

    async def get(
        self,
        collection: str,
        key: Key,
        *,
        database: str | None = None,
        rev: bool | None = None,
        read_preference: ReadPreference | None = None,
        read_concern: ReadConcern | None = None,
        timeout_ms: int | None = None,
    ) -> Document | None:
        """The document with this key, or None. `rev` adds its revision as `_rev`."""
        options: requests.ReadOptions | None = {"rev": rev, "read_concern": read_concern} if rev or read_concern is not None else None
        preference = None if read_preference is None else checked_preference(read_preference)
        reply = await self._runner.read(collection, packed_key(key), options, database, preference, timeout_ms)
        if reply[0] == SUCCESS:
            return document_of(decode(reply[2]))
        return None if reply[0] == NOT_FOUND else document_of(self._engine.result(reply))

    async def get_many(
        self,
        collection: str,
        keys: Iterable[Key],
        *,
        database: str | None = None,
        read_preference: ReadPreference | None = None,
        read_concern: ReadConcern | None = None,
        timeout_ms: int | None = None,
    ) -> list[Document | None]:
        """The documents with these keys, in the same order; None for missing ones."""
        call = self._runner.call(
            requests.multi_read(packed_keys(keys), {"read_concern": read_concern}),
            collection,
            database=database,
            preference=checked_preference(read_preference),
        )
        found: list[Document | None] = list(documents_of(self._engine.result(await self._runner.run(call, timeout_ms))))
        return found

    async def update(
        self,
        collection: str,
        key: Key,
        updates: Update,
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
        call = self._runner.call(requests.update(packed_key(key), packed_update(updates), options), collection, database=database)
        reply = await self._runner.run(call, timeout_ms)
        return None if reply[0] == NOT_FOUND else document_of(self._engine.result(reply))

    async def delete(
        self,
        collection: str,
        key: Key,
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
        call = self._runner.call(requests.delete(packed_key(key), options), collection, database=database)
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
        collation: Collation | None = None,
    ) -> list[Document]:
        """All matching documents as a list, without a limit unless one is given. For large results use `find`."""
        options: requests.QueryOptions = {
            "sort": sort,
            "limit": limit,
            "skip": skip,
            "projection": projection,
            "hint": hint,
            "collation": collation,
            "read_concern": read_concern,
        }
        call = self._runner.call(
            requests.query(packed_filter(filters), options),
            collection,
            database=database,
            preference=checked_preference(read_preference),
        )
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
        collation: Collation | None = None,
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
            "collation": collation,
            "read_concern": read_concern,
        }
        call = self._runner.call(
            requests.query(packed_filter(filters), options),
            collection,
            database=database,
            preference=checked_preference(read_preference),
        )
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
        collation: Collation | None = None,
    ) -> int:
        call = self._runner.call(
            requests.count(packed_filter(filters), {"hint": hint, "collation": collation, "read_concern": read_concern}),
            collection,
            database=database,
            preference=checked_preference(read_preference),
        )
        return int(document_of(self._engine.result(await self._runner.run(call, timeout_ms)))["count"])

    def aggregate(
        self,
        collection: str,
        pipeline: Sequence[Mapping[str, Any]],
        *,
        batch_size: int | None = None,
        hint: str | None = None,
        collation: Collation | None = None,
        any_order: bool = False,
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
            "collation": collation,
            "any_order": any_order or None,
            "read_concern": read_concern,
        }
        call = self._runner.call(requests.aggregate(options), collection, database=database, preference=checked_preference(read_preference))
        return AsyncCursor(self._runner, call, timeout_ms, Shape[Document](None))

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
        """Sends many documents or `operations` in one request. Returns `{ids, count}`.

        If items of a batch that is not atomic fail, the others stay written, and BulkWriteError has the result of each.
        An update, put or delete operation can have `filters`: it fails with CONFLICT unless its document matches.
        """
        options: requests.BatchWriteOptions = {
            "atomic": atomic,
            "ordered": ordered,
            "w": w,
            "wtimeout_ms": wtimeout_ms,
            "durability": durability,
        }
        if atomic and not ordered:
            raise invalid("an atomic batch writes all items or none: ordered=False needs atomic=False", "ordered")
        call = batch_call(self._runner, collection, documents, operations, options, database)
        return complete_batch(document_of(self._engine.result(await self._runner.run(call, timeout_ms))), ordered)

    # Collections

    @overload
    def collection(self, name: str, *, database: str | None = None) -> AsyncCollection[Document]: ...

    @overload
    def collection(self, name: str, shape: type[T], *, database: str | None = None) -> AsyncCollection[T]: ...

    def collection(self, name: str, shape: type[Any] | None = None, *, database: str | None = None) -> AsyncCollection[Any]:
        """A collection. `shape` is the type of its documents: a TypedDict, a dataclass or a pydantic model."""
        return self._collection(self._runner, name, Shape(shape, is_verbatim=self._engine.options.verbatim), database)
