"""The alerting rules and the dashboard as files.

promtool evaluates the rules over synthetic series, with their real durations.
"""
import json
import re
from itertools import combinations

import pytest
import yaml

from rig.node import ROOT
from rig.prometheus import CONFIGURATION, RULE_FILE, RULES, promtool

DAY, MIB, GIB = 86_400, 1 << 20, 1 << 30
EXPIRY, START = "nexadb_tls_certificate_expiry_timestamp_seconds", "nexadb_tls_certificate_start_timestamp_seconds"
STALL, DELAY = "nexadb_engine_write_stall_nanoseconds_total", "nexadb_engine_write_delay_nanoseconds_total"
FOUND, ROLE = "nexadb_damaged_tables_found_total", 'nexadb_role{role="leader"}'
NODE = {"job": "nexadb", "cluster": "a", "instance": "db1"}
CONSUMER = {"cluster": "a", "database": "shop", "consumer": "billing"}


def disk(available, healthy=1):
    return {"nexadb_filesystem_avail_bytes": available, "nexadb_filesystem_size_bytes": 100 * GIB, "nexadb_healthy": healthy,
            "nexadb_disk_reserve_bytes": GIB}


def yields(holder, values, uptime=DAY):
    return {f'nexadb_disk_yields_total{{holder="{holder}"}}': values, "nexadb_uptime_seconds": uptime}


def certificate(days_left, days_valid):
    return {EXPIRY: int(days_left * DAY), START: int((days_left - days_valid) * DAY)}


def errors(code, values):
    return {'nexadb_requests_total{type="READ"}': "0+1000x90", f'nexadb_errors_total{{code="{code}"}}': values}


def writes(stall_seconds, delay_seconds, mebibytes):
    """Amounts per minute."""
    return {STALL: f"0+{stall_seconds}e9x90", DELAY: f"0+{delay_seconds}e9x90", "nexadb_is_leader": 1,
            "nexadb_engine_batch_bytes_total": f"0+{mebibytes * MIB}x90"}


def repair(found, uptime=DAY):
    return {FOUND: found, "nexadb_damaged_tables": 0, "nexadb_repairs_total": 1, "nexadb_uptime_seconds": uptime}


def indexes(failed, failed_text, leader=1):
    return {'nexadb_indexes{state="failed"}': failed, 'nexadb_text_indexes{state="failed"}': failed_text, "nexadb_is_leader": leader}


def follower(connected, lag):
    return {'nexadb_repl_connected{peer="n2"}': connected, 'nexadb_repl_lag_seconds{peer="n2",stage="durable"}': lag}


def member(node, leader):
    return {f"{node} {ROLE}": leader, f"{node} nexadb_is_leader": leader}


def window(end, interval=30, node="a/db1"):
    return {f"{node} nexadb_restorable_to_timestamp_seconds": end,
            f"{node} nexadb_archive_interval_seconds": interval}


def archiving(lag, failures=0, interval=30):
    return {"nexadb_archive_lag_seconds": lag, "nexadb_archive_failures_total": failures,
            "nexadb_archive_interval_seconds": interval}


def unarchived(size, available=50 * GIB):
    return disk(available) | {"nexadb_archive_lag_bytes": size,
                              "nexadb_archive_lag_limit_bytes": 10 * GIB}


def last_backup(time, interval=DAY, node="a/db1"):
    return {f"{node} nexadb_backup_last_timestamp_seconds": time,
            f"{node} nexadb_backup_interval_seconds": interval}


def retention(used, node="a/db1"):
    return {f'{node} nexadb_consumer_retention_used_ratio{{database="shop",consumer="billing"}}': used}


def events(counter):
    """The cases of an alert that fires for an hour after each increment."""
    return [fires("a new one", {counter: "0x10 1x20", "nexadb_uptime_seconds": DAY}),
            fires("before the first scrape", {counter: 1, "nexadb_uptime_seconds": "5+60x30"}),
            silent("an old one", {counter: 1, "nexadb_uptime_seconds": DAY}),
            silent("a start", {counter: 0, "nexadb_uptime_seconds": "5+60x30"})]


def fires(name, series, labels=NODE, **more):
    return {"name": name, "series": series, "labels": {**labels, **more}}


def silent(name, series):
    return {"name": name, "series": series, "labels": None}


