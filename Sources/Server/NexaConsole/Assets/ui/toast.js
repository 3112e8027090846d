// Short messages in a corner. A success disappears by itself; an error stays until it is dismissed.

import { isAbort } from "../core/api.js";
import { h } from "../core/dom.js";
import { icon } from "./icons.js";

const COUNT_MAX = 3;
const region = document.body.appendChild(h("div.toasts", { "aria-live": "polite" }));

/** @param {string} message @param {"ok" | "danger"} [tone] */
export function toast(message, tone = "ok") {
  const dismiss = () => element.remove();
  const element = h("div.toast", { class: tone },
    icon(tone === "ok" ? "check" : "alert"),
    h("span.grow", message),
    h("button.button.ghost.icon-only", { "aria-label": "Dismiss", onclick: dismiss }, icon("close")));
  region.append(element);
  if (region.children.length > COUNT_MAX) region.children[0].remove();
  if (tone === "ok") setTimeout(dismiss, 4000);
}

/** @param {unknown} error */
export const messageOf = (error) => error instanceof Error ? error.message : String(error);

/** @param {unknown} error */
export function toastError(error) {
  if (!isAbort(error)) toast(messageOf(error), "danger");
}
