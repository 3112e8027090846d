"""Page tokens, which applications store: each must continue its query on a later version, with any plan."""
import contextlib
from collections.abc import Callable, Iterator
from pathlib import Path

import wire
from node import Node, Report

PAGE_SIZE = 37
#: In key order. Every sort has ties that span pages.
DOCUMENTS = [{"_id": n if n < 75 else f"k{n:03}", "shelf": n * 7 % 3, "price": n * 11 % 13 / 2, "name": "aBcDAbCd"[n * 5 % 8],
              "sizes": [n % 5, n % 7][:n % 3], **({"rank": n * 3 % 4} if n % 5 else {})} for n in range(150)]
INDEXES = {"shelf_price": {"shelf": 1, "price": -1}, "rank": {"rank": 1}, "sizes": {"sizes": 1}}


def everything(_: dict) -> bool:
    return True


#: The fields of a request, its matches, and their sort key. Ties are in key order.
QUERIES: dict[str, tuple[dict, Callable[[dict], bool], Callable[[dict], object]]] = {
    "key order": ({}, everything, lambda d: 0),
    "reverse key order": ({"sort": {"_id": -1}}, everything, lambda d: -DOCUMENTS.index(d)),
    "a range of keys in reverse": ({"filters": {"_id": {"$gte": 10}}, "sort": {"_id": -1}}, lambda d: d["_id"] in range(10, 75), lambda d: -d["_id"]),
    "an indexed filter without a sort": ({"filters": {"rank": {"$gte": 1}}}, lambda d: d.get("rank", 0) >= 1, lambda d: 0),
    "an index forward": ({"sort": {"rank": 1}}, everything, lambda d: d.get("rank", -1)),
    "an index backward": ({"sort": {"rank": -1}}, everything, lambda d: -d.get("rank", -1)),
    "a compound index forward": ({"sort": {"shelf": 1, "price": -1}}, everything, lambda d: (d["shelf"], -d["price"])),
    "a compound index backward": ({"filters": {"shelf": 1}, "sort": {"price": 1}}, lambda d: d["shelf"] == 1, lambda d: d["price"]),
    "a prefix of an index": ({"sort": {"shelf": -1}}, everything, lambda d: -d["shelf"]),
    "an index and _id": ({"sort": {"rank": -1, "_id": -1}}, everything, lambda d: (-d.get("rank", -1), -DOCUMENTS.index(d))),
    "$in before the sort": ({"filters": {"shelf": {"$in": [0, 2]}}, "sort": {"price": -1}}, lambda d: d["shelf"] != 1, lambda d: -d["price"]),
    "$or": ({"filters": {"$or": [{"shelf": 0}, {"rank": 2}]}, "sort": {"price": 1}}, lambda d: d["shelf"] == 0 or d.get("rank") == 2, lambda d: d["price"]),
    "a negation": ({"filters": {"rank": {"$ne": 1}}, "sort": {"rank": 1}}, lambda d: d.get("rank") != 1, lambda d: d.get("rank", -1)),
    "a sort in memory": ({"sort": {"name": -1, "price": 1}}, everything, lambda d: (-ord(d["name"]), d["price"])),
    "arrays": ({"sort": {"sizes": 1}}, everything, lambda d: min(d["sizes"], default=-1)),
    "a collation": ({"sort": {"name": 1}, "collation": {"locale": "en", "strength": 2}}, everything, lambda d: d["name"].lower()),
}


@contextlib.contextmanager
def filled(binary: str, data: Path) -> Iterator[wire.Wire]:
    """A token names no stored state, so any node with the same documents can continue it."""
    with Node(binary, data) as running, wire.Wire(running.port) as link:
        link.ask(wire.BATCH_WRITE, {"collection": "paged", "documents": DOCUMENTS})
        for name, keys in INDEXES.items():
            link.ask(wire.CREATE_INDEX, {"collection": "paged", "name": name, "keys": keys})
        yield link


def make(binary: str, data: Path) -> dict[str, list[str]]:
    """The tokens of each query, in hex."""
    tokens = {name: [] for name in QUERIES}
    with filled(binary, data) as link:
        for name, (fields, _, _) in QUERIES.items():
            token = True
            while token := link.ask(wire.QUERY, {"collection": "paged", **fields, "limit": PAGE_SIZE, "page": token})["next"]:
                tokens[name].append(token.hex())
            assert tokens[name], name
    return tokens


def check(report: Report, binary: str, data: Path, tokens: dict[str, list[str]]) -> None:
    with filled(binary, data) as link:
        for name in tokens:
            fields, matches, order = QUERIES[name]
            expected = [document["_id"] for document in sorted(filter(matches, DOCUMENTS), key=order)]
            for number, token in enumerate(tokens[name], 1):
                for hint in ({}, *({"hint": index} for index in ("none", *INDEXES))):
                    _, page = link.call(wire.QUERY, {"collection": "paged", **fields, **hint, "limit": PAGE_SIZE, "page": bytes.fromhex(token)})
                    # Not every index can serve the query.
                    if not hint or page.get("field") != "hint":
                        report.equal([document["_id"] for document in page["documents"]] if "documents" in page else page,
                                     expected[number * PAGE_SIZE:][:PAGE_SIZE], f"pages by {name}: the page after token {number} {hint}")
