// The Slow queries page: the node's slow-query log, by shape and one by one.

import { h } from "../core/dom.js";
import {
  clip, formatCompact, formatCount, formatDuration, formatTime, plural,
} from "../core/format.js";
import { JsonError, parse } from "../core/json.js";
import { canWrite, isAdmin } from "../core/session.js";
import { namedIds } from "../data/values.js";
import { button, copyButton, segmented } from "../ui/controls.js";
import { openDialog } from "../ui/dialog.js";
import { badge, card, emptyState, loadingState, pageHeader } from "../ui/layout.js";
import { toast } from "../ui/toast.js";
import { fetchReport, keyedTable, live, update } from "./live.js";
import { collectionLink, facts, inlineJson, meter, swatch } from "./parts.js";
import { createSuggestedIndex, formatKeys, keyPairs } from "./suggestion.js";

/**
 * @typedef {{shape_id: string, type: string, database: string | null, collection: string | null,
 *   shape: string | null, plan: string | null, documents_examined: number | null,
 *   documents_returned: number | null, suggested_index: import("../core/json.js").Json,
 *   suggested_option: string | null}} Entry
 * @typedef {Entry & {count: number, total_ms: number, max_ms: number, last_time: number}} Shape
 * @typedef {Entry & {id: number, time: number, user: string | null, client: string | null,
 *   duration_ms: number, queue_ms: number, execute_ms: number, disk_ms: number,
 *   replication_ms: number, error: string | null, trace_id: string | null,
 *   request: string | null}} Query
 * @typedef {{threshold_ms: number | null, total: number, queries: Query[], shapes: Shape[]}} Log
 */

const INTERVAL_MS = 3000;
const ROW_COUNT_MAX = 100;
const PHASES = /** @type {const} */ ([
  ["execute_ms", "Execution"], ["queue_ms", "Queue"], ["disk_ms", "Disk"],
  ["replication_ms", "Replication"],
]);

/** @param {import("../core/router.js").Page} page */
export default function slow({ root, signal, parameters }) {
  const subtitle = h("span", "Requests that exceeded the threshold");
  const body = h("div.stack", loadingState());
  let view = parameters.get("view") === "recent" ? "Recent" : "By shape";
  /** @type {Log | null} */
  let log = null;
  /** @type {Map<string, string>} The indexes created here, by shape id. */
  const created = new Map();

  /**
   * The server withdraws a suggestion once its index exists.
   * @param {Shape} shape
   */
  function advice({ shape_id: id, suggested_index: keys, database, collection }) {
    if (!keys || !database || !collection) {
      return created.has(id) &&
        h("div.row.advice", badge("index created", "ok"), h("span.name", created.get(id)));
    }
    const text = formatKeys(keyPairs(keys));
    const create = async () => {
      const { name, state } = await createSuggestedIndex({ database, collection }, keys);
      toast(`${state === "ready" ? "Created" : "Building"} the index ${name}`);
      created.set(id, name);
      await refresh();
    };
    return h("div.row.advice", { "data-key": text },
      h("span.name", h("span.muted", "Suggested index: "), h("strong", text)),
      canWrite(database, collection)
        ? button("Create index", create, { icon: "bolt" })
        : h("span.muted", "(needs write access)"));
  }

  function render() {
    if (!log) return;
    const { threshold_ms: threshold, total, queries, shapes } = log;
    update(subtitle, threshold === null ? "The slow-query log is off"
      : `${plural(total, "request")}${isAdmin() ? "" : " of yours"} on this node took ` +
        `${formatDuration(threshold)} or more`);
    if (!queries.length && !shapes.length) {
      return update(body, card({}, emptyState("clock", "No slow queries",
        ["A request appears here when it takes longer than the setting ",
          h("code", "slow-query-threshold"), "."])));
    }
    update(body, view === "Recent"
      ? card({ title: "Newest first", actions: legend() }, queryTable(queries))
      : card({ title: "Most total time first" }, shapeTable(shapes, advice)));
  }

  const { toggle, problem, refresh } = live(signal, INTERVAL_MS, body, async (signal) => {
    log = await fetchReport("GET", "/slow-queries", { query: { limit: ROW_COUNT_MAX }, signal });
    render();
  });
  const chooser = segmented("View", ["By shape", "Recent"], view, (choice) => {
    view = choice;
    history.replaceState(null, "", choice === "Recent" ? "#/slow?view=recent" : "#/slow");
    render();
  });
  root.append(pageHeader("Slow queries", subtitle, chooser, toggle), problem, body);
}

/** @param {Entry} entry @param {import("../core/dom.js").Child} [mark] */
const summary = (entry, mark) => [
  h("div.row", h("strong", entry.type), collectionLink(entry, "indexes"), mark),
  entry.shape && h("code.shape.name", clip(entry.shape, 400)),
];

