#!/usr/bin/env python3
"""Whether a binary opens whole what a released one stored: check_data.py BIN RELEASE, the folder of that release.

Everything is done on copies: folders of a node that was stopped and of one that was killed, two backups, and the nodes of a cluster.
From a19e035b on also a store with indexes, a cluster with changed members, and one with a witness.
From 1f8f6491 on also WAL archives and page tokens.
From 96abe11c on also tenants, moved databases, and members that know their directories.
96abe11c also has a move in each phase.
"""
import contextlib
import json
import os
import shutil
import struct
import sys
import tempfile
from pathlib import Path

import check_indexed
import check_unfinished
import node as nodes
import wire
from features import archive, moves, pages, tenants
from node import Node, Report, extract, tool

if len(sys.argv) != 3:
    sys.exit("use: check_data.py BIN RELEASE")
RELEASE = Path(sys.argv[2]).resolve()
CONTENT = json.loads((RELEASE / "content.json").read_text())
ANN = {"username": "ann", "password": CONTENT["users"]["ann"]["password"]}
AS_ANN = {"NEXADB_USER": "ann", "NEXADB_PASSWORD": ANN["password"]}
STAGES = [stage["name"] for stage in CONTENT["stages"]]


def content_at(stage: str) -> tuple[list[str], dict[str, dict]]:
    """The databases and collections at the end of a stage: all changes up to there, one on the other."""
    collections: dict[str, dict] = {}
    for step in CONTENT["stages"][:STAGES.index(stage) + 1]:
        for place, change in step["collections"].items():
            if change is None:
                del collections[place]
                continue
            documents = {**collections.get(place, {}).get("documents", {}), **change["documents"]}
            collections[place] = {"documents": {key: value for key, value in documents.items() if value is not None},
                                  "server_fields": change["server_fields"]}
    return step["databases"], collections


def check_content(report: Report, link: wire.Wire, stage: str, name: str):
    """Every document of every collection, and nothing else."""
    databases, collections = content_at(stage)
    report.equal(sorted(link.ask(wire.LIST_DATABASES, {})["databases"]), databases, f"{name}: databases")
    for database in databases:
        found = sorted(link.ask(wire.LIST_COLLECTIONS, {"database": database})["collections"])
        expected = sorted(place.split("/")[1] for place in collections if place.startswith(f"{database}/"))
        report.equal(found, expected, f"{name}: collections of {database}")
    for place, expected in collections.items():
        found = link.documents(**wire.named(place), rev=True, include_vector=True)
        texts = {document["_id"]: wire.document_text(document) for document in found}
        wrong = [key for key in {**texts, **expected["documents"]} if texts.get(key) != expected["documents"].get(key)]
        for key in wrong[:3]:
            report.equal(texts.get(key), expected["documents"].get(key), f"{name}: {place} {key!r}")
        report.check(not wrong and len(found) == len(texts), f"{name}: {place} has {len(wrong)} documents that differ")
        report.equal(wire.server_fields(found), expected["server_fields"], f"{name}: {place}, times and revisions")
        report.equal(link.ask(wire.COUNT, wire.named(place))["count"], len(expected["documents"]), f"{name}: {place}, count")
        for key in list(expected["documents"])[::97]:
            document = link.ask(wire.READ, {**wire.named(place), "key": key, "include_vector": True})["document"]
            report.equal(wire.document_text(document), expected["documents"][key], f"{name}: {place}, read of {key!r}")


def check_repeats(report: Report, link: wire.Wire, stage: str, name: str):
    """Writes that came with an op_id are remembered: a repeat gets the first answer and changes nothing (check_content looks later)."""
    for repeat in CONTENT["repeats"]:
        if repeat["stage"] <= STAGES.index(stage):
            _, answer = link.call(repeat["type"], wire.Raw(bytes.fromhex(repeat["payload"])))
            report.equal(wire.text(answer), repeat["answer"], f"{name}: repeat of a write of type {repeat['type']:#04x}")


