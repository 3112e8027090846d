"""Reads from MongoDB's primary, through failovers and renames. Never writes.

Documents are read with the read concern `majority`, so a failover cannot take them back, and no
read is older than an earlier one. No cursor stays open between two reads.
"""

from __future__ import annotations

import threading
import warnings
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

from bson import Binary, MaxKey, Timestamp
from bson.binary import UUID_SUBTYPE
from bson.raw_bson import RawBSONDocument
from pymongo import MongoClient, timeout
from pymongo.errors import ConfigurationError, ConnectionFailure, OperationFailure, PyMongoError

from ..pymongo._values import LOSSLESS
from ..types import Document
from ._bson import RAW, documents_in, fields, only_id
from ._catalog import Definition, Selection, reason_of
from ._report import BadUsage, Stop, warn

T = TypeVar("T")

_CHUNK_COUNT = 5000
_UNAUTHORIZED, _NAMESPACE_NOT_FOUND, _UUID_MISMATCH = 13, 26, 361
#: A member that stops, steps down or has no majority yet; a query that DDL or an operator has killed.
_TRANSIENT = frozenset({6, 7, 43, 89, 91, 133, 134, 175, 189, 237, 246, 262, 9001, 10107, 11600, 11601, 11602, 13435, 13436})
#: MongoDB 6.0, whose events name their collection's UUID.
_WIRE_VERSION_MIN = 17
_RETRY_SECONDS = 0.2
#: A scan from `min` ends before this id, and cannot begin at it.
_LAST_ID = {"_id": MaxKey()}


class Gone(Exception):
    """The collection has been dropped."""


def time_of(timestamp: Timestamp) -> int:
    """A time of the oplog as one number: seconds, and 32 bits of a counter."""
    return timestamp.time << 32 | timestamp.inc


def timestamp_of(time: int) -> Timestamp:
    return Timestamp(time >> 32, time & 0xFFFF_FFFF)


def _client(uri: str) -> MongoClient[Document]:
    if not uri.startswith(("mongodb://", "mongodb+srv://")):
        raise BadUsage("--from must begin with mongodb:// or mongodb+srv://")
    try:
        # PyMongo only warns of an option that it ignores.
        with warnings.catch_warnings():
            warnings.simplefilter("error", UserWarning)
            return MongoClient(uri, serverSelectionTimeoutMS=10_000, appname="nexadb-migrate")
    except (ConfigurationError, ValueError, UserWarning) as error:
        # The message may quote a piece of a password that was not escaped.
        reason = "check its options, and escape the user and password with %" if "@" in uri else error
        raise BadUsage(f"--from is not a valid connection string: {reason}") from None


