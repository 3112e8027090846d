// The command palette (Ctrl+K): goes to a page, tab or collection by a part of its name.

import { catalog } from "../core/catalog.js";
import { fill, h } from "../core/dom.js";
import { collectionHref, currentRoute } from "../core/router.js";
import { pages, tabs } from "../routes.js";
import { input } from "../ui/controls.js";
import { icon } from "../ui/icons.js";

const SHOWN_MAX = 12;

function destinations() {
  const route = currentRoute();
  return [
    ...(route.collection ? tabs : []).map((tab) => (
      { ...tab, detail: "tab", href: collectionHref(route, tab.name) }
    )),
    ...pages.filter((page) => page.visible?.() ?? true)
      .map((page) => ({ ...page, detail: "", href: `#/${page.name}` })),
    ...[...catalog].flatMap(([database, names]) => names.map((collection) => ({
      title: collection,
      icon: /** @type {const} */ ("table"),
      detail: database,
      href: collectionHref({ database, collection }),
    }))),
  ];
}

export function openPalette() {
  if (document.querySelector("dialog")) return;
  const all = destinations();
  let matches = all, active = 0;
  const list = h("div", { id: "palette-list", role: "listbox", "aria-label": "Destinations" });
  const search = input({
    role: "combobox", placeholder: "Go to a page or collection…", "aria-label": "Go to",
    "aria-controls": list.id, "aria-expanded": true, oninput: () => render(0),
  });
  const dialog = h("dialog.dialog.palette", { "aria-label": "Go to" }, search, list);

  /** @param {number} index */
  function render(index) {
    const text = search.value.trim().toLowerCase();
    /** @param {{title: string}} entry */
    const rank = ({ title }) => Number(!title.toLowerCase().startsWith(text));
    matches = all.filter(({ title, detail }) => `${title} ${detail}`.toLowerCase().includes(text))
      .sort((a, b) => rank(a) - rank(b)).slice(0, SHOWN_MAX);
    active = (index + matches.length) % matches.length;
    search.setAttribute("aria-activedescendant", matches.length ? `palette-${active}` : "");
    fill(list, matches.map((match, at) =>
      h("div.nav-link",
        { id: `palette-${at}`, role: "option", "aria-selected": at === active, onclick: () => go(at) },
        icon(match.icon), h("span.grow.truncate", match.title), h("span.muted.small", match.detail))
    ), !matches.length && h("div.nav-link.muted", { role: "option" }, "Nothing matches"));
  }
  /** @param {number} index */
  function go(index) {
    dialog.close();
    location.hash = matches[index].href;
  }

  search.addEventListener("keydown", (event) => {
    if (event.key === "ArrowDown") render(active + 1);
    else if (event.key === "ArrowUp") render(active - 1);
    else if (event.key === "Enter" && matches.length) go(active);
    else return;
    event.preventDefault();
  });
  dialog.addEventListener("click", (event) => event.target === dialog && dialog.close());
  dialog.addEventListener("close", () => dialog.remove());
  render(0);
  document.body.appendChild(dialog).showModal();
}
