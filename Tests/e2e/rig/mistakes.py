"""What operators do to the data directories and addresses of members."""
import shutil
from pathlib import Path

import pytest

from .cluster import Cluster, ClusterNode
from .node import Node, StartFailed, tool_ok
from .ports import free_ports


def copy_of(node: Node, target: Path) -> Path:
    """Leaves the node stopped."""
    node.stop()
    return shutil.copytree(node.data, target, ignore=shutil.ignore_patterns("ballast"))


def replace(node: Node, copy: Path) -> None:
    shutil.rmtree(node.data)
    shutil.copytree(copy, node.data)


def revert_in_place(node: Node, copy: Path) -> None:
    """Like the snapshot of a volume, after which no file has another inode than it records."""
    owner = (node.data / "owner").rename(node.data.with_suffix(".owner"))
    replace(node, copy)
    (node.data / "commit-point").unlink(missing_ok=True)
    owner.replace(node.data / "owner")


def salvage_at(node: Node, text: bytes) -> str:
    """Damages the log record that has this text, and returns the output of the repair."""
    [segment] = [path for path in (node.data / "wal").glob("*.wal") if text in path.read_bytes()]
    with open(segment, "r+b") as file:
        file.seek(segment.read_bytes().index(text))
        file.write(b"lost")
    return tool_ok("check", "--salvage-log", str(node.data)).stdout


def move(c: Cluster, *nodes: ClusterNode) -> None:
    """Gives stopped nodes new addresses, in the settings of all."""
    for node, port in zip(nodes, free_ports(len(nodes)), strict=True):
        old, node.fixed_port = node.address, port
        node.advertised = node.address
        for other in c.nodes:
            other.options = [option.replace(old, node.address) for option in other.options]
            other.follows = node.address if other.follows == old else other.follows


def refusal(node: Node) -> str:
    """The output of a node that must not start."""
    with pytest.raises(StartFailed) as failed:
        node.start()
    return failed.value.output