def check_users(report: Report, link: wire.Wire, port: int, name: str):
    """Who they are, and that their passwords and API keys still open the node, and no other password does."""
    listed = link.ask(wire.LIST_USERS, {})["users"]
    report.equal(sorted(listed), sorted(CONTENT["users"]), f"{name}: users")
    for user, account in CONTENT["users"].items():
        found = listed.get(user, {})
        report.equal((found.get("role"), found.get("database_permissions") or {}), (account["role"], account["databases"]), f"{name}: rights of {user}")
        for login in ({"username": user, "password": account["password"]}, {"api_key": account["api_key"]}):
            try:
                with wire.Wire(port, **login) as own:
                    report.equal((own.hello["username"], own.hello["role"]), (user, account["role"]), f"{name}: log-in of {user}")
                    may_write = account["role"] in ("admin", "write") and not account["databases"]
                    kind, _ = own.call(wire.CREATE, {"collection": "values", "data": {"_id": "simple"}})  # exists, so nothing is written
                    refused = _.get("code") == "FORBIDDEN"
                    report.equal(refused, not may_write, f"{name}: {user} may not write")
            except wire.Refused as error:
                report.check(False, f"{name}: log-in of {user} by {list(login)[-1]}: {error}")
    try:
        with wire.Wire(port, username="ann", password="another"):
            report.check(False, f"{name}: ann came in with a wrong password")
    except wire.Refused as error:
        report.equal(error.code, "UNAUTHENTICATED", f"{name}: wrong password")


def check_vectors(report: Report, link: wire.Wire, name: str):
    """Stored vectors are found by themselves, and the number of their dimensions still holds."""
    place = wire.named("shop/vectors")
    for key in ("v6", "v7"):
        stored = link.ask(wire.READ, {**place, "key": key, "include_vector": True})["document"]["vector"]
        best = link.ask(wire.VECTOR_SEARCH, {**place, "vector": stored, "limit": 1, "metric": "l2"})["results"][0]
        report.equal((best["document_id"], abs(best["similarity"]) < 1e-6), (key, True), f"{name}: vector search for {key}")
    for collection, dimensions in CONTENT["dimensions"].items():
        answer = link.call(wire.CREATE, {**wire.named(collection), "data": {"vector": struct.pack(f"<{dimensions + 1}f", *[1] * (dimensions + 1))}})
        report.equal((answer[0], answer[1].get("code")), (wire.ERROR, "BAD_REQUEST"), f"{name}: a vector of {dimensions + 1} numbers in {collection}")


def check_positions(report: Report, port: int, name: str):
    """Places in the log that programs keep: a resume token of a change stream, and the position of an answer."""
    changes = CONTENT["changes"]
    with wire.Wire(port, **ANN) as link:
        answer = link.call(wire.READ, {**wire.named("shop/tail"), "key": "t2", "after": changes["end"]})[0]
        report.equal(answer, wire.SUCCESS, f"{name}: read after a position")
        link.ask(wire.SUBSCRIBE_CHANGES, {"resume_after": bytes.fromhex(changes["resume_after"])})
        for number, event in enumerate(changes["events"]):
            kind, value = link.receive()
            if not report.equal(wire.change(value) if kind == wire.CHANGE_EVENT else value, event, f"{name}: change {number} behind a token"):
                break


def check_store(report: Report, binary: str, data: Path, stage: str, name: str):
    """Opens a folder, compares all of it, writes, and opens it once more."""
    found = tool(binary, "check", "--quiet", data)
    report.check(found.returncode == 0, f"{name}: nexadb check: {found.stdout[-300:]}{found.stderr[-300:]}")
    mark = {"collection": "values", "data": {"_id": "written by the later version"}}
    with Node(binary, data) as running, wire.Wire(running.port, features=["op_id"], **ANN) as link:
        check_repeats(report, link, stage, name)
        check_content(report, link, stage, name)
        check_users(report, link, running.port, name)
        check_vectors(report, link, name)
        if stage == "stopped":
            check_positions(report, running.port, name)
        link.ask(wire.CREATE, mark)
        report.equal(running.stop(), 0, f"{name}: exit code")
    with Node(binary, data) as running, wire.Wire(running.port, **ANN) as link:
        link.ask(wire.DELETE, {"collection": "values", "key": mark["data"]["_id"]})
        check_content(report, link, stage, f"{name}, opened again")
        running.stop()
    found = tool(binary, "check", "--quiet", data)
    report.check(found.returncode == 0, f"{name}: nexadb check after the later version wrote: {found.stdout[-300:]}{found.stderr[-300:]}")