class Source:
    def __init__(self, uri: str, *, may_use_oplog: bool):
        self.client, self.may_use_oplog = _client(uri), may_use_oplog
        self.closed = threading.Event()
        if self.client.read_preference.mongos_mode != "primary":
            raise BadUsage("--from cannot have a read preference: the migration reads from the primary")
        hello = self.client.admin.command("hello")
        if "setName" not in hello:
            raise Stop("the source must be a replica set: import a dump of a standalone server; sharded clusters are not supported")
        if hello["maxWireVersion"] < _WIRE_VERSION_MIN:
            raise Stop("the source must be MongoDB 6.0 or later")
        if not hello["isWritablePrimary"]:
            raise Stop("the source is not the primary: name the replica set in --from, without directConnection")
        self.name: str = hello["setName"]
        #: Reads see at least this time, and none has seen a later one.
        self.time = time_of(hello["lastWrite"]["opTime"]["ts"])
        #: The names of collections that were renamed since they were listed.
        self._names: dict[bytes, str] = {}

    def close(self) -> None:
        self.closed.set()
        # Ending the sessions would wait for a source that is down.
        with timeout(1):
            self.client.close()

    def retried(self, read: Callable[[], T]) -> T:
        """Waits for a source that is unavailable, without a time limit."""
        has_warned = False
        while True:
            try:
                return read()
            except PyMongoError as error:
                is_transient = isinstance(error, ConnectionFailure) or (isinstance(error, OperationFailure) and error.code in _TRANSIENT)
                if not (is_transient or error.has_error_label("ResumableChangeStreamError")) or self.closed.wait(_RETRY_SECONDS):
                    raise
                if not has_warned:
                    warn(f"waiting for MongoDB: {reason_of(error)[:200]}")
                has_warned = True

    def now(self, *, is_committed: bool = False) -> int:
        """The time of the primary's last write, or of the last that a majority has."""
        return time_of(
            self.retried(lambda: self.client.admin.command("hello"))["lastWrite"]["majorityOpTime" if is_committed else "opTime"]["ts"]
        )

    def listing(self, selection: Selection) -> list[tuple[str, Document, list[Document]]]:
        """The database, the entry of `listCollections` and the indexes of each chosen collection."""
        self._names.clear()
        return [
            (database, each, self._indexes(database, each["name"]) if each["type"] == "collection" else [])
            for database in selection.databases
            for each in self._collections(database)
            if selection.has(database, each["name"])
        ]

    def uuids(self, databases: list[str]) -> set[bytes]:
        """Of all collections, also those that are not chosen."""
        return {bytes(uuid) for database in databases for each in self._collections(database) if (uuid := each.get("info", {}).get("uuid"))}

    def _collections(self, database: str) -> list[Document]:
        def read() -> list[Document]:
            return list(self.client[database].cursor_command({"listCollections": 1}, codec_options=LOSSLESS))

        return sorted(self.retried(read), key=lambda each: each["name"])

    def _indexes(self, database: str, name: str) -> list[Document]:
        try:
            return self.retried(lambda: list(self.client[database].cursor_command({"listIndexes": name}, codec_options=LOSSLESS)))
        except OperationFailure as error:
            if error.code != _NAMESPACE_NOT_FOUND:
                raise
            return []

    def oplog_seconds(self) -> float | None:
        """How far back the oplog reaches: infinite until it is full, and None without the right to read it."""
        try:
            size = self.retried(lambda: next(self.client.local["oplog.rs"].aggregate([{"$collStats": {"storageStats": {}}}])))["storageStats"]
            first: Any = self.retried(lambda: self.client.local["oplog.rs"].find_one({}, {"ts": 1}))
        except OperationFailure as error:
            if error.code != _UNAUTHORIZED:
                raise
            return None
        return (self.now() >> 32) - first["ts"].time if size["size"] >= 0.9 * size["maxSize"] else float("inf")

    def estimated_count(self, collection: Definition) -> int:
        return self.retried(self.client[collection.database][collection.name].estimated_document_count)

    def count(self, collection: Definition) -> int:
        rows = self._read(collection, "aggregate", {"pipeline": [{"$count": "n"}], "cursor": {}})
        return int(rows[0]["n"]) if rows else 0

    def find(self, collection: Definition, filters: Any, limit: int = _CHUNK_COUNT, **options: Any) -> list[Any]:
        """The first matches, up to 16 MiB of them."""
        return self._read(collection, "find", {"filter": filters, "limit": limit, "batchSize": limit, "singleBatch": True, **options})

    def chunk(self, collection: Definition, after: bytes | None) -> list[Any]:
        """The documents that follow the `only_id` of one. Unlike `$gt`, `min` continues with the ids of other types."""
        if after is None:
            return self.find(collection, {}, hint={"_id": 1})
        if after == only_id(_LAST_ID):
            return []
        last = RawBSONDocument(after)
        return self.find(collection, {"$nor": [last]}, hint={"_id": 1}, min=last) or self.find(collection, _LAST_ID)

    def chunks(self, collection: Definition) -> Iterator[list[Any]]:
        after = None
        while chunk := self.chunk(collection, after):
            yield chunk
            after = only_id(chunk[-1])

    def _read(self, collection: Definition, command: str, arguments: Document) -> list[Any]:
        """With `collectionUUID`, MongoDB refuses to read another collection that has taken the name."""
        uuid, database = Binary(collection.uuid, UUID_SUBTYPE), self.client[collection.database]
        request = {**arguments, "collectionUUID": uuid, "readConcern": {"level": "majority", "afterClusterTime": timestamp_of(self.time)}}
        while True:
            name = self._names.get(collection.uuid, collection.name)
            try:
                reply: Any = self.retried(lambda: database.command({command: name, **request}, codec_options=RAW))  # noqa: B023
            except OperationFailure as error:
                if error.code != _UUID_MISMATCH:
                    raise
                names = [each["name"] for each in self._collections(collection.database) if each.get("info", {}).get("uuid") == uuid]
                if not names:
                    raise Gone from None
                # A listing is ahead of what a majority has.
                self.closed.wait(_RETRY_SECONDS / 10 if names[0] == name else 0)
                self._names[collection.uuid] = names[0]
                continue
            self.time = max(self.time, time_of(reply["operationTime"]))
            return documents_in(fields(bytes(reply["cursor"].raw))[b"firstBatch"])
