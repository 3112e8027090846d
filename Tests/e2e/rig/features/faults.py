"""The faults of a cluster under the applications: those of `Scene`, operators' mistakes and write
errors.

Each affects one member, and returns once it is undone.
"""
import contextlib
import functools
import random
import shutil
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from .. import mistakes, pagecache, wire
from ..certificates import Authority
from ..cluster import SMALL, ClusterNode
from ..node import Node, tool, tool_ok
from ..scene import Scene
from .applications import Applications
from .deployment import Deployment

Fault = Callable[[ClusterNode], None]


@functools.cache
def page_cache_library(directory: Path) -> Path:
    return pagecache.build(directory)


class Faults(Scene):
    def __init__(self, deployment: Deployment, name: str, applications: Applications, rng: random.Random) -> None:
        self.deployment, self.variables = deployment, deployment.site.tool_variables()
        self.scratch = deployment.site.directory / name / "scratch"
        super().__init__(deployment.clusters[name], deployment.network, applications, rng)

    def kinds(self) -> list[Fault]:
        """Those that this machine can inject."""
        return [self.kill, self.freeze, self.restart_with_other_flags, self.wipe, self.copy_directory, self.revert_directory,
                self.revert_volume, self.repair_log, self.start_alone, self.stage_copy, self.readdress, self.replace_authority,
                *([self.partition] if self.network else []), *([self.kill_etcd] if self.deployment.etcd else []),
                *([self.fail_log_sync, self.fail_table_sync, self.fail_write_back] if pagecache.COMPILER else [])]

    def inject(self, kind: str, victim: ClusterNode) -> None:
        getattr(self, kind)(victim)
        self.settle()
        shutil.rmtree(self.scratch, ignore_errors=True)

    def verify(self) -> None:
        tool_ok("cluster", "verify", *(node.address for node in self.cluster.nodes), env=self.variables)

    def write(self, text: bytes = b"", **options: object) -> bool:
        """The operator's own, because the cluster may have no application's database just now."""
        with self.cluster.leader_wire() as link:
            return link.ask(wire.CREATE, {"collection": "operator", "data": {"text": text}, **options}).type == wire.SUCCESS

    def wait_write(self, text: bytes = b"", **options: object) -> None:
        self.cluster.wait(lambda: self.write(text, **options), "a write", every=0.1)

    def start_suspended(self, node: ClusterNode, cause: str = "") -> None:
        node.start()
        self.cluster.wait(lambda: "the suspension has ended" in node.output(), f"the readmission of {node.name}")
        assert cause in node.output()

    # Operators' mistakes

    def copy_directory(self, node: ClusterNode) -> None:
        mistakes.replace(node, mistakes.copy_of(node, self.scratch))
        self.start_suspended(node, "the data directory is a copy")

    def outdated_copy(self, node: ClusterNode) -> Path:
        """It lacks a write that the node has acknowledged. Leaves the node stopped, and the others
        with a leader."""
        copy = mistakes.copy_of(node, self.scratch)
        node.start()
        self.settle()
        self.wait_write(w=3)
        node.kill()
        self.wait_write()
        return copy

    def revert_directory(self, node: ClusterNode) -> None:
        mistakes.replace(node, self.outdated_copy(node))
        self.start_suspended(node)

    def revert_volume(self, node: ClusterNode) -> None:
        """Only a peer can notice this."""
        mistakes.revert_in_place(node, self.outdated_copy(node))
        node.start()

    def repair_log(self, node: ClusterNode) -> None:
        """Repeats itself if the damaged segment has just become obsolete, and needs no repair."""
        while True:
            self.wait_write(text := self.rng.randbytes(16), w=3)
            self.wait_write(w=3)
            node.kill()
            if "truncated the log" in mistakes.salvage_at(node, text):
                return self.start_suspended(node)
            self.wipe(node)
            self.settle()

    def start_alone(self, node: ClusterNode) -> None:
        assert node.stop() == 0
        alone = Node(node.data, *SMALL, output=node.data.with_suffix(".alone"))
        try:
            assert "nexadb cluster detach" in mistakes.refusal(alone)
        finally:
            alone.kill()
        node.start()

    def stage_copy(self, node: ClusterNode) -> None:
        """A copy starts only once it is detached, and then its drops reach nobody."""
        copy = mistakes.copy_of(node, self.scratch / "staging")
        node.start()
        staging = Node(copy, *SMALL, "--auth", "off", host=node.host)
        try:
            assert "nexadb cluster detach" in mistakes.refusal(staging)
            tool_ok("cluster", "detach", str(copy))
            staging.start().wait_until(staging.takes_writes, "a leader")
            with staging.wire() as link:
                for database in set(link.ok(wire.LIST_DATABASES)["databases"]) - {"default"}:
                    assert link.ask(wire.DROP_DATABASE, {"database": database}).code in (None, "MOVED")
            self.wait_progress()
        finally:
            staging.kill()

    def readdress(self, _: ClusterNode) -> None:
        """Always the last member, so that connection strings and redirects keep two valid
        addresses."""
        node = self.cluster[-1]
        assert node.stop() == 0
        mistakes.move(self.cluster, node)
        node.start()
        self.deployment.publish()
        self.cluster.wait(lambda: node.http("/replica?lag=2s")[0] == 200, f"{node.name} at its new address")
        self.wait_write()
        tool_ok("cluster", "readdress", self.cluster[0].address, "--name", node.name, "--address", node.address, env=self.variables)

    # Both clusters

    def replace_authority(self, node: ClusterNode) -> None:
        """In the manual's three steps. A restart then makes new connections."""
        deployment = self.deployment
        old, new = deployment.authorities[-1], Authority(deployment.site.directory, f"ca-{len(deployment.authorities)}")
        deployment.authorities.append(new)
        for step in (lambda: deployment.trust(old, new), lambda: deployment.renew(new), lambda: deployment.trust(new)):
            step()
            self.wait_progress()
        self.kill(node)

    def kill_etcd(self, _: ClusterNode) -> None:
        """An application that creates a database waits for it."""
        self.deployment.etcd.kill()
        since = time.monotonic() + 2
        self.cluster.wait(lambda: self.workload.progress_count(since), "progress without etcd")
        self.deployment.etcd.spawn()

    # Write errors

    @contextlib.contextmanager
    def failing_disk(self, node: ClusterNode, trigger: str) -> Iterator[Path]:
        """Restarts the node on an emulated page cache, and yields the armed trigger. At the end the
        pages of the failed call are lost."""
        was_leader, variables = node is self.leader, node.env
        cache = pagecache.PageCache(page_cache_library(self.deployment.site.directory), node.data, self.scratch)
        assert node.stop() == 0
        node.env = variables | cache.environment(0, self.rng.getrandbits(32))
        node.start()
        node.env = variables
        self.settle()
        if was_leader:
            self.cluster.wait(lambda: node.takes_writes() or tool(
                "switchover", self.cluster.wait_leader().address, "--to", node.name, env=self.variables).returncode == 0, f"the leadership of {node.name}")
            self.settle()
        yield cache.arm(trigger)
        self.wait_progress()
        node.kill()
        cache.drop()
        node.start()

    def fail_log_sync(self, node: ClusterNode) -> None:
        with self.failing_disk(node, "log-sync") as trigger:
            while trigger.exists():
                self.wait_write()
            self.cluster.wait(lambda: "Input/output error" in node.http("/health")[1], "the cause in /health")

    def fail_table(self, node: ClusterNode, name: str) -> None:
        """The node must repeat the flush or compaction with a new file."""
        def compacts() -> bool:
            return tool("compact", "--host", node.ip, "--port", str(node.port), env=self.variables, timeout=120).returncode == 0

        with self.failing_disk(node, name) as trigger:
            self.wait_write(w=3)
            self.cluster.wait(lambda: compacts() and not trigger.exists(), "a compaction after the failed write", 120)
            self.cluster.wait(lambda: "Input/output error" in node.output(), "the cause in the log")

    def fail_table_sync(self, node: ClusterNode) -> None:
        self.fail_table(node, "table-sync")

    def fail_write_back(self, node: ClusterNode) -> None:
        self.fail_table(node, "table-write-back")
