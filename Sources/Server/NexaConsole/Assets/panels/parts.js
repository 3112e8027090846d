// Small views that several of the monitoring pages share.

import { h } from "../core/dom.js";
import { shellText } from "../core/notation.js";
import { collectionHref } from "../core/router.js";

/** @typedef {import("../core/dom.js").Child} Child */

/**
 * A description list. Entries without a value are omitted.
 * @param {[string, Child][]} entries
 */
export const facts = (entries) =>
  h("dl.facts", entries.map(([name, value]) =>
    (value || value === 0) && h("div", h("dt", name), h("dd", value))));

/** @param {number} fraction */
export const meter = (fraction) =>
  h("div.meter", h("span", { style: { width: `${Math.min(100, 100 * fraction || 0)}%` } }));

/** @param {number} index The position of a series, which decides its colour. */
export const swatch = (index) => h("span.swatch", { class: `series-${index + 1}` });

/** @param {{database: string | null, collection: string | null}} target @param {string} [tab] */
export const collectionLink = ({ database, collection }, tab) =>
  database && collection
    ? h("a.name", { href: collectionHref({ database, collection }, tab) },
      h("span.muted", `${database} / `), collection)
    : h("span.name.muted", database);

/**
 * A value in the shell's syntax on one line, with spaces at which it can wrap.
 * @param {unknown} value
 */
export const inlineJson = (value) =>
  shellText(value, " ").replace(/([[{])\n *|\n *([\]}])/g, "$1$2").replace(/\n */g, " ");
