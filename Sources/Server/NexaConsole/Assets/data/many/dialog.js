// The dialog that counts the matches of a filter, and then updates or deletes them.
//
// The filter is parsed once, so the change uses the very value that was counted, even if its text
// has `new Date()`.

import { collectionPath, fetchExact, fetchJson, isAbort } from "../../core/api.js";
import { fill, h } from "../../core/dom.js";
import { clip, formatCount, plural } from "../../core/format.js";
import { documentText } from "../../core/notation.js";
import { button, field, input } from "../../ui/controls.js";
import { openDialog } from "../../ui/dialog.js";
import { errorNotice, notice } from "../../ui/layout.js";
import { messageOf } from "../../ui/toast.js";
import { fetchSizes } from "../count.js";
import { jsonEditor } from "../editor/editor.js";
import { highlight, idText, namedIds } from "../values.js";
import { ManyChange } from "./change.js";

/**
 * @typedef {object} Options
 * @property {"update" | "delete"} action
 * @property {import("../../core/json.js").JsonObject} filter
 * @property {string[]} ignored The other inputs of the query that are filled in.
 * @property {() => Promise<string[]>} fields
 * @property {() => unknown} onChange
 */

const HIGHLIGHT_LENGTH_MAX = 4000;
const list = new Intl.ListFormat("en-GB");

/** @param {number} count */
const documents = (count) => plural(count, "document");

/** @param {import("../../core/router.js").Page} page @param {Options} options */
export function openChange(page, { action, filter, ignored, fields, onChange }) {
  const isUpdate = action === "update", verb = isUpdate ? "Update" : "Delete";
  const placeholder = '{"$set": {"price": 20}}';
  const editor = isUpdate ? jsonEditor({ label: "Update", language: "update", placeholder, rows: 3, fields }) : null;
  const typed = input({ oninput: () => submitButton.disabled = !isReady() });
  const counted = h("div.stack.tight", { role: "status" }), confirmation = h("div.stack.tight");
  const outcome = h("div.stack.tight", { role: "status", tabindex: -1 });
  let count = 0, windowMs = 0, needsName = false, isStopping = false;
  /** @type {ManyChange | undefined} Once it has begun, it can only be continued. */
  let change;
  /** @type {AbortController | undefined} Set while the change runs. */
  let running;
  const isReady = () =>
    count > 0 && (!needsName || typed.value === page.collection) && !change?.isDone && !change?.isExpired;

  async function countMatches() {
    fill(counted, h("div.row", h("div.spinner"), "Counting the matches…"));
    try {
      const [response, sizes, status] = await Promise.all([
        fetchExact("POST", collectionPath(page, "count"), { body: { filter }, signal }),
        fetchSizes(page, signal),
        fetchJson("GET", "/status", { signal }),
      ]);
      count = Number(response.get("count"));
      windowMs = 1000 * status.op_id_window_s;
      needsName = count > 0 && (!filter.size || count > 1 && count >= sizes.estimated_count);
    } catch (error) {
      if (isAbort(error)) return;
      return fill(counted, errorNotice(`The matches could not be counted, so nothing is changed. ${messageOf(error)}`),
        h("div", button("Count again", countMatches)));
    }
    fill(counted, h("p", h("strong", documents(count)), count === 1 ? " matches." : " match.",
      count > 0 && " The change cannot be undone."),
      count > 0 && ignored.length > 0 && notice("warn",
        `The query's ${list.format(ignored)} ${ignored.length > 1 ? "do" : "does"} not apply: every match is ${action}d.`));
    fill(confirmation, needsName && [
      notice("danger", `${filter.size ? "The filter" : "The filter is empty, so it"} matches the whole collection.`),
      field(`Type “${page.collection}” to confirm`, typed),
    ]);
    fill(submitButton, `${verb} ${documents(count)}`);
    submitButton.disabled = !isReady();
  }

  function readUpdate() {
    const update = editor?.value();
    if (update && ![...update.keys()].length) throw new Error(`Enter an update, such as ${placeholder}.`);
    return update;
  }

  async function onSubmit() {
    // Ctrl+Enter submits a form whose button is disabled.
    if (submitButton.disabled) return false;
    const current = change ??= new ManyChange(page, { filter, update: readUpdate() }, windowMs);
    running = new AbortController();
    isStopping = false;
    lock(true);
    fill(cancelButton, "Stop");
    let failure;
    try {
      while (!current.isDone && !isStopping) {
        fill(outcome, h("progress", { "aria-label": "Progress", max: count, value: current.matched }),
          h("p.muted", `${formatCount(current.matched)} of ${documents(count)}…`));
        await current.step(running.signal);
      }
    } catch (error) {
      failure = isAbort(error) ? "You stopped waiting for the node's response." : messageOf(error);
    }
    running = undefined;
    if (!current.isDone && !current.hasBegun) change = undefined;
    lock(Boolean(change));
    fill(outcome, current.isDone ? result(current, isUpdate, count) : interruption(current, isUpdate, failure));
    fill(cancelButton, change ? "Close" : "Cancel");
    if (!current.isDone) fill(submitButton, !change ? `${verb} ${documents(count)}` : failure ? "Retry" : "Continue");
    submitButton.disabled = !isReady();
    outcome.focus();
    if (current.hasBegun) onChange();
    return false;
  }

  /** @param {boolean} isLocked */
  function lock(isLocked) {
    editor?.setReadOnly(typed.readOnly = isLocked);
  }

  /** Closing stops a running change instead, so that its outcome is seen. */
  function mayClose() {
    if (!running) return true;
    if (isStopping) running.abort();
    isStopping = true;
    fill(cancelButton, "Stop waiting");
    return false;
  }

  const text = documentText(filter, "  ");
  const { submitButton, cancelButton, signal } = openDialog({
    title: `${verb} matches in ${page.database} / ${page.collection}`,
    wide: true,
    body: [
      h("div.field", h("span.label", "Filter"),
        h("pre.code.bounded", { tabindex: 0 }, text.length > HIGHLIGHT_LENGTH_MAX ? text : highlight(text))),
      counted,
      editor && h("div.stack.tight", editor.element,
        h("p.muted.small", "Operators such as $set and $inc, fields to set, or a pipeline.")),
      confirmation,
      outcome,
    ],
    submit: verb,
    danger: true,
    onSubmit,
    mayClose,
  });
  submitButton.disabled = true;
  editor?.focus();
  addEventListener("beforeunload", (event) => running && event.preventDefault(), { signal });
  countMatches();
}

