#!/usr/bin/env python3
"""Measures the Swift client: .build/release/client-bench with one connection and a new node on this machine.

usage: swift_bench.py [SECONDS]      the duration of each measurement (default 2)

The program prints one line of JSON per measurement: {"client", "name", "value", "unit"}.
"""
import json
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "Tests/e2e"))
from rig.ports import free_ports  # noqa: E402

# Removed from the environment, where a node would take it for a setting.
NODE = pathlib.Path(os.environ.pop("NEXADB_BIN", ROOT / ".build" / "release" / "nexadb"))
# Several times the usual duration of the program.
PROGRAM_SECONDS = 300


class Node:
    """A node with a temporary directory."""

    def __enter__(self):
        self.directory = tempfile.mkdtemp(prefix="nexa-bench-")
        self.port = free_ports(1)[0]
        self.process = subprocess.Popen(
            [NODE, "serve", "--data-dir", self.directory, "--port", str(self.port), "--admin-port", "off"],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        deadline = time.monotonic() + 20
        while True:
            try:
                socket.create_connection(("127.0.0.1", self.port), 1).close()
                return self
            except OSError:
                if time.monotonic() > deadline or self.process.poll() is not None:
                    raise SystemExit("the node did not start") from None
                time.sleep(0.05)

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(20)
        shutil.rmtree(self.directory, ignore_errors=True)


def main():
    seconds = sys.argv[1] if len(sys.argv) > 1 else "2"
    with Node() as node:
        program = [str(ROOT / ".build" / "release" / "client-bench"), str(node.port), seconds]
        result = subprocess.run(program, stdout=subprocess.PIPE, text=True, timeout=PROGRAM_SECONDS, check=True)
    for row in map(json.loads, result.stdout.splitlines()):
        print(f"{row['name']:<50} {row['value']:>12,.0f} {row['unit']}")


if __name__ == "__main__":
    main()
