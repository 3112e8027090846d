"""The queries on a shop's orders, independent of the server. orders.h defines the documents."""

import os
import random
import subprocess
from collections.abc import Callable
from typing import NamedTuple

from generators import replay
from msgpack import Timestamp
from systems import Request, Server
from systems.nexa import ADDED

#: 2026-01-01T00:00:00Z
EPOCH_SECONDS = 1_767_225_600
INDEXES = [{"customer": 1, "at": -1}, {"at": 1}, {"items.sku": 1}]
ORDERS_PER_CUSTOMER, BATCH_SIZE = 10, 1000
LOAD = "durable batches of 1,000 beside 3 indexes (documents)"
SCATTERED = "time range of 100"


class Query(NamedTuple):
    name: str
    connections: tuple[int, ...]
    #: The number of different requests.
    variety: int
    make: Callable[[random.Random], Request]

    @property
    def is_scan(self) -> bool:
        return self.name.startswith("scan")


def key(number: int) -> str:
    return f"o{number * 0x9E3779B97F4A7C15 % 2**60:015x}"


def at(number: int) -> Timestamp:
    return Timestamp(EPOCH_SECONDS + 7 * number)


def load(server: Server, collection: str, count: int) -> dict[str, float]:
    """Sends the durable batches of orders.c over two connections."""
    path = server.bench.scratch / f"{collection}-{count}.{server.protocol}"
    if not path.exists():
        with open(path, "wb") as file:
            subprocess.run([server.bench.compile("orders"), server.protocol, collection, str(count)], stdout=file, check=True)
            # Its write-back would otherwise delay the server's syncs.
            os.fsync(file.fileno())
    return replay(server, path, 2, 86_400, count=-(-count // BATCH_SIZE))


def queries(total: int) -> list[Query]:
    """For `total` orders. The only write comes last, so that all reads see the same documents."""
    def customer(r: random.Random) -> dict:
        return {"customer": f"c{r.randrange(total // ORDERS_PER_CUSTOMER):07}"}

    def window(r: random.Random, count: int) -> dict:
        start = r.randrange(max(total - count, 1))
        return {"at": {"$gte": at(start), "$lt": at(start + count)}}

    def find(condition: dict, **options: object) -> Request:
        return Request("find", {"filter": condition, **options})

    def count(condition: dict) -> Request:
        return Request("count", {"filter": condition})

    def top(group: object, *before: dict, amount: object = "$cents") -> Request:
        stages = [*before, {"$group": {"_id": group, "sum": {"$sum": amount}}}, {"$sort": {"sum": -1, "_id": 1}}, {"$limit": 10}]
        return Request("aggregate", {"pipeline": stages})

    dearest = {"cents": -1, "_id": 1}
    join = [{"$lookup": {"from": "customers", "localField": "customer", "foreignField": "_id", "as": "who"}},
            {"$project": {"cents": 1, "who.name": 1}}]
    return [
        Query("read by key", (1, 16), 100_000, lambda r: Request("get", {"key": key(r.randrange(total))})),
        Query("a customer's orders", (1, 16), 30_000, lambda r: find(customer(r))),
        Query("a customer's newest 3", (16,), 30_000, lambda r: find(customer(r), sort={"at": -1}, limit=3)),
        Query(SCATTERED, (1, 16), 5000, lambda r: find(window(r, 100))),
        Query("20 orders with an article", (16,), 10_000, lambda r: find({"items.sku": f"sku-{r.randrange(20000):05}"}, sort=dearest, limit=20)),
        Query("$in of 100 keys", (16,), 3000, lambda r: find({"_id": {"$in": [key(r.randrange(total)) for _ in range(100)]}})),
        Query("count of a range of 10,000", (1,), 500, lambda r: count(window(r, 10_000))),
        Query("group of a range of 10,000", (1,), 200, lambda r: top("$state", {"$match": window(r, 10_000)})),
        Query("$lookup for 100 orders", (1,), 500, lambda r: Request("aggregate", {"pipeline": [{"$match": window(r, 100)}, *join]})),
        Query("scan: nested filter", (1,), 3, lambda r: count({"ship.city": f"City {r.randrange(1000)}", "cents": {"$gt": 5000}})),
        Query("scan: $regex", (1,), 1, lambda _: count({"note": {"$regex": "gift wrap.*FRAGILE", "$options": "i"}})),
        Query("scan: top 10 without index", (1,), 1, lambda _: find({}, sort=dearest, limit=10)),
        Query("scan: group by city", (1,), 1, lambda _: top("$ship.city")),
        Query("scan: group by customer", (1,), 1, lambda _: top("$customer")),
        Query("scan: $unwind and group", (1,), 1,
              lambda _: top("$items.sku", {"$unwind": "$items"}, amount={"$multiply": ["$items.count", "$items.cents"]})),
        Query("scan: group by day", (1,), 1, lambda _: top({"$dateTrunc": {"date": "$at", "unit": "day"}})),
        Query("durable $inc", (1, 16, 64), 100_000, lambda r: Request("update", {"key": key(r.randrange(total)), "update": {"$inc": {"views": 1}}})),
    ]


def comparable(request: Request, result: object) -> object:
    """A result without the fields that only NexaDB adds, in a defined order."""
    def plain(value: object) -> object:
        if isinstance(value, dict):
            return {name: plain(each) for name, each in value.items() if name not in ADDED}
        return [plain(each) for each in value] if isinstance(value, list) else value

    is_ordered = "sort" in request.arguments or any("$sort" in stage for stage in request.arguments.get("pipeline", []))
    return plain(result if is_ordered or not isinstance(result, list) else sorted(result, key=lambda row: row["_id"]))
