"""The workloads, in the order in which they run. Reads come first, so that no write changes the
shape of the data under them."""

from collections.abc import Callable
from dataclasses import dataclass

from rig import wire

from .client import frame, http_request
from .data import ARCHIVE_COUNT, ORDER_COUNT, RECENT_COUNT, key, order, vector

#: The first round is the warm-up.
ROUND_COUNT = 4


@dataclass(frozen=True)
class Workload:
    name: str
    #: The messages of the request with this number, given the user's API key.
    request: Callable[[int, str], list[bytes]]
    #: Text that shows that the responses are not empty results.
    expected: str
    #: Requests per round, and how many of them are pipelined.
    count: int
    depth: int = 1
    status: int = wire.SUCCESS
    user: str = "admin"


def scattered(number: int, count: int) -> str:
    """Visits each of `count` keys once before it repeats one."""
    return key(number * 7_919 % count)


def read(collection: str, name: str) -> list[bytes]:
    return [frame(wire.READ, collection=collection, key=name)]


def read_recent(number: int, _: str) -> list[bytes]:
    return read("recent", scattered(number, RECENT_COUNT))


def read_archive(number: int, _: str) -> list[bytes]:
    """The keys are more than a block apart."""
    return read("archive", key(number * 37 % 384 * (ARCHIVE_COUNT // 384)))


def query(**fields: object) -> list[bytes]:
    return [frame(wire.QUERY, collection="orders", **fields)]


def create(number: int, collection: str, **fields: object) -> list[bytes]:
    return [frame(wire.CREATE, collection=collection, data=order(number), **fields)]


def increment(number: int, **fields: object) -> bytes:
    return frame(wire.UPDATE, collection="recent", key=scattered(number, RECENT_COUNT), updates={"$inc": {"visits": 1}}, **fields)


def batch(number: int, collection: str) -> list[bytes]:
    return [frame(wire.BATCH_WRITE, collection=collection, documents=[order(number * 100 + index) for index in range(100)])]


def transaction(number: int, _: str) -> list[bytes]:
    txn = number + 1
    return [frame(wire.BEGIN, txn=txn), increment(2 * number, txn=txn), increment(2 * number + 1, txn=txn), frame(wire.COMMIT, txn=txn)]


GROUP = [{"$group": {"_id": "$address.city", "revenue": {"$sum": "$total"}}}]

SINGLE_NODE = [
    Workload("read-memtable", read_recent, "Station", 512, depth=16),
    Workload("read-unpipelined", read_recent, "Station", 64),
    Workload("read-restricted", read_recent, "Station", 512, depth=16, user="reader"),
    Workload("read-uncached", read_archive, "Station", 96, depth=16),
    Workload("read-cached", read_archive, "Station", 384, depth=16),
    Workload("read-missing", lambda n, _: read("archive", scattered(n % 512, ARCHIVE_COUNT) + "x"), "", 512, depth=16, status=wire.NOT_FOUND),
    Workload("query-indexed", lambda n, _: query(filters={"customer": n % 32}), "Station", 32),
    Workload("query-scan", lambda n, _: query(filters={"address.city": "city-7", "total": {"$gt": 500}}), "Station", 4),
    Workload("query-sort", lambda n, _: query(sort={"total": 1}, limit=10), "Station", 4),
    Workload("group", lambda n, _: [frame(wire.AGGREGATE, collection="orders", pipeline=GROUP)], "revenue", 4),
    Workload("vector-search", lambda n, _: [frame(wire.VECTOR_SEARCH, collection="articles", vector=vector(n % 8))], "score", 8),
    Workload("text-search", lambda n, _: [frame(wire.TEXT_SEARCH, collection="articles", text=f"word{5 + n % 16} word{50 + n % 16}")], "score", 16),
    Workload("http-read", lambda n, k: [http_request("GET", f"/collections/orders/{key(n % 32 * (ORDER_COUNT // 32))}", k)], "Station", 32, status=200),
    Workload("create", lambda n, _: create(n, "created"), "Station", 256, depth=16),
    Workload("update", lambda n, _: [increment(n)], "Station", 256, depth=16),
    Workload("delete", lambda n, _: [frame(wire.DELETE, collection="created", key=key(n))], "deleted", 256, depth=16),
    Workload("batch", lambda n, _: batch(n, "batched"), "ids", 4),
    Workload("batch-indexed", lambda n, _: batch(n, "indexed"), "ids", 4),
    Workload("http-create", lambda n, k: [http_request("POST", "/collections/posted", k, order(n))], "document_id", 32, status=201),
    Workload("transaction", transaction, "written", 32),
]
REPLICATED = [Workload("create-replicated", lambda n, _: create(n, "created", w=2), "Station", 32)]
