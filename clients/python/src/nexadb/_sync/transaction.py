# Written by tools/make_sync.py from _async/transaction.py: change that file.
"""`Transaction`, and the loop that runs a function in a transaction until it commits."""

from __future__ import annotations

import functools
import time
from collections.abc import Callable, Generator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, NoReturn, TypeVar

from .._core import requests
from .._core.calls import Call
from .._core.engine import clock
from .._core.link import FLOOD_CHUNK_COUNT, Reply
from .._core.messages import WRITES, Request
from .._core.process import detect_fork
from .._core.retry import NotSent, backoff
from .._core.routing import has_directory, is_same_cluster, spans_clusters
from .._core.stream_queue import is_stream_limit
from .._core.transaction import Attempt, TransactionState, aborted, is_unknown, public, reject_coroutine, unsupported
from ..errors import (
    AuthenticationError,
    ClosedError,
    MovedError,
    NexaError,
    TransactionConflictError,
    TransactionLostError,
    UnknownOutcomeError,
)
from ..types import Document
from .collection import Collection
from .connection import Connection, Sink
from .documents import Documents
from .runner import Runner

T = TypeVar("T")

_RESOLVE_BASE, _RESOLVE_MAX = 0.01, 0.25
#: The beginnings of the names of methods that write, including those that a transaction refuses.
_WRITES = (
    *("insert", "put", "update", "replace", "delete", "find_one_and", "create", "batch_write", "bulk_write"),
    *("drop", "advance", "alter", "rename", "change", "materialize", "channel", "transaction"),
)


def _refusal(what: str, *, is_write: bool = False) -> Callable[..., NoReturn]:
    def refuse(self: Any, /, *arguments: Any, **options: Any) -> NoReturn:
        error = unsupported(what)
        self._runner.attempt.fail(error, is_write=is_write)
        raise error

    return refuse


def _guarded(write: Callable[..., Any]) -> Callable[..., Any]:
    """Makes every failure of a write method fatal to the attempt, even one before anything is sent."""

    @functools.wraps(write)
    def guarded(self: Any, *arguments: Any, **options: Any) -> Any:
        try:
            return write(self, *arguments, **options)
        except BaseException as error:
            self._runner.attempt.fail(error, is_write=True)
            raise

    return guarded


class TransactionCollection(Collection[Any]):
    _is_transactional = True
    bulk_writer = _refusal("a bulk writer", is_write=True)
    watch = _refusal("a change stream")


class Transaction(Documents):
    """The argument of a transaction's function. It and its collections and cursors are valid until the function returns."""

    _collection = TransactionCollection

    def __init__(self, runner: Runner, client: type):
        self._engine, self._runner, self._client = runner.engine, runner, client

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            if name.startswith("_") or not callable(getattr(self._client, name, None)):
                raise AttributeError(f"a transaction has no attribute {name!r}")
            what = "another transaction" if name == "transaction" else name
            return functools.partial(_refusal(what, is_write=name.startswith(_WRITES)), self)


for _class in (Transaction, TransactionCollection):
    for _name in dir(_class):
        if _name.startswith(_WRITES) and _name != "bulk_writer":
            setattr(_class, _name, _guarded(getattr(_class, _name)))


