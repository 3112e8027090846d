"""The decisions of a transaction, without I/O: its requests, and which failures lead to another attempt.

An attempt has its own number, connection and `op_id`. Its first fatal error is kept, so the outcome
does not depend on what the application's function does with that error. See "Transactions" in
docs/reference/protocol.md.
"""

from __future__ import annotations

import inspect
import itertools
import math

from ..errors import (
    ConnectionError,
    NexaError,
    OverloadedError,
    ProtocolError,
    ServerError,
    TimeoutError,
    TransactionAbortedError,
    UnknownOutcomeError,
    invalid,
)
from . import requests
from .calls import Begin, Call
from .codec import encode
from .engine import Engine, clock
from .link import ServerInfo
from .messages import Request
from .retry import NotSent, Sent, after_move, backoff

_STATEMENTS = frozenset(
    {Request.READ, Request.MULTI_READ, Request.QUERY, Request.COUNT, Request.DISTINCT, Request.AGGREGATE, Request.EXPLAIN}
    | {Request.CREATE, Request.UPDATE, Request.DELETE, Request.BATCH_WRITE, Request.UPDATE_BY_FILTER, Request.DELETE_BY_FILTER}
)
_TRANSACTION_OPTIONS = ("w", "wtimeout_ms", "durability", "read_concern", "read_preference")
_RETRIED = frozenset({"TRANSACTION_CONFLICT", "TRANSACTION_LOST", "NOT_LEADER", "STALE_READ", "OVERLOADED", "SHUTTING_DOWN"})
_BACKOFF_BASE, _BACKOFF_MAX = 0.001, 0.05
#: With less time left, there is no further attempt: its timeout would hide the previous error.
_ATTEMPT_SECONDS = 0.02

_numbers = itertools.count(1)


def unsupported(what: str) -> ServerError:
    return ServerError("UNSUPPORTED", f"{what} cannot be part of a transaction")


def aborted(reason: str) -> TransactionAbortedError:
    return TransactionAbortedError("TRANSACTION_ABORTED", f"the transaction was aborted: {reason}")


def reject_coroutine(result: object) -> None:
    """A function that returns a coroutine has not made its requests."""
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError("the transaction's function returned a coroutine: an async function needs AsyncNexaClient, and must await its calls")


def is_unknown(error: BaseException) -> bool:
    """Whether a COMMIT that failed with this error may have committed."""
    if isinstance(error, ServerError):
        return error.details.get("outcome") == "unknown" or error.code == "STORAGE_FAILED"
    return isinstance(error, (Sent, NotSent, UnknownOutcomeError, TimeoutError))


def public(error: NexaError) -> NexaError:
    """Replaces the internal errors of a lost connection."""
    if not isinstance(error, (Sent, NotSent)):
        return error
    return error.__cause__ if isinstance(error.__cause__, ProtocolError) else ConnectionError(f"the transaction was lost: {error}")


class TransactionState:
    """What the attempts of one transaction share."""

    def __init__(
        self,
        engine: Engine,
        read_only: bool,
        preference: str | None,
        concern: requests.CommitOptions,
        timeout_ms: int | None,
        max_attempts: int | None,
        snapshot: bytes | None = None,
    ):
        """`snapshot` is the token of a lease, for a read-only transaction whose `preference` names a node that holds it."""
        if max_attempts is not None and max_attempts < 1:
            raise invalid("max_attempts must be at least 1", "max_attempts")
        if timeout_ms is not None and timeout_ms < 0:
            raise invalid("timeout_ms must not be negative", "timeout_ms")
        if not read_only and preference not in (None, "primary"):
            raise invalid("only a read-only transaction takes a read preference", "read_preference")
        self.engine, self.read_only, self.concern, self.snapshot = engine, read_only, concern, snapshot
        self.deadline = engine.deadline(timeout_ms, clock())
        #: Selects the node. An error can redirect later attempts to the leader.
        self.route = Call(Request.BEGIN, None, None)
        self.route.deadline = self.deadline
        if read_only and (snapshot is not None or engine.options.read_concern != "linearizable"):
            self.route.preference = preference or engine.options.read_preference
        self.retry_token: bytes | None = None
        #: A new connection could not log in, so another attempt cannot either.
        self.is_login_refused = False
        #: The router has refused a redirect, so another attempt would get the same one.
        self.is_stranded = False
        self._attempts, self._moves, self._max_attempts = 0, 0, max_attempts or math.inf

    def remaining_ms(self) -> int:
        """The time that is left; 0 without a limit. Raises TimeoutError if it has run out."""
        left = self.deadline - clock()
        if left <= 0:
            raise TimeoutError("the transaction did not finish in time, and was not committed")
        return 0 if left == math.inf else math.ceil(left * 1000)

    def is_retried(self, error: BaseException | None) -> bool:
        if not isinstance(error, ServerError):
            return isinstance(error, (Sent, NotSent)) and not isinstance(error.__cause__, ProtocolError)
        if error.code == "TOKEN_LOST":
            return self.route.follows_read
        if error.code == "TRANSACTION_ABORTED":
            # An unparsable write aborts all transactions of its connection. The one that sent it
            # has failed with BAD_PAYLOAD before.
            return error.details.get("cause") == "BAD_PAYLOAD"
        if error.code == "UNAUTHENTICATED":
            return self.engine.options.has_credentials and not self.is_login_refused
        if error.code == "MOVED":
            return not self.is_stranded
        return error.code in _RETRIED

    def pause_after(self, error: NexaError) -> float:
        """The seconds until the next attempt. Raises the error if there is none."""
        self._attempts += 1
        if isinstance(error, ServerError) and isinstance(token := error.details.get("retry"), bytes):
            self.retry_token = token
        pause = backoff(self._attempts, _BACKOFF_BASE, _BACKOFF_MAX, self.engine.rng)
        if isinstance(error, OverloadedError):
            pause += error.retry_after_seconds
        elif error.code == "MOVED":
            self._moves += 1
            pause += after_move(self._moves, self.engine.rng)
        if self._attempts >= self._max_attempts or clock() + pause + _ATTEMPT_SECONDS >= self.deadline:
            raise public(error)
        return pause


