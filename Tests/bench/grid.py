"""The parts of `make bench` that `nexadb bench` drives, beside Redis and Valkey, and their tables.

A cell is a number of connections with a number of requests in flight on each.
"""

import itertools
import shutil
import statistics
from typing import Any, NamedTuple

from generators import generate, preload
from report import Results, divide, figure, ratio, spread, table, thousands
from runner import Bench, execute, in_turn, turns
from systems import Nexa, Redis, Server, Valkey
from systems.server import Tls, settle

#: By part, the mix of `nexadb bench` and its name in the tables.
MIXES = {"reads": ("get", "read"), "creates": ("create", "create"), "updates": ("update", "update"), "ycsb-a": ("ycsb-a", "YCSB A")}
PEERS = ["NexaDB", "Redis", "Valkey"]
MEASURES = {"rate": "operations/s", "p99": "p99", "cpu": "server CPU"}


class Piece(NamedTuple):
    """The unit of --resume: a part, or one run of a mix over all cells on new servers."""

    part: str
    run: int = 0
    document_bytes: int = 0


def pieces(parts: list[str], sizes: list[int], runs: int) -> list[Piece]:
    """Run by run, so that an interruption leaves whole runs and drift affects all mixes alike."""
    mixes = [Piece(part, run, size) for run, size, part in itertools.product(range(runs), sizes, parts) if part in MIXES]
    return sorted([*mixes, *(Piece(part) for part in parts if part not in MIXES)], key=lambda piece: piece.part != "deployed")


def record_counts(bench: Bench) -> tuple[int, int]:
    """Of the mixes, and of the scan."""
    return (10_000, 20_000) if bench.quick else (100_000, 1_000_000)


def start(bench: Bench, *names: str) -> list[Server]:
    """Those of the servers that this machine has. Redis is required."""
    tls, servers = Tls(bench) if bench.options.tls else None, []
    for name in names:
        if kind := {"Redis": Redis, "Valkey": Valkey}.get(name):
            if program := kind.find(bench):
                servers.append(kind(bench, program=program, tls=tls))
            elif kind is Redis:
                raise OSError("the comparison needs redis-server")
        elif name == "NexaDB" or bench.options.baseline:
            servers.append(Nexa(bench, name=name, tls=tls))
    return servers


def measure(servers: list[Server], server: Server, mix: str, connections: int, depth: int, seconds: float, *arguments: object,
            quick_requests: int = 300) -> dict[str, Any]:
    """One run while all `servers` are idle. A smoke run is limited by requests, not by time."""
    bench = server.bench
    settle(servers)
    warm_up = min(0.3, bench.options.seconds / 4)
    if bench.quick:
        seconds, warm_up, arguments = 60, 0, (*arguments, "--requests", quick_requests)
    form = ["--compact"] if bench.options.compact and isinstance(server, Nexa) else []
    result = generate(server, mix, connections, depth, seconds, *form, *arguments, warm_up=warm_up)
    bench.keep(result, peer=server.name, cell=f"{connections} x {depth}", rate=float(result["rate"]))
    return bench.results[-1]


def run_mix(bench: Bench, piece: Piece) -> None:
    (mix, _), (records, _), size = MIXES[piece.part], record_counts(bench), ("--document-bytes", piece.document_bytes)
    servers = start(bench, *PEERS, "baseline")
    # Apart from the first cell, so that the flush of what was loaded does not fall into it.
    for server in [] if mix == "create" else servers:
        preload(server, records, "--mix", mix, *size)
    for connections, depth in itertools.product(bench.options.connections, bench.options.depth):
        for server in in_turn(servers, piece.run):
            measure(servers, server, mix, connections, depth, bench.options.seconds, "--records", records, *size, "--no-load")
    for server in servers if piece.part == "reads" else []:
        bench.keep({"part": "memory"}, peer=server.name, document_bytes=piece.document_bytes, resident_mib=server.resident_bytes() >> 20)


def run_batch(bench: Bench, _: Piece) -> None:
    servers = start(bench, "NexaDB", "Redis", "baseline")
    for _, server in turns(servers, bench.options.runs):
        measure(servers, server, "batch", 4, 2, bench.options.long_seconds, "--batch-size", 1000, quick_requests=20)


def run_scan(bench: Bench, _: Piece) -> None:
    servers = start(bench, "NexaDB", "baseline")
    for _, server in turns(servers, bench.options.runs):
        measure(servers, server, "scan", 1, 1, 300, "--collection", "scanned", "--records", record_counts(bench)[1],
                *([] if bench.quick else ["--requests", 8]), quick_requests=3)


def run_check(bench: Bench, _: Piece) -> None:
    """The same cells by redis-benchmark, to show that both generators measure the same rates."""
    program = Redis.find(bench) and shutil.which("redis-benchmark")
    if program is None or bench.options.tls:
        return
    redis, = start(bench, "Redis")
    for depth, (operation, mix) in itertools.product((1, 16), (("GET", "get"), ("SET", "create"))):
        ours = measure([redis], redis, mix, 64, depth, bench.options.long_seconds, "--records", 100_000)
        count = (10_000 if bench.quick else 100_000) * (1 if depth == 1 else 4)
        settle([redis])
        output = execute(program, "-p", redis.port, "-t", operation.lower(), "-c", 64, "-P", depth, "-n", count, "-r", 100_000, "-d", 58, "--csv")
        ours["redis-benchmark"] = next((float(line.split(",")[1].strip('"')) for line in output.splitlines()
                                        if line.startswith(f'"{operation}"')), None)


