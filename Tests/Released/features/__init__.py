"""Parts of the frozen data, one module for each feature, and the probes that check them.

A probe is a request with the response that every later version must give. Responses are computed
from the documents that were written, or spelled out; none is copied from a node. A module that adds
to the indexed store has `fill(store)`, a generator: it yields when its tables are complete, and
what it writes afterwards is only in the log when the node is killed.
"""
import contextlib

import wire
from node import Node, Report, short

#: The features of CONNECT that probes need.
FEATURES = ["op_id", "transactions", "collation"]


class Probed:
    """A node that is being filled, and the probes so far."""

    def __init__(self, node: Node | None = None, link: wire.Wire | None = None) -> None:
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


class Sessions:
    """Lists of probes, each for a connection of its own."""

    def __init__(self) -> None:
        self.opened: list[Probed] = []

    def open(self, login: dict, expected: dict | None = None) -> Probed:
        """The first probe is the CONNECT, which must succeed unless `expected` says otherwise."""
        session = Probed()
        session.probe("login", wire.CONNECT, None, {"client": "check_data", "features": ["op_id"], **login},
                      expected or {"features": ["op_id"]})
        self.opened.append(session)
        return session

    def probes(self) -> list[list[dict]]:
        return [session.probes for session in self.opened]


def check_sessions(report: Report, port: int, sessions: list[list[dict]], name: str) -> None:
    """Earlier connections stay open, so that their streams count toward limits."""
    with contextlib.ExitStack() as stack:
        for number, probes in enumerate(sessions):
            link = stack.enter_context(wire.Wire(port))
            for probe in probes:
                _, response = link.call(probe["type"], wire.Raw(bytes.fromhex(probe["payload"])))
                report.check(contains(response, probe["expected"]),
                             f"{name}, session {number}: {probe['what']}: {short(probe['expected'])} is not in {response}")


def between(low: float, high: float) -> dict:
    return {"$between": [low, high]}


def exactly(document: dict) -> dict:
    """Matches a document with just these fields, in this order and of these types."""
    return {"$exactly": wire.document_text(wire.unpack(wire.pack(document))), "_id": document["_id"]}


def shown(value: object) -> object:
    """A value as a probe expects it. JSON has no ext or binary values, so these are their canonical text."""
    is_opaque = isinstance(value, wire.msgpack.ExtType | wire.msgpack.Timestamp | bytes)
    return wire.text(wire.unpack(wire.pack(value))) if is_opaque else value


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
    if isinstance(found, wire.Extension | bytes):
        return wire.text(found) == expected
    return type(found) is type(expected) and found == expected
