"""Measures what WAL archiving costs durable writes, and a restore against a plain copy.

Two nodes, one of which archives to a directory on the same disk, take the same load in turn; each
round is compared with the other node's beside it. Restores run at two sizes, each beside `cp -r`
and `sync` of the same bytes, with a warm page cache. Figures are medians.
"""

import os
import shutil
import subprocess
import time
from pathlib import Path

import options
from generators import CHANGE_HEAD, preload, throughput_changes
from options import Option
from report import figure, table
from runner import Bench
from systems import Nexa

OPTIONS = [
    Option("--mixes", ["create", "update", "batch"], "mixes of `nexadb bench`, or none"),
    Option("--rounds", 9, "for each mix", quick=2),
    options.seconds(2, quick=0.5),
    Option("--records", 500_000, "of 1,000 bytes, in the smaller store; 0: no restores", quick=200, type=int),
]


def archiving(bench: Bench, mix: str) -> list[list[str]]:
    with bench.scope():
        repository = bench.scratch / "repository"
        bench.cleanup.callback(shutil.rmtree, repository, ignore_errors=True)
        nodes = [Nexa(bench, name="plain"), Nexa(bench, "--backup-repository", repository, name="archiving")]
        records = 1000 if bench.quick else 100_000
        for node in [] if mix in ("create", "batch") else nodes:
            preload(node, records)
        return throughput_changes(nodes, mix, "--records", records)


def written(target: Path, *command: object) -> tuple[float, float]:
    """Seconds until `target` is written and synced, and the command's peak memory in MiB."""
    os.sync()
    begin = time.monotonic()
    process = subprocess.Popen([str(word) for word in command], stdout=subprocess.DEVNULL)
    _, process.returncode, usage = os.wait4(process.pid, 0)
    assert process.returncode == 0, command
    os.sync()
    seconds = time.monotonic() - begin
    shutil.rmtree(target)
    return seconds, usage.ru_maxrss / 1024


def restores(bench: Bench, records: int) -> None:
    repository, target, documents = (bench.scratch / name for name in ("repository", "target", "documents.jsonl"))
    with bench.scope():
        node = Nexa(bench, "--backup-repository", repository, "--backup-interval", "off", directory=bench.scratch / "source")
        node.tool("backup", "create", repository, "--name", "empty")
        with documents.open("w") as file:
            file.writelines(f'{{"_id": "k{number:09}", "pad": "{os.urandom(500).hex()}"}}\n' for number in range(records))
        node.tool("import", "--quiet", "load", documents)
        documents.unlink()
        node.tool("backup", "create", repository, "--name", "full")
    for name, folder, choice in (("backup", "objects", ["full", target]), ("WAL replay", "log", ["empty", target, "--to", "latest"])):
        mebibytes = sum(path.stat().st_size for path in (repository / folder).rglob("*")) / (1 << 20)
        for _ in range(3):
            copy, _ = written(target, "cp", "-r", "--reflink=never", repository / folder, target)
            restore, memory = written(target, bench.options.nexadb, "backup", "restore", repository, *choice)
            bench.keep(what=name, mebibytes=mebibytes, copy=copy, restore=restore, memory=memory)
    for directory in (repository, node.directory):
        shutil.rmtree(directory)


def run(bench: Bench) -> None:
    bench.write(table(CHANGE_HEAD, [row for mix in bench.options.mixes if mix != "none" for row in archiving(bench, mix)]))
    for records in filter(None, (bench.options.records, 10 * bench.options.records)):
        restores(bench, records)
    bench.write(table(["restore of", "MiB", "MiB/s", "of a copy", "peak memory, MiB"], (
        [what, figure(size), figure(size / runs.median("restore")), f"{runs.median('copy') / runs.median('restore'):.2f}",
         figure(runs.median("memory"))] for (what, size), runs in bench.results.groups("what", "mebibytes").items())))
