"""Many tenants on one node, with default settings. Exits with 1 if a bound is exceeded.

Each database has a user and a collection with three indexes: an ordinary one, and two of TTL, text
and vector. `default` and the admin count as one tenant.

idle      the node's CPU time without requests, at most 1 % of a core. It is measured for five times
          --seconds, after as long a pause in which the indexes finish with the last writes
floods    a quiet tenant's latency beside another with one busy connection and with many. Its p99 may
          grow by a factor of three. It sends one request at a time, 2 ms apart: in turn a read, a
          synced write, a batch of 100 documents and a scan of 200
searches  the CPU time of a search within one tenant of 200 documents in a shared collection, which may
          grow by a factor of three with ten times the tenants
"""

import itertools
import random
import struct
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime, timedelta

import options
import tenant_floods
from options import Option
from report import divide, figure, ratio, table
from runner import Bench, progress, turns
from systems import Nexa
from systems.server import settle

from rig import wire
from rig.tenants import PASSWORD, log_in, secure
from rig.waiting import wait_until

IDLE_PERCENT_MAX, FACTOR_MAX = 1, 3
SPECIAL = [{"keys": {"until": 1}, "expire_after": 0}, {"keys": {"body": 1}, "text": {}}, {"keys": "v", "vector": {"dimensions": 8}}]
QUIET, GREEDY = "tenant1", "tenant2"
QUIET_REQUESTS = {
    "read": wire.request(wire.READ, {"collection": "small", "key": 7}),
    "write": wire.request(wire.UPDATE, {"collection": "small", "key": 8, "updates": {"$inc": {"n": 1}}}),
    "batch": wire.request(wire.BATCH_WRITE, {"collection": "small", "operations": [
        {"op": "put", "key": n, "data": {"n": n, "pad": "x" * 100}} for n in range(100, 200)]}),
    "scan": wire.request(wire.AGGREGATE, {"collection": "small", "pipeline": tenant_floods.GROUP}),
}


def pipelined(links: list[wire.Wire], requests: Iterable[tuple[int, dict]]) -> None:
    pending = iter(requests)
    while burst := list(zip(links * 4, pending, strict=False)):
        for link, (kind, request) in burst:
            link.send(kind, request)
        for link, _ in burst:
            if (response := link.recv()).type != wire.SUCCESS:
                raise OSError(f"{response}: {response.value}")


def populate(bench: Bench) -> Nexa:
    server = Nexa(bench)
    secure(server.node).close()
    links, numbers = [log_in(server.node, "root", database="default") for _ in range(16)], range(1, bench.options.tenants)
    tomorrow = (datetime.now(UTC) + timedelta(hours=20)).isoformat()
    documents = [{"n": n, "until": tomorrow, "body": f"word{n} and more", "v": [1.0] * 7 + [n]} for n in range(5)]
    progress(f"  creating {bench.options.tenants:,} tenants")
    pipelined(links, ((wire.CREATE_USER, {"username": f"tenant{n}", "password": PASSWORD, "role": "write", "databases": {f"tenant{n}": "write"}})
                      for n in numbers))
    for step in range(3):
        pipelined(links, ((wire.CREATE_INDEX, {"database": f"tenant{n}", "collection": "items", "wait": False,
                                               **(SPECIAL[(n + step) % 3] if step else {"keys": {"n": 1}})}) for n in numbers))
    pipelined(links, ((wire.BATCH_WRITE, {"database": f"tenant{n}", "collection": "items", "documents": documents}) for n in numbers))
    for user, name, count in ((QUIET, "small", 200), (GREEDY, "large", 2000 if bench.quick else 100_000)):
        with log_in(server.node, user, database=user) as link:
            link.insert(name, [{"_id": n, "n": n, "kind": n % 10, "pad": "x" * 100} for n in range(count)], batch=2000)
    for link in links:
        link.close()
    settle([server], limit=120)
    return server


def idle(bench: Bench, server: Nexa) -> tuple[list[str], bool]:
    time.sleep(5 * bench.options.seconds)
    before, seconds = server.cpu_seconds(), 5 * bench.options.seconds
    time.sleep(seconds)
    percent = 100 * (server.cpu_seconds() - before) / seconds
    bench.keep(percent=percent, resident_mebibytes=server.node.resident_bytes() >> 20)
    rows = [[f"{bench.options.tenants:,}", figure(percent, ".2f"), server.node.resident_bytes() >> 20]]
    return table(["tenants", "% of a core", "resident MiB"], rows, "An idle node"), percent < IDLE_PERCENT_MAX