/** @param {ManyChange} change @param {boolean} isUpdate @param {number} count */
function result({ matched, changed }, isUpdate, count) {
  return [
    notice("ok", isUpdate ? `Matched ${documents(matched)} and modified ${formatCount(changed)}.` : `Deleted ${documents(changed)}.`,
      changed < matched && ` The update made no difference to ${formatCount(matched - changed)}.`),
    matched !== count && notice("warn",
      `That is ${formatCount(Math.abs(matched - count))} ${matched > count ? "more" : "fewer"} than the ` +
        `${formatCount(count)} counted, because the matches changed after the count.`),
  ];
}

/** @param {ManyChange} change @param {boolean} isUpdate @param {string | undefined} failure */
function interruption({ changed, failedId, hasBegun, isExpired, isUncertain }, isUpdate, failure) {
  const verb = isUpdate ? "modified" : "deleted", done = `${documents(changed)} ${changed === 1 ? "was" : "were"} ${verb}`;
  const progress = isUncertain
    ? changed ? `At least ${done}, and perhaps more.` : `Documents may have been ${verb}.`
    : changed ? `${done}, and that is not undone.` : `No document was ${verb}.`;
  const advice = isExpired ? "It is too late to retry safely, so check the documents."
    : hasBegun && `${failure ? "Retry" : "Continue"} does the rest, and changes no document twice. ` +
      "Starting over after closing this dialog begins with the first match again.";
  return notice(failure ? "danger" : "warn",
    h("p", failure ?? "Stopped."),
    failedId !== undefined && h("p", "The document is ", h("code", clip(idText(namedIds(failedId)), 200)), "."),
    h("p", h("strong", progress), " ", advice));
}
