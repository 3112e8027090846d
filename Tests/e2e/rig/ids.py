"""Ids of all types for the tests of `_id`, and lists of them that compare exactly."""
import math
import random
from collections.abc import Iterable
from decimal import Decimal
from typing import Any

from msgpack import ExtType, Timestamp

from . import typed
from .plain import PlainClient

REFUSAL = "must be a string, a number, an object, binary data, a Boolean, a date, a UUID or an ObjectId"
#: One of each type of key format 2, by the name of a test case.
VALUE_IDS = {"double": -1.5, "decimal": typed.decimal("0.1"), "object": {"b": "x", "a": [1, {"c": None}]}, "binary": b"\0\xff", "Boolean": False,
             "timestamp": Timestamp(1795651200, 500_000_000)}
LEGACY_UUID = ExtType(typed.SUBTYPED, b"\3" + b"u" * 16)
#: Those that are empty, and so easily taken for a missing id.
EMPTY_IDS = {"empty object": {}, "empty binary": b""}


class Exactly:
    """Equals only a value of the same types and field order: not 1 for `True` or 1.0."""

    def __init__(self, value: Any) -> None:
        self.value = value

    def __eq__(self, other: object) -> bool:
        return repr(self) == repr(other)

    def __repr__(self) -> str:
        return repr(self.value)


def exactly(values: Iterable) -> list[Exactly]:
    return [Exactly(each) for each in values]


def in_order(ids: Iterable) -> list:
    """As a collection with these ids returns them."""
    return [each for _, each in sorted({typed.id_order(each): typed.stored_id(each) for each in ids}.items(), key=lambda pair: pair[0])]


def numbers_around(number: int | float) -> list:
    """The number, and the doubles and decimals next to it."""
    context, double = typed.DECIMAL128, float(number)
    return [number, double, math.nextafter(double, math.inf), math.nextafter(double, -math.inf),
            *(typed.decimal(step(Decimal(number))) for step in (context.plus, context.next_plus, context.next_minus))]


def mixed(rng: random.Random, count: int) -> list:
    """Ids of all types in their order, with every length of an integer and many bytes 00 and FF."""
    def data(length: int) -> bytes:
        return bytes(rng.choice([0, 255, rng.randrange(256)]) for _ in range(length))

    def number() -> Any:
        return rng.choice(numbers_around(rng.choice([
            rng.randrange(-3, 4), rng.randrange(-2**63, 2**64), rng.randrange(-99, 99) / 10, rng.uniform(-1, 1) * 2.0**rng.randrange(-1074, 1023)])))

    def scalars() -> list:
        return [number(), number(), rng.randrange(-2**63, 2**64), typed.decimal(f"{rng.randrange(-999, 999)}E{rng.randrange(-6176, 6111)}"),
                str(rng.randrange(1000)), data(rng.randrange(4)), rng.random() < 0.5,
                Timestamp(rng.randrange(-2**35, 2**36) >> rng.randrange(40), rng.choice([0, rng.randrange(10**9)])),
                ExtType(typed.UUID, data(16)), ExtType(typed.OBJECT_ID, data(12)), ExtType(typed.SUBTYPED, b"\3" + data(rng.randrange(4)))]

    def member(depth: int) -> Any:
        if depth < 3 and rng.random() < 0.3:
            return rng.choice([[member(depth + 1) for _ in range(rng.randrange(3))], fields(depth + 1)])
        return rng.choice(rng.choice([[1, 1.0, None, math.nan, "", "a", "a\0", "a\0b", typed.regex("a"), ExtType(5, b"\0")], scalars()]))

    def fields(depth: int) -> dict:
        return {name: member(depth) for name in rng.sample(["a", "a", "ab", "b", "é", ""], rng.randrange(4))}

    ids = [sign * 2**bits + step for sign in (1, -1) for bits in range(63) for step in (-1, 0)]
    ids += [each for edge in (0, -2**63, 2**63, 2**64 - 1) for each in numbers_around(edge)]
    ids += [math.inf, -math.inf, True, *VALUE_IDS.values(), *EMPTY_IDS.values()]
    return in_order(ids + [each for _ in range(count) for each in (*scalars(), fields(0), fields(0), fields(0))])


def fill(db: PlainClient, name: str, rng: random.Random, count: int = 30) -> list:
    ids = mixed(rng, count)
    db.batch(name, documents=[{"_id": key, "n": n % 3, "text": "word"} for n, key in enumerate(rng.sample(ids, len(ids)))])
    return ids


def found(db: PlainClient, name: str, filters: dict | None = None, **more: Any) -> list[Exactly]:
    return exactly(each["_id"] for each in db.query(name, filters, limit=10**5, **more))
