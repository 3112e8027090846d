"""The life of one release, in the order of this file, under the writes and reads of one program."""
import base64
import http.client
import json
import re
import secrets
import ssl
from datetime import UTC, datetime

import pytest
from nexadb import NexaClient, NexaError

from control_plane import ADDRESS, apply
from release import Program, Release, metric, new_namespace
from rig.certificates import Authority
from rig.prometheus import RULES, promtool
from rig.s3.server import Server
from rig.s3.signing import ACCESS_KEY, REGION, SECRET_KEY
from rig.waiting import wait_until

REPOSITORY = "s3://backups/shop"
BACKUP_SECRETS = ["backup.environmentSecret=s3", "backup.keySecret=backup-key"]


class ServerForPods(Server):
    host = ADDRESS


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
    release = Release(new_namespace(), "shop", tmp_path_factory.mktemp("shop"))
    with ServerForPods() as s3:
        s3.buckets["backups"] = {}
        release.put_secret("s3", {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY, "AWS_REGION": REGION,
                                  "AWS_ENDPOINT_URL": f"http://{ADDRESS}:{s3.port}"})
        release.put_secret("backup-key", {"key": secrets.token_hex(32)})
        release.install()
        yield release
        release.kubectl("delete", "namespace", release.namespace)


@pytest.fixture(scope="module")
def program(shop):
    running = Program(shop.uri())
    yield running
    running.stop()
    print(f"\n{running.count} writes, the longest in {running.longest_seconds:.1f} s")


@pytest.fixture(autouse=True)
def nothing_fails(shop, program):
    yield
    program.check()
    for component in ("member", "replica", "proxy"):
        assert not any(pod["status"]["containerStatuses"][0]["restartCount"] for pod in shop.pods(component).values())


def over_http(release, service, method, body=None):
    """The status of a request through a Service; None if it has no backend."""
    secret = release.secret("auth")
    login = base64.b64encode(f"{secret['app-username']}:{secret['app-password']}".encode()).decode()
    context = ssl.create_default_context(cafile=release.directory / "ca.crt")
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    connection = http.client.HTTPSConnection(release.host(service), 6969, timeout=10, context=context)
    try:
        connection.request(method, "/collections/posted", body, {"Authorization": f"Basic {login}", "Content-Type": "application/json"})
        return connection.getresponse().status
    except (ConnectionError, ssl.SSLEOFError):
        return None
    finally:
        connection.close()


def test_an_installation_has_three_voters_users_tls_and_services(shop):
    assert shop.voter_count() == 3
    assert shop.uri().startswith(shop.secret("auth")["uri"] + "?")
    assert {over_http(shop, "write", "POST", '{"a": 1}') for _ in range(6)} == {201}
    assert over_http(shop, "read", "GET") == 200
    with pytest.raises(NexaError, match="username"), NexaClient(re.sub("//.*@", "//", shop.uri())) as anonymous:
        anonymous.count("numbers")
    for name, pod in shop.pods().items():
        assert metric(pod, "nexadb_memory_budget_bytes") == 300 << 20
        assert "nxdb_" not in shop.kubectl("logs", name)
        assert shop.secret("auth")["admin-password"] not in shop.kubectl("exec", name, "--", "env")
    assert shop.users() == {"chart-admin-1": "admin", "chart-app-1": "write", "chart-node-1": "replication"}


@pytest.mark.parametrize("flags", [[], ["--grace-period=0", "--force"]], ids=["graceful", "forced"])
def test_the_leaders_pod_is_deleted(shop, flags):
    shop.kubectl("delete", "pod", shop.leader(), *flags)
    shop.wait_ready(3)
    wait_until(lambda: over_http(shop, "write", "POST", '{"a": 1}') == 201, "the write Service", every=0.5)


