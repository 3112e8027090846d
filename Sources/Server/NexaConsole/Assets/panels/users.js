// The Users page: all accounts for an admin, and the user's own for everybody else.

import { fetchJson } from "../core/api.js";
import { h } from "../core/dom.js";
import { formatTime } from "../core/format.js";
import { isAdmin, session } from "../core/session.js";
import { button } from "../ui/controls.js";
import { badge, card, emptyState, loadingState, notice, pageHeader } from "../ui/layout.js";
import { keyedTable, live, update } from "./live.js";
import { facts } from "./parts.js";
import { changePassword, createUser, deleteUser, editUser, replaceKey } from "./user-forms.js";

/**
 * @typedef {{role: string, database_permissions: Record<string, string>, no_access?: boolean, api_key_prefix: string,
 *   created_at: number}} User
 */

const INTERVAL_MS = 5000;

/** @param {Record<string, string> | undefined} grants @param {boolean} [hasNoAccess] */
function grantList(grants, hasNoAccess) {
  const entries = Object.entries(grants ?? {});
  return entries.length
    ? entries.map(([database, role]) => h("div.name", database, h("span.muted", ` (${role})`)))
    : h("span.muted", hasNoAccess ? "None" : "All");
}

/** @param {import("../core/router.js").Page} page */
export default function users({ root, signal }) {
  if (!isAdmin()) return root.append(...ownAccount());
  const body = h("div.stack", loadingState());
  /** @type {Map<string, User>} */
  let accounts = new Map();
  const { problem, refresh } = live(signal, INTERVAL_MS, body, async (signal) => {
    accounts = new Map(Object.entries((await fetchJson("GET", "/users", { signal })).users));
    add.hidden = !accounts.size;
    update(body, accounts.size
      ? [
        !session.authentication && notice("warn", "This node does not require a login, so clients " +
          "without one may do everything. Set ", h("code", "auth = on"), " to require it."),
        card({}, userTable(accounts, refresh)),
      ]
      : withoutUsers(refresh));
  });
  const add = button("Create user", () => createUser(false, refresh), { icon: "plus", kind: "primary" });
  add.hidden = true;
  root.append(pageHeader("Users", "Accounts, roles and API keys", add), problem, body);
}

function ownAccount() {
  const name = session.username ?? "";
  return [
    pageHeader("Users", "Only an admin can see and manage other accounts"),
    card({
      title: "Your account",
      actions: button("Change password", () => changePassword(name), { icon: "edit" }),
    }, h("div.card-body.details", facts([
      ["Name", name], ["Role", badge(session.role)], ["Databases", grantList(session.databases, session.no_access)],
    ]))),
  ];
}

/** @param {() => Promise<void>} refresh */
const withoutUsers = (refresh) => [
  card({}, emptyState("users", "Authentication is off",
    "This node has no users, so anyone who can connect may do everything. Once a user exists, " +
      "every client must log in, unless the setting auth says otherwise.",
    button("Create the first admin", () => createUser(true, refresh), { kind: "primary" }))),
  card({ title: "From the command line" }, h("div.card-body.stack.tight",
    h("pre.code", "nexadb user add ann --role admin"),
    h("p.muted", "The nodes of a cluster need their own credentials first: see " +
      "“Securing a running cluster” in the manual."))),
];

/** @param {Map<string, User>} accounts @param {() => Promise<void>} refresh */
function userTable(accounts, refresh) {
  /**
   * An icon, and on a wide screen a caption.
   * @param {string} label @param {import("../ui/icons.js").IconName} icon
   * @param {string | null} caption @param {() => void} run
   */
  function action(label, icon, caption, run) {
    const element = button(label, run, { icon, kind: "ghost", iconOnly: true });
    if (caption) element.append(h("span.caption", caption));
    return element;
  }
  const roleBadge = (/** @type {User} */ { role }) =>
    badge(role, role === "admin" ? "accent" : undefined);
  return keyedTable("Users", [
    {
      title: "Name",
      cell: ([name, user]) => h("div.row", h("strong.name", name),
        name === session.username && badge("you", "ok"), h("span.narrow-only", roleBadge(user))),
    },
    { title: "Role", class: "wide-only", cell: ([, user]) => roleBadge(user) },
    { title: "Databases", class: "wide-only", cell: ([, user]) => grantList(user.database_permissions, user.no_access) },
    { title: "API key", class: "mono wide-only", cell: ([, user]) => user.api_key_prefix },
    { title: "Created", class: "time wide-only", cell: ([, user]) => formatTime(user.created_at) },
    {
      title: "Actions",
      class: "actions",
      cell: ([name, user]) => [
        // The key replaces this button, and its listener, when the account changes.
        h("span", { "data-key": JSON.stringify(user) },
          action(`Edit access of ${name}`, "users", "Access", () => editUser(name, user, refresh))),
        action(`Change password of ${name}`, "edit", "Password", () => changePassword(name)),
        action(`Replace API key of ${name}`, "key", "API key", () => replaceKey(name, refresh)),
        action(`Delete ${name}`, "trash", null, () => deleteUser(name, refresh)),
      ],
    },
  ], [...accounts].sort(([a], [b]) => a.localeCompare(b)), ([name]) => name);
}
