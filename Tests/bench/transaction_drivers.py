"""Equally thin drivers for the statements of transaction_load.py. BEGIN travels with the first
read.

None decodes more than it needs, so the comparison is one of servers and not of client libraries.
"""

import os
import re
import struct
import uuid

import msgpack
from systems import Server, mongo, postgres
from systems.nexa import frame
from systems.postgres import INT8, SYNC
from systems.server import Greeting, Link
from transaction_load import ACCOUNTS, ITEMS, PRODUCTS, Conflict, Statement

from rig import typed, wire

INT32 = struct.Struct("<i")


class Driver(Link):
    """Reads from its socket directly, in the event loop."""

    def __init__(self, server: Server, greeting: Greeting | None = None):
        super().__init__(server, greeting)
        self.socket.settimeout(None)
        self.number, self.input, self.due = 0, b"", 0


class Templated(Driver):
    """Encodes each statement from a template with a `%b` for each parameter."""

    def execute(self, name: str, *values: int) -> bytes:
        raise NotImplementedError

    def statements(self, statements: list[Statement]) -> bytes:
        data = b""
        for statement in statements:
            match statement:
                case "set", table, key, value:
                    data += self.execute(f"set {table}", key, value)
                case "read", table, keys:
                    data += self.execute(f"read {table}", *keys)
                case "order", key, customer, products:
                    data += self.execute("order", key, customer, *products)
                case _:
                    data += self.execute("commit")
        return data


class Nexa(Driver):
    """COMMIT has an `op_id` and BEGIN the retry token, as with the official clients."""

    def __init__(self, server: Server):
        super().__init__(server, (1, frame(wire.CONNECT, dialect="plain", features=["transactions"])))
        if "transactions" not in self.greeted[0]["features"]:
            raise OSError("this NexaDB has no transactions")
        self.pack, self.identity, self.retry = msgpack.Packer().pack, os.urandom(16), None

    def frame(self, kind: int, fields: dict) -> bytes:
        payload = self.pack(fields)
        self.due += 1
        return wire.HEADER.pack(b"NEXA", 1, kind, 0, len(payload)) + payload

    def encode(self, statements: list[Statement], begins: bool) -> bytes:
        data = b""
        if begins:
            self.number += 1
            data, self.retry = self.frame(wire.BEGIN, {"txn": self.number, "retry": self.retry}), None
        txn = self.number
        for statement in statements:
            match statement:
                case "set", table, key, value:
                    data += self.frame(wire.UPDATE, {"txn": txn, "collection": table, "key": str(key), "updates": {"value": value}, "return": "id"})
                case "read", table, keys:
                    data += self.frame(wire.MULTI_READ, {"txn": txn, "collection": table, "keys": list(map(str, keys))})
                case "order", key, customer, products:
                    document = {"_id": f"{key:09}", "customer": customer, "products": products}
                    data += self.frame(wire.CREATE, {"txn": txn, "collection": "orders", "data": document, "return": "id"})
                case _:
                    data += self.frame(wire.COMMIT, {"txn": txn, "op_id": self.identity + txn.to_bytes(8, "big")})
        return data

    def decode(self, data: bytes) -> dict[int, int] | None:
        data, at, start = self.input + data, 0, 0
        while at + 12 <= len(data) and (end := at + 12 + int.from_bytes(data[at + 8:at + 12], "big")) <= len(data):
            if data[at + 5] != wire.SUCCESS:
                error = msgpack.unpackb(data[at + 12:end])
                if error.get("code") != "TRANSACTION_CONFLICT" or self.due > 1:
                    raise OSError(f"NexaDB: {error}")
                self.retry, self.input, self.due = error["retry"], b"", 0
                raise Conflict
            start, at, self.due = at + 12, end, self.due - 1
        self.input = data[at:]
        if self.due:
            return None
        # Only a read returns an array, and it is the last of its round trip.
        return {int(row["_id"]): row["value"] for row in msgpack.unpackb(data[start:])} if data[start] >> 4 == 9 else {}


