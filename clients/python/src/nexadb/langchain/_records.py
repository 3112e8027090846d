"""Converts checkpoints and pending writes to documents and back. Pure functions.

A checkpoint document has all of its channel values, so it depends on no other checkpoint. A value
is `{type, data}`, or if it is large `{type, blob}`, where `blob` is the digest of its bytes: the
checkpoints of a thread thus share a value that does not change.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, cast

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import WRITES_IDX_MAP, Checkpoint, CheckpointMetadata, CheckpointTuple, get_checkpoint_metadata
from langgraph.checkpoint.serde.base import SerializerProtocol

from ..types import Document
from ._keys import ThreadKeys, content_digest, digest, under

#: A larger value is worth the two further requests of a blob, because it is then stored once.
_INLINE_VALUE_BYTES_MAX = 32 << 10
#: Keeps a checkpoint within a document, and the writes of a task within a log record.
_INLINE_BYTES_MAX = 8 << 20

#: Fields that only checkpoints have, except `blobs`. `thread` is the digest of the thread id.
INDEXES = (("thread", "checkpoint_id"), ("checkpoint_id",), ("run_id",), ("blobs",))


@dataclass
class Change:
    """Operations to apply atomically, and the blobs that they refer to."""

    keys: ThreadKeys
    operations: list[Document] = field(default_factory=list[Document])
    blobs: dict[str, bytes] = field(default_factory=dict[str, bytes])
    inline_bytes: int = 0

    def pack(self, serde: SerializerProtocol, value: object) -> Document:
        kind, data = serde.dumps_typed(value)
        if len(data) <= min(_INLINE_VALUE_BYTES_MAX, _INLINE_BYTES_MAX - self.inline_bytes):
            self.inline_bytes += len(data)
            return {"type": kind, "data": bytes(data)}
        blob = content_digest(data)
        self.blobs[blob] = bytes(data)
        return {"type": kind, "blob": blob}


@dataclass
class Stored:
    """A checkpoint, its pending writes and their blobs, at one snapshot."""

    checkpoint: Document
    writes: list[Document]
    blobs: dict[str, bytes]


def locate(config: RunnableConfig) -> tuple[ThreadKeys, str, str | None]:
    """The thread, the namespace and the checkpoint id that `config` names."""
    options = config.get("configurable", {})
    return ThreadKeys(options.get("thread_id")), options.get("checkpoint_ns") or "", options.get("checkpoint_id") or None


def config_of(thread_id: str, namespace: str, checkpoint_id: str) -> RunnableConfig:
    return {"configurable": {"thread_id": thread_id, "checkpoint_ns": namespace, "checkpoint_id": checkpoint_id}}


def _references(keys: ThreadKeys, blobs: Sequence[str]) -> Document:
    """The field `blobs`, with the keys of the manifests. Without any, the sparse index omits the document."""
    return {"blobs": sorted({keys.manifests + blob for blob in blobs})} if blobs else {}


def blobs_of(document: Document) -> list[str]:
    return [key.rpartition("/")[2] for key in document.get("blobs", ())]


def _tags(metadata: Mapping[str, Any]) -> list[str]:
    """Digests of the string and number entries. Equal entries have equal tags, even 1 and 1.0."""
    strings = [digest(key, value) for key, value in metadata.items() if isinstance(value, str)]
    return strings + [digest(key, value + 0.0) for key, value in metadata.items() if isinstance(value, int | float)]


def checkpoint_change(serde: SerializerProtocol, config: RunnableConfig, checkpoint: Checkpoint, metadata: CheckpointMetadata) -> Change:
    keys, namespace, parent_id = locate(config)
    values = checkpoint["channel_values"]
    # The classes are private, and absent from earlier releases of LangGraph.
    if any(type(value).__name__ in ("_TranscriptWrite", "_TranscriptRef") for value in values.values()):
        raise NotImplementedError("NexaSaver does not support TranscriptChannel: use add_messages or DeltaChannel")
    merged: Mapping[str, Any] = get_checkpoint_metadata(config, metadata)
    change = Change(keys)
    document: Document = {
        "thread": keys.digest,
        "thread_id": keys.thread_id,
        "namespace": namespace,
        "checkpoint_id": checkpoint["id"],
        "parent_id": parent_id,
        "tags": _tags(merged),
        "delta_channels": list(merged.get("counters_since_delta_snapshot") or ()),
        "empty_channels": [channel for channel in checkpoint["channel_versions"] if channel not in values],
        "checkpoint": change.pack(serde, {**checkpoint, "channel_values": {}}),
        "metadata": change.pack(serde, merged),
        "values": [{"channel": channel, **change.pack(serde, value)} for channel, value in values.items()],
    }
    if (run_id := merged.get("run_id")) is not None:
        document["run_id"] = str(run_id)
    document |= _references(keys, list(change.blobs))
    change.operations.append({"op": "put", "key": keys.namespace(namespace) + checkpoint["id"], "data": document})
    return change


def writes_change(serde: SerializerProtocol, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str) -> Change:
    keys, namespace, checkpoint_id = locate(config)
    if checkpoint_id is None:
        raise ValueError("pending writes require a checkpoint_id")
    change, prefix = Change(keys), keys.writes_of(namespace, checkpoint_id)
    for position, (channel, value) in enumerate(writes):
        index, packed = WRITES_IDX_MAP.get(channel, position), change.pack(serde, value)
        document = {"task_id": task_id, "task_path": task_path, "index": index, "channel": channel, "value": packed}
        document |= _references(keys, [packed["blob"]] if "blob" in packed else [])
        # A task's first result stands, whereas an error, interrupt or resume replaces the last one.
        action = {"op": "put", "data": document} if index < 0 else {"op": "update", "upsert": True, "updates": {"$setOnInsert": document}}
        change.operations.append({**action, "key": prefix + digest(task_id, index)})
    return change


def copies(checkpoint: Document, writes: Sequence[Document], target: ThreadKeys) -> list[Document]:
    """The operations that store a checkpoint and its writes in another thread."""
    return [
        {
            "op": "put",
            "key": target.digest + each["_id"][len(target.digest) :],
            "data": {name: value for name, value in each.items() if name[0] != "_"} | _references(target, blobs_of(each)),
        }
        for each in (*writes, {**checkpoint, "thread": target.digest, "thread_id": target.thread_id})
    ]


def checkpoint_tuple(serde: SerializerProtocol, stored: Stored) -> CheckpointTuple:
    def unpack(value: Document) -> Any:
        return serde.loads_typed((value["type"], stored.blobs[value["blob"]] if "blob" in value else value["data"]))

    document = stored.checkpoint
    place = document["thread_id"], document["namespace"]
    values = {each["channel"]: unpack(each) for each in document["values"]}
    writes = sorted(stored.writes, key=lambda each: (each["task_path"], each["task_id"], each["index"]))
    return CheckpointTuple(
        config=config_of(*place, document["checkpoint_id"]),
        checkpoint=cast(Checkpoint, {**unpack(document["checkpoint"]), "channel_values": values}),
        metadata=unpack(document["metadata"]),
        parent_config=config_of(*place, document["parent_id"]) if document["parent_id"] else None,
        pending_writes=[(each["task_id"], each["channel"], unpack(each["value"])) for each in writes],
    )


def history_query(config: RunnableConfig | None, filter: Mapping[str, Any] | None, before: RunnableConfig | None) -> tuple[Document, str]:
    """The filter and the sort for a listing, newest first. `matches` has the last word on metadata."""
    options = (config or {}).get("configurable", {})
    namespace, checkpoint_id = options.get("checkpoint_ns"), options.get("checkpoint_id")
    before_id = None if before is None else before.get("configurable", {}).get("checkpoint_id")
    if before is not None and not before_id:
        raise ValueError("before requires a checkpoint_id")
    keys = ThreadKeys(options.get("thread_id")) if config else None
    query: Document
    if keys is not None and namespace is not None:
        name, prefix = "_id", keys.namespace(namespace)
        query = under(prefix)
    else:
        name, prefix = "checkpoint_id", ""
        query = {name: {"$gte": ""}, **({} if keys is None else {"thread": keys.digest})}
    if before_id:
        query[name]["$lt"] = prefix + before_id
    if checkpoint_id:
        query[name]["$eq"] = prefix + checkpoint_id
    if tags := _tags(filter or {}):
        query["tags"] = {"$all": tags}
    return query, f"-{name}"


def matches(found: CheckpointTuple, filter: Mapping[str, Any] | None) -> bool:
    return all(found.metadata.get(key) == value for key, value in (filter or {}).items())
