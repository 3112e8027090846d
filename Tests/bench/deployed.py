"""Latency against throughput of a cluster as it is deployed, beside a MongoDB 7.0 replica set.

Three members, the default write concern, TLS and users, 2 ms added to each sync, a round trip of
0.5 ms between members, and a mixed open-loop load. One cluster runs at a time. The report goes to
.bench/deployed.md and the chart to .bench/deployed.svg. With --baseline, the two builds then run
side by side and take turns at each rate.
"""

import functools
import io
import json
import math
import random
import secrets
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import deployed_report
import options
import shop
from deployed_report import TARGET_MS, Step
from generators import prepare
from options import Option
from runner import Bench, execute, in_turn
from systems import Mongo, Nexa, Request, Server, programs
from systems.server import Tls, settle, slow_syncs

from rig.ports import free_ports

MEMBERS, MEBIBYTES, SYNC_DELAY_US, ROUND_TRIP_US = 3, 1024, 2000, 500
ADMIN, USER = "admin", "app"
#: Percent of the requests.
MIX = {"get": 70, "find": 10, "update": 15, "insert": 5}
FIRST_RATE, LOWEST_RATE, BISECTIONS = 250, 60, 3
#: The rates of a paired run, as fractions of the highest rate in the baseline's sweep.
PAIRED_LOADS = (0.35, 0.5, 0.65, 0.8, 1.5)


class Plan(NamedTuple):
    documents: int = 50_000
    #: The default pool size of MongoDB's drivers.
    connections: int = 100
    warm_up: float = 0.5
    seconds: float = 4
    #: Paired rounds beside a baseline.
    rounds: int = 11


QUICK = Plan(documents=1000, connections=8, warm_up=0, seconds=0.3, rounds=2)
OPTIONS = [
    options.seconds(Plan().seconds, QUICK.seconds),
    Option("--connections", Plan().connections, "of the pool, at most 1000", QUICK.connections),
    Option("--chart", None, "also write the chart there, such as docs/reference/deployed.svg", metavar="FILE"),
    options.MONGOD,
    options.BASELINE,
]


def customer(number: int) -> str:
    return f"c{number // shop.ORDERS_PER_CUSTOMER:07}"


