"""What a node does with `backup-repository`: the schedule, retention, outages and new followers."""
import os
import shutil
import subprocess
import time

import pytest

from rig import wire
from rig.archive import backup_status, moment, wait_restorable
from rig.cluster import Cluster, ClusterNode
from rig.node import BINARY, StartFailed, environment, metric
from rig.ports import free_ports
from rig.transaction_link import Link
from rig.waiting import holds, wait_until


def put(node, *keys):
    with Link(node) as link:
        for key in keys:
            link.put("c", key)


def restored_ids(repository, node, *arguments):
    shutil.rmtree(node.data, ignore_errors=True)
    repository.ok("restore", node.data, *arguments)
    with node, Link(node) as link:
        return link.ids("c")


def test_default_intervals_take_a_backup_at_once_and_archive_at_a_stop(make_node, repository):
    node = make_node("data").start()
    put(node, "old")
    node.stop()
    node.options = ["--backup-repository", repository.location]
    node.start()
    wait_until(lambda: backup_status(node)["last_backup"], "the first backup")
    put(node, "recent")
    assert node.stop() == 0
    assert restored_ids(repository, make_node("restored"), "--to", "latest") == ["old", "recent"]
    assert sum(row["count"] for row in repository.ok("log", "--operation", "insert")) == 2


def test_retention_keeps_every_promised_moment_and_manual_backups(make_node, repository):
    node = make_node("data", *repository.settings(), "--backup-interval", "1s", "--backup-retention", "2s").start()
    first = wait_restorable(node)["last_backup"]
    repository.ok("create", "--port", node.port, "--name", "mine")
    written = []

    def expired():
        put(node, key := f"{len(written):05}")
        written.append((time.time(), key))
        return len(written) > 30 and first not in [backup["name"] for backup in repository.ok("list")] \
            and "-00000000000000000001-" not in repository.segments()[0].name
    wait_until(expired, "an expired backup and segment", every=0.1)
    wait_restorable(node)
    node.stop()
    promised = [entry for entry in written if entry[0] > time.time() - 2] or written[-1:]
    for seconds, key in (promised[0], promised[-1]):
        assert restored_ids(repository, make_node("restored"), "--to", moment(seconds)) == [k for _, k in written if k <= key]
    assert "mine" in [backup["name"] for backup in repository.ok("list")] and repository.ok("verify")["ok"]


def test_a_scheduled_backup_replaces_a_damaged_file(make_node, repository, tmp_path):
    node = make_node("data", *repository.settings(), "--backup-interval", "1s").start()
    put(node, "a")
    table = wait_until(lambda: next((tmp_path / "backups").glob("objects/*/*.sst"), None), "a table")
    content = table.read_bytes()
    table.write_bytes(bytes([content[0] ^ 1]) + content[1:])
    wait_until(lambda: metric(node, "nexadb_backup_failures_total") > 0, "a failed verification")
    wait_until(lambda: backup_status(node)["backup_error"] is None, "the next backup")
    assert table.name in node.output() and table.read_bytes() == content


