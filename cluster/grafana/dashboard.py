#!/usr/bin/env python3
"""Writes nexadb.json, the Grafana dashboard. With --check it only fails if that file is stale.

In a query, `@` stands for the label matchers of the selected cluster and instances, and `[]` for
Grafana's rate interval. Panels fill each row from left to right.
"""

import argparse
import json
import sys
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

Json = dict[str, Any]

OUTPUT = Path(__file__).with_name("nexadb.json")
SOURCE: Json = {"type": "prometheus", "uid": "${datasource}"}
MATCHERS = 'job="nexadb", cluster="$cluster", instance=~"$instance"'
GRID_WIDTH = 24
NODE = "{{instance}}"


@dataclass
class Panel:
    kind: str
    title: str
    description: str
    #: Legend and expression.
    queries: dict[str, str]
    width: int
    height: int
    defaults: Json
    options: Json
    overrides: list[Json] = field(default_factory=list)


def graph(title: str, unit: str, description: str, queries: dict[str, str], top: float | None = None) -> Panel:
    """A time series. Series whose legend ends in `limit` are dashed."""
    defaults: Json = {"unit": unit, "min": 0, "color": {"mode": "palette-classic"},
                      "custom": {"drawStyle": "line", "lineWidth": 1, "fillOpacity": 8, "showPoints": "never"}}
    if top is not None:
        defaults["max"] = top
    options: Json = {"legend": {"showLegend": True, "displayMode": "list", "placement": "bottom"},
                     "tooltip": {"mode": "multi", "sort": "desc"}}
    dashed: Json = {"matcher": {"id": "byRegexp", "options": "/limit$/"},
                    "properties": [{"id": "custom.lineStyle", "value": {"fill": "dash", "dash": [10, 10]}},
                                   {"id": "custom.fillOpacity", "value": 0}]}
    overrides = [dashed] if any(legend.endswith("limit") for legend in queries) else []
    return Panel("timeseries", title, description, queries, 8, 8, defaults, options, overrides)


def stat(title: str, unit: str, description: str, query: str, colors: dict[float | None, str]) -> Panel:
    """The current value, in the color of the highest threshold that it reaches."""
    steps = [{"value": value, "color": color} for value, color in colors.items()]
    defaults: Json = {"unit": unit, "color": {"mode": "thresholds"}, "thresholds": {"mode": "absolute", "steps": steps}}
    options: Json = {"reduceOptions": {"calcs": ["lastNotNull"]}, "colorMode": "value", "graphMode": "none", "textMode": "value"}
    return Panel("stat", title, description, {title: query}, 4, 4, defaults, options)


def states(title: str, description: str, query: str, names: dict[int, tuple[str, str]]) -> Panel:
    """A band for each node, with a text and a color for each value."""
    mapping = {str(value): {"text": text, "color": color, "index": value} for value, (text, color) in names.items()}
    defaults: Json = {"color": {"mode": "fixed", "fixedColor": "text"}, "mappings": [{"type": "value", "options": mapping}]}
    options: Json = {"mergeValues": True, "showValue": "auto", "rowHeight": 0.8, "legend": {"showLegend": False}}
    return Panel("state-timeline", title, description, {NODE: query}, 12, 6, defaults, options)


def quantile(share: float, histogram: str, by: str) -> str:
    return f"histogram_quantile({share}, sum by (le, {by}) (rate({histogram}_bucket{{@}}[])))"


