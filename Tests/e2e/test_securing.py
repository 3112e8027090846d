"""TLS and authentication are enabled in a running cluster: the procedures of docs/operating/security.md as printed, and the steps that are refused."""
import contextlib
import http.client
import os
import re
import shlex
import signal
import socket
import subprocess
import sys

import pytest

from rig import wire
from rig.certificates import Authority, options
from rig.cluster import Cluster, create
from rig.manual import security_blocks
from rig.node import BINARY, ROOT, StartFailed, environment, metric, tool, tool_ok
from rig.waiting import wait_until

ANN = {"username": "ann", "password": "ann pw"}
NODE = {"username": "node", "password": "node pw"}


class Operator:
    """A shell that runs blocks of the page. Only the definitions that the page leaves to the reader are replaced."""

    def __init__(self, group: Cluster, directory):
        self.group, self.directory = group, directory
        (directory / "bin").mkdir()
        (directory / "bin/nexadb").symlink_to(BINARY.resolve())
        self.shell = subprocess.Popen(["bash", "-ec", 'exec 3<&0 4>&1; while read -r <&3; do . ./block.sh; echo "@done -"; done'], text=True,
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, cwd=directory, env=environment())
        _, roll = security_blocks("Securing a running cluster")
        # The test restarts the node and fetches its metrics; descriptor 3 carries its replies.
        self.run(f"""PATH=$PWD/bin:$PATH ETC=$PWD NODES={shlex.quote(" ".join(node.address for node in group.nodes))}
            reconfigure() {{ cat >> "$1.conf"; echo "@restart $1" >&4; read -r <&3; }}
            metrics() {{ echo "@metrics $1" >&4; read -r <&3; cat metrics; }}
            {roll}""")

    def run(self, block: str):
        (self.directory / "block.sh").write_text(block)
        print(file=self.shell.stdin, flush=True)
        output = []
        for line in self.shell.stdout:
            output.append(line)
            if not line.startswith("@"):
                continue
            request, address = line.split()
            if request == "@done":
                return
            node, = [node for node in self.group.nodes if node.address == address]
            if request == "@restart":
                assert node.stop() == 0
                node.start()
                assert "cannot work" not in node.output()
            else:
                (self.directory / "metrics").write_text(node.http("/metrics")[1])
            print(file=self.shell.stdin, flush=True)
        raise AssertionError("\n".join([block, "".join(output[-20:]), *self.group.tails()]))


