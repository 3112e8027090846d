// The import dialog: choose or drop a file, check a preview, then watch the progress.

import { fill, h } from "../../core/dom.js";
import { formatBytes, formatCount, plural } from "../../core/format.js";
import { openDialog } from "../../ui/dialog.js";
import { icon } from "../../ui/icons.js";
import { errorNotice, notice, table } from "../../ui/layout.js";
import { taskRunner } from "../task.js";
import { showPreview } from "./preview.js";
import { newProgress, openUpload, REJECTED_MAX, runUpload } from "./upload.js";

/** @typedef {import("../../core/router.js").Page} Page */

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
  /** @type {import("./upload.js").Upload | undefined} */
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
        const upload = await openUpload(page, file, signal), { element, remarks } = await showPreview(upload, signal);
        if (signal.aborted) return null;
        caption.append(...remarks.map((remark) => ` · ${remark}`));
        chosen = upload;
        dialog.submitButton.disabled = false;
        return element;
      } catch (error) {
        return errorNotice(error);
      }
    });
  }

  async function start() {
    if (!chosen || job) return;
    const { file } = chosen, { signal } = job = new AbortController(), progress = newProgress();
    const bar = h("progress", { max: file.size, value: 0, "aria-label": "Progress" }), counts = h("p", "Starting…");
    const summary = () => `${plural(progress.imported, "document")} imported` +
      (progress.rejectedCount ? `, ${formatCount(progress.rejectedCount)} rejected.` : ".");
    const onProgress = () => (bar.value = progress.position, fill(counts, summary()));
    fill(body, caption, bar, counts);
    dialog.submitButton.remove();
    dialog.cancelButton.focus();
    isRunning = true;
    const failure = await runUpload(chosen, { signal, progress, onProgress }).then(() => null, errorNotice);
    isRunning = false;
    const { rejected, rejectedCount, nextLine, warnings } = progress;
    fill(body, caption, failure,
      notice(failure || nextLine || rejectedCount ? "warn" : "ok",
        failure && "The import stopped. ", nextLine && `Cancelled before line ${formatCount(nextLine)}. `, summary(),
        rejectedCount > REJECTED_MAX && ` The first ${formatCount(REJECTED_MAX)} are listed.`),
      warnings.length > 0 && notice("warn", warnings.map((text) => h("p", text))),
      rejectedCount > 0 && h("div.card.rejected", table("Rejected records", [
        { title: "Line", class: "number", cell: ({ line }) => line },
        { title: "Cause", cell: ({ error }) => error },
      ], rejected)));
    fill(dialog.cancelButton, "Close");
    if (!page.signal.aborted) onChange();
  }

  dialog.submitButton.disabled = true;
  dialogDrop = choose;
  addEventListener("beforeunload", (event) => isRunning && event.preventDefault(), { signal: dialog.signal });
  dialog.closed.then(() => (dialogDrop = undefined, job?.abort()));
  if (dropped) choose(dropped);
}
