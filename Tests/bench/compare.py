#!/usr/bin/env python3
"""Compares a node with its peers, side by side in one run, and prints the ratios.

    deployed                       three members with TLS, users and slow syncs: latency against throughput beside MongoDB 7.0
    reads creates updates ycsb-a   the wire beside Redis and Valkey, for each number of connections and depth
    batch scan check               batches beside Redis; a full scan; the generator against redis-benchmark
    engine                         the storage engine alone beside RocksDB
    mongodb                        23 kinds of work on a shop's orders beside MongoDB, and the size on disk
    large                          the same with ten times the orders
    shapes                         everyday queries that exercise a planner, beside MongoDB 7.0
    ingest                         durable batches without and with indexes; table files against tables in use
    beyond                         queries on data that exceeds a memory control group; pages/s against fio
    queue                          a job queue that holds one job, by tenth of its rounds
    space                          tables after 90 % of the documents are deleted

Results go to .bench/compare.md and .bench/compare.json, piece by piece: --resume continues an
interrupted run, or adds parts to a finished one.
"""

import argparse
import contextlib
import importlib.util
import json
import os
import pathlib
import platform
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

import grid
import peers
import production_report
import report
from grid import thousands

from rig.certificates import Authority

ROOT = pathlib.Path(__file__).resolve().parents[2]
WIRE_PARTS = [*grid.MIXES, "batch", "scan", "check"]
PARTS = ["deployed", *WIRE_PARTS, "engine", "shapes", *production_report.TABLES]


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
        self.deployed: list[str] = []
        self.shapes: list[str] = []
        self.production_results: list[dict] = []
        self.done: list[str] = []
        self.versions: list[str] = []
        self.production = None
        self.cleanup = contextlib.ExitStack()
        self.identity: peers.Identity | None = None
        self.tls: list[str] = []
        if options.tls:
            authority = Authority(pathlib.Path(self.cleanup.enter_context(tempfile.TemporaryDirectory())))
            self.identity, self.tls = authority.sign("server"), ["--tls-ca", str(authority.ca)]
        self.programs = {"nexadb": (peers.Nexa, options.nexadb)}
        if not set(options.parts) & set(WIRE_PARTS):
            return
        if options.baseline:
            self.programs["baseline"] = (peers.Baseline, options.baseline)
        if redis := peers.install("redis", "redis-server"):
            self.programs["redis"] = (peers.Redis, redis)
        if valkey := options.valkey_server or peers.valkey(self.output, may_install=not options.quick):
            self.programs["valkey"] = (peers.Valkey, valkey)

    @contextlib.contextmanager
    def servers(self, *names: str) -> Iterator[list[peers.Peer]]:
        """These of the servers that this machine has, on empty directories."""
        running: list[peers.Peer] = []
        try:
            for name in names:
                if name in self.programs:
                    start, program = self.programs[name]
                    running.append(start(program, self.data / name, identity=self.identity))
            for server in running:
                if isinstance(server, peers.Nexa):
                    subprocess.run([self.options.nexadb, "ping", "--quiet", "--wait", "30", "--port", str(server.port), *self.tls], check=True)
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
        command = [self.options.generator, "bench", *peer.bench_arguments(), *self.tls, *form, "--server-pid", str(peer.pid), "--json", "-",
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
                "compact": self.options.compact,
                **{name: getattr(self.options, name) for name in ("baseline", "documents", "memory", "cap", "tls")}}

    def machine(self) -> list[str]:
        """With the versions of Redis and Valkey, also from a run that this one resumes."""
        found = [peers.version(program) for name, (_, program) in self.programs.items() if name not in ("nexadb", "baseline")]
        self.versions = list(dict.fromkeys([*self.versions, *found]))
        return describe(self.versions)

    def save(self) -> None:
        text = json.dumps({"machine": self.machine(), "versions": self.versions, "settings": self.settings(), "done": self.done, "engine": self.engine,
                           "deployed": self.deployed, "shapes": self.shapes, "results": self.results, "production": self.production_results}, indent=1)
        self.file.with_suffix(".new").write_text(text)
        self.file.with_suffix(".new").replace(self.file)

    def resume(self) -> None:
        if not self.file.exists():
            return
        saved = json.loads(self.file.read_text())
        if saved.get("settings") != self.settings():
            sys.exit(f"{self.file} was measured with another node or other options: run without --resume to begin anew")
        self.done, self.engine, self.results = saved["done"], saved["engine"], saved["results"]
        self.production_results, self.versions, self.shapes = saved["production"], saved["versions"], saved.get("shapes", [])
        self.deployed = saved.get("deployed", [])

    # Pieces

    def run(self, piece: grid.Piece) -> None:
        if piece.part in grid.MIXES:
            self.run_grid(piece)
        elif piece.part == "engine":
            import engine

            self.engine = engine.compare(self.options.nexadb, self.output, self.options.runs, self.options.quick, self.options.engine_keys,
                                         self.options.rocksdb)
        elif piece.part in production_report.TABLES:
            # Needs msgpack, which the other parts and the importers of this module do not.
            import production

            if self.production is None:
                scratch = self.cleanup.enter_context(tempfile.TemporaryDirectory(prefix="data-", dir=self.output))
                self.production = production.Production(self.options, pathlib.Path(scratch).absolute(), self.production_results)
            self.production.run(piece.part)
        else:
            getattr(self, f"run_{piece.part}")()

    def run_grid(self, piece: grid.Piece) -> None:
        """Every cell on each server in turn; another one is first in each run."""
        mix, _ = grid.MIXES[piece.part]
        with self.servers(*grid.NAMES, "baseline") as servers:
            space = ["--mix", mix, "--records", str(self.options.records), "--document-bytes", str(piece.document_bytes)]
            if mix != "create":
                # Apart from the first cell, so that the flush of what was loaded does not fall into it.
                for peer in servers:
                    subprocess.run([self.options.generator, "bench", *peer.bench_arguments(), *self.tls, *space, "--load-only"],
                                   check=True, capture_output=True)
            for connections, depth in self.options.cells:
                for peer in grid.in_turn(servers, piece.run):
                    result = self.measure(servers, peer, piece.part, *space, "-c", str(connections), "-d", str(depth), "--no-load")
                    print(f"  run {piece.run + 1}  {piece.part:8} {grid.size_name(piece.document_bytes):>6} {connections:4} x {depth:<3} {peer.name:8} "
                          f"{thousands(result['requests_per_second']):>9}/s", file=sys.stderr)
            if piece.part == "reads":
                for peer in servers:
                    self.results.append({"part": "memory", "peer": peer.name, "document_bytes": piece.document_bytes, "resident_bytes": peer.resident_bytes()})

    def run_deployed(self) -> None:
        # Needs msgpack, as `production` does.
        import deployed

        mongod = self.options.mongod[-1] if self.options.mongod else None
        self.deployed = deployed.run(self.options.nexadb, mongod, self.options.baseline, self.output, self.options.quick)

    def run_shapes(self) -> None:
        # Needs msgpack, as `production` does.
        import shapes

        mongod = self.options.mongod[-1] if self.options.mongod else None
        self.shapes = shapes.run(self.options.nexadb, mongod, self.output, self.options.shape_documents, self.options.rows, self.options.quick)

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
        if program is None or self.tls:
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


