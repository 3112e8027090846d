"""Client certificates: every subcommand, logging in by certificate, and rotation while running."""
import http.client
import itertools
import json
import shlex
import socket
import subprocess
import time

import pytest

from rig import wire
from rig.audit import AuditLog
from rig.background import Background
from rig.certificates import Authority
from rig.cluster import PATIENT, SMALL, ClusterNode, ids
from rig.gateway import Http, basic, until_end
from rig.mutual_tls import Files, reach, reload, secured_cluster, served_name
from rig.node import BINARY, Node, StartFailed, environment, tool, tool_ok
from rig.ports import free_ports
from rig.thirdparty import Witness
from rig.waiting import wait_until

FAILED_HANDSHAKES = "nexadb_tls_handshakes_failed_total"


@pytest.fixture
def server(tmp_path, authority):
    return Files(tmp_path / "server", authority.sign("member"), authority)


@pytest.fixture
def client(tmp_path, authority):
    return Files(tmp_path / "client", authority.sign("root"), authority)


@pytest.fixture
def make_cluster(tmp_path, server, client):
    made = []

    def make(*options):
        made.append(secured_cluster(tmp_path, server, client, *options))
        return made[-1].start()

    yield make
    for each in made:
        each.kill()


# The subcommands

#: These open no connection to a node, or only to one that they start themselves. `serve` is the node.
NOT_CONNECTING = {"serve", "witness", "demo", "help", "check", "cluster detach", "backup list", "backup log", "backup verify",
                  "backup delete", "bench engine", "bench documents", "dump wal", "dump sst", "dump manifest", "rollback list",
                  "rollback export"}
#: These need two clusters.
OF_A_DIRECTORY = {"move", "directory list", "directory balance", "directory drain", "directory skip", "directory remove"}
#: The arguments of the others, in an order in which each succeeds.
CONNECTING = {
    "ping": "{at}",
    "status": "{at}",
    "ops": "{at}",
    "ops kill": "4000000 {at}",
    "slow": "{at}",
    "top": "--count 1 --interval 0.1 {at}",
    "import": "c {dir}/in.jsonl {at}",
    "export": "c {dir}/out.jsonl {at}",
    "watch": "watched --count 1 {at}",
    "compact": "c {at}",
    "limits": "database default {at}",
    "shell": "--execute 'db.c.countDocuments()' {at}",
    "bench server": "--mix ping --requests 10 --connections 1 --warm-up 0 {at}",
    "user add": "app --role read --no-password {at}",
    "user list": "{at}",
    "user passwd": "app --new-password-file {dir}/password {at}",
    "user role": "app write {at}",
    "user key": "app {at}",
    "user detach": "app {at}",
    "user remove": "app {at}",
    "backup create": "{dir}/manual --name one {at}",
    "backup restore": "{dir}/manual one --collection c --into restored --scratch-dir {dir} {at}",
    "backup drill": "{dir}/archive --scratch-dir {dir} {at}",
    "doctor": "--data-dir {dir}/n1 {at}",
    "cluster status": "{n1} {n2} {n3}",
    "cluster lag": "{n1}",
    "cluster slots": "{n1}",
    "cluster verify": "{n1} {n2} {n3}",
    "cluster add-follower": "{n1} --name n4 --address {n4}",
    "cluster add": "{n1} --name n4 --address {n4}",
    "cluster readdress": "{n1} --name n4 --address {moved}",
    "cluster remove": "{n1} --name n4",
    "resync": "{n3}",
    "switchover": "{n1} --to n2",
    "promote": "{n1}",
}


def subcommands(command, path=()):
    """Those that do something themselves: a group does if it has options of its own."""
    children = command.get("subcommands", [])
    if path and (not children or {each["valueName"] for each in command["arguments"]} - {"help", "version"}):
        yield " ".join(path), {each["preferredName"]["name"] for each in command.get("arguments", []) if "preferredName" in each}
    for child in children:
        yield from subcommands(child, (*path, child["commandName"]))


