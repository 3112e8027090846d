// Hash routes: #/PAGE and #/d/DATABASE/c/COLLECTION/TAB, each with optional ?parameters.

/**
 * @typedef {object} Route
 * @property {string} name The page, or the tab if there is a collection.
 * @property {string} database Empty outside a collection.
 * @property {string} collection
 * @property {URLSearchParams} parameters
 */
/**
 * What the default export of a page module gets. It appends to `root`; `signal` aborts when the
 * user leaves. If it throws or rejects, the shell shows the error.
 * @typedef {Route & {root: HTMLElement, signal: AbortSignal}} Page
 */

/** @returns {Route} */
export function currentRoute() {
  const [path, ...query] = location.hash.replace(/^#\/?/, "").split("?");
  const parameters = new URLSearchParams(query.join("?"));
  const [, database = "", collection = "", tab] = /^d\/([^/]+)\/c\/([^/]+)\/?(.*)$/.exec(path) ?? [];
  const name = collection ? tab || "documents" : path || "collections";
  return { name, database: decode(database), collection: decode(collection), parameters };
}

/**
 * @param {{database: string, collection: string}} target
 * @param {string} [tab]
 * @param {Record<string, string>} [parameters]
 */
export function collectionHref({ database, collection }, tab = "documents", parameters) {
  const path = `#/d/${encodeURIComponent(database)}/c/${encodeURIComponent(collection)}/${tab}`;
  return parameters ? `${path}?${new URLSearchParams(parameters)}` : path;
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
