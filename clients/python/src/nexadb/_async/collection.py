"""`AsyncCollection`: the methods of one collection, whose documents can have a type."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, Literal, TypeVar, cast

from .._core import requests
from .._core.arguments import (
    batch_call,
    checked_preference,
    document_of,
    documents_of,
    inserted_of,
    packed_document,
    packed_filter,
    packed_selection,
    packed_update,
    row_of,
    watch_fields,
)
from .._core.keys import checked_key, packed_key, packed_keys
from .._core.messages import NOT_FOUND
from ..errors import invalid
from ..options import Durability, ReadConcern, ReadPreference, WriteConcern
from ..types import Collation, Document, Filter, Key, Projection, Sort, Update
from .administration import AsyncCollectionAdministration
from .bulk import AsyncBulkWriter
from .channels import AsyncChannels
from .cursor import AsyncCursor
from .text import AsyncText
from .watch import AsyncChangeStream

T = TypeVar("T")


class AsyncCollection(AsyncText[T], AsyncChannels[T], AsyncCollectionAdministration[T]):
    """Created by `client.collection(name)`. Documents are dicts, or instances of the class that was given there."""

    def with_options(
        self,
        *,
        w: WriteConcern | None = None,
        wtimeout_ms: int | None = None,
        durability: Durability | None = None,
        read_preference: ReadPreference | None = None,
        read_concern: ReadConcern | None = None,
        timeout_ms: int | None = None,
    ) -> AsyncCollection[T]:
        """The same collection with other options for its reads and writes."""
        write = {"w": w, "wtimeout_ms": wtimeout_ms, "durability": durability}
        return type(self)(
            self._runner,
            self.name,
            self._shape,
            self.database,
            read=self._read if read_concern is None else {**self._read, "read_concern": read_concern},
            write={**self._write, **{name: value for name, value in write.items() if value is not None}},
            preference=checked_preference(read_preference) or self._preference,
            timeout_ms=self._timeout_ms if timeout_ms is None else timeout_ms,
        )

    # Writing

    async def insert_one(self, document: T) -> T:
        """Stores a document and returns it with its key."""
        call = self._call(requests.create(packed_document(self._shape.inserted(document))))
        return self._shape.of(inserted_of(await self._result(call)))

    async def insert_many(self, documents: Iterable[T]) -> list[Any]:
        """Stores all documents or none in one request, and returns their keys. For more than one frame use `bulk_writer`."""
        call = batch_call(self._runner, self.name, self._shape.all_inserted(documents), None, self._write, self.database)
        return list(document_of(await self._result(call))["ids"])

    async def update(self, key: Key, updates: Update, *, upsert: bool = False, if_match: int | None = None) -> T | None:
        """Replaces the given fields and returns the updated document, or None if it does not exist (without `upsert`)."""
        options: requests.UpdateOptions = {"upsert": upsert or None, "if_match": if_match}
        reply = await self._runner.run(
            self._call(requests.update(packed_key(self._shape.key(key)), packed_update(self._shape.updates(updates)), options)),
            self._timeout_ms,
        )
        return None if reply[0] == NOT_FOUND else self._shape.of(document_of(self._runner.engine.result(reply)))

    async def put(self, key: Key, document: T) -> None:
        """Stores a document, and replaces it if the key exists."""
        operation = {"op": "put", "key": {"_id": checked_key(self._shape.key(key))}, "data": self._shape.replacement(document)}
        await self._result(batch_call(self._runner, self.name, None, [operation], self._write, self.database))

    async def delete(self, key: Key, *, if_match: int | None = None) -> bool:
        """Deletes a document. Returns whether it existed."""
        return await self._result(self._call(requests.delete(packed_key(self._shape.key(key)), {"if_match": if_match}))) is not None

    def bulk_writer(
        self, *, ordered: bool = True, batch_size: int = 1000, batch_bytes: int = 1 << 20, batch_ms: int = 50
    ) -> AsyncBulkWriter[T]:
        """A writer for any number of items. It sends a batch when it has enough items or bytes, or after `batch_ms`."""
        return AsyncBulkWriter(
            self._runner,
            self.name,
            self.database,
            ordered=ordered,
            batch_size=batch_size,
            batch_bytes=batch_bytes,
            batch_ms=batch_ms,
            options=self._write,
            timeout_ms=self._timeout_ms,
            shape=self._shape,
        )

    async def insert_frame(
        self, frame: Any, *, key: str | None = None, vectors: Sequence[str] = (), omit_nulls: bool = False, keep_types: Literal[True] = True
    ) -> int:
        """Inserts the rows of a pandas DataFrame or an Arrow table or stream, and returns their number.

        The keys are in the column `key`, by default `_id`, or else generated. The columns in `vectors`
        are stored as float32. Values keep their types, which is all that `keep_types` can ask for.
        Rows are written in order and in batches; an existing key ends the write with a BulkWriteError.
        Needs the extra `arrow` or `pandas`.
        """
        return await self._write_frame(frame, key, vectors, omit_nulls, keep_types, replaces=False)

    async def put_frame(
        self, frame: Any, *, key: str = "_id", vectors: Sequence[str] = (), omit_nulls: bool = False, keep_types: Literal[True] = True
    ) -> int:
        """Like `insert_frame`, but replaces the documents whose keys exist."""
        return await self._write_frame(frame, key, vectors, omit_nulls, keep_types, replaces=True)

    async def _write_frame(
        self, frame: Any, column: str | None, vectors: Sequence[str], omit_nulls: bool, keep_types: bool, *, replaces: bool
    ) -> int:
        from .._frames.originals import Originals, sources_of
        from .._frames.sources import open_frame, with_keys

        if not keep_types:
            raise invalid("a write always keeps types: instead of keep_types=False, cast the columns", "keep_types")
        async with self.bulk_writer() as writer:
            slices, has_shapes = open_frame(frame, column, vectors, omit_nulls)
            own = [(self.database, self.name)] if replaces else []
            sources = dict.fromkeys([] if has_shapes else [*own, *sources_of(self._runner.engine)])
            for rows, nans in with_keys(slices):
                originals = Originals(rows, nans)
                for source in sources:
                    if keys := originals.keys():
                        originals.apply(await self._stored(keys, *source), is_replaced=source in own)
                for document in originals.rows:
                    if replaces:
                        await writer.put({"_id": document["_id"]}, cast(T, document))
                    else:
                        await writer.insert(cast(T, document))
        return writer.acknowledged

    async def _stored(self, keys: list[Key], database: str | None, name: str) -> list[Document]:
        """The leader's documents with these keys. A cursor, because they may exceed one response."""
        query = requests.query(packed_filter({"_id": {"$in": keys}}), {"stream": True})
        call = self._runner.call(query, name, database=database, preference="primary")
        return await AsyncCursor(self._runner, call, self._timeout_ms, self._shape.untyped()).to_list()

    # Reading

    async def get(self, key: Key) -> T | None:
        """The document with this key, or None."""
        reply = await self._runner.read(
            self.name, packed_key(self._shape.key(key)), self._read, self.database, self._preference, self._timeout_ms
        )
        return None if reply[0] == NOT_FOUND else self._shape.of(document_of(self._runner.engine.result(reply)))

    async def get_many(self, keys: Sequence[Key]) -> list[T | None]:
        """The documents with these keys, in the same order; None for missing ones."""
        found = documents_of(await self._result(self._call(requests.multi_read(packed_keys(self._shape.all_keys(keys))))))
        return [None if each is None else self._shape.of(each) for each in found]  # pyright: ignore[reportUnnecessaryComparison]

    def find(
        self,
        filters: Filter | None = None,
        *,
        sort: Sort | None = None,
        limit: int | None = None,
        skip: int | None = None,
        projection: Projection | None = None,
        batch_size: int | None = None,
        hint: str | None = None,
        collation: Collation | None = None,
    ) -> AsyncCursor[T]:
        """A cursor over all matching documents. The node sends them only as they are read."""
        options: requests.QueryOptions = {
            "sort": sort,
            "limit": limit,
            "skip": skip,
            "projection": projection,
            "batch_size": batch_size,
            "stream": True,
            "hint": hint,
            "collation": collation,
        }
        return AsyncCursor(
            self._runner, self._call(requests.query(packed_filter(self._shape.filters(filters)), options)), self._timeout_ms, self._shape
        )

    async def find_one(
        self,
        filters: Filter | None = None,
        *,
        sort: Sort | None = None,
        projection: Projection | None = None,
        hint: str | None = None,
        collation: Collation | None = None,
    ) -> T | None:
        """The first matching document, or None."""
        options: requests.QueryOptions = {"sort": sort, "limit": 1, "projection": projection, "hint": hint, "collation": collation}
        call = self._call(requests.query(packed_filter(self._shape.filters(filters)), options))
        found = await self._runner.documents(call, self._timeout_ms)
        return self._shape.of(row_of(found[0])) if found else None

    async def count(self, filters: Filter | None = None, *, hint: str | None = None, collation: Collation | None = None) -> int:
        call = self._call(
            requests.count(
                packed_filter(self._shape.filters(filters)),
                {"hint": hint, "collation": collation} if hint is not None or collation is not None else None,
            )
        )
        return int(document_of(await self._result(call))["count"])

    def watch(
        self,
        operations: Iterable[str] | None = None,
        *,
        filters: Filter | None = None,
        event_filters: Filter | None = None,
        projection: Projection | None = None,
        live: bool = False,
        before_images: bool = True,
        consumer: str | None = None,
        resume_after: bytes | None = None,
        after: tuple[int, int] | None = None,
        heartbeat_ms: int = 10_000,
    ) -> AsyncChangeStream[T]:
        """The committed changes of this collection.

        `filters` apply to the new document of an insert or update, and to the old one of a delete.
        `event_filters` apply to the event, such as `{"updateDescription.updatedFields.state": "paid"}`.
        With `live`, the stream begins with the current matches and `ready`, and then reports each
        document that enters, changes or leaves that set. `before_images=False` omits `before`.
        With a `consumer`, the stream starts at its position, and creates it if it is new.
        """
        fields = {"collection": self.name, "database": self.database, "live": live or None}
        return AsyncChangeStream(
            self._runner,
            fields | watch_fields(operations, resume_after, after, before_images),
            heartbeat_ms,
            self._shape,
            self._preference,
            selection=packed_selection(self._shape.filters(filters), event_filters, projection),
            consumer=consumer,
            write=self._write,
            timeout_ms=self._timeout_ms,
        )
