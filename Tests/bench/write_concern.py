"""The part `concern` of replication.py: what the default write concern of three members costs
against `w: 1`, in NexaDB and in a MongoDB replica set.

One generator (replay.c) sends prepared requests to both. The documents have no `_id`, so that each
server generates its keys and the same request can be sent any number of times.
"""

import pathlib
import statistics
from typing import NamedTuple

import mongo_wire
import probes
import replay
import replicated
from grid import spread


class Load(NamedTuple):
    name: str
    connections: int
    batch_size: int


LOADS = [Load("1 connection", 1, 1), Load("64 connections", 64, 1), Load("batches of 1,000, 8 connections", 8, 1000)]
CONCERNS = {"default": {}, "w: 1": {"w": 1}}
PROTOCOLS = {"nexadb": "nexa", "mongodb": "mongo"}


def request(peer: str, collection: str, numbers: range, concern: dict) -> bytes:
    documents = [{"name": f"User {n:09}", "email": f"user{n:09}@example.com", "age": 18 + n % 73} for n in numbers]
    if peer == "mongodb":
        return mongo_wire.message("bench", {"insert": collection, "documents": documents, **({"writeConcern": concern} if concern else {})})
    kind, fields = (probes.NexaLink.CREATE, {"data": documents[0]}) if len(documents) == 1 else (probes.NexaLink.BATCH_WRITE, {"documents": documents})
    return probes.NexaLink.frame(kind, {"collection": collection, **fields, **concern})


def measure(generator: pathlib.Path, cluster: replicated.Cluster, collection: str, load: Load, concern: str, seconds: float) -> dict:
    """One cell: documents per second, latencies in microseconds, and the generator's share of a core."""
    requests = [request(cluster.name, collection, range(first, first + load.batch_size), CONCERNS[concern])
                for first in range(0, 4000, load.batch_size)]
    path, warm_up = replay.write(generator.with_name("requests"), requests), seconds / 6
    result = replay.run(generator, cluster.nodes[0].port, PROTOCOLS[cluster.name], path, load.connections, seconds, warm_up=warm_up)
    return {"rate": result["requests"] * load.batch_size / result["seconds"], "p50": result["p50"], "p99": result["p99"],
            "generator_share": result["client_cpu"] / 1e6 / (result["seconds"] + warm_up)}


def table(results: list[dict], defaults: dict[str, str]) -> list[str]:
    """`defaults` has the default write concern that each server reports."""
    def values(field: str, *cell: str) -> list[float]:
        return [r[field] for r in results if (r["load"], r["peer"], r["concern"]) == cell]

    def ratio(above: list[float], below: list[float]) -> str:
        return f"**{statistics.median(above) / statistics.median(below):.2f}**" if above and below else "-"

    lines = ["### Default write concern of three members against `w: 1`, documents/s", "",
             "| load | NexaDB default | NexaDB `w: 1` | default / `w: 1` | MongoDB default | MongoDB `w: 1` | default / `w: 1` "
             "| defaults: NexaDB / MongoDB | default p50 us: NexaDB, MongoDB | default p99 us: NexaDB, MongoDB |", "|---" * 10 + "|"]
    for load in LOADS:
        row = [load.name]
        for peer in PROTOCOLS:
            rates = [values("rate", load.name, peer, concern) for concern in CONCERNS]
            row += [*(spread(each) if each else "-" for each in rates), ratio(*rates)]
        row.append(ratio(*(values("rate", load.name, peer, "default") for peer in PROTOCOLS)))
        for field in ("p50", "p99"):
            latencies = [values(field, load.name, peer, "default") for peer in PROTOCOLS]
            row.append(", ".join(f"{statistics.median(each):,.0f}" if each else "-" for each in latencies))
        lines.append(f"| {' | '.join(row)} |")
    lines += ["", "Aim: NexaDB's default at 0.8 of `w: 1` or more, at 64 connections and for batches. NexaDB's `w: 1` waits for the "
              "leader's disk; MongoDB's does not wait for its journal.", ""]
    for name, default in defaults.items():
        share = max(r["generator_share"] for r in results if r["peer"] == name)
        lines.append(f"- {name}: the default write concern is {default}; the generator used at most {share:.0%} of a core.")
    return [*lines, ""]
