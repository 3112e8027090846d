"""Requests to NexaDB, with values that are already encoded. They are repeated through failovers."""

from __future__ import annotations

import re
import threading
from typing import Any

import msgpack

from .._core.calls import array_header
from .._core.codec import decode
from .._core.messages import SUCCESS, Request
from .._sync.client import NexaClient
from ..errors import (
    ConfigurationError,
    ConnectionError,
    NexaError,
    NotFoundError,
    ProtocolError,
    ServerError,
    TimeoutError,
    TooLargeError,
    ValidationError,
)
from ..pymongo._values import Packed, pack
from ._report import BadUsage, Fenced, warn

_TRANSIENT = frozenset({"NOT_LEADER", "OVERLOADED", "SHUTTING_DOWN", "STALE_READ", "WRITE_CONCERN_TIMEOUT"})
_WITHOUT_OP_ID = frozenset({Request.OPEN_CHANNEL, Request.CHANNEL_WRITE, Request.DROP_CHANNEL})
_RETRY_SECONDS = 0.2
_msgpack: Any = msgpack


def packed_array(values: list[bytes]) -> Packed:
    return Packed(b"".join([array_header(len(values)), *values]))


def _is_transient(error: NexaError) -> bool:
    if isinstance(error, ServerError):
        return error.code in _TRANSIENT
    return isinstance(error, (ConnectionError, TimeoutError)) and not isinstance(error, ProtocolError)


class Target:
    def __init__(self, uri: str, databases: list[str]):
        # The application's connection string has PyMongo's name for a certificate with its key.
        uri = re.sub(r"(?i)(?<=[?&])tlsCertificateKeyFile=([^&]*)", r"tlsCertFile=\1&tlsKeyFile=\1", uri)
        try:
            self._client = NexaClient(uri, verbatim=True)
        except ConfigurationError as error:
            raise BadUsage(f"--to: {error}") from None
        self._closed = threading.Event()
        options = self._client.options
        if options.database not in (None, *databases):
            raise BadUsage(f"--to names the database {options.database}, but databases keep their names")
        if options.w not in (None, "majority") or options.durability == "os" or options.read_preference != "primary":
            raise BadUsage("--to cannot weaken w or durability, or have a read preference: a failover must not lose a checkpoint")
        try:
            self._client.connect()
        except ConfigurationError as error:
            # The TLS files are read only now.
            raise BadUsage(f"--to: {error}") from None

    def close(self) -> None:
        self._closed.set()
        self._client.close()

    def ask(self, kind: Request, database: str, collection: str | None = None, **fields: Any) -> Any:
        """Fields that are None are omitted."""
        return decode(self._response(kind, database, collection, fields))

    def collections(self, database: str) -> list[str]:
        try:
            return list(self.ask(Request.LIST_COLLECTIONS, database)["collections"])
        except NotFoundError:
            return []

    def drop(self, database: str, collection: str) -> None:
        try:
            self.ask(Request.DROP_COLLECTION, database, collection)
        except NotFoundError:
            pass

    def read(self, database: str, collection: str, keys: list[bytes]) -> list[bytes | None]:
        """The encoded documents with these keys."""
        try:
            response = self._response(Request.MULTI_READ, database, collection, {"keys": packed_array(keys)})
        except (TooLargeError, ValidationError):
            if len(keys) > 1:
                half = len(keys) // 2
                return self.read(database, collection, keys[:half]) + self.read(database, collection, keys[half:])
            # The node rejects the key, so it has no such document.
            return [None]
        unpacker = _msgpack.Unpacker()
        unpacker.feed(response)
        documents: list[bytes | None] = []
        for _ in range(unpacker.read_array_header()):
            start = unpacker.tell()
            unpacker.skip()
            documents.append(None if response[start] == 0xC0 else response[start : unpacker.tell()])
        return documents

    def _response(self, kind: Request, database: str, collection: str | None, fields: dict[str, Any]) -> bytes:
        """Waits for a target that is unavailable, without a time limit. All attempts have one `op_id`."""
        engine, has_warned = self._client._engine, False
        given = {name: pack(value) for name, value in fields.items() if value is not None}
        op_id = None if kind in _WITHOUT_OP_ID else engine.new_op_id()
        while True:
            call = engine.call((kind, tuple(given.values()), {}, tuple(given)), collection, database=database)
            if call.is_write:
                call.op_id = op_id
                call.set_options({"w": "majority", "durability": "disk"})
            try:
                reply = self._client._runner.run(call)
                if reply[0] != SUCCESS:
                    raise engine.refusal(reply)
                return bytes(reply[2])
            except NexaError as error:
                if error.code == "CHANNEL_FENCED":
                    raise Fenced(f"another run has taken over {database}.{collection}, or it was dropped or renamed on the target") from None
                if not _is_transient(error) or self._closed.wait(_RETRY_SECONDS):
                    raise
                if not has_warned:
                    warn(f"waiting for NexaDB: {str(error)[:200]}")
                has_warned = True
