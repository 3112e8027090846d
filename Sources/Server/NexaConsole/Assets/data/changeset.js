// Compares versions of a document. An edit is sent as the paths that changed, because JSON cannot
// carry everything that is stored: a float32, for one, would come back as a double.

import { EscapedObject, isWrapper, stringify } from "../core/json.js";
import { mayHoldFloat32, rebuild } from "./rebuild.js";

/** @typedef {import("../core/json.js").Json} Json */
/** @typedef {import("../core/json.js").JsonObject} JsonObject */

/** @param {Json | undefined} a @param {Json | undefined} b */
const isSame = (a, b) => a === b || stringify(a) === stringify(b);

/** @param {Json | undefined} value */
const isContainer = (value) => Array.isArray(value) || value instanceof Map && !isWrapper(value);

/** @param {string} key */
const isAddressable = (key) => /^[^$.\0][^.\0]*$/.test(key);

/**
 * Returns the update operators that turn `before` into `after`; new fields go to the end of their
 * object. Where they would replace an object or array that may hold a float32, it returns a
 * pipeline. Returns null if the document is to be replaced: top-level fields were reordered, or no
 * path can name one that changed.
 * @param {JsonObject} before @param {JsonObject} after
 */
export function updateBetween(before, after) {
  /** @type {JsonObject} */
  const $set = new Map();
  /** @type {JsonObject} */
  const $unset = new Map();
  let needsPipeline = false;
  /** @param {JsonObject} from @param {JsonObject} to @param {string} prefix */
  function compare(from, to, prefix) {
    const changed = [...new Set([...from.keys(), ...to.keys()])]
      .filter((key) => !isSame(from.get(key), to.get(key)));
    /** @param {JsonObject} a @param {JsonObject} b */
    const shared = (a, b) => [...a.keys()].filter((key) => b.has(key));
    // A wrapper such as {"$date": ...} has no addressable key, so it is set as a whole.
    if (!changed.every(isAddressable) || !isSame(shared(from, to), shared(to, from))) return false;
    for (const key of changed) {
      const old = from.get(key), value = to.get(key), path = prefix + key;
      if (value === undefined) $unset.set(path, "");
      else if (!descend(old, value, `${path}.`)) {
        $set.set(path, value);
        needsPipeline ||= isContainer(old) && isContainer(value) && mayHoldFloat32(old ?? null);
      }
    }
    return true;
  }
  /** @param {Json | undefined} old @param {Json} value @param {string} prefix */
  function descend(old, value, prefix) {
    if (old instanceof Map && value instanceof Map) {
      return !isWrapper(old) && compare(old, value, prefix);
    }
    /** @param {Json[]} array */
    const indexed = (array) => new Map(array.map((item, index) => [String(index), item]));
    return Array.isArray(old) && Array.isArray(value) && old.length === value.length &&
      compare(indexed(old), indexed(value), prefix);
  }
  const hasPaths = compare(before, after, "");
  if (hasPaths ? needsPipeline : mayHoldFloat32(before)) return [{ $replaceWith: rebuild(before, after, "$$ROOT") }];
  if (!hasPaths) return null;
  return new Map(Object.entries({ $set, $unset }).filter(([, paths]) => paths.size));
}

/**
 * A three-way merge by field. Where both sides changed a field, `mine` wins and `overlaps` has it.
 * @param {JsonObject} base @param {JsonObject} mine @param {JsonObject} theirs
 * @param {string[]} overlaps
 */
export function merge(base, mine, theirs, overlaps, prefix = "") {
  const merged = theirs instanceof EscapedObject ? new EscapedObject(theirs) : new Map(theirs);
  for (const key of new Set([...base.keys(), ...mine.keys()])) {
    const old = base.get(key), my = mine.get(key), their = theirs.get(key);
    if (isSame(old, my) || isSame(my, their)) continue;
    // The members of a wrapper such as {"$date": ...} are no fields to be merged.
    if (old instanceof Map && my instanceof Map && their instanceof Map && ![old, my, their].some(isWrapper)) {
      merged.set(key, merge(old, my, their, overlaps, `${prefix}${key}.`));
      continue;
    }
    if (!isSame(old, their)) overlaps.push(prefix + key);
    if (my === undefined) merged.delete(key);
    else merged.set(key, my);
  }
  return merged;
}