ROWS: dict[str, list[Panel]] = {
    "Overview": [
        stat("Nodes down", "none", "Selected nodes that Prometheus cannot scrape.",
             "count(up{@}) - sum(up{@})", {None: "green", 1: "red"}),
        stat("Alerts", "none", "Firing alerts of the cluster. See docs/operating/alerts.md.",
             'count(ALERTS{alertname=~"NexaDB.+", alertstate="firing", cluster="$cluster"}) or vector(0)', {None: "green", 1: "red"}),
        stat("Requests", "reqps", "Requests to all selected nodes, those over HTTP included.",
             "sum(rate(nexadb_requests_total{@}[]))", {None: "text"}),
        stat("Table size", "bytes", "Compressed documents and indexes of the largest node, without the log.",
             "max(nexadb_engine_table_bytes{@})", {None: "text"}),
        stat("Disk used", "percentunit", "The fullest file system that holds a data directory.",
             "max(1 - nexadb_filesystem_avail_bytes{@} / nexadb_filesystem_size_bytes{@})", {None: "green", 0.8: "orange", 0.9: "red"}),
        stat("Uptime", "s", "Time since the latest start of a node.", "min(nexadb_uptime_seconds{@})", {None: "text"}),
        states("Role", "The leader is the node that accepts writes and has a quorum. A standalone node counts as one.",
               "max by (instance) (nexadb_is_leader{@} + 1 or up{@})",
               {0: ("down", "red"), 1: ("not leader", "blue"), 2: ("leader", "green")}),
        states("Health", "The result of /health, which gives the reason for a failure.",
               "max by (instance) (nexadb_healthy{@} + 1 or up{@})",
               {0: ("down", "red"), 1: ("unhealthy", "orange"), 2: ("healthy", "green")}),
    ],
    "Requests": [
        graph("Requests by type", "reqps", "A batch counts as one request.",
              {"{{type}}": "sum by (type) (rate(nexadb_requests_total{@}[])) > 0"}),
        graph("Latency", "s", "read: served from memory. write: until acknowledged. scan: queries, searches and disk reads.",
              {"{{class}} p50": quantile(0.5, "nexadb_request_seconds", "class"),
               "{{class}} p99": quantile(0.99, "nexadb_request_seconds", "class")}),
        graph("Errors", "reqps", "Error responses by code, including those that the client caused.",
              {"{{code}}": "sum by (code) (rate(nexadb_errors_total{@}[])) > 0",
               "write concern timeouts": "sum(rate(nexadb_write_concern_timeouts_total{@}[])) or vector(0)"}),
        graph("Slow queries", "reqps", "Requests slower than slow-query-threshold. `nexadb slow` groups them by shape.",
              {NODE: "rate(nexadb_slow_queries_total{@}[])"}),
        graph("Connections", "short", "Open connections of the binary protocol and of HTTP.",
              {NODE: "nexadb_connections{@}", f"{NODE} HTTP": "nexadb_http_connections{@}"}),
        graph("Client traffic", "binBps", "Bytes received from and sent to clients.",
              {f"{NODE} in": "rate(nexadb_bytes_received_total{@}[])", f"{NODE} out": "rate(nexadb_bytes_sent_total{@}[])"}),
    ],
    "Replication": [
        graph("Lag", "s", "Age of the oldest record that a follower does not have on disk, or the time since it disconnected.",
              {"{{peer}}": "max by (peer) (nexadb_repl_lag_seconds{@})"}),
        graph("Lag in bytes", "bytes", "Log that a follower does not have on disk.",
              {"{{peer}}": "max by (peer) (nexadb_repl_lag_bytes{@})"}),
        graph("Staleness", "s", "Upper bound on the age of the data that a follower serves.",
              {NODE: "nexadb_repl_staleness_seconds{@}"}),
        graph("Write concern wait, p99", "s", "Time that writes waited for other nodes.",
              {NODE: quantile(0.99, "nexadb_write_concern_wait_seconds", "instance")}),
        graph("Log retained by slots", "bytes", "A slot is lost at slot-bytes, and its follower then needs a snapshot.",
              {"{{slot}} on {{instance}}": "nexadb_slot_retained_bytes{@}"}),
        graph("Replication traffic", "binBps", "Bytes sent to followers, after compression.",
              {NODE: "rate(nexadb_repl_sent_wire_bytes_total{@}[])"}),
    ],
    "Storage": [
        graph("Disk available", "bytes", "Free space of the data directory's volume. Below the limit, writes that add data are refused.",
              {NODE: "nexadb_filesystem_avail_bytes{@}",
               f"{NODE} limit": "nexadb_disk_reserve_bytes{@} - nexadb_disk_ballast_bytes{@}"}),
        graph("Data directory", "bytes", "The log includes what is retained for followers and change streams.",
              {f"{NODE} tables": "nexadb_engine_table_bytes{@} + nexadb_engine_obsolete_table_bytes{@}",
               f"{NODE} log": "nexadb_engine_log_file_bytes{@} + nexadb_engine_spare_log_bytes{@}"}),
        graph("Largest collections", "bytes", "Compressed documents in tables, without indexes and unflushed writes.",
              {"{{database}}.{{collection}}": "topk(10, max by (database, collection) (nexadb_collection_disk_bytes{@}))"}),
        graph("Disk writes", "binBps", "Bytes written by all selected nodes.",
              {"log": "sum(rate(nexadb_engine_log_bytes_total{@}[]))", "flushes": "sum(rate(nexadb_engine_flush_bytes_total{@}[]))",
               "compactions": "sum(rate(nexadb_engine_compaction_written_bytes_total{@}[]))"}),
        graph("Log write time", "s", "Mean time to write and sync one group commit.",
              {NODE: "rate(nexadb_engine_log_nanoseconds_total{@}[]) / 1e9 / rate(nexadb_engine_log_groups_total{@}[])"}),
        graph("Write stalls", "percentunit", "Time that writers waited for the engine. It is summed over threads, so it can exceed 100%.",
              {f"{NODE} stalled": "rate(nexadb_engine_write_stall_nanoseconds_total{@}[]) / 1e9",
               f"{NODE} throttled": "rate(nexadb_engine_write_delay_nanoseconds_total{@}[]) / 1e9"}),
    ],
    "Backups": [
        graph("Recovery point age", "s",
              "Time since the newest moment that can be restored. Empty if there is none.",
              {"age": "time() - max(nexadb_restorable_to_timestamp_seconds{@} > 0)"}),
        graph("Backup age and restorable window", "s",
              "Time since the newest backup, and the length of the newest restorable window.",
              {"backup age": "time() - max(nexadb_backup_last_timestamp_seconds{@} > 0)",
               "window": "max(nexadb_restorable_to_timestamp_seconds{@}"
                         " - nexadb_restorable_from_timestamp_seconds{@})"}),
        graph("WAL retained for the archive", "bytes",
              "At archive-lag-bytes a node releases it, which can leave a gap in the archive.",
              {NODE: "nexadb_archive_lag_bytes{@}",
               "limit": "min(nexadb_archive_lag_limit_bytes{@})"}),
    ],
    "Change streams": [
        graph("Consumer retention used", "percentunit",
              "Share of the log that can be retained, for the slowest named consumers. At 100% one loses its history.",
              {"{{database}}.{{consumer}}": "max by (database, consumer) (nexadb_consumer_retention_used_ratio{@})"}, top=1),
        graph("Streams and consumers", "short", "Open change streams, and named consumers whose position is no longer in the log.",
              {f"{NODE} streams": "nexadb_subscriptions{@}", f"{NODE} lost consumers": "nexadb_consumers_lost{@}"}),
        graph("Change stream memory", "bytes", "Memory of change streams and their filters, which is taken from the block cache.",
              {NODE: "nexadb_subscription_memory_bytes{@}"}),
    ],
    "Memory and CPU": [
        graph("Resident memory", "bytes", "The limit is the setting memory. Caches fill it, and the process may exceed it by a quarter.",
              {NODE: "process_resident_memory_bytes{@}", "limit": "min(nexadb_memory_budget_bytes{@})"}),
        graph("Caches", "bytes", "The block cache and the memtables.",
              {f"{NODE} block cache": "nexadb_engine_cache_bytes{@}", f"{NODE} memtables": "nexadb_engine_memtable_bytes{@}"}),
        graph("Block cache hit ratio", "percentunit", "Share of block reads that needed no disk read.",
              {NODE: "rate(nexadb_engine_cache_hits_total{@}[])"
                     " / (rate(nexadb_engine_cache_hits_total{@}[]) + rate(nexadb_engine_cache_misses_total{@}[]))"}, top=1),
        graph("Work memory", "bytes", "Memory of sorts, groups and other operations. At the limit they spill or wait.",
              {NODE: "nexadb_work_memory_bytes{@}", "limit": "min(nexadb_work_memory_limit_bytes{@})"}),
        graph("Operations", "short", "Long requests, streams and background jobs, as `nexadb ops` lists them.",
              {NODE: "nexadb_operations{@}", f"{NODE} waiting for memory": "nexadb_work_memory_waiting{@}"}),
        graph("CPU", "percentunit", "100% is one core.", {NODE: "rate(process_cpu_seconds_total{@}[])"}),
    ],
}


