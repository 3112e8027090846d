// Lossless JSON (RFC 8259). JSON.parse rounds 64-bit integers, turns 1.0 into 1 and moves
// integer-like keys to the front. Here a number keeps its text and an object is a Map, so
// stringify(parse(text)) differs from the text only in white space and string escapes.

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
const BARE_KEY = /[\p{L}_$][\p{L}\p{N}_$.]*/uy;

/**
 * @param {string} text
 * @param {boolean} [relaxed] Accepts keys without quotes and trailing commas, for typed queries.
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
    fail(`expected ${what}, but ${at < text.length ? `found ${text[at]}` : "the text ends"}`);
  const peek = () => {
    while (text[at] === " " || text[at] === "\n" || text[at] === "\t" || text[at] === "\r") at++;
    return text[at];
  };
  /** @param {RegExp} pattern */
  const take = (pattern) => {
    pattern.lastIndex = at;
    return pattern.test(text) ? text.slice(at, at = pattern.lastIndex) : "";
  };

  /** @returns {string} */
  function string() {
    const start = at++;
    for (; text[at] !== '"'; at += text[at] === "\\" ? 2 : 1) {
      if (at >= text.length || text[at] === "\n") fail("this string has no closing quote", start);
    }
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

  /** @param {number} depth @returns {Json} */
  function value(depth) {
    if (depth > DEPTH_MAX) fail(`values are nested more than ${DEPTH_MAX} deep`);
    const first = peek();
    if (first === '"') return string();
    if (first === "[") {
      /** @type {JsonArray} */
      const array = [];
      items("]", () => array.push(value(depth + 1)));
      return array;
    }
    if (first === "{") {
      /** @type {JsonObject} */
      const object = new Map();
      items("}", () => {
        const isQuoted = peek() === '"', start = at;
        const key = isQuoted ? string() : relaxed && take(BARE_KEY) || expected("a quoted key");
        if (object.has(key)) fail(`the key "${key}" appears twice`, start);
        if (peek() !== ":") expected("a colon");
        at++;
        object.set(key, value(depth + 1));
      });
      return object;
    }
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
 * @param {string} [margin]
 * @returns {string}
 */
export function stringify(value, indent = "", margin = "\n") {
  if (value instanceof JsonNumber) return value.text;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const inner = margin + indent, isArray = Array.isArray(value);
  const parts = isArray
    ? value.map((item) => stringify(item, indent, inner))
    : [...(value instanceof Map ? value : Object.entries(value))]
      .filter(([, item]) => item !== undefined)
      .map(([key, item]) =>
        JSON.stringify(key) + (indent ? ": " : ":") + stringify(item, indent, inner)
      );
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
