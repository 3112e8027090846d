// The sidebar: links to the pages and collections, and the account.

import { catalog, catalogEvents } from "../core/catalog.js";
import { fill, h } from "../core/dom.js";
import { collectionHref, currentRoute } from "../core/router.js";
import { session } from "../core/session.js";
import { pages } from "../routes.js";
import { button } from "../ui/controls.js";
import { icon } from "../ui/icons.js";
import { logOut } from "./login.js";
import { openPalette } from "./palette.js";
import { themeToggle } from "./theme.js";

/** The palette and the Collections page reach the others. */
const COLLECTIONS_MAX = 25;

/** @param {HTMLElement} role */
export const brand = (role) =>
  h("div.brand", h("img", { src: "logo.svg", alt: "", width: 22, height: 22 }),
    h("span.grow", "NexaDB"), role);

/** @param {HTMLElement} role */
export function sidebar(role) {
  const nav = h("nav", { "aria-label": "Main" });
  const render = () => fill(nav, links());
  catalogEvents.addEventListener("change", render);
  addEventListener("hashchange", render);
  render();
  return h("aside.sidebar",
    h("div.wide-only", brand(role)),
    h("button.button.jump", { onclick: openPalette }, icon("search"), "Go to…",
      h("kbd.wide-only", /Mac/.test(navigator.userAgent) ? "⌘ K" : "Ctrl K")),
    nav,
    h("div.account",
      h("div.grow",
        h("div.truncate", session.username ?? location.host),
        h("div.muted.small", session.username ? `Role: ${session.role}` : "No login required")),
      themeToggle(),
      session.username && button("Log out", logOut, { icon: "logout", kind: "ghost", iconOnly: true })));
}

function links() {
  const route = currentRoute();
  /**
   * @param {string} href @param {import("../ui/icons.js").IconName} name
   * @param {string} text @param {boolean} on
   */
  const link = (href, name, text, on) =>
    h("a.nav-link", { href, "aria-current": on ? "page" : null }, icon(name), h("span.truncate", text));
  return [
    pages.filter((page) => page.visible?.() ?? true).map(({ name, icon, title }) =>
      link(`#/${name}`, icon, title, !route.collection && route.name === name)
    ),
    [...catalog].filter(([, names]) => names.length).map(([database, names]) => [
      h("div.nav-title.truncate", database),
      names.slice(0, COLLECTIONS_MAX).map((collection) =>
        link(collectionHref({ database, collection }), "table", collection,
          route.database === database && route.collection === collection)
      ),
      names.length > COLLECTIONS_MAX &&
      link("#/collections", "right", `${names.length - COLLECTIONS_MAX} more`, false),
    ]),
  ];
}
