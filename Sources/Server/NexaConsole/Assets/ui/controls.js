// Buttons and form controls.

import { h, uniqueId } from "../core/dom.js";
import { icon } from "./icons.js";
import { toastError } from "./toast.js";

/**
 * @typedef {object} ButtonOptions
 * @property {import("./icons.js").IconName} [icon]
 * @property {"primary" | "danger" | "ghost"} [kind]
 * @property {boolean} [iconOnly] The label becomes the tooltip and the accessible name.
 */

/**
 * While an asynchronous action runs, further clicks are ignored. Its error becomes a toast.
 * @param {string} label
 * @param {() => unknown} action
 * @param {ButtonOptions} [options]
 */
export function button(label, action, options = {}) {
  const element = h("button.button",
    { type: "button", class: options.kind, onclick: () => whileBusy(element, action, toastError) },
    options.icon && icon(options.icon), !options.iconOnly && label);
  if (options.iconOnly) {
    element.classList.add("icon-only");
    element.setAttribute("aria-label", element.title = label);
  }
  return element;
}

/**
 * Runs an action unless the element is busy. `disabled` would take the focus away from it.
 * @param {HTMLElement} element @param {() => unknown} action
 * @param {(error: unknown) => void} onError
 */
export async function whileBusy(element, action, onError) {
  if (element.hasAttribute("aria-busy")) return;
  element.setAttribute("aria-busy", "true");
  try {
    await action();
  } catch (error) {
    onError(error);
  } finally {
    element.removeAttribute("aria-busy");
  }
}

/** @param {import("../core/dom.js").Attributes} [attributes] */
export const input = (attributes) =>
  h("input.input", { autocomplete: "off", autocapitalize: "off", spellcheck: "false", ...attributes });

/**
 * @param {(string | [value: string, label: string])[]} options
 * @param {import("../core/dom.js").Attributes} [attributes]
 */
export const select = (options, attributes = {}) =>
  h("select.input", attributes, options.map((option) => {
    const [value, label] = typeof option === "string" ? [option, option] : option;
    return h("option", { value }, label);
  }));

/** @param {string} label @param {HTMLElement} control @param {string} [hint] */
export function field(label, control, hint) {
  control.id ||= uniqueId();
  if (hint) control.setAttribute("aria-describedby", `${control.id}-hint`);
  return h("div.field", h("label", { for: control.id }, label), control,
    hint && h("span.muted.small", { id: `${control.id}-hint` }, hint));
}

/**
 * A choice of one among a few.
 * @template {string} T
 * @param {string} label @param {T[]} choices @param {T} chosen
 * @param {(choice: T) => void} onChange
 */
export function segmented(label, choices, chosen, onChange) {
  const buttons = choices.map((choice, index) =>
    h("button", { type: "button", "aria-pressed": choice === chosen, onclick: () => choose(index) },
      choice)
  );
  /** @param {number} index */
  function choose(index) {
    buttons.forEach((each, at) => each.setAttribute("aria-pressed", String(at === index)));
    onChange(choices[index]);
  }
  return h("div.segmented", { role: "group", "aria-label": label }, buttons);
}

/** @param {() => string} text @param {string} [label] @param {import("./icons.js").IconName} [name] */
export function copyButton(text, label = "Copy", name = "copy") {
  const element = button(label, async () => {
    // The Clipboard API exists only on HTTPS and loopback.
    if (navigator.clipboard) await navigator.clipboard.writeText(text());
    else {
      const area = h("textarea.visually-hidden", { value: text() });
      element.after(area);
      area.select();
      document.execCommand("copy");
      area.remove();
      element.focus();
    }
    element.replaceChildren(icon("check"));
    setTimeout(() => element.replaceChildren(icon(name)), 1500);
  }, { icon: name, kind: "ghost", iconOnly: true });
  return element;
}
