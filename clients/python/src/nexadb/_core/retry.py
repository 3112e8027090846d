"""Decides what to do after a failed call: repeat it, and after which pause, or raise an error. Pure functions.

A read whose connection was lost is retried once, in a cluster three times. A write is retried only
if it was certainly not executed (never sent, or refused as a whole), if it is idempotent, or if the
node recognises its `op_id`. The retry is the same request, so it waits for the same write concern.
All attempts are within the time limit of the operation.
"""

from __future__ import annotations

import random

from ..errors import (
    ClosedError,
    ConnectionError,
    NexaError,
    OverloadedError,
    ProtocolError,
    ServerError,
    TooLargeError,
    UnknownOutcomeError,
)
from ..options import ClientOptions
from .calls import IDEMPOTENT_WRITES, Call

#: The number of retries after an error that sends the call to another node or connection.
_REDIRECTS_MAX = {"SHUTTING_DOWN": 40, "NOT_LEADER": 40, "UNAUTHENTICATED": 40}
#: The number of retries after an error of a cluster member that a new leader resolves.
_FAILOVER_RETRIES_MAX = {"WRITE_CONCERN_TIMEOUT": 5, "CORRUPTION": 5, "STALE_READ": 3}
_OVERLOAD_RETRIES_MAX = 3
_LOST_ATTEMPTS_MAX = 4
_FAILOVER_BASE, _FAILOVER_MAX = 0.25, 1.5
_OVERLOAD_BASE, _OVERLOAD_MAX = 0.05, 2.0
_LEADERLESS_BASE, _LEADERLESS_MAX = 0.01, 0.25


class Sent(ConnectionError):
    """The connection was lost after the call was sent. Internal: the user never gets this error."""


class NotSent(ConnectionError):
    """The connection was lost before the call was sent. Internal: the user never gets this error."""


class Interrupted(ConnectionError):
    """The client closed a working connection, because one of its threads was interrupted. Other calls are repeated."""


def after_failure(call: Call, error: NexaError, options: ClientOptions, window: float, now: float, rng: random.Random) -> float:
    """The seconds until the next attempt. Raises the error if there is none."""
    if isinstance(error, NotSent):
        return backoff(call.attempts, _LEADERLESS_BASE, _LEADERLESS_MAX, rng) if call.attempts > 1 else 0.0
    if isinstance(error, Sent):
        return _after_loss(call, error, options, window, now, rng)
    if not isinstance(error, ServerError):
        raise error
    tries = call.attempts - call.redirects
    if error.code == "MOVED":
        call.redirects += 1
        return after_move(call.moves, rng)
    attempts = call.attempts - call.moves
    if attempts <= _REDIRECTS_MAX.get(error.code, 0) and (error.code != "UNAUTHENTICATED" or options.has_credentials):
        call.redirects += 1
        return backoff(attempts, _LEADERLESS_BASE, _LEADERLESS_MAX, rng)
    if isinstance(error, OverloadedError) and tries <= _OVERLOAD_RETRIES_MAX:
        base = error.retry_after_seconds or _OVERLOAD_BASE
        return backoff(tries, base, max(_OVERLOAD_MAX, base), rng)
    if (error.code == "STALE_READ" and tries <= 1) or (error.code == "TOKEN_LOST" and call.follows_read and tries < _LOST_ATTEMPTS_MAX):
        return 0.0
    if needs_failover(call, error) and tries <= _FAILOVER_RETRIES_MAX[error.code] and _may_resend(call, options, window, now):
        # After a change of leadership, server selection does the waiting.
        return 0.0 if is_deposed(error) else backoff(tries, _FAILOVER_BASE, _FAILOVER_MAX, rng)
    raise refused(call, error)


def after_move(moves: int, rng: random.Random) -> float:
    """The pause after a redirect. A second one may mean that no cluster owns the database yet."""
    return backoff(moves - 1, _LEADERLESS_BASE, _LEADERLESS_MAX, rng) if moves > 1 else 0.0


def is_deposed(error: ServerError) -> bool:
    """Whether a leader lost its leadership while a write waited for its write concern."""
    return error.code == "WRITE_CONCERN_TIMEOUT" and "leadership changed" in str(error)


