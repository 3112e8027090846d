#!/usr/bin/env python3
"""check_upgrade.py OLD NEW: a rolling upgrade under load from the previous release, as in docs/operating/upgrading.md.

The cluster is upgraded with its version held, returns to OLD, and is upgraded without the hold. Then
the version must rise, its migration must run, and OLD must be refused.
"""
import filecmp
import functools
import os
import sys

from check_restart import Cluster, run

import node as nodes
import wire
from node import Node

PREVIOUS, LATEST = "1.1", "2.0"
#: OLD gives it a narrower meaning, so NEW rebuilds it.
PARTIAL = {"collection": "seats", "keys": "number", "unique": True, "filters": {"number": {"$type": "long"}}}


def ask_leader(cluster: Cluster, kind: int, payload: dict) -> tuple[int, dict]:
    with wire.Wire(cluster.ports[cluster.leader], client="upgrade") as link:
        return link.call(kind, payload)


def versions(cluster: Cluster) -> set[str]:
    return {running.status()["cluster_version"] for running in cluster.running.values()}


def is_outdated(cluster: Cluster) -> bool:
    return "outdated" in ask_leader(cluster, wire.LIST_INDEXES, {"collection": "seats"})[1]["indexes"][0]


def check_refusals(cluster: Cluster, old: str) -> None:
    with Node(old, cluster.folder / "late", "--node-name", "late", "--follow", cluster.leader_address) as late:
        nodes.wait(lambda: f"the cluster version is {LATEST}" in late.output(), "refusal of an old follower")
    # The leader after a crash, and a follower after a shutdown.
    cluster.report.equal(cluster.running[2].stop(), 0, "exit code of n3")
    cluster.running[cluster.leader].kill()
    for index in (cluster.leader, 2):
        try:
            cluster.start_member(old, index)
            cluster.report.check(False, f"the old binary starts on the store of n{index + 1}")
        except nodes.rig_node.StartFailed as error:
            cluster.report.check("cannot be read by this version" in error.output, f"the old binary on n{index + 1}: {error}")


def check_ended_grant(cluster: Cluster, old: str, new: str) -> None:
    """OLD takes a user without grants for one of all databases, so it must not see an ended grant as none."""
    admin, user = ({"username": name, "password": f"released {name}"} for name in ("ann", "clerk"))
    data, hold = cluster.folder / "grants", ("--max-cluster-version", PREVIOUS)

    def ask(running: Node, login: dict, kind: int, **fields: object) -> dict:
        with wire.Wire(running.port, client="upgrade", **login) as link:
            return link.call(kind, fields)[1]

    def refusals(running: Node) -> list[str | None]:
        return [ask(running, user, wire.COUNT, database=name, collection="orders").get("code") for name in ("shop", "default")]

    with Node(old, data) as running:
        ask(running, {}, wire.CREATE_USER, **admin, role="admin")
        ask(running, admin, wire.CREATE, database="shop", collection="orders", data={})
        ask(running, admin, wire.CREATE_USER, **user, role="read", databases={"shop": "read"})
    with Node(new, data, *hold) as running:
        cluster.report.equal(refusals(running), [None, "FORBIDDEN"], "a grant of the old release")
        ask(running, admin, wire.DROP_DATABASE, database="shop")
        ask(running, admin, wire.CREATE, database="shop", collection="orders", data={})
    for binary in (old, new):
        with Node(binary, data) as running:
            cluster.report.equal(refusals(running), ["FORBIDDEN"] * 2, f"an ended grant on {binary}")
            # This rewrites the account.
            rotated = ask(running, admin, wire.ALTER_USER, username=user["username"], new_api_key=True)
            cluster.report.check("api_key" in rotated, f"a new key on {binary}: {rotated}")


def upgrade(cluster: Cluster, old: str, new: str) -> None:
    report = cluster.report
    report.equal(ask_leader(cluster, wire.CREATE_INDEX, PARTIAL)[0], wire.SUCCESS, "an index of the old release")
    cluster.roll(new, "--max-cluster-version", PREVIOUS)
    report.equal((versions(cluster), is_outdated(cluster)), ({PREVIOUS}, True), "held version, outdated index")
    refusal = ask_leader(cluster, wire.CREATE_INDEX, PARTIAL | {"collection": "rooms"})[1]
    report.equal(refusal.get("code"), "UNSUPPORTED", "a new format under the hold")

    cluster.roll(old)
    # The old leader takes its followers for its equals.
    cluster.restart_follower(new, 2)
    feature = {"collection": "keys", "data": {"_id": {"a": 1}}}
    report.equal(ask_leader(cluster, wire.CREATE, feature)[0], wire.SUCCESS, "a feature of the old release beside a new node")

    cluster.roll(new)
    nodes.wait(lambda: versions(cluster) == {LATEST}, "the raise")
    nodes.wait(lambda: not is_outdated(cluster), "the rebuild")
    cluster.goes_on("after the raise")
    cluster.compare()
    check_refusals(cluster, old)
    check_ended_grant(cluster, old, new)


if len(sys.argv) != 3:
    sys.exit("use: check_upgrade.py OLD NEW")
OLD, NEW = map(os.path.abspath, sys.argv[1:])
if filecmp.cmp(OLD, NEW, shallow=False):
    sys.exit("OLD and NEW are the same binary; check_restart.py BIN tests a rolling restart")
sys.exit(run(OLD, NEW, functools.partial(upgrade, old=OLD, new=NEW)))
