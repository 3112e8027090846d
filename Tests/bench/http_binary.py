"""Compares a node's HTTP/JSON gateway with its binary protocol: the same node, the same documents,
in one run.

Two views. `people`: Python's `requests`, as people write it, against this project's Python client.
`equal`: one small C program that sends prepared requests of either kind, so that no client library
stands between. Bytes are counted at the sockets; what TCP and IPv4 add is computed from the
segments that the kernel counted, 52 bytes each.
"""

import itertools
import random
from typing import Any

import airportsdata
import http_people
import http_requests
import options
from generators import UNLIMITED, replay
from http_requests import Binary, Compact, Http, Side
from options import Option
from report import Results, bold, figure, table
from runner import Bench
from systems import Nexa

OPERATIONS, DRIVERS = ("create", "get", "query", "batch"), ("requests", "session", "client")
#: What clients of existing servers were promised, as ratios or figures.
PROMISED = {"throughput": "3-10 times", "bytes": "80 % fewer", "latency": "1-2 ms against 5-10 ms"}
#: (name, connections, in flight on each, a connection for each request)
LOADS = (("new connection", 1, 1, True), ("1 x 1", 1, 1, False), ("64 x 1", 64, 1, False), ("1 x 64", 1, 64, False))


def start(bench: Bench) -> Nexa:
    """A node with the users that are read, under the keys u0, u1, ..."""
    node = Nexa(bench, "--http-port", 0, "--durability", "os", mebibytes=256)
    node.insert("users", ({"_id": f"u{number}", **http_requests.user(number)} for number in range(bench.options.users)))
    return node


def send(side: Side, requests: list[bytes], connections: int = 1, seconds: float = 0, **settings: Any) -> dict[str, float]:
    """Adds the bytes per request and response, without and with the headers of TCP and IPv4."""
    result = replay(side.node, requests, connections, seconds or side.node.bench.options.seconds, greeting=side.greeting,
                    protocol=side.protocol, **settings)
    payload = result["sent"] + result["received"]
    return result | {"bytes": payload / result["requests"], "wire_bytes": (payload + result["headers"]) / result["requests"]}


def joined(cell: Results, field: str, form: str) -> str:
    return ", ".join(format(value, form) for value in cell.values(field))


def saved(before: float, after: float) -> str:
    return f"{(1 - after / before) * 100:.0f} %"


def equal(bench: Bench) -> list[str]:
    node, rows = start(bench), []
    sides = [Http(node), Binary(node), Compact(node)]
    for operation, (name, connections, depth, is_fresh) in itertools.product(OPERATIONS, LOADS):
        if operation == "batch" and depth > 1:
            name, depth = "1 x 4", 4
        for side in sides:
            result = send(side, side.requests(operation, bench.options.users), connections, depth=depth, is_fresh=is_fresh,
                          count=2_000 if is_fresh else UNLIMITED)
            bench.keep(result, operation=operation, load=name, side=side.name, rate=result["rate"])
        cell = bench.results.where(operation=operation, load=name)
        http, *binary = rates = cell.values("rate")
        rows.append([operation, name, *map(figure, rates), bold(max(binary) / http, ".1f"), joined(cell, "p50", ",.0f"), joined(cell, "cpu", ",.1f")])
    return table(["operation", "load", "HTTP /s", "binary /s", "compact /s", "ratio", "p50 us: HTTP, binary, compact",
                  "node CPU us: HTTP, binary, compact"], rows, "The same generator for both",
                 "Connections x requests in flight on each; documents of 100 bytes; durability `os`, so that no disk evens things out. "
                 "CPU time is per request. `batch` is 100 documents in one request; its rates are of requests.")


def people(bench: Bench) -> list[str]:
    node, users, rows = start(bench), bench.options.users, []
    for at_once, operation in itertools.product((1, 64), OPERATIONS):
        for driver in DRIVERS:
            bench.keep(operation=operation, at_once=at_once, driver=driver,
                       **http_people.measure(driver, operation, at_once, users, node.http_port, node.port))
        cell = bench.results.where(operation=operation, at_once=at_once)
        plain, session, client = rates = cell.values("rate")
        rows.append([operation, at_once, *map(figure, rates), bold(client / plain, ".1f"), bold(client / session, ".1f"),
                     joined(cell, "p50", ".2f"), joined(cell, "p99", ".2f")])
    return table(["operation", "at once", "`requests` /s", "session /s", "client /s", "client / `requests`", "client / session",
                  "p50 ms: `requests`, session, client", "p99 ms"], rows, "As people write it, in Python",
                 f"{users:,} users, one call each; 1,000 a batch; queries that find 20 users. Durability `os`. One at a time, then 64 at once "
                 "(threads with a session each; tasks of the asynchronous client). Rates of `batch` are of documents.")


