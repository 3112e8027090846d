"""The collection in which the tasks of a streaming write leave their batches for the driver.

    <query>/<micro-batch>/<attempt>/<number>   one batch of a channel, encoded and compressed
    <query>/<micro-batch>/<plan>/0             the attempts that make up the micro-batch, in order

Attempts have random names, so they never touch each other's documents, and nothing is ever changed.
"""

from __future__ import annotations

import functools
import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass

from .._core.channels import Batch
from .._sync.client import NexaClient
from ..errors import NexaError
from ..types import Document
from .api import pa
from .retry import retried

COLLECTION = "_spark_staging"
#: The batches that the driver holds at a time. Each is at most 1 MiB, or one row.
_FETCH_COUNT = 16


@dataclass(frozen=True)
class Attempt:
    name: str
    batch_count: int
    row_count: int


class Staging:
    """The staged documents of one micro-batch."""

    def __init__(self, client: NexaClient, query: str, micro_batch: int):
        self._collection = client.collection(COLLECTION)
        self._query, self._prefix = query, f"{query}/{micro_batch:012}"

    def write(self, batches: Iterable[Batch]) -> Attempt:
        name, batch_count, row_count = os.urandom(12).hex(), 0, 0
        try:
            with self._collection.bulk_writer() as writer:
                for batch in batches:
                    arrays = {field: [len(data), pa.compress(data, "zstd", asbytes=True)] for field, data in batch.arrays.items()}
                    writer.insert({"_id": self._key(name, batch_count), "arrays": arrays})
                    batch_count, row_count = batch_count + 1, int(batch.offset)
        except Exception:
            self.discard([name])
            raise
        return Attempt(name, batch_count, row_count)

    def save_plan(self, plan: str, attempts: list[Attempt]) -> None:
        """Fails unless the attempts are complete. They precede the plan in the log, so a failover that keeps it keeps them."""
        listed = [[each.name, each.batch_count, each.row_count] for each in attempts]
        retried(lambda: self._collection.put(self._key(plan, 0), {"attempts": listed}))
        for each in attempts:
            if retried(functools.partial(self._collection.count, _below(f"{self._prefix}/{each.name}"))) != each.batch_count:
                raise NexaError(f"a failover or a delete has removed staged rows from '{COLLECTION}': restart the query")

    def load_plan(self, plan: str) -> list[Attempt]:
        document = retried(lambda: self._collection.get(self._key(plan, 0)))
        if document is None:
            raise self._missing()
        return [Attempt(*each) for each in document["attempts"]]

    def read(self, attempts: list[Attempt], skipped: int) -> Iterator[dict[str, bytes]]:
        """The arrays of the batches after the first `skipped`."""
        for attempt in attempts:
            for start in range(skipped, attempt.batch_count, _FETCH_COUNT):
                keys = [self._key(attempt.name, each) for each in range(start, min(start + _FETCH_COUNT, attempt.batch_count))]
                documents = retried(functools.partial(self._fetch, keys))
                if len(documents) != len(keys):
                    raise self._missing()
                for each in documents:
                    yield {field: pa.decompress(data, size, "zstd", asbytes=True) for field, (size, data) in each["arrays"].items()}
            skipped = max(0, skipped - attempt.batch_count)

    def discard(self, names: list[str]) -> None:
        """Deletes attempts and plans of a failed micro-batch. If that fails too, `clear` will."""
        with suppress(NexaError):
            for name in names:
                self._collection.delete_many(_below(f"{self._prefix}/{name}"))

    def clear(self) -> None:
        """Deletes all documents of the query up to this micro-batch, including those of attempts that lost or were killed."""
        retried(lambda: self._collection.delete_many({"_id": {"$gte": f"{self._query}/", "$lt": f"{self._prefix}0"}}))

    def _key(self, attempt: str, number: int) -> str:
        return f"{self._prefix}/{attempt}/{number:010}"

    def _fetch(self, keys: list[str]) -> list[Document]:
        return self._collection.find({"_id": {"$gte": keys[0], "$lte": keys[-1]}}, sort="_id").to_list()

    def _missing(self) -> NexaError:
        return NexaError(
            f"the micro-batch is partly written, and the rest of it was deleted from '{COLLECTION}'. "
            "Drop the query's channel to write all of its rows again, some of them for the second time"
        )


def _below(prefix: str) -> Document:
    """The digit 0 follows the slash in ASCII."""
    return {"_id": {"$gte": f"{prefix}/", "$lt": f"{prefix}0"}}
