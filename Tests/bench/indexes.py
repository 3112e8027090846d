#!/usr/bin/env python3
"""Queries by secondary indexes, grouping, the building of an index and creates beside indexes: NexaDB and PostgreSQL (jsonb, the same
indexes on expressions) with the same documents, in turn in one run. One C program sends prepared requests to both (replay.c), and before it
does both have to give the same answers. Results go to .bench/indexes.md and .bench/indexes.json.

usage: indexes.py [--quick] [--documents 1000000,10000000] [--only queries,whole,build,creates] [--runs N] [--seconds S] [--memory GIB] [--data DIR]
"""
import argparse
import json
import os
import pathlib
import random
import shutil
import signal
import statistics
import sys
import tempfile
import time

import compare
import index_report
import peers
import replay
import replicated
from index_questions import INDEXES, ON_CREATES, QUESTIONS, document, text
from index_servers import Nexa, Postgres

ROOT = pathlib.Path(__file__).resolve().parents[2]
PARTS = ["queries", "whole", "build", "creates"]
SEED, CHECKED = 15, 20


class Comparison:
    """Both servers with `count` documents in `directory`."""

    def __init__(self, options: argparse.Namespace, directory: pathlib.Path, count: int, programs: pathlib.Path):
        self.options, self.directory, self.count, self.results = options, directory, count, []
        self.servers: list[Nexa | Postgres] = []
        self.replay = peers.compile_c("replay", directory)
        try:
            self.servers.append(Nexa(options.nexadb, directory / "nexadb", options.memory))
            self.servers.append(Postgres(programs, directory / "postgres", options.memory))
            self.fill()
        except BaseException:
            self.stop()
            raise

    def stop(self) -> None:
        for server in self.servers:
            server.stop()

    def fill(self) -> None:
        """Documents and indexes, unless an earlier run left them."""
        for server in self.servers:
            complete = self.directory / f"{server.kind}.complete"
            if complete.exists():
                continue
            note(f"{server.title}: {self.count:,} documents ...")
            path = self.directory / "documents"
            with open(path, "w") as lines:
                lines.writelines(text(number, self.count, server.begin) + "\n" for number in range(self.count))
            server.fill(path)
            path.unlink()
            for name in INDEXES:
                server.index(name)
            server.analyze()
            complete.touch()

    def settle(self) -> None:
        """Until neither of the servers nor the system has anything left to write."""
        if not self.options.quick:
            for server in self.servers:
                server.settle(20)
            os.sync()

    def turns(self):
        """(number of the run, server), in the other order every other run."""
        for run in range(self.options.runs):
            yield from ((run, server) for server in (self.servers if run % 2 == 0 else self.servers[::-1]))

    def keep(self, what: str, server: Nexa | Postgres, connections: int, rate: float, p50: float, p99: float) -> None:
        self.results.append({"documents": self.count, "what": what, "connections": connections, "peer": server.kind, "rate": rate, "p50": p50,
                             "p99": p99})
        note(f"  {what:14} {connections:3} {server.title:10} {rate:>12,.1f}/s  p50 {p50:>10,.0f} us  p99 {p99:>10,.0f} us")

    def prepare(self, server: Nexa | Postgres, collection: str, requests: list[bytes]) -> pathlib.Path:
        """The file of requests that `load` takes."""
        return replay.write(self.directory / f"requests-{server.kind}-{collection}", requests, server.greeting(collection))

    def load(self, server: Nexa | Postgres, path: pathlib.Path, connections: int, seconds: float, at_most: int = 1 << 40,
             warm_up: float | None = None) -> dict:
        """Sends the requests in turn, again and again."""
        return replay.run(self.replay, server.port, server.kind, path, connections, seconds, count=at_most,
                          warm_up=seconds / 4 if warm_up is None else warm_up)

    # Parts

    def questions(self, is_whole: bool) -> None:
        for question in (each for each in QUESTIONS if each.is_whole == is_whole):
            rng = random.Random(f"{SEED}/{question.name}")
            arguments = [question.arguments(rng, self.count) for _ in range(1 if is_whole else self.options.requests)]
            paths, answers = {}, {}
            for server in self.servers:
                server.greeting("documents")
                requests = [server.request(question, each) for each in arguments]
                answers[server.kind] = server.answers(question, requests[:CHECKED])
                paths[server.kind] = self.prepare(server, "documents", requests)
            if answers["nexa"] != answers["postgres"]:
                sys.exit(f"{question.title}: the answers differ\n{str(answers['nexa'])[:1000]}\n{str(answers['postgres'])[:1000]}")
            for connections in [1] if is_whole else [1, 16]:
                for _, server in self.turns():
                    figures = self.load(server, paths[server.kind], connections, 60, 3, 0) if is_whole else \
                        self.load(server, paths[server.kind], connections, self.options.seconds)
                    self.keep(question.name, server, connections, figures["requests"] / figures["seconds"], figures["p50"], figures["p99"])

    def build(self) -> None:
        for _, server in self.turns():
            server.drop_index("email")
            self.settle()
            begin = time.monotonic()
            server.index("email")
            seconds = time.monotonic() - begin
            self.keep("build", server, 1, 1 / seconds, seconds * 1e6, seconds * 1e6)
            server.analyze()

    def creates(self) -> None:
        documents = [document(number, self.options.requests) for number in range(self.options.requests)]
        for each in documents:
            del each["_id"]
        paths = {}
        for server in self.servers:
            for count, names in ON_CREATES.items():
                server.new_collection(f"made{count}")
                for name in names:
                    server.index(name, f"made{count}")
                server.greeting(f"made{count}")
                paths[server.kind, count] = self.prepare(server, f"made{count}", [server.create(each) for each in documents])
        self.settle()
        # The disk's syncs grow slower and faster meanwhile, by a factor of ten: so many short turns, in which each has each place.
        turns = [(server, count) for server in self.servers for count in ON_CREATES]
        for number in range(1 if self.options.quick else self.options.runs * 4):
            for connections in (1, 16):
                for server, count in turns[number % 6:] + turns[:number % 6]:
                    figures = self.load(server, paths[server.kind, count], connections, self.options.seconds / 3)
                    self.keep(f"creates{count}", server, connections, figures["requests"] / figures["seconds"], figures["p50"], figures["p99"])

    def run(self) -> None:
        for server in self.servers:
            server.warm_up()
        self.settle()
        for part, measure in (("queries", lambda: self.questions(False)), ("whole", lambda: self.questions(True)), ("build", self.build),
                              ("creates", self.creates)):
            if part in self.options.parts:
                measure()


