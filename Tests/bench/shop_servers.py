"""NexaDB and MongoDB behind one interface for the requests of shop.py. Every write is durable."""

import contextlib
import pathlib
import socket
import struct
import sys
from collections.abc import Sequence

import mongo_wire
import msgpack
import peers
from shop import Request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from rig import wire  # noqa: E402

TIMEOUT = 600


class Node(peers.Nexa):
    protocol, log_directory = "nexa", "wal"

    def __init__(self, program: str, directory: pathlib.Path, mebibytes: int, *settings: str, launcher: Sequence[str] = ()):
        super().__init__(program, directory, "--memory", f"{mebibytes}MiB", "--request-timeout", f"{TIMEOUT}s", *settings, launcher=launcher)
        self.wait_for_port()

    @staticmethod
    def frame(kind: int, **fields: object) -> bytes:
        return wire.frame(kind, msgpack.packb(fields, datetime=True))

    def exchange(self, frame: bytes) -> object:
        with socket.create_connection(("127.0.0.1", self.port), TIMEOUT) as link, link.makefile("rb") as stream:
            link.sendall(frame)
            header = stream.read(12)
            if len(header) < 12:
                raise OSError("the node closed the connection")
            kind, length = struct.unpack(">5xB2xI", header)
            response = msgpack.unpackb(stream.read(length), timestamp=3)
        if kind != wire.SUCCESS:
            raise OSError(f"the node returned {response}")
        return response

    def call(self, kind: int, **fields: object) -> dict:
        return self.exchange(self.frame(kind, **fields))

    @classmethod
    def encode(cls, request: Request) -> bytes:
        kind = {"get": wire.READ, "update": wire.UPDATE, "find": wire.QUERY, "count": wire.COUNT, "aggregate": wire.AGGREGATE,
                "index": wire.CREATE_INDEX}[request.verb]
        fields = {{"filter": "filters", "update": "updates"}.get(name, name): value for name, value in request.arguments.items()}
        return cls.frame(kind, collection="orders", **fields, **({"return": "id"} if request.verb == "update" else {}))

    def ask(self, request: Request) -> object:
        response = self.exchange(self.encode(request))
        return response["count"] if request.verb == "count" else [response] if request.verb == "get" else response

    def checkpoint(self) -> None:
        """A node is measured unprompted."""

    def table_file_bytes(self) -> int:
        """Includes files that are deleted but still open, since they occupy the disk."""
        tables = (self.directory / "sst").resolve()
        sizes = {}
        for path in [*tables.glob("*"), *pathlib.Path(f"/proc/{self.pid}/fd").iterdir()]:
            with contextlib.suppress(FileNotFoundError):
                if path.parent == tables or path.readlink().parent == tables:
                    status = path.stat()
                    sizes[status.st_ino] = status.st_size
        return sum(sizes.values())

    def used_table_bytes(self) -> int:
        return sum(self.call(wire.STATUS)["engine"]["level_bytes"])


class Mongo(peers.Mongo):
    protocol, log_directory = "mongo", "journal"

    def __init__(self, program: str, directory: pathlib.Path, mebibytes: int, launcher: Sequence[str] = ()):
        super().__init__(program, directory, mebibytes, launcher=launcher)
        self.wait_for_port()

    def prepare_debug_build(self) -> list[str]:
        """A debug build spills every `$group` to disk to test that path, which a release build does
        not. Turns that off, and returns what the report must say about such a build."""
        build = mongo_wire.run(self.port, {"buildInfo": 1})
        if not build["debug"]:
            return []
        try:
            mongo_wire.run(self.port, {"setParameter": 1, "internalQuerySlotBasedExecutionHashAggIncreasedSpilling": "never"})
            spilling = "is turned off"
        except OSError:
            spilling = "could not be turned off"
        return [f"**This MongoDB {build['version']} is a debug build, so the ratios against it overstate NexaDB's lead.** "
                f"Its forced spilling of `$group` {spilling}."]

    @staticmethod
    def command(request: Request) -> dict:
        given = request.arguments
        match request.verb:
            case "get":
                return {"find": "orders", "filter": {"_id": given["key"]}, "limit": 1, "singleBatch": True}
            case "update":
                return {"update": "orders", "updates": [{"q": {"_id": given["key"]}, "u": given["update"]}], "writeConcern": {"w": 1, "j": True}}
            case "find":
                return {"find": "orders", **given, "batchSize": 100_000, "singleBatch": True}
            case "count":
                return {"count": "orders", "query": given["filter"]}
            case "aggregate":
                return {"aggregate": "orders", **given, "cursor": {"batchSize": 100_000}}
            case "index":
                return {"createIndexes": "orders", "indexes": [{"key": given["keys"], "name": "_".join(given["keys"])}]}
        raise ValueError(f"unknown verb {request.verb}")

    def encode(self, request: Request) -> bytes:
        return mongo_wire.message("shop", self.command(request))

    def ask(self, request: Request) -> object:
        response = mongo_wire.run(self.port, self.command(request), "shop", TIMEOUT)
        return response["n"] if request.verb == "count" else response.get("cursor", {}).get("firstBatch")

    def checkpoint(self) -> None:
        """What MongoDB does by itself within a minute; it releases old journal files."""
        mongo_wire.run(self.port, {"fsync": 1}, timeout=TIMEOUT)


Server = Node | Mongo
