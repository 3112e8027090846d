// The types of the columns of a delimited file. A column is text unless every sampled cell converts
// without loss, so 007, 12E3, 1,234 and a quoted "5" stay as they are.

import { clip } from "../../core/format.js";
import { JsonNumber, parse } from "../../core/json.js";
import { isOnlyDecimal, readCell, readDecimal, SHAPES } from "./exported.js";
import { unescapeFormula } from "./formulas.js";

/** @typedef {import("../../core/json.js").Json} Json */
/** @typedef {import("./csv.js").Row} Row */
/**
 * @typedef {object} Column
 * @property {string} name
 * @property {string} type
 * @property {string} [warning]
 * @property {boolean} [isExported] The console wrote the file, so an empty cell is a missing field.
 */

/** @param {string} text Returns undefined unless 64-bit integers or doubles keep its digits. */
function number(text) {
  const [, whole, fraction, exponent] = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]\d+)?$/.exec(text) ?? [];
  if (!whole) return undefined;
  const digits = (whole + (fraction ?? "").slice(1)).replace(/^0+/, "").replace(/0+$/, "");
  const fits = fraction || exponent
    ? Number.isFinite(Number(text)) && (digits.length <= 15 ||
      Math.abs(Number(text)).toExponential(Math.min(99, digits.length - 1)).replace(/\.|e.*/g, "") === digits)
    : BigInt(text) >= -(2n ** 63n) && BigInt(text) < 2n ** 64n;
  return fits ? new JsonNumber(text) : undefined;
}

const POINT = "number (1,234.5)", COMMA = "number (1.234,5)";
export const EXPORTED = "as exported";

/** Text with such a shape may have been a value of this type, which only the user knows. */
const LOOKALIKES = Object.entries({ ObjectId: SHAPES.$oid, UUID: SHAPES.$uuid, "ISO date": SHAPES.$date });

/**
 * Each converts a trimmed cell, or returns undefined.
 * @type {Record<string, (text: string, isQuoted?: boolean) => Json | undefined>}
 */
export const TYPES = {
  text: (text) => text,
  number,
  [POINT]: (text) => number(/^-?\d{1,3}(,\d{3})+(\.\d+)?$/.test(text) ? text.replace(/,/g, "") : text),
  [COMMA]: (text) => /^-?(\d+|\d{1,3}([.\s]\d{3})+)(,\d+)?$/.test(text)
    ? number(text.replace(/[.\s]/g, "").replace(",", ".")) : undefined,
  decimal: readDecimal,
  boolean: (text) => /^(true|false)$/i.test(text) ? /^t/i.test(text) : undefined,
  "ISO date": (text) => /^\d{4}-\d\d-\d\d/.test(text) ? new Map([["$date", text]]) : undefined,
  ObjectId: (text) => SHAPES.$oid.test(text.toLowerCase()) ? new Map([["$oid", text]]) : undefined,
  UUID: (text) => SHAPES.$uuid.test(text.toLowerCase()) ? new Map([["$uuid", text]]) : undefined,
  [EXPORTED]: readCell,
  JSON(text) {
    try {
      return parse(text);
    } catch {
      return undefined;
    }
  },
};

/**
 * Returns the columns of a file that the console wrote, or nothing if a cell shows that it did not.
 * @param {{header: Row, rows: Row[]}} sample
 * @returns {Column[] | undefined}
 */
export function exportedColumns({ header, rows }) {
  /** @param {Row} row */
  const conforms = ({ cells, quoted }) => cells.every((cell, at) => quoted[at] || !cell || readCell(cell) !== undefined);
  if (!header.cells.every((name, at) => name && header.quoted[at]) || !rows.every(conforms)) return undefined;
  return header.cells.map((name, index) => {
    const filled = rows.filter((row) => row.cells[index]);
    const isDecimal = filled.every((row) => !row.quoted[index] && readDecimal(row.cells[index])) &&
      filled.some((row) => isOnlyDecimal(row.cells[index]));
    return { name, type: isDecimal ? "decimal" : EXPORTED, isExported: true };
  });
}

/**
 * @param {{names: string[], rows: Row[], delimiter: string}} sample
 * @returns {Column[]}
 */
export function inferColumns({ names, rows, delimiter }) {
  return names.map((name, index) => {
    const filled = rows.filter((row) => !row.error && row.cells.length >= names.length && row.cells[index].trim());
    const cells = filled.map((row) => row.cells[index].trim());
    /** @param {string} type */
    const fits = (type) => cells.every((cell) => TYPES[type](cell) !== undefined);
    if (!cells.length) return { name, type: "text" };
    const lookalike = LOOKALIKES.find(([, shape]) => cells.every((cell) => shape.test(cell)))?.[0] ??
      (name === "_id" && fits("number") && "number");
    if (lookalike) return { name, type: "text", warning: `${name} stays text unless you choose the type ${lookalike}.` };
    if (name === "_id") return { name, type: "text" };
    if (cells.every((cell) => /^[[{]/.test(cell)) && fits("JSON")) return { name, type: "JSON" };
    // Quotes mark text, unless the cell needs them.
    const quoted = filled.find((row) => row.quoted[index] && !row.cells[index].includes(delimiter));
    // 1,234 has two readings. So has 1.234 where the delimiter suggests a decimal comma.
    const isAmbiguous = fits(POINT) && fits(COMMA) && cells.some((cell) => (delimiter === ";" ? /[.,]/ : /,/).test(cell));
    const type = !quoted && !isAmbiguous && ["boolean", "number", POINT, COMMA].find(fits);
    if (type) return { name, type };
    const numericCount = cells.filter((cell) => /^[-+$€£]?[\p{Nd}\s.,．]+%?$/u.test(cell) && !/\..+\./.test(cell)).length;
    const odd = filled.find((_, at) => number(cells[at]) === undefined) ?? quoted ?? filled[0];
    const cause = `${odd === quoted ? "the quoted " : ""}“${clip(odd.cells[index], 40)}” on line ${odd.line}`;
    return { name, type: "text", warning: numericCount * 2 > cells.length ? `${name} stays text because of ${cause}.` : undefined };
  });
}

/**
 * Throws if the row is malformed, or a cell does not have the type of its column.
 * @param {Row} row @param {Column[]} columns
 */
export function rowToDocument({ cells, quoted, error }, columns) {
  if (error) throw new Error(error);
  if (cells.length < columns.length || cells.some((cell, index) => !columns[index]?.name && cell.trim())) {
    throw new Error(`The row has ${cells.length} cells, but the header names ${columns.length} columns`);
  }
  /** @type {import("../../core/json.js").JsonObject} */
  const document = new Map();
  columns.forEach(({ name, type, isExported }, index) => {
    if (isExported && !cells[index] && !quoted[index]) return;
    const text = type === EXPORTED ? cells[index] : cells[index].trim();
    const value = type === "text" ? unescapeFormula(cells[index])
      : text || type === EXPORTED ? TYPES[type](text, quoted[index]) : null;
    if (value === undefined) throw new Error(`${name}: “${clip(text, 40)}” does not have the type ${type}`);
    if (name) document.set(unescapeFormula(name), value);
  });
  return document;
}
