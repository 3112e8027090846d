// The cells of the CSV files that the console writes. Text and JSON are in quotes and nothing else
// is, so each cell shows its type, with the exceptions that `lossOf` names.

import { isWrapper, JsonNumber, parse, stringify } from "../../core/json.js";
import { plainText, unwrap } from "../values.js";
import { escapeFormula, unescapeFormula } from "./formulas.js";

/** @typedef {import("../../core/json.js").Json} Json */

const DECIMAL = /^-?(\d+(\.\d+)?(E[+-]\d+)?|NaN|Infinity)$/;
const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?(e[+-]\d+)?$/;

/** The unquoted text of each wrapper but that of a decimal. */
export const SHAPES = {
  $oid: /^[\da-f]{24}$/,
  $uuid: /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/,
  $date: /^\d{4}-\d\d-\d\dT[\d:.]+Z$/,
};

/** @param {string} text */
export const quote = (text) => `"${escapeFormula(text).replace(/"/g, '""')}"`;

/** @param {Json | undefined} value */
export function writeCell(value) {
  if (value === undefined || value === null) return "";
  if (typeof value === "string") return quote(value);
  return value instanceof Map || Array.isArray(value) ? plainText(value) ?? quote(stringify(value)) : String(value);
}

/** @param {string} text Whether it is a decimal in a spelling that no integer or double has. */
export function isOnlyDecimal(text) {
  if (!DECIMAL.test(text) || SHAPES.$oid.test(text)) return false;
  if (/^-?\d+$/.test(text)) return BigInt(text) < -(2n ** 63n) || BigInt(text) >= 2n ** 64n;
  return /[ENI]|\.\d+0$/.test(text) || text.replace(/^[-0.]+|\./g, "").length > 17;
}

/** @param {string} text */
export const readDecimal = (text) => DECIMAL.test(text) ? new Map([["$numberDecimal", text]]) : undefined;

/**
 * Returns undefined for an unquoted cell that the console does not write.
 * @param {string} text @param {boolean} [isQuoted] @returns {Json | undefined}
 */
export function readCell(text, isQuoted) {
  if (isQuoted) return nested(text) ?? unescapeFormula(text);
  const key = Object.entries(SHAPES).find(([, shape]) => shape.test(text))?.[0];
  if (key) return new Map([[key, text]]);
  if (isOnlyDecimal(text)) return readDecimal(text);
  return NUMBER.test(text) ? new JsonNumber(text) : /^(true|false)$/.test(text) ? text === "true" : undefined;
}

/** @param {string} text Returns the object or array that `writeCell` spells this way. */
function nested(text) {
  try {
    const value = /^[[{]/.test(text) ? parse(text) : null;
    return value && stringify(value) === text && !(isWrapper(value) && plainText(value)) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** @param {Json | undefined} value Returns what an import may change about it. */
export function lossOf(value) {
  if (value === null) return "A null is an empty cell, which imports as a missing field";
  if (unwrap(value, "$numberDecimal")) {
    return "A decimal such as 9.99 looks like a double, so check the column's type when you import the file";
  }
  if (typeof value !== "string") return undefined;
  return nested(value) && "Text that is JSON imports as an object or array, unless the column's type is text";
}
