"""What `cluster/` brings: a cluster on this machine with HAProxy in front, and the files that run one elsewhere."""
import os
import re
import shutil
import socket
import subprocess
import sys
from pathlib import Path
from urllib.request import Request

import kubernetes_validate
import pytest
import yaml

from rig import wire
from rig.cluster import create
from rig.local_cluster import HAPROXY, LocalCluster
from rig.node import BINARY, DIRECT, ROOT, environment, tool, tool_ok
from rig.ports import free_ports
from rig.waiting import wait_until

CLUSTER = ROOT / "cluster"
needs_haproxy = pytest.mark.skipif(not HAPROXY, reason="haproxy is not installed")


@pytest.fixture
def local(tmp_path):
    made = []

    def make(haproxy=""):
        made.append(LocalCluster(tmp_path / "cluster", haproxy))
        ran = made[-1].run("start")
        assert ran.returncode == 0, ran.stdout + ran.stderr
        return made[-1], ran.stdout

    yield make
    for each in made:
        each.run("clean")


def test_a_local_cluster_starts_is_shown_survives_a_lost_disk_and_stops(local):
    cluster, shown = local()
    roles = {line.split()[0]: line.split()[2] for line in shown.splitlines() if line.startswith("n")}
    assert roles == {"n1": "leader", "n2": "follower", "n3": "follower"}, shown
    # Another leader, then the first node comes back with an empty disk: it joins and founds nothing.
    tool_ok("switchover", f"127.0.0.1:{cluster.port}", "--to", "n2")
    pid = cluster.pid("n1")
    os.kill(pid, 9)
    wait_until(lambda: b"serve" not in command_of(pid), "n1 is gone")
    shutil.rmtree(cluster.data / "n1")
    again = cluster.run("start")
    assert again.returncode == 0, again.stdout + again.stderr
    wait_until(lambda: cluster.role_behind(0) == "follower" and cluster.role_behind(10) == "leader", "n1 follows n2")
    pids = [cluster.pid(name) for name in ("n1", "n2", "n3")]
    assert cluster.run("stop").returncode == 0
    assert not any(b"serve" in command_of(pid) for pid in pids)
    assert cluster.run("status").returncode == 1
    assert cluster.run("clean").returncode == 0 and not cluster.data.exists()


def test_the_failover_demonstration_loses_nothing_and_prints_only_its_own_lines(local):
    cluster, _ = local()
    variables = {"NEXADB_BIN": str(BINARY), "CLUSTER_DATA": str(cluster.data), "CLUSTER_PORT": str(cluster.port), "HAPROXY": ""}
    ran = subprocess.run([sys.executable, CLUSTER / "failover.py"], capture_output=True, text=True, timeout=240, env=environment(variables))
    assert (ran.returncode, ran.stderr) == (0, ""), ran.stdout + ran.stderr
    assert "kill -9 n1" in ran.stdout and " 0 of them are lost" in ran.stdout, ran.stdout


def command_of(pid: int) -> bytes:
    try:
        return Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:
        return b""


