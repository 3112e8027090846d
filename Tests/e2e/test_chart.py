"""The Helm chart, rendered without a cluster. Tests/kubernetes installs it."""
import base64
import functools
import os
import re
import shutil
import subprocess

import kubernetes_validate
import pytest
import yaml

from rig import conda
from rig.certificates import openssl
from rig.local_cluster import HAPROXY
from rig.node import ROOT, tool_ok
from rig.prometheus import RULE_FILE

CHART = ROOT / "cluster/chart"
EVERYTHING = ("members.count=7,members.antiAffinity=required,members.storage.className=fast,replicas.autoscaling.enabled=true,"
              "auth.existingSecret=users,tls.existingSecret=certificate,backup.repository=s3://a/b,backup.environmentSecret=s3,"
              "backup.keySecret=key,restore.repository=s3://a/c,restore.to=2026-11-26T14:05:00Z,podAnnotations.a=b,"
              "monitoring.podMonitor=true,monitoring.rules=true,monitoring.dashboard=true,image.pullSecrets[0].name=registry,"
              "tls.mutual=true,tls.login=true,tls.trustBundle.configMap=roots,auth.nodeLogin=certificate,audit.enabled=true,"
              "members.updateStrategy=OnDelete,extraVolumes[0].name=extra,extraVolumes[0].secret.secretName=extra,"
              "extraVolumeMounts[0].name=extra,extraVolumeMounts[0].mountPath=/extra")
OWN_SECRETS = "auth.existingSecret=users,tls.existingSecret=certificate"


def helm(*arguments, stdin=""):
    program = shutil.which("helm") or conda.install("kubernetes-helm", "helm") or pytest.skip("neither helm nor micromamba is installed")
    return subprocess.run([program, *arguments], input=stdin, capture_output=True, text=True, timeout=60)


@functools.cache
def render(values="", file="", chart=CHART):
    ran = helm("template", "shop", chart, "--set", values, "--values", "-", stdin=file)
    assert ran.returncode == 0, ran.stderr
    return {(each["kind"], each["metadata"]["name"].removeprefix("shop-nexadb")): each for each in yaml.safe_load_all(ran.stdout) if each}


def pod(workload):
    return workload["spec"]["template"]["spec"]


def environment(workload):
    return {each["name"]: each.get("value") for each in pod(workload)["containers"][0]["env"]}


def jobs(objects):
    return {name: each for (kind, name), each in objects.items() if kind == "Job"}


@pytest.mark.parametrize("values", ["", EVERYTHING, "tls.mutual=true,tls.authorities={2,1}", f"{OWN_SECRETS},tls.trustBundle.secret=roots"],
                         ids=["defaults", "everything", "generated", "bundle"])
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
    ("settings.memory=1GiB", "managed by the chart"), ("settings.temporary-slot=true", "managed by the chart"),
    ("audit.enabled=true,settings.audit-log=/a", "managed by the chart"), ("tls.login=true", "needs tls.mutual"),
    ("auth.nodeLogin=certificate", "needs tls.login"), ("tls.trustBundle.secret=a", "needs tls.existingSecret"),
    ("tls.existingSecret=a,tls.trustBundle.secret=b,tls.trustBundle.configMap=c", "not both"),
    ("tls.existingSecret=a,tls.authorities={1,2}", "no effect"), ("tls.authorities={1,1}", "authorities")])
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
        # That value reads another release's Secrets, which only Tests/kubernetes has.
        values = re.sub(r",sharesSecretsWith=\w+", "", ",".join(re.findall(r"--set (\S+)", example)))
        assert all(value in str(render(values)) for value in re.findall(r"=([^,]+)", values)), example
    app = yaml.safe_load(re.search(r"```yaml\n(.*?)```", page, re.S)[1])
    kubernetes_validate.validate({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "app"}, "spec": app}, "1.27", strict=True)
    uri, authority = app["containers"][0]["env"][0]["valueFrom"]["secretKeyRef"], app["volumes"][0]["secret"]
    for name, key in [(uri["name"], uri["key"]), (authority["secretName"], authority["items"][0]["key"])]:
        assert key in render()["Secret", name.removeprefix("shop-nexadb")]["data"]


def test_a_release_does_not_invent_the_secrets_that_it_should_share():
    assert "no Secret shop-nexadb-ca" in helm("template", "more", CHART, "--set", "sharesSecretsWith=shop").stderr
    assert "your own" in helm("template", "more", CHART, "--set", f"sharesSecretsWith=shop,{OWN_SECRETS}").stderr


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


@pytest.mark.parametrize(("values", "keys"), [
    ("", {"node-password"}), (EVERYTHING, set()), ("auth.adminInPods=true", {"node-password", "admin-password"})])
