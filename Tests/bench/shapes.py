"""Everyday query shapes that exercise a planner, beside MongoDB 7.0 in one run.

Both servers have the same documents and indexes, and must return the same results. replay.c sends
the same requests to each in turns. The report goes to .bench/shapes.md.
"""

import random
import statistics
from typing import NamedTuple

import options
import systems
from generators import replay
from options import Option
from report import figure, table
from runner import Bench, progress, timed, turns
from shape_data import COLLECTIONS, Values
from shape_queries import SHAPES, Shape
from systems import mongo
from systems.nexa import frame
from systems.server import TIMEOUT_SECONDS, settle

from rig.differential import compare as values
from rig.differential.nexadb import cleaned
from rig.optimizer import work
from rig.optimizer.queries import Query, Specified
from rig.transactions import Requests

MEBIBYTES = 4096
DOCUMENTS, QUICK_DOCUMENTS = 200_000, 2000
#: Each shape has this many requests, of which the first few have their results compared.
VARIETY, COMPARED = 50, 3
ROUNDS, ROUND_SECONDS, WARM_UP_SECONDS, LIMIT_SECONDS = 7, 0.15, 2, 10
OPTIONS = [
    Option("--documents", DOCUMENTS, f"in each large collection, at least {QUICK_DOCUMENTS}", QUICK_DOCUMENTS),
    Option("--large", None, "ten times the documents", dest="documents", action="store_const", const=10 * DOCUMENTS),
    Option("--only", "", "the shapes whose name or source contains one of these words", metavar="WORD,..."),
    Option("--rounds", ROUNDS, "of which the median counts"),
    Option("--limit", LIMIT_SECONDS, "for a request", metavar="SECONDS"),
    options.MONGOD,
    options.BASELINE,
]


class Nexa(systems.Nexa):
    TIMED_OUT = "'TIMEOUT'"

    def query(self, collection: str, operation: dict, limit: int = 0) -> bytes:
        kind, fields = work.request(operation)
        return frame(kind, collection=collection, **fields, **({"timeout_ms": 1000 * limit} if limit else {}))

    def result(self, collection: str, operation: dict, limit: int) -> object:
        return work.nexadb_result(operation, *self.send(self.query(collection, operation, limit)))

    def examined(self, collection: str, operation: dict) -> str:
        with self.node.wire(timeout=TIMEOUT_SECONDS) as link:
            answer = work.ask_nexadb(Requests(link, collection=collection), Query("", operation, "sequence"))
        return f"{'≥ ' * answer.is_lower_bound}{answer.work:,}"


class Mongo(systems.Mongo):
    TIMED_OUT = "exceeded time limit"

    def query(self, collection: str, operation: dict) -> bytes:
        return mongo.message(work.command(operation, collection))

    def result(self, collection: str, operation: dict, limit: int) -> object:
        return work.mongodb_result(self.call(**work.command(operation, collection), maxTimeMS=1000 * limit))

    def examined(self, collection: str, operation: dict) -> str:
        return f"{work.examined(self.call(explain=work.command(operation, collection), verbosity='executionStats')):,}"


class Row(NamedTuple):
    shape: Shape
    row_count: int
    #: By server, the median latency of each round; none if it exceeded the time limit.
    milliseconds: dict[str, list[float]]
    examined: dict[str, str]

    def against(self, peer: str) -> float | None:
        ours, theirs = (self.milliseconds.get(name) for name in (Nexa.title, peer))
        return statistics.median(b / a for a, b in zip(ours, theirs, strict=True)) if ours and theirs else None

    @property
    def ratio(self) -> float | None:
        return self.against(Mongo.title)

    @property
    def is_slower(self) -> bool:
        return not self.milliseconds[Nexa.title] or (self.ratio or 1) < 1

    def cells(self) -> list[str]:
        names = list(self.milliseconds)
        times = [f"{statistics.median(each):,.3f}" if each else "over the limit" for each in self.milliseconds.values()]
        verdict = [f"{figure(self.ratio, ',.2f')}{' **slower**' * self.is_slower}"] * (Mongo.title in names)
        verdict += [figure(self.against("baseline"), ",.2f")] * ("baseline" in names)
        return [f"`{self.shape.name}`", self.shape.source, f"{self.row_count:,}", *times, *verdict, *(self.examined.get(name, "-") for name in names)]


def specified(operation: dict) -> Specified:
    if operation["op"] == "aggregate":
        orders = {"$sort": "sequence", "$group": "multiset", "$sample": "count"}
        return next((orders[name] for stage in reversed(operation["pipeline"]) for name in stage if name in orders), "multiset")
    return "sequence" if "sort" in operation or operation["op"] == "count" else "count" if "limit" in operation else "multiset"


def comparable(operation: dict, result: object) -> object:
    rows = [work.canonical(row) if isinstance(row, dict) else row for row in cleaned(result if isinstance(result, list) else [result])]
    return {"sequence": list, "multiset": values.unordered, "count": len}[specified(operation)](rows)


