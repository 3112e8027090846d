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


def rolling_restart(old: str, new: str) -> int:
    report, folder, ports = Report(), Path(tempfile.mkdtemp(prefix="released-restart-")), nodes.free_ports(3)
    running: list[Node] = []

    def member(binary: str, index: int, *options: str) -> Node:
        return nodes.member(binary, folder / f"n{index + 1}", ports, index, *options).start()

    def streams(leader: int, name: str) -> bool:
        return any(name in line and "streaming" in line
                   for line in tool(new, "cluster", "lag", f"127.0.0.1:{ports[leader]}").stdout.splitlines())

    try:
        running.append(member(old, 0))
        running += [member(old, index, "--follow", f"127.0.0.1:{ports[0]}") for index in (1, 2)]
        nodes.wait(running[0].takes_writes, "a leader")
        writer, reader = Writer(ports), Reader(ports[2])
        writer.start()
        reader.start()

        def goes_on(where: str):
            count = len(writer.acknowledged)
            nodes.wait(lambda: len(writer.acknowledged) > count + 100, f"writes {where}")
            report.check(True, where)

        goes_on("before the restart")
        for index in (1, 2):
            report.equal(running[index].stop(), 0, "exit code of a follower")
            running[index] = member(new, index, "--follow", f"127.0.0.1:{ports[0]}")
            nodes.wait(lambda index=index: streams(0, f"n{index + 1}"), f"stream to n{index + 1}")
            goes_on(f"with n{index + 1} restarted")
        handed = tool(new, "switchover", f"127.0.0.1:{ports[0]}", "--to", "n2")
        report.equal(handed.returncode, 0, f"switchover: {handed.stderr[-300:]}")
        goes_on("under the new leader, before n1 restarts")
        report.equal(running[0].stop(), 0, "exit code of the old leader")
        running[0] = member(new, 0, "--follow", f"127.0.0.1:{ports[1]}")
        nodes.wait(lambda: streams(1, "n1"), "stream to n1")
        goes_on("with all restarted")

        nodes.wait(lambda: reader.answers > 100, "reads of a follower")
        writer.stopped = reader.stopped = True
        writer.join(30)
        reader.join(30)
        report.check(not reader.backward, f"reads of a follower: {reader.answers}, backward {reader.backward[:3]}")
        for index, port in enumerate(ports):
            with wire.Wire(port, client="restart") as link:
                nodes.wait(lambda link=link: link.ask(wire.COUNT, {"collection": "written"})["count"] >= len(writer.acknowledged), "equal nodes")
                found = [document["_id"] for document in link.documents(collection="written")]
            report.equal(found, writer.acknowledged, f"documents of n{index + 1}")
        print(f"{len(writer.acknowledged)} writes acknowledged by a majority, the longest pause {writer.pause_max:.2f} s")
    finally:
        for one in running:
            one.kill()
        shutil.rmtree(folder, ignore_errors=True)
    return report.end()


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("use: check_restart.py BIN")
    binary = os.path.abspath(sys.argv[1])
    sys.exit(rolling_restart(binary, binary))
