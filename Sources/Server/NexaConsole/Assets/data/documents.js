// The Documents tab: the collection in key order. It reads one page.

import { h } from "../core/dom.js";
import { canWriteDocuments } from "../core/session.js";
import { button, input } from "../ui/controls.js";
import { emptyState } from "../ui/layout.js";
import { toastError } from "../ui/toast.js";
import { countButton } from "./count.js";
import { findId, insertDocument, openDocument } from "./document.js";
import { exportButton } from "./files/export.js";
import { acceptDrops, openImport } from "./files/import.js";
import { querySource } from "./queries.js";
import { resultsView } from "./results.js";

/** @param {import("../core/router.js").Page} page */
export default function (page) {
  const writable = canWriteDocuments(page);
  const count = countButton(page), source = querySource(page, {});
  const reload = () => results.reload();
  const id = input({ placeholder: "Open by _id", "aria-label": "Open by _id", required: true });
  /** @param {Event} event */
  function onsubmit(event) {
    event.preventDefault();
    findId(page, id.value).then((found) => openDocument(page, found, reload), toastError);
  }
  const results = resultsView(page, {
    tools: [
      h("form.lookup", { onsubmit }, id),
      button("Refresh", reload, { icon: "refresh", kind: "ghost", iconOnly: true }),
      count.element,
      exportButton(page, () => ({})),
      writable && button("Import", () => openImport(page, reload), { icon: "upload" }),
      writable && button("Insert", () => insertDocument(page, reload), { icon: "plus", kind: "primary" }),
    ],
    empty: emptyState("table", "No documents",
      writable && "Insert one, or drop a JSON, NDJSON or CSV file on this page."),
  });
  page.root.append(results.element);
  if (writable) acceptDrops(page, (file) => openImport(page, reload, file));
  return results.show((...position) => (count.reset(), source(...position)));
}
