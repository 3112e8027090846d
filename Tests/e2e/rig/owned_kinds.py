"""A probe for each kind of thing that a database owns: it makes one as a client does, and finds it again."""
import os
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from . import wire
from .moves import address, move
from .node import Node
from .tenants import CHANGE_EVENT, PASSWORD, add_user, limit, log_in

MANUAL = Path(__file__).parents[3] / "docs/reference/databases.md"
ROOT = {"NEXADB_USER": "root", "NEXADB_PASSWORD": PASSWORD}


def listed_fates() -> dict[tuple[str, str], str]:
    """The manual's table by kind and operation. OwnedKindTests keeps it equal to the code."""
    table: str = MANUAL.read_text().split("## Operations\n\n")[1].split("\n\n")[0]
    header, _, *rows = ([cell.strip() for cell in line.strip("|").split("|")] for line in table.splitlines())
    return {(row[0], operation): fate for row in rows for operation, fate in zip(header[1:], row[1:], strict=True)}


@dataclass(frozen=True)
class Place:
    """A database's name on one node."""
    node: Node
    name: str

    def link(self, user: str = "root") -> wire.Wire:
        return log_in(self.node, user, database="default", features=["transactions"])

    def ask(self, kind: int, /, **fields: object) -> wire.Answer:
        with self.link() as link:
            return link.ask(kind, {"database": self.name, **fields})

    def ok(self, kind: int, /, **fields: object) -> dict:
        with self.link() as link:
            return link.ok(kind, {"database": self.name, **fields})

    def fill(self, key: str) -> None:
        self.ok(wire.CREATE, collection="orders", data={"_id": key, "n": 1})

    def new_user(self, **fields: object) -> str:
        name: str = "u" + os.urandom(6).hex()
        with self.link() as link:
            add_user(link, name, **fields)
        return name


class Probe:
    def __init__(self, place: Place, origin: Node, held: ExitStack) -> None:
        """Makes the database with one instance. `origin` is another cluster, and `held` ends with the test."""
        self.place, self.origin, self.held = place, origin, held
        self.make_database()
        self.make()

    def make_database(self) -> None:
        self.place.fill("own")

    def make(self) -> None:
        pass

    def is_at(self, place: Place) -> bool | None:
        """None if a client cannot tell."""
        raise NotImplementedError


class Collections(Probe):
    def is_at(self, place: Place) -> bool:
        return place.ask(wire.COUNT, collection="orders", filters={"_id": "own"}).value.get("count") == 1


class Indexes(Probe):
    def make(self) -> None:
        self.place.ok(wire.CREATE_INDEX, collection="orders", keys={"n": 1}, name="own")

    def is_at(self, place: Place) -> bool:
        return any(each["name"] == "own" for each in place.ask(wire.LIST_INDEXES, collection="orders").value.get("indexes", []))


class Channels(Probe):
    def make(self) -> None:
        owner = self.place.ok(wire.OPEN_CHANNEL, collection="orders", name="own")["owner"]
        self.place.ok(wire.CHANNEL_WRITE, collection="orders", name="own", owner=owner, sequence=1, source_offset="17")

    def is_at(self, place: Place) -> bool:
        return place.ask(wire.OPEN_CHANNEL, collection="orders", name="own").value.get("source_offset") == "17"


class Limits(Probe):
    def make(self) -> None:
        self.place.ok(wire.ALTER_DATABASE, limits={"max_streams": 7})

    def is_at(self, place: Place) -> bool:
        return place.ask(wire.GET_DATABASE_STATS).value.get("limits") == {"max_streams": 7}


class Grants(Probe):
    def make(self) -> None:
        self.user: str = self.place.new_user(databases={self.place.name: "read"})

    def is_at(self, place: Place) -> bool:
        with place.node.wire() as link:
            return (link.ask(wire.CONNECT, {"username": self.user, "password": PASSWORD, "dialect": "plain"}).type == wire.SUCCESS
                    and link.ask(wire.COUNT, {"database": place.name, "collection": "orders"}).type == wire.SUCCESS)


