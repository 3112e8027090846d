"""The errors of this package. Catch a general or a specific class, use `code` in your program, and show the text to users.

    NexaError
        ConfigurationError             an invalid connection string or option
        ConnectionError                the connection failed or was lost; the operation changed nothing
            ProtocolError              the node violated the NEXA protocol
            ServerSelectionError       no suitable node was found in time; `hosts` contains the last error of each
            UnknownOutcomeError        a write was sent but not answered: it may or may not have been executed
        TimeoutError                   the time limit of the operation passed
        QueueFullError                 too many operations are in flight
        ClosedError                    the client, cursor or stream was closed
        ServerError                    the node responded with an error: `code`, `details`, `is_retryable`
            ValidationError            the request is invalid (the client may detect this before sending)
            AuthenticationError, PermissionError, NotFoundError, DuplicateKeyError, ConflictError, TooLargeError,
            NotLeaderError, StaleReadError, OverloadedError, WriteConcernError, ReadOnlyError, CancelledError, HistoryLostError,
            SnapshotLostError, ChannelFencedError, ChannelGapError, MovedError
            TransactionError           a transaction was not committed
                TransactionConflictError, TransactionLostError, TransactionAbortedError, TransactionTimeoutError,
                TransactionTooLargeError
        SchemaError                    a value does not fit its column of a data frame: `key`, `path`
        BulkWriteError                 items of a bulk write failed; `result` contains the result of each item
        IncompleteWriteError           a change of many documents stopped before the end; `__cause__` is the reason

`ConnectionError`, `TimeoutError` and `PermissionError` are subclasses of Python's errors with the same names.
`ConversionWarning` and `IgnoredArgumentWarning` are warnings, not errors.
"""

from __future__ import annotations

import builtins
import difflib
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, cast

if TYPE_CHECKING:
    from ._core.batching import BulkResult


class NexaError(Exception):
    """The base class of all errors of this package."""

    code: str = "CLIENT"

    def __init__(self, message: str):
        super().__init__(message)

    def __reduce__(self) -> tuple[Any, ...]:
        """Makes all errors picklable, whatever the arguments of their constructors."""
        return _restored, (type(self), self.args, self.__dict__)


def _restored(kind: type[NexaError], arguments: tuple[Any, ...], state: dict[str, Any]) -> NexaError:
    error = kind.__new__(kind, *arguments)
    error.args = arguments
    error.__dict__.update(state)
    return error


class ConfigurationError(NexaError, ValueError):
    code = "BAD_CONFIGURATION"


class ConnectionError(NexaError, builtins.ConnectionError):
    code = "CONNECTION_LOST"


class ProtocolError(ConnectionError):
    code = "PROTOCOL"


class ServerSelectionError(ConnectionError):
    """No suitable node was found in time. `hosts` maps each address to its last known state."""

    code = "SERVER_SELECTION"

    def __init__(self, message: str, hosts: Mapping[str, str]):
        super().__init__(message)
        self.hosts = dict(hosts)


class UnknownOutcomeError(ConnectionError):
    """A write was sent but not answered: the connection was lost, or (`timeout`) the time limit passed."""

    code = "UNKNOWN_OUTCOME"

    def __init__(self, message: str, *, timeout: bool = False):
        super().__init__(message)
        self.timeout = timeout


class TimeoutError(NexaError, builtins.TimeoutError):
    code = "TIMEOUT"


class QueueFullError(NexaError):
    code = "QUEUE_FULL"


class ClosedError(NexaError):
    code = "CLOSED"


class ServerError(NexaError):
    """The node responded with an error. `details` contains the other fields of the response."""

    code = "INTERNAL"

    def __init__(self, code: str, message: str, details: Mapping[str, Any] | None = None):
        super().__init__(message)
        self.code = code
        self.details: dict[str, Any] = dict(details or {})

    @property
    def is_retryable(self) -> bool:
        """Whether nothing was changed and the same request may succeed later."""
        return self.code in _RETRYABLE or self.details.get("retryable") is True

    def _text(self, name: str) -> str | None:
        value = self.details.get(name)
        return value if isinstance(value, str) else None

    def _int(self, name: str) -> int | None:
        value = self.details.get(name)
        return value if isinstance(value, int) else None


