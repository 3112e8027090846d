// Reads the indexes of a collection, and creates the one that the server suggests for a query.

import { collectionPath, fetchJson } from "../core/api.js";
import { toPlain } from "../core/json.js";
import { fetchSizes } from "../data/count.js";
import { fetchReport } from "./live.js";

/** @typedef {{database: string, collection: string}} Target */
/** @typedef {import("../core/json.js").Json} Json */
/**
 * @typedef {object} Index An entry of GET /collections/C/indexes.
 * @property {string} name
 * @property {[string, number][]} keys
 * @property {"building" | "ready" | "failed"} state
 * @property {number} disk_bytes
 * @property {number} uses
 * @property {boolean} [unique]
 * @property {boolean} [sparse]
 * @property {Json} [filters]
 * @property {number} [expire_after]
 * @property {Json} [collation]
 * @property {{metric: string, dimensions: number, precision: string}} [vector]
 * @property {{language: string}} [text]
 * @property {number} [documents_done]
 * @property {string} [error]
 * @property {number} [entries]
 * @property {number} [vectors]
 * @property {number} [last_used]
 */

/** @param {Target} target @param {AbortSignal} [signal] @returns {Promise<Index[]>} */
export const listIndexes = async (target, signal) =>
  (await fetchReport("GET", collectionPath(target, "indexes"), { signal })).indexes;

/** @param {Json} keys An object or an array of pairs. @returns {[string, number][]} */
export const keyPairs = (keys) => toPlain(keys instanceof Map ? [...keys] : keys);

/**
 * `age ↑, name ↓`
 * @param {[string, number | string][]} pairs
 */
export const formatKeys = (pairs) =>
  pairs.map(([path, way]) => `${path}\u00a0${typeof way === "string" ? way : way < 0 ? "↓" : "↑"}`).join(", ");

/**
 * Starts the build without waiting for it.
 * @param {Target} target @param {Json} keys
 * @returns {Promise<Index>}
 */
export async function createSuggestedIndex(target, keys) {
  // Fails if the collection has been dropped since the suggestion; the index would recreate it.
  await fetchSizes(target);
  return fetchJson("POST", collectionPath(target, "indexes"), { body: { keys, wait: false } });
}
