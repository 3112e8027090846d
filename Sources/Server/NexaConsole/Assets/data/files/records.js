// Splits JSON text into records: lines, the elements of one array, or consecutive objects.

import { JsonError, parse } from "../../core/json.js";
import { RECORD_LENGTH_MAX, refusal } from "./text.js";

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

/**
 * Extended JSON stays as it is: the node reads it.
 * @param {Piece} piece
 */
export function pieceToDocument({ text }) {
  try {
    const value = parseRecord(text.replace(/,\s*$/, ""));
    if (!(value instanceof Map)) throw new Error("The record is not a JSON object");
    return value;
  } catch (error) {
    throw error instanceof JsonError ? new Error(`Invalid JSON: ${error.reason}`) : error;
  }
}

/** @param {string} text The strict parser goes first: it is faster, and keeps the sign of -0. */
function parseRecord(text) {
  try {
    return parse(text);
  } catch {
    return parse(text, true);
  }
}
