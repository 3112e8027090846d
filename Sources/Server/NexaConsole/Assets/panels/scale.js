// The geometry of a time series chart: ticks at round values, and lines that break at gaps.

/** @typedef {import("./history.js").Point} Point */

/**
 * Two to five ticks from zero to at least `max`, at a step of 1, 2 or 5 times a power of ten
 * (Heckbert, "Nice Numbers for Graph Labels"). With `isBinary` the step is a power of two, which
 * gives round numbers of KiB and MiB.
 * @param {number} max
 * @param {boolean} [isBinary]
 */
export function valueTicks(max, isBinary = false) {
  const top = max > 0 ? max : isBinary ? 4096 : 1;
  const rough = top / 4;
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = isBinary
    ? 2 ** Math.max(0, Math.ceil(Math.log2(rough)))
    : power * ([1, 2, 5].find((factor) => factor * power >= rough) ?? 10);
  return Array.from({ length: Math.ceil(top / step - 1e-9) + 1 }, (_, index) =>
    Number((index * step).toPrecision(12)));
}

/**
 * Powers of ten that enclose the positive values, for a logarithmic axis.
 * @param {number[]} values
 */
export function logTicks(values) {
  const exponents = values.filter((value) => value > 0).map(Math.log10);
  const low = exponents.length ? Math.floor(Math.min(...exponents)) : -1;
  const high = Math.max(low + 2, Math.ceil(Math.max(...exponents)));
  return Array.from({ length: high - low + 1 }, (_, index) => Number(`1e${low + index}`));
}

/**
 * At most about `count` round clock times between two Unix times, all in milliseconds.
 * @param {number} start
 * @param {number} end
 * @param {number} count
 */
export function timeTicks(start, end, count) {
  const seconds = [5, 10, 15, 30, 60, 120, 300].find((step) => step * 1000 * count >= end - start);
  const step = (seconds ?? 600) * 1000;
  const ticks = [];
  for (let time = Math.ceil(start / step) * step; time <= end; time += step) ticks.push(time);
  return ticks;
}

/**
 * The maximal runs of consecutive points that pass a test, as the indexes of their first and last.
 * @param {Point[]} points
 * @param {(point: Point) => boolean} test
 */
export function runs(points, test) {
  /** @type {[number, number][]} */
  const found = [];
  points.forEach((point, index) => {
    if (!test(point)) return;
    const last = found.at(-1);
    if (last?.[1] === index - 1) last[1] = index;
    else found.push([index, index]);
  });
  return found;
}

/**
 * The index of the point closest to a time.
 * @param {Point[]} points
 * @param {number} time
 */
export function nearest(points, time) {
  const distances = points.map((point) => Math.abs(point.time - time));
  return distances.indexOf(Math.min(...distances));
}
