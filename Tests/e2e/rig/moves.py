"""Moves between nodes or clusters, by the tool or one step at a time."""
import json

from . import wire
from .node import tool
from .waiting import wait_until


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
        placement = link.ok(wire.MOVE_STATUS, database=database).get("placement")
    return placement and placement["phase"]


def image(link: wire.Wire, database: str = "shop") -> dict:
    """All that clients can see of a database, without what belongs to one cluster."""
    def of(name: str) -> dict:
        names = {"database": database, "collection": name}
        documents, page = [], {}
        while chunk := link.ok(wire.QUERY, names, sort={"_id": 1}, limit=500, include_vector=True, **page):
            documents += chunk
            page = {"filters": {"_id": {"$gt": chunk[-1]["_id"]}}}
        volatile = ("entries", "bytes", "disk_bytes", "uses", "last_used", "created_at", "segments", "recall")
        indexes = [{key: value for key, value in index.items() if key not in volatile} for index in link.ok(wire.LIST_INDEXES, names)["indexes"]]
        return {"documents": documents, "options": link.ok(wire.DESCRIBE_COLLECTION, names), "indexes": sorted(indexes, key=lambda each: each["name"]),
                "channels": link.ok(wire.LIST_CHANNELS, names)["channels"]}
    return {name: of(name) for name in link.ok(wire.LIST_COLLECTIONS, database=database)["collections"]}


class Steps:
    """A mover that a test drives. It is written from docs/internals/moves.md."""

    ON_TARGET = range(wire.MOVE_IN_CHECK, wire.MOVE_IN_READY + 1)
    WITH_DIGEST = (wire.MOVE_OUT_SCAN, wire.MOVE_OUT_LOG, wire.MOVE_OUT_FENCE, wire.MOVE_OUT_RELEASE)
    WITH_TICKET = (*WITH_DIGEST, wire.MOVE_OUT_SCHEMA, wire.MOVE_CONFIRM, *range(wire.MOVE_IN_SCHEMA, wire.MOVE_IN_READY + 1))

    def __init__(self, source, target, database: str = "shop"):
        self.source, self.target, self.database = source, target, database
        begun = self.ok(wire.MOVE_OUT_BEGIN, cluster=[address(target)])
        self.ticket, self.begun = begun["placement"]["ticket"], begun["placement"]
        stored = self.ok(wire.MOVE_IN_BEGIN, source=begun["placement"], cluster=[address(source)]).get("progress")
        start = {"id": 0, "key": b""}
        self.progress = stored or {"position": begun["position"], "part": 0, "consistent": 0, "copied": 0, "copying": start, "verifying": start, "end": 0}
        self.restarts = stored is None

    def ask(self, kind: int, **fields) -> wire.Answer:
        """Sends a step to the cluster that it is for, with the ticket and the digest if it takes them."""
        known = {"ticket": self.ticket} if kind in self.WITH_TICKET else {}
        known |= {"digest": self.digest} if kind in self.WITH_DIGEST else {}
        with (self.target if kind in self.ON_TARGET else self.source).wire() as link:
            return link.ask(kind, {"database": self.database, "w": "majority"} | known | fields)

    def ok(self, kind: int, **fields) -> dict:
        response = self.ask(kind, **fields)
        assert response.type == wire.SUCCESS, response.value
        return response.value

    def send_schema(self) -> "Steps":
        """The schema must fit one page."""
        page = self.ok(wire.MOVE_OUT_SCHEMA, first=0, max_bytes=1 << 20)
        self.schema, self.digest = {name: page[name] for name in ("header", "collections")}, page["digest"]
        applied = self.ok(wire.MOVE_IN_SCHEMA, **self.schema, progress=self.progress, restarts=self.restarts)
        self.progress, self.ids, self.restarts = applied["progress"], applied["ids"], False
        return self

    def copy(self) -> "Steps":
        """Copies the documents, and takes them as verified."""
        self.send_schema()
        done = {"id": self.progress["end"], "key": b""}
        while (cursor := self.progress["copying"]) != done:
            rest = sorted(each for each in self.ids if each >= cursor["id"])
            chunk = self.ok(wire.MOVE_OUT_SCAN, places=[self.ids.index(each) + 1 for each in rest], after_key=cursor["key"])
            rest = rest[chunk["finished"]:]
            self.progress |= {"copying": {"id": rest[0], "key": chunk["last_key"]} if rest else done, "verifying": done}
            self.write(chunk["entries"])
        return self

    def write(self, entries: bytes) -> None:
        self.ok(wire.MOVE_IN_WRITE, entries=entries, staged=0, progress=self.progress)

    def follow(self, **fields) -> "Steps":
        chunk = self.ok(wire.MOVE_OUT_LOG, position=self.progress["position"], part=self.progress["part"], **fields)
        self.progress |= {"position": chunk["position"], "part": chunk["part"]}
        self.write(chunk["entries"])
        return self

    def build_indexes(self) -> "Steps":
        wait_until(lambda: self.ok(wire.MOVE_IN_INDEXES)["pending"] == 0, "the indexes")
        return self

    def fence(self) -> "Steps":
        self.fenced = self.ok(wire.MOVE_OUT_FENCE)
        return self

    def ready(self) -> "Steps":
        self.follow().build_indexes()
        self.readied = self.ok(wire.MOVE_IN_READY, fence=self.fenced["lsn"], consumers=self.fenced["consumers"])
        return self

    def try_release(self) -> wire.Answer:
        return self.ask(wire.MOVE_OUT_RELEASE, target=self.readied["placement"], position=self.readied["position"])

    def release(self) -> "Steps":
        response = self.try_release()
        assert response.type == wire.SUCCESS, response.value
        self.released = response.value["placement"]
        return self

    def adopt(self) -> "Steps":
        with self.target.wire() as link:
            link.ok(wire.ADOPT_DATABASE, database=self.database, secret=self.released["peer_secret"])
        self.ok(wire.MOVE_CONFIRM)
        return self
