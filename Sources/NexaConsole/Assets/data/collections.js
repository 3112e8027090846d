import { pageHeader } from "../ui/layout.js";

/** @param {import("../core/router.js").Page} page */
export default function ({ root }) {
  root.append(pageHeader("Collections"));
}
