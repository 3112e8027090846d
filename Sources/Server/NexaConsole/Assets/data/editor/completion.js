// Decides what the editor suggests at the caret: field paths and operators.

import { TOKENS } from "../../core/literals.js";
import { querySource } from "../queries.js";

/** @typedef {"filter" | "fields" | "pipeline" | "update"} Language */

/** @param {string} names */
const operators = (names) => names.trim().split(/\s+/).map((name) => `$${name}`);

const FILTER = operators(`eq ne gt gte lt lte in nin exists regex options not and or nor all size
  elemMatch type mod text search date`);
const UPDATES = operators(`set unset inc mul min max rename currentDate push addToSet pull pullAll pop`);
const STAGES = operators(`match group sort project limit skip unwind lookup count addFields set unset
  sample sortByCount bucket facet replaceRoot replaceWith textSearch vectorSearch hybridSearch`);
const EXPRESSIONS = operators(`sum avg min max count first last push addToSet stdDevPop percentile add
  subtract multiply divide mod abs round trunc floor ceil pow sqrt eq ne gt gte lt lte cmp and or not
  cond ifNull switch concat toLower toUpper substrCP strLenCP split trim ltrim rtrim regexMatch size
  arrayElemAt in slice filter map concatArrays isArray mergeObjects year month dayOfMonth dayOfWeek
  dayOfYear hour minute second millisecond dateTrunc dateToString type toString toInt toLong toDouble
  toDate literal`);

const SAMPLE_SIZE = 20;
const FIELDS_MAX = 500;
const SHOWN_MAX = 8;

/**
 * Returns the suggestions for the word before the caret, and the range that one replaces.
 * @param {string} text @param {number} caret @param {Language} language @param {string[]} fields
 */
export function suggest(text, caret, language, fields) {
  /** The open brackets, each with the key that it is the value of. */
  const stack = [];
  let key = "", previous = "", word = "", start = caret;
  for (const { 0: token, index = 0 } of text.slice(0, caret).matchAll(TOKENS)) {
    const isLast = index + token.length === caret;
    if (/^[#/]/.test(token)) {
      if (isLast) return null;
      if (/^(#|\/\/)/.test(token)) continue;
    }
    if (isLast && /^["'\p{L}_$]/u.test(token)) {
      if (/^(["']).*\1$/.test(token)) return null;
      [word, start] = [token, index];
      break;
    }
    if (token === ":") key = previous.replace(/["']/g, "");
    if (token === "{" || token === "[") stack.push({ token, key: previous === ":" ? key : "" });
    if (token === "}" || token === "]") stack.pop();
    previous = token;
  }
  const isKey = stack[stack.length - 1]?.token === "{" && (previous === "{" || previous === ",");
  const prefix = word.replace(/^["']/, "").toLowerCase();
  const inFilter = language === "filter" || stack.some((level) => level.key === "$match");
  /** @type {string[]} */
  let names = [];
  if (!isKey) {
    if (language === "pipeline" && !inFilter && prefix[0] === "$") names = fields.map((name) => `$${name}`);
  } else if (language === "fields") names = fields;
  else if (language === "update") names = stack.length > 1 ? fields : [...UPDATES, ...fields];
  else if (language === "pipeline" && stack.length <= 2) names = STAGES;
  else names = [...fields, ...inFilter ? FILTER : EXPRESSIONS];
  const matches = names.filter((name) => name.toLowerCase().replace(/^\$/, prefix[0] === "$" ? "$" : "")
    .startsWith(prefix));
  const tail = /^["']/.test(word) ? /^[\p{L}\p{N}_$.]*["']?/u : /^[\p{L}\p{N}_$.]*/u;
  const end = caret + (tail.exec(text.slice(caret))?.[0].length ?? 0);
  const suffix = isKey && !/^\s*:/.test(text.slice(end)) ? ": " : "";
  return { start, end, suffix, isTyped: word !== "", names: matches.slice(0, SHOWN_MAX) };
}

/**
 * Returns a function that gives the field paths of the first documents. It reads them once, when
 * it is first called.
 * @param {import("../../core/router.js").Page} page
 */
export function fieldSampler(page) {
  /** @type {Promise<string[]> | undefined} */
  let sampled;
  /** @type {Set<string>} */
  const paths = new Set();
  /** @param {import("../../core/json.js").Json} value @param {string} prefix */
  function collect(value, prefix) {
    if (Array.isArray(value)) value.slice(0, 3).forEach((item) => collect(item, prefix));
    for (const [key, item] of value instanceof Map ? value : []) {
      if (key[0] === "$" || paths.size >= FIELDS_MAX) continue;
      paths.add(prefix + key);
      collect(item, `${prefix}${key}.`);
    }
  }
  // Without fields, operators are still completed; running the query reports the failure.
  return () => sampled ??= querySource(page, {}, SAMPLE_SIZE)(undefined, page.signal)
    .then(({ documents }) => documents.forEach((document) => collect(document, "")), () => {})
    .then(() => [...paths]);
}
