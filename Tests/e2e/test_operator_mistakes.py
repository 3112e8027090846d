"""Data directories that are copied, reverted, repaired, moved or started outside their cluster."""
import shutil
from pathlib import Path

import pytest

from rig import wire
from rig.cluster import SMALL, Cluster, ClusterNode, admin, create, ids
from rig.mistakes import copy_of, move, refusal, replace, revert_in_place, salvage_at
from rig.node import Node, tool, tool_ok
from rig.ports import free_ports
from rig.scene import flush
from rig.waiting import holds

MAJORITY = {"w": "majority"}


def write(node, *keys, w="majority"):
    with node.wire() as link:
        for key in keys:
            create(link, "orders", key, options={"w": w})


def store_members(c):
    tool_ok("cluster", "remove", c[0].address, "--name", "n3")
    tool_ok("cluster", "add", c[0].address, "--name", "n3", "--address", c[2].address)
    c.wait(lambda: all(b"n3" in (node.data / "members").read_bytes() for node in c.nodes), "the stored membership")


def wait_healthy(c):
    c.wait(lambda: all(node.votes() for node in c.nodes) and admin(c[0], "cluster", "status").returncode == 0, "a healthy cluster", every=0.1)
    return c.wait_leader()


@pytest.fixture
def other(tmp_path):
    """Makes nodes outside the cluster."""
    made = []

    def make(data: Path, name: str, *options: str) -> ClusterNode:
        made.append(ClusterNode(data, name, free_ports(1)[0], *SMALL, *options))
        return made[-1]
    yield make
    for node in made:
        node.kill()


def test_a_copy_runs_elsewhere_only_after_it_is_detached(cluster, other, tmp_path):
    c = cluster(3)
    write(c[0], "a", w=3)
    copy = copy_of(c[2], tmp_path / "copy")
    c[2].start()
    for node in (other(copy, ""), other(copy, "n3"), other(copy, "staging")):
        assert "belongs to a cluster of n1, n2, n3" in (said := refusal(node)) and f"nexadb cluster detach {copy}" in said
    twin = other(copy, "n3", *c[2].options)
    assert f"a node named n3 already runs at {c[2].address}" in refusal(twin)

    assert tool("cluster", "detach", str(c[2].data)).returncode == 2
    assert tool("cluster", "detach", str(tmp_path / "typo")).returncode == 2 and not (tmp_path / "typo").exists()
    tool_ok("cluster", "detach", str(copy))
    staging = other(copy, "n3").start()
    staging.wait_until(staging.takes_writes, "a leader")
    assert ids(staging, "orders") == ["a"]
    assert staging.replication()["cluster_id"] != c[0].replication()["cluster_id"]
    with staging.wire() as link:
        link.ok(wire.DROP_COLLECTION, {"collection": "orders"})
    write(c[0], "b", w=3)
    assert [ids(node, "orders") for node in c.nodes] == [["a", "b"]] * 3 and c.leader() is c[0]


def test_a_copy_that_starts_while_the_member_is_down_never_counts_and_is_named(cluster, other, tmp_path):
    c = cluster(3, "--failover", "off")
    twin = other(copy_of(c[2], tmp_path / "copy"), "n3", *c[2].options)
    twin.follows = c[0].address
    c[1].kill()
    twin.start()
    with c[0].wire() as link:
        create(link, "orders", "a", options={"w": 2})
        answer = link.ask(wire.CREATE, {"collection": "orders", "data": {"_id": "b"}, **MAJORITY, "wtimeout_ms": 1000})
        assert answer.code == "WRITE_CONCERN_TIMEOUT"
    assert "suspended: the data directory is a copy" in twin.output()

    c[2].start()
    write(c[0], "c")
    twin.wait_until(lambda: f"another live node has this name (it advertises {c[2].address})" in twin.http("/health")[1], "a report")
    assert f"two live nodes are named n3: the one that advertises {c[2].address}" in c[0].output() and twin.address in c[0].output()
    assert c[2].votes() and not twin.votes()


def test_a_member_does_not_start_alone(cluster):
    c = cluster(3)
    c[2].stop()
    assert "nexadb cluster detach" in refusal(Node(c[2].data, *SMALL))
    c[2].start()
    assert c[2].votes()
    write(c[0], "a", w=3)


