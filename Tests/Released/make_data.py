#!/usr/bin/env python3
"""Writes the archives and content.json of a new release with its binary: make_data.py BIN FOLDER.

One store lives through four stages: "first"
and "second" end with a backup, "stopped" with SIGTERM, "killed" with SIGKILL. Beside each write `Store` notes what must come back.
"""
import json
import os
import random
import re
import shutil
import struct
import subprocess
import sys
import tempfile
import textwrap
import time
from pathlib import Path

import make_indexed
import node as nodes
import wire
from features import archive as wal_archive
from features import moves, pages, tenants, text
from node import Node, tool
from wire import Raw, pack

ANN = {"username": "ann", "password": "released ann 1"}
USERS = {  # name: password, role, databases
    "wil": ("released wil 2", "write", {}),
    "rea": ("released r\u00e9a 3", "read", {}),
    "rep": ("released rep 4", "replication", {}),
    "con": ("released con 5", "write", {"shop": "write", "archive": "read"}),
}
WORDS = "anchor basin cedar delta ember fjord glade harbor inlet jetty knoll lagoon marsh notch oasis prairie quay ridge summit tarn".split()
#: The paths of the containers in content.json that have a line per item.
MULTILINE = re.compile(r"|/(users|repeats|indexed|pages|changes(/events)?|archives(/[^/]+)?|(tenants|moves)(/[^/]+)?"
                       r"|stages(/item(/collections)?)?)")


class Store:
    """A connection that writes, and the content that follows from its writes."""

    def __init__(self):
        self.databases: set[str] = {"default"}
        self.collections: dict[str, dict[str, dict]] = {}
        self.dimensions = {"shop/vectors": 8}
        self.repeats: list[dict] = []
        self.stages: list[dict] = []
        self.known: dict[str, dict[str, str]] = {}
        self.counter = 0

    def connect(self, port: int):
        self.link = wire.Wire(port, features=["op_id", "token"], **ANN)

    def write(self, kind: int, payload: dict, remembered: bool = False) -> dict:
        """Sends a write; one with an op_id is noted with its answer, which a repeat must get again."""
        if remembered:
            self.counter += 1
            payload = {**payload, "op_id": bytes(range(16)) + self.counter.to_bytes(8, "big")}
        answer = self.link.ask(kind, payload)
        if remembered:
            self.repeats.append({"stage": len(self.stages), "type": kind, "payload": pack(payload).hex(), "answer": wire.text(answer)})
        return answer

    def documents(self, place: str) -> dict[str, dict]:
        self.databases.add(place.split("/")[0])
        return self.collections.setdefault(place, {})

    def create(self, place: str, document: dict, **options) -> str:
        answer = self.write(wire.CREATE, {**wire.named(place), "data": document}, **options)
        self.documents(place)[answer["document_id"]] = {name: value for name, value in document.items() if name != "_id"}
        return answer["document_id"]

    def update(self, place: str, key: str, fields: dict, **options):
        self.write(wire.UPDATE, {**wire.named(place), "key": key, "updates": fields}, **options)
        self.documents(place)[key].update(fields)

    def delete(self, place: str, key: str, **options):
        self.write(wire.DELETE, {**wire.named(place), "key": key}, **options)
        del self.documents(place)[key]

    def batch(self, place: str, operations: list[dict], remembered: bool = False, **fields):
        """Operations that all succeed, but for creates of keys that exist where the batch is not atomic."""
        self.write(wire.BATCH_WRITE, {**wire.named(place), "operations": operations, **fields}, remembered)
        found = self.documents(place)
        for operation in operations:
            data = {name: value for name, value in operation.get("data", {}).items() if name != "_id"}
            key = operation.get("key") or operation["data"]["_id"]
            match operation["op"]:
                case "create":
                    found.setdefault(key, data)
                case "put":
                    found[key] = data
                case "update":
                    found[key].update(operation["updates"])
                case "delete":
                    del found[key]

    def declare(self, place: str, **options):
        self.write(wire.CREATE_COLLECTION, wire.named(place), **options)
        self.documents(place)

    def declare_vectors(self, place: str, dimensions: int, marker: bool):
        """A collection whose vectors have so many numbers, declared by the request or by a marker document."""
        if marker:
            self.write(wire.CREATE, {**wire.named(place), "data": {"_collection_init": True, "_vector_dimensions": dimensions}})
        else:
            self.write(wire.CREATE_COLLECTION, {**wire.named(place), "dimensions": dimensions})
        self.documents(place)
        self.dimensions[place] = dimensions

    def drop(self, place: str, **options):
        self.write(wire.DROP_COLLECTION, wire.named(place), **options)
        del self.collections[place]

    def end_stage(self, name: str):
        """Notes what changed since the stage before. The server's own fields are known from its answers alone."""
        changed: dict[str, dict | None] = {place: None for place in self.known if place not in self.collections}
        known = {}
        for place, documents in self.collections.items():
            known[place] = {key: wire.document_text(wire.unpack(pack(value))) for key, value in documents.items()}
            before = self.known.get(place)
            if known[place] == before:
                continue
            differing = {key: value for key, value in known[place].items() if (before or {}).get(key) != value}
            gone = dict.fromkeys(key for key in before or {} if key not in known[place])
            changed[place] = {"server_fields": wire.server_fields(self.link.documents(**wire.named(place), rev=True)), "documents": {**differing, **gone}}
        self.stages.append({"name": name, "databases": sorted(self.databases), "collections": changed})
        self.known = known


