// Repeats a task while its page is open and visible. Runs never overlap.

import { ApiError, isAbort } from "./api.js";
import { session } from "./session.js";

/**
 * Runs `task` now and then `intervalMs` after each run, until `signal` aborts. No error ends the
 * loop. One that says that the node is unreachable is left to the shell's banner.
 * @param {AbortSignal} signal
 * @param {number} intervalMs
 * @param {() => Promise<unknown>} task
 * @param {(error: unknown) => void} onError Gets all other errors.
 */
export async function poll(signal, intervalMs, task, onError) {
  while (!signal.aborted) {
    try {
      if (!session.expired) await task();
    } catch (error) {
      const isUnreachable = error instanceof ApiError && error.code === "UNREACHABLE";
      if (!signal.aborted && !isAbort(error) && !isUnreachable) onError(error);
    }
    await sleep(intervalMs);
    while (document.hidden && !signal.aborted) {
      await new Promise((wake) => {
        document.addEventListener("visibilitychange", wake, { once: true });
      });
    }
  }
}

/** @param {number} ms */
export const sleep = (ms) => new Promise((wake) => setTimeout(wake, ms));

/**
 * Returns a controller that also aborts with `signal`.
 * @param {AbortSignal} signal
 */
export function childController(signal) {
  const child = new AbortController();
  if (signal.aborted) child.abort();
  signal.addEventListener("abort", () => child.abort(), { signal: child.signal });
  return child;
}
