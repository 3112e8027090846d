"""The generated parts of docs/reference/benchmarks.md: results in, Markdown out.

A cell holds one number. A ratio is NexaDB's speed over the peer's, and bold where NexaDB is behind.
"""

import json
import re
import statistics
import textwrap
from collections.abc import Callable, Iterable

import grid
import index_report
import shop
from deployed_report import TARGET_MS, Step, best
from report import Results, divide, figure, mebibytes, number, ratio, table

SECTION = re.compile(r"^<!-- ([a-z-]+) -->\n(.*?)^<!-- end -->$", re.MULTILINE | re.DOTALL)
CLIENTS = {"python": "Python", "javascript": "JavaScript", "swift": "Swift", "go": "Go", "java": "Java", "rust": "Rust"}
FLOODS = {"scans": "scans of 100,000 documents", "batches": "batches of 1,000 documents", "index builds": "index builds",
          "streams": "cursors over 100,000 documents", "change streams": "writes that all its connections watch"}
SUITES = {"joins": "joins of two to eight collections", "wide": "groups and filters over 105 fields", "nested": "groups over nested events"}


def filled(page: str, sections: dict[str, list[str]]) -> tuple[str, list[str]]:
    """The page with new sections, and the names of those for which it has no place."""
    placed = [name for name, _ in SECTION.findall(page)]
    return (SECTION.sub(lambda found: "\n".join([f"<!-- {found[1]} -->", "", *sections[found[1]], "<!-- end -->"]), page),
            [name for name in sections if name not in placed])


def provenance(node: str, machine: str, runs: list[dict]) -> list[str]:
    dates = sorted({each["date"] for each in runs})
    # Redis and Valkey put "server v=" before their versions.
    peers = sorted({version.replace(" server v=", " ") for each in runs for version in each["versions"]})
    text = f"Measured on {' and '.join(dict.fromkeys([dates[0], dates[-1]]))} with {node}, on {machine}. The peers are {', '.join(peers)}."
    return [*textwrap.wrap(text, 100), ""]


def client_rates(output: str) -> list[dict]:
    """The reads by key with the most requests in flight, from the output of `make bench-clients`."""
    def found(pattern: str) -> float:
        if not (lines := re.findall(pattern, output, re.MULTILINE)):
            raise OSError(f"make bench-clients has printed nothing like {pattern}:\n{output}")
        return float(lines[-1].replace(",", ""))

    scripted = [json.loads(line) for line in output.splitlines() if line.startswith('{"client":"javascript"')]
    return [{"client": "Python, asyncio", "connections": 1, "rate": found(r"^get, asyncio, 64 in flight +[\d,]+ +([\d,]+)")},
            {"client": "JavaScript", "connections": 1, "rate": next(each["value"] for each in scripted if each["name"] == "get, 256 in flight, median")},
            {"client": "Swift", "connections": 1, "rate": found(r"^get, 256 in flight +([\d,]+) 1/s")},
            *({"client": name.title(), "connections": 4, "rate": found(rf"^{name} +([\d,]+)")} for name in ("go", "java", "rust"))]


def channel_rates(output: str) -> list[dict]:
    """From the output of clients/bench/channels.py, which must have every client."""
    rows = {name: [float(each.replace(",", "")) for each in figures]
            for name, *figures in re.findall(r"^(\w+) +([\d,]+) +([\d,]+) +([\d.]+)", output, re.MULTILINE)}
    if missing := CLIENTS.keys() - rows.keys():
        raise OSError(f"channels.py has not measured {', '.join(sorted(missing))}:\n{output}")
    return [{"client": title, **dict(zip(("plain", "channel", "ratio"), rows[name], strict=True))} for name, title in CLIENTS.items()]


def peer(results: Results, name: str) -> str:
    """Some benchmarks put the version into a peer's name."""
    return next((each for each in results.distinct("peer") if each.startswith(name)), name)


def mean(values: Iterable[float | None]) -> float | None:
    known = [each for each in values if each]
    return statistics.geometric_mean(known) if known else None


def deployed(results: Results) -> list[str]:
    curves = {name: [Step(*(each[field] for field in Step._fields)) for each in steps] for (name,), steps in results.groups("peer").items()}
    return table(["server", f"requests/s at a p99 of {TARGET_MS} ms", "highest requests/s"], (
        [name, figure((step := best(steps)) and step.achieved), figure(max(each.achieved for each in steps))] for name, steps in curves.items()))


