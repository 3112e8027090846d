"""Point requests beside other work on one node, with and without slow syncs, beside MongoDB 7.0.

Each row measures four connections while other connections run a background load, whose rate is
reported too. The servers take turns; those that wait are stopped with SIGSTOP.
"""

import random
import time

import options
import shop
from generators import prepare, replay
from report import figure, table
from runner import Bench, turns
from systems import Mongo, Nexa, Request
from systems.server import isolate, slow_syncs

OPTIONS = [options.runs(5), options.seconds(1.5, quick=0.05), options.MONGOD, options.BASELINE]
#: The measured work, and the background work with its connections.
ROWS = [("reads", "", 0), ("reads", "writes", 1), ("reads", "scans", 2), ("writes", "", 0), ("writes", "scans", 2), ("writes", "batches", 2)]
SYNC_DELAYS_US = (0, 2000)


def requests(server: Nexa | Mongo, total: int) -> dict[str, list[bytes]]:
    r = random.Random(1)
    words = [f"{r.getrandbits(24):x}" for _ in range(30)]
    events = [{"customer": f"c{r.randrange(total):07}", "cents": r.randrange(50_000), "note": " ".join(r.choices(words, k=32))}
              for _ in range(total // 20)]
    keys = [shop.key(r.randrange(total)) for _ in range(total // 4)]
    scan = next(query for query in shop.queries(total) if query.name == "scan: group by customer")
    return {"reads": [server.encode(Request("get", {"key": key})) for key in keys],
            "writes": [server.encode(Request("update", {"key": key, "update": {"$inc": {"views": 1}}})) for key in keys],
            "scans": [server.encode(scan.make(r))], "batches": [server.encode(Request("insert", {"documents": events}, "events"))]}


def measure(bench: Bench, delay_us: int) -> None:
    total, seconds = 2000 if bench.quick else 200_000, bench.options.seconds
    servers, paths = [], {}
    for name, kind, program in (("NexaDB", Nexa, bench.options.nexadb), ("baseline", Nexa, bench.options.baseline),
                                ("MongoDB", Mongo, Mongo.find(bench))):
        if program:
            servers.append(server := kind(bench, name=name, program=program, mebibytes=1024, launcher=slow_syncs(bench, delay_us)))
            shop.load(server, "orders", total)
            server.checkpoint()
            paths |= {(name, work): prepare(server, frames) for work, frames in requests(server, total).items()}
    for work, background, connections in ROWS:
        for _, server in turns(servers, bench.options.runs):
            isolate(server, servers)
            beside = background and bench.background.submit(replay, server, paths[server.name, background], connections, 1.2 * seconds)
            time.sleep(seconds / 8)
            result = replay(server, paths[server.name, work], 4, seconds)
            bench.keep(delay=f"{delay_us / 1000:g} ms", work=work, beside=f"{background} x {connections}" if beside else "nothing",
                       peer=server.name, rate=result["rate"], p99=result["p99"] / 1000, background=beside.result()["rate"] if beside else None)


def run(bench: Bench) -> None:
    for delay_us in SYNC_DELAYS_US:
        with bench.scope():
            measure(bench, delay_us)
    bench.write(table(["added to syncs", "work", "beside", "server", "requests/s", "p99, ms", "background/s"], (
        [*first, figure(runs.median("rate")), figure(runs.median("p99"), ".2f"), figure(runs.median("background"))]
        for first, runs in bench.results.groups("delay", "work", "beside", "peer").items())))
