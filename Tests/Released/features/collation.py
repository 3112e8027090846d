"""Collated indexes, whose stored sort keys must equal those that a later version computes."""
from collections.abc import Iterator

import wire

from . import Probed

#: In the order of collation.md at strength 3. Byte order and numeric order differ from it.
NAMES = [" z", "_z", "1", "a", "A", "\u00e1", "a10", "a2", "b", "Masse", "Ma\u00dfe", "zoo", "Zoo",
         "\u03b1", "\u0438", "\u0439", "\uac00", "\u3042", "\u4e00"]
#: For each index: its collation, a string to look up, and the names that equal it.
INDEXES = {
    "primary": ({"locale": "en", "strength": 1}, "MASSE", ["Masse", "Ma\u00dfe"]),
    "secondary": ({"locale": "de", "strength": 2}, "A", ["a", "A"]),
    "tertiary": ({"locale": "en"}, "a\u0301", ["\u00e1"]),
    "numeric": ({"locale": "en", "numeric_ordering": True}, "a002", ["a2"]),
}


def key(name: str) -> str:
    return f"n{99 - NAMES.index(name)}"


def fill(store: Probed) -> Iterator[None]:
    documents = [{"_id": key(name), "name": name, "email": f"Ann.{key(name)}@example.org"}
                 for name in NAMES]
    store.ask(wire.BATCH_WRITE, "names", documents=documents[::2])
    for index, (collation, _, _) in INDEXES.items():
        store.ask(wire.CREATE_INDEX, "names", name=index, keys="name", collation=collation)
    store.ask(wire.CREATE_INDEX, "names", name="email", keys="email", unique=True,
              collation=INDEXES["secondary"][0])
    yield
    store.ask(wire.BATCH_WRITE, "names", documents=documents[1::2])
    for index, (collation, wanted, names) in INDEXES.items():
        query = {"filters": {"name": wanted}, "collation": collation, "hint": index, "sort": "_id"}
        store.probe_index("names", index, query, sorted(map(key, names)))
    for name in NAMES:
        query = {"filters": {"name": {"$gte": name}}, "sort": "name", "limit": 1, "hint": "tertiary"}
        store.probe_index("names", "tertiary", {**query, "collation": {"locale": "en"}}, [key(name)])
    for one in documents[:2]:
        store.probe("duplicate in another case", wire.CREATE, "names",
                    {"data": {"email": one["email"].upper()}},
                    {"code": "DUPLICATE", "id": one["_id"], "index": "email"})
