"""Text searches through the protocol, beside tantivy, PostgreSQL and MongoDB on the same documents.

Measures queries a second for the top 10 with their documents, one query at a time, and the build
time and size of each index. The corpus and the peers' indexes are cached in the output directory.
"""

import math
import statistics

import debian_texts
import options
import text_data
from options import Option
from report import Results, bold, number, table
from runner import Bench, progress, timed, turns
from text_data import CLASSES, Corpus, Query
from text_engines import Engine, Mongo, Nexa, Postgres, Tantivy

ROUNDS = 3
TITLES = {"nexadb": "NexaDB", "tantivy": "tantivy", "postgres": "PostgreSQL", "mongodb": "MongoDB", "baseline": "baseline"}
#: The peers on each set of queries, and the aim for NexaDB's ratio to the fastest of them.
SETS = {"library": (("tantivy",), 0.7), "servers": (("PostgreSQL", "MongoDB"), 3)}
OPTIONS = [
    options.PREPARE,
    Option("--sizes", [100_000, 1_000_000], "numbers of documents; a smoke run uses WordNet alone", quick=[5000]),
    options.subset("--engines", [name for name in TITLES if name != "baseline"], "to measure"),
    Option("--queries", 500, "of each class", quick=20),
    Option("--server-queries", None, "of these for PostgreSQL and MongoDB (100; 30 with a million documents)", type=options.parser_of(1)),
    options.seconds(0.5, quick=0.01),
    Option("--memory", "4GiB", "of the node"),
    options.MONGOD,
    options.BASELINE,
]


def start(bench: Bench, name: str, corpus: Corpus) -> Engine | None:
    if name in ("nexadb", "baseline"):
        return None if bench.options.prepare else Nexa(bench, name)
    if name == "tantivy":
        return Tantivy(bench)
    kind, program = (Postgres, Postgres.find_with_pgvector(bench)) if name == "postgres" else (Mongo, Mongo.find(bench))
    return program and kind(bench, program, corpus)


def overlap(ours: list[list[int]], theirs: list[list[int]]) -> float:
    """The mean share of results that two engines have in common."""
    return statistics.mean(len(set(one) & set(other)) / max(len(one), len(other)) for one, other in zip(ours, theirs, strict=True))


def check(name: str, engine: Engine, queries: list[Query]) -> list[list[int]]:
    """The results of the queries. Ends the run if they cannot be right: each query was drawn from a
    document that it matches. The other servers may miss a few; PostgreSQL, for example, skips words
    between angle brackets."""
    found = engine.found(queries)
    wrong = [(query, ids) for query, ids in zip(queries, found, strict=True)
             if not ids or query.category is not None and any(number % text_data.CATEGORIES != query.category for number in ids)]
    if len(wrong) > (len(queries) // 10 if name in SETS["servers"][0] else 0):
        raise OSError(f"{name} returned wrong results for {len(wrong)} queries, such as {wrong[0]}")
    return found


def measure(bench: Bench, engines: dict[str, Engine], corpus: Corpus) -> None:
    """The servers take up to a second for a query, so they get only the first queries of each
    class, and the node is measured on that set too."""
    given, size = bench.options, len(corpus.bodies)
    counts = {"library": given.queries, "servers": min(given.queries, given.server_queries or max(30, 10_000_000 // size))}
    members = {name: [engine for engine in engines if engine == "NexaDB" or engine in others] for name, (others, _) in SETS.items()}
    members["library"] += ["baseline"] * ("baseline" in engines)
    if members["servers"] == ["NexaDB"]:
        members["servers"] = []
    for kind in CLASSES:
        for name in SETS:
            queries, found, passes = text_data.queries(corpus.bodies, kind, counts[name]), {}, {}
            # The check is also the warm-up.
            for engine in members[name]:
                seconds, found[engine] = timed(check, engine, engines[engine], queries)
                passes[engine] = math.ceil(given.seconds / seconds)
            common = overlap(found["NexaDB"], found["tantivy"]) if found.keys() >= {"NexaDB", "tantivy"} else None
            for _, engine in turns(members[name], ROUNDS):
                bench.keep({"documents": size, "queries": len(queries), "overlap": common}, set=name, kind=kind, peer=engine,
                           rate=engines[engine].rate(queries, passes[engine]))


def comparison(results: Results, aim: float) -> list[str]:
    engines, has_overlap, rows = results.distinct("peer"), bool(results.values("overlap")), []
    peers = [engine for engine in engines[1:] if engine != "baseline"]
    has_ratio, has_baseline = engines[0] == "NexaDB" and bool(peers), "baseline" in engines
    for (kind,), cell in results.groups("kind").items():
        rows.append([kind, *(number(cell.median("rate", peer=engine)) for engine in engines),
                     *([bold(min(map(cell.against, peers)), ",.2f")] if has_ratio else []),
                     *([number(cell.against("baseline"))] if has_baseline else []),
                     *([f"{cell.median('overlap'):.2f}"] if has_overlap else [])])
    return table([f"{results[0]['documents']:,} documents, {results[0]['queries']} queries a class", *engines,
                  *[f"ratio{' to the faster' * (len(peers) > 1)} (aim {aim})"] * has_ratio, *["times baseline"] * has_baseline,
                  *["overlap of the top 10"] * has_overlap], rows)


def run(bench: Bench) -> None:
    for size in bench.options.sizes:
        corpus, engines = text_data.corpus(size, bench.output, ["wordnet-base"] if bench.quick else list(debian_texts.SOURCES)), {}
        with bench.scope():
            for name in [*bench.options.engines, *["baseline"] * bool(bench.options.baseline)]:
                if engine := start(bench, name, corpus):
                    engine.load(corpus)
                    engines[TITLES[name]] = engine
                    progress(f"  {name} is ready with {size:,} documents")
            if bench.options.prepare:
                continue
            measure(bench, engines, corpus)
            for (name,), results in bench.results.where(documents=size).groups("set").items():
                bench.write(comparison(results, SETS[name][1]))
            for name, engine in engines.items():
                bench.keep(documents=size, peer=name, build_seconds=engine.build_seconds, index_bytes=engine.index_bytes())
        mebibytes = sum(len(body.encode()) for body in corpus.bodies) / 2**20
        bench.write(table([f"{size:,} documents, {mebibytes:,.0f} MiB of text", "build, s", "index, MiB"], (
            [index["peer"], f"{index['build_seconds']:.1f}", f"{index['index_bytes'] / 2**20:,.1f}"] for index in bench.results[-len(engines):])))
