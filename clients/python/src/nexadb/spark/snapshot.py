"""One snapshot for all tasks of an action, leased on every node that they reach.

Spark plans a read once and runs that plan for every later action, so a lease taken by the driver
would freeze the DataFrame. The tasks agree on one instead, under a name for their action. A node
binds a name to the first token that it is given, and all tasks ask the nodes in the same order.
No task reads before every reachable node has the binding. So if a node that was running when the
action began has none, no task has read yet. See "Snapshot leases" in docs/reference/protocol.md.
"""

from __future__ import annotations

import copy
import hashlib
import threading
import time
from collections.abc import Generator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any
from uuid import UUID

from .._core import requests
from .._core.engine import clock
from .._core.transaction import TransactionState, public
from .._core.values import map_of
from .._sync.client import NexaClient
from .._sync.collection import Collection
from .._sync.connection import Connection, Expired
from .._sync.transaction import AttemptRunner, Transaction
from ..errors import ConnectionError, NexaError, ServerError, ServerSelectionError, SnapshotLostError, TimeoutError
from ..options import Address, text_of
from ..types import Document
from .retry import is_transient

#: A node that neither accepts nor refuses a connection in this time is left out.
_CONNECT_SECONDS, _CONNECT_STEP_SECONDS = 3.0, 0.02
_REQUEST_SECONDS = 10.0
#: Every task asks every node, so it waits only briefly for one that lags.
_LAG_MILLISECONDS = 100
#: A flush on another node can pass a new snapshot before that node has leased it.
_TAKE_COUNT_MAX = 3
_ADVICE = "Run the action again, or set the option 'snapshot' to false to read without one"


@dataclass(frozen=True)
class Action:
    name: str
    #: In Unix seconds. None of its tasks has started before.
    started_at: float

    @staticmethod
    def of(task: Any, url: str, read: str, planned_at: float) -> Action:
        """The action of a TaskContext. From Spark 4.2 on, all its reads with the same URL share a name."""
        if (query := task.getLocalProperty("spark.sql.execution.query.id")) is not None:
            # A UUID of version 7 begins with the time in milliseconds.
            identity, started_at = query, max(planned_at, (UUID(query).int >> 80) / 1000 if UUID(query).version == 7 else 0)
        else:
            # The action of an RDD has no execution.
            identity, started_at = f"{read} {task.getLocalProperty('spark.sql.execution.id') or f'stage {task.stageId()}'}", planned_at
        return Action("spark-" + hashlib.blake2b(f"{identity} {url}".encode(), digest_size=16).hexdigest(), started_at)


