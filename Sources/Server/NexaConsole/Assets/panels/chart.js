// A time series chart in SVG. It is drawn in pixels at the size of its container, so that labels
// keep their size on a phone. The pointer or the arrow keys select a point and show its values.

import { h, svg } from "../core/dom.js";
import { formatTime } from "../core/format.js";
import { update } from "./live.js";
import { swatch } from "./parts.js";
import { logTicks, nearest, runs, timeTicks, valueTicks } from "./scale.js";

/** @typedef {import("./history.js").Point} Point */
/** @typedef {{key: string, label: string}} Series */
/**
 * @typedef {object} ChartOptions
 * @property {string} title
 * @property {(value: number | null | undefined) => string} format Includes the unit.
 * @property {"decimal" | "binary" | "log"} scale
 */

const HEIGHT = 190;
const [TOP, RIGHT, BOTTOM, LEFT] = [10, 8, 22, 58];
const SPAN_MS_MIN = 10_000;

export class Chart {
  /** @type {Point[]} */
  #points = [];
  /** @type {Series[]} */
  #series = [];
  /** @type {number | null} The time of the selected point. */
  #selected = null;
  #options;
  #plot;
  #legend = h("div.legend");
  #width = 0;

  /** @param {ChartOptions} options @param {AbortSignal} signal */
  constructor(options, signal) {
    this.#options = options;
    const point = (/** @type {PointerEvent} */ event) => {
      const { start, end } = this.#range();
      const x = event.clientX - this.#plot.getBoundingClientRect().left;
      this.#select(start + ((x - LEFT) / (this.#width - LEFT - RIGHT)) * (end - start));
    };
    this.#plot = h("div.plot", {
      tabindex: 0,
      role: "group",
      "aria-label": `${options.title} chart. The arrow keys show its values.`,
      onpointermove: point,
      onpointerdown: point,
      // A finger leaves the chart when it is lifted, which is when its values can be read.
      onpointerleave: (/** @type {PointerEvent} */ event) =>
        event.pointerType === "touch" || this.#select(null),
      onblur: () => this.#select(null),
      onkeydown: (/** @type {KeyboardEvent} */ event) => this.#step(event),
    });
    this.element = h("div.chart", this.#plot, this.#legend);
    const observer = new ResizeObserver(([entry]) => {
      this.#width = entry.contentRect.width;
      this.#draw();
    });
    observer.observe(this.#plot);
    signal.addEventListener("abort", () => observer.disconnect());
  }

  /** @param {Point[]} points @param {Series[]} series */
  show(points, series) {
    [this.#points, this.#series] = [points, series];
    this.#draw();
  }

  #range() {
    const end = this.#points.at(-1)?.time ?? Date.now();
    return { start: Math.min(this.#points[0]?.time ?? end, end - SPAN_MS_MIN), end };
  }

  /** @param {number | null} time */
  #select(time) {
    const selected = time === null ? null : this.#points[nearest(this.#points, time)]?.time ?? null;
    if (selected === this.#selected) return;
    this.#selected = selected;
    this.#draw();
  }

  /** @param {KeyboardEvent} event */
  #step(event) {
    if (event.key === "Escape") this.#select(null);
    const last = this.#points.length - 1;
    const at = this.#selected === null ? last + 1 : nearest(this.#points, this.#selected);
    const index = { ArrowLeft: at - 1, ArrowRight: at + 1, Home: 0, End: last }[event.key];
    if (index === undefined || last < 0) return;
    event.preventDefault();
    this.#select(this.#points[Math.max(0, Math.min(last, index))].time);
  }

  #draw() {
    const [points, series, width] = [this.#points, this.#series, this.#width];
    const { format, scale } = this.#options;
    update(this.#legend, readings(series, points.at(-1), format));
    if (!width) return;
    const { start, end } = this.#range();
    const values = points.flatMap((point) => series.map(({ key }) => point.values[key] ?? 0));
    const ticks = scale === "log"
      ? logTicks(values)
      : valueTicks(Math.max(4, ...values), scale === "binary");
    const project = scale === "log" ? Math.log10 : Number;
    const [low, high] = [ticks[0], ticks[ticks.length - 1]].map(project);
    const round = (/** @type {number} */ pixels) => Math.round(pixels * 10) / 10;
    const x = (/** @type {number} */ time) =>
      round(LEFT + ((time - start) / (end - start)) * (width - LEFT - RIGHT));
    const y = (/** @type {number} */ value) =>
      round(HEIGHT - BOTTOM - ((project(value) - low) / (high - low)) * (HEIGHT - TOP - BOTTOM));
    const selected = points.find((point) => point.time === this.#selected);
    update(this.#plot,
      svg("svg", { width, height: HEIGHT, "aria-hidden": true },
        svg("g.axis", ticks.map((tick) => [
          svg("path", { d: `M${LEFT} ${Math.round(y(tick)) + 0.5}H${width - RIGHT}` }),
          svg("text", { x: LEFT - 8, y: y(tick) + 4, "text-anchor": "end" },
            tick ? format(tick) : "0"),
        ])),
        svg("g.axis", timeTicks(start, end, (width - LEFT) / 80).map((time) =>
          x(time) < width - 24 && svg("text", { x: x(time), y: HEIGHT - 4, "text-anchor": "middle" },
            formatTime(time / 1000).slice(-8)))),
        svg("g", outages(points, x)),
        svg("g", series.map(({ key }, index) =>
          svg("g", { class: `series-${index + 1}` }, line(points, key, x, y))).reverse()),
        selected && svg("g",
          svg("path.cursor", { d: `M${x(selected.time)} ${TOP}V${HEIGHT - BOTTOM}` }),
          series.map(({ key }, index) => {
            const value = selected.values[key];
            return typeof value === "number" && svg("circle",
              { class: `series-${index + 1}`, cx: x(selected.time), cy: y(value), r: 3.5 });
          }))),
      h("div", { role: "status" }, selected && h("div.tooltip",
        {
          style: x(selected.time) > width / 2
            ? { right: `${width - x(selected.time) + 10}px` }
            : { left: `${x(selected.time) + 10}px` },
        },
        h("div.muted", formatTime(selected.time / 1000)),
        selected.isUnreachable ? "The node did not respond" : readings(series, selected, format))));
  }
}

/**
 * @param {Series[]} series @param {Point | undefined} point
 * @param {ChartOptions["format"]} format
 */
const readings = (series, point, format) =>
  series.map(({ key, label }, index) =>
    h("div.reading", swatch(index), h("span.muted", label), h("strong", format(point?.values[key]))));

/**
 * Bands over the periods in which the node did not respond.
 * @param {Point[]} points @param {(time: number) => number} x
 */
const outages = (points, x) =>
  runs(points, (point) => Boolean(point.isUnreachable)).map(([first, last]) => {
    const isWatched = (/** @type {number} */ at) => Object.keys(points[at]?.values ?? {}).length > 0;
    const left = x(points[isWatched(first - 1) ? first - 1 : first].time);
    const width = Math.max(2, x(points[isWatched(last + 1) ? last + 1 : last].time) - left);
    return svg("g.outage",
      svg("rect", { x: left, y: TOP, width, height: HEIGHT - TOP - BOTTOM }),
      width > 80 && svg("text", { x: left + width / 2, y: TOP + 16, "text-anchor": "middle" },
        "Unreachable"));
  });

/**
 * A line and the area below it, broken where a value is missing. A lone value is a dot.
 * @param {Point[]} points @param {string} key
 * @param {(time: number) => number} x @param {(value: number) => number} y
 */
function line(points, key, x, y) {
  let [stroke, area, dots] = ["", "", ""];
  for (const [first, last] of runs(points, (point) => typeof point.values[key] === "number")) {
    const path = points.slice(first, last + 1)
      .map((point) => `${x(point.time)} ${y(point.values[key] ?? 0)}`).join("L");
    if (first === last) dots += `M${path}h0`;
    stroke += `M${path}`;
    area += `M${path}V${HEIGHT - BOTTOM}H${x(points[first].time)}Z`;
  }
  return [svg("path.area", { d: area }), svg("path.line", { d: stroke }), svg("path.lone", { d: dots })];
}
