"""Changes of the leader that do not wait for the failover timeout, and a founder that has lost its disk."""
import shutil
import threading

import pytest

from rig import wire
from rig.cluster import PATIENT, Cluster, admin, create, ids


def write(node, key: str):
    with node.wire() as link:
        create(link, "c", key)


def test_sigterm_transfers_the_leadership_before_the_process_ends(cluster):
    c = cluster(3, *PATIENT)
    write(c[0], "a")
    c.settle(c[0])
    assert c[0].stop() == 0
    assert "state=done" in c[0].output() and "role=failed" not in c[0].output(), c[0].output()
    leader = c.wait_leader()
    assert "leader lost: starting an election" not in leader.output()
    c.wait(leader.takes_writes, "writes")
    write(leader, "b")
    assert ids(leader, "c") == ["a", "b"]


@pytest.mark.parametrize("is_chained", [False, True])
def test_a_refused_connection_starts_an_election(cluster, is_chained):
    c = cluster(3, *PATIENT)
    c.wait(lambda: all(node.votes() for node in c.nodes), "members that vote")
    if is_chained:
        assert c[2].stop() == 0
        c[2].follows = c[1].address
        c[2].start()
    write(c[0], "a")
    c.settle(c[0])
    c[0].kill()
    leader = c.wait_leader()
    c.wait(leader.takes_writes, "writes")
    write(leader, "b")
    assert ids(leader, "c") == ["a", "b"]


@pytest.mark.parametrize("count", [3, 2])
def test_a_founder_with_an_empty_disk_joins_its_cluster(cluster, count):
    c = cluster(count)
    write(c[0], "a")
    c.settle(c[0])
    c[0].kill()
    shutil.rmtree(c[0].data)
    c[0].start()
    c.wait(lambda: "already form a cluster" in c[0].output(), "sign that n1 joins")
    leader = c.wait_leader() if count == 3 else c.promote(c[1])
    assert leader is not c[0]
    c.settle(leader)
    assert ids(c[0], "c") == ["a"]


def test_promote_succeeds_after_the_members_have_elected_another_node(cluster):
    c = cluster(3)
    c[0].kill()
    elected = c.wait_leader()
    other = next(node for node in c.nodes[1:] if node is not elected)
    c.wait_followers(other, leader=elected)
    c.wait(elected.takes_writes, "writes")

    def keep_ahead():
        with elected.wire() as link:
            while link.ask(wire.CREATE, {"collection": "c", "data": {}, "w": 1}).type == wire.SUCCESS:
                pass

    writers = [threading.Thread(target=keep_ahead, daemon=True) for _ in range(3)]
    for writer in writers:
        writer.start()
    c.wait(lambda: ids(other, "c"), "load")
    promoted = admin(other, "promote")
    assert promoted.returncode == 0, promoted.stderr
    assert c.wait_leader() is other


def test_three_founders_say_what_to_do_and_join_with_follow(tmp_path):
    c = Cluster(tmp_path)
    try:
        for node in c.nodes:
            node.follows = None
            node.start()
        c.wait(lambda: c[1].http("/health")[0] == 503, "failing health check", 40)
        assert "--follow" in c[1].http("/health")[1] and c[1].output().count("belong to different clusters") == 1
        for node in c.nodes[1:]:
            assert node.stop() == 0
            node.follows = c[0].address
            node.start()
        c.settle(c.wait_leader())
        c.wait(lambda: all(node.http("/health")[0] == 200 for node in c.nodes), "health")
    finally:
        c.kill()
