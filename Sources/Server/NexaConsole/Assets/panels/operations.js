// The Operations page: the requests, streams and jobs that are running on this node.

import { ApiError, fetchJson } from "../core/api.js";
import { h } from "../core/dom.js";
import { formatBytes, formatCount, formatDuration } from "../core/format.js";
import { isAdmin } from "../core/session.js";
import { button } from "../ui/controls.js";
import { openDialog } from "../ui/dialog.js";
import { badge, card, emptyState, loadingState, notice, pageHeader, stat } from "../ui/layout.js";
import { toast } from "../ui/toast.js";
import { keyedTable, live, update } from "./live.js";
import { collectionLink, facts } from "./parts.js";

/**
 * @typedef {{id: number, type: string, user: string | null, client: string | null,
 *   database: string | null, collection: string | null, age_ms: number, state: string,
 *   plan: string | null, memory_bytes: number, documents_examined: number,
 *   documents_returned: number}} Operation
 */

const INTERVAL_MS = 1000;

/**
 * Index jobs end only when their index is dropped.
 * @param {Operation} operation
 */
const canStop = ({ type, client }) => client !== null || type === "compaction";

/** @param {import("../core/router.js").Page} page */
export default function operations({ root, signal }) {
  const body = h("div.stack", loadingState());
  const { toggle, problem, refresh } = live(signal, INTERVAL_MS, body, async (signal) => {
    const { operations, truncated, memory } = await fetchJson("GET", "/operations", { signal });
    update(body,
      h("div.figures.four",
        stat("Operations", formatCount(operations.length) + (truncated ? "+" : ""),
          operations.length ? `Oldest: ${formatDuration(operations[0].age_ms)}` : "None running"),
        stat("Work memory", formatBytes(memory.granted_bytes), `of ${formatBytes(memory.limit_bytes)}`),
        stat("Waiting", formatCount(memory.waiting), "for work memory"),
        stat("Temporary files", formatBytes(memory.temporary_bytes),
          memory.temporary_limit_bytes ? `of ${formatBytes(memory.temporary_limit_bytes)}` : null)),
      truncated && notice("warn", "Only the oldest operations are listed."),
      card({}, operations.length
        ? operationTable(operations, (operation) => confirmStop(operation, refresh))
        : emptyState("activity", "Nothing is running",
          "Queries, streams and background jobs appear here while they run. " +
            "Point reads and writes are not listed.")));
  });
  root.append(
    pageHeader("Operations", isAdmin()
      ? "What is running on this node, oldest first"
      : "Your own operations on this node. An admin sees those of all users.", toggle),
    problem, body);
}

/** @param {Operation[]} operations @param {(operation: Operation) => void} onStop */
const operationTable = (operations, onStop) =>
  keyedTable("Operations", [
    {
      title: "Operation",
      cell: (row) => [
        h("div.row", h("strong", row.type), collectionLink(row)),
        h("div.muted.small.name", [`#${row.id}`, row.plan].filter(Boolean).join(" · ")),
      ],
    },
    {
      title: "State",
      class: "wide-only",
      cell: ({ state }) => badge([h("span.dot"), state],
        state === "running" ? "ok" : state === "idle" ? undefined : "warn"),
    },
    {
      title: "Client",
      class: "wide-only",
      cell: (row) => [h("div.name", row.user), h("div.muted.small", row.client ?? "background job")],
    },
    { title: "Examined", class: "number wide-only", cell: (row) => formatCount(row.documents_examined) },
    { title: "Returned", class: "number wide-only", cell: (row) => formatCount(row.documents_returned) },
    { title: "Memory", class: "number wide-only", cell: (row) => formatBytes(row.memory_bytes) },
    { title: "Age", class: "number", cell: (row) => formatDuration(row.age_ms) },
    {
      title: "Actions",
      class: "actions",
      cell: (row) => canStop(row)
        ? button("Stop", () => onStop(row), { icon: "stop" })
        : h("span.muted.small", "Ends with its index"),
    },
  ], operations, (row) => [row.id, row.type, row.client, row.collection]);

/**
 * Rows move while the list refreshes, so the dialog repeats which operation was clicked.
 * @param {Operation} operation @param {() => Promise<void>} refresh
 */
function confirmStop(operation, refresh) {
  openDialog({
    title: `Stop operation ${operation.id}?`,
    body: [
      facts([
        ["Type", operation.type], ["Database", operation.database],
        ["Collection", operation.collection], ["User", operation.user], ["Client", operation.client],
      ]),
      h("p.muted", "Its client gets the error CANCELLED. Changes that it has made so far remain."),
    ],
    submit: "Stop operation",
    danger: true,
    onSubmit: async () => {
      try {
        await fetchJson("DELETE", `/operations/${operation.id}`);
        toast(`Stopped operation ${operation.id}`);
      } catch (error) {
        if (!(error instanceof ApiError && error.status === 404)) throw error;
        toast(`Operation ${operation.id} had already ended`);
      }
      await refresh();
    },
  });
}
