// The Search tab: text, vector and hybrid search.

import { collectionPath, fetchExact, fetchJson } from "../core/api.js";
import { fill, h } from "../core/dom.js";
import { formatDuration, plural } from "../core/format.js";
import { parse } from "../core/json.js";
import { collectionHref } from "../core/router.js";
import { field, input, segmented, select } from "../ui/controls.js";
import { card, emptyState, notice } from "../ui/layout.js";
import { findId, readDocument } from "./document.js";
import { fieldSampler } from "./editor/completion.js";
import { jsonEditor } from "./editor/editor.js";
import { hit } from "./hit.js";
import { controlInput } from "./link.js";
import { taskRunner } from "./task.js";
import { idText } from "./values.js";
import { workbench } from "./workbench.js";

/** @typedef {import("../core/json.js").Json} Json */
/** @typedef {{keys: [string, number][], text?: object, vector?: {metric: string}}} Index */

const MODES = ["Text", "Vector", "Hybrid"];

/** @param {import("../core/router.js").Page} page */
export default async function (page) {
  /** @type {{indexes: Index[]}} */
  const { indexes } = await fetchJson("GET", collectionPath(page, "indexes"), { signal: page.signal });
  // The form writes to the URL, which may belong to another page by now.
  if (page.signal.aborted) return;
  const hasText = indexes.some((index) => index.text), vectorIndexes = indexes.filter((index) => index.vector);
  let mode = hasText || !vectorIndexes.length ? "Text" : "Vector";

  const text = input({ type: "search", required: true, placeholder: 'words, "a phrase", -excluded, prefix*' });
  const vector = input({ required: true, placeholder: "[0.12, -0.4, …] or the _id of a document" });
  const path = input({ required: true, value: vectorIndexes[0]?.keys[0][0] ?? "vector", oninput: followIndex });
  const metric = select(["cosine", "dot", "l2"], { value: vectorIndexes[0]?.vector?.metric, onchange: showHints });
  const limit = select(["10", "25", "100"]);
  const filter = jsonEditor({ label: "Filter", language: "filter", placeholder: "{}", fields: fieldSampler(page) });
  const textRow = field("Text", text);
  const vectorRow = h("div.search-row", field("Vector", vector), field("Field", path), field("Metric", metric));
  const rows = h("div.stack"), hints = h("div.stack.tight"), modes = h("div");

  /** @param {string} choice */
  function setMode(choice) {
    mode = choice;
    fill(rows, mode !== "Vector" && textRow, mode !== "Text" && vectorRow);
    showHints();
  }
  /** @param {string} choice */
  function chooseMode(choice) {
    fill(modes, segmented("Kind of search", MODES, choice, setMode));
    setMode(choice);
  }
  /** A search ranks by the metric of its field's index, unless the user chooses another. */
  function followIndex() {
    metric.value = vectorIndexes.find((index) => index.keys[0][0] === path.value)?.vector?.metric ?? metric.value;
    showHints();
  }
  function showHints() {
    const link = () => h("p", h("a", { href: collectionHref(page, "indexes") }, "Show the indexes"));
    const isIndexed = vectorIndexes
      .some((index) => index.keys[0][0] === path.value && index.vector?.metric === metric.value);
    fill(hints,
      mode !== "Vector" && !hasText && notice("warn", "Text search needs a text index, and this collection has none.", link()),
      mode !== "Text" && !isIndexed &&
      notice(undefined, "No vector index has this field and metric, so a search reads every document.", link()));
  }

  /** A hybrid search takes no id, so it gets that document's vector. */
  async function target() {
    if (/^\s*\[/.test(vector.value)) return { vector: parse(vector.value, true) };
    const id = await findId(page, vector.value);
    if (mode === "Vector") return { like: id };
    /** @type {Json | undefined} */
    let value = (await readDocument(page, id)).fields;
    for (const key of path.value.split(".")) value = value instanceof Map ? value.get(key) : undefined;
    if (!value) throw new Error(`The document ${vector.value} has no field ${path.value}.`);
    return { vector: value };
  }
  const body = async () => ({
    limit: Number(limit.value),
    filter: filter.object().size ? filter.object() : undefined,
    ...(mode !== "Vector" && { text: text.value, highlight: true }),
    ...(mode !== "Text" && { field: path.value, metric: metric.value, ...await target() }),
  });

  /** @param {Json | undefined} id */
  function findSimilar(id) {
    vector.value = idText(id);
    chooseMode("Vector");
    form.requestSubmit();
    vector.focus();
  }
  const outlet = h("div"), runSearch = taskRunner(outlet, page.signal);
  /** @type {(request: object, route?: string) => Promise<void>} */
  const run = (request, route = `${mode.toLowerCase()}_search`) => runSearch(async (signal) => {
    const start = performance.now();
    const response = await fetchExact("POST", collectionPath(page, route), { body: request, signal });
    const results = /** @type {import("../core/json.js").JsonObject[]} */ (response.get("results"));
    const actions = { onChange: () => run(request, route), onSimilar: vectorIndexes.length ? findSimilar : undefined };
    return card({ title: plural(results.length, "result"), actions: h("span.muted", formatDuration(performance.now() - start)) },
      results.length ? h("ol.hits", results.map((result) => hit(page, result, actions)))
        : emptyState("search", "Nothing found"));
  });

  /** @param {HTMLInputElement | HTMLSelectElement} control @param {string} without The mode that hides it. */
  const modeInput = (control, without) => ({ ...controlInput(control), text: () => mode === without ? "" : control.value });
  chooseMode(mode);
  const form = workbench(page, {
    content: [modes, hints, rows, h("div.search-row", filter.element, field("Limit", limit))],
    inputs: {
      mode: {
        text: () => mode.toLowerCase(),
        setText: (name) => chooseMode(name[0].toUpperCase() + name.slice(1)),
        choices: MODES.map((name) => name.toLowerCase()),
      },
      text: modeInput(text, "Vector"),
      vector: modeInput(vector, "Text"),
      field: modeInput(path, "Text"),
      metric: modeInput(metric, "Text"),
      filter,
      limit: controlInput(limit),
    },
    submit: "Search",
    body,
    run,
  });
  showHints();
  page.root.append(outlet);
}
