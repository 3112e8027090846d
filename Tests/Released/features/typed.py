"""Decimals, UUIDs, ObjectIds and regular expressions as values, index entries and ids."""
from collections.abc import Iterator

import wire

from . import Probed, shown

Ext = wire.msgpack.ExtType


def decimal(coefficient: int, exponent: int) -> Ext:
    """A decimal128 in the BID encoding."""
    bits = (coefficient < 0) << 127 | (exponent + 6176) << 113 | abs(coefficient)
    return Ext(98, b"d128" + bits.to_bytes(16, "little"))


UUIDS = [Ext(96, bytes(15) + b"\x01"), Ext(96, b"\xff" * 16)]
OBJECT_IDS = [Ext(97, bytes(12)), Ext(97, bytes(range(12)))]
REGEX = Ext(99, b"^a\0i")
#: In the order of documents.md.
IDS = [-2**63, -1, 0, 7, 2**64 - 1, "7", "z", *UUIDS, *OBJECT_IDS]
#: Ascending. The decimal 0.1 is less than the double, and the last number exceeds every double.
NUMBERS = [decimal(-15, -1), -1, decimal(1, -6176), decimal(1, -1), 0.1, 2, decimal(250, -2), 2**53,
           decimal(10 * 2**53 + 5, -1), 2**53 + 1, decimal(10**34 - 1, 6000)]


def fill(store: Probed) -> Iterator[None]:
    documents = [{"_id": key, "n": number, "ref": key, "rule": REGEX}
                 for key, number in zip(IDS, reversed(NUMBERS), strict=True)]
    store.ask(wire.BATCH_WRITE, "typed", documents=documents[::2])
    store.ask(wire.CREATE_INDEX, "typed", name="numbers", keys="n", unique=True)
    store.ask(wire.CREATE_INDEX, "typed", name="references", keys="ref")
    store.ask(wire.CREATE, "prices", data={"_id": 1, "price": decimal(1990, -2)})
    yield
    store.ask(wire.BATCH_WRITE, "typed", documents=documents[1::2])
    store.ask(wire.UPDATE, "prices", key=1, updates={"$inc": {"price": decimal(25, -1)}})
    store.probe("sum of decimals", wire.READ, "prices", {"key": 1},
                {"document": {"price": shown(decimal(2240, -2))}})
    expected = [{name: shown(value) for name, value in one.items()} for one in documents]
    store.probe("order of ids", wire.QUERY, "typed", {"sort": "_id"}, {"documents": expected})
    store.probe_index("typed", "numbers", {"sort": "n", "hint": "numbers"}, IDS[::-1])
    for one, whole in zip(documents, expected, strict=True):
        store.probe("read by id", wire.READ, "typed", {"key": one["_id"]}, {"document": whole})
        for index, field in (("numbers", "n"), ("references", "ref")):
            query = {"filters": {field: one[field]}, "hint": index}
            store.probe_index("typed", index, query, [one["_id"]])
    store.probe("a double that equals a decimal", wire.CREATE, "typed", {"data": {"n": 2.5}},
                {"code": "DUPLICATE", "index": "numbers"})
