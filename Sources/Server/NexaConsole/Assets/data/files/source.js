// Opens a file for import: detects its format by its content and reads it as documents.

import { exportedColumns, inferColumns, rowToDocument } from "./columns.js";
import { DELIMITERS, detectDialect, rowSplitter } from "./csv.js";
import { pieceToDocument, recordSplitter } from "./records.js";
import { checkEncoding, refusal, textChunks } from "./text.js";

/** @typedef {import("../../core/json.js").JsonObject} JsonObject */
/** @typedef {{line: number, document?: JsonObject, error?: string}} Entry */
/**
 * @typedef {object} FileSource
 * @property {string} description
 * @property {import("./columns.js").Column[]} columns Empty for JSON. Their types may be changed.
 * @property {() => AsyncGenerator<{entries: Entry[], position: number}>} read
 */

/** The byte order mark with which the console's CSV files begin. */
const UTF8_MARK = String([0xef, 0xbb, 0xbf]);

/**
 * @param {File} file @param {AbortSignal} signal
 * @returns {Promise<FileSource>}
 */
export async function openSource(file, signal) {
  const encoding = await checkEncoding(file, signal);
  const { text = "", isLast = true } = (await textChunks(file, encoding).next()).value ?? {};
  const start = text.trimStart(), suffix = `, ${encoding.toUpperCase()}`;
  if (!start) throw new Error("This file is empty.");
  if (/^<(\?xml|!doctype|html|table)/i.test(start)) throw refusal("This file is HTML or XML.");

  /**
   * @template {{line: number}} Raw
   * @param {(text: string, isLast: boolean) => Raw[]} split
   * @param {(raw: Raw) => JsonObject} convert
   */
  async function* read(split, convert, skippedLines = 0) {
    for await (const { text, position, isLast } of textChunks(file, encoding)) {
      const entries = split(text, isLast).filter((raw) => raw.line > skippedLines).map((raw) => {
        try {
          return { line: raw.line, document: convert(raw) };
        } catch (error) {
          return { line: raw.line, error: /** @type {Error} */ (error).message };
        }
      });
      yield { entries, position };
    }
  }

  if (!/^(\{|\[\s*[[{\]])/.test(start) && !/\.(nd)?jsonl?$/i.test(file.name)) {
    const dialect = detectDialect(text, isLast);
    const hasMark = String(new Uint8Array(await file.slice(0, 3).arrayBuffer())) === UTF8_MARK;
    const columns = hasMark && dialect.delimiter === "," && exportedColumns(dialect) || inferColumns(dialect);
    return {
      description: `separated by ${DELIMITERS.get(dialect.delimiter) ?? dialect.delimiter}${suffix}`,
      columns,
      read: () => read(rowSplitter(dialect.delimiter, dialect.isPadded),
        (row) => rowToDocument(row, columns), dialect.lastHeaderLine),
    };
  }
  if (!/^[[{]/.test(start)) throw refusal("This file does not start with a JSON object or array.");
  const firstLine = start.split(/[\r\n]/, 1)[0];
  const layout = start[0] === "[" ? "array"
    : /\},?\s*$/.test(firstLine) && recordsIn(firstLine) === 1 ? "lines" : "objects";
  return {
    description: { array: "a JSON array", lines: "NDJSON", objects: "JSON" }[layout] + suffix,
    columns: [],
    read: () => read(recordSplitter(layout), pieceToDocument),
  };
}

/** @param {string} line */
const recordsIn = (line) => recordSplitter("objects")(line, false).length;

/**
 * Returns the first entries. Refuses a file that only wraps its records, as {"items": [...]} does.
 * @param {FileSource} source @param {number} count At least 2.
 */
export async function firstEntries(source, count) {
  /** @type {Entry[]} */
  let first = [];
  for await (const { entries } of source.read()) {
    first = first.concat(entries.slice(0, count - first.length));
    if (first.length === count) break;
  }
  if (!first.length) throw new Error("This file has no records.");
  const only = first.length === 1 && !source.columns.length ? first[0].document : undefined;
  for (const [key, value] of only && !only.has("_id") ? only : []) {
    if (Array.isArray(value) && value.length > 1 && value.every((item) => item instanceof Map)) {
      throw refusal(`The records seem to be inside the field ${key}.`, `--records ${key}`);
    }
  }
  return first;
}
