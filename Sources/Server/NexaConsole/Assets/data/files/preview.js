// The first documents of a file, and the choices that change how the gateway reads it.

import { isAbort } from "../../core/api.js";
import { fill, h } from "../../core/dom.js";
import { clip } from "../../core/format.js";
import { childController } from "../../core/poll.js";
import { field, select } from "../../ui/controls.js";
import { errorNotice, notice, table } from "../../ui/layout.js";
import { cell } from "../values.js";
import { previewUpload } from "./upload.js";

/** @typedef {Awaited<ReturnType<typeof previewUpload>>} Preview */

const COLUMNS_MAX = 200;
const TYPES = ["string", "int", "double", "decimal", "bool", "date", "uuid", "objectId", "binary", "regex", "json", "auto"];

/**
 * The controls change `upload.options`.
 * @param {import("./upload.js").Upload} upload @param {AbortSignal} signal
 */
export async function showPreview(upload, signal) {
  const first = await previewUpload(upload, signal), outlet = h("div.stack.tight", draw(first));
  const columns = first.columns.slice(0, COLUMNS_MAX);
  /** @type {Map<string, string>} */
  const chosenTypes = new Map();
  let current = new AbortController();

  /** @param {import("./upload.js").Upload["options"]} options */
  async function change(options) {
    Object.assign(upload.options, options);
    current.abort();
    current = childController(signal);
    try {
      fill(outlet, draw(await previewUpload(upload, current.signal)));
    } catch (error) {
      if (!isAbort(error)) fill(outlet, errorNotice(error));
    }
  }

  /** @param {string} label @param {string} parameter */
  function option(label, parameter) {
    const box = h("input", { type: "checkbox", onchange: () => void change({ [parameter]: box.checked }) });
    return h("label.row", box, label);
  }

  // The console's own CSV files say by themselves what an empty cell and a dot mean.
  const isExported = columns.some(({ type }) => type === "exported");
  const types = columns.map(({ name, type }) => {
    const choice = select(isExported ? ["exported", ...TYPES] : TYPES, { value: type, onchange });
    function onchange() {
      change({ types: JSON.stringify(Object.fromEntries(chosenTypes.set(name, choice.value))) });
    }
    return field(clip(name, 40), choice);
  });
  const key = select([["", "Generate ids"], ...columns.length ? columns.map(({ name }) => name) : fieldNames(first)],
    { onchange: () => void change({ id_field: key.value || undefined }) });
  const element = [
    h("div.stack.tight", h("h3", "Preview"), outlet),
    types.length > 0 && h("div.stack.tight", h("h3", "Column types"), h("div.types", types),
      !isExported && [
        option("Omit the fields of empty cells", "skip_empty"),
        columns.some(({ name }) => name.includes(".")) && option("Keep names with a dot as one field", "literal_names"),
      ]),
    first.generates_ids && field("Take _id from", key, "The id keeps the field's type."),
    h("p.muted", "A record whose _id already exists is rejected; nothing is overwritten."),
  ];
  return { element, remarks: first.remarks };
}

/** @param {Preview} preview A generated id is left out, because the import generates another. */
function fieldNames({ documents, generates_ids: generatesIds }) {
  const names = new Set(documents.flatMap((document) => [...document.keys()]));
  if (generatesIds) names.delete("_id");
  return [...names].slice(0, COLUMNS_MAX);
}

/** @param {Preview} preview */
function draw(preview) {
  const texts = [
    ...preview.errors.map(({ line, error }) => `Line ${line}: ${error}`),
    ...preview.columns.map(({ warning }) => warning),
    ...preview.warnings,
  ].filter(Boolean);
  return [
    h("div.card.results", table("Preview", fieldNames(preview).map((name) => ({
      title: clip(name, 40) || '""',
      cell: (/** @type {import("./upload.js").JsonObject} */ document) => cell(document.get(name)),
    })), preview.documents)),
    texts.length > 0 && notice("warn", texts.map((text) => h("p", text))),
  ];
}
