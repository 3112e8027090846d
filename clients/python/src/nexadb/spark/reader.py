"""Reads a collection in key ranges, one task for each.

The ranges cover all keys, so they remain correct when the collection changes after planning. A task
scans its range in key order and converts each chunk of the stream to one Arrow batch. If the stream
breaks, it resumes after the last key on any node, so no document is skipped or returned twice. With
a snapshot, each stream runs in a transaction of its own, and also breaks when that times out.
"""

from __future__ import annotations

import functools
import itertools
import math
import os
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, nullcontext
from dataclasses import dataclass
from decimal import Decimal
from typing import Any
from uuid import UUID

from .._core import requests
from .._core.codec import ExtType, Timestamp, decode_exactly, encode
from .._core.extensions import SUBTYPED_BINARY
from .._core.values import list_of, map_of
from .._frames import require
from .._frames.reading import infer_schema, record_batch
from .._frames.shapes import SHAPE
from .._sync.client import NexaClient
from .._sync.collection import Collection
from ..errors import ConfigurationError, NexaError, SchemaError
from ..objectid import ObjectId
from ..options import Address
from ..types import Document, Key
from ..uri import parse_address
from .api import arrow_schema, datasource, retyped, spark_field, stored_schema, types
from .filters import is_path_segment, translate
from .options import PARTITIONS_MAX, ReadOptions
from .retry import pause_or_raise
from .snapshot import Action, Snapshot

#: The default size of a partition in compressed table files. A task takes a few seconds for it.
_PARTITION_DISK_BYTES = 16 << 20
#: A sample is spread over this many ranges, because old and new documents tend to differ.
_SAMPLE_RANGE_COUNT = 10
#: The node's limit.
_PROJECTION_FIELDS_MAX = 1000
#: The least key of each type, in key order.
_LEAST_KEYS: tuple[Key, ...] = (
    -math.inf,
    "",
    {},
    b"",
    False,
    Timestamp(-(1 << 63), 0),
    UUID(int=0),
    ObjectId(bytes(12)),
    ExtType(SUBTYPED_BINARY, b"\0"),
)
#: Provides the collection for one query.
_Opener = Callable[[], AbstractContextManager[Collection[Document]]]


@dataclass
class KeyRange(datasource.InputPartition):  # type: ignore[misc]
    """The keys from `low` up to but excluding `high`. None is unbounded."""

    low: Key | None
    high: Key | None
    #: The nodes of the cluster. A new client that knew only the leader would read from it.
    hosts: tuple[Address, ...] = ()
    excludes_low: bool = False
    #: A random id of the read and the time of its planning, if it uses a snapshot.
    planned: tuple[str, float] | None = None


def sample_schema(options: ReadOptions) -> Any:
    """The StructType of a sample of the matching documents."""
    with options.target.client() as client:
        documents = _sample(client.collection(options.target.collection), options)
    if options.columns:
        documents = [{name: each[name] for name in ("_id", *options.columns) if name in each} for each in documents]
    fields = {field.name: field for field in infer_schema(documents)}
    if not fields:
        raise ConfigurationError(f"collection '{options.target.collection}' has no matching document to infer a schema from: give one")
    for name in options.columns:
        if name not in fields:
            raise ConfigurationError(f"no sampled document has the field '{name}': give a schema, or raise the option 'sampleSize'")
    schema = types.StructType([spark_field(fields[name]) for name in options.columns or fields])
    # Documents outside the sample may need their shapes.
    return schema if options.columns else schema.add(SHAPE, types.StringType())


