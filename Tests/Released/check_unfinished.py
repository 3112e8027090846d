"""Two nodes of 1.1.0 with a move in each phase, and with grants and consumers of dropped, reused and
future names. make_unfinished.py wrote them.

Each database of `PHASES` has one note, the orders 1 to 3, a user, and a consumer that has read the
first order.
"""
from pathlib import Path

import node as nodes
import wire
from features.moves import PORTS, SOURCE, TARGET
from node import Node, Report, extract, tool

ADMIN = {"username": "ann", "password": "released ann 1"}
AS_ADMIN = {"NEXADB_USER": ADMIN["username"], "NEXADB_PASSWORD": ADMIN["password"]}
#: On the node `source`, and on the node `target`.
PHASES = {
    "begun": ("moving", None), "copying": ("moving", "importing"), "fenced": ("fenced", "importing"),
    "ready": ("fenced", "ready"), "lapsed": ("moving", "ready"), "aborted": ("owner", "importing"),
    "released": ("released", "ready"), "adopted": ("released", "owner"), "moved": ("released", "owner"),
    "returned": ("owner", "released"), "returning": ("importing", "moving"),
}
FINISHED = {"moved": TARGET, "returned": SOURCE}
#: An abort completes these.
PAST_RELEASE = ("released", "adopted")
#: Above every LSN of the two frozen logs, and so above every revision that 1.1.0 has issued.
LSN_MAX = 1000


def login(name: str) -> dict:
    return {"username": name, "password": f"released {name}"}


def connect(address: str, account: dict = ADMIN) -> wire.Wire:
    return wire.Wire(int(address.rpartition(":")[2]), client="check_data", **account)


def cluster_version(address: str) -> str:
    with connect(address) as link:
        return link.ask(wire.STATUS, {})["cluster_version"]


def events(address: str, database: str, token: bytes, count: int) -> list:
    """The keys of the next inserts into `orders`, on whichever nodes have them."""
    keys: list = []
    for _ in range(8):
        with connect(address) as link:
            link.send(wire.SUBSCRIBE_CHANGES, {**wire.named(f"{database}/orders"), "resume_after": token})
            while "code" not in (found := link.receive()[1]):
                if found.get("operationType") == "insert":
                    keys.append(found["documentKey"]["_id"])
                if len(keys) == count:
                    return keys
        if found["code"] != "MOVED":
            break
        address, token = found["cluster"][0], found.get("resume_token") or token
    return [*keys, found]


def check_database(report: Report, database: str, owner: str, name: str) -> None:
    """It has one owner, which has all that belongs to it."""
    orders, other = wire.named(f"{database}/orders"), SOURCE if owner == TARGET else TARGET
    with connect(owner, login(f"user_of_{database}")) as link:
        link.ask(wire.CREATE, {**orders, "data": {"_id": 4}})
        report.equal([each["_id"] for each in link.documents(**orders)], [1, 2, 3, 4], f"{name}: orders")
        report.equal(link.ask(wire.COUNT, wire.named(f"{database}/notes"))["count"], 1, f"{name}: notes")
        report.equal(link.call(wire.COUNT, wire.named("reused/orders"))[1].get("code"), "FORBIDDEN", f"{name}: another database")
    with connect(owner) as link:
        consumers = link.ask(wire.LIST_CONSUMERS, {"database": database})["consumers"]
        report.equal([each["name"] for each in consumers], ["billing"], f"{name}: consumers")
        token = link.ask(wire.CREATE_CONSUMER, {"database": database, "name": "billing"})["resume_token"]
    report.equal(events(owner, database, token, 3), [2, 3, 4], f"{name}: the consumer's events")
    with connect(other) as link:
        found = link.call(wire.COUNT, orders)[1]
    has_left = owner == TARGET or database in ("returned", "returning")
    report.check(found.get("cluster") == [owner] if has_left else found.get("count") == 0, f"{name}: the other node: {found}")


