"""The Python client of NexaDB: `NexaClient` for threads, `AsyncNexaClient` for asyncio.

>>> from nexadb import NexaClient
>>> with NexaClient(host="localhost", port=6970) as db:
...     user = db.create("users", {"name": "Anna"})
...     db.get("users", user["id"])
"""

from ._async.bulk import AsyncBulkWriter
from ._async.channel_writer import AsyncChannelWriter
from ._async.client import AsyncNexaClient
from ._async.collection import AsyncCollection
from ._async.cursor import AsyncCursor
from ._async.transaction import AsyncTransaction
from ._async.watch import AsyncChangeStream
from ._core.batching import BulkItemError, BulkResult
from ._core.tracing import trace_context
from ._core.writes import BulkWriteResult, DeleteMany, DeleteOne, InsertOne, ReplaceOne, UpdateMany, UpdateOne
from ._sync.bulk import BulkWriter
from ._sync.channel_writer import ChannelWriter
from ._sync.client import NexaClient
from ._sync.collection import Collection
from ._sync.cursor import Cursor
from ._sync.transaction import Transaction
from ._sync.watch import ChangeStream
from .errors import (
    AuthenticationError,
    BulkWriteError,
    CancelledError,
    ChannelFencedError,
    ChannelGapError,
    ClosedError,
    ConfigurationError,
    ConflictError,
    ConnectionError,
    ConversionWarning,
    DuplicateKeyError,
    HistoryLostError,
    IgnoredArgumentWarning,
    IncompleteWriteError,
    MovedError,
    NexaError,
    NotFoundError,
    NotLeaderError,
    OverloadedError,
    PermissionError,
    ProtocolError,
    QueueFullError,
    ReadOnlyError,
    SchemaError,
    ServerError,
    ServerSelectionError,
    SnapshotLostError,
    StaleReadError,
    TimeoutError,
    TooLargeError,
    TransactionAbortedError,
    TransactionConflictError,
    TransactionError,
    TransactionLostError,
    TransactionTimeoutError,
    TransactionTooLargeError,
    UnknownOutcomeError,
    ValidationError,
    WriteConcernError,
)
from .events import CommandEvent, ConnectionEvent, Listener
from .objectid import ObjectId
from .options import ClientOptions
from .precise import PreciseDateTime
from .types import ChangeEvent, Document, Highlight, Hit, HybridHit, Key, Page, Ranking, TextHit, UpdateResult
from .uri import ConnectionString, parse_uri
from .vector import Vector

__version__ = "2.1.0"

__all__ = [
    "AsyncBulkWriter",
    "AsyncChangeStream",
    "AsyncChannelWriter",
    "AsyncCollection",
    "AsyncCursor",
    "AsyncNexaClient",
    "AsyncTransaction",
    "AuthenticationError",
    "BulkItemError",
    "BulkResult",
    "BulkWriteError",
    "BulkWriteResult",
    "BulkWriter",
    "CancelledError",
    "ChangeEvent",
    "ChangeStream",
    "ChannelFencedError",
    "ChannelGapError",
    "ChannelWriter",
    "ClientOptions",
    "ClosedError",
    "Collection",
    "CommandEvent",
    "ConfigurationError",
    "ConflictError",
    "ConnectionError",
    "ConnectionEvent",
    "ConnectionString",
    "ConversionWarning",
    "Cursor",
    "DeleteMany",
    "DeleteOne",
    "Document",
    "DuplicateKeyError",
    "Highlight",
    "HistoryLostError",
    "Hit",
    "HybridHit",
    "IgnoredArgumentWarning",
    "IncompleteWriteError",
    "InsertOne",
    "Key",
    "Listener",
    "MovedError",
    "NexaClient",
    "NexaError",
    "NotFoundError",
    "NotLeaderError",
    "ObjectId",
    "OverloadedError",
    "Page",
    "PermissionError",
    "PreciseDateTime",
    "ProtocolError",
    "QueueFullError",
    "Ranking",
    "ReadOnlyError",
    "ReplaceOne",
    "SchemaError",
    "ServerError",
    "ServerSelectionError",
    "SnapshotLostError",
    "StaleReadError",
    "TextHit",
    "TimeoutError",
    "TooLargeError",
    "Transaction",
    "TransactionAbortedError",
    "TransactionConflictError",
    "TransactionError",
    "TransactionLostError",
    "TransactionTimeoutError",
    "TransactionTooLargeError",
    "UnknownOutcomeError",
    "UpdateMany",
    "UpdateOne",
    "UpdateResult",
    "ValidationError",
    "Vector",
    "WriteConcernError",
    "parse_uri",
    "trace_context",
]
