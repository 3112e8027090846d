#!/usr/bin/env python3
"""Compares each client's rate on an ingest channel with that of its plain bulk writer.

Each run inserts the same documents into a new node with default settings. The runs form pairs,
whose order alternates. Prints the medians of the rates, of the pairs' ratios, and of the CPU time
of the program and the node together. Exits with 1 if a median ratio is below 0.9.
"""
import argparse
import resource
import statistics
import subprocess
import sys
from typing import NamedTuple

from swift_bench import temporary_node

# isort: split
from rig.channel_programs import TOOLCHAINS, command_of, why_unavailable
from rig.node import environment
from rig.wire import COUNT

KINDS: tuple[str, str] = ("plain", "channel")
RATIO_MIN: float = 0.9


class Run(NamedTuple):
    seconds: float
    cpu_seconds: float


def children_cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(command: list[str], kind: str, count: int) -> Run:
    """Each run has its own node, so that none pays for the compactions of an earlier one."""
    with temporary_node() as node:
        before: float = children_cpu_seconds() + node.processor_seconds()
        printed: str = subprocess.run([*command, "rate", f"nexadb://127.0.0.1:{node.port}", kind, str(count)], stdout=subprocess.PIPE,
                                      text=True, check=True, timeout=600, env=environment()).stdout
        cpu_seconds: float = children_cpu_seconds() + node.processor_seconds() - before
        with node.wire() as link:
            link.connect(dialect="plain")
            stored: int = link.ok(COUNT, collection="rate")["count"]
    if stored != count:
        sys.exit(f"{' '.join(command)} stored {stored} of {count} documents in the mode {kind}")
    return Run(float(printed.split()[-1]), cpu_seconds)


def compare(client: str, count: int, pair_count: int) -> float:
    command: list[str] = command_of(client, is_optimized=True)
    runs: dict[str, list[Run]] = {kind: [] for kind in KINDS}
    for pair in range(pair_count):
        for kind in reversed(KINDS) if pair % 2 else KINDS:
            runs[kind].append(measure(command, kind, count))
    ratios: list[float] = [plain.seconds / channel.seconds for plain, channel in zip(*runs.values(), strict=True)]
    rates: str = "".join(f"{count / statistics.median(run.seconds for run in runs[kind]):11,.0f}" for kind in KINDS)
    cpu: str = "".join(f"{statistics.median(run.cpu_seconds for run in runs[kind]):15.2f}" for kind in KINDS)
    print(f"{client:10}{rates}{statistics.median(ratios):15.2f}{min(ratios):7.2f}{max(ratios):7.2f}{cpu}", flush=True)
    return statistics.median(ratios)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clients", nargs="*", metavar="CLIENT", help=f"default: {' '.join(TOOLCHAINS)}")
    parser.add_argument("--count", type=int, default=500_000, help="documents in each run (default: %(default)s)")
    parser.add_argument("--pairs", type=int, default=5, help="pairs of runs for each client (default: %(default)s)")
    arguments = parser.parse_args()
    if arguments.count < 1 or arguments.pairs < 1 or not set(arguments.clients) <= set(TOOLCHAINS):
        parser.error(f"--count and --pairs must be positive, and the clients are {', '.join(TOOLCHAINS)}")
    print(f"{'':10}{'plain/s':>11}{'channel/s':>11}{'channel/plain':>15}{'min':>7}{'max':>7}{'plain CPU s':>15}{'channel CPU s':>15}")
    ratios: list[float] = []
    for client in arguments.clients or TOOLCHAINS:
        if reason := why_unavailable(client):
            print(f"{client:10} skipped: {reason}")
        else:
            ratios.append(compare(client, arguments.count, arguments.pairs))
    return 0 if ratios and min(ratios) >= RATIO_MIN else 1


if __name__ == "__main__":
    sys.exit(main())
