"""The storage engine alone beside a release build of RocksDB (rocks.c): the same keys and values, memory, block size, filter, compression and
durability, and the same state before each workload. An engine runs in processes of its own, one after the other:

    fill sequential     an empty directory
    fill random         an empty directory; then flush and compactions to their end, which are not measured
    read                that store opened anew: nothing in the block cache, everything in the system's page cache; the second readrandom,
                        readseq and seekrandom find the blocks cached
    overwrite           that store opened anew
"""

import pathlib
import re
import shutil
import statistics
import subprocess
import sys

import peers

LINE = re.compile(r"^(\w+)\s*:\s*([\d.]+) micros/op\s+(\d+) ops/s", re.MULTILINE)
MEMTABLE, CACHE, BLOCK = 64, 256, 16384
# (name in the report, name of the benchmark, which of its lines)
WORKLOADS = [("fillseq", "fillseq", 0), ("fillrandom", "fillrandom", 0), ("readrandom, block cache cold", "readrandom", 0),
             ("readrandom, cached", "readrandom", 1), ("readseq", "readseq", 0), ("seekrandom", "seekrandom", 0),
             ("overwrite", "overwrite", 0)]
READS = "readrandom,readrandom,readseq,seekrandom"
#: (workloads of a process, whether it begins with an empty directory)
STEPS = [("fillseq", True), ("fillrandom,settle", True), (READS, False), ("overwrite", False)]


def nexa_command(program: str, directory: pathlib.Path, count: int, workloads: str) -> list[str]:
    return [program, "bench", "engine", workloads, "--directory", str(directory), "--num", str(count), "--value-size", "100",
            "--memory", str(CACHE + 4 * MEMTABLE), "--memtable", str(MEMTABLE), "--cache", str(CACHE), "--block-size", str(BLOCK)]


def rocks_command(program: str, directory: pathlib.Path, count: int, workloads: str) -> list[str]:
    return [program, workloads, *map(str, (directory, count, MEMTABLE, CACHE, BLOCK))]


def byte_count(directory: pathlib.Path) -> int:
    return sum(file.stat().st_size for file in directory.rglob("*.sst"))


def rates(steps: list[tuple[list[str], bool]], directory: pathlib.Path) -> dict[str, float]:
    """Operations a second of each workload, `bytes` of the tables that were read, and how many keys reads and seeks `found`."""
    lines: dict[str, list[float]] = {}
    sizes, hits = [], 0
    try:
        for command, is_fresh in steps:
            if is_fresh:
                shutil.rmtree(directory, ignore_errors=True)
                directory.mkdir(parents=True)
            outcome = subprocess.run(command, capture_output=True, text=True)
            found = LINE.findall(outcome.stdout)
            if outcome.returncode != 0 or not found:
                sys.exit(f"{' '.join(command)}\nfailed with {outcome.returncode}:\n{outcome.stdout}{outcome.stderr[-2000:]}")
            for name, _, rate in found:
                lines.setdefault(name, []).append(float(rate))
            hits += sum(map(int, re.findall(r"\((\d+) of \d+ found", outcome.stdout)))
            sizes.append(byte_count(directory))
    finally:
        shutil.rmtree(directory, ignore_errors=True)
    return {title: lines[name][index] for title, name, index in WORKLOADS} | {"bytes": sizes[1], "found": hits}


def compare(program: str, output: pathlib.Path, runs: int, quick: bool, count: int | None, prefix: pathlib.Path | None) -> list[str]:
    """`prefix` has RocksDB's `include` and `lib`; by default conda-forge's is installed."""
    version = str(prefix or peers.PACKAGES["rocksdb"])
    prefix, may_install = (prefix or peers.prefix("rocksdb", output)).absolute(), prefix is None and not quick
    if not peers.conda_file(prefix, "include/rocksdb/c.h", [peers.PACKAGES["rocksdb"]], may_install):
        return ["### Engine", "", peers.skipped("RocksDB", "rocksdb"), ""]
    rocks = peers.compile_c("rocks", output, f"-I{prefix}/include", f"-L{prefix}/lib", f"-Wl,-rpath,{prefix}/lib", "-lrocksdb")
    count = count or (20_000 if quick else 1_000_000)
    directory = output / "engine-data"
    steps = {"nexadb": [(nexa_command(program, directory, count, workloads), is_fresh) for workloads, is_fresh in STEPS],
             "rocksdb": [(rocks_command(str(rocks), directory, count, workloads), is_fresh) for workloads, is_fresh in STEPS]}
    results: dict[str, list[dict[str, float]]] = {name: [] for name in steps}
    for run in range(runs):
        for name in list(steps) if run % 2 == 0 else list(steps)[::-1]:
            results[name].append(rates(steps[name], directory))
            print(f"  run {run + 1}  engine   {name}", file=sys.stderr)
    if len(found := {run["found"] for each in results.values() for run in each}) > 1:
        sys.exit(f"the engines found different numbers of keys: {found}")
    lines = [f"### Engine alone beside RocksDB ({version}), {count:,} keys of 16 bytes, values of 100 bytes, one thread", "",
             "| workload | NexaDB ops/s | RocksDB ops/s | ratio |", "|---|---|---|---|"]
    for title, _, _ in WORKLOADS:
        ours, theirs = (statistics.median(run[title] for run in results[name]) for name in ("nexadb", "rocksdb"))
        lines.append(f"| {title} | {ours:,.0f} | {theirs:,.0f} | **{ours / theirs:.2f}** |")
    ours, theirs = (statistics.median(run["bytes"] for run in results[name]) for name in ("nexadb", "rocksdb"))
    lines.append(f"| MB in tables after fillrandom | {ours / 1e6:.1f} | {theirs / 1e6:.1f} | {ours / theirs:.2f} |")
    lines += ["", "Fills begin with an empty directory. The reads open the store of fillrandom anew, after its flush and its compactions: block "
              f"cache {CACHE} MiB and empty, files in the page cache; from the second readrandom on the blocks are cached. overwrite opens "
              "it once more. Writes go to the log without a sync.", ""]
    return lines
