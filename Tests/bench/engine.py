"""The storage engine alone beside a release build of RocksDB (rocks.c): the same keys and values,
memory, block size, filter, compression and durability, and the same state before each workload. An
engine runs in processes of its own, one after the other:

    fill sequential     an empty directory
    fill random         an empty directory; then flush and compactions to their end, which are not measured
    read                that store opened anew: nothing in the block cache, everything in the system's page cache; the second readrandom,
                        readseq and seekrandom find the blocks cached
    overwrite           that store opened anew
"""

import re
import shutil
from collections.abc import Callable
from pathlib import Path

from report import bold, figure, table
from runner import Bench, execute, turns
from systems import programs

LINE = re.compile(r"^(\w+)\s*:\s*([\d.]+) micros/op\s+(\d+) ops/s", re.MULTILINE)
HEADER = "include/rocksdb/c.h"
MEMTABLE, CACHE, BLOCK = 64, 256, 16384
# (name in the report, name of the benchmark, which of its lines)
WORKLOADS = [("fillseq", "fillseq", 0), ("fillrandom", "fillrandom", 0), ("readrandom, block cache cold", "readrandom", 0),
             ("readrandom, cached", "readrandom", 1), ("readseq", "readseq", 0), ("seekrandom", "seekrandom", 0),
             ("overwrite", "overwrite", 0)]
READS = "readrandom,readrandom,readseq,seekrandom"
#: (workloads of a process, whether it begins with an empty directory)
STEPS = [("fillseq", True), ("fillrandom,settle", True), (READS, False), ("overwrite", False)]


def rates(command: Callable[[str], list[object]], directory: Path) -> dict[str, float]:
    """Operations a second of each workload, `MB` of the tables that were read, and how many keys
    reads and seeks `found`."""
    lines: dict[str, list[float]] = {}
    sizes, hits = [], 0
    for workloads, is_fresh in STEPS:
        if is_fresh:
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir()
        output = execute(*command(workloads))
        for name, _, rate in LINE.findall(output):
            lines.setdefault(name, []).append(float(rate))
        hits += sum(map(int, re.findall(r"\((\d+) of \d+ found", output)))
        sizes.append(sum(file.stat().st_size for file in directory.rglob("*.sst")))
    shutil.rmtree(directory)
    return {title: lines[name][index] for title, name, index in WORKLOADS} | {"MB": sizes[1] / 1e6, "found": hits}


def compare(bench: Bench) -> list[str]:
    given, count, directory = bench.options.rocksdb, bench.options.engine_keys, bench.scratch / "engine"
    header = Path(given, HEADER).absolute() if given else programs.packaged(bench, "rocksdb", HEADER)
    if not header or not header.exists():
        programs.skip(bench, "rocksdb")
        return []
    prefix = header.parents[2]
    rocks = bench.compile("rocks", f"-I{prefix}/include", f"-L{prefix}/lib", f"-Wl,-rpath,{prefix}/lib", "-lrocksdb")

    def node(program: str) -> Callable[[str], list[object]]:
        return lambda workloads: [program, "bench", "engine", workloads, "--directory", directory, "--num", count, "--value-size", 100,
                                  "--memory", CACHE + 4 * MEMTABLE, "--memtable", MEMTABLE, "--cache", CACHE, "--block-size", BLOCK]

    commands = {"NexaDB": node(bench.options.nexadb), **({"baseline": node(bench.options.baseline)} if bench.options.baseline else {}),
                "RocksDB": lambda workloads: [rocks, workloads, directory, count, MEMTABLE, CACHE, BLOCK]}
    version = re.findall(r"#define ROCKSDB_(?:MAJOR|MINOR|PATCH) +(\d+)", header.with_name("version.h").read_text())
    bench.note(f"RocksDB {'.'.join(version)}", "versions")
    for number, name in turns(list(commands), bench.options.runs):
        bench.keep(rates(commands[name], directory), peer=name, run=number + 1)
    results = bench.results.where(part="engine")
    if len(found := results.distinct("found")) > 1:
        raise OSError(f"the engines found different numbers of keys: {found}")
    rows = [[title, *(results.each([name], title) for name in commands), bold(results.against("RocksDB", title))] for title, _, _ in WORKLOADS]
    rows.append(["MB in tables after fillrandom", *(results.each([name], "MB", ".1f") for name in commands),
                 figure(results.against("RocksDB", "MB"), ".2f")])
    return table(["workload", *(f"{name} ops/s" for name in commands), "times RocksDB"], rows,
                 f"Engine alone beside RocksDB ({prefix.name}), {count:,} keys of 16 bytes, values of 100 bytes, one thread",
                 "Fills begin with an empty directory. The reads open the store of fillrandom anew, after its flush and its compactions: block "
                 f"cache {CACHE} MiB and empty, files in the page cache; from the second readrandom on the blocks are cached. overwrite opens "
                 "it once more. Writes go to the log without a sync.")