def test_each_subcommand_is_run_or_listed_as_not_connecting():
    table = dict(subcommands(json.loads(tool_ok("--experimental-dump-help").stdout)["command"]))
    assert sorted(table) == sorted([*CONNECTING, *OF_A_DIRECTORY, *NOT_CONNECTING])
    for name, options in table.items():
        if "user" in options:
            assert name not in NOT_CONNECTING and {"tls-ca", "tls-cert", "tls-key"} <= options, name


def test_each_subcommand_connects_to_a_cluster_that_demands_certificates(tmp_path, server, client, request):
    logins = ("--tls-login", "--replication-user", "member", *PATIENT)
    cluster = secured_cluster(tmp_path, server, client, *logins)
    request.addfinalizer(cluster.kill)
    log = AuditLog(tmp_path / "audit.jsonl")
    leader = cluster[0]
    leader.options += [*log.options, "--backup-repository", str(tmp_path / "archive"), "--archive-interval", "100ms"]
    cluster.start()
    tool_ok("user", "add", "root", "--role", "admin", "--no-password", "--port", str(leader.port), env=client.variables)
    cluster.wait_caught_up(*cluster.nodes[1:])
    newcomer = reach(ClusterNode(tmp_path / "n4", "n4", free_ports(1)[0], *SMALL, *server.member_options, *logins), client)
    newcomer.follows = leader.address
    cluster.nodes.append(newcomer)
    (tmp_path / "in.jsonl").write_text('{"_id": "a"}\n')
    (tmp_path / "password").write_text("correct horse\n")
    names = {node.name: node.address for node in cluster.nodes}
    names |= {"at": f"--host 127.0.0.1 --port {leader.port}", "dir": tmp_path, "moved": f"127.0.0.1:{free_ports(1)[0]}"}

    for name, template in CONNECTING.items():
        arguments = [*name.split(), *shlex.split(template.format(**names))]
        if name == "backup drill":
            log.wait("BACKUP")
        elif name == "cluster status":
            cluster.wait(lambda: tool(*arguments, env=client.variables).returncode == 0, "a healthy cluster")
        elif name == "cluster add":
            cluster.wait_followers(newcomer.start())
        elif name == "cluster readdress":
            newcomer.stop()
            newcomer.fixed_port, newcomer.advertised = int(names["moved"].rpartition(":")[2]), names["moved"]
            cluster.wait_followers(newcomer.start())
        elif name == "promote":
            cluster.wait_followers(leader, cluster[2], leader=cluster[1])
            cluster.wait(lambda: all(node.votes() for node in cluster.nodes[:3]), "members that vote")
            cluster.wait_caught_up(leader, cluster[2], leader=cluster[1])
            cluster[1].kill()
            cluster.wait(lambda: tool(*arguments, env=client.variables).returncode == 0, "the promotion", every=0.3)
            continue

        if name == "watch":
            with subprocess.Popen([BINARY, *arguments], env=environment(client.variables), stdout=subprocess.PIPE) as watch:
                request.addfinalizer(watch.kill)
                with leader.wire() as link:
                    wait_until(lambda: link.ok(wire.CREATE, collection="watched", data={}) and watch.poll() is not None, every=0.05)
                assert watch.returncode == 0 and json.loads(watch.stdout.read())["ns"]["coll"] == "watched"
        elif name == "ops kill":
            tool(*arguments, env=client.variables)
            log.wait("KILL_OPERATION", user="root", operation=4000000)
        elif name == "doctor":
            # Its exit code judges the machine.
            tool(*arguments, env=client.variables)
            log.wait("LOGIN", user="root", client="nexadb-doctor")
        else:
            tool_ok(*arguments, env=client.variables, timeout=120)
    assert cluster.wait_leader() is leader
    assert ids(leader, "restored") == ["a"] == [json.loads((tmp_path / "out.jsonl").read_text())["_id"]]


