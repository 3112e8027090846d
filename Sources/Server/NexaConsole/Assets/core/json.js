// Lossless JSON (RFC 8259). JSON.parse rounds 64-bit integers, turns 1.0 into 1 and moves
// integer-like keys to the front. Here a number keeps its text and an object is a Map, so
// stringify(parse(text)) differs from the text only in white space and string escapes.

import { constructorJson, CONSTRUCTORS, LiteralError, numberJson, patternJson, stringValue, SYNTAX } from "./literals.js";

/** @typedef {null | boolean | string | JsonNumber | JsonArray | JsonObject} Json */
/** @typedef {Json[]} JsonArray */
/** @typedef {Map<string, Json>} JsonObject */

export class JsonNumber {
  /** @param {string} text */
  constructor(text) {
    this.text = text;
  }

  toString() {
    return this.text;
  }
}

/**
 * An object that is data although its first key names a type, such as `$oid`. The node reads and
 * writes that key with an escaped dollar sign.
 * @extends {Map<string, Json>}
 */
export class EscapedObject extends Map {}

const TYPE_KEY = /^\$(binary|date|double|ext|number(Decimal|Double|Int|Long)|oid|regularExpression|symbol|type|undefined|uuid)$/;

/** @param {Json | undefined} value Whether it is the Extended JSON of one value, such as a date. */
export const isWrapper = (value) =>
  value instanceof Map && !(value instanceof EscapedObject) && value.size <= 2 && TYPE_KEY.test([...value.keys()][0]);

export class JsonError extends Error {
  /** @param {string} reason @param {string} text @param {number} offset */
  constructor(reason, text, offset) {
    const lines = text.slice(0, offset).split("\n");
    super(`Line ${lines.length}, column ${lines[lines.length - 1].length + 1}: ${reason}`);
    this.reason = reason;
    this.offset = offset;
  }
}

const DEPTH_MAX = 200;
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const LITERAL = /true|false|null/y;

/**
 * @param {string} text
 * @param {boolean} [relaxed] Accepts the shell's syntax, and returns its values as Extended JSON.
 * @returns {Json}
 * @throws {JsonError}
 */
