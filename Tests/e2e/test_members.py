"""Members that are added to a running cluster and taken out of it, by the tools, with writes going on."""
import pytest

from rig import wire
from rig.cluster import ClusterNode
from rig.node import tool, tool_ok
from rig.ports import free_ports


def names(node) -> set[str]:
    return {member["name"] for member in node.replication()["members"]}


def write(node, key: str) -> None:
    """A write that a majority has."""
    with node.wire(timeout=20) as link:
        link.ok(wire.CREATE, {"collection": "c", "data": {"_id": key}, "w": "majority", "timeout_ms": 15_000})


def has(node, key: str) -> bool:
    with node.wire(timeout=20) as link:
        return link.ask(wire.READ, {"collection": "c", "key": key}).type == wire.SUCCESS


@pytest.fixture
def three(cluster):
    return cluster(3)


@pytest.fixture
def newcomer(three, tmp_path):
    """A follower that is no member."""
    node = ClusterNode(tmp_path / "n4", "n4", free_ports(1)[0], "--memory", "64MiB", "--threads", "1", "--workers", "2")
    node.follows = three[0].address
    three.nodes.append(node)
    node.start()
    yield node
    node.kill()


def test_a_fourth_node_becomes_a_member_and_counts(three, newcomer):
    c = three
    write(c[0], "before")
    added = tool("cluster", "add", c[0].address, "--name", "n4", "--address", newcomer.address)
    assert added.returncode == 0 and "n4 is a member" in added.stdout, added.stderr
    c.wait(lambda: all(len(names(node)) == 4 for node in c.nodes), "all nodes to know the new member")
    assert tool("cluster", "add", c[0].address, "--name", "n4", "--address", newcomer.address).returncode == 1

    # Three of four make a majority: with the new one, not without it.
    c[1].kill()
    write(c[0], "with three of four")

    # The list outlives a restart, whatever the setting says; and who is a member may be elected.
    c[2].stop()
    c[2].start()
    assert len(names(c[2])) == 4
    c[1].start()
    c.settle(c.wait_leader())
    assert tool("switchover", c.wait_leader().address, "--to", "n4").returncode == 0
    c.wait(lambda: c.leader() is newcomer, "the new member to lead")
    write(newcomer, "under the new one")

    # An old member goes, and nobody waits for it.
    tool_ok("cluster", "remove", newcomer.address, "--name", "n2")
    c[1].kill()
    c.wait(lambda: names(c[0]) == names(c[2]) == names(newcomer) == {"n1", "n3", "n4"}, "the others to know it")
    c[0].kill()
    write(newcomer, "with two of three")
    assert all(has(newcomer, key) for key in ["before", "with three of four", "under the new one", "with two of three"])


def test_what_cannot_be_a_member_is_refused_with_the_cause(three):
    def refused(*arguments: str) -> str:
        done = tool("cluster", *arguments)
        assert done.returncode in (1, 5), done.stdout
        return done.stderr
    leader, follower = three[0].address, three[1].address
    assert "is not a member" in refused("remove", leader, "--name", "n9")
    assert "does not follow this node yet" in refused("add", leader, "--name", "n9", "--address", "127.0.0.1:1", "--timeout", "0.5")
    assert "is not a member" in refused("remove", follower, "--name", "n9")


def test_a_former_leader_drops_the_slots_of_nodes_that_follow_its_successor(three, newcomer):
    def slots() -> set[str]:
        return {line.split()[0] for line in tool_ok("cluster", "slots", three[0].address).stdout.splitlines()[1:]}
    three.wait_followers(newcomer)
    assert slots() == {"n2", "n3", "n4"}
    tool_ok("switchover", three[0].address, "--to", "n2")
    three.wait(lambda: slots() <= {peer["name"] for peer in three[0].replication()["followers"]}, "dropped slots", every=0.2)
