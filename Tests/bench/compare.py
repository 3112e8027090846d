#!/usr/bin/env python3
"""Compares a node with Redis and Valkey, side by side in one run, and prints how many times better it is in each cell.

All are driven by `nexadb bench`, the same loop with the same documents; every write of each is on disk before its answer.
Redis's own redis-benchmark checks the generator. Results go to .bench/compare.md and .bench/compare.json, piece by piece: an
interrupted run goes on with --resume.
"""

import argparse
import contextlib
import json
import os
import pathlib
import platform
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator

import grid
import peers
import report
from grid import thousands

ROOT = pathlib.Path(__file__).resolve().parents[2]
PARTS = [*grid.MIXES, "batch", "scan", "check", "engine"]


class Comparison:
    """Starts servers for one piece after the other, runs the generator and keeps every result."""

    def __init__(self, options: argparse.Namespace):
        self.options = options
        self.output: pathlib.Path = options.output
        # On the disk of the checkout, not on a memory file system: the syncs must be real.
        self.data = self.output / f"data-{os.getpid()}"
        self.file = self.output / "compare.json"
        self.results: list[dict] = []
        self.engine: list[str] = []
        self.done: list[str] = []
        self.programs = {"nexadb": (peers.Nexa, options.nexadb)}
        if redis := peers.install("redis-server", "redis-server"):
            self.programs["redis"] = (peers.Redis, redis)
        if valkey := peers.valkey(self.output / "valkey", may_install=not options.quick):
            self.programs["valkey"] = (peers.Valkey, valkey)

    @contextlib.contextmanager
    def servers(self, *names: str) -> Iterator[list[peers.Peer]]:
        """These of the servers that this machine has, on empty directories."""
        running: list[peers.Peer] = []
        try:
            for name in names:
                if name in self.programs:
                    start, program = self.programs[name]
                    running.append(start(program, self.data / name))
            for server in running:
                if isinstance(server, peers.Nexa):
                    subprocess.run([self.options.nexadb, "ping", "--quiet", "--wait", "30", "--port", str(server.port)], check=True)
            yield running
        finally:
            for server in running:
                server.stop()
            for log in self.data.glob("*.log"):
                shutil.copy(log, self.output / f"compare-{log.name}")
            shutil.rmtree(self.data, ignore_errors=True)

    def measure(self, servers: list[peers.Peer], peer: peers.Peer, part: str, *arguments: str, seconds: float | None = None,
                quick_requests: int = 300) -> dict:
        """One run of the generator against `peer` while all `servers` are at rest; a quick one ends by requests, however slow they are."""
        if not self.options.quick:
            peers.settle(servers)
        limits = ["--duration", str(seconds or self.options.seconds), "--warm-up", str(min(0.3, self.options.seconds / 4))]
        if self.options.quick:
            limits = ["--duration", "60", "--warm-up", "0", "--requests", str(quick_requests)]
        form = ["--compact"] if self.options.compact and isinstance(peer, peers.Nexa) else []
        command = [self.options.generator, "bench", *peer.bench_arguments(), *form, "--server-pid", str(peer.pid), "--json", "-",
                   *limits, *arguments]
        outcome = subprocess.run(command, capture_output=True, text=True)
        if outcome.returncode != 0:
            sys.exit(f"{' '.join(command)}\nfailed with {outcome.returncode}:\n{outcome.stdout}{outcome.stderr}")
        result = json.loads(outcome.stdout) | {"part": part, "peer": peer.name, "command": " ".join(command[1:])}
        self.results.append(result)
        return result

    # What a later run needs to go on

    def settings(self) -> dict:
        """Results are put together only when these are the same."""
        program = pathlib.Path(self.options.nexadb).stat()
        return {"node": [program.st_size, program.st_mtime], "seconds": self.options.seconds, "records": self.options.records,
                "compact": self.options.compact}

    def save(self) -> None:
        text = json.dumps({"machine": machine(self.programs), "settings": self.settings(), "done": self.done, "engine": self.engine,
                           "results": self.results}, indent=1)
        self.file.with_suffix(".new").write_text(text)
        self.file.with_suffix(".new").replace(self.file)

    def resume(self) -> None:
        if not self.file.exists():
            return
        saved = json.loads(self.file.read_text())
        if saved.get("settings") != self.settings():
            sys.exit(f"{self.file} was measured with another node or other options: run without --resume to begin anew")
        self.done, self.engine, self.results = saved["done"], saved["engine"], saved["results"]

    # Pieces

    def run(self, piece: grid.Piece) -> None:
        if piece.part in grid.MIXES:
            self.run_grid(piece)
        elif piece.part == "engine":
            import engine

            self.engine = engine.compare(self.options.nexadb, self.output, self.options.runs, self.options.quick, self.options.engine_keys)
        else:
            getattr(self, f"run_{piece.part}")()

    def run_grid(self, piece: grid.Piece) -> None:
        """Every cell on each server in turn; another one is first in each run."""
        mix, _ = grid.MIXES[piece.part]
        with self.servers(*grid.NAMES) as servers:
            space = ["--mix", mix, "--records", str(self.options.records), "--document-bytes", str(piece.document_bytes)]
            if mix != "create":
                # Apart from the first cell, so that the flush of what was loaded does not fall into it.
                for peer in servers:
                    subprocess.run([self.options.generator, "bench", *peer.bench_arguments(), *space, "--load-only"], check=True, capture_output=True)
            for connections, depth in self.options.cells:
                for peer in grid.in_turn(servers, piece.run):
                    result = self.measure(servers, peer, piece.part, *space, "-c", str(connections), "-d", str(depth), "--no-load")
                    print(f"  run {piece.run + 1}  {piece.part:8} {grid.size_name(piece.document_bytes):>6} {connections:4} x {depth:<3} {peer.name:8} "
                          f"{thousands(result['requests_per_second']):>9}/s", file=sys.stderr)
            if piece.part == "reads":
                for peer in servers:
                    self.results.append({"part": "memory", "peer": peer.name, "document_bytes": piece.document_bytes, "resident_bytes": peer.resident_bytes()})

    def run_batch(self) -> None:
        with self.servers("nexadb", "redis") as servers:
            for _ in range(self.options.runs):
                for peer in servers:
                    self.measure(servers, peer, "batch", "--mix", "batch", "-c", "4", "-d", "2", "--batch-size", "1000",
                                 seconds=self.options.long_seconds, quick_requests=20)

    def run_scan(self) -> None:
        with self.servers("nexadb") as servers:
            for _ in range(self.options.runs):
                self.measure(servers, servers[0], "scan", "--mix", "scan", "-c", "1", "--collection", "scanned", "--records", str(self.options.scanned),
                             *([] if self.options.quick else ["--requests", "8"]), seconds=300, quick_requests=3)

    def run_check(self) -> None:
        """The same cells by redis-benchmark: does our generator see what Redis's own sees?"""
        program = shutil.which("redis-benchmark")
        if program is None:
            return
        with self.servers("redis") as servers:
            redis = servers[0]
            for depth in (1, 16):
                for operation, mix in (("GET", "get"), ("SET", "create")):
                    ours = self.measure(servers, redis, "check", "--mix", mix, "-c", "64", "-d", str(depth), "--records", "100000",
                                        seconds=self.options.long_seconds)
                    count = (10_000 if self.options.quick else 100_000) * (1 if depth == 1 else 4)
                    redis.settle()
                    outcome = subprocess.run(
                        [program, "-p", str(redis.port), "-t", operation.lower(), "-c", "64", "-P", str(depth), "-n", str(count),
                         "-r", "100000", "-d", "58", "--csv"], capture_output=True, text=True)
                    ours["redis-benchmark"] = next((float(line.split(",")[1].strip('"')) for line in outcome.stdout.splitlines()
                                                    if line.startswith(f'"{operation}"')), None)


