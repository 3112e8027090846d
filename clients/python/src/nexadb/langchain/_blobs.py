"""Stores values of any size in chunks, so that a write that refers to them can still be atomic.

A document never refers to an incomplete blob. Each chunk is stored together with its entry in the
manifest, a write is guarded by the manifests that it needs, and `sweep` deletes a blob in a
transaction that finds no reference to it. A writer that loses this race uploads again.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial

from .. import ConflictError
from ..types import Document
from ._keys import ThreadKeys, under
from ._session import Session, batched

_CHUNK_BYTES = 1 << 20
_UPLOAD_BYTES = 4 << 20
_BLOBS_PER_REQUEST = 500
_ATTEMPTS = 8

#: Returns the bytes of a blob. It is called only for those that the thread lacks.
Source = Callable[[str], Awaitable[bytes]]


async def read(session: Session, keys: ThreadKeys, blob: str) -> bytes:
    """In a transaction that has read a reference to the blob, it is complete."""
    chunks = await session.find(under(keys.chunks(blob)), sort="_id")
    if not chunks:
        raise LookupError(f"a value of thread {keys.thread_id!r} was deleted while it was being read")
    return b"".join(each["data"] for each in chunks)


async def commit(session: Session, keys: ThreadKeys, operations: Sequence[Document], blobs: Sequence[str], source: Source) -> None:
    """Uploads the blobs that are missing, and then applies `operations` atomically."""
    for attempt in range(1, _ATTEMPTS + 1):
        guards = [
            {"op": "update", "key": keys.manifests + blob, "filters": {"stored": {"$size": count}}, "updates": {"$inc": {"uses": 1}}}
            for blob, count in (await _upload(session, keys, blobs, source)).items()
        ]
        try:
            return await session.write([*guards, *operations])
        except ConflictError:
            if attempt == _ATTEMPTS:
                raise


async def _upload(session: Session, keys: ThreadKeys, blobs: Sequence[str], source: Source) -> Mapping[str, int]:
    """Returns the number of chunks of each blob."""
    counts: dict[str, int] = {}
    for some in batched(blobs, _BLOBS_PER_REQUEST):
        manifests = await session.wait(session.collection.get_many([keys.manifests + blob for blob in some]))
        pending: list[Document] = []
        pending_bytes = 0
        for blob, manifest in zip(some, manifests, strict=True):
            if manifest is not None and len(manifest["stored"]) == manifest["chunks"]:
                counts[blob] = manifest["chunks"]
                continue
            data = await source(blob)
            counts[blob] = -(-len(data) // _CHUNK_BYTES)
            for number in range(counts[blob]):
                chunk = data[number * _CHUNK_BYTES : (number + 1) * _CHUNK_BYTES]
                entry = {"$set": {"chunks": counts[blob]}, "$addToSet": {"stored": number}}
                pending.append({"op": "put", "key": keys.chunk(blob, number), "data": {"data": chunk}})
                pending.append({"op": "update", "key": keys.manifests + blob, "upsert": True, "updates": entry})
                pending_bytes += len(chunk)
                if pending_bytes >= _UPLOAD_BYTES:
                    await session.write(pending)
                    pending, pending_bytes = [], 0
        await session.write(pending)
    return counts


async def sweep(session: Session, keys: ThreadKeys) -> None:
    """Deletes the thread's blobs that nothing refers to, including those of interrupted writes."""
    for manifest in await session.find(under(keys.manifests), projection=["_id"]):
        await session.transaction(partial(_delete_unused, keys=keys, key=manifest["_id"]))


async def _delete_unused(session: Session, keys: ThreadKeys, key: str) -> None:
    manifest = await session.wait(session.collection.get(key))
    if manifest is not None and not await session.find({"blobs": key}, limit=1, projection=["_id"]):
        chunks = [keys.chunk(key.removeprefix(keys.manifests), number) for number in manifest["stored"]]
        await session.write([{"op": "delete", "key": each} for each in (key, *chunks)])
