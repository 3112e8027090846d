"""NexaDB, launched by the end-to-end rig. By default a write is synced before its response."""

import contextlib
from pathlib import Path
from typing import Any, BinaryIO, Self

import msgpack
from runner import Bench, execute

from rig import node as rig_node
from rig import wire
from rig.ports import free_ports

from .server import DocumentServer, Exchange, Greeting, Link, Request, Route, read

PLAIN: Greeting = (1, wire.request(wire.CONNECT, {"dialect": "plain"}))
#: The fields that a node adds to each document.
ADDED = ("_created_at", "_updated_at")
KINDS = {"get": wire.READ, "update": wire.UPDATE, "find": wire.QUERY, "count": wire.COUNT, "aggregate": wire.AGGREGATE,
         "insert": wire.BATCH_WRITE}


def frame(kind: int, **fields: object) -> bytes:
    return wire.request(kind, fields)


class Nexa(DocumentServer):
    title, protocol, log_directory = "NexaDB", "nexa", "wal"

    def __init__(self, bench: Bench, *flags: object, program: str | None = None, mebibytes: int = 0, **settings: Any) -> None:
        """The server that is named "baseline" runs the program of --baseline."""
        super().__init__(bench, **settings)
        flags = ("--port", self.port, "--request-timeout", "600s", *(["--memory", f"{mebibytes}MiB"] if mebibytes else []), *flags,
                 *(["--tls-cert", self.tls.certificate, "--tls-key", self.tls.certificate_key] if self.tls else []))
        binary = program or (bench.options.baseline if self.name == "baseline" else bench.options.nexadb)
        self.node = rig_node.Node(self.directory, *map(str, flags), wrapper=self.launcher, output=self.log_path, binary=binary)
        self.start()

    def start(self) -> None:
        self.node.spawn()
        self.process = self.node.process

        def ports() -> tuple[int, int] | None:
            return next(filter(None, map(rig_node.ports_of, self.node.output().splitlines())), None)
        self.wait_until(ports, "its ports")
        self.node.port, self.node.admin_port = ports()

    @property
    def http_port(self) -> int:
        return self.node.http_port

    def tool(self, *arguments: object, **settings: Any) -> str:
        """Runs a subcommand against this node."""
        return execute(self.node.binary, *arguments, "--port", self.port, **settings)

    # Requests

    @staticmethod
    def receive(stream: BinaryIO) -> Any:
        _, _, kind, _, length = wire.HEADER.unpack(read(stream, wire.HEADER.size))
        value = msgpack.unpackb(read(stream, length))
        if kind != wire.SUCCESS:
            raise OSError(f"NexaDB returned {wire.NAMES.get(kind)} {value}")
        return value

    def log_in(self, exchange: Exchange) -> None:
        exchange(frame(wire.CONNECT, username=self.credentials[0], password=self.credentials[1], dialect="plain"))

    def bind(self, collections: list[str], *features: str) -> tuple[Greeting, list[int]]:
        """The greeting of the compact form, and the numbers that it gives to the collections."""
        connect = frame(wire.CONNECT, dialect="plain", features=["compact", *features])
        greeting = 1 + len(collections), connect + b"".join(frame(wire.BIND, collection=name) for name in collections)
        with Link(self, greeting) as link:
            assert "compact" in link.greeted[0]["features"], link.greeted
            return greeting, link.greeted[1:]

    def call(self, kind: int, **fields: object) -> Any:
        return self.send(frame(kind, **fields))[0]

    def encode(self, request: Request) -> bytes:
        kind = KINDS[request.verb]
        fields = {{"filter": "filters", "update": "updates"}.get(name, name): value for name, value in request.arguments.items()}
        if kind == wire.UPDATE:
            fields["return"] = "id"
        elif kind == wire.BATCH_WRITE and len(fields["documents"]) == 1:
            kind, fields["data"] = wire.CREATE, fields.pop("documents")[0]
        elif kind == wire.AGGREGATE and fields["pipeline"][-1].keys() & {"$out", "$merge"}:
            kind = wire.MATERIALIZE
        return frame(kind, collection=request.collection, **fields)

    def ask(self, request: Request) -> Any:
        response, = self.send(self.encode(request))
        return response["count"] if request.verb == "count" else [response] if request.verb == "get" else response

    def create_index(self, collection: str, keys: object, **options: object) -> None:
        """Waits until it is ready: a request that times out returns the state, and is repeated."""
        while (state := self.call(wire.CREATE_INDEX, collection=collection, keys=keys, **options)["state"]) != "ready":
            if state == "failed":
                raise OSError(f"NexaDB: an index failed: {self.call(wire.LIST_INDEXES, collection=collection)}")

    def status(self) -> dict[str, Any]:
        return self.call(wire.STATUS)

    def table_file_bytes(self) -> int:
        """Includes files that are deleted but still open, since they occupy the disk."""
        tables = (self.directory / "sst").resolve()
        sizes = {}
        for path in [*tables.glob("*"), *Path(f"/proc/{self.pid}/fd").iterdir()]:
            with contextlib.suppress(FileNotFoundError):
                if path.parent == tables or path.readlink().parent == tables:
                    status = path.stat()
                    sizes[status.st_ino] = status.st_size
        return sum(sizes.values())

    def used_table_bytes(self) -> int:
        return sum(self.status()["engine"]["level_bytes"])

    # Replication

    @classmethod
    def member(cls, bench: Bench, number: int, leader_port: int, *flags: object, prefix: str = "", **settings: Any) -> Self:
        """Member 1 leads. `prefix` tells the files of several clusters apart."""
        follow = ["--follow", f"127.0.0.1:{leader_port}"] if number > 1 else []
        return cls(bench, "--node-name", f"n{number}", *follow, *flags, name=f"{prefix}n{number}", **settings)

    @classmethod
    def cluster(cls, bench: Bench, count: int, *flags: object, route: Route = list, **settings: Any) -> list[Self]:
        """Voting members, the leader first."""
        ports = free_ports(count)
        routed = route(ports)
        members = ",".join(f"n{number}=127.0.0.1:{port}" for number, port in enumerate(routed, 1))
        nodes = [cls.member(bench, number, routed[0], "--members", members, "--advertise", f"127.0.0.1:{public}", *flags, port=port, **settings)
                 for number, (port, public) in enumerate(zip(ports, routed, strict=True), 1)]
        nodes[0].wait_for_followers(count - 1)
        return nodes

    def wait_for_followers(self, count: int) -> None:
        def has_them() -> bool:
            status = self.status()
            return status.get("role_in_cluster") == "leader" and len(status["replication"]["followers"]) == count
        self.wait_until(has_them, f"{count} followers")

    def default_write_concern(self) -> str:
        """Releases without the setting use 1."""
        return str(self.status().get("default_write_concern", 1))

    def written_position(self) -> int:
        return self.status()["engine"]["durable_lsn"]

    def applied_position(self) -> int:
        status = self.status()
        return status["engine"]["visible_lsn"] if status.get("replication", {}).get("leader") is not None else -1
