"""Faults that leave a process alive: stalled and slow disks, slow links, wrong clocks, and a node that
returns with an empty disk. test_gray_rounds.py mixes them, and checks the time bounds."""
import contextlib
import random
import shutil
import time

import pytest

from rig import wire
from rig.changes import Watcher
from rig.cluster import Cluster, ClusterNode, admin, create, ids
from rig.gray import STALL_SECONDS, GrayCluster, Writer, count, gray_box
from rig.pagecache import needs_compiler
from rig.proxy import Proxy
from rig.transaction_link import Link
from rig.waiting import holds, wait_until

DAY = 86_400
pytestmark = needs_compiler


@pytest.fixture
def gray(tmp_path, rng, make_disk):
    made = []

    def make(replica_count=0, disk_mebibytes=0, member_count=3, n2_options=()):
        made.append(GrayCluster(tmp_path, Proxy(rng), replica_count, member_count))
        made[-1][1].options += n2_options
        for member in made[-1].members if disk_mebibytes else ():
            member.data = make_disk(f"{member.name}-disk", disk_mebibytes) / "data"
        return made[-1].start()

    yield make
    for each in made:
        each.kill()
        each.proxy.close()


def test_a_node_that_reports_itself_as_the_leader_accepts_writes(make_node, tmp_path):
    env, knobs = gray_box(tmp_path, "n1")
    knobs[0] = 200
    with make_node("n1", "--node-name", "n1", env=env).start().wire() as link:
        wait_until(lambda: link.ok(wire.STATUS, {})["role_in_cluster"] == "leader")
        assert link.ask(wire.CREATE, {"collection": "c", "data": {}}).type == wire.SUCCESS


def test_a_leader_with_a_stalled_disk_is_replaced_and_replicas_follow(gray):
    c = gray(replica_count=2)
    old = c[0]
    with Writer(c.uri) as writer:
        c.wait(lambda: writer.acknowledged, "a first write")
        c.delay_syncs(old, STALL_SECONDS)
        new = c.wait(lambda: c.leader_among(c.members[1:]), "another leader")
        elected = time.monotonic()
        c.wait(lambda: writer.count_since(elected), "a write to the new leader")
        status, text = old.http("/health")
        assert status == 503 and "the disk is stalled" in text
        assert old.http("/readyz")[0] == 503 and old.metric('nexadb_problem{kind="disk_stalled"}') == 1
        with old.wire() as link:
            assert link.ask(wire.CREATE, {"collection": "c", "data": {}}).code == "NOT_LEADER"
        assert "the disk is stalled" in admin(old, "cluster", "status").stdout
        c.wait_followers(*c.replicas, leader=new)
        c.delay_syncs(old, 0)
    assert not writer.errors
    c.settle(new)
    assert all(ids(node, "numbers") == sorted(key for key, _ in writer.acknowledged) for node in c.nodes)
    c.wait(lambda: old.http("/health") == (200, "ok\n"), "health")


def test_what_a_stalled_leader_has_logged_is_truncated_without_a_snapshot(gray):
    """Small volumes have small memtables, so the unreplicated records fill several."""
    c = gray(disk_mebibytes=256)
    batch = {"collection": "c", "documents": [{"pad": random.randbytes(1000)} for _ in range(200)]}
    c.delay_syncs(c[0], STALL_SECONDS)
    with contextlib.ExitStack() as links:
        for _ in range(24):
            links.enter_context(c[0].wire()).send(wire.BATCH_WRITE, batch)
        new = c.wait(lambda: c.leader_among(c.members[1:]), "another leader")
    c.delay_syncs(c[0], 0)
    c.settle(new)
    assert "log truncated" in c[0].output() and "snapshot" not in c[0].output().replace(str(c[0].data), "")


def test_a_follower_with_a_stalled_disk_ends_change_streams_that_expect_heartbeats(gray):
    c = gray()
    with c[0].wire() as link, Watcher(c[1], heartbeat_ms=10_000) as resuming, Watcher(c[1]) as plain:
        c.delay_syncs(c[1], STALL_SECONDS)
        create(link, "c", "a")
        ended = resuming.wait_end()
        assert (ended.code, ended.value["reason"], ended.value["retryable"]) == ("SUBSCRIPTION_LOST", "stale", True)
        c.delay_syncs(c[1], 0)
        plain.wait(lambda events: any(event["operationType"] == "insert" for event in events), "the insert")


def test_a_follower_reports_a_stall_that_begins_outside_the_wal(gray):
    c = gray()
    hint = c[1].data / "coordination"

    def is_stalled():
        return "stalled" in c[1].http("/health")[1]

    with c[0].wire() as link:
        # The commit point is stored at most every five seconds, so here once the WAL is idle.
        holds(lambda: not is_stalled(), "a healthy disk", 0.5)
        before = hint.read_bytes()
        create(link, "c", "a")
        holds(lambda: not is_stalled(), "a healthy disk", 2)
        c.delay_syncs(c[1], STALL_SECONDS)
        c.wait(lambda: hint.with_suffix(".new").exists() or hint.read_bytes() != before or is_stalled(), "a write of the commit point")
        create(link, "c", "b")
        c.wait(is_stalled, "a reported stall", within=20)


