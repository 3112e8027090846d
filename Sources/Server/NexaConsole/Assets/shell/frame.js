// The frame around the pages, and the life cycle of the page inside it.

import { catalog, refreshCatalog } from "../core/catalog.js";
import { fill, h } from "../core/dom.js";
import { poll } from "../core/poll.js";
import { collectionHref, currentRoute, reloadPage } from "../core/router.js";
import { openConnect } from "../data/connect.js";
import { pages, tabs } from "../routes.js";
import { button } from "../ui/controls.js";
import { icon } from "../ui/icons.js";
import { emptyState, errorState, pageHeader } from "../ui/layout.js";
import { watchHealth } from "./health.js";
import { openPalette } from "./palette.js";
import { brand, sidebar } from "./sidebar.js";

const CATALOG_INTERVAL_MS = 15000;

/** @param {HTMLElement} app */
export function showFrame(app) {
  const { banner, badges } = watchHealth();
  const main = h("main.page.stack", { tabindex: -1 });
  /** @param {boolean} [open] */
  const toggleMenu = (open) =>
    menu.setAttribute("aria-expanded", String(shell.classList.toggle("menu-open", open)));
  const menu = button("Menu", () => toggleMenu(), { icon: "menu", kind: "ghost", iconOnly: true });
  const shell = h("div.shell",
    h("button.button.skip", { onclick: () => main.focus() }, "Skip to the content"),
    h("header.topbar", menu, h("div.grow", brand(badges[0]))),
    sidebar(badges[1]),
    h("div.content", banner, main));
  fill(app, shell);

  let aborter = new AbortController();
  function navigate() {
    aborter.abort();
    aborter = new AbortController();
    toggleMenu(false);
    showPage(main, aborter.signal);
  }
  addEventListener("hashchange", () => {
    const wasOnTab = document.activeElement?.closest(".tabs");
    navigate();
    scrollTo(0, 0);
    /** @type {HTMLElement} */ (wasOnTab && main.querySelector(".tabs [aria-current]") || main)
      .focus({ preventScroll: true });
  });
  addEventListener("keydown", (event) => {
    if (event.key === "Escape") toggleMenu(false);
    if (event.key !== "k" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    openPalette();
  });
  // The Collections page reports why the catalog cannot be read.
  poll(new AbortController().signal, CATALOG_INTERVAL_MS, refreshCatalog, () => {});
  navigate();
}

/** @param {HTMLElement} main @param {AbortSignal} signal */
async function showPage(main, signal) {
  const route = currentRoute(), { database, collection } = route;
  const entry = (collection ? tabs : pages).find(({ name }) => name === route.name);
  const root = h("div.stack");
  /** @param {string} title */
  const notFound = (title) =>
    fill(main, pageHeader("Not found"),
      emptyState("search", title, null, h("a.button", { href: "#/collections" }, "Show collections")));
  document.title = [collection, entry?.title, "NexaDB"].filter(Boolean).join(" · ");
  if (!entry) return notFound("This page does not exist");
  fill(main, collection && collectionHeader(route), root);
  main.querySelector(".tabs [aria-current]")?.scrollIntoView({ block: "nearest", inline: "center" });
  try {
    const exists = () => !collection || catalog.get(database)?.includes(collection);
    if (!exists()) await refreshCatalog();
    const module = await entry.module;
    if (signal.aborted) return;
    if (!exists()) return notFound(`There is no collection ${collection} in ${database}`);
    await module.default({ ...route, root, signal });
  } catch (error) {
    if (!signal.aborted) fill(root, errorState(error, reloadPage));
  }
}

/** @param {import("../core/router.js").Route} route */
function collectionHeader(route) {
  return h("div.stack.tight",
    pageHeader([h("a.crumb", { href: "#/collections" }, route.database), h("span.crumb", " / "),
      route.collection], null, button("Connect", () => openConnect(route), { icon: "code", kind: "ghost" })),
    h("nav.tabs", { "aria-label": "Collection" }, tabs.map((tab) =>
      h("a", { href: collectionHref(route, tab.name), "aria-current": tab.name === route.name ? "page" : null },
        icon(tab.icon), tab.title))));
}
