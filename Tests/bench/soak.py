"""Runs one node under churn at a constant live size and checks that it does not degrade.

The load (churn.c) is job queues, a TTL collection, updates of an indexed field, inserts, deletes
and reads; every write is durable. After the warm-up, the last sixth of the run is compared with the
first. Results go to .bench/soak.md, soak.json and soak.svg. The exit code is 1 if a request failed,
a result was wrong, or rate, p99 or disk became more than 10 % worse.
"""

import json
import math
import subprocess
import time

import options
import shop
import soak_report
from options import Option
from runner import Bench, progress
from systems import Nexa

from rig import wire

#: Samples of a run, without its warm-up.
SAMPLES, QUICK_SAMPLES = 360, 12
OPTIONS = [
    Option("--minutes", 30.0, "the length of the run after the warm-up", quick=0.01),
    Option("--warm-up", None, "churn before the run; at least the TTL, a 30th of the run (60)", type=float, metavar="SECONDS"),
    Option("--rate", 0, "offered requests/s (as many as the node serves)", type=options.parser_of(1)),
    Option("--documents", 1_000_000, "live orders", quick=3200),
    Option("--connections", 32, "each with one request in flight"),
    Option("--memory", 1024, "the node's memory", metavar="MIB"),
]


def verify_counts(node: Nexa, orders: int) -> list[str]:
    """The generator has read every live order and taken every job; this finds what should be
    gone."""
    checks = [("orders", {}, None, orders), ("orders", {"cents": {"$gte": 0}}, "none", orders), ("jobs", {"n": {"$gte": 0}}, "none", 0)]
    for collection, expected in (("orders", orders), ("jobs", 0)):
        for index in node.call(wire.LIST_INDEXES, collection=collection)["indexes"]:
            field = index["keys"][0][0]
            checks.append((collection, {field: {"$gte": {"at": shop.at(0), "queue": 0}.get(field, "")}}, index["name"], expected))
    return [f"{collection} has {found:,} documents instead of {expected:,} (filter {condition}, hint {hint})"
            for collection, condition, hint, expected in checks
            if (found := node.count(collection, condition, hint=hint)) != expected]


def churn(bench: Bench, node: Nexa, lifetime: int) -> list[str]:
    """Appends samples to the results as they arrive. Returns the faults that were found."""
    given, samples, sample_count = bench.options, bench.results, QUICK_SAMPLES if bench.quick else SAMPLES
    interval, orders_each = given.minutes * 60 / sample_count, given.documents // given.connections
    warm_up = math.ceil(given.warm_up / interval)
    for keys in shop.INDEXES:
        node.create_index("orders", keys)
    node.create_index("jobs", {"queue": 1, "n": 1})
    node.create_index("sessions", {"_created_at": 1}, expire_after=lifetime)
    arguments = [bench.compile("churn"), node.port, given.connections, orders_each, given.rate, warm_up + sample_count, interval]
    with subprocess.Popen(list(map(str, arguments)), stdout=subprocess.PIPE, text=True) as process:
        try:
            for line in map(json.loads, process.stdout):
                if line["phase"] == "load":
                    start = time.monotonic()
                    progress(f"loaded {orders_each * given.connections:,} orders in {line['seconds']:.0f} s")
                elif line["phase"] == "churn":
                    samples.append(line | {"time": time.monotonic() - start, "is_warm_up": len(samples) < warm_up,
                                           "resident": node.resident_bytes(), "disk": node.disk_bytes(), "log": node.disk_bytes("wal")})
                    if len(samples) % 12 == 0:
                        progress(soak_report.progress(samples[-12:]))
        except BaseException:
            process.kill()
            raise
    if process.returncode != 0:
        return [f"the generator exited with {process.returncode} after {len(samples)} samples"]
    faults = [f"{line[field]:,} {what}" for field, what in (("errors", "requests failed"), ("wrong", "results were wrong")) if line[field]]
    return faults + verify_counts(node, orders_each * given.connections)


def run(bench: Bench) -> bool:
    given = bench.options
    if given.connections > 256 or given.documents < shop.ORDERS_PER_CUSTOMER * given.connections:
        given.error("--connections is at most 256, and --documents at least 10 for each connection")
    # The TTL collection has its steady size after one lifetime.
    lifetime = math.ceil(given.minutes * 2)
    given.warm_up = lifetime if given.warm_up is None else given.warm_up
    if not lifetime <= given.warm_up < math.inf:
        given.error(f"--warm-up must be at least the TTL of {lifetime} s")
    node = Nexa(bench, mebibytes=given.memory)
    # An interrupted run reports what it has.
    try:
        faults = churn(bench, node, lifetime)
    except (OSError, KeyboardInterrupt) as error:
        faults = [f"the run ended early: {str(error) or 'interrupted'}"]
    load = (f"{given.documents:,} live orders, {given.connections} connections, {given.memory:,} MiB of memory, "
            + (f"{given.rate:,} requests/s offered" if given.rate else "closed loop"))
    bench.facts["faults"] = faults
    bench.write([f"{load}.", "", *soak_report.summary(bench.results, faults)])
    (bench.output / "soak.svg").write_text(soak_report.chart(bench.results, f"NexaDB under churn: {load}"))
    return bool(faults or (not bench.quick and soak_report.degraded(bench.results)))
