"""Nodes and clusters for tests in other languages, controlled over standard input.

A request is a line of words, separated by tabs. Its response is a line of the same form: `ok` and
the results, or `error` and a message. Requests run one at a time, and are the public methods of
`Launcher`. A node is named by its address, which it keeps across restarts.

At the end of the input the nodes are killed and their directories removed, so nothing outlives a
test process that crashes.
"""
import signal
import sys
import tempfile
from pathlib import Path

from .cluster import SMALL, Cluster, ClusterNode, Members
from .node import tool
from .ports import free_ports
from .waiting import ticks

#: Only a failing test reaches it.
TIMEOUT_SECONDS = 120


class Launcher:
    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._nodes: dict[str, ClusterNode] = {}

    def port(self) -> list[str]:
        """Returns a port that no other process takes, for a server of the test's own."""
        return [str(free_ports(1)[0])]

    def node(self, port: str = "") -> list[str]:
        """Returns the address of a new node that is not started, and a directory for the test's
        files. The node's data directory is `data` in it."""
        directory = Path(tempfile.mkdtemp(dir=self._directory))
        node = ClusterNode(directory / "data", "", int(port or free_ports(1)[0]), *SMALL)
        self._nodes[node.address] = node
        return [node.address, str(directory)]

    def cluster(self, *flags: str) -> list[str]:
        """Starts the members n1, n2 and n3, and returns their addresses. n1 is the leader."""
        cluster = Cluster(Path(tempfile.mkdtemp(dir=self._directory)), options=flags)
        self._nodes.update({node.address: node for node in cluster.nodes})
        return [node.address for node in cluster.start().nodes]

    def start(self, address: str, *flags: str) -> None:
        """Returns once the node listens. Later starts keep the flags."""
        self._nodes[address].options += flags
        self._nodes[address].start()

    def stop(self, address: str) -> None:
        self._nodes[address].stop()

    def kill(self, address: str) -> None:
        self._nodes[address].kill()

    def freeze(self, address: str) -> None:
        self._nodes[address].freeze()

    def thaw(self, address: str) -> None:
        self._nodes[address].thaw()

    def settle(self, *addresses: str) -> list[str]:
        """Waits until one of these nodes takes writes and streams to the others, which can vote.
        Returns its address."""
        members = Members([self._nodes[address] for address in addresses])

        def settled_leader() -> ClusterNode | None:
            leader = members.leader()
            if not leader or not leader.takes_writes():
                return None
            peers = leader.replication().get("followers", [])
            streaming = {peer["name"] for peer in peers if peer["state"] == "streaming"}
            states = {node: node.replication() for node in members.nodes if node is not leader}
            is_settled = all(
                state.get("role") == "follower" and state.get("leader") == leader.address
                and state["name"] in streaming and node.votes() for node, state in states.items())
            return leader if is_settled else None

        return [members.wait(settled_leader, "a settled cluster", TIMEOUT_SECONDS).address]

    def switchover(self, *addresses: str) -> None:
        """Makes the next of these nodes the leader. Retries if a follower is briefly unavailable."""
        [old] = self.settle(*addresses)
        heir = self._nodes[addresses[(addresses.index(old) + 1) % len(addresses)]]
        for _ in ticks(TIMEOUT_SECONDS):
            result = tool("switchover", old, "--to", heir.replication()["name"])
            if result.returncode == 0 or self.settle(*addresses) != [old]:
                return
            if "not handed over" not in result.stderr:
                break
        raise AssertionError(result.stderr)

    def run(self, *arguments: str) -> None:
        """Runs a subcommand of `nexadb` until it succeeds."""
        for _ in ticks(TIMEOUT_SECONDS, every=0.05):
            if (result := tool(*arguments)).returncode == 0:
                return
        raise AssertionError(result.stderr)

    def _serve(self) -> None:
        try:
            for line in sys.stdin:
                command, *arguments = line.rstrip("\n").split("\t")
                try:
                    response = ["ok", *(getattr(self, command)(*arguments) or [])]
                except Exception as error:
                    response = ["error", f"{command}: {error!r}"]
                print(*response, sep="\t", flush=True)
        finally:
            signal.signal(signal.SIGTERM, signal.SIG_IGN)
            for node in self._nodes.values():
                node.kill()


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory(prefix="nexadb-test-") as scratch:
        Launcher(Path(scratch))._serve()
