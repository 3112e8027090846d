"""A real Prometheus scrapes real nodes with the shipped rules, and runs the dashboard's queries.

Prometheus needs five seconds to discover its targets, so one test goes through all phases.
"""
import json
import math
import re
import shutil
import signal
import time
from contextlib import ExitStack
from pathlib import Path

import pytest

from rig import wire
from rig.archive import Repository, wait_restorable
from rig.certificates import Authority, openssl
from rig.cluster import PATIENT, Cluster, create
from rig.damage import Rot
from rig.faults import fill_up, write_until_refused
from rig.node import ROOT, Node, tool_ok
from rig.ports import free_ports
from rig.prometheus import RULES, Prometheus, promtool
from rig.thirdparty import Etcd, Witness
from rig.waiting import wait_until

DASHBOARD = json.loads((ROOT / "cluster/grafana/nexadb.json").read_text())
SMALL = ("--memory", "16MiB", "--threads", "1", "--workers", "2", "--scrub-interval", "500ms")
# Their `for` must outlast a restart, which on the faster clock depends on the machine's load.
# test_alert_rules.py tests those durations.
TRANSIENT = ("NexaDBNodeDown|NexaDBNoLeader|NexaDBMultipleLeaders|NexaDBFollowerDisconnected|NexaDBCoordinatorUnreachable"
             "|NexaDBDirectoryUnreachable|NexaDBDirectoryWithholds")
# Renaming these would only break dashboards.
NANOSECONDS = ["nexadb_engine_log_nanoseconds_total", "nexadb_engine_write_delay_nanoseconds_total",
               "nexadb_engine_write_stall_nanoseconds_total"]


def run(*arguments):
    tool_ok(*map(str, arguments))


def instance(node):
    return f"127.0.0.1:{node.admin_port}"


class Site:
    """A cluster of three, a pair with a witness, and three standalone nodes, one of them in a
    directory. They have their own file systems, so the free space of this machine does not matter."""

    def __init__(self, directory, disk, small_disk, stack):
        self.directory, self.filler, self.authority = directory, small_disk / "filler", Authority(directory)
        self.certificate, key = self.authority.sign("secure", days=365)
        self.witness = Witness(disk / "witness")
        stack.callback(self.witness.kill)
        self.repository = Repository(disk / "repository")
        self.shop = Cluster(disk / "shop", 3, (*SMALL, *PATIENT, *self.repository.settings("1s")))
        self.pair = Cluster(disk / "pair", 2, (*SMALL, *PATIENT, "--coordination", self.witness.start().address))
        self.secure = Node(disk / "secure", *SMALL, "--http-port", "0", "--tls-cert", str(self.certificate), "--tls-key", str(key),
                           "--tls-mode", "allow", "--audit-log", str(directory / "audit.jsonl"))
        self.cramped = Node(small_disk / "data", "--threads", "1", output=directory / "cramped.log")
        self.etcd = Etcd(directory / "etcd", free_ports(3), self.authority)
        stack.callback(self.etcd.kill)
        self.listed = Node(disk / "listed", *SMALL, "--directory", self.etcd.start().address, "--coordination-tls",
                           "--coordination-tls-ca", str(self.authority.ca))
        self.clusters = {"shop": self.shop.nodes, "pair": self.pair.nodes, "secure": [self.secure], "cramped": [self.cramped],
                         "listed": [self.listed]}
        self.nodes = [node for nodes in self.clusters.values() for node in nodes]
        for node, port in zip(self.nodes, free_ports(len(self.nodes)), strict=True):
            node.admin_port = port
            node.options += ["--admin-port", str(port), *(["--http-port", "0"] if node in self.shop.nodes else [])]
            stack.callback(node.kill)
        # Before Prometheus: until the first backup, its absence is rightly pending as an alert.
        self.shop.start()
        for node in self.shop.nodes:
            wait_restorable(node)
        self.prometheus = Prometheus(directory / "prometheus",
                                     {name: [node.admin_port for node in nodes] for name, nodes in self.clusters.items()})
        stack.callback(self.prometheus.kill)
        for each in (self.pair, self.secure, self.cramped, self.listed):
            each.start()
        self.prometheus.wait_ready()

    def wait_alerts(self, *expected):
        """Until exactly these fire and none is pending. Each is a name, a cluster, and a node or peer."""
        def active():
            return {(alert["state"], labels["alertname"], labels.get("cluster"), labels.get("peer", labels.get("instance")))
                    for alert in self.prometheus.alerts() for labels in [alert["labels"]]}
        wanted = {("firing", f"NexaDB{name}", cluster, who if isinstance(who, str) else instance(who)) for name, cluster, who in expected}
        wait_until(lambda: active() == wanted, lambda: f"the alerts {wanted}, not {active()}", every=0.1)

    def past_alerts(self, excluding):
        """Those that have been pending or firing since Prometheus found its targets."""
        return self.prometheus.query(f'count_over_time(ALERTS{{alertname!~"NexaDBNotScraped|{excluding}"}}[1h])')

    def wait_evaluated(self):
        """Until every node was scraped, and then every rule was evaluated."""
        now = time.time()
        wait_until(lambda: len(self.prometheus.query(f"timestamp(up) > {now} and up == 1")) == len(self.nodes), "scrapes", every=0.1)

        def evaluations():
            return {group["lastEvaluation"] for group in self.prometheus.get("rules")["groups"]}
        for _ in range(2):
            before = evaluations()
            wait_until(lambda: not evaluations() & before, "evaluations", every=0.1)

    def issue_certificate(self, *validity):
        """Replaces that of the node `secure`. Of OpenSSL 3.0's commands only `ca` takes a start date."""
        (self.directory / "index").write_text("")
        (self.directory / "ca.cnf").write_text(
            f"[ca]\ndefault_ca=own\n[own]\ndatabase={self.directory}/index\nnew_certs_dir={self.directory}\nrand_serial=yes\n"
            "default_md=sha256\npolicy=any\n[any]\ncommonName=optional\n")
        openssl("ca", "-batch", "-config", str(self.directory / "ca.cnf"), "-cert", str(self.authority.ca), "-keyfile", str(self.authority.key),
                "-in", str(self.certificate.with_suffix(".csr")), "-out", str(self.certificate), *validity)
        self.secure.process.send_signal(signal.SIGHUP)