def test_an_outage_retains_the_wal_up_to_the_limit_and_then_leaves_a_gap(make_node, repository, tmp_path):
    node = make_node("data", *repository.settings(), "--archive-lag-bytes", "128MiB", "--change-log-bytes", "0", "--memory", "64MiB").start()
    wait_restorable(node)
    here, away = tmp_path / "backups", tmp_path / "away"

    def outage(mebibytes, is_over):
        here.rename(away)
        wait_until(lambda: backup_status(node)["archive_error"], "an error")
        with Link(node) as link:
            for _ in range(mebibytes // 4):
                link.put("load", "large", bytes=os.urandom(4 << 20))
            link.put("c", f"during {mebibytes}")
            during = moment()
            wait_until(lambda: is_over(link), "the end of the outage", every=0.1)
        assert not here.exists()
        away.rename(here)
        return during, wait_restorable(node)

    def is_released(link):
        link.put("load", "large", bytes=os.urandom(4 << 20))
        return "releasing WAL" in node.output() and not any(path.name <= held for path in (node.data / "wal").glob("*.wal"))

    during, status = outage(40, lambda _: metric(node, "nexadb_archive_lag_seconds") > 0 and metric(node, "nexadb_archive_lag_bytes") > 32 << 20)
    assert status["archive_gaps"] == 0 and status["archive_error"] is None
    assert restored_ids(repository, make_node("restored"), "--to", during) == ["during 40"]
    held = max(path.name for path in (node.data / "wal").glob("*.wal"))
    during, status = outage(140, is_released)
    assert status["archive_gaps"] == 1 and status["backups"] == 2 and "gap in the archive" in node.output()
    assert "is missing from the archive" in repository.fails(1, "restore", tmp_path / "none", "--to", during)
    assert restored_ids(repository, make_node("restored"), "--to", "latest") == ["during 140", "during 40"]
    assert len(repository.ok("list", "--windows")) == 2 and repository.ok("verify")["ok"]
    assert "has a gap after LSN" in repository.run("verify").stderr


def test_another_store_or_a_rolled_back_directory_changes_nothing(make_node, repository, tmp_path):
    node = make_node("data", *repository.settings()).start()
    put(node, "a")
    node.stop()
    shutil.copytree(node.data, tmp_path / "copy")
    put(node.start(), "b")
    wait_restorable(node)
    node.stop()
    before = {path: path.read_bytes() for path in (tmp_path / "backups").rglob("*") if path.is_file()}
    for name, reason in (("stranger", "another store"), ("copy", "other writes")):
        other = make_node(name, *repository.settings(), "--backup-interval", "1s").start()
        put(other, "x", "y", "z")
        failures = metric(other, "nexadb_archive_failures_total")
        wait_until(lambda: metric(other, "nexadb_archive_failures_total") > failures + 1, "two more attempts")
        assert reason in backup_status(other)["archive_error"] and other.stop() == 0
    assert before == {path: path.read_bytes() for path in (tmp_path / "backups").rglob("*") if path.is_file()}


def test_a_backup_that_does_not_happen_is_an_error(make_node, repository, tmp_path):
    node = make_node("data", "--backup-repository", repository.location, "--backup-interval", "1s").start()
    wait_until(lambda: backup_status(node)["last_backup"], "the first backup")
    with Link(node) as link:
        link.put("c", "large", bytes=os.urandom(8 << 20))
    command = [BINARY, "backup", "create", repository.location, "--port", str(node.port), "--rate", "0.01", "--name", "slow"]
    holder = None
    try:
        def is_overdue():
            nonlocal holder
            if not holder or holder.poll() is not None:
                put(node, os.urandom(8).hex())
                holder = subprocess.Popen(command, env=environment(), stderr=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
            return backup_status(node)["backup_error"]

        assert "overdue: another command is using" in wait_until(is_overdue, "an error", every=0.2)
        assert metric(node, "nexadb_backup_overdue_seconds") >= 10 and "a backup is overdue" in node.output()
    finally:
        holder.kill()
        holder.wait()
    wait_until(lambda: backup_status(node)["backup_error"] is None and metric(node, "nexadb_backup_overdue_seconds") == 0, "the backup")


def test_settings_that_cannot_work_stop_the_start(make_node, tmp_path):
    for options, reason in (
        (("--backup-repository", tmp_path / "data/backups"), "inside data-dir"),
        (("--backup-repository", "gs://bucket/path"), "gs"),
        (("--backup-repository", tmp_path / "b", "--backup-key-file", tmp_path / "none"), "none"),
        (("--backup-key-file", "key"), "needs backup-repository"),
        (("--backup-repository", "on"), "must be a directory"),
        (("--backup-repository", tmp_path / "b", "--backup-retention", "7"), "with a unit"),
    ):
        with pytest.raises(StartFailed, match=reason):
            make_node("data", *map(str, options)).start()


def test_uncommitted_writes_stay_out_and_a_new_follower_starts_from_the_repository(cluster, repository, tmp_path):
    nodes = cluster(3, *repository.settings(), "--failover", "off")
    leader = nodes[0]
    put(leader, "a")
    wait_restorable(leader)
    for follower in nodes.nodes[1:]:
        follower.kill()
    with Link(leader) as link:
        link.ok(wire.CREATE, collection="c", data={"_id": "lost"}, w=1)
    holds(lambda: sum(row["count"] for row in repository.ok("log", "--operation", "insert")) == 1, "one archived insert", 0.5)
    leader.kill()
    for follower in nodes.nodes[1:]:
        follower.start()
    leader = nodes.promote(*nodes.nodes[1:])
    put(leader, "b")
    assert wait_restorable(leader)["backups"] == 1

    fourth = ClusterNode(tmp_path / "n4", "n4", free_ports(1)[0])
    fourth.follows = leader.address
    repository.ok("restore", fourth.data, "--as-follower", "--to", "latest")
    put(leader, "c")
    with fourth, Link(fourth) as link:
        nodes.wait_caught_up(fourth, leader=leader)
        assert link.ids("c") == ["a", "b", "c"] and fourth.resyncs("snapshot") == fourth.resyncs("truncate") == 0


def test_a_member_restored_as_a_new_cluster_does_not_depose_the_leader(cluster, repository):
    nodes = cluster(3, *repository.settings())
    leader, restored = nodes[0], nodes[2]
    put(leader, "a")
    wait_restorable(leader)
    epoch = leader.replication()["epoch"]
    restored.kill()
    shutil.rmtree(restored.data)
    repository.ok("restore", restored.data, "--to", "latest")
    restored.start()
    wait_until(lambda: "--as-follower" in restored.output(), "the refusal and its remedy")
    holds(lambda: (leader.replication()["role"], leader.replication()["epoch"]) == ("leader", epoch), "the same leader", 1)
    put(leader, "b")


def test_a_follower_archives_if_the_leader_does_not(repository, make_node, tmp_path):
    nodes = Cluster(tmp_path, 2)
    nodes[1].options += repository.settings()
    try:
        put(nodes.start()[0], "a")
        wait_restorable(nodes[1])
    finally:
        nodes.kill()
    assert restored_ids(repository, make_node("restored"), "--to", "latest") == ["a"]