def mixed(results: Results) -> list[str]:
    head = ["added to syncs", "work", "beside", "NexaDB /s", "times MongoDB", "NexaDB p99, ms", "MongoDB p99, ms", "background: times MongoDB"]
    return table(head, (
        [*first, figure(cell.median("rate", peer="NexaDB")), ratio(cell.against("MongoDB")),
         *(number(cell.median("p99", peer=name)) for name in ("NexaDB", "MongoDB")), ratio(cell.against("MongoDB", "background"))]
        for first, cell in results.groups("delay", "work", "beside").items()))


def shapes(results: Results) -> list[str]:
    ratios = results.values("ratio")
    return table(["queries", "median, times MongoDB", "at least twice as fast", "slower", "worst, times MongoDB"], [
        [len(results), ratio(results.median("ratio")), sum(each >= 2 for each in ratios), sum(each < 1 for each in ratios), ratio(min(ratios, default=None))]])


def reports(results: Results) -> list[str]:
    return table(["reports", "queries", "NexaDB, ms", "times MongoDB", "worst, times MongoDB", "times DuckDB"], (
        [SUITES[part], len(suite), number(mean(suite.values("milliseconds"))), ratio(mean(suite.values("MongoDB"))),
         ratio(min(suite.values("MongoDB"), default=None)), ratio(mean(suite.values("DuckDB")))] for (part,), suite in results.groups("part").items()))


def by_connections(results: Results, other: str, title: Callable[[str], str] = str, scale: Callable[[str], float] = lambda _: 1) -> list[str]:
    """A row for each workload. The first columns are for its fewest connections below 16."""
    def cells(what: str, work: Results) -> list[str]:
        fewest = work.where(connections=min(15, *work.values("connections")))
        return [title(what), number(divide(fewest.median("rate", peer="NexaDB"), 1 / scale(what))), ratio(fewest.against(peer(results, other))),
                number(divide(work.median("rate", peer="NexaDB", connections=16), 1 / scale(what))), ratio(work.against(peer(results, other), connections=16))]
    measured = Results(each for each in results if "connections" in each)
    return table(["workload", "NexaDB /s", f"times {other}", "16 connections: NexaDB /s", f"16 connections: times {other}"],
                 (cells(what, work) for (what,), work in measured.groups("what").items()))


def documents(results: Results) -> list[str]:
    return by_connections(results, "MongoDB")


def sizes(runs: dict[str, Results]) -> list[str]:
    return table(["server", "memory or cache, MiB", "data directory, MiB", "of which log", "written by the load"], (
        [name, memory, *(mebibytes(results.median(field, peer=name, what="size")) for field in ("directory", "log")),
         mebibytes(results.median("written", peer=name, what=shop.LOAD))]
        for memory, results in (("2,048", runs["cached"]), ("256", runs["small-cache"])) for name in results.distinct("peer")))


def growth(results: Results) -> list[str]:
    large = results.where(documents=max(results.values("documents")))
    small = results.where(documents=min(results.values("documents")))
    return table(["measure", "result"], [
        *([f"documents/s in the {name} tenth", figure(large.median("rate", tenth=tenth))] for name, tenth in (("second", 2), ("last", 10))),
        ["longest write of the load, s", number(max(large.values("slowest")))],
        ["longest write while the follower joins, s", number(large.median("slowest_joining"))],
        ["until the follower is current, s", number(large.median("joining"))], ["CPU time of a scan, s", number(large.median("scan"))],
        ["the same with a tenth of the orders and of the `memory`, s", number(small.median("scan"))],
        *([f"{name}, MiB", figure(large.median(field, tenth=0))] for name, field in (("written", "written"), ("on disk", "disk"), ("resident at most", "resident")))])


def values(results: Results) -> list[str]:
    return table(["document size, KB", "load", "replacement"], (
        [size, *(figure(runs.median("total", phase=phase), ".2f") for phase in ("load", "replace"))] for (size,), runs in results.groups("kilobytes").items()))


