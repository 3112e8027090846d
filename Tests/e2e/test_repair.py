"""Damaged tables: the scrub and reads find them, a single node says what is affected, and a member of a cluster repairs itself."""
import threading

import pytest

from rig import wire
from rig.cluster import PATIENT, admin, ids
from rig.damage import DOCUMENTS, EAGER, SMALL, Rot, assert_whole, compact, fill, overwrite, repairs, tables
from rig.node import StartFailed, metric, tool

NO_SCRUB = (*SMALL, "--scrub-rate", "0")


def read_all(node) -> set[str]:
    """The error codes of reading each document."""
    with node.wire(timeout=30) as link:
        answers = [link.ask(wire.READ, {"collection": "big", "key": f"{n:05}"}) for n in range(DOCUMENTS)]
    return {answer.code for answer in answers if answer.type != wire.SUCCESS}


class Load(threading.Thread):
    """Majority writes to whichever node leads."""

    def __init__(self, c):
        super().__init__(daemon=True)
        self.c, self.acknowledged, self.ends = c, [], threading.Event()

    def run(self) -> None:
        count = 0
        while not self.ends.wait(0.01):
            try:
                with self.c.leader_wire(timeout=10) as link:
                    while not self.ends.is_set():
                        count += 1
                        request = {"collection": "load", "data": {"_id": f"{count:08}"}, "w": "majority"}
                        if link.ask(wire.CREATE, request).type != wire.SUCCESS:
                            break
                        self.acknowledged.append(f"{count:08}")
            except (OSError, wire.Closed):
                pass


@pytest.mark.parametrize("victims", [[0], [2], [0, 1]], ids=["leader", "follower", "two"])
def test_damaged_members_repair_themselves_under_load(cluster, victims):
    c = cluster(3, *EAGER)
    fill(c[0])
    load = Load(c)
    load.start()
    try:
        c.wait(lambda: len(load.acknowledged) > 10, "writes")
        for rot in [Rot(c[index]).until_found() for index in victims]:
            c.wait(rot.is_repaired, f"repair of {rot.node.name}", within=60)
        count = len(load.acknowledged)
        c.wait(lambda: len(load.acknowledged) > count + 10, "writes after the repair")
    finally:
        load.ends.set()
        load.join()
    assert_whole(c)
    for index in victims:
        assert set(load.acknowledged) <= set(ids(c[index], "load"))
        assert read_all(c[index]) == set()


def test_a_table_that_the_source_has_too_is_fetched_again(cluster):
    """After a resync both nodes have the same files, and the next snapshot reuses those that are intact."""
    c = cluster(3, *EAGER)
    fill(c[0])
    resynced = admin(c[1], "resync", timeout=90)
    assert resynced.returncode == 0 and "done" in resynced.stdout, resynced
    Rot(c[1], at=lambda size: size - 100).until_found()
    c.wait(lambda: repairs(c[1]) == 2, "the repair", within=60)
    assert_whole(c)
    assert read_all(c[1]) == set()


def test_resync_of_the_leader_transfers_leadership(cluster):
    c = cluster(3, *SMALL)
    fill(c[0])
    resynced = admin(c[0], "resync", timeout=90)
    assert resynced.returncode == 0 and "transfers leadership" in resynced.stdout, resynced
    assert c.wait_leader() is not c[0] and metric(c[0], "nexadb_repairs_total") == 1
    assert_whole(c)


def test_a_damaged_leader_that_stays_serves_no_snapshot(cluster):
    """Without automatic failover. It finds the damage while it serves the snapshot, and the follower turns to the third node."""
    c = cluster(3, *NO_SCRUB, "--failover", "off")
    fill(c[0])
    refused = admin(c[0], "resync")
    assert refused.returncode == 1 and "nexadb switchover" in refused.stderr, refused

    compact(c[0])
    rot = Rot(c[0])

    def resync() -> None:
        if rot.victim:
            resynced = admin(c[1], "resync", timeout=90)
            assert resynced.returncode == 0, resynced
    rot.until_found(resync)
    assert c[2].resyncs("snapshot") == 1 and read_all(c[1]) == set()
    assert c[0].takes_writes() and c[0].http("/health")[0] == 503

    c.wait_followers(c[2])
    assert admin(c[0], "switchover", "--to", "n3").returncode == 0
    c.wait(lambda: repairs(c[0]) == 1, "repair of the former leader", within=60)
    assert_whole(c)