class ValidationError(ServerError):
    """An invalid field, value, filter or update."""

    def __init__(self, code: str, message: str, details: Mapping[str, Any] | None = None):
        super().__init__(code, message, details)
        #: The names of the invalid parts, if they are known.
        self.field, self.path, self.operator = self._text("field"), self._text("path"), self._text("operator")


class AuthenticationError(ServerError):
    """The login is wrong or missing."""


class PermissionError(ServerError, builtins.PermissionError):
    """The user is not allowed to do this."""


class NotFoundError(ServerError):
    """A document (if the call requires it), collection, database or index does not exist."""


class DuplicateKeyError(ServerError):
    @property
    def key(self) -> Any:
        return self.details.get("id")


class ConflictError(ServerError):
    """The document does not have the expected revision."""

    @property
    def revision(self) -> int | None:
        return self._int("_rev")


class TooLargeError(ServerError):
    @property
    def limit(self) -> int | None:
        return self._int("limit")


class NotLeaderError(ServerError):
    """Only followers received the write, and no leader was found in time."""

    @property
    def leader(self) -> str | None:
        return self._text("leader")


class MovedError(ServerError):
    """A database is on another cluster, and the client could not continue there."""

    @property
    def database(self) -> str | None:
        return self._text("database")

    @property
    def cluster(self) -> list[str]:
        """The `host:port` of the other cluster's nodes."""
        value = self.details.get("cluster")
        return [each for each in cast("list[object]", value) if isinstance(each, str)] if isinstance(value, list) else []

    @property
    def generation(self) -> int:
        """The number of moves of the database, as far as the responding cluster knows."""
        return self._int("generation") or 0

    @property
    def position(self) -> tuple[int, int] | None:
        """A position of the other cluster at which it has all earlier writes of the database."""
        epoch, lsn = self._int("epoch"), self._int("lsn")
        return None if epoch is None or lsn is None or min(epoch, lsn) < 0 else (epoch, lsn)


class StaleReadError(ServerError):
    """No node has reached the position that the read requires. `TOKEN_LOST`: a failover rolled back a write of this client."""


class OverloadedError(ServerError):
    """The node is overloaded, or refuses logins for some time."""

    @property
    def retry_after_seconds(self) -> float:
        """The number of seconds after which the node wants the next attempt; 0 if it does not say."""
        return max(0, self._int("retry_after_ms") or 0) / 1000


class WriteConcernError(ServerError):
    """The leader has the write, but not as many nodes as requested had it in time. It has not failed, but can still be lost."""


class ReadOnlyError(ServerError):
    """The node refuses writes, or its disk has failed."""


class CancelledError(ServerError):
    """The request was cancelled on the node."""


class HistoryLostError(ServerError):
    """A change stream cannot continue, because no node has that part of the log any more."""


class SnapshotLostError(ServerError):
    """The node does not hold a leased snapshot, for example because the lease has expired."""


class ChannelFencedError(ServerError):
    """Another writer has opened the ingest channel, or it was dropped. This writer must stop."""


class ChannelGapError(ServerError):
    """A failover rolled back acknowledged batches of an ingest channel. Open it again, and continue from its offset."""


class TransactionError(ServerError):
    """A transaction has ended without committing."""


class TransactionConflictError(TransactionError):
    """Data that the transaction read has changed. `details` has `database`, `collection`, and `id` or `index`."""


class TransactionLostError(TransactionError):
    """The leadership or the connection was lost before the transaction committed."""


class TransactionAbortedError(TransactionError):
    """One of the transaction's writes failed, it was killed, or its function left requests running."""


class TransactionTimeoutError(TransactionError):
    """The transaction was open for longer than the node allows. `details` has `setting`."""


class TransactionTooLargeError(TransactionError):
    """The transaction's read set or write set exceeds a limit. `details` has `setting`."""


class SchemaError(NexaError, ValueError):
    """The field `path` of the document with `key` does not fit its column of a data frame."""

    code = "SCHEMA_MISMATCH"

    def __init__(self, message: str, key: object, path: str):
        super().__init__(message)
        self.key, self.path = key, path


