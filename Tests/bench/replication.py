"""Compares replication with Redis, PostgreSQL and MongoDB, side by side in one run.

    concern  writes of three members that name no write concern, against w: 1 and a MongoDB replica set
    lag      from a write's answer on the leader until a follower shows it, while other writes come at a fixed rate
    sync     durable creates that are answered when two nodes have them (w: 2; SET + WAIT 1; a synchronous standby)
    cost     processor time of leader and follower for one write
    reads    reads of one, two and three nodes, each held to the same part of a core
    copy     a full copy to a new follower, and what the leader's clients see of it
"""

import itertools
import os
import re
import statistics
import time
from typing import Any

import options
import probes
from generators import generate, preload, replay
from options import Option
from report import bold, divide, figure, spread, table, thousands
from runner import Bench, execute, in_turn, timed, turns
from systems import Mongo, Nexa, Postgres, Redis, Request, Server, programs, server
from systems.redis import command

KINDS = {"nexadb": Nexa, "redis": Redis, "postgres": Postgres, "mongodb": Mongo}
PAIR = ["NexaDB", "Redis"]
NODE_FLAGS = ("--change-log-bytes", 0)
# For the parts that compare with an asynchronous Redis replica, whatever the node's default is.
LEADER_ONLY = ("--write-concern", 1)
# Of a core, so that three nodes and the generators fit on two.
SHARE = 0.2
#: The loads of the part concern, with their connections and documents per request.
LOADS = {"1 connection": (1, 1), "64 connections": (64, 1), "batches of 1,000, 8 connections": (8, 1000)}
CONCERNS = {"default": {}, "w: 1": {"w": 1}}
#: The leader comes first.
Cluster = list[Server]


def start(bench: Bench, name: str, count: int) -> Cluster:
    """A new cluster; an empty one if the peer is not selected, is missing or does not start."""
    if name not in bench.options.peers:
        return []
    if name == "nexadb":
        return Nexa.cluster(bench, count, *NODE_FLAGS)
    # MongoDB's default cache is half of the machine's memory, which three members cannot all have.
    settings = {"program": programs.find(bench, "mongod"), "mebibytes": 1024} if name == "mongodb" else {"program": KINDS[name].find(bench)}
    try:
        return KINDS[name].cluster(bench, count, **settings) if settings["program"] else []
    except OSError as error:
        bench.note(f"{KINDS[name].title} is skipped: it did not start: {error}")
        bench.options.peers.remove(name)
        return []


def pairs(bench: Bench, *names: str) -> list[Cluster]:
    return [cluster for name in names if (cluster := start(bench, name, 2))]


def settle(cluster: Cluster) -> None:
    if isinstance(cluster[0], Postgres):
        return cluster[0].checkpoint()
    server.wait_caught_up(cluster)
    server.settle(cluster)


def load(node: Server, mix: str, connections: int, depth: int, *arguments: object, seconds: float = 0, warms_up: bool = True) -> dict[str, Any]:
    length = node.bench.options.seconds
    return generate(node, mix, connections, depth, seconds or length, *arguments, warm_up=min(0.5, length / 4) * warms_up)


def inserts(leader: Nexa | Mongo, collection: str, connections: int, batch_size: int, concern: dict) -> dict[str, float]:
    """The documents have no `_id`, so that the same request can be sent any number of times."""
    users = [{"name": f"User {n:09}", "email": f"user{n:09}@example.com", "age": 18 + n % 73} for n in range(4000)]
    requests = [Request("insert", {"documents": users[first:first + batch_size], **concern}, collection) for first in range(0, 4000, batch_size)]
    seconds = leader.bench.options.seconds
    result = replay(leader, map(leader.encode, requests), connections, seconds, warm_up=seconds / 6)
    return {"rate": result["rate"] * batch_size, "p50": result["p50"], "p99": result["p99"],
            "generator_share": result["client_cpu"] / 1e6 / (result["seconds"] + seconds / 6)}


