// Turns the response of EXPLAIN into the stages of a diagram. The server reports one access path
// and a few counters; a count that it does not report is left out, never estimated.

/**
 * @typedef {object} Plan
 * @property {string} access
 * @property {string} [index]
 * @property {unknown[]} [bounds]
 * @property {Plan[]} [indexes]
 * @property {number} [keys]
 * @property {unknown} [from]
 * @property {unknown} [after]
 * @property {unknown} [below]
 * @property {unknown} [through]
 * @property {boolean} [filter]
 * @property {string} [sort]
 * @property {number} [estimate]
 * @property {Plan[]} [rejected]
 * @property {Plan} [replaced]
 * @property {boolean} [merge]
 * @property {number} [distinct_fields]
 * @property {unknown} [skip_to]
 * @property {number} [terms]
 * @property {number} [postings]
 * @property {number} [clusters]
 * @property {Plan} [filter_plan]
 * @property {string} [reason]
 */
/**
 * @typedef {object} Explanation
 * @property {Plan} plan
 * @property {number} documents_examined
 * @property {number} documents_matched
 * @property {number} documents_returned
 * @property {number} milliseconds
 * @property {number} [keys_examined]
 * @property {number} [postings_scored]
 * @property {number} [clusters_read]
 * @property {number} [codes_compared]
 * @property {number} [recall]
 * @property {Explanation} [text]
 * @property {Explanation} [vector]
 * @property {import("../core/json.js").Json} [suggested_index]
 * @property {PipelineStage[]} [stages]
 */
/**
 * @typedef {object} PipelineStage
 * @property {Map<string, unknown>} stage Lossless JSON.
 * @property {number} [rows]
 * @property {number} [limit]
 * @property {string[]} [fields]
 * @property {PipelineStage[][]} [pipelines]
 */
/**
 * @typedef {object} Stage
 * @property {string} title
 * @property {string} [index]
 * @property {string} [note]
 * @property {unknown[]} [values] Shown as JSON, one per line.
 * @property {[string, number | undefined][]} [counts]
 * @property {number} [output] The number of entries or documents passed to the next stage.
 * @property {"ok" | "warn"} [tone]
 */
/** @typedef {{branches: Flow[], stages: Stage[]}} Flow The branches feed the first stage. */

/** @type {Record<string, string>} */
const ACCESS_TITLES = {
  collection: "Collection scan",
  index: "Index scan",
  indexes: "Index union",
  keys: "Key lookup",
  "key range": "Key range scan",
  "text index": "Text index",
  "vector index": "Vector index",
  nothing: "Empty result",
};

/** @type {Record<string, string>} */
const ACCESS_NOTES = {
  collection: "Uses no index",
  indexes: "Removes duplicates",
  nothing: "No document can match",
};

/** @param {Plan} plan */
export function accessTitle(plan) {
  return ACCESS_TITLES[plan.access] ?? plan.access;
}

/** @param {Plan} plan */
function accessNote(plan) {
  if (plan.replaced) return `Replaced a slow plan: ${plan.replaced.index ?? accessTitle(plan.replaced).toLowerCase()}`;
  if (plan.sort === "entries") return "Sorts the entries before fetching";
  if (plan.merge) return "Merges its scans in the order of the sort";
  if (plan.distinct_fields) return "Skips to the next value after each match";
  return plan.sort === "index" || plan.sort === "key" ? "Already in the order of the sort" : ACCESS_NOTES[plan.access];
}

/**
 * The server writes the exclusive start "a" as the inclusive start "a\0", and the inclusive end
 * likewise.
 * @param {Plan} plan
 */
function keyRange({ from, below, after, through }) {
  /** @type {(key: unknown, plain: string, padded: string) => object} */
  const bound = (key, plain, padded) =>
    typeof key === "string" && key.endsWith("\0") ? { [padded]: key.slice(0, -1) } : { [plain]: key };
  const bounds = { $gt: after, ...bound(from, "$gte", "$gt"), $lte: through, ...bound(below, "$lt", "$lte") };
  return { _id: Object.fromEntries(Object.entries(bounds).filter(([, key]) => key !== undefined)) };
}

