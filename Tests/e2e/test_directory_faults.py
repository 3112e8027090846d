"""A directory whose etcd is restored or full, and clusters whose own data has gone back."""
import base64
import json
import shutil
import socket

import pytest

from rig import wire
from rig.cluster import Cluster
from rig.directory import ask, create_at, insert, names
from rig.moves import address, move, run_move
from rig.node import tool_ok
from rig.waiting import wait_until

#: For a request that would wait for the directory.
BRIEFLY = {"timeout_ms": 300}


def refusal(response: wire.Answer) -> str:
    assert (response.code, response.value.get("setting")) == ("OVERLOADED", "directory"), response.value
    return response.value["error"]


def count(node, database: str = "shop") -> int | str:
    response = ask(node, wire.COUNT, database)
    return response.code or response.value["count"]


def restart(node, *options: str):
    assert node.stop() == 0
    node.options = [*options, "--port", str(node.port)]
    return node.start()


def back_up(node):
    tool_ok("backup", "create", str(node.data.with_name("backups")), "--name", "old", "--port", str(node.port))


def restore(node):
    node.kill()
    shutil.rmtree(node.data, ignore_errors=True)
    tool_ok("backup", "restore", str(node.data.with_name("backups")), "old", str(node.data))
    return node


def expire_lease(directory, node):
    """Saves the ten seconds for which a stopped cluster counts as running."""
    for key, value in directory.keys("clusters").items():
        if key.endswith("/addresses") and address(node) in value["addresses"]:
            room = f"/nexadb/pair/directory/clusters/{key.partition('/')[0]}/room"
            directory.etcd.call("kv/deleterange", key=base64.b64encode(room.encode()).decode())


# etcd

@pytest.mark.parametrize("restarts", [False, True])
def test_no_name_is_free_after_a_restore_of_etcd_until_every_cluster_is_back(directory, restarts):
    a, b = directory.join("ab")
    directory.etcd.back_up()
    create_at(b, "shop")
    create_at(a, "blog")
    wait_until(lambda: "id" in directory.keys("databases")["blog"], "a round that has seen the claims")
    b.kill()
    if restarts:
        assert a.stop() == 0
    directory.etcd.restore()
    if restarts:
        a.start()
    wait_until(lambda: "etcd has lost data" in a.output() and a.metric("nexadb_directory_awaited_clusters") == 1, "a rebuild")
    for name in ("shop", "new"):
        for response in (insert(a, name, **BRIEFLY), ask(a, wire.COUNT, name, **BRIEFLY)):
            assert response.code == "MOVED" or "being rebuilt" in refusal(response)
    assert insert(a, "blog", 2).type == wire.SUCCESS and names(a) == {"blog"}
    b.start()
    wait_until(lambda: a.metric("nexadb_directory_awaited_clusters") == 0, "the end of the rebuild")
    assert insert(a, "shop").value["cluster"] == [address(b)] and count(a, "new") == 0


def test_an_empty_etcd_waits_for_a_cluster_that_is_gone_until_it_is_skipped(directory):
    a, b = directory.join("ab")
    create_at(b, "shop")
    assert count(a) == "MOVED"
    create_at(a, "blog")
    wait_until(lambda: "id" in directory.keys("databases")["blog"], "a round that has seen both clusters")
    assert directory.run("skip", address(b)).returncode == 4
    b.kill()
    directory.etcd.call("kv/deleterange", key="AA==", range_end="AA==")
    wait_until(lambda: directory.listed("blog") == address(a) and len(directory.keys("awaited")) == 1, "a rebuild")
    assert "directory skip" in refusal(insert(a, "new", **BRIEFLY)) and "being rebuilt" in directory.run("list").stderr
    directory.json("skip", address(b))
    assert insert(a, "new").type == wire.SUCCESS


def test_a_full_etcd_is_reported_and_existing_databases_work(directory):
    [a] = directory.join("a")
    create_at(a, "shop")
    directory.etcd.set_full(True)
    wait_until(lambda: a.metric("nexadb_directory_reachable") == 0)
    assert "space exceeded" in a.output() and "alarm disarm" in refusal(insert(a, "new"))
    assert insert(restart(a, *directory.flags), "shop", 2).type == wire.SUCCESS
    directory.etcd.set_full(False)
    wait_until(lambda: a.metric("nexadb_directory_reachable") == 1)
    assert insert(a, "new").type == wire.SUCCESS


