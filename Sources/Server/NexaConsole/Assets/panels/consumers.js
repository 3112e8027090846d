// The Consumers page: the named consumers of change streams, and the log that is retained for them.

import { fetchJson } from "../core/api.js";
import { h } from "../core/dom.js";
import { formatBytes, formatCount, formatPercent, formatTime, plural } from "../core/format.js";
import { canWrite } from "../core/session.js";
import { button } from "../ui/controls.js";
import { confirmByName } from "../ui/dialog.js";
import { badge, card, emptyState, loadingState, notice, pageHeader } from "../ui/layout.js";
import { toast } from "../ui/toast.js";
import { keyedTable, live, update } from "./live.js";
import { meter } from "./parts.js";

/**
 * @typedef {{database: string, name: string, updated_at: number, lag_records: number,
 *   retained_bytes: number, retention_used: number, lost: boolean}} Consumer
 */

const INTERVAL_MS = 2000;
/** The threshold of the alert NexaDBConsumerLagging. */
const LAGGING_RETENTION_USED = 0.5;

/** @param {Consumer} consumer */
const isLagging = (consumer) => consumer.retention_used > LAGGING_RETENTION_USED;

/** @param {Consumer} consumer */
const fullName = ({ database, name }) => `${database} / ${name}`;

/** @param {import("../core/router.js").Page} page */
export default function consumers({ root, signal }) {
  const body = h("div.stack", loadingState());
  const { toggle, problem, refresh } = live(signal, INTERVAL_MS, body, async (signal) => {
    const all = await fetchConsumers(signal);
    update(body,
      all.some(({ lost }) => lost) && notice("danger",
        "The log no longer has the events that a lost consumer needs. " +
          "Drop it, and let its program copy the data again."),
      card({}, all.length
        ? consumerTable(all, (consumer) => confirmDrop(consumer, refresh))
        : emptyState("bookmark", "No named consumers",
          "A named consumer is the stored position of a change stream. " +
            "Every node retains the log after it.")));
  });
  root.append(
    pageHeader("Consumers", "Named consumers of change streams, by their lag on this node", toggle),
    problem, body);
}

/**
 * The Overview page's notices.
 * @param {{lost: number, first_lost: string | null, slowest: Consumer | null}} summary From STATUS.
 */
export function consumerWarnings({ lost, first_lost: firstLost, slowest }) {
  const link = () => h("a", { href: "#/consumers" }, "Show consumers");
  return [
    lost > 0 && notice("danger", h("strong", `${plural(lost, "consumer is", "consumers are")} lost: `),
      h("span.name", firstLost), lost > 1 ? " and more. " : ". ", link()),
    slowest && isLagging(slowest) && notice("warn", h("strong", "A consumer is lagging: "),
      h("span.name", fullName(slowest)),
      ` uses ${formatPercent(slowest.retention_used)} of the log that can be retained. `, link()),
  ];
}

/**
 * Returns the consumers of all databases that the user may read, the slowest first.
 * @param {AbortSignal} signal
 */
async function fetchConsumers(signal) {
  const { databases } = await fetchJson("GET", "/databases", { signal });
  // A consumer may be in a database that does not exist; the slowest decides what is retained.
  const slowest = (await fetchJson("GET", "/stats", { signal })).stats.consumers?.slowest;
  /** @type {Consumer[]} */
  const all = [];
  for (const database of new Set(slowest ? [...databases, slowest.database] : databases)) {
    all.push(...(await fetchJson("GET", "/consumers", { query: { database }, signal })).consumers);
  }
  return all.sort((a, b) => b.lag_records - a.lag_records);
}

/** @param {Consumer} consumer */
function stateBadge(consumer) {
  if (consumer.lost) return badge("lost", "danger");
  return isLagging(consumer) ? badge("lagging", "warn") : badge("retained", "ok");
}

/** @param {Consumer[]} all @param {(consumer: Consumer) => void} onDrop */
const consumerTable = (all, onDrop) =>
  keyedTable("Consumers", [
    { title: "Consumer", cell: (row) => h("span.name", h("span.muted", `${row.database} / `), row.name) },
    { title: "State", cell: stateBadge },
    { title: "Last advanced", class: "time wide-only", cell: (row) => formatTime(row.updated_at) },
    { title: "Lag, records", class: "number", cell: (row) => formatCount(row.lag_records) },
    {
      title: "Retained log",
      class: "number wide-only",
      cell: (row) => formatBytes(row.lost ? null : row.retained_bytes),
    },
    {
      title: "Retention used",
      class: "number",
      cell: ({ lost, retention_used: used }) => lost ? "–" : h("div.gauge", formatPercent(used), meter(used)),
    },
    {
      title: "Actions",
      class: "actions",
      cell: (row) => canWrite(row.database) &&
        button(`Drop consumer ${row.name}`, () => onDrop(row), { icon: "trash", kind: "ghost", iconOnly: true }),
    },
  ], all, (row) => [row.database, row.name]);

/** @param {Consumer} consumer @param {() => Promise<void>} refresh */
async function confirmDrop(consumer, refresh) {
  const { database, name } = consumer;
  const text = [
    "This deletes the position of ", h("strong.name", fullName(consumer)),
    " and releases the log that is retained for it. ",
    "Its program will miss the events that it has not received. It cannot be undone.",
  ];
  const action = () => fetchJson("DELETE", `/consumers/${encodeURIComponent(name)}`, { query: { database } });
  if (!await confirmByName({ title: "Drop consumer", text, name, submit: "Drop", action })) return;
  toast(`Dropped ${name}`);
  await refresh();
}
