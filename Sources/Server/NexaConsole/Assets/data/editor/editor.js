// An editor for values in the shell's syntax: a transparent text area over a highlighted copy of
// its text. The copy gives the editor its height, and the positions of the caret and of an error.

import { isAbort } from "../../core/api.js";
import { fill, h, uniqueId } from "../../core/dom.js";
import { JsonError, parse } from "../../core/json.js";
import { SYNTAX } from "../../core/literals.js";
import { highlight } from "../values.js";
import { suggest } from "./completion.js";

/** A longer text is not highlighted. */
const HIGHLIGHT_LENGTH_MAX = 60000;

/**
 * @typedef {object} Options
 * @property {string} label
 * @property {string} [value]
 * @property {string} [placeholder]
 * @property {number} [rows] The least height. With one row, Enter submits the form.
 * @property {boolean} [readOnly]
 * @property {import("./completion.js").Language} [language] Enables completion.
 * @property {() => Promise<string[]>} [fields]
 */

/** @param {Options} options */
export function jsonEditor({ label, value = "", placeholder, rows = 1, readOnly, language, fields }) {
  const id = uniqueId(), mirror = h("pre", { "aria-hidden": true });
  const problem = h("div.editor-error", { id: `${id}-error`, role: "alert" });
  const list = h("div.suggestions", { id: `${id}-list`, role: "listbox", "aria-label": "Suggestions", hidden: true });
  const area = h("textarea", {
    id, value, placeholder, rows, readonly: readOnly, spellcheck: "false", autocapitalize: "off",
    "aria-describedby": problem.id, "aria-autocomplete": language && "list", "aria-controls": list.id,
    oninput, onkeydown, onblur: close, onclick: close, onfocus: () => fields?.(),
  });
  const box = h("div.editor", mirror, area, list);
  /** @type {ReturnType<typeof suggest>} */
  let offer = null;
  let active = 0;

  /** Redraws the copy, and returns an empty element at `offset`. */
  function paint(offset = 0, kind = "") {
    const text = area.value, marker = h("span", { class: kind });
    const isPlain = box.classList.toggle("plain", text.length > HIGHLIGHT_LENGTH_MAX);
    fill(mirror, !isPlain && [highlight(text.slice(0, offset)), marker, highlight(text.slice(offset)), "\n"]);
    return marker;
  }

  function close() {
    offer = null;
    list.hidden = true;
    area.removeAttribute("aria-activedescendant");
  }

  /** @param {boolean} isAsked Whether to suggest before anything is typed. */
  async function complete(isAsked) {
    const names = await fields?.() ?? [];
    const found = language && suggest(area.value, area.selectionStart, language, names);
    if (!found?.names.length || !(found.isTyped || isAsked) || document.activeElement !== area) return close();
    offer = found;
    const marker = paint(found.start);
    list.hidden = false;
    choose(0);
    list.style.top = `${marker.offsetTop + marker.offsetHeight + 4}px`;
    list.style.left = `${Math.max(0, Math.min(marker.offsetLeft, box.clientWidth - list.offsetWidth))}px`;
  }

  /** @param {number} index */
  function choose(index) {
    const names = offer?.names ?? [];
    active = (index + names.length) % names.length;
    area.setAttribute("aria-activedescendant", `${id}-${active}`);
    fill(list, names.map((name, at) => h("div.truncate", {
      id: `${id}-${at}`, role: "option", "aria-selected": at === active,
      onmousedown: (/** @type {Event} */ event) => (event.preventDefault(), accept(at)),
    }, name)));
  }

  /** @param {number} index */
  function accept(index) {
    if (!offer) return;
    area.setSelectionRange(offer.start, offer.end);
    insert(JSON.stringify(offer.names[index]) + offer.suffix);
  }

  /**
   * Unlike setRangeText, execCommand keeps the undo history.
   * @param {string} text
   */
  const insert = (text) => document.execCommand("insertText", false, text);

  function redraw() {
    fill(problem);
    area.removeAttribute("aria-invalid");
    close();
    paint();
  }

  function oninput() {
    redraw();
    if (language) complete(false);
  }

  /** @param {KeyboardEvent} event */
  function onkeydown(event) {
    const { key } = event, hasModifier = event.ctrlKey || event.metaKey;
    if (event.isComposing || area.readOnly) return;
    if (key === "Enter" && (hasModifier || rows === 1 && !offer && !event.shiftKey)) {
      close();
      area.form?.requestSubmit();
    } else if (offer && (key === "Enter" || key === "Tab" && !event.shiftKey)) accept(active);
    else if (offer && key === "ArrowDown") choose(active + 1);
    else if (offer && key === "ArrowUp") choose(active - 1);
    else if (offer && key === "Escape") close();
    else if (key === " " && event.ctrlKey) complete(true);
    else if (key === "Enter") {
      const before = area.value.slice(0, area.selectionStart);
      const line = before.slice(before.lastIndexOf("\n") + 1);
      insert(`\n${/^ */.exec(line)?.[0]}${/[[{]$/.test(line) ? "  " : ""}`);
    } else return /^(Arrow|Home|End)/.test(key) ? close() : undefined;
    event.preventDefault();
  }

  /**
   * Marks the error in the editor and throws an AbortError, which no one else reports.
   * @param {JsonError} error
   * @returns {never}
   */
  function reject(error) {
    fill(problem, error.message);
    area.setAttribute("aria-invalid", "true");
    area.setSelectionRange(error.offset, error.offset);
    area.focus();
    paint(error.offset, "editor-mark");
    problem.scrollIntoView({ block: "nearest" });
    throw new DOMException(error.message, "AbortError");
  }

  /** @param {...string} open The brackets that the value may start with; no text is an empty value. */
  function read(...open) {
    const text = area.value, start = text.length - text.replace(new RegExp(SYNTAX.blank), "").length;
    if (start === text.length && language) return open[0] === "{" ? new Map() : [];
    if (!open.includes(text[start])) reject(new JsonError(`expected ${open.join(" or ")}`, text, start));
    try {
      return parse(text, true);
    } catch (error) {
      return reject(/** @type {JsonError} */ (error));
    }
  }

  paint();
  return {
    element: h("div.field", h("label", { for: id, class: !language && "visually-hidden" }, label), box, problem),
    text: () => area.value,
    object: () => /** @type {import("../../core/json.js").JsonObject} */ (read("{")),
    array: () => /** @type {import("../../core/json.js").JsonArray} */ (read("[")),
    value: () => /** @type {import("../../core/json.js").JsonObject | import("../../core/json.js").JsonArray} */ (read("{", "[")),
    /** Marks a syntax error, if there is one. */
    check() {
      try {
        read(language === "pipeline" ? "[" : "{");
      } catch (error) {
        if (!isAbort(error)) throw error;
      }
    },
    /** @param {boolean} isReadOnly */
    setReadOnly: (isReadOnly) => void (area.readOnly = isReadOnly),
    /** @param {string} text */
    setText(text) {
      area.value = text;
      redraw();
    },
    /** @param {number} [offset] */
    focus(offset = 0) {
      area.setSelectionRange(offset, offset);
      area.focus();
    },
  };
}
