#!/usr/bin/env python3
"""Text searches through the protocol, beside tantivy, PostgreSQL and MongoDB on the same documents.

Measures queries a second for the top 10 with their documents, one query at a time, and the build
time and size of each index. The corpus and the peers' indexes are cached in the output directory.
Results go to text.md and text.json there.
"""
import argparse
import contextlib
import json
import math
import pathlib
import signal
import statistics
import sys
import tempfile
import time

import compare
import debian_texts
import peers
import search_servers
import text_data
import text_report
from cache import note
from text_data import CLASSES, Corpus, Query
from text_engines import Engine, Mongo, Nexa, Postgres, Tantivy
from text_report import SETS, TITLES

ROOT = pathlib.Path(__file__).resolve().parents[2]
ROUNDS = 3


def start(name: str, corpus: Corpus, options: argparse.Namespace, stack: contextlib.ExitStack) -> Engine:
    if name == "tantivy":
        return Tantivy(options.output)
    if name == "nexadb":
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="data-", dir=options.output))
        server: Nexa | Postgres | Mongo = Nexa(options.nexadb, pathlib.Path(directory) / name, options.memory, options.replay)
    elif name == "postgres":
        server = Postgres(options.postgres, corpus, options.output, options.replay)
    else:
        server = Mongo(options.mongodb, corpus, options.output, options.replay)
    stack.callback(server.stop)
    return server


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
        sys.exit(f"{name} returned wrong results for {len(wrong)} queries, such as {wrong[0]}")
    return found


def measure(engines: dict[str, Engine], corpus: Corpus, options: argparse.Namespace) -> dict:
    """The servers take up to a second for a query, so they get only the first queries of each class,
    and the node is measured on that set too. Engines take turns within each round, so that a drift
    of the machine's speed affects them alike."""
    counts = {"library": options.queries, "servers": min(options.queries, options.server_queries or max(30, 10_000_000 // len(corpus.bodies)))}
    members = {name: [engine for engine in engines if engine == "nexadb" or engine in others] for name, (others, _) in SETS.items()}
    if members["servers"] == ["nexadb"]:
        members["servers"] = []
    result: dict = {"queries": counts, "rates": {name: {engine: {} for engine in members[name]} for name in SETS}, "overlaps": {}}
    loads = []
    for kind in CLASSES:
        note(f"  checking and warming up: {kind}")
        queries, found = text_data.queries(corpus.bodies, kind, options.queries), {}
        for name in SETS:
            for engine in members[name]:
                begin = time.monotonic()
                found[name, engine] = check(engine, engines[engine], queries[:counts[name]])
                passes = math.ceil(options.seconds / (time.monotonic() - begin))
                loads.append((engines[engine], queries[:counts[name]], passes, result["rates"][name][engine].setdefault(kind, [])))
        if {"nexadb", "tantivy"} <= set(engines):
            result["overlaps"][kind] = overlap(found["library", "nexadb"], found["library", "tantivy"])
    for number in range(ROUNDS):
        note(f"  round {number + 1} of {ROUNDS}")
        for engine, queries, passes, rates in loads:
            rates.append(engine.rate(queries, passes))
    return result


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quick", action="store_true", help="a smoke run on WordNet alone: shows that it works, measures nothing")
    parser.add_argument("--prepare", action="store_true", help="only fill the cache, so that a later run only measures")
    parser.add_argument("--sizes", help="numbers of documents, comma-separated (100000,1000000)")
    parser.add_argument("--engines", default=",".join(TITLES), help=f"of {', '.join(TITLES)}")
    parser.add_argument("--queries", type=compare.positive, help="of each class (500)")
    parser.add_argument("--server-queries", type=compare.positive, help="of these for PostgreSQL and MongoDB (100; 30 with a million documents)")
    parser.add_argument("--seconds", type=float, help="a load repeats its queries for about this long (0.5); each figure is the median of three")
    parser.add_argument("--memory", default="4GiB", help="of the node")
    parser.add_argument("--nexadb", default=str(ROOT / ".build/release/nexadb"))
    parser.add_argument("--output", type=pathlib.Path, default=ROOT / ".bench", help="for results, cache and scratch data; on a real disk")
    options = parser.parse_args()
    if unknown := set(options.engines.split(",")) - set(TITLES):
        parser.error(f"no such engine: {', '.join(sorted(unknown))}")
    options.engines = [name for name in TITLES if name in options.engines.split(",") and not (options.prepare and name == "nexadb")]
    options.sizes = [int(size) for size in (options.sizes or ("5000" if options.quick else "100000,1000000")).split(",")]
    options.queries = options.queries or (20 if options.quick else 500)
    options.seconds = options.seconds or (0.01 if options.quick else 0.5)
    return options


def find_programs(options: argparse.Namespace) -> None:
    """Builds the load generator and finds the servers. MongoDB is conda-forge's release build."""
    options.output.mkdir(parents=True, exist_ok=True)
    options.replay = peers.compile_c("replay", options.output)
    options.postgres = search_servers.postgres_programs(options.output, "postgres" in options.engines and not options.quick)
    options.mongodb = peers.from_conda(peers.prefix("release-mongod", options.output), "mongod", [peers.PACKAGES["release-mongod"]],
                                       "mongodb" in options.engines and not options.quick)
    for name in ("postgres", "mongodb"):
        if name in options.engines and not getattr(options, name):
            note(f"without {TITLES[name]}: a full run installs it where there is micromamba")
            options.engines.remove(name)


def main() -> None:
    # Stops the servers when this run is terminated.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("interrupted"))
    options = arguments()
    find_programs(options)
    results, lines = {}, []
    for size in options.sizes:
        note(f"{size:,} documents")
        corpus = text_data.corpus(size, options.output, ["wordnet-base"] if options.quick else list(debian_texts.SOURCES))
        with contextlib.ExitStack() as stack:
            engines = {}
            for name in options.engines:
                engines[name] = start(name, corpus, options, stack)
                engines[name].load(corpus)
                note(f"  {name} is ready")
            if options.prepare:
                continue
            result = results[size] = measure(engines, corpus, options)
            result["text_bytes"] = sum(len(body.encode()) for body in corpus.bodies)
            result["indexes"] = {name: {"build_seconds": engine.build_seconds, "bytes": engine.index_bytes()} for name, engine in engines.items()}
        lines = lines or ["# Text searches, queries a second", "", *compare.describe([each.version for each in engines.values() if each.version])]
        lines += text_report.tables(f"{size:,} documents", results[size])
        (options.output / "text.json").write_text(json.dumps(results, indent=1))
        (options.output / "text.md").write_text("\n".join(lines))
    if results:
        print("\n".join(lines))


if __name__ == "__main__":
    main()