def panel_json(panel: Panel, x: int, y: int) -> Json:
    is_instant = panel.kind == "stat"
    targets = [{"refId": chr(ord("A") + index), "legendFormat": legend, "instant": is_instant, "range": not is_instant,
                "expr": query.replace("@", MATCHERS).replace("[]", "[$__rate_interval]")}
               for index, (legend, query) in enumerate(panel.queries.items())]
    return {"type": panel.kind, "title": panel.title, "description": panel.description, "datasource": SOURCE,
            "gridPos": {"x": x, "y": y, "w": panel.width, "h": panel.height}, "targets": targets,
            "fieldConfig": {"defaults": panel.defaults, "overrides": panel.overrides}, "options": panel.options}


def layout() -> list[Json]:
    placed: list[Json] = []
    bottom = 0
    for title, panels in ROWS.items():
        placed.append({"type": "row", "title": title, "collapsed": False, "panels": [],
                       "gridPos": {"x": 0, "y": bottom, "w": GRID_WIDTH, "h": 1}})
        x, y, bottom = 0, bottom + 1, bottom + 1
        for panel in panels:
            if x + panel.width > GRID_WIDTH:
                x, y = 0, bottom
            placed.append(panel_json(panel, x, y))
            x, bottom = x + panel.width, max(bottom, y + panel.height)
    return [{"id": number, **panel} for number, panel in enumerate(placed, 1)]


