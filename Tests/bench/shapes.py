#!/usr/bin/env python3
"""Everyday query shapes that exercise a planner, beside MongoDB 7.0 in one run.

Both servers have the same documents and indexes, and must return the same results. replay.c sends
the same requests to each in turns. The report goes to .bench/shapes.md.
"""

import argparse
import contextlib
import pathlib
import signal
import socket
import statistics
import sys
import tempfile
import time
from typing import NamedTuple

import compare
import grid
import markdown_table
import peers
import replay
import shop_servers
from shape_data import COLLECTIONS, Values
from shape_queries import SHAPES, Shape

# isort: split
from rig import wire
from rig.differential import compare as values
from rig.differential import mongodb
from rig.differential.nexadb import cleaned
from rig.optimizer import work
from rig.optimizer.queries import Query, Specified
from rig.transactions import Requests

MEBIBYTES = 4096
DOCUMENTS, QUICK_DOCUMENTS = 200_000, 2000
#: Each shape has this many requests, of which the first few have their results compared.
VARIETY, COMPARED = 50, 3
ROUNDS, ROUND_SECONDS, WARM_UP_SECONDS, LIMIT_SECONDS = 7, 0.15, 2, 10


class TimedOut(Exception):
    pass


class Nexa:
    name = "NexaDB"

    def __init__(self, server: shop_servers.Node, limit: float):
        self.server, self.link, self.limit = server, wire.Wire(server.port, shop_servers.TIMEOUT), {"timeout_ms": int(1000 * limit)}

    def insert(self, collection: str, documents: list[dict]) -> None:
        Requests(self.link).ask(wire.BATCH_WRITE, collection=collection, documents=documents)

    def create_indexes(self, collection: str, indexes: list[dict]) -> None:
        for index in indexes:
            if (built := Requests(self.link).ask(wire.CREATE_INDEX, collection=collection, **index))["state"] != "ready":
                raise OSError(f"the node returned {built}")

    def encode(self, collection: str, operation: dict, **more: object) -> bytes:
        kind, fields = work.request(operation)
        return wire.request(kind, {"collection": collection, **fields, **more})

    def ask(self, collection: str, operation: dict) -> object:
        self.link.raw(self.encode(collection, operation, **self.limit))
        response = self.link.recv()
        if response.code == "TIMEOUT":
            raise TimedOut
        if response.type != wire.SUCCESS:
            raise OSError(f"the node returned {response.value}")
        return work.nexadb_result(operation, response.value)

    def examined(self, collection: str, operation: dict) -> str:
        answer = work.ask_nexadb(Requests(self.link, collection=collection), Query("", operation, "sequence"))
        return f"{'≥ ' * answer.is_lower_bound}{answer.work:,}"


class Mongo:
    name = "MongoDB"

    def __init__(self, server: shop_servers.Mongo, limit: float):
        self.server, self.limit = server, {"maxTimeMS": int(1000 * limit)}
        self.client = mongodb.Client(socket.create_connection(("127.0.0.1", server.port), shop_servers.TIMEOUT), "shapes")

    def insert(self, collection: str, documents: list[dict]) -> None:
        self.client.command({"insert": collection, "documents": documents})

    def create_indexes(self, collection: str, indexes: list[dict]) -> None:
        if indexes:
            self.client.create_indexes(indexes, collection)

    def encode(self, collection: str, operation: dict) -> bytes:
        return self.client.message(work.command(operation, collection))

    def ask(self, collection: str, operation: dict, is_limited: bool = True) -> object:
        try:
            return work.mongodb_result(self.client.command({**work.command(operation, collection), **(self.limit if is_limited else {})}))
        except mongodb.Refused as error:
            raise (TimedOut if "exceeded time limit" in str(error) else OSError(f"MongoDB returned {error}")) from None

    def examined(self, collection: str, operation: dict) -> str:
        return f"{work.examined(self.client.command({'explain': work.command(operation, collection), 'verbosity': 'executionStats'})):,}"


