"""The collections of the matrix, written and checked as bytes over a raw socket."""
import itertools
from collections.abc import Iterable, Sequence
from typing import Any

from samples import Sample, pack, unpack

from rig import wire
from rig.node import Node

#: What a condition on a sample's own value counts in the collection `stored`.
COUNTS = {"$eq": 1, "$ne": 2}


class Store:
    """A database. `originals` has the samples, and `stored` also two other documents per name."""

    def __init__(self, node: Node, database: str, samples: Sequence[Sample]) -> None:
        self.node, self.database, self.samples = node, database, samples
        self.numbers = itertools.count()
        self.wire = wire.Wire(node.port, timeout=60)
        self.wire.connect()
        others = [{"_id": f"{each.name}{suffix}", "name": each.name, "id": "other", "value": "other"} for each in samples for suffix in "ab"]
        self.insert("stored", [*(each.document for each in samples), *others])
        self.insert("originals", [each.document for each in samples])

    def ask(self, message_type: int, **fields: Any) -> dict:
        self.wire.raw(wire.frame(message_type, pack({"database": self.database, **fields})))
        *_, response_type, flags, length = wire.HEADER.unpack(self.wire.exactly(wire.HEADER.size))
        response = unpack(self.wire.exactly(length))
        assert (response_type, flags) == (wire.SUCCESS, 0), response
        return response

    def insert(self, collection: str, documents: Iterable[dict]) -> None:
        self.ask(wire.BATCH_WRITE, collection=collection, operations=[{"op": "create", "data": each} for each in documents])

    def documents(self, collection: str) -> list[dict]:
        found = self.ask(wire.QUERY, collection=collection, filters={}, limit=10_000)["documents"]
        return [{name: value for name, value in each.items() if name not in ("_created_at", "_updated_at")} for each in found]

    def target(self, replaced: Iterable[Sample] = (), name: str = "") -> str:
        """A new collection, with a placeholder under the id of each sample in `replaced`."""
        name = name or f"c{next(self.numbers)}"
        self.ask(wire.CREATE_COLLECTION, collection=name)
        if placeholders := [placeholder(each) for each in replaced]:
            self.insert(name, placeholders)
        return name

    def by_name(self, collection: str, ignored: str = "") -> dict[str, list[dict]]:
        groups: dict[str, list[dict]] = {each.name: [] for each in self.samples}
        for document in self.documents(collection):
            groups[document["name"]].append({name: value for name, value in document.items() if name != ignored})
        return groups


def placeholder(sample: Sample) -> dict:
    return {"_id": sample.key, "name": sample.name, "placeholder": True}
