// A place for the outcome of a request that the user can cancel or supersede.

import { isAbort } from "../core/api.js";
import { fill } from "../core/dom.js";
import { childController } from "../core/poll.js";
import { button } from "../ui/controls.js";
import { emptyState, errorState, loadingState } from "../ui/layout.js";

/** A faster response replaces the old content without a flicker. */
const SPINNER_DELAY_MS = 200;

/**
 * Returns a function that runs a task and shows its result, or its error, in `outlet`.
 * @param {HTMLElement} outlet @param {AbortSignal} pageSignal
 */
export function taskRunner(outlet, pageSignal) {
  let current = new AbortController();
  /** @param {(signal: AbortSignal) => Promise<import("../core/dom.js").Child>} task */
  return async function run(task) {
    current.abort();
    const aborter = current = childController(pageSignal);
    const cancel = () => {
      aborter.abort();
      fill(outlet, emptyState("stop", "Cancelled", null, button("Run again", () => run(task))));
    };
    const timer = setTimeout(() => {
      if (!aborter.signal.aborted) fill(outlet, loadingState("Running…", button("Cancel", cancel)));
    }, SPINNER_DELAY_MS);
    try {
      const content = await task(aborter.signal);
      if (!aborter.signal.aborted) fill(outlet, content);
    } catch (error) {
      if (!aborter.signal.aborted && !isAbort(error)) fill(outlet, errorState(error, () => run(task)));
    } finally {
      clearTimeout(timer);
    }
  };
}
