"""Vector searches through the protocol, beside hnswlib, faiss and pgvector on the same vectors.

Measures queries a second at a given recall of the 10 nearest, with and without filters, and the
build time and size of each index. The node returns ids and scores, as the libraries do; a second
row has it return whole documents. Embeddings, exact results and the peers' indexes are cached in
the output directory.
"""

import functools
import importlib.metadata
from pathlib import Path

import options
import vector_data
import vector_report
import vector_upkeep
from options import Option
from runner import Bench, in_turn, progress
from vector_data import MODELS, QUERIES, Data
from vector_engine import Engine, bracket
from vector_libraries import Faiss, Hnswlib
from vector_report import COLUMNS, DOCUMENTS, NODES
from vector_servers import Nexa, Pgvector

ENGINES = ["nexadb", "hnswlib", "faiss-fastscan", "faiss-hnsw", "faiss-ivf", "pgvector-hnsw", "pgvector-ivf"]
ROUNDS = 3
OPTIONS = [
    options.PREPARE,
    Option("--data --sizes", list(MODELS), "models that embed WordNet's definitions, COUNTxDIMENSIONS for synthetic vectors, or .npy files",
           quick=["12000x32"]),
    options.subset("--engines", ENGINES, "to measure"),
    options.subset("--parts", ["filters", "levels", "restart", "replace", "paced"], "besides plain searches"),
    options.seconds(0.2, quick=0.02),
    Option("--pace", 5000, "updates a second in the part `paced`"),
    Option("--memory", "4GiB", "of the node"),
    Option("--threads", 2, "that build the indexes of the libraries"),
    options.BASELINE,
]


class Comparison:
    """All engines on one data set. They are open together and take turns within each round."""

    def __init__(self, bench: Bench, data: Data):
        self.bench, self.options, self.data = bench, bench.options, data
        self.columns = {name: column for name, column in COLUMNS.items() if column[0] is None or "filters" in self.options.parts}
        self.engines: dict[str, Engine] = {}
        self.results: dict[str, dict] = {}

    def add(self, name: str) -> None:
        if name == "hnswlib":
            engine: Engine = Hnswlib(self.data, self.options.threads)
        elif name.startswith("faiss"):
            engine = Faiss(self.data, self.options.threads, name.removeprefix("faiss-"))
        elif name in NODES:
            (engine := Nexa(self.bench, name, self.data)).load()
        elif program := Pgvector.find_with_pgvector(self.bench):
            (engine := Pgvector(self.bench, program, "hnsw" if name.endswith("hnsw") else "ivfflat", self.data)).load()
        else:
            return
        self.include(name, engine)
        if isinstance(engine, Nexa) and name == "nexadb":
            self.include(DOCUMENTS, engine.with_documents())
        progress(f"  {name} is ready")

    def include(self, name: str, engine: Engine) -> None:
        self.engines[name] = engine
        self.results[name] = {
            "build_seconds": engine.build_seconds, "bytes_each": engine.byte_count / len(self.data.vectors),
            "columns": {column: self.brackets(engine, filter_name, target) for column, (filter_name, target, _) in self.columns.items()
                        if filter_name is None or engine.has_filters}}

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
            progress(f"  round {number + 1} of {ROUNDS}")
            # A slow engine gets through few queries in one load, so each round starts elsewhere.
            order = [(query + number * QUERIES // ROUNDS) % QUERIES for query in range(QUERIES)]
            for column, (filter_name, _, _) in self.columns.items():
                for name, engine in in_turn(list(self.engines.items()), number):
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


def run(bench: Bench) -> None:
    names = bench.options.engines
    for package in ("hnswlib", "faiss-cpu"):
        bench.note(f"{package} {importlib.metadata.version(package)}", "versions")
    if bench.options.baseline:
        names.insert(1, "baseline")
    for source in bench.options.data:
        progress(source)
        comparison = Comparison(bench, vector_data.load(source, bench.output))
        for filter_name, _, _ in comparison.columns.values():
            comparison.data.truth(filter_name)
        with bench.scope():
            for name in names:
                if not (bench.options.prepare and name in NODES):
                    comparison.add(name)
            if bench.options.prepare:
                continue
            comparison.measure()
            comparison.measure_upkeep()
        bench.results += [{"data": source, "peer": name, **result} for name, result in comparison.results.items()]
        title = Path(source).name if source in MODELS or source.endswith(".npy") else "synthetic"
        bench.write(vector_report.tables("{}, {:,} x {}".format(title, *comparison.data.vectors.shape), comparison.results))
