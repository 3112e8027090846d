"""The examples of docs/operating run as printed, with loopback ports and directories in place of machines."""
import json
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from rig import manual, s3, wire
from rig.node import BINARY, ROOT, Node, environment, tool, tool_ok
from rig.ports import free_ports
from rig.prometheus import RULE_FILE, promtool
from rig.waiting import wait_until


def text(page: str) -> str:
    return (ROOT / f"docs/operating/{page}.md").read_text()


def fenced(page: str, language: str = "sh") -> list[str]:
    return [source for found, source in re.findall(r"^```(\w*)\n(.*?)^```", text(page), re.M | re.S) if found == language]


def bash(source: str, directory: Path, env: dict[str, str] | None = None) -> None:
    ran = subprocess.run(["bash", "-euc", f'nexadb() {{ "{BINARY}" "$@"; }}\n{source}'], cwd=directory, env=environment(env),
                         stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)
    assert ran.returncode == 0, f"{source}\n{ran.stdout}\n{ran.stderr}"


@pytest.fixture
def local():
    """Replaces the addresses of the manual by ones on loopback."""
    ports = free_ports(4)
    return lambda source: re.sub(r"db(\d):697[02]", lambda found: f"127.0.0.1:{ports[int(found[1]) - 1]}", source).replace("0.0.0.0", "127.0.0.1")


class Machine:
    """A machine on which the package has just been installed. It stands in for systemd."""

    def __init__(self, number: int, home: Path, make_node, local) -> None:
        self.number, self.home, self.local, self.exports = number, home, local, ""
        self.etc = home / f"etc{number}"
        self.etc.mkdir()
        (self.etc / "nexadb.conf").touch()
        port = local(f"db{number}:6970").partition(":")[2]
        self.node: Node = make_node(f"db{number}", "--config", str(self.etc / "nexadb.conf"), "--port", port).start()

    def run(self, *blocks: str) -> None:
        source = self.local("".join(blocks).replace("$N", str(self.number))).replace(" -g nexadb", "")
        source = source.replace("/etc/nexadb", str(self.etc)).replace("/var/lib/nexadb", str(self.node.data))
        for commands, action in re.findall(r"(.*?)(?:^systemctl (\w+) nexadb$|\Z)", source, re.M | re.S):
            bash(self.exports + commands, self.home, {"NEXADB_PORT": str(self.node.port)})
            self.exports += "".join(re.findall(r"^export .*\n", commands, re.M))
            if action in ("stop", "restart"):
                assert self.node.stop() == 0
            if action in ("start", "restart"):
                self.node.start()


def test_a_packaged_node_becomes_a_cluster_with_a_replica(make_node, tmp_path, local):
    users, network, node_user, replication, follow, finish = fenced("deployment")
    single, cluster = re.findall(r"`(nexadbs://.*?)`", local(text("deployment")))

    def insert(uri: str) -> None:
        uri = uri.replace("PASSWORD", (tmp_path / "app.password").read_text().strip())
        program = f"import nexadb\nwith nexadb.NexaClient({uri!r}) as db: db.collection('c').insert_many([{{'a': 1}}])"
        bash(shlex.join([sys.executable, "-c", program]), tmp_path, {"PYTHONPATH": str(ROOT / "clients/python/src")})

    bash(manual.security_blocks("TLS")[0], tmp_path)
    first, second, third, replica = (Machine(number, tmp_path, make_node, local) for number in (1, 2, 3, 4))
    first.run(users, network, "nexadb status")
    insert(single)
    first.run(node_user, replication)
    for member in (second, third):
        member.run(network, replication)
    first.run("systemctl start nexadb")
    for member in (second, third):
        member.run(follow)
    first.run(finish)
    replica.run(network, re.sub(r"members = .*\n", "", replication), follow)
    first.run("until nexadb cluster status db1:6970 | grep n4; do sleep 0.1; done\n", "systemctl restart nexadb")
    insert(cluster)
    first.run("until nexadb shell --host db4:6970 -e 'db.c.count()' | grep -x 2; do sleep 0.1; done")


def start_nodes(source: str, make_node) -> list[Node]:
    members = re.match(r"M=(.*)", source)[1]
    return [make_node(name, *shlex.split(options), "--port", re.search(r"--advertise \S+:(\d+)", options)[1]).start()
            for name, options in re.findall(r"^(db\d)\$ nexadb serve (.*)", source.replace("$M", members), re.M)]


def test_three_machines_and_a_replica(make_node, local):
    members, replica, _, _ = fenced("operations", "")
    nodes = start_nodes(local(members + replica), make_node)
    wait_until(lambda: (shown := tool("cluster", "status", local("db1:6970"))).returncode == 0 and "r1" in shown.stdout, "the cluster", every=0.1)
    tool_ok(*local(re.search(r"`nexadb (switchover .*?)`", text("operations"))[1]).split())
    wait_until(nodes[1].takes_writes, "the new leader")


def test_two_nodes_and_a_witness(make_node, tmp_path, local):
    (tmp_path / "witness").write_text("a password\n")
    source = re.sub("/etc/nexadb|/var/lib", str(tmp_path), local(fenced("operations", "")[-1]))
    command = [BINARY, *re.search(r"nexadb (witness .*)", source)[1].split(), "--port", local("db3:6972").partition(":")[2]]
    with subprocess.Popen(command, env=environment()) as witness:
        try:
            first, _ = start_nodes(source, make_node)
            first.wait_until(lambda: "have everything" in str(first.status()), "both nodes in sync")
        finally:
            witness.kill()