def test_a_directory_that_a_release_wrote_alone_keeps_its_data_and_wins_no_election(cluster):
    c = cluster(3)
    write(c[0], "a", w=3)
    c[2].stop()
    (c[2].data / "owner").unlink()
    with Node(c[2].data, *SMALL) as alone:
        write(alone, *(f"alone{n}" for n in range(10)), w=1)
    write(c[0], "b")
    c[2].start()
    c.wait(lambda: "the log has diverged" in c[2].http("/health")[1], "a report")
    assert "diverged" in admin(c[2], "resync").stderr
    c[0].kill()
    holds(lambda: c.leader() is None, "no leader without n1", 2.5)
    c[0].start()
    leader = c.wait(lambda: next(filter(Node.takes_writes, c.nodes), None), "a leader")
    assert leader is not c[2] and ids(leader, "orders") == ["a", "b"]


def salvage(node, _):
    assert "truncated the log" in salvage_at(node, b"kept")


def replace_by_release(node, copy):
    """The copy was made before the upgrade."""
    replace(node, copy)
    (node.data / "owner").unlink()
    (node.data / "commit-point").unlink(missing_ok=True)


@pytest.mark.parametrize("mistake", [replace, replace_by_release, salvage])
def test_a_member_that_lost_a_committed_write_elects_nobody(cluster, tmp_path, mistake):
    c = cluster(3)
    copy = copy_of(c[2], tmp_path / "copy")
    c[2].start()
    c.settle(c[0])
    c.wait(lambda: (c[1].data / "topology").read_bytes().count(b"owner") == 2, "n2 to know the others' release")
    c[1].kill()
    write(c[0], "kept", "later")
    c[0].kill()
    c[2].stop()
    mistake(c[2], copy)
    c[1].start()
    c[2].start()
    newest = max(c.nodes[1:], key=lambda node: node.status()["engine"]["durable_lsn"])
    assert "needs all votes, and lacks that of n1" in admin(newest, "promote").stderr
    c[0].start()
    wait_healthy(c)
    c.wait(lambda: all(ids(node, "orders") == ["kept", "later"] for node in c.nodes), "the writes on every node")


@pytest.mark.parametrize("keeps_inodes", [True, False], ids=["cp", "rsync"])
def test_files_that_are_copied_back_from_a_snapshot_of_the_same_run_are_noticed(cluster, tmp_path, keeps_inodes):
    c = cluster(3)
    point = c[2].data / "commit-point"

    def freezes_with_a_commit_point() -> bool:
        c[2].freeze()
        if point.exists() and point.stat().st_size:
            return True
        c[2].thaw()
        return False
    c.wait(freezes_with_a_commit_point, "a stored commit point")
    snapshot = shutil.copytree(c[2].data, tmp_path / "snapshot", ignore=shutil.ignore_patterns("ballast"))
    c[2].thaw()
    write(c[0], "a", w=3)
    c[2].stop()
    c.kill()
    for path in [path for path in c[2].data.rglob("*") if path.is_file()]:
        source = snapshot / path.relative_to(c[2].data)
        if not source.exists() or not keeps_inodes and source.read_bytes() != path.read_bytes():
            path.unlink()
    shutil.copytree(snapshot, c[2].data, dirs_exist_ok=True)
    assert "suspended: the data directory is a copy" in c[2].start().output()


def test_the_leader_notices_a_disk_that_was_reverted_in_place(cluster, tmp_path):
    c = cluster(3)
    copy = copy_of(c[2], tmp_path / "copy")
    c[2].start()
    write(c[0], "a", w=3)
    c[2].stop()
    revert_in_place(c[2], copy)
    c[2].start()
    c.wait(lambda: "the suspension has ended" in c[2].output(), "the readmission")
    assert "suspended: the data directory lacks records" in c[2].output() and ids(c[2], "orders") == ["a"]