# A series belongs to instance db1 of cluster a, unless its name starts with `CLUSTER/INSTANCE `.
# Its values are a constant, or one per minute in promtool's notation. An alert must fire at minute
# 20 with exactly these labels, or never in those 20 minutes.
CASES = {
    "NotScraped": [
        fires("another job name", {'up{job="db"}': 1}, {"job": "nexadb"}),
        silent("a target", {"up": 1})],
    "NodeDown": [
        fires("one of two", {"up": "1x15 0x9", "a/db2 up": 1}),
        silent("a restart of two minutes", {"up": "1x5 0 0 0 1x20"}),
        silent("another job", {'up{job="node"}': 0})],
    "NoLeader": [
        fires("only another cluster has one", member("a/db1", 0) | member("a/db2", 0) | member("b/db1", 1), {"cluster": "a"}),
        fires("no quorum", {ROLE: 1, "nexadb_is_leader": 0, "a/db2 nexadb_repl_staleness_seconds": 60}, {"cluster": "a"}),
        silent("a switchover", member("a/db1", "1x5 0x20") | member("a/db2", "0x6 1x20")),
        silent("the leader is not scraped", member("a/db1", 0) | {"nexadb_repl_staleness_seconds": 0.5}),
        silent("a standalone node", {"nexadb_is_leader": 0})],
    "MultipleLeaders": [
        fires("two", member("a/db1", 1) | member("a/db2", 1), {"cluster": "a"}),
        silent("one in each cluster", member("a/db1", 1) | member("a/db2", 0) | member("b/db1", 1)),
        silent("scrapes around a switchover", member("a/db1", "1x5 0x20") | member("a/db2", "0x4 1x20"))],
    "NodeProblem": [
        fires("a stalled disk", {'nexadb_problem{kind="disk_stalled"}': 1}, kind="disk_stalled"),
        fires("a node is cut off", {'nexadb_problem{kind="no_leader"}': 1, "a/db2 nexadb_is_leader": 1}, kind="no_leader"),
        silent("no node leads", {'nexadb_problem{kind="no_leader"}': 1, "b/db1 nexadb_is_leader": 1}),
        silent("a short stall", {'nexadb_problem{kind="disk_stalled"}': "0x5 1 0x20"})],
    "Unhealthy": [
        silent("a wrong clock", disk(50 * GIB, 0) | {'nexadb_problem{kind="clock_skew"}': 1}),
        fires("an I/O error", disk(50 * GIB, 0) | {"b/db1 nexadb_damaged_tables": 1}),
        silent("healthy", disk(50 * GIB)),
        silent("a stopping node", disk(50 * GIB, "1x5 0 1x20")),
        silent("a full disk", disk(MIB, 0)),
        silent("below the reserve", disk(500 * MIB, 0) | {"nexadb_disk_full": 1}),
        silent("a damaged table", disk(50 * GIB, 0) | {"nexadb_damaged_tables": 1})],
    "RequestErrors": [
        fires("timeouts", errors("TIMEOUT", "0+60x90"), {"cluster": "a", "instance": "db1"}),
        fires("write concerns", errors("TIMEOUT", 0) | {"nexadb_write_concern_timeouts_total": "0+60x90"}, {"cluster": "a", "instance": "db1"}),
        silent("a few", errors("TIMEOUT", "0+40x90")),
        silent("one burst", errors("OVERLOADED", "0x3 1000x30")),
        silent("the client's fault", errors("DUPLICATE", "0+900x90")),
        silent("redirects", errors("NOT_LEADER", "0+900x90")),
        silent("idle", {"nexadb_requests_total": 7, 'nexadb_errors_total{code="INTERNAL"}': 7})],
    "FollowerDisconnected": [
        fires("dead", follower("1x10 0x20", 0), peer="n2"),
        silent("a restart", follower("1x5 0x3 1x20", 0))],
    "ReplicationLag": [
        fires("slow", follower(1, 45), peer="n2", stage="durable"),
        silent("catching up", follower(1, "0 240-30x7 0x20")),
        silent("disconnected", follower(0, 900) | {'b/db1 nexadb_repl_connected{peer="n2"}': 1})],
    "CoordinatorUnreachable": [
        fires("down", {"nexadb_coordination_up": "1x10 0x20"}),
        silent("a restart", {"nexadb_coordination_up": "1x5 0 0 1x20"})],
    "SlotLost": [
        fires("lost", {'nexadb_slot_state{slot="n2",state="lost"}': 1}, slot="n2", state="lost"),
        silent("reserved", {'nexadb_slot_state{slot="n2",state="lost"}': 0, 'nexadb_slot_state{slot="n2",state="reserved"}': 1})],
    "WritesRolledBack": [
        fires("before the first scrape", {"nexadb_rollback_timestamp_seconds": "_x10 590x20"}),
        silent("no file", {"nexadb_rollback_timestamp_seconds": 0}),
        silent("two days ago", {"nexadb_rollback_timestamp_seconds": -2 * DAY})],
    "ReplicationAlarm": events("nexadb_repl_alarms_total"),
    "DiskNearlyFull": [
        fires("9%", disk(9 * GIB)),
        silent("11%", disk(11 * GIB)),
        silent("during a compaction", disk(f"{20 * GIB}x5 {GIB}x2 {20 * GIB}x20"))],
    "DiskSpaceLow": [
        fires("a slot is lost", yields("slots", "0x15 1x20"), holder="slots"),
        fires("a consumer is lost", yields("consumers", "0x15 1x20"), holder="consumers"),
        fires("before the first scrape", yields("startup_hold", 1, uptime=60), holder="startup_hold"),
        silent("long ago", yields("slots", 1)),
        silent("spare segments", yields("spare_segments", "0+1x90"))],
    "DiskFull": [
        fires("below the reserve", disk(500 * MIB, 0) | {"nexadb_disk_full": 1}),
        fires("writes are rejected", disk(MIB, "1x15 0x9")),
        fires("it recovers and fails in turns", disk(20 * MIB, "0 1 " * 15)),
        silent("writes still succeed", disk(100 * MIB)),
        silent("another failure", disk(50 * GIB, 0))],
    "Corruption": [
        fires("it stays", {"nexadb_damaged_tables": "0x10 1x20"}),
        silent("a quick repair", {"nexadb_damaged_tables": "0x5 1 1 0x20"})],
    "CorruptionRepaired": [
        fires("between two scrapes", repair("0x10 1x20")),
        fires("before the first scrape", repair(1, uptime="5+60x30")),
        silent("long ago", repair(1)),
        silent("a resync", repair(0, uptime="5+60x30")),
        silent("still damaged", repair("0x10 1x20") | {"nexadb_damaged_tables": "0x10 1x20"})],
    "WritesStalled": [
        fires("stalled", writes(50, 0, 1)),
        fires("throttled to the minimum", writes(0, 50, 60)),
        silent("a bulk load", writes(100, 50, 3000)),
        silent("idle", writes(0, 0, 0))],
    "IndexFailed": [
        fires("an index", indexes(1, 0), state="failed"),
        fires("a text index", indexes(0, 1), state="failed"),
        silent("created again", indexes("0 1x9 0x20", 0)),
        silent("on a follower", indexes(1, 0, leader=0))],
    "RestorableWindowStale": [
        fires("it has stopped", window(-600) | window("0+60x30", node="b/db1"), {"cluster": "a"}),
        fires("there is none", window(0), {"cluster": "a"}),
        silent("it advances", window("-30+60x30")),
        silent("a follower is cut off", window("0+60x30") | window(-600, node="a/db2")),
        silent("a first backup of ten minutes", window("0x9 600+60x20")),
        silent("a long interval", window(-1800, interval=3600)),
        silent("backups only", window(0, interval=0))],
    "ArchiveBehind": [
        fires("the repository hangs", archiving("0+60x30")),
        fires("failures on an idle node", archiving(0, "0+6x30")),
        silent("a follower takes over", archiving(93)),
        silent("an outage of three minutes", archiving("0+60x3 0x30", "0+6x3 18x30")),
        silent("a long interval", archiving("0+60x30", interval=3600)),
        silent("backups only", archiving(0, interval=0))],
    "ArchiveLagNearLimit": [
        fires("60% of the setting", unarchived(6 * GIB), limit="archive-lag-bytes"),
        fires("a small disk", unarchived(2 * GIB, 3 * GIB), limit="free disk space"),
        silent("40%", unarchived(4 * GIB)),
        silent("a bulk load", unarchived(f"0x5 {6 * GIB}x2 0x20")),
        silent("one segment on a full disk", unarchived(60 * MIB, MIB))],
    "ArchiveGap": events("nexadb_archive_gaps_total"),
    "BackupOverdue": [
        fires("two days", last_backup(-2 * DAY) | last_backup(1, node="b/db1"), {"cluster": "a"}),
        fires("there is none", last_backup(0, interval=60), {"cluster": "a"}),
        fires("only manual ones", last_backup(1) | {"nexadb_backup_overdue_seconds": DAY}, {"cluster": "a"}),
        silent("the next is running", last_backup(-DAY - 3600)),
        silent("another member took it", last_backup(-2 * DAY) | last_backup(1, node="a/db2")),
        silent("no schedule", last_backup(-2 * DAY, interval=0))],
    "BackupFailed": events("nexadb_backup_failures_total"),
    "ConsumerLagging": [
        fires("60% on two nodes", retention(0.6) | retention(0.6, "a/db2"), CONSUMER),
        fires("one node has a small disk", retention(0.1) | retention(0.6, "a/db2"), CONSUMER),
        fires("the limit is half an hour away", retention("0+0.02x30"), CONSUMER),
        silent("40%, and growing slowly", retention("0.38+0.001x30")),
        silent("a bulk load", retention("0x5 0.6x2 0x20")),
        silent("a short outage", retention("0+0.02x9 0x20"))],
    "ConsumerLost": [
        fires("on one node", {"nexadb_consumers_lost": "0x15 1x20", "a/db2 nexadb_consumers_lost": 0}),
        silent("none", {"nexadb_consumers_lost": 0, "nexadb_consumers": 3})],
    "MoveAbandoned": [
        fires("no mover", {'nexadb_move_idle_seconds{database="shop"}': "0+60x30"}, {"cluster": "a", "database": "shop"}),
        silent("a follower hears nothing", {'nexadb_move_idle_seconds{database="shop"}': 1,
                                            'a/db2 nexadb_move_idle_seconds{database="shop"}': "0+60x30"})],
    "MoveUnconfirmed": [
        fires("the target is down", {"nexadb_move_unconfirmed_releases": "0x10 1x20"}, {"cluster": "a"}),
        silent("a cutover", {"nexadb_move_unconfirmed_releases": "0x5 1 0x20"})],
    "MoveThrottling": [
        fires("all the time", {"nexadb_move_throttled_writes_total": "0+100x30"}, {"cluster": "a"}),
        silent("before a cutover", {"nexadb_move_throttled_writes_total": "0+100x5 500x25"})],
    "DirectoryUnreachable": [
        fires("down", {"nexadb_directory_reachable": "1x10 0x20"}),
        silent("a restart of etcd", {"nexadb_directory_reachable": "1x5 0 0 1x20"})],
    "DirectoryRebuilding": [
        fires("a cluster is gone", {"nexadb_directory_awaited_clusters": 1, "a/db2 nexadb_directory_awaited_clusters": 1}, {"cluster": "a"}),
        silent("all are back", {"nexadb_directory_awaited_clusters": "0x5 3 0x20"})],
    "DirectoryWithholds": [
        fires("restored", {"nexadb_directory_serving": 0, "nexadb_directory_withheld_databases": 0}),
        fires("one database", {"nexadb_directory_serving": 1, "nexadb_directory_withheld_databases": 1}),
        silent("a start", {"nexadb_directory_serving": "0 1x25", "nexadb_directory_withheld_databases": "0x5 1 0x20"})],
    "DirectoryConflict": [
        fires("a shared name", {"nexadb_directory_conflicts": 2}),
        silent("renamed", {"nexadb_directory_conflicts": "1x2 0x20"})],
    "MemoryNearLimit": [
        fires("95%", {"process_resident_memory_bytes": 950 * MIB, "nexadb_memory_limit_bytes": 1000 * MIB}),
        silent("a full budget", {"process_resident_memory_bytes": 820 * MIB, "nexadb_memory_limit_bytes": 1000 * MIB})],
    "ConnectionsNearLimit": [
        fires("binary", {"nexadb_connections": 81, "nexadb_max_connections": 100}, limit="max-connections"),
        fires("HTTP", {"nexadb_http_connections": 81, "nexadb_http_max_connections": 100}, limit="http-max-connections"),
        fires("files", {"nexadb_connections": 5, "process_open_fds": 81, "process_max_fds": 100}, limit="open files"),
        silent("79%", {"nexadb_connections": 79, "nexadb_max_connections": 100, "process_open_fds": 79, "process_max_fds": 100}),
        silent("another program", {'process_open_fds{job="node"}': 99, 'process_max_fds{job="node"}': 100})],
    "AuditLogFailing": [
        fires("a full disk", {"nexadb_audit_log_failing": "0x10 1x20", "nexadb_audit_records_lost_total": 0}),
        fires("a burst", {"nexadb_audit_log_failing": 0, "nexadb_audit_records_lost_total": "0x10 9x20"}),
        silent("long ago", {"nexadb_audit_log_failing": 0, "nexadb_audit_records_lost_total": 9})],
    "CertificateExpiring": [
        fires("29 days of a year", certificate(29, 365)),
        fires("5 hours of a day", certificate(5 / 24, 1)),
        silent("31 days of a year", certificate(31, 365)),
        silent("8 hours of a day", certificate(8 / 24, 1))],
    "CertificateExpiryImminent": [
        fires("2 days of a year", certificate(2, 365)),
        fires("expired", certificate(-1, 365)),
        silent("4 days of a year", certificate(4, 365)),
        silent("5 hours of a day", certificate(5 / 24, 1))],
}


