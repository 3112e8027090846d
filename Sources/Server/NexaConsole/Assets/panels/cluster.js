// The Cluster page: the topology as this node sees it, and the changes seen while it is open.

import { fetchJson } from "../core/api.js";
import { h } from "../core/dom.js";
import { formatBytes, formatCount, formatDuration, formatTime, plural } from "../core/format.js";
import { icon } from "../ui/icons.js";
import { badge, card, loadingState, notice, pageHeader, stat } from "../ui/layout.js";
import { live, update } from "./live.js";
import { facts } from "./parts.js";
import { changes, topology } from "./topology.js";

/** @typedef {import("./topology.js").Member} Member */

const INTERVAL_MS = 1000;
const EVENT_COUNT_MAX = 50;

/** @param {import("../core/router.js").Page} page */
export default function cluster({ root, signal }) {
  const body = h("div.stack", loadingState());
  const log = h("ol.events");
  const logCard = card({ title: "Changes since this page was opened" },
    h("div", { role: "log" }, log));
  logCard.hidden = true;
  /** @type {import("./topology.js").Topology | null} */
  let last = null;
  let isReachable = true;

  /** @param {string} text */
  function record(text) {
    logCard.hidden = false;
    log.prepend(h("li", h("time.muted", formatTime(Date.now() / 1000)), h("span.name", text)));
    log.children[EVENT_COUNT_MAX]?.remove();
  }

  const { toggle, problem } = live(signal, INTERVAL_MS, body, async (signal) => {
    const { stats } = await fetchJson("GET", "/stats", { signal });
    if (!isReachable) record("This node responds again");
    isReachable = true;
    body.classList.remove("stale");
    if (!stats.replication) return update(body, singleNode(stats));
    const current = topology(stats.replication);
    if (last) changes(last, current).forEach(record);
    last = current;
    update(body, clusterView(stats.replication, current));
  }, () => {
    if (isReachable) record("This node does not respond");
    isReachable = false;
    body.classList.add("stale");
  });
  root.append(pageHeader("Cluster", "Roles and lag, as this node sees them", toggle),
    problem, body, logCard);
}

/** @param {Record<string, any>} stats */
function singleNode(stats) {
  const problem = stats.engine.writes_refused ?? stats.integrity.damage;
  return [
    card({ title: "Topology" }, h("div.topology", memberCard({
      name: "Single node",
      role: "single",
      address: location.host,
      state: problem ? "unhealthy" : "healthy",
      tone: problem ? "danger" : "ok",
      note: problem,
      lsn: stats.engine.durable_lsn,
    }))),
    card({ title: "Add replicas" }, h("div.card-body.stack.tight",
      h("p.muted", "This node holds the only copy of its data. For automatic failover, restart it " +
        "with a name, start two followers, and make them members:"),
      h("pre.code.snippet", { tabindex: 0 }, [
        "db1$ nexadb serve --host 0.0.0.0 --node-name n1 --advertise db1:6970",
        "db2$ nexadb serve --host 0.0.0.0 --node-name n2 --advertise db2:6970 --follow db1:6970",
        "db1$ nexadb cluster add db1:6970 --name n2 --address db2:6970",
      ].join("\n")),
      h("p.muted", "Repeat the last two commands for db3. Nodes that listen beyond loopback need " +
        "users, or --insecure on a trusted network: see “Running a cluster” in the manual."))),
  ];
}

/**
 * @param {import("./topology.js").Replication} replication
 * @param {import("./topology.js").Topology} view
 */
function clusterView(replication, { epoch, leader, others }) {
  const nodes = [leader ?? [], others].flat().filter(({ role }) => role !== "coordinator");
  const voterCount = nodes.filter(({ isVoter }) => isVoter).length;
  const replicaCount = nodes.filter(({ role }) => role === "replica").length;
  const followers = nodes.filter(({ lag }) => lag);
  const connected = followers.filter(({ state }) => state !== "disconnected");
  const lagSeconds = Math.max(0, ...connected.map(({ lag }) => lag?.lag_seconds ?? 0));
  const staleness = replication.staleness_seconds;
  return [
    replication.flow_control !== "open" && notice("warn",
      `Writes are ${replication.flow_control === "slow" ? "throttled" : "rejected"} because ` +
        "followers that are needed for a commit lag behind."),
    h("div.figures.four",
      stat("Leader", leader?.name ?? "None", leader ? leader.address : "Waiting for an election"),
      stat("Epoch", formatCount(epoch), `Committed LSN: ${formatCount(replication.committed_lsn)}`),
      stat("Nodes", nodes.length, [
        voterCount && plural(voterCount, "voter"),
        replicaCount && plural(replicaCount, "read replica"),
      ].filter(Boolean).join(", ") || null),
      leader?.isSelf
        ? stat("Largest lag", connected.length ? formatDuration(lagSeconds * 1000) : "–",
          `${connected.length} of ${plural(followers.length, "follower")} connected`)
        : stat("Staleness", formatDuration(staleness === null ? null : staleness * 1000),
          "Upper bound for reads here")),
    card({ title: "Topology" },
      h("div.topology",
        leader ? memberCard(leader) : h("div.member.vacant", h("strong", "No leader"),
          h("p.muted.small", "Writes resume when the voters have elected one.")),
        others.length > 0 && h("ul.followers", others.map((member) =>
          h("li", { "data-key": member.name, class: member.tone }, memberCard(member))))),
      !leader?.isSelf && h("p.card-footer.muted.small",
        "Only the leader knows the state and lag of every follower. Open its console to see them.")),
  ];
}

/** @param {Member} member */
function memberCard(member) {
  const { name, role, tone, lag, stalenessSeconds } = member;
  const isAway = member.state === "disconnected";
  return h("section.member", { "data-key": name, "aria-label": name, class: `role-${role}` },
    h("div.row",
      icon(role === "coordinator" ? "check" : "server"), h("h3.grow.name", name),
      member.isSelf && badge("this node"),
      badge(role === "replica" ? "read replica" : role, role === "leader" ? "accent" : undefined)),
    member.address && h("div.mono.muted.name", member.address),
    facts([
      ["State", tone === "muted"
        ? h("span.muted", member.state)
        : badge([h("span.dot"), member.state], tone)],
      ["Vote", member.isVoter === false && "none"],
      ["Durable LSN", member.lsn !== undefined && formatCount(member.lsn)],
      [isAway ? "Away for" : "Lag", lag && (!isAway || lag.lag_seconds > 0) &&
        formatDuration(lag.lag_seconds * 1000)],
      ["Behind", lag && (isAway
        ? lag.lag_bytes > 0 && formatBytes(lag.lag_bytes)
        : `${plural(lag.lag_records, "record")}, ${formatBytes(lag.lag_bytes)}`)],
      ["Staleness", typeof stalenessSeconds === "number" && formatDuration(stalenessSeconds * 1000)],
    ]),
    member.note && h("p.muted.small.name", member.note));
}
