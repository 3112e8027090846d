// Line icons on a grid of 24 by 24.

import { svg } from "../core/dom.js";

/** @param {number} x @param {number} y @param {number} r */
const circle = (x, y, r) => `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;

const PATHS = {
  activity: "M3 12h4l3-8 4 16 3-8h4",
  alert: "M12 4 2.5 20h19zM12 10v4M12 17v.1",
  bolt: "M13 3 5 14h6l-1 7 9-11h-7z",
  bookmark: "M6 4h12v16l-6-4-6 4z",
  chart: "M4 4v16h16M8 15l4-5 3 3 5-6",
  check: "m5 12.5 4.5 4.5L19 7",
  clock: circle(12, 12, 9) + "M12 7v5l3 2",
  close: "m6 6 12 12M18 6 6 18",
  cluster: circle(12, 5.5, 2.5) + circle(5, 18, 2.5) + circle(19, 18, 2.5) + "M11 8l-5 8M13 8l5 8M8 18h8",
  code: "m8 7-5 5 5 5M16 7l5 5-5 5",
  copy: "M9 9h11v11H9zM5 15H4V4h11v1",
  database: "M4 6c0-4 16-4 16 0S4 10 4 6v12c0 4 16 4 16 0V6M4 12c0 4 16 4 16 0",
  download: "M12 4v11M7 10l5 5 5-5M4 17v3h16v-3",
  edit: "m4 20 1-5L16 4l4 4L9 19zM14 6l4 4",
  filter: "M4 5h16l-6 8v7l-4-2v-5z",
  index: "M4 6h16M8 12h12M12 18h8",
  info: circle(12, 12, 9) + "M12 11v5M12 8v.1",
  key: circle(8, 15, 4) + "M11 12l9-8M16 8l3 3",
  left: "m14 6-6 6 6 6",
  logout: "M10 4H5v16h5M15 8l4 4-4 4M19 12H9",
  menu: "M4 6h16M4 12h16M4 18h16",
  moon: "M20 14.5A8.5 8.5 0 1 1 9.5 4 7 7 0 0 0 20 14.5",
  pause: "M8 5v14M16 5v14",
  pipeline: "m12 3 9 5-9 5-9-5zM3 12l9 5 9-5M3 16l9 5 9-5",
  play: "M7 5v14l12-7z",
  plus: "M12 5v14M5 12h14",
  refresh: "M20 12a8 8 0 1 1-2.5-5.8L20 9M20 4v5h-5",
  right: "m10 6 6 6-6 6",
  search: circle(11, 11, 7) + "M16 16l5 5",
  server: "M4 4h16v7H4zM4 13h16v7H4zM8 7.5h.1M8 16.5h.1",
  stop: "M6 6h12v12H6z",
  sun: circle(12, 12, 4) + "M12 2v2M12 20v2M2 12h2M20 12h2M5 5l1 1M18 18l1 1M5 19l1-1M18 6l1-1",
  table: "M4 5h16v14H4zM4 10h16M10 10v9",
  trash: "M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13",
  upload: "M12 15V4M7 9l5-5 5 5M4 17v3h16v-3",
  users: circle(9, 8, 3.5) + "M3 20c0-7 12-7 12 0M16 5c3 1 3 5 0 6M18 15c2 1 3 3 3 5",
};

/** @typedef {keyof typeof PATHS} IconName */

/** @param {IconName} name */
export const icon = (name) =>
  svg("svg.icon", { viewBox: "0 0 24 24", "aria-hidden": true }, svg("path", { d: PATHS[name] }));
