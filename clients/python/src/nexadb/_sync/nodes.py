# Written by tools/make_sync.py from _async/nodes.py: change that file.
"""`Nodes`: the methods that concern one node, on which the generated administrative methods build."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._core import requests
from .._core.arguments import document_of, documents_of, named
from .._core.engine import Engine
from ..errors import invalid
from ..options import text_of
from ..types import Document
from ..uri import parse_address
from .runner import Runner


class Nodes:
    _engine: Engine
    _runner: Runner

    def ping(self, *, timeout_ms: int | None = None) -> Document:
        return document_of(self._engine.result(self._runner.run(self._engine.call(requests.ping()), timeout_ms)))

    def list_operations(self, node: str | None = None) -> Document:
        """The running operations of one node: `host:port` of a node of the cluster, by default the leader.

        The result has `operations` (oldest first, each with its `node`), `truncated` and `memory`.
        """
        address = self._runner.leader() if node is None else _node_address(node)
        result = self._on_node(address, requests.list_operations())
        return {**result, "operations": [{**each, "node": address} for each in documents_of(result.get("operations"))]}

    def kill_operation(self, operation: Mapping[str, Any]) -> bool:
        """Kills an entry of `list_operations` on its node. False if the operation has already ended."""
        if not isinstance(operation, Mapping) or "id" not in operation or "node" not in operation:
            raise invalid("the operation must be an entry of list_operations, with 'id' and 'node'", "operation")
        result = self._on_node(_node_address(operation["node"]), requests.kill_operation({"operation": operation["id"]}))
        return result.get("killed") is True

    def slow_queries(self, node: str | None = None, *, limit: int | None = None) -> Document:
        """The slow-query log of one node, by default the leader, with at most `limit` (100) queries and shapes.

        The result has `queries` (newest first), `shapes` (by total time), `total`, `threshold_ms` and `node`.
        """
        address = self._runner.leader() if node is None else _node_address(node)
        return {**self._on_node(address, requests.slow_queries({"limit": limit})), "node": address}

    def collection_load(self, node: str | None = None) -> Document:
        """The request counters of one node, by default the leader: `collections`, `uptime_seconds` and `node`."""
        address = self._runner.leader() if node is None else _node_address(node)
        return {**self._on_node(address, requests.collection_load()), "node": address}

    def compact(
        self, collection: str | None = None, *, database: str | None = None, node: str | None = None, operation: int | None = None
    ) -> Document:
        """Starts a manual compaction of one node (by default the leader), or of a database or collection there, and returns at once.

        The result has `operation`, `node`, `state`, `done_bytes` and `total_bytes`. To poll it, pass its `operation` and `node`.
        """
        if database is not None:
            named("database", database)
        is_of_database = node is None and (collection is not None or database is not None)
        owner = self._runner.locate(database) if is_of_database else self._runner
        address = owner.leader() if node is None else _node_address(node)
        call = self._engine.call(requests.compact({"operation": operation}), collection, database=database, preference=address)
        return {**document_of(self._engine.result(self._runner.run(call))), "node": address}

    def _map(self, message: requests.Message, *, collection: str | None = None, database: str | None = None) -> Document:
        call = self._engine.call(message, collection, database=database)
        return document_of(self._engine.result(self._runner.run(call)))

    def _on_node(self, address: str, message: requests.Message) -> Document:
        call = self._engine.call(message, preference=address)
        return document_of(self._engine.result(self._runner.run(call)))


def _node_address(node: object) -> str:
    address = parse_address(node) if isinstance(node, str) else None
    if address is None:
        raise invalid("the node must be given as 'host:port'", "node")
    return text_of(address)
