"""Transfers and order placement as interactive transactions, beside MongoDB and PostgreSQL.

Each workload runs with low and high contention, with a round trip per statement and with its writes
pipelined. Each figure is the median of three.

Each server is one node that syncs a commit before its response. It has accounts and products with a
`value` (the balance or the stock) and a `name`, and orders with an index on `customer`.
"""

from pathlib import Path

import options
import transaction_drivers
import transaction_load
from options import Option
from report import Results, table
from runner import Bench, turns
from systems import Mongo, Nexa, Postgres, Server
from transaction_load import ACCOUNTS, ITEMS, OPENING_VALUE, PRODUCTS, Load, order, transfer

HOT_KEYS, TABLES, NAME = 10, (ACCOUNTS, PRODUCTS), "The name of an account or a product"
DRIVERS = {Nexa: transaction_drivers.Nexa, Mongo: transaction_drivers.Mongo, Postgres: transaction_drivers.Postgres}
#: The ratios that NexaDB aims for.
AIMS = {Mongo.title: 3, Postgres.title: 1.5}
OPTIONS = [
    options.subset("--peers", ["mongodb", "postgres"], "empty for NexaDB alone"),
    Option("--clients", 32, "connections, each with one transaction at a time"),
    options.seconds(2, quick=0.02),
    Option("--data", Path("/var/tmp"), "for scratch data: on a real disk that PostgreSQL's user can reach"),
    options.MONGOD,
]


def loads(rows: int) -> dict[str, Load]:
    return {f"{name}, {contention} contention{', pipelined' * is_pipelined}": Load(workload, key_count, is_pipelined)
            for is_pipelined in (False, True) for name, workload in (("transfers", transfer), ("orders", order))
            for contention, key_count in (("low", rows), ("high", HOT_KEYS))}


def start(bench: Bench) -> list[Server]:
    servers = [Nexa(bench, mebibytes=1024)]
    if "mongodb" in bench.options.peers and (program := Mongo.find(bench)):
        # A standalone server has no transactions.
        servers += Mongo.cluster(bench, 1, program=program, mebibytes=1024)
    if "postgres" in bench.options.peers and (program := Postgres.find(bench)):
        # Each serialization failure would otherwise be logged.
        servers.append(Postgres(bench, {"shared_buffers": "1GB", "log_min_messages": "fatal"}, program=program))
    return servers


def fill(server: Server, rows: int) -> None:
    """PostgreSQL has plain columns rather than jsonb, and room in each page for updates that touch
    no index."""
    if isinstance(server, Postgres):
        for name in TABLES:
            server.sql(f"create table {name} (id bigint primary key, value bigint not null, name text not null) with (fillfactor = 90);"
                       f"insert into {name} select id, {OPENING_VALUE}, '{NAME}' from generate_series(0, {rows - 1}) id")
        server.sql("create table orders (id bigint primary key, customer bigint not null, products bigint[] not null);"
                   "create index on orders (customer)")
        server.sql("vacuum analyze")
    else:
        key = str if isinstance(server, Nexa) else int
        for name in TABLES:
            server.insert(name, ({"_id": key(number), "value": OPENING_VALUE, "name": NAME} for number in range(rows)))
        server.create_index("orders", {"customer": 1})
    server.checkpoint()


def totals(server: Server) -> list[int]:
    """The money, the stock, and the number of orders."""
    if isinstance(server, Postgres):
        return [*(int(server.sql(f"select sum(value) from {name}")) for name in TABLES), int(server.sql("select count(*) from orders"))]
    return [*(server.aggregate(name, [{"$group": {"_id": 0, "sum": {"$sum": "$value"}}}])[0]["sum"] for name in TABLES), server.count("orders")]


def tables(results: Results) -> list[str]:
    def ratio(cell: Results, peer: str) -> str:
        return f"{cell.against(peer):.2f}" + (" (missed)" if cell.against(peer) < AIMS[peer] else "")

    peers, cells = results.distinct("peer"), results.groups("load").items()
    figures = {"retries per commit": ("retries", ".2f"), "p99, ms": ("p99_ms", ".0f"), "server CPU, µs": ("server_us", ",.0f"),
               "generator CPU, µs": ("client_us", ",.0f")}
    return [*table(["commits a second", *peers, *(f"× {peer} (aim {AIMS[peer]})" for peer in peers[1:])],
                   ([name, *(cell.each([peer], "rate") for peer in peers), *(ratio(cell, peer) for peer in peers[1:])] for (name,), cell in cells)),
            *table([", ".join(peers), *figures], ([name, *(cell.each(peers, *each) for each in figures.values())] for (name,), cell in cells))]


def run(bench: Bench) -> None:
    """Fails if a server's totals differ from what its commits imply."""
    bench.title, bench.scratch_parent = f"Transactions of {bench.options.clients} clients", bench.options.data
    (rows, rounds), servers = (1000, 1) if bench.quick else (100_000, 3), start(bench)
    for server in servers:
        fill(server, rows)
    for name, load in loads(rows).items():
        for number, server in turns(servers, rounds):
            with bench.scope():
                drivers = [bench.cleanup.enter_context(DRIVERS[type(server)](server)) for _ in range(bench.options.clients)]
                result = transaction_load.run(drivers, load, bench.options.seconds, server.cpu_seconds, number)
            bench.keep(result | {"workload": load.workload.__name__}, load=name, peer=server.title, rate=result["rate"])
    for server in servers:
        orders = sum(bench.results.values("commits", peer=server.title, workload="order"))
        expected = [rows * OPENING_VALUE, rows * OPENING_VALUE - ITEMS * orders, orders]
        if totals(server) != expected:
            raise OSError(f"{server.title} has money, stock and orders of {totals(server)} instead of {expected}")
    bench.write(tables(bench.results))
