// The dialogs that show, edit, delete and insert one document. Every change is conditional on the
// revision that the user saw.

import { ApiError, collectionPath, fetchExact, request, transfer } from "../core/api.js";
import { fill, h } from "../core/dom.js";
import { clip, formatBytes } from "../core/format.js";
import { parse, stringify } from "../core/json.js";
import { documentText, needsQuotes } from "../core/notation.js";
import { canWriteDocuments } from "../core/session.js";
import { button, copyButton } from "../ui/controls.js";
import { confirmByName, openDialog } from "../ui/dialog.js";
import { notice } from "../ui/layout.js";
import { toast, toastError } from "../ui/toast.js";
import { merge, updateBetween } from "./changeset.js";
import { jsonEditor } from "./editor/editor.js";
import { Folds } from "./folds.js";
import { idParameters, idText, idType, jsonBlock, TIME_FIELDS, typedId } from "./values.js";

/** @typedef {import("../core/json.js").JsonObject} JsonObject */
/** @typedef {import("../core/json.js").Json | undefined} Id */
/** @typedef {import("../core/router.js").Page} Page */
/** @typedef {Awaited<ReturnType<typeof readDocument>>} Version */

/** @param {Page} page @param {Id} id */
const addressOf = ({ database, collection }, id) => ({ database, collection, ...idParameters(id) });

