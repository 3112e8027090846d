#!/usr/bin/env python3
"""Latency against throughput of a cluster as it is deployed, beside a MongoDB 7.0 replica set.

Three members, the default write concern, TLS and users, 2 ms added to each sync, a round trip of
0.5 ms between members, and a mixed open-loop load. One cluster runs at a time. The report goes to
.bench/deployed.md and the chart to .bench/deployed.svg.
"""

import argparse
import contextlib
import datetime
import json
import math
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable
from typing import Any, NamedTuple

import compare
import deployed_report
import peers
import replay
import shop
from deployed_report import TARGET_MS, Step
from deployed_servers import ROUND_TRIP_US, SYNC_DELAY_US, Environment, Mongo, Nexa
from shop import Request

#: Percent of the requests.
MIX = {"get": 70, "find": 10, "update": 15, "insert": 5}
FIRST_RATE, LOWEST_RATE, BISECTIONS = 250, 60, 3


class Plan(NamedTuple):
    documents: int = 50_000
    #: The default pool size of MongoDB's drivers.
    connections: int = 100
    warm_up: float = 0.5
    seconds: float = 4


QUICK = Plan(documents=1000, connections=8, warm_up=0, seconds=0.3)


def customer(number: int) -> str:
    return f"c{number // shop.ORDERS_PER_CUSTOMER:07}"


def order(number: int) -> dict[str, Any]:
    """About 250 bytes, without a key."""
    items = [{"sku": f"sku-{number * (7 + i) % 20000:05}", "count": 1 + i, "cents": 100 + number % 9000} for i in range(1 + number % 3)]
    return {"customer": customer(number), "at": shop.EPOCH + datetime.timedelta(seconds=7 * number), "state": "paid", "views": 0,
            "ship": {"street": f"{number % 200} Market Street", "city": f"City {number % 1000}"}, "items": items}


def request(verb: str, number: int, total: int) -> Request:
    """Inserts get generated keys and belong to other customers, so queries always find 10."""
    match verb:
        case "get":
            return Request(verb, {"key": shop.key(number)})
        case "find":
            return Request(verb, {"filter": {"customer": customer(number)}})
        case "update":
            return Request(verb, {"key": shop.key(number), "update": {"$inc": {"views": 1}}})
    return Request(verb, {"documents": [order(total + number)]})