def value_documents() -> dict[str, dict]:
    """Every type of MessagePack, at the borders of its encodings and in longer ones than it needs."""
    single = [Raw(b"\xca" + struct.pack(">f", number)) for number in (0.0, -0.0, 0.1, 3.4e38, float("inf"))]
    single.append(Raw(bytes.fromhex("ca7fc00001")))
    double = [0.0, -0.0, 0.1, 5e-324, 1.7976931348623157e308, float("inf"), float("-inf"), Raw(bytes.fromhex("cb7ff8000000000123"))]
    powers = [7, 8, 16, 31, 32, 53, 63]
    large = "".join(f"{number} {WORDS[number * 7 % len(WORDS)]}, " for number in range(20_000))[:200_000]
    noise = random.Random(7).randbytes(20_000)
    nested = 1
    for level in range(90):
        nested = [nested] if level % 2 else {"in": nested}
    return {
        "nothing": {},
        "simple": {"nil": None, "yes": True, "no": False},
        "integers": {"up": [0, 127, 128] + [2 ** power + more for power in powers for more in (-1, 0, 1)] + [2 ** 64 - 1],
                     "down": [-1, -32, -33, -128, -129, -2 ** 15, -2 ** 15 - 1, -2 ** 31, -2 ** 31 - 1, -2 ** 63],
                     "long": [Raw(bytes.fromhex(code)) for code in ("cc05", "cd0005", "ce00000005", "cf0000000000000005", "d3fffffffffffffffb")]},
        "floats": {"double": double, "single": single},
        "texts": {f"of {length}": "\u00e9" + "x" * (length - 2) if length > 1 else "x" * length for length in (0, 1, 31, 32, 255, 256, 65_535, 65_536)}
        | {"odd": "\x00\t\n\u007f \u202e \ufeff \U0001f98a e\u0301", "long": Raw(bytes.fromhex("db0000000161"))},
        "binary": {f"of {length}": bytes(number % 251 for number in range(length)) for length in (0, 1, 255, 256, 65_536)},
        "extensions": {f"{kind} of {length}": Raw(wire.msgpack.packb(wire.msgpack.ExtType(kind, bytes(length))))
                       for kind, length in ((0, 1), (1, 2), (5, 4), (77, 8), (126, 16), (127, 3), (2, 0), (3, 300), (4, 70_000))}
        | {"negative": Raw(bytes.fromhex("d48001"))},
        "times": {"32": Raw(bytes.fromhex("d6ff6921ca86")), "64": Raw(bytes.fromhex("d7ff8e16fa006921ca86")),
                  "96": Raw(bytes.fromhex("c70cff3b9ac9ffffffffff00000000"))},
        "containers": {"list": [], "map": {}, "lists": [[], [[]], {"": []}], "of 16": list(range(16)), "of 70,000": [1] * 70_000,
                       "names": {f"name {number}": number for number in range(17)}, "odd names": {"": 1, "a.b": 2, "$in": 3, "0": 4},
                       "long": Raw(bytes.fromhex("df00000001a161dd00000001c0"))},
        "nested": {"deep": nested},
        "order": {"zebra": 1, "apple": 2, "10": 3, "9": 4, "Apple": 5},
        "large text": {"text": large},
        "large binary": {"data": noise * 10},
        "own id": {"id": "another", "a": 1},
    }


