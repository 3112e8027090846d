"""The Helm chart, rendered without a cluster. Tests/kubernetes installs it."""
import base64
import functools
import re
import shutil
import subprocess

import kubernetes_validate
import pytest
import yaml

from rig import conda
from rig.local_cluster import HAPROXY
from rig.node import ROOT, tool_ok
from rig.prometheus import RULE_FILE

CHART = ROOT / "cluster/chart"
EVERYTHING = ("members.count=7,members.antiAffinity=required,members.storage.className=fast,replicas.autoscaling.enabled=true,"
              "auth.existingSecret=users,tls.existingSecret=certificate,backup.repository=s3://a/b,backup.environmentSecret=s3,"
              "backup.keySecret=key,restore.repository=s3://a/c,restore.to=2026-11-26T14:05:00Z,podAnnotations.a=b,"
              "monitoring.podMonitor=true,monitoring.rules=true,monitoring.dashboard=true,image.pullSecrets[0].name=registry")


def helm(*arguments, stdin=""):
    program = shutil.which("helm") or conda.install("kubernetes-helm", "helm") or pytest.skip("neither helm nor micromamba is installed")
    return subprocess.run([program, *arguments], input=stdin, capture_output=True, text=True, timeout=60)


@functools.cache
def render(values="", file="", chart=CHART):
    ran = helm("template", "shop", chart, "--set", values, "--values", "-", stdin=file)
    assert ran.returncode == 0, ran.stderr
    return {(each["kind"], each["metadata"]["name"].removeprefix("shop-nexadb")): each for each in yaml.safe_load_all(ran.stdout) if each}


@pytest.mark.parametrize("values", ["", EVERYTHING], ids=["defaults", "everything"])
def test_the_chart_passes_lint_and_kubernetes_knows_every_field(values):
    ran = helm("lint", "--strict", CHART, "--set", values)
    assert ran.returncode == 0, ran.stdout
    for document in render(values).values():
        if not document["apiVersion"].startswith("monitoring.coreos.com"):
            for version in ("1.27", kubernetes_validate.latest_version()):
                kubernetes_validate.validate(document, version, strict=True)


@pytest.mark.parametrize(("values", "cause"), [
    ("members.count=4", "count"), ("replica.count=1", "replica"), ("replicas.cuont=1", "cuont"), ("replicas=2", "replicas"),
    ("members.resources.limits.memory=null", "memory"), ("backup.repository=/backups", "repository"),
    ("auth.oldestGeneration=2", "must not exceed"), ("replicas.autoscaling.min=7", "must not exceed"),
    ("restore.to=2026-11-26T14:05:00Z", "needs restore.repository"), ("backup.repository=s3://a,restore.repository=s3://a", "must differ"),
    ("settings.memory=1GiB", "managed by the chart"), ("settings.temporary-slot=true", "managed by the chart")])
def test_wrong_values_are_refused_with_the_cause(values, cause):
    ran = helm("template", "shop", CHART, "--set", values)
    assert ran.returncode != 0 and cause in ran.stderr.partition("Error")[2]


def test_the_examples_of_the_manual_fit_the_chart():
    page = (ROOT / "docs/operating/kubernetes.md").read_text()
    examples = re.findall(r"^helm .*", page.replace("\\\n", ""), re.M)
    assert examples
    for example in examples:
        # With --help, Helm parses the flags and contacts no cluster.
        assert helm(*example.split()[1:], "--help").returncode == 0, example
        values = ",".join(re.findall(r"--set (\S+)", example))
        assert all(value in str(render(values)) for value in re.findall(r"=([^,]+)", values)), example
    pod = yaml.safe_load(re.search(r"```yaml\n(.*?)```", page, re.S)[1])
    kubernetes_validate.validate({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "app"}, "spec": pod}, "1.27", strict=True)
    uri, authority = pod["containers"][0]["env"][0]["valueFrom"]["secretKeyRef"], pod["volumes"][0]["secret"]
    for name, key in [(uri["name"], uri["key"]), (authority["secretName"], authority["items"][0]["key"])]:
        assert key in render()["Secret", name.removeprefix("shop-nexadb")]["data"]


def test_settings_reach_the_node_as_written():
    objects = render(file='settings: {slot-bytes: 20000000000, trace-sample-ratio: 0.5, slow-query-values: true, slot-time: "off"}')
    [container] = objects["StatefulSet", ""]["spec"]["template"]["spec"]["containers"]
    variables = {each["name"]: each["value"] for each in container["env"] if each["name"].startswith("NEXADB_")}
    flags = ["--slot-bytes", "20000000000", "--trace-sample-ratio", "0.5", "--slow-query-values", "--slot-time", "off"]
    assert tool_ok("serve", "--print-config", env=variables).stdout == tool_ok("serve", "--print-config", *flags).stdout


def test_scaling_restarts_no_pod():
    before, after = render(), render("members.count=5,replicas.count=2")
    for key in [("StatefulSet", ""), ("StatefulSet", "-replica"), ("Deployment", "-proxy")]:
        assert before[key]["spec"]["template"] == after[key]["spec"]["template"]


def test_each_user_of_each_installation_has_its_own_password():
    secrets = [render(values)["Secret", "-auth"]["data"] for values in ("", "proxy.count=0")]
    passwords = {base64.b64decode(value) for secret in secrets for key, value in secret.items() if key.endswith("password")}
    assert [len(each) for each in passwords] == [32] * 6


def test_without_clients_the_network_policy_admits_only_the_release_to_the_data_ports():
    data, admin = render(file="networkPolicy: {clients: []}")["NetworkPolicy", ""]["spec"]["ingress"]
    assert data["from"] == [{"podSelector": {"matchLabels": {"app.kubernetes.io/name": "nexadb", "app.kubernetes.io/instance": "shop"}}}]
    assert admin == {"ports": [{"port": 6971}]}


def test_the_packaged_chart_has_the_version_the_rules_and_the_dashboard(tmp_path):
    assert helm("package", CHART, "--destination", tmp_path).returncode == 0
    version = tool_ok("--version").stdout.split()[1]
    objects = render(EVERYTHING, chart=tmp_path / f"nexadb-{version}.tgz")
    assert objects["StatefulSet", ""]["spec"]["template"]["spec"]["containers"][0]["image"] == f"nexadb:{version}"
    assert objects["PrometheusRule", ""]["spec"] == yaml.safe_load(RULE_FILE.read_text())
    assert objects["ConfigMap", "-dashboard"]["data"]["nexadb.json"] == (ROOT / "cluster/grafana/nexadb.json").read_text()


@pytest.mark.skipif(not HAPROXY, reason="haproxy is not installed")
def test_haproxy_accepts_its_configuration(tmp_path):
    # Without the machine's own resolver.
    (tmp_path / "cfg").write_text(render()["ConfigMap", "-proxy"]["data"]["haproxy.cfg"].replace("parse-resolv-conf", "nameserver a 127.0.0.1:53"))
    subprocess.run([HAPROXY, "-c", "-f", tmp_path / "cfg"], env={"POD_IP": "::1"}, check=True, timeout=30)
