#!/usr/bin/env python3
"""Compares the client CPU time of `nexadb.pymongo` with that of PyMongo. Overwrites the collection `cpu_benchmark.items`.

usage: pymongo_cpu.py nexadb://HOST:PORT mongodb://HOST:PORT

Rounds alternate between the clients, so that both meet the same load of the machine. Each figure is
a median over the rounds, of `time.process_time`, which counts all threads and the kernel's time.
"""

import asyncio
import inspect
import statistics
import sys
import time
from collections.abc import Callable
from datetime import datetime, timedelta, timezone
from typing import Any

import pymongo
from bson import ObjectId

import nexadb.pymongo

ROUND_COUNT, DOCUMENT_COUNT = 15, 1000
KEYS = [ObjectId() for _ in range(DOCUMENT_COUNT)]
START = datetime(2026, 1, 1, tzinfo=timezone.utc)


def document(number: int) -> dict[str, Any]:
    fields = {"number": number, "name": f"user {number}", "email": f"user{number}@example.com", "score": number / 7, "active": True}
    return fields | {"at": START + timedelta(seconds=number / 8), "tags": ["red", "green"], "address": {"city": "Oslo", "zip": "0150"}}


#: The calls per round, and the call.
OPERATIONS: dict[str, tuple[int, Callable[[Any, int], Any]]] = {
    "find_one by _id": (200, lambda items, n: items.find_one({"_id": KEYS[n]})),
    "find_one by an index": (200, lambda items, n: items.find_one({"number": n})),
    "update_one": (200, lambda items, n: items.update_one({"_id": KEYS[n]}, {"$inc": {"score": 1}})),
    "find_one_and_update": (200, lambda items, n: items.find_one_and_update({"_id": KEYS[n]}, {"$inc": {"score": 1}})),
    "find of 1,000": (10, lambda items, n: items.find({"number": {"$gte": 0}}).to_list()),
    "insert_one": (200, lambda items, n: items.insert_one(document(-1 - n))),
    "delete_one": (200, lambda items, n: items.delete_one({"number": -1 - n})),
}


async def done(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result


async def microseconds(items: Any, count: int, operation: Callable[[Any, int], Any], is_async: bool) -> float:
    started = time.process_time()
    for number in range(count):
        result = operation(items, number)
        if is_async:
            await result
    return (time.process_time() - started) / count * 1e6


async def compare(name: str, ours: str, theirs: str) -> None:
    clients = [getattr(nexadb.pymongo, name)(ours), getattr(pymongo, name)(theirs)]
    collections = [client.cpu_benchmark.items for client in clients]
    for items in collections:
        await done(items.drop())
        await done(items.create_index("number"))
        await done(items.insert_many([{"_id": key, **document(number)} for number, key in enumerate(KEYS)]))
    for label, (count, operation) in OPERATIONS.items():
        rounds = [[await microseconds(items, count, operation, name != "MongoClient") for items in collections] for _ in range(ROUND_COUNT)]
        mine, other, ratio = (statistics.median(column) for column in zip(*((a, b, a / b) for a, b in rounds), strict=True))
        print(f"{name:17} {label:21} {mine:7.0f} µs  PyMongo {other:7.0f} µs  ratio {ratio:.2f}", flush=True)
    for client in clients:
        await done(client.close())


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    for each in ("MongoClient", "AsyncMongoClient"):
        asyncio.run(compare(each, *sys.argv[1:]))
