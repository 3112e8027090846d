// Shows values in the shell's syntax: in a table cell, and as highlighted text. Long values are clipped.

import { h } from "../core/dom.js";
import { clip, formatBytes, formatCount, plural } from "../core/format.js";
import { EscapedObject, isWrapper, JsonNumber, parse, stringify } from "../core/json.js";
import { TOKENS } from "../core/literals.js";
import { briefText, constructorText, documentText, needsQuotes, shellText } from "../core/notation.js";

/** @typedef {import("../core/json.js").Json} Json */

const CELL_LENGTH = 120;
const BLOCK_LENGTH = 4000;
const COLON = /\s*:/y;

/** Fields that the node sets. */
export const TIME_FIELDS = ["_created_at", "_updated_at"];

/**
 * Splits text, which need not be valid JSON, into coloured spans.
 * @param {string} text
 */
export function highlight(text) {
  const nodes = [];
  let end = 0;
  for (const { 0: token, index = 0 } of text.matchAll(TOKENS)) {
    if (/^[[\]{}():,]$/.test(token)) continue;
    COLON.lastIndex = index + token.length;
    const kind = /^(#|\/\/)/.test(token) ? "comment"
      : COLON.test(text) ? /^["']?\$/.test(token) ? "operator" : "key"
      : /^["'/]/.test(token) ? "string" : /^[-+.\d]/.test(token) ? "number" : "literal";
    nodes.push(text.slice(end, index), h("span", { class: `json-${kind}` }, token));
    end = index + token.length;
  }
  return [...nodes, text.slice(end)];
}

/** @param {Json} document */
export function jsonBlock(document) {
  const text = documentText(document, "  "), hidden = text.length - BLOCK_LENGTH;
  return h("pre.code", highlight(clip(text, BLOCK_LENGTH)),
    hidden > 0 && h("span.muted", `\n(${formatCount(hidden)} more characters)`));
}

/**
 * Returns the content of a wrapper such as {"$date": ...}, if the value is one.
 * @param {Json | undefined} value @param {string} key
 */
function unwrap(value, key) {
  const content = value instanceof Map && value.size === 1 && isWrapper(value) ? value.get(key) : undefined;
  return typeof content === "string" ? content : undefined;
}

/** @type {Record<string, string>} The types of ids that are Extended JSON, by their key. */
const WRAPPED_ID_TYPES = {
  $binary: "binary", $date: "date", $double: "double", $numberDecimal: "decimal", $numberDouble: "double",
  $numberInt: "integer", $numberLong: "integer", $oid: "objectId", $uuid: "uuid",
};

/** @type {Record<string, string>} The types of ids that are `$ext`, by their code. 100 is binary data with a subtype. */
const EXTENSION_ID_TYPES = { "-1": "date", 98: "decimal", 100: "binary" };

/** @param {string} text Whether it is an integer of 64 bits, signed or unsigned. */
const isInteger = (text) => /^-?\d+$/.test(text) && BigInt(text) >= -(2n ** 63n) && BigInt(text) < 2n ** 64n;

/**
 * Returns the name of an id's type, or nothing for a value that is no id.
 * @param {Json | undefined} id
 * @returns {string | undefined}
 */
export function idType(id) {
  if (typeof id === "string" || typeof id === "boolean") return typeof id;
  if (id instanceof JsonNumber) return isInteger(id.text) ? "integer" : "double";
  if (!(id instanceof Map)) return undefined;
  if (!isWrapper(id)) return "object";
  const extension = id.get("$ext");
  return extension instanceof Map ? EXTENSION_ID_TYPES[`${extension.get("type")}`] : WRAPPED_ID_TYPES[[...id.keys()][0]];
}

/**
 * Returns an id as a URL spells it, or nothing for a value that is no id.
 * @param {Json | undefined} id
 */
export function idParameters(id) {
  const type = idType(id);
  const text = typeof id === "string" ? id
    : id instanceof JsonNumber && type === "integer" ? id.text : unwrap(id, "$uuid") ?? unwrap(id, "$oid");
  return type === undefined ? undefined
    : text === undefined ? { id: stringify(id), id_type: "json" } : { id: text, id_type: type };
}

/**
 * Replaces each UUID and ObjectId that is given as `$ext` or `$binary` by `$uuid` or `$oid`.
 * @param {Json} value
 * @returns {Json}
 */
export function namedIds(value) {
  if (Array.isArray(value)) return value.map(namedIds);
  if (!(value instanceof Map) || value instanceof EscapedObject) return value;
  if (!isWrapper(value)) return new Map([...value].map(([key, item]) => [key, namedIds(item)]));
  const inner = value.size === 1 ? value.get("$ext") ?? value.get("$binary") : undefined;
  if (!(inner instanceof Map)) return value;
  const type = inner.get("type"), data = inner.get("data") ?? inner.get("base64");
  const code = type instanceof JsonNumber ? type.text : /^0?4$/.test(`${inner.get("subType")}`) ? "96" : "";
  if (typeof data !== "string" || !["96", "97"].includes(code)) return value;
  const digits = [...atob(data)].map((byte) => byte.charCodeAt(0).toString(16).padStart(2, "0")).join("");
  if (digits.length !== (code === "96" ? 32 : 24)) return value;
  return new Map([code === "96" ? ["$uuid", digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-")] : ["$oid", digits]]);
}

/**
 * Returns the id that the text spells: as a bare number, UUID or ObjectId, or in the shell's syntax.
 * @param {string} text
 * @returns {Json | Error | undefined} An error if it begins as a value does, and is malformed.
 */
export function typedId(text) {
  if (/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text)) return new Map([["$uuid", text]]);
  if (/^[\da-f]{24}$/i.test(text)) return new Map([["$oid", text]]);
  try {
    // The string 007 is not the integer 7.
    const id = /^-?0\d|^-0$/.test(text) ? undefined : namedIds(parse(text, true));
    return idType(id) && id;
  } catch (error) {
    return /^\s*(["'{]|(new )?\w+\()/.test(text) ? /** @type {Error} */ (error) : undefined;
  }
}

/**
 * Returns an id as it is shown. `findId` reads it back.
 * @param {Json | undefined} id
 */
export const idText = (id) => id === undefined ? "" : briefText(id);

/** @param {Json | undefined} value */
export const isVector = (value) =>
  Array.isArray(value) && value.length > 1 && value.every((item) => item instanceof JsonNumber);

/** @param {Json | undefined} value */
export function cell(value) {
  if (value === undefined) return null;
  if (typeof value === "string") {
    const text = clip(value, CELL_LENGTH);
    return needsQuotes(text) ? h("span.mono.json-string", clip(stringify(text), CELL_LENGTH)) : text;
  }
  if (value instanceof JsonNumber) return h("span.mono.json-number", clip(value.text, CELL_LENGTH));
  if (value === null || typeof value === "boolean") return h("span.mono.json-literal", `${value}`);
  const call = constructorText(value), binary = unwrap(value, "$binary");
  if (call) return h("span.mono", highlight(clip(call, CELL_LENGTH)));
  if (binary) return h("span.muted", `binary, ${formatBytes(Math.floor(binary.replace(/=/g, "").length * 0.75))}`);
  if (Array.isArray(value) && value.length > 4 && isVector(value)) {
    return h("span.muted", plural(value.length, "number"));
  }
  return h("span.mono.muted", clip(shellText(value), CELL_LENGTH));
}

/** @param {Json | undefined} id Unlike `cell`, it shows the content of binary data, in the colour of its link. */
export const idCell = (id) => idType(id) ? clip(idText(id), CELL_LENGTH) : cell(id);