@pytest.fixture
def site(tmp_path, make_disk):
    with ExitStack() as stack:
        yield Site(tmp_path, make_disk("disk", 4096), make_disk("small", 160), stack)


def write_table(node, rng):
    with node.wire() as link:
        for number in range(40):
            create(link, "orders", str(number), pad=rng.randbytes(5000))
    run("compact", "--port", node.port)


def work(node):
    """Writes, reads, scans, a named consumer and a client's mistake."""
    with node.wire() as link:
        assert link.ask(wire.CREATE_CONSUMER, {"name": "billing"}).type == wire.SUCCESS
        assert link.ask(wire.CREATE, {"collection": "events", "data": {}}).type == wire.SUCCESS
        assert link.ask(wire.READ, {"collection": "orders", "key": "1"}).type == wire.SUCCESS
        assert link.ask(wire.QUERY, {"collection": "orders", "filters": {"n": 1}}).type == wire.SUCCESS
        assert link.ask(wire.CREATE, {"collection": "orders", "data": {"_id": "1"}}).type != wire.SUCCESS


def check_exposition(site):
    for node in (site.pair[0], site.shop[1], site.secure, site.listed):
        done = promtool("check", "metrics", stdin=node.http("/metrics")[1])
        assert done.stderr.splitlines() == [f'{name} use base unit "seconds" instead of "nanoseconds"' for name in NANOSECONDS]


def check_selectors_of_rules(site):
    """Each matches series of real nodes, with its label values."""
    selectors = {found for rule in RULES.values() for found in re.findall(r"\b(?:nexadb_\w+|process_\w+|up\b)(?:\{[^}]*\})?", rule["expr"])}
    assert [selector for selector in selectors if not site.prometheus.query(f"last_over_time({selector}[1h])")] == []
    codes = re.search(r'code=~"(.*)"', RULES["NexaDBRequestErrors"]["expr"])[1].split("|")
    assert set(codes) <= set(site.prometheus.get("label/code/values"))


def check_dashboard(site):
    def expand(query):
        values = {"$cluster": "shop", "$instance": variables["instance"]["allValue"], "$__rate_interval": "1m"}
        return re.sub(r"\$\w+", lambda found: values[found[0]], query)

    variables = {variable["name"]: variable for variable in DASHBOARD["templating"]["list"]}
    offered = {}
    for name, variable in variables.items():
        if variable["type"] == "query":
            selector, label = re.fullmatch(r"label_values\((.*), (\w+)\)", expand(variable["query"])).groups()
            offered[name] = set(site.prometheus.get(f"label/{label}/values", **{"match[]": selector}))
    assert offered == {"cluster": set(site.clusters), "instance": set(map(instance, site.shop.nodes))}

    def has_data(target):
        series = site.prometheus.query(expand(target["expr"]))
        legends = [re.sub(r"\{\{(\w+)\}\}", lambda found: each["metric"][found[1]], target["legendFormat"]) for each in series]
        assert len(set(legends)) == len(legends), f"ambiguous legends for {target['expr']}"
        return any(math.isfinite(float(each["value"][1])) for each in series)

    empty = [target for panel in DASHBOARD["panels"] for target in panel.get("targets", [])]
    assert empty

    def all_have_data():
        work(site.shop[0])
        empty[:] = [target for target in empty if not has_data(target)]
        return not empty
    wait_until(all_have_data, lambda: f"data for {[target['expr'] for target in empty]}", every=0.25)