class Postgres(Templated):
    """Prepared statements with binary parameters, and one Sync for each round trip."""

    STATEMENTS = {
        "begin": ("begin isolation level serializable", ()), "commit": ("commit", ()), "rollback": ("rollback", ()),
        f"read {ACCOUNTS}": (f"select id, value, name from {ACCOUNTS} where id in ($1, $2)", (INT8,) * 2),
        f"read {PRODUCTS}": (f"select id, value, name from {PRODUCTS} where id in ($1, $2, $3)", (INT8,) * ITEMS),
        **{f"set {table}": (f"update {table} set value = $2 where id = $1", (INT8,) * 2) for table in (ACCOUNTS, PRODUCTS)},
        "order": ("insert into orders values ($1, $2, array[$3, $4, $5])", (INT8,) * (2 + ITEMS)),
    }
    #: Bind and Execute, with `%b` for each parameter.
    TEMPLATES = {name: postgres.bind(name, *[b"????????"] * len(types)).removesuffix(SYNC).replace(b"%", b"%%").replace(b"????????", b"%b")
                 for name, (_, types) in STATEMENTS.items()}
    ROW = re.compile(rb"D\0\0\0.\0\x03\0\0\0.(\d+)\0\0\0.(\d+)", re.DOTALL)
    PARAMETER = struct.Struct(">q")

    def __init__(self, server: Server):
        super().__init__(server, postgres.greeting(self.STATEMENTS))
        self.has_failed = False

    def execute(self, name: str, *values: int) -> bytes:
        return self.TEMPLATES[name] % tuple(map(self.PARAMETER.pack, values))

    def encode(self, statements: list[Statement], begins: bool) -> bytes:
        return (self.execute("rollback") if self.has_failed else b"") + (self.execute("begin") if begins else b"") + self.statements(statements) + SYNC

    def decode(self, data: bytes) -> dict[int, int] | None:
        data = self.input = self.input + data
        if data[-6:-1] != b"Z\0\0\0\5":
            return None
        self.input, self.has_failed = b"", data.endswith(b"E")
        if b"SERROR\0" in data:
            raise Conflict if b"\0C40001\0" in data else OSError(f"PostgreSQL: {data!r}")
        return {int(key): int(value) for key, value in self.ROW.findall(data)}


class Mongo(Templated):
    """Snapshot reads, and a commit that waits for the journal."""

    #: An int32 that stands for a parameter; its bytes are `????`.
    ANY = 0x3F3F3F3F
    ROW = re.compile(rb"\x10_id\0(....)\x10value\0(....)", re.DOTALL)

    def __init__(self, server: Server):
        super().__init__(server)
        # `txnNumber` must be an int64; the parameter is its lower half.
        session = {"lsid": {"id": msgpack.ExtType(typed.UUID, uuid.uuid4().bytes)}, "txnNumber": 1 << 32 | self.ANY, "autocommit": False}
        commands = {"order": {"insert": "orders", "documents": [{"_id": self.ANY, "customer": self.ANY, "products": [self.ANY] * ITEMS}]},
                    "commit": {"commitTransaction": 1, "writeConcern": {"w": "majority", "j": True}}}
        for table, count in ((ACCOUNTS, 2), (PRODUCTS, ITEMS)):
            commands[f"read {table}"] = {"find": table, "filter": {"_id": {"$in": [self.ANY] * count}}, "singleBatch": True,
                                         "startTransaction": True, "readConcern": {"level": "snapshot"}}
            commands[f"set {table}"] = {"update": table, "updates": [{"q": {"_id": self.ANY}, "u": {"$set": {"value": self.ANY}}}]}
        messages = {name: mongo.message(command | session, "admin" if name == "commit" else mongo.DATABASE) for name, command in commands.items()}
        self.templates = {name: message.replace(b"%", b"%%").replace(b"????", b"%b") for name, message in messages.items()}

    def execute(self, name: str, *values: int) -> bytes:
        return self.templates[name] % (*map(INT32.pack, values), INT32.pack(self.number))

    def encode(self, statements: list[Statement], begins: bool) -> bytes:
        self.number, self.due = self.number + begins, len(statements)
        return self.statements(statements)

    def decode(self, data: bytes) -> dict[int, int] | None:
        data = self.input = self.input + data
        at = count = 0
        while at + 4 <= len(data):
            at, count = at + INT32.unpack_from(data, at)[0], count + 1
        if count < self.due or at != len(data):
            return None
        self.input = b""
        if b"errmsg\0" in data:
            raise Conflict if data.count(b"errmsg\0") == data.count(b"TransientTransactionError") else OSError(f"MongoDB: {data!r}")
        return {INT32.unpack(key)[0]: INT32.unpack(value)[0] for key, value in self.ROW.findall(data)}
