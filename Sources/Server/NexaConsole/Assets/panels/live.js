// Pages that refresh themselves: polling with a pause button, and DOM updates that keep the focus,
// the selection and the scroll position.

import { ApiError, fetchExact } from "../core/api.js";
import { fill, h } from "../core/dom.js";
import { JsonNumber } from "../core/json.js";
import { childController, poll } from "../core/poll.js";
import { button } from "../ui/controls.js";
import { icon } from "../ui/icons.js";
import { emptyState, errorNotice, table } from "../ui/layout.js";

/** @typedef {import("../core/dom.js").Child} Child */

/** A frozen or partitioned node refuses nothing, so a refresh needs a deadline. */
const TIMEOUT_MS = 8000;

/**
 * Runs `task` at an interval until `signal` aborts. The page places `toggle`, which pauses the
 * refresh, and `problem`, which shows its error. Until the first success `body` is a placeholder.
 * @param {AbortSignal} signal
 * @param {number} intervalMs
 * @param {HTMLElement} body
 * @param {(signal: AbortSignal) => Promise<void>} task
 * @param {() => void} [onUnreachable]
 */
export function live(signal, intervalMs, body, task, onUnreachable) {
  const problem = h("div.stack");
  let [isPaused, hasLoaded] = [false, false];
  let running = childController(signal);
  const toggle = button("Pause", () => {
    isPaused = !isPaused;
    fill(toggle, icon(isPaused ? "play" : "pause"), isPaused ? "Resume" : "Pause");
  }, { icon: "pause" });

  /** @param {unknown} error */
  function report(error) {
    const isDenied = error instanceof ApiError && error.status === 403;
    if (!hasLoaded) update(body, isDenied && emptyState("key", "No access", error.message));
    update(problem, (hasLoaded || !isDenied) && errorNotice(error));
  }

  /** Supersedes a refresh in progress, whose response may predate a change. */
  async function refresh() {
    running.abort();
    const current = running = childController(signal);
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      current.abort();
    }, TIMEOUT_MS);
    try {
      await task(current.signal);
      hasLoaded = true;
      update(problem);
    } catch (error) {
      if (isLate || error instanceof ApiError && error.code === "UNREACHABLE") onUnreachable?.();
      else if (!current.signal.aborted) report(error);
    } finally {
      clearTimeout(timer);
    }
  }

  poll(signal, intervalMs, () => isPaused ? Promise.resolve() : refresh(), report);
  return { toggle, problem, refresh };
}

/**
 * As `fill`, but keeps the nodes that are already there. Elements are matched by `data-key`, or
 * else by position. A button with the same label is kept with its listener, so a button that acts
 * on a row must be inside an element whose key identifies that row.
 * @param {Element} element
 * @param {...Child} children
 */
export function update(element, ...children) {
  const focused = document.activeElement;
  const hadFocus = element.contains(focused);
  reconcile(element, h("div", children));
  if (!hadFocus || focused === document.activeElement) return;
  const next = focused?.isConnected ? focused : element.closest("main");
  if (next instanceof HTMLElement) next.focus({ preventScroll: true });
}

/** @param {Node} node */
function identity(node) {
  if (!(node instanceof Element)) return node.nodeName;
  const label = node.matches("button") && [node.textContent, node.getAttribute("aria-label")];
  return JSON.stringify([node.nodeName, node.getAttribute("data-key"), label]);
}

/** @param {Node} target @param {Node} source */
function reconcile(target, source) {
  /** @type {Map<string, ChildNode[]>} */
  const unused = new Map();
  for (const node of target.childNodes) {
    const key = identity(node);
    if (!unused.get(key)?.push(node)) unused.set(key, [node]);
  }
  const nodes = [...source.childNodes].map((fresh) => {
    const old = unused.get(identity(fresh))?.shift();
    if (old) copy(old, fresh);
    return old ?? fresh;
  });
  for (const node of [...unused.values()].flat()) node.remove();
  let next = target.firstChild;
  for (const node of nodes) {
    if (node === next) next = node.nextSibling;
    else target.insertBefore(node, next);
  }
}

/** @param {Node} old @param {Node} fresh */
function copy(old, fresh) {
  if (old.isEqualNode(fresh) || old instanceof HTMLButtonElement) return;
  if (!(old instanceof Element && fresh instanceof Element)) {
    old.nodeValue = fresh.nodeValue;
    return;
  }
  for (const name of old.getAttributeNames()) {
    if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    // The Content-Security-Policy forbids setting the attribute, but not the CSSOM.
    if (name === "style") /** @type {HTMLElement} */ (old).style.cssText = value;
    else old.setAttribute(name, value);
  }
  reconcile(old, fresh);
}

/**
 * A table whose rows keep their identity across updates.
 * @template Row
 * @param {string} label
 * @param {import("../ui/layout.js").Column<Row>[]} columns
 * @param {Row[]} rows
 * @param {(row: Row) => unknown} key
 */
export function keyedTable(label, columns, rows, key) {
  const element = table(label, columns, rows);
  element.classList.add("roomy");
  element.dataset.key = label;
  element.querySelectorAll("tbody > tr").forEach((row, index) =>
    row.setAttribute("data-key", JSON.stringify(key(rows[index]))));
  return element;
}

/** These members hold users' values or ordered keys, which JSON.parse would round or reorder. */
const EXACT_MEMBERS = [
  "stage", "bounds", "from", "after", "below", "through", "skip_to", "filters", "suggested_index",
];

/** @param {import("../core/json.js").Json} value @returns {unknown} */
function plain(value) {
  if (value instanceof JsonNumber) return Number(value.text);
  if (Array.isArray(value)) return value.map(plain);
  if (!(value instanceof Map)) return value;
  return Object.fromEntries([...value].map(([name, member]) =>
    [name, EXACT_MEMBERS.includes(name) ? member : plain(member)]));
}

/**
 * Returns a response as plain objects, except that EXACT_MEMBERS stay lossless JSON.
 * @param {string} method @param {string} path @param {import("../core/api.js").Options} [options]
 * @returns {Promise<any>}
 */
export const fetchReport = async (method, path, options) =>
  plain(await fetchExact(method, path, options));
