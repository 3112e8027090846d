"""Moves between nodes or clusters, by the tool or one step at a time."""
import json

from . import wire
from .node import tool


def address(node) -> str:
    return f"127.0.0.1:{node.port}"


def run_move(source, *arguments: str, database: str = "shop", **options):
    return tool("move", database, "--host", address(source), *arguments, **options)


def move(source, target, *arguments: str, **options) -> dict:
    """Returns the tool's result."""
    done = run_move(source, "--to", address(target), "--json", *arguments, **options)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def phase(node, database: str = "shop") -> str | None:
    with node.wire() as link:
        placement = link.ok(wire.MOVE_OUT, database=database, step="status")["placement"]
    return placement and placement["phase"]


def image(link: wire.Wire, database: str = "shop") -> dict:
    """All that clients can see of a database, without what belongs to one cluster."""
    def of(name: str) -> dict:
        names = {"database": database, "collection": name}
        documents, page = [], {}
        while chunk := link.ok(wire.QUERY, names, sort={"_id": 1}, limit=500, include_vector=True, **page):
            documents += chunk
            page = {"filters": {"_id": {"$gt": chunk[-1]["_id"]}}}
        volatile = ("entries", "bytes", "uses", "last_used", "created_at", "segments", "recall")
        indexes = [{key: value for key, value in index.items() if key not in volatile} for index in link.ok(wire.LIST_INDEXES, names)["indexes"]]
        return {"documents": documents, "options": link.ok(wire.DESCRIBE_COLLECTION, names), "indexes": sorted(indexes, key=lambda each: each["name"]),
                "channels": link.ok(wire.LIST_CHANNELS, names)["channels"]}
    return {name: of(name) for name in link.ok(wire.LIST_COLLECTIONS, database=database)["collections"]}


class Steps:
    """A mover that a test drives. It is written from docs/internals/moves.md."""

    def __init__(self, source, target, database: str = "shop"):
        self.source, self.target, self.database = source, target, database
        begun = self.out("begin", cluster=[address(target)])
        self.ticket, self.begun = begun["placement"]["ticket"], begun["placement"]
        stored = self.into("begin", source=begun["placement"], cluster=[address(source)])["progress"]
        queue = {"names": [], "key": b""}
        self.progress = stored or {"position": begun["position"], "offset": 0, "consistent": 0, "copied": 0, "uncopied": queue, "unverified": queue}
        self.restarts = stored is None

    def ask(self, kind: int, step: str, entries: bytes | None = None, **arguments) -> wire.Answer:
        with (self.source if kind == wire.MOVE_OUT else self.target).wire() as link:
            known = {name: getattr(self, name, None) for name in ("ticket", "digest")}
            return link.ask(kind, {"database": self.database, "step": step, "arguments": known | arguments, "entries": entries, "w": "majority"})

    def out(self, step: str, **arguments) -> dict:
        response = self.ask(wire.MOVE_OUT, step, **arguments)
        assert response.type == wire.SUCCESS, response.value
        return response.value

    def into(self, step: str, entries: bytes | None = None, **arguments) -> dict:
        response = self.ask(wire.MOVE_IN, step, entries, **arguments)
        assert response.type == wire.SUCCESS, response.value
        return response.value

    def copy(self) -> "Steps":
        described = self.out("schema")
        self.schema, self.digest = described["schema"], described["digest"]
        self.progress = self.into("schema", schema=self.schema, progress=self.progress, restarts=self.restarts)["progress"]
        self.restarts = False
        while (queue := self.progress["uncopied"])["names"]:
            chunk = self.out("scan", collection=queue["names"][0], after=queue["key"])
            self.progress["uncopied"] = {"names": queue["names"][chunk["next"] is None:], "key": chunk["next"] or b""}
            self.progress["unverified"] = {"names": [], "key": b""}
            self.into("write", chunk["entries"], staged=0, progress=self.progress)
        return self

    def follow(self) -> "Steps":
        chunk = self.out("log", position=self.progress["position"], offset=self.progress["offset"])
        self.progress |= {"position": chunk["position"], "offset": chunk["offset"]}
        self.into("write", chunk["entries"], staged=0, progress=self.progress)
        return self

    def fence(self) -> "Steps":
        self.fenced = self.out("fence")
        return self

    def ready(self) -> "Steps":
        self.follow()
        self.readied = self.into("ready", schema=self.schema, fence=self.fenced["lsn"], consumers=self.fenced["consumers"])
        return self

    def try_release(self) -> wire.Answer:
        return self.ask(wire.MOVE_OUT, "release", target=self.readied["placement"], position=self.readied["position"])

    def release(self) -> "Steps":
        response = self.try_release()
        assert response.type == wire.SUCCESS, response.value
        self.released = response.value["placement"]
        return self

    def adopt(self) -> "Steps":
        with self.target.wire() as link:
            link.ok(wire.ADOPT_DATABASE, database=self.database, secret=self.released["peer_secret"])
        self.out("confirm")
        return self