def _sample(collection: Collection[Document], options: ReadOptions) -> list[Document]:
    """The first matches of several ranges. A range with too few leaves its share to the others."""
    documents: list[Document] = []
    ranges = _ranges(collection, _SAMPLE_RANGE_COUNT)
    while ranges and len(documents) < options.sample_size:
        share = -(-(options.sample_size - len(documents)) // len(ranges))
        unread: list[KeyRange] = []
        for keys in ranges:
            chunks = _scan(_current(collection), keys, [options.filter], options.columns, options.batch_size, share)
            found = [each for chunk in chunks for each in chunk]
            documents += found
            if len(found) == share:
                unread.append(KeyRange(found[-1]["_id"], keys.high, excludes_low=True))
        ranges = unread
    return documents


class Reader(datasource.DataSourceReader):  # type: ignore[misc]
    def __init__(self, options: ReadOptions, schema: Any, is_inferred: bool):
        if options.columns and not is_inferred:
            raise ConfigurationError("the option 'columns' cannot be combined with a schema, which selects the columns itself")
        self._options, self._schema, self._arrow_schema = options, schema, arrow_schema(schema)
        self._stored_schema = stored_schema(schema)
        #: An inferred schema stands for all fields, so one that the sample missed is an error.
        self._is_inferred = is_inferred
        self._conditions = [options.filter]
        record_batch([], self._stored_schema)

    def partitions(self) -> list[KeyRange]:
        with self._options.target.client() as client:
            name = self._options.target.collection
            # This also fails for a misspelled collection, which a query would find empty.
            disk_bytes = client.collection_stats(name, scan=False)["disk_bytes"]
            count = self._options.partitions or min(int(disk_bytes) // _PARTITION_DISK_BYTES + 1, PARTITIONS_MAX)
            ranges, hosts = _ranges(client.collection(name), count), _nodes(client)
        planned = (os.urandom(16).hex(), time.time()) if self._options.lease_seconds else None
        return [KeyRange(each.low, each.high, hosts, planned=planned) for each in ranges]

    def read(self, partition: KeyRange) -> Iterator[Any]:
        return self.read_in(require("pyspark", "spark").TaskContext.get(), partition)

    def read_in(self, task: Any, partition: KeyRange) -> Iterator[Any]:
        options, name = self._options, self._options.target.collection
        columns: list[str] = options.columns if self._is_inferred else self._schema.names
        with options.target.client(hosts=partition.hosts) as client, ExitStack() as stack:
            opened = _current(client.collection(name))
            if partition.planned and options.lease_seconds:
                action = Action.of(task, options.target.url, *partition.planned)
                snapshot = stack.enter_context(Snapshot(client, partition.hosts, action, options.lease_seconds))
                opened = functools.partial(snapshot.collection, name)
            for chunk in _scan(opened, partition, self._conditions, columns, options.batch_size):
                batch = self._batch(chunk)
                yield batch if self._stored_schema == self._arrow_schema else retyped(batch, self._arrow_schema)

    def _batch(self, documents: list[Document]) -> Any:
        if not self._is_inferred:
            return record_batch(documents, self._stored_schema, is_given=True)
        try:
            return record_batch(documents, self._stored_schema, checks_fields=not self._options.columns, checks_nested_fields=True)
        except SchemaError as error:
            advice = "The schema was inferred from a sample: give one, or raise the option 'sampleSize'"
            raise SchemaError(f"{error}. {advice}", error.key, error.path) from None


class PushingReader(Reader):
    """A reader that also sends Spark's filters to the node. Used only on request.

    Spark keeps one planned reader for each `load()` and replaces it whenever it pushes filters
    (`PythonDataSourceV2.readInfo`). Every other scan of that DataFrame then runs with these filters,
    and a reader cannot tell which scan it serves.
    """

    def pushFilters(self, filters: list[Any]) -> Iterable[Any]:
        self._conditions = [self._options.filter, *translate(filters, self._schema)]
        return filters


def _ranges(collection: Collection[Document], count: int) -> list[KeyRange]:
    # A string that begins with NUL may precede the numbers on the node.
    points = sorted(decode_exactly(encode(collection.split_points(count))), key=_type_rank)
    return [KeyRange(low, high) for low, high in itertools.pairwise([None, *points, None])]


def _type_rank(key: Key) -> int:
    """For a key as `decode_exactly` returns it."""
    return 0 if type(key) in (int, Decimal) else [type(each) for each in _LEAST_KEYS].index(type(key))


def _nodes(client: NexaClient) -> tuple[Address, ...]:
    """Those that a task may read from, now or after a failover, in the database's cluster."""
    owner = client._runner.router.owner(None)
    status = owner.engine.result(owner.run(owner.engine.call(requests.status())))
    replication = map_of(map_of(status).get("replication"))
    replicas = [] if client.options.read_preference == "primary" else list_of(replication.get("replicas"))
    listed = [*list_of(replication.get("members")), *replicas]
    addresses = [address for each in listed if (address := parse_address(str(map_of(each).get("address", ""))))]
    return tuple(dict.fromkeys([*owner.engine.options.hosts, *addresses]))


def _current(collection: Collection[Document]) -> _Opener:
    return lambda: nullcontext(collection)


def _scan(
    opened: _Opener,
    keys: KeyRange,
    conditions: list[Document],
    columns: Sequence[str],
    batch_size: int,
    limit: int | None = None,
) -> Iterator[list[Document]]:
    """The matching documents of a range in key order, in chunks."""
    projection = projection_of(columns)
    for start, end in _bounds(keys):
        failures = 0
        while limit != 0:
            filters = {"$and": [{"_id": {**start, **end}}, *filter(None, conditions)]}
            try:
                with (
                    opened() as collection,
                    collection.find(filters, sort="_id", projection=projection, batch_size=batch_size, limit=limit) as cursor,
                ):
                    while chunk := cursor._next_exact_chunk():
                        start, failures = {"$gt": chunk[-1]["_id"]}, 0
                        limit = None if limit is None else limit - len(chunk)
                        yield chunk
                break
            except NexaError as error:
                failures += 1
                if error.code == "TRANSACTION_TIMEOUT" and failures == 1:
                    continue
                pause_or_raise(error, failures)


def projection_of(columns: Sequence[str]) -> Document | None:
    """None if the node has to send whole documents."""
    is_projected = 0 < len(columns) < _PROJECTION_FIELDS_MAX and all(map(is_path_segment, columns))
    return dict.fromkeys(("_id", *columns), 1) if is_projected else None


def _bounds(keys: KeyRange) -> Iterator[tuple[Document, Document]]:
    """The lower and upper bound for each type of key in a range, because a comparison matches only its own type."""
    first = 0 if keys.low is None else _type_rank(keys.low)
    last = len(_LEAST_KEYS) - 1 if keys.high is None else _type_rank(keys.high)
    for index in range(first, last + 1):
        start: Document = {"$gte": _LEAST_KEYS[index]}
        if index == first and keys.low is not None:
            start = {"$gt" if keys.excludes_low else "$gte": keys.low}
        yield start, {"$lt": keys.high} if index == last and keys.high is not None else {}
