// The pages and the tabs of a collection, in the order of their links. All modules load at the
// start, so that navigation works while the node is down.

/**
 * @typedef {object} Entry
 * @property {string} name Its segment of the route.
 * @property {string} title
 * @property {import("./ui/icons.js").IconName} icon
 * @property {Promise<{default: (page: import("./core/router.js").Page) => unknown}>} module
 * @property {() => boolean} [visible] Whether the user gets a link to it.
 */

/** @type {Entry[]} */
export const pages = [
  { name: "collections", title: "Collections", icon: "database", module: import("./data/collections.js") },
  { name: "overview", title: "Overview", icon: "chart", module: import("./panels/overview.js") },
  { name: "cluster", title: "Cluster", icon: "cluster", module: import("./panels/cluster.js") },
  { name: "operations", title: "Operations", icon: "activity", module: import("./panels/operations.js") },
  { name: "consumers", title: "Consumers", icon: "bookmark", module: import("./panels/consumers.js") },
  { name: "slow", title: "Slow queries", icon: "clock", module: import("./panels/slow.js") },
  { name: "users", title: "Users", icon: "users", module: import("./panels/users.js") },
];

/** @type {Entry[]} */
export const tabs = [
  { name: "documents", title: "Documents", icon: "table", module: import("./data/documents.js") },
  { name: "query", title: "Query", icon: "filter", module: import("./data/query.js") },
  { name: "pipeline", title: "Pipeline", icon: "pipeline", module: import("./data/pipeline.js") },
  { name: "search", title: "Search", icon: "search", module: import("./data/search.js") },
  { name: "changes", title: "Changes", icon: "activity", module: import("./data/changes.js") },
  { name: "indexes", title: "Indexes", icon: "index", module: import("./panels/indexes.js") },
];
