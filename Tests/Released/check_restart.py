#!/usr/bin/env python3
"""check_restart.py BIN: a rolling restart under load, as in docs/operating/operations.md.

The followers restart first, then the leader after a switchover. In the end every node must have
every write that a majority acknowledged, and nothing else. With one binary this says nothing about
mixed versions: check_upgrade.py runs the same steps with two.
"""
import os
import shutil
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path

import node as nodes
import wire
from node import Node, Report, tool


class Writer(threading.Thread):
    """Writes one document after the other to whoever leads. A write without an answer is repeated under its op_id until it has one."""

    def __init__(self, ports: list[int]):
        super().__init__(daemon=True)
        self.ports, self.acknowledged, self.stopped, self.pause_max = ports, [], False, 0.0

    def run(self):
        at, link = 0, None
        while not self.stopped:
            key, began = f"k{len(self.acknowledged):06}", time.monotonic()
            request = {"collection": "written", "data": {"_id": key}, "op_id": bytes(16) + len(self.acknowledged).to_bytes(8, "big"), "w": "majority", "wtimeout_ms": 20_000}
            while True:
                try:
                    link = link or wire.Wire(self.ports[at], client="restart", features=["op_id"])
                    link.ask(wire.CREATE, request)
                    break
                except (OSError, wire.Closed, wire.Refused):
                    link, at = None, (at + 1) % len(self.ports)
                    time.sleep(0.02)
            self.acknowledged.append(key)
            self.pause_max = max(self.pause_max, time.monotonic() - began)


class Reader(threading.Thread):
    """Counts what one node has, as long as it is up; the count never goes back."""

    def __init__(self, port: int):
        super().__init__(daemon=True)
        self.port, self.stopped, self.answers, self.backward = port, False, 0, []

    def run(self):
        highest = 0
        while not self.stopped:
            try:
                with wire.Wire(self.port, client="restart") as link:
                    while not self.stopped:
                        count = link.ask(wire.COUNT, {"collection": "written", "max_staleness_ms": 5_000})["count"]
                        if count < highest:
                            self.backward.append((highest, count))
                        highest, self.answers = max(highest, count), self.answers + 1
                        time.sleep(0.01)
            except (OSError, wire.Closed, wire.Refused):
                time.sleep(0.02)


class Cluster:
    """Three members under the load of a writer and a reader. `tools` is the binary for commands."""

    def __init__(self, report: Report, folder: Path, tools: str):
        self.report, self.folder, self.tools, self.ports = report, folder, tools, nodes.free_ports(3)
        self.running: dict[int, Node] = {}
        self.leader = 0
        self.writer, self.reader = Writer(self.ports), Reader(self.ports[2])

    @property
    def leader_address(self) -> str:
        return f"127.0.0.1:{self.ports[self.leader]}"

    def start(self, binary: str) -> None:
        for index in range(3):
            self.start_member(binary, index)
        nodes.wait(self.running[0].takes_writes, "a leader")
        self.writer.start()
        self.reader.start()
        self.goes_on("at the start")

    def start_member(self, binary: str, index: int, *options: str) -> None:
        follow = () if index == self.leader else ("--follow", self.leader_address)
        self.running[index] = nodes.member(binary, self.folder / f"n{index + 1}", self.ports, index, *follow, *options).start()

    def goes_on(self, where: str) -> None:
        count = len(self.writer.acknowledged)
        nodes.wait(lambda: len(self.writer.acknowledged) > count + 100, f"writes {where}")
        self.report.check(True, where)

    def restart_follower(self, binary: str, index: int, *options: str) -> None:
        name = f"n{index + 1}"
        self.report.equal(self.running[index].stop(), 0, f"exit code of {name}")
        self.start_member(binary, index, *options)
        nodes.wait(lambda: any(name in line and "streaming" in line
                               for line in tool(self.tools, "cluster", "lag", self.leader_address).stdout.splitlines()),
                   f"stream to {name}")
        self.goes_on(f"with {name} restarted")

    def roll(self, binary: str, *options: str) -> None:
        """Restarts every member. The leadership alternates between n1 and n2."""
        former, heir = self.leader, 1 - self.leader
        for index in (heir, 2):
            self.restart_follower(binary, index, *options)
        handed = tool(self.tools, "switchover", self.leader_address, "--to", f"n{heir + 1}")
        self.report.equal(handed.returncode, 0, f"switchover: {handed.stderr[-300:]}")
        self.leader = heir
        self.goes_on("under the new leader")
        self.restart_follower(binary, former, *options)

    def compare(self) -> None:
        """Ends the load."""
        writer, reader = self.writer, self.reader
        nodes.wait(lambda: reader.answers > 100, "reads of a follower")
        writer.stopped = reader.stopped = True
        writer.join(30)
        reader.join(30)
        self.report.check(not reader.backward, f"reads of a follower: {reader.answers}, backward {reader.backward[:3]}")
        for index, port in enumerate(self.ports):
            with wire.Wire(port, client="restart") as link:
                nodes.wait(lambda link=link: link.ask(wire.COUNT, {"collection": "written"})["count"] >= len(writer.acknowledged), "equal nodes")
                found = [document["_id"] for document in link.documents(collection="written")]
            self.report.equal(found, writer.acknowledged, f"documents of n{index + 1}")
        print(f"{len(writer.acknowledged)} writes acknowledged by a majority, the longest pause {writer.pause_max:.2f} s")


def run(first: str, tools: str, steps: Callable[[Cluster], None]) -> int:
    """Starts a cluster of the binary `first` and runs the steps. Returns the exit status."""
    cluster = Cluster(Report(), Path(tempfile.mkdtemp(prefix="released-restart-")), tools)
    try:
        cluster.start(first)
        steps(cluster)
    finally:
        for one in cluster.running.values():
            one.kill()
        shutil.rmtree(cluster.folder, ignore_errors=True)
    return cluster.report.end()


def restart(cluster: Cluster) -> None:
    cluster.roll(cluster.tools)
    cluster.compare()


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("use: check_restart.py BIN")
    binary = os.path.abspath(sys.argv[1])
    sys.exit(run(binary, binary, restart))
