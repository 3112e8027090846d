"""Loads large documents with scattered keys into a node with default settings, replaces as many at
random, and accounts for the bytes written until the node is idle. The documents do not compress, so
each figure is a write amplification.
"""

import random

import production
from options import Option
from report import table
from runner import Bench, timed
from systems import Nexa

from rig import wire
from rig.node import metric

KILOBYTES = (10, 100, 500)
BATCH_KILOBYTES = 1000
CAUSES = {"WAL": "log", "flushes": "flush", "compactions": "compaction_written"}
OPTIONS = [Option("--megabytes", 3000, "of documents of each size", quick=2)]


def written(node: Nexa) -> dict[str, float]:
    causes = {cause: metric(node.node, f"nexadb_engine_{name}_bytes_total") for cause, name in CAUSES.items()}
    return {**causes, "total": node.counters("io")["write_bytes"]}


def put(node: Nexa, keys: list[int], kilobytes: int, source: random.Random) -> None:
    # Far larger than LZ4's window.
    noise, size, step = memoryview(source.randbytes(32 << 20)), kilobytes * 1000, BATCH_KILOBYTES // kilobytes
    for start in range(0, len(keys), step):
        node.call(wire.BATCH_WRITE, collection="values", operations=[
            {"op": "put", "key": f"{key:09}", "data": {"body": noise[source.randrange(len(noise) - size):][:size]}} for key in keys[start:start + step]])


def run(bench: Bench) -> None:
    megabytes, source, rows = bench.options.megabytes, random.Random(0), []
    for kilobytes in KILOBYTES:
        count = megabytes * 1000 // kilobytes
        with bench.scope():
            node = Nexa(bench)
            for phase, choose in (("load", source.sample), ("replace", source.choices)):
                before = written(node)
                seconds, _ = timed(put, node, choose(range(count), k=count), kilobytes, source)
                # Settling begins within three seconds.
                for _ in range(5):
                    production.settle(node)
                if (stored := node.count("values")) != count:
                    raise OSError(f"the node has {stored:,} of {count:,} documents")
                ratios = {cause: (total - before[cause]) / megabytes / 1e6 for cause, total in written(node).items()}
                bench.keep(kilobytes=kilobytes, phase=phase, rate=megabytes / seconds, **ratios)
                rows.append([kilobytes, phase, f"{megabytes / seconds:.0f}", *(f"{each:.2f}" for each in ratios.values())])
    bench.write(table(["KB", "phase", "MB/s", *CAUSES, "total"], rows))
