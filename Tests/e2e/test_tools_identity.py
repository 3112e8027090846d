"""The cluster id in CONNECT, and the tools when their addresses lead to different clusters."""
import shutil
import subprocess

import pytest

from rig.cluster import Cluster, ClusterNode, ids
from rig.node import BINARY, environment, tool
from rig.ports import free_ports


def connect_id(node) -> str | None:
    with node.wire() as link:
        return link.connect()["cluster_id"]


def insert(key: str, *seeds):
    return tool("shell", "nexadb://" + ",".join(node.address for node in seeds), "-e", f'db.c.insert({{_id: "{key}"}})')


@pytest.fixture
def other(tmp_path):
    made = Cluster(tmp_path / "other", 1, with_members=False)
    yield made.start()
    made.kill()


def test_connect_has_no_id_on_a_standalone_node_or_while_it_is_tentative(node, tmp_path):
    assert connect_id(node) is None
    own, absent = free_ports(2)
    founder = ClusterNode(tmp_path / "founder", "n1", own, "--members", f"n1=127.0.0.1:{own},n2=127.0.0.1:{absent}")
    founder.start()
    try:
        assert connect_id(founder) is None
    finally:
        founder.kill()


def test_the_shell_uses_the_cluster_of_most_seeds_and_refuses_a_tie(cluster, other):
    c = cluster(2)
    ours, theirs = c[0].replication()["cluster_id"], other[0].replication()["cluster_id"]
    assert [connect_id(node) for node in (c[0], other[0])] == [ours, theirs]
    c.wait(lambda: connect_id(c[1]) == ours, "the follower's id")
    done = insert("kept", other[0], c[1], c[0])
    assert done.returncode == 0, done.stderr
    tie = insert("refused", other[0], c[0])
    assert tie.returncode != 0
    assert f"{c[0].address} is in {ours}" in tie.stderr and f"{other[0].address} is in {theirs}" in tie.stderr
    assert ids(c[0], "c") == ["kept"] and ids(other[0], "c") == []


def test_the_shell_does_not_move_to_a_new_cluster_at_the_same_address(other):
    node = other[0]
    old = connect_id(node)
    with subprocess.Popen([str(BINARY), "shell", "--port", str(node.port), "--timeout", "2"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=environment(None)) as shell:
        shell.stdin.write('db.c.insert({_id: "first"})\n')
        shell.stdin.flush()
        assert "first" in shell.stdout.readline()
        node.kill()
        shutil.rmtree(node.data)
        other.start()
        _, errors = shell.communicate('db.c.insert({_id: "second"})\n', timeout=30)
    assert shell.returncode != 0
    assert f"{node.address} belongs to cluster {connect_id(node)}, but this client uses cluster {old}" in errors
    assert ids(node, "c") == []
