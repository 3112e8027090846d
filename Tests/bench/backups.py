#!/usr/bin/env python3
"""Measures what WAL archiving costs durable writes, and a restore against a plain copy.

Two nodes, one of which archives to a directory on the same disk, take the same load in turn; each
round is compared with the other node's beside it. Restores run at two sizes, each beside `cp -r` and
`sync` of the same bytes, with a warm page cache. Figures are medians.
"""
import argparse
import contextlib
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import tempfile
import time

import compare
import peers


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nexadb", type=compare.executable, default=str(compare.ROOT / ".build/release/nexadb"))
    parser.add_argument("--mixes", default="create,update,batch", help="mixes of `nexadb bench`, or none (create,update,batch)")
    parser.add_argument("--rounds", type=compare.positive, default=9, help="for each mix (9)")
    parser.add_argument("--seconds", type=float, default=2, help="length of a round (2)")
    parser.add_argument("--records", type=int, default=500_000, help="of 1,000 bytes, in the smaller store; 0: no restores (500000)")
    parser.add_argument("--output", type=pathlib.Path, default=compare.ROOT / ".bench", help="for scratch data; on a real disk")
    return parser.parse_args()


def run(*command: object) -> str:
    return subprocess.run([str(word) for word in command], check=True, stdout=subprocess.PIPE, text=True).stdout


def start(cleanup: contextlib.ExitStack, program: str, directory: pathlib.Path, *settings: str) -> peers.Nexa:
    node: peers.Nexa = peers.Nexa(program, directory, *settings)
    cleanup.callback(node.stop)
    node.wait_for_port()
    return node


def archiving(options: argparse.Namespace, scratch: pathlib.Path, mix: str) -> None:
    with contextlib.ExitStack() as cleanup:
        nodes: list[peers.Nexa] = [
            start(cleanup, options.nexadb, scratch / "plain"),
            start(cleanup, options.nexadb, scratch / "archiving", "--backup-repository", str(scratch / "repository"))]
        rates: list[list[float]] = [[], []]
        for number in range(max(2, options.rounds)):
            for index in (number % 2, 1 - number % 2):
                peers.settle(nodes)
                output: str = run(options.nexadb, "bench", *nodes[index].bench_arguments(), "--mix", mix, "-c", 16, "-d", 16, "--json", "-",
                                  "--duration", options.seconds, "--warm-up", options.seconds / 5, *(["--no-load"] if number else []))
                rates[index].append(json.loads(output)["requests_per_second"])
    low, median, high = statistics.quantiles([100 * (rate / base - 1) for base, rate in zip(*rates, strict=True)])
    print(f"{mix:8} {statistics.median(rates[0]):12,.0f}/s, with archiving {median:+5.1f} % ({low:+.1f} to {high:+.1f})", flush=True)


def timed(target: pathlib.Path, *command: object) -> tuple[float, float]:
    """Seconds until `target` is written and synced, and the command's peak memory in MiB."""
    os.sync()
    begin: float = time.monotonic()
    process: subprocess.Popen = subprocess.Popen([str(word) for word in command], stdout=subprocess.DEVNULL)
    _, process.returncode, usage = os.wait4(process.pid, 0)
    assert process.returncode == 0, command
    os.sync()
    seconds: float = time.monotonic() - begin
    shutil.rmtree(target)
    return seconds, usage.ru_maxrss / 1024


def restores(options: argparse.Namespace, scratch: pathlib.Path, records: int) -> None:
    repository, target = scratch / "repository", scratch / "target"
    with contextlib.ExitStack() as cleanup:
        node: peers.Nexa = start(cleanup, options.nexadb, scratch / "source", "--backup-repository", str(repository), "--backup-interval", "off")
        run(options.nexadb, "backup", "create", repository, "--port", node.port, "--name", "empty")
        documents: pathlib.Path = scratch / "documents.jsonl"
        with documents.open("w") as file:
            file.writelines(f'{{"_id": "k{number:09}", "pad": "{os.urandom(500).hex()}"}}\n' for number in range(records))
        run(options.nexadb, "import", "--port", node.port, "--quiet", "load", documents)
        documents.unlink()
        run(options.nexadb, "backup", "create", repository, "--port", node.port, "--name", "full")
    for name, folder, choice in (("backup", "objects", ["full", target]), ("WAL replay", "log", ["empty", target, "--to", "latest"])):
        mebibytes: float = sum(path.stat().st_size for path in (repository / folder).rglob("*")) / (1 << 20)
        rounds: list[tuple[float, ...]] = [
            (timed(target, "cp", "-r", "--reflink=never", repository / folder, target)[0],
             *timed(target, options.nexadb, "backup", "restore", repository, *choice)) for _ in range(3)]
        copy, restore, memory = map(statistics.median, zip(*rounds, strict=True))
        print(f"{name:10} {mebibytes:7,.0f} MiB: {mebibytes / restore:5,.0f} MiB/s, {copy / restore:.2f} of a copy, {memory:.0f} MiB of memory",
              flush=True)


def main() -> None:
    options: argparse.Namespace = arguments()
    options.output.mkdir(parents=True, exist_ok=True)
    for mix in [] if options.mixes == "none" else options.mixes.split(","):
        with tempfile.TemporaryDirectory(dir=options.output) as scratch:
            archiving(options, pathlib.Path(scratch), mix)
    for records in (options.records, 10 * options.records) if options.records else ():
        with tempfile.TemporaryDirectory(dir=options.output) as scratch:
            restores(options, pathlib.Path(scratch), records)


if __name__ == "__main__":
    main()
