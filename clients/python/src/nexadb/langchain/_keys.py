"""The keys of the checkpointer's collection. Pure functions.

    THREAD/c/NAMESPACE/checkpoint id    a checkpoint with its channel values
    THREAD/w/CHECKPOINT/WRITE           a pending write
    THREAD/m/BLOB                       the manifest of a large value: which chunks are stored
    THREAD/b/BLOB/number                a chunk of that value

Upper-case parts are digests, so names may have any length and contain any character. Checkpoint
ids ascend with time, so the latest checkpoint is the last key of its namespace.
"""

from __future__ import annotations

import hashlib
import json

from ..types import Document


def digest(*parts: object) -> str:
    return content_digest(json.dumps(parts).encode())


def content_digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()[:40]


def under(prefix: str) -> Document:
    """The filter for the keys that begin with `prefix`, which ends in a slash."""
    return {"_id": {"$gte": prefix, "$lt": prefix[:-1] + "0"}}


class ThreadKeys:
    def __init__(self, thread_id: object):
        if thread_id is None:
            raise ValueError("a thread_id is required")
        self.thread_id = str(thread_id)
        self.digest = digest(self.thread_id)
        self.checkpoints, self.writes, self.manifests = (f"{self.digest}/{kind}/" for kind in "cwm")

    def namespace(self, namespace: str) -> str:
        return f"{self.checkpoints}{digest(namespace)}/"

    def writes_of(self, namespace: str, checkpoint_id: str) -> str:
        return f"{self.writes}{digest(namespace, checkpoint_id)}/"

    def chunks(self, blob: str) -> str:
        return f"{self.digest}/b/{blob}/"

    def chunk(self, blob: str, number: int) -> str:
        return f"{self.chunks(blob)}{number:08}"