@pytest.mark.parametrize("member_count, failover", [(3, "auto"), (4, "auto"), (3, "no-candidate")])
def test_a_member_that_is_cut_off_from_the_leader_follows_through_a_peer(gray, member_count, failover):
    c = gray(member_count=member_count, n2_options=("--failover", failover))

    def followers(node: ClusterNode) -> set[str]:
        return {follower["name"] for follower in node.replication()["followers"]}

    epoch, ways = c[0].replication()["epoch"], c.proxy.between("n1", "n2")
    c.proxy.hold(*ways)
    relay = c.wait(lambda: next((node for node in c.nodes[2:] if followers(node) == {"n2"}), None), "a detour", within=15)
    c.proxy.free(*ways)
    c.wait(lambda: not followers(relay) and "n2" in followers(c[0]), "the direct connection")
    assert {node.replication()["promised_epoch"] for node in c.nodes} == {epoch}


def test_a_member_that_restarts_behind_a_follower_moves_on_to_the_leader(gray):
    c = gray()
    c[2].stop()
    assert admin(c[0], "switchover", "--to", "n2").returncode == 0
    c.wait_followers(c[0], leader=c[1])
    # It starts with --follow n1.
    c[2].start()
    c.wait(lambda: c[2].http("/readyz")[0] == 200 and not c[0].replication()["followers"], "the direct connection")
    assert admin(c[1], "switchover", "--to", "n3").returncode == 0


def test_a_leader_yields_to_faster_disks_but_not_to_equally_slow_ones(gray):
    c = gray()
    with Writer(c.uri) as writer:
        for node in c.nodes:
            c.delay_syncs(node, 0.4)
        since = time.monotonic()
        c.wait(lambda: writer.count_since(since) >= 12, "more slow syncs than a transfer needs")
        assert "giving up the leadership" not in c[0].output() and c[0].takes_writes()
        for node in c.nodes[1:]:
            c.delay_syncs(node, 0)
        c.wait(lambda: c.leader_among(c.nodes[1:]), "a leader with a fast disk")
    assert "ms for a sync" in c[0].output() and not writer.errors


def test_bulk_ingest_on_equally_slow_disks_causes_no_election(gray):
    """Small volumes have small WAL segments and memtables, and each new one takes a series of syncs."""
    c = gray(disk_mebibytes=512)
    epoch = c[0].replication()["epoch"]
    for node in c.nodes:
        c.delay_syncs(node, 0.25)
    documents = [{"pad": random.randbytes(1000)} for _ in range(3000)]
    with c[0].wire(timeout=60) as link:
        for _ in range(5):
            assert link.ask(wire.BATCH_WRITE, {"collection": "c", "documents": documents}).type == wire.SUCCESS
    assert {node.replication()["promised_epoch"] for node in c.nodes} == {epoch}
    assert "giving up the leadership" not in c[0].output()


def test_a_record_that_takes_longer_than_any_timeout_is_sent_once(gray):
    c = gray()
    epoch = c[0].replication()["epoch"]
    for way in c.ways(c[0], "out"):
        way.bytes_per_second = 500_000
    with c[0].wire(timeout=60) as link:
        create(link, "files", "large", pad=random.Random(1).randbytes(3_500_000))
    c.wait_caught_up(c[1], c[2])
    assert [way.record_bytes_again for way in c.ways(c[0], "out")] == [0, 0]
    assert {node.replication()["promised_epoch"] for node in c.nodes} == {epoch}


@pytest.mark.parametrize("skew, direction", [(3 * DAY, "ahead of"), (-3 * DAY, "behind")])
def test_one_wrong_clock_deletes_nothing(gray, skew, direction):
    """A clock that is ahead would expire old documents, and one that is behind would backdate new ones."""
    c = gray()
    with c[0].wire() as link, Watcher(c[0], collection="short") as watcher:
        create(link, "sessions", "before")
        create(link, "short", "first")
        for collection, seconds in (("sessions", DAY), ("short", 0)):
            index = {"collection": collection, "keys": "_created_at", "expire_after": seconds}
            assert link.ask(wire.CREATE_INDEX, index).type == wire.SUCCESS
        c.skew_clock(c[0], skew)
        create(link, "sessions", "during")
        create(link, "short", "second")
        assert ids(c[0], "sessions") == ["before", "during"]
        c.wait(lambda: f"{direction} the other members' clocks" in c[0].http("/health")[1], "a report of the skew")
        c.wait(lambda: abs(c[1].metric('nexadb_clock_offset_seconds{peer="n1"}') - skew) < 10, "the offset on a follower")
        status = admin(c[1], "cluster", "status")
        assert status.returncode == 1 and "the clock is" in status.stdout
        watcher.wait(lambda events: sum(event["operationType"] == "delete" for event in events) == 2, "expiry by the right time", within=60)
    c.skew_clock(c[0], 0)
    c.wait(lambda: c[0].http("/health")[0] == 200, "health")
    c.wait_caught_up(c[1], c[2])
    assert all(ids(node, "sessions") == ["before", "during"] for node in c.nodes)


