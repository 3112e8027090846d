// The export dialog. The file is saved only after the last document has arrived, so a failure
// never leaves a short file.

import { collectionPath, isAbort, TYPED } from "../../core/api.js";
import { fill, h } from "../../core/dom.js";
import { formatBytes, plural } from "../../core/format.js";
import { stringify } from "../../core/json.js";
import { streamLines } from "../../core/lines.js";
import { button, segmented } from "../../ui/controls.js";
import { openDialog } from "../../ui/dialog.js";
import { messageOf, toast } from "../../ui/toast.js";
import { WRITERS } from "./writers.js";

/** @typedef {import("../../core/router.js").Page} Page */

const BYTES_MAX = 256 << 20;
const TYPED_KEY = /\{"\$(oid|uuid|numberDecimal|regularExpression)":/;
const NOTES = {
  NDJSON: "One document per line, with all types.",
  JSON: "One array of documents, with all types.",
  CSV: "One column per top-level field. Text that a spreadsheet would run as a formula gets a leading apostrophe.",
};

/** @param {Page} page @param {"query" | "aggregate"} route @param {() => object} body */
export const exportButton = (page, route, body) =>
  button("Export", () => openExport(page, route, body()), { icon: "download" });

/** @param {Page} page @param {string} route @param {object} body */
function openExport(page, route, body) {
  /** @type {keyof WRITERS} */
  let format = "NDJSON";
  const note = h("p", NOTES[format]), status = h("p.stack", { role: "status" });
  const formats = /** @type {(keyof WRITERS)[]} */ (Object.keys(WRITERS));

  // Any import reads back the $ext of an untyped response, but the node would convert such a filter.
  const namesTypes = TYPED_KEY.test(stringify(body));

  async function onSubmit() {
    const query = namesTypes || format === "CSV" ? TYPED : {};
    const writer = WRITERS[format](namesTypes), name = `${page.collection}.${format.toLowerCase()}`;
    let count = 0;
    try {
      for await (const lines of streamLines("POST", collectionPath(page, route), { body, query, signal })) {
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
  }

  const { signal } = openDialog({
    title: Object.keys(body).length ? "Export all results" : `Export ${page.collection}`,
    body: [
      h("div", segmented("Format", formats, format, (choice) => fill(note, NOTES[format = choice]))),
      note,
      namesTypes && h("p", "JSON has decimals, UUIDs and ObjectIds as Extended JSON. Read it with ", h("code", "nexadb import --keep-types"), "."),
      h("p.muted", `The console exports up to ${formatBytes(BYTES_MAX)}. For more, use `, h("code", "nexadb export"), "."),
      status,
    ],
    submit: "Export",
    onSubmit,
  });
}
