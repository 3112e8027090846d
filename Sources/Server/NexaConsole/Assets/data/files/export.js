// The export dialog. The gateway writes the file, which is saved only after its last byte has
// arrived, so a failure never leaves a short file.

import { collectionPath, isAbort, request, transfer } from "../../core/api.js";
import { fill, h } from "../../core/dom.js";
import { formatBytes, plural } from "../../core/format.js";
import { button, segmented } from "../../ui/controls.js";
import { openDialog } from "../../ui/dialog.js";
import { notice } from "../../ui/layout.js";
import { messageOf, toast } from "../../ui/toast.js";

/** @typedef {import("../../core/router.js").Page} Page */

/** The gateway's limit. */
const BYTES_MAX = 256 << 20;
const FORMATS = { NDJSON: "jsonl", JSON: "json", CSV: "csv" };
const TYPES_NOTE = "in Extended JSON. The console and “nexadb import” read it back; a float32 becomes the equal double.";
const NOTES = {
  NDJSON: `One document per line, ${TYPES_NOTE}`,
  JSON: `One array of documents, ${TYPES_NOTE}`,
  CSV: "One column per top-level field. Text that a spreadsheet would run as a formula gets a leading apostrophe and a space. " +
    "A float32 becomes the equal double.",
};

/** @param {Page} page @param {() => object} body A query or a pipeline. */
export const exportButton = (page, body) => button("Export", () => openExport(page, body()), { icon: "download" });

/**
 * Returns the file, its number of documents, and what an import may not read back exactly.
 * @param {import("./upload.js").Target} target @param {object} body @param {keyof FORMATS} format
 * @param {{signal: AbortSignal, onProgress: (byteCount: number, total: number) => void}} job
 */
export async function download(target, body, format, { signal, onProgress }) {
  const response = await request("POST", collectionPath(target, "export"), { body, query: { format: FORMATS[format] }, signal });
  const { headers } = response, total = Number(headers.get("Content-Length"));
  const reader = /** @type {ReadableStream<Uint8Array>} */ (response.body).getReader();
  // Blobs, which a browser may keep on disk.
  const parts = [];
  let byteCount = 0;
  for (let chunk; !(chunk = await transfer(reader.read())).done;) {
    parts.push(new Blob([chunk.value]));
    onProgress(byteCount += chunk.value.length, total);
  }
  if (byteCount < total) throw new Error("The response ended in the middle of the file.");
  const notes = headers.get("X-Nexa-Note")?.split(/, */).map(decodeURIComponent) ?? [];
  return { blob: new Blob(parts), count: Number(headers.get("X-Nexa-Count")), notes };
}

/** @param {Page} page @param {object} body */
function openExport(page, body) {
  /** @type {keyof FORMATS} */
  let format = "NDJSON";
  const note = h("p", NOTES[format]), status = h("div.stack", { role: "status" });
  const formats = /** @type {(keyof FORMATS)[]} */ (Object.keys(FORMATS));

  /** @param {number} byteCount @param {number} total 0 if a proxy has compressed the response. */
  function onProgress(byteCount, total) {
    fill(status, formatBytes(byteCount), total > byteCount && ` of ${formatBytes(total)}`, "…");
  }

  async function onSubmit() {
    const name = `${page.collection}.${format.toLowerCase()}`;
    fill(status, "Preparing the file…");
    const result = await download(page, body, format, { signal, onProgress }).catch((error) => {
      fill(status);
      if (!isAbort(error)) throw new Error(`No file was saved. ${messageOf(error)}`);
    });
    if (!result) return;
    const { blob, count, notes } = result;
    const href = URL.createObjectURL(blob);
    h("a", { href, download: name }).click();
    // The browser reads the blob after the click has returned.
    setTimeout(() => URL.revokeObjectURL(href), 60000);
    toast(`Exported ${plural(count, "document")}`);
    if (!notes.length) return;
    fill(status, notice("warn", h("p", `${name} is saved. CSV does not keep everything that NDJSON does:`), notes.map((text) => h("p", text))));
    fill(cancelButton, "Close");
    return false;
  }

  const { signal, cancelButton } = openDialog({
    title: Object.keys(body).length ? "Export all results" : `Export ${page.collection}`,
    body: [
      h("div", segmented("Format", formats, format, (choice) => fill(note, NOTES[format = choice]))),
      note,
      h("p.muted", `The console exports up to ${formatBytes(BYTES_MAX)}. For more, use `, h("code", "nexadb export"), "."),
      status,
    ],
    submit: "Export",
    onSubmit,
  });
}