class Row(NamedTuple):
    shape: Shape
    row_count: int
    #: By server, the median latency of each round; none if it exceeded the time limit.
    milliseconds: dict[str, list[float]]
    examined: dict[str, str]

    @property
    def ratio(self) -> float | None:
        ours, theirs = (self.milliseconds.get(name) for name in (Nexa.name, Mongo.name))
        return statistics.median(b / a for a, b in zip(ours, theirs, strict=True)) if ours and theirs else None

    @property
    def is_slower(self) -> bool:
        return not self.milliseconds[Nexa.name] or (self.ratio or 1) < 1

    def cells(self) -> list[str]:
        names = list(self.milliseconds)
        times = [f"{statistics.median(each):,.3f}" if each else "over the limit" for each in self.milliseconds.values()]
        verdict = [f"{f'{self.ratio:,.2f}' if self.ratio else '-'}{' **slower**' * self.is_slower}"] * (len(names) > 1)
        return [f"`{self.shape.name}`", self.shape.source, f"{self.row_count:,}", *times, *verdict, *(self.examined.get(name, "-") for name in names)]


def specified(operation: dict) -> Specified:
    if operation["op"] == "aggregate":
        orders = {"$sort": "sequence", "$group": "multiset", "$sample": "count"}
        return next((orders[name] for stage in reversed(operation["pipeline"]) for name in stage if name in orders), "multiset")
    return "sequence" if "sort" in operation or operation["op"] == "count" else "count" if "limit" in operation else "multiset"


def comparable(operation: dict, result: object) -> object:
    rows = [work.canonical(row) if isinstance(row, dict) else row for row in cleaned(result if isinstance(result, list) else [result])]
    return {"sequence": list, "multiset": values.unordered, "count": len}[specified(operation)](rows)


def check(shape: Shape, operations: list[dict], sides: list[Nexa | Mongo]) -> tuple[int, dict[str, float]]:
    """Ends the run if results differ. Returns the most rows of a result, and the least time of each
    server that stays within the limit."""
    row_count, seconds = 0, {side.name: float("inf") for side in sides}
    for operation in operations:
        results = {}
        for side in (side for side in sides if side.name in seconds):
            start = time.monotonic()
            try:
                results[side.name] = result = side.ask(shape.collection, operation)
                seconds[side.name] = min(seconds[side.name], time.monotonic() - start)
                row_count = max(row_count, len(result) if isinstance(result, list) else result is not None)
            except TimedOut:
                del seconds[side.name]
        if len(results) == 2 and (ours := comparable(operation, results[Nexa.name])) != comparable(operation, results[Mongo.name]):
            # MongoDB leaves the order of ties open unless it is asked.
            if ours != (theirs := comparable(operation, sides[1].ask(shape.collection, work.with_ties_by_id(operation), is_limited=False))):
                sys.exit(f"{shape.name}: the results differ\n{operation}\nNexaDB: {str(ours)[:1000]}\nMongoDB: {str(theirs)[:1000]}")
    return int(row_count), seconds


def measure(shape: Shape, size: int, sides: list[Nexa | Mongo], program: pathlib.Path, rounds: int) -> Row:
    """With one round, it only shows that the shape runs."""
    source = Values(shape.name, size)
    operations = [shape.make(source) for _ in range(VARIETY if rounds > 1 else COMPARED)]
    row_count, seconds = check(shape, operations[:COMPARED], sides)
    timed = [side for side in sides if side.name in seconds]
    row = Row(shape, row_count, {side.name: [] for side in sides}, {side.name: side.examined(shape.collection, operations[0]) for side in timed})
    count = max(1, min(int(ROUND_SECONDS / max(seconds.values(), default=1)), 4 * VARIETY)) if rounds > 1 else 1
    # Turn -1 sends each request once if time allows, so that no round is the first to read its data.
    for turn in range(-1 if rounds > 1 else 0, rounds):
        source.shuffle(operations)
        for side in grid.in_turn(timed, turn) if timed else []:
            sent = count if turn >= 0 else max(1, min(int(WARM_UP_SECONDS / seconds[side.name]), VARIETY))
            path = replay.write(program.with_name("requests"), (side.encode(shape.collection, each) for each in operations[:sent]))
            result = replay.run(program, side.server.port, side.server.protocol, path, 1, shop_servers.TIMEOUT, count=sent)
            path.unlink()
            if turn >= 0:
                row.milliseconds[side.name].append(result["p50"] / 1000)
    return row


def load(shapes: list[Shape], size: int, sides: list[Nexa | Mongo]) -> None:
    """The collections that the shapes read."""
    joined = {value for shape in shapes for name, value in values.entries(shape.make(Values("", size))) if name == "from"}
    for name in sorted(joined | {shape.collection for shape in shapes}):
        print(f"  loading {name}", file=sys.stderr, flush=True)
        for documents in COLLECTIONS[name].batches(size):
            for side in sides:
                side.insert(name, documents)
        for side in sides:
            side.create_indexes(name, COLLECTIONS[name].indexes)


