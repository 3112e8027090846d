"""The errors of the NexaDB client as PyMongo's exceptions, with MongoDB's error codes."""

from __future__ import annotations

from typing import Any

from pymongo import errors as theirs

from .. import errors as ours

BAD_VALUE, NAMESPACE_NOT_FOUND, INDEX_NOT_FOUND, CURSOR_NOT_FOUND, NAMESPACE_EXISTS, TIME_LIMIT = 2, 26, 27, 43, 48, 50
UNKNOWN_ERROR, COMMAND_NOT_FOUND, IMMUTABLE_FIELD, INVALID_OPTIONS, INDEX_CONFLICT, WRITE_CONFLICT = 8, 59, 66, 72, 85, 112
NOT_SUPPORTED, VALIDATION_FAILURE, NO_SUCH_TRANSACTION, TOO_LARGE, DUPLICATE_KEY = 115, 121, 251, 10334, 11000
FAILED_TO_PARSE, NO_MATCHING_DOCUMENT, CURSOR_KILLED, CHANGE_STREAM_FATAL, HISTORY_LOST = 9, 47, 237, 280, 286

_CODES = {
    "BAD_REQUEST": BAD_VALUE,
    "BAD_FILTER": BAD_VALUE,
    "BAD_UPDATE": BAD_VALUE,
    "BAD_PAYLOAD": BAD_VALUE,
    "CANCELLED": 11601,
    "DUPLICATE": DUPLICATE_KEY,
    "FORBIDDEN": 13,
    "HISTORY_LOST": HISTORY_LOST,
    "NOT_LEADER": 10107,
    "NO_SUCH_COLLECTION": NAMESPACE_NOT_FOUND,
    "NO_SUCH_DATABASE": NAMESPACE_NOT_FOUND,
    "NO_SUCH_INDEX": INDEX_NOT_FOUND,
    "RESULT_TOO_LARGE": TOO_LARGE,
    "SHUTTING_DOWN": 91,
    "TOO_LARGE": TOO_LARGE,
    "TRANSACTION_ABORTED": NO_SUCH_TRANSACTION,
    "TRANSACTION_CONFLICT": WRITE_CONFLICT,
    "TRANSACTION_LOST": NO_SUCH_TRANSACTION,
    "TRANSACTION_TIMEOUT": NO_SUCH_TRANSACTION,
    "TRANSACTION_TOO_LARGE": 388,
    "UNAUTHENTICATED": 18,
    "UNSUPPORTED": NOT_SUPPORTED,
}
#: The errors of a batch have no `rule`, so they are recognized by their message.
_INVALID_DOCUMENT = "The document fails validation"
#: The errors that concern one statement of a write command, and not the whole command.
WRITE_ERRORS = frozenset({BAD_VALUE, FAILED_TO_PARSE, IMMUTABLE_FIELD, NOT_SUPPORTED, VALIDATION_FAILURE, TOO_LARGE, DUPLICATE_KEY})


def failure(code: int, message: str, **details: Any) -> theirs.OperationFailure:
    """An error whose `details` are the response to the failed command."""
    return theirs.OperationFailure(message, code, {"ok": 0.0, "errmsg": message, "code": code, **details})


def unsupported(what: str, code: int = NOT_SUPPORTED) -> theirs.OperationFailure:
    return failure(code, f"NexaDB does not support {what}")


def check_supported(response: dict[str, Any]) -> None:
    """For a response that nobody reads: raises the errors of writes that MongoDB might have accepted."""
    for error in (response, *response.get("writeErrors", ())):
        if error.get("code") in (BAD_VALUE, COMMAND_NOT_FOUND, NOT_SUPPORTED):
            raise failure(error["code"], error["errmsg"])


def code_of(error: ours.ServerError) -> int:
    code = _CODES.get(error.code, UNKNOWN_ERROR)
    if code == BAD_VALUE and ("rule" in error.details or str(error).startswith(_INVALID_DOCUMENT)):
        return VALIDATION_FAILURE
    if error.code == "BAD_UPDATE" and "path" not in error.details:
        return FAILED_TO_PARSE
    return IMMUTABLE_FIELD if error.code == "BAD_UPDATE" and error.details["path"] == "_id" else code


def translated(error: ours.NexaError) -> theirs.PyMongoError:
    message = str(error)
    if isinstance(error, ours.WriteConcernError):
        return theirs.WTimeoutError(message, 64, {"code": 64, "errmsg": message, "errInfo": {"wtimeout": True}})
    if isinstance(error, ours.ServerError):
        code = code_of(error)
        return failure(code, f"E11000 duplicate key error: {message}" if code == DUPLICATE_KEY else message, codeName=error.code)
    if isinstance(error, ours.ServerSelectionError):
        return theirs.ServerSelectionTimeoutError(message)
    if isinstance(error, ours.TimeoutError):
        return failure(TIME_LIMIT, message)
    if isinstance(error, ours.UnknownOutcomeError) and error.timeout:
        return theirs.NetworkTimeout(message)
    if isinstance(error, ours.ConnectionError):
        return theirs.AutoReconnect(message)
    if isinstance(error, ours.QueueFullError):
        return theirs.WaitQueueTimeoutError(message)
    return theirs.ConfigurationError(message) if isinstance(error, ours.ConfigurationError) else theirs.InvalidOperation(message)
