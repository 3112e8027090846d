// The Overview page: this node's request rate, latency, memory, disk, restorable window and load by
// collection.

import { fetchJson, fetchText } from "../core/api.js";
import { h } from "../core/dom.js";
import {
  formatBytes, formatCompact, formatCount, formatDuration, formatPercent, formatTime, plural,
} from "../core/format.js";
import { segmented } from "../ui/controls.js";
import { card, emptyState, loadingState, notice, pageHeader, stat } from "../ui/layout.js";
import { Chart } from "./chart.js";
import { consumerWarnings } from "./consumers.js";
import { History, loadRates } from "./history.js";
import { keyedTable, live, update } from "./live.js";
import { collectionLink, meter } from "./parts.js";
import { parseMetrics, sum } from "./prometheus.js";

const INTERVAL_MS = 2000;
const LOAD_WINDOW_SECONDS = 10;
const LOAD_ROW_COUNT_MAX = 20;
/** The classes of nexadb_request_seconds. */
const CLASSES = { All: "all", Reads: "read", Writes: "write", Scans: "scan" };

/** Outlives the page, so that the charts are still there when the user comes back. */
const history = new History();

/** @param {number | null | undefined} rate */
const formatRate = (rate) =>
  typeof rate === "number" ? `${formatCompact(rate < 100 ? rate : Math.round(rate))}/s` : "–";

/** @param {Record<string, string>} labels */
const series = (labels) => Object.entries(labels).map(([key, label]) => ({ key, label }));

/** @param {import("../core/router.js").Page} page */
export default function overview({ root, signal }) {
  const subtitle = h("span", "This node"), summary = h("div.stack", loadingState());
  const load = h("div", loadingState("Measuring…"));
  const requests = new Chart({ title: "Requests", format: formatRate, scale: "decimal" }, signal);
  const latency = new Chart({ title: "Latency", format: formatDuration, scale: "log" }, signal);
  const memory = new Chart({ title: "Memory", format: formatBytes, scale: "binary" }, signal);
  const disk = new Chart({ title: "Disk", format: formatBytes, scale: "binary" }, signal);
  let latencyClass = CLASSES.All;
  /** @type {import("./history.js").Load[]} */
  let loads = [];

  function draw() {
    const { points } = history;
    requests.show(points, series({ read: "Reads", write: "Writes", scan: "Scans", errors: "Errors" }));
    latency.show(points, series({ [`${latencyClass}P50`]: "p50", [`${latencyClass}P99`]: "p99" }));
    memory.show(points,
      series({ resident: "Resident", cache: "Cache", memtables: "Memtables", work: "Work" }));
    disk.show(points, series({ tables: "Tables", log: "Log", temporary: "Temporary" }));
  }

  const databaseLoad = h("div");
  const databaseCard = card({ title: "Load by database" }, databaseLoad);
  databaseCard.hidden = true;

  const { toggle, problem } = live(signal, INTERVAL_MS, summary, async (signal) => {
    const metrics = parseMetrics(await fetchText("GET", "/metrics", { signal }));
    history.add(Date.now(), metrics);
    draw();
    const { stats } = await fetchJson("GET", "/stats", { signal });
    update(subtitle, [stats.replication?.name, `NexaDB ${stats.version}`,
      `up for ${formatDuration(stats.uptime_seconds * 1000)}`].filter(Boolean).join(" · "));
    update(summary, warnings(stats), stats.consumers && consumerWarnings(stats.consumers),
      figures(stats, metrics), stats.backup && restorableWindow(stats.backup, metrics));
    const current = await fetchJson("GET", "/load", { signal });
    const now = current.uptime_seconds;
    loads = loads.filter(({ uptime_seconds: then }) => then < now && now - then <= LOAD_WINDOW_SECONDS);
    loads.push(current);
    const rates = loadRates(loads[0], current);
    update(load, rates ? loadTable(rates) : loadingState("Measuring…"));
    const byDatabase = loadRates(loads[0], current, "databases") ?? [];
    databaseCard.hidden = byDatabase.length < 2;
    update(databaseLoad, !databaseCard.hidden && loadTable(byDatabase, "Database"));
  }, () => {
    history.add(Date.now(), null);
    loads = [];
    draw();
  });

  const choices = /** @type {(keyof typeof CLASSES)[]} */ (Object.keys(CLASSES));
  const chooser = segmented("Class of requests", choices, "All", (choice) => {
    latencyClass = CLASSES[choice];
    draw();
  });
  root.append(pageHeader("Overview", subtitle, toggle), problem, summary,
    h("div.charts",
      card({ title: "Requests" }, requests.element),
      card({ title: "Latency", actions: chooser }, latency.element),
      card({ title: "Memory" }, memory.element),
      card({ title: "Disk" }, disk.element)),
    databaseCard,
    card({
      title: "Load by collection",
      actions: h("span.muted.small", `Over the last ${LOAD_WINDOW_SECONDS} seconds`),
    }, load),
    h("p.muted.small", "The charts show up to 15 minutes, as measured while this page is open. " +
      "They include the console's own requests."));
  draw();
}