class Load:
    """Fills a cluster and runs open_loop.c against its leader."""

    def __init__(self, name: str, cluster: Nexa | Mongo, plan: Plan) -> None:
        self.name, self.cluster, self.plan, self.writes = name, cluster, plan, 0
        total, source = plan.documents, random.Random(1)
        for start in range(0, total, shop.BATCH_SIZE):
            cluster.ask(Request("insert", {"documents": [{"_id": shop.key(n), **order(n)} for n in range(start, start + shop.BATCH_SIZE)]}))
        cluster.ask(Request("index", {"keys": {"customer": 1}}))
        for verb, count in (("get", 1), ("find", shop.ORDERS_PER_CUSTOMER)):
            if len(found := cluster.ask(request(verb, total - 1, total))) != count:
                raise OSError(f"{name}: {verb} returned {len(found)} orders instead of {count}")
        self.requests = replay.write(cluster.directory / "requests", (
            (b"r" if verb in ("get", "find") else b"w") + cluster.encode(request(verb, source.randrange(total), total))
            for verb, percent in MIX.items() for _ in range(percent * total // 100)))

    def generate(self, rate: float) -> dict[str, Any]:
        cluster, plan = self.cluster, self.plan
        command = [cluster.environment.generator, cluster.members[0].port, cluster.protocol, cluster.environment.authority.ca, self.requests,
                   plan.connections, rate, plan.warm_up, plan.seconds, round(rate)]
        with subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as generator:
            assert generator.stdin and generator.stdout and generator.stderr
            requests, responses, errors = generator.stdin, generator.stdout, generator.stderr

            def send(message: bytes) -> None:
                requests.write(len(message).to_bytes(4, "big") + message)
                requests.flush()

            def exchange(message: bytes) -> bytes:
                send(message)
                if not (response := responses.read(int.from_bytes(responses.read(4), "big"))):
                    raise OSError(f"{self.name}: {errors.read().decode()}")
                return response

            try:
                for _ in range(plan.connections):
                    cluster.log_in(exchange)
                    send(b"")
                self.cpu_before = self.cpu_seconds()
                output, failure = generator.communicate()
            finally:
                generator.kill()
        if generator.returncode != 0:
            raise OSError(f"{self.name} at {rate:,.0f} requests/s: {failure.decode()}")
        return dict(json.loads(output))

    def cpu_seconds(self) -> tuple[float, float]:
        return sum(member.cpu_seconds() for member in self.cluster.members), self.cluster.relay.cpu_seconds()

    def step(self, rate: float) -> Step:
        result = self.generate(rate)
        sent = result.pop("sent")
        self.writes += result.pop("sent_writes")
        members, relay = (1e6 * (after - before) / sent for before, after in zip(self.cpu_before, self.cpu_seconds(), strict=True))
        step = Step(rate=rate, member_microseconds=members, relay_microseconds=relay, **result)
        print(f"  {self.name:15} {rate:7,.0f}/s offered {step.achieved:7,.0f}/s achieved  p50 {step.p50:7.2f} ms  p99 {step.p99:7.2f} ms",
              file=sys.stderr, flush=True)
        if step.write_p50 * 1000 < SYNC_DELAY_US + ROUND_TRIP_US:
            raise OSError(f"{self.name}: a write took {step.write_p50} ms, less than a delayed sync and a round trip to another member")
        return step

    def verify(self) -> None:
        """Each write has added either a document or a view."""
        totals = {"$group": {"_id": 0, "count": {"$sum": 1}, "views": {"$sum": "$views"}}}
        found, = self.cluster.ask(Request("aggregate", {"pipeline": [totals]}))
        if (applied := found["count"] - self.plan.documents + found["views"]) != self.writes:
            raise OSError(f"{self.name} acknowledged {self.writes} writes and applied {applied}")


def sweep(measure: Callable[[float], Step]) -> list[Step]:
    """Doubles the rate until the server falls behind, or is far beyond the target twice in a row
    (once may be a stall). Then bisects above the highest rate that meets the target, or halves the
    first rate if none does."""
    steps = [measure(FIRST_RATE)]
    while len(steps) < 2 or (steps[-1].keeps_up and min(step.p99 for step in steps[-2:]) < 5 * TARGET_MS):
        steps.append(measure(2 * steps[-1].rate))
    for _ in range(BISECTIONS):
        if best := deployed_report.best(steps):
            steps.append(measure(math.sqrt(best.rate * min(step.rate for step in steps if step.rate > best.rate))))
        elif (lower := min(step.rate for step in steps) / 2) >= LOWEST_RATE:
            steps.append(measure(lower))
    return sorted(steps, key=lambda step: step.rate)


def run(nexadb: str, mongod: str | None, baseline: str | None, output: pathlib.Path, is_quick: bool, plan: Plan | None = None) -> list[str]:
    """Writes the chart to `output` and returns the lines of the report."""
    plan = plan or (QUICK if is_quick else Plan())
    mongod = mongod or peers.from_conda(peers.prefix("release-mongod", output), "mongod", [peers.PACKAGES["release-mongod"]], not is_quick)
    servers: list[tuple[str, type[Nexa | Mongo], str]] = [("NexaDB", Nexa, nexadb)]
    if mongod:
        servers.append((peers.version(mongod), Mongo, mongod))
    if baseline:
        servers.append(("baseline", Nexa, baseline))
    curves, concerns = {}, []
    with tempfile.TemporaryDirectory(prefix="data-", dir=output) as scratch:
        environment = Environment(pathlib.Path(scratch).absolute())
        for name, kind, program in servers:
            directory = environment.directory / name.split()[0].lower()
            try:
                with contextlib.ExitStack() as cleanup:
                    cluster = kind(program, environment, directory, cleanup)
                    concerns.append(f"{name} `{cluster.default_write_concern()}`")
                    load = Load(name, cluster, plan)
                    if not is_quick:
                        peers.settle(cluster.members, 5)
                    curves[name] = [load.step(FIRST_RATE), load.step(2 * FIRST_RATE)] if is_quick else sweep(load.step)
                    load.verify()
            finally:
                for log in directory.glob("*.log"):
                    shutil.copy(log, output / f"deployed-{directory.name}-{log.name}")
    (output / "deployed.svg").write_text(deployed_report.chart(curves))
    method = (f"Three members with TLS and users, {SYNC_DELAY_US / 1000:g} ms added to each sync and {ROUND_TRIP_US / 1000:g} ms to each round trip "
              f"between them. {plan.documents:,} orders, {plan.connections} connections, {plan.seconds:g} s at each rate. "
              f"Default write concerns: {', '.join(concerns)}.")
    return ["### The deployed case", "", method, "", "![Latency against throughput](deployed.svg)", "", *deployed_report.tables(curves),
            *([] if mongod else [peers.skipped("MongoDB", "mongod"), ""])]


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("interrupted"))
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nexadb", type=compare.executable, default=str(compare.ROOT / ".build/release/nexadb"))
    parser.add_argument("--mongod", type=compare.executable, help="by default conda-forge's release build")
    parser.add_argument("--baseline", type=compare.executable, metavar="BINARY", help="another nexadb, such as a release, as a third curve")
    parser.add_argument("--seconds", type=compare.positive, help=f"measured at each rate ({Plan().seconds})")
    parser.add_argument("--connections", type=compare.positive, help=f"of the pool, at most 1000 ({Plan().connections})")
    parser.add_argument("--chart", type=pathlib.Path, metavar="FILE", help="also write the chart there, such as docs/reference/deployed.svg")
    parser.add_argument("--quick", action="store_true", help="a smoke run: shows that it works, measures nothing, installs no MongoDB")
    parser.add_argument("--output", type=pathlib.Path, default=compare.ROOT / ".bench", help="for the report and scratch data; on a real disk")
    options = parser.parse_args()
    options.output.mkdir(parents=True, exist_ok=True)
    plan = QUICK if options.quick else Plan()
    plan = plan._replace(seconds=options.seconds or plan.seconds, connections=options.connections or plan.connections)
    try:
        lines = run(options.nexadb, options.mongod, options.baseline, options.output, options.quick, plan)
    except OSError as error:
        sys.exit(f"{error}\nThe servers' logs are in {options.output}.")
    text = "\n".join([*compare.describe([]), *lines])
    (options.output / "deployed.md").write_text(text)
    if options.chart:
        options.chart.write_text((options.output / "deployed.svg").read_text())
    print(text)


if __name__ == "__main__":
    main()
