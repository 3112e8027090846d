# Written by tools/make_sync.py from _async/execution.py: change that file.
"""Executes a command, by itself or in the transaction of its session."""

from __future__ import annotations

from typing import Any, cast

from pymongo.errors import OperationFailure

from ..._core.engine import clock
from ..._core.process import detect_fork
from ..._core.transaction import TransactionState
from ..._sync.transaction import AttemptRunner
from ...errors import NexaError, TransactionConflictError, invalid
from ...types import Document
from .._commands import checked_name, concerns
from .._errors import NO_SUCH_TRANSACTION, UNKNOWN_ERROR, WRITE_CONFLICT, failure, translated
from . import catalog, client_bulk, cursors, reads, writes
from .context import Backend, Context

_COMMANDS = {**catalog.COMMANDS, **client_bulk.COMMANDS, **cursors.COMMANDS, **reads.COMMANDS, **writes.COMMANDS}


class Transaction(AttemptRunner):
    """One attempt. PyMongo's `with_transaction` starts the next one after a transient error."""

    #: Set by the first commit, which PyMongo may repeat: its error, or True.
    outcome: BaseException | bool = False

    def __init__(self, backend: Backend, previous: AttemptRunner | None):
        super().__init__(backend.runner, TransactionState(backend.engine, False, None, {}, None, None))
        self._abandoned = backend.abandoned
        if previous is not None:
            previous.release()
            if isinstance(conflict := previous.attempt.failure, TransactionConflictError):
                self._state.retry_token = conflict.details.get("retry")

    def __del__(self) -> None:
        if not self._is_settled:
            self._abandoned.append(self)

    def release(self) -> None:
        # A child process must not abort the transaction of its parent.
        if self._process == detect_fork():
            super().release()
        self._is_settled = True

    def finish(self, command: Document) -> None:
        if self.outcome is True:
            return
        if self.outcome:
            # The client has already tried to learn the outcome for as long as it can.
            raise failure(UNKNOWN_ERROR, f"the commit has failed: {self.outcome!r}")
        self._state.concern = cast("Any", concerns(command))
        if command.get("maxTimeMS"):
            self._state.deadline = self.engine.deadline(command["maxTimeMS"], clock())
        try:
            self.commit()
            self.outcome = True
        except BaseException as error:
            self.outcome = error
            raise
        finally:
            self.release()


def execute(backend: Backend, command: Document, session: object) -> Document:
    """The response, without `ok`. Errors are raised as PyMongo's exceptions."""
    if backend.abandoned:
        backend.end_abandoned()
    try:
        if "autocommit" in command:
            return _in_transaction(backend, command, session)
        name = checked_name(command)
        if name not in _COMMANDS:
            raise failure(NO_SUCH_TRANSACTION, f"{next(iter(command))} needs a session with a transaction")
        return _COMMANDS[name](Context(backend, backend.runner, command))
    except NexaError as error:
        raise translated(error) from error


def _in_transaction(backend: Backend, command: Document, session: Any) -> Document:
    transaction = getattr(session, "_nexadb_transaction", None)
    if session is not None and command.get("startTransaction"):
        transaction = session._nexadb_transaction = Transaction(backend, transaction)
    if not isinstance(transaction, Transaction):
        raise failure(NO_SUCH_TRANSACTION, "the session has no transaction")
    attempt = transaction.attempt
    try:
        name = checked_name(command)
        if name == "aborttransaction":
            transaction.release()
            return {}
        if name == "committransaction":
            transaction.finish(command)
            return {}
        response = _COMMANDS[name](Context(backend, transaction, command))
    except BaseException as error:
        # As in MongoDB, any failure aborts the transaction.
        attempt.fail(error, is_write=True)
        if not isinstance(error, (NexaError, OperationFailure)) or not attempt.state.is_retried(attempt.failure):
            raise
        code = WRITE_CONFLICT if isinstance(attempt.failure, TransactionConflictError) else NO_SUCH_TRANSACTION
        raise failure(code, str(attempt.failure), errorLabels=["TransientTransactionError"]) from error
    if "writeErrors" in response or response.get("nErrors"):
        attempt.fail(invalid(f"{name} had a write error"), is_write=True)
    return response
