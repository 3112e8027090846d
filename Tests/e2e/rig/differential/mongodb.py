"""The oracle: a `mongod` on loopback, its wire protocol, and cases as its commands."""
import contextlib
import os
import shutil
import socket
import struct
import subprocess
import time
from pathlib import Path

from msgpack import ExtType, Timestamp

from .. import typed
from ..node import ROOT
from ..ports import free_ports
from ..waiting import ticks
from . import NEW_KEY, Case, pipeline_differences

OP_MSG = 2013
#: conda-forge's latest release build; its MongoDB 8 is a debug build.
RELEASE_PACKAGE = "mongodb=7.0.34"
INT32, INT64, DOUBLE = struct.Struct("<i"), struct.Struct("<q"), struct.Struct("<d")


def encode(document: dict | list) -> bytes:
    """BSON. An integer is an int32 where it fits, as drivers write it."""
    parts = []
    for name, value in document.items() if isinstance(document, dict) else enumerate(document):
        kind = type(value)
        if kind is str:
            tag, data = b"\x02", INT32.pack(len(value.encode()) + 1) + value.encode() + b"\0"
        elif kind is int:
            tag, data = (b"\x10", INT32.pack(value)) if -2**31 <= value < 2**31 else (b"\x12", INT64.pack(value))
        elif kind is dict or kind is list:
            tag, data = b"\x03" if kind is dict else b"\x04", encode(value)
        elif kind is float:
            tag, data = b"\x01", DOUBLE.pack(value)
        elif kind is bool:
            tag, data = b"\x08", bytes([value])
        elif kind is bytes:
            tag, data = b"\x05", INT32.pack(len(value)) + b"\0" + value
        elif kind is ExtType:
            tag, data = {typed.UUID: (b"\x05", INT32.pack(16) + b"\4" + value.data), typed.OBJECT_ID: (b"\x07", value.data),
                         typed.DECIMAL: (b"\x13", value.data[4:]), typed.REGEX: (b"\x0b", value.data + b"\0")}[value.code]
        elif value is None:
            tag, data = b"\x0a", b""
        else:
            tag, data = b"\x09", INT64.pack(value.to_unix_nano() // 10**6)
        parts += (tag, str(name).encode(), b"\0", data)
    body = b"".join(parts)
    return INT32.pack(len(body) + 5) + body + b"\0"


def decode(data: bytes, at: int = 0) -> dict:
    """A value of a type that NexaDB lacks becomes a text that names the type."""
    document, at = {}, at + 4
    while tag := data[at]:
        end = data.index(0, at + 1)
        name, at = data[at + 1:end].decode(), end + 1
        if tag == 0x10:
            size, value = 4, INT32.unpack_from(data, at)[0]
        elif tag == 0x02:
            size = INT32.unpack_from(data, at)[0] + 4
            value = data[at + 4:at + size - 1].decode(errors="replace")
        elif tag in (0x03, 0x04):
            size, value = INT32.unpack_from(data, at)[0], decode(data, at)
            value = value if tag == 0x03 else list(value.values())
        elif tag == 0x01:
            size, value = 8, DOUBLE.unpack_from(data, at)[0]
        elif tag in (0x12, 0x09):
            size, value = 8, INT64.unpack_from(data, at)[0]
            value = value if tag == 0x12 else Timestamp.from_unix_nano(value * 10**6)
        elif tag == 0x08:
            size, value = 1, bool(data[at])
        elif tag == 0x05:
            size = INT32.unpack_from(data, at)[0] + 5
            value = ExtType(typed.UUID, data[at + 5:at + size]) if data[at + 4] == 4 else data[at + 5:at + size]
        elif tag == 0x07:
            # The ObjectIds of cases are years old.
            is_new = abs(int.from_bytes(data[at:at + 4], "big") - time.time()) < 86400
            size, value = 12, NEW_KEY if is_new else ExtType(typed.OBJECT_ID, data[at:at + 12])
        elif tag == 0x13:
            size, value = 16, ExtType(typed.DECIMAL, typed.MARKER + data[at:at + 16])
        elif tag == 0x0B:
            size = data.index(0, data.index(0, at) + 1) + 1 - at
            value = ExtType(typed.REGEX, data[at:at + size - 1])
        else:
            size, value = {0x0A: (0, None), 0x06: (0, "(undefined)"), 0x11: (8, "(timestamp)"),
                           0x7F: (0, "(max key)"), 0xFF: (0, "(min key)")}[tag]
        document[name], at = value, at + size
    return document


def program(package: str) -> str:
    """$MONGOD, or conda-forge's, which is installed on first use."""
    if named := os.environ.get("MONGOD"):
        return named
    prefix = ROOT / ".bench" / package.replace("=", "-")
    if not (prefix / "bin/mongod").exists():
        if not shutil.which("micromamba"):
            raise SystemExit("no mongod: set MONGOD to its path, or install micromamba, which gets it from conda-forge")
        subprocess.run(["micromamba", "create", "-y", "-q", "-p", str(prefix), "-c", "conda-forge", package], check=True)
    return str(prefix / "bin/mongod")


def is_spherical(index: dict) -> bool:
    return index.keys() == {"keys"} and list(index["keys"].values()) == ["2dsphere"]


class Refused(Exception):
    pass


class Client:
    def __init__(self, link: socket.socket, database: str = "admin"):
        self.socket, self.input, self.database = link, link.makefile("rb"), database

    def message(self, command: dict) -> bytes:
        body = encode({**command, "$db": self.database})
        return struct.pack("<iiiiIB", 21 + len(body), 1, 0, OP_MSG, 0, 0) + body

    def command(self, command: dict, partial: bool = False) -> dict:
        self.socket.sendall(self.message(command))
        response = decode(self.input.read(INT32.unpack_from(self.input.read(21))[0] - 21))
        if not response["ok"]:
            raise Refused(response["errmsg"])
        if "writeErrors" in response and not partial:
            raise Refused(response["writeErrors"][0]["errmsg"])
        return response

    def create_indexes(self, indexes: list[dict], collection: str = "c"):
        names = {"keys": "key", "filters": "partialFilterExpression"}
        self.command({"createIndexes": collection, "indexes": [
            {"name": f"i{number}", **{names.get(name, name): value for name, value in index.items()}} for number, index in enumerate(indexes)]})


class MongoDB(Client):
    def __init__(self, directory: Path, package: str = "mongodb"):
        directory.mkdir()
        port, = free_ports(1)
        self.process = subprocess.Popen(
            [program(package), "--dbpath", str(directory), "--bind_ip", "127.0.0.1", "--port", str(port), "--nounixsocket", "--quiet",
             "--wiredTigerCacheSizeGB", "0.25", "--setParameter", "diagnosticDataCollectionEnabled=false",
             "--setParameter", "enableTestCommands=true"], stdout=subprocess.DEVNULL)
        self.socket = None
        for _ in ticks(120, every=0.1):
            with contextlib.suppress(ConnectionRefusedError):
                self.socket = socket.create_connection(("127.0.0.1", port), 120)
            if self.socket or self.process.poll() is not None:
                break
        if self.socket is None:
            self.close()
            raise SystemExit(f"mongod did not start (exit code {self.process.returncode})")
        super().__init__(self.socket)
        self.loaded, self.databases, self.collation = None, {}, {}
        self.version = self.command({"buildInfo": 1})["version"]

    def close(self):
        self.process.kill()
        self.process.wait()

    def rows(self, command: dict) -> list:
        cursor = self.command(command)["cursor"]
        rows = cursor["firstBatch"]
        while cursor["id"]:
            cursor = self.command({"getMore": cursor["id"], "collection": "c"})["cursor"]
            rows += cursor["nextBatch"]
        return rows

    def load(self, documents: list[dict], indexes: list[dict]):
        """Creating an index is slow, so recent sets of them each keep a database."""
        state = repr((documents, indexes))
        if state == self.loaded:
            return
        self.loaded, key = None, repr(indexes)
        if key not in self.databases:
            if len(self.databases) == 64:
                self.database = self.databases.pop(next(iter(self.databases)))
                self.command({"dropDatabase": 1})
            self.database = self.databases[key] = f"d{time.monotonic_ns()}"
            try:
                self.create_indexes(indexes) if indexes else self.command({"create": "c"})
            except Refused:
                del self.databases[key]
                raise
        self.database = self.databases[key]
        self.command({"delete": "c", "deletes": [{"q": {}, "limit": 0}]})
        # In key order, so that "the first match" is the same document on both servers.
        if documents:
            self.command({"insert": "c", "documents": sorted(documents, key=lambda document: typed.id_order(document["_id"]))})
        self.loaded = state

    def run(self, case: Case) -> dict:
        operation = case.operation
        self.collation = self.options(operation, "collation")
        try:
            if operation["op"] in ("insert", "validate"):
                self.load([], operation.get("indexes", []))
            else:
                self.load(case.documents, [index for index in case.indexes if index.get("unique") or is_spherical(index)])
            outcome = {"result": getattr(self, operation["op"])(operation, case.documents)}
        except Refused as error:
            outcome = {"error": str(error)}
        if operation["op"] == "aggregate" and self.loaded:
            with self.without_optimizer():
                outcome |= pipeline_differences.explanations(operation["pipeline"], outcome, self.as_written)
        if operation["op"] in ("update", "delete", "materialize", "bulk") and self.loaded:
            outcome["after"] = self.rows({"find": "c", "sort": {"_id": 1}})
            if repr(outcome["after"]) != repr(case.documents):
                self.loaded = None
        return outcome

    @staticmethod
    def options(operation: dict, *names: str) -> dict:
        """NexaDB breaks ties of a sort by key; MongoDB has to be asked to."""
        options = {name: operation[name] for name in names if name in operation}
        if options.get("sort") and "$natural" not in options["sort"]:
            options["sort"] = {**options["sort"], "_id": options["sort"].get("_id", 1)}
        return options

    def find(self, operation, _):
        return self.rows({"find": "c", **self.options(operation, "filter", "sort", "projection", "skip", "limit", "collation")})

    def count(self, operation, _):
        return self.command({"count": "c", "query": operation["filter"], **self.collation})["n"]

    def distinct(self, operation, _):
        return self.command({"distinct": "c", "key": operation["field"], "query": operation["filter"], **self.collation})["values"]

    def aggregate(self, operation, _):
        return self.rows({"aggregate": "c", "pipeline": operation["pipeline"], "cursor": {"batchSize": 100000}, **self.collation})

    materialize = aggregate

    @contextlib.contextmanager
    def without_optimizer(self):
        def switch(mode: str):
            database, self.database = self.database, "admin"
            self.command({"configureFailPoint": "disablePipelineOptimization", "mode": mode})
            self.database = database
        switch("alwaysOn")
        try:
            yield
        finally:
            switch("off")

    def as_written(self, pipeline: list) -> dict:
        """The first stage keeps the others from being pushed down into the query layer."""
        try:
            return {"result": self.aggregate({"pipeline": [{"$_internalInhibitOptimization": {}}, *pipeline]}, None)}
        except Refused as error:
            return {"error": str(error)}

    def find_and_modify(self, operation: dict, change: dict):
        fields = {"fields": operation["projection"]} if "projection" in operation else {}
        return self.command({"findAndModify": "c", "query": operation["filter"], **change, **fields,
                             **self.options(operation, "sort", "upsert", "arrayFilters", "collation")})["value"]

    def update(self, operation, _):
        change = operation["update"] if "update" in operation else operation["replacement"]
        if "return" in operation:
            return self.find_and_modify(operation, {"update": change, "new": operation["return"] == "after"})
        response = self.command({"update": "c", "updates": [{"q": operation["filter"], "u": change, "multi": operation.get("many", False),
                                                             **self.options(operation, "sort", "upsert", "arrayFilters", "collation")}]})
        upserted = "upserted" in response
        return [response["n"] - upserted, response["nModified"], upserted]

    def delete(self, operation, _):
        if "return" in operation:
            return self.find_and_modify(operation, {"remove": True})
        return self.command({"delete": "c", "deletes": [{"q": operation["filter"], "limit": 0 if operation.get("many") else 1,
                                                         **self.collation}]})["n"]

    def bulk(self, operation, _):
        def model(write: dict) -> dict:
            if "insert" in write:
                return {"insert": 0, "document": write["insert"]}
            change = {"updateMods": write.get("update", write.get("replacement"))} if write["op"] == "update" else {}
            return {write["op"]: 0, "filter": write["filter"], "multi": write.get("many", False), **change, **self.options(write, "sort", "upsert")}

        database, self.database = self.database, "admin"
        try:
            response = self.command({"bulkWrite": 1, "ops": [*map(model, operation["writes"])], "nsInfo": [{"ns": f"{database}.c"}],
                                     "ordered": operation["ordered"], "cursor": {"batchSize": 100000}})
        finally:
            self.database = database
        replies = response["cursor"]["firstBatch"]
        return {**{name.lower(): response[f"n{name}"] for name in ("Inserted", "Matched", "Modified", "Deleted")},
                "upserted": [each["idx"] for each in replies if "upserted" in each], "failed": [each["idx"] for each in replies if not each["ok"]]}

    def insert(self, _, documents):
        self.loaded = None
        if documents:
            self.command({"insert": "c", "documents": documents, "ordered": False}, partial=True)
        return [document["_id"] for document in self.rows({"find": "c", "sort": {"_id": 1}})]

    def validate(self, operation, documents):
        self.command({"collMod": "c", "validator": {"$jsonSchema": operation["schema"]}})
        try:
            return self.insert(operation, documents)
        finally:
            self.command({"collMod": "c", "validator": {}})

    def createIndex(self, operation, _):
        self.create_indexes(operation["indexes"])
        self.command({"dropIndexes": "c", "index": "*"})
        return "built"
