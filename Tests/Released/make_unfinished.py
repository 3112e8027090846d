#!/usr/bin/env python3
"""Writes the two nodes that check_unfinished.py describes: make_unfinished.py BINARY_OF_1.1.0 ARCHIVE"""
import sys
import tempfile
from pathlib import Path

from make_data import archive_nodes

import node as nodes
import wire
from check_unfinished import ADMIN, AS_ADMIN, PHASES, SOURCE, TARGET, login
from features.moves import PORTS
from node import Node, tool

#: The requests of a mover in 1.1.0.
MOVE_OUT, MOVE_IN = 0x58, 0x59


def ask(node: Node, kind: int, payload: dict) -> dict:
    with wire.Wire(node.port, client="make_data", **ADMIN) as link:
        return link.ask(kind, payload)


def insert(node: Node, place: str, key: object) -> None:
    ask(node, wire.CREATE, {**wire.named(place), "data": {"_id": key}})


class Mover:
    """A mover of 1.1.0 that has begun on the source, and takes one step at a time."""

    def __init__(self, source: Node, target: Node, database: str) -> None:
        self.source, self.target, self.database, self.known = source, target, database, {}
        self.begun = self.out("begin", cluster=[f"127.0.0.1:{target.port}"])
        self.known["ticket"] = self.begun["placement"]["ticket"]

    def step(self, node: Node, kind: int, step: str, entries: bytes | None = None, **arguments: object) -> dict:
        return ask(node, kind, {"database": self.database, "step": step, "arguments": self.known | arguments, "entries": entries})

    def out(self, step: str, **arguments: object) -> dict:
        return self.step(self.source, MOVE_OUT, step, **arguments)

    def into(self, step: str, entries: bytes | None = None, **arguments: object) -> dict:
        return self.step(self.target, MOVE_IN, step, entries, **arguments)

    def copy(self, collection_count: int = 2) -> "Mover":
        self.into("begin", source=self.begun["placement"], cluster=[f"127.0.0.1:{self.source.port}"])
        described, empty = self.out("schema"), {"names": [], "key": b""}
        self.schema, self.known["digest"] = described["schema"], described["digest"]
        start = {"position": self.begun["position"], "offset": 0, "consistent": 0, "copied": 0, "uncopied": empty, "unverified": empty}
        self.progress = self.into("schema", schema=self.schema, progress=start, restarts=True)["progress"]
        for _ in range(collection_count):
            first, *rest = self.progress["uncopied"]["names"]
            chunk = self.out("scan", collection=first, after=b"")
            self.progress |= {"uncopied": {"names": rest, "key": b""}, "unverified": empty}
            self.into("write", chunk["entries"], staged=0, progress=self.progress)
        return self

    def ready(self) -> "Mover":
        fenced = self.out("fence")
        chunk = self.out("log", position=self.progress["position"], offset=self.progress["offset"])
        self.progress |= {"position": chunk["position"], "offset": chunk["offset"]}
        self.into("write", chunk["entries"], staged=0, progress=self.progress)
        self.readied = self.into("ready", schema=self.schema, fence=fenced["lsn"], consumers=fenced["consumers"])
        return self

    def release(self) -> str:
        """Returns the secret that makes the target the owner."""
        return self.out("release", target=self.readied["placement"], position=self.readied["position"])["placement"]["peer_secret"]


def add_user(node: Node, name: str, database: str) -> None:
    ask(node, wire.CREATE_USER, {**login(name), "role": "write", "databases": {database: "write"}})


def add_names(source: Node) -> None:
    """Grants and consumers of names that have had, or will have, another database."""
    for database in ("dropped", "reused"):
        insert(source, f"{database}/orders", "first")
        add_user(source, f"first_of_{database}", database)
        ask(source, wire.CREATE_CONSUMER, {"database": database, "name": "billing"})
        insert(source, f"{database}/orders", "secret")
        ask(source, wire.DROP_DATABASE, {"database": database})
    insert(source, "reused/orders", "second")
    add_user(source, "second_of_reused", "reused")
    add_user(source, "planner", "future")


def phases(node: Node) -> dict[str, str | None]:
    found = {name: ask(node, MOVE_OUT, {"database": name, "step": "status"})["placement"] for name in PHASES}
    return {name: placement and placement["phase"] for name, placement in found.items()}


def main(binary: str, out: Path) -> None:
    def move(*arguments: str) -> None:
        done = tool(binary, "move", *arguments, **AS_ADMIN)
        assert done.returncode == 0, done.stderr

    with tempfile.TemporaryDirectory() as work, nodes.lock_ports(PORTS):
        folder = Path(work) / out.name.removesuffix(".tar.gz")
        folder.mkdir()
        with Node(binary, folder / "source", port=PORTS[0]) as source, Node(binary, folder / "target", port=PORTS[1]) as target:
            for running in (source, target):
                with wire.Wire(running.port, client="make_data") as link:
                    link.ask(wire.CREATE_USER, {**ADMIN, "role": "admin"})
            add_names(source)
            for database in PHASES:
                insert(source, f"{database}/notes", "note")
                insert(source, f"{database}/orders", 1)
                add_user(source, f"user_of_{database}", database)
                ask(source, wire.CREATE_CONSUMER, {"database": database, "name": "billing"})
                insert(source, f"{database}/orders", 2)
            for database in ("moved", "returned", "returning"):
                move(database, "--host", SOURCE, "--to", TARGET)
                insert(target, f"{database}/orders", 3)
            move("returned", "--host", TARGET, "--to", SOURCE)
            Mover(target, source, "returning").copy(1)
            Mover(source, target, "begun")
            Mover(source, target, "copying").copy(1)
            Mover(source, target, "aborted").copy().out("abort")
            Mover(source, target, "lapsed").copy().ready()
            # This waits until the fence has lapsed.
            for database in ("lapsed", "begun", "copying", "aborted"):
                insert(source, f"{database}/orders", 3)
            movers = {database: Mover(source, target, database).copy() for database in ("fenced", "ready", "released", "adopted")}
            for database in movers:
                insert(source, f"{database}/orders", 3)
            # A fence lasts two seconds, and a source that reaches its target completes a release.
            movers["fenced"].out("fence")
            for database in ("ready", "released", "adopted"):
                movers[database].ready()
            target.kill()
            secrets = {database: movers[database].release() for database in ("released", "adopted")}
            assert phases(source) == {name: pair[0] for name, pair in PHASES.items()}
            source.kill()
        with Node(binary, folder / "target", port=PORTS[1]) as target:
            ask(target, wire.ADOPT_DATABASE, {"database": "adopted", "secret": secrets["adopted"]})
            assert phases(target) == {name: pair[1] for name, pair in PHASES.items()}
            assert target.stop() == 0
        archive_nodes(folder, out.parent)


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]).resolve())