@needs_haproxy
def test_haproxy_finds_the_leader_for_writes_and_followers_for_reads(local):
    cluster, shown = local(HAPROXY)
    reads, writes, http = 30, 31, 32
    assert f"writes 127.0.0.1:{cluster.port + writes} -> n1" in shown, shown
    assert f"http   127.0.0.1:{cluster.port + http} -> n1" in shown.splitlines(), shown
    with cluster.link(writes) as link:
        create(link, "proxied", "a", n=1)
    # A browser's origin is the proxy's address.
    origin = f"http://127.0.0.1:{cluster.port + http}"
    with DIRECT.open(Request(origin, headers={"Accept": "text/html"}), timeout=20) as page:
        assert page.url == f"{origin}/console/"
    with DIRECT.open(Request(f"{origin}/collections/proxied", b"{}", {"Origin": origin, "Content-Type": "application/json"}), timeout=20) as made:
        assert made.status == 201

    def seen():
        with cluster.link(reads) as link:
            return link.ask(wire.READ, {"collection": "proxied", "key": "a"}).type == wire.SUCCESS
    wait_until(seen, "the document by the port for reads")
    assert {cluster.role_behind(reads) for _ in range(6)} == {"follower"}
    with cluster.link(reads) as link:
        assert link.ask(wire.CREATE, {"collection": "proxied", "data": {"n": 2}}).code == "NOT_LEADER"

    # The port for writes follows the leadership.
    assert tool("switchover", f"127.0.0.1:{cluster.port}", "--to", "n3").returncode == 0

    def written():
        try:
            with cluster.link(writes) as link:
                return link.ask(wire.CREATE, {"collection": "proxied", "data": {"_id": "b"}}).type == wire.SUCCESS
        except (OSError, wire.Closed):
            return False
    wait_until(written, "a write by the port after the switchover")
    # The old leader's check may still be the one of a moment ago.
    wait_until(lambda: cluster.run("status").stdout.splitlines()[-1].endswith("-> n3"), "the new leader alone behind the port for writes")

    # With no follower left, reads go to the leader. They are removed first, or it would lose its quorum.
    for name in ("n1", "n2"):
        tool_ok("cluster", "remove", f"127.0.0.1:{cluster.port + 20}", "--name", name)
        os.kill(cluster.pid(name), 9)
    wait_until(lambda: cluster.role_behind(reads) == "leader", "the leader behind the port for reads")


# The files for other machines

def proxy_variables(**more) -> dict:
    nodes = {f"N{i}": f"127.0.0.1:{6960 + 10 * i}" for i in (1, 2, 3)}
    return {**environment(), **nodes, **{f"{name}_ADMIN": "6971" for name in nodes}, "READS": "127.0.0.1:7000",
            "WRITES": "127.0.0.1:7001", "STATS_SOCKET": "/tmp/unused.sock", **more}


HTTP = {"HTTP": "127.0.0.1:7002", **{f"N{i}_HTTP": f"127.0.0.1:{6959 + 10 * i}" for i in (1, 2, 3)}}


@needs_haproxy
@pytest.mark.parametrize("more", [{}, HTTP, {"DNS": "on", **HTTP}], ids=["without HTTP", "addresses", "names"])
def test_haproxy_accepts_its_configuration(more):
    checked = subprocess.run([HAPROXY, "-c", "-f", str(CLUSTER / "haproxy/haproxy.cfg")], capture_output=True, text=True, timeout=30,
                             env=proxy_variables(**more))
    assert checked.returncode == 0 and "WARNING" not in checked.stderr, checked.stdout + checked.stderr


@needs_haproxy
def test_haproxy_sizes_its_tables_by_maxconn_and_not_by_the_descriptor_limit(tmp_path, manifests):
    stats = tmp_path / "stats"
    listeners = {name: str(tmp_path / name) for name in ("READS", "WRITES")}
    nodes = {f"N{i}": f"127.0.0.1:{port}" for i, port in enumerate(free_ports(3), 1)}
    admins = {f"{name}_ADMIN": address.split(":")[1] for name, address in nodes.items()}
    variables = proxy_variables(STATS_SOCKET=str(stats), **listeners, **nodes, **admins)
    with subprocess.Popen([HAPROXY, "-db", "-q", "-f", CLUSTER / "haproxy/haproxy.cfg"], env=variables) as proxy:
        try:
            with socket.socket(socket.AF_UNIX) as link:
                wait_until(lambda: link.connect_ex(str(stats)) == 0, "HAProxy's stats socket")
                link.sendall(b"show info\n")
                info = dict(re.findall(r"^(\w+): (\d+)$", link.makefile().read(), re.MULTILINE))
        finally:
            proxy.kill()
    connections = int(info["Maxconn"])
    assert connections == 4096 and int(info["Maxsock"]) < 3 * connections
    container = manifests["Deployment", "nexadb-haproxy"]["spec"]["template"]["spec"]["containers"][0]
    limit = int(container["resources"]["limits"]["memory"].removesuffix("Mi")) << 20
    assert connections * 2 * 16384 <= limit / 2, "full buffers take at most half of the pod's memory"


