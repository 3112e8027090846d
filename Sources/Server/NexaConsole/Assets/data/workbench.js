// The form that the Query, Pipeline and Search tabs share: inputs, Run, Explain and the plan.

import { fill, h } from "../core/dom.js";
import { explain } from "../panels/plan.js";
import { button } from "../ui/controls.js";
import { icon } from "../ui/icons.js";
import { card } from "../ui/layout.js";
import { toastError } from "../ui/toast.js";
import { linkInputs } from "./link.js";
import { taskRunner } from "./task.js";

/** @typedef {import("../core/dom.js").Child} Child */

/**
 * @template {object} Body
 * @param {import("../core/router.js").Page} page
 * @param {object} options
 * @param {Child} options.content
 * @param {Record<string, import("./link.js").Input>} options.inputs What the URL keeps.
 * @param {() => Body | Promise<Body>} options.body The request; throws if an input is invalid.
 * @param {(body: Body) => unknown} options.run It must not write, because a reload repeats it.
 * @param {string} [options.submit]
 * @param {Child} [options.actions] More buttons, at the right of the footer.
 */
export function workbench(page, { content, inputs, body, run, submit = "Run", actions }) {
  const outlet = h("div.card-body"), runPlan = taskRunner(outlet, page.signal);
  const hide = button("Close the plan", () => plan.hidden = true, { icon: "close", kind: "ghost", iconOnly: true });
  const plan = card({ title: "Plan", actions: hide }, outlet), problems = h("div.stack");
  plan.hidden = true;
  async function showPlan() {
    const request = await body();
    if (page.signal.aborted) return;
    link.keep(false);
    fill(outlet);
    plan.hidden = false;
    runPlan((signal) => explain(page.database, page.collection, request, signal));
  }
  async function start() {
    const request = await body();
    // The URL may belong to another page by now.
    if (page.signal.aborted) return;
    link.keep(true);
    plan.hidden = true;
    run(request);
  }
  /** @param {Event} event */
  function onsubmit(event) {
    event.preventDefault();
    start().catch(toastError);
  }
  const form = h("form.card", { onsubmit },
    h("div.card-body.stack", content),
    h("div.card-footer",
      h("button.button.primary", icon("play"), submit),
      button("Explain", showPlan, { icon: "bolt" }),
      h("span.grow"),
      h("span.muted.small.wide-only", h("kbd", "Ctrl Space"), " suggests  ·  ", h("kbd", "Ctrl Enter"), " runs"),
      actions));
  page.root.append(problems, form, plan);
  const link = linkInputs(page, inputs, problems);
  if (link.runsAgain) start().catch(toastError);
  return form;
}
