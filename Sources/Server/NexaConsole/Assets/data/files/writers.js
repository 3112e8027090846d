// Turns lines of Extended JSON into the content of an exported file.

import { parse } from "../../core/json.js";
import { lossOf, quote, writeCell } from "./exported.js";

/**
 * @typedef {object} Writer
 * @property {(lines: string[]) => void} add
 * @property {() => number} size
 * @property {() => BlobPart[]} finish
 * @property {Map<string, Set<string>>} [losses] What an import may change, and in which fields.
 */

const COLUMNS_MAX = 2000;

/** @param {boolean} isArray @returns {Writer} */
function jsonWriter(isArray) {
  /**
   * Blobs, which a browser may keep on disk.
   * @type {Blob[]}
   */
  const parts = [];
  const separator = isArray ? ",\n" : "\n";
  let size = 0;
  return {
    add(lines) {
      const part = new Blob([parts.length ? separator : "", lines.join(separator)]);
      parts.push(part);
      size += part.size;
    },
    size: () => size,
    finish: () => isArray ? ["[\n", ...parts, "\n]\n"] : [...parts, parts.length ? "\n" : ""],
  };
}

/**
 * The columns are all top-level fields. They are known only at the end, so rows are padded then.
 * @returns {Writer}
 */
function csvWriter() {
  /** @type {Set<string>} */
  const names = new Set();
  /** @type {{text: string, width: number}[]} */
  const rows = [];
  let size = 0;
  /** @type {Map<string, Set<string>>} */
  const losses = new Map();
  return {
    losses,
    add(lines) {
      for (const line of lines) {
        const document = /** @type {import("../../core/json.js").JsonObject} */ (parse(line));
        for (const [name, value] of document) {
          names.add(name);
          const loss = lossOf(value);
          if (loss) losses.set(loss, (losses.get(loss) ?? new Set()).add(name));
        }
        if (names.size > COLUMNS_MAX) throw new Error(`The documents have more than ${COLUMNS_MAX} fields. Export JSON.`);
        const text = [...names].map((name) => writeCell(document.get(name))).join(",");
        rows.push({ text, width: Math.max(1, names.size) });
        size += text.length - names.size;
      }
    },
    size: () => size + rows.length * (names.size + 2),
    // Excel reads UTF-8 only after a byte order mark.
    finish: () => ["\ufeff", [...names].map(quote).join(","), "\r\n",
      rows.map(({ text, width }) => `${text}${",".repeat(Math.max(0, names.size - width))}\r\n`).join("")],
  };
}

/** @type {Record<"NDJSON" | "JSON" | "CSV", () => Writer>} */
export const WRITERS = {
  NDJSON: () => jsonWriter(false),
  JSON: () => jsonWriter(true),
  CSV: csvWriter,
};
