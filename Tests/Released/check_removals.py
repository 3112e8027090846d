#!/usr/bin/env python3
"""check_removals.py BIN SRC: tests that check_surface.py fails when released names are removed.

It changes a letter of each name in copies of the binary and the sources, and runs the check on
those, so that reading the surface is tested along with the comparison.
"""
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from node import Report

#: A file, the text to change in it, and the expected failure. Texts in the binary need more than
#: 15 bytes, because Swift compiles shorter ones into instructions.
REMOVALS = [
    ("nexadb", "http-allowed-hosts", "commands nexadb serve options --http-allowed-hosts: gone"),
    ("nexadb", "/{collection}/distinct", "HTTP POST /collections/{}/distinct: gone"),
    ("nexadb", "nexadb_read_wait_seconds", "metrics nexadb_read_wait_seconds: gone"),
    ("clients/python/src/nexadb/_sync/by_filter.py", "def distinct",
     "Python Collection members distinct: gone"),
    ("clients/javascript/types/api.d.ts", "  distinct",
     "TypeScript Collection members distinct: gone"),
    ("clients/rust/src/api/client.rs", "pub fn ping", "Rust: 'Client::ping' is gone"),
]
#: The folders that the check reads.
SOURCES = ["Sources", "cluster/chart", "clients/go", "clients/javascript/types",
           "clients/python/src", "clients/rust/src"]


def main(binary: str, checkout: str) -> int:
    report = Report()
    with tempfile.TemporaryDirectory(prefix="released-removals-") as folder:
        copy = shutil.copy(binary, Path(folder, "nexadb"))
        for name in SOURCES:
            shutil.copytree(Path(checkout, name), Path(folder, name),
                            ignore=shutil.ignore_patterns("__pycache__"))
        for name, text, _ in REMOVALS:
            path = Path(folder, name)
            content = path.read_bytes()
            assert text.encode() in content, f"{name} does not contain {text!r}"
            path.write_bytes(content.replace(text.encode(), text[:-1].encode() + b"x"))
        script = Path(__file__).with_name("check_surface.py")
        run = subprocess.run([sys.executable, script, "node", copy, folder],
                             stdout=subprocess.PIPE, text=True, timeout=300)
    failures = [line.partition(": ")[2] for line in run.stdout.splitlines() if line[:4] == "FAIL"]
    report.equal(run.returncode, 1, "exit status of the check")
    for _, _, expected in REMOVALS:
        report.check(expected in failures, f"{expected!r} is not among the failures {failures}")
    return report.end()


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("use: check_removals.py BIN SRC")
    sys.exit(main(*sys.argv[1:]))
