// The Query tab: a filter with a sort, a projection and a limit, and changes by that filter.

import { h } from "../core/dom.js";
import { canWriteDocuments } from "../core/session.js";
import { button, field, input } from "../ui/controls.js";
import { emptyState } from "../ui/layout.js";
import { countButton } from "./count.js";
import { fieldSampler } from "./editor/completion.js";
import { jsonEditor } from "./editor/editor.js";
import { exportButton } from "./files/export.js";
import { controlInput } from "./link.js";
import { openChange } from "./many/dialog.js";
import { querySource } from "./queries.js";
import { resultsView } from "./results.js";
import { workbench } from "./workbench.js";

/** @param {import("../core/router.js").Page} page */
export default function (page) {
  const fields = fieldSampler(page);
  /** @param {string} label @param {"filter" | "fields"} language @param {string} placeholder */
  const editor = (label, language, placeholder) => jsonEditor({ label, language, placeholder, fields });
  const filter = editor("Filter", "filter", '{"price": {"$lt": 50}}');
  const sort = editor("Sort", "fields", '{"price": -1}');
  const projection = editor("Projection", "fields", '{"name": 1, "price": 1}');
  const limit = input({ inputmode: "numeric", placeholder: "none" });
  /** @param {typeof filter} from */
  const optional = (from) => from.object().size ? from.object() : undefined;
  function readLimit() {
    const text = limit.value.trim();
    if (/^([1-9]\d{0,8})?$/.test(text)) return Number(text) || undefined;
    limit.focus();
    throw new Error("The limit must be a whole number from 1 to 999999999, or empty for none.");
  }
  const body = () => ({ filter: filter.object(), sort: optional(sort), fields: optional(projection), limit: readLimit() });

  /**
   * The query whose results are shown.
   * @type {ReturnType<body>}
   */
  let shown;
  const count = countButton(page, () => shown.filter);
  const results = resultsView(page, {
    tools: [count.element, exportButton(page, () => shown)],
    empty: emptyState("filter", "No documents match"),
  });
  /** @param {typeof shown} query */
  function run(query) {
    count.reset();
    results.show(querySource(page, shown = query));
  }
  /** @param {"update" | "delete"} action */
  const change = (action) => openChange(page, {
    action,
    filter: filter.object(),
    ignored: Object.entries({ sort: sort.text(), projection: projection.text(), limit: limit.value })
      .filter(([, text]) => text.trim()).map(([name]) => name),
    fields,
    onChange: () => shown && run(shown),
  });
  workbench(page, {
    content: [filter.element, h("div.query-row", sort.element, projection.element, field("Limit", limit))],
    inputs: { filter, sort, projection, limit: controlInput(limit) },
    body,
    run,
    actions: canWriteDocuments(page) && h("div.row",
      button("Update matches", () => change("update"), { icon: "edit" }),
      button("Delete matches", () => change("delete"), { icon: "trash" })),
  });
  page.root.append(results.element);
}