# Clusters whose data has gone back

def test_a_restored_cluster_redirects_what_has_moved_and_keeps_its_copy(directory):
    a, b = directory.join("ab")
    for name in ("shop", "blog"):
        create_at(a, name)
    back_up(a)
    # So the directory does not have the new owner when the restored cluster starts.
    directory.etcd.kill()
    move(a, b)
    assert insert(b, "shop", 2).type == wire.SUCCESS
    b.kill()
    restore(a)
    directory.etcd.start()
    expire_lease(directory, a)
    directory.etcd.kill()
    a.start()
    assert "outdated copy" in refusal(insert(a, "shop", 3)) and count(a, "blog") == "OVERLOADED"
    directory.etcd.start()
    wait_until(lambda: "being rebuilt" in refusal(insert(a, "shop", 3, **BRIEFLY)), "the wait for the other cluster")
    assert a.metric("nexadb_directory_serving") == 0
    b.start()
    wait_until(lambda: a.metric("nexadb_directory_serving") == 1)
    assert insert(a, "shop", 3).value["cluster"] == [address(b)] and count(a, "blog") == 1 and count(b) == 2
    directory.etcd.kill()
    assert count(restart(a, *directory.flags)) == "MOVED" and count(a, "blog") == 1
    assert json.loads(run_move(a, "--json").stdout)["has_data"]


def test_the_list_does_not_count_a_restored_cluster_twice(directory):
    [a] = directory.join("a")
    create_at(a, "shop")
    back_up(a)
    expire_lease(directory, restore(a))
    a.start()
    wait_until(lambda: count(a) == 1, "the restored cluster to serve")
    directory.wait_open(1)
    listed: list[dict] = directory.json("list")["clusters"]
    assert sorted((each["state"], each["database_count"]) for each in listed) == [("open", 1), ("silent", 0)]


def test_a_restored_cluster_does_not_serve_what_has_moved_under_another_name(directory):
    a, b = directory.join("ab")
    create_at(a, "shop")
    # This one has had another name on the other cluster, before the backup.
    create_at(b, "news")
    wait_until(lambda: "id" in directory.keys("databases")["news"], "the entry of its first name")
    with b.wire() as link:
        link.ok(wire.RENAME_DATABASE, database="news", to="blog")
    move(b, a, database="blog")
    back_up(a)
    with a.wire() as link:
        link.ok(wire.RENAME_DATABASE, database="shop", to="store")
    move(a, b, database="store")
    assert insert(b, "store", 2).type == wire.SUCCESS
    expire_lease(directory, restore(a))
    a.start()
    wait_until(lambda: a.metric("nexadb_directory_serving") == 1)
    assert [count(a, name) for name in ("shop", "store", "blog")] == [0, "MOVED", 1] and count(b, "store") == 2
    assert json.loads(run_move(a, "--json", database="store").stdout)["has_data"]


def test_no_member_of_a_restored_cluster_serves_what_has_moved(directory, cluster):
    [b] = directory.join("b")
    c = cluster(3, *directory.flags)
    directory.wait_open(2)
    for name in ("shop", "blog"):
        create_at(c[0], name)
    back_up(c[0])
    move(c[0], b)
    c.kill()
    for node in c.nodes[1:]:
        shutil.rmtree(node.data)
    restore(c[0])
    expire_lease(directory, c[0])
    c.start()
    assert [count(node) for node in c.nodes] == ["MOVED"] * 3
    c.wait(lambda: [count(node, "blog") for node in c.nodes] == [1] * 3, "the other database")


def test_a_data_directory_that_is_copied_back_takes_no_write_for_a_database_that_has_moved(directory):
    a, b = directory.join("ab")
    create_at(a, "shop")
    assert a.stop() == 0
    shutil.copytree(a.data, a.data.with_name("old"))
    move(a.start(), b)
    assert insert(b, "shop", 2).type == wire.SUCCESS and directory.listed("shop") == address(b)
    a.kill()
    shutil.rmtree(a.data)
    a.data.with_name("old").rename(a.data)
    # etcd's first endpoint accepts connections and never responds.
    with socket.create_server(("127.0.0.1", directory.etcd.dead_port)):
        assert insert(a.start(), "shop", 3).code == "MOVED" and count(a) == "MOVED"