class ConversionWarning(UserWarning):
    """A value of a dataclass or model is read back as another type, or `nexadb.pymongo` truncates a timestamp."""


class IgnoredArgumentWarning(UserWarning):
    """Never issued, because an argument without effect is an error. A warning filter may name it."""


class BulkWriteError(NexaError):
    """Items of a bulk write failed. The other items stay written."""

    code = "BULK_WRITE"

    def __init__(self, message: str, result: BulkResult):
        super().__init__(message)
        self.result = result


class IncompleteWriteError(NexaError):
    """`update_many` or `delete_many` stopped before the end, because of its time limit or another error (`__cause__`).

    `matched` documents were processed, of which `modified` were changed; these changes remain. The same call with
    `start_after=error.next` continues after them. If the cause is an `UnknownOutcomeError`, documents after `next` may also
    have been changed.
    """

    code = "INCOMPLETE"

    def __init__(self, message: str, matched: int, modified: int, next: Any):
        super().__init__(message)
        self.matched, self.modified, self.next = matched, modified, next


_BY_CODE: dict[str, type[ServerError]] = {
    "BAD_PAYLOAD": ValidationError,
    "BAD_REQUEST": ValidationError,
    "BAD_FILTER": ValidationError,
    "BAD_UPDATE": ValidationError,
    "TOO_LARGE": TooLargeError,
    "RESULT_TOO_LARGE": TooLargeError,
    "NOT_FOUND": NotFoundError,
    "NO_SUCH_COLLECTION": NotFoundError,
    "NO_SUCH_DATABASE": NotFoundError,
    "NO_SUCH_INDEX": NotFoundError,
    "NO_SUCH_USER": NotFoundError,
    "DUPLICATE": DuplicateKeyError,
    "CONFLICT": ConflictError,
    "UNAUTHENTICATED": AuthenticationError,
    "FORBIDDEN": PermissionError,
    "OVERLOADED": OverloadedError,
    "CANCELLED": CancelledError,
    "READ_ONLY": ReadOnlyError,
    "STORAGE_FAILED": ReadOnlyError,
    "NOT_LEADER": NotLeaderError,
    "MOVED": MovedError,
    "STALE_READ": StaleReadError,
    "TOKEN_LOST": StaleReadError,
    "WRITE_CONCERN_TIMEOUT": WriteConcernError,
    "HISTORY_LOST": HistoryLostError,
    "SNAPSHOT_LOST": SnapshotLostError,
    "CHANNEL_FENCED": ChannelFencedError,
    "CHANNEL_GAP": ChannelGapError,
    "TRANSACTION_CONFLICT": TransactionConflictError,
    "TRANSACTION_LOST": TransactionLostError,
    "TRANSACTION_ABORTED": TransactionAbortedError,
    "TRANSACTION_TIMEOUT": TransactionTimeoutError,
    "TRANSACTION_TOO_LARGE": TransactionTooLargeError,
}
_RETRYABLE = frozenset({"OVERLOADED", "NOT_LEADER", "SHUTTING_DOWN", "STALE_READ"})


def server_error(payload: object, default_code: str = "INTERNAL") -> NexaError:
    """The exception for the payload of an ERROR, NOT_FOUND or DUPLICATE response."""
    if not isinstance(payload, Mapping):
        return ProtocolError(f"the node sent an error that is not a map: {payload!r:.100}")
    fields = dict(cast("Mapping[str, Any]", payload))
    code, text = fields.pop("code", None), fields.pop("error", None)
    code = code if isinstance(code, str) else default_code
    return _BY_CODE.get(code, ServerError)(code, text if isinstance(text, str) else code, fields)


def suggestion(name: str, known: Iterable[str]) -> str:
    """The end of the error for an unknown name: the most similar known one, if any is similar."""
    by_lower_case = {each.lower(): each for each in known}
    nearest = difflib.get_close_matches(name[:100].lower(), by_lower_case, n=1, cutoff=2 / 3)
    return f"; did you mean {by_lower_case[nearest[0]]}?" if nearest else ""


def invalid(message: str, field: str | None = None) -> ValidationError:
    """The error for an invalid argument that the client finds before sending."""
    return ValidationError("BAD_REQUEST", message, {"field": field} if field else None)
