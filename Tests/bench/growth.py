"""Loads orders far beyond the block cache of a node with default settings, scans them, and adds a
follower under writes. A node with a tenth of the orders and of the memory is the reference for the
scan. The exit code is 1 if a bound is missed.
"""

import itertools
import statistics
import subprocess
import threading
import time
from collections.abc import Iterator

import production
import shop
from options import Option
from report import table
from runner import Bench, timed
from systems import Nexa
from systems.server import Link, wait_caught_up

from rig import wire

DEFAULT_MEBIBYTES = 1024
OPTIONS = [
    Option("--documents", 20_000_000, "orders of the larger node; a multiple of 100,000", quick=100_000),
    Option("--rate", 20_000, "orders a second while the follower joins"),
]


def batches(bench: Bench, count: int) -> Iterator[bytes]:
    """Streams the requests of orders.c; a file of them would displace the page cache."""
    with subprocess.Popen([bench.compile("orders"), "nexa", "orders", str(count)], stdout=subprocess.PIPE, pipesize=1 << 20) as program:
        program.stdout.read(8)
        while length := program.stdout.read(4):
            yield program.stdout.read(int.from_bytes(length))


def send(node: Nexa, requests: Iterator[bytes]) -> list[float]:
    """Uses two connections, and returns the latency of each request."""
    lock, latencies = threading.Lock(), []

    def connection(_: int) -> None:
        with Link(node) as link:
            while True:
                with lock:
                    if (request := next(requests, None)) is None:
                        return
                latencies.append(timed(link.ask, request)[0])
    list(node.bench.background.map(connection, range(2)))
    return latencies


def load_and_scan(bench: Bench, node: Nexa, count: int) -> None:
    node.wait_until(lambda: node.call(wire.CREATE_COLLECTION, collection="orders"), "its election")
    for keys in shop.INDEXES:
        node.create_index("orders", keys)
    requests = batches(bench, count)
    for tenth in range(1, 11):
        seconds, latencies = timed(send, node, itertools.islice(requests, count // 10 // shop.BATCH_SIZE))
        bench.keep(documents=count, tenth=tenth, rate=count / 10 / seconds, slowest=max(latencies), written=node.counters("io")["write_bytes"] >> 20,
                   tables=node.status()["engine"]["level_tables"])
    # Settling begins within three seconds, and each call waits for five minutes at most.
    for _ in range(5):
        production.settle(node)
    if (stored := node.count("orders")) != count:
        raise OSError(f"the node has {stored:,} of {count:,} orders")
    scans = []
    for city in range(4):
        before = node.cpu_seconds()
        node.count("orders", {"ship.city": f"City {city}", "cents": {"$gt": 5000}})
        scans.append(node.cpu_seconds() - before)
    bench.keep(documents=count, tenth=0, scan=statistics.median(scans[1:]), written=node.counters("io")["write_bytes"] >> 20,
               disk=node.disk_bytes() >> 20, resident=node.counters("status")["VmHWM"] >> 20)


def join(bench: Bench, leader: Nexa, count: int) -> tuple[float, float]:
    """The seconds until a new follower is current, and the longest write meanwhile."""
    done = threading.Event()
    new = itertools.islice(batches(bench, 10 * count), count // shop.BATCH_SIZE, None)
    leader.send(next(new))

    def paced() -> Iterator[bytes]:
        for number, request in enumerate(new, 1):
            yield request
            if done.wait(begin + number * shop.BATCH_SIZE / bench.options.rate - time.monotonic()):
                return
    begin = time.monotonic()
    writes = bench.background.submit(send, leader, paced())
    try:
        follower = Nexa.member(bench, 2, leader.port)
        follower.wait_until(lambda: max(leader.written_position() - 10, 0) < follower.applied_position(), "the leader's position", 1800)
        seconds = time.monotonic() - begin
    finally:
        done.set()
    slowest = max(writes.result())
    wait_caught_up([leader, follower])
    if follower.count("orders") != leader.count("orders"):
        raise OSError("the follower and the leader differ in their number of orders")
    return seconds, slowest


def run(bench: Bench) -> bool:
    if (count := bench.options.documents) % (100 * shop.BATCH_SIZE):
        bench.options.error("--documents is not a multiple of 100,000")
    with bench.scope():
        load_and_scan(bench, Nexa.member(bench, 1, 0, mebibytes=DEFAULT_MEBIBYTES // 10), count // 10)
    load_and_scan(bench, leader := Nexa.member(bench, 1, 0), count)
    joining, slowest_joining = join(bench, leader, count)
    *tenths, large = bench.results.where(documents=count)
    large |= {"joining": joining, "slowest_joining": slowest_joining}
    rate, scan = tenths[9]["rate"] / tenths[1]["rate"], large["scan"] / bench.results.median("scan", documents=count // 10, tenth=0)
    slowest = max(each["slowest"] for each in tenths)
    bench.write(table(["tenth", *map(str, range(1, 11))], [["documents/s", *(f"{each['rate']:,.0f}" for each in tenths)]]))
    bench.write(table([f"{count:,} orders", "result", "bound"], [
        ["rate of the last tenth against the second", f"{rate:.2f}", "0.5"],
        ["longest write, s: in the load, while the follower joins", f"{slowest:.2f}, {slowest_joining:.2f}", "1"],
        ["CPU time of a scan against a tenth of the orders", f"{scan:.1f}", "12"],
        ["s until the follower is current", f"{joining:.0f}", ""],
        ["MiB written, on disk, resident at most", f"{large['written']:,}, {large['disk']:,}, {large['resident']:,}", ""]]))
    return not bench.quick and (rate < 0.5 or max(slowest, slowest_joining) >= 1 or scan > 12)