def accepts(arguments: list[str]) -> dict[str, str]:
    """The settings that a node would use with these arguments of `serve`."""
    printed = tool_ok("serve", *arguments, "--print-config")
    return {name.strip(): value.strip() for name, value in (line.split("=", 1) for line in printed.stdout.splitlines())}


@pytest.mark.parametrize("name, follows", [("leader", "off"), ("follower", "db1:6970")])
def test_the_configurations_of_a_leader_and_a_follower_are_accepted(name, follows):
    settings = accepts(["--config", str(CLUSTER / f"systemd/{name}.conf")])
    assert settings["follow"] == follows
    assert f"{settings['node-name']}={settings['advertise']}" in settings["members"].split(",")


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="systemd-analyze is not installed")
def test_systemd_accepts_the_unit(tmp_path):
    unit = tmp_path / "nexadb.service"
    unit.write_text((CLUSTER / "systemd/nexadb.service").read_text().replace("/usr/local/bin/nexadb", str(BINARY.resolve())))
    checked = subprocess.run(["systemd-analyze", "verify", str(unit)], capture_output=True, text=True, timeout=30)
    assert checked.returncode == 0 and "nexadb" not in checked.stderr, checked.stderr


def test_an_image_is_built_from_the_sources_alone():
    """The ignore file lists what is taken. Every target that Package.swift names must lie there, or the build inside fails."""
    lines = [line for line in (ROOT / ".dockerignore").read_text().splitlines() if line and not line.startswith("#")]
    assert lines[0] == "*" and all(line.startswith("!") for line in lines[1:])
    taken = {line[1:] for line in lines[1:]}
    assert taken == {"CSupport", "Makefile", "Package.swift", "Sources", "Tests", "clients/bench/swift", "clients/swift/examples", "LICENSE",
                     "cluster/packaging/notices.py"}
    for path in re.findall(r'path: "([^"]+)"', (ROOT / "Package.swift").read_text()):
        assert any(path == place or path.startswith(place + "/") for place in taken), path


def entry_point() -> list[str]:
    """The arguments of `serve` that the image brings."""
    line = next(line for line in (CLUSTER / "container/Containerfile").read_text().splitlines() if line.startswith("ENTRYPOINT"))
    command = yaml.safe_load(line.removeprefix("ENTRYPOINT "))
    assert command[1] == "serve"
    return command[2:]


def test_the_compose_file_starts_three_members_and_a_proxy():
    compose = yaml.safe_load((CLUSTER / "compose.yaml").read_text())
    members = None
    for name in ("n1", "n2", "n3"):
        settings = accepts([*entry_point(), *compose["services"][name]["command"]])
        assert settings["node-name"] == name and settings["advertise"] == f"{name}:6970"
        assert settings["follow"] == ("off" if name == "n1" else "n1:6970")
        assert settings["http-allowed-hosts"] == f"haproxy,{name}"
        assert members in (None, settings["members"])
        members = settings["members"]
        assert compose["services"][name]["volumes"] == [f"{name}:/var/lib/nexadb"]
    assert members == "n1=n1:6970,n2=n2:6970,n3=n3:6970"
    proxy = compose["services"]["haproxy"]
    assert set(proxy["environment"]) == proxy_places() | {"DNS"}
    assert all(port.startswith("127.0.0.1:") for port in proxy["ports"]), "without authentication nobody else may reach it"


def test_debians_haproxy_gets_every_place_from_its_drop_in():
    lines = (CLUSTER / "systemd/haproxy.conf").read_text().splitlines()
    given = [pair.split("=")[0] for line in lines if line.startswith("Environment=") for pair in line.removeprefix("Environment=").split()]
    assert set(given) == proxy_places()


def proxy_places() -> set[str]:
    text = (CLUSTER / "haproxy/haproxy.cfg").read_text()
    return {part.split("}")[0] for part in text.split("${")[1:]}