def p99(values: list[float]) -> float:
    return 1000 * sorted(values)[len(values) * 99 // 100]


def latencies(link: wire.Wire, seconds: float) -> dict[str, list[float]]:
    found: dict[str, list[float]] = {name: [] for name in QUIET_REQUESTS}
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for name, request in QUIET_REQUESTS.items():
            time.sleep(0.002)
            start = time.monotonic()
            link.raw(request)
            if (response := link.recv()).type != wire.SUCCESS:
                raise OSError(f"{response}: {response.value}")
            found[name].append(time.monotonic() - start)
    return found


def flood(bench: Bench, server: Nexa, kind: str, count: int) -> None:
    command = [sys.executable, tenant_floods.__file__, str(server.node.port), GREEDY, kind, str(count)]
    with log_in(server.node, QUIET, database=QUIET) as link:
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as greedy:
            greedy.stdout.readline()
            found = latencies(link, bench.options.seconds)
            responses = greedy.communicate()[0]
        if greedy.returncode:
            raise OSError(f"the flood of {kind} has failed")
    bench.keep(kind=kind, connections=count, responses=int(responses), all=p99(list(itertools.chain(*found.values()))),
               **{name: p99(values) for name, values in found.items()})
    with log_in(server.node, GREEDY, database=GREEDY) as link:
        def is_clean() -> bool:
            for index in link.ok(wire.LIST_INDEXES, collection="large")["indexes"]:
                link.ask(wire.DROP_INDEX, {"collection": "large", "name": index["name"]})
            return len(link.ok(wire.LIST_OPERATIONS)["operations"]) == 0 and not link.ok(wire.LIST_INDEXES, collection="large")["indexes"]

        wait_until(is_clean, "the end of the flood", within=120)
    settle([server])


def floods(bench: Bench, server: Nexa) -> tuple[list[str], bool]:
    counts, rows, factors = [1, bench.options.connections], [], []
    for kind in bench.options.floods:
        for _, count in turns(counts, bench.options.runs):
            flood(bench, server, kind, count)
        medians = {name: [bench.results.median(name, kind=kind, connections=count) for count in counts] for name in ["all", *QUIET_REQUESTS]}
        factors.append(divide(*reversed(medians["all"])) or 0)
        rows.append([kind, *(" / ".join(figure(each, ".1f") for each in pair) for pair in medians.values()), ratio(factors[-1])])
    title = f"The quiet tenant's p99 in ms beside 1 / {counts[1]} connections"
    return table(["flood", "all requests", *QUIET_REQUESTS, "factor of all"], rows, title), max(factors, default=0) <= FACTOR_MAX


def shared_collection(link: wire.Wire, name: str, tenant_count: int) -> Iterator[dict]:
    """Fills it, and yields queries without end."""
    rng = random.Random(1)
    words = ["".join(rng.choices("bcdfghklmnprtvz", k=7)) for _ in range(30_000)]
    zipf = list(itertools.accumulate(1 / rank for rank in range(1, len(words) + 1)))

    def vector() -> bytes:
        return struct.pack("<32f", *(rng.gauss(0, 1) for _ in range(32)))

    link.insert(name, [{"tenant": n % tenant_count, "body": " ".join(rng.choices(words, cum_weights=zipf, k=30)), "vector": vector()}
                       for n in range(200 * tenant_count)], batch=2000)
    for index in ({"keys": {"tenant": 1}}, {"keys": {"body": 1}, "text": {}}, {"keys": "vector", "vector": {"dimensions": 32}}):
        link.ok(wire.CREATE_INDEX, collection=name, **index)
    for n in itertools.count():
        yield {"text": f"{words[5 + n % 30]} {words[50 + n % 30]}", "vector": vector(), "filters": {"tenant": n % min(tenant_count, 100)}}


def searches(bench: Bench) -> tuple[list[str], bool]:
    kinds = {"text": (wire.TEXT_SEARCH, ["text"]), "vector": (wire.VECTOR_SEARCH, ["vector"]), "hybrid": (wire.HYBRID_SEARCH, ["text", "vector"])}
    server, sizes = Nexa(bench, name="shared"), [2, 20] if bench.quick else [100, 1000]
    with server.node.wire(timeout=120) as link:
        for size in sizes:
            queries = list(itertools.islice(shared_collection(link, f"c{size}", size), 10 if bench.quick else 2000))
            settle([server], limit=60)
            for name, (kind, fields) in kinds.items():
                before = server.cpu_seconds()
                pipelined([link], ((kind, {"collection": f"c{size}", **{each: query[each] for each in [*fields, "filters"]}}) for query in queries))
                bench.keep(search=name, tenants=size, microseconds=1e6 * (server.cpu_seconds() - before) / len(queries))
    costs = {name: bench.results.values("microseconds", search=name) for name in kinds}
    rows = [[name, figure(few), figure(many), ratio(divide(many, few))] for name, (few, many) in costs.items()]
    lines = table(["search", *(f"{size:,} tenants" for size in sizes), "factor"], rows, "CPU µs of a search within one tenant")
    return lines, all(many <= FACTOR_MAX * few for few, many in costs.values())


OPTIONS = [
    options.parts(["idle", "floods", "searches"]),
    options.subset("--floods", tenant_floods.KINDS, "the other tenant's requests"),
    Option("--tenants", 10_000, "databases and users", quick=6),
    Option("--connections", 64, "of a flood", quick=4),
    options.seconds(4, quick=0.05),
    options.runs(),
]


def run(bench: Bench) -> bool:
    server, is_met = populate(bench) if set(bench.options.only) - {"searches"} else None, True
    for part in bench.options.only:
        bench.part = part
        lines, holds = searches(bench) if part == "searches" else {"idle": idle, "floods": floods}[part](bench, server)
        bench.write(lines)
        is_met &= holds
    return not (is_met or bench.quick)