def test_databases_move_within_a_directory_that_demands_certificates(directory, server, client):
    a, b = (reach(directory.make_node(name, *server.member_options, *directory.flags).start(), client) for name in "ab")
    directory.wait_open(2)
    with a.wire() as link:
        link.ok(wire.CREATE, collection="c", data={"_id": 1})
        link.ok(wire.RENAME_COLLECTION, collection="c", to="c", to_database="shop")
    tool_ok("move", "shop", "--port", str(a.port), "--to", f"127.0.0.1:{b.port}", *client.options)
    for arguments in (["list"], ["balance", "--run"], ["drain", f"127.0.0.1:{b.port}", "--run"]):
        tool_ok("directory", *arguments, *directory.flags, *client.options)
    assert b.stop() == 0
    directory.wait_open(1)
    assert "no rebuild waits" in tool("directory", "skip", f"127.0.0.1:{b.port}", *directory.flags, *client.options).stderr
    tool_ok("directory", "remove", f"127.0.0.1:{b.port}", *directory.flags, *client.options)
    with a.wire() as link:
        assert link.ok(wire.COUNT, database="shop", collection="c")["count"] == 1


def test_options_and_variables_name_the_certificate(make_node, server, client, tmp_path):
    node = make_node("node", *server.options).start()
    ping = ("ping", "--port", str(node.port))
    stranger = Files(tmp_path / "stranger", Authority(tmp_path, "other").sign("root"), Authority(tmp_path, "third"))
    tool_ok(*ping, *client.options)
    tool_ok(*ping, env=client.variables)
    tool_ok(*ping, *client.options, env=stranger.variables)
    tool_ok("shell", f"nexadbs://127.0.0.1:{node.port}", "--execute", "show dbs", env=client.variables)
    assert tool(*ping, "--tls-ca", str(client.ca)).returncode == 5
    assert tool(*ping, *stranger.options[:4], env=client.variables).returncode == 5
    for arguments, cause in [
            (client.options[:2], "--tls-key"),
            (client.options[2:4], "--tls-cert"),
            ([*client.options[:2], *client.options[4:], "--tls-key", str(stranger.key)], "do not match"),
            ([*client.options[2:], "--tls-cert", str(tmp_path / "missing.pem")], "missing.pem")]:
        refused = tool(*ping, *arguments)
        assert refused.returncode == 64 and cause in refused.stderr, refused.stderr


# Logging in by certificate

@pytest.fixture(scope="module")
def site(tmp_path_factory, authority):
    """A node with `tls-login`, the admin root and the reader ann."""
    directory = tmp_path_factory.mktemp("site")
    server, root = (Files(directory / name, authority.sign(name), authority) for name in ("member", "root"))
    log = AuditLog(directory / "audit.jsonl")
    with reach(Node(directory / "node", *server.options, *log.options, "--tls-login", "--http-port", "0"), root) as node:
        for user, role in (("root", "admin"), ("ann", "read")):
            with node.wire() as link:
                link.ok(wire.CREATE_USER, username=user, password="correct horse", role=role)
        node.log = log
        yield node


def https(node, context):
    api = Http(node)
    api.connection = http.client.HTTPSConnection("127.0.0.1", node.http_port, context=context, timeout=20)
    return api


@pytest.mark.parametrize("common_name, names, user", [
    ("ann", "DNS:root", "ann"),
    ("ann", "URI:spiffe://example.org/root", "ann"),
    ("root", "DNS:localhost,URI:nexadb:ann", "ann"),
    ("ann", "URI:nexadb:root", "root"),
    ("root", "URI:NEXADB:ann", "ann"),
    ("root", "URI:nexadb:nobody", None),
    ("root", "URI:nexadb:", None),
    ("root", "URI:nexadb:ann,URI:nexadb:root", None),
    ("nobody", "DNS:root", None)])
