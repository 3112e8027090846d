// Reads pages of documents.

import { ApiError, collectionPath, fetchExact } from "../core/api.js";
import { parse } from "../core/json.js";
import { streamLines } from "../core/lines.js";

/** @typedef {import("../core/json.js").JsonObject} JsonObject */
/** @typedef {import("../core/router.js").Page} Page */
/**
 * @typedef {object} Batch
 * @property {JsonObject[]} documents
 * @property {string | null} next The cursor of the next page.
 * @property {string} [note]
 */
/**
 * @typedef {(cursor: string | undefined, signal: AbortSignal, offset?: number) => Promise<Batch>} Source
 *   `offset` is the number of documents before the cursor.
 */

const PAGE_SIZE = 50;
const ROWS_MAX = 1000;
const ROWS_LENGTH_MAX = 16 << 20;

/**
 * Pages by cursor, so that a late page costs no more than the first. A page of large documents
 * shrinks until it fits a response.
 * @param {Page} page @param {{limit?: number}} query Its limit is that of all pages together.
 * @param {number} [size]
 * @returns {Source}
 */
export function querySource(page, query, size = PAGE_SIZE) {
  return async (cursor, signal, offset = 0) => {
    const remaining = (query.limit ?? Infinity) - offset;
    for (let limit = Math.min(size, remaining);; limit = Math.ceil(limit / 5)) {
      try {
        const body = { ...query, limit, cursor };
        const response = await fetchExact("POST", collectionPath(page, "query"), { body, signal });
        const documents = /** @type {JsonObject[]} */ (response.get("documents"));
        const next = /** @type {string | null} */ (response.get("next_cursor"));
        return documents.length < remaining || !next ? { documents, next }
          : { documents, next: null, note: "More match beyond the limit." };
      } catch (error) {
        if (limit === 1 || !(error instanceof ApiError && error.code === "RESULT_TOO_LARGE")) throw error;
      }
    }
  };
}

/**
 * A pipeline has no cursor, so its first rows are read once and paged in memory.
 * @param {Page} page @param {object} body
 * @returns {Source}
 */
export function pipelineSource(page, body) {
  /** @type {string[]} */
  let rows = [];
  let isCut = false;
  return async (cursor, signal) => {
    if (!cursor) {
      let length = 0;
      [rows, isCut] = [[], false];
      for await (const lines of streamLines("POST", collectionPath(page, "aggregate"), { body, signal })) {
        for (const line of lines) {
          isCut = rows.length === ROWS_MAX || length > ROWS_LENGTH_MAX;
          if (isCut) break;
          rows.push(line);
          length += line.length;
        }
        if (isCut) break;
      }
    }
    const start = Number(cursor ?? 0), end = start + PAGE_SIZE;
    return {
      documents: rows.slice(start, end).map((row) => /** @type {JsonObject} */ (parse(row))),
      next: end < rows.length ? String(end) : null,
      note: isCut ? `Only the first ${rows.length} rows were read. Export returns all.` : undefined,
    };
  };
}
