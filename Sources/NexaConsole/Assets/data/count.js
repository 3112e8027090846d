// A button that counts documents. Counting may read the whole collection, so it is never automatic.

import { collectionPath, fetchJson, TYPED } from "../core/api.js";
import { fill } from "../core/dom.js";
import { plural } from "../core/format.js";
import { button } from "../ui/controls.js";

/** @param {import("../core/router.js").Page} page @param {() => unknown} filter */
export function countButton(page, filter) {
  let generation = 0;
  const element = button("Count", async () => {
    const started = generation, options = { body: { filter: filter() }, query: TYPED, signal: page.signal };
    const { count } = await fetchJson("POST", collectionPath(page, "count"), options);
    if (started === generation) fill(element, plural(count, "document"));
  }, { kind: "ghost" });
  element.title = "Counting may read the whole collection";
  return { element, reset: () => (generation++, fill(element, "Count")) };
}
