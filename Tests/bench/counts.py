#!/usr/bin/env python3
"""Counts the instructions, allocations and system calls of a request, and compares them with the
baseline of this toolchain or with another binary. Exits with 1 on a regression, and with 2 if there
is nothing to compare with. The method is described in docs/reference/benchmarks.md."""

import argparse
import contextlib
import json
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from fnmatch import fnmatch
from pathlib import Path
from typing import Any

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "e2e"))
from counts_rig import callgrind, compare, streams
from counts_rig.measure import Result, measure
from counts_rig.workloads import REPLICATED, SINGLE_NODE

from rig.node import BINARY, ROOT

RIG = Path(__file__).resolve().parent / "counts_rig"
SWIFT = os.environ.get("SWIFT", "swift")
NAMES = [workload.name for workload in SINGLE_NODE + REPLICATED]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, epilog=f"Workloads: {', '.join(NAMES)}.")
    parser.add_argument("--nexadb", type=Path, metavar="BIN", default=BINARY)
    parser.add_argument("--only", type=select, default=NAMES, metavar="NAMES", help="workloads or patterns, such as 'read-*,create'")
    reference = parser.add_mutually_exclusive_group()
    reference.add_argument("--baseline", type=Path, metavar="BIN", help="compare with this binary")
    reference.add_argument("--update", action="store_true", help="record the counts as the baseline of this toolchain")
    reference.add_argument("--streams", action="store_true", help=f"instead compare writes beside {streams.STREAM_COUNT:,} change streams "
                           f"that they do not concern with writes alone; fails above {streams.RATIO_MAX} times the instructions")
    parser.add_argument("--functions", type=int, default=0, metavar="N", help="list the N functions that cost most, or differ most from --baseline")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the profiles of one round, for callgrind_annotate")
    options = parser.parse_args()
    if options.streams and options.only != NAMES:
        parser.error("--streams has its own workloads, and takes no --only")
    return options


def select(patterns: str) -> list[str]:
    for pattern in patterns.split(","):
        if not any(fnmatch(name, pattern) for name in NAMES):
            raise argparse.ArgumentTypeError(f"no workload matches {pattern}")
    return [name for name in NAMES if any(fnmatch(name, pattern) for pattern in patterns.split(","))]


def output(*command: str, text: str = "") -> str:
    return subprocess.run(command, input=text, capture_output=True, text=True, check=True).stdout


def baseline_path() -> Path:
    version = re.findall(r"Swift version (\S+)", output(SWIFT, "--version"))[0]
    return RIG / "baselines" / f"swift-{version}-{platform.machine()}.json"


def libraries() -> str:
    """The counts also depend on these, though less than on the compiler."""
    return f"{'-'.join(platform.libc_ver())}, {output('valgrind', '--version').strip()}"


@contextlib.contextmanager
def prepared(binary: Path) -> Iterator[tuple[Path, Path, Path]]:
    """The binary to run, a path for the nodes' data, and the library to preload."""
    with tempfile.TemporaryDirectory(prefix="nexadb-counts-") as directory:
        preload, stripped = Path(directory, "preload.so"), Path(directory, "nexadb")
        # Valgrind 3.19 cannot read clang's DWARF 5, and starts faster without any.
        subprocess.run(["objcopy", "--strip-debug", binary, stripped], check=True)
        subprocess.run([shutil.which("cc") or "clang", "-O2", "-shared", "-fPIC", RIG / "preload.c", "-o", preload], check=True)
        yield stripped, Path(directory, "nodes"), preload


def count(binary: Path, names: list[str], keep: Path | None) -> dict[str, Result]:
    with prepared(binary) as (stripped, directory, preload):
        results = {result.workload.name: result for result in measure(stripped, names, directory, preload)}
    save_profiles(results, keep)
    return results


def save_profiles(results: dict[str, Result], keep: Path | None) -> None:
    if keep:
        keep.mkdir(parents=True, exist_ok=True)
        for name, result in results.items():
            for index, dump in enumerate(sorted(result.dumps, key=len, reverse=True)):
                (keep / f"{name}.{index}.callgrind").write_text(dump)


def functions(result: Result | None, metric: str) -> dict[str, float]:
    """Per request. Names omit modules and parameter types, so most survive a refactoring."""
    if result is None:
        return {}
    totals = callgrind.parse(result.dumps)[metric]
    merged: Counter[str] = Counter()
    for name, total in zip(output(SWIFT, "demangle", "--simplified", text="\n".join(totals)).splitlines(), totals.values(), strict=True):
        merged[name] += total
    return {name: total / result.workload.count for name, total in merged.items()}


def print_functions(before: dict[str, Result], after: dict[str, Result], limit: int) -> None:
    for name, result in after.items():
        for metric in callgrind.METRICS:
            if lines := compare.by_function(functions(before.get(name), metric), functions(result, metric), limit):
                print(f"{name}: {metric.replace('_', ' ')} by function", *lines, "", sep="\n")


def compare_streams(options: argparse.Namespace) -> int:
    results: dict[str, dict[str, Result]] = {}
    with prepared(options.nexadb) as (stripped, directory, preload):
        directory.mkdir()
        for setting, interest in streams.SETTINGS.items():
            name = setting.replace(" ", "-")
            results[setting] = streams.measure(stripped, directory / name, preload, interest)
            save_profiles(results[setting], options.keep and options.keep / name)
            if interest and options.functions:
                print(f"Beside streams on {setting}:\n")
                print_functions(results[streams.ALONE], results[setting], options.functions)
    rows, failures = streams.report({setting: {name: result.counts["instructions"] for name, result in writes.items()}
                                     for setting, writes in results.items()})
    print(f"Instructions per request beside {streams.STREAM_COUNT:,} streams:", compare.aligned(rows), sep="\n")
    for failure in failures:
        print(f"FAIL {failure}")
    return 1 if failures else 0


def main() -> int:
    options = parse_arguments()
    if not shutil.which("valgrind"):
        print("valgrind is missing: apt install valgrind", file=sys.stderr)
        return 2
    if options.streams:
        return compare_streams(options)
    path = baseline_path()
    recorded: dict[str, Any] = json.loads(path.read_text()) if path.exists() else {"libraries": libraries(), "workloads": {}}
    older = count(options.baseline, options.only, options.keep and options.keep / "baseline") if options.baseline else {}
    results = count(options.nexadb, options.only, options.keep)
    before = {name: result.counts for name, result in older.items()} if options.baseline else recorded["workloads"]
    after = {name: result.counts for name, result in results.items()}
    if options.functions:
        print_functions(older, results, options.functions)
    print(f"Per request, against {options.baseline or path.name}:", compare.table(before, after), sep="\n")
    if not options.baseline and recorded["libraries"] != libraries():
        print(f"The baseline was recorded with {recorded['libraries']}; this machine has {libraries()}.")
    failures = compare.regressions({} if options.update else before, after)
    failures += [f"{name}: the node rejected it" for name in options.only if name not in after]
    for failure in failures:
        print(f"FAIL {failure}")
    if failures:
        return 1
    if options.update:
        workloads = {name: counts for name in NAMES if (counts := after.get(name, before.get(name)))}
        path.write_text(json.dumps({"libraries": libraries(), "workloads": workloads}, indent=2) + "\n")
        print(f"Wrote {path.relative_to(ROOT)}")
    elif not options.baseline and (unknown := [name for name in after if name not in before]):
        print(f"Not compared: {path.name} has no counts for {', '.join(unknown)}. Use --update or --baseline BIN.")
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
