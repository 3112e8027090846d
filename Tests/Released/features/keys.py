"""Document keys of format 2: fractions, objects, binary data, Booleans and timestamps as ids."""
from collections.abc import Iterator

import wire

from . import Probed, shown
from .typed import Ext, decimal

#: In the order of docs/reference/formats/documents.md, with keys of format 1 between them.
IDS = [-1e30, -1.5, -1, decimal(1, -1), 0.1, 1, 1.5, 2, 1e30, "a",
       {"day": 3, "page": "a"}, {"day": 3, "page": "b"}, {"day": 4, "page": "a"},
       b"\x00\x01", b"\xff", False, True, wire.msgpack.Timestamp(5, 7), Ext(100, b"\x80abc")]


def fill(store: Probed) -> Iterator[None]:
    documents = [{"_id": key, "n": number} for number, key in enumerate(IDS)]
    store.ask(wire.BATCH_WRITE, "keyed", documents=documents[::2])
    store.ask(wire.CREATE_INDEX, "keyed", name="places", keys="n")
    yield
    store.ask(wire.BATCH_WRITE, "keyed", documents=documents[1::2])
    expected = [{"_id": shown(one["_id"]), "n": one["n"]} for one in documents]
    store.probe("order of keys", wire.QUERY, "keyed", {"sort": "_id"}, {"documents": expected})
    store.probe_index("keyed", "places", {"sort": {"n": -1}, "hint": "places"}, IDS[::-1])
    for key, whole in zip(IDS, expected, strict=True):
        store.probe("query by key", wire.QUERY, "keyed", {"filters": {"_id": {"$eq": key}}},
                    {"documents": [whole]})
        store.probe("taken key", wire.CREATE, "keyed", {"data": {"_id": key}}, {"code": "DUPLICATE"})
