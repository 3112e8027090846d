#!/usr/bin/env python3
"""Runs one node under churn at a constant live size and checks that it does not degrade.

The load (churn.c) is job queues, a TTL collection, updates of an indexed field, inserts, deletes
and reads; every write is durable. After the warm-up, the last sixth of the run is compared with the
first. Results go to .bench/soak.md, soak.json and soak.svg. The exit code is 1 if a request failed,
a result was wrong, or rate, p99 or disk became more than 10 % worse.
"""

import argparse
import json
import math
import pathlib
import signal
import subprocess
import sys
import tempfile
import time

import compare
import peers
import shop
import soak_report
from shop_servers import Node, wire

#: Samples of a run, without its warm-up.
SAMPLES = 360


def create_indexes(node: Node, lifetime: int) -> None:
    for keys in shop.INDEXES:
        node.ask(shop.Request("index", {"keys": keys}))
    node.call(wire.CREATE_INDEX, collection="jobs", keys={"queue": 1, "n": 1})
    node.call(wire.CREATE_INDEX, collection="sessions", keys={"_created_at": 1}, expire_after=lifetime)


def verify_counts(node: Node, orders: int) -> list[str]:
    """The generator has read every live order and taken every job; this finds what should be gone."""
    checks = [("orders", {}, None, orders), ("orders", {"cents": {"$gte": 0}}, "none", orders), ("jobs", {"n": {"$gte": 0}}, "none", 0)]
    for collection, expected in (("orders", orders), ("jobs", 0)):
        for index in node.call(wire.LIST_INDEXES, collection=collection)["indexes"]:
            field = index["keys"][0][0]
            checks.append((collection, {field: {"$gte": {"at": shop.EPOCH, "queue": 0}.get(field, "")}}, index["name"], expected))
    return [f"{collection} has {found:,} documents instead of {expected:,} (filter {condition}, hint {hint})"
            for collection, condition, hint, expected in checks
            if (found := node.call(wire.COUNT, collection=collection, filters=condition, hint=hint)["count"]) != expected]


def run(node: Node, generator: pathlib.Path, options: argparse.Namespace, samples: list[dict]) -> list[str]:
    """Appends to `samples` as they arrive. Returns the faults that were found."""
    interval, orders_each = options.minutes * 60 / options.samples, options.documents // options.connections
    warm_up = math.ceil(options.warm_up / interval)
    create_indexes(node, options.lifetime)
    arguments = [generator, node.port, options.connections, orders_each, options.rate, warm_up + options.samples, interval]
    with subprocess.Popen(list(map(str, arguments)), stdout=subprocess.PIPE, text=True) as process:
        try:
            for line in map(json.loads, process.stdout):
                if line["phase"] == "load":
                    start = time.monotonic()
                    print(f"loaded {orders_each * options.connections:,} orders in {line['seconds']:.0f} s", file=sys.stderr)
                elif line["phase"] == "churn":
                    samples.append(line | {"time": time.monotonic() - start, "is_warm_up": len(samples) < warm_up,
                                           "resident": node.resident_bytes(), "disk": node.disk_bytes(), "log": node.disk_bytes("wal")})
                    if len(samples) % 12 == 0:
                        print(soak_report.progress(samples[-12:]), file=sys.stderr, flush=True)
        except BaseException:
            process.kill()
            raise
    if process.returncode != 0:
        return [f"the generator exited with {process.returncode} after {len(samples)} samples"]
    faults = [f"{line[field]:,} {what}" for field, what in (("errors", "requests failed"), ("wrong", "results were wrong")) if line[field]]
    return faults + verify_counts(node, orders_each * options.connections)


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quick", action="store_true", help="a smoke run: verifies results, but does not judge speed or size")
    parser.add_argument("--minutes", type=float, help="length of the run after the warm-up (30)")
    parser.add_argument("--warm-up", type=float, metavar="SECONDS", help="churn before the run; at least the TTL, a 30th of the run (60)")
    parser.add_argument("--rate", type=compare.positive, default=0, help="offered requests/s (default: as many as the node serves)")
    parser.add_argument("--documents", type=compare.positive, help="live orders (1000000)")
    parser.add_argument("--connections", type=compare.positive, default=32, help="each with one request in flight (32)")
    parser.add_argument("--memory", type=compare.positive, default=1024, metavar="MIB", help="the node's memory (1024)")
    parser.add_argument("--nexadb", type=compare.executable, default=str(compare.ROOT / ".build/release/nexadb"))
    parser.add_argument("--output", type=pathlib.Path, default=compare.ROOT / ".bench", help="for results and scratch data; on a real disk")
    options = parser.parse_args()
    options.samples = 12 if options.quick else SAMPLES
    options.documents = options.documents or (3200 if options.quick else 1_000_000)
    if options.minutes is None:
        options.minutes = 0.01 if options.quick else 30
    if not 0 < options.minutes < math.inf:
        parser.error("--minutes must be above 0")
    if options.connections > 256 or options.documents < shop.ORDERS_PER_CUSTOMER * options.connections:
        parser.error("--connections is at most 256, and --documents at least 10 for each connection")
    # The TTL collection has its steady size after one lifetime.
    options.lifetime = math.ceil(options.minutes * 2)
    if options.warm_up is None:
        options.warm_up = options.lifetime
    if not options.lifetime <= options.warm_up < math.inf:
        parser.error(f"--warm-up must be at least the TTL of {options.lifetime} s")
    return options


def main() -> None:
    # An interrupted run stops its node and reports what it has.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    options = arguments()
    options.output.mkdir(parents=True, exist_ok=True)
    samples: list[dict] = []
    with tempfile.TemporaryDirectory(prefix="data-", dir=options.output) as name:
        scratch = pathlib.Path(name)
        generator = peers.compile_c("churn", scratch)
        try:
            node = Node(options.nexadb, scratch / "nexadb", options.memory)
        except OSError as error:
            sys.exit(str(error))
        try:
            faults = run(node, generator, options, samples)
        except (OSError, KeyboardInterrupt) as error:
            faults = [f"the run ended early: {str(error) or 'interrupted'}"]
        finally:
            node.stop()
            (scratch / "nexadb.log").replace(options.output / "soak-nexadb.log")
    load = (f"{options.documents:,} live orders, {options.connections} connections, {options.memory:,} MiB of memory, "
            + (f"{options.rate:,} requests/s offered" if options.rate else "closed loop"))
    text = "\n".join(["# Soak", "", *compare.describe([]), f"{load}.", "", *soak_report.summary(samples, faults)])
    (options.output / "soak.json").write_text(json.dumps({"load": load, "faults": faults, "samples": samples}))
    (options.output / "soak.md").write_text(text)
    (options.output / "soak.svg").write_text(soak_report.chart(samples, f"NexaDB under churn: {load}"))
    print(text)
    sys.exit(bool(faults or (not options.quick and soak_report.degraded(samples))))


if __name__ == "__main__":
    main()