def byte_counts(bench: Bench) -> list[str]:
    node, users, rows = start(bench), bench.options.users, []
    compact, packed = Compact(node), Compact(node, has_lz4=True)
    for what, best, count in (("create", compact, 200), ("get", compact, 200), ("query of 20", compact, 50), ("batch of 1,000", compact, 5),
                              ("batch of 1,000, LZ4", packed, 5), ("create with a vector of 768", compact, 50)):
        operation = http_requests.OPERATION[what]
        row = {driver: http_people.bytes_of(driver, operation, count, users, node.http_port) for driver in ("requests", "session")}
        for side in (Http(node), Binary(node), best):
            result = send(side, side.requests(operation, users), seconds=30, count=count)
            row[side.name] = (result["bytes"], result["wire_bytes"])
        bench.keep(row, what=what)
        least = min(row["binary"], row["compact"])[1]
        rows.append([what, *(f"{plain:,.0f} ({wire:,.0f})" for plain, wire in row.values()),
                     *(f"**{saved(row[driver][1], least)}**" for driver in ("requests", "session"))])
    return table(["what", "`requests`, new connection", "`requests`, session", "lean HTTP, kept", "binary", "compact", "fewer than `requests`",
                  "fewer than a session"], rows, "Bytes of a request and its response",
                 "In brackets with the headers of TCP and IPv4. A create returns the id. `lean HTTP` sends the least that HTTP requires: "
                 "Host, and the body's type and length.")


def airports(bench: Bench) -> list[str]:
    documents = [{"_id": code, **airport} for code, airport in airportsdata.load("ICAO").items()][:2000 if bench.quick else None]
    codes = [each["_id"] for each in documents]
    random.Random(1).shuffle(codes)
    node, rows = start(bench), []
    sides = Http(node, "airports_http"), Compact(node, "airports_binary")
    batches = [documents[first:first + 1000] for first in range(0, len(documents), 1000)]
    for what, make, settings, per_request in (
            ("load, 1,000 a batch", lambda side: map(side.batch, batches), {"depth": 2, "count": len(batches)}, len(documents) / len(batches)),
            ("get, 1 x 1", lambda side: map(side.get, codes), {}, 1),
            ("get, 64 x 1", lambda side: map(side.get, codes), {"connections": 64}, 1),
            ("all of one country", lambda side: [side.query({"country": country}, 1000) for country in ("IT", "FR", "BR", "NZ")], {}, 1)):
        for side in sides:
            bench.keep(send(side, list(make(side)), **settings), what=what, side=side.name)
        rates, sizes = (bench.results.values(field, part="airports", what=what) for field in ("rate", "wire_bytes"))
        rows.append([what, *(figure(rate * per_request) for rate in rates), bold(rates[1] / rates[0], ".1f"), *map(figure, sizes), saved(*sizes)])
    return table(["what", "HTTP /s", "compact /s", "ratio", "HTTP bytes", "compact bytes", "fewer"], rows, f"{len(documents):,} real airports",
                 "Bytes of a request with its response, headers of TCP and IPv4 included; the load counts documents, the others requests.")


def promises(results: Results) -> list[str]:
    """The promises, beside the most and the least favourable of the cases that they may mean."""
    rows = []
    for operation in ("create", "get"):
        if cell := results.where(part="people", operation=operation, at_once=1):
            plain, session, client = cell
            rows.append((f"throughput, {operation}, one at a time, Python", PROMISED["throughput"],
                         f"{client['rate'] / plain['rate']:.1f} times `requests`, {client['rate'] / session['rate']:.1f} times a session"))
            rows.append((f"latency, {operation}, p50, Python", PROMISED["latency"],
                         f"{client['p50']:.2f} ms against {plain['p50']:.2f} ms (`requests`) and {session['p50']:.2f} ms (session)"))
    for operation, load in (("create", "1 x 1"), ("get", "1 x 1"), ("get", "64 x 1"), ("get", "1 x 64")):
        if cell := results.where(part="equal", operation=operation, load=load):
            http, _, compact = cell
            rows.append((f"throughput, {operation}, {load}, same generator", PROMISED["throughput"],
                         f"{compact['rate'] / http['rate']:.1f} times; p50 {compact['p50']:.0f} us against {http['p50']:.0f} us"))
    for r in results.where(part="bytes"):
        best = min(r["binary"][1], r["compact"][1])
        rows.append((f"bytes, {r['what']}", PROMISED["bytes"],
                     f"{saved(r['requests'][1], best)} fewer than `requests`, {saved(r['session'][1], best)} than a session, "
                     f"{saved(r['http'][1], best)} than lean HTTP"))
    return table(["what", "promised", "measured"], rows, "Promised and measured")


PARTS = {"people": people, "equal": equal, "bytes": byte_counts, "airports": airports}
OPTIONS = [options.parts(PARTS), options.seconds(1, quick=0.1), Option("--users", 10_000, "how many there are, and are written", quick=300)]


def run(bench: Bench) -> None:
    bench.run_parts(PARTS)
    bench.write(promises(bench.results))
