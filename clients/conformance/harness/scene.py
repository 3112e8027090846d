"""The nodes, databases, relays and clients of one test, which end with it."""

import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from rig import wire
from rig.cluster import SMALL, Cluster, ClusterNode
from rig.node import tool
from rig.ports import free_ports
from rig.waiting import ticks

from .driver import STEP_SECONDS, Client, Driver
from .relay import Relay

PATIENCE_MS = 90_000


def start_node(directory: Path, cleanups: ExitStack) -> ClusterNode:
    node = ClusterNode(Path(tempfile.mkdtemp(dir=directory)) / "data", "", free_ports(1)[0], *SMALL)
    cleanups.callback(node.kill)
    node.start()
    return node


def ask(node: ClusterNode, type: int, **fields: Any) -> Any:
    """Sends a request to a node, past the client under test."""
    with node.wire() as link:
        return link.ok(type, fields)


class Scene:
    """`source` and `target` are standalone nodes that all tests share."""

    def __init__(self, driver: Driver, directory: Path, source: ClusterNode, target: ClusterNode, cleanups: ExitStack) -> None:
        self.source, self.target, self.lacks = source, target, driver.lacks
        self._driver, self._directory, self._cleanups = driver, directory, cleanups

    def name(self) -> str:
        """The name of a database that does not exist."""
        return f"shop{next(self._driver.numbers)}x"

    def shop(self, node: ClusterNode | None = None) -> str:
        """Makes a database, by default on the source, whose collection `items` has k0 to k9."""
        name = self.name()
        documents = [{"_id": f"k{n}", "n": n} for n in range(10)]
        ask(node or self.source, wire.BATCH_WRITE, database=name, collection="items", documents=documents)
        return name

    def client(self, database: str = "", address: str = "", **options: object) -> Client:
        """A new client that knows one node, by default the source."""
        query = urlencode({"timeoutMS": PATIENCE_MS, "serverSelectionTimeoutMS": PATIENCE_MS, **options})
        client = Client(self._driver, f"nexadb://{address or self.source.address}/{database or 'default'}?{query}")
        self._cleanups.callback(client.close)
        return client

    def relay(self, node: ClusterNode, has_directory: bool = False) -> Relay:
        relay = Relay(node.port, has_directory)
        self._cleanups.callback(relay.close)
        return relay

    def node(self) -> ClusterNode:
        return start_node(self._directory, self._cleanups)

    def cluster(self) -> Cluster:
        cluster = Cluster(Path(tempfile.mkdtemp(dir=self._directory)), count=2, options=("--failover-timeout", "600s"))
        self._cleanups.callback(cluster.kill)
        return cluster.start()

    def move(self, database: str, source: ClusterNode, target: ClusterNode) -> None:
        """Runs the tool until it succeeds, because a cutover can time out on a busy machine."""
        for _ in ticks(STEP_SECONDS, every=0.05):
            if (result := tool("move", database, "--host", source.address, "--to", target.address)).returncode == 0:
                return
        raise AssertionError(result.stderr)

    def leave(self, database: str) -> None:
        self.move(database, self.source, self.target)

    def come_back(self, database: str) -> None:
        self.move(database, self.target, self.source)
