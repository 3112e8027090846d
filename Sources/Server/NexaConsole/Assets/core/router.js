// Hash routes: #/PAGE and #/d/DATABASE/c/COLLECTION/TAB, each with optional ?parameters.

/**
 * @typedef {object} Route
 * @property {string} name The page, or the tab if there is a collection.
 * @property {string} database Empty outside a collection.
 * @property {string} collection
 * @property {string} query The text after the question mark.
 * @property {URLSearchParams} parameters
 */
/**
 * What the default export of a page module gets. It appends to `root`; `signal` aborts when the
 * user leaves. If it throws or rejects, the shell shows the error.
 * @typedef {Route & {root: HTMLElement, signal: AbortSignal}} Page
 */

/** @returns {Route} */
export function currentRoute() {
  const [path, ...rest] = location.hash.replace(/^#\/?/, "").split("?");
  const query = rest.join("?"), parameters = new URLSearchParams(query);
  const [, database = "", collection = "", tab] = /^d\/([^/]+)\/c\/([^/]+)\/?(.*)$/.exec(path) ?? [];
  const name = collection ? tab || "documents" : path || "collections";
  return { name, database: decode(database), collection: decode(collection), query, parameters };
}

/**
 * @param {{database: string, collection: string}} target
 * @param {string} [tab]
 */
export function collectionHref({ database, collection }, tab = "documents") {
  return `#/d/${encodeURIComponent(database)}/c/${encodeURIComponent(collection)}/${tab}`;
}

/** Renders the current page again. */
export const reloadPage = () => dispatchEvent(new Event("hashchange"));

/** @param {string} segment */
function decode(segment) {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}
