#!/usr/bin/env python3
"""Runs one benchmark: run.py NAME [OPTIONS]. `run.py NAME --help` describes it.

A benchmark is a module with its `OPTIONS` and a function `run(bench)`, which states the workload
and returns a true value if a check failed. The rest is shared:

    options.py      the command line
    runner.py       the state of a run, the lifetime of its servers, the loop of paired rounds
    systems/        one adapter per system
    generators.py   the load generators
    report.py       results and their tables; chart.py has the SVG elements
"""

import importlib
import signal
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "e2e"))
import options  # noqa: E402
from runner import Bench  # noqa: E402

#: The module and the title of each benchmark.
BENCHMARKS = {
    "compare": ("compare", "NexaDB beside MongoDB, Redis, Valkey and RocksDB"),
    "backups": ("backups", "WAL archiving and restores"),
    "clusters": ("clusters", "Writes of one and four clusters in a directory"),
    "deployed": ("deployed", "A cluster with TLS, users and slow syncs, beside MongoDB"),
    "growth": ("growth", "A load of 20 million orders, a scan and a new follower"),
    "http": ("http_binary", "HTTP against the binary protocol"),
    "import": ("import_export", "Import and export beside Redis and PostgreSQL"),
    "indexes": ("indexes", "Indexes beside PostgreSQL"),
    "mixed": ("mixed", "Point requests under background load, beside MongoDB"),
    "moves": ("moves", "The pause of a move between clusters"),
    "page": ("page", "The runs of docs/reference/benchmarks.md, whose figures it rewrites"),
    "replicas": ("replicas", "Reads of one and six replicas, and the leader's cost"),
    "replication": ("replication", "Replication beside Redis, PostgreSQL and MongoDB"),
    "reports": ("reports", "Reports beside MongoDB and DuckDB"),
    "scaling": ("scaling", "Operators on N and 10 N documents"),
    "shapes": ("shapes", "Query shapes beside MongoDB"),
    "soak": ("soak", "Throughput, latency, memory and disk under churn"),
    "stages": ("stages", "Joins, windows and writing pipelines beside MongoDB"),
    "streams": ("streams", "Change streams beside MongoDB"),
    "tenants": ("tenants", "Ten thousand tenants: an idle node, floods and filtered searches"),
    "text": ("text_search", "Text searches beside tantivy, PostgreSQL and MongoDB, queries a second"),
    "tracing": ("tracing", "The cost of the slow-query log and of traces"),
    "transactions": ("transactions", "Transactions beside MongoDB and PostgreSQL"),
    "values": ("values", "Write amplification of documents of 10 to 500 KB"),
    "vectors": ("vectors", "Vector searches beside hnswlib, faiss and pgvector, queries a second"),
}


def main(name: str = "", *arguments: str) -> int | str:
    if name not in BENCHMARKS:
        print(__doc__, *(f"  {each:13} {title}" for each, (_, title) in BENCHMARKS.items()), sep="\n")
        return 0 if name in ("-h", "--help") else 2
    module_name, title = BENCHMARKS[name]
    module = importlib.import_module(module_name)
    bench = Bench(name, title, options.parse(f"run.py {name}", module, arguments))
    # Unwinds the stack, which stops the servers.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        with bench.cleanup:
            has_failed = module.run(bench)
    except OSError as error:
        return f"{error}\nThe servers' logs are in {bench.output}."
    except KeyboardInterrupt:
        return "interrupted"
    if bench.lines:
        print(bench.text())
    return int(bool(has_failed))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