@pytest.fixture(scope="module")
def manifests() -> dict[tuple[str, str], dict]:
    found = {}
    for path in sorted((CLUSTER / "kubernetes").glob("*.yaml")):
        for document in yaml.safe_load_all(path.read_text()):
            assert document["apiVersion"], path
            found[document["kind"], document["metadata"]["name"]] = document
    return found


@pytest.mark.parametrize("version", ["1.25", kubernetes_validate.latest_version()])
def test_kubernetes_knows_every_field_of_the_manifests(manifests, version):
    for document in manifests.values():
        kubernetes_validate.validate(document, version, strict=True)


def test_prometheus_of_any_namespace_reaches_the_figures_and_nothing_else(manifests):
    rules = manifests["NetworkPolicy", "nexadb"]["spec"]["ingress"]
    assert [[port["port"] for port in rule["ports"]] for rule in rules if "from" not in rule] == [[6971]]
    assert manifests["StatefulSet", "nexadb"]["spec"]["template"]["metadata"]["annotations"]["prometheus.io/port"] == "6971"


def open_ports(manifests: dict, owner: dict, client: dict[str, str] | None) -> set[int]:
    """The ports of the owner's pods that the network policies open to a pod with the labels
    `client`, or with None to a pod of another namespace. A pod that no policy selects is open."""
    def selects(selector: dict, labels: dict[str, str]) -> bool:
        assert set(selector) <= {"matchLabels"}
        return selector.get("matchLabels", {}).items() <= labels.items()

    def admits(peer: dict) -> bool:
        assert set(peer) == {"podSelector"}
        return client is not None and selects(peer["podSelector"], client)

    pod = owner["spec"]["template"]
    ports = {port["containerPort"] for port in pod["spec"]["containers"][0]["ports"]}
    policies = [document["spec"] for (kind, _), document in manifests.items()
                if kind == "NetworkPolicy" and selects(document["spec"]["podSelector"], pod["metadata"]["labels"])]
    if not policies:
        return ports
    rules = [rule for policy in policies for rule in policy["ingress"] if not rule.get("from") or any(map(admits, rule["from"]))]
    return {port for rule in rules for port in [each["port"] for each in rule.get("ports", [])] or ports}


@pytest.mark.parametrize("client, at_nodes, at_proxy", [
    (None, {6971}, set()),
    ({"app": "other"}, {6971}, set()),
    ({"app": "shop", "nexadb-client": "true"}, {6969, 6970, 6971}, {7000, 7001, 7002}),
    ({"app": "nexadb"}, {6969, 6970, 6971}, set()),
    ({"app": "nexadb-haproxy"}, {6969, 6970, 6971}, set()),
], ids=["another namespace", "no label", "client", "node", "proxy"])
def test_only_labelled_clients_reach_the_data_directly_or_through_haproxy(manifests, client, at_nodes, at_proxy):
    assert open_ports(manifests, manifests["StatefulSet", "nexadb"], client) == at_nodes
    assert open_ports(manifests, manifests["Deployment", "nexadb-haproxy"], client) == at_proxy


def test_the_manifests_fit_together(manifests):
    nodes, proxy = manifests["StatefulSet", "nexadb"], manifests["Deployment", "nexadb-haproxy"]
    for owner in (nodes, proxy):
        labels = owner["spec"]["template"]["metadata"]["labels"]
        assert owner["spec"]["selector"]["matchLabels"].items() <= labels.items()
        container = owner["spec"]["template"]["spec"]["containers"][0]
        ports = {port["name"] for port in container["ports"]}
        for probe in (value for key, value in container.items() if key.endswith("Probe")):
            assert next(iter(action["port"] for action in probe.values() if isinstance(action, dict))) in ports
        assert owner["spec"]["template"]["spec"]["enableServiceLinks"] is False
    headless = manifests["Service", nodes["spec"]["serviceName"]]
    assert headless["spec"]["clusterIP"] == "None" and headless["spec"]["publishNotReadyAddresses"] is True
    proxy_ports = {port["name"] for port in proxy["spec"]["template"]["spec"]["containers"][0]["ports"]}
    for name, port in (("nexadb-leader", "writes"), ("nexadb-read", "reads")):
        assert manifests["Service", name]["spec"]["ports"][0]["targetPort"] == port and port in proxy_ports
    assert manifests["ConfigMap", "nexadb-haproxy"]["data"]["haproxy.cfg"] == (CLUSTER / "haproxy/haproxy.cfg").read_text()
    places = {v["name"] for v in proxy["spec"]["template"]["spec"]["containers"][0]["env"]}
    assert places == proxy_places() | {"DNS", "NAMESPACE"}