class AttemptRunner(Runner):
    """Runs the calls of one attempt on one connection, and never repeats them. Without a pool, it takes no fast path."""

    def __init__(self, client: Runner, state: TransactionState):
        self.engine, self._pool = client.engine, None
        self.router, self._others = client.router, {}
        self.attempt = Attempt(state)
        #: The first one chooses the cluster. The others are known to be on it.
        self._databases: list[str] = []
        self._client, self._state = client, state
        self._pinned: list[Connection] = []
        self._running: list[Call] = []
        self._cursors: list[Callable[[str], None]] = []
        self._has_ended = self._is_settled = False
        self._process = detect_fork()

    # Statements

    def call(
        self, message: requests.Message, collection: str | None = None, *, database: str | None = None, preference: str | None = None
    ) -> Call:
        self._check_open()
        return self.attempt.statement(message, collection, database, preference)

    def adopt(self, close: Callable[[str], None]) -> None:
        self._cursors.append(close)

    def report(self, error: BaseException) -> None:
        self.attempt.fail(error)

    def read(
        self,
        collection: str,
        key: bytes,
        options: requests.ReadOptions | None,
        database: str | None,
        preference: str | None,
        timeout_ms: int | None,
    ) -> Reply:
        return self.run(self.call(requests.read(key, options), collection, database=database, preference=preference), timeout_ms)

    def run(self, call: Call, timeout_ms: int | None = None) -> Reply:
        with self._statement(call):
            return super().run(call, timeout_ms)

    def open_stream(self, call: Call, timeout_ms: int | None, excess_max: int = FLOOD_CHUNK_COUNT) -> tuple[Sink, Reply]:
        with self._statement(call):
            return super().open_stream(call, timeout_ms, excess_max)

    def documents(self, call: Call, timeout_ms: int | None) -> list[Document]:
        with self._statement(call):
            return super().documents(call, timeout_ms)

    def check_process(self) -> None:
        """A child process must neither commit nor retry: the parent may commit, too."""
        if self._process != detect_fork():
            raise ClosedError("this transaction belongs to the parent process")

    def _check_open(self) -> None:
        self.check_process()
        if self._has_ended:
            raise ClosedError("this transaction has ended")

    @contextmanager
    def _statement(self, call: Call) -> Generator[None, None, None]:
        if call.begin is None:
            raise unsupported(Request(call.type).name)
        # Registered before the check, so that `commit` either sees the call or makes it fail.
        self._running.append(call)
        try:
            self._check_open()
            self.attempt.check()
            if call.type in WRITES:
                self.attempt.has_writes = True
            yield
        except BaseException as error:
            self.attempt.fail(error)
            if isinstance(error, NexaError) and (shown := public(error)) is not error:
                raise shown from error.__cause__
            raise
        finally:
            self._running.remove(call)

    def _connection(self, call: Call, started: float) -> Connection:
        self._state.remaining_ms()
        call.deadline = min(call.deadline, self._state.deadline)
        if not self._pinned:
            if not self._databases:
                self._databases.append(self.router.name(call.database))
            self._state.route.database = self._databases[0]
            if not self._state.read_only and (pause := self.router.owner(self._databases[0]).engine.pace.pause):
                time.sleep(pause)
            try:
                connection = self._client._connection(self._state.route, started)
                connection = self.router.of(connection.engine).pool.least_loaded(connection)
                if not self._pinned:
                    self.attempt.prepare(connection.link.info, connection.engine)
            except NexaError as error:
                self.attempt.failure = self.attempt.failure or error
                self._state.is_login_refused = isinstance(error, AuthenticationError)
                raise
            # Of concurrent first statements, the earliest decides.
            self._pinned.append(connection)
            self._check_open()
        if self._client._others and call.begin is not None and (database := self.router.name(call.database)) not in self._databases:
            self._admit(database)
        if not self._pinned[0].is_usable:
            raise NotSent("its connection was closed")
        return self._pinned[0]

    def _admit(self, database: str) -> None:
        """Refuses a database of another cluster. A node without a directory that has never had it would create it."""
        here, first = self._pinned[0].engine, self._databases[0]
        if not has_directory(here) and not is_same_cluster(self.router.owner(database).engine, here):
            there = (self._client.locate(database, self._state.remaining_ms())).engine
            if not is_same_cluster(there, here):
                if is_same_cluster(there, (self._client.locate(first, self._state.remaining_ms())).engine):
                    raise NotSent("its databases have moved")
                raise self._spanning(database)
            self._check_open()
        self._databases.append(database)

    def _spanning(self, database: str) -> NexaError:
        error = spans_clusters("a transaction", self._databases[0], database)
        self.attempt.fail(error, is_write=True)
        return error

    def _after(self, call: Call, connection: Connection, error: NexaError) -> float:
        # If BEGIN failed, the statements behind it report only that the transaction is not open.
        error = self.attempt.begin.error or error
        if not self._client._is_closed:
            pool = self.router.of(connection.engine).pool
            if isinstance(error, AuthenticationError):
                pool.log_in_again(connection, error)
            elif is_stream_limit(error):
                pool.overflow(connection.server)
            elif isinstance(error, MovedError):
                goes_on = self.router.follow(self._state.route, connection.engine, error)
                if error.database is not None and error.database != self._databases[0]:
                    raise self._spanning(error.database) from error
                self._state.is_stranded = not goes_on
            pool.changed(lambda: connection.engine.observe(self._state.route, connection.server, error, clock()))
        raise error

    # The end

    def commit(self) -> None:
        self.check_process()
        self._end()
        is_running = bool(self._running)
        self.attempt.check()
        if is_running:
            raise aborted("its function returned while requests were still running")
        if not self.attempt.begin.is_sent:
            return
        call = self.attempt.commit()
        try:
            try:
                self.engine.result(super().run(call, self._state.remaining_ms()))
                self._is_settled = True
            except NexaError as error:
                self._is_settled = isinstance(error, TransactionConflictError)
                if not (call.attempts and is_unknown(error)):
                    raise
                if not call.is_write:
                    raise NotSent(f"its commit was not confirmed: {error}") from error.__cause__
                self._resolve(call, error)
        except NexaError as error:
            self.attempt.failure = error
            if (shown := public(error)) is not error:
                raise shown from None
            raise

    def _resolve(self, commit: Call, error: NexaError) -> None:
        """Returns if an unanswered COMMIT has committed. Raises TransactionLostError if it never will."""
        info = self._pinned[0].link.info
        # Half of the window, as for any write: a node that has forgotten the `op_id` would report a loss.
        window = info.op_id_window_seconds / 2 if info is not None and info.op_id_window_seconds else float("inf")
        deadline = min(self._state.deadline, commit.first_sent_at + window)
        failures = 0
        while clock() < deadline and not self._client._is_closed:
            call = self.attempt.commit(commit.op_id)
            call.is_in_doubt, call.first_sent_at, call.slept = True, commit.first_sent_at, commit.slept
            call.attempts, call.deadline, call.cluster = 1, deadline, self._pinned[0].engine
            try:
                self.engine.result(self._client.run(call))
                return
            except TransactionLostError:
                raise
            except NexaError as problem:
                error, failures = problem, failures + 1
            time.sleep(max(0.0, min(deadline - clock(), backoff(failures, _RESOLVE_BASE, _RESOLVE_MAX, self.engine.rng))))
        message = f"the outcome of the transaction is unknown: an error followed COMMIT: {error}"
        raise UnknownOutcomeError(message, timeout=clock() >= deadline) from error

    def _end(self) -> None:
        self._has_ended = True
        while self._cursors:
            self._cursors.pop()("the transaction of this cursor has ended")

    def release(self) -> None:
        """Ends the attempt, and aborts it if the node may still have it open."""
        self._end()
        if self.attempt.begin.is_sent and not self._is_settled:
            self._pinned[0].abort(self.attempt.number)


def run_transaction(client: Runner, state: TransactionState, function: Callable[[Runner], T]) -> T:
    while True:
        runner = AttemptRunner(client, state)
        try:
            result = function(runner)
            reject_coroutine(result)
            runner.commit()
            return result
        except Exception:
            # The function may have replaced a retryable error with one of its own.
            failure = runner.attempt.failure
            if not (isinstance(failure, NexaError) and state.is_retried(failure)):
                raise
            runner.check_process()
        finally:
            runner.release()
        time.sleep(state.pause_after(failure))
