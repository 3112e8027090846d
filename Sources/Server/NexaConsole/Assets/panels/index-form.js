// The dialog that creates an index. The server validates the definition.

import { collectionPath, fetchJson } from "../core/api.js";
import { fill, h } from "../core/dom.js";
import { parse } from "../core/json.js";
import { button, field, input, segmented, select } from "../ui/controls.js";
import { openDialog } from "../ui/dialog.js";
import { notice } from "../ui/layout.js";
import { toast } from "../ui/toast.js";

/**
 * @typedef {object} Form The controls for one kind of index.
 * @property {import("../core/dom.js").Child} controls
 * @property {() => object} definition
 */

/** @param {string} placeholder */
const pathInput = (placeholder) => input({ required: true, placeholder });

/**
 * A list of fields that the user can extend, each with one option.
 * @param {number} countMax
 * @param {string} optionName
 * @param {() => HTMLInputElement | HTMLSelectElement} makeOption
 */
function fieldList(countMax, optionName, makeOption) {
  /** @type {{path: HTMLInputElement, option: HTMLInputElement | HTMLSelectElement}[]} */
  const rows = [];
  const list = h("div.stack.tight");
  const more = button("Add field", () => add().focus(), { icon: "plus", kind: "ghost" });
  function add() {
    const row = { path: pathInput("address.city"), option: makeOption() };
    rows.push(row);
    render();
    return row.path;
  }
  function render() {
    more.hidden = rows.length >= countMax;
    fill(list, rows.map(({ path, option }, index) => {
      path.setAttribute("aria-label", `Field ${index + 1}`);
      option.setAttribute("aria-label", `${optionName} of field ${index + 1}`);
      return h("div.form-row", path, option,
        rows.length > 1 && button(`Remove field ${index + 1}`, () => {
          rows.splice(index, 1);
          render();
          more.focus();
        }, { icon: "close", kind: "ghost", iconOnly: true }));
    }));
  }
  add();
  return {
    element: h("div.field", h("span.label", `Fields and their ${optionName.toLowerCase()}`), list,
      h("div", more)),
    pairs: () => rows.map(({ path, option }) => [path.value, Number(option.value)]),
  };
}

/** @param {boolean} unique @returns {Form} */
function orderedForm(unique) {
  const fields = fieldList(8, "Order", () => select([["1", "Ascending"], ["-1", "Descending"]]));
  const sparse = h("input", { type: "checkbox" });
  const filter = input({ class: "mono", placeholder: '{"active": true}' });
  return {
    controls: [
      unique && h("p.muted", "A write that would duplicate these values fails. " +
        "A missing field counts as null unless the index is sparse."),
      fields.element,
      h("label.row", sparse, "Sparse: omit documents without these fields"),
      field("Partial filter", filter, "Optional. Only matching documents are indexed."),
    ],
    definition: () => ({
      keys: fields.pairs(),
      unique,
      sparse: sparse.checked,
      filter: filter.value.trim() ? parse(filter.value, true) : undefined,
    }),
  };
}

/**
 * An index that deletes documents asks for the name, as a drop does.
 * @param {string} collection
 */
function ttlForm(collection) {
  const path = pathInput("_created_at"), typed = input({ required: true });
  const amount = input({ type: "number", min: 0, required: true, value: "30" });
  const unit = select([["1", "Seconds"], ["60", "Minutes"], ["3600", "Hours"], ["86400", "Days"]],
    { value: "86400" });
  return {
    controls: [
      field("Time field", path),
      h("div.form-row", field("Expire after", amount), field("Unit", unit)),
      notice("warn", "Documents that are already older are deleted at once."),
      field(`Type “${collection}” to confirm`, typed),
    ],
    definition() {
      if (typed.value !== collection) throw new Error("Type the name of the collection to confirm.");
      return { keys: [[path.value, 1]], expire_after: Number(amount.value) * Number(unit.value) };
    },
  };
}

/** @returns {Form} */
function textForm() {
  const fields = fieldList(32, "Weight",
    () => input({ type: "number", min: 1, max: 99999, required: true, value: "1" }));
  const language = input({ required: true, value: "english" });
  return {
    controls: [
      fields.element,
      field("Language", language, "For stemming and stop words. “none” does neither."),
    ],
    definition: () => ({
      keys: fields.pairs().map(([path]) => path),
      text: { language: language.value, weights: Object.fromEntries(fields.pairs()) },
    }),
  };
}

/** @returns {Form} */
function vectorForm() {
  const path = input({ required: true, value: "vector" });
  const dimensions = input({ type: "number", min: 1 }), metric = select(["cosine", "l2", "dot"]);
  const precision = select([["", "automatic"], "binary", "int4", "int8", "float32"]);
  return {
    controls: [
      field("Vector field", path),
      field("Dimensions", dimensions, "Optional for the field “vector” if it has values."),
      h("div.form-row", field("Metric", metric), field("Precision", precision)),
    ],
    definition: () => ({
      keys: [path.value],
      vector: {
        metric: metric.value,
        dimensions: Number(dimensions.value) || undefined,
        precision: precision.value || undefined,
      },
    }),
  };
}

/** @param {import("./suggestion.js").Target} target @param {() => Promise<void>} onCreated */
export function openIndexForm(target, onCreated) {
  /** @type {Record<string, Form>} */
  const forms = {
    Ordinary: orderedForm(false),
    Unique: orderedForm(true),
    TTL: ttlForm(target.collection),
    Text: textForm(),
    Vector: vectorForm(),
  };
  let form = forms.Ordinary;
  const controls = h("div.stack", form.controls), name = input();
  openDialog({
    title: "Create index",
    body: [
      h("div", segmented("Kind of index", Object.keys(forms), "Ordinary", (kind) => {
        form = forms[kind];
        fill(controls, form.controls);
      })),
      controls,
      field("Name", name, "Optional. The default is derived from the fields."),
    ],
    submit: "Create",
    onSubmit: async () => {
      const body = { ...form.definition(), name: name.value || undefined, wait: false };
      const index = await fetchJson("POST", collectionPath(target, "indexes"), { body });
      toast(`${index.state === "ready" ? "Created" : "Building"} the index ${index.name}`);
      await onCreated();
    },
  });
}