def check_revisions(report: Report, database: str, owner: str, name: str, is_rebased: bool) -> None:
    """1.1.0 has issued LSNs of either node as revisions."""
    order = {**wire.named(f"{database}/orders"), "key": 1}
    with connect(owner) as link:
        def revision() -> int:
            return link.ask(wire.READ, {**order, "rev": True})["document"]["_rev"]

        # A move of this version continues from the source's fence, and the migration from above any log.
        is_migrated = is_rebased and database in (*FINISHED, *PAST_RELEASE, "returning")
        if is_migrated:
            nodes.wait(lambda: revision() > LSN_MAX, f"the migration of {database}")
        link.ask(wire.UPDATE, {**order, "updates": {"seen": True}, "if_match": revision()}, wire.TOKEN)
        lsn = link.position[1]
        report.check(revision() > lsn if is_rebased else revision() == lsn, f"{name}: revision {revision()} at LSN {lsn}")


def check_names(report: Report) -> None:
    """Grants keep their use, and reach no earlier database of their name."""
    def history(user: str, database: str) -> list:
        with connect(SOURCE, login(user)) as link:
            link.send(wire.SUBSCRIBE_CHANGES, {"database": database, "after": [0, 0]})
            keys: list = []
            while "code" not in (found := link.receive()[1]):
                keys += [found["documentKey"]["_id"]] if "documentKey" in found else []
                if "new" in keys:
                    break
            return keys

    for user, database, earlier in (("planner", "future", []), ("first_of_dropped", "dropped", []),
                                    ("second_of_reused", "reused", ["second"])):
        with connect(SOURCE, login(user)) as link:
            link.ask(wire.CREATE, {**wire.named(f"{database}/orders"), "data": {"_id": "new"}})
        report.equal(history(user, database), [*earlier, "new"], f"the history that {user} reads")
    with connect(SOURCE, login("second_of_reused")) as link:
        made = link.ask(wire.CREATE_CONSUMER, {"database": "reused", "name": "billing"})
        report.equal(made["created"], True, "the consumer's name is free in the next database")
    # Each of these grants is now that of one database, and ends with it.
    for user, database in (("planner", "future"), ("first_of_dropped", "dropped"), ("first_of_reused", "reused")):
        with connect(SOURCE) as link:
            link.ask(wire.DROP_DATABASE, {"database": database})
            link.ask(wire.CREATE, {**wire.named(f"{database}/orders"), "data": {}})
        with connect(SOURCE, login(user)) as link:
            report.equal(link.call(wire.COUNT, wire.named(f"{database}/orders"))[1].get("code"), "FORBIDDEN", f"{user} after a drop")


def settle(report: Report, binary: str, folder: Path, name: str, resumes: bool, *options: str) -> None:
    with (nodes.lock_ports(PORTS), Node(binary, folder / "source", *options, port=PORTS[0]) as source,
          Node(binary, folder / "target", *options, port=PORTS[1]) as target):
        version = "1.1" if options else "2.0"
        nodes.wait(lambda: cluster_version(SOURCE) == cluster_version(TARGET) == version, "the cluster version")
        for database in PHASES:
            start, end = (TARGET, SOURCE) if database == "returning" else (SOURCE, TARGET)
            is_complete = resumes or database in PAST_RELEASE
            owner = FINISHED.get(database) or (end if is_complete else start)
            if database not in FINISHED:
                done = tool(binary, "move", database, "--host", start, "--to", end, *([] if resumes else ["--abort"]), **AS_ADMIN)
                report.check(done.returncode == (4 if is_complete and not resumes else 0), f"{name} {database}: {done.stderr[-300:]}")
            has_moved = owner == TARGET or database in ("returned", "returning")
            check_revisions(report, database, owner, f"{name} {database}", has_moved and not options)
            check_database(report, database, owner, f"{name} {database}")
        if resumes:
            check_names(report)
        report.equal((source.stop(), target.stop()), (0, 0), f"{name}: exit codes")
    for each in ("source", "target"):
        done = tool(binary, "check", "--quiet", folder / each)
        report.check(done.returncode == 0, f"{name}: check of {each}: {done.stdout[-300:]}{done.stderr[-300:]}")


def check(report: Report, binary: str, archive: Path, folder: Path) -> None:
    settle(report, binary, extract(archive, folder), "resumed", True)
    settle(report, binary, extract(archive, folder), "aborted", False)
    settle(report, binary, extract(archive, folder), "aborted before the raise", False, "--max-cluster-version", "1.1")