def needs_failover(call: Call, error: ServerError) -> bool:
    """Whether the error is a fault of one cluster member, so that the next leader can serve the call."""
    return is_deposed(error) or (call.is_clustered and error.code in ("CORRUPTION", "STALE_READ"))


def was_not_executed(error: ServerError) -> bool:
    return error.is_retryable or error.code in ("UNAUTHENTICATED", "MOVED")


def _may_resend(call: Call, options: ClientOptions, window: float, now: float) -> bool:
    """Whether a call that may have been executed can be sent again."""
    if not call.is_write:
        return options.retry_reads
    if call.type in IDEMPOTENT_WRITES:
        return options.retry_writes
    return options.retry_writes and call.op_id is not None and _is_remembered(call, window, now)


def refused(call: Call, error: NexaError) -> NexaError:
    """The error that the user gets. If an earlier attempt was lost, its outcome is unknown, whatever the last error says."""
    # TRANSACTION_LOST is about all requests with the `op_id`, not only about the last one.
    if call.is_in_doubt and isinstance(error, ServerError) and was_not_executed(error) and error.code != "TRANSACTION_LOST":
        return _still_unknown(error)
    return error


def _after_loss(call: Call, error: Sent, options: ClientOptions, window: float, now: float, rng: random.Random) -> float:
    cause = error.__cause__
    if isinstance(cause, ProtocolError):
        raise cause
    if isinstance(cause, Interrupted):
        call.attempts -= 1
    tries = call.attempts - call.redirects
    most = _LOST_ATTEMPTS_MAX if call.is_write or call.is_clustered else 2
    if tries < most and _may_resend(call, options, window, now):
        return backoff(tries, _LEADERLESS_BASE, _LEADERLESS_MAX, rng) if tries > 1 else 0.0
    if not call.is_write:
        raise ConnectionError(str(error)) from cause
    raise UnknownOutcomeError(f"a write was sent and no response arrived: {error}") from cause


def _is_remembered(call: Call, window: float, now: float) -> bool:
    """Whether nodes still know the `op_id` of a write. Counts only half of the time, because clock changes can shorten it."""
    return window <= 0 or now - call.first_sent_at < window / 2


def check_repetition(call: Call, window: float, now: float) -> None:
    """Raises an error if the node may not know the `op_id` any more, because it would execute the write a second time."""
    if call.type not in IDEMPOTENT_WRITES and not _is_remembered(call, window, now):
        raise UnknownOutcomeError("a write was sent, no response arrived, and the node would not recognize a retry")


def midway(error: Sent) -> NexaError:
    """The error if the connection was lost after part of a result was read."""
    cause = error.__cause__
    return cause if isinstance(cause, ProtocolError) else ConnectionError(f"the rest of a result was lost: {error}")


def after_unsuccessful_selection(call: Call, error: NexaError) -> NexaError:
    """If no node is found, a write that was sent before has an unknown outcome."""
    return _still_unknown(error) if call.is_write and call.first_sent_at else error


def closed(call: Call) -> NexaError:
    """The error if the client was closed before the response arrived."""
    error = ClosedError("this client was closed")
    return _still_unknown(error) if call.is_write and call.first_sent_at else error


def too_large(call: Call, byte_count: int, limit: int) -> NexaError:
    """The error for a request that is not sent, because the node would close the connection instead of reading it."""
    message = f"the request has {byte_count} bytes, and the node accepts at most {limit} (max_frame)"
    error = TooLargeError("TOO_LARGE", message, {"limit": limit})
    return _still_unknown(error) if call.is_in_doubt else error


def _still_unknown(error: NexaError) -> UnknownOutcomeError:
    unknown = UnknownOutcomeError(f"a write was sent, no response arrived, and {error}")
    unknown.__cause__ = error
    return unknown


def backoff(attempt: int, base: float, ceiling: float, rng: random.Random) -> float:
    """Exponential pauses, of which the second half is random."""
    most: float = min(ceiling, base * 2 ** min(attempt - 1, 16))
    return rng.uniform(most / 2, most)