def test_a_certificate_names_the_user(site, authority, common_name, names, user):
    context = authority.context(authority.sign(common_name, names))
    with wire.Wire(site.port, tls=context) as link:
        assert link.ask(wire.CONNECT, {}).code == (None if user else "UNAUTHENTICATED")
        assert link.ask(wire.LIST_USERS, {}).code == {"root": None, "ann": "FORBIDDEN", None: "UNAUTHENTICATED"}[user]
        if user:
            site.log.wait("LOGIN", user=user, method="certificate", address=f"127.0.0.1:{link.socket.getsockname()[1]}")
    assert https(site, context)("GET", "/users")[0] == {"root": 200, "ann": 403, None: 401}[user]


@pytest.mark.parametrize("mask, kind", [("utf8only", "UTF8STRING"), ("MASK:0x2", "PRINTABLESTRING"), ("MASK:0x4", "T61STRING"),
                                        ("MASK:0x800", "BMPSTRING")])
def test_a_common_name_counts_in_each_encoding(site, authority, mask, kind):
    identity = authority.sign("ann", mask=mask)
    assert f"{kind}:ann" in subprocess.check_output(["openssl", "x509", "-in", identity[0], "-noout", "-subject", "-nameopt", "show_type"], text=True)
    with wire.Wire(site.port, tls=authority.context(identity)) as link:
        assert link.connect()["username"] == "ann"


def test_another_user_needs_a_password_which_wins_over_the_certificate(site, authority):
    ann, root = (authority.context(authority.sign(name)) for name in ("ann", "root"))
    with wire.Wire(site.port, tls=ann) as link:
        link.connect(username="ann")
        assert link.ask(wire.CONNECT, {"username": "root"}).code == "UNAUTHENTICATED"
        link.connect(username="root", password="correct horse")
        link.ok(wire.LIST_USERS)
    with wire.Wire(site.port, tls=root) as link:
        assert link.ask(wire.CONNECT, {"username": "root", "password": "wrong"}).code == "UNAUTHENTICATED"
        assert link.ask(wire.LIST_USERS, {}).code == "UNAUTHENTICATED"
    assert https(site, root)("GET", "/users", Authorization=basic("ann", "correct horse"))[0] == 403
    assert https(site, root)("GET", "/users", Authorization=basic("root", "wrong"))[0] == 401


def test_a_login_by_certificate_ends_with_the_account(site, authority):
    context = authority.context(authority.sign("app"))
    api = https(site, context)
    with site.wire() as admin, wire.Wire(site.port, tls=context) as link:
        admin.ok(wire.CREATE_USER, username="app", password="one password")
        link.connect()
        admin.ok(wire.CHANGE_PASSWORD, username="app", new_password="another one")
        assert (link.ask(wire.LIST_COLLECTIONS, {}).code, api("GET", "/collections")[0]) == (None, 200)
        admin.ok(wire.DELETE_USER, username="app")
        assert (link.ask(wire.LIST_COLLECTIONS, {}).code, api("GET", "/collections")[0]) == ("UNAUTHENTICATED", 401)
    site.log.wait("LOGIN", method="certificate", claimed="app", result="UNAUTHENTICATED")


def test_a_login_by_certificate_ends_when_the_certificate_expires(site, authority):
    renewed, start = authority.context(authority.sign("ann")), int(time.time())
    brief, end = authority.context(authority.sign_from("ann", start, seconds=6)), start + 6
    api, events = https(site, brief), https(site, brief).connection
    with wire.Wire(site.port, tls=brief) as link, wire.Wire(site.port, tls=renewed) as other:
        link.connect()
        other.connect()
        with brief.wrap_socket(socket.create_connection(("127.0.0.1", site.port), timeout=20), server_hostname="127.0.0.1",
                               session=link.socket.session) as resumed:
            resumed.sendall(wire.request(wire.CONNECT, {}))
            assert resumed.session_reused and api("GET", "/collections")[0] == 200
            events.request("GET", "/changes?collection=c")
            stream = events.getresponse()
            assert stream.status == 200
            assert b"connected" in until_end(resumed) and link.at_end() and time.time() >= end
        with pytest.raises(http.client.IncompleteRead) as cut:
            stream.read()
        assert b"SUBSCRIPTION_LOST" in cut.value.partial
        assert api("GET", "/collections")[0] == 401 and api.connection.sock is None
        other.ok(wire.LIST_COLLECTIONS)
    assert https(site, renewed)("GET", "/collections")[0] == 200


