"""Compares the writes of one cluster and of four, each group with its own directory in etcd. The
Python client is given one address, and the directory places four databases on each cluster. Every
node is held to the same CPU quota. The exit code is 1 below 0.9 of linear.

A write is a batch of 50 orders with two indexes, acknowledged by a majority. Without quotas it then
measures what a directory costs: the first write of a database, the first read through another
cluster, and the CPU time of etcd and of idle nodes with a hundred clusters listed.
"""

import asyncio
import base64
import contextlib
import json
import random
import statistics
import sys
import time

import options
import probes
from report import table
from runner import Bench, turns
from systems import Nexa

from rig.certificates import Authority
from rig.node import ROOT
from rig.ports import free_ports
from rig.thirdparty import ETCD, Etcd

sys.path.insert(1, str(ROOT / "clients/python/src"))
from nexadb import AsyncCollection, AsyncNexaClient, NexaClient  # noqa: E402

COUNTS = (1, 4)
#: Of a core, so that twelve nodes and the client fit two cores.
SHARE = 0.08
DATABASES_PER_CLUSTER, WRITERS_PER_DATABASE, BATCH_SIZE = 4, 2, 50
LISTED_COUNT = 100
OPTIONS = [options.Option("--members", 3, "nodes of each cluster", quick=1), options.Option("--rounds", 15, "paired rounds", quick=1),
           options.seconds(2, quick=0.3)]


def start(bench: Bench, count: int, etcd: Etcd, authority: Authority) -> list[list[Nexa]]:
    flags = ("--threads", 1, "--directory", f"etcd://127.0.0.1:{etcd.port}/of{count}", "--coordination-tls", "--coordination-tls-ca", authority.ca)
    clusters = [Nexa.cluster(bench, bench.options.members, *flags, prefix=f"of{count}-{number}") for number in range(count)]
    for leader, *_ in clusters:
        leader.wait_until(lambda leader=leader: leader.node.metric("nexadb_directory_leased"), "its lease in the directory")
    return clusters


async def write_rate(collections: list[AsyncCollection], seconds: float) -> float:
    """The first quarter of a run is its warm-up."""
    begin = time.monotonic() + seconds / 3

    async def write(orders: AsyncCollection) -> int:
        count, batch = 0, [{"customer": random.randrange(100_000), "total": random.randrange(1_000)} for _ in range(BATCH_SIZE)]
        while time.monotonic() < begin + seconds:
            await orders.insert_many(batch)
            count += BATCH_SIZE * (begin <= time.monotonic() < begin + seconds)
        return count
    return sum(await asyncio.gather(*map(write, collections * WRITERS_PER_DATABASE))) / seconds


async def measure_writes(bench: Bench, groups: list[list[list[Nexa]]]) -> str:
    """Returns how the quota was enforced."""
    async with contextlib.AsyncExitStack() as stack:
        pairs = []
        for clusters in groups:
            db = await stack.enter_async_context(AsyncNexaClient(f"nexadb://127.0.0.1:{clusters[0][0].port}"))
            collections = [db.collection("orders", database=f"shop{number}") for number in range(DATABASES_PER_CLUSTER * len(clusters))]
            for orders in collections:
                for field in ("customer", "total"):
                    await orders.create_index({field: 1})
            pairs.append((collections, [leader for leader, *_ in clusters]))
        quota = stack.enter_context(probes.Share([node.pid for clusters in groups for nodes in clusters for node in nodes], SHARE))
        for _, (collections, leaders) in turns(pairs, bench.options.rounds):
            begin, before = time.monotonic(), sum(leader.cpu_seconds() for leader in leaders)
            rate = await write_rate(collections, bench.options.seconds)
            used = (sum(leader.cpu_seconds() for leader in leaders) - before) / (time.monotonic() - begin) / len(leaders)
            bench.keep(clusters=len(leaders), rate=rate, quota_used=used / SHARE)
        return quota.how


def measure_directory(bench: Bench, clusters: list[list[Nexa]], etcd: Etcd) -> None:
    def milliseconds(leader: Nexa, action: str, *arguments: object) -> float:
        times = []
        with NexaClient(f"nexadb://127.0.0.1:{leader.port}") as db:
            for number in range(8 if bench.quick else 200):
                begin = time.monotonic()
                getattr(db.collection("orders", database=f"new{number}"), action)(*arguments)
                times.append(1_000 * (time.monotonic() - begin))
        return statistics.median(times)
    create, locate = milliseconds(clusters[0][0], "insert_one", {"_id": 1}), milliseconds(clusters[1][0], "get", 1)
    for number in range(LISTED_COUNT - len(clusters)):
        for key, value in (("addresses", {"addresses": [f"db{number}-{each}.example.com:6970" for each in range(3)]}), ("draining", True)):
            etcd.call("kv/put", key=base64.b64encode(f"/nexadb/of{len(clusters)}/directory/clusters/{number:032}/{key}".encode()).decode(),
                      value=base64.b64encode(json.dumps(value).encode()).decode())
    nodes = [node for cluster in clusters for node in cluster]
    begin, before = time.monotonic(), (etcd.processor_seconds(), sum(node.cpu_seconds() for node in nodes))
    time.sleep(10 * bench.options.seconds)
    percent = 100 / (time.monotonic() - begin) / len(nodes)
    bench.keep(create=create, locate=locate, etcd=percent * (etcd.processor_seconds() - before[0]),
               node=percent * (sum(node.cpu_seconds() for node in nodes) - before[1]))


def run(bench: Bench) -> bool:
    if not ETCD:
        raise OSError("no etcd: `Tests/scripts/setup.sh e2e` installs etcd-server")
    authority = Authority(bench.scratch)
    etcd = bench.cleanup.enter_context(Etcd(bench.scratch / "etcd", free_ports(3), authority))
    groups = [start(bench, count, etcd, authority) for count in COUNTS]
    bench.part = "writes"
    how = asyncio.run(measure_writes(bench, groups))
    bench.part = "directory"
    for node in groups[0][0]:
        node.node.kill()
    measure_directory(bench, groups[-1], etcd)
    writes, costs = bench.results.where(part="writes"), bench.results.where(part="directory")
    shares = {count: writes.median("rate", clusters=count) / writes.median("rate", clusters=1) / count for count in COUNTS}
    bench.write(table(
        ["clusters", "documents/s", "of linear", "quota used by leaders"],
        ([count, f"{writes.median('rate', clusters=count):,.0f}", f"{shares[count]:.2f}", f"{writes.median('quota_used', clusters=count):.2f}"]
         for count in COUNTS), f"Writes at {SHARE:.0%} of a core for each node ({how})"))
    bench.write(table(["first write, ms", "first read, ms", "etcd per idle node, % of a core", "idle node, % of a core"],
                      [[f"{costs.median(name):.2f}" for name in ("create", "locate", "etcd", "node")]], "The directory"))
    return not bench.quick and min(shares.values()) < 0.9
