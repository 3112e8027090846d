"""Logins to etcd, which the coordinator, the directory and the tools share."""
import http.server
import json
import secrets
import threading
import time
import urllib.error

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
    directory.etcd.kill()
    directory.etcd.options += ["--auth-token", f"jwt,priv-key={tmp_path / 'jwt.key'},sign-method=HS256,ttl=1h"]
    directory.etcd.start().secure("nodes")
    a = make_node("a", *directory.flags, *login).start()
    assert insert(a, "before").type == wire.SUCCESS
    as_root(directory.etcd, "auth/role/add", name="unrelated")
    assert insert(a, "after").type == wire.SUCCESS


def test_a_login_may_take_longer_than_a_read(directory, login, make_node):
    etcd = directory.etcd.secure("nodes")

    class SlowLogins(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            time.sleep(1.5 if self.path.endswith("/authenticate") else 0)
            fields = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            try:
                status, body = 200, json.dumps(etcd.call(self.path.removeprefix("/v3/"), self.headers["Authorization"], **fields)).encode()
            except urllib.error.HTTPError as error:
                status, body = error.code, error.read()
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), SlowLogins) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            a = make_node("a", "--directory", f"etcd://127.0.0.1:{proxy.server_address[1]}", *login).start()
            wait_until(lambda: a.metric("nexadb_directory_reachable") == 1)
        finally:
            proxy.shutdown()


def test_two_nodes_fail_over_after_etcd_has_gone_back_behind_their_tokens(directory, login, cluster):
    etcd = directory.etcd.secure("nodes")
    etcd.back_up()
    token = etcd.call("auth/authenticate", name="root", password="root")["token"]
    for _ in range(100):
        etcd.call("kv/put", token=token, key="AQ==")
    c = cluster(2, "--coordination", etcd.address, *directory.flags[2:], *login)

    def is_settled() -> bool:
        return all("answers" in (text := node.replication().get("coordination") or "") and "n1 and n2" in text for node in c.nodes)
    c.wait(is_settled, "a record")
    etcd.restore()
    c.wait(lambda: as_root(etcd, "kv/range", key="L25leGFkYi9wYWlyL2xlYWRlcnNoaXA=").get("kvs") and is_settled(), "a new record")
    c[0].kill()
    c.wait(c[1].takes_writes, "writes")