def concern(bench: Bench) -> list[str]:
    """Each run has new clusters, one at a time, so that no server's checkpoints or compactions fall
    into the other's cells. Servers and write concerns change order from run to run."""
    defaults, peers = {}, ["NexaDB", "MongoDB"]
    for number, name in turns(["nexadb", "mongodb"], bench.options.runs):
        with bench.scope():
            if cluster := start(bench, name, 3):
                leader = cluster[0]
                defaults[leader.title] = leader.default_write_concern()
                for index, (what, level) in enumerate(itertools.product(LOADS, in_turn(list(CONCERNS), number))):
                    settle(cluster)
                    bench.keep(peer=leader.title, load=what, concern=level, **inserts(leader, f"users{index}", *LOADS[what], CONCERNS[level]))
    results, rows = bench.results.where(part="concern"), []
    for (what,), cell in results.groups("load").items():
        default, one = (cell.where(concern=level) for level in CONCERNS)
        rows.append([what])
        for peer in peers:
            rows[-1] += [spread(default.values("rate", peer=peer)), spread(one.values("rate", peer=peer)),
                         bold(divide(default.median("rate", peer=peer), one.median("rate", peer=peer)))]
        rows[-1] += [bold(default.against("MongoDB")), default.each(peers, "p50"), default.each(peers, "p99")]
    head = ["load", *(column for peer in peers for column in (f"{peer} default", f"{peer} `w: 1`", "default / `w: 1`")),
            "defaults: NexaDB / MongoDB", "default p50 us: NexaDB, MongoDB", "default p99 us: NexaDB, MongoDB"]
    facts = (f"\n- {peer}: the default write concern is {level}; the generator used at most "
             f"{max(results.values('generator_share', peer=peer)):.0%} of a core." for peer, level in defaults.items())
    return table(head, rows, "Default write concern of three members against `w: 1`, documents/s",
                 "Aim: NexaDB's default at 0.8 of `w: 1` or more, at 64 connections and for batches. NexaDB's `w: 1` waits for the "
                 "leader's disk; MongoDB's does not wait for its journal.\n" + "".join(facts))


def lag(bench: Bench) -> list[str]:
    seconds = bench.options.seconds
    for number, (leader, follower) in turns(pairs(bench, "nexadb", "redis"), bench.options.runs):
        bench.keep({"part": "floor"}, peer=leader.title, **probes.lags(leader, leader, min(1, seconds / 2), f"floor-{number}"))
        for rate in [0, 2000] if bench.quick else [0, 5000, 20000, 60000]:
            settle([leader, follower])
            writer = rate and bench.background.submit(load, leader, "create", 16, 16, "--rate", rate, *LEADER_ONLY,
                                                      seconds=seconds + 0.6, warms_up=False)
            time.sleep(0.3)
            found = probes.lags(leader, follower, seconds, f"lag-{number}-{rate}")
            bench.keep(peer=leader.title, rate=rate, wrote=writer.result()["rate"] if writer else 0, **found)
    return table(["other writes/s: asked, NexaDB, Redis", "p50 us: NexaDB, Redis", "ratio", "p99 us: NexaDB, Redis"], (
        [f"{rate:,}, {cell.each(PAIR, 'wrote')}", cell.each(PAIR, "p50"), bold(cell.against("Redis", "p50")), cell.each(PAIR, "p99")]
        for (rate,), cell in bench.results.where(part="lag").groups("rate").items()),
        "Lag: from the response of the leader until a follower shows the write",
        f"Each figure includes one round trip: the same read on the leader takes {bench.results.where(part='floor').each(PAIR, 'p50')} us. "
        "Aims: the median below Redis's, p99 below 5,000 us.")


def pgbench(primary: Postgres, connections: int, seconds: float) -> dict[str, float]:
    """Inserts with prepared statements."""
    primary.sql("create table if not exists documents(key text primary key, document jsonb not null)")
    script = ("\\set id random(1, 999999999999)\ninsert into documents values('user' || :id, "
              """'{"name": "User 000000001", "email": "user000000001@example.com", "age": 18}') on conflict do nothing;\n""")
    output = execute(primary.programs / "pgbench", *primary.address, "-n", "-M", "prepared", "-c", connections, "-j", 1,
                     "-T", max(1, round(seconds)), "-f", "-", "postgres", input=script.encode())
    rate = float(re.search(r"^tps = (\S+)", output, re.MULTILINE)[1])
    return {"rate": rate, "p50": connections / rate * 1e6}


