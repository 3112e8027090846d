// The Collections page: databases and collections with their counts and sizes. It reads no document.

import { collectionPath, fetchJson, request } from "../core/api.js";
import { catalog, catalogEvents, refreshCatalog } from "../core/catalog.js";
import { fill, h } from "../core/dom.js";
import { formatBytes, formatCount, plural } from "../core/format.js";
import { collectionHref } from "../core/router.js";
import { canWrite, isAdmin } from "../core/session.js";
import { button, field, input, select } from "../ui/controls.js";
import { confirmByName, openDialog } from "../ui/dialog.js";
import { icon } from "../ui/icons.js";
import { card, emptyState, loadingState, pageHeader, table } from "../ui/layout.js";
import { toast } from "../ui/toast.js";
import { connectCard, openConnect } from "./connect.js";
import { fetchSizes, formatEstimate } from "./count.js";
import { loadSample, SAMPLE } from "./sample.js";
import { taskRunner } from "./task.js";

/** @typedef {import("../core/router.js").Page} Page */
/** @typedef {import("./count.js").Sizes} Sizes */

const NAME_HINT = "A letter or _, then letters, digits, _ . or -";

/** @param {Page} page */
export default async function (page) {
  const outlet = h("div.stack", loadingState()), run = taskRunner(outlet, page.signal);
  const writable = () => [...catalog.keys()].filter((name) => canWrite(name));
  const actions = h("div.row");
  page.root.append(pageHeader("Collections", null, actions), outlet);
  const render = () => run(async (signal) => {
    fill(actions,
      button("Connect", () => openConnect(), { icon: "code" }),
      canWrite() && button("New database", createDatabase),
      writable().length > 0 &&
      button("New collection", () => createCollection(writable()), { icon: "plus", kind: "primary" }));
    if (catalog.size <= 1 && ![...catalog.values()].flat().length) return [welcome(), await connectCard()];
    const cards = [];
    for (const [database, names] of catalog) cards.push(await databaseCard(page, database, names, signal));
    return [cards, h("p.muted.small",
      "File sizes omit recent writes, which are still in the log. Measuring reads the whole collection.")];
  });
  await refreshCatalog();
  catalogEvents.addEventListener("change", render, { signal: page.signal });
  await render();
}

function welcome() {
  const load = async () => {
    await loadSample();
    await refreshCatalog();
    location.hash = collectionHref(SAMPLE);
  };
  return card({}, canWrite(SAMPLE.database)
    ? emptyState("database", "This node is empty",
      "Create a collection, or try the console on a small shop: products with text and vectors, and their orders.",
      button("Load sample data", load, { icon: "bolt", kind: "primary" }))
    : emptyState("database", "No collections", "There is none in the databases that you may read."));
}

/**
 * @param {Page} page @param {string} database @param {string[]} names @param {AbortSignal} signal
 */
async function databaseCard(page, database, names, signal) {
  const path = `/databases/${encodeURIComponent(database)}`;
  /** @type {Sizes & {largest_collections: (Sizes & {name: string})[]}} Lists the 100 largest. */
  const total = await fetchJson("GET", `${path}/stats`, { query: { scan: false }, signal });
  const sizes = new Map(total.largest_collections.map((each) => [each.name, each]));
  const rows = names.map((collection) => collectionRow({ database, collection }, sizes.get(collection), page.signal));
  /** @type {import("../ui/layout.js").Column<typeof rows[0]>[]} */
  const columns = [
    { title: "Collection", cell: (row) => h("a.collection-link", { href: collectionHref(row) }, icon("table"), row.collection) },
    { title: "Documents", class: "number", cell: (row) => row.count },
    { title: "Uncompressed", class: "number wide-only", cell: (row) => row.measure },
    { title: "Data files", class: "number", cell: (row) => row.data },
    { title: "Index files", class: "number wide-only", cell: (row) => row.indexes },
    {
      title: "Actions",
      class: "actions",
      cell: (row) => canWrite(database, row.collection) &&
        dropButton("collection", row.collection, collectionPath(row), "its documents and indexes"),
    },
  ];
  const element = card({
    title: database,
    actions: [
      h("span.muted", plural(names.length, "collection"),
        names.length > 0 && ` · ${formatEstimate(total, (count) => plural(count, "document"))}`,
        total.disk_bytes > 0 && ` · ${formatBytes(total.disk_bytes + total.index_disk_bytes)}`),
      isAdmin() && database !== "default" && dropButton("database", database, path, "all its collections"),
    ],
  }, names.length > 0 && table(`Collections of ${database}`, columns, rows));
  element.classList.add("database");
  return element;
}

/** @param {number} bytes */
const fileSize = (bytes) => bytes ? formatBytes(bytes) : h("span.muted", "–");

/**
 * A collection that is not among the listed ones is asked for its sizes when it scrolls into view.
 * @param {{database: string, collection: string}} target
 * @param {Sizes | undefined} listed @param {AbortSignal} signal
 */
function collectionRow(target, listed, signal) {
  const count = h("span", "…"), data = h("span"), indexes = h("span");
  /** @param {Sizes} sizes */
  function show(sizes) {
    fill(count, formatEstimate(sizes));
    fill(data, fileSize(sizes.disk_bytes));
    fill(indexes, fileSize(sizes.index_disk_bytes));
  }
  const measure = button("Measure", async () => {
    const path = `/databases/${encodeURIComponent(target.database)}/stats`;
    const stats = await fetchJson("GET", path, { query: { collection: target.collection, scan: true }, signal });
    fill(count, formatCount(stats.documents_count));
    fill(measure, formatBytes(stats.storage_bytes));
  }, { kind: "ghost" });
  if (listed) show(listed);
  else {
    new IntersectionObserver((entries, observer) => {
      if (!entries.some((entry) => entry.isIntersecting)) return;
      observer.disconnect();
      fetchSizes(target, signal).then(show, () => fill(count, "–"));
    }).observe(count);
  }
  return { ...target, count, measure, data, indexes };
}

/** @param {string} kind @param {string} name @param {string} path @param {string} content */
function dropButton(kind, name, path, content) {
  return button(`Drop ${kind} ${name}`, async () => {
    const text = ["This deletes ", h("strong", name), ` with ${content}. It cannot be undone.`];
    const action = () => request("DELETE", path);
    if (!await confirmByName({ title: `Drop ${kind}`, text, name, submit: "Drop", action })) return;
    toast(`Dropped ${name}`);
    await refreshCatalog();
  }, { icon: "trash", kind: "ghost", iconOnly: true });
}

function createDatabase() {
  const name = input({ required: true });
  openDialog({
    title: "New database",
    body: field("Name", name, NAME_HINT),
    submit: "Create",
    async onSubmit() {
      await request("POST", "/databases", { body: { name: name.value.trim() } });
      await refreshCatalog();
    },
  });
}

/** @param {string[]} databases */
function createCollection(databases) {
  const name = input({ required: true }), database = select(databases);
  openDialog({
    title: "New collection",
    body: [field("Name", name, NAME_HINT), field("Database", database)],
    submit: "Create",
    async onSubmit() {
      const target = { database: database.value, collection: name.value.trim() };
      const path = `/databases/${encodeURIComponent(target.database)}/collections`;
      await request("POST", path, { body: { name: target.collection } });
      await refreshCatalog();
      location.hash = collectionHref(target);
    },
  });
}