def note(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def medians(results: list[dict]) -> dict[tuple, dict[str, float]]:
    """The figures of each (documents, what, connections, peer), from all runs."""
    grouped: dict[tuple, list[dict]] = {}
    for each in results:
        grouped.setdefault((each["documents"], each["what"], each["connections"], each["peer"]), []).append(each)
    return {key: {name: statistics.median(one[name] for one in group) for name in ("rate", "p50", "p99")} for key, group in grouped.items()}


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quick", action="store_true", help="a smoke run: shows that it works, measures nothing, installs nothing")
    parser.add_argument("--documents", help="how many, or several counts with commas between them (1000000)")
    parser.add_argument("--only", default=",".join(PARTS), help=f"parts: {', '.join(PARTS)}; 'none' only fills --data")
    parser.add_argument("--runs", type=int, help="of which the median counts (3)")
    parser.add_argument("--seconds", type=float, help="length of a load (0.8)")
    parser.add_argument("--memory", type=int, default=1, help="GiB of its own for each server; the page cache has the rest (1)")
    parser.add_argument("--data", type=pathlib.Path, help="directory that keeps both servers' data for later runs")
    parser.add_argument("--nexadb", default=str(ROOT / ".build/release/nexadb"))
    parser.add_argument("--output", type=pathlib.Path, default=ROOT / ".bench", help="for results and scratch data; on a real disk")
    options = parser.parse_args()
    options.parts = options.only.split(",")
    if unknown := set(options.parts) - {*PARTS, "none"}:
        parser.error(f"no such part: {', '.join(sorted(unknown))}")
    options.runs = options.runs or (1 if options.quick else 3)
    options.seconds = options.seconds or (0.1 if options.quick else 0.8)
    # Different ones of each question.
    options.requests = 500 if options.quick else 20_000
    options.counts = [int(each) for each in (options.documents or ("3000" if options.quick else "1000000")).split(",")]
    if any(count % 1000 for count in options.counts):
        parser.error("--documents takes multiples of 1,000")
    return options


def main() -> None:
    # Servers are stopped on the way out, also when this run is.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("interrupted"))
    options = arguments()
    programs = replicated.postgres_programs(not options.quick)
    if programs is None:
        sys.exit("PostgreSQL is missing" + ("" if options.quick else " and could not be installed") + ": apt-get install postgresql")
    options.output.mkdir(parents=True, exist_ok=True)
    results = []
    for count in options.counts:
        directory = options.data / str(count) if options.data else pathlib.Path(tempfile.mkdtemp(prefix="data-", dir=options.output))
        directory.mkdir(parents=True, exist_ok=True)
        # PostgreSQL's own user must reach its data.
        directory.chmod(0o755)
        try:
            comparison = Comparison(options, directory, count, programs)
            try:
                comparison.run()
            finally:
                comparison.stop()
            results += comparison.results
        finally:
            if not options.data:
                shutil.rmtree(directory)
    machine = compare.machine({"nexadb": (None, options.nexadb), "postgres": (None, str(programs / "postgres"))})
    (options.output / "indexes.json").write_text(json.dumps({"results": results}, indent=1))
    report = "\n".join(["# Indexes: NexaDB beside PostgreSQL", "", *machine, *index_report.tables(medians(results)), ""])
    (options.output / "indexes.md").write_text(report)
    print(report)


if __name__ == "__main__":
    main()