def sync(bench: Bench) -> list[str]:
    for _, cluster in turns(pairs(bench, "nexadb", "redis", "postgres"), bench.options.runs):
        for count in [1, 8] if bench.quick else [1, 16, 64]:
            settle(cluster)
            result = (pgbench(cluster[0], count, bench.options.seconds) if isinstance(cluster[0], Postgres)
                      else load(cluster[0], "create", count, 1, "--write-concern", 2))
            bench.keep(result, peer=cluster[0].title, connections=count, rate=result["rate"])
    head = ["connections", "NexaDB w: 2 /s", "Redis SET + WAIT 1 /s", "ratio", "PostgreSQL synchronous /s", "ratio", "p50 us: NexaDB, Redis",
            "p99 us: NexaDB, Redis"]
    return table(head, (
        [count, spread(cell.values("rate", peer="NexaDB")),
         *(column for peer in ("Redis", "PostgreSQL") for column in (spread(cell.values("rate", peer=peer)), bold(cell.against(peer)))),
         cell.each(PAIR, "p50"), cell.each(PAIR, "p99")] for (count,), cell in bench.results.where(part="sync").groups("connections").items()),
        "Creates that two nodes have on disk before the response",
        "Aims: 1.5 times Redis, 5 times PostgreSQL. Redis's replica acknowledges what it has received, before its own sync.")


def cost(bench: Bench) -> list[str]:
    loads = {"20,000/s": (16, 16, "--rate", 2000 if bench.quick else 20000), "as fast as it goes": (64, 16)}
    for _, cluster in turns(pairs(bench, "nexadb", "redis"), bench.options.runs):
        for what, arguments in loads.items():
            settle(cluster)
            before = [node.cpu_seconds() for node in cluster]
            result = load(cluster[0], "create", *arguments, *LEADER_ONLY, warms_up=False)
            settle(cluster)
            leader, follower = ((node.cpu_seconds() - start) / result["requests"] * 1e6 for node, start in zip(cluster, before, strict=True))
            bench.keep(peer=cluster[0].title, load=what, rate=result["rate"], leader=leader, follower=follower, fraction=follower / leader)
    return table(["creates, 16 or 64 connections x 16", "server", "creates/s", "leader us", "follower us", "follower / leader"], (
        [*first, thousands(runs.median("rate")), f"{runs.median('leader'):.2f}", f"{runs.median('follower'):.2f}", bold(runs.median("fraction"))]
        for first, runs in sorted(bench.results.where(part="cost").groups("load", "peer").items())),
        "Processor time of a write, flushes and compactions included", "Aim: at most 0.5.")


def reads(bench: Bench) -> list[str]:
    records, how = 2_000 if bench.quick else 100_000, "-"
    for name in ("nexadb", "redis"):
        with bench.scope():
            if not (cluster := start(bench, name, 3)):
                continue
            preload(cluster[0], records)
            settle(cluster)
            how = bench.cleanup.enter_context(probes.Share([node.pid for node in cluster], SHARE)).how
            for _, depth, count in itertools.product(range(bench.options.runs), [16] if bench.quick else [1, 16], (1, 2, 3)):
                rates = bench.background.map(lambda node: load(node, "get", 16, depth, "--records", records, "--no-load")["rate"], cluster[:count])
                bench.keep(peer=cluster[0].title, nodes=count, depth=depth, rate=sum(rates))
    results, rows = bench.results.where(part="reads"), []
    for (depth, count), cell in results.groups("depth", "nodes").items():
        rows.append([depth, count])
        for peer in PAIR:
            rate = cell.median("rate", peer=peer)
            rows[-1] += [thousands(rate), bold(divide(divide(rate, count), results.median("rate", peer=peer, depth=depth, nodes=1)))]
    return table(["in flight", "nodes", "NexaDB /s", "of linear", "Redis /s", "of linear"], rows,
                 f"Reads of several nodes, each held to {SHARE:.0%} of a core ({how}), 16 connections to each", "Aim: 0.9 of linear or more.")


def drop_first_follower(leader: Nexa, flags: tuple) -> None:
    """A leader keeps its whole log until it has had a follower, and then for its slot."""
    with leader.bench.scope():
        Nexa.member(leader.bench, 2, leader.port, *flags)
        leader.wait_for_followers(1)
        # The leader polls its followers several times a second.
        time.sleep(1)
    leader.wait_for_followers(0)
    execute(leader.node.binary, "cluster", "slots", f"127.0.0.1:{leader.port}", "--drop", "n2")