/** @param {Page} page @param {Id} id */
export async function readDocument(page, id) {
  const query = { ...addressOf(page, id), bare: true };
  const response = await request("GET", "/document", { query });
  const text = await transfer(response.text()), whole = /** @type {JsonObject} */ (parse(text));
  const fields = new Map([...whole].filter(([key]) => key !== "_id" && !TIME_FIELDS.includes(key)));
  // A proxy that compresses the response weakens the tag, and a weak tag never matches.
  const tag = (response.headers.get("ETag") ?? "").replace(/^W\//, "");
  return { whole, fields, tag, byteCount: new Blob([text]).size };
}

/**
 * Returns the id that an input means. A text such as 7 can be a string or spell another id. If
 * documents have both, it means the one that is shown as this text.
 * @param {Page} page @param {string} text
 */
export async function findId(page, text) {
  const typed = typedId(text);
  if (typed === undefined) return text;
  /** @param {Id} id */
  const exists = async (id) =>
    Number((await fetchExact("POST", collectionPath(page, "count"), { body: { filter: { _id: { $eq: id } } } })).get("count")) > 0;
  if (!await exists(text)) {
    if (typed instanceof Error) throw typed;
    return typed;
  }
  if (typed instanceof Error || !needsQuotes(text)) return text;
  // The node rejects a value such as ISODate("soon"), which is then only a string.
  const isTyped = await exists(typed).catch((error) => error.status === 400 ? false : Promise.reject(error));
  return isTyped ? typed : text;
}

/** @param {Page} page @param {Id} id @param {() => unknown} onChange */
export const openDocument = (page, id, onChange) =>
  readDocument(page, id).then((version) => {
    // A double click reads the document twice.
    if (page.signal.aborted || document.querySelector("dialog")) return;
    showDocument(page, id, version, onChange);
  }, toastError);

/** @param {Page} page @param {Id} id @param {Version} base @param {() => unknown} onChange */
function showDocument(page, id, base, onChange) {
  const query = addressOf(page, id), writable = canWriteDocuments(page), folds = new Folds();
  const original = documentText(folds.fold(base.fields), "  ");
  const editor = jsonEditor({ label: "Document", value: original, rows: 8, readOnly: !writable });
  const edited = () => folds.unfold(editor.object());
  const conflict = h("div.stack.tight"), facts = h("div.row.meta");
  const unfold = button("Unfold long fields", () => {
    editor.setText(documentText(edited(), "  "));
    unfold.remove();
  });
  const showFacts = () => fill(facts, [
    ...typeof id === "string" ? [] : [["Type of _id", idType(id)]],
    ["Revision", base.tag.replace(/"/g, "")],
    ["Created", `${base.whole.get("_created_at")}`.slice(0, 19).replace("T", " ") + " UTC"],
    ["Updated", `${base.whole.get("_updated_at")}`.slice(0, 19).replace("T", " ") + " UTC"],
    ["JSON", formatBytes(base.byteCount)],
  ].map(([name, value]) => h("span", h("span.muted", `${name} `), value)));

  async function save() {
    const fields = edited(), update = updateBetween(base.fields, fields);
    if (update instanceof Map && !update.size) return;
    const type = update ? "application/vnd.nexadb.update+json" : "application/json";
    try {
      await request(update ? "PATCH" : "PUT", "/document",
        { query, body: update ?? fields, headers: { "If-Match": base.tag, "Content-Type": type } });
    } catch (error) {
      if (!(error instanceof ApiError && [404, 412].includes(error.status))) throw error;
      await showConflict();
      conflict.scrollIntoView({ block: "nearest" });
      return false;
    }
    finish("Document saved");
  }

  async function showConflict() {
    const theirs = await readDocument(page, id).catch((error) => {
      if (error.status !== 404) throw error;
    });
    if (!theirs) {
      return fill(conflict, notice("warn", "Someone deleted this document. Your text is not saved."),
        h("div", button("Insert it again", async () => {
          await request("PUT", "/document", { query, body: edited(), headers: { "If-None-Match": "*" } });
          finish("Document inserted");
        })));
    }
    const theirBlock = [h("h3", "Their version"), jsonBlock(theirs.fields)];
    const mergeButton = button("Merge my changes into theirs", () => {
      /** @type {string[]} */
      const overlaps = [];
      editor.setText(documentText(folds.fold(merge(base.fields, edited(), theirs.fields, overlaps)), "  "));
      base = theirs;
      showFacts();
      fill(conflict, overlaps.length
        ? notice("warn", `You both changed ${overlaps.join(", ")}. Saving keeps your value.`)
        : notice("ok", "The changes do not overlap. Review the result and save."), theirBlock);
      editor.focus();
    });
    fill(conflict, notice("warn", "Someone changed this document since you opened it. Your text is not saved yet."),
      h("div", mergeButton), theirBlock);
  }

  /** @param {string} message */
  function finish(message) {
    element.close();
    toast(message);
    onChange();
  }

  const remove = () => confirmByName({
    title: "Delete document",
    text: "This cannot be undone.",
    name: idText(id),
    submit: "Delete",
    action: () => request("DELETE", "/document", { query, headers: { "If-Match": base.tag } }),
  }).then((done) => done && finish("Document deleted"));

  showFacts();
  const { element } = openDialog({
    title: `Document ${clip(idText(id), 200)}`,
    wide: true,
    body: [facts, editor.element, conflict],
    submit: writable ? "Save" : undefined,
    onSubmit: save,
    mayClose: () => !writable || editor.text() === original || confirm("Discard your changes?"),
    actions: [
      writable && button("Delete", remove, { icon: "trash", kind: "ghost", iconOnly: true }),
      copyButton(() => documentText(base.whole, "  "), "Copy the stored document"),
      copyButton(() => stringify(base.whole, "  "), "Copy as JSON", "code"),
      folds.size > 0 && unfold,
    ],
  });
}

/** @param {Page} page @param {() => unknown} onChange */
export function insertDocument(page, onChange) {
  const blank = "{\n  \n}";
  const editor = jsonEditor({ label: "Document", value: blank, rows: 10 });
  openDialog({
    title: "Insert a document",
    wide: true,
    body: [h("p.muted", "Without an _id, the node generates one. Values are written as in the shell: ",
      h("code", 'ISODate("2026-11-22")'), ", ", h("code", 'NumberDecimal("9.99")'), "."), editor.element],
    submit: "Insert",
    mayClose: () => editor.text() === blank || confirm("Discard this document?"),
    async onSubmit() {
      const response = await fetchExact("POST", collectionPath(page), { body: editor.object() });
      toast(`Inserted ${clip(idText(response.get("document_id")), 80)}`);
      onChange();
    },
  });
  editor.focus(4);
}