def test_replicas_are_listed_and_remember_the_members(gray):
    c = gray(replica_count=2)
    replica = c.replicas[0]
    expected = [{"name": node.name, "address": node.advertised} for node in c.replicas]
    c.wait(lambda: all(node.replication()["replicas"] == expected for node in c.nodes), "both replicas on every node")
    assert [node.replication()["read_replica"] for node in c.nodes] == [False] * 3 + [True] * 2
    status = admin(replica, "cluster", "status")
    assert status.returncode == 0 and [line.split()[0] for line in status.stdout.splitlines()[1:]] == ["n1", "n2", "n3", "r1", "r2"]
    c.wait((replica.data / "topology").exists, "the stored topology")
    # No member remembers the replica, and the only address that it was given stays down.
    c.kill()
    replica.start()
    c.wait(lambda: "no leader has been heard" in replica.http("/health")[1], "a report of the lost leader")
    assert replica.http("/readyz")[0] == 503
    c[1].start()
    c[2].start()
    with c.wait(lambda: c.leader_among([c[1], c[2]]), "a leader").wire() as link:
        create(link, "c", "after")
    c.wait(lambda: count(replica, "c") == 1 and replica.http("/readyz")[0] == 200, "a current replica")


def test_an_empty_node_serves_no_reads_until_it_has_caught_up(cluster):
    c = cluster(3)
    with c[0].wire() as link:
        create(link, "c", "a")
    c.kill()
    shutil.rmtree(c[2].data)
    with c[2].start().wire() as link:
        refused = link.ask(wire.READ, {"collection": "c", "key": "a"})
    assert refused.code == "STALE_READ" and "has not caught up" in refused.value["error"]
    c[0].start()
    c[1].start()
    c.wait(lambda: count(c[2], "c") == 1, "the document")


def test_members_fence_an_empty_node_at_the_address_of_a_member(cluster):
    c = cluster(3)
    wiped = c[0]
    wiped.kill()
    leader = c.wait_leader()
    shutil.rmtree(wiped.data)
    wiped.options = []
    wiped.start()
    c.wait(lambda: "different clusters" in wiped.http("/health")[1], "the fence")
    with wiped.wire() as link:
        write = link.ask(wire.CREATE, {"collection": "c", "data": {}})
        read = link.ask(wire.COUNT, {"collection": "c"})
    assert (write.code, write.value["leader"], read.code) == ("NOT_LEADER", leader.advertised, "STALE_READ")
    holds(lambda: wiped.http("/leader")[0] == 503 and leader.takes_writes(), "one leader", 1)


def test_the_cluster_version_waits_for_a_member_that_was_never_seen(tmp_path):
    c = Cluster(tmp_path, 3)

    def index(node: ClusterNode, field: str) -> wire.Answer:
        with node.wire() as link:
            return link.ask(wire.CREATE_INDEX, {"collection": "c", "keys": field, "filters": {field: {"$type": "long"}}})

    try:
        c[0].start()
        c[1].start()
        assert admin(c[0], "promote", "--accept-loss").returncode == 0
        c.wait(c[0].takes_writes, "a leader")
        c.wait_followers(c[1])
        refused = index(c[0], "a")
        assert refused.type == wire.ERROR and refused.value["node"] == "n3"
        c[2].start()
        c.wait(lambda: index(c[0], "a").type == wire.SUCCESS, "an index that needs version 2.0")
        c.wait(c[1].votes, "a second voter")
        c.kill()
        c[0].start()
        c[1].start()
        leader = c.wait(lambda: next((node for node in c.nodes[:2] if node.takes_writes()), None), "a leader")
        assert index(leader, "b").type == wire.SUCCESS
    finally:
        c.kill()


def test_the_default_read_concern_applies_to_reads_that_name_none(cluster):
    c = cluster(3, "--default-read-concern", "linearizable")
    with c[0].wire() as link:
        create(link, "c", "a")
    with c[1].wire() as link, Link(c[1]) as session:
        assert link.ask(wire.READ, {"collection": "c", "key": "a"}).type == wire.SUCCESS
        transaction = session.begin(read_only=True)
        c[0].kill()
        c[2].kill()
        assert link.ask(wire.READ, {"collection": "c", "key": "a"}).code == "STALE_READ"
        assert link.ask(wire.READ, {"collection": "c", "key": "a", "read_concern": "local"}).type == wire.SUCCESS
        assert transaction.ids("c") == ["a"]
