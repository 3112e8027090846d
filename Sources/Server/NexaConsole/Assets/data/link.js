// Keeps the inputs of a query, pipeline or search in the parameters of the route.
//
// A URL only fills in the form. What the user ran is marked in the state of its history entry,
// which no link can set, and runs again on a reload and on Back or Forward.

import { fill, h } from "../core/dom.js";
import { clip, formatCount } from "../core/format.js";
import { collectionHref } from "../core/router.js";
import { notice } from "../ui/layout.js";

/**
 * @typedef {object} Input
 * @property {() => string} text An empty text is left out of the URL.
 * @property {(text: string) => void} setText
 * @property {string[]} [choices] The only texts that it takes.
 * @property {() => void} [check] Marks a syntax error in the input.
 */

/** The longest query string, in characters. It holds a vector of about 2,500 dimensions. */
const LENGTH_MAX = 65536;
const PROBLEMS_MAX = 5;

/**
 * What was typed into each form, kept while the console is open.
 * @type {Map<string, URLSearchParams>}
 */
const drafts = new Map();

/** @param {HTMLInputElement | HTMLSelectElement} control @returns {Input} */
export const controlInput = (control) => ({
  text: () => control.value,
  setText: (text) => control.value = text,
  choices: control instanceof HTMLSelectElement ? [...control.options].map(({ value }) => value) : undefined,
});

/**
 * Fills in the inputs from the route, or from the last draft if the route has no parameters.
 * @param {import("../core/router.js").Page} page
 * @param {Record<string, Input>} inputs By parameter.
 * @param {HTMLElement} outlet Shows what is wrong with the URL.
 */
export function linkInputs(page, inputs, outlet) {
  const names = Object.keys(inputs), bare = collectionHref(page, page.name);
  /** @param {string[]} problems */
  const report = (problems) => fill(outlet,
    problems.length > 0 && notice("warn", problems.slice(0, PROBLEMS_MAX).map((text) => h("p", text))));

  /** An empty form has one empty parameter, because a route without any means the draft. */
  function current() {
    const filled = names.map((name) => [name, inputs[name].text()]).filter(([, text]) => text);
    return new URLSearchParams(filled.length ? filled : [[names[0], ""]]);
  }

  /** @param {URLSearchParams} parameters Returns the problems. */
  const restore = (parameters) => [...new Set(parameters.keys())].flatMap((name) => {
    const [text, ...others] = parameters.getAll(name), { choices } = inputs[name] ?? {};
    if (!names.includes(name)) return `The link has an unknown parameter “${clip(name, 40)}”, which is ignored.`;
    if (text && choices && !choices.includes(text)) {
      return `The link's ${name} “${clip(text, 40)}” is ignored: it must be one of ${choices.join(", ")}.`;
    }
    if (text || !choices) inputs[name].setText(text);
    return others.length ? `The link has “${name}” more than once. The first is used.` : [];
  });

  /** Whether the history entry has no query that Back should return to. */
  let isBlank = !page.query;

  /**
   * Puts the inputs into the URL.
   * @param {boolean} isRun Whether they were run, so that a reload runs them again.
   */
  function keep(isRun) {
    const query = String(current()), fits = query.length <= LENGTH_MAX;
    const href = fits ? `${bare}?${query}` : bare, isSame = href === location.hash;
    const state = fits && (isRun || isSame && history.state?.isRun) ? { isRun: true } : null;
    history[isBlank || isSame ? "replaceState" : "pushState"](state, "", href);
    isBlank = false;
    report(fits ? [] : [`This query is not kept in the URL, because it ${tooLong(query)}.`]);
  }

  const untouched = String(current()), draft = drafts.get(bare);
  let runsAgain = false;
  if (page.query.length > LENGTH_MAX) report([`The link is not loaded, because its query ${tooLong(page.query)}.`]);
  else if (page.query) {
    const problems = [...encodingProblem(page.query), ...restore(page.parameters)];
    report(problems);
    for (const name of names) inputs[name].check?.();
    runsAgain = history.state?.isRun === true && !problems.length;
  } else if (draft && String(draft) !== untouched) {
    restore(draft);
    keep(false);
    isBlank = true;
  }
  page.signal.addEventListener("abort", () => drafts.set(bare, current()));
  return { keep, runsAgain };
}

/** @param {string} query */
const tooLong = (query) => `has ${formatCount(query.length)} characters, and the limit is ${formatCount(LENGTH_MAX)}`;

/**
 * URLSearchParams passes over a malformed escape.
 * @param {string} query
 */
function encodingProblem(query) {
  try {
    decodeURIComponent(query);
    return [];
  } catch {
    return ["The link has a malformed % escape, and may have been cut short. Check the query before you run it."];
  }
}