def bulk_document(number: int) -> dict:
    draw = random.Random(number)
    return {"number": number, "word": draw.choice(WORDS), "price": draw.randrange(100_000) / 100, "tags": draw.sample(WORDS, 3),
            "place": {"row": number // 40, "seat": number % 40}}


def unit(number: int, dimensions: int) -> list[float]:
    """Vectors that differ from one another, of numbers that a float32 holds exactly."""
    return [((number * 31 + index * 17) % 64 - 32) / 32 for index in range(dimensions)]


def first(store: Store, flush):
    for key, document in value_documents().items():
        store.create("default/values", {"_id": key, **document})
    keys = ["a", "7", "007", " ", " before", "two words", "slash/and?query=1&x#y", "..", "dot.dot", "null", "$id", "_id", "\u00e9", "e\u0301",
            "\u65e5\u672c\u8a9e", "\U0001f98a", "\u202eabc", "\x7f", "tab\tand\nline", "A" * 1024, "\u00fc" * 512]
    for number, key in enumerate(keys):
        store.create("default/keys", {"_id": key, "n": number})
    for number in range(5):
        store.create("default/keys", {"made": number})
    for start in range(0, 1000, 200):
        store.batch("archive/events", [{"op": "create", "data": {"_id": f"e{number:05}", **bulk_document(number)}}
                                       for number in range(start, start + 200)])
    flush()
    for number in range(40):
        vector = unit(number, 8)
        store.create("shop/vectors", {"_id": f"v{number}", "vector": struct.pack("<8f", *vector) if number % 2 else vector, "group": number % 4})
    store.declare_vectors("shop/declared", 3, marker=False)
    store.declare_vectors("shop/marked", 5, marker=True)
    store.create("shop/other_vectors", {"_id": "o", "vector": "no vector", "embedding": [0.5, 0.25]})
    for number in range(60):
        store.create("shop/orders", {"_id": f"o{number}", "total": number * 10, "state": "new"})
        store.create("shop/dropped", {"_id": f"d{number}", "n": number})
        store.create("closed/things", {"_id": f"t{number}"})
    flush()
    store.create("shop/remembered", {"_id": "created", "a": 1}, remembered=True)
    store.create("shop/remembered", {"without": "a key"}, remembered=True)
    store.create("shop/remembered", {"_id": "changed", "n": 1})
    store.update("shop/remembered", "changed", {"n": 2}, remembered=True)
    store.update("shop/remembered", "changed", {"n": 3})
    store.create("shop/remembered", {"_id": "deleted", "n": 1})
    store.delete("shop/remembered", "deleted", remembered=True)
    store.create("shop/remembered", {"_id": "deleted", "n": 2})
    store.batch("shop/remembered", [{"op": "create", "data": {"_id": key}} for key in ("b1", "created", "b2")], remembered=True, atomic=False,
                ordered=False)
    store.declare("shop/declared_once", remembered=True)
    store.link.ask(wire.CREATE_DATABASE, {"database": "empty"})
    store.databases.add("empty")
    flush()


def second(store: Store, flush, compact):
    store.drop("shop/dropped", remembered=True)
    store.link.ask(wire.DROP_DATABASE, {"database": "closed"})
    store.databases.remove("closed")
    del store.collections["closed/things"]
    for number in range(0, 60, 3):
        store.update("shop/orders", f"o{number}", {"state": "sent", "sent": {"by": "boat"}})
    for number in range(1, 60, 6):
        store.delete("shop/orders", f"o{number}")
    compact()
    store.batch("archive/events", [{"op": "put", "key": f"e{number:05}", "data": {"replaced": number}} for number in range(0, 1000, 50)]
                + [{"op": "delete", "key": f"e{number:05}"} for number in range(7, 1000, 100)]
                + [{"op": "update", "key": "e00001", "updates": {"word": None, "new": True}}])
    store.create("shop/dropped", {"_id": "d1", "again": True})
    flush()
    store.create("default/keys", {"_id": "between", "n": -1})


def stopped(store: Store):
    """The tail of the log: what no table has yet."""
    store.create("shop/tail", {"_id": "t1", "text": "".join(f"{number:x}" for number in range(50_000))[:200_000]})
    store.create("shop/tail", {"_id": "t2", "n": 1})
    store.update("shop/tail", "t2", {"n": 2}, remembered=True)
    store.batch("shop/tail", [{"op": "create", "data": {"_id": f"b{number}", "n": number}} for number in range(10)]
                + [{"op": "delete", "key": "b3"}, {"op": "put", "key": "b4", "data": {"whole": True}}])
    store.delete("shop/orders", "o2")
    store.drop("shop/declared_once")


def killed(store: Store):
    store.create("shop/tail", {"_id": "t3", "vector": struct.pack("<2f", 1, 2)})
    store.update("default/values", "simple", {"yes": "no longer"})
    store.drop("shop/dropped")
    for number in range(300):
        store.create("default/last", {"_id": f"l{number}", "n": number}, remembered=number == 299)


def archive(name: str, folder: Path, out: Path):
    """As a sparse archive: logs and manifests are longer than what they hold."""
    with tempfile.TemporaryDirectory(dir=folder.parent) as sparse:
        subprocess.run(["cp", "--archive", "--sparse=always", folder, sparse], check=True)
        subprocess.run(["tar", "--create", "--file", out / name, "--sparse", "--owner=0", "--group=0", "--numeric-owner",
                        "--use-compress-program=gzip -9n", "--directory", sparse, folder.name], check=True)


def table_formats(folder: Path) -> set[int]:
    """The versions in the footers of the tables; see docs/reference/formats/sstable.md."""
    return {table.read_bytes()[-120] for table in folder.rglob("*.sst")}


def make_store(binary: str, work: Path, out: Path) -> dict:
    store, data, backups = Store(), work / "data", work / "backup"
    password = {"NEXADB_USER": ANN["username"], "NEXADB_PASSWORD": ANN["password"]}

    def back_up(place: Path, name: str, port: int):
        """A backup makes the node flush its memory into tables."""
        made = tool(binary, "backup", "create", place, "--name", name, "--port", port, **password)
        assert made.returncode == 0, made.stderr

    def flusher(port: int):
        def flush():
            with tempfile.TemporaryDirectory(dir=work) as thrown_away:
                back_up(Path(thrown_away), "x", port)
        return flush

    with Node(binary, data) as running:
        with wire.Wire(running.port, client="make_data") as link:
            keys = {"ann": link.ask(wire.CREATE_USER, {**ANN, "role": "admin"})["api_key"]}
        store.connect(running.port)
        for name, (secret, role, databases) in USERS.items():
            made = store.link.ask(wire.CREATE_USER, {"username": name, "password": "replaced later", "role": role, "databases": databases or None})
            store.link.ask(wire.CHANGE_PASSWORD, {"username": name, "new_password": secret})
            keys[name] = made["api_key"]
        flush = flusher(running.port)
        first(store, flush)
        store.end_stage("first")
        back_up(backups, "first", running.port)
        second(store, flush, lambda: tool(binary, "compact", "--port", running.port, **password))
        store.end_stage("second")
        back_up(backups, "second", running.port)
        with wire.Wire(running.port, **ANN) as watcher:
            token = watcher.ask(wire.SUBSCRIBE_CHANGES, {})["resume_token"]
        stopped(store)
        store.link.ask(wire.UPDATE, {"database": "shop", "collection": "tail", "key": "t2", "updates": {"n": 2}}, flags=wire.TOKEN)
        with wire.Wire(running.port, **ANN) as watcher:
            watcher.ask(wire.SUBSCRIBE_CHANGES, {"resume_after": token})
            events = [watcher.receive()[1] for _ in range(18)]
        store.end_stage("stopped")
        position = store.link.position
        levels = store.link.ask(0x2C, {})["engine"]["level_tables"]
        assert sum(count > 0 for count in levels) >= 2, f"tables in levels {levels}"
        print("tables in levels", levels)
        assert running.stop() == 0
    assert table_formats(data) == table_formats(backups) == {1, 2}
    archive("data.tar.gz", data, out)
    archive("backup.tar.gz", backups, out)
    with Node(binary, data) as running:
        store.connect(running.port)
        killed(store)
        store.end_stage("killed")
        running.kill()
    archive("data-killed.tar.gz", data, out)
    users = {"ann": (ANN["password"], "admin", {}), **USERS}
    return {
        "users": {name: {"password": secret, "role": role, "databases": databases, "api_key": keys[name]}
                  for name, (secret, role, databases) in users.items()},
        "dimensions": store.dimensions, "stages": store.stages, "repeats": store.repeats,
        "changes": {"resume_after": token.hex(), "events": [wire.change(event) for event in events], "end": position},
    }


def create(running: Node, keys: list[str], **options):
    with wire.Wire(running.port, client="make_data") as link:
        for key in keys:
            link.ask(wire.CREATE, {"collection": "shared", "data": {"_id": key}, **options})


def archive_nodes(folder: Path, out: Path):
    for log in folder.glob("*.log"):
        log.unlink()
    archive(f"{folder.name}.tar.gz", folder, out)


def make_cluster(binary: str, work: Path, out: Path) -> dict:
    """n1 leads, writes alone, is replaced by n2 and follows it: what it had written alone lies in its rollback files."""
    folder = work / "cluster"
    folder.mkdir()
    ports = nodes.free_ports(2)

    def member(index: int, *options: str) -> Node:
        return nodes.member(binary, folder / f"n{index + 1}", ports, index, *options)

    with member(0) as old, member(1, "--follow", f"127.0.0.1:{ports[0]}") as follower:
        nodes.wait(old.takes_writes, "a leader")
        create(old, ["both1", "both2"], w="majority", wtimeout_ms=10_000)
        follower.stop()
        create(old, ["alone1", "alone2", "alone3"])
        old.stop()
    with member(1, "--follow", f"127.0.0.1:{ports[0]}") as new:
        nodes.wait(lambda: tool(binary, "promote", f"127.0.0.1:{ports[1]}").returncode == 0, "a new leader")
        create(new, ["after1"])
        with member(0, "--follow", f"127.0.0.1:{ports[1]}") as old:
            create(new, ["after2"], w="majority", wtimeout_ms=20_000)
            nodes.wait(lambda: list((folder / "n1/rollback").glob("*.nxr")), "a rollback file")
            old.stop()
        new.stop()
    archive_nodes(folder, out)
    return {"documents": ["after1", "after2", "both1", "both2"], "cut": ["alone1", "alone2", "alone3"]}


def make_members(binary: str, work: Path, out: Path) -> dict:
    """Two members become three by `cluster add`. The nodes store the addresses, so the ports are fixed."""
    folder, ports = work / "members", [17971, 17972, 17973]
    folder.mkdir()
    with (nodes.lock_ports(ports),
          nodes.grown_member(binary, folder, ports, 0) as leader, nodes.grown_member(binary, folder, ports, 1) as n2,
          nodes.grown_member(binary, folder, ports, 2) as n3):
        nodes.wait(leader.takes_writes, "a leader")
        create(leader, ["before"], w=3, wtimeout_ms=20_000)
        added = tool(binary, "cluster", "add", f"127.0.0.1:{ports[0]}", "--name", "n3", "--address", f"127.0.0.1:{ports[2]}")
        assert added.returncode == 0, added.stderr
        create(leader, ["after"], w=3, wtimeout_ms=20_000)
        for running in (n3, n2, leader):
            assert running.stop() == 0
    archive_nodes(folder, out)
    return {"ports": ports, "documents": ["after", "before"]}


def make_witnessed(binary: str, work: Path, out: Path) -> dict:
    """n2 is killed and n1 commits alone, so the witness's record names n1 as the only voter."""
    folder, ports = work / "witnessed", nodes.free_ports(2)
    folder.mkdir()
    with (nodes.Witness(binary, folder / "witness") as witness,
          nodes.witnessed_member(binary, folder, ports, 0, witness) as leader,
          nodes.witnessed_member(binary, folder, ports, 1, witness) as follower):
        nodes.wait(lambda: "n1 and n2 have everything" in tool(binary, "status", "--port", leader.port).stdout, "two voters")
        create(leader, ["both"], w=2, wtimeout_ms=20_000)
        follower.kill()
        create(leader, ["alone"], w="majority", wtimeout_ms=25_000)
        assert leader.stop() == 0 and witness.stop() == 0
    archive_nodes(folder, out)
    # Magic, version, value, checksum: see WitnessRecords.swift.
    record = (folder / "witness/default.record").read_bytes()
    return {"documents": ["alone", "both"], "version": int.from_bytes(record[8:16], "little"), "value": record[16:-8].hex()}


def content_text(value: object, path: str = "") -> str:
    """Returns JSON with a line per collection or case."""
    if not value or not MULTILINE.fullmatch(path):
        return json.dumps(value)
    if isinstance(value, list):
        brackets, items = "[]", [content_text(item, f"{path}/item") for item in value]
    else:
        brackets, items = "{}", [f"{json.dumps(key)}: {content_text(item, f'{path}/{key}')}"
                                 for key, item in value.items()]
    return "\n".join([brackets[0], textwrap.indent(",\n".join(items), " "), brackets[1]])


def main(binary: str, out: Path):
    work = Path(tempfile.mkdtemp(prefix="released-make-"))
    try:
        content = {"made": time.strftime("%Y-%m-%d", time.gmtime()), **make_store(binary, work, out), "cluster": make_cluster(binary, work, out)}
        content |= {"members": make_members(binary, work, out), "witnessed": make_witnessed(binary, work, out),
                    "indexed": make_indexed.make(binary, work / "indexed")}
        tables = (work / "indexed").rglob("*.sst")
        assert table_formats(work / "indexed") == {2}
        assert any(b"!dictionary.0" in table.read_bytes() for table in tables)
        # The catalog entry of an index of format 2; see docs/reference/formats/documents.md.
        assert any(b"typed_keys" in log.read_bytes() for log in (work / "indexed").rglob("*.wal"))
        archive("indexed.tar.gz", work / "indexed", out)
        content |= {"analyzers": text.fingerprints(binary, work),
                    "archives": wal_archive.make(binary, work / "archives"),
                    "pages": pages.make(binary, work / "pages")}
        archive("archives.tar.gz", work / "archives", out)
        for name, feature in (("tenants", tenants), ("moves", moves)):
            content[name] = feature.make(binary, work / name)
            archive_nodes(work / name, out)
        (out / "content.json").write_text(content_text(content) + "\n")
    finally:
        shutil.rmtree(work)


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]), Path(sys.argv[2]).resolve())
