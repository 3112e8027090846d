"""The Cluster page while nodes fail."""
import re

import pytest
from browser_rig import NODE_OPTIONS
from playwright.sync_api import expect

from rig.cluster import Cluster, ClusterNode
from rig.ports import free_ports
from rig.thirdparty import Witness


@pytest.fixture
def make_cluster(tmp_path):
    made = []

    def make(count, *options):
        made.append(Cluster(tmp_path, count, (*NODE_OPTIONS, *options)))
        return made[-1].start()

    yield make
    for cluster in made:
        cluster.kill()


def member(console, name):
    return console.page.get_by_role("region", name=name, exact=True)


def leader(console):
    return console.page.locator(".role-leader h3")


def wait_for_agreement(console, cluster):
    """Returns the leader's name and epoch once the page shows them. A busy machine may elect twice."""
    def agreed():
        if node := cluster.leader():
            epoch = node.replication()["epoch"]
            shown = console.page.locator(".stat-value").all_inner_texts()[:2]
            return leader(console).all_inner_texts() == [node.name] and shown == [node.name, str(epoch)] and (node.name, epoch)
    return cluster.wait(agreed, "the leader on the page", every=0.2)


def test_the_topology_follows_a_failover_on_a_follower_and_on_the_leader_that_dies(make_cluster, make_console):
    cluster = make_cluster(3)
    first, second = make_console(cluster[0]).open("#/cluster"), make_console(cluster[1]).open("#/cluster")
    expect(first.page.get_by_text("2 of 2 followers connected")).to_be_visible()
    expect(member(first, "n3")).to_contain_text("streaming")
    expect(leader(second)).to_have_text("n1")
    expect(member(second, "n2")).to_contain_text("this node")
    expect(member(second, "n3")).to_contain_text("unknown")
    first.check("cluster-leader")
    old_epoch = cluster[0].replication()["epoch"]

    first.allow("net")
    cluster[0].options += ["--http-port", str(cluster[0].http_port)]
    cluster[0].kill()
    expect(first.page.get_by_role("log")).to_contain_text("This node does not respond")
    elected, epoch = wait_for_agreement(second, cluster)
    assert elected != "n1" and epoch > old_epoch
    expect(second.page.get_by_role("log")).to_contain_text(f"{elected} is the leader")
    second.check("cluster-failover")

    cluster[0].start()
    assert wait_for_agreement(first, cluster)[1] >= epoch
    expect(member(first, "n1")).to_contain_text(re.compile("this node.*follower.*streaming"))
    expect(first.page.get_by_role("log")).to_contain_text("This node responds again")
    first.check("cluster-follower")


def test_a_read_replica_is_shown_as_such_on_every_node(tmp_path, make_cluster, make_console):
    cluster = make_cluster(1)
    replica = ClusterNode(tmp_path / "r1", "r1", *free_ports(1), *NODE_OPTIONS)
    replica.follows = cluster[0].address
    cluster.nodes.append(replica)
    replica.start()
    for node in cluster.nodes:
        console = make_console(node).open("#/cluster")
        expect(member(console, "r1")).to_contain_text("read replica")
        expect(member(console, "n1")).not_to_contain_text("read replica")


def test_a_witness_and_a_lost_follower_are_shown(tmp_path, make_cluster, make_console):
    with Witness(tmp_path / "witness") as witness:
        cluster = make_cluster(2, "--coordination", witness.address)
        console = make_console(cluster[0]).open("#/cluster")
        expect(member(console, "witness")).to_contain_text(re.compile("reachable.*n1 and n2 have everything"))
        cluster[1].kill()
        expect(member(console, "n2")).to_contain_text("disconnected")
        expect(member(console, "witness")).to_contain_text("n1 has everything")
        console.check("cluster-witness")
    expect(member(console, "witness")).to_contain_text("unavailable")