class Consumers(Probe):
    def make(self) -> None:
        self.place.ok(wire.CREATE_CONSUMER, name="own")

    def is_at(self, place: Place) -> bool:
        return any(each["name"] == "own" for each in place.ask(wire.LIST_CONSUMERS).value.get("consumers", []))


class Streams(Probe):
    """A token, with an event after it. It is where a user of that database can get the event with it."""

    def make(self) -> None:
        with self.place.link(self.place.new_user(databases={self.place.name: "read"})) as link:
            self.token: bytes = link.ok(wire.SUBSCRIBE_CHANGES, database=self.place.name, collection="orders")["resume_token"]
        self.place.fill("unread")

    def is_at(self, place: Place) -> bool | None:
        last: str = os.urandom(6).hex()
        if place.ask(wire.CREATE, collection="orders", data={"_id": last}).code == "MOVED":
            return None
        with place.link(place.new_user(databases={place.name: "read"})) as link:
            response = link.ask(wire.SUBSCRIBE_CHANGES, {"database": place.name, "collection": "orders", "resume_after": self.token})
            if response.code == "MOVED":
                return response.value["history"] and response.value["cluster"] == [address(self.place.node)]
            key = None
            while response.type in (wire.SUCCESS, CHANGE_EVENT) and key not in ("unread", last):
                response = link.recv()
                key = response.value.get("documentKey", {}).get("_id")
            return key == "unread"


class IdempotencyRecords(Probe):
    def make(self) -> None:
        self.request: dict = {"collection": "orders", "data": {"n": 2}, "op_id": os.urandom(24)}
        self.response: dict = self.place.ok(wire.CREATE, **self.request)

    def is_at(self, place: Place) -> bool:
        return place.ask(wire.CREATE, **self.request).value == self.response


class Leases(Probe):
    def make(self) -> None:
        self.token: bytes = self.place.ok(wire.LEASE_SNAPSHOT)["snapshot"]

    def is_at(self, place: Place) -> bool:
        with place.link() as link:
            listed = [each["database"] for each in link.ok(wire.LIST_OPERATIONS)["operations"] if each["type"] == "SNAPSHOT_LEASE"]
            return place.name in listed and link.ask(wire.BEGIN, {"txn": 1, "read_only": True, "snapshot": self.token}).type == wire.SUCCESS


class Placement(Probe):
    def make_database(self) -> None:
        Place(self.origin, self.place.name).fill("own")
        move(self.origin, self.place.node, database=self.place.name, env=ROOT)
        self.lineage: str = self.place.ok(wire.MOVE_STATUS)["placement"]["lineage"]

    def is_at(self, place: Place) -> bool:
        placement: dict = place.ok(wire.MOVE_STATUS).get("placement") or {}
        return placement.get("lineage") == self.lineage and placement["phase"] == "owner"


class Meters(Probe):
    """One counted connection. It is where it uses up a limit of one."""

    def make(self) -> None:
        with self.place.link() as link:
            limit(link, self.place.name, max_connections=1)
        user: str = self.place.new_user(databases={self.place.name: "read", self.place.name + "_new": "read"})
        self.held.enter_context(self.place.link(user)).ok(wire.COUNT, database=self.place.name, collection="orders")

    def is_at(self, place: Place) -> bool | None:
        if place.ask(wire.ALTER_DATABASE, limits={"max_connections": 1}).code == "MOVED":
            return None
        with place.link(place.new_user(databases={place.name: "read"})) as link:
            return link.ask(wire.COUNT, {"database": place.name, "collection": "orders"}).code == "QUOTA_EXCEEDED"


PROBES: dict[str, type[Probe]] = {
    "collections": Collections, "indexes": Indexes, "channels": Channels, "limits": Limits, "grants": Grants, "consumers": Consumers,
    "streams": Streams, "idempotency records": IdempotencyRecords, "snapshot leases": Leases, "placement": Placement, "meters": Meters}