@pytest.mark.parametrize("member", [0, 1])
def test_a_members_volume_is_deleted(shop, member):
    claim = f"pvc/data-{shop.name}-{member}"
    volume = shop.kubectl("get", claim, "-o=jsonpath={.spec.volumeName}")
    shop.kubectl("delete", claim, f"pod/{shop.name}-{member}")
    shop.wait_ready(3)
    assert shop.kubectl("get", claim, "-o=jsonpath={.spec.volumeName}") != volume
    shop.tool("cluster", "verify", *(shop.host(each) for each in range(3)))


def test_three_members_become_five_and_three_without_a_restart(shop):
    before = shop.identities()
    shop.upgrade("members.count=5")
    assert shop.voter_count() == 5
    shop.tool("switchover", shop.host(shop.leader()[-1]), "--to", f"{shop.name}-4")
    shop.upgrade("members.count=3")
    shop.wait_ready(3)
    assert shop.voter_count() == 3 and shop.identities() == before and shop.slots() <= set(shop.pods())


def test_a_mistyped_setting_restarts_no_pod(shop):
    before = shop.identities()
    with pytest.raises(AssertionError, match="pre-upgrade"):
        shop.upgrade("settings.slot-tmie=1h")
    assert "SLOT_TMIE" in shop.kubectl("logs", f"job/{shop.name}-pre-upgrade") and shop.identities() == before


def test_a_rolling_upgrade_changes_the_image_and_begins_backups(shop):
    shop.upgrade("--set-string=image.tag=2", f"backup.repository={REPOSITORY}", *BACKUP_SECRETS, "settings.archive-interval=2s")
    assert {pod["spec"]["containers"][0]["image"] for pod in shop.pods().values()} == {"localhost/nexadb:2"}
    wait_until(lambda: "auto-" in shop.tool("backup", "list", REPOSITORY, "--key-file=/backup/key"), "a backup", every=1)


def test_replicas_start_from_the_backup_and_the_running_program_reads_from_them(shop):
    shop.upgrade("replicas.count=2")
    assert len(replicas := shop.pods("replica")) == 2
    for name, pod in replicas.items():
        assert "restored " in shop.kubectl("logs", name) and metric(pod, 'nexadb_repl_resync_total{kind="snapshot"') == 0
    # The members have restarted since the program connected.
    followers = replicas | shop.pods()
    del followers[shop.leader()]
    for name, pod in followers.items():
        wait_until(lambda: metric(pod, 'nexadb_requests_total{type="COUNT"') > 10, f"reads on {name}", within=90, every=1)


def test_passwords_are_rotated(shop, program):
    old, revision = shop.uri(), json.loads(shop.helm("status", "-o=json"))["version"]
    shop.upgrade("auth.generation=2")
    program.check()
    program.stop()
    program.start(shop.uri())
    shop.upgrade("auth.oldestGeneration=2")
    assert shop.users() == {"chart-admin-2": "admin", "chart-app-2": "write", "chart-node-2": "replication"}
    with pytest.raises(NexaError, match="(?i)password"), NexaClient(old) as db:
        db.count("numbers")
    with pytest.raises(AssertionError, match="pre-rollback"):
        shop.helm("rollback", revision)
    # Helm leaves the release pending.
    shop.helm("rollback", "--wait")


def test_the_certificate_is_rotated_without_a_restart(shop):
    before, old = shop.identities(), shop.secret("tls")
    shop.upgrade("tls.generation=2")
    new = shop.secret("tls")
    assert new["tls.key"] != old["tls.key"] and new["ca.crt"] == old["ca.crt"] and shop.identities() == before
    for pod in (shop.pods() | shop.pods("replica")).values():
        wait_until(lambda: ssl.get_server_certificate((pod["status"]["podIP"], 6970)) == new["tls.crt"], "the new certificate", every=1)