class Snapshot:
    """A task's use of the snapshot of its action. The lease is renewed while the task is in the `with` block."""

    def __init__(self, client: NexaClient, hosts: Sequence[Address], action: Action, lease_seconds: int):
        self._client, self._hosts, self._action, self._lease_seconds = client, sorted(hosts), action, lease_seconds
        self._token: bytes | None = None
        #: The node to read from, until it fails.
        self._address: str | None = None
        self._is_over = threading.Event()

    def __enter__(self) -> Snapshot:
        threading.Thread(target=self._renew, name="nexadb-lease", daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._is_over.set()

    @contextmanager
    def collection(self, name: str) -> Generator[Collection[Document], None, None]:
        """The collection in a new transaction, which lasts for the node's `transaction-timeout` at most."""
        address, self._address = self._address or self._holder(), None
        runner = AttemptRunner(self._client._runner, TransactionState(self._client._engine, True, address, {}, 0, 1, self._token))
        try:
            yield Transaction(runner, NexaClient).collection(name)
        except SnapshotLostError as error:
            raise ConnectionError(f"{address} has lost the snapshot: {error}") from None
        finally:
            runner.release()
        self._address = address

    def _holder(self) -> str:
        """The address of a node that holds the snapshot, by the read preference."""
        self._client.connect()
        nodes = _reachable(self._client, self._hosts)
        self._token = self._token or self._agreed(nodes)
        holders: list[Connection] = []
        causes = {text_of(each): "unreachable" for each in self._hosts}
        for node in nodes:
            bound, failure = self._lease(node, self._token, self._action.name)
            if bound not in (None, self._token):
                raise _lost(f"tasks that could not reach the same nodes have taken different snapshots. {_ADVICE}")
            causes[text_of(node.server.address)] = failure or "not allowed by the read preference"
            holders += [] if failure else [node]
        if (chosen := self._preferred(holders)) is None:
            listed = "; ".join(f"{address}: {cause}" for address, cause in causes.items())
            advice = f"If its lease has expired between two tasks, raise the option 'snapshotLeaseSeconds' ({self._lease_seconds}). {_ADVICE}"
            # A node that is away may still hold it.
            raise _lost(f"no node holds the snapshot of this read any more ({listed}). {advice}", is_retryable=len(nodes) < len(self._hosts))
        return text_of(chosen.server.address)

    def _agreed(self, nodes: list[Connection]) -> bytes:
        """The token that an earlier task has bound, or a new one."""
        if token := self._first_bound(nodes, None):
            return token
        age = time.time() - self._action.started_at
        if nodes and not any(_ask(self._client, each, requests.status()).get("uptime_seconds", 0) >= age for each in nodes):
            raise _lost(
                "every node has restarted since this query was defined, so its tasks may have lost their snapshot. "
                "Load the collection again, or set the option 'snapshot' to false to read without one"
            )
        candidate = self._take(nodes)
        token = self._first_bound(nodes, candidate)
        if token is None:
            raise ConnectionError("no node has responded to the lease of a snapshot")
        if token != candidate:
            self._release(nodes, candidate)
        return token

    def _first_bound(self, nodes: list[Connection], token: bytes | None) -> bytes | None:
        return next(filter(None, (self._lease(each, token, self._action.name)[0] for each in nodes)), None)

    def _take(self, nodes: list[Connection]) -> bytes:
        """A new snapshot with the client's read concern, which the other nodes hold too if they can."""
        count = 0
        while True:
            origin = self._client._map(requests.lease_snapshot({"lease_ms": self._lease_seconds * 1000}))
            token, count = bytes(origin["snapshot"]), count + 1
            failures = [self._lease(each, token)[1] for each in nodes]
            if count == _TAKE_COUNT_MAX or not any(each and each.startswith("SNAPSHOT_LOST") for each in failures):
                return token
            self._release(nodes, token)

    def _release(self, nodes: list[Connection], token: bytes) -> None:
        for node in nodes:
            self._lease(node, token, seconds=0)

    def _lease(self, node: Connection, token: bytes | None, name: str | None = None, seconds: int | None = None) -> tuple[bytes | None, str]:
        """The token that the node took the request for, if it says so, and why it does not hold that."""
        milliseconds = 1000 * (self._lease_seconds if seconds is None else seconds)
        options: requests.LeaseSnapshotOptions = {"snapshot": token, "name": name, "lease_ms": milliseconds, "read_concern": "local"}
        if name is not None:
            options["wait_ms"] = _LAG_MILLISECONDS
        try:
            return _ask(self._client, node, requests.lease_snapshot(options))["snapshot"], ""
        except NexaError as error:
            if error.code != "SNAPSHOT_LOST" and not is_transient(error):
                raise
            return error.details.get("snapshot") if isinstance(error, ServerError) else None, f"{error.code}: {error}"

    def _preferred(self, nodes: list[Connection]) -> Connection | None:
        topology = copy.copy(self._client._engine.topology)
        topology.servers = {each.server.address: each.server for each in nodes}
        chosen = topology.choose(self._client.options.read_preference)
        return next((each for each in nodes if each.server is chosen), None)

    def _renew(self) -> None:
        """Also on the nodes that no task reads from, and while Spark takes no rows. The next BEGIN reports a loss."""
        while not self._is_over.wait(self._lease_seconds / 4):
            with suppress(NexaError):
                for node in _reachable(self._client, self._hosts) if self._token else ():
                    self._lease(node, self._token)


def _lost(message: str, is_retryable: bool = False) -> SnapshotLostError:
    return SnapshotLostError("SNAPSHOT_LOST", message, {"retryable": is_retryable})


def _reachable(client: NexaClient, hosts: Sequence[Address]) -> list[Connection]:
    """The client connects to all of them at once, and this does not wait for those that refuse."""
    engine, deadline = client._engine, clock() + _CONNECT_SECONDS
    nodes: list[Connection] = []
    for address in hosts:
        while True:
            call = engine.call(requests.ping(), preference=text_of(address))
            call.deadline = clock() + _CONNECT_STEP_SECONDS
            try:
                nodes.append(client._runner.pool.select(call, clock()))
                break
            except (ServerSelectionError, Expired):
                server = engine.topology.servers.get(address)
                if server is None or server.failures or clock() >= deadline:
                    break
    return nodes


def _ask(client: NexaClient, node: Connection, message: requests.Message) -> Document:
    """One attempt on this node. The client would repeat some failed reads on the leader."""
    call = client._engine.call(message, preference=text_of(node.server.address))
    call.deadline = clock() + _REQUEST_SECONDS
    try:
        return map_of(client._engine.result(node.exchange(call, clock())))
    except Expired:
        raise TimeoutError("the node did not respond") from None
    except NexaError as error:
        raise public(error) from None