def selector(name: str, labels: dict[str, str]) -> str:
    return name + "{" + ",".join(f'{label}="{value}"' for label, value in labels.items()) + "}"


def input_series(name: str, values) -> dict:
    cluster, instance, metric, own = re.fullmatch(r"(?:(\w+)/(\w+) )?(\w+)(\{.*\})?", name).groups()
    labels = NODE | ({"cluster": cluster, "instance": instance} if cluster else {}) | dict(re.findall(r'(\w+)="([^"]*)"', own or ""))
    return {"series": selector(metric, labels), "values": values.strip() if isinstance(values, str) else f"{values}+0x30"}


def promtool_case(alert: str, case: dict) -> dict:
    firing = {"alertname": alert, "alertstate": "firing"}
    if case["labels"] is None:
        expression, expected = f"count_over_time({selector('ALERTS', firing)}[20m])", []
    else:
        labels = firing | case["labels"] | RULES[alert]["labels"]
        expression, expected = selector("ALERTS", firing), [{"labels": selector("ALERTS", labels), "value": 1}]
    return {"name": f"{alert}: {case['name']}", "interval": "1m",
            "input_series": [input_series(name, values) for name, values in case["series"].items()],
            "promql_expr_test": [{"expr": expression, "eval_time": "20m", "exp_samples": expected}]}


