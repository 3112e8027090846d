#!/usr/bin/env python3
"""Vector searches through the protocol, beside hnswlib, faiss and pgvector on the same vectors.

Measures queries a second at a given recall of the 10 nearest, with and without filters, and the
build time and size of each index. Embeddings, exact results and the peers' indexes are cached in
the output directory. Results go to vectors.md and vectors.json there.
"""
import argparse
import contextlib
import functools
import json
import pathlib
import signal
import sys
import tempfile

import compare
import peers
import search_servers
import vector_data
import vector_report
import vector_upkeep
from cache import note
from vector_data import MODELS, QUERIES, Data
from vector_engine import Engine, bracket
from vector_libraries import Faiss, Hnswlib
from vector_report import COLUMNS, NODES
from vector_servers import Nexa, Pgvector

ROOT = pathlib.Path(__file__).resolve().parents[2]
ENGINES = ["nexadb", "hnswlib", "faiss-fastscan", "faiss-hnsw", "faiss-ivf", "pgvector-hnsw", "pgvector-ivf"]
PARTS = ["filters", "levels", "restart", "replace", "paced"]
ROUNDS = 3


class Comparison:
    """All engines on one data set. They are open together and take turns within each round, so
    that a drift of the machine's speed affects them alike."""

    def __init__(self, options: argparse.Namespace, data: Data):
        self.options, self.data = options, data
        self.columns = {name: column for name, column in COLUMNS.items() if column[0] is None or "filters" in options.parts}
        self.engines: dict[str, Engine] = {}
        self.results: dict[str, dict] = {}

    def add(self, name: str, directory: pathlib.Path, stack: contextlib.ExitStack) -> None:
        options = self.options
        if name == "hnswlib":
            engine: Engine = Hnswlib(self.data, options.threads)
        elif name.startswith("faiss"):
            engine = Faiss(self.data, options.threads, name.removeprefix("faiss-"))
        else:
            server = (Nexa(getattr(options, name), directory / name, options.memory, self.data, options.replay) if name in NODES
                      else Pgvector(options.postgres, "hnsw" if name.endswith("hnsw") else "ivfflat", self.data, options.replay))
            stack.callback(server.stop)
            server.load()
            engine = server
        self.engines[name] = engine
        self.results[name] = {
            "build_seconds": engine.build_seconds, "bytes_each": engine.byte_count / len(self.data.vectors),
            "columns": {column: self.brackets(engine, filter_name, target) for column, (filter_name, target, _) in self.columns.items()
                        if filter_name is None or engine.has_filters}}
        note(f"  {name} is ready")

    @staticmethod
    def brackets(engine: Engine, filter_name: str | None, target: float) -> list[list[dict]]:
        """The points to measure: those around the target in each series that reaches it, or else
        the one with the best recall."""
        found = []
        for series, efforts in engine.series.items():
            recall = functools.partial(engine.recall, series, filter_name=filter_name)
            found.append([{"series": series, "effort": effort, "recall": recall(effort), "rates": []} for effort in bracket(efforts, recall, target)])
        return [points for points in found if points[-1]["recall"] >= target] or [max(found, key=lambda points: points[-1]["recall"])]

    def measure(self) -> None:
        for number in range(ROUNDS):
            note(f"  round {number + 1} of {ROUNDS}")
            # A slow engine gets through few queries in one load, so each round starts elsewhere.
            order = [(query + number * QUERIES // ROUNDS) % QUERIES for query in range(QUERIES)]
            for column, (filter_name, _, _) in self.columns.items():
                for name, engine in self.engines.items():
                    for points in self.results[name]["columns"].get(column, []):
                        for point in points:
                            point["rates"].append(engine.rate(point["series"], point["effort"], filter_name, order, self.options.seconds))
            for name, engine in self.engines.items():
                if isinstance(engine, Nexa) and "levels" in self.options.parts:
                    self.measure_levels(engine, order, self.results[name].setdefault("levels", {}))

    def measure_levels(self, node: Nexa, order: list[int], levels: dict) -> None:
        seconds = self.options.seconds
        for level in node.LEVELS:
            own = levels.setdefault(level, {"recall": node.recall("level", level, None), "single": [], "parallel": [], "batched": []})
            own["single"].append(node.rate("level", level, None, order, seconds))
            own["parallel"].append(node.rate("level", level, None, order, seconds, connections=16))
            own["batched"].append(node.batched_rate(level, 50, seconds))

    def measure_upkeep(self) -> None:
        """Comes last, because it changes the documents. The baseline takes no part."""
        node, parts = self.engines.get("nexadb"), self.options.parts
        if not isinstance(node, Nexa):
            return
        replacement = vector_upkeep.Replacement(node, self.options.seconds)
        paces = [pace for part, pace in (("replace", None), ("paced", self.options.pace)) if part in parts]
        self.results["nexadb"]["replacements"] = [replacement.run(pace) for pace in paces]
        if "restart" in parts:
            self.results["nexadb"]["restart"] = vector_upkeep.restart(node)


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quick", action="store_true", help="a smoke run: shows that it works, measures nothing")
    parser.add_argument("--prepare", action="store_true", help="only fill the cache, so that a later run only measures")
    parser.add_argument("--data", "--sizes", help=f"comma-separated: {' and '.join(MODELS)} (the default) for embeddings of WordNet's definitions, "
                        "COUNTxDIMENSIONS for synthetic vectors, or a .npy file")
    parser.add_argument("--engines", default=",".join(ENGINES), help=f"of {', '.join(ENGINES)}")
    parser.add_argument("--parts", default=",".join(PARTS), help=f"besides plain searches: {', '.join(PARTS)}, or none")
    parser.add_argument("--seconds", type=float, help="length of a load (0.2); each figure is the median of three")
    parser.add_argument("--pace", type=int, default=5000, help="updates a second in the part `paced` (5000)")
    parser.add_argument("--memory", default="4GiB", help="of the node")
    parser.add_argument("--threads", type=int, default=2, help="that build the indexes of the libraries")
    parser.add_argument("--nexadb", default=str(ROOT / ".build/release/nexadb"))
    parser.add_argument("--baseline", type=compare.executable, help="another nexadb binary to measure in the same rounds")
    parser.add_argument("--output", type=pathlib.Path, default=ROOT / ".bench", help="for results, cache and scratch data; on a real disk")
    options = parser.parse_args()
    options.engines, options.parts = options.engines.split(","), options.parts.split(",")
    if unknown := (set(options.engines) - set(ENGINES)) | (set(options.parts) - {*PARTS, "none"}):
        parser.error(f"no such engine or part: {', '.join(sorted(unknown))}")
    if options.baseline:
        options.engines.insert(1, "baseline")
    if options.prepare:
        options.engines = [name for name in options.engines if name not in NODES]
    options.seconds = options.seconds or (0.02 if options.quick else 0.2)
    options.data = options.data or ("12000x32" if options.quick else ",".join(MODELS))
    return options


def find_programs(options: argparse.Namespace) -> None:
    """Builds the load generator and finds pgvector."""
    options.output.mkdir(parents=True, exist_ok=True)
    options.replay = peers.compile_c("replay", options.output)
    others = [name for name in options.engines if not name.startswith("pgvector")]
    if others != options.engines:
        options.postgres = search_servers.postgres_programs(options.output, not options.quick)
        if not options.postgres:
            note("without pgvector: a full run installs it where there is micromamba")
            options.engines = others


def main() -> None:
    # Stops the servers when this run is terminated.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("interrupted"))
    options = arguments()
    find_programs(options)
    results, lines = {}, ["# Vector searches, queries a second", "", *compare.describe([])]
    for name in options.data.split(","):
        note(name)
        comparison = Comparison(options, vector_data.load(name, options.output))
        for filter_name, _, _ in comparison.columns.values():
            comparison.data.truth(filter_name)
        with tempfile.TemporaryDirectory(prefix="data-", dir=options.output) as directory, contextlib.ExitStack() as stack:
            for engine in options.engines:
                comparison.add(engine, pathlib.Path(directory), stack)
            if options.prepare:
                continue
            comparison.measure()
            comparison.measure_upkeep()
        results[name] = comparison.results
        title = "{}, {:,} x {}".format(pathlib.Path(name).name if name in MODELS or name.endswith(".npy") else "synthetic", *comparison.data.vectors.shape)
        lines += vector_report.tables(title, comparison.results)
        (options.output / "vectors.json").write_text(json.dumps(results, indent=1))
        (options.output / "vectors.md").write_text("\n".join(lines))
    if results:
        print("\n".join(lines))


if __name__ == "__main__":
    main()