def key_value(results: Results) -> list[str]:
    mixes = Results(each for each in results if each["part"] in grid.MIXES)
    cells = mixes.distinct("cell")
    rows = [(grid.MIXES[part][1], name, [grid.better(mix.where(cell=cell), field) for cell in cells])
            for (part,), mix in mixes.groups("part").items() for field, name in grid.MEASURES.items()]
    return [*table(["mix", "measure", *cells], ([mix, name, *map(ratio, ratios)] for mix, name, ratios in rows)),
            *table(["all cells", "geometric mean"], ([measure, ratio(mean(each for _, name, ratios in rows if name == measure for each in ratios))]
                                                     for measure in grid.MEASURES.values()))]


def engine(results: Results) -> list[str]:
    names = [name for name in results[0] if name not in ("part", "peer", "run", "found", "MB")] if results else []
    return table(["workload", "NexaDB /s", "times RocksDB"], (
        [name, figure(results.median(name, peer="NexaDB")), ratio(results.against("RocksDB", name))] for name in names))


def transactions(results: Results) -> list[str]:
    others = ["MongoDB", "PostgreSQL"]
    return table(["transactions", "NexaDB /s", *(f"times {name}" for name in others)], (
        [load, figure(cell.median("rate", peer="NexaDB")), *(ratio(cell.against(name)) for name in others)] for (load,), cell in results.groups("load").items()))


def text(results: Results) -> list[str]:
    """Each peer is compared on the queries that it has got."""
    library, servers = (results.where(set=name) for name in ("library", "servers"))
    return table(["query", "NexaDB /s", "times tantivy", "times PostgreSQL", "times MongoDB"], (
        [kind, figure(cell.median("rate", peer="NexaDB")), ratio(cell.against("tantivy")),
         *(ratio(servers.against(name, kind=kind)) for name in ("PostgreSQL", "MongoDB"))] for (kind,), cell in library.groups("kind").items()))


def vectors(results: Results) -> list[str]:
    # It needs NumPy, which the tests of this module lack.
    import vector_report

    def rate(engines: Results, prefix: str, column: str) -> float | None:
        """Of the fastest such engine that reaches the recall."""
        chosen = [each for each in engines if each["peer"] == prefix or each["peer"].startswith(f"{prefix}-")]
        return max(filter(None, (vector_report.cell(each["columns"].get(column, []), vector_report.COLUMNS[column][1])[0] for each in chosen)), default=None)

    others = ["hnswlib", "faiss", "pgvector"]
    return table(["embeddings", "search", "NexaDB /s", "with documents /s", *(f"times {name}" for name in others)], (
        [data.split("/")[-1], column, figure(ours := rate(engines, "nexadb", column)), figure(rate(engines, vector_report.DOCUMENTS, column)),
         *(ratio(divide(ours, rate(engines, name, column))) for name in others)]
        for (data,), engines in results.groups("data").items() for column in vector_report.COLUMNS))


def http(results: Results) -> list[str]:
    sides = results.distinct("side")
    return table(["operation", "connections x in flight", *(f"{side} /s" for side in sides[:2])], (
        [*first, *(figure(cell.median("rate", side=side)) for side in sides[:2])] for first, cell in results.groups("operation", "load").items()))


def lag(results: Results) -> list[str]:
    pairs = [(field, name) for field in ("p50", "p99") for name in ("NexaDB", "Redis")]
    return table(["background writes/s", *(f"{name} {field}, µs" for field, name in pairs)], (
        [figure(rate), *(figure(cell.median(field, peer=name)) for field, name in pairs)] for (rate,), cell in results.where(part="lag").groups("rate").items()))


def replicas(results: Results) -> list[str]:
    single = results.median("rate", replicas=1)
    return table(["replicas", "reads/s", "of linear", "leader without writes, % of a core", "leader µs per commit", "bytes sent per write"], (
        [count, figure(runs.median("rate")), figure(runs.median("rate") / single / count, ".2f"), figure(runs.median("leader_percent"), ".2f"),
         *(figure(runs.median(field)) for field in ("microseconds", "sent"))] for (count,), runs in results.groups("replicas").items()))


def indexes(results: Results) -> list[str]:
    count = results.median("documents")
    return by_connections(results, "PostgreSQL", index_report.TITLES.get, lambda what: count if what in index_report.IN_DOCUMENTS else 1)


def imports(results: Results) -> list[str]:
    return table(["tool", "documents/s"], ([what, figure(runs.median("rate"))] for (what,), runs in results.groups("what").items()))


