#!/usr/bin/env python3
"""Measures the Swift client: .build/release/client-bench with one connection and a new node on this machine.

usage: swift_bench.py [SECONDS]      the duration of each measurement (default 2)

The program prints one line of JSON per measurement: {"client", "name", "value", "unit"}.
"""
import contextlib
import json
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Iterator

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "Tests/e2e"))
from rig.node import ROOT, Node  # noqa: E402

# Several times the usual duration of the program.
PROGRAM_SECONDS = 300


@contextlib.contextmanager
def temporary_node() -> Iterator[Node]:
    with tempfile.TemporaryDirectory(prefix="nexa-bench-") as directory, Node(pathlib.Path(directory) / "data") as node:
        yield node


def main():
    seconds = sys.argv[1] if len(sys.argv) > 1 else "2"
    with temporary_node() as node:
        program = [str(ROOT / ".build" / "release" / "client-bench"), str(node.port), seconds]
        result = subprocess.run(program, stdout=subprocess.PIPE, text=True, timeout=PROGRAM_SECONDS, check=True)
    for row in map(json.loads, result.stdout.splitlines()):
        print(f"{row['name']:<50} {row['value']:>12,.0f} {row['unit']}")


if __name__ == "__main__":
    main()