def machine(programs: dict | None = None) -> list[str]:
    model = next((line.split(":")[1].strip() for line in open("/proc/cpuinfo") if line.startswith("model name")), "unknown processor")
    versions = [f"Linux {platform.release()}"]
    servers = [program for _, program in programs.values()][1:] if programs else filter(None, [shutil.which("redis-server")])
    for program in servers:
        versions.append(subprocess.run([program, "--version"], capture_output=True, text=True).stdout.split("sha")[0].strip())
    return [f"{os.cpu_count()} cores of {model}, {', '.join(versions)}; client and servers share the cores; "
            f"{time.strftime('%Y-%m-%d')}.", ""]


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quick", action="store_true", help="a smoke run: shows that it works, measures nothing, installs no Valkey")
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--seconds", type=float, help="length of a cell (0.8 for cells, 2 for batches and the check)")
    parser.add_argument("--only", default=",".join(PARTS), help=f"parts: {', '.join(PARTS)}")
    parser.add_argument("--document-bytes", default="100,1000", help="sizes of documents, without their keys")
    parser.add_argument("--connections", default="1,16,64,256")
    parser.add_argument("--depth", default="1,16", help="requests in flight on each connection")
    parser.add_argument("--compact", action="store_true", help="drive the node in the compact form, as the project's clients do")
    parser.add_argument("--resume", action="store_true", help="keep what .bench/compare.json has and do what is missing")
    parser.add_argument("--stop-after", type=float, metavar="SECONDS", help="begin no further piece after this time (a piece takes some 40 s)")
    parser.add_argument("--engine-keys", type=int, help="keys of the engine part (default: a million)")
    parser.add_argument("--nexadb", default=str(ROOT / ".build/release/nexadb"))
    parser.add_argument("--generator", help="another build of nexadb that drives the servers (default: the one that is measured)")
    parser.add_argument("--output", type=pathlib.Path, default=ROOT / ".bench", help="for results and scratch data; on a real disk")
    options = parser.parse_args()
    options.parts = options.only.split(",")
    if unknown := set(options.parts) - set(PARTS):
        parser.error(f"no such part: {', '.join(sorted(unknown))}")
    try:
        options.sizes, connections, depths = (
            [int(number) for number in text.split(",")] for text in (options.document_bytes, options.connections, options.depth))
    except ValueError:
        parser.error("--document-bytes, --connections and --depth are numbers with commas between them")
    if options.quick:
        options.runs, connections, depths = 1, [16], [1, 16]
    options.seconds, options.long_seconds = options.seconds or 0.8, options.seconds or 2
    options.cells = [(c, d) for c in connections for d in depths]
    options.records, options.scanned = (10_000, 20_000) if options.quick else (100_000, 1_000_000)
    options.generator = options.generator or options.nexadb
    if not pathlib.Path(options.nexadb).exists():
        sys.exit(f"{options.nexadb} is missing: make build")
    return options


