// JSON has one kind of float, so a float32 that is sent back is stored as a double. An update
// pipeline avoids that: it copies what did not change from the stored document.

import { isWrapper, JsonNumber, stringify } from "../core/json.js";

/** @typedef {import("../core/json.js").Json} Json */

/** @param {Json} value @returns {[string | number, Json][]} */
const members = (value) =>
  Array.isArray(value) || value instanceof Map && !isWrapper(value) ? [...value.entries()] : [];

/** @param {Json} value @returns {boolean} */
export function mayHoldFloat32(value) {
  if (value instanceof JsonNumber) return /[.e]/.test(value.text) && Math.fround(Number(value)) === Number(value);
  return value instanceof Map && value.has("$double") || members(value).some(([, item]) => mayHoldFloat32(item));
}

/**
 * Returns the expression for `after`, given the expression `source` for the stored `before`.
 * @param {Json} before @param {Json} after @param {unknown} source
 * @returns {unknown}
 */
export function rebuild(before, after, source) {
  if (stringify(before) === stringify(after)) return source;
  const isArray = Array.isArray(before), old = new Map(members(before)), wanted = members(after);
  if (!wanted.length || isArray !== Array.isArray(after) || !mayHoldFloat32(before)) return { $literal: after };
  const texts = new Map([...old].map(([key, item]) => [key, stringify(item)]));
  const keys = new Map([...texts].map(([key, text]) => [text, key]));
  /** @type {string | number} */
  let last = -1;
  // A member that was renamed or moved is found by its value.
  const items = wanted.map(([key, item]) => {
    const text = stringify(item), following = isArray ? Number(last) + 1 : key;
    const from = last = texts.get(following) === text ? following : keys.get(text) ?? following;
    const previous = old.get(from);
    const member = isArray ? { $arrayElemAt: [source, from] } : { $getField: { field: { $literal: from }, input: source } };
    const expression = previous === undefined ? { $literal: item } : rebuild(previous, item, member);
    return { key, expression, index: expression === member ? Number(from) : NaN };
  });
  if (!isArray) return { $arrayToObject: [items.map(({ key, expression }) => [{ $literal: key }, expression])] };
  // A run of unchanged elements is one slice, so the expression grows with the edit alone.
  const parts = [];
  for (let start = 0, end = 1; start < items.length; start = end++) {
    const { index, expression } = items[start];
    while (items[end]?.index === index + end - start) end++;
    parts.push(Number.isNaN(index) ? [expression] : { $slice: [source, index, end - start] });
  }
  return { $concatArrays: parts };
}
