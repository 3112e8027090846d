"""The load generator replay.c: its files of requests, and its results."""

import json
import pathlib
import struct
import subprocess
import sys
from collections.abc import Iterable


def write(path: pathlib.Path, requests: Iterable[bytes], greeting: tuple[int, bytes] = (0, b"")) -> pathlib.Path:
    """`greeting` is the number of responses to what each connection sends first, and those bytes."""
    with open(path, "wb") as file:
        file.write(struct.pack(">II", greeting[0], len(greeting[1])) + greeting[1])
        file.writelines(struct.pack(">I", len(each)) + each for each in requests)
    return path


def run(program: pathlib.Path, port: int, protocol: str, path: pathlib.Path, connections: int, seconds: float, *, depth: int = 1,
        count: int = 1 << 40, warm_up: float = 0) -> dict:
    """Repeats the requests until `seconds` or `count` is reached. A failed request ends the benchmark."""
    arguments = [program, port, protocol, path, connections, depth, seconds, count, "keep", warm_up]
    ran = subprocess.run(list(map(str, arguments)), capture_output=True, text=True)
    result = json.loads(ran.stdout) if ran.returncode == 0 else {}
    if not result or result["failed"]:
        cause = f"{result['failed']} requests failed" if result else ran.stderr.strip()
        sys.exit(f"{protocol} on port {port}, {path.name}: {cause}; see the server's log")
    return result | {"rate": result["requests"] / result["seconds"]}
