// Watches the node: its role for the sidebar, and a banner while it is down or takes no writes.

import { connection, fetchJson } from "../core/api.js";
import { fill, h } from "../core/dom.js";
import { poll } from "../core/poll.js";
import { badge, errorNotice, notice } from "../ui/layout.js";

const INTERVAL_MS = 2000;
const TIMEOUT_MS = 8000;

export function watchHealth() {
  const banner = h("div.banners"), badges = [h("span.row"), h("span.row")];
  let role = "", shown = "";

  /** @param {string} state A role, or "offline". */
  function show(state) {
    if (state === shown) return;
    shown = state;
    const isWritable = state === "single" || state === "leader";
    const tone = state === "offline" ? "danger" : isWritable ? "ok" : "accent";
    for (const slot of badges) fill(slot, badge([h("span.dot"), state], tone));
    fill(banner, !isWritable && notice(tone, state === "offline"
      ? "The node does not respond. This page may be out of date. Reconnecting…"
      : `This node's role is ${state}. Changes must be made on the leader.`));
  }

  connection.addEventListener("unreachable", () => show("offline"));
  connection.addEventListener("reachable", () => show(role));
  poll(new AbortController().signal, INTERVAL_MS, async () => {
    // A frozen or partitioned node refuses nothing; it only stays silent.
    const aborter = new AbortController();
    const timer = setTimeout(() => (show("offline"), aborter.abort()), TIMEOUT_MS);
    try {
      show(role = (await fetchJson("GET", "/status", { signal: aborter.signal })).role);
    } finally {
      clearTimeout(timer);
    }
  }, (error) => {
    shown = "";
    fill(banner, errorNotice(error));
  });
  return { banner, badges };
}
