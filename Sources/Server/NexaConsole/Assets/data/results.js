// A paged list of documents, as a table or as JSON.

import { fill, h } from "../core/dom.js";
import { clip, formatCount, formatDuration, plural } from "../core/format.js";
import { JsonNumber, stringify } from "../core/json.js";
import { documentText } from "../core/notation.js";
import { stored } from "../core/session.js";
import { button, copyButton, segmented } from "../ui/controls.js";
import { openDialog } from "../ui/dialog.js";
import { table } from "../ui/layout.js";
import { openDocument } from "./document.js";
import { taskRunner } from "./task.js";
import { cell, idCell, idParameters, jsonBlock, TIME_FIELDS } from "./values.js";

/** @typedef {import("../core/json.js").JsonObject} JsonObject */
/** @typedef {import("../core/dom.js").Child} Child */

const COLUMNS_MAX = 30;
const VIEW_KEY = "nexadb.view";

/**
 * @param {import("../core/router.js").Page} page
 * @param {{tools: Child, empty: Child, derived?: boolean}} options `derived` rows are not stored
 *   documents, so they cannot be edited.
 */
export function resultsView(page, { tools, empty, derived }) {
  let view = stored("localStorage", VIEW_KEY) === "JSON" ? "JSON" : "Table";
  /** @type {import("./queries.js").Source} */
  let source;
  /** The cursor and the offset of each page up to the one shown. */
  let trail = [{ cursor: /** @type {string | undefined} */ (undefined), offset: 0 }];
  let following = trail[0];
  /** @type {import("./queries.js").Batch | undefined} */
  let batch;
  const outlet = h("div.results"), run = taskRunner(outlet, page.signal);
  const summary = h("span.grow.muted", { role: "status" });
  const previous = button("Previous page", () => load(trail.slice(0, -1)), { icon: "left", iconOnly: true });
  const next = button("Next page", () => load([...trail, following]), { icon: "right", iconOnly: true });
  const footer = h("div.card-footer", { hidden: true }, summary, previous, next);
  const views = segmented("View", ["Table", "JSON"], view, (choice) => {
    stored("localStorage", VIEW_KEY, view = choice);
    if (batch) fill(outlet, render(batch.documents));
  });

  /** @param {typeof trail} wanted */
  function load(wanted) {
    return run(async (signal) => {
      const { cursor, offset } = wanted[wanted.length - 1], start = performance.now();
      batch = undefined;
      fill(summary);
      const { documents, note } = batch = await source(cursor, signal, offset);
      trail = wanted;
      following = { cursor: batch.next ?? undefined, offset: offset + documents.length };
      const range = trail.length > 1 || batch.next
        ? `${formatCount(offset + Math.min(1, documents.length))}–${formatCount(offset + documents.length)}`
        : plural(documents.length, derived ? "row" : "document");
      fill(summary, [range, formatDuration(performance.now() - start), note].filter(Boolean).join(" · "));
      previous.disabled = trail.length === 1;
      next.disabled = !batch.next;
      footer.hidden = !documents.length && trail.length === 1;
      return render(documents);
    });
  }

  /** @param {JsonObject} document @param {Child} label */
  function opener(document, label) {
    const id = document.get("_id");
    const onclick = () => !derived && idParameters(id)
      ? openDocument(page, id, async () => {
        await load(trail);
        outlet.querySelector("button")?.focus({ preventScroll: true });
      })
      : openDialog({
        title: "Row", wide: true, body: jsonBlock(document),
        actions: [
          copyButton(() => documentText(document, "  "), "Copy the row"),
          copyButton(() => stringify(document, "  "), "Copy as JSON", "code"),
        ],
      });
    return h("button.link.mono", { onclick }, label);
  }

  /** @param {JsonObject[]} documents */
  function render(documents) {
    if (!documents.length) return empty;
    if (view === "JSON") {
      return h("div.table-scroll", documents.map((document) =>
        h("div.json-row", opener(document, "Open"), jsonBlock(document))));
    }
    const names = new Set(documents.flatMap((document) => [...document.keys()]));
    for (const name of TIME_FIELDS) if (names.delete(name)) names.add(name);
    names.delete("_id");
    const shown = [...names].slice(0, COLUMNS_MAX), hasId = documents.some((each) => each.has("_id"));
    /** @type {import("../ui/layout.js").Column<JsonObject>[]} */
    const columns = [
      { title: hasId ? "_id" : "Row", cell: (row) => opener(row, idCell(row.get("_id")) ?? "Open") },
      ...shown.map((name) => ({
        title: clip(name, 40) || '""',
        class: TIME_FIELDS.includes(name) ? "mono muted"
          : documents.every((row) => !row.get(name) || row.get(name) instanceof JsonNumber) ? "number" : "",
        cell: (/** @type {JsonObject} */ row) => cell(row.get(name)),
      })),
    ];
    if (names.size > shown.length) {
      columns.push({ title: plural(names.size - shown.length, "more field"), cell: (row) => opener(row, "Open") });
    }
    const element = table("Documents", columns, documents);
    element.addEventListener("click", ({ target }) => {
      if (!(target instanceof Element) || target.closest("button") || String(getSelection())) return;
      target.closest("tr")?.querySelector("button")?.click();
    });
    return element;
  }

  return {
    element: h("section.card", { hidden: true }, h("div.card-header.toolbar", views, tools), outlet, footer),
    reload: () => load(trail),
    /** @param {typeof source} from */
    show(from) {
      source = from;
      footer.hidden = true;
      this.element.hidden = false;
      return load(trail.slice(0, 1));
    },
  };
}
