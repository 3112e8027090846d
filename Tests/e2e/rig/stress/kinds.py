"""The data of a stress run, and its kinds of requests. Each is encoded once and has a known result."""
import json
import random
from collections.abc import Callable
from functools import cache
from typing import Any, NamedTuple

from .. import wire
from . import points

MIB = 1 << 20
ROWS, GROUPS, TEXT = 100_000, 1_000, 300
SMALL_ROWS = 20_000
VECTORS, DIMENSIONS = 10_000, 128
# Documents of 1 MiB; and the size of those that nearly fill a frame.
LARGE, HUGE = 40, 15 * MIB


class Response(NamedTuple):
    """`value` is None if the response was too large to decode. Of a stream it is the last frame."""
    value: Any
    byte_count: int


class Request(NamedTuple):
    data: bytes
    is_right: Callable[[Response], bool]
    is_http: bool = False
    # Sent after it, whatever its outcome. One client at a time sends such a pair.
    undo: bytes | None = None
    # A change stream is read for a while and has no last frame.
    is_endless: bool = False


@cache
def noise() -> bytes:
    """Incompressible."""
    return random.Random(0).randbytes(HUGE + MIB)


def text(n: int, length: int = TEXT) -> str:
    return noise()[n * 7:n * 7 + length // 2].hex()


def rank(n: int) -> int:
    """A permutation of the rows."""
    return n * 7_919 % ROWS


def row(n: int) -> dict:
    return {"_id": f"{n:06}", "n": n, "group": n % GROUPS, "rank": rank(n), "text": text(n)}


def blob(n: int, length: int = MIB) -> dict:
    return {"_id": str(n), "n": n, "blob": noise()[n:n + length]}


def vector(n: int) -> list[int]:
    return [byte - 128 for byte in noise()[n * DIMENSIONS:(n + 1) * DIMENSIONS]]


def load(connection: wire.Wire):
    def insert(collection: str, make: Callable[[int], dict], count: int, step: int):
        for start in range(0, count, step):
            documents = [make(n) for n in range(start, min(start + step, count))]
            response = connection.ask(wire.BATCH_WRITE, {"collection": collection, "documents": documents, "durability": "os"})
            assert response.type == wire.SUCCESS, response.value

    insert("points", lambda n: {"_id": str(n), "n": n}, points.COUNT, points.COUNT)
    insert("rows", row, ROWS, 5_000)
    for collection in ("updated", "indexed"):
        insert(collection, row, SMALL_ROWS, 5_000)
    for collection in ("vectors", "indexed_vectors"):
        insert(collection, lambda n: {"_id": str(n), "vector": vector(n)}, VECTORS, 2_000)
    insert("large", blob, LARGE, 4)
    insert("huge", lambda n: blob(n, HUGE), 2, 1)
    insert("pushed", lambda n: {**blob(n, 200_000), "list": []}, 4, 4)
    insert("arrays", lambda n: {"_id": str(n), **{name: list(range(1_000)) for name in "abc"}}, 10, 10)


def binary(message_type: int, collection: str, is_right: Callable[[Response], bool], **fields) -> Request:
    return Request(wire.request(message_type, {"collection": collection, **fields}), is_right)


def http(path: str, body: Any, is_right: Callable[[Response], bool], accept: str = "application/json") -> Request:
    content = b"" if body is None else json.dumps(body).encode()
    head = (f"{'GET' if body is None else 'POST'} /collections/{path} HTTP/1.1\r\nHost: 127.0.0.1\r\nAccept: {accept}\r\n"
            f"Content-Type: application/json\r\nContent-Length: {len(content)}\r\n\r\n")
    return Request(head.encode() + content, is_right, is_http=True)


def at_least(byte_count: int) -> Callable[[Response], bool]:
    return lambda response: response.byte_count >= byte_count


def has(**fields) -> Callable[[Response], bool]:
    return lambda response: all(response.value[name] == value for name, value in fields.items())


def batch(collection: str, operations: list[dict]) -> Request:
    """The response lists the ids; a long one is not decoded."""
    def is_right(response: Response) -> bool:
        return response.value["count"] == len(operations) if response.value else response.byte_count > len(operations)
    return binary(wire.BATCH_WRITE, collection, is_right, operations=operations)


def put(document: dict) -> dict:
    return {"op": "put", "key": document["_id"], "data": document}


def total(expression: Any) -> dict:
    return {"$group": {"_id": None, "total": {"$sum": expression}}}


def aggregate(pipeline: list[dict], expected: int, collection: str = "rows", **fields) -> Request:
    return binary(wire.AGGREGATE, collection, lambda response: [each["total"] for each in response.value] == [expected],
                  pipeline=pipeline, **fields)


def pushing(key: str) -> list[dict]:
    return [{"$group": {"_id": key, "texts": {"$push": "$text"}}}, total({"$size": "$texts"})]


def facet() -> list[Request]:
    facets = {f"f{n}": [{"$group": {"_id": "$text", "n": {"$sum": 1}}}, total("$n")] for n in range(12)}
    return [binary(wire.AGGREGATE, "rows", lambda response: [response.value[0][name][0]["total"] for name in facets] == [ROWS] * 12,
                   pipeline=[{"$facet": facets}])]


def sort() -> list[Request]:
    def page(skip: int) -> Request:
        return binary(wire.QUERY, "rows", lambda response: [each["rank"] for each in response.value] == [*range(skip, skip + 10)],
                      sort={"rank": 1}, skip=skip, limit=10)
    return [page(ROWS // 2), page(ROWS - 10)]


def lookup() -> list[Request]:
    def join(local: str, foreign: str) -> dict:
        return {"$lookup": {"from": "rows", "localField": local, "foreignField": foreign, "as": "found"}}
    found = total({"$size": "$found"})
    return [aggregate([join("n", "rank"), found], ROWS), aggregate([join("n", "group"), found], ROWS, "points")]


def unwind() -> list[Request]:
    """A million rows, and ten billion, which only the timeout ends."""
    a, b, c = ({"$unwind": f"${name}"} for name in "abc")
    pairs = [{"$group": {"_id": {"a": "$a", "b": "$b"}, "n": {"$sum": 1}}}, total("$n")]
    return [aggregate([{"$limit": 1}, {"$project": {"a": 1, "b": 1}}, a, b, *pairs], 10**6, "arrays"),
            aggregate([a, b, c, *pairs], 10**10, "arrays", timeout_ms=500),
            aggregate([a, b, c, {"$sort": {"c": 1}}, total({"$literal": 1})], 10**10, "arrays", timeout_ms=500)]


def index(collection: str, **fields) -> list[Request]:
    """The build continues after the request's time is over."""
    create = binary(wire.CREATE_INDEX, collection, lambda response: response.value["state"] in ("ready", "building"),
                    name="stress", **fields)
    return [create._replace(undo=wire.request(wire.DROP_INDEX, {"collection": collection, "name": "stress"}))]


def vector_search() -> list[Request]:
    return [binary(wire.VECTOR_SEARCH, "vectors", lambda response: response.value[0]["id"] == "7", vector=vector(7), limit=10),
            binary(wire.VECTOR_SEARCH, "vectors", at_least(VECTORS * 20), vector=vector(7), limit=VECTORS),
            binary(wire.VECTOR_SEARCH, "indexed_vectors", at_least(200 * 50 * 20), vectors=[vector(n) for n in range(200)], limit=50)]


def stream() -> list[Request]:
    return [binary(wire.QUERY, "rows", has(count=ROWS), stream=True),
            binary(wire.QUERY, "rows", has(count=ROWS), stream=True, sort={"text": 1}),
            binary(wire.QUERY, "large", has(count=LARGE), stream=True, sort={"n": -1}),
            binary(wire.QUERY, "huge", has(count=2), stream=True),
            binary(wire.AGGREGATE, "rows", has(count=GROUPS), stream=True, pipeline=pushing("$group")[:1])]


def http_read() -> list[Request]:
    def is_total(response: Response) -> bool:
        return response.value["documents"][0]["total"] == ROWS
    return [http("huge/0", None, at_least(HUGE)),
            http("rows/aggregate", {"pipeline": pushing("$group")}, is_total),
            http("rows/query", {"sort": {"rank": 1}, "skip": ROWS // 2, "limit": 1_000}, at_least(1_000 * TEXT)),
            http("rows/aggregate", {"pipeline": [{"$sort": {"text": 1}}]}, at_least(ROWS * TEXT), "application/x-ndjson")]


def http_write() -> list[Request]:
    """Updates, so that the data does not grow with the length of the run."""
    update = {"filter": {"_id": "0"}, "update": {"$set": {"text": text(0, HUGE)}}, "upsert": True}
    many = {"filter": {}, "update": {"$inc": {"count": 1}}, "many": True}
    return [http("posted/update", update, has(done=True)),
            http("updated/update", many, lambda response: is_updated(response, SMALL_ROWS))]


def is_updated(response: Response, count: int) -> bool:
    return response.value["modified"] == count if response.value["done"] else response.value["modified"] <= count


def update_by_filter() -> list[Request]:
    def update(collection: str, count: int) -> Request:
        return binary(wire.UPDATE_BY_FILTER, collection, lambda response: is_updated(response, count),
                      filters={}, updates={"$inc": {"count": 1}}, many=True)
    return [update("updated", SMALL_ROWS), update("large", LARGE), update("huge", 2)]


def increments(count: int) -> list[dict]:
    return [{"op": "update", "key": str(n), "updates": {"$inc": {"count": 1}}} for n in range(count)]


PUSH = {"$push": {"list": {"$each": [1], "$slice": -100}}}
KINDS: dict[str, Callable[[], list[Request]]] = {
    "large_batch": lambda: [batch("written", [put(row(n)) for n in range(35_000)]),
                            batch("written", [put(blob(n)) for n in range(15)]),
                            batch("written", [put(blob(99, HUGE))]),
                            batch("written", [put({"_id": f"{n:x}"}) for n in range(100_000)])],
    "same_document": lambda: [batch("pushed", [{"op": "update", "key": str(n), "updates": PUSH}] * 20_000) for n in range(4)],
    "rewrite": lambda: [batch("large", increments(12)), batch("large", increments(LARGE)), batch("huge", increments(1))],
    "group": lambda: [aggregate(pushing(key), ROWS) for key in ("$group", "$rank")],
    "facet": facet,
    "sort": sort,
    "lookup": lookup,
    "distinct": lambda: [binary(wire.DISTINCT, "rows", at_least(40_000 * TEXT), field="text", limit=40_000),
                         binary(wire.DISTINCT, "rows", at_least(ROWS * TEXT), field="text"),
                         binary(wire.DISTINCT, "rows", has(count=GROUPS), field="group")],
    "unwind": unwind,
    "update_by_filter": update_by_filter,
    "index": lambda: index("indexed", keys={"text": 1, "rank": -1}),
    "vector_index": lambda: index("indexed_vectors", keys={"vector": 1}, vector={"metric": "cosine"}),
    "vector_search": vector_search,
    "read": lambda: [binary(wire.READ, "huge", at_least(HUGE), key="1"),
                     binary(wire.MULTI_READ, "large", at_least(15 * MIB), keys=[str(n) for n in range(15)]),
                     binary(wire.MULTI_READ, "rows", at_least(10_000 * TEXT), keys=[f"{rank(n):06}" for n in range(10_000)]),
                     binary(wire.QUERY, "rows", at_least(30_000 * TEXT), limit=30_000)],
    "stream": stream,
    "changes": lambda: [Request(wire.request(wire.SUBSCRIBE_CHANGES, {}), has(subscribed=True), is_endless=True)],
    "http_read": http_read,
    "http_write": http_write,
}
