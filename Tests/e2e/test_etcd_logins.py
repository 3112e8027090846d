"""Logins to etcd, which the coordinator, the directory and the tools share."""
import secrets

import pytest

from rig import wire
from rig.directory import insert
from rig.thirdparty import PASSWORD
from rig.waiting import wait_until


@pytest.fixture
def login(tmp_path) -> tuple[str, ...]:
    (tmp_path / "password").write_text(PASSWORD)
    return "--coordination-user", "nodes", "--coordination-password-file", str(tmp_path / "password")


def as_root(etcd, path: str, **fields) -> dict:
    return etcd.call(path, token=etcd.call("auth/authenticate", name="root", password="root")["token"], **fields)


def start_etcd_with(etcd, *options: str) -> None:
    etcd.kill()
    etcd.options += options
    etcd.start()


def test_logins_can_be_enabled_and_disabled_under_a_running_node(directory, login):
    [a] = directory.join("a", *login)
    assert insert(a, "before").type == wire.SUCCESS and directory.run("list", *login).returncode == 0
    directory.etcd.secure("nodes")
    assert insert(a, "during").type == wire.SUCCESS and directory.run("list", *login).returncode == 0
    assert "user name is empty" in directory.run("list").stderr
    as_root(directory.etcd, "auth/disable")
    assert insert(a, "after").type == wire.SUCCESS


def test_a_node_logs_in_again_when_its_jwt_is_outdated(directory, login, make_node, tmp_path):
    (tmp_path / "jwt.key").write_text(secrets.token_hex(32))
    start_etcd_with(directory.etcd, "--auth-token", f"jwt,priv-key={tmp_path / 'jwt.key'},sign-method=HS256,ttl=1h")
    directory.etcd.secure("nodes")
    a = make_node("a", *directory.flags, *login).start()
    assert insert(a, "before").type == wire.SUCCESS
    as_root(directory.etcd, "auth/role/add", name="unrelated")
    assert insert(a, "after").type == wire.SUCCESS


def test_a_login_may_take_longer_than_a_read(directory, login, make_node):
    etcd = directory.etcd.secure("nodes")
    # A hash of this cost takes about two seconds.
    start_etcd_with(etcd, "--bcrypt-cost", "15")
    as_root(etcd, "auth/user/changepw", name="nodes", password=PASSWORD)
    a = make_node("a", *directory.flags, *login).start()
    wait_until(lambda: a.metric("nexadb_directory_reachable") == 1)


def test_two_nodes_fail_over_after_etcd_has_gone_back_behind_their_tokens(directory, login, cluster):
    etcd = directory.etcd.secure("nodes")
    etcd.back_up()
    token = etcd.call("auth/authenticate", name="root", password="root")["token"]
    for _ in range(300):
        etcd.call("kv/put", token=token, key="AQ==")
    c = cluster(2, "--coordination", etcd.address, *directory.flags[2:], *login)

    def is_settled() -> bool:
        return all("answers" in (text := node.replication().get("coordination") or "") and "n1 and n2" in text for node in c.nodes)
    c.wait(is_settled, "a record")
    etcd.restore()
    c.wait(lambda: as_root(etcd, "kv/range", key="L25leGFkYi9wYWlyL2xlYWRlcnNoaXA=").get("kvs") and is_settled(), "a new record")
    c[0].kill()
    c.wait(c[1].takes_writes, "writes")
