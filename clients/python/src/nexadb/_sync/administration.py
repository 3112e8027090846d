# Written by tools/make_sync.py from _async/administration.py: change that file.
"""`Administration`: methods for databases, collections, users and the node."""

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


class Administration:
    _engine: Engine
    _runner: Runner

    def ping(self, *, timeout_ms: int | None = None) -> Document:
        return document_of(self._engine.result(self._runner.run(self._engine.call(requests.ping()), timeout_ms)))

    def status(self) -> Document:
        """The status of the node."""
        return self._map(requests.status())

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

    def list_databases(self) -> list[str]:
        return list((self._map(requests.list_databases()))["databases"])

    def create_database(self, name: str) -> None:
        self._map(requests.create_database(), database=named("database", name))

    def drop_database(self, name: str) -> None:
        self._map(requests.drop_database(), database=named("database", name))

    def rename_database(self, name: str, to: str, *, swap: bool = False, move_grants: bool = False) -> None:
        """Renames a database atomically; `swap` exchanges the collections of two that exist."""
        self._runner.check_rename(named("database", name), to, None)
        self._map(requests.rename_database({"to": to, "swap": swap, "move_grants": move_grants}), database=name)

    def database_stats(self, name: str | None = None) -> Document:
        return self._map(requests.get_database_stats(), database=name)

    def list_collections(self, *, database: str | None = None) -> list[str]:
        return list((self._map(requests.list_collections(), database=database))["collections"])

    def create_collection(
        self,
        name: str,
        *,
        database: str | None = None,
        validator: Mapping[str, Any] | None = None,
        validation_level: str | None = None,
        before_images: bool = False,
    ) -> None:
        """`validator`, `validation_level` and `before_images` are as in a collection's `alter`."""
        fields: requests.CreateCollectionOptions = {
            "validator": validator,
            "validation_level": validation_level,
            "before_images": before_images or None,
        }
        self._map(requests.create_collection(fields), collection=named("collection", name), database=database)

    def drop_collection(self, name: str, *, database: str | None = None) -> None:
        if database is not None:
            named("database", database)
        self._map(requests.drop_collection(), collection=named("collection", name), database=database)

    def collection_stats(self, name: str, *, database: str | None = None) -> Document:
        return self._map(requests.collection_stats(), collection=named("collection", name), database=database)

    def create_user(
        self, username: str, password: str, role: str = "read", *, databases: Mapping[str, str] | None = None, api_key_ttl_s: int | None = None
    ) -> Document:
        """Creates a user, who can access only `databases` (names to `read` or `write`). Only this result has the API key."""
        fields: requests.CreateUserOptions = {
            "username": username,
            "password": password,
            "role": role,
            "databases": databases,
            "api_key_ttl_s": api_key_ttl_s,
        }
        return self._map(requests.create_user(fields))

    def alter_user(
        self,
        username: str,
        *,
        role: str | None = None,
        databases: Mapping[str, str] | None = None,
        all_databases: bool = False,
        new_password: str | None = None,
        new_api_key: bool = False,
        api_key_ttl_s: int | None = None,
        api_key_overlap_s: int | None = None,
    ) -> Document:
        """Changes all given properties in one write: role, accessible databases, password, or API key.

        A user who is restricted to `databases` stays so until `all_databases` is given.
        Only this result contains the new key. It expires after `api_key_ttl_s` seconds, by default
        the lifetime of the old key, which stays valid for `api_key_overlap_s`.
        """
        fields: requests.AlterUserOptions = {
            "username": username,
            "role": role,
            "databases": databases,
            "all_databases": all_databases or None,
            "new_password": new_password,
            "new_api_key": new_api_key or None,
            "api_key_ttl_s": api_key_ttl_s,
            "api_key_overlap_s": api_key_overlap_s,
        }
        return self._map(requests.alter_user(fields))

    def delete_user(self, username: str) -> None:
        self._map(requests.delete_user({"username": named("username", username)}))

    def list_users(self) -> Document:
        return dict((self._map(requests.list_users()))["users"])

    def change_password(self, username: str, new_password: str) -> None:
        self._map(requests.change_password({"username": named("username", username), "new_password": new_password}))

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
