"""Retries within a task, for the failures that the client leaves to its caller.

The client gives up on a cursor that breaks and on a write whose outcome is unknown. A task can go
on, because it resumes a scan after its last key and its writes are idempotent.
"""

from __future__ import annotations

import logging
import random
import time
from collections.abc import Callable
from typing import TypeVar

from .._core.retry import backoff
from ..errors import ConnectionError, NexaError, ProtocolError, ServerError, TimeoutError, WriteConcernError

T = TypeVar("T")
log = logging.getLogger("nexadb")

#: Consecutive failures after which the task fails. Each attempt also waits for a node.
FAILURES_MAX = 6
_PAUSE_BASE_SECONDS, _PAUSE_MAX_SECONDS = 0.1, 2.0
#: A scan resumes in a new transaction.
_RESUMABLE = ("TOKEN_LOST", "TRANSACTION_TIMEOUT", "TRANSACTION_LOST")


def is_transient(error: NexaError) -> bool:
    if isinstance(error, ServerError):
        return error.is_retryable or isinstance(error, WriteConcernError) or error.code in _RESUMABLE
    return isinstance(error, ConnectionError | TimeoutError) and not isinstance(error, ProtocolError)


def pause_or_raise(error: NexaError, failures: int) -> None:
    """Waits before the next attempt, or raises the error if there is none."""
    if failures >= FAILURES_MAX or not is_transient(error):
        raise error
    log.warning("retrying after %s: %s", error.code, error)
    time.sleep(backoff(failures, _PAUSE_BASE_SECONDS, _PAUSE_MAX_SECONDS, random.Random()))


def retried(operation: Callable[[], T]) -> T:
    failures = 0
    while True:
        try:
            return operation()
        except NexaError as error:
            failures += 1
            pause_or_raise(error, failures)