def check_backups(report: Report, binary: str, folder: Path):
    """The repository is whole, takes a backup of the later version, and both old backups are restored and opened."""
    backups = extract(RELEASE / "backup.tar.gz", folder)
    with Node(binary, extract(RELEASE / "data.tar.gz", folder)) as running:
        made = tool(binary, "backup", "create", backups, "--name", "third", "--port", running.port, **AS_ANN)
        report.check(made.returncode == 0, f"backup beside the released ones: {made.stderr[-300:]}")
    for command in ("list", "verify"):
        done = tool(binary, "backup", command, backups)
        report.check(done.returncode == 0, f"backup {command}: {done.stdout[-300:]}{done.stderr[-300:]}")
    for stage in ("first", "second"):
        target = folder / f"restored-{stage}"
        done = tool(binary, "backup", "restore", backups, stage, target)
        if report.check(done.returncode == 0, f"backup restore of {stage}: {done.stderr[-300:]}"):
            check_part(report, f"backup {stage}", check_store, report, binary, target, stage, f"backup {stage}")


def check_cluster(report: Report, binary: str, folder: Path):
    """Two nodes come up as the cluster that they were; what was cut off the log of the first is still shown."""
    cluster, expected = extract(RELEASE / "cluster.tar.gz", folder), CONTENT["cluster"]
    for name in ("n1", "n2"):
        found = tool(binary, "check", "--quiet", cluster / name)
        report.check(found.returncode == 0, f"cluster: nexadb check of {name}: {found.stdout[-300:]}{found.stderr[-300:]}")
    report.equal(tool(binary, "rollback", "list", cluster / "n1").returncode, 0, "cluster: rollback list")
    cut = tool(binary, "rollback", "export", cluster / "n1").stdout
    report.equal([key for key in expected["cut"] if f'"{key}"' not in cut], [], "cluster: writes missing in rollback export")
    ports = nodes.free_ports(2)
    with (nodes.member(binary, cluster / "n2", ports, 1) as leader,
          nodes.member(binary, cluster / "n1", ports, 0, "--follow", f"127.0.0.1:{ports[1]}") as follower):
        nodes.wait(leader.takes_writes, "a leader")
        with wire.Wire(leader.port, client="check_data") as link:
            link.ask(wire.CREATE, {"collection": "shared", "data": {"_id": "later"}, "w": "majority", "wtimeout_ms": 20_000})
        for name, running in (("n1", follower), ("n2", leader)):
            with wire.Wire(running.port, client="check_data") as link:
                found = [document["_id"] for document in link.documents(collection="shared", read_concern="linearizable")]
                report.equal(found, [*expected["documents"], "later"], f"cluster: documents of {name}")
        follower.stop()
        leader.stop()


def check_majority_write(report: Report, leader: Node, members: list[Node], documents: list[str], name: str):
    """The leader commits a write, and every member has it beside the released documents."""
    with wire.Wire(leader.port, client="check_data") as link:
        link.ask(wire.UPDATE, {"collection": "shared", "key": "later", "updates": {"n": 1}, "upsert": True,
                               "w": "majority", "wtimeout_ms": 20_000}, flags=wire.TOKEN)
        position = list(link.position)
    for running in members:
        nodes.wait(lambda: running.http("/readyz")[0] == 200, f"ready {running.data.name}")
        with wire.Wire(running.port, client="check_data") as link:
            found = link.documents(collection="shared", after=position, wait_ms=20_000)
        report.equal([one["_id"] for one in found], [*documents, "later"], f"{name}: documents of {running.data.name}")


def is_admitted(running: Node) -> bool:
    """By its standing in the file `coordination`: see CoordinationFile.swift."""
    return (running.data / "coordination").read_bytes()[31] >> 6 in (0, 2)


def readmit(report: Report, members: list[Node], name: str) -> None:
    """By the file `owner`, a member knows that its unpacked directory is a copy. It does not start
    alone, and is suspended until all members have run together."""
    alone = Node(members[0].binary, members[0].data)
    try:
        with alone:
            report.check(False, f"{name}: a member starts without its cluster")
    except nodes.rig_node.StartFailed as error:
        report.check("nexadb cluster detach" in error.output, f"{name}: a member that starts alone: {error}")
    with contextlib.ExitStack() as stack:
        for running in members:
            stack.enter_context(running)
        nodes.wait(lambda: any(running.takes_writes() for running in members), "a leader of the copies")
        nodes.wait(lambda: all(is_admitted(running) for running in members), "readmission")
        for running in members:
            report.check("the data directory is a copy" in running.output(), f"{name}: {running.data.name} was not suspended")
            report.equal(running.stop(), 0, f"{name}: exit code of {running.data.name}")


