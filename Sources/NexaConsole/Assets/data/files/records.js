// Splits JSON text into records: lines, the elements of one array, or consecutive objects.

import { JsonError, JsonNumber, parse } from "../../core/json.js";
import { unwrap } from "../values.js";
import { RECORD_LENGTH_MAX, refusal } from "./text.js";

/** @typedef {import("../../core/json.js").Json} Json */
/** @typedef {{line: number, text: string}} Piece */

/**
 * Returns a function that takes the next chunk and returns the records that it completes. It only
 * finds their ends; `pieceToDocument` checks them.
 * @param {"lines" | "array" | "objects"} layout With "lines", a malformed record ends at its line.
 */
export function recordSplitter(layout) {
  let line = 1, previous = "", depth = 0, inString = false, isEscaped = false;
  let outer = layout === "array" ? "before" : "inside";
  /** @type {Piece | null} */
  let piece = null;
  /** @param {string} text @param {boolean} isLast */
  return (text, isLast) => {
    /** @type {Piece[]} */
    const pieces = [];
    let start = 0;
    /** @param {number} end */
    function finish(end) {
      if (piece) pieces.push({ line: piece.line, text: piece.text + text.slice(start, end) });
      piece = null;
    }
    for (let at = 0; at < text.length; previous = text[at++]) {
      const character = text[at], isBreak = character === "\n" || character === "\r";
      if (isBreak && previous + character !== "\r\n") line++;
      if (!piece) {
        if (/[\s,]/.test(character)) continue;
        if (outer === "after") throw refusal(`Text follows the end of the array on line ${line}.`);
        if (outer === "before" || layout === "array" && character === "]") {
          outer = outer === "before" ? "inside" : "after";
          continue;
        }
        piece = { line, text: "" };
        start = at;
      }
      if (layout === "lines") {
        if (isBreak) finish(at);
      } else if (inString) {
        inString = isEscaped || character !== '"';
        isEscaped = !isEscaped && character === "\\";
      } else if (character === '"') inString = true;
      else if (character === "{" || character === "[") depth++;
      else if (depth > 0 && (character === "}" || character === "]")) {
        if (--depth === 0) finish(at + 1);
      } else if (depth === 0 && (character === "," || character === "]")) {
        finish(at);
        if (character === "]" && layout === "array") outer = "after";
      }
    }
    if (isLast && layout === "lines") finish(text.length);
    if (piece && (piece.text += text.slice(start)).length > RECORD_LENGTH_MAX) {
      throw refusal(`The record on line ${piece.line} is longer than 16 MiB.`, "--records");
    }
    if (isLast && (piece || layout === "array" && outer !== "after")) {
      throw refusal(`The file ends in the middle of ${piece ? `the record on line ${piece.line}` : "its array"}.`);
    }
    return pieces;
  };
}

/** Keys of MongoDB's Extended JSON. An export escapes their dollar sign where they are data. */
export const EXTENDED_KEY = /\{\s*"\$(oid|uuid|number(?:Int|Long|Double|Decimal))"/g;

/** @param {Piece} piece */
export function pieceToDocument({ text }) {
  try {
    const value = parse(text.replace(/,\s*$/, ""), true);
    if (!(value instanceof Map)) throw new Error("The record is not a JSON object");
    return /** @type {typeof value} */ (text.search(EXTENDED_KEY) < 0 ? value : convert(value));
  } catch (error) {
    throw error instanceof JsonError ? new Error(`Invalid JSON: ${error.reason}`) : error;
  }
}

/**
 * Converts Extended JSON as `nexadb import` does.
 * @param {Json} value @returns {Json}
 */
function convert(value) {
  if (Array.isArray(value)) return value.map(convert);
  if (!(value instanceof Map)) return value;
  const integer = unwrap(value, "$numberLong") ?? unwrap(value, "$numberInt");
  const double = unwrap(value, "$numberDouble");
  if (value.has("$numberDecimal")) throw refusal("The console does not convert $numberDecimal.");
  if (double && /^(NaN|-?Infinity)$/.test(double)) return new Map([["$double", double]]);
  const digits = integer ?? double?.replace(/^-?\d+$/, "$&.0");
  if (digits && parse(digits) instanceof JsonNumber) return new JsonNumber(digits);
  return unwrap(value, "$oid") ?? unwrap(value, "$uuid") ??
    new Map([...value].map(([key, item]) => [key, convert(item)]));
}
