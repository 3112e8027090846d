// The types of the columns of a delimited file. A column is text unless every sampled cell converts
// without loss, so 007, 12E3, 1,234 and a quoted "5" stay as they are.

import { clip } from "../../core/format.js";
import { JsonNumber, parse } from "../../core/json.js";

/** @typedef {import("../../core/json.js").Json} Json */
/** @typedef {import("./csv.js").Row} Row */
/** @typedef {{name: string, type: string}} Column */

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

/** Each converts a trimmed cell, or returns undefined. @type {Record<string, (text: string) => Json | undefined>} */
export const TYPES = {
  text: (text) => text,
  number,
  "number (1,5)": (text) => text.includes(".") ? undefined : number(text.replace(",", ".")),
  boolean: (text) => /^(true|false)$/i.test(text) ? /^t/i.test(text) : undefined,
  "ISO date": (text) => /^\d{4}-\d\d-\d\d/.test(text) ? new Map([["$date", text]]) : undefined,
  JSON(text) {
    try {
      return parse(text);
    } catch {
      return undefined;
    }
  },
};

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
    /** Whether the separator may group thousands. @param {string} mark */
    const isAmbiguous = (mark) => cells.some((cell) => cell.includes(mark)) &&
      cells.every((cell) => !cell.includes(mark) || /^-?[1-9]\d{0,2}[.,]\d{3}$/.test(cell));
    let type = "text";
    if (name === "_id" || !cells.length) return { name, type };
    if (cells.every((cell) => /^[[{]/.test(cell)) && fits("JSON")) type = "JSON";
    else if (filled.some((row) => row.quoted[index])) type = "text";
    else if (fits("boolean")) type = "boolean";
    else if (fits("number")) type = delimiter === ";" && isAmbiguous(".") ? "text" : "number";
    else if (fits("number (1,5)") && !isAmbiguous(",")) type = "number (1,5)";
    return { name, type };
  });
}

/**
 * Throws if the row is malformed, or a cell does not have the type of its column.
 * @param {Row} row @param {Column[]} columns
 */
export function rowToDocument({ cells, error }, columns) {
  if (error) throw new Error(error);
  if (cells.length < columns.length || cells.some((cell, index) => !columns[index]?.name && cell.trim())) {
    throw new Error(`The row has ${cells.length} cells, but the header names ${columns.length} columns`);
  }
  /** @type {import("../../core/json.js").JsonObject} */
  const document = new Map();
  columns.forEach(({ name, type }, index) => {
    const text = cells[index].trim();
    const value = type === "text" ? unescapeFormula(cells[index]) : text ? TYPES[type](text) : null;
    if (value === undefined) throw new Error(`${name}: “${clip(text, 40)}” does not have the type ${type}`);
    if (name) document.set(unescapeFormula(name), value);
  });
  return document;
}

// The convention of `nexadb export` (docs/using/file-formats.md#formulas).
const FORMULA = /^'*[=+\-@＝＋－＠\t\r\n\0]/;

/** @param {string} text */
const isFormula = (text) => FORMULA.test(text) && !/^'*-(\d+(\.\d+)?)?$/.test(text);

/** @param {string} text */
export const escapeFormula = (text) => isFormula(text) ? `'${text}` : text;

/** @param {string} text */
const unescapeFormula = (text) => text[0] === "'" && isFormula(text) ? text.slice(1) : text;
