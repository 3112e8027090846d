// Writes values in the shell's syntax: JSON, with a constructor such as ObjectId("…") in place of
// Extended JSON. parse(text, true) returns exactly the value that was written, so an editor that is
// saved unchanged changes nothing.

import { isWrapper, parse, stringify } from "./json.js";
import { constructorJson, CONSTRUCTORS, LiteralError } from "./literals.js";

/** @typedef {import("./json.js").Json} Json */

/** Binary data, special doubles and `$ext` stay Extended JSON, as in the shell's output. */
const NAMES = new Map([
  ["$date", "ISODate"], ["$numberDecimal", "NumberDecimal"], ["$oid", "ObjectId"],
  ["$regularExpression", "RegExp"], ["$uuid", "UUID"],
]);

/**
 * Returns the call that makes a typed value, if one makes exactly its Extended JSON.
 * @param {unknown} value
 */
export function constructorText(value) {
  if (!(value instanceof Map && isWrapper(value))) return undefined;
  const [[key, content]] = value, name = NAMES.get(key);
  const values = content instanceof Map ? [...content.values()] : [content];
  if (!name || !values.every((each) => typeof each === "string")) return undefined;
  try {
    if (stringify(parse(constructorJson(name, values))) !== stringify(value)) return undefined;
  } catch (error) {
    if (error instanceof LiteralError) return undefined;
    throw error;
  }
  return `${name}(${values.map((each) => stringify(each)).join(", ")})`;
}

/** @param {unknown} value @param {string} [indent] As for `stringify`. */
export const shellText = (value, indent) => stringify(value, indent, constructorText);

/**
 * As `shellText`, for a document, which is never a typed value whatever its first key is.
 * @param {unknown} document @param {string} [indent]
 */
export const documentText = (document, indent) =>
  stringify(document, indent, (value) => value === document ? undefined : constructorText(value));

const OTHER_VALUE = new RegExp(
  String.raw`^(?:["'[{]|(?:new\s+)?(?:${[...CONSTRUCTORS.keys()].join("|")})\s*\(|` +
    String.raw`(?:true|false|null|NaN|-?Infinity|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d+)?)$)`);

/**
 * Whether a string without quotes would pass for another value, or hide some of its characters.
 * @param {string} text
 */
export const needsQuotes = (text) => OTHER_VALUE.test(text) || /^$|^\s|\s$|\p{Cc}/u.test(text);

/**
 * As `shellText`, but a string has quotes only if it needs them.
 * @param {Json} value
 */
export const briefText = (value) =>
  typeof value === "string" && !needsQuotes(value) ? value : shellText(value);