def variable(label: str, selector: str) -> Json:
    """`refresh` 2 reloads the values when the time range changes; `sort` 1 is alphabetical."""
    return {"type": "query", "name": label, "label": label.capitalize(), "datasource": SOURCE,
            "query": f"label_values({selector}, {label})", "refresh": 2, "sort": 1}


def render() -> str:
    """One line for each panel keeps the file short, and its diffs local."""
    variables: list[Json] = [
        {"type": "datasource", "name": "datasource", "label": "Data source", "query": "prometheus"},
        variable("cluster", 'up{job="nexadb"}'),
        {**variable("instance", 'up{job="nexadb", cluster="$cluster"}'),
         "multi": True, "includeAll": True, "allValue": ".+", "current": {"text": "All", "value": "$__all"}},
    ]
    head: Json = {"uid": "nexadb", "title": "NexaDB", "description": "Generated by cluster/grafana/dashboard.py.", "tags": ["nexadb"],
                  "schemaVersion": 36, "editable": True, "graphTooltip": 1, "refresh": "30s", "time": {"from": "now-1h", "to": "now"},
                  "templating": {"list": variables}}
    fields = "".join(f"  {json.dumps(name)}: {json.dumps(value)},\n" for name, value in head.items())
    panels = ",\n".join(f"    {json.dumps(panel)}" for panel in layout())
    return f'{{\n{fields}  "panels": [\n{panels}\n  ]\n}}\n'


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing, and fail if the file is stale")
    if not parser.parse_args().check:
        OUTPUT.write_text(render())
    elif OUTPUT.read_text() != render():
        print(f"{OUTPUT} is stale: run `make generate`", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
