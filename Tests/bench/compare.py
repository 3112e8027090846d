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

import json
import os
import time

import deployed
import engine
import grid
import options
import production
import production_report
import shapes
from options import Option
from runner import Bench, progress

#: The parts that render their own tables.
SECTIONS = {
    "deployed": lambda bench: deployed.compare(bench, deployed.QUICK if bench.quick else deployed.Plan()),
    "engine": engine.compare,
    "shapes": lambda bench: shapes.compare(bench, bench.options.shape_documents, bench.options.rows),
}
OPTIONS = [
    options.parts(["deployed", *grid.PARTS, "engine", "shapes", *production.PARTS]),
    options.runs(),
    Option("--seconds", None, "the length of a cell (0.8; 2 for batches and the check)", type=options.parser_of(1.0)),
    Option("--document-bytes", [100, 1000], "sizes of documents, without their keys"),
    Option("--connections", [1, 16, 64, 256], "of the cells", quick=[16]),
    Option("--depth", [1, 16], "requests in flight on each connection"),
    Option("--compact", False, "drive the node in the compact form, as the project's clients do"),
    Option("--tls", False, "on the wire, every server requires TLS"),
    Option("--resume", False, "keep what .bench/compare.json has and do what is missing"),
    Option("--stop-after", None, "begin no further piece after this time (a piece takes some 40 s)", type=float, metavar="SECONDS"),
    Option("--engine-keys", 1_000_000, "keys of the part engine", quick=20_000),
    Option("--documents", 1_000_000, "orders in the part mongodb; ingest and beyond have twice as many", quick=1000),
    Option("--shape-documents", shapes.DOCUMENTS, "in each large collection of the part shapes", quick=shapes.QUICK_DOCUMENTS),
    Option("--loads", None, "how often the parts mongodb and ingest load their orders (as --runs)", type=options.parser_of(1)),
    Option("--rows", "", "only the queries on orders and the shapes whose names contain one of these words", metavar="WORD,..."),
    Option("--memory", 2048, "the node's memory and MongoDB's cache for orders", metavar="MIB"),
    Option("--cap", 512, "the control group of the part beyond; a server's memory is half", metavar="MIB"),
    Option("--rounds", 1_000_000, "of the queue", quick=500),
    Option("--all-peers", False, "also run MongoDB in large and beyond, and the baseline in large"),
    Option("--rocksdb", None, "a release build of RocksDB 11, with include/ and lib/ (conda-forge's)", metavar="PREFIX"),
    options.BASELINE,
    options.MONGOD,
    options.program("--valkey-server", "by default from the PATH, else from conda-forge"),
    options.program("--fio", "by default from the PATH, else from conda-forge"),
    options.program("--generator", "another build of nexadb that drives the servers (the one that is measured)"),
]


def begin(bench: Bench) -> None:
    """Results of several runs are put together only if the node and these options are the same."""
    node, file = os.stat(bench.options.nexadb), bench.output / "compare.json"
    same = ("quick", "seconds", "compact", "baseline", "documents", "memory", "cap", "tls")
    settings = [node.st_size, node.st_mtime, *(getattr(bench.options, name) for name in same)]
    bench.facts |= {"settings": settings, "done": [], "sections": {name: [] for name in SECTIONS}}
    if bench.options.resume and file.exists():
        saved = json.loads(file.read_text())
        if saved.get("settings") != settings:
            bench.options.error(f"{file} was measured with another node or other options: run without --resume to begin anew")
        bench.results += saved["results"]
        bench.facts = {name: saved[name] for name in bench.facts}


def write_report(bench: Bench, missing: int) -> None:
    sections = bench.facts["sections"]
    bench.lines = [f"**Not complete: {missing} pieces are missing; --resume continues.**", ""] if missing else []
    bench.write([*sections["deployed"], *production_report.tables(bench.results), *sections["shapes"], *grid.tables(bench), *sections["engine"]])


def run(bench: Bench) -> None:
    given = bench.options
    if given.documents % 1000 or given.rounds % 10:
        given.error("--documents takes a multiple of 1,000, and --rounds a multiple of 10")
    given.seconds, given.long_seconds, given.loads = given.seconds or 0.8, given.seconds or 2, given.loads or given.runs
    bench.title += ", in the compact form" if given.compact else ", in the plain dialect"
    begin(bench)
    pieces = [piece for piece in grid.pieces(given.only, given.document_bytes, given.runs) if list(piece) not in bench.facts["done"]]
    start = time.monotonic()
    while pieces and (given.stop_after is None or time.monotonic() - start < given.stop_after):
        piece = pieces.pop(0)
        bench.part = piece.part
        with bench.scope():
            if piece.part in SECTIONS:
                bench.facts["sections"][piece.part] = SECTIONS[piece.part](bench)
            elif piece.part in production.PARTS:
                production.PARTS[piece.part](bench)
            else:
                grid.PARTS[piece.part](bench, piece)
        progress(f"  {piece.part} is done after {time.monotonic() - start:.0f} s; {len(pieces)} pieces are left")
        bench.facts["done"].append(piece)
        write_report(bench, len(pieces))
    write_report(bench, len(pieces))