class Writer:
    def __init__(self):
        self.process = subprocess.Popen([sys.executable, "-P", ROOT / "Tests/e2e/rig/steady_writer.py"], text=True, stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                        env=environment({"PYTHONPATH": str(ROOT / "clients/python/src")}))

    def use(self, address: str):
        with contextlib.suppress(BrokenPipeError):
            print(address, file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        assert line.strip() == address, line + self.process.communicate(timeout=60)[0]

    def finish(self) -> int:
        output = self.process.communicate(timeout=60)[0]
        assert self.process.returncode == 0 and output.split()[1] == "True", output
        return int(output.split()[0])


def test_the_documented_procedures_lose_no_write_and_cause_no_error(tmp_path, report):
    recipe, = [block for block in security_blocks("TLS") if "openssl req" in block]
    subprocess.run(["bash", "-ec", recipe], cwd=tmp_path, check=True, capture_output=True, timeout=30)
    for name in ("ann", "node", "app"):
        (tmp_path / f"{name}.password").write_text(f"{name}-pw\n")
    group = Cluster(tmp_path, 3)
    for node in group.nodes:
        (tmp_path / f"{node.address}.conf").touch()
        node.options += ["--config", str(tmp_path / f"{node.address}.conf")]
    hosts = ",".join(node.address for node in group.nodes)
    secure = f"{hosts}/?w=majority&tlsCAFile={tmp_path}/ca.pem"
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(group.kill)
        operator = Operator(group.start(), tmp_path)
        cleanup.callback(operator.shell.kill)
        writer = Writer()
        cleanup.callback(writer.process.kill)
        writer.use(f"nexadb://{hosts}/?w=majority")

        allow, prefer, require = security_blocks("Enabling TLS")
        operator.run(allow)
        operator.run(prefer)
        assert sum(node.metric("nexadb_tls_plaintext_connections") for node in group.nodes) > 0
        writer.use(f"nexadbs://{secure}")
        operator.run(require)

        transitional, users, on = security_blocks("Enabling authentication")
        operator.run(transitional)
        operator.run(users)
        assert sum(node.metric("nexadb_anonymous_requests_total") for node in group.nodes) > 0
        writer.use(f"nexadbs://app:app-pw@{secure}")
        operator.run(on)

        report(f"TLS and authentication enabled by 15 restarts under {writer.finish()} writes: no error, none lost")
        operator.run("nexadb cluster verify $NODES")
        for node in group.nodes:
            assert "requires TLS" in tool("ping", "--host", node.address).stderr
            anonymous = tool("status", "--host", node.address, "--tls-ca", str(tmp_path / "ca.pem"))
            assert anonymous.returncode == 1 and "pass --user" in anonymous.stderr, anonymous.stderr


# The transitional modes


def test_with_tls_mode_allow_both_ports_serve_both_transports(make_node, tmp_path):
    authority = Authority(tmp_path)
    node = make_node("node", *options(authority.sign("node")), "--tls-mode", "allow", "--http-port", "0").start()
    with node.wire() as plain, node.wire(tls=authority.context()) as secure:
        create(plain, "c", "a", text="x" * 300_000)
        assert secure.ask(wire.READ, {"collection": "c", "key": "a"}).type == wire.SUCCESS
        for link in (http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=15),
                     http.client.HTTPSConnection("127.0.0.1", node.http_port, timeout=15, context=authority.context())):
            with contextlib.closing(link):
                link.request("GET", "/collections/c/a")
                assert b"x" * 300_000 in link.getresponse().read()
    metrics = node.http("/metrics")[1]
    assert "\nnexadb_tls_plaintext_accepted_total 2\n" in metrics and "\nnexadb_tls_handshakes_failed_total 0\n" in metrics
    assert node.stop() == 0


@pytest.mark.parametrize("is_secure", [False, True], ids=["plaintext", "TLS"])
def test_a_replication_connection_on_a_tls_port_ends_with_its_input(make_node, tmp_path, is_secure):
    authority = Authority(tmp_path)
    node = make_node("node", *options(authority.sign("node")), "--tls-mode", "allow", "--node-name", "n1").start()
    with node.wire(tls=authority.context() if is_secure else None) as link:
        link.connect(purpose="replication")
        with socket.socket(fileno=os.dup(link.socket.fileno())) as raw:
            raw.shutdown(socket.SHUT_WR)
        # Not the STOP that a silent connection gets.
        assert link.at_end()


def test_a_hang_up_renews_the_certificate_that_a_node_presents_to_others(make_node, tmp_path):
    authority = Authority(tmp_path)
    leader = make_node("n1", *options(authority.sign("n1")), "--tls-ca", str(authority.ca), "--node-name", "n1").start()
    follower = make_node("n2", *options(authority.sign("n2", days=-1)), "--follow", f"127.0.0.1:{leader.port}",
                         "--replication-tls", "--replication-tls-ca", str(authority.ca)).start()
    wait_until(lambda: "expired" in leader.output())
    authority.sign("n2")
    os.kill(follower.pid, signal.SIGHUP)
    wait_until(lambda: follower.http("/readyz")[0] == 200)


def test_with_auth_transitional_a_login_is_optional_but_binding(make_node):
    node = make_node("node", "--auth", "transitional").start()

    def anonymous_requests():
        return int(metric(node, "nexadb_anonymous_requests_total"))
    with node.wire() as anonymous, node.wire() as reader:
        assert anonymous.ask(wire.CREATE_USER, {**ANN, "role": "admin"}).type == wire.SUCCESS
        key = anonymous.ask(wire.CREATE_USER, {"username": "eye", "password": "eye", "role": "read"}).value["api_key"]
        create(anonymous, "c", "a")
        assert anonymous_requests() == 3
        assert reader.ask(wire.CONNECT, {"username": "eye", "password": "wrong"}).code == "UNAUTHENTICATED"
        for credentials in ({"username": "eye", "password": "eye"}, {"api_key": key}):
            reader.connect(**credentials)
            assert reader.ask(wire.READ, {"collection": "c", "key": "a"}).type == wire.SUCCESS
            assert reader.ask(wire.DELETE, {"collection": "c", "key": "a"}).code == "FORBIDDEN"
        assert anonymous_requests() == 3