def test_without_a_healthy_member_the_data_stays(cluster):
    c = cluster(2, *EAGER, "--failover", "off")
    fill(c[0])
    c.settle(c[0])
    for node in c.nodes:
        compact(node)
    rots = [Rot(node).until_found() for node in c.nodes]
    with c[0].wire(timeout=30) as link:
        assert link.ask(wire.CREATE, {"collection": "intact", "data": {"_id": "b"}, "w": 2}).type == wire.SUCCESS
    unfinished = admin(c[1], "resync", "--timeout", "1")
    assert unfinished.returncode == 1 and "healthy member" in unfinished.stderr, unfinished
    assert all(rot.victim.exists() for rot in rots) and c[0].resyncs("snapshot") == 0
    assert [c[1].http(path)[0] for path in ("/health", "/replica", "/readyz")] == [503, 503, 503]
    assert c[0].http("/readyz")[0] == 200 and c[0].takes_writes()


def test_a_member_that_cannot_open_its_store_names_the_way_out(cluster):
    c = cluster(3, *NO_SCRUB)
    fill(c[0])
    c.wait(lambda: c[2].status()["engine"]["flushes"] > 0, "a table")
    assert c[2].stop() == 0
    for path in tables(c[2]):
        overwrite(path, path.stat().st_size - 100)
    with pytest.raises(StartFailed) as failure:
        c[2].start()
    assert ".sst is damaged" in failure.value.output and f"mv {c[2].data} {c[2].data}.damaged" in failure.value.output
    c[2].data.rename(f"{c[2].data}.damaged")
    c[2].start()
    assert_whole(c)


@pytest.mark.parametrize("finder", ["scrub", "read"])
def test_a_single_node_says_what_is_affected(make_node, finder):
    node = make_node("node", *(EAGER if finder == "scrub" else NO_SCRUB)).start()
    fill(node)
    node.wait_until(lambda: node.status()["engine"]["flushes"] > 0, "table")
    assert node.http("/health")[0] == 200 and node.status()["integrity"]["damage"] is None
    rot = Rot(node)
    if finder == "scrub":
        compact(node)
        rot.until_found()
        assert metric(node, "nexadb_scrub_bytes_total") > 0
    else:
        # The block cache has new tables, and would hide the damage from reads. A start removes unused tables.
        assert node.stop() == 0
        node.start()
        assert node.stop() == 0
        rot.strike()
        node.start()
        assert read_all(node) == read_all(node) == {"CORRUPTION"}
        node.wait_until(lambda: "a table is damaged" in node.output(), "report of the damage")

    code, text = node.http("/health")
    assert code == 503 and rot.victim.name in text and "Affected: default.big." in text and "nexadb backup restore" in text
    assert node.status()["status"] == "degraded" and node.status()["integrity"]["damage"]["collections"] == ["default.big"]
    assert metric(node, "nexadb_damaged_tables") == metric(node, "nexadb_damaged_tables_found_total") == 1
    refused = tool("resync", f"127.0.0.1:{node.port}")
    assert refused.returncode == 1 and "no cluster" in refused.stderr, refused
    assert node.stop() == 0 and node.output().count("a table is damaged") == 1

    node.start()
    assert node.http("/health")[0] == 503, "it is known from the start"
    with node.wire() as link:
        assert link.ask(wire.READ, {"collection": "intact", "key": "a"}).type == wire.SUCCESS
        for user in ({"username": "ann", "role": "admin"}, {"username": "bob", "databases": {"shop": "read"}}):
            assert link.ask(wire.CREATE_USER, {**user, "password": "made-up"}).type == wire.SUCCESS
            link.connect(username=user["username"], password="made-up")
        assert link.ask(wire.STATUS, {}).value["integrity"]["damage"]["collections"] == [], "hidden from a restricted user"


def test_the_shell_leaves_a_leader_whose_damage_it_has_found(cluster):
    c = cluster(3, *NO_SCRUB, *PATIENT)
    fill(c[0])
    c.settle(c[0])
    # A restart empties the block cache. The leader stops last, so it leads again.
    for node in reversed(c.nodes):
        assert node.stop() == 0
    for table in tables(c[0]):
        if table.stat().st_size > 100_000:
            overwrite(table, table.stat().st_size // 2)
    c.start()
    counted = tool("shell", f"nexadb://{c[0].address}", "-e", 'db.big.count({pad: {$ne: "x"}})')
    assert counted.returncode == 0 and str(DOCUMENTS) in counted.stdout, counted.stderr
    c[0].wait_until(lambda: "a table is damaged" in c[0].output(), "report of the damage")
