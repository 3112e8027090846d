"""The Cluster page while nodes fail."""
import re

import pytest
from browser_rig import NODE_OPTIONS
from playwright.sync_api import expect

from rig.cluster import Cluster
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
    elected = cluster.wait_leader()
    expect(leader(second)).to_have_text(elected.name)
    expect(second.page.get_by_role("log")).to_contain_text(f"{elected.name} is the leader")
    epoch = elected.replication()["epoch"]
    assert epoch > old_epoch
    expect(second.page.locator(".stat", has_text="Epoch").locator(".stat-value")).to_have_text(str(epoch))
    second.check("cluster-failover")

    cluster[0].start()
    expect(leader(first)).to_have_text(elected.name)
    expect(member(first, "n1")).to_contain_text(re.compile("this node.*follower.*streaming"))
    expect(first.page.get_by_role("log")).to_contain_text("This node responds again")
    first.check("cluster-follower")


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