/** @param {Shape[]} shapes @param {(shape: Shape) => import("../core/dom.js").Child} advice */
const shapeTable = (shapes, advice) =>
  keyedTable("Query shapes", [
    {
      title: "Shape",
      cell: (shape) => [
        summary(shape, shape.plan && h("span.muted.small.name", shape.plan)),
        h("div.muted.small.narrow-only",
          `${formatCount(shape.count)} × ${formatDuration(shape.total_ms / shape.count)}`),
        advice(shape),
        shape.suggested_option && h("div.row.advice", h("span.name",
          h("span.muted", "Suggested option: "), h("strong", shape.suggested_option))),
      ],
    },
    { title: "Count", class: "number wide-only", cell: (shape) => formatCount(shape.count) },
    {
      title: "Mean",
      class: "number wide-only",
      cell: (shape) => formatDuration(shape.total_ms / shape.count),
    },
    { title: "Max", class: "number wide-only", cell: (shape) => formatDuration(shape.max_ms) },
    { title: "Total examined", class: "number wide-only", cell: (s) => formatCompact(s.documents_examined) },
    { title: "Total returned", class: "number wide-only", cell: (s) => formatCompact(s.documents_returned) },
    {
      title: "Total",
      class: "number",
      cell: ({ total_ms: total }) =>
        h("div.gauge", formatDuration(total), meter(total / shapes[0].total_ms)),
    },
  ], shapes, (shape) => shape.shape_id);

const legend = () =>
  h("div.legend", PHASES.map(([, name], index) => h("div.reading", swatch(index), name)));

/**
 * Where the time went.
 * @param {Query} query @param {number} fullMs The time of a full bar.
 */
function phaseBar(query, fullMs) {
  const text = PHASES.map(([key, name]) => `${name} ${formatDuration(query[key])}`).join(", ");
  return h("div.phases", { role: "img", "aria-label": text, title: text },
    PHASES.map(([key], index) => query[key] > 0 && h("span",
      { class: `series-${index + 1}`, style: { width: `${(100 * query[key]) / fullMs}%` } })));
}

/** @param {Query[]} queries */
function queryTable(queries) {
  const longest = Math.max(...queries.map((query) => query.duration_ms));
  return keyedTable("Slow queries", [
    { title: "Time", class: "time wide-only", cell: (query) => formatTime(query.time) },
    {
      title: "Request",
      cell: (query) => [
        summary(query, query.error && badge(query.error, "danger")),
        h("div.narrow-only", phaseBar(query, longest)),
      ],
    },
    { title: "Examined", class: "number wide-only", cell: (q) => formatCompact(q.documents_examined) },
    { title: "Duration", class: "number", cell: (query) => formatDuration(query.duration_ms) },
    { title: "Where the time went", class: "bar wide-only", cell: (q) => phaseBar(q, longest) },
    {
      title: "Actions",
      class: "actions",
      cell: (query) =>
        button("Details", () => showQuery(query), { icon: "right", kind: "ghost", iconOnly: true }),
    },
  ], queries, (query) => [query.id, query.time]);
}

/** @param {string} request JSON, unless the node has truncated it. */
function requestText(request) {
  try {
    return inlineJson(namedIds(parse(request)));
  } catch (error) {
    if (error instanceof JsonError) return request;
    throw error;
  }
}

/** @param {Query} query */
function showQuery(query) {
  const { request, shape, trace_id: trace, suggested_index: keys } = query;
  const count = (/** @type {number | null} */ value) => value !== null && formatCount(value);
  openDialog({
    title: `${query.type} in ${formatDuration(query.duration_ms)}`,
    wide: true,
    body: [
      h("div.stack.tight", phaseBar(query, query.duration_ms),
        h("div.legend", PHASES.map(([key, name], index) => h("div.reading",
          swatch(index), h("span.muted", name), h("strong", formatDuration(query[key])))))),
      (request ?? shape) && h("pre.code", request ? requestText(request) : shape),
      h("div.details", facts([
        ["Time", formatTime(query.time)],
        ["Collection", query.database && collectionLink(query)],
        ["User", query.user],
        ["Client", query.client],
        ["Plan", query.plan],
        ["Suggested index", keys && formatKeys(keyPairs(keys))],
        ["Suggested option", query.suggested_option],
        ["Documents examined", count(query.documents_examined)],
        ["Documents returned", count(query.documents_returned)],
        ["Error", query.error],
        ["Trace", trace && h("span.row", h("code", trace), copyButton(() => trace, "Copy trace ID"))],
      ])),
    ],
  });
}
