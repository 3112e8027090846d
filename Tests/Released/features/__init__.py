"""Parts of the frozen data, one module for each feature, and the probes that check them.

A probe is a request with the response that every later version must give. Responses are computed
from the documents that were written, or spelled out; none is copied from a node. A module that adds
to the indexed store has `fill(store)`, a generator: it yields when its tables are complete, and
what it writes afterwards is only in the log when the node is killed.
"""
import wire
from node import Node

#: The features of CONNECT that probes need.
FEATURES = ["op_id", "transactions", "collation"]


class Probed:
    """A node that is being filled, and the probes so far."""

    def __init__(self, node: Node, link: wire.Wire) -> None:
        self.node, self.link = node, link
        self.probes: list[dict] = []

    def ask(self, kind: int, collection: str, **fields: object) -> dict:
        return self.link.ask(kind, {"collection": collection, **fields})

    def probe(self, what: str, kind: int, collection: str | None, fields: dict,
              expected: dict) -> None:
        """The response must contain `expected`."""
        self.probes.append({"what": what, "type": kind, "expected": expected,
                            "payload": wire.pack({"collection": collection, **fields}).hex()})

    def probe_index(self, collection: str, index: str, query: dict, keys: list,
                    examined_max: int | None = None) -> None:
        """The query returns these keys, and reads few other documents, unlike a scan."""
        assert keys, index
        expected = [{"_id": shown(key)} for key in keys]
        self.probe(f"query by {index}", wire.QUERY, collection, query, {"documents": expected})
        self.probe(f"plan of {index}", wire.EXPLAIN, collection, query, {
            "plan": {"index": index}, "documents_examined": between(0, examined_max or len(keys))})


def between(low: float, high: float) -> dict:
    return {"$between": [low, high]}


def exactly(document: dict) -> dict:
    """Matches a document with just these fields, in this order and of these types."""
    return {"$exactly": wire.document_text(wire.unpack(wire.pack(document))), "_id": document["_id"]}


def shown(value: object) -> object:
    """A value as a probe expects it. JSON has no ext values, so these are their canonical text."""
    is_ext = isinstance(value, wire.msgpack.ExtType)
    return wire.text(wire.Extension(value)) if is_ext else value


def contains(found: object, expected: object) -> bool:
    """A map may have more fields than expected; arrays and other values must match one to one."""
    match expected:
        case {"$between": [low, high]}:
            return type(found) in (int, float) and low <= found <= high
        case {"$exactly": fields, "_id": key}:
            return contains(found, {"_id": key}) and wire.document_text(found) == fields
        case dict():
            return isinstance(found, dict) and all(
                name in found and contains(found[name], value) for name, value in expected.items())
        case list():
            return (isinstance(found, list) and len(found) == len(expected)
                    and all(map(contains, found, expected)))
    if isinstance(found, wire.Extension):
        return wire.text(found) == expected
    return type(found) is type(expected) and found == expected