def pod_command(manifests: dict) -> list[str]:
    container = manifests["StatefulSet", "nexadb"]["spec"]["template"]["spec"]["containers"][0]
    return [*container["command"], *container["args"]]


def pod_variables(directory: Path, pod: str, flags: list[str]) -> dict[str, str]:
    (directory / "nexadb").symlink_to(BINARY.resolve())
    return {"PATH": f"{directory}:{os.environ['PATH']}", "NODE": pod, "NAMESPACE": "shop", "MORE": " ".join(flags)}


@pytest.mark.parametrize("pod, follows", [("nexadb-0", "off"), ("nexadb-1", "nexadb-0.nexadb:6970")])
def test_a_pod_becomes_the_node_of_its_name(manifests, tmp_path, pod, follows):
    ran = subprocess.run(pod_command(manifests), capture_output=True, text=True, timeout=30,
                         env=environment(pod_variables(tmp_path, pod, ["--print-config"])))
    assert ran.returncode == 0, ran.stderr
    settings = {name.strip(): value.strip() for name, value in (line.split("=", 1) for line in ran.stdout.splitlines())}
    assert settings["follow"] == follows
    assert f"{settings['node-name']}={settings['advertise']}" in settings["members"].split(",")
    assert settings["node-name"] == pod and settings["host"] == settings["admin-host"] == "0.0.0.0"
    assert {"nexadb-leader", "nexadb-leader.shop.svc.cluster.local", f"{pod}.nexadb"} <= set(settings["http-allowed-hosts"].split(","))


def test_the_first_pod_with_a_new_volume_rejoins_while_a_peer_is_down(manifests, cluster, tmp_path):
    nodes = cluster(3)
    first, third = nodes[0], nodes[2]
    with first.wire() as link:
        assert link.ask(wire.CREATE, {"collection": "kept", "data": {"_id": "a"}, "w": 3}).type == wire.SUCCESS
    nodes.switchover()
    first.kill()
    third.kill()
    shutil.rmtree(first.data)
    # The manifest's script starts it. Later flags win, so these move it to the test's addresses.
    flags = [*first.command()[2:], "--advertise", first.address, "--admin-host", "127.0.0.1", "--log-format", "text"]
    first.wrapper, first.env = pod_command(manifests), pod_variables(tmp_path, "nexadb-0", flags)
    first.start()
    third.start()

    def has_document() -> bool:
        try:
            with first.wire() as link:
                return link.ask(wire.READ, {"collection": "kept", "key": "a"}).type == wire.SUCCESS
        except (OSError, wire.Closed):
            return False
    nodes.wait(has_document, "the cluster's document on the first pod", 60)


def test_no_example_binds_a_host_name():
    """Debian and Ubuntu resolve a machine's own name to 127.0.1.1, which no other machine reaches."""
    files = [ROOT / "README.md", *(ROOT / "docs").rglob("*.md"), *(CLUSTER / "systemd").iterdir(), *(CLUSTER / "kubernetes").iterdir()]
    bound = re.compile(r"(?:nexadb (?:serve|witness) [^`\n]*?--host |^host = )([\w.:]+)", re.MULTILINE)
    hosts = {(path.name, host) for path in files for host in bound.findall(path.read_text())}
    assert ("operations.md", "0.0.0.0") in hosts
    assert not {(name, host) for name, host in hosts if re.fullmatch(r"[a-z][\w.]*", host) and host != "localhost"}
