"""The parts of `make bench` that resemble production: a shop's orders beside MongoDB, ten times as
many, data beyond memory, bulk ingest, a job queue, and disk space after deletes.

Only one server runs at a time; the others are stopped with SIGSTOP.
"""

import contextlib
import json
import random
import shutil
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import memory_group
import production_report
import shop
from generators import UNLIMITED, prepare, replay
from runner import Bench, execute, turns
from systems import Mongo, Nexa, programs
from systems.nexa import frame
from systems.server import isolate

from rig import wire

PAGE_BYTES = 4096
#: How many results of each query are compared between the servers.
COMPARED = 3
#: Sizes are taken after this pause. A node keeps its spare log segments for 30 s after a load.
IDLE_SECONDS = 40
#: The queries that run on data beyond memory.
BEYOND = ("read by key", shop.SCATTERED, "$in of 100 keys", "$lookup for 100 orders", "scan: nested filter")
Server = Nexa | Mongo


def mongods(bench: Bench) -> dict[str, str]:
    """The programs by name, such as "MongoDB 8.3.7"."""
    return {programs.version(program): program for program in Mongo.find_all(bench)}


def peers(bench: Bench, *, baseline: bool, mongodb: bool) -> list[str]:
    return ["NexaDB", *(["baseline"] if baseline and bench.options.baseline else []), *(mongods(bench) if mongodb else [])]


def start(bench: Bench, name: str, mebibytes: int = 0, **settings: Any) -> Server:
    kind, program = (Nexa, None) if name in ("NexaDB", "baseline") else (Mongo, mongods(bench)[name])
    return kind(bench, name=name, program=program, mebibytes=mebibytes or bench.options.memory, **settings)


def ingested(bench: Bench, name: str) -> Path:
    """The directory that `ingest` leaves for `beyond`."""
    return bench.scratch / f"{name}-ingested"


def settle(server: Server) -> float:
    """Waits until there is no work and no change on disk, for at most five minutes. Returns since
    when. A node starts to compact up to three seconds after the last write."""
    idle_since = time.monotonic()
    deadline = idle_since + (0 if server.bench.quick else 300)
    while time.monotonic() < min(deadline, idle_since + 4):
        cpu, size = server.cpu_seconds(), server.disk_bytes()
        time.sleep(1)
        if server.cpu_seconds() - cpu >= 0.05 or server.disk_bytes() != size:
            idle_since = time.monotonic()
    return idle_since


def fill_page_cache(server: Server) -> None:
    """The kernel may evict the files of one server while the next one is loaded."""
    for path in server.directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError), open(path, "rb", buffering=0) as file:
            while file.read(1 << 20):
                pass


# Loads and queries

