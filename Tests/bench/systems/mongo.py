"""MongoDB, without a driver: commands are OP_MSG with the BSON of the differential tests."""

import base64
import functools
import hashlib
import hmac
import secrets
import shutil
import struct
from typing import Any, BinaryIO, Self

from runner import Bench

from rig.differential import mongodb as bson

from . import programs
from .server import DocumentServer, Exchange, Request, Route, read

DATABASE = "shop"


def message(command: dict[str, Any], database: str = DATABASE) -> bytes:
    body = bson.encode({**command, "$db": database})
    return struct.pack("<iiiiIB", 21 + len(body), 1, 0, bson.OP_MSG, 0, 0) + body


@functools.cache
def salted_password(password: str, salt: str, iterations: int) -> bytes:
    return hashlib.pbkdf2_hmac("sha256", password.encode(), base64.b64decode(salt), iterations)


class Mongo(DocumentServer):
    """With a cache of `mebibytes`, without diagnostics and without its slow query log. A standalone
    server syncs every write before its response; a replica set has its default write concern."""

    title, protocol, log_directory = "MongoDB", "mongo", "journal"
    MEBIBYTES_MIN = 256

    @staticmethod
    def find(bench: Bench) -> str | None:
        """A release build."""
        return programs.find(bench, "release-mongod")

    @staticmethod
    def find_all(bench: Bench) -> list[str]:
        """Those of --mongod, else the one on the PATH, else both of conda-forge's."""
        found = bench.options.mongod or [*filter(None, [shutil.which("mongod")])]
        found = found or [str(path) for name in ("mongod", "release-mongod") if (path := programs.packaged(bench, name))]
        return found or programs.skip(bench, "mongod") or []

    def __init__(self, bench: Bench, *flags: object, program: str, mebibytes: int, **settings: Any) -> None:
        super().__init__(bench, **settings)
        bench.note(programs.version(program), "versions")
        self.write_concern = {} if "--replSet" in flags else {"writeConcern": {"w": 1, "j": True}}
        if self.tls:
            identity = self.directory.with_suffix(".pem")
            identity.write_text(self.tls.certificate.read_text() + self.tls.certificate_key.read_text())
            flags += ("--tlsMode", "requireTLS", "--tlsCertificateKeyFile", identity, "--tlsCAFile", self.tls.ca,
                      "--tlsAllowConnectionsWithoutCertificates", "--tlsDisabledProtocols", "TLS1_0,TLS1_1,TLS1_2")
        self.spawn(program, "--dbpath", self.directory, "--port", self.port, "--bind_ip", "127.0.0.1", "--nounixsocket", "--quiet",
                   "--wiredTigerCacheSizeGB", mebibytes / 1024, "--slowms", 600_000,
                   "--setParameter", "diagnosticDataCollectionEnabled=false", *flags)
        self.wait_until(lambda: self.admin(hello=1), "connections")
        if self.write_concern and (build := self.admin(buildInfo=1))["debug"]:
            self._prepare_debug_build(build["version"])

    def _prepare_debug_build(self, version: str) -> None:
        """Unlike a release build, a debug build spills every `$group` to disk."""
        try:
            self.admin(setParameter=1, internalQuerySlotBasedExecutionHashAggIncreasedSpilling="never")
            spilling = "is turned off"
        except OSError:
            spilling = "could not be turned off"
        self.bench.note(f"**This MongoDB {version} is a debug build, so the ratios against it overstate NexaDB's lead.** "
                        f"Its forced spilling of `$group` {spilling}.")

    # Requests

    @staticmethod
    def receive(stream: BinaryIO) -> dict[str, Any]:
        value = bson.decode(read(stream, int.from_bytes(read(stream, 21)[:4], "little") - 21))
        if not value["ok"] or value.keys() & {"writeErrors", "writeConcernError"}:
            raise OSError(f"MongoDB returned {value}")
        return value

    def log_in(self, exchange: Exchange) -> None:
        """SCRAM-SHA-256 (RFC 5802 and 7677). The certificate has authenticated the server."""
        user, password = self.credentials
        first = f"n={user},r={secrets.token_hex(16)}"
        started = exchange(message({"saslStart": 1, "mechanism": "SCRAM-SHA-256", "payload": f"n,,{first}".encode(),
                                    "options": {"skipEmptyExchange": True}}, "admin"))
        challenge = started["payload"].decode()
        fields = dict(field.split("=", 1) for field in challenge.split(","))
        key = hmac.digest(salted_password(password, fields["s"], int(fields["i"])), b"Client Key", "sha256")
        final = f"c=biws,r={fields['r']}"
        signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{final}".encode(), "sha256")
        proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True))).decode()
        exchange(message({"saslContinue": 1, "conversationId": started["conversationId"], "payload": f"{final},p={proof}".encode()}, "admin"))

    def call(self, **command: object) -> dict[str, Any]:
        return self.send(message(command))[0]

    def admin(self, **command: object) -> dict[str, Any]:
        return self.send(message(command, "admin"))[0]

    def command(self, request: Request) -> dict[str, Any]:
        verb, given, collection = request
        match verb:
            case "get":
                return {"find": collection, "filter": {"_id": given["key"]}, "limit": 1, "singleBatch": True}
            case "find":
                return {"find": collection, **given, "batchSize": 100_000, "singleBatch": True}
            case "count":
                return {"count": collection, "query": given["filter"]}
            case "aggregate":
                return {"aggregate": collection, **given, "cursor": {"batchSize": 100_000}}
            case "update":
                return {"update": collection, "updates": [{"q": {"_id": given["key"]}, "u": given["update"]}], **self.write_concern}
            case "insert":
                concern = {"writeConcern": {"w": given["w"]}} if "w" in given else self.write_concern
                return {"insert": collection, "documents": given["documents"], **concern}
        raise ValueError(f"unknown verb {verb}")

    def encode(self, request: Request) -> bytes:
        return message(self.command(request))

    def ask(self, request: Request) -> Any:
        response = self.call(**self.command(request))
        return response["cursor"]["firstBatch"] if "cursor" in response else response["n"]

    def create_index(self, collection: str, keys: dict[str, object], **options: object) -> None:
        options = {"partialFilterExpression" if name == "filters" else name: value for name, value in options.items()}
        self.call(createIndexes=collection, indexes=[{"key": keys, "name": "_".join(keys), **options}])

    def checkpoint(self) -> None:
        """What MongoDB does by itself within a minute; it releases old journal files."""
        self.admin(fsync=1)

    # Replication

    @classmethod
    def cluster(cls, bench: Bench, count: int, *flags: object, route: Route = list, is_chained: bool = True, **settings: Any) -> list[Self]:
        """A replica set in which all members vote and only the first can become primary."""
        nodes = [cls(bench, "--replSet", "bench", *flags, name=f"m{number + 1}", **settings) for number in range(count)]
        members = [{"_id": number, "host": f"127.0.0.1:{port}", "priority": int(number == 0)}
                   for number, port in enumerate(route([node.port for node in nodes]))]
        nodes[0].admin(replSetInitiate={"_id": "bench", "members": members, "settings": {"chainingAllowed": is_chained}})
        for node in nodes:
            node.wait_until(lambda: node.admin(hello=1)["isWritablePrimary" if node is nodes[0] else "secondary"], "its role")
        return nodes

    def default_write_concern(self) -> str:
        return str(self.admin(getDefaultRWConcern=1)["defaultWriteConcern"]["w"])

    def applied_position(self) -> int:
        """The primary's time of the last applied write."""
        return self.admin(replSetGetStatus=1)["optimes"]["lastAppliedWallTime"].to_unix_nano()

    written_position = applied_position