class Attempt:
    """One run of the application's function."""

    def __init__(self, state: TransactionState):
        self.state, self.number, self.begin = state, next(_numbers), Begin()
        self.has_writes = False
        #: The first error after which this attempt must not commit.
        self.failure: BaseException | None = None

    def statement(self, message: requests.Message, collection: str | None, database: str | None, preference: str | None) -> Call:
        """A call without the client's default options and without an `op_id`."""
        kind, values, given, names = message
        if kind not in _STATEMENTS:
            raise unsupported(kind.name)
        if collection == "":
            raise invalid("the collection has no name", "collection")
        options = {name: value for name, value in {**(given or {}), "read_preference": preference}.items() if value is not None}
        for name in _TRANSACTION_OPTIONS:
            if name in options:
                raise invalid(f"{name} cannot be set for a single request of a transaction", name)
        call = Call(kind, None if database == self.state.engine.options.database else database, collection, values)
        call.set_options({**options, "txn": self.number})
        call.names, call.begin = names, self.begin
        return call

    def prepare(self, info: ServerInfo | None, cluster: Engine | None = None) -> None:
        """Builds BEGIN for the selected node, by default one of the configured cluster."""
        assert info is not None, "only a greeted connection is selected"
        state, engine = self.state, cluster or self.state.engine
        # A leased snapshot has its position already, however far the node lags by now.
        is_current = state.snapshot is None
        after = engine.position if is_current and info.role != "single" else None
        state.route.after, state.route.follows_read = after, after is not None and after != engine.required
        fields = {
            "txn": self.number,
            "read_only": state.read_only,
            "require_leader": state.read_only and state.route.preference == "primary",
            "retry": state.retry_token,
            "snapshot": state.snapshot,
            "timeout_ms": state.remaining_ms(),
            "after": after and list(after),
            "max_staleness_ms": state.read_only and is_current and engine.options.max_staleness_seconds * 1000,
        }
        self.begin.payload = encode({name: value for name, value in fields.items() if value})

    def fail(self, error: BaseException, *, is_write: bool = False) -> None:
        """Records a statement's error if it is fatal. A read may fail on its own; a write may not."""
        is_fatal = is_write or error is self.begin.error or self.state.is_retried(error)
        if is_fatal and self.failure is None:
            self.failure = error

    def check(self) -> None:
        """Raises an error if the attempt has failed."""
        failure = self.failure
        if isinstance(failure, NexaError) and self.state.is_retried(failure):
            raise public(failure)
        if failure is not None:
            raise aborted(f"an earlier request failed: {failure!r}") from failure

    def commit(self, op_id: bytes | None = None) -> Call:
        """COMMIT, or with `op_id` the request that resolves an earlier one."""
        engine, options = self.state.engine, self.state.concern.copy()
        options["txn"] = None if op_id else self.number
        call = engine.call(requests.commit(options))
        call.is_write = self.has_writes
        call.op_id = (op_id or call.op_id or engine.new_op_id()) if self.has_writes else None
        return call