def begin_and_abort_a_move(site):
    with site.listed.wire() as link:
        link.ok(wire.CREATE_DATABASE, database="blog")
        link.ok(wire.MOVE_OUT_BEGIN, database="blog", cluster=[f"127.0.0.1:{site.secure.port}"])
        wait_until(lambda: site.prometheus.query("nexadb_move_idle_seconds"), "a scrape of the move", every=0.1)
        link.ok(wire.MOVE_ABORT, database="blog")


def restart_in_turn(site):
    """The rolling restart of the manual. It ends with n2 as the leader."""
    shop = site.shop
    for node in (shop[2], shop[1], shop[0]):
        if node is shop[0]:
            shop.switchover()
        assert node.stop() == 0
        node.start()
        shop.settle(shop.wait_leader())
        # A node reports no backup until it has read the repository.
        wait_restorable(node)
        site.wait_evaluated()


def test_alerts_fire_for_faults_and_only_for_faults(site, rng):
    shop, secure, cramped, prometheus = site.shop, site.secure, site.cramped, site.prometheus
    for node in (shop[0], secure):
        write_table(node, rng)
    run("backup", "create", site.directory / "backups", "--name", "good", "--port", secure.port)
    check_exposition(site)

    # Healthy: idle, busy, and through a rolling restart.
    site.wait_evaluated()
    site.wait_alerts()
    check_dashboard(site)
    assert site.past_alerts(excluding=TRANSIENT) == []
    restart_in_turn(site)
    site.wait_alerts()
    # A scrape can meet a stopping node after it has closed its engine.
    assert site.past_alerts(excluding=f"{TRANSIENT}|NexaDBUnhealthy") == []
    begin_and_abort_a_move(site)
    check_selectors_of_rules(site)

    # A fault in each cluster. The member repairs itself, and must do so before the follower dies.
    site.witness.kill()
    site.etcd.set_full(True)
    Rot(shop[0]).until_found()
    shop.wait(lambda: shop[0].status()["integrity"]["repairs"] == 1, "the repair")
    shop[2].kill()
    for node in shop.nodes[:2]:
        wait_restorable(node)
    unmounted = Path(site.repository.location).rename(site.repository.location + ".away")
    Rot(secure).until_found()
    site.issue_certificate("-startdate", "20200101000000Z", "-days", "2")
    fill_up(site.filler, leaving=0)
    assert "the disk is full" in str(write_until_refused(cramped, []))
    repaired = ("CorruptionRepaired", "shop", shop[0])
    site.wait_alerts(
        repaired, ("NodeDown", "shop", shop[2]), ("FollowerDisconnected", "shop", "n3"),
        # The repair has copied a snapshot, which is newer than the consumer's position.
        ("ConsumerLost", "shop", shop[0]),
        *(("ArchiveBehind", "shop", node) for node in shop.nodes[:2]),
        *(("CoordinatorUnreachable", "pair", node) for node in site.pair.nodes), ("DirectoryUnreachable", "listed", site.listed),
        ("Corruption", "secure", secure), ("CertificateExpiring", "secure", secure), ("CertificateExpiryImminent", "secure", secure),
        ("DiskNearlyFull", "cramped", cramped), ("DiskFull", "cramped", cramped))
    for alert in prometheus.alerts():
        assert alert["labels"]["cluster"] in alert["annotations"]["summary"] and "error expanding" not in str(alert)

    # The remedies of the manual.
    unmounted.rename(site.repository.location)
    shop[2].start()
    with shop.wait_leader().wire() as link:
        assert link.ask(wire.ADVANCE_CONSUMER, {"name": "billing", "to_end": True}).type == wire.SUCCESS
    site.witness.start()
    site.etcd.set_full(False)
    site.filler.unlink()
    site.issue_certificate("-days", "365")
    wait_until(lambda: not prometheus.query('ALERTS{alertname=~"NexaDBCertificate.*"}') and prometheus.query(
        "nexadb_tls_certificate_expiry_timestamp_seconds - time() > 300 * 86400"), "the new certificate", every=0.1)
    assert secure.stop() == 0
    shutil.rmtree(secure.data)
    run("backup", "restore", site.directory / "backups", "good", secure.data)
    secure.start()
    site.wait_evaluated()
    site.wait_alerts(repaired)
    assert [rule["name"] for group in prometheus.get("rules")["groups"] for rule in group["rules"] if rule["health"] != "ok"] == []
