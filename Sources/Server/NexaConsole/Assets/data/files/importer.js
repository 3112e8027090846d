// Sends the documents of a file in batches, one at a time, so memory does not grow with the file.

import { ApiError, collectionPath, fetchJson } from "../../core/api.js";
import { stringify } from "../../core/json.js";

/** A response lists at most 1,000 errors. */
const BATCH_SIZE = 1000;
export const REJECTED_MAX = 1000;
/** The types of Extended JSON that the node reads as another type. */
const CONVERTED = /\{"\$(symbol|undefined)":/;

/**
 * @typedef {object} Progress
 * @property {number} position Bytes read.
 * @property {number} imported
 * @property {number} rejectedCount
 * @property {{line: number, error: string}[]} rejected The first REJECTED_MAX.
 * @property {number} [convertedLine] The first line with a CONVERTED value.
 * @property {number} [nextLine] The first line that was not sent, if the import stopped early.
 */

/**
 * Stops between batches when `signal` aborts, so that the counts stay exact.
 * @param {import("../../core/router.js").Page} page
 * @param {import("./source.js").FileSource} source
 * @param {{keyField: string, signal: AbortSignal, progress: Progress, onProgress: () => void}} job
 */
export async function runImport(page, source, { keyField, signal, progress, onProgress }) {
  /** @param {number} line @param {string} error */
  function reject(line, error) {
    if (++progress.rejectedCount <= REJECTED_MAX) progress.rejected.push({ line, error });
  }
  for await (const { entries, position } of source.read()) {
    for (let start = 0; start < entries.length; start += BATCH_SIZE) {
      if (signal.aborted) return void (progress.nextLine = entries[start].line);
      const lines = [], texts = [];
      for (const { line, document, error } of entries.slice(start, start + BATCH_SIZE)) {
        const key = document?.get(keyField) ?? null;
        if (!document) reject(line, String(error));
        else if (keyField && key === null) reject(line, `The key field ${keyField} is missing or null`);
        else {
          const text = stringify(keyField ? document.set("_id", key) : document);
          if (CONVERTED.test(text)) progress.convertedLine ??= line;
          lines.push(line);
          texts.push(text);
        }
      }
      if (!lines.length) continue;
      const { count, errors = [] } = await send(page, texts, lines);
      progress.imported += count;
      for (const { index, error } of errors) reject(lines[index], error);
      // Any other error is the node's, and would fail the following batches too.
      const fatal = errors.find(({ code }) => !/^(DUPLICATE|CONFLICT|BAD_\w+|TOO_LARGE)$/.test(code));
      if (fatal) throw new ApiError(0, { ...fatal, detail: `At line ${lines[fatal.index]}: ${fatal.error}` });
      onProgress();
    }
    progress.position = position;
    onProgress();
  }
}

/**
 * @param {import("../../core/router.js").Page} page @param {string[]} texts @param {number[]} lines
 * @returns {Promise<{count: number, errors?: {index: number, code: string, error: string}[]}>}
 */
async function send(page, texts, lines) {
  const options = { body: texts.join("\n"), headers: { "Content-Type": "application/x-ndjson" } };
  try {
    return await fetchJson("POST", collectionPath(page, "bulk"), options);
  } catch (error) {
    if (error instanceof ApiError && error.code === "DOCUMENTS_REJECTED") {
      return { count: error.problem.count, errors: error.problem.errors };
    }
    if (error instanceof ApiError && (error.status === 0 || error.status >= 500)) {
      error.message += ` Lines ${lines[0]} to ${lines[lines.length - 1]} may or may not have been imported.`;
    }
    throw error;
  }
}
