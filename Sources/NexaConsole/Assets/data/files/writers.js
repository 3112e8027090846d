// Turns lines of NDJSON into the content of an exported file.

import { parse, stringify } from "../../core/json.js";
import { plainText, unwrap } from "../values.js";
import { escapeFormula } from "./columns.js";
import { EXTENDED_KEY } from "./records.js";

/**
 * @typedef {{add: (lines: string[]) => void, size: () => number, finish: () => BlobPart[]}} Writer
 */

const COLUMNS_MAX = 2000;

/** @param {boolean} isArray @param {boolean} isTyped The lines are Extended JSON. @returns {Writer} */
function jsonWriter(isArray, isTyped) {
  /**
   * Blobs, which a browser may keep on disk.
   * @type {Blob[]}
   */
  const parts = [];
  const separator = isArray ? ",\n" : "\n";
  let size = 0;
  return {
    add(lines) {
      const joined = lines.join(separator), text = isTyped ? joined : joined.replace(EXTENDED_KEY, '{"\\u0024$1"');
      const part = new Blob([parts.length ? separator : "", text]);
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
  /** @param {string} text */
  const quote = (text) => `"${escapeFormula(text).replace(/"/g, '""')}"`;
  /** @param {import("../../core/json.js").Json | undefined} value */
  function format(value) {
    if (value === undefined || value === null) return "";
    if (typeof value === "string") return quote(value);
    const isNested = value instanceof Map || Array.isArray(value);
    const text = plainText(value);
    if (text && unwrap(value, "$numberDecimal")) return text;
    return isNested ? quote(text ?? stringify(value)) : String(value);
  }
  return {
    add(lines) {
      for (const line of lines) {
        const document = /** @type {import("../../core/json.js").JsonObject} */ (parse(line));
        for (const name of document.keys()) names.add(name);
        if (names.size > COLUMNS_MAX) throw new Error(`The documents have more than ${COLUMNS_MAX} fields. Export JSON.`);
        const text = [...names].map((name) => format(document.get(name))).join(",");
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

/** @type {Record<"NDJSON" | "JSON" | "CSV", (isTyped: boolean) => Writer>} */
export const WRITERS = {
  NDJSON: (isTyped) => jsonWriter(false, isTyped),
  JSON: (isTyped) => jsonWriter(true, isTyped),
  CSV: csvWriter,
};
