#!/usr/bin/env python3
"""Vector searches by a vector index through the protocol, beside hnswlib, faiss and pgvector on the same vectors in one run: queries a
second at a recall of the 10 nearest, with filters too, and time and size of the index. For the node also: a restart, memory,
replaced vectors, and searches beside writes. Results go to .bench/vectors.md and .bench/vectors.json.
"""
import argparse
import contextlib
import json
import pathlib
import signal
import statistics
import sys
import tempfile
import time

import compare
import numpy as np
import peers
import vector_data
import vector_report
from vector_data import Data
from vector_libraries import Faiss, Hnswlib, Library
from vector_report import FILTERS, RECALLS
from vector_servers import Nexa, Pgvector

ROOT = pathlib.Path(__file__).resolve().parents[2]
ENGINES = ["nexadb", "hnswlib", "faiss-hnsw", "faiss-ivf", "pgvector-hnsw", "pgvector-ivf"]
PARTS = ["filters", "restart", "replace", "writes"]
#: Updates a second of the part `writes`.
WRITES = 500
#: Queries of which the recall is taken, without and with a filter.
CHECKED, CHECKED_FILTERED = 500, 100
Engine = Nexa | Pgvector | Library


class Comparison:
    def __init__(self, options: argparse.Namespace, data: Data, directory: pathlib.Path):
        self.options, self.data, self.directory = options, data, directory
        self.filters = {"all": None, **(FILTERS if "filters" in options.parts else {})}
        self.truths = {below: data.truth(data.selected(below)) for below in self.filters.values()}
        self.engines: dict[str, dict] = {}
        self.upkeep: list[list[str]] = []

    def run(self) -> None:
        for name in self.options.engines:
            with contextlib.ExitStack() as stack:
                engine = self.make(name, stack)
                self.engines[name] = {"build_seconds": engine.build_seconds}
                for part, below in self.filters.items():
                    if below is None or engine.has_filters:
                        self.engines[name][part] = self.curve(engine, below, f"{name}, {part}")
                if isinstance(engine, Nexa) and "restart" in self.options.parts:
                    self.restart(engine)
                self.engines[name]["bytes_each"] = engine.byte_count / len(self.data.vectors)
                if isinstance(engine, Nexa) and "replace" in self.options.parts:
                    self.replace(engine)
                if isinstance(engine, Nexa) and "writes" in self.options.parts:
                    self.beside_writes(engine)

    def make(self, name: str, stack: contextlib.ExitStack) -> Engine:
        options, is_graph = self.options, name.endswith("hnsw")
        if name == "nexadb":
            node = Nexa(options.nexadb, self.directory / name, options.memory, options.replay)
            stack.callback(node.stop)
            node.fill(self.data)
            return node
        if name.startswith("pgvector"):
            server = Pgvector(options.postgres, self.directory / name, is_graph, options.replay)
            stack.callback(server.stop)
            server.load(self.data)
            return server
        return Hnswlib(self.data, options.threads) if name == "hnswlib" else Faiss(self.data, options.threads, is_graph)

    def rate(self, engine: Engine, effort: object, below: int | None = None, **load: int) -> float:
        return statistics.median(engine.rate(self.data.queries, effort, below, self.options.seconds, **load) for _ in range(3))

    def curve(self, engine: Engine, below: int | None, title: str) -> list[dict]:
        """Recall with more and more effort until it is enough, and the rates of the efforts around each of `RECALLS`."""
        count, aims = (CHECKED, RECALLS) if below is None else (CHECKED_FILTERED, RECALLS[:1])
        is_node = isinstance(engine, Nexa)
        is_whole = is_node and below is None
        if isinstance(engine, Nexa) and below is not None:
            self.first_use(engine, below)
        points = []
        for effort in engine.efforts:
            recall = vector_data.recall(engine.found(self.data.queries[:count], effort, below), self.truths[below][:count])
            points.append({"effort": effort, "recall": recall})
            if recall >= aims[-1] and not is_whole:
                break
        while len(points) > 1 and points[1]["recall"] < aims[0] and not is_whole:
            del points[0]
        for point in points:
            point["rate"] = self.rate(engine, point["effort"], below)
            if is_node:
                point["parallel"] = self.rate(engine, point["effort"], below, connections=16)
                point["batched"] = self.rate(engine, point["effort"], below, batch=50)
            note(f"  {title:22} {point['effort']!s:9} recall {point['recall']:.3f} {point['rate']:>9,.0f}/s")
        return points

    def first_use(self, node: Nexa, below: int) -> None:
        """What a filter costs before the node has cached its matches."""
        name = next(name for name, bound in FILTERS.items() if bound == below)
        rate = self.rate(node, "balanced", below, is_new=True)
        self.upkeep.append([f"filter {name} that does not come again", f"{rate:,.0f} queries/s"])
        self.upkeep.append([f"filter {name} is cached after", f"{node.warm(self.data.queries, below):.1f} s"])

    def beside_writes(self, node: Nexa) -> None:
        for name, below in self.filters.items():
            if below is not None:
                node.warm(self.data.queries, below)
            with node.writing(self.data, WRITES):
                self.upkeep.append([f"{name}, beside {WRITES} updates/s", f"{self.rate(node, 'balanced', below):,.0f} queries/s"])

    def restart(self, node: Nexa) -> None:
        self.upkeep.append([f"resident MiB with --memory {self.options.memory}", f"{node.resident_bytes() >> 20:,}, at most {node.peak_bytes() >> 20:,}"])
        for how in (signal.SIGKILL, signal.SIGTERM):
            node.process.send_signal(how)
            node.process.wait()
            node.stop()
            begin = time.monotonic()
            node.start()
            node.found(self.data.queries[:1], "balanced", None)
            self.upkeep.append([f"start to first result after {how.name}", f"{time.monotonic() - begin:.2f} s"])

    def replace(self, node: Nexa) -> None:
        """Half of the documents get, in random order, the vector of another one with some noise."""
        rng = np.random.default_rng(vector_data.SEED)
        vectors = self.data.vectors.copy()
        numbers = rng.permutation(len(vectors))[:len(vectors) // 2]
        moved = vectors[np.roll(numbers, 1)]
        moved += rng.standard_normal(moved.shape, dtype=np.float32) * (0.1 / vectors.shape[1] ** 0.5)
        vectors[numbers] = moved / np.linalg.norm(moved, axis=1, keepdims=True)
        changed = Data(vectors, self.data.queries)
        truth = changed.truth()
        node.replace(changed, numbers)
        rates = [node.rate(changed.queries, "balanced", None, self.options.seconds) for _ in range(4)]
        self.upkeep.append(["half of the vectors replaced, four loads from then on", "; ".join(f"{rate:,.0f}" for rate in rates) + " queries/s"])
        for state, change in [("the same when the node is at rest", node.rest), ("a new index of them", node.rebuild)]:
            change()
            recall = vector_data.recall(node.found(changed.queries, "balanced", None), truth)
            self.upkeep.append([state, f"recall {recall:.3f}, {self.rate(node, 'balanced'):,.0f} queries/s"])


def note(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quick", action="store_true", help="a smoke run: shows that it works, measures nothing")
    parser.add_argument("--sizes", help="vectors x dimensions, such as 100000x128, or a .npy file; commas between several")
    parser.add_argument("--engines", default=",".join(ENGINES), help=f"of {', '.join(ENGINES)}")
    parser.add_argument("--parts", default=",".join(PARTS), help=f"besides plain searches: {', '.join(PARTS)}, or none")
    parser.add_argument("--seconds", type=float, help="length of a load (0.4); each figure is the median of three")
    parser.add_argument("--memory", default="4GiB", help="of the node")
    parser.add_argument("--threads", type=int, default=2, help="that build the indexes of the libraries")
    parser.add_argument("--nexadb", default=str(ROOT / ".build/release/nexadb"))
    parser.add_argument("--output", type=pathlib.Path, default=ROOT / ".bench", help="for results and scratch data; on a real disk")
    options = parser.parse_args()
    options.engines, options.parts = options.engines.split(","), options.parts.split(",")
    if unknown := (set(options.engines) - set(ENGINES)) | (set(options.parts) - {*PARTS, "none"}):
        parser.error(f"no such engine or part: {', '.join(sorted(unknown))}")
    options.seconds = options.seconds or (0.03 if options.quick else 0.4)
    options.sizes = options.sizes or ("12000x32" if options.quick else "100000x128,1000000x128,100000x768")
    return options


def prepare(options: argparse.Namespace) -> None:
    """Builds the load generator and finds pgvector."""
    options.output.mkdir(parents=True, exist_ok=True)
    options.replay = peers.compile_c("replay", options.output)
    others = [name for name in options.engines if not name.startswith("pgvector")]
    if others == options.engines:
        return
    if postgres := peers.from_conda(options.output / "pgvector", "postgres", ["postgresql", "pgvector"], not options.quick):
        options.postgres = pathlib.Path(postgres).parent
    else:
        note("without pgvector: a full run installs it where there is micromamba")
        options.engines = others


def main() -> None:
    # Servers are stopped on the way out, also when this run is.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("interrupted"))
    options = arguments()
    prepare(options)
    results, lines = {}, ["# Vector searches, queries a second", "", *compare.machine({}), ""]
    for size in options.sizes.split(","):
        note(f"{size}: vectors and exact answers ...")
        data = vector_data.read(size) if size.endswith(".npy") else vector_data.make(*map(int, size.split("x")))
        with tempfile.TemporaryDirectory(prefix="data-", dir=options.output) as directory:
            # PostgreSQL's own user must reach its data.
            pathlib.Path(directory).chmod(0o755)
            comparison = Comparison(options, data, pathlib.Path(directory))
            comparison.run()
        results[size] = {"engines": comparison.engines, "upkeep": comparison.upkeep}
        lines += vector_report.tables("{:,} x {}".format(*data.vectors.shape), comparison.engines, comparison.upkeep)
        (options.output / "vectors.json").write_text(json.dumps(results, indent=1))
        (options.output / "vectors.md").write_text("\n".join(lines))
    print("\n".join(lines))


if __name__ == "__main__":
    main()