# Steps that would lock the nodes out


def credentials(directory, user: str = "node", password: str = "node pw") -> list[str]:
    (directory / password).write_text(password + "\n")
    return ["--replication-user", user, "--replication-password-file", str(directory / password)]


def restart(node, *more: str):
    node.stop()
    node.options += more
    node.start()


def refused_start(node, *more: str) -> str:
    before = list(node.options)
    with pytest.raises(StartFailed) as failure:
        restart(node, *more)
    node.options = before
    assert failure.value.code == 1 and "refusing to start" in failure.value.output, failure.value.output
    return failure.value.output


def refusal(link, message_type: int, **fields) -> str:
    response = link.ask(message_type, fields)
    assert response.code == "CONFLICT", response
    return response.value["error"]


def test_the_first_user_is_refused_while_the_nodes_could_not_log_in(cluster, tmp_path):
    group = cluster(3)
    restart(group[1], *credentials(tmp_path))
    with group[0].wire() as link:
        assert "replication-user is not set on n1, n3" in refusal(link, wire.CREATE_USER, **ANN, role="admin")
        create(link, "c", "a", options={"w": 3})


def test_a_cluster_elects_between_its_first_user_and_that_of_the_nodes(cluster, tmp_path):
    group = cluster(3, *credentials(tmp_path))
    with group[0].wire() as link:
        assert link.ask(wire.CREATE_USER, {**ANN, "role": "admin"}).type == wire.SUCCESS
        link.connect(**ANN)
        create(link, "c", "a", options={"w": 3})
    group[0].kill()
    group.wait(lambda: any(node.takes_writes() for node in group.nodes[1:]), "new leader", 60)
    group[0].start()
    with next(node for node in group.nodes if node.takes_writes()).wire() as link:
        assert link.ask(wire.CONNECT, {"username": "node", "password": "guess"}).code == "UNAUTHENTICATED"
        link.connect(**ANN)
        create(link, "c", "b", options={"w": 3})
        assert "n1, n2, n3" in refusal(link, wire.CREATE_USER, username="node", password="typo", role="replication")
        assert "role replication" in refusal(link, wire.CREATE_USER, **NODE, role="write")
        assert link.ask(wire.CREATE_USER, {**NODE, "role": "replication"}).type == wire.SUCCESS
        create(link, "c", "c", options={"w": 3})


def test_the_user_of_the_nodes_stays_until_no_member_uses_it(cluster, tmp_path):
    group = cluster(3, *credentials(tmp_path), "--failover", "off")
    leader, second, third = group.nodes
    successor = credentials(tmp_path, "node2", "other pw")
    with leader.wire() as link:
        assert link.ask(wire.CREATE_USER, {**ANN, "role": "admin"}).type == wire.SUCCESS
        link.connect(**ANN)
        assert link.ask(wire.CREATE_USER, {**NODE, "role": "replication", "w": 3}).type == wire.SUCCESS
        assert "n1, n2, n3" in refusal(link, wire.DELETE_USER, username="node")
        assert "n1, n2, n3" in refusal(link, wire.CHANGE_PASSWORD, username="node", new_password="new")
        demoted = tool("user", "role", "node", "read", "--host", leader.address, env={"NEXADB_USER": "ann", "NEXADB_PASSWORD": "ann pw"})
        assert demoted.returncode == 4 and "replication-user of n1, n2, n3" in demoted.stderr, demoted.stderr
        assert "refuses the login of this node" in refused_start(third, *successor)
        third.start()
        assert link.ask(wire.CREATE_USER, {"username": "node2", "password": "other pw", "role": "replication", "w": 3}).type == wire.SUCCESS
    for node in (second, leader):
        restart(node, *successor)
    group.wait(leader.takes_writes, "leader", 60)
    with leader.wire() as link:
        link.connect(**ANN)
        assert "replication-user of n3." in refusal(link, wire.DELETE_USER, username="node")
        restart(third, *successor)
        group.wait(lambda: link.ask(wire.DELETE_USER, {"username": "node"}).type == wire.SUCCESS, "deletion")
        create(link, "c", "a", options={"w": 3})


