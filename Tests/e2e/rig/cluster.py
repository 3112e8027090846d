"""A leader and followers as processes on loopback, with ports that are known before they start: members name each other by them."""
import contextlib
import itertools
import math
import signal
from pathlib import Path
from typing import TYPE_CHECKING

from . import wire
from .node import Node, tool
from .ports import free_ports
from .waiting import ticks, wait_until

if TYPE_CHECKING:
    from .network import Network
    from .proxy import Proxy, Way

SMALL = ("--memory", "64MiB", "--threads", "1", "--workers", "2")
#: For tests that hold or stop the followers: the leader keeps its role, and no timeout starts an election.
PATIENT = ("--failover-timeout", "600s")


class ClusterNode(Node):
    def __init__(self, data: Path, name: str, port: int, *options: str, **settings):
        super().__init__(data, *options, **settings)
        self.name, self.fixed_port = name, port
        self.follows: str | None = None
        #: Where other nodes are told to find this one: a proxy's address, or its own.
        self.advertised = self.address

    @property
    def address(self) -> str:
        return f"{self.ip}:{self.fixed_port}"

    def command(self) -> list[str]:
        command = super().command()
        command[command.index("--port") + 1] = str(self.fixed_port)
        if self.advertised != self.address:
            command += ["--advertise", self.advertised]
        if self.name:
            command += ["--node-name", self.name]
        return command + (["--follow", self.follows] if self.follows else [])

    def replication(self) -> dict:
        return self.status().get("replication") or {}

    def votes(self) -> bool:
        """Whether it is neither a newcomer nor suspended: CoordinationFile.swift."""
        return (self.data / "coordination").read_bytes()[31] >> 6 in (0, 2)

    def serves_reads(self) -> bool:
        """A newcomer refuses reads until a heartbeat has told it that it has caught up."""
        with self.wire(timeout=5) as link:
            answer = link.ask(wire.READ, {"collection": "absent", "key": "absent"})
        return answer.type != wire.ERROR or "not caught up" not in answer.value["error"]

    def resyncs(self, kind: str) -> int:
        """How many streams began so (`partial`, `truncate`, `snapshot`), for whatever reason."""
        rows = [row for row in self.http("/metrics")[1].splitlines() if row.startswith(f'nexadb_repl_resync_total{{kind="{kind}"')]
        assert rows, f"no sample of resyncs of kind {kind}"
        return sum(int(row.rsplit(" ", 1)[1]) for row in rows)


class Members:
    """Nodes of one cluster, however they were started."""

    def __init__(self, nodes: list[ClusterNode]):
        self.nodes = nodes

    def leader(self) -> ClusterNode | None:
        """The node that leads the newest epoch that any node knows of, if there is one."""
        leading, newest = [], 0
        for node in self.nodes:
            try:
                state = node.replication() if node.alive else {}
            except (OSError, wire.Closed):
                continue
            newest = max(newest, state.get("promised_epoch", 0))
            if state.get("role") == "leader":
                leading.append((state["epoch"], node))
        return next((node for epoch, node in leading if epoch == newest), None)

    def assert_nobody_crashed(self):
        """Nodes end when they are told to, or are killed by a test; nothing else ends them."""
        for node in self.nodes:
            code = node.process.poll() if node.process else None
            assert code is None or code >= 0 or code == -signal.SIGKILL, \
                f"{node.name} crashed: {signal.Signals(-code).name}\n{node.output()[-2000:]}"

    def tails(self) -> list[str]:
        """The last words of each node."""
        return [f"--- {node.name}\n{node.output()[-2500:]}" for node in self.nodes]

    def wait(self, condition, what: str, within: float = 60, every: float = 0.02):
        """As `wait_until`; a node that is unreachable counts as not yet, and one that crashed fails at once."""
        def check():
            self.assert_nobody_crashed()
            with contextlib.suppress(OSError, wire.Closed):
                return condition()
        return wait_until(check, lambda: "\n".join([what, *self.tails()]), within, every)