def check_members(report: Report, binary: str, folder: Path):
    """n2 and n3 elect a leader without n1, although the setting `members` does not name n3."""
    cluster, expected = extract(RELEASE / "members.tar.gz", folder), CONTENT["members"]
    ports = expected["ports"]
    n1, n2, n3 = (nodes.grown_member(binary, cluster, ports, index) for index in range(3))
    with nodes.lock_ports(ports):
        if (cluster / "n1/owner").exists():
            readmit(report, [n1, n2, n3], "members")
        with n2, n3:
            leader = nodes.wait(lambda: next((each for each in (n2, n3) if each.takes_writes()), None), "a leader")
            check_majority_write(report, leader, [n2, n3], expected["documents"], "members")
            with n1:
                check_majority_write(report, leader, [n1], expected["documents"], "members")


def check_witnessed(report: Report, binary: str, folder: Path):
    """The witness returns the stored record, and the only voter in it commits alone. A voter that
    knows that it is a copy needs the other member."""
    cluster, expected = extract(RELEASE / "witnessed.tar.gz", folder), CONTENT["witnessed"]
    ports = nodes.free_ports(2)
    with nodes.Witness(binary, cluster / "witness") as witness:
        with wire.Wire(witness.port) as link:
            record = link.ask(wire.SHARED_RECORD, {"name": "default"})
        report.equal((record["version"], record["value"].hex()), (expected["version"], expected["value"]), "witness: record")
        is_copy = (cluster / "n1/owner").exists()
        with nodes.witnessed_member(binary, cluster, ports, 0, witness) as leader:
            if not is_copy:
                nodes.wait(leader.takes_writes, "a leader")
                check_majority_write(report, leader, [leader], expected["documents"], "witness")
            with nodes.witnessed_member(binary, cluster, ports, 1, witness) as follower:
                nodes.wait(leader.takes_writes, "a leader")
                check_majority_write(report, leader, [leader, follower], expected["documents"], "witness")


def check_indexes(report: Report, binary: str, folder: Path) -> None:
    data = extract(RELEASE / "indexed.tar.gz", folder)
    check_indexed.check(report, binary, data, RELEASE.name, CONTENT)


def check_archives(report: Report, binary: str, folder: Path) -> None:
    repositories = extract(RELEASE / "archives.tar.gz", folder)
    for name, moments in CONTENT["archives"].items():
        check_part(report, name, archive.check, report, binary, repositories / name, moments)


def check_pages(report: Report, binary: str, folder: Path) -> None:
    pages.check(report, binary, folder / "pages", CONTENT["pages"])


def check_tenants(report: Report, binary: str, folder: Path) -> None:
    tenants.check(report, binary, extract(RELEASE / "tenants.tar.gz", folder), CONTENT["tenants"])


def check_moves(report: Report, binary: str, folder: Path) -> None:
    moves.check(report, binary, extract(RELEASE / "moves.tar.gz", folder), CONTENT["moves"])


def check_part(report: Report, name: str, part, *arguments):
    """Runs one part; what ends it early is one failure, and the others still run."""
    try:
        part(*arguments)
    except Exception as error:  # noqa: BLE001
        report.check(False, f"{name}: {type(error).__name__}: {error}")


def main(binary: str) -> int:
    report, folder = Report(), Path(tempfile.mkdtemp(prefix="released-data-"))
    try:
        for name, stage in (("data.tar.gz", "stopped"), ("data-killed.tar.gz", "killed")):
            check_part(report, stage, check_store, report, binary, extract(RELEASE / name, folder), stage, stage)
        check_part(report, "backups", check_backups, report, binary, folder)
        for name, part in (("cluster", check_cluster), ("members", check_members), ("witnessed", check_witnessed),
                           ("indexed", check_indexes), ("archives", check_archives), ("pages", check_pages),
                           ("tenants", check_tenants), ("moves", check_moves)):
            if name in CONTENT:
                check_part(report, name, part, report, binary, folder)
        if (unfinished := RELEASE / "unfinished.tar.gz").exists():
            check_part(report, "unfinished moves", check_unfinished.check, report, binary, unfinished, folder)
    finally:
        shutil.rmtree(folder)
    return report.end()


if __name__ == "__main__":
    sys.exit(main(os.path.abspath(sys.argv[1])))