def test_promtool_accepts_the_configuration_and_the_rules():
    for arguments in (("config", CONFIGURATION), ("rules", "--lint-fatal", RULE_FILE)):
        done = promtool("check", *arguments)
        assert done.returncode == 0, done.stdout + done.stderr


def test_every_rule_has_a_case_that_fires_and_one_that_does_not():
    assert {f"NexaDB{name}" for name in CASES} == set(RULES)
    for name, cases in CASES.items():
        assert {case["labels"] is None for case in cases} == {True, False}, name


def test_the_rules_fire_exactly_when_they_should(tmp_path):
    files = []
    for name, cases in CASES.items():
        # Each case evaluates only its own rule, which takes a fraction of the time.
        alert = f"NexaDB{name}"
        (tmp_path / f"{name}.rules").write_text(json.dumps({"groups": [{"name": name, "rules": [RULES[alert]]}]}))
        files.append(tmp_path / f"{name}.test")
        files[-1].write_text(json.dumps({"rule_files": [f"{name}.rules"], "evaluation_interval": "1m",
                                         "tests": [promtool_case(alert, case) for case in cases]}))
    done = promtool("test", "rules", *files)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("alert", RULES)
def test_a_rule_says_what_to_do(alert):
    rule, page = RULES[alert], (ROOT / "docs/operating/alerts.md").read_text()
    annotations = rule["annotations"]
    assert rule["labels"]["severity"] in ("warning", "critical") and annotations["summary"] and annotations["description"]
    assert annotations["runbook"] == f"docs/operating/alerts.md#{alert.lower()}"
    section = " ".join(page.split(f"\n### {alert}\n")[1].split("\n#")[0].split())
    assert section.startswith(f"**{rule['labels']['severity'].capitalize()}" + (f", after {rule['for'][:-1]} min" if "for" in rule else "."))
    # test_documented_names.py checks the commands of the page.
    for command in re.findall(r"`(nexadb [^`{]*)", annotations["description"]):
        assert command in section
    for case in CASES[alert.removeprefix("NexaDB")]:
        assert case["labels"] is None or set(re.findall(r"\$labels\.(\w+)", str(annotations))) <= set(case["labels"])


def test_the_dashboard_has_described_panels_that_do_not_overlap():
    panels = json.loads((ROOT / "cluster/grafana/nexadb.json").read_text())["panels"]
    cells = {panel["title"] + panel["type"]: {(x, y) for x in range(at["x"], at["x"] + at["w"]) for y in range(at["y"], at["y"] + at["h"])}
             for panel in panels for at in [panel["gridPos"]]}
    assert len(cells) == len({panel["id"] for panel in panels}) == len(panels)
    assert [(one, other) for one, other in combinations(cells, 2) if cells[one] & cells[other]] == []
    assert all(x < 24 for taken in cells.values() for x, _ in taken)
    assert all(panel["description"] and panel["datasource"]["uid"] == "${datasource}" for panel in panels if panel["type"] != "row")
    assert yaml.safe_load((ROOT / "cluster/grafana/provider.yml").read_text())["providers"][0]["type"] == "file"