def report(rows: list[Row], size: int, notes: list[str]) -> list[str]:
    names = list(rows[0].milliseconds)
    head = ["shape", "source", "rows", *(f"{name}, ms" for name in names), *["ratio"] * (len(names) > 1), *(f"{name}, work" for name in names)]
    if ratios := [row.ratio for row in rows if row.ratio]:
        notes = [*notes, f"Of {len(rows)} shapes, {sum(row.is_slower for row in rows)} are slower than on MongoDB and "
                         f"{sum(ratio >= 2 for ratio in ratios)} at least twice as fast. The median ratio is {statistics.median(ratios):.2f}."]
    return [f"### Query shapes on {size:,} documents", "", *markdown_table.table(head, [row.cells() for row in rows]), *notes, ""]


def run(nexadb: str, mongod: str | None, output: pathlib.Path, size: int | None, words: str, is_quick: bool, rounds: int = ROUNDS,
        limit: float = LIMIT_SECONDS) -> list[str]:
    """Returns the lines of the report on the shapes whose name or source contains one of the words."""
    shapes = [shape for shape in SHAPES if any(word in f"{shape.name} {shape.source}" for word in words.split(","))]
    if not shapes:
        return [f"No query shape has one of the words {words}.", ""]
    size = max(size or (QUICK_DOCUMENTS if is_quick else DOCUMENTS), QUICK_DOCUMENTS)
    mongod = mongod or peers.from_conda(peers.prefix("release-mongod", output), "mongod", [peers.PACKAGES["release-mongod"]], not is_quick)
    with contextlib.ExitStack() as cleanup:
        scratch = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="data-", dir=output)))
        node = shop_servers.Node(nexadb, scratch / "nexadb", MEBIBYTES)
        cleanup.callback(node.stop)
        sides, notes = [Nexa(node, limit)], [peers.skipped("MongoDB", "mongod")]
        if mongod:
            mongo = shop_servers.Mongo(mongod, scratch / "mongodb", MEBIBYTES)
            cleanup.callback(mongo.stop)
            sides, notes = [*sides, Mongo(mongo, limit)], [f"The peer is {peers.version(mongod)}.", *mongo.prepare_debug_build()]
        program = peers.compile_c("replay", scratch)
        load(shapes, size, sides)
        if not is_quick:
            for side in sides:
                side.server.checkpoint()
            peers.settle([side.server for side in sides], 300)
        rows = []
        for shape in shapes:
            rows.append(measure(shape, size, sides, program, 1 if is_quick else rounds))
            print("  " + "  ".join(rows[-1].cells()), file=sys.stderr, flush=True)
    return report(rows, size, notes)


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("interrupted"))
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nexadb", type=compare.executable, default=str(compare.ROOT / ".build/release/nexadb"))
    parser.add_argument("--mongod", type=compare.executable, help="by default conda-forge's release build")
    parser.add_argument("--documents", type=compare.positive, help=f"in each large collection, at least {QUICK_DOCUMENTS} ({DOCUMENTS})")
    parser.add_argument("--large", dest="documents", action="store_const", const=10 * DOCUMENTS, help="ten times the documents")
    parser.add_argument("--only", default="", metavar="WORD,...", help="the shapes whose name or source contains one of these words")
    parser.add_argument("--rounds", type=compare.positive, default=ROUNDS, help=f"of which the median counts ({ROUNDS})")
    parser.add_argument("--limit", type=compare.positive, default=LIMIT_SECONDS, metavar="SECONDS", help=f"for a request ({LIMIT_SECONDS})")
    parser.add_argument("--quick", action="store_true", help="a smoke run: shows that it works, measures nothing, installs no MongoDB")
    parser.add_argument("--output", type=pathlib.Path, default=compare.ROOT / ".bench", help="for the report and scratch data; on a real disk")
    options = parser.parse_args()
    options.output.mkdir(parents=True, exist_ok=True)
    lines = run(options.nexadb, options.mongod, options.output, options.documents, options.only, options.quick, options.rounds, options.limit)
    text = "\n".join([*compare.describe([]), *lines])
    (options.output / "shapes.md").write_text(text)
    print(text)


if __name__ == "__main__":
    main()