@pytest.mark.parametrize("varies", [False, True], ids=["stale", "forgotten"])
def test_wrong_passwords_of_one_user_delay_nobody_else_at_its_address(make_node, varies):
    node = make_node().start()
    with node.wire() as link:
        assert link.ask(wire.CREATE_USER, {**ANN, "role": "admin"}).type == wire.SUCCESS
        for number in range(8):
            assert link.ask(wire.CONNECT, NODE | {"password": f"wrong {number * varies}"}).code == "UNAUTHENTICATED"
        delayed = re.compile(r'nexadb_logins_total\{result="delayed"\} (\d+)')
        before = delayed.search(node.http("/metrics")[1])[1]
        link.connect(**ANN)
        assert delayed.search(node.http("/metrics")[1])[1] == before != "0"


def test_a_node_refuses_to_start_with_settings_that_cut_it_off(cluster, tmp_path):
    authority = Authority(tmp_path)
    certificate = options(authority.sign("node"))
    dialing = ["--replication-tls", "--replication-tls-ca", str(authority.ca)]
    group = cluster(3)
    _, second, third = group.nodes
    assert f"n1 ({group[0].address}) does not accept TLS" in refused_start(third, *certificate, *dialing)
    assert "connects without TLS: set tls-mode allow" in refused_start(third, *certificate)
    assert "set auth transitional" in refused_start(third, "--auth", "on")
    third.start()

    group.kill()
    for node in group.nodes:
        node.options += [*certificate, *dialing]
        node.start()
    assert "requires TLS: set replication-tls" in refused_start_without(second, "--replication-tls")
    assert "certificate verify failed" in refused_start(second, "--replication-tls-ca", str(Authority(tmp_path, "other").ca))
    misnamed = options(authority.sign("misnamed", "DNS:db2"))
    assert "does not name 127.0.0.1" in refused_start(second, *misnamed)
    group.kill()
    second.options += misnamed
    second.start()
    wait_until(lambda: "subjectAltName lacks IP:127.0.0.1" in second.output(), "error about the own certificate")


def test_a_node_refuses_to_start_if_the_members_could_not_connect_to_it(cluster, tmp_path):
    """Its own connections work, so it would follow, and a rolling restart would go on."""
    root, other = Authority(tmp_path), Authority(tmp_path, "other")
    issuer = Authority(tmp_path, "issuer", root)
    certificate, key = issuer.sign("node")
    certificate.write_text(certificate.read_text() + issuer.ca.read_text())
    group = cluster(3, *options((certificate, key)), "--tls-mode", "allow", "--replication-tls", "--replication-tls-ca", str(root.ca))
    third = group[2]
    assert "tls-ca here must include the CA of the members" in refused_start(third, "--tls-ca", str(other.ca))
    assert "lacks the extended key usage serverAuth" in refused_start(third, *options(root.sign("client", usages="clientAuth")))
    assert "unable to get local issuer" in refused_start(third, *options(other.sign("stranger")))
    assert "certificate has expired" in refused_start(third, *options(root.sign("expired", days=-1)))
    third.options += ["--tls-ca", str(root.ca)]
    third.start()


def refused_start_without(node, flag: str) -> str:
    """With the options that precede `flag`."""
    before = node.options
    node.options = before[:before.index(flag)]
    output = refused_start(node)
    node.options = before
    return output


def test_users_and_limits_are_changed_through_a_follower(cluster, tmp_path):
    group = cluster(3, "--auth", "transitional", "--failover", "off")
    leader, follower, _ = group.nodes
    (password := tmp_path / "password").write_text(ANN["password"])
    through, ann = ("--host", follower.address), {"NEXADB_USER": "ann", "NEXADB_PASSWORD": ANN["password"]}
    tool_ok("user", "add", "ann", "--role", "admin", "--new-password-file", str(password), *through)
    group.wait_caught_up(follower)
    tool_ok("user", "add", "app", "--role", "write", "--new-password-file", str(password), *through, env=ann)
    tool_ok("limits", "user", "app", "--streams", "7", *through, env=ann)
    tool_ok("limits", "user", "app", "--connections", "9", *through, env=ann)
    with leader.wire() as link:
        link.connect(**ANN)
        assert link.ask(wire.LIST_USERS, {}).value["users"]["app"]["limits"] == {"max_streams": 7, "max_connections": 9}
