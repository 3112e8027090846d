"""The collections of the benchmark of query shapes, and random values for queries on them."""

import random
from collections.abc import Callable, Iterator
from typing import NamedTuple

from msgpack import ExtType, Timestamp

START_SECONDS = 1_600_000_000
OBJECT_ID = 97
STORE_COUNT, DEVICE_COUNT, TAG_COUNT, ITEM_COUNT = 50, 100, 2000, 5000
MESSAGE_TYPES = ["joined", "left", "removed", "transferred"]


def at(n: int) -> Timestamp:
    """The time of the document with this number."""
    return Timestamp(START_SECONDS + 30 * n)


def order_id(n: int) -> ExtType:
    return ExtType(OBJECT_ID, at(n).seconds.to_bytes(4) + n.to_bytes(8))


def reference(n: int) -> str:
    """Unique, and unrelated to the order of the numbers."""
    return f"{n * 0x9E3779B1 % 2**32:08x}"


class Values(random.Random):
    """For collections of `size` documents."""

    def __init__(self, seed: str, size: int):
        super().__init__(seed)
        self.size, self.customer_count, self.room_count, self.user_count = size, size // 10, size // 200, size // 100

    def skewed(self, count: int) -> int:
        """A tenth of the values has nearly half of the draws."""
        return int(count * self.random() ** 3)

    def number(self) -> int:
        """That of a document in the middle half of its collection."""
        return self.randrange(self.size // 4, 3 * self.size // 4)

    def period(self, document_count: int) -> dict:
        first = self.number()
        return {"$gte": at(first), "$lt": at(first + document_count)}

    def customer(self) -> int:
        return self.randrange(self.customer_count)

    def store(self) -> int:
        return self.randrange(STORE_COUNT)

    def tag(self) -> str:
        return f"tag{self.randrange(TAG_COUNT)}"

    def room(self) -> str:
        return f"room{self.skewed(self.room_count)}"

    def user(self) -> str:
        return f"user{self.skewed(self.user_count)}"

    def topic(self) -> str:
        """A sorted set of about 160 members."""
        return f"topic:{self.randrange(self.room_count)}"

    def sometimes(self, share: float, **fields: object) -> dict:
        return fields if self.random() < share else {}


def order(v: Values, n: int) -> dict:
    city, roll = v.skewed(400), v.random()
    return {
        "_id": order_id(n), "at": at(n), "reference": reference(n), "customer": v.customer(), "store": v.store(),
        "status": "failed" if roll < 0.0005 else "held" if roll < 0.002 else "open" if roll < 0.005 else "done",
        "cents": v.randrange(100_000), "country": f"country{city // 20}", "city": f"city{city}",
        "postcode": f"X{city}" if v.random() < 0.001 else 10_000 + city,
        "tags": ["standard"] * (v.random() < 0.9) + [v.tag() for _ in range(v.randrange(3))],
        "lines": [{"item": v.randrange(ITEM_COUNT), "quantity": v.randint(1, 20)} for _ in range(v.randint(1, 3))],
        "note": "n" * 60, **v.sometimes(0.003, coupon=f"save{n % 50}"), **v.sometimes(0.7, readers=[v.choice(["*", v.user(), v.user()])])}


def customer(v: Values, n: int) -> dict:
    return {"_id": n, "name": f"customer {n}", "email": f"{reference(n)}@example.com", "city": f"city{v.skewed(400)}",
            "tier": "gold" if v.random() < 0.1 else "plain"}


def message(v: Values, n: int) -> dict:
    return {
        "_id": reference(n), "room": v.room(), "at": at(n), "author": v.user(), "text": "t" * 80,
        **v.sometimes(0.05, type=v.choice(MESSAGE_TYPES)), **v.sometimes(0.01, hidden=True), **v.sometimes(0.002, pinned=True),
        **v.sometimes(0.1, mentions=[{"name": v.user()}]), **v.sometimes(0.005, stars=[{"user": v.user()}]),
        **v.sometimes(0.02, replies=v.randint(1, 9), last_reply=at(n + v.randrange(1000))), **v.sometimes(0.1, thread=reference(n // 50)),
        **v.sometimes(0.5, archived=v.random() < 0.2), **v.sometimes(0.3, expires=None if v.random() < 0.9 else at(2 * n))}


def score(v: Values, n: int) -> dict:
    """A member of a sorted set. A fifth of them are in one set."""
    return {"_id": order_id(n), "set": "recent" if n % 5 == 0 else v.topic(), "member": reference(n), "score": n // 10}


def job(v: Values, n: int) -> dict:
    """Most have finished, and so have no next run."""
    is_due = v.random() < 0.1
    return {"_id": order_id(n), "name": f"task{n % 10}", "next_run": at(v.randrange(v.size)) if is_due else None, "priority": v.choice([0, 0, 0, 10]),
            "locked": at(n) if is_due and v.random() < 0.02 else None, "queue": "main", **v.sometimes(0.01, disabled=True)}


class Collection(NamedTuple):
    make: Callable[[Values, int], dict]
    #: It has one document for this many of a large collection.
    divisor: int
    indexes: list[dict]

    def documents(self, size: int) -> Iterator[dict]:
        values = Values(self.make.__name__, size)
        return (self.make(values, n) for n in range(size // self.divisor))


def index(*paths: str, **options: object) -> dict:
    return {"keys": {path.lstrip("-"): -1 if path.startswith("-") else 1 for path in paths}, **options}


def reading(v: Values, n: int) -> dict:
    return {"_id": n, "device": v.randrange(DEVICE_COUNT), "at": at(n), "value": v.randrange(1000)}


def room(v: Values, n: int) -> dict:
    return {"_id": f"room{n}", "team": f"team{n % 5}"}


COLLECTIONS = {
    "orders": Collection(order, 1, [
        index("at"), index("customer", "-at"), index("store", "-at", "cents"), index("status"), index("reference", unique=True), index("cents"),
        index("country", "city"), index("postcode"), index("tags"), index("lines.item", "lines.quantity"), index("coupon", sparse=True)]),
    "customers": Collection(customer, 10, [index("email", unique=True), index("city")]),
    "messages": Collection(message, 1, [
        index("room", "at"), index("at"), index("author", "-at"), index("room", "type", "author"), index("mentions.name", sparse=True),
        index("pinned", sparse=True), index("stars.user", sparse=True), index("thread", sparse=True),
        index("room", "-last_reply", filters={"replies": {"$exists": True}})]),
    "rooms": Collection(room, 200, []),
    "scores": Collection(score, 1, [index("set", "-score"), index("set", "-member", unique=True)]),
    "jobs": Collection(job, 10, [index("name", "next_run", "-priority", "locked", "disabled")]),
    "readings": Collection(reading, 1, [index("device", "-at")]),
}
