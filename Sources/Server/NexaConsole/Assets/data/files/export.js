// The export dialog. The file is saved only after the last document has arrived, so a failure
// never leaves a short file.

import { collectionPath, isAbort } from "../../core/api.js";
import { fill, h } from "../../core/dom.js";
import { clip, formatBytes, plural } from "../../core/format.js";
import { streamLines } from "../../core/lines.js";
import { button, segmented } from "../../ui/controls.js";
import { openDialog } from "../../ui/dialog.js";
import { notice } from "../../ui/layout.js";
import { messageOf, toast } from "../../ui/toast.js";
import { WRITERS } from "./writers.js";

/** @typedef {import("../../core/router.js").Page} Page */

const BYTES_MAX = 256 << 20;
const TYPES_NOTE = "in Extended JSON. The console and “nexadb import” read it back; a float32 becomes the equal double.";
const NOTES = {
  NDJSON: `One document per line, ${TYPES_NOTE}`,
  JSON: `One array of documents, ${TYPES_NOTE}`,
  CSV: "One column per top-level field. Text that a spreadsheet would run as a formula gets a leading apostrophe and a space. " +
    "A float32 becomes the equal double.",
};

/** @param {Page} page @param {"query" | "aggregate"} route @param {() => object} body */
export const exportButton = (page, route, body) =>
  button("Export", () => openExport(page, route, body()), { icon: "download" });

/** @param {Page} page @param {string} route @param {object} body */
function openExport(page, route, body) {
  /** @type {keyof WRITERS} */
  let format = "NDJSON";
  const note = h("p", NOTES[format]), status = h("div.stack", { role: "status" });
  const formats = /** @type {(keyof WRITERS)[]} */ (Object.keys(WRITERS));

  async function onSubmit() {
    const writer = WRITERS[format](), name = `${page.collection}.${format.toLowerCase()}`;
    let count = 0;
    try {
      for await (const lines of streamLines("POST", collectionPath(page, route), { body, signal })) {
        writer.add(lines);
        count += lines.length;
        if (writer.size() > BYTES_MAX) {
          throw new Error(`The export is larger than ${formatBytes(BYTES_MAX)}. Use “nexadb export”.`);
        }
        fill(status, `${plural(count, "document")}, ${formatBytes(writer.size())}…`);
      }
    } catch (error) {
      fill(status);
      if (isAbort(error)) return;
      throw new Error(`No file was saved. ${messageOf(error)}`);
    }
    const href = URL.createObjectURL(new Blob(writer.finish()));
    h("a", { href, download: name }).click();
    // The browser reads the blob after the click has returned.
    setTimeout(() => URL.revokeObjectURL(href), 60000);
    toast(`Exported ${plural(count, "document")}`);
    if (!writer.losses?.size) return;
    fill(status, notice("warn", h("p", `${name} is saved. CSV does not keep everything that NDJSON does:`),
      [...writer.losses].map(([loss, fields]) => h("p", `${loss}: `, h("strong", clip([...fields].join(", "), 300))))));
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
