"""`LocalCluster`: three local nodes with automatic failover."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable
from typing import TypeVar

from .._sync.client import NexaClient
from ..errors import ConfigurationError, NexaError
from ._command import HOST, LocalNodeError, PathName, Setting
from ._node import LocalNode

T = TypeVar("T")

_NAMES = ("n1", "n2", "n3")
_FIXED = {"directory", "port", "members", "node_name", "follow", "advertise"}


def start_cluster(*, binary: PathName | None = None, timeout: float = 60, **settings: Setting) -> LocalCluster:
    """Starts three members with temporary data, and returns when they can survive the loss of one.

    The arguments are those of `start_node`. `timeout` also limits each wait for a leader.
    """
    if fixed := sorted(_FIXED & settings.keys()):
        raise ConfigurationError(f"'{fixed[0]}' cannot be set for a local cluster")
    with contextlib.ExitStack() as on_failure:
        nodes = [on_failure.enter_context(LocalNode(None, 0, binary, timeout)) for _ in _NAMES]
        members = ",".join(f"{name}={HOST}:{node.port}" for name, node in zip(_NAMES, nodes, strict=True))
        for name, node in zip(_NAMES, nodes, strict=True):
            follow = "off" if node is nodes[0] else f"{HOST}:{nodes[0].port}"
            node._start({**settings, "node_name": name, "members": members, "follow": follow})
        cluster = LocalCluster(nodes, timeout)
        cluster._wait_for(lambda: all(map(_is_admitted, nodes)), "did not admit all members")
        cluster.leader()
        on_failure.pop_all()
    return cluster


class LocalCluster:
    """A cluster from `start_cluster`. Each of its `nodes` can be killed and restarted."""

    def __init__(self, nodes: list[LocalNode], timeout: float):
        self.nodes = tuple(nodes)
        self._timeout = timeout
        #: The connection string, which lists all members.
        self.url = "nexadb://" + ",".join(f"{HOST}:{node.port}" for node in nodes)

    def __repr__(self) -> str:
        return f"LocalCluster({self.url})"

    def __enter__(self) -> LocalCluster:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def leader(self) -> LocalNode:
        """Returns the leader, and waits for an election if there is none."""
        return self._wait_for(self._current_leader, "elected no leader")

    def kill_leader(self) -> LocalNode:
        """Crashes the leader and returns it, without waiting for the election."""
        leader = self.leader()
        leader.kill()
        return leader

    def stop(self) -> None:
        """Ends all members and removes their data."""
        with contextlib.ExitStack() as steps:
            for node in self.nodes:
                steps.callback(node.stop)

    def _current_leader(self) -> LocalNode | None:
        with NexaClient(self.url, timeout_ms=2000) as client:
            state = client.status()["replication"]
        return self.nodes[_NAMES.index(state["name"])] if state["role"] == "leader" else None

    def _wait_for(self, condition: Callable[[], T | None], problem: str) -> T:
        deadline = time.monotonic() + self._timeout
        cause: NexaError | None = None
        while time.monotonic() < deadline:
            if sum(node.is_running for node in self.nodes) < 2:
                raise LocalNodeError(f"the cluster {problem}: fewer than two of its three members are running")
            try:
                if result := condition():
                    return result
            except NexaError as error:
                cause = error
            time.sleep(0.02)
        logs = "".join(f"\n--- {name}\n{node.log[-1500:]}" for name, node in zip(_NAMES, self.nodes, strict=True))
        raise LocalNodeError(f"the cluster {problem} within {self._timeout:g} s:{logs}") from cause


def _is_admitted(node: LocalNode) -> bool:
    """Whether the node's vote counts. Until all do, losing the leader would stop the cluster.

    No request reports this, so it is read from the node's state file, which is replaced atomically:
    the two highest bits of byte 31 are 0 for a member (CoordinationFile.swift).
    """
    try:
        return (node.directory / "coordination").read_bytes()[31] >> 6 == 0
    except FileNotFoundError:
        return False
