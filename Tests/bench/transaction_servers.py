"""The servers of the benchmark of transactions: one node each, which syncs a commit before its response.

Each has accounts and products with a `value` (the balance or the stock) and a `name`, and orders
with an index on `customer`.
"""

import contextlib
import os
import pathlib

import mongo_wire
import replicated
import shop_servers
import transaction_drivers
from transaction_drivers import wire
from transaction_load import ACCOUNTS, OPENING_VALUE, PRODUCTS

TABLES, BATCH_SIZE = (ACCOUNTS, PRODUCTS), 1000
NAME = "The name of an account or a product"
SUM = [{"$group": {"_id": 0, "sum": {"$sum": "$value"}}}]


def batches(rows: int, key: type) -> list[list[dict]]:
    return [[{"_id": key(number), "value": OPENING_VALUE, "name": NAME} for number in range(first, min(first + BATCH_SIZE, rows))]
            for first in range(0, rows, BATCH_SIZE)]


class Nexa(shop_servers.Node):
    title, driver = "NexaDB", transaction_drivers.Nexa

    def __init__(self, program: str, directory: pathlib.Path):
        super().__init__(program, directory, 1024)

    def fill(self, rows: int) -> None:
        for documents in batches(rows, str):
            for table in TABLES:
                self.call(wire.BATCH_WRITE, collection=table, documents=documents)
        self.call(wire.CREATE_INDEX, collection="orders", keys={"customer": 1})

    def totals(self) -> list[int]:
        """The money, the stock, and the number of orders."""
        return [*(self.call(wire.AGGREGATE, collection=table, pipeline=SUM)[0]["sum"] for table in TABLES),
                self.call(wire.COUNT, collection="orders")["count"]]


class Mongo:
    """A replica set of one member, since a standalone server has no transactions."""

    title, driver = "MongoDB", transaction_drivers.Mongo

    def __init__(self, program: str, directory: pathlib.Path):
        node, = replicated.Mongo(program, directory, 1).nodes
        self.port, self.stop, self.cpu_seconds = node.port, node.stop, node.cpu_seconds

    def run(self, command: dict) -> dict:
        return mongo_wire.run(self.port, command, "bench")

    def fill(self, rows: int) -> None:
        for documents in batches(rows, int):
            for table in TABLES:
                self.run({"insert": table, "documents": documents})
        self.run({"createIndexes": "orders", "indexes": [{"key": {"customer": 1}, "name": "customer"}]})
        mongo_wire.run(self.port, {"fsync": 1})

    def totals(self) -> list[int]:
        return [*(self.run({"aggregate": table, "pipeline": SUM, "cursor": {}})["cursor"]["firstBatch"][0]["sum"] for table in TABLES),
                self.run({"count": "orders"})["n"]]


class Postgres(replicated.PostgresNode):
    """Plain columns rather than jsonb, and room in each page for updates that touch no index."""

    title, driver = "PostgreSQL", transaction_drivers.Postgres

    def __init__(self, programs: pathlib.Path, directory: pathlib.Path):
        # Serialization failures would each be written to the log.
        super().__init__(programs, directory, settings={"synchronous_standby_names": "", "shared_buffers": "1GB", "log_min_messages": "fatal"})

    def ask(self, statement: str) -> str:
        if (result := self.sql(statement)) is None:
            raise OSError(f"PostgreSQL: {statement} failed")
        return result

    def fill(self, rows: int) -> None:
        for table in TABLES:
            self.ask(f"create table {table} (id bigint primary key, value bigint not null, name text not null) with (fillfactor = 90);"
                     f"insert into {table} select id, {OPENING_VALUE}, '{NAME}' from generate_series(0, {rows - 1}) id")
        self.ask("create table orders (id bigint primary key, customer bigint not null, products bigint[] not null); create index on orders (customer)")
        self.ask("vacuum analyze")
        self.ask("checkpoint")

    def totals(self) -> list[int]:
        return [*(int(self.ask(f"select sum(value) from {table}")) for table in TABLES), int(self.ask("select count(*) from orders"))]

    def cpu_seconds(self) -> float:
        """Of the postmaster and all its children, including those that have exited."""
        ticks = 0
        for pid in [self.pid, *pathlib.Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text().split()]:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                ticks += sum(map(int, pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[11:15]))
        return ticks / os.sysconf("SC_CLK_TCK")


Server = Nexa | Mongo | Postgres
