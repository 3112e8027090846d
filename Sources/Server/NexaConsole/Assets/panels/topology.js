// The cluster as one node sees it, from the section `replication` of its /stats. Only the leader
// knows the state of every follower; a follower knows the members, the read replicas, its leader
// and itself.

/**
 * @typedef {{name: string, state: string, voter: boolean, durable_lsn: number,
 *   lag_records: number, lag_bytes: number, lag_seconds: number}} Peer
 * @typedef {object} Replication
 * @property {string} name
 * @property {string} role
 * @property {number} epoch
 * @property {string | null} leader An address.
 * @property {boolean} streaming
 * @property {string | null} healthProblem
 * @property {number} durable_lsn
 * @property {number} committed_lsn
 * @property {number | null} staleness_seconds
 * @property {number} snapshot_progress
 * @property {string | null} coordination
 * @property {string} flow_control
 * @property {{name: string, address: string, voter: boolean}[]} members
 * @property {{name: string, address: string}[]} replicas The connected read replicas.
 * @property {boolean} read_replica
 * @property {Peer[]} followers
 * @property {Peer[]} unconnected_followers
 */
/**
 * @typedef {object} Member
 * @property {string} name
 * @property {string} role
 * @property {string} state
 * @property {"ok" | "warn" | "danger" | "muted"} tone
 * @property {string} [address]
 * @property {boolean} [isSelf]
 * @property {boolean} [isVoter]
 * @property {number} [lsn]
 * @property {Peer} [lag]
 * @property {number | null} [stalenessSeconds]
 * @property {string} [note]
 */
/** @typedef {{epoch: number, leader: Member | null, others: Member[]}} Topology */

/** A streaming follower further behind than this is shown as lagging. */
const LAG_SECONDS_WARNING = 5;

/**
 * @param {Replication} replication
 * @returns {Pick<Member, "state" | "tone">}
 */
function ownState({ role, streaming, healthProblem, snapshot_progress: progress }) {
  if (role === "leader") {
    return healthProblem ? { state: "unhealthy", tone: "danger" } : { state: "healthy", tone: "ok" };
  }
  if (streaming) return { state: "streaming", tone: "ok" };
  if (role === "failed") return { state: "failed", tone: "danger" };
  if (progress > 0 && progress < 1) {
    return { state: `snapshot ${Math.floor(progress * 100)}%`, tone: "warn" };
  }
  return { state: role === "candidate" ? "campaigning" : "not streaming", tone: "warn" };
}

/**
 * @param {Peer} peer
 * @returns {Partial<Member>}
 */
function peerState(peer) {
  const known = { isVoter: peer.voter, lag: peer, state: peer.state };
  if (peer.state === "disconnected") return { ...known, tone: "danger" };
  const isFollowing = peer.state === "streaming" || peer.state === "relayed";
  if (isFollowing && peer.lag_seconds > LAG_SECONDS_WARNING) {
    return { ...known, lsn: peer.durable_lsn, state: "lagging", tone: "warn" };
  }
  return { ...known, lsn: peer.durable_lsn, tone: isFollowing ? "ok" : "warn" };
}

/**
 * The witness or etcd, from a status such as "witness://db3:6972/default answers: n1 leads ...".
 * @param {string} status
 * @returns {Member}
 */
function coordinator(status) {
  const [, address, rest] = /^(\S*) ?(.*)$/s.exec(status) ?? ["", "", ""];
  const member = { name: address.split(":")[0], address, role: "coordinator" };
  const note = rest.replace(/^[^:]*(: |$)/, "");
  if (rest.startsWith("answers")) return { ...member, note, state: "reachable", tone: "ok" };
  if (rest.startsWith("cannot")) return { ...member, note, state: "unavailable", tone: "danger" };
  return { ...member, state: "not contacted", tone: "muted" };
}

/**
 * @param {Replication} replication
 * @returns {Topology}
 */
export function topology(replication) {
  /** @type {Map<string, Member>} */
  const members = new Map();
  /** @type {(name: string, known: Partial<Member>) => Member} */
  const merge = (name, known) => {
    /** @type {Member} */
    const member = {
      name, role: "follower", state: "unknown", tone: "muted", ...members.get(name), ...known,
    };
    members.set(name, member);
    return member;
  };
  for (const { name, address, voter } of replication.members) {
    merge(name, { address, isVoter: voter, role: "member" });
  }
  for (const peer of [...replication.unconnected_followers, ...replication.followers]) {
    const isMember = replication.members.some(({ name }) => name === peer.name);
    merge(peer.name, { ...peerState(peer), role: isMember ? "follower" : "replica" });
  }
  for (const { name, address } of replication.replicas) {
    merge(name, { state: "connected", tone: "ok", ...members.get(name), address, role: "replica" });
  }
  const isLeader = replication.role === "leader";
  const self = merge(replication.name, {
    ...ownState(replication),
    role: replication.read_replica ? "replica" : replication.role,
    isSelf: true,
    lsn: replication.durable_lsn,
    stalenessSeconds: isLeader ? null : replication.staleness_seconds,
    note: replication.healthProblem ?? undefined,
  });
  let leader = isLeader ? self : null;
  const address = replication.leader;
  if (!isLeader && address && address !== self.address) {
    const name = replication.members.find((member) => member.address === address)?.name ?? address;
    leader = merge(name, replication.streaming
      ? { role: "leader", state: "connected", tone: "ok" }
      : { role: "leader", state: "no contact", tone: "danger" });
    // Without the setting `members`, a follower lists itself as the only voter.
    if (name === address && replication.members.length === 1) self.isVoter = undefined;
  }
  const others = [...members.values()].filter((member) => member !== leader)
    .sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  if (replication.coordination) others.push(coordinator(replication.coordination));
  return { epoch: replication.epoch, leader, others };
}

/**
 * What has changed between two views, in sentences.
 * @param {Topology} before
 * @param {Topology} after
 */
export function changes(before, after) {
  const sentences = [];
  if (!after.leader) {
    if (before.leader) sentences.push("No leader is known");
  } else if (after.leader.name !== before.leader?.name) {
    sentences.push(`${after.leader.name} is the leader`);
  }
  if (after.epoch !== before.epoch) sentences.push(`Epoch ${after.epoch} began`);
  const earlier = [before.leader, ...before.others];
  for (const member of [after.leader, ...after.others]) {
    if (!member || member.tone === "muted") continue;
    const old = earlier.find((other) => other?.name === member.name);
    if (old?.tone !== member.tone) sentences.push(`${member.name}: ${member.state}`);
  }
  return sentences;
}