/** @param {Record<string, any>} stats */
const warnings = ({ engine, integrity, backup }) =>
  [
    ["Writes are rejected", engine.writes_refused],
    ["A background job has failed", engine.background_failure],
    ["A table is damaged", integrity.damage],
    ["WAL archiving has failed", backup?.archive_error],
    ["The scheduled backup has failed", backup?.backup_error],
  ].map(([title, reason]) => reason && notice("danger", h("strong", `${title}: `), reason));

/** @param {Record<string, any>} stats @param {import("./prometheus.js").Metrics} metrics */
function figures(stats, metrics) {
  const values = history.points.at(-1)?.values ?? {};
  const free = sum(metrics, "nexadb_filesystem_avail_bytes");
  const budget = sum(metrics, "nexadb_memory_budget_bytes");
  const diskBytes = (values.tables ?? 0) + (values.log ?? 0) + (values.temporary ?? 0);
  return h("div.figures",
    stat("Requests", formatRate(values.all), `Errors: ${formatRate(values.errors)}`),
    stat("Latency, p99", formatDuration(values.allP99), `p50: ${formatDuration(values.allP50)}`),
    stat("Memory", formatBytes(values.resident), stats.suggested_memory
      ? `Reads miss the cache: set memory = ${stats.suggested_memory}`
      : budget && `Budget: ${formatBytes(budget)}`),
    stat("Disk", formatBytes(diskBytes), free !== null && `Free: ${formatBytes(free)}`),
    stat("Connections", formatCount(stats.connections),
      `and ${formatCount(sum(metrics, "nexadb_http_connections"))} over HTTP`),
    stat("Operations", formatCount(stats.operations), plural(stats.subscriptions, "change stream")));
}

/** @param {Record<string, any>} backup @param {import("./prometheus.js").Metrics} metrics */
function restorableWindow(backup, metrics) {
  /** @param {string} text ISO 8601. */
  const time = (text) => formatTime(Date.parse(text) / 1000);
  const archives = sum(metrics, "nexadb_archive_interval_seconds") !== 0;
  const range = backup.restorable_to
    ? `${time(backup.restorable_from)} to ${time(backup.restorable_to)}`
    : archives ? "None" : "Backups only";
  return stat("Restorable window", range, [
    plural(backup.backups, "backup"),
    backup.last_backup_time && `Newest: ${time(backup.last_backup_time)}`,
    archives && `Archive lag: ${formatDuration(backup.archive_lag_seconds * 1000)}`,
    backup.archive_gaps > 0 && `${plural(backup.archive_gaps, "gap")} in the archive`,
    backup.repository,
  ].filter(Boolean).join(" · "));
}

/** @param {import("./history.js").CollectionLoad[]} rates */
function loadTable(rates, subject = "Collection") {
  if (!rates.length) return emptyState("activity", "Idle", "No collection is being read or written.");
  const busiest = rates[0].busy_ms;
  return keyedTable(`Load by ${subject.toLowerCase()}`, [
    { title: subject, cell: (row) => row.collection ? collectionLink(row) : row.database },
    { title: "Reads", class: "number", cell: (row) => formatRate(row.reads) },
    { title: "Writes", class: "number", cell: (row) => formatRate(row.writes) },
    { title: "Queries", class: "number", cell: (row) => formatRate(row.queries) },
    { title: "Examined", class: "number wide-only", cell: (row) => formatRate(row.documents_examined) },
    {
      title: "Busy, % of a thread",
      class: "number wide-only",
      cell: (row) => h("div.gauge", formatPercent(row.busy_ms / 1000), meter(row.busy_ms / busiest)),
    },
  ], rates.slice(0, LOAD_ROW_COUNT_MAX), (row) => [row.database, row.collection]);
}