def fill(leader: Server, mebibytes: int) -> None:
    """Values of 4 KiB that do not compress."""
    for number in range(mebibytes // 2):
        values = {f"{number:06}-{i:03}": os.urandom(4096) for i in range(512)}
        if isinstance(leader, Nexa):
            leader.insert("large", ({"_id": key, "bytes": value} for key, value in values.items()))
        else:
            leader.send(command(b"MSET", *(word for key, value in values.items() for word in (key.encode(), value))))


def transfer_rate(follower: Nexa) -> float:
    """In MiB/s, by the follower's own log."""
    log = follower.node.output()
    stamps = [re.search(rf"T(\d+):(\d+):([\d.]+)Z.*{mark}", log) for mark in ("fetching a snapshot", "snapshot received")]
    if not all(stamps):
        raise OSError(f"the follower took no snapshot; its log ends with:\n{log[-3000:]}")
    begin, end = (int(stamp[1]) * 3600 + int(stamp[2]) * 60 + float(stamp[3]) for stamp in stamps)
    return int(re.findall(r"bytes=(\d+)", log)[-1]) / (1 << 20) / max(end - begin, 0.001)


def copy_to_follower(bench: Bench, kind: type[Nexa | Redis], program: str, rate: int) -> None:
    """The leader first deletes the start of its log, so a new follower needs a full copy."""
    mebibytes = bench.options.copy_mib
    # The quick form has too few documents for the tables of a node with more memory.
    flags = (*NODE_FLAGS, *(["--memory", "16MiB"] if bench.quick else [])) if kind is Nexa else ()
    leader = kind.member(bench, 1, 0, *flags, program=program)
    if kind is Nexa:
        drop_first_follower(leader, flags)
    fill(leader, mebibytes)
    preload(leader, 2000)
    settle([leader])
    if kind is Nexa:
        leader.wait_until(lambda: leader.status()["replication"]["oldest_lsn"] > 1, "the deletion of old log segments")
    plain = mebibytes / probes.plain_copy(bench.scratch, mebibytes << 20)

    def latencies(**settings: Any) -> dict[str, float]:
        result = load(leader, "ycsb-b", 8, 4, "--records", 2000, "--no-load", "--rate", rate, *LEADER_ONLY, **settings)
        return {field: max(times[field] for times in result["latency_us"].values()) for field in ("p99", "max")}

    before, during = latencies(), []
    startup, follower = timed(kind.member, bench, 2, leader.port, *flags, program=program)
    arrival = bench.background.submit(timed, server.wait_caught_up, [leader, follower], 300)
    while not during or not arrival.done():
        during.append(latencies(seconds=min(2, bench.options.seconds), warms_up=False))
    bench.keep(peer=leader.title, caught_up=mebibytes / (startup + arrival.result()[0]), plain=plain,
               transfer=transfer_rate(follower) if kind is Nexa else None, p99_before=before["p99"],
               p99_during=statistics.median(piece["p99"] for piece in during), slowest_during=max(piece["max"] for piece in during))


def copy(bench: Bench) -> list[str]:
    rate = 500 if bench.quick else 5000
    for name in ("nexadb", "redis"):
        if name in bench.options.peers and (program := bench.options.nexadb if name == "nexadb" else Redis.find(bench)):
            with bench.scope():
                copy_to_follower(bench, KINDS[name], program, rate)
    columns = {"MiB/s of the transfer": "transfer", "MiB/s from the start of the follower until it has caught up": "caught_up",
               "plain copy MiB/s": "plain", "leader's p99 us before": "p99_before", "during": "p99_during", "slowest us": "slowest_during"}
    return table(["server", *columns], ([run["peer"], *(figure(run[field]) for field in columns.values())] for run in bench.results.where(part="copy")),
                 f"A full copy of {bench.options.copy_mib} MiB to a new follower",
                 f"The plain copy sends a file of that size from the page cache over loopback and syncs it. The leader's clients send {rate} "
                 "requests a second, 95 % reads and 5 % updates, with latencies from the scheduled time; during the copy the median of "
                 "pieces of two seconds counts.")


PARTS = {part.__name__: part for part in (concern, lag, sync, cost, reads, copy)}
OPTIONS = [options.parts(PARTS), options.subset("--peers", KINDS, "the systems to measure"), options.runs(), options.seconds(3, quick=0.4),
           Option("--copy-mib", 1024, "the size of the full copy", quick=80), options.MONGOD]


def run(bench: Bench) -> None:
    bench.run_parts(PARTS)
