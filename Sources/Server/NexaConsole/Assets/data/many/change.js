// One update or delete of all documents that match a filter, as a series of requests.
//
// Each request has a time limit, and the next starts after its last key. A request keeps its
// Idempotency-Key and body until it ends well, so the node does the rest of a repeated one and
// returns its totals. No document is therefore changed twice, as long as the node remembers the key.

import { ApiError, collectionPath, fetchExact } from "../../core/api.js";
import { parse } from "../../core/json.js";
import { randomHex } from "../../core/literals.js";

/** @typedef {import("../../core/json.js").Json} Json */
/** @typedef {import("../../core/json.js").JsonObject} JsonObject */

/** Short requests show progress and stop soon. Each searches anew, so later ones are longer. */
const FIRST_TIME_LIMIT_MS = 1000;
const TIME_LIMIT_MS_MAX = 16000;
/** The node returns these before the first batch. After it, it returns INCOMPLETE. */
const REFUSALS = /^(BAD_(REQUEST|PAYLOAD|UPDATE)|UNAUTHENTICATED|FORBIDDEN|NOT_LEADER|OVERLOADED|READ_ONLY)$/;

export class ManyChange {
  /** The totals of the requests that succeeded. */
  #settled = { matched: 0, changed: 0 };
  /** What the failed request reported to have done. */
  #partial = { matched: 0, changed: 0 };
  /** @type {Json | undefined} */
  #next;
  #key = randomHex(16);
  /** @type {number | undefined} When the first request with the key that may have written was sent. */
  #writtenAt;
  #timeLimitMs = FIRST_TIME_LIMIT_MS;
  #path;
  #body;
  #windowMs;
  isDone = false;
  /** Whether the failed request may have changed more than it reported. */
  isUncertain = false;
  /** @type {Json | undefined} The id of the document that could not be changed. */
  failedId;

  /**
   * @param {{database: string, collection: string}} target
   * @param {{filter: JsonObject, update?: Json}} body Without `update` it deletes.
   * @param {number} windowMs How long the node remembers a key.
   */
  constructor(target, body, windowMs) {
    this.#path = collectionPath(target, body.update ? "update" : "delete");
    this.#body = { ...body, many: true };
    this.#windowMs = windowMs;
  }

  get matched() {
    return this.#settled.matched + this.#partial.matched;
  }

  /** The number of documents modified or deleted. */
  get changed() {
    return this.#settled.changed + this.#partial.changed;
  }

  /** Whether it has changed a document, or may have. */
  get hasBegun() {
    return this.changed > 0 || this.isUncertain;
  }

  /** Half of the window is left for the request itself. The clock also runs while a laptop sleeps. */
  get isExpired() {
    return this.#writtenAt !== undefined && Date.now() - this.#writtenAt > this.#windowMs / 2;
  }

  /**
   * Sends the next request, or repeats the one that failed. Calls must not overlap.
   * @param {AbortSignal} signal
   */
  async step(signal) {
    if (this.isExpired) {
      throw new Error("It is too late to retry: the node may have forgotten the request, and would apply it again.");
    }
    const sentAt = Date.now();
    const headers = { "Idempotency-Key": this.#key, "X-Nexa-Timeout-Ms": String(this.#timeLimitMs) };
    this.#timeLimitMs = Math.min(2 * this.#timeLimitMs, TIME_LIMIT_MS_MAX);
    this.failedId = undefined;
    try {
      const body = { ...this.#body, start_after: this.#next };
      this.#settle(await fetchExact("POST", this.#path, { body, headers, signal }).catch(progressOf));
    } catch (error) {
      this.#note(error);
      if (this.isUncertain || this.#partial.changed) this.#writtenAt ??= sentAt;
      throw error;
    }
  }

  /** @param {JsonObject} response */
  #settle(response) {
    const { matched, changed } = counts(response);
    this.#settled = { matched: this.#settled.matched + matched, changed: this.#settled.changed + changed };
    this.#partial = { matched: 0, changed: 0 };
    this.#next = response.get("next");
    this.#key = randomHex(16);
    this.#writtenAt = undefined;
    this.isDone = response.get("done") === true;
    this.isUncertain = false;
  }

  /** @param {unknown} error */
  #note(error) {
    const isProblem = error instanceof ApiError && error.code && error.text;
    const problem = isProblem ? /** @type {JsonObject} */ (parse(error.text)) : new Map();
    this.failedId = problem.get("id");
    if (problem.get("outcome") === "unknown") this.isUncertain = true;
    else if (problem.has("next")) {
      this.#partial = counts(problem);
      this.isUncertain = false;
    } else if (!problem.has("id") && !REFUSALS.test(problem.get("code"))) this.isUncertain = true;
  }
}

/** @param {unknown} error Returns the progress of a request that ended at its time limit, or throws. */
function progressOf(error) {
  if (error instanceof ApiError && error.code === "INCOMPLETE") return /** @type {JsonObject} */ (parse(error.text));
  throw error;
}

/** @param {JsonObject} response */
function counts(response) {
  const changed = Number(response.get("modified") ?? response.get("deleted"));
  return { matched: Number(response.get("matched") ?? changed), changed };
}
