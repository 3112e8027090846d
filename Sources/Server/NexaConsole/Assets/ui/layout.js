// The parts that pages are made of: headers, cards, tables, badges and states.

import { h } from "../core/dom.js";
import { button } from "./controls.js";
import { icon } from "./icons.js";
import { messageOf } from "./toast.js";

/** @typedef {import("../core/dom.js").Child} Child */
/** @typedef {"ok" | "warn" | "danger" | "accent"} Tone */

/** @param {Child} title @param {Child} [subtitle] @param {...Child} actions */
export const pageHeader = (title, subtitle, ...actions) =>
  h("div.page-header",
    h("div", h("h1", title), subtitle && h("p.muted", subtitle)), h("div.row", actions));

/**
 * The content has no padding, which suits a table; wrap anything else in `div.card-body`.
 * @param {{title?: Child, actions?: Child}} header
 * @param {...Child} content
 */
export const card = ({ title, actions }, ...content) =>
  h("section.card", title && h("div.card-header", h("h2", title), actions), content);

/** @param {string} label @param {Child} value @param {Child} [detail] */
export const stat = (label, value, detail) =>
  h("div.card.stat", h("div.muted.small", label), h("div.stat-value", value),
    detail && h("div.muted.small", detail));

/** @param {Child} text @param {Tone} [tone] */
export const badge = (text, tone) => h("span.badge", { class: tone }, text);

/** @param {Tone | undefined} tone @param {...Child} content */
export const notice = (tone, ...content) =>
  h("div.notice", { class: tone, role: tone === "danger" ? "alert" : "status" },
    icon(tone === "ok" ? "check" : tone === "danger" || tone === "warn" ? "alert" : "info"),
    h("div.grow", content));

/** @param {unknown} error */
export const errorNotice = (error) => notice("danger", messageOf(error));

/**
 * @template Row
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: Row) => Child} cell
 * @property {string} [class] "number", "mono", "wide-only", or "actions", which hides the title.
 */

/**
 * @template Row
 * @param {string} label @param {Column<Row>[]} columns @param {Row[]} rows
 */
export const table = (label, columns, rows) =>
  h("div.table-scroll", { role: "group", "aria-label": label, tabindex: 0 },
    h("table.table", { "aria-label": label },
      h("thead", h("tr", columns.map(({ title, class: kind }) =>
        h("th", { scope: "col", class: kind?.replace("mono", "") },
          kind === "actions" ? h("span.visually-hidden", title) : title)))),
      h("tbody", rows.map((row) =>
        h("tr", columns.map((column) => h("td", { class: column.class }, column.cell(row))))))));

/**
 * @param {import("./icons.js").IconName} name @param {string} title @param {Child} [text]
 * @param {...Child} actions
 */
export const emptyState = (name, title, text, ...actions) =>
  h("div.state", icon(name), h("h2", title), text && h("p", text),
    actions.some(Boolean) && h("div.row", actions));

/** @param {string} [text] @param {...Child} actions */
export const loadingState = (text = "Loading…", ...actions) =>
  h("div.state", { role: "status" }, h("div.spinner"), h("p", text), actions);

/** @param {unknown} error @param {() => unknown} [retry] */
export const errorState = (error, retry) =>
  h("div.state.danger", { role: "alert" }, icon("alert"), h("h2", "The request failed"),
    h("p", messageOf(error)), retry && h("div.row", button("Try again", retry)));