PARTS = {**dict.fromkeys(MIXES, run_mix), "batch": run_batch, "scan": run_scan, "check": run_check}


# Tables

def size_name(size: int) -> str:
    return f"{size / 1000:g} KB" if size >= 1000 else f"{size} B"


def by_mix(results: Results, *fields: str) -> list[tuple[list[str], Results]]:
    """Groups by size, mix and `fields`, each with its first columns."""
    return [([size_name(size), MIXES[part][1], *rest], group)
            for (size, part, *rest), group in results.groups("document_bytes", "part", *fields).items()]


def better(cell: Results, field: str) -> float | None:
    """NexaDB's factor over the better peer; None if the run was too short to show CPU time."""
    ratios = [cell.against(peer, field) for peer in PEERS[1:] if cell.where(peer=peer)]
    return None if not ratios or not all(ratios) else min(ratios) if field == "rate" else 1 / max(ratios)


def overview(results: Results) -> list[str]:
    cells, rows = results.distinct("cell"), []
    ratios: dict[str, list[float]] = {name: [] for name in MEASURES.values()}
    for first, mix in by_mix(results):
        for field, name in MEASURES.items():
            values = [better(mix.where(cell=cell), field) for cell in cells]
            ratios[name] += filter(None, values)
            rows.append([*(first if field == "rate" else ["", ""]), name, *map(ratio, values)])
    note = "Times better: above 1 NexaDB is ahead, and **bold** marks where it is behind. Columns are connections x requests in flight."
    return [*table(["documents", "", "", *cells], rows, "NexaDB against the better one of its peers", note),
            *table(["", "geometric mean", "cells behind", "worst cell"], (
                [name, f"{statistics.geometric_mean(values):.2f}", f"{sum(round(value, 2) < 1 for value in values)} of {len(values)}",
                 f"{min(values):.2f}"] for name, values in ratios.items() if values))]


def details(results: Results) -> list[str]:
    peers = [peer for peer in PEERS if results.where(peer=peer)]
    head = ["documents", "", "connections x in flight", *(f"{peer} /s" for peer in peers), "p50 us", "p99 us", "server CPU us/operation"]
    rows = ([*first, *(spread(cell.values("rate", peer=peer)) for peer in peers), cell.each(peers, "p50", ".0f"),
             cell.each(peers, "p99", ".0f"), cell.each(peers, "cpu", ".2f")] for first, cell in by_mix(results, "cell"))

    def traffic(runs: Results) -> str:
        return ", ".join(figure(divide(sum(runs.values(field)), sum(runs.values("requests"))), ".0f") for field in ("sent_bytes", "received_bytes"))
    return [*table(head, rows, "Every cell", f"Medians (least-most); where several figures share a column they are {', '.join(peers)}."),
            *table(["documents", "", *(f"{peer}: request, response" for peer in peers)],
                   ([*first, *(traffic(mix.where(peer=peer)) for peer in peers)] for first, mix in by_mix(results)), "Bytes on the wire")]


def against_baseline(results: Results) -> list[str]:
    rows = [(first, value) for first, cell in by_mix(results, "cell") if (value := cell.against("baseline"))]
    return table(["documents", "mix", "connections x in flight", "ratio"], ([*first, f"{value:.2f}"] for first, value in rows),
                 "Operations per second over the baseline's",
                 f"Geometric mean: {statistics.geometric_mean([value for _, value in rows] or [1]):.2f}.")


def per_document(results: Results, title: str, note: str) -> list[str]:
    return table(["server", "documents/s, median (range)", "server CPU us/document"], (
        [peer, spread(runs.values("documents_per_second")),
         f"{statistics.median(run['cpu'] * run['rate'] / run['documents_per_second'] for run in runs):.3f}"]
        for (peer,), runs in results.groups("peer").items()), title, note)


def tables(bench: Bench) -> list[str]:
    """A part without results has no table."""
    results, (records, scanned) = bench.results, record_counts(bench)
    mixes = Results(row for row in results if row["part"] in MIXES)
    return [
        *overview(mixes), *details(mixes), *against_baseline(mixes),
        *table(["documents", *(f"{peer}, MiB" for peer in PEERS)],
               ([size_name(size), *(runs.each([peer], "resident_mib") for peer in PEERS)]
                for (size,), runs in results.where(part="memory").groups("document_bytes").items()),
               f"Resident memory with {records:,} documents, after reads"),
        *per_document(results.where(part="batch"), "Durable batches of 1,000 small documents (BATCH_WRITE and MSET), 4 connections x 2",
                      "Aim: 300 k documents/s. A batch is one atomic record."),
        *per_document(results.where(part="scan"), f"Full scan with a filter that matches nothing, {scanned:,} documents, one connection",
                      "Aim: 1.5 M documents/s per core. Redis has no such operation."),
        *table(["in flight", "operation", "nexadb bench /s", "redis-benchmark /s"],
               ([run["in_flight"], "GET" if run["mix"] == "get" else "SET", thousands(run["rate"]), thousands(run["redis-benchmark"])]
                for run in results.where(part="check")), "Cross-check of the generator on Redis (64 connections)")]