class Cluster(Members):
    """`names[0]` leads at first."""

    def __init__(self, directory: Path, count: int = 3, options: tuple[str, ...] = (), with_members: bool = True,
                 proxy: "Proxy | None" = None, network: "Network | None" = None):
        """With a proxy the nodes know each other by its addresses only; clients go to the nodes themselves. In a network each has a host."""
        names = [f"n{index + 1}" for index in range(count)]
        ports = free_ports(2 * count if proxy else count)
        fronts = ports[count:] or ports
        hosts = [network.add_host() if network else None for _ in names]
        addresses = [f"{host.address if host else '127.0.0.1'}:{front}" for host, front in zip(hosts, fronts, strict=True)]
        members = ",".join(f"{name}={address}" for name, address in zip(names, addresses, strict=True))
        more = ("--members", members) if with_members else ()
        super().__init__([ClusterNode(Path(directory) / name, name, port, *SMALL, *more, *options, host=host)
                          for name, port, host in zip(names, ports, hosts, strict=False)])
        self.proxy, self.elects_by_majority = proxy, with_members and count > 2
        for node, front, address in zip(self.nodes, fronts, addresses, strict=True):
            node.advertised = address
            if proxy:
                proxy.front(node.name, front, node.fixed_port)
        for follower in self.nodes[1:]:
            follower.follows = self.nodes[0].advertised

    def __getitem__(self, index: int) -> ClusterNode:
        return self.nodes[index]

    def start(self) -> "Cluster":
        for node in self.nodes:
            node.start()
        self.wait(self.nodes[0].takes_writes, "a leader")
        self.wait_followers(*self.nodes[1:])
        if self.elects_by_majority:
            # Until then the loss of the leader would leave the cluster without one.
            self.wait(lambda: all(node.votes() for node in self.nodes[1:]), "followers that vote")
            self.wait(lambda: self.nodes[0].replication()["committed_lsn"] > 0, "a commit")
        else:
            self.wait(lambda: all(node.replication()["staleness_seconds"] is not None for node in self.nodes[1:]), "followers that serve reads")
        return self

    def kill(self):
        for node in self.nodes:
            node.kill()

    def ways(self, node: ClusterNode, direction: str = "both") -> list["Way"]:
        """Between a node and all others: what it sends ("out"), what is sent to it ("in"), or both."""
        others = [other.name for other in self.nodes if other is not node]
        out, into = [self.proxy.way(node.name, other) for other in others], [self.proxy.way(other, node.name) for other in others]
        return {"out": out, "in": into, "both": out + into}[direction]

    def wait_leader(self, within: float = 60) -> ClusterNode:
        return self.wait(self.leader, "a leader", within)

    def wait_followers(self, *followers: ClusterNode, leader: ClusterNode | None = None, within: float = 60):
        """Until the leader streams to each of these, and each knows who leads."""
        leader = leader or self.nodes[0]

        def streaming():
            peers = {peer["name"]: peer["state"] for peer in leader.replication().get("followers", [])}
            return all(peers.get(follower.name) == "streaming" for follower in followers)
        self.wait(streaming, "followers", within)
        for follower in followers:
            self.wait(lambda: follower.replication().get("leader") == leader.advertised, f"leader that {follower.name} knows", within)

    def wait_caught_up(self, *followers: ClusterNode, leader: ClusterNode | None = None, within: float = 60):
        """Until each of these shows what the leader has on disk now."""
        end = (leader or self.nodes[0]).status()["engine"]["durable_lsn"]
        for follower in followers:
            self.wait(lambda: follower.status()["engine"]["visible_lsn"] >= end, f"{follower.name} at LSN {end}", within)
            self.wait(follower.serves_reads, f"{follower.name} serving reads", within)

    def promote(self, *candidates: ClusterNode) -> ClusterNode:
        """Makes the first of these that may lead the leader: one that lacks records refuses and names another. Or the members were
        faster, and have elected one of them."""
        answers = []
        for _ in itertools.islice(ticks(math.inf, every=0.3), 6):
            if answers and (elected := self.leader()) in candidates:
                return elected
            for candidate in candidates:
                answer = admin(candidate, "promote")
                if answer.returncode == 0:
                    return candidate
                answers.append(answer.stderr.strip())
        raise AssertionError("\n".join([f"nobody could be promoted: {answers}", *self.tails()]))

    def leader_wire(self, timeout: float = 20) -> wire.Wire:
        """A connection to whoever leads now; OSError while nobody does."""
        leader = self.leader()
        if leader is None:
            raise OSError("no leader")
        return leader.wire(timeout=timeout)

    def failover(self):
        """Kills the leader, promotes another node, and lets the old leader follow."""
        old = self.wait_leader()
        old.kill()
        new = self.promote(*[node for node in self.nodes if node is not old])
        old.start()
        self.wait_followers(*[node for node in self.nodes if node is not new], leader=new)

    def switchover(self):
        """Hands leadership over to another node."""
        leader = self.wait_leader()
        heir = next(node for node in self.nodes if node is not leader)
        answer = admin(leader, "switchover", "--to", heir.name)
        assert answer.returncode == 0, answer.stderr
        self.wait_followers(*[node for node in self.nodes if node is not heir], leader=heir)

    def settle(self, leader: ClusterNode, within: float = 60):
        """Until all others follow this leader, directly or one behind the other, and show what it has."""
        def follows(node: ClusterNode):
            state = node.replication()
            age = state.get("staleness_seconds")
            return state.get("role") == "follower" and state.get("leader") == leader.advertised and age is not None and age < 3
        others = [node for node in self.nodes if node is not leader]
        for node in others:
            self.wait(lambda: follows(node), f"{node.name} behind {leader.name}", within)
        self.wait_caught_up(*others, leader=leader, within=within)


def admin(node: ClusterNode, *command: str, timeout: float = 30):
    """`nexadb COMMAND HOST:PORT`."""
    return tool(*command, node.address, timeout=timeout)


def create(link: wire.Wire, collection: str, key: str, *, options: dict | None = None, **fields) -> wire.Answer:
    answer = link.ask(wire.CREATE, {"collection": collection, "data": {"_id": key, **fields}, **(options or {})})
    assert answer.type == wire.SUCCESS, answer
    return answer


def ids(node: ClusterNode, collection: str) -> list[str]:
    """The keys of a collection as a node shows them, sorted."""
    with node.wire() as link:
        answer = link.ask(wire.QUERY, {"collection": collection, "projection": {"_id": 1}})
        assert answer.type == wire.SUCCESS, answer
        return sorted(document["_id"] for document in answer.value)