def describe(versions: list[str]) -> list[str]:
    model = next((line.split(":")[1].strip() for line in open("/proc/cpuinfo") if line.startswith("model name")), "unknown processor")
    return [f"{os.cpu_count()} cores of {model}, {', '.join([f'Linux {platform.release()}', *versions])}; client and servers share the cores; "
            f"{time.strftime('%Y-%m-%d')}.", ""]


def machine(programs: dict | None = None) -> list[str]:
    servers = [program for _, program in programs.values()][1:] if programs else filter(None, [shutil.which("redis-server")])
    return describe(list(map(peers.version, servers)))


def executable(text: str) -> str:
    if not (found := shutil.which(text)):
        raise argparse.ArgumentTypeError(f"{text} is not an executable file")
    return os.path.abspath(found)


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quick", action="store_true", help="a smoke run: shows that it works, measures nothing, installs nothing from conda-forge")
    parser.add_argument("--runs", type=positive, default=3, help="of which the median counts (3)")
    parser.add_argument("--seconds", type=float, help="length of a cell (0.8 for cells, 2 for batches and the check)")
    parser.add_argument("--only", default=",".join(PARTS), metavar="PART,...", help="the parts above (all)")
    parser.add_argument("--document-bytes", default="100,1000", help="sizes of documents, without their keys")
    parser.add_argument("--connections", default="1,16,64,256")
    parser.add_argument("--depth", default="1,16", help="requests in flight on each connection")
    parser.add_argument("--compact", action="store_true", help="drive the node in the compact form, as the project's clients do")
    parser.add_argument("--tls", action="store_true", help="on the wire, every server requires TLS")
    parser.add_argument("--resume", action="store_true", help="keep what .bench/compare.json has and do what is missing")
    parser.add_argument("--stop-after", type=float, metavar="SECONDS", help="begin no further piece after this time (a piece takes some 40 s)")
    parser.add_argument("--engine-keys", type=int, help="keys of the engine part (default: a million)")
    parser.add_argument("--documents", type=positive, help="orders in the part mongodb (1000000); ingest and beyond have twice as many")
    parser.add_argument("--shape-documents", type=positive, help="in each large collection of the part shapes (200000)")
    parser.add_argument("--loads", type=positive, help="how often the parts mongodb and ingest load their orders (as --runs)")
    parser.add_argument("--rows", default="", metavar="WORD,...", help="only the queries on orders and the shapes whose names contain one of these words")
    parser.add_argument("--memory", type=positive, default=2048, metavar="MIB", help="the node's memory and MongoDB's cache for orders (2048)")
    parser.add_argument("--cap", type=positive, default=512, metavar="MIB", help="the control group of the part beyond; a server's memory is half (512)")
    parser.add_argument("--rounds", type=positive, help="of the queue (1000000)")
    parser.add_argument("--baseline", type=executable, metavar="BINARY", help="another nexadb, such as a release, to compare with in deployed, ingest, beyond and on the wire")
    parser.add_argument("--all-peers", action="store_true", help="also run MongoDB in large and beyond, and the baseline in large")
    parser.add_argument("--mongod", type=executable, action="append", metavar="PROGRAM",
                        help="may be repeated; by default from the PATH, else versions 8.3 and 7.0 from conda-forge with micromamba")
    for name in ("--valkey-server", "--fio"):
        parser.add_argument(name, type=executable, metavar="PROGRAM", help="by default from the PATH, else from conda-forge with micromamba")
    parser.add_argument("--rocksdb", type=pathlib.Path, metavar="PREFIX", help="a release build of RocksDB 11: has include/ and lib/ (conda-forge's)")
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
    options.documents = options.documents or (1000 if options.quick else 1_000_000)
    options.rounds = options.rounds or (500 if options.quick else 1_000_000)
    options.loads = options.loads or options.runs
    if options.documents % 1000 or options.rounds % 10:
        parser.error("--documents takes a multiple of 1,000, and --rounds a multiple of 10")
    if set(options.parts) & {"deployed", "shapes", *production_report.TABLES} and not importlib.util.find_spec("msgpack"):
        sys.exit("the Python package msgpack is missing: `make bench` installs it")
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
    uses_wire = bool(set(options.parts) & set(WIRE_PARTS))
    if uses_wire and "redis" not in comparison.programs:
        sys.exit("redis-server is missing and could not be installed: apt-get install redis-server")
    missing = [peers.skipped("Valkey", "valkey-server"), ""] if uses_wire and "valkey" not in comparison.programs else []
    if missing:
        print(f"Valkey is missing. {missing[0]}", file=sys.stderr)
    if options.resume:
        comparison.resume()
    pieces = grid.pieces(options.parts, options.sizes, options.runs) + [grid.Piece(part) for part in options.parts if part not in grid.MIXES]
    pieces.sort(key=lambda piece: piece.part != "deployed")
    pieces = [piece for piece in pieces if piece.key not in comparison.done]
    begin = time.monotonic()
    with comparison.cleanup:
        while pieces and (options.stop_after is None or time.monotonic() - begin < options.stop_after):
            start = time.monotonic()
            try:
                comparison.run(pieces[0])
            except OSError as error:
                sys.exit(f"{pieces[0].key}: {error}")
            print(f"  {pieces[0].key} took {time.monotonic() - start:.0f} s", file=sys.stderr)
            comparison.done.append(pieces.pop(0).key)
            comparison.save()
    form = "in the compact form" if options.compact else "in the plain dialect"
    head = [f"# NexaDB {form} beside its peers", "", *comparison.machine(), *missing]
    head += [f"**Not complete: {len(pieces)} pieces are missing; --resume goes on.**\n"] if pieces else []
    text = "\n".join([*head, *comparison.deployed, *production_report.tables(comparison.production_results), *comparison.shapes,
                      *report.tables(comparison.results, options.records, options.scanned), *comparison.engine])
    (options.output / "compare.md").write_text(text)
    print(text)


if __name__ == "__main__":
    main()