def check(shape: Shape, operations: list[dict], sides: list[Nexa | Mongo], limit: int) -> tuple[int, dict[str, float]]:
    """Ends the run if results differ. Returns the most rows of a result, and the least time of each
    server that stays within the limit."""
    row_count, seconds = 0, {side.name: float("inf") for side in sides}
    for operation in operations:
        results = {}
        for side in (side for side in sides if side.name in seconds):
            try:
                elapsed, result = timed(side.result, shape.collection, operation, limit)
            except OSError as error:
                if side.TIMED_OUT not in str(error):
                    raise
                del seconds[side.name]
                continue
            results[side.name], seconds[side.name] = result, min(seconds[side.name], elapsed)
            row_count = max(row_count, len(result) if isinstance(result, list) else result is not None)
        if results.keys() >= {Nexa.title, Mongo.title} and (ours := comparable(operation, results[Nexa.title])) != comparable(operation, results[Mongo.title]):
            # MongoDB leaves the order of ties open unless it is asked.
            if ours != (theirs := comparable(operation, sides[-1].result(shape.collection, work.with_ties_by_id(operation), 0))):
                raise OSError(f"{shape.name}: the results differ\n{operation}\nNexaDB: {str(ours)[:1000]}\nMongoDB: {str(theirs)[:1000]}")
    return int(row_count), seconds


def measure(shape: Shape, size: int, sides: list[Nexa | Mongo], rounds: int, limit: int) -> Row:
    """With one round, it only shows that the shape runs."""
    source = Values(shape.name, size)
    operations = [shape.make(source) for _ in range(VARIETY if rounds > 1 else COMPARED)]
    row_count, seconds = check(shape, operations[:COMPARED], sides, limit)
    in_time = [side for side in sides if side.name in seconds]
    row = Row(shape, row_count, {side.name: [] for side in sides}, {side.name: side.examined(shape.collection, operations[0]) for side in in_time})
    count = max(1, min(int(ROUND_SECONDS / max(seconds.values(), default=1)), 4 * VARIETY)) if rounds > 1 else 1
    # The warm-up sends each request once if time allows, so that no round reads cold data.
    for number, side in turns(in_time, rounds, warm_up=rounds > 1):
        sent = count if number >= 0 else max(1, min(int(WARM_UP_SECONDS / seconds[side.name]), VARIETY))
        shuffled = random.Random(number).sample(operations, len(operations))
        result = replay(side, [side.query(shape.collection, each) for each in shuffled[:sent]], 1, TIMEOUT_SECONDS, count=sent)
        if number >= 0:
            row.milliseconds[side.name].append(result["p50"] / 1000)
    return row


def load(shapes: list[Shape], size: int, sides: list[Nexa | Mongo]) -> None:
    """The collections that the shapes read."""
    joined = {value for shape in shapes for name, value in values.entries(shape.make(Values("", size))) if name == "from"}
    for name in sorted(joined | {shape.collection for shape in shapes}):
        progress(f"  loading {name}")
        for side in sides:
            side.insert(name, COLLECTIONS[name].documents(size))
            for index in COLLECTIONS[name].indexes:
                side.create_index(name, **index)


def compare(bench: Bench, size: int, words: str, rounds: int = ROUNDS, limit: int = LIMIT_SECONDS) -> list[str]:
    """The report on the shapes whose name or source contains one of the words."""
    shapes = [shape for shape in SHAPES if any(word in f"{shape.name} {shape.source}" for word in words.split(","))]
    if not shapes:
        return [f"No query shape has one of the words {words}.", ""]
    size, sides, rows = max(size, QUICK_DOCUMENTS), [Nexa(bench, mebibytes=MEBIBYTES)], []
    if bench.options.baseline:
        sides.append(Nexa(bench, name="baseline", mebibytes=MEBIBYTES))
    if mongod := Mongo.find(bench):
        sides.append(Mongo(bench, program=mongod, mebibytes=MEBIBYTES))
    load(shapes, size, sides)
    sides[-1].checkpoint()
    settle(sides, 300)
    for shape in shapes:
        rows.append(row := measure(shape, size, sides, 1 if bench.quick else rounds, limit))
        bench.keep({"milliseconds": row.milliseconds, "examined": row.examined}, shape=shape.name, ratio=row.ratio, baseline=row.against("baseline"))
    head = ["shape", "source", "rows", *(f"{side.name}, ms" for side in sides), *["ratio"] * bool(mongod),
            *["times baseline"] * bool(bench.options.baseline), *(f"{side.name}, work" for side in sides)]
    note = ""
    if ratios := [row.ratio for row in rows if row.ratio]:
        note = (f"Of {len(rows)} shapes, {sum(row.is_slower for row in rows)} are slower than on MongoDB and "
                f"{sum(ratio >= 2 for ratio in ratios)} at least twice as fast. The median ratio is {statistics.median(ratios):.2f}.")
    return table(head, (row.cells() for row in rows), f"Query shapes on {size:,} documents", note)


def run(bench: Bench) -> None:
    bench.write(compare(bench, bench.options.documents, bench.options.only, bench.options.rounds, bench.options.limit))
