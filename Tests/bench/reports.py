"""Reports beside MongoDB 7.0 and DuckDB: joins of up to eight collections, groups and filters over
documents of 105 fields, and over nested events.

Every server must return DuckDB's results. DuckDB runs in this process, on columns in memory.
"""

import math
import statistics
from collections.abc import Callable, Iterator

import duckdb
import options
import report_tables
from options import Option
from report import figure, table
from report_queries import SUITES, Report
from runner import Bench, progress, timed, turns
from systems import Mongo, Nexa
from systems.server import isolate, settle

from rig.differential import compare

MEBIBYTES = 4096
#: A query that takes longer is run only once, and that time counts for every round.
LONG_SECONDS = 5
PEERS = ["baseline", Mongo.title, "DuckDB"]
OPTIONS = [
    options.parts(SUITES),
    Option("--rows", 300_000, "in each fact table; a multiple of 600", 18_000),
    Option("--queries", "", "only those whose name contains one of these words", metavar="WORD,..."),
    Option("--no-mongodb", False, "leave out MongoDB, which takes most of the time"),
    options.runs(5), options.BASELINE, options.MONGOD,
]


def flattened(value: object) -> Iterator[object]:
    if isinstance(value, dict):
        for each in value.values():
            yield from flattened(each)
    else:
        yield value


def is_equal(row: dict, expected: tuple) -> bool:
    values = list(flattened(row))
    return len(values) == len(expected) and all(
        math.isclose(value, other, rel_tol=1e-9) if isinstance(other, float) else value == report_tables.stored(other)
        for value, other in zip(values, expected, strict=True))


def load(connection: duckdb.DuckDBPyConnection, reports: list[Report], size: int, sides: list[Nexa | Mongo]) -> None:
    joined = {value for each in reports for name, value in compare.entries(each.pipeline) if name == "from"}
    for name in sorted(joined | {each.collection for each in reports}):
        progress(f"  loading {name}")
        report_tables.generate(connection, name, size)
        for side in sides:
            side.insert(name, report_tables.documents(connection, name))
            for field in report_tables.TABLES[name].indexes:
                side.create_index(name, {field: 1})
    sides[-1].checkpoint()
    settle(sides, 300)


def measure(bench: Bench, report: Report, connection: duckdb.DuckDBPyConnection, sides: list[Nexa | Mongo]) -> None:
    runs: dict[str, Callable[[], list]] = {side.name: lambda side=side: side.aggregate(report.collection, report.pipeline) for side in sides}
    runs["DuckDB"] = lambda: connection.execute(report.sql).fetchall()
    expected, times = runs["DuckDB"](), {name: [] for name in runs}
    long: dict[str, tuple[float, list]] = {}
    for number, name in turns(list(runs), bench.options.runs, warm_up=True):
        # Background work of another server would take the core that a parallel scan uses.
        isolate(next((side for side in sides if side.name == name), None), sides)
        seconds, rows = long.get(name) or timed(runs[name])
        if seconds > LONG_SECONDS:
            long[name] = seconds, rows
        if name != "DuckDB" and not (len(rows) == len(expected) and all(map(is_equal, rows, expected))):
            raise OSError(f"{report.name}: the results differ\n{name}: {str(rows)[:1000]}\nDuckDB: {str(expected)[:1000]}")
        if number >= 0:
            times[name].append(1000 * seconds)
    ratios = {peer: statistics.median(b / a for a, b in zip(times[Nexa.title], times[peer], strict=True)) for peer in PEERS if peer in times}
    bench.keep({"times": times}, query=report.name, rows=len(expected), milliseconds=statistics.median(times[Nexa.title]), **ratios)


def suite(bench: Bench) -> list[str]:
    reports = [each for each in SUITES[bench.part] if any(word in each.name for word in bench.options.queries.split(","))]
    if not reports:
        return []
    sides: list[Nexa | Mongo] = [Nexa(bench, name=name, mebibytes=MEBIBYTES) for name in [Nexa.title, *["baseline"] * bool(bench.options.baseline)]]
    if not bench.options.no_mongodb and (mongod := Mongo.find(bench)):
        sides.append(Mongo(bench, program=mongod, mebibytes=MEBIBYTES))
    with report_tables.connect() as connection:
        load(connection, reports, bench.options.rows, sides)
        for each in reports:
            measure(bench, each, connection, sides)
    results = bench.results.where(part=bench.part)
    peers = [peer for peer in PEERS if peer in results[0]]
    rows = [[each["query"], each["rows"], figure(each["milliseconds"], ",.1f"), *(figure(each[peer], ".2f") for peer in peers)] for each in results]
    means = [figure(statistics.geometric_mean(results.values(field)), ".2f") for field in ["milliseconds", *peers]]
    return table(["query", "rows", "NexaDB, ms", *(f"times {peer}" for peer in peers)], [*rows, ["geometric mean", "", *means]], bench.part)


def run(bench: Bench) -> None:
    if bench.options.rows % 600:
        bench.options.error("--rows must be a multiple of 600")
    bench.note(f"DuckDB {duckdb.__version__}", "versions")
    bench.run_parts(dict.fromkeys(SUITES, suite))
