"""Writes the partitions of a DataFrame in parallel, such that attempts of a task may repeat or race.

Every row is a `put` under a key that does not depend on the attempt, so no row becomes two
documents. In addition, the `op_id` of a batch is a hash of its content: the node does not execute
a batch that another attempt has written, so revisions and change streams show it once.
"""

from __future__ import annotations

import functools
import hashlib
from collections.abc import Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import Any

from .._core import requests
from .._core.batching import Batcher
from .._core.calls import array_header
from .._core.codec import encode, encode_portably
from .._frames import require
from .._frames.writing import new_key_prefix
from .._sync.client import NexaClient
from ..errors import ConflictError, NexaError
from .api import datasource
from .keys import ContentKeys, keys_of
from .layout import SparkLayout
from .options import WriteOptions
from .retry import retried

#: Larger batches delay the point writes of other clients.
_BATCH_BYTES_MAX = 1 << 20
_PUT, _DATA = b"\x83" + encode("op") + encode("put") + encode("key"), encode("data")


@dataclass
class Written(datasource.WriterCommitMessage):  # type: ignore[misc]
    partition: int
    row_count: int


class Writer(datasource.DataSourceArrowWriter):  # type: ignore[misc]
    """Created once for each write, on the driver, and copied to its tasks."""

    def __init__(self, options: WriteOptions, schema: Any):
        self._target, self._batch_size = options.target, options.batch_size
        self._layout = SparkLayout(options, schema)
        self._prefix = new_key_prefix()

    def write(self, iterator: Iterator[Any]) -> Written:
        return self.write_partition(require("pyspark", "spark").TaskContext.get().partitionId(), iterator)

    def write_partition(self, partition: int, record_batches: Iterable[Any]) -> Written:
        """Sends the batches in order, each while the next one is encoded."""
        row_count = 0
        sending: Future[None] | None = None
        with self._target.client() as client, ThreadPoolExecutor(1) as sender, closing(ContentKeys(self._prefix, partition)) as keys:
            for operations in self._batches(record_batches, keys):
                packed = array_header(len(operations)) + b"".join(operations)
                op_id = hashlib.blake2b(f"{self._prefix}-{partition}-{row_count}-".encode() + packed, digest_size=24).digest()
                if sending is not None:
                    sending.result()
                sending = sender.submit(retried, functools.partial(self._send, client, packed, op_id))
                row_count += len(operations)
            if sending is not None:
                sending.result()
        return Written(partition, row_count)

    def commit(self, messages: list[Written]) -> None:
        """Checks generated keys: documents beyond the rows come from an attempt with other rows."""
        if not any(each.row_count for each in messages):
            # The first row creates the collection, and the read of a missing one is an error.
            with self._target.client() as client, suppress(ConflictError):
                retried(functools.partial(client.create_collection, self._target.collection))
            return
        if self._layout.key is not None:
            return
        with self._target.client(read_concern="linearizable") as client:
            for each in messages:
                stored = retried(functools.partial(client.count, self._target.collection, keys_of(self._prefix, each.partition)))
                if stored > each.row_count:
                    raise NexaError(
                        f"the {each.row_count} rows of partition {each.partition} became {stored} documents, because its task "
                        "produced other rows when it ran again: give the rows a key, or checkpoint the DataFrame before writing it"
                    )

    def abort(self, messages: list[Written | None]) -> None:
        """Deletes the documents with generated keys, which a new write would add a second time."""
        if self._layout.key is None:
            with self._target.client(timeout_ms=0) as client:
                retried(lambda: client.collection(self._target.collection).delete_many(keys_of(self._prefix)))

    def _batches(self, record_batches: Iterable[Any], keys: ContentKeys) -> Iterator[list[bytes]]:
        """Batch boundaries depend on the rows alone, never on time, so that attempts agree on them."""
        batcher = Batcher(self._batch_size, _BATCH_BYTES_MAX, 0)
        for record_batch in record_batches:
            for rows in self._layout.arrow_rows(record_batch):
                for given, document in rows:
                    data = encode_portably(document)
                    key = keys.next(data) if given is None else given
                    if full := batcher.add(_PUT + encode(key) + _DATA + data, 0):
                        yield full
        if len(batcher):
            yield batcher.close()

    def _send(self, client: NexaClient, packed: bytes, op_id: bytes) -> None:
        call = client._engine.call(requests.batch_write_operations(packed), self._target.collection)
        call.op_id = op_id
        client._engine.result(client._runner.run(call))
