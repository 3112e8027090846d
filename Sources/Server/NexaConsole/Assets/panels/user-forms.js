// The dialogs that change accounts. A change to the user's own credentials also updates those that
// the console sends, so that the session continues.

import { fetchJson } from "../core/api.js";
import { catalog } from "../core/catalog.js";
import { h, uniqueId } from "../core/dom.js";
import { authorization, basicAuthorization, session, setAuthorization } from "../core/session.js";
import { button, copyButton, field, input, select } from "../ui/controls.js";
import { confirmByName, openDialog } from "../ui/dialog.js";
import { notice } from "../ui/layout.js";
import { toast } from "../ui/toast.js";

/** @typedef {() => Promise<void>} Refresh */

/** @param {string} name */
const userPath = (name) => `/users/${encodeURIComponent(name)}`;

function passwordFields() {
  const [first, second] = [0, 1].map(() =>
    input({ type: "password", autocomplete: "new-password", required: true }));
  return {
    controls: [field("New password", first), field("Repeat the password", second)],
    value() {
      if (first.value !== second.value) throw new Error("The passwords differ.");
      return first.value;
    },
  };
}

const GRANTS = ["read", "write_data", "write"];

/** @param {string} initialRole @param {Record<string, string>} initialGrants @param {boolean} [hasNoAccess] */
function accessFields(initialRole, initialGrants, hasNoAccess = false) {
  /** @type {Set<{database: HTMLInputElement, access: HTMLSelectElement}>} */
  const grants = new Set();
  const list = h("div.stack.tight"), names = uniqueId();
  const hasGrants = () => GRANTS.includes(role.value);
  const role = select([
    ["read", "read: queries and searches"], ["write_data", "write_data: also changes documents"],
    ["write", "write: also collections and indexes"],
    ["admin", "admin: everything, including users"], ["replication", "replication: for nodes"],
  ], { value: initialRole, onchange: () => section.hidden = !hasGrants() });

  /** @param {string} name @param {string} right */
  function add(name, right) {
    const grant = {
      database: input({ value: name, list: names, "aria-label": "Database" }),
      access: select(GRANTS, { value: right, "aria-label": "Access" }),
    };
    const row = h("div.form-row", grant.database, grant.access, button("Remove database", () => {
      grants.delete(grant);
      row.remove();
      more.focus();
    }, { icon: "close", kind: "ghost", iconOnly: true }));
    grants.add(grant);
    list.append(row);
    return grant.database;
  }
  const more = button("Add database", () => add("", role.value).focus(), { icon: "plus", kind: "ghost" });
  const wasRestricted = hasNoAccess || Object.keys(initialGrants).length > 0;
  const everywhere = h("input", { type: "checkbox" });
  const section = h("div.field", { hidden: !hasGrants() },
    h("span.label", "Databases"),
    h("span.muted.small", !wasRestricted && "With none listed, the role applies to all databases. ",
      "Name a collection as database/collection."),
    list, h("div", more), wasRestricted && h("label.row", everywhere, "Allow all databases instead"),
    h("datalist", { id: names }, [...catalog.keys()].map((value) => h("option", { value }))));
  for (const [name, right] of Object.entries(initialGrants)) add(name, right);
  return {
    controls: [field("Role", role), section],
    value() {
      const databases = new Map((hasGrants() ? [...grants] : []).map(({ database, access }) =>
        [database.value, access.value]));
      // Skipping the row could leave the user without any restriction.
      if (databases.has("")) throw new Error("Name each database, or remove its row.");
      if (!hasGrants()) return { role: role.value };
      if (everywhere.checked) return { role: role.value, all_databases: true };
      if (databases.size) return { role: role.value, databases };
      if (wasRestricted) throw new Error("Add a database, or allow all databases.");
      return { role: role.value };
    },
  };
}

/** @param {string} name @param {string} key */
function showKey(name, key) {
  return openDialog({
    title: `API key of ${name}`,
    body: [
      notice("warn", "Copy the key now. The node stores only its hash and cannot show it again."),
      h("div.form-row.secret", h("code.code.grow", key), copyButton(() => key, "Copy API key")),
    ],
  }).closed;
}

/**
 * @param {boolean} isFirst The first user is an admin, and turns authentication on.
 * @param {Refresh} refresh
 */
export function createUser(isFirst, refresh) {
  const name = input({ required: true });
  const password = passwordFields(), access = accessFields("read", {});
  const { closed } = openDialog({
    title: isFirst ? "Create the first admin" : "Create user",
    body: [
      isFirst && notice("warn", "Applications without credentials will lose their access."),
      field("Name", name), password.controls, !isFirst && access.controls,
    ],
    submit: "Create",
    onSubmit: async () => {
      const body = {
        username: name.value,
        password: password.value(),
        ...(isFirst ? { role: "admin" } : access.value()),
      };
      const key = (await fetchJson("POST", "/users", { body })).api_key;
      if (isFirst) setAuthorization(basicAuthorization(body.username, body.password));
      else await refresh();
      // Not awaited: the key is shown even if the user has closed this dialog in the meantime.
      closed.then(() => showKey(body.username, key)).then(() => isFirst && location.reload());
    },
  });
}

/** @param {string} name @param {import("./users.js").User} user @param {Refresh} refresh */
export function editUser(name, user, refresh) {
  const access = accessFields(user.role, user.database_permissions, user.no_access);
  openDialog({
    title: `Access of ${name}`,
    body: access.controls,
    submit: "Save",
    onSubmit: async () => {
      await fetchJson("PUT", userPath(name), { body: access.value() });
      if (name === session.username) return location.reload();
      toast(`Changed the access of ${name}`);
      await refresh();
    },
  });
}

/** @param {string} name */
export function changePassword(name) {
  const password = passwordFields();
  openDialog({
    title: `Password of ${name}`,
    body: [password.controls, h("p.muted", "Clients that use the old password lose their access.")],
    submit: "Change password",
    onSubmit: async () => {
      const body = { password: password.value() };
      await fetchJson("PUT", userPath(name), { body });
      if (name === session.username && authorization?.startsWith("Basic ")) {
        setAuthorization(basicAuthorization(name, body.password));
      }
      toast(`Changed the password of ${name}`);
    },
  });
}

/** @param {string} name @param {Refresh} refresh */
export function replaceKey(name, refresh) {
  const confirmed = confirmByName({
    title: "Replace API key",
    text: "Clients that use the current key lose their access at once.",
    name,
    submit: "Replace key",
    action: async () => {
      const key = (await fetchJson("PUT", userPath(name), { body: { new_api_key: true } })).api_key;
      if (name === session.username && authorization?.startsWith("Bearer ")) {
        setAuthorization(`Bearer ${key}`);
      }
      await refresh();
      confirmed.then(() => showKey(name, key));
    },
  });
}

/** @param {string} name @param {Refresh} refresh */
export function deleteUser(name, refresh) {
  confirmByName({
    title: "Delete user",
    text: "The password and the API key stop working at once. This cannot be undone.",
    name,
    submit: "Delete user",
    action: async () => {
      await fetchJson("DELETE", userPath(name));
      if (name === session.username) {
        setAuthorization(null);
        return location.reload();
      }
      toast(`Deleted the user ${name}`);
      await refresh();
    },
  });
}
