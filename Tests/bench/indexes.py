"""Queries by secondary indexes, grouping, the building of an index and creates beside indexes:
NexaDB and PostgreSQL (jsonb, the same indexes on expressions) with the same documents, in turn in
one run. One C program sends prepared requests to both (replay.c), and before it does both have to
give the same answers.
"""

import itertools
import os
import random
from pathlib import Path

import index_report
import options
from generators import prepare, replay
from index_questions import INDEXES, ON_CREATES, QUESTIONS, document, text
from index_servers import Nexa, Postgres
from options import Option
from runner import Bench, progress, timed, turns
from systems.server import settle

SEED, CHECKED = 15, 20
OPTIONS = [
    Option("--documents", [1_000_000], "one or several counts, each a multiple of 1,000", quick=[3000]),
    options.subset("--only", ["queries", "whole", "build", "creates"], "the parts to run; none only fills --data"),
    options.runs(),
    options.seconds(0.8, quick=0.1),
    Option("--memory", 1, "of its own for each server; the page cache has the rest", metavar="GIB"),
    Option("--data", None, "a directory that keeps both servers' data for later runs", type=Path),
]


class Comparison:
    """Both servers with `count` documents. Its methods after `keep` are the parts."""

    def __init__(self, bench: Bench, count: int, programs: Path):
        self.bench, self.options, self.count = bench, bench.options, count
        # Different ones of each question.
        self.request_count = 500 if bench.quick else 20_000
        kept = self.options.data and self.options.data.absolute() / str(count)
        self.servers = [Nexa(bench, mebibytes=1024 * self.options.memory, directory=kept and kept / "nexadb"),
                        Postgres(bench, Postgres.CONFIGURATION | {"shared_buffers": f"{self.options.memory}GB"}, program=programs,
                                 directory=kept and kept / "postgres")]
        for server in self.servers:
            complete = kept and kept / f"{server.protocol}.complete"
            if not complete or not complete.exists():
                self.fill(server)
            if complete:
                complete.touch()
            server.warm_up()
        self.settle()

    def fill(self, server: Nexa | Postgres) -> None:
        progress(f"{server.title}: {self.count:,} documents ...")
        path = self.bench.scratch / "documents"
        with open(path, "w") as lines:
            lines.writelines(text(number, self.count, server.begin) + "\n" for number in range(self.count))
        server.fill(path)
        path.unlink()
        for name in INDEXES:
            server.index(name)
        server.analyze()

    def settle(self) -> None:
        """Until neither of the servers nor the system has anything left to write."""
        if not self.bench.quick:
            self.servers[1].checkpoint()
            settle(self.servers, 20)
            os.sync()

    def keep(self, what: str, server: Nexa | Postgres, connections: int, figures: dict[str, float]) -> None:
        self.bench.keep(documents=self.count, what=what, connections=connections, peer=server.title,
                        **{field: figures[field] for field in ("rate", "p50", "p99")})

    def queries(self, is_whole: bool = False) -> None:
        seconds = self.options.seconds
        for question in (each for each in QUESTIONS if each.is_whole == is_whole):
            rng = random.Random(f"{SEED}/{question.name}")
            arguments = [question.arguments(rng, self.count) for _ in range(1 if is_whole else self.request_count)]
            paths, results = {}, []
            for server in self.servers:
                greeting, requests = server.queries(question, arguments)
                results.append([server.comparable(question, each) for each in server.send(*requests[:CHECKED], greeting=greeting)])
                paths[server] = prepare(server, requests, greeting)
            if results[0] != results[1]:
                raise OSError(f"{question.title}: the results differ\n{str(results[0])[:1000]}\n{str(results[1])[:1000]}")
            for connections, (_, server) in itertools.product([1] if is_whole else [1, 16], turns(self.servers, self.options.runs)):
                self.keep(question.name, server, connections, replay(server, paths[server], 1, 60, count=3) if is_whole
                          else replay(server, paths[server], connections, seconds, warm_up=seconds / 4))

    def whole(self) -> None:
        self.queries(is_whole=True)

    def build(self) -> None:
        for _, server in turns(self.servers, self.options.runs):
            server.drop_index("email")
            self.settle()
            seconds, _ = timed(server.index, "email")
            self.keep("build", server, 1, {"rate": 1 / seconds, "p50": seconds * 1e6, "p99": seconds * 1e6})
            server.analyze()

    def creates(self) -> None:
        documents = [document(number, self.request_count) for number in range(self.request_count)]
        for each in documents:
            del each["_id"]
        loads, seconds = [], self.options.seconds / 3
        for server, (count, names) in itertools.product(self.servers, ON_CREATES.items()):
            server.new_collection(f"made{count}")
            for name in names:
                server.index(name, f"made{count}")
            greeting, requests = server.creates(f"made{count}", documents)
            loads.append((server, f"creates{count}", prepare(server, requests, greeting)))
        self.settle()
        # The latency of syncs drifts by a factor of ten, hence many short rounds.
        for connections, (_, (server, what, path)) in itertools.product((1, 16), turns(loads, 1 if self.bench.quick else self.options.runs * 4)):
            self.keep(what, server, connections, replay(server, path, connections, seconds, warm_up=seconds / 4))


def run(bench: Bench) -> None:
    if any(count % 1000 for count in bench.options.documents):
        bench.options.error("--documents takes multiples of 1,000")
    if not (programs := Postgres.find(bench)):
        raise OSError("the comparison needs PostgreSQL")
    for count in bench.options.documents:
        with bench.scope():
            comparison = Comparison(bench, count, programs)
            for part in bench.options.only:
                bench.part = part
                getattr(comparison, part)()
        bench.write(index_report.tables(bench.results.where(documents=count), count))
    bench.write(index_report.growth(bench.results))
