"""The documents that the workloads use, each a function of its number, and their loading."""

import contextlib
import random
from collections.abc import Callable

from rig.wire import COMPACT, CONNECT

from .client import TIMEOUT_SECONDS, Connection, Rejected, call, frame
from .node import Node

Document = dict[str, object]

ORDER_COUNT, ARCHIVE_COUNT, RECENT_COUNT, ARTICLE_COUNT = 2_000, 16_000, 2_000, 2_000


def key(number: int) -> str:
    return f"order-{number:07}"


def order(number: int) -> Document:
    """About 200 bytes. A customer has ten of the orders."""
    mixed = number * 2_654_435_761 % 2**32
    return {
        "_id": key(number), "customer": number % (ORDER_COUNT // 10), "at": 1_700_000_000 + mixed % 10**7,
        "status": ("open", "paid", "shipped")[mixed % 3], "total": mixed % 100_000 / 100, "visits": 0,
        "address": {"city": f"city-{mixed % 50}", "street": f"{mixed % 997} Station Road", "zip": f"{mixed % 99_991:05}"},
        "items": [{"sku": f"sku-{(mixed >> shift) % 5_000}", "quantity": 1 + (mixed >> shift) % 4} for shift in (0, 5, 10)],
    }


def vector(number: int) -> list[float]:
    generator = random.Random(number)
    return [round(generator.random() - 0.5, 3) for _ in range(32)]


def article(number: int) -> Document:
    generator = random.Random(number)
    return {"_id": key(number), "body": " ".join(f"word{int(1000 ** generator.random())}" for _ in range(30)), "vector": vector(number)}


def insert(node: Node, collection: str, make: Callable[[int], Document], count: int, api_key: str = "") -> None:
    for start in range(0, count, 1_000):
        documents = [make(number) for number in range(start, min(count, start + 1_000))]
        call(node.http_port, "POST", f"/collections/{collection}/bulk", {"documents": documents}, api_key)


def load(node: Node) -> dict[str, str]:
    """Leaves all data in the last level and the memtable empty. Returns API keys by user."""
    insert(node, "archive", order, ARCHIVE_COUNT)
    insert(node, "orders", order, ORDER_COUNT)
    insert(node, "articles", article, ARTICLE_COUNT)
    for collection, path in (("orders", "customer"), ("indexed", "customer"), ("indexed", "at"), ("indexed", "items.sku")):
        call(node.http_port, "POST", f"/collections/{collection}/indexes", {"keys": {path: 1}})
    with contextlib.suppress(Rejected):  # The workload that needs it is then skipped.
        call(node.http_port, "POST", "/collections/articles/indexes", {"keys": ["body"], "text": {}})
    admin = call(node.http_port, "POST", "/users", {"username": "admin", "password": "counts-admin", "role": "admin"})["api_key"]
    reader = {"username": "reader", "password": "counts-reader", "databases": {"default": "read"}}
    keys = {"admin": admin, "reader": call(node.http_port, "POST", "/users", reader, admin)["api_key"]}
    connection = connect(node, admin)
    operation = connection.ok(COMPACT)["operation"]
    node.wait_until(lambda: connection.ok(COMPACT, operation=operation)["state"] != "running", "the compaction", TIMEOUT_SECONDS)
    return keys


def connect(node: Node, api_key: str | None) -> Connection:
    connection = Connection(node.port)
    credentials = {"api_key": api_key} if api_key else {}
    connection.exchange([frame(CONNECT, dialect="plain", features=["transactions"], **credentials)])
    return connection
