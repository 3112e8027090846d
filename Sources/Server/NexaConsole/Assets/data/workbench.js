// The form that the Query, Pipeline and Search tabs share: inputs, Run, Explain and the plan.

import { fill, h } from "../core/dom.js";
import { explain } from "../panels/plan.js";
import { button } from "../ui/controls.js";
import { icon } from "../ui/icons.js";
import { card } from "../ui/layout.js";
import { toastError } from "../ui/toast.js";
import { jsonEditor } from "./editor/editor.js";
import { taskRunner } from "./task.js";

/** @typedef {import("../core/router.js").Page} Page */

/**
 * What was typed, kept while the console is open.
 * @type {Map<string, string>}
 */
const drafts = new Map();

/**
 * An editor whose text survives leaving the tab. A parameter of the route, such as `?filter=`,
 * fills it in but runs nothing.
 * @param {Page} page @param {import("./editor/editor.js").Options} options
 */
export function draftEditor(page, options) {
  const name = options.label.toLowerCase(), key = [page.database, page.collection, page.name, name].join("/");
  const editor = jsonEditor({ ...options, value: page.parameters.get(name) ?? drafts.get(key) ?? options.value });
  page.signal.addEventListener("abort", () => drafts.set(key, editor.text()));
  return editor;
}

/**
 * @template {object} Body
 * @param {Page} page
 * @param {object} options
 * @param {import("../core/dom.js").Child} options.inputs
 * @param {() => Body | Promise<Body>} options.body The request; throws if an input is invalid.
 * @param {(body: Body) => unknown} options.run
 * @param {string} [options.submit]
 */
export function workbench(page, { inputs, body, run, submit = "Run" }) {
  const outlet = h("div.card-body"), runPlan = taskRunner(outlet, page.signal);
  const hide = button("Close the plan", () => plan.hidden = true, { icon: "close", kind: "ghost", iconOnly: true });
  const plan = card({ title: "Plan", actions: hide }, outlet);
  plan.hidden = true;
  async function showPlan() {
    const request = await body();
    fill(outlet);
    plan.hidden = false;
    runPlan((signal) => explain(page.database, page.collection, request, signal));
  }
  /** @param {Event} event */
  async function onsubmit(event) {
    event.preventDefault();
    try {
      const request = await body();
      plan.hidden = true;
      run(request);
    } catch (error) {
      toastError(error);
    }
  }
  const form = h("form.card", { onsubmit },
    h("div.card-body.stack", inputs),
    h("div.card-footer",
      h("button.button.primary", icon("play"), submit),
      button("Explain", showPlan, { icon: "bolt" }),
      h("span.grow"),
      h("span.muted.small.wide-only", h("kbd", "Ctrl Space"), " suggests  ·  ", h("kbd", "Ctrl Enter"), " runs")));
  page.root.append(form, plan);
  return form;
}