def test_backups_and_monitoring(make_node, tmp_path):
    settings = tmp_path / "nexadb.conf"
    settings.write_text(fenced("backup", "ini")[0].replace("/backups/shop", str(tmp_path / "backups")))
    # A scheduled backup would compete with the examples for the repository's lock.
    node = make_node("node", "--config", str(settings), "--http-port", "0", "--archive-interval", "100ms", "--backup-interval", "off").start()
    with node.wire() as link:
        assert link.ask(wire.CREATE, {"database": "shop", "collection": "orders", "data": {"total": 5}}).type == wire.SUCCESS
    for page in ("backup", "monitoring"):
        for block in manual.blocks(f"docs/operating/{page}.md"):
            manual.run(block, node, tmp_path)
    assert list((tmp_path / "restored").glob("MANIFEST-*"))


def test_an_encrypted_backup_in_a_bucket(make_node, tmp_path):
    node = make_node().start()
    with s3.Server() as server:
        bucket = server.bucket()
        example, = fenced("object-storage")
        bash(example.replace("s3://my-bucket/shop", shlex.quote(bucket.url("shop"))), tmp_path,
             s3.environment(server, tmp_path, NEXADB_PORT=str(node.port)))
        assert bucket.get("shop/NEXADB-BACKUPS").startswith(b"NXCRYPT\n")


def test_users_keys_and_grants(make_node, tmp_path):
    for user in ("ann", "app", "new"):
        (tmp_path / f"{user}.password").write_text(f"password of {user}\n")
    examples = [block for block in fenced("security") if block.startswith("nexadb user ")]
    bash("".join(examples) + "nexadb user list > users", tmp_path, {"NEXADB_PORT": str(make_node().start().port)})
    roles = dict(line.split()[:2] for line in (tmp_path / "users").read_text().splitlines())
    assert roles == {"ann": "admin", "app": "write_data", "reports": "read"}


def test_an_audit_record(make_node, tmp_path):
    (tmp_path / "nexadb.conf").write_text(fenced("audit", "ini")[0].replace("/var/log/nexadb", str(tmp_path)))
    (tmp_path / "ann.password").write_text("password of ann\n")
    (tmp_path / "app.password").write_text("password of app\n")
    node = make_node("node", "--config", str(tmp_path / "nexadb.conf"), "--node-name", "db1").start()
    node.wait_until(node.takes_writes, "the node to lead")
    bash(fenced("security")[0] + "nexadb user role app read --database shop=read", tmp_path, {"NEXADB_PORT": str(node.port)})
    assert node.stop() == 0
    shown = json.loads(fenced("audit", "json")[0])
    records = map(json.loads, (tmp_path / "audit.jsonl").read_text().splitlines())
    record, = [each for each in records if each["event"] == shown["event"]]
    assert record | {"time": shown["time"], "address": shown["address"]} == shown


def start_archiving(make_node, directory: Path) -> Node:
    """Starts a node that has one order in `shop`, and the repository `backups` with a backup."""
    node = make_node("node", "--backup-repository", str(directory / "backups"), "--archive-interval", "100ms",
                     "--backup-interval", "off").start()
    with node.wire() as link:
        assert link.ask(wire.CREATE, {"database": "shop", "collection": "orders", "data": {"total": 5}}).type == wire.SUCCESS
    bash("nexadb backup create backups", directory, {"NEXADB_PORT": str(node.port)})
    return node


def test_restoring_a_moment(make_node, tmp_path):
    variables = {"NEXADB_PORT": str(start_archiving(make_node, tmp_path).port)}
    bash("".join(fenced("point-in-time-recovery", "bash")), tmp_path, variables)
    bash("nexadb shell --database shop_copy -e 'db.orders.count()' | grep -x 1", tmp_path, variables)
    assert list((tmp_path / "restored").glob("MANIFEST-*"))


def test_a_tenant_is_created_restored_and_renamed(make_node, tmp_path):
    for user in ("ann", "acme"):
        (tmp_path / f"{user}.password").write_text(f"password of {user}\n")
    variables = {"NEXADB_PORT": str(start_archiving(make_node, tmp_path).port)}
    bash("nexadb user add ann --role admin --new-password-file ann.password", tmp_path, variables)
    variables |= {"NEXADB_USER": "ann", "NEXADB_PASSWORD": "password of ann"}
    create, restore, *others = fenced("tenants")
    bash(create + "nexadb backup create backups --name before", tmp_path, variables)
    bash("nexadb shell --database acme -e 'db.orders.insertOne({wrong: true})'", tmp_path, variables)
    # The node is younger than ten minutes, so the backup stands for that moment.
    bash(restore.replace("--to '10m ago'", "before") + "".join(others), tmp_path, variables)
    for database, count in (("acme", 0), ("acme_damaged", 1)):
        bash(f"nexadb shell --database {database} -e 'db.orders.count()' | grep -x {count}", tmp_path, variables)
    assert list((tmp_path / "acme-data").glob("MANIFEST-*"))


def test_a_write_with_less_durability(make_node, tmp_path):
    node = make_node("node", "--http-port", "0").start()
    example, = manual.blocks("docs/operating/durability.md")
    manual.run(example, node, tmp_path)
    bash("nexadb shell -e 'db.events.count()' | grep -x 1", tmp_path, {"NEXADB_PORT": str(node.port)})


def test_the_settings_for_traces(tmp_path):
    (tmp_path / "nexadb.conf").write_text(fenced("tracing", "ini")[0])
    assert ":4318" in tool_ok("serve", "--config", str(tmp_path / "nexadb.conf"), "--print-config").stdout


def test_the_configuration_of_prometheus(tmp_path):
    shutil.copy(RULE_FILE, tmp_path)
    (tmp_path / "prometheus.yml").write_text(fenced("alerts", "yaml")[0])
    checked = promtool("check", "config", tmp_path / "prometheus.yml")
    assert checked.returncode == 0, checked.stdout + checked.stderr
