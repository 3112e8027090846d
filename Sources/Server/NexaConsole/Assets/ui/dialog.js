// Modal dialogs. <dialog> traps the focus, closes on Escape and gives the focus back.

import { isAbort } from "../core/api.js";
import { fill, h, uniqueId } from "../core/dom.js";
import { button, field, input, whileBusy } from "./controls.js";
import { errorNotice } from "./layout.js";
import { toastError } from "./toast.js";

/** @typedef {import("../core/dom.js").Child} Child */
/**
 * @typedef {object} DialogOptions
 * @property {string} title
 * @property {Child} body
 * @property {string} [submit] The label of the main button. Without it there is only "Close".
 * @property {() => unknown} [onSubmit] The dialog closes unless it returns false or throws; an
 *   error is shown in the dialog.
 * @property {Child} [actions] More controls, at the left of the footer.
 * @property {() => boolean} [mayClose] Asked before the user closes the dialog.
 * @property {boolean} [danger]
 * @property {boolean} [wide]
 */

/** @param {DialogOptions} options */
export function openDialog({ title, body, submit, onSubmit, actions, mayClose, danger, wide }) {
  const id = uniqueId(), problem = h("div.stack"), aborter = new AbortController();
  const submitButton = h("button.button", { class: danger ? "danger" : "primary" }, submit);
  const dismiss = () => (mayClose?.() ?? true) && element.close();
  /** @param {Event} event */
  function onsubmit(event) {
    event.preventDefault();
    whileBusy(submitButton, async () => {
      fill(problem);
      if (await onSubmit?.() !== false) element.close("submitted");
    }, (error) => {
      if (!element.open) return toastError(error);
      if (!isAbort(error)) fill(problem, errorNotice(error));
      problem.scrollIntoView({ block: "nearest" });
    });
  }
  const cancelButton = button(submit ? "Cancel" : "Close", dismiss);
  const element = h("dialog.dialog", { class: wide && "wide", "aria-labelledby": id },
    h("form", { onsubmit },
      h("div.card-header", h("h2.truncate", { id }, title)),
      h("div.card-body.stack", body, problem),
      h("div.card-footer", h("div.row.grow", actions), cancelButton, submit && submitButton)));
  // The cancel event cannot be prevented twice in a row, but the key can.
  element.addEventListener("keydown", (event) => {
    if (event.key !== "Escape" || event.defaultPrevented) return;
    event.preventDefault();
    dismiss();
  });
  addEventListener("hashchange", dismiss, { signal: aborter.signal });
  /** @type {Promise<boolean>} Whether the dialog was submitted. */
  const closed = new Promise((resolve) => {
    element.addEventListener("close", () => {
      aborter.abort();
      element.remove();
      resolve(element.returnValue === "submitted");
    });
  });
  document.body.append(element);
  element.showModal();
  return { element, submitButton, cancelButton, closed, signal: aborter.signal };
}

/**
 * Runs a destructive action once the user has typed the name of its object.
 * @param {{title: string, text: Child, name: string, submit: string,
 *   action: () => unknown}} options
 * @returns {Promise<boolean>} Whether the action ran and succeeded.
 */
export function confirmByName({ title, text, name, submit, action }) {
  // An <input> cannot hold line breaks, which ids may have.
  const expected = name.replace(/\p{Cc}/gu, "");
  const typed = input({ oninput: () => submitButton.disabled = typed.value !== expected });
  const { submitButton, closed } = openDialog({
    title,
    body: [h("p", text), field(`Type “${expected}” to confirm`, typed)],
    submit,
    danger: true,
    onSubmit: async () => {
      await action();
    },
  });
  submitButton.disabled = expected !== "";
  return closed;
}