def test_nodes_get_only_the_passwords_that_they_need(values, keys):
    for suffix in ("", "-replica"):
        assert set(re.findall(r"[a-z-]+-password", str(render(values)["StatefulSet", suffix]))) == keys


def test_every_container_presents_a_certificate_and_trusts_the_bundle():
    objects = render(EVERYTHING)
    for workload in [objects["StatefulSet", ""], objects["StatefulSet", "-replica"], *jobs(objects).values()]:
        volumes = {each["name"]: each for each in pod(workload)["volumes"]}
        mounts = {each["mountPath"]: volumes.get(each["name"]) for each in pod(workload)["containers"][0]["volumeMounts"]}
        variables = environment(workload)
        for name in ("NEXADB_TLS_CLIENT_CERT", "NEXADB_TLS_CLIENT_KEY"):
            assert mounts[os.path.dirname(variables[name])]["secret"]["secretName"] == "certificate"
        for name in ("NEXADB_TLS_CA", "NEXADB_TLS_AUTHORITY"):
            assert mounts[os.path.dirname(variables[name])]["configMap"]["name"] == "roots"
        assert (variables["NEXADB_TLS_LOGIN"], variables["NEXADB_AUDIT_LOG"]) == ("true", "stdout")


def test_the_first_authority_signs_and_all_are_trusted(tmp_path):
    objects = render("tls.mutual=true,tls.authorities={2,1}")

    def file(suffix, key="tls.crt"):
        (path := tmp_path / f"secret{suffix}-{key}").write_bytes(base64.b64decode(objects["Secret", suffix]["data"][key]))
        return path
    for suffix in ("-tls", "-client"):
        openssl("verify", "-purpose", "sslclient", "-CAfile", file("-ca-2"), file(suffix))
        assert file(suffix, "ca.crt").read_text() == file("-ca-2").read_text() + file("-ca").read_text()


@pytest.mark.parametrize("values", ["", EVERYTHING], ids=["defaults", "everything"])
def test_the_hook_that_precedes_a_first_sync_of_argo_cd_needs_no_other_object(values):
    [hook] = [each for name, each in jobs(render(values)).items() if name.startswith("-pre-upgrade")]
    sources = [*pod(hook)["volumes"], *(each.get("valueFrom", {}) for each in pod(hook)["containers"][0]["env"])]
    references = [value for source in sources for value in source.values() if isinstance(value, dict)]
    assert references and all(each["optional"] for each in references)


def test_renderings_are_reproducible_and_a_changed_job_has_a_new_name():
    before = render(OWN_SECRETS)
    assert before == render(OWN_SECRETS, file="{}")
    for change in ("image.tag=other", "members.count=5", "auth.generation=2"):
        after = jobs(render(f"{OWN_SECRETS},{change}"))
        assert after.keys() != jobs(before).keys() and all(job == after.get(name, job) for name, job in jobs(before).items())


def test_secrets_that_another_rendering_would_replace_are_immutable():
    assert {each.get("immutable") for (kind, _), each in render("tls.mutual=true").items() if kind == "Secret"} == {True}


def test_the_longest_release_name_fits_every_object():
    ran = helm("template", "a" * 37, CHART, "--set", "tls.mutual=true")
    assert max(len(each["metadata"]["name"]) for each in yaml.safe_load_all(ran.stdout) if each) <= 63


def test_the_chart_has_no_symbolic_link_for_flux_to_drop():
    assert not [path for path in CHART.rglob("*") if path.is_symlink()]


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
    # The chart has copies, which `make generate` renews.
    assert objects["PrometheusRule", ""]["spec"] == yaml.safe_load(RULE_FILE.read_text())
    assert objects["ConfigMap", "-dashboard"]["data"]["nexadb.json"] == (ROOT / "cluster/grafana/nexadb.json").read_text()


@pytest.mark.skipif(not HAPROXY, reason="haproxy is not installed")
def test_haproxy_accepts_its_configuration(tmp_path):
    # Without the machine's own resolver.
    (tmp_path / "cfg").write_text(render()["ConfigMap", "-proxy"]["data"]["haproxy.cfg"].replace("parse-resolv-conf", "nameserver a 127.0.0.1:53"))
    subprocess.run([HAPROXY, "-c", "-f", tmp_path / "cfg"], env={"POD_IP": "::1"}, check=True, timeout=30)


def test_the_values_for_openshift_leave_the_user_and_group_to_the_cluster():
    values = re.search(r"## OpenShift.*?```yaml\n(.*?)```", (ROOT / "docs/operating/kubernetes.md").read_text(), re.S)[1]
    contexts = [pod(each)["securityContext"] for each in render(file=values).values() if "template" in each.get("spec", {})]
    assert contexts and all(each["runAsNonRoot"] and not each.keys() & {"runAsUser", "runAsGroup", "fsGroup"} for each in contexts)