export function parse(text, relaxed = false) {
  let at = 0;
  /** @type {(reason: string, offset?: number) => never} */
  const fail = (reason, offset = at) => {
    throw new JsonError(reason, text, offset);
  };
  /** @type {(what: string) => never} */
  const expected = (what) =>
    fail(SYNTAX.typographicQuote.test(text[at]) ? `${text[at]} is a typographic quote: strings take " or '`
      : `expected ${what}, but ${at < text.length ? `found ${text[at]}` : "the text ends"}`);
  /** @param {RegExp} pattern */
  const take = (pattern) => {
    pattern.lastIndex = at;
    return pattern.test(text) ? text.slice(at, at = pattern.lastIndex) : "";
  };
  const peek = () => {
    if (relaxed) take(SYNTAX.blank);
    while (text[at] === " " || text[at] === "\n" || text[at] === "\t" || text[at] === "\r") at++;
    return text[at];
  };
  const isAtString = () => peek() === '"' || relaxed && text[at] === "'";

  /**
   * Gives a LiteralError the position `start`.
   * @template T
   * @param {number} start @param {() => T} translate
   */
  function located(start, translate) {
    try {
      return translate();
    } catch (error) {
      throw error instanceof LiteralError ? new JsonError(error.message, text, start) : error;
    }
  }

  /** @returns {string} */
  function string() {
    const start = at++;
    for (; text[at] !== text[start]; at += text[at] === "\\" ? 2 : 1) {
      if (at >= text.length || text[at] === "\n" && !relaxed) fail("this string has no closing quote", start);
    }
    if (relaxed) return located(start, () => stringValue(text.slice(start + 1, at++)));
    try {
      return JSON.parse(text.slice(start, ++at));
    } catch {
      return fail("this string has an invalid escape or a control character", start);
    }
  }

  /** @param {string} close @param {() => void} item */
  function items(close, item) {
    at++;
    for (let first = true; !(peek() === close && (first || relaxed)); first = false) {
      item();
      if (peek() === close) break;
      if (peek() !== ",") expected(`a comma or ${close}`);
      at++;
    }
    at++;
  }

  /**
   * Returns the JSON for a number, a regular expression, a word or a call in the shell's syntax.
   * @param {number} depth
   */
  function literal(depth) {
    if (text[at] === "/") return patternJson(take(SYNTAX.pattern) || fail("a regular expression is written as /pattern/"));
    const number = take(SYNTAX.number), word = number || take(SYNTAX.name) || expected("a value");
    if (number || word === "NaN" || word === "Infinity") return numberJson(word);
    if (/^(true|false|null)$/.test(word)) return word;
    const name = word === "new" ? (peek(), take(SYNTAX.name)) : word;
    if (!CONSTRUCTORS.has(name)) {
      throw new LiteralError(word === "undefined" ? "the value is undefined: write a value, or null"
        : word === "new" || peek() === "(" ? `expected one of ${[...CONSTRUCTORS.keys()].join(", ")}`
        : `expected a value; a string needs quotes: "${word}"`);
    }
    if (peek() !== "(") expected(`( after ${name}`);
    /** @type {Json[]} */
    const values = [];
    items(")", () => values.push(value(depth + 1)));
    return constructorJson(name, values.map((each) => typeof each === "string" ? each
      : each instanceof JsonNumber ? (/^-?\d+$/.test(each.text) ? BigInt : Number)(each.text)
      : each instanceof Map && each.has("$double") ? Number(each.get("$double")) : null));
  }

  /** @param {number} depth @returns {Json} */
  function value(depth) {
    if (depth > DEPTH_MAX) fail(`values are nested more than ${DEPTH_MAX} deep`);
    if (isAtString()) return string();
    const first = text[at];
    if (first === "[") {
      /** @type {JsonArray} */
      const array = [];
      items("]", () => array.push(value(depth + 1)));
      return array;
    }
    if (first === "{") {
      /** @type {JsonObject} */
      let object = new Map();
      items("}", () => {
        const isQuoted = isAtString(), start = at;
        const key = isQuoted ? string() : relaxed ? take(SYNTAX.key) || expected("a key") : expected("a quoted key");
        if (!object.size && text[start + 1] === "\\" && TYPE_KEY.test(key)) object = new EscapedObject();
        if (object.has(key)) fail(`the key "${key}" appears twice`, start);
        if (peek() !== ":") expected("a colon");
        at++;
        object.set(key, value(depth + 1));
      });
      return object;
    }
    if (relaxed) return parse(located(at, () => literal(depth)));
    const number = take(NUMBER);
    return number ? new JsonNumber(number) : JSON.parse(take(LITERAL) || expected("a value"));
  }

  const result = value(0);
  if (peek() !== undefined) expected("the end of the text");
  return result;
}

/**
 * Also takes plain objects and numbers, and omits members that are undefined.
 * @param {unknown} value
 * @param {string} [indent] One level of indentation; none for compact text.
 * @param {(value: object) => string | undefined} [spell] May return the text of an object.
 * @param {string} [margin]
 * @returns {string}
 */
export function stringify(value, indent = "", spell = undefined, margin = "\n") {
  if (value instanceof JsonNumber) return value.text;
  // The shell takes a raw U+FFFD for a sign of a wrong encoding.
  if (typeof value === "string" && value.includes("\ufffd")) return JSON.stringify(value).replaceAll("\ufffd", "\\ufffd");
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const spelled = spell?.(value);
  if (spelled) return spelled;
  const inner = margin + indent, isArray = Array.isArray(value);
  const parts = isArray
    ? value.map((item) => stringify(item, indent, spell, inner))
    : [...(value instanceof Map ? value : Object.entries(value))]
      .filter(([, item]) => item !== undefined)
      .map(([key, item]) =>
        stringify(key) + (indent ? ": " : ":") + stringify(item, indent, spell, inner)
      );
  if (value instanceof EscapedObject && parts.length) parts[0] = parts[0].replace(/^"\$/, '"\\u0024');
  const [open, close] = isArray ? "[]" : "{}";
  if (!indent) return open + parts.join(",") + close;
  // Vectors, short lists and wrappers such as {"$date": ...} stay on one line.
  const isFlat = isArray && value.every((item) => item instanceof JsonNumber) ||
    parts.length < (isArray ? 9 : 2) && parts.join().length < 60 && !parts.join().includes("\n");
  if (isFlat) return open + parts.join(", ") + close;
  return open + inner + parts.join("," + inner) + margin + close;
}

/**
 * Converts to what JSON.parse returns, which may round numbers and reorder keys.
 * @param {Json | undefined} value
 */
export const toPlain = (value) => JSON.parse(stringify(value ?? null));
