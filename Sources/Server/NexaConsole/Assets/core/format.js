// Numbers, sizes and times for display. A missing value is an en dash.

/** @typedef {number | null | undefined} Figure */

/** @param {(value: number) => string} format @returns {(value: Figure) => string} */
const orDash = (format) => (value) => Number.isFinite(value) ? format(Number(value)) : "–";
/** @param {number} value Rounded to three significant digits, but not above the units. */
const short = (value) => String(value >= 100 ? Math.round(value) : Number(value.toPrecision(3)));
const grouped = new Intl.NumberFormat("en-US", { maximumFractionDigits: 1 });
const compact = new Intl.NumberFormat("en-US", { notation: "compact", maximumFractionDigits: 1 });

/** 1,234,567 */
export const formatCount = orDash(grouped.format);

/** 1.2M */
export const formatCompact = orDash(compact.format);

/** 1.18 MiB */
export const formatBytes = orDash((bytes) => {
  const power = Math.max(0, Math.min(5, Math.floor(Math.log2(Math.abs(bytes)) / 10)));
  return `${short(bytes / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB"][power]}`;
});

/** Takes milliseconds: 420 µs, 12.5 ms, 3.2 s, 5 min, 2.5 h, 3 d. */
export const formatDuration = orDash((ms) => {
  if (ms > 0 && ms < 1) return `${short(ms * 1000)} µs`;
  if (ms < 1000) return `${short(ms)} ms`;
  if (ms < 60e3) return `${short(ms / 1000)} s`;
  if (ms < 3600e3) return `${grouped.format(ms / 60e3)} min`;
  return ms < 86400e3 ? `${grouped.format(ms / 3600e3)} h` : `${grouped.format(ms / 86400e3)} d`;
});

/** Takes a fraction: 12.5%. */
export const formatPercent = orDash((fraction) => `${grouped.format(fraction * 100)}%`);

/** Takes Unix seconds: the local 14:22:46, after the date unless that is today. */
export const formatTime = orDash((seconds) => {
  const time = new Date(seconds * 1000);
  const isToday = time.toDateString() === new Date().toDateString();
  return time.toLocaleString("sv-SE").slice(isToday ? -8 : 0);
});

/** @param {number} count @param {string} one @param {string} [many] */
export const plural = (count, one, many = `${one}s`) =>
  `${formatCount(count)} ${count === 1 ? one : many}`;

/** @param {string} text @param {number} length */
export const clip = (text, length) => text.length > length ? `${text.slice(0, length)}…` : text;