def test_an_autoscaler_adds_and_removes_replicas_and_they_leave_nothing_behind(shop):
    shop.upgrade("replicas.autoscaling.enabled=true", "replicas.autoscaling.min=3")
    shop.wait_ready(3, "replica")
    assert f"{shop.name}-replica-2" in shop.slots()
    shop.upgrade("replicas.autoscaling.min=1", "replicas.autoscaling.max=1")
    shop.wait_ready(1, "replica")
    shop.upgrade("replicas.autoscaling.enabled=false", "replicas.count=0", "--force-conflicts")
    wait_until(lambda: shop.slots() <= set(shop.pods()), "the slots to be dropped", within=120, every=3)
    assert "replica" not in shop.kubectl("get", "pvc")


def test_a_rollback_removes_the_members_that_an_upgrade_added(shop):
    shop.upgrade("members.count=5")
    assert shop.voter_count() == 5
    shop.helm("rollback", "--wait")
    assert shop.voter_count() == 3


def test_the_rules_and_the_dashboard_are_installed(shop, tmp_path):
    # In place of the Prometheus Operator's definitions.
    apply(*({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
             "metadata": {"name": f"{kind.lower()}s.monitoring.coreos.com"},
             "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced", "names": {"kind": kind, "plural": f"{kind.lower()}s"},
                      "versions": [{"name": "v1", "served": True, "storage": True,
                                    "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}}]}}
            for kind in ("PodMonitor", "PrometheusRule")))
    shop.kubectl("wait", "crd", "--all", "--for=condition=Established")
    shop.upgrade("monitoring.podMonitor=true", "monitoring.rules=true", "monitoring.dashboard=true")
    (tmp_path / "rules").write_text(shop.kubectl("get", "prometheusrule", shop.name, "-o=jsonpath={.spec}"))
    assert f"{len(RULES)} rules found" in promtool("check", "rules", tmp_path / "rules").stdout
    labels = json.loads(shop.kubectl("get", "podmonitor", shop.name, "-o=jsonpath={.spec.selector.matchLabels}"))
    assert len(shop.kubectl("get", "pods", "-o=name", "-l", ",".join(map("=".join, labels.items()))).split()) == 3
    assert json.loads(shop.kubectl("get", "configmap", "-l=grafana_dashboard", r"-o=jsonpath={.items[0].data.nexadb\.json}"))["panels"]


def test_a_new_cluster_with_the_users_secrets_is_restored_to_a_moment_and_survives_a_reinstallation(shop, program, tmp_path):
    program.db.create("marks", {"_id": "before"})
    low, moment, high = program.count, datetime.now(UTC).isoformat(), program.count + 1
    program.db.create("marks", {"_id": "after"})
    wait_until(lambda: shop.tool("backup", "log", REPOSITORY, "--key-file=/backup/key", "--collection=marks", "--records").count("insert") == 2,
               "the archive", every=1)
    copy, authority = Release(shop.namespace, "copy", tmp_path), Authority(tmp_path)
    certificate, key = authority.sign("copy", f"DNS:*.{shop.namespace}.svc.cluster.local,DNS:localhost,IP:127.0.0.1")
    copy.put_secret("own-tls", {"tls.crt": certificate.read_text(), "tls.key": key.read_text(), "ca.crt": authority.ca.read_text()})
    users = {"admin": "chart-admin-2", "app": "shop", "node": "node"}
    copy.put_secret("own-auth", {f"{role}-username": user for role, user in users.items()}
                    | {f"{role}-password": f"{role} +$(DOMAIN)$$'\"@/ä" for role in users})
    own = ["auth.existingSecret=own-auth", "tls.existingSecret=own-tls", "proxy.count=0"]
    for values in ([f"restore.repository={REPOSITORY}", f"restore.to={moment}", "backup.repository=s3://backups/copy", *BACKUP_SECRETS], []):
        copy.install(*own, *values)
        with NexaClient(copy.uri()) as db:
            assert [mark["_id"] for mark in db.query("marks")] == ["before"] and low <= db.count("numbers") <= high
            db.create("later", {"a": 1})
        assert copy.voter_count() == 3
        copy.helm("uninstall", "--wait", "--cascade=foreground")
