"""Change streams beside MongoDB's, and the memory of idle ones.

Each server is one node that syncs a write before its response; MongoDB is a replica set of one
member, since a standalone server has no change streams. One connection inserts documents of about
200 bytes. Each subscriber has its own connection and must receive every event, once and in order.
MongoDB's subscribers always have an awaitData getMore outstanding, without a limit on its batch.

throughput  batches of inserts, up to three ahead of the average subscriber
latency     single inserts at a fixed rate, from sending to delivery, so including the commit
memory      the growth of a new node's resident size with idle streams that have a filter each
"""

import json
import resource
from typing import Any

import generators
import options
from options import Option
from report import Results, divide, number, ratio, table
from runner import Bench, execute, turns
from systems import Mongo, Nexa, Request, mongo, nexa
from systems.server import settle

from rig import wire

#: streams.c fills in the id and the stamp.
DOCUMENT = {
    "_id": "#" * 16, "stamp": b"\xc1stamped" + bytes(16), "tenant": "tenant-42", "status": "open", "total": 129.5,
    "address": {"city": "Springfield", "street": "742 Station Road", "zip": "49007"}, "items": [{"sku": "sku-1234", "quantity": 2}],
}
#: For latency. MongoDB needs a getMore for each event, so the rate falls as subscribers are added.
WRITES_PER_SECOND_MAX, EVENTS_PER_SECOND_MAX = 200, 2000
#: A server whose last event is later than this has not sustained the rate.
OVERRUN_SECONDS_MAX = 0.5
STREAMS_PER_SHARED_CONNECTION = 1000


def start(bench: Bench) -> list[Nexa | Mongo]:
    program = "mongodb" in bench.options.peers and Mongo.find(bench)
    return [Nexa(bench, mebibytes=1024), *(Mongo.cluster(bench, 1, program=program, mebibytes=1024) if program else [])]


def deliver(server: Nexa | Mongo, subscribers: int, batch_size: int, write_rate: float = 0) -> dict[str, Any]:
    """One run of streams.c, on a new collection."""
    bench, collection = server.bench, f"events{len(server.bench.results)}"
    insert = server.encode(Request("insert", {"documents": [DOCUMENT] * batch_size}, collection))
    if isinstance(server, Nexa):
        server.call(wire.CREATE_COLLECTION, collection=collection)
        path = generators.prepare(server, [insert, nexa.frame(wire.SUBSCRIBE_CHANGES, collection=collection)], nexa.PLAIN)
    else:
        server.call(create=collection)
        watch = {"aggregate": collection, "pipeline": [{"$changeStream": {}}], "cursor": {}}
        # The cursor's id is a placeholder of 64 bits.
        path = generators.prepare(server, [insert, mongo.message(watch), mongo.message({"getMore": 1 << 62, "collection": collection})])
    return json.loads(execute(bench.compile("streams"), server.port, server.protocol, path, subscribers, write_rate, bench.options.seconds))


def throughput(bench: Bench) -> list[str]:
    servers = start(bench)
    for subscribers in bench.options.subscribers:
        # Smaller for many subscribers, so that MongoDB delivers the backlog within seconds.
        batch_size = 1000 if subscribers <= 100 else 100
        for _, server in turns(servers, bench.options.runs):
            settle(servers, limit=2)
            result = deliver(server, subscribers, batch_size)
            bench.keep(result, subscribers=subscribers, batch_size=batch_size, peer=server.title, rate=result["events"] / result["seconds"])
    peers = [server.title for server in servers]
    return table(["subscribers", "documents a write", *peers, "ratio", "generator's cores"],
                 ([f"{subscribers:,}", f"{batch_size:,}", *(cell.each([peer], "rate") for peer in peers), ratio(cell.against(Mongo.title)),
                   cell.each(peers, "generator_cores", ".2f")]
                  for (subscribers, batch_size), cell in bench.results.groups("subscribers", "batch_size").items()),
                 "Events delivered a second", "The generator has one thread: near 1.00 cores, it is the limit.")


def latency(bench: Bench) -> list[str]:
    def cells(cell: Results, field: str) -> list[str]:
        medians = {server.title: cell.median(field, peer=server.title) for server in servers}
        return [*map(number, medians.values()), ratio(divide(medians.get(Mongo.title), medians[Nexa.title]))]

    servers = start(bench)
    for subscribers in bench.options.subscribers:
        write_rate = min(WRITES_PER_SECOND_MAX, EVENTS_PER_SECOND_MAX / subscribers)
        for _, server in turns(servers, bench.options.runs):
            settle(servers, limit=2)
            result = deliver(server, subscribers, 1, write_rate)
            bench.keep(result, subscribers=subscribers, write_rate=write_rate, peer=server.title, p50=result["p50"], p99=result["p99"])
            if result["overrun"] > OVERRUN_SECONDS_MAX:
                bench.note(f"**{server.title} did not sustain {write_rate:g} writes a second for {subscribers:,} subscribers in every run.**")
    head = [title for field in ("p50", "p99") for title in (*(f"{server.title} {field}" for server in servers), "ratio")]
    return table(["subscribers", "writes a second", *head],
                 ([f"{subscribers:,}", f"{write_rate:g}", *cells(cell, "p50"), *cells(cell, "p99")]
                  for (subscribers, write_rate), cell in bench.results.groups("subscribers", "write_rate").items()),
                 "Milliseconds from sending a write to its delivery")


def idle_bytes(bench: Bench, count: int, per_connection: int) -> float:
    """Per stream. The kernel's memory for sockets is not part of the resident size."""
    node = Nexa(bench, "--max-connections", count + 100, "--max-subscriptions", per_connection, mebibytes=1024)
    node.call(wire.CREATE_COLLECTION, collection="orders", before_images=True)
    settle([node])
    before = node.resident_bytes()
    for stream in range(count):
        if stream % per_connection == 0:
            link = bench.cleanup.enter_context(wire.Wire(node.port))
            link.connect(dialect="plain")
        response = link.ask(wire.SUBSCRIBE_CHANGES, {"collection": "orders", "filters": {"tenant": f"tenant-{stream}"}}, request_id=stream)
        if response.type != wire.SUCCESS or "filters" not in response.value.get("applied", []):
            raise OSError(f"NexaDB did not open filtered stream {stream}: {response.value}")
    settle([node])
    return (node.resident_bytes() - before) / count


def memory(bench: Bench) -> list[str]:
    count = bench.options.idle
    for per_connection in (STREAMS_PER_SHARED_CONNECTION, 1):
        with bench.scope():
            bench.keep(per_connection=per_connection, bytes=idle_bytes(bench, count, per_connection))
    return table(["streams a connection", "resident bytes a stream"],
                 ([f"{row['per_connection']:,}", f"{row['bytes']:,.0f}"] for row in bench.results.where(part="memory")),
                 f"Memory of {count:,} idle streams with an equality filter")


PARTS = {"throughput": throughput, "latency": latency, "memory": memory}
OPTIONS = [
    options.parts(PARTS),
    options.subset("--peers", ["mongodb"], "empty for NexaDB alone"),
    Option("--subscribers", [1, 100, 1000], "a row for each", quick=[1, 20]),
    Option("--idle", 10_000, "streams whose memory is measured", quick=200),
    options.seconds(2, quick=0.05),
    options.runs(),
    options.MONGOD,
]


def run(bench: Bench) -> None:
    # The generator and MongoDB inherit the limit.
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    bench.run_parts(PARTS)