/**
 * The stages that find candidate documents.
 * @param {Plan} plan
 * @param {Partial<Explanation>} counters
 * @returns {Flow}
 */
function accessFlow(plan, counters) {
  const branches = (plan.indexes ?? []).map((use) => accessFlow({ ...use, access: "index" }, {}));
  if (plan.filter_plan) {
    branches.push(accessFlow(plan.filter_plan, { keys_examined: counters.keys_examined }));
  }
  const usesIndex = Boolean(plan.index ?? plan.indexes);
  /** @type {Stage} */
  const stage = {
    title: accessTitle(plan),
    index: plan.index,
    note: accessNote(plan),
    values: plan.access === "key range" ? [keyRange(plan)] : plan.bounds?.concat(plan.skip_to ?? []),
    counts: [
      ["Estimate", plan.estimate], ["Keys", plan.keys], ["Terms", plan.terms], ["Postings", plan.postings],
      ["Postings scored", counters.postings_scored],
    ],
    output: counters.documents_examined,
    tone: plan.access !== "collection" ? "ok" : plan.filter ? "warn" : undefined,
  };
  if (plan.access === "index" || plan.access === "indexes") stage.output = counters.keys_examined;
  if (plan.access === "vector index") {
    stage.counts = [
      ["Clusters", plan.clusters], ["Clusters read", counters.clusters_read],
      ["Codes compared", counters.codes_compared],
    ];
  }
  const stages = [stage];
  if (usesIndex && counters.documents_examined !== undefined) {
    stages.push({ title: "Fetch", note: "By key", output: counters.documents_examined });
  }
  return { branches, stages };
}

/**
 * @param {Explanation} explanation
 * @returns {Flow}
 */
function searchFlow(explanation) {
  const { plan, documents_matched: matched, documents_returned: returned } = explanation;
  if (explanation.text && explanation.vector) {
    return {
      branches: [explanation.text, explanation.vector].map(searchFlow),
      stages: [{ title: "Fuse", note: "Reciprocal rank fusion", output: returned }],
    };
  }
  const { branches, stages } = accessFlow(plan, explanation);
  if (plan.filter) stages.push({ title: "Filter", note: "Per document", output: matched });
  if (plan.reason) {
    stages.push({ title: "Exact search", note: `Because ${plan.reason}`, output: returned });
  } else if (explanation.postings_scored !== undefined || plan.access === "vector index") {
    stages.push({ title: "Rank", note: "By score", output: returned });
  } else if (plan.sort === "memory") {
    stages.push({ title: "Sort", note: "In memory", output: returned, tone: "warn" });
  }
  return { branches, stages };
}

/**
 * The input of a pipeline. A search is one of its stages instead.
 * @param {Explanation} explanation
 * @returns {Flow}
 */
function scanFlow(explanation) {
  const { plan } = explanation;
  return plan.access === "search" ? { branches: [], stages: [] } : accessFlow(plan, explanation);
}

/**
 * Appends the stages of a pipeline. The pipelines within a stage are branches that feed it.
 * @param {Flow} flow @param {PipelineStage[]} stages
 * @returns {Flow}
 */
function pipelineFlow(flow, stages) {
  for (const { stage, rows, limit, fields, pipelines = [] } of stages) {
    const [title, value] = [...stage][0];
    const isKeyOrder = title === "$sort" && value instanceof Map && value.size === 0;
    const branches = pipelines.filter((inner) => inner.length > 0)
      .map((inner) => pipelineFlow({ branches: [], stages: [] }, inner));
    if (branches.length > 0) flow = { branches: flow.stages.length > 0 ? [flow, ...branches] : branches, stages: [] };
    flow.stages.push({
      title,
      values: isKeyOrder ? [] : [value],
      note: isKeyOrder ? "By key" : fields && `Keeps ${fields.join(", ")}`,
      counts: [["Rows kept", limit]],
      output: rows,
    });
  }
  return flow;
}

/**
 * @param {Explanation} explanation
 * @returns {Flow}
 */
export function planFlow(explanation) {
  const { stages } = explanation;
  const flow = stages ? pipelineFlow(scanFlow(explanation), stages) : searchFlow(explanation);
  flow.stages.push({ title: "Result", counts: [["Documents", explanation.documents_returned]] });
  return flow;
}
