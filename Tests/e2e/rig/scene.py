"""Faults for a cluster with default settings, injected while an application works."""
import collections
import json
import random
import shutil
import time
from pathlib import Path

from .cluster import Cluster, ClusterNode
from .network import Network
from .node import tool, tool_ok
from .workload import Workload


def default_cluster(directory: Path, network: Network | None) -> Cluster:
    """Three nodes whose only settings are their names, addresses and directories, and a scrub that
    does not make `Scene.corrupt` wait for a day."""
    c = Cluster(directory, network=network)
    for node in c.nodes:
        node.options = node.options[node.options.index("--members"):]
        node.env = {**node.env, "NEXADB_SCRUB_INTERVAL": "10s"}
    return c


class Scene:
    """A cluster under a workload, and the faults. Each fault returns once it is undone."""

    def __init__(self, cluster: Cluster, network: Network, workload: Workload, rng: random.Random):
        self.cluster, self.network, self.workload, self.rng = cluster, network, workload, rng
        self.leader = self.settle()

    def others(self, node: ClusterNode) -> list[ClusterNode]:
        return [other for other in self.cluster.nodes if other is not node]

    def follower(self) -> ClusterNode:
        return self.rng.choice(self.others(self.leader))

    def wait_progress(self):
        since = time.monotonic()
        self.cluster.wait(lambda: self.workload.has_progressed(since), "progress of the workload", 60)

    def wait_leader_besides(self, node: ClusterNode):
        self.cluster.wait(lambda: any(other.takes_writes() for other in self.others(node)), f"leader besides {node.name}", 30)

    def wait_missed(self, node: ClusterNode):
        """Until a leader is replaced, or a follower has been away for longer than `failover-timeout`."""
        def is_missed() -> bool:
            return not any(peer["name"] == node.name and peer["state"] == "streaming" and peer["lag_seconds"] < 2
                           for peer in self.leader.replication()["followers"])

        if node is self.leader:
            self.wait_leader_besides(node)
        else:
            self.cluster.wait(is_missed, f"lag of {node.name}", 30)

    def settle(self) -> ClusterNode:
        """Waits until the cluster tolerates another fault, and returns its only leader."""
        c = self.cluster

        def is_whole() -> bool:
            leaders = [node for node in c.nodes if node.takes_writes()]
            return len(leaders) == 1 and all(
                node.http("/replica?lag=2s")[0] == 200 and node.replication()["leader"] == leaders[0].address and node.votes()
                for node in self.others(leaders[0]))

        c.wait(is_whole, "single leader with two voting followers", 60)
        self.wait_progress()
        self.leader = c.wait_leader()
        return self.leader

    def kill(self, node: ClusterNode):
        node.kill()
        self.wait_progress()
        node.start()

    def freeze(self, node: ClusterNode):
        """Half of the time a leader resumes right after the election, with requests still pending."""
        node.freeze()
        self.wait_missed(node)
        if node is not self.leader or self.rng.random() < 0.5:
            self.wait_progress()
        node.thaw()

    def partition(self, node: ClusterNode):
        self.network.split([node.host], [other.host for other in self.others(node)])
        self.wait_missed(node)
        assert not node.takes_writes(), f"{node.name} is still a leader after another one was elected"
        self.wait_progress()
        self.network.heal()

    def restart_with_other_flags(self, node: ClusterNode):
        assert node.stop() == 0
        self.wait_progress()
        node.options = [*node.options[:2], "--replication-compression", self.rng.choice(["on", "off"]),
                        "--max-connections", str(self.rng.randrange(1000, 5000))]
        node.start()

    def wipe(self, node: ClusterNode):
        node.kill()
        shutil.rmtree(node.data)
        node.start()

    def corrupt(self, node: ClusterNode):
        """Overwrites 64 bytes of a table. Only the scrub, a read or a compaction can find them."""
        def integrity() -> dict:
            return node.status()["integrity"]

        def is_over(table: Path) -> bool:
            is_replaced, state = table not in live_tables(node), integrity()
            return not state["damage"] and (is_replaced or state["repairs"] > before)

        before = integrity()["repairs"]
        # A compaction that has read the table already removes the damage unnoticed: then once more.
        while integrity()["repairs"] == before:
            flush(node)
            table = self.rng.choice(live_tables(node))
            try:
                with open(table, "r+b") as file:
                    file.seek(self.rng.randrange(table.stat().st_size - 64))
                    file.write(self.rng.randbytes(64))
            except FileNotFoundError:
                continue
            self.cluster.wait(lambda: is_over(table), f"repair of {table}", 90, every=0.2)  # each check starts a process
        self.settle()
        self.verify()

    def verify(self):
        tool_ok("cluster", "verify", *(node.address for node in self.cluster.nodes))


def flush(node: ClusterNode):
    """The default memtable holds the whole workload; a backup flushes it."""
    backup = node.data.parent / "backup"
    tool_ok("backup", "create", str(backup), "--host", node.ip, "--port", str(node.port))
    shutil.rmtree(backup)


def live_tables(node: ClusterNode) -> list[Path]:
    """Those that the manifest names: a replaced table stays on disk while a reader holds it."""
    counts = collections.Counter()
    for manifest in sorted(node.data.glob("MANIFEST-*"))[-1:]:
        for edit in map(json.loads, tool("dump", "manifest", str(manifest), "--json").stdout.splitlines()):
            counts[edit.get("added")] += 1
            counts[edit.get("removed")] -= 1
    return sorted(node.data / "sst" / name for name in +counts if name)
