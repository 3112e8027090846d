// The plan of a query, pipeline or search as a diagram, with the index that would improve it.

import { collectionPath } from "../core/api.js";
import { fill, h } from "../core/dom.js";
import { clip, formatCount, formatDuration, formatPercent } from "../core/format.js";
import { sleep } from "../core/poll.js";
import { collectionHref } from "../core/router.js";
import { canWrite } from "../core/session.js";
import { button } from "../ui/controls.js";
import { icon } from "../ui/icons.js";
import { notice } from "../ui/layout.js";
import { toast } from "../ui/toast.js";
import { fetchReport } from "./live.js";
import { facts, inlineJson } from "./parts.js";
import { accessTitle, planFlow } from "./stages.js";
import { createSuggestedIndex, formatKeys, keyPairs, listIndexes } from "./suggestion.js";

/** @typedef {import("./stages.js").Explanation} Explanation */
/** @typedef {import("./suggestion.js").Target} Target */

const BUILD_INTERVAL_MS = 500;
const VALUE_COUNT_MAX = 5;

/**
 * Runs EXPLAIN, which executes the query, and returns its diagram.
 * @param {string} database
 * @param {string} collection
 * @param {unknown} body The body of a query or a search, or `{pipeline}`.
 * @param {AbortSignal} [signal]
 */
export async function explain(database, collection, body, signal) {
  const target = { database, collection };
  const element = h("div.plan.stack", { tabindex: -1 });
  async function run() {
    /** @type {Explanation} */
    const explanation = await fetchReport("POST", collectionPath(target, "explain"), { body, signal });
    const keys = explanation.suggested_index, rejected = explanation.plan.rejected ?? [];
    fill(element,
      totals(explanation),
      h("div.diagram", { role: "group", "aria-label": "Stages of the plan", tabindex: 0 },
        flowView(planFlow(explanation), target)),
      rejected.length > 0 && h("p.muted.small.name",
        `Estimated cost: ${formatCount(explanation.plan.estimate)}. Rejected: `,
        rejected.map((plan) => `${[accessTitle(plan), plan.index].filter(Boolean).join(" ")} ` +
          `(${formatCount(plan.estimate)})`).join(", "), "."),
      keys && suggestion(target, keys, async () => {
        await run();
        element.focus({ preventScroll: true });
      }));
  }
  await run();
  return element;
}

/** @param {Explanation} explanation */
const totals = ({ milliseconds, keys_examined, documents_examined, documents_returned, recall }) =>
  h("div.totals", facts([
    ["Time", formatDuration(milliseconds)],
    ["Index entries", keys_examined !== undefined && formatCount(keys_examined)],
    ["Documents examined", formatCount(documents_examined)],
    ["Documents returned", formatCount(documents_returned)],
    ["Recall", recall !== undefined && formatPercent(recall)],
  ]));

/**
 * @param {import("./stages.js").Flow} flow @param {Target} target
 * @param {boolean} [isBranch] Its last stage also has an outgoing edge.
 * @returns {HTMLElement}
 */
const flowView = ({ branches, stages }, target, isBranch = false) =>
  h("div.flow",
    branches.length > 0 && [
      h("div.branches", branches.map((branch) => flowView(branch, target, true))),
      h("div.edge.arrow.short"),
    ],
    stages.map((stage, index) => {
      const isLast = index === stages.length - 1;
      return [
        stageView(stage, target),
        (isBranch || !isLast) && h("div.edge", { class: !isLast && "arrow" },
          stage.output !== undefined && h("span", formatCount(stage.output))),
      ];
    }));

/** @param {import("./stages.js").Stage} stage @param {Target} target */
const stageView = ({ title, index, note, values = [], counts = [], tone }, target) =>
  h("div.stage", { class: tone },
    h("h3.name", tone === "warn" && icon("alert"), title),
    index && h("a.name", { href: collectionHref(target, "indexes") }, index),
    values.slice(0, VALUE_COUNT_MAX).map((value) => h("code.name", clip(inlineJson(value), 240))),
    values.length > VALUE_COUNT_MAX && h("span.muted.small", "and more ranges"),
    note && h("span.muted.small", note),
    facts(counts.map(([name, count]) => [name, count !== undefined && formatCount(count)])));

/**
 * @param {Target} target @param {import("../core/json.js").Json} keys
 * @param {() => Promise<void>} onBuilt
 */
function suggestion(target, keys, onBuilt) {
  const progress = h("span");
  async function create() {
    const created = await createSuggestedIndex(target, keys);
    /** @type {typeof created | undefined} */
    let index = created;
    try {
      while (index?.state === "building" && progress.isConnected) {
        fill(progress, ` Building: ${formatCount(index.documents_done)} documents done…`);
        await sleep(BUILD_INTERVAL_MS);
        index = (await listIndexes(target)).find(({ name }) => name === created.name);
      }
    } finally {
      fill(progress);
    }
    if (!progress.isConnected) return;
    if (index?.state !== "ready") throw new Error(index?.error ?? "The index has been dropped.");
    toast(`Created the index ${created.name}`);
    await onBuilt();
  }
  const element = notice("accent", h("div.row",
    h("span.grow", "An index on ", h("strong", formatKeys(keyPairs(keys))), " would help this query.",
      progress, !canWrite(target.database, target.collection) && " Creating it needs write access to the database."),
    canWrite(target.database, target.collection) &&
    button("Create index", create, { icon: "bolt", kind: "primary" })));
  element.classList.add("suggestion");
  return element;
}
