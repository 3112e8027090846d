// Document counts. The node keeps one for each collection. Any other count may read the whole
// collection, so it is never automatic.

import { collectionPath, fetchJson } from "../core/api.js";
import { fill } from "../core/dom.js";
import { formatCount, plural } from "../core/format.js";
import { button } from "../ui/controls.js";

/** @typedef {{estimated_count: number, count_is_exact: boolean, disk_bytes: number, index_disk_bytes: number}} Sizes */

/**
 * Reads no document.
 * @param {{database: string, collection: string}} target @param {AbortSignal} [signal]
 * @returns {Promise<Sizes>}
 */
export const fetchSizes = ({ database, collection }, signal) =>
  fetchJson("GET", `/databases/${encodeURIComponent(database)}/stats`, { query: { collection, scan: false }, signal });

/** @param {Sizes} sizes @param {(count: number) => string} [format] */
export const formatEstimate = (sizes, format = formatCount) =>
  (sizes.count_is_exact ? "" : "about ") + format(sizes.estimated_count);

/**
 * @param {import("../core/router.js").Page} page
 * @param {() => unknown} [filter] Without it, `reset` shows the count that the node keeps.
 */
export function countButton(page, filter) {
  let generation = 0;
  /** @param {number} count */
  const label = (count) => plural(count, "document");
  const element = button("Count", async () => {
    const started = ++generation, options = { body: { filter: filter?.() }, signal: page.signal };
    const { count } = await fetchJson("POST", collectionPath(page, "count"), options);
    if (started === generation) fill(element, label(count));
  }, { kind: "ghost" });
  element.title = "Counting may read the whole collection";
  async function reset() {
    const started = ++generation;
    // If the request fails, the button still counts, and reports the cause.
    const sizes = filter ? null : await fetchSizes(page, page.signal).catch(() => null);
    if (started === generation) fill(element, sizes ? formatEstimate(sizes, label) : "Count");
  }
  return { element, reset };
}