def test_a_copy_from_before_a_round_trip_is_withheld_until_it_is_recovered(directory):
    a, b = directory.join("ab")
    create_at(a, "shop")
    assert a.stop() == 0
    shutil.copytree(a.data, a.data.with_name("old"))
    move(a.start(), b)
    assert insert(b, "shop", 2).type == wire.SUCCESS
    move(b, a)
    assert insert(a, "shop", 3).type == wire.SUCCESS
    a.kill()
    shutil.rmtree(a.data)
    a.data.with_name("old").rename(a.data)
    assert "--recover" in refusal(insert(a.start(), "shop", 4)) and a.metric("nexadb_directory_withheld_databases") == 1
    assert directory.keys("databases")["shop"]["generation"] == 2
    done = run_move(a, "--to", address(b), "--recover")
    assert done.returncode == 0, done.stderr
    wait_until(lambda: {count(a), count(b)} == {2, "MOVED"}, "one owner with the newest copy")


def test_a_restore_at_another_address_serves_once_the_original_is_removed(directory, make_node):
    [a] = directory.join("a")
    create_at(a, "shop")
    wait_until(lambda: "id" in directory.keys("databases")["shop"])
    back_up(a)
    twin = restore(make_node("twin", *directory.flags)).start()
    wait_until(lambda: twin.metric("nexadb_directory_serving") == 1)
    assert insert(twin, "shop", 2).value["cluster"] == [address(a)]
    a.freeze()
    expire_lease(directory, a)
    assert directory.json("remove", address(a))["reassigned"] == 1
    wait_until(lambda: insert(twin, "shop", 2).type == wire.SUCCESS, "a write on the new owner")
    a.thaw()
    wait_until(lambda: count(a) == "MOVED", "a redirect by the cluster that was declared lost")


def test_a_copy_of_a_data_directory_serves_nothing_while_the_original_runs(directory, make_node):
    [a] = directory.join("a")
    create_at(a, "shop")
    assert a.stop() == 0
    shutil.copytree(a.data, a.data.with_name("copy"))
    a.start()
    wait_until(lambda: a.metric("nexadb_directory_leased") == 1)
    copy = make_node("copy", *directory.flags).start()
    assert "leave-directory" in refusal(insert(copy, "shop", 2))


# Membership

def test_a_node_without_its_directory_creates_nothing_until_it_leaves(directory):
    a, b = directory.join("ab")
    create_at(a, "shop")
    create_at(b, "blog")
    other = [flag.replace("/pair", "/other") for flag in directory.flags]
    for options, cause in (((), directory.etcd.address), (other, "another directory")):
        restart(b, *options)
        assert cause in refusal(insert(b, "shop")) and count(b) == "OVERLOADED" and count(b, "blog") == 1
        assert b.metric("nexadb_directory_reachable") == 0
    restart(b, "--leave-directory")
    wait_until(lambda: count(b) == 0, "a cluster of its own")
    assert insert(restart(b), "shop").type == wire.SUCCESS


def test_a_restored_node_without_the_setting_is_read_only_until_it_leaves(directory):
    [a] = directory.join("a")
    create_at(a, "shop")
    back_up(a)
    a.options = []
    assert count(restore(a).start()) == 1 and "leave-directory" in refusal(insert(a, "shop", 2))
    restart(a, "--leave-directory")
    wait_until(lambda: insert(a, "shop", 2).type == wire.SUCCESS, "a write")


def test_a_member_that_never_had_the_setting_knows_of_the_directory(directory, tmp_path):
    [a] = directory.join("a")
    create_at(a, "shop")
    c = Cluster(tmp_path)
    c[0].options += directory.flags
    try:
        c.start()
        c.wait(lambda: all("nexadb_directory_reachable" in node.http("/metrics")[1] for node in c.nodes), "the directory in the log")
        c[0].kill()
        leader = c.wait_leader()
        assert "directory =" in refusal(insert(leader, "shop")) and names(leader) == set()
    finally:
        c.kill()
