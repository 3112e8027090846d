"""The cluster version: when it rises, what holds it down, and who is refused afterwards.

Tests/Released/check_upgrade.py does the same with the binary of the previous release.
"""
from pathlib import Path

import pytest

from rig import released, wire
from rig.backups import made, restored
from rig.cluster import ClusterNode
from rig.moves import address, run_move
from rig.node import Node, tool, tool_ok
from rig.plain import PlainClient, Refused
from rig.proxy import pose_as

HOLD = ["--max-cluster-version", "1.1"]
#: An index that needs version 2.0.
WIDE = {"collection": "seats", "keys": "number", "filters": {"number": {"$type": "long"}}}
RELEASE_1_0, RELEASE_1_1 = 5, 6


def version(node: Node) -> str:
    return node.status()["cluster_version"]


def create_wide(node: Node, **fields: str) -> None:
    with PlainClient(node.port) as db:
        db.call(wire.CREATE_INDEX, WIDE | fields)


def write(node: Node) -> None:
    with PlainClient(node.port) as db:
        db.create("c", {})


def release_hold(node: ClusterNode) -> None:
    node.options = [word for word in node.options if word not in HOLD]


def test_a_new_store_has_the_latest_version_and_no_record_for_it(make_node) -> None:
    with make_node() as node:
        assert (version(node), node.metric("nexadb_cluster_version"), node.status()["engine"]["durable_lsn"]) == ("2.0", 7, 0)
        create_wide(node)
    node.options = HOLD
    with node:
        assert version(node) == "2.0" and "cannot lower the cluster version" in node.output()


def test_old_data_is_raised_by_a_node_and_not_by_tools(make_node, tmp_path: Path) -> None:
    node, copy = make_node("node", *HOLD), make_node("copy", *HOLD)
    released.unpack("96abe11c/partial", node.data)
    tool_ok("check", str(node.data))
    with node:
        write(node)
        with pytest.raises(Refused, match="needs cluster version 2.0: remove the setting max-cluster-version") as refusal:
            create_wide(node, collection="new")
        assert refusal.value.code == "UNSUPPORTED"
        restored(tmp_path / "backups", made(tmp_path / "backups", node)["name"], copy)
    with copy:
        assert version(copy) == "1.1"
    node.options = []
    with node:
        node.wait_until(lambda: "cluster version raised" in node.output(), "the raise")
        assert version(node) == "2.0"
        create_wide(node, collection="new")


def test_a_member_of_the_previous_release_holds_the_version_and_is_refused_afterwards(proxied, monkeypatch) -> None:
    pose_as(monkeypatch, RELEASE_1_1)
    nodes = proxied(2)
    with pytest.raises(Refused, match="upgrade the node 'n2'"):
        create_wide(nodes[0])
    # Both releases agree on this filter.
    with PlainClient(nodes[0].port) as db:
        db.call(wire.CREATE_INDEX, WIDE | {"collection": "both", "filters": {"number": {"$type": ["int", "long"]}}})
    nodes.wait_caught_up(nodes[1])
    assert [version(node) for node in nodes.nodes] == ["1.1", "1.1"]

    nodes[1].stop()
    monkeypatch.undo()
    nodes[1].start()
    nodes.wait(lambda: [version(node) for node in nodes.nodes] == ["2.0", "2.0"], "the raise")
    create_wide(nodes[0])
    header, *rows = tool("cluster", "status", *(node.address for node in nodes.nodes)).stdout.splitlines()
    assert [row[header.index("VERSION"):].split()[0] for row in rows] == ["2.0", "2.0"]

    # The store has it, so a restart of the leader does not forget it.
    for node in reversed(nodes.nodes):
        node.stop()
    pose_as(monkeypatch, RELEASE_1_1)
    for node in nodes.nodes:
        node.start()
    nodes.wait(lambda: "the cluster version is 2.0, and n2 runs release 1.1" in nodes[1].output(), "the refusal")


def test_an_older_release_is_refused_with_the_step(proxied, monkeypatch) -> None:
    nodes = proxied(2)
    nodes[1].stop()
    pose_as(monkeypatch, RELEASE_1_0)
    nodes[1].start()
    nodes.wait(lambda: "upgrade every node to 1.1 first" in nodes[1].output(), "the refusal")


def test_the_next_leader_raises_the_version_once_the_failed_one_is_back(cluster) -> None:
    nodes = cluster(3, *HOLD)
    write(nodes[0])
    for follower in nodes.nodes[1:]:
        follower.stop()
        release_hold(follower)
        follower.start()
        nodes.wait_followers(follower)
        nodes.wait_caught_up(follower)
    nodes[0].kill()
    leader = nodes.promote(*nodes.nodes[1:])

    def names_the_absent_member() -> bool:
        with pytest.raises(Refused) as refusal:
            create_wide(leader)
        return "the release of 'n1' is not known: start it" in str(refusal.value)
    nodes.wait(names_the_absent_member, "a lasting refusal", every=0.2)
    assert version(leader) == "1.1"
    release_hold(nodes[0])
    nodes[0].start()
    nodes.wait(lambda: all(version(node) == "2.0" for node in nodes.nodes), "the raise")


def test_a_move_takes_no_index_to_a_cluster_whose_version_lacks_it(make_node) -> None:
    with make_node("source") as source, make_node("held", *HOLD) as held:
        create_wide(source, database="shop")
        refused = run_move(source, "--to", address(held))
        assert refused.returncode != 0 and "needs cluster version 2.0" in refused.stderr
        assert version(held) == "1.1"


@pytest.mark.parametrize(("name", "value"), [("network", "epoll"), ("table-format", "2")])
def test_a_removed_setting_says_what_to_do(name: str, value: str, tmp_path: Path) -> None:
    (tmp_path / "old.conf").write_text(f"{name} = {value}\n")
    variable = "NEXADB_" + name.upper().replace("-", "_")
    for arguments, env in (([f"--{name}", value], {}), (["--config", str(tmp_path / "old.conf")], {}), ([], {variable: value})):
        refused = tool("serve", "--print-config", *arguments, env=env)
        assert refused.returncode != 0 and "any more" in refused.stderr and "remove it" in refused.stderr