def clients(results: Results) -> list[str]:
    return table(["client", "connections", "reads/s"], ([each["client"], each["connections"], figure(each["rate"])] for each in results))


def channels(results: Results) -> list[str]:
    return table(["client", "bulk writer, documents/s", "channel, documents/s", "ratio"], (
        [each["client"], figure(each["plain"]), figure(each["channel"]), figure(each["ratio"], ".2f")] for each in results))


def tenants(results: Results) -> list[str]:
    def flood(kind: str, runs: Results) -> list[str]:
        (few, many), busiest = (runs.median("all", connections=count) for count in counts), runs.where(connections=counts[1])
        return [FLOODS[kind], figure(few, ".1f"), figure(many, ".1f"), figure(divide(many, few), ".1f"), figure(busiest.median("read"), ".1f")]

    counts, searches = sorted(results.distinct("connections", part="floods")), results.where(part="searches")
    return [*table(["the idle node, % of a core", "resident, MiB"], (
                [figure(each["percent"], ".1f"), figure(each["resident_mebibytes"])] for each in results.where(part="idle"))),
            *table(["the other tenant's requests", *(f"p99 beside {count}, ms" for count in counts), "factor", f"p99 of reads beside {counts[1]}, ms"], (
                flood(kind, runs) for (kind,), runs in results.groups("kind").items())),
            *table(["search", *(f"{count:,} tenants, CPU µs" for count in searches.distinct("tenants"))], (
                [name, *map(figure, runs.values("microseconds"))] for (name,), runs in searches.groups("search").items()))]


def moves(results: Results) -> list[str]:
    return table(["documents", "collections", "indexes of each", "members of each cluster", "move, s", "pause, ms", "longest write, ms", "errors"], (
        [figure(each["documents"]), figure(each["collections"]), each.get("indexes", 0), each["members"], figure(each["seconds"], ".1f"),
         *(figure(each[field]) for field in ("pause", "longest", "errors"))] for each in results))


def clusters(results: Results) -> list[str]:
    single = results.median("rate", clusters=1)
    costs = {"create": "the first write of a new database, ms", "locate": "a client's first read of a database through another cluster, ms",
             "node": "an idle node with 100 clusters listed, % of a core", "etcd": "etcd for each such node, % of a core"}
    return [*table(["clusters", "documents/s", "of linear"], (
                [count, figure(runs.median("rate")), figure(runs.median("rate") / single / count, ".2f")]
                for (count,), runs in results.groups("clusters").items())),
            *table(["cost of the directory", "result"], ([title, number(results.median(field))] for field, title in costs.items()))]


def streams(results: Results) -> list[str]:
    def row(subscribers: int, cell: Results) -> list[str]:
        rates, delays = cell.where(part="throughput"), cell.where(part="latency")
        ours, theirs = (delays.median("p99", peer=name) for name in ("NexaDB", "MongoDB"))
        return [f"{subscribers:,}", number(rates.median("rate", peer="NexaDB")), ratio(rates.against("MongoDB")),
                number(ours), number(theirs), ratio(divide(theirs, ours))]

    rows = (row(subscribers, cell) for (subscribers,), cell in results.groups("subscribers").items() if subscribers)
    memory = ([f"{each['per_connection']:,}", number(each["bytes"])] for each in results.where(part="memory"))
    return [*table(["subscribers", "NexaDB events/s", "times MongoDB", "NexaDB p99, ms", "MongoDB p99, ms", "p99: times better"], rows),
            *table(["idle streams on a connection", "resident bytes a stream"], memory)]


#: The tables that are made of the run with their name.
TABLES: dict[str, Callable[[Results], list[str]]] = {
    "deployed": deployed, "mixed": mixed, "shapes": shapes, "reports": reports, "cached": documents, "small-cache": documents, "growth": growth,
    "values": values, "indexes": indexes, "key-value": key_value, "engine": engine, "transactions": transactions, "vectors": vectors, "text": text,
    "http": http, "import": imports, "streams": streams, "tenants": tenants, "lag": lag, "replicas": replicas, "moves": moves,
    "clusters": clusters, "clients": clients, "channels": channels}


def sections(runs: dict[str, Results]) -> dict[str, list[str]]:
    return {name: render(runs[name]) for name, render in TABLES.items()} | {"sizes": sizes(runs)}
