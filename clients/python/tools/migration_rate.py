#!/usr/bin/env python3
"""Measures whether nexadb-migrate keeps up with MongoDB's highest write rate, and its memory at two sizes.

MongoDB, its writers, the command and one node all run on this machine. For each kind of write:

- alone: MongoDB's rate without the migration;
- stream: how fast its change stream delivers these writes to a reader that discards them;
- catch-up: how fast the command applies them;
- together: MongoDB's rate while the command follows, the greatest lag that it prints in each third
  of the load, and how long after the last write it has all.

Each mongod and the command have their own session, like services, so that Linux's autogroup shares
the cores by program. With --one-session it shares them by thread, which favours MongoDB.

usage: ../../.venv-clients-python/bin/python tools/migration_rate.py [--members 3] [--seconds 30] [KIND...]
"""

import argparse
import multiprocessing
import os
import re
import sys
import tempfile
import time
from contextlib import ExitStack
from datetime import datetime, timezone
from pathlib import Path

HERE = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(HERE / "src"), str(HERE / "tests/migrate"), str(HERE.parents[1] / "Tests/e2e")]
os.environ["PYTHONPATH"] = sys.path[0]

import bson  # noqa: E402
import pymongo  # noqa: E402
from bson.raw_bson import DEFAULT_RAW_BSON_OPTIONS, RawBSONDocument  # noqa: E402
from replica_set import ReplicaSet  # noqa: E402
from rig.node import Node  # noqa: E402
from tool import Tool  # noqa: E402

from nexadb import NexaClient  # noqa: E402

#: The number of writing processes for each kind.
WRITERS = {"insert_one": 4, "update_one": 4, "insert_many": 3, "update_many": 3}
BATCH_COUNT, UPDATED_COUNT = 1000, 99_000


def document(n: int) -> dict:
    return {"n": n, "kind": "click", "user": f"user-{n % 1000}", "at": datetime.now(timezone.utc), "text": "x" * 100}


def write(uri: str, kind: str, writer: int, start: float, seconds: float) -> int:
    """Documents are encoded once and get their ids from the server, so that the writers leave it the cores.

    Only the last write waits for a majority. That counts as part of the load, so the rate is one that the secondaries sustain.
    """
    batch = [RawBSONDocument(bson.encode(document(n))) for n in range(BATCH_COUNT)]
    share, count = UPDATED_COUNT // WRITERS[kind], 0
    with pymongo.MongoClient(uri, w=1, retryWrites=False) as client:
        items = client[kind].items
        time.sleep(max(start - time.time(), 0))
        while time.time() < start + seconds:
            first = writer * share + count % share
            if kind == "insert_one":
                count += items.insert_one(batch[count % BATCH_COUNT]).acknowledged
            elif kind == "update_one":
                count += items.update_one({"_id": first}, {"$inc": {"n": 1}}).modified_count
            elif kind == "insert_many":
                count += BATCH_COUNT * items.insert_many(batch).acknowledged
            else:
                count += items.update_many({"_id": {"$gte": first, "$lt": first + BATCH_COUNT}}, {"$inc": {"n": 1}}).modified_count
    return count


def cpu_seconds(*pids: int) -> float:
    return sum(sum(map(int, Path(f"/proc/{pid}/stat").read_text().split()[13:15])) for pid in pids) / os.sysconf("SC_CLK_TCK")