def main() -> None:
    # Servers are stopped on the way out, also when this run is.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("interrupted"))
    options = arguments()
    options.output.mkdir(parents=True, exist_ok=True)
    comparison = Comparison(options)
    if "redis" not in comparison.programs:
        sys.exit("redis-server is missing and could not be installed: apt-get install redis-server")
    missing_peers = [title for name, title in grid.NAMES.items() if name not in comparison.programs]
    for title in missing_peers:
        print(f"{title} is missing and could not be installed: the comparison goes on without it", file=sys.stderr)
    if options.resume:
        comparison.resume()
    pieces = grid.pieces(options.parts, options.sizes, options.runs) + [grid.Piece(part) for part in options.parts if part not in grid.MIXES]
    pieces = [piece for piece in pieces if piece.key not in comparison.done]
    begin = time.monotonic()
    while pieces and (options.stop_after is None or time.monotonic() - begin < options.stop_after):
        comparison.run(pieces[0])
        comparison.done.append(pieces.pop(0).key)
        comparison.save()
    form = "in the compact form" if options.compact else "in the plain dialect"
    head = [f"# NexaDB {form} beside Redis and Valkey", "", *machine(comparison.programs)]
    head += [f"{title} is missing on this machine.\n" for title in missing_peers]
    head += [f"**Not complete: {len(pieces)} pieces are missing; --resume goes on.**\n"] if pieces else []
    text = "\n".join([*head, *report.tables(comparison.results, options.records, options.scanned), *comparison.engine])
    (options.output / "compare.md").write_text(text)
    print(text)


if __name__ == "__main__":
    main()