def test_the_last_holder_of_a_write_reports_the_conflict_and_keeps_it(cluster, other, tmp_path):
    """What no protocol can prevent: a revert in place while the only other holder is down."""
    c = cluster(3)
    copy = copy_of(c[2], tmp_path / "copy")
    c[2].start()
    c.settle(c[0])
    c[1].kill()
    write(c[0], "kept")
    committed = c[0].status()["engine"]["durable_lsn"].to_bytes(8, "big")
    c.wait(lambda: (c[0].data / "commit-point").read_bytes()[16:24] == committed, "the stored commit point")
    c.kill()
    revert_in_place(c[2], copy)
    c[1].start()
    c[2].start()
    write(c.wait(lambda: next(filter(Node.takes_writes, c.nodes[1:]), None), "a leader"), "new")
    c[0].start()
    c.wait(lambda: "the log has diverged" in c[0].http("/health")[1], "a report")
    assert c[0].metric('nexadb_problem{kind="diverged"}') == 1 and "diverged" in admin(c[1], "cluster", "status").stdout

    c[0].stop()
    aside = c[0].data.rename(tmp_path / "aside")
    tool_ok("cluster", "detach", str(aside))
    assert ids(other(aside, "").start(), "orders") == ["kept"]
    c[0].start()
    c.settle(c.wait_leader())
    assert ids(c[0], "orders") == ["new"]


@pytest.mark.parametrize("seeded", [("n2", "n3"), ("n2",)])
def test_followers_are_seeded_by_copying_a_stopped_node(tmp_path, seeded):
    c = Cluster(tmp_path)
    try:
        first = ClusterNode(c[0].data, "n1", c[0].fixed_port, *SMALL)
        with first:
            first.wait_until(first.takes_writes, "a leader")
            write(first, "a")
            for name in seeded:
                copy_of(first, tmp_path / name)
        for node in c.nodes:
            node.start()
        write(wait_healthy(c), "b", w=3)
        assert [ids(node, "orders") for node in c.nodes] == [["a", "b"]] * 3
        assert len({node.status()["node_id"] for node in c.nodes}) == 3 and c[1].resyncs("snapshot") == 0
    finally:
        c.kill()


@pytest.mark.parametrize("has_owner", [True, False])
def test_a_cluster_moves_to_new_addresses_and_disks(cluster, tmp_path, has_owner):
    c = cluster(3)
    store_members(c)
    write(c[0], "a")
    for node in reversed(c.nodes):
        node.data = copy_of(node, tmp_path / f"moved-{node.name}")
        if not has_owner:
            (node.data / "owner").unlink()
    move(c, *c.nodes)
    for node in c.nodes:
        node.start()
    write(wait_healthy(c), "b", w=3)
    assert [ids(node, "orders") for node in c.nodes] == [["a", "b"]] * 3


def test_a_member_that_has_moved_counts_once_it_is_readdressed(cluster):
    c = cluster(3)
    c[2].stop()
    move(c, c[2])
    c[2].start()
    write(c[0], "a", w=3)
    assert not c[2].votes() and "has moved from" in c[2].output()
    for name, address, reason in (("n9", c[2].address, "not a member"), ("n3", c[1].address, "is the address of n2"),
                                  ("n3", "127.0.0.1:1", f"advertises {c[2].address}"), ("n1", "127.0.0.1:1", "restart it there first")):
        assert reason in tool("cluster", "readdress", c[0].address, "--name", name, "--address", address).stderr
    tool_ok("cluster", "readdress", c[1].address, "--name", "n3", "--address", c[2].address)
    wait_healthy(c)
    c[0].kill()
    write(c.wait(lambda: next(filter(Node.takes_writes, c.nodes[1:]), None), "a leader"), "b")


@pytest.mark.parametrize("later", [(), ("d",)], ids=["idle", "writing"])
def test_a_member_rejoins_after_a_salvage_of_records_that_its_tables_have(cluster, later):
    c = cluster(3)
    write(c[0], "a", "kept", "b", w=3)
    flush(c[2])
    write(c[0], *later, w=3)
    c[2].kill()
    salvage(c[2], None)
    c[2].start()
    wait_healthy(c)
    write(c[0], "z", w=3)
    assert ids(c[2], "orders") == ["a", "b", *later, "kept", "z"]


def test_a_member_that_has_moved_finds_the_leader_through_a_follower(cluster):
    c = cluster(3)
    c.switchover()
    c[2].stop()
    move(c, c[2])
    c[2].start()
    tool_ok("cluster", "readdress", c[0].address, "--name", "n3", "--address", c[2].address)
    wait_healthy(c)


def test_an_operator_gives_up_a_member_for_which_a_newcomer_waits(cluster):
    c = cluster(3, "--failover", "off")
    write(c[0], "a")
    c[1].kill()
    c[2].kill()
    shutil.rmtree(c[2].data)
    c[2].start()
    c.wait(lambda: "no response from n2" in c[2].http("/health")[1], "a report")
    tool_ok("promote", c[0].address, "--accept-loss")
    write(c[0], "b")
