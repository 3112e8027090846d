'use strict';

/**
 * Decides which cluster a client uses: see "Cluster identity" in clients/conformance/README.md.
 * Does no I/O and gets the time as an argument.
 */

const { ConnectionError } = require('../errors');

/** How long the other seeds have to respond after the first one. */
const SEED_WAIT_MS = 1_000;

class ClusterIdentity {
  /** @param {string[]} seeds */
  constructor(seeds) {
    this.seeds = new Set(seeds);
    /** `{id, address}`: the cluster id, and a node that reported it. Never changes once it is set. */
    this.pinned = null;
    /** Whether nodes may be used. */
    this.isSettled = false;
    /** Describes a tie between clusters, or is null. */
    this.conflict = null;
    /** The id in the latest response of each reachable node; null if it has none. */
    this.ids = new Map();
    this.untried = new Set(seeds);
    this.deadline = Infinity;
  }

  responded(address, id, now) {
    if (this.pinned !== null) return;
    this.untried.delete(address);
    this.ids.set(address, id);
    this.deadline = Math.min(this.deadline, now + SEED_WAIT_MS);
  }

  failed(address) {
    this.untried.delete(address);
    this.ids.delete(address);
  }

  /** Compares the responses so far. */
  settle(now) {
    if (this.pinned !== null || this.ids.size === 0) return;
    const count = (entries, id) => entries.filter((entry) => entry[1] === id).length;
    const hasID = ([, id]) => id !== null;
    const ofSeeds = [...this.ids].filter(([address]) => this.seeds.has(address));
    const hasMajority = ofSeeds.some(([, id]) => 2 * count(ofSeeds, id) > this.seeds.size);
    if (this.untried.size > 0 && !hasMajority && now < this.deadline) return;
    const votes = (ofSeeds.some(hasID) ? ofSeeds : [...this.ids]).filter(hasID);
    const most = Math.max(...votes.map(([, id]) => count(votes, id)));
    const winners = [...new Set(votes.map(([, id]) => id))].filter((id) => count(votes, id) === most).sort();
    this.isSettled = winners.length < 2;
    const nodes = votes.map(([address, id]) => `${address} is in ${id}`).join(', ');
    this.conflict = this.isSettled ? null : `the seeds belong to different clusters, ${winners.join(' and ')} (${nodes})`;
    if (winners.length === 1) this.pinned = { id: winners[0], address: votes.find(([, id]) => id === winners[0])[0] };
  }

  /** The error for a node that is known to be outside the pinned cluster, or null. */
  mismatch(address, role, id) {
    const { pinned } = this;
    if (pinned === null || (role !== 'single' && (id ?? pinned.id) === pinned.id)) return null;
    const what = role === 'single' ? 'is a standalone node' : `belongs to cluster ${id}`;
    return new ConnectionError(`${address} ${what}, but this client uses cluster ${pinned.id}, first seen at ${pinned.address}`);
  }

  /** `mismatch` for a new connection. */
  mismatchOf({ address, info }) {
    return this.mismatch(address, info.role_in_cluster ?? 'single', info.cluster_id);
  }
}

module.exports = { ClusterIdentity };
