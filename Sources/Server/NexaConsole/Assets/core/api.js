// The node's public HTTP API. Every request of the console goes through `request`.

import { parse, stringify } from "./json.js";
import { authorization } from "./session.js";

/**
 * @typedef {object} Options
 * @property {unknown} [body] Sent as JSON; a string or a Blob is sent as it is.
 * @property {Record<string, string | number | boolean | undefined>} [query]
 * @property {Record<string, string>} [headers]
 * @property {AbortSignal} [signal]
 */

/** Dispatches "reachable", "unreachable" and "unauthenticated". */
export const connection = new EventTarget();

/** A problem (RFC 9457), or the code UNREACHABLE with status 0 if there was no response. */
export class ApiError extends Error {
  /**
   * @param {number} status @param {Record<string, any>} problem
   * @param {string} [text] The problem as it was sent, in which no number is rounded.
   */
  constructor(status, problem, text = "") {
    super(describe(problem));
    this.status = status;
    this.code = String(problem.code ?? "");
    this.problem = problem;
    this.text = text;
  }
}

/** @param {Record<string, any>} problem */
function describe({ code, detail, leader, outcome, retry_after_ms: wait }) {
  if (code === "NOT_LEADER") {
    return leader
      ? `This node is not the leader. Make changes in the console of the leader, ${leader}.`
      : "This node is not the leader, and no leader is known. Try again after the election.";
  }
  if (wait >= 1000) return `${detail} (Try again in ${Math.ceil(wait / 1000)} s.)`;
  return outcome === "unknown" ? `${detail} (The change may have been applied.)` : detail;
}

/** @param {unknown} error Whether it only reports that a request was cancelled. */
export const isAbort = (error) => error instanceof DOMException && error.name === "AbortError";

/**
 * Returns the path of a collection, or of something below it.
 * @param {{database: string, collection: string}} target
 * @param {...string} segments
 */
export function collectionPath({ database, collection }, ...segments) {
  const all = ["databases", database, "collections", collection, ...segments];
  return "/" + all.map(encodeURIComponent).join("/");
}

/**
 * Returns a successful response, or throws an ApiError.
 * @param {string} method
 * @param {string} path From the root of the API, which a reverse proxy may have put below a prefix.
 * @param {Options} [options]
 */
export async function request(method, path, options) {
  const { body, query = {}, headers, signal } = options ?? {};
  const credentials = authorization;
  const parameters = Object.entries(query).filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`).join("&");
  const response = await transfer(fetch(`..${path}${parameters && "?"}${parameters}`, {
    method,
    signal,
    body: body === undefined || typeof body === "string" || body instanceof Blob ? body : stringify(body),
    headers: {
      "X-Requested-With": "nexadb-console",
      ...(credentials && { Authorization: credentials }),
      ...(body !== undefined && { "Content-Type": "application/json" }),
      ...headers,
    },
  }));
  const { problem, text } = await readProblem(response);
  // These statuses without a code come from a proxy in front of a dead node.
  if (response.status >= 502 && response.status <= 504 && !problem.code && !problem.status) {
    throw unreachable();
  }
  connection.dispatchEvent(new Event("reachable"));
  if (response.ok) return response;
  if (response.status === 401 && credentials === authorization) {
    connection.dispatchEvent(new Event("unauthenticated"));
  }
  const detail = problem.reason ?? `The node responded with status ${response.status}.`;
  throw new ApiError(response.status, { detail, ...problem }, text);
}

/** @param {Response} response @returns {Promise<{problem: Record<string, any>, text?: string}>} */
async function readProblem(response) {
  if (response.ok) return { problem: {} };
  try {
    const text = await response.text();
    return { problem: JSON.parse(text), text };
  } catch {
    return { problem: {} };
  }
}

/**
 * Returns the response as JSON.parse reads it. Not for documents: see `fetchExact`.
 * @param {string} method @param {string} path @param {Options} [options]
 * @returns {Promise<any>}
 */
export async function fetchJson(method, path, options) {
  return JSON.parse(await fetchText(method, path, options));
}

/**
 * Returns the response as lossless JSON.
 * @param {string} method @param {string} path @param {Options} [options]
 */
export async function fetchExact(method, path, options) {
  const value = parse(await fetchText(method, path, options));
  return /** @type {import("./json.js").JsonObject} */ (value);
}

/** @param {string} method @param {string} path @param {Options} [options] */
export async function fetchText(method, path, options) {
  return transfer((await request(method, path, options)).text());
}

/**
 * Reports a failure of the network as UNREACHABLE.
 * @template T
 * @param {Promise<T>} pending
 */
export async function transfer(pending) {
  try {
    return await pending;
  } catch (error) {
    throw isAbort(error) ? error : unreachable();
  }
}

function unreachable() {
  connection.dispatchEvent(new Event("unreachable"));
  return new ApiError(0, { code: "UNREACHABLE", detail: "The connection to the node failed." });
}
