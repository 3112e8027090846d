"""A cluster is founded only when every member has said that it holds none."""
import shutil
from pathlib import Path

import pytest

from rig import wire
from rig.cluster import Cluster, ClusterNode, admin, create, ids
from rig.node import tool_ok
from rig.thirdparty import Witness


def assert_serves_nothing(c: Cluster, node: ClusterNode, absent: str) -> None:
    c.wait(lambda: f"{absent} may hold the data" in node.output(), "a failed attempt to found a cluster")
    refused = admin(node, "promote")
    assert refused.returncode != 0 and "--accept-loss" in refused.stderr, refused.stderr
    with node.wire() as link:
        assert link.ask(wire.COUNT, {"collection": "c", "read_concern": "local"}).code == "STALE_READ"
        assert link.ask(wire.CREATE, {"collection": "c", "data": {}, "w": 1}).code == "NOT_LEADER"


def empty_all_but_the_last(c: Cluster) -> None:
    """The last member, which stays down, is left with the only copy of a document."""
    with c[0].wire() as link:
        create(link, "c", "kept", options={"w": len(c.nodes)})
    c.kill()
    for node in c.nodes[:-1]:
        shutil.rmtree(node.data)


@pytest.mark.parametrize("count", [2, 3, 5])
def test_emptied_members_wait_for_the_one_with_the_data(cluster, count: int) -> None:
    c = cluster(count)
    empty_all_but_the_last(c)
    for node in reversed(c.nodes[:-1]):
        node.start()
    assert_serves_nothing(c, c[0], f"n{count}")
    c[-1].start()
    assert admin(c[-1], "promote", "--accept-loss").returncode == 0
    assert c.wait(lambda: c[0].http("/readyz")[0] == 200 and ids(c[0], "c"), "the data on the emptied member") == ["kept"]


def test_a_witness_without_a_record_confirms_no_founder(cluster, tmp_path: Path) -> None:
    with Witness(tmp_path / "witness") as witness:
        c = cluster(2, "--coordination", witness.address)
        empty_all_but_the_last(c)
        witness.kill()
        shutil.rmtree(witness.data)
        witness.start()
        assert_serves_nothing(c, c[0].start(), "n2")


def test_an_emptied_member_that_was_given_its_users_again_founds_no_cluster(cluster, tmp_path: Path) -> None:
    c = cluster(2)
    empty_all_but_the_last(c)
    (tmp_path / "password").write_text("a long enough password\n")
    (tmp_path / "password").chmod(0o600)
    tool_ok("user", "add", "root", "--role", "admin", "--new-password-file", str(tmp_path / "password"), "--data-dir", str(c[0].data))
    c[0].options += ["--auth", "off"]
    assert_serves_nothing(c, c[0].start(), "n2")


def test_an_operator_founds_a_cluster_while_a_member_is_missing(tmp_path: Path) -> None:
    c = Cluster(tmp_path, 3)
    try:
        c[1].start()
        assert_serves_nothing(c, c[0].start(), "n3")
        assert admin(c[0], "promote", "--accept-loss").returncode == 0
        with c[0].wire() as link:
            create(link, "c", "first")
        c.wait_caught_up(c[2].start())
    finally:
        c.kill()
