// The Query tab: a filter with a sort and a projection.

import { h } from "../core/dom.js";
import { emptyState } from "../ui/layout.js";
import { countButton } from "./count.js";
import { fieldSampler } from "./editor/completion.js";
import { exportButton } from "./files/export.js";
import { querySource } from "./queries.js";
import { resultsView } from "./results.js";
import { draftEditor, workbench } from "./workbench.js";

/** @param {import("../core/router.js").Page} page */
export default function (page) {
  const fields = fieldSampler(page);
  /** @param {string} label @param {"filter" | "fields"} language @param {string} placeholder */
  const editor = (label, language, placeholder) => draftEditor(page, { label, language, placeholder, fields });
  const filter = editor("Filter", "filter", '{"price": {"$lt": 50}}');
  const sort = editor("Sort", "fields", '{"price": -1}');
  const projection = editor("Projection", "fields", '{"name": 1, "price": 1}');
  /** @param {typeof filter} from */
  const optional = (from) => from.object().size ? from.object() : undefined;
  const body = () => ({ filter: filter.object(), sort: optional(sort), fields: optional(projection) });

  /**
   * The query whose results are shown.
   * @type {ReturnType<body>}
   */
  let shown;
  const count = countButton(page, () => shown.filter);
  const results = resultsView(page, {
    tools: [count.element, exportButton(page, "query", () => shown)],
    empty: emptyState("filter", "No documents match"),
  });
  workbench(page, {
    inputs: [filter.element, h("div.grid", sort.element, projection.element)],
    body,
    run(query) {
      count.reset();
      results.show(querySource(page, shown = query));
    },
  });
  page.root.append(results.element);
}