def order(number: int) -> dict[str, Any]:
    """About 250 bytes, without a key."""
    items = [{"sku": f"sku-{number * (7 + i) % 20000:05}", "count": 1 + i, "cents": 100 + number % 9000} for i in range(1 + number % 3)]
    return {"customer": customer(number), "at": shop.at(number), "state": "paid", "views": 0,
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


class Relay(Server):
    """Delays the traffic between members, which use its ports. Clients connect directly."""

    title, receive = "relay", None

    def route(self, ports: list[int]) -> list[int]:
        public = free_ports(len(ports))
        self.port = public[-1]
        self.spawn(self.bench.compile("delay_relay"), ROUND_TRIP_US // 2, *map("{}:{}".format, public, ports))
        self.wait_until(lambda: self.send() == [], "connections")
        return public


@functools.cache
def credentials(bench: Bench) -> tuple[Tls, Path]:
    """The certificates and the password file of all clusters in a run."""
    password_file = bench.scratch / "password"
    password_file.touch(0o600)
    password_file.write_text(secrets.token_hex(16))
    return Tls(bench), password_file


def start(bench: Bench, prefix: str, kind: type[Nexa | Mongo], program: str, relay: Relay) -> list[Nexa | Mongo]:
    """The members, the leader first, with TLS, users and slow syncs."""
    tls, password_file = credentials(bench)
    password = password_file.read_text()
    settings = {"program": program, "mebibytes": MEBIBYTES, "route": relay.route, "tls": tls, "launcher": slow_syncs(bench, SYNC_DELAY_US)}
    if kind is Nexa:
        for name, role in ((ADMIN, "admin"), ("node", "replication"), (USER, "write")):
            execute(program, "user", "add", name, "--role", role, "--new-password-file", password_file, "--data-dir", bench.scratch / f"{prefix}n1")
        return Nexa.cluster(bench, MEMBERS, "--replication-tls", "--replication-tls-ca", tls.ca, "--auth", "on", "--replication-user", "node",
                            "--replication-password-file", password_file, credentials=(USER, password), prefix=prefix, **settings)
    # The localhost exception permits the setup and the creation of the first user.
    members = Mongo.cluster(bench, MEMBERS, "--keyFile", password_file, is_chained=False, **settings)
    members[0].admin(createUser=ADMIN, pwd=password, roles=["root"])
    members[0].credentials = ADMIN, password
    members[0].admin(createUser=USER, pwd=password, roles=["readWriteAnyDatabase"])
    return members


class Load:
    """Starts and fills a cluster, and runs open_loop.c against its leader."""

    def __init__(self, bench: Bench, name: str, kind: type[Nexa | Mongo], program: str, plan: Plan) -> None:
        self.bench, self.name, self.plan, self.writes, self.relay = bench, name, plan, 0, Relay(bench, name=f"{name} relay")
        self.members = start(bench, f"{name.lower()}-", kind, program, self.relay)
        self.leader = leader = self.members[0]
        self.write_concern = leader.default_write_concern()
        leader.credentials = USER, leader.credentials[1]
        total, source = plan.documents, random.Random(1)
        leader.insert("orders", ({"_id": shop.key(n), **order(n)} for n in range(total)))
        leader.create_index("orders", {"customer": 1})
        for verb, count in (("get", 1), ("find", shop.ORDERS_PER_CUSTOMER)):
            if len(found := leader.ask(request(verb, total - 1, total))) != count:
                raise OSError(f"{name}: {verb} returned {len(found)} orders instead of {count}")
        self.requests = prepare(leader, (
            (b"r" if verb in ("get", "find") else b"w") + leader.encode(request(verb, source.randrange(total), total))
            for verb, percent in MIX.items() for _ in range(percent * total // 100)))

    def generate(self, rate: float) -> dict[str, Any]:
        leader, plan = self.leader, self.plan
        command = [self.bench.compile("open_loop", "-lssl", "-lcrypto", "-lm"), leader.port, leader.protocol, leader.tls.ca, self.requests,
                   plan.connections, rate, plan.warm_up, plan.seconds, round(rate)]
        with subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as generator:
            requests, responses, errors = generator.stdin, generator.stdout, generator.stderr

            def send(message: bytes) -> None:
                requests.write(len(message).to_bytes(4, "big") + message)
                requests.flush()

            def exchange(message: bytes) -> Any:
                send(message)
                if not (response := responses.read(int.from_bytes(responses.read(4), "big"))):
                    raise OSError(f"{self.name}: {errors.read().decode()}")
                return leader.receive(io.BytesIO(response))

            try:
                for _ in range(plan.connections):
                    leader.log_in(exchange)
                    send(b"")
                self.cpu_before = self.cpu_seconds()
                output, failure = generator.communicate()
            finally:
                generator.kill()
        if generator.returncode != 0:
            raise OSError(f"{self.name} at {rate:,.0f} requests/s: {failure.decode()}")
        return dict(json.loads(output))

    def cpu_seconds(self) -> tuple[float, float]:
        return sum(member.cpu_seconds() for member in self.members), self.relay.cpu_seconds()

    def step(self, rate: float) -> Step:
        result = self.generate(rate)
        sent = result.pop("sent")
        self.writes += result.pop("sent_writes")
        members, relay = (1e6 * (after - before) / sent for before, after in zip(self.cpu_before, self.cpu_seconds(), strict=True))
        step = Step(rate=rate, member_microseconds=members, relay_microseconds=relay, **result)
        self.bench.keep(step._asdict(), peer=self.name, rate=rate, achieved=step.achieved, p50=step.p50, p99=step.p99)
        if step.write_p50 * 1000 < SYNC_DELAY_US + ROUND_TRIP_US:
            raise OSError(f"{self.name}: a write took {step.write_p50} ms, less than a delayed sync and a round trip to another member")
        return step

    def verify(self) -> None:
        """Each write has added either a document or a view."""
        totals = {"$group": {"_id": 0, "count": {"$sum": 1}, "views": {"$sum": "$views"}}}
        found, = self.leader.aggregate("orders", [totals])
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


def compare(bench: Bench, plan: Plan) -> list[str]:
    """Writes the chart and returns the lines of the report."""
    mongod, curves, concerns = Mongo.find(bench), {}, []
    for name, kind, program in (("NexaDB", Nexa, bench.options.nexadb), (mongod and programs.version(mongod), Mongo, mongod)):
        if not program:
            continue
        with bench.scope():
            load = Load(bench, name, kind, program, plan)
            concerns.append(f"{name} `{load.write_concern}`")
            settle(load.members, 5)
            curves[name] = [load.step(FIRST_RATE), load.step(2 * FIRST_RATE)] if bench.quick else sweep(load.step)
            load.verify()
    (bench.output / "deployed.svg").write_text(deployed_report.chart(curves))
    method = (f"Three members with TLS and users, {SYNC_DELAY_US / 1000:g} ms added to each sync and {ROUND_TRIP_US / 1000:g} ms to each round trip "
              f"between them. {plan.documents:,} orders, {plan.connections} connections, {plan.seconds:g} s at each rate. "
              f"Default write concerns: {', '.join(concerns)}.")
    with bench.scope():
        paired = compare_builds(bench, plan) if bench.options.baseline else []
    return ["### The deployed case", "", method, "", "![Latency against throughput](deployed.svg)", "", *deployed_report.tables(curves), *paired]


def compare_builds(bench: Bench, plan: Plan) -> list[str]:
    """Two sweeps in a row differ by more than two builds do, so the builds alternate at each rate."""
    loads = [Load(bench, name, Nexa, program, plan) for name, program in (("build", bench.options.nexadb), ("baseline", bench.options.baseline))]
    settle([member for load in loads for member in load.members], 5)
    highest = 4 * FIRST_RATE if bench.quick else max(step.achieved for step in sweep(loads[1].step))
    # Both clusters enter the rounds with about the same data.
    if not bench.quick:
        sweep(loads[0].step)
    rounds: dict[str, list[list[Step]]] = {load.name: [[] for _ in PAIRED_LOADS] for load in loads}
    for number in range(plan.rounds):
        for index, fraction in enumerate(PAIRED_LOADS):
            for load in in_turn(loads, number):
                rounds[load.name][index].append(load.step(fraction * highest))
    for load in loads:
        load.verify()
    return ["### The deployed case beside the baseline", "", f"Medians of {plan.rounds} paired rounds of {plan.seconds:g} s at each rate.", "",
            *deployed_report.paired_tables(rounds["build"], rounds["baseline"])]


def run(bench: Bench) -> None:
    plan = QUICK if bench.quick else Plan()
    bench.write(compare(bench, plan._replace(seconds=bench.options.seconds, connections=bench.options.connections)))
    if bench.options.chart:
        shutil.copy(bench.output / "deployed.svg", bench.options.chart)
