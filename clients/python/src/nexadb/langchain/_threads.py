"""The operations of the checkpointer on its collection, whose keys `_keys` describes."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial

from langchain_core.runnables import RunnableConfig

from ..types import Document
from . import _blobs, _records, _retention
from ._keys import ThreadKeys, under
from ._records import Change, Stored
from ._session import Operation, Session, batched

_DELETES_PER_TRANSACTION = 100
_RUNS_PER_REQUEST = 1000
_KEYS_PER_PAGE = 100
_COPIES_PER_REQUEST = 200


async def create_indexes(session: Session) -> None:
    for fields in _records.INDEXES:
        await session.wait(session.collection.create_index([(name, 1) for name in fields], sparse=True))


async def write(session: Session, change: Change) -> None:
    async def source(blob: str) -> bytes:
        return change.blobs[blob]

    await _blobs.commit(session, change.keys, change.operations, list(change.blobs), source)


def read(config: RunnableConfig) -> Operation[Stored | None]:
    """Reads the checkpoint that `config` names, or else the latest of its namespace."""
    keys, namespace, checkpoint_id = _records.locate(config)
    prefix = keys.namespace(namespace)
    return read_last(under(prefix) if checkpoint_id is None else {"_id": prefix + checkpoint_id})


def read_last(query: Document, *, with_blobs: bool = True) -> Operation[Stored | None]:
    async def run(session: Session) -> Stored | None:
        checkpoint = await session.wait(session.collection.find_one(query, sort="-_id"))
        if checkpoint is None:
            return None
        keys = ThreadKeys(checkpoint["thread_id"])
        writes = await session.find(under(keys.writes_of(checkpoint["namespace"], checkpoint["checkpoint_id"])))
        blobs = _blobs_of([checkpoint, *writes]) if with_blobs else []
        return Stored(checkpoint, writes, {blob: await _blobs.read(session, keys, blob) for blob in blobs})

    return lambda session: session.transaction(run, read_only=True)


def _blobs_of(documents: Iterable[Document]) -> list[str]:
    return sorted({blob for each in documents for blob in _records.blobs_of(each)})


class Listing:
    """Reads one checkpoint of a query at a time, and holds no cursor that would need closing."""

    def __init__(self, query: Document, sort: str):
        self._query, self._sort = query, sort
        self._keys: list[str] = []
        self._token: bytes | None = None
        self._has_more = True

    async def next(self, session: Session) -> Stored | None:
        while self._keys or self._has_more:
            if not self._keys:
                options = {"size": _KEYS_PER_PAGE, "sort": self._sort, "projection": ["_id"], "token": self._token}
                page = await session.wait(session.collection.page(self._query, **options))
                self._keys = [each["_id"] for each in reversed(page.documents)]
                self._token, self._has_more = page.next, page.next is not None
            elif stored := await read_last({"_id": self._keys.pop()})(session):
                return stored
        return None


async def _history(session: Session, keys: ThreadKeys) -> list[Document]:
    return await session.find(under(keys.checkpoints), sort="_id", projection=_retention.FIELDS)


async def _delete(session: Session, keys: ThreadKeys, checkpoints: Sequence[Document]) -> None:
    """Deletes the newest first, each with its writes, so that an interruption leaves a valid history."""

    async def delete_some(transaction: Session, some: Sequence[Document]) -> None:
        await transaction.wait(transaction.collection.delete_many({"_id": {"$in": [each["_id"] for each in some]}}))
        for each in some:
            await transaction.wait(transaction.collection.delete_many(under(keys.writes_of(each["namespace"], each["checkpoint_id"]))))

    for some in batched(checkpoints[::-1], _DELETES_PER_TRANSACTION):
        await session.transaction(partial(delete_some, some=some))


def prune(thread_ids: Iterable[object], strategy: str) -> Operation[None]:
    if strategy not in ("keep_latest", "delete"):
        raise ValueError(f"strategy must be 'keep_latest' or 'delete', not {strategy!r}")
    if isinstance(thread_ids, str):
        raise TypeError("thread_ids must be a list, not one string")
    threads = [ThreadKeys(each) for each in thread_ids]

    async def run(session: Session) -> None:
        for keys in threads:
            history = await _history(session, keys)
            await _delete(session, keys, history if strategy == "delete" else _retention.superseded(history))
            if strategy == "delete":
                # Writes may be stored before their checkpoint, and so without it.
                await session.wait(session.collection.delete_many(under(keys.writes)))
            await _blobs.sweep(session, keys)

    return run


def delete_runs(run_ids: Iterable[object]) -> Operation[None]:
    if isinstance(run_ids, str):
        raise TypeError("run_ids must be a list, not one string")
    runs = {str(each) for each in run_ids}

    async def run(session: Session) -> None:
        thread_ids: set[str] = set()
        for some in batched(sorted(runs), _RUNS_PER_REQUEST):
            thread_ids |= {each["thread_id"] for each in await session.find({"run_id": {"$in": some}}, projection=["thread_id"])}
        # Every thread is checked before anything is deleted.
        chosen = [(keys, _retention.of_runs(await _history(session, keys), runs)) for keys in map(ThreadKeys, thread_ids)]
        for keys, checkpoints in chosen:
            await _delete(session, keys, checkpoints)
            await _blobs.sweep(session, keys)

    return run


def copy(source_thread_id: object, target_thread_id: object) -> Operation[None]:
    """Copies the oldest first, so that an interruption leaves a valid history, which a retry completes."""
    source, target = ThreadKeys(source_thread_id), ThreadKeys(target_thread_id)

    async def run(session: Session) -> None:
        history = await _history(session, source)
        known = {(each["namespace"], each["checkpoint_id"]) for each in history}
        if any((each["namespace"], each["checkpoint_id"]) not in known for each in await _history(session, target)):
            raise ValueError(f"thread {target.thread_id!r} has checkpoints of its own: delete it first")
        for each in sorted(history, key=lambda each: each["checkpoint_id"]):
            stored = await read_last({"_id": each["_id"]}, with_blobs=False)(session)
            if stored is None:
                raise LookupError(f"checkpoint {each['checkpoint_id']} of thread {source.thread_id!r} was deleted during the copy")
            operations = _records.copies(stored.checkpoint, stored.writes, target)
            # The writes of one step may exceed a request. Their checkpoint goes last.
            for some in batched(operations, _COPIES_PER_REQUEST):
                blobs = _blobs_of(operation["data"] for operation in some)
                await _blobs.commit(session, target, some, blobs, partial(_blobs.read, session, source))

    return run