def test_a_login_by_certificate_cannot_set_its_password(site, authority):
    with wire.Wire(site.port, tls=authority.context(authority.sign("ann"))) as link:
        link.connect()
        assert link.ask(wire.CHANGE_PASSWORD, {"username": "ann", "new_password": "for ever"}).code == "FORBIDDEN"


def test_a_refused_certificate_is_counted_audited_and_explained(site, authority, tmp_path):
    def refusals():
        return sum("expired" in record["details"]["reason"] for record in site.log.find("TLS_HANDSHAKE"))

    expired, before = Files(tmp_path / "expired", authority.sign("old", days=-1), authority), site.metric(FAILED_HANDSHAKES)
    refused = tool("ping", "--port", str(site.port), *expired.options)
    assert refused.returncode == 5 and "client certificate" in refused.stderr
    with pytest.raises(OSError):
        https(site, expired.context())("GET", "/status")
    wait_until(lambda: refusals() == 2)
    assert site.metric(FAILED_HANDSHAKES) == before + 2


def test_a_certificate_is_no_login_without_the_setting(make_node, server, client):
    node = reach(make_node("node", *server.options, "--http-port", "0"), client).start()
    with node.wire() as link:
        link.ok(wire.CREATE_USER, username="root", password="correct horse", role="admin")
        assert link.ask(wire.CONNECT, {"username": "root"}).code == "UNAUTHENTICATED"
    assert https(node, client.context())("GET", "/users")[0] == 401


def test_members_without_a_password_survive_the_first_user_and_a_failover(make_cluster):
    cluster = make_cluster("--tls-login", "--replication-user", "member")
    old = cluster.wait_leader()
    for user, role in (("root", "admin"), ("member", "replication")):
        with old.wire() as link:
            link.ok(wire.CREATE_USER, username=user, password="known to nobody", role=role, w="majority")
            link.connect()
            link.ok(wire.CREATE, collection="c", data={"_id": user}, w=3)
    with old.wire() as link:
        assert "replication-user" in link.ask(wire.DELETE_USER, {"username": "member"}).value["error"]
    old.kill()
    cluster.wait_leader()
    old.start()
    cluster.wait(lambda: cluster.leader_wire().ask(wire.UPDATE, {
        "collection": "c", "key": "then", "updates": {"$inc": {"n": 1}}, "upsert": True, "w": 3}).type == wire.SUCCESS, "a write on all")
    cluster.settle(cluster.wait_leader())
    assert ids(old, "c") == ["member", "root", "then"]


# Rotation

def test_a_bad_certificate_never_replaces_a_good_one(make_node, server, client, authority, tmp_path):
    node = make_node("node", *server.options, "--http-port", "0").start()
    good = authority.sign("renewed")
    for identity, reason in [
            (authority.sign("expired", days=-1), "has expired"),
            (authority.sign_from("future", time.time() + 86_400), "is not valid yet"),
            (Authority(tmp_path, "other").sign("foreign"), "does not verify"),
            ((good[0], client.key), "tls-key")]:
        server.present(identity)
        assert not reload(node)
        assert reason in node.output().rpartition("certificate not reloaded")[2]
        assert served_name(node.port, client) == served_name(node.http_port, client) == "member"
    server.present(good)
    assert reload(node)
    assert served_name(node.port, client) == served_name(node.http_port, client) == "renewed"


def test_a_member_refuses_a_certificate_that_the_others_would_refuse(make_node, server, client, authority):
    node = make_node("node", *server.member_options, "--node-name", "n1", "--tls-login", "--replication-user", "member").start()
    for name, options, reason in [
            ("other", {}, "URI:nexadb:member"),
            ("member", {"usages": "serverAuth"}, "clientAuth"),
            ("member", {"usages": "clientAuth"}, "serverAuth"),
            ("member", {"names": "DNS:elsewhere"}, "127.0.0.1")]:
        server.present(authority.sign(name, **options))
        assert not reload(node)
        assert reason in node.output().rpartition("certificate not reloaded")[2]
    server.present(authority.sign("renewed", "IP:127.0.0.1,URI:nexadb:member"))
    assert reload(node) and served_name(node.port, client) == "renewed"


