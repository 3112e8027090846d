"""Compares NexaDB ($NEXADB_BIN) with a live MongoDB ($MONGOD). Exits with 1 on an undocumented difference."""
import argparse
import contextlib
import os
import signal
import sys
import tempfile
import time
from collections import defaultdict
from itertools import zip_longest
from pathlib import Path

from ..node import Node
from . import families, runner
from .mongodb import MongoDB
from .nexadb import NexaDB


def compare(name: str, family, count: int, options, mongodb: MongoDB, nexadb: NexaDB) -> bool:
    tally, started = runner.Tally(), time.monotonic()
    for group in runner.groups(family, options.seed, count):
        for case in group.cases():
            tally.add(family, case, mongodb.run(case), nexadb.run(case))
    print(f"{name}, seed {options.seed}, {tally.cases / (time.monotonic() - started):.0f} cases/s: {tally}", flush=True)
    symptoms, kinds = defaultdict(list), defaultdict(list)
    for difference in tally.differences:
        symptoms[f"{difference.case.operation['op']} {difference.symptom}"].append(difference)
    for symptom, differences in symptoms.items():
        print(f"  {len(differences):6} {symptom}", flush=True)
    # Symptoms take turns, so that a frequent one does not hide the others.
    for difference in [each for turn in zip_longest(*symptoms.values()) for each in turn if each][:options.shrink]:
        shrunk = runner.shrink(family, difference, mongodb, nexadb)
        kinds[shrunk.kind].append(shrunk)
    for _, differences in sorted(kinds.items()):
        print(f"\n{len(differences)} x {min(differences, key=lambda each: len(repr(each.case)))}")
    return not tally.differences


def main() -> int:
    known = families()
    parser = argparse.ArgumentParser(prog="python -m rig.differential", description=__doc__)
    parser.add_argument("family", nargs="?", choices=list(known), help="default: all")
    parser.add_argument("--seed", type=int, default=time.time_ns() % 1_000_000)
    parser.add_argument("--count", type=int, default=3000, help="random cases, divided among the families (default 3000)")
    parser.add_argument("--shrink", type=int, default=20, help="differences to shrink and print for each family (default 20)")
    parser.add_argument("--record", action="store_true", help="record MongoDB's responses as the sample that `make test-all` replays")
    options = parser.parse_args()
    chosen = {options.family: known[options.family]} if options.family else known
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm" if os.path.isdir("/dev/shm") else None)))
        mongodb = stack.enter_context(contextlib.closing(MongoDB(directory / "mongodb")))
        print(f"MongoDB {mongodb.version}", flush=True)
        if options.record:
            for name, family in chosen.items():
                runner.record(name, family, mongodb)
                print(f"{runner.sample_path(name)}: {runner.sample_path(name).stat().st_size} bytes")
            return 0
        nexadb = NexaDB(stack.enter_context(Node(directory / "nexadb")))
        count = -(-options.count // len(chosen))
        return 0 if all([compare(name, family, count, options, mongodb, nexadb) for name, family in chosen.items()]) else 1


sys.exit(main())
