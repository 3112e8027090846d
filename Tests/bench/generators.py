"""The load generators: replay.c for prepared requests, and `nexadb bench` for its own mixes."""

import json
import statistics
import struct
import tempfile
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from runner import execute, turns
from systems.server import Greeting, Server, settle

UNLIMITED = 1 << 40


def prepare(server: Server, requests: Iterable[bytes], greeting: Greeting | None = None) -> Path:
    """Writes a new file of requests for `replay`."""
    response_count, first = greeting or server.greeting
    with tempfile.NamedTemporaryFile(dir=server.bench.scratch, delete=False) as file:
        file.write(struct.pack(">II", response_count, len(first)) + first)
        file.writelines(struct.pack(">I", len(each)) + each for each in requests)
    return Path(file.name)


def replay(server: Server, requests: Path | Iterable[bytes], connections: int, seconds: float, *, depth: int = 1,
           count: int = UNLIMITED, warm_up: float = 0, greeting: Greeting | None = None, protocol: str = "",
           is_fresh: bool = False) -> dict[str, float]:
    """Repeats the requests until `seconds` or `count` is reached; raises OSError if one fails.

    Returns the figures of replay.c, the `rate`, and the server's `cpu` in microseconds per request.
    With `is_fresh` each request has its own connection.
    """
    path = requests if isinstance(requests, Path) else prepare(server, requests, greeting)
    program, port = server.bench.compile("replay"), server.http_port if protocol == "http" else server.port
    before = server.cpu_seconds()
    result = json.loads(execute(program, port, protocol or server.protocol, path, connections, depth, seconds, count,
                                "fresh" if is_fresh else "keep", warm_up))
    cpu = server.cpu_seconds() - before
    # Its write-back would otherwise fall into a later measurement.
    if path is not requests:
        path.unlink()
    if result["failed"]:
        raise OSError(f"{server.name}: {result['failed']} requests failed")
    return result | {"rate": result["requests"] / result["seconds"], "cpu": cpu / max(result["requests"], 1) * 1e6}


def nexadb_bench(server: Server, *arguments: object) -> str:
    options = server.bench.options
    return execute(getattr(options, "generator", None) or options.nexadb, "bench", "--target", server.protocol, "--port", server.port,
                   *(["--tls-ca", server.tls.ca] if server.tls else []), *arguments)


def preload(server: Server, records: int, *arguments: object) -> None:
    """Stores the documents that later runs of `generate` with --no-load work on."""
    nexadb_bench(server, "--records", records, "--load-only", *arguments)


def generate(server: Server, mix: str, connections: int, depth: int, seconds: float, *arguments: object,
             warm_up: float) -> dict[str, Any]:
    """The JSON of `nexadb bench`, with `rate`, `p50`, `p99` and `cpu` as in `replay`."""
    result = json.loads(nexadb_bench(server, "--mix", mix, "-c", connections, "-d", depth, "--duration", seconds, "--warm-up", warm_up,
                                     "--server-pid", server.pid, "--json", "-", *arguments))
    return result | {"rate": result["requests_per_second"], "cpu": result["server_cpu_us_per_request"],
                     "p50": result["latency_all_us"]["p50"], "p99": result["latency_all_us"]["p99"]}


CHANGE_HEAD = ["mix", "node", "requests/s", "median change", "quartiles"]


def throughput_changes(nodes: Sequence[Server], mix: str, *arguments: object) -> list[list[str]]:
    """Gives nodes that differ in one setting the same load in turns. Returns a row for each node,
    which compares its rounds with those of the first."""
    bench = nodes[0].bench
    seconds = bench.options.seconds
    for _, node in turns(nodes, max(2, bench.options.rounds)):
        settle(nodes)
        bench.keep(mix=mix, peer=node.name, rate=generate(node, mix, 16, 16, seconds, "--no-load", *arguments, warm_up=seconds / 5)["rate"])
    rates, rows = [bench.results.values("rate", mix=mix, peer=node.name) for node in nodes], []
    for node, own in zip(nodes, rates, strict=True):
        low, median, high = statistics.quantiles([100 * (rate / base - 1) for rate, base in zip(own, rates[0], strict=True)])
        rows.append([mix, node.name, f"{statistics.median(own):,.0f}", f"{median:+.1f} %", f"{low:+.1f} to {high:+.1f}"])
    return rows
