// Turns successive readings of /metrics and /load into rates. The node keeps no time series, so
// the history is what this browser tab has seen.

import { buckets, increase, quantile, sum } from "./prometheus.js";

/** @typedef {import("./prometheus.js").Metrics} Metrics */
/** @typedef {Record<string, number | null>} Values */
/**
 * @typedef {object} Point
 * @property {number} time Unix milliseconds.
 * @property {Values} values
 * @property {boolean} [isUnreachable]
 */

export const HISTORY_MS = 15 * 60_000;
const POINT_COUNT_MAX = 1000;
/** Readings further apart than this are not joined: the page was closed or paused in between. */
const GAP_MS = 15_000;

/** Each value is the sum of these metrics. */
const GAUGES = {
  resident: ["process_resident_memory_bytes"],
  cache: ["nexadb_engine_cache_bytes"],
  memtables: ["nexadb_engine_memtable_bytes"],
  work: ["nexadb_work_memory_bytes"],
  tables: ["nexadb_engine_table_bytes", "nexadb_engine_obsolete_table_bytes"],
  log: ["nexadb_engine_log_file_bytes", "nexadb_engine_spare_log_bytes"],
  temporary: ["nexadb_temporary_bytes"],
};

/**
 * Rates and latency quantiles between two readings, by request class.
 * @param {Metrics} before
 * @param {Metrics} after
 * @param {number} seconds
 */
function requestValues(before, after, seconds) {
  /** @type {(name: string, labels?: Record<string, string>) => number} */
  const rate = (name, labels) =>
    increase(sum(before, name, labels) ?? 0, sum(after, name, labels) ?? 0) / seconds;
  /** @type {Values} */
  const values = { errors: rate("nexadb_errors_total") };
  for (const name of ["all", "read", "write", "scan"]) {
    const labels = name === "all" ? undefined : { class: name };
    const [old, current] = [before, after].map((metrics) =>
      buckets(metrics, "nexadb_request_seconds", labels));
    values[name] = rate("nexadb_request_seconds_count", labels);
    for (const percent of [50, 99]) {
      const latency = quantile(percent / 100, old, current);
      values[`${name}P${percent}`] = latency === null ? null : latency * 1000;
    }
  }
  return values;
}

export class History {
  /** @type {Point[]} Oldest first. */
  points = [];
  /** @type {Metrics | null} */
  #previous = null;

  /**
   * @param {number} time Unix milliseconds.
   * @param {Metrics | null} metrics Null if the node did not respond.
   */
  add(time, metrics) {
    const last = this.points.at(-1);
    if (last && time < last.time) this.points = [];
    if (last && time - last.time > GAP_MS) {
      this.points.push({ time: last.time + 1, values: {} });
      this.#previous = null;
    }
    this.points.push(
      metrics ? { time, values: this.#values(metrics) } : { time, values: {}, isUnreachable: true });
    this.#previous = metrics;
    this.points = this.points.filter((point) => point.time >= time - HISTORY_MS)
      .slice(-POINT_COUNT_MAX);
  }

  /** @param {Metrics} metrics */
  #values(metrics) {
    const before = this.#previous;
    // The node's own clock times the interval, so a slow response does not distort the rate. It
    // runs backward across a restart.
    const uptime = (/** @type {Metrics} */ reading) => sum(reading, "nexadb_uptime_seconds") ?? 0;
    const seconds = before ? uptime(metrics) - uptime(before) : 0;
    const values = before && seconds > 0 ? requestValues(before, metrics, seconds) : {};
    for (const [key, names] of Object.entries(GAUGES)) {
      values[key] = names.reduce((total, name) => total + (sum(metrics, name) ?? 0), 0);
    }
    return values;
  }
}

/**
 * @typedef {{database: string, collection: string, reads: number, writes: number, queries: number,
 *   documents_examined: number, busy_ms: number}} CollectionLoad
 * @typedef {{uptime_seconds: number, collections: CollectionLoad[], databases: CollectionLoad[]}} Load
 */

/**
 * The counters of /load per second between two readings, the busiest collection first. Idle
 * collections are omitted. Returns null across a restart.
 * @param {Load} before
 * @param {Load} after
 * @param {"collections" | "databases"} [list] The rows of databases have no `collection`.
 * @returns {CollectionLoad[] | null}
 */
export function loadRates(before, after, list = "collections") {
  const seconds = after.uptime_seconds - before.uptime_seconds;
  if (seconds <= 0) return null;
  const key = (/** @type {CollectionLoad} */ row) => JSON.stringify([row.database, row.collection]);
  const earlier = new Map(before[list].map((row) => [key(row), row]));
  const counters = /** @type {const} */ (
    ["reads", "writes", "queries", "documents_examined", "busy_ms"]);
  return after[list]
    .map((row) => {
      const [old, rates] = [earlier.get(key(row)), { ...row }];
      for (const name of counters) rates[name] = increase(old?.[name] ?? 0, row[name]) / seconds;
      return rates;
    })
    .filter((row) => counters.some((name) => row[name] > 0))
    .sort((a, b) => b.busy_ms - a.busy_ms || b.reads + b.writes - a.reads - a.writes);
}