class Bench:
    def __init__(self, stack: ExitStack, members: int, seconds: float, has_sessions: bool, flags: list[str]):
        self.has_sessions, self.flags = has_sessions, flags
        self.stack, self.seconds, self.directory = stack, seconds, Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.mongodb, self.node = (
            ReplicaSet(self.directory, members, "--oplogSize", "8000", has_sessions=has_sessions),
            Node(self.directory / "node"),
        )
        for each in (self.mongodb, self.node):
            stack.callback(each.kill)
            each.start()
        self.address = f"nexadb://127.0.0.1:{self.node.port}"

    def migrate(self, database: str) -> Tool:
        tool = Tool(
            self.directory / "log", "--from", self.mongodb.uri, "--to", self.address, database, *self.flags, has_session=self.has_sessions
        )
        self.stack.callback(tool.kill)
        return tool

    def fill(self, database: str, count: int) -> None:
        for start in range(0, count, BATCH_COUNT):
            self.mongodb.client[database].items.insert_many([{"_id": n, **document(n)} for n in range(start, start + BATCH_COUNT)])

    def load(self, kind: str) -> tuple[int, float]:
        with multiprocessing.get_context("spawn").Pool(WRITERS[kind]) as pool:
            pool.map(time.sleep, [0.5] * WRITERS[kind], 1)
            start = time.time() + 1
            count = sum(pool.starmap(write, [(self.mongodb.uri, kind, n, start, self.seconds) for n in range(WRITERS[kind])], 1))
            self.mongodb.client.other.items.insert_one({})
            return count, time.time() - start

    def seconds_to_catch_up(self, tool: Tool, database: str) -> float:
        start, marker = time.time(), f"marker-{time.time()}"
        self.mongodb.client[database].items.insert_one({"_id": marker})
        with NexaClient(f"{self.address}/{database}") as target:
            tool.wait_until(lambda: target.collection("items").get(marker), "the last write", within=600)
        return time.time() - start

    def seconds_to_stream(self, database: str, since: bson.Timestamp, count: int) -> float:
        """The cheapest stream: events without their documents, which are not decoded."""
        stages = [{"$changeStream": {"startAtOperationTime": since}}, {"$project": {"_id": 1}}]
        start, source = time.time(), self.mongodb.client[database]
        with source.client.start_session() as session:
            cursor = source.command("aggregate", 1, pipeline=stages, cursor={"batchSize": 0}, session=session)["cursor"]["id"]
            for done in range(0, count, 10_000):
                more = {"getMore": cursor, "collection": "$cmd.aggregate", "batchSize": min(10_000, count - done)}
                source.command(more, session=session, codec_options=DEFAULT_RAW_BSON_OPTIONS)
        return time.time() - start

    def rate(self, kind: str) -> None:
        self.fill(kind, UPDATED_COUNT if kind.startswith("update") else BATCH_COUNT)
        self.mongodb.client[kind].items.insert_one({"_id": "the last write before the position"})
        self.migrate(kind).says("^verified", 600).kill()
        since = self.mongodb.client.admin.command("hello")["lastWrite"]["opTime"]["ts"]
        mongods = [each.pid for each in self.mongodb.processes.values()]
        spent = [cpu_seconds(*mongods)]
        count, seconds = self.load(kind)
        writing = cpu_seconds(*mongods) - spent[0]
        stream_seconds = self.seconds_to_stream(kind, since, count)
        tool = self.migrate(kind).says("^resuming")
        spent = [cpu_seconds(*mongods), cpu_seconds(tool.process.pid), cpu_seconds(self.node.pid)]
        catch_up_seconds = self.seconds_to_catch_up(tool, kind)
        now = [cpu_seconds(*mongods), cpu_seconds(tool.process.pid), cpu_seconds(self.node.pid)]
        costs = " + ".join(f"{(after - before) / count * 1e6:.1f}" for before, after in zip(spent, now, strict=True))
        printed = len(tool.says("lag [01] s", after=len(tool.output)).output)
        followed, followed_seconds = self.load(kind)
        lags = [int(each) for each in re.findall(r"lag (\d+) s", tool.output[printed:])]
        thirds = ", ".join(str(max(lags[n * len(lags) // 3 : (n + 1) * len(lags) // 3])) for n in range(3))
        lag = self.seconds_to_catch_up(tool, kind)
        print(
            f"{kind}: alone {count / seconds:,.0f}/s, stream {count / stream_seconds:,.0f}/s, catch-up {count / catch_up_seconds:,.0f}/s, "
            f"together {followed / followed_seconds:,.0f}/s with lags of {thirds} and {lag:.1f} s; "
            f"peak {tool.peak_bytes() >> 20} MiB; "
            f"CPU µs for each write: {writing / count * 1e6:.1f} to write, {costs} to migrate (MongoDB + command + node)",
            flush=True,
        )
        tool.kill()

    def memory(self) -> None:
        for count in (100_000, 1_000_000):
            self.fill(f"size_{count}", count)
            start, tool = time.time(), self.migrate(f"size_{count}").says("^verified", 600)
            print(
                f"{count:,} documents: checked, copied and verified in {time.time() - start:.1f} s; peak {tool.peak_bytes() >> 20} MiB",
                flush=True,
            )
            tool.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kinds", nargs="*", metavar="KIND", help=f"{', '.join(WRITERS)} or memory (default: all)")
    parser.add_argument("--members", type=int, default=3, help="of the replica set")
    parser.add_argument("--seconds", type=float, default=30, help="of each load")
    parser.add_argument("--one-session", action="store_true", help="share the cores by thread")
    parser.add_argument("--change-stream", action="store_true", help="passed to the command")
    arguments = parser.parse_args()
    if unknown := set(arguments.kinds) - {*WRITERS, "memory"}:
        parser.error(f"unknown kind {unknown.pop()}")
    with ExitStack() as stack:
        bench = Bench(stack, arguments.members, arguments.seconds, not arguments.one_session, ["--change-stream"] * arguments.change_stream)
        for kind in arguments.kinds or [*WRITERS, "memory"]:
            bench.memory() if kind == "memory" else bench.rate(kind)


if __name__ == "__main__":
    main()
