// The names of the databases and collections that the user may read.

import { ApiError, fetchJson } from "./api.js";

/** @type {Map<string, string[]>} */
export let catalog = new Map();

/** Dispatches "change". */
export const catalogEvents = new EventTarget();

export async function refreshCatalog() {
  /** @type {typeof catalog} */
  const next = new Map();
  for (const database of (await fetchJson("GET", "/databases")).databases) {
    try {
      const path = `/databases/${encodeURIComponent(database)}/collections`;
      next.set(database, (await fetchJson("GET", path)).collections);
    } catch (error) {
      // The database may have been dropped since it was listed.
      if (!(error instanceof ApiError && error.status === 404)) throw error;
    }
  }
  if (JSON.stringify([...next]) === JSON.stringify([...catalog])) return;
  catalog = next;
  catalogEvents.dispatchEvent(new Event("change"));
}
