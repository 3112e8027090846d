// Sends a file to the gateway, which reads it. It goes in parts, one at a time, so memory does not
// grow with the file (docs/reference/http.md#importing-a-file).

import { ApiError, collectionPath, fetchText } from "../../core/api.js";
import { parse } from "../../core/json.js";

/** @typedef {{database: string, collection: string}} Target */
/** @typedef {import("../../core/json.js").JsonObject} JsonObject */
/** @typedef {{head_bytes: number, offset: number, line: number, cursor?: string}} Place */
/** @typedef {{line: number, code: string, error: string}} Rejected */
/** @typedef {{name: string, type: string, warning?: string}} Column */
/**
 * @typedef {object} Upload
 * @property {Target} target
 * @property {File} file
 * @property {string} type Its media type.
 * @property {Record<string, string | boolean | undefined>} options Parameters of the route.
 */
/**
 * @typedef {object} Progress
 * @property {number} position Bytes imported.
 * @property {number} imported
 * @property {number} rejectedCount
 * @property {Rejected[]} rejected The first REJECTED_MAX.
 * @property {string[]} warnings The first WARNINGS_MAX.
 * @property {number} [nextLine] The first line that was not imported, after a cancellation.
 */

const PART_BYTES = 512 << 10;
export const REJECTED_MAX = 1000;
const WARNINGS_MAX = 10;
/** @type {Place} */
const START = { head_bytes: 0, offset: 0, line: 1 };

/**
 * Decodes the whole file, so that one with invalid text is refused before anything is imported, and
 * tells its format by its content.
 * @param {Target} target @param {File} file @param {AbortSignal} signal
 * @returns {Promise<Upload>}
 */
export async function openUpload(target, file, signal) {
  if (!file.size) throw new Error("This file is empty.");
  const mark = String(new Uint8Array(await file.slice(0, 2).arrayBuffer()));
  const encoding = mark === "255,254" ? "utf-16le" : mark === "254,255" ? "utf-16be" : "utf-8";
  const decoder = new TextDecoder(encoding, { fatal: true });
  let start = "";
  for (let offset = 0; offset < file.size; offset += PART_BYTES) {
    const bytes = await file.slice(offset, offset + PART_BYTES).arrayBuffer();
    signal.throwIfAborted();
    try {
      const text = decoder.decode(bytes, { stream: offset + PART_BYTES < file.size });
      start ||= text.trimStart();
    } catch {
      // The gateway checks the beginning too, and can name the kind of a file that is not text.
      await previewUpload({ target, file, type: "text/csv", options: {} }, signal);
      throw new Error(`This file is not valid ${encoding.toUpperCase()}. Save it as UTF-8, or use “nexadb import --encoding”.`);
    }
  }
  const type = mediaType(file.name, start);
  return { target, file, type, options: type.startsWith("text/") ? { detect_types: true } : {} };
}

/** @param {string} name @param {string} start The first text of the file. */
function mediaType(name, start) {
  if (/\.(ndjson|jsonl)$/i.test(name)) return "application/x-ndjson";
  if (/^(\{|\[\s*[[{\]])/.test(start) || /\.json$/i.test(name)) {
    // In lines, a malformed record does not end the import.
    const [first, second] = start.split(/[\r\n]+/, 2);
    return second && isObject(first) ? "application/x-ndjson" : "application/json";
  }
  return /\.(tsv|tab)$/i.test(name) ? "text/tab-separated-values" : "text/csv";
}

/** @param {string} text */
function isObject(text) {
  try {
    return parse(text, true) instanceof Map;
  } catch {
    return false;
  }
}

/**
 * Sends the part at `place`, and longer ones while the gateway finds no complete batch in it.
 * @param {Upload} upload @param {Place} place
 * @param {{preview?: boolean, signal?: AbortSignal}} request
 */
async function sendPart({ target, file, type, options }, place, { preview, signal } = {}) {
  for (let size = PART_BYTES;; size *= 2) {
    const end = place.offset + size;
    const text = await fetchText("POST", collectionPath(target, "import"), {
      body: new Blob([file.slice(0, place.head_bytes), file.slice(place.offset, end)]),
      headers: { "Content-Type": type },
      query: { ...options, preview, cursor: place.cursor, more: end < file.size || undefined },
      signal,
    });
    const result = JSON.parse(text);
    if (result.next?.offset !== place.offset) return { result, text };
  }
}

/**
 * Returns the first documents, and how the gateway reads the file.
 * @param {Upload} upload @param {AbortSignal} signal
 * @returns {Promise<{documents: JsonObject[], errors: Rejected[], columns: Column[], remarks: string[],
 *   warnings: string[], generates_ids: boolean}>}
 */
export async function previewUpload(upload, signal) {
  const { result, text } = await sendPart(upload, START, { preview: true, signal });
  if (!result.count && !result.error_count) throw new Error("This file has no records.");
  return { ...result, documents: /** @type {JsonObject} */ (parse(text)).get("documents") };
}

/** @returns {Progress} */
export const newProgress = () => ({ position: 0, imported: 0, rejectedCount: 0, rejected: [], warnings: [] });

/**
 * Stops between parts when `signal` aborts, so that the counts stay exact.
 * @param {Upload} upload
 * @param {{signal: AbortSignal, progress: Progress, onProgress: () => void}} job
 */
export async function runUpload(upload, { signal, progress, onProgress }) {
  /** @param {{count?: number, error_count?: number, errors?: Rejected[], warnings?: string[]}} result */
  function add({ count = 0, error_count: errorCount = 0, errors = [], warnings = [] }) {
    progress.imported += count;
    progress.rejectedCount += errorCount;
    progress.rejected = [...progress.rejected, ...errors].slice(0, REJECTED_MAX);
    progress.warnings = [...new Set([...progress.warnings, ...warnings])].slice(0, WARNINGS_MAX);
  }
  for (let place = START; place;) {
    if (signal.aborted) return void (progress.nextLine = place.line);
    const { line } = place;
    /** @type {Record<string, any>} */
    const result = await sendPart(upload, place).then(({ result }) => result, (error) => {
      if (!(error instanceof ApiError)) throw error;
      if (error.code === "DOCUMENTS_REJECTED") return error.problem;
      add(error.problem);
      if (error.status === 0 || error.status >= 500) {
        error.message += ` More records after line ${line} may or may not have been imported.`;
      }
      throw error;
    });
    add(result);
    // Any other error is the node's, and would fail the following parts too.
    const fatal = /** @type {Rejected[]} */ (result.errors).find(({ code }) => !/^(DUPLICATE|CONFLICT|BAD_\w+|TOO_LARGE)$/.test(code));
    if (fatal) throw new ApiError(0, { ...fatal, detail: `At line ${fatal.line}: ${fatal.error}` });
    place = result.next;
    progress.position = place?.offset ?? upload.file.size;
    onProgress();
  }
}
