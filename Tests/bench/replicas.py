"""Compares a leader with one read replica and a leader with six. The Python client, given only the
leader's address and readPreference=secondary, reads ten documents by an index while each node is
held to the same CPU quota. Then, without quotas, each leader takes writes at a fixed rate.
"""

import asyncio
import contextlib
import random
import statistics
import sys
import time

import options
import probes
from replication import load
from report import table
from runner import Bench, turns
from systems import Nexa, server

from rig.node import ROOT, metric

sys.path.insert(1, str(ROOT / "clients/python/src"))
from nexadb import AsyncNexaClient  # noqa: E402

COUNTS = (1, 6)
#: Of a core, so that one Python process can saturate six replicas.
SHARE = 0.1
READERS_PER_REPLICA = 16
DOCUMENTS, CUSTOMERS = 20_000, 100
#: Low enough for a commit per write. Group commit would hide the cost of a replica.
WRITE_RATE = 100
OPTIONS = [options.Option("--rounds", 15, "paired rounds of reads", quick=1), options.runs(), options.seconds(1.5, quick=0.3)]


def start(bench: Bench, count: int) -> list[Nexa]:
    flags = ("--threads", 1)
    leader = Nexa(bench, "--node-name", "leader", *flags, name=f"leader-{count}")
    leader.wait_for_followers(0)
    leader.insert("orders", ({"customer": number % CUSTOMERS, "total": number * 7919 % 1000} for number in range(DOCUMENTS)))
    leader.create_index("orders", {"customer": 1})
    nodes = [leader, *(Nexa.member(bench, 10 * count + number, leader.port, *flags) for number in range(count))]
    leader.wait_until(lambda: len(leader.status()["replication"].get("replicas", [])) == count, "the replicas")
    server.wait_caught_up(nodes)
    # The same layout on all, whether they got a snapshot or the WAL.
    for node in nodes:
        node.tool("compact")
    return nodes


async def read_rate(db: AsyncNexaClient, replica_count: int, seconds: float) -> float:
    """The first quarter of a run is its warm-up."""
    begin = time.monotonic() + seconds / 3

    async def read(source: random.Random) -> int:
        count = 0
        while time.monotonic() < begin + seconds:
            found = await db.query("orders", {"customer": source.randrange(CUSTOMERS)}, sort="-total", limit=10)
            assert len(found) == 10, found
            count += begin <= time.monotonic() < begin + seconds
        return count
    return sum(await asyncio.gather(*(read(random.Random(seed)) for seed in range(READERS_PER_REPLICA * replica_count)))) / seconds


async def measure_reads(bench: Bench, clusters: list[list[Nexa]]) -> str:
    """Returns how the quota was enforced. Clients connect and caches fill before it applies."""
    async with contextlib.AsyncExitStack() as stack:
        pairs = []
        for nodes in clusters:
            db = await stack.enter_async_context(AsyncNexaClient(f"nexadb://127.0.0.1:{nodes[0].port}?readPreference=secondary"))
            await read_rate(db, len(nodes) - 1, bench.options.seconds)
            pairs.append((db, nodes))
        quota = stack.enter_context(probes.Share([node.pid for nodes in clusters for node in nodes], SHARE))
        for _, (db, nodes) in turns(pairs, bench.options.rounds):
            begin, before = time.monotonic(), [node.cpu_seconds() for node in nodes]
            rate = await read_rate(db, len(nodes) - 1, bench.options.seconds)
            used = [(node.cpu_seconds() - each) / (time.monotonic() - begin) for node, each in zip(nodes, before, strict=True)]
            bench.keep(replicas=len(nodes) - 1, rate=rate, quota_used=statistics.mean(used[1:]) / SHARE, leader_percent=100 * used[0])
        return quota.how


def run(bench: Bench) -> bool:
    seconds, clusters = bench.options.seconds, [start(bench, count) for count in COUNTS]
    bench.part = "reads"
    how = asyncio.run(measure_reads(bench, clusters))
    bench.part = "writes"
    for _, (leader, *replicas) in turns(clusters, bench.options.runs):
        before = leader.cpu_seconds(), metric(leader.node, "nexadb_repl_sent_wire_bytes_total")
        count = load(leader, "create", 1, 1, "--rate", WRITE_RATE, seconds=max(seconds, 1), warms_up=False)["requests"]
        server.wait_caught_up([leader, *replicas])
        bench.keep(replicas=len(replicas), microseconds=(leader.cpu_seconds() - before[0]) / count * 1e6,
                   sent=(metric(leader.node, "nexadb_repl_sent_wire_bytes_total") - before[1]) / count)
    reads, writes = bench.results.where(part="reads"), bench.results.where(part="writes")
    shares = {count: reads.median("rate", replicas=count) / reads.median("rate", replicas=1) / count for count in COUNTS}
    bench.write(table(
        ["replicas", "reads/s", "of linear", "leader without writes, % of a core", "leader's CPU us a write", "bytes sent a write"],
        ([count, f"{reads.median('rate', replicas=count):,.0f}", f"{shares[count]:.2f}", f"{reads.median('leader_percent', replicas=count):.2f}",
          *(f"{writes.median(name, replicas=count):.0f}" for name in ("microseconds", "sent"))] for count in COUNTS),
        f"Reads at {SHARE:.0%} of a core for each node ({how}); {WRITE_RATE:,} writes a second"))
    return not bench.quick and min(shares.values()) < 0.9
