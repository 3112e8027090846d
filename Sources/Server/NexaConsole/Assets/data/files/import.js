// The import dialog: choose or drop a file, check a preview, then watch the progress.

import { fill, h } from "../../core/dom.js";
import { clip, formatBytes, formatCount, plural } from "../../core/format.js";
import { field, select } from "../../ui/controls.js";
import { openDialog } from "../../ui/dialog.js";
import { icon } from "../../ui/icons.js";
import { errorNotice, notice, table } from "../../ui/layout.js";
import { taskRunner } from "../task.js";
import { cell } from "../values.js";
import { EXPORTED, TYPES } from "./columns.js";
import { REJECTED_MAX, runImport } from "./importer.js";
import { firstEntries, openSource } from "./source.js";

/** @typedef {import("../../core/router.js").Page} Page */
/** @typedef {import("./source.js").FileSource} FileSource */

const PREVIEW_ROWS = 5;
const PREVIEW_COLUMNS = 200;

/**
 * Takes a dropped file while the import dialog is open.
 * @type {((file: File) => void) | undefined}
 */
let dialogDrop;

/** @param {Page} page @param {(file: File) => void} onFile */
export function acceptDrops({ root, signal }, onFile) {
  /** @param {DragEvent} event */
  function handle(event) {
    if (!event.dataTransfer?.types.includes("Files")) return;
    event.preventDefault();
    root.classList.toggle("dropping", event.type === "dragover");
    const file = event.type === "drop" && event.dataTransfer.files[0];
    if (file && (dialogDrop || !document.querySelector("dialog"))) (dialogDrop ?? onFile)(file);
  }
  for (const type of /** @type {const} */ (["dragover", "dragleave", "drop"])) {
    addEventListener(type, handle, { signal });
  }
}

/** @param {Page} page @param {() => unknown} onChange @param {File} [dropped] */
export function openImport(page, onChange, dropped) {
  /** @type {{file: File, source: FileSource, key: HTMLSelectElement} | undefined} */
  let chosen;
  /** @type {AbortController | undefined} */
  let job;
  let isRunning = false;
  const picker = h("input.visually-hidden", { type: "file", onchange: () => picker.files?.[0] && choose(picker.files[0]) });
  const caption = h("span", "Drop a JSON, NDJSON, CSV or TSV file here, or choose one");
  const outlet = h("div.stack"), body = h("div.stack", h("label.dropzone", picker, icon("upload"), caption), outlet);
  const dialog = openDialog({
    title: `Import into ${page.collection}`,
    wide: true,
    body,
    submit: "Import",
    onSubmit: () => (start(), false),
    mayClose: () => !isRunning || (job?.abort(), false),
  });
  const run = taskRunner(outlet, dialog.signal);

  /** @param {File} file */
  function choose(file) {
    if (job) return;
    chosen = undefined;
    dialog.submitButton.disabled = true;
    fill(caption, h("strong", file.name), ` · ${formatBytes(file.size)}`);
    run(async (signal) => {
      try {
        const source = await openSource(file, signal), { element, key } = await preview(source);
        if (signal.aborted) return null;
        caption.append(` · ${source.description}`);
        chosen = { file, source, key };
        dialog.submitButton.disabled = false;
        return element;
      } catch (error) {
        return errorNotice(error);
      }
    });
  }

  async function start() {
    if (!chosen || job) return;
    const { file, source, key } = chosen, { signal } = job = new AbortController();
    /** @type {import("./importer.js").Progress} */
    const progress = { position: 0, imported: 0, rejectedCount: 0, rejected: [] };
    const bar = h("progress", { max: file.size, value: 0, "aria-label": "Progress" }), counts = h("p", "Starting…");
    const summary = () => `${plural(progress.imported, "document")} imported` +
      (progress.rejectedCount ? `, ${formatCount(progress.rejectedCount)} rejected.` : ".");
    const onProgress = () => (bar.value = progress.position, fill(counts, summary()));
    fill(body, caption, bar, counts);
    dialog.submitButton.remove();
    dialog.cancelButton.focus();
    isRunning = true;
    const failure = await runImport(page, source, { keyField: key.value, signal, progress, onProgress })
      .then(() => null, errorNotice);
    isRunning = false;
    const { rejected, rejectedCount, nextLine, convertedLine } = progress;
    fill(body, caption, failure,
      notice(failure || nextLine || rejectedCount ? "warn" : "ok",
        failure && "The import stopped. ", nextLine && `Cancelled before line ${formatCount(nextLine)}. `, summary(),
        rejectedCount > REJECTED_MAX && ` The first ${formatCount(REJECTED_MAX)} are listed.`),
      convertedLine && notice("warn", `Some values have a type that NexaDB lacks, first on line ${formatCount(convertedLine)}. `,
        "A $symbol became a string, and $undefined became null."),
      rejectedCount > 0 && h("div.card.rejected", table("Rejected records", [
        { title: "Line", class: "number", cell: ({ line }) => line },
        { title: "Cause", cell: ({ error }) => error },
      ], rejected.sort((a, b) => a.line - b.line))));
    fill(dialog.cancelButton, "Close");
    if (!page.signal.aborted) onChange();
  }

  dialog.submitButton.disabled = true;
  dialogDrop = choose;
  addEventListener("beforeunload", (event) => isRunning && event.preventDefault(), { signal: dialog.signal });
  dialog.closed.then(() => (dialogDrop = undefined, job?.abort()));
  if (dropped) choose(dropped);
}

/** @param {FileSource} source */
async function preview(source) {
  let entries = await firstEntries(source, PREVIEW_ROWS);
  const { columns } = source, rows = h("div.card.results");
  const names = (columns.length ? columns.map(({ name }) => name).filter(Boolean)
    : [...new Set(entries.flatMap(({ document }) => [...document?.keys() ?? []]))]).slice(0, PREVIEW_COLUMNS);
  const key = select([["", names.includes("_id") ? "Keep _id" : "Generate ids"], ...names]);
  const warnings = h("div.stack");
  function draw() {
    fill(rows, table("Preview", names.map((name) => ({
      title: clip(name, 40) || '""',
      cell: (/** @type {import("./source.js").Entry} */ { document }) => cell(document?.get(name)),
    })), entries.filter(({ document }) => document)));
    const texts = [
      ...entries.map(({ line, error }) => error && `Line ${line}: ${error}`),
      ...columns.map(({ warning }) => warning),
    ].filter(Boolean);
    fill(warnings, texts.length > 0 && notice("warn", texts.map((text) => h("p", text))));
  }
  const types = columns.filter(({ name }) => names.includes(name)).map((column) => {
    const choice = select(Object.keys(TYPES).filter((type) => type !== EXPORTED || column.isExported), { value: column.type, onchange });
    async function onchange() {
      column.type = choice.value;
      column.warning = undefined;
      entries = await firstEntries(source, PREVIEW_ROWS);
      draw();
    }
    return field(clip(column.name, 40), choice);
  });
  draw();
  const element = [
    h("div.stack.tight", h("h3", "Preview"), rows, warnings),
    types.length > 0 && h("div.stack.tight", h("h3", "Column types"), h("div.types", types)),
    columns.some(({ name }) => /\w\.\w/.test(name)) &&
    notice(undefined, "A column name with a dot is stored as one field. “nexadb import” nests such columns."),
    field("Take _id from", key,
      "The id keeps the field's type. A record whose _id already exists is rejected; nothing is overwritten."),
  ];
  return { element, key };
}
