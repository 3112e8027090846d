// The Indexes tab of a collection: size, use and state of each index.

import { collectionPath, fetchJson } from "../core/api.js";
import { h } from "../core/dom.js";
import {
  clip, formatBytes, formatCount, formatDuration, formatPercent, formatTime, plural,
} from "../core/format.js";
import { canWrite } from "../core/session.js";
import { fetchSizes } from "../data/count.js";
import { button } from "../ui/controls.js";
import { confirmByName } from "../ui/dialog.js";
import { badge, card, emptyState, loadingState } from "../ui/layout.js";
import { toast } from "../ui/toast.js";
import { openIndexForm } from "./index-form.js";
import { keyedTable, live, update } from "./live.js";
import { inlineJson, meter } from "./parts.js";
import { formatKeys, listIndexes } from "./suggestion.js";

/** @typedef {import("./suggestion.js").Index} Index */

const INTERVAL_MS = 2000;

/** @param {import("../core/router.js").Page} page */
export default function indexes({ root, signal, database, collection }) {
  const target = { database, collection }, isWritable = canWrite(database, collection);
  const title = h("span", "Indexes"), body = h("div", loadingState());

  /** @param {Index} index */
  const drop = ({ name }) =>
    confirmByName({
      title: "Drop index",
      text: "Queries that use this index may become slow or fail, and a unique or TTL index " +
        "stops applying. The documents remain.",
      name,
      submit: "Drop index",
      action: async () => {
        await fetchJson("DELETE", collectionPath(target, "indexes", name));
        toast(`Dropped the index ${name}`);
        await refresh();
      },
    });

  const { problem, refresh } = live(signal, INTERVAL_MS, body, async (signal) => {
    const list = await listIndexes(target, signal);
    const isBuilding = list.some(({ state }) => state === "building");
    const documentCount = isBuilding ? (await fetchSizes(target, signal)).estimated_count : undefined;
    update(title, plural(list.length, "index", "indexes"));
    update(body, list.length
      ? [
        indexTable(list, documentCount, isWritable ? drop : null),
        h("p.card-footer.muted.small", "Uses are counted on this node since it started. " +
          "Sizes omit writes that are not yet in table files."),
      ]
      : emptyState("index", "No indexes",
        "A query that does not filter on _id scans the whole collection. " +
          "Explain a query to see which index would help it."));
  });
  root.append(problem, card({
    title,
    actions: isWritable
      ? button("Create index", () => openIndexForm(target, refresh), { icon: "plus", kind: "primary" })
      : h("span.muted.small", "Creating and dropping indexes needs write access to the database."),
  }, body));
}

/** @param {Index} index */
function definition({ name, keys, unique, sparse, filters, expire_after, collation, vector, text, error }) {
  return [
    h("div.row", h("strong.name", name), [
      unique && "unique", sparse && "sparse", filters && "partial", vector && "vector",
      text && "text", expire_after !== undefined && "TTL",
    ].map((kind) => kind && badge(kind, "accent"))),
    h("div.muted.small.name", [
      vector || text ? keys.map(([path]) => path).join(", ") : formatKeys(keys),
      vector && `${vector.metric}, ${vector.dimensions} dimensions, ${vector.precision}`,
      text?.language,
      collation && `collation ${inlineJson(collation)}`,
      expire_after !== undefined && `expires after ${formatDuration(expire_after * 1000)}`,
      filters && `where ${clip(inlineJson(filters), 200)}`,
    ].filter(Boolean).join(" · ")),
    error && h("div.small.name.failure", error),
  ];
}

/** @param {Index} index @param {number | undefined} documentCount */
function stateView({ state, documents_done: done }, documentCount) {
  if (state !== "building") return badge([h("span.dot"), state], state === "ready" ? "ok" : "danger");
  const fraction = done !== undefined && documentCount ? Math.min(1, done / documentCount) : null;
  return h("div.build",
    badge(["building", fraction !== null && ` ${formatPercent(fraction)}`], "warn"),
    fraction !== null && h("div", meter(fraction)));
}

/**
 * @param {Index[]} list @param {number | undefined} documentCount
 * @param {((index: Index) => unknown) | null} drop
 */
function indexTable(list, documentCount, drop) {
  const largest = Math.max(...list.map((index) => index.disk_bytes));
  /** @type {import("../ui/layout.js").Column<Index>[]} */
  const columns = [
    {
      title: "Index",
      cell: (index) => [
        definition(index),
        h("div.muted.small.narrow-only",
          index.disk_bytes > 0 && `${formatBytes(index.disk_bytes)} · `, plural(index.uses, "use")),
      ],
    },
    { title: "State", cell: (index) => stateView(index, documentCount) },
    {
      title: "Entries",
      class: "number wide-only",
      cell: (index) => formatCount(index.entries ?? (index.vectors || null)),
    },
    {
      title: "Size",
      class: "number wide-only",
      cell: ({ disk_bytes: size }) =>
        size ? h("div.gauge", formatBytes(size), meter(size / largest)) : h("span.muted", "–"),
    },
    { title: "Uses", class: "number wide-only", cell: (index) => formatCount(index.uses) },
    {
      title: "Last used",
      class: "number wide-only",
      cell: ({ last_used: time }) => time ? formatTime(time) : h("span.muted", "unused"),
    },
  ];
  if (drop) {
    columns.push({
      title: "Actions",
      class: "actions",
      cell: (index) => button(`Drop ${index.name}`, () => void drop(index),
        { icon: "trash", kind: "ghost", iconOnly: true }),
    });
  }
  return keyedTable("Indexes", columns, list, (index) => index.name);
}
