// The Pipeline tab: an aggregation pipeline.

import { emptyState } from "../ui/layout.js";
import { fieldSampler } from "./editor/completion.js";
import { jsonEditor } from "./editor/editor.js";
import { exportButton } from "./files/export.js";
import { pipelineSource } from "./queries.js";
import { resultsView } from "./results.js";
import { workbench } from "./workbench.js";

const TEMPLATE = '[\n  {"$match": {}},\n  {"$limit": 100}\n]';

/** @param {import("../core/router.js").Page} page */
export default function (page) {
  const editor = jsonEditor({ label: "Stages", language: "pipeline", value: TEMPLATE, rows: 6, fields: fieldSampler(page) });
  let shown = {};
  const results = resultsView(page, {
    tools: exportButton(page, () => shown),
    empty: emptyState("pipeline", "The pipeline returned no rows"),
    derived: true,
  });
  workbench(page, {
    content: editor.element,
    inputs: { stages: editor },
    body: () => ({ pipeline: editor.array() }),
    run: (body) => results.show(pipelineSource(page, shown = body)),
  });
  page.root.append(results.element);
}
