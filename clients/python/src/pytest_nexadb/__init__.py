"""Fixtures for an application's tests. pytest loads this module through its entry point.

It has no hooks, options or autouse fixtures, so it starts nothing until a test asks. Each worker
of pytest-xdist is a session, and so has its own node. It lies outside the package `nexadb`, whose
import would slow down every run of pytest.
"""

from __future__ import annotations

import itertools
import shutil
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from nexadb import NexaClient
    from nexadb.local import LocalCluster, LocalNode

#: Small, because the workers of pytest-xdist run their nodes side by side.
_DEFAULTS: dict[str, Any] = {"memory": "256MiB", "threads": 2, "workers": 2}
_database_numbers = itertools.count(1)


@pytest.fixture(scope="session")
def nexadb_settings() -> Mapping[str, Any]:
    """Settings for all nodes of these fixtures, as for `start_node`. Override it to change them."""
    return {}


@pytest.fixture(scope="session")
def nexadb_node(nexadb_settings: Mapping[str, Any]) -> Iterator[LocalNode]:
    """The session's node, with temporary data."""
    from nexadb.local import start_node

    # Temporary data need not survive a power failure.
    settings: dict[str, Any] = {**_DEFAULTS, "durability": "os", **nexadb_settings}
    with start_node(None, **settings) as node:
        yield node


@pytest.fixture
def nexadb_url(nexadb_node: LocalNode) -> str:
    """The connection string of a new database on the session's node, which is emptied first."""
    from nexadb import AuthenticationError

    database = f"test_{next(_database_numbers)}"
    if not nexadb_node.is_running:
        nexadb_node.restart()
    try:
        _keep_only(database, nexadb_node)
    except AuthenticationError:
        # An earlier test created a user, whose password only that test knew.
        nexadb_node.kill()
        shutil.rmtree(nexadb_node.directory)
        nexadb_node.restart()
        _keep_only(database, nexadb_node)
    return f"{nexadb_node.url}/{database}"


@pytest.fixture
def nexadb_client(nexadb_url: str) -> Iterator[NexaClient]:
    """A client of the database of `nexadb_url`."""
    from nexadb import NexaClient

    with NexaClient(nexadb_url) as client:
        yield client


@pytest.fixture
def nexadb_cluster(nexadb_settings: Mapping[str, Any]) -> Iterator[LocalCluster]:
    """A new cluster of three members, with `url`, `nodes`, `leader()` and `kill_leader()`."""
    from nexadb.local import start_cluster

    with start_cluster(**{**_DEFAULTS, **nexadb_settings}) as cluster:
        yield cluster


def _keep_only(new_database: str, node: LocalNode) -> None:
    """Drops all data, because an application may name its database itself, and creates a database."""
    from nexadb import NexaClient

    with NexaClient(node.url) as client:
        for database in client.list_databases():
            if database != "default":
                client.drop_database(database)
        for collection in client.list_collections():
            client.drop_collection(collection)
        client.create_database(new_database)
