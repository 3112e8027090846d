// Who is logged in, and what they may do. The node checks every request; these rights only decide
// which controls are shown. Credentials are kept in sessionStorage, so they end with the tab.

/**
 * @typedef {object} Session The response of GET /auth/session.
 * @property {string | null} username
 * @property {string} role
 * @property {Record<string, string>} [databases] The grants of a user restricted to databases.
 * @property {boolean} [no_access] The user has lost its last grant.
 * @property {boolean} authentication
 * @property {boolean} [expired] Set while the user is asked to log in again; polling pauses.
 */

const KEY = "nexadb.authorization";

/** @type {Session} */
export const session = { username: null, role: "read", authentication: true };

/** The value of the Authorization header, if any. */
export let authorization = stored("sessionStorage", KEY);

/** @param {string | null} value */
export function setAuthorization(value) {
  authorization = value;
  stored("sessionStorage", KEY, value);
}

/** @param {string} username @param {string} password */
export function basicAuthorization(username, password) {
  const bytes = new TextEncoder().encode(`${username}:${password}`);
  return `Basic ${btoa(String.fromCharCode(...bytes))}`;
}

export const isAdmin = () => session.role === "admin";

/**
 * @param {string} [database] Without it: whether the user may write to any new database.
 * @param {string} [collection] Without it: to the whole database.
 * @param {string[]} [roles] Those that suffice.
 */
export function canWrite(database, collection, roles = ["write"]) {
  const grants = new Map(Object.entries(session.databases ?? {}));
  const isGranted = [database ?? "", `${database}/${collection ?? ""}`].some((name) => roles.includes(grants.get(name) ?? ""));
  return isAdmin() || roles.includes(session.role ?? "") && (!grants.size && !session.no_access || isGranted);
}

/** @param {{database: string, collection: string}} target */
export function canWriteDocuments(target) {
  return canWrite(target.database, target.collection, ["write_data", "write"]);
}

/**
 * Reads a key of web storage, after writing it if `value` is given. Browsers may deny storage.
 * @param {"localStorage" | "sessionStorage"} area
 * @param {string} key
 * @param {string | null} [value]
 */
export function stored(area, key, value) {
  try {
    if (value === null) globalThis[area].removeItem(key);
    else if (value !== undefined) globalThis[area].setItem(key, value);
    return globalThis[area].getItem(key);
  } catch {
    return null;
  }
}
