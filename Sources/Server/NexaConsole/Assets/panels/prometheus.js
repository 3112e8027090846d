// The Prometheus text format, and the two PromQL functions that the charts need.

/** @typedef {{labels: Record<string, string>, value: number}} Sample */
/** @typedef {Map<string, Sample[]>} Metrics */
/** @typedef {Map<number, number>} Buckets Cumulative counts by upper bound. */

const SAMPLE = /^([a-zA-Z_:][\w:]*)(?:\{(.*)\})? +(\S+)(?: +-?\d+)?$/s;
const LABEL = /(\w+)="((?:[^"\\]|\\.)*)"/gs;

/** @param {string} text */
function parseValue(text) {
  return Number(text.replace("Inf", "Infinity"));
}

/**
 * Groups the samples by metric name. Comments and malformed lines are skipped.
 * @param {string} text
 * @returns {Metrics}
 */
export function parseMetrics(text) {
  /** @type {Metrics} */
  const metrics = new Map();
  for (const line of text.split("\n")) {
    const match = SAMPLE.exec(line);
    if (!match) continue;
    /** @type {Record<string, string>} */
    const labels = {};
    for (const [, name, value] of (match[2] ?? "").matchAll(LABEL)) {
      labels[name] = value.replace(/\\(.)/gs, (_, escaped) => (escaped === "n" ? "\n" : escaped));
    }
    const samples = metrics.get(match[1]) ?? [];
    samples.push({ labels, value: parseValue(match[3]) });
    metrics.set(match[1], samples);
  }
  return metrics;
}

/**
 * @param {Metrics} metrics
 * @param {string} name
 * @param {Record<string, string>} labels
 */
function select(metrics, name, labels) {
  const wanted = Object.entries(labels);
  return (metrics.get(name) ?? []).filter((sample) =>
    wanted.every(([label, value]) => sample.labels[label] === value));
}

/**
 * The sum of the samples that have these labels, or null if there are none.
 * @param {Metrics} metrics
 * @param {string} name
 * @param {Record<string, string>} [labels]
 */
export function sum(metrics, name, labels = {}) {
  const samples = select(metrics, name, labels);
  return samples.length ? samples.reduce((total, sample) => total + sample.value, 0) : null;
}

/**
 * The buckets of a histogram, summed over the series that have these labels.
 * @param {Metrics} metrics
 * @param {string} name
 * @param {Record<string, string>} [labels]
 * @returns {Buckets}
 */
export function buckets(metrics, name, labels = {}) {
  /** @type {Buckets} */
  const counts = new Map();
  for (const sample of select(metrics, `${name}_bucket`, labels)) {
    const bound = parseValue(sample.labels.le);
    counts.set(bound, (counts.get(bound) ?? 0) + sample.value);
  }
  return counts;
}

/**
 * The growth of a counter. A counter that has fallen was reset and has counted from zero since.
 * @param {number} before
 * @param {number} after
 */
export function increase(before, after) {
  return after < before ? after : after - before;
}

/**
 * The quantile of the observations made between two readings of a histogram, or null if there
 * were none. Like histogram_quantile(), it interpolates linearly within a bucket and reports the
 * highest finite bound for the last one.
 * @param {number} fraction
 * @param {Buckets} before
 * @param {Buckets} after
 */
export function quantile(fraction, before, after) {
  const wasReset = [...before].some(([bound, count]) => (after.get(bound) ?? 0) < count);
  const counts = [...after]
    .map(([bound, count]) => [bound, count - (wasReset ? 0 : before.get(bound) ?? 0)])
    .sort((a, b) => a[0] - b[0]);
  const rank = fraction * (counts.at(-1)?.[1] ?? 0);
  if (rank === 0) return null;
  let [lower, below] = [0, 0];
  for (const [bound, count] of counts) {
    if (bound === Infinity) break;
    if (count >= rank) return lower + ((bound - lower) * (rank - below)) / (count - below);
    [lower, below] = [bound, count];
  }
  return lower;
}
