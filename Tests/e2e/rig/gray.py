"""Three members and two read replicas with default settings, behind proxies, on machines whose
disks and clocks a test controls (graybox.c)."""
import contextlib
import mmap
import subprocess
import sys
import threading
import time
from pathlib import Path

from . import pagecache, wire
from .cluster import Cluster, ClusterNode
from .node import ROOT, environment
from .ports import free_ports
from .proxy import Proxy

#: Longer than any test.
STALL_SECONDS = 3600


def gray_box(directory: Path, name: str) -> tuple[dict[str, str], memoryview]:
    """The environment of a node, and its two knobs: milliseconds per sync, and seconds of clock skew."""
    library, control = directory / "graybox.so", directory / f"{name}.graybox"
    if not library.exists():
        source = Path(__file__).with_name("graybox.c")
        subprocess.run([str(pagecache.COMPILER), "-shared", "-fPIC", "-Wall", "-Werror", "-o", library, source], check=True)
    control.write_bytes(bytes(16))
    with open(control, "r+b") as file:
        return {"LD_PRELOAD": str(library), "GRAYBOX": str(control)}, memoryview(mmap.mmap(file.fileno(), 16)).cast("q")


class GrayCluster(Cluster):
    """`nodes` are the members, then `replicas`: one that was given the members, and one that was not."""

    def __init__(self, directory: Path, proxy: Proxy, replica_count: int = 2, member_count: int = 3):
        super().__init__(directory, member_count, proxy=proxy)
        self.members = list(self.nodes)
        options = self.nodes[0].options
        members = options[options.index("--members"):]
        for node in self.members:
            node.options = list(members)
        for index in range(replica_count):
            port, front = free_ports(2)
            replica = ClusterNode(directory / f"r{index + 1}", f"r{index + 1}", port, *(members if index else ()))
            replica.advertised, replica.follows = f"127.0.0.1:{front}", self.nodes[0].advertised
            proxy.front(replica.name, front, port)
            self.nodes.append(replica)
        self.replicas = self.nodes[member_count:]
        self.uri = "nexadb://" + ",".join(node.advertised for node in self.members)
        self.knobs: dict[str, memoryview] = {}
        for node in self.nodes:
            node.env, self.knobs[node.name] = gray_box(directory, node.name)

    def delay_syncs(self, node: ClusterNode, seconds: float) -> None:
        self.knobs[node.name][0] = int(seconds * 1000)

    def skew_clock(self, node: ClusterNode, seconds: int) -> None:
        self.knobs[node.name][1] = seconds

    def leader_among(self, nodes: list[ClusterNode]) -> ClusterNode | None:
        """Asks only these, because a faulty node may not respond."""
        return next((node for node in nodes if node.takes_writes()), None)


class Writer:
    """Runs timed_writer.py for the duration of a `with` block."""

    def __init__(self, uri: str):
        self.process = subprocess.Popen([sys.executable, "-P", Path(__file__).with_name("timed_writer.py"), uri], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        env=environment({"PYTHONPATH": str(ROOT / "clients/python/src")}))
        #: The id of each acknowledged document, and when it was acknowledged.
        self.acknowledged: list[tuple[str, float]] = []
        self.errors: list[str] = []
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self) -> None:
        for line in self.process.stdout:
            key, rest = line.split(" ", 1)
            if key == "error":
                self.errors.append(rest.strip())
            else:
                self.acknowledged.append((key, float(rest)))

    def __enter__(self) -> "Writer":
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        if failure:
            self.process.kill()
        self.process.stdin.close()
        assert self.process.wait(60) == 0 or failure
        self.reader.join()

    def longest_gap(self, since: float) -> float:
        """The longest time without an acknowledgement, from `since` until now."""
        moments = [since, *(moment for _, moment in self.acknowledged if moment > since), time.monotonic()]
        return max(later - earlier for earlier, later in zip(moments, moments[1:], strict=False))

    def count_since(self, since: float) -> int:
        return sum(moment > since for _, moment in self.acknowledged)


def count(node: ClusterNode, collection: str) -> int | None:
    """None while the node serves no reads."""
    with contextlib.suppress(OSError, wire.Closed), node.wire() as link:
        return link.ask(wire.COUNT, {"collection": collection}).value.get("count")
    return None
