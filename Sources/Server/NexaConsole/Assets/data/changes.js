// The Changes tab: the collection's change stream. After a pause or a lost connection it resumes
// from its last token, so it misses no event unless it says so.

import { ApiError, isAbort } from "../core/api.js";
import { fill, h } from "../core/dom.js";
import { clip, formatTime, plural } from "../core/format.js";
import { parse, stringify, toPlain } from "../core/json.js";
import { streamLines } from "../core/lines.js";
import { documentText } from "../core/notation.js";
import { childController, poll } from "../core/poll.js";
import { button } from "../ui/controls.js";
import { badge, emptyState, errorNotice, notice, table } from "../ui/layout.js";
import { openDocument } from "./document.js";
import { highlight, idCell, TIME_FIELDS } from "./values.js";

/** @typedef {import("../core/json.js").JsonObject} JsonObject */
/** @typedef {ReturnType<typeof summarize>} Change */

const SHOWN_MAX = 100;
const RETRY_MS = 1000;
const DRAW_INTERVAL_MS = 250;
/** @type {Record<string, import("../ui/layout.js").Tone>} */
const TONES = { insert: "ok", update: "accent" };

/** @param {import("../core/router.js").Page} page */
export default function (page) {
  const { database, collection } = page;
  /**
   * Newest first.
   * @type {Change[]}
   */
  let changes = [];
  /** @type {string | undefined} */
  let token;
  let total = 0, timer = 0, isPaused = false, stream = new AbortController();
  const state = h("span.row", { role: "status" }), counter = h("span.muted.grow");
  const outlet = h("div.results.changes"), problem = h("div.stack"), gap = h("div.stack");
  /** @param {string} text @param {import("../ui/layout.js").Tone} [tone] */
  const showState = (text, tone) =>
    state.textContent === text || fill(state, badge([h("span.dot"), text], tone));

  function draw() {
    timer = 0;
    fill(counter, plural(total, "change"), total > changes.length && `, the last ${changes.length} shown`);
    fill(outlet, changes.length
      ? table("Changes", [
        { title: "Time", class: "mono muted", cell: (change) => formatTime(change.time) },
        { title: "Operation", cell: ({ type }) => badge(type, TONES[type] ?? "danger") },
        {
          title: "_id",
          class: "mono",
          cell: ({ id, type }) => TONES[type]
            ? h("button.link.mono", { onclick: () => openDocument(page, id, () => {}) }, idCell(id)) : idCell(id),
        },
        { title: "Change", class: "mono", cell: ({ detail }) => highlight(detail) },
      ], changes)
      : emptyState("activity", "Waiting for changes", "Inserts, updates and deletes appear here as they commit."));
  }

  async function follow() {
    if (isPaused) return;
    const { signal } = stream = childController(page.signal);
    const query = { database, collection, resume_after: token, include_vector: false, before_images: false };
    try {
      for await (const lines of streamLines("GET", "/changes", { query, signal })) {
        const events = lines.map((line) => /** @type {JsonObject} */ (parse(line)));
        const fresh = events.filter((event) => event.get("operationType") !== "heartbeat");
        token = String(events[events.length - 1].get("resume_token"));
        total += fresh.length;
        changes = [...fresh.slice(-SHOWN_MAX).map(summarize).reverse(), ...changes].slice(0, SHOWN_MAX);
        if (fresh.length && !timer) timer = setTimeout(draw, DRAW_INTERVAL_MS);
        showState("Live", "ok");
        fill(problem);
      }
    } catch (error) {
      if (!isAbort(error)) showState("Reconnecting", "warn");
      if (error instanceof ApiError && error.problem.skip_token) {
        token = error.problem.skip_token;
        return fill(gap, notice("warn", "A change is missing: its document exceeds the node's max-frame."));
      }
      if (!(error instanceof ApiError && /^(HISTORY|TOKEN)_LOST$/.test(error.code))) throw error;
      token = undefined;
      fill(gap, notice("warn", "Some changes are missing: the node's log no longer has them."));
    } finally {
      stream.abort();
    }
  }

  const pause = button("Pause", () => {
    isPaused = !isPaused;
    if (isPaused) stream.abort();
    fill(pause, isPaused ? "Resume" : "Pause");
    showState(isPaused ? "Paused" : "Connecting");
  });
  const clear = button("Clear", () => ([changes, total] = [[], 0], fill(gap), draw()), { kind: "ghost" });
  // A browser has six connections for all tabs of a node, so a hidden tab gives up its own.
  document.addEventListener("visibilitychange", () => document.hidden && stream.abort(), { signal: page.signal });
  page.root.append(problem, gap, h("section.card", h("div.card-header", state, counter, clear, pause), outlet));
  showState("Connecting");
  draw();
  poll(page.signal, RETRY_MS, follow, (error) => fill(problem, errorNotice(error)));
}

/**
 * Keeps only what is shown, so that large documents do not pile up.
 * @param {JsonObject} event
 */
function summarize(event) {
  const update = /** @type {JsonObject | undefined} */ (event.get("updateDescription"));
  const id = /** @type {JsonObject | undefined} */ (event.get("documentKey"))?.get("_id");
  const fields = /** @type {JsonObject | undefined} */ (update?.get("updatedFields") ?? event.get("fullDocument"));
  for (const key of ["_id", ...TIME_FIELDS]) fields?.delete(key);
  const others = ["removedFields", "truncatedArrays"].filter((key) => toPlain(update?.get(key))?.length)
    .map((key) => ` ${key}: ${stringify(update?.get(key))}`);
  return {
    type: String(event.get("operationType")),
    time: Number(event.get("timestamp")),
    id,
    // A slice would keep the whole string alive; a copy does not.
    detail: [...clip((fields ? documentText(fields) : "") + others.join(""), 200)].join(""),
  };
}