def load(server: Server, total: int, indexes: list[dict]) -> dict[str, float]:
    """The rate ends with the last response; CPU time and writes include the work that follows."""
    shop.load(server, "customers", total // shop.ORDERS_PER_CUSTOMER)
    for keys in indexes:
        server.create_index("orders", keys)
    written = server.counters("io")["write_bytes"]
    result = shop.load(server, "orders", total)
    end, cpu = time.monotonic(), server.cpu_seconds() - result["cpu"] * result["requests"] / 1e6
    server.checkpoint()
    idle_since = settle(server)
    # Before the next request, which might release obsolete files.
    tables = {"files": server.table_file_bytes(), "used": server.used_table_bytes()} if isinstance(server, Nexa) else {}
    if (stored := server.count("orders")) != total:
        raise OSError(f"{server.name} has {stored:,} of {total:,} orders")
    return {"documents": total, "rate": total / result["seconds"], "p99": result["p99"], "cpu": (server.cpu_seconds() - cpu) / total * 1e6,
            "written": server.counters("io")["write_bytes"] - written, "settled": idle_since - end, **tables}


def measure(bench: Bench, servers: list[Server], query: shop.Query, variety: int) -> None:
    """Compares results, then times the query. All servers get the same requests in each round."""
    source = random.Random(query.name)
    requests = [query.make(source) for _ in range(min(variety, 50) if bench.quick else variety)]
    for request in requests[:COMPARED] if len(servers) > 1 and requests[0].verb != "update" else []:
        found = {}
        for server in servers:
            isolate(server, servers)
            found[server.name] = shop.comparable(request, server.ask(request))
        if any(each != found["NexaDB"] for each in found.values()):
            raise OSError("\n".join([f"{query.name}: the results differ", *(f"{name}: {str(each)[:1000]}" for name, each in found.items())]))
    frames = {server: list(map(server.encode, requests)) for server in servers}
    for connections in query.connections:
        # A scan takes too long for a warm-up, and the median discards a cold round.
        for number, server in turns(servers, bench.options.runs, warm_up=not query.is_scan and not bench.quick):
            shuffled = random.Random(f"{connections}/{number}").sample(frames[server], len(requests))
            isolate(server, servers)
            read = server.counters("io")["read_bytes"]
            result = replay(server, shuffled, connections, bench.options.seconds, count=connections if bench.quick else UNLIMITED)
            if number >= 0:
                bench.keep(result, what=query.name, peer=server.name, connections=connections, rate=result["rate"],
                           pages=(server.counters("io")["read_bytes"] - read) / PAGE_BYTES / result["seconds"])


def queries(bench: Bench, total: int) -> list[shop.Query]:
    return [query for query in shop.queries(total) if any(word in query.name for word in bench.options.rows.split(","))]


def compare_shops(bench: Bench, names: list[str], total: int, loads: int) -> None:
    """Loads empty servers `loads` times, and queries the last of them."""
    for run in range(loads):
        with bench.scope():
            servers: list[Server] = []
            for name in names:
                isolate(None, servers)
                servers.append(start(bench, name))
                bench.keep(what=shop.LOAD, peer=name, connections=2, **load(servers[-1], total, shop.INDEXES))
            if run < loads - 1:
                continue
            for server in servers:
                server.set_paused(False)
            time.sleep(0 if bench.quick else IDLE_SECONDS)
            for server in servers:
                isolate(server, servers)
                settle(server)
                bench.keep(what="size", peer=server.name, directory=server.disk_bytes(), log=server.disk_bytes(server.log_directory),
                           resident=server.resident_bytes())
            for server in servers:
                fill_page_cache(server)
            for query in queries(bench, total):
                measure(bench, servers, query, query.variety)


# Parts

def mongodb(bench: Bench) -> None:
    compare_shops(bench, peers(bench, baseline=True, mongodb=True), bench.options.documents, bench.options.loads)


def large(bench: Bench) -> None:
    total = 10 * bench.options.documents
    compare_shops(bench, peers(bench, baseline=bench.options.all_peers, mongodb=bench.options.all_peers), total, 1)
    for path in bench.scratch.glob(f"orders-{total}.*"):
        path.unlink()


def ingest(bench: Bench) -> None:
    for what, indexes in (("no index", []), ("3 indexes", shop.INDEXES)):
        for number, name in turns(peers(bench, baseline=True, mongodb=False), bench.options.loads):
            is_kept = indexes and number == bench.options.loads - 1 and "beyond" in bench.options.only
            with bench.scope():
                server = start(bench, name, directory=ingested(bench, name) if is_kept else None)
                bench.keep(what=what, peer=name, **load(server, 2 * bench.options.documents, indexes))


def beyond(bench: Bench) -> None:
    names = peers(bench, baseline=True, mongodb=bench.options.all_peers)
    # Compressed, the documents almost fit the first group's page cache, which leaves the disk idle.
    try:
        for cap, rows, suffix in ((bench.options.cap, BEYOND, ""), (bench.options.cap // 2, (shop.SCATTERED,), production_report.HALVED)):
            with bench.scope():
                measure_capped(bench, names, cap, rows, suffix)
    except memory_group.Unavailable as cause:
        bench.note(f"Data beyond memory is skipped: no memory control group can be created ({cause}). Run as root, outside a container.")
    for name in names:
        shutil.rmtree(ingested(bench, name), ignore_errors=True)


def measure_capped(bench: Bench, names: list[str], cap: int, rows: Sequence[str], suffix: str) -> None:
    total = 2 * bench.options.documents
    if cap // 2 < Mongo.MEBIBYTES_MIN and bench.options.all_peers:
        bench.note(f"MongoDB is skipped in {cap} MiB: its smallest cache is {Mongo.MEBIBYTES_MIN} MiB.")
        names = peers(bench, baseline=True, mongodb=False)
    launchers = {name: bench.cleanup.enter_context(memory_group.limited(str(index), cap << 20)) for index, name in enumerate(names)}
    for name in names:
        if not ingested(bench, name).exists():
            with bench.scope():
                load(start(bench, name, directory=ingested(bench, name)), total, shop.INDEXES)
    servers: list[Server] = []
    for name in names:
        isolate(None, servers)
        memory_group.evict(ingested(bench, name))
        servers.append(server := start(bench, name, cap // 2, launcher=launchers[name], directory=ingested(bench, name)))
        settle(server)
        bench.keep(what=f"size{suffix}", peer=name, documents=total, cap=cap << 20,
                   data=server.disk_bytes() - server.disk_bytes(server.log_directory))
        # Fills the group, so that the first query is not measured on an empty cache.
        server.count("orders", {"absent": 1})
    for query in queries(bench, total):
        if query.name in rows:
            # More requests than a round sends, lest it read the same pages again.
            measure(bench, servers, query._replace(name=query.name + suffix), query.variety * (1 if query.is_scan or query.variety > 10_000 else 4))
        if query.name == shop.SCATTERED and suffix:
            isolate(None, servers)
            measure_disk(bench)


def measure_disk(bench: Bench) -> None:
    """Random reads of one page at depth 16, past the page cache."""
    fio, file = programs.find(bench, "fio"), bench.scratch / "fio.data"
    try:
        for _ in range(bench.options.runs if fio else 0):
            output = execute(fio, "--name=pages", f"--filename={file.name}", f"--size={8 if bench.quick else bench.options.cap}M",
                             "--rw=randread", f"--bs={PAGE_BYTES}", "--direct=1", "--ioengine=libaio", "--iodepth=16", "--time_based",
                             f"--runtime={50 if bench.quick else 1000}ms", "--output-format=json", cwd=file.parent)
            bench.keep(what="disk", peer="fio", pages=json.loads(output[output.index("{"):])["jobs"][0]["read"]["iops"])
    except OSError as error:
        bench.note(f"The disk's own rate is skipped: {error}")
    file.unlink(missing_ok=True)


def queue(bench: Bench) -> None:
    """Rounds of an insert and a delete of the first job by index, pipelined on one connection."""
    rounds = bench.options.rounds // 10
    limit = 20 + rounds / 1000
    take = frame(wire.DELETE_BY_FILTER, collection="jobs", filters={"state": "ready"}, sort={"n": 1}, **{"return": "before"})
    # The frame ends with the four bytes of `n`.
    insert = frame(wire.CREATE, collection="jobs", data={"state": "ready", "n": 1 << 31})[:-4]
    for _ in range(bench.options.runs):
        with bench.scope():
            node = Nexa(bench, "--durability", "os", mebibytes=bench.options.memory)
            node.create_index("jobs", {"state": 1, "n": 1})
            for tenth in range(10):
                node.set_paused(True)
                path = prepare(node, (each for n in range(tenth * rounds, (tenth + 1) * rounds) for each in (insert + n.to_bytes(4), take)))
                node.set_paused(False)
                result = replay(node, path, 1, limit, depth=64, count=2 * rounds)
                path.unlink()
                if result["requests"] < 2 * rounds:
                    bench.note(f"The queue was stopped: tenth {tenth + 1} ({rounds:,} rounds) did not finish within {limit:.0f} s.")
                    return
                # As many deletes as inserts leave no job only if each delete found one.
                if left := node.count("jobs"):
                    raise OSError(f"the queue has {left} jobs left")
                bench.keep(tenth=tenth + 1, rounds=rounds, rate=result["rate"] / 2, cpu=result["cpu"] * 2)


def space(bench: Bench) -> None:
    """Deletes nine of ten documents of 1 KB that do not compress, and watches the idle node."""
    total = 3 * bench.options.documents // 10

    def filled(numbers: range) -> Nexa:
        node, source = Nexa(bench, mebibytes=512), random.Random(0)
        node.insert("events", ({"_id": f"{n:09}", "m": n % 10, "body": source.randbytes(1000)} for n in numbers))
        settle(node)
        return node

    # Live data is what a new node stores for the survivors. Overwriting one document of zeros
    # fills the memtable and thus flushes them; it adds 4 KB to the tables.
    with bench.scope():
        node = filled(range(0, total, 10))
        flushes = node.status()["engine"]["flushes"]
        while node.status()["engine"]["flushes"] == flushes:
            node.call(wire.BATCH_WRITE, collection="filler", operations=[{"op": "put", "key": "zeros", "data": {"body": bytes(1 << 20)}}])
        settle(node)
        live = node.used_table_bytes()
    for _ in range(bench.options.runs):
        with bench.scope():
            node = filled(range(total))
            before = node.table_file_bytes()
            response = node.call(wire.DELETE_BY_FILTER, collection="events", filters={"m": {"$gt": 0}}, many=True)
            if not response["done"] or response["deleted"] != total - len(range(0, total, 10)):
                raise OSError(f"the delete of 90 % of {total:,} documents returned {response}")
            begin, reached = time.monotonic(), None
            while reached is None and time.monotonic() - begin < (0 if bench.quick else 60):
                time.sleep(0.1)
                if node.table_file_bytes() <= production_report.SPACE_TARGET * live:
                    reached = time.monotonic() - begin
            if reached is not None:
                settle(node)
            bench.keep(documents=total, live=live, before=before, after=node.table_file_bytes(), directory=node.disk_bytes(), seconds=reached)


PARTS = {part.__name__: part for part in (mongodb, large, ingest, beyond, queue, space)}
