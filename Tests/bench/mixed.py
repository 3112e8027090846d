#!/usr/bin/env python3
"""Point requests beside other work on one node, with and without slow syncs, beside MongoDB 7.0.

Each row measures four connections while other connections run a background load, whose rate is
reported too. The servers take turns; those that wait are stopped with SIGSTOP.
"""

import argparse
import contextlib
import pathlib
import random
import statistics
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

import compare
import grid
import mongo_wire
import peers
import replay
import shop
from markdown_table import table
from production import only
from shop_servers import Mongo, Node, Server, wire

#: The measured work, and the background work with its connections.
ROWS = [("reads", "", 0), ("reads", "writes", 1), ("reads", "scans", 2), ("writes", "", 0), ("writes", "scans", 2), ("writes", "batches", 2)]
SYNC_DELAYS_US = (0, 2000)


def requests(server: Server, total: int) -> dict[str, list[bytes]]:
    r = random.Random(1)
    words = [f"{r.getrandbits(24):x}" for _ in range(30)]
    events = [{"customer": f"c{r.randrange(total):07}", "cents": r.randrange(50_000), "note": " ".join(r.choices(words, k=32))}
              for _ in range(total // 20)]
    batch = (Node.frame(wire.BATCH_WRITE, collection="events", documents=events) if isinstance(server, Node)
             else mongo_wire.message("shop", {"insert": "events", "documents": events, "writeConcern": {"w": 1, "j": True}}))
    keys = [shop.key(r.randrange(total)) for _ in range(total // 4)]
    scan = next(query for query in shop.queries(total) if query.name == "scan: group by customer")
    return {"reads": [server.encode(shop.Request("get", {"key": key})) for key in keys],
            "writes": [server.encode(shop.Request("update", {"key": key, "update": {"$inc": {"views": 1}}})) for key in keys],
            "scans": [server.encode(scan.make(r))], "batches": [batch]}


def measure(options: argparse.Namespace, scratch: pathlib.Path, delay_us: int) -> list[list[str]]:
    generator, orders = (peers.compile_c(name, scratch) for name in ("replay", "orders"))
    library = peers.compile_c("slow_sync", scratch, "-shared", "-fPIC", f"-DSYNC_DELAY_US={delay_us}")
    launcher = ["env", f"LD_PRELOAD={library}"] if delay_us else []

    def run(server: Server, work: str, connections: int, seconds: float, count: int = 1 << 40) -> dict:
        return replay.run(generator, server.port, server.protocol, scratch / f"{server.name}.{work}", connections, seconds, count=count)

    rows, servers = [], []
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(1) as pool:
        for name, kind, program in (("NexaDB", Node, options.nexadb), ("baseline", Node, options.baseline), ("MongoDB", Mongo, options.mongod)):
            if not program:
                continue
            servers.append(server := kind(program, scratch / name, 1024, launcher=launcher))
            server.name = name
            stack.callback(server.stop)
            stack.callback(server.process.kill)
            with open(scratch / f"{name}.load", "wb") as file:
                subprocess.run([orders, server.protocol, "orders", str(options.documents)], stdout=file, check=True)
            run(server, "load", 2, 3600, -(-options.documents // shop.BATCH_SIZE))
            server.checkpoint()
            for work, frames in requests(server, options.documents).items():
                replay.write(scratch / f"{name}.{work}", frames)
        for work, background, connections in ROWS:
            results: dict[str, list[tuple[float, float, float]]] = {server.name: [] for server in servers}
            for server in [server for number in range(options.runs) for server in grid.in_turn(servers, number)]:
                only(server, servers)
                beside = pool.submit(run, server, background, connections, 1.2 * options.seconds) if background else None
                time.sleep(options.seconds / 8)
                result = run(server, work, 4, options.seconds)
                results[server.name].append((result["rate"], result["p99"] / 1000, beside.result()["rate"] if beside else 0))
            for name, runs in results.items():
                rate, p99, rate_beside = map(statistics.median, zip(*runs, strict=True))
                rows.append([f"{delay_us / 1000:g} ms", work, f"{background} x {connections}" if background else "nothing", name,
                             f"{rate:,.0f}", f"{p99:.2f}", f"{rate_beside:,.0f}" if background else ""])
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nexadb", type=compare.executable, default=str(compare.ROOT / ".build/release/nexadb"))
    parser.add_argument("--mongod", type=compare.executable, help="by default conda-forge's release build")
    parser.add_argument("--baseline", type=compare.executable, metavar="BINARY", help="another nexadb, such as a release")
    parser.add_argument("--runs", type=compare.positive, default=5)
    parser.add_argument("--quick", action="store_true", help="a smoke run: shows that it works, measures nothing, installs no MongoDB")
    parser.add_argument("--output", type=pathlib.Path, default=compare.ROOT / ".bench", help="for the report and scratch data; on a real disk")
    options = parser.parse_args()
    options.documents, options.seconds, options.runs = (2000, 0.05, 1) if options.quick else (200_000, 1.5, options.runs)
    options.output.mkdir(parents=True, exist_ok=True)
    options.mongod = options.mongod or next(reversed(peers.mongods(options.output, not options.quick)), None)
    rows = []
    for delay_us in SYNC_DELAYS_US:
        with tempfile.TemporaryDirectory(dir=options.output) as scratch:
            rows += measure(options, pathlib.Path(scratch), delay_us)
    lines = table(["added to syncs", "work", "beside", "server", "requests/s", "p99, ms", "background/s"], rows)
    text = "\n".join([*compare.describe([]), *lines, *([] if options.mongod else [peers.skipped("MongoDB", "mongod")])])
    (options.output / "mixed.md").write_text(text)
    print(text)


if __name__ == "__main__":
    main()
