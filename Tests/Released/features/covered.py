"""Indexes of format 2, whose entries restore the type and the position of each field.

An index of format 1 covers no query, so a covered plan also proves the stored format.
"""
from collections.abc import Iterator

import wire

from . import Probed, between, exactly

#: Each class of type byte that an entry can restore; see documents.md. None is a stored null.
VALUES = [None, True, "text", b"\x01", wire.msgpack.Timestamp(5, 7), wire.msgpack.ExtType(97, bytes(12)),
          7, -7, 2**64 - 1, 7.0, 0.1, wire.Raw(bytes.fromhex("ca40e00000")),
          *(wire.Raw(bytes([code]) + (7).to_bytes(1 << code % 4)) for code in range(0xCC, 0xD4))]
#: The type byte sends a query to the document for these.
OPAQUE = [-0.0, {"a": 1}, wire.msgpack.ExtType(98, b"d128" + (6176 << 113 | 7).to_bytes(16, "little"))]
KEYS = {"shelf": 1, "n": -1, "value": 1}


def row(n: int, shelf: int, *value: object) -> dict:
    """The order of the fields rotates with `n`. Without a value, that field is missing."""
    fields = [("shelf", shelf), ("n", n), *(("value", one) for one in value)]
    return {"_id": n, **dict(fields[n % 3:] + fields[:n % 3]), "other": "not indexed"}


def probe_shelf(store: Probed, rows: dict[int, dict], index: str, shelf: int, examined_max: int) -> None:
    found = [{name: value for name, value in one.items() if name != "other"}
             for _, one in sorted(rows.items(), reverse=True) if one["shelf"] == shelf]
    query = {"filters": {"shelf": shelf}, "sort": {"n": -1}, "projection": [*KEYS], "hint": index}
    store.probe(f"covered query by {index}", wire.QUERY, "covered", query,
                {"documents": [exactly(one) for one in found]})
    store.probe(f"covered plan of {index}", wire.EXPLAIN, "covered", query,
                {"plan": {"index": index, "covered": True}, "documents_examined": between(0, examined_max)})


def fill(store: Probed) -> Iterator[None]:
    rows: dict[int, dict] = {}

    def put(*documents: dict) -> None:
        operations = [{"op": "put", "key": one["_id"], "data": one} for one in documents]
        store.ask(wire.BATCH_WRITE, "covered", operations=operations)
        rows.update((one["_id"], one) for one in documents)

    def add(first: int) -> None:
        put(*(row(first + at, 0, value) for at, value in enumerate(VALUES)), row(first + 50, 0),
            *(row(first + 60 + at, 1, value) for at, value in enumerate(OPAQUE)))

    def retype(n: int, value: object) -> None:
        """Replaces the 7 of a row by an equal number, so that only the type byte changes."""
        put(row(n, 0, value))

    seven = VALUES.index(7)
    add(0)
    store.ask(wire.CREATE_INDEX, "covered", name="ordinary", keys=KEYS)
    store.ask(wire.CREATE_INDEX, "covered", name="unique", keys=KEYS, unique=True)
    add(100)
    retype(seven, 7.0)
    # DISTINCT skips through an index unless its metadata records a nested array.
    store.ask(wire.CREATE_INDEX, "nested", name="tags", keys="tags")
    store.ask(wire.BATCH_WRITE, "nested", documents=[{"tags": [1, [2, 3]]}, {"tags": [1, 4]}])
    yield
    add(200)
    retype(100 + seven, 7.0)
    store.ask(wire.CREATE_INDEX, "covered", name="logged", keys={**KEYS, "value": -1})
    for index in ("ordinary", "unique", "logged"):
        probe_shelf(store, rows, index, 0, 0)
        probe_shelf(store, rows, index, 1, 3 * len(OPAQUE))
    store.probe("distinct nested arrays", wire.DISTINCT, "nested", {"field": "tags", "hint": "tags"},
                {"values": [1, 4, [2, 3]]})
    # The later version changes a stored type byte, and restores it so that probes can be repeated.
    for value in (7, 7.0):
        store.probe("update of a type", wire.UPDATE, "covered",
                    {"key": seven, "updates": {"value": value}}, {"document_id": seven})
        rows[seven]["value"] = value
        probe_shelf(store, rows, "ordinary", 0, 0)