def test_a_node_takes_all_its_files_or_none(make_node, server, client, authority, tmp_path):
    outbound = Files(tmp_path / "outbound", authority.sign("unused"), authority)
    node = make_node("node", *server.options, "--node-name", "n1", "--replication-tls", "--replication-tls-ca", str(outbound.ca)).start()
    server.present(authority.sign("renewed"))
    for files in (outbound, server):
        files.trust(Authority(tmp_path, "other"))
        assert not reload(node) and served_name(node.port, client) == "member"
        files.trust(authority)
    assert reload(node) and served_name(node.port, client) == "renewed"


def test_the_ca_of_a_cluster_is_replaced_under_writes(make_cluster, server, client, authority, tmp_path):
    cluster, new, written = make_cluster(*PATIENT), Authority(tmp_path, "new"), []
    link = cluster[0].wire()

    def write():
        for key in map(str, itertools.count()):
            response = link.ask(wire.CREATE, {"collection": "c", "data": {"_id": key}, "w": "majority"})
            if response.type != wire.SUCCESS:
                writer.failure = response.value
            written.append(key)
            if writer.done.wait(0.01):
                return

    writer = Background(write)
    with link, writer:
        for step in (lambda files, _: files.trust(authority, new), lambda files, name: files.present(new.sign(name)),
                     lambda files, _: files.trust(new)):
            step(server, "rotated")
            step(client, "root")
            assert all(reload(node) for node in cluster.nodes)
            # Only a new connection shows that the members accept each other.
            assert cluster[2].stop() == 0
            cluster.wait_followers(cluster[2].start())
            count = len(written)
            wait_until(lambda: len(written) > count + 1, "further writes")
    cluster.wait_caught_up(*cluster.nodes[1:])
    for node in cluster.nodes:
        assert served_name(node.port, client) == "rotated" and ids(node, "c") == sorted(written)
    client.present(authority.sign("root"))
    assert tool("ping", "--port", str(cluster[0].port), *client.options).returncode == 5


def test_the_witness_follows_its_files(server, client, authority, tmp_path):
    with Witness(tmp_path / "witness", *server.options) as witness:
        server.present(authority.sign("expired", days=-1))
        witness.wait_until(lambda: "has expired" in witness.output(), "the refusal")
        assert served_name(witness.port, client) == "member"
        server.present(authority.sign("renewed"))
        witness.wait_until(lambda: served_name(witness.port, client) == "renewed", "the new certificate")


# Settings

def test_tls_mode_require_needs_a_certificate_from_whatever_source(make_node, tmp_path):
    (tmp_path / "nexadb.conf").write_text("tls-mode = require\n")
    for options, variables in [(["--tls-mode", "require"], {}), ([], {"NEXADB_TLS_MODE": "require"}),
                               (["--config", str(tmp_path / "nexadb.conf")], {})]:
        with pytest.raises(StartFailed, match="tls-mode require needs tls-cert"):
            make_node("node", *options, env=variables).start()


def test_a_printed_configuration_starts_but_does_not_excuse_a_later_require(make_node, tmp_path):
    (tmp_path / "nexadb.conf").write_text(tool_ok("serve", "--print-config").stdout)
    options = ("--config", str(tmp_path / "nexadb.conf"), "--no-http")
    with pytest.raises(StartFailed, match="tls-mode require needs tls-cert"):
        make_node("node", *options, "--tls-mode", "require").start()
    assert make_node("node", *options).start().answers_ping(within=15)


def test_tls_login_needs_a_ca(make_node, server):
    with pytest.raises(StartFailed, match="tls-login needs tls-ca"):
        make_node("node", *server.options[:4], "--tls-login").start()
