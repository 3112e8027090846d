"""Covered queries, nanoseconds and generated keys on the blocking client: python_blocking.py PORT.

The node has no users. The program raises where a result is wrong.
"""
import sys
from dataclasses import dataclass
from datetime import UTC, datetime

from nexadb import NexaClient, ObjectId, PreciseDateTime


@dataclass
class Line:
    item: str


@dataclass
class Order:
    lines: list[Line]
    _id: ObjectId | None = None


def covered(db: NexaClient) -> None:
    sales = db.collection("sales")
    sales.insert_many([{"_id": n, "store": n % 2, "cents": n * 1.5, "note": "x"} for n in range(6)])
    sales.create_index([("store", 1), ("cents", -1)], name="covering")
    options = {"projection": ["cents"], "sort": "-cents", "hint": "covering"}
    assert [one["cents"] for one in sales.find({"store": 1}, **options)] == [7.5, 4.5, 1.5]
    explained = sales.explain({"store": 1}, **options)
    assert (explained["plan"]["covered"], explained["documents_examined"]) == (True, 0)


def nanoseconds(db: NexaClient) -> None:
    moment = PreciseDateTime.of(datetime(2026, 1, 2, tzinfo=UTC), 789)
    db.create("events", {"_id": "e", "at": moment})
    stored = db.get("events", "e")["at"]
    assert (type(stored), stored.nanosecond) == (PreciseDateTime, 789)
    assert db.collection("events").count({"at": stored}) == 1


def classes(db: NexaClient) -> None:
    orders = db.collection("orders", Order)
    orders.insert_many([Order([Line("tea")])])
    [order] = orders.find()
    assert (type(order._id), order.lines) == (ObjectId, [Line("tea")])


with NexaClient(f"nexadb://127.0.0.1:{sys.argv[1]}/?readConcern=local") as client:
    for part in (covered, nanoseconds, classes):
        part(client)
