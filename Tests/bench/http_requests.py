"""Prepared requests of both kinds for the same operations on the same users, and what is needed
around them. A create is answered with the new document's id by all of them."""
import functools
import json
import struct

import lz4.block
from systems import Nexa
from systems.nexa import frame

from rig import wire

#: What the table of bytes calls an operation.
OPERATION = {"create": "create", "get": "get", "query of 20": "query", "batch of 1,000": "batch of 1,000",
             "batch of 1,000, LZ4": "batch of 1,000", "create with a vector of 768": "vector"}
CITIES = ("Rome", "Lima", "Oslo", "Cairo", "Kyoto")
BATCH = 100
#: What one user in sixty is like.
FILTER = {"age": 30, "city": "Oslo"}


def user(number: int) -> dict:
    return {"name": f"User {number:05}", "email": f"user{number:05}@example.com", "age": 18 + number % 60, "city": CITIES[number % 5],
            "active": number % 3 != 0}


def vector(number: int) -> list[float]:
    return [((number * 7919 + at * 104729) % 20011) / 10005.5 - 1 for at in range(768)]


class Side:
    """One way to encode requests."""

    name: str
    protocol, greeting = "nexa", (0, b"")

    def __init__(self, node: Nexa, collection: str = "users"):
        self.node, self.collection = node, collection
        #: New documents go beside the users that are read.
        self.made = collection if collection != "users" else f"made_{self.name}"

    def requests(self, operation: str, users: int) -> list[bytes]:
        if operation == "create":
            return [self.create(user(number)) for number in range(1000)]
        if operation == "get":
            return [self.get(f"u{number * 7919 % users}") for number in range(min(users, 2000))]
        if operation == "query":
            return [self.query(FILTER, 20)]
        if operation == "vector":
            return [self.create(self.with_vector(number)) for number in range(20)]
        size = 1000 if operation == "batch of 1,000" else BATCH
        return [self.batch([user(number) for number in range(size)])]

    def with_vector(self, number: int) -> dict:
        return {**user(number), "vector": vector(number)}


class Http(Side):
    name = protocol = "http"

    @functools.cached_property
    def host(self) -> str:
        return f"127.0.0.1:{self.node.http_port}"

    def _request(self, method: str, path: str, body: object = None) -> bytes:
        head = f"{method} {path} HTTP/1.1\r\nHost: {self.host}\r\n"
        if body is None:
            return (head + "\r\n").encode()
        text = json.dumps(body, separators=(",", ":")).encode()
        return f"{head}Content-Type: application/json\r\nContent-Length: {len(text)}\r\n\r\n".encode() + text

    def create(self, document: dict) -> bytes:
        return self._request("POST", f"/collections/{self.made}", document)

    def get(self, key: str) -> bytes:
        return self._request("GET", f"/collections/{self.collection}/{key}")

    def query(self, filters: dict, limit: int) -> bytes:
        return self._request("POST", f"/collections/{self.collection}/query", {"filter": filters, "limit": limit})

    def batch(self, documents: list[dict]) -> bytes:
        return self._request("POST", f"/collections/{self.made}/bulk", documents)


class Binary(Side):
    """Payloads with names, as every client can send them."""

    name, greeting = "binary", (1, frame(wire.CONNECT, dialect="plain", features=["stream"]))

    def create(self, document: dict) -> bytes:
        return wire.request(wire.CREATE, {"collection": self.made, "data": document, "return": "id"})

    def get(self, key: str) -> bytes:
        return wire.request(wire.READ, {"collection": self.collection, "key": key})

    def query(self, filters: dict, limit: int) -> bytes:
        return wire.request(wire.QUERY, {"collection": self.collection, "filters": filters, "limit": limit, "stream": False})

    def batch(self, documents: list[dict]) -> bytes:
        return wire.request(wire.BATCH_WRITE, {"collection": self.made, "documents": documents})

    def with_vector(self, number: int) -> dict:
        return {**user(number), "vector": struct.pack("<768f", *vector(number))}


class Compact(Binary):
    """The negotiated short form: collections by a number that BIND gave, fields by their place;
    with LZ4 where that is asked for."""

    name = "compact"

    def __init__(self, node: Nexa, collection: str = "users", has_lz4: bool = False):
        super().__init__(node, collection)
        self.has_lz4 = has_lz4
        self.greeting, (self._read, self._made) = node.bind([self.collection, self.made], "stream", *["lz4"] * has_lz4)

    def _request(self, kind: int, *values) -> bytes:
        payload = wire.pack(list(values))
        if self.has_lz4 and len(payload) >= 1024:
            packed = struct.pack(">I", len(payload)) + lz4.block.compress(payload, store_size=False)
            return wire.frame(kind, packed, flags=wire.COMPRESSED)
        return wire.frame(kind, payload)

    def create(self, document: dict) -> bytes:
        return self._request(wire.CREATE, self._made, document, {"return": "id"})

    def get(self, key: str) -> bytes:
        return self._request(wire.READ, self._read, key)

    def query(self, filters: dict, limit: int) -> bytes:
        return self._request(wire.QUERY, self._read, filters, {"limit": limit, "stream": False})

    def batch(self, documents: list[dict]) -> bytes:
        return self._request(wire.BATCH_WRITE, self._made, documents)
