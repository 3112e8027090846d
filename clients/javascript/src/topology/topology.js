'use strict';

/**
 * The known nodes: those in the connection string, the other members of their cluster and,
 * once a read may use them, its read replicas.
 *
 * The client connects when the first operation starts. While an operation waits for a node, all nodes are asked for their role
 * several times per second, otherwise every `heartbeatMS`. `onChange` of the owner is called whenever another node may be
 * chosen.
 *
 * A leader that has stopped responding keeps its connections open, and operations would wait for it until their time limit.
 * Therefore, if a node with requests in flight sends nothing, the others are asked who leads. As soon as another node leads,
 * the connections to the silent one are closed.
 */

const { Host } = require('./host');
const { ClusterIdentity } = require('./identity');
const { readHost, formatHost } = require('../address');
const { choosePrimary, chooseForRead } = require('./selection');
const { ClosedError, ConnectionError } = require('../errors');

const SEEK_MS = 100;
const SILENCE_MS = 5_000;
const WATCH_MS = 500;
/**
 * The number of consecutive silent checks, one every `WATCH_MS`, after which all nodes are asked, and after which a replaced
 * leader is left.
 */
const ASKED_AFTER = 4;
const LEFT_AFTER = 6;
/** The greatest number of nodes, including those that other nodes named. */
const DISCOVERED_MAX = 128;

class Topology {
  /** @param {{host: string, port: number}[]} targets @param {object} settings @param {() => void} changed */
  constructor(targets, settings, changed) {
    this.settings = settings;
    this.changed = changed;
    this.hosts = new Map();
    this.tracked = new Set();
    this.isWanted = false;
    /** Whether an operation has looked for a node since the leader was last asked for its role. */
    this.isInUse = false;
    this.watchCount = 0;
    this.isStarted = false;
    this.isStopped = false;
    this.heartbeat = null;
    this.watching = null;
    this.seeking = null;
    this.primary = null;
    this.replicas = [];
    this.usesReplicas = false;
    for (const target of targets) this.add(target);
    this.identity = new ClusterIdentity([...this.hosts.keys()]);
  }

  add(target) {
    const address = formatHost(target);
    let host = this.hosts.get(address);
    if (host === undefined) {
      host = new Host(target, this);
      this.hosts.set(address, host);
    }
    return host;
  }

  start() {
    if (this.isStarted) return;
    this.isStarted = true;
    for (const host of this.hosts.values()) host.ensure();
    this.heartbeat = setInterval(() => this.hosts.forEach((host) => host.ask(SILENCE_MS)), this.settings.heartbeatMS);
    this.heartbeat.unref();
    this.watching = setInterval(() => this.watch(), WATCH_MS);
    this.watching.unref();
  }

  /** Whether the cluster is known to redirect the databases that it has never had. */
  get hasDirectory() {
    return (this.primary ?? [...this.hosts.values()].find((host) => host.isOpen))?.hasDirectory === true;
  }

  /** Checks for leaders that have requests in flight but send nothing. */
  watch() {
    // If the only member of a cluster fails before the client has heard of a second, no address leads to the new leader.
    if (this.settings.discover && this.primary?.role === 'leader' && this.primary.memberCount < 2) this.primary.ask(SILENCE_MS);
    // A deposed leader still serves reads, so its role is polled every second while it matters.
    if (++this.watchCount % 2 === 0 && this.isInUse) {
      this.isInUse = false;
      if (this.primary?.role === 'leader') this.primary.askRole(SILENCE_MS);
    }
    if (this.hosts.size < 2) return;
    for (const host of [...this.hosts.values()]) {
      const looks = host.countSilence();
      if (host.role !== 'leader' || looks < ASKED_AFTER) continue;
      this.seek();
      if (looks >= LEFT_AFTER && this.primary !== null && this.primary.epoch > host.epoch) {
        host.leave(
          LEFT_AFTER,
          new ConnectionError(`${host.address} has been silent for ${looks * WATCH_MS} ms, and another node is the leader`),
        );
      }
    }
  }

  /** Asks the nodes that could be the leader for their role. */
  ask() {
    for (const host of this.hosts.values()) if (!host.isReplica) host.ask(SILENCE_MS);
  }

  seek() {
    for (const host of this.hosts.values()) host.ensure();
    this.ask();
  }

  /** Called when an operation starts to wait for a node, or when none waits any more. */
  want(isWanted) {
    this.isWanted = isWanted;
    if (!isWanted) {
      clearInterval(this.seeking);
      this.seeking = null;
    } else if (this.seeking === null && !this.isStopped) {
      this.seek();
      // This timer also keeps the process running while an operation waits and no socket is open.
      this.seeking = setInterval(() => this.seek(), SEEK_MS);
    }
  }

  onChange(host) {
    if (this.isStopped) return;
    this.identity.settle(performance.now());
    for (const each of this.hosts.values()) each.rejectIfForeign();
    this.primary = this.identity.isSettled ? choosePrimary(this.hosts.values()) : null;
    if (this.settings.discover && host.isOpen) this.learn(host);
    this.changed();
  }

  /** Follows the addresses that a node has named. */
  learn(host) {
    if (host.leader !== null && host.role !== 'leader') this.discover(host.leader);
    if (host.isReplica && host.role !== 'leader') return;
    for (const address of host.newMembers()) this.discover(address);
    if (host.replicas !== null && (this.primary ?? host) === host) {
      this.replicas = host.replicas;
      this.updateReplicas();
    }
    host.replicas = null;
  }

  updateReplicas() {
    if (!this.usesReplicas) return;
    const listed = new Set(this.replicas.map((address) => this.discover(address, true)));
    for (const host of this.hosts.values()) {
      if (!host.isReplica || listed.has(host)) continue;
      this.hosts.delete(host.address);
      host.drain(new ConnectionError(`${host.address} is no longer a read replica`));
    }
  }

  /** Adds a node that another node named. Returns its host, unless the address is unusable. */
  discover(address, isReplica = false) {
    let target;
    try {
      target = readHost(address);
    } catch {
      return;
    }
    let host = this.find(target);
    if (host !== undefined) {
      host.isReplica &&= isReplica;
    } else if (this.hosts.size < DISCOVERED_MAX) {
      host = this.add(target);
      host.isReplica = isReplica;
    }
    host?.ensure();
    return host;
  }

  /** The known node with this address. `localhost` and `127.0.0.1` with the same port are the same node. */
  find(target) {
    const isLoopback = (host) => host === 'localhost' || host === '127.0.0.1' || host === '::1';
    for (const host of this.hosts.values()) {
      if (
        host.target.port === target.port &&
        (host.target.host === target.host || (isLoopback(host.target.host) && isLoopback(target.host)))
      ) return host;
    }
    return undefined;
  }

  /** The node for an operation, or null. */
  choose(operation) {
    this.isInUse = true;
    if (!operation.node && (operation.isWrite || operation.needsPrimary || operation.readPreference === 'primary')) {
      return this.primary;
    }
    if (!this.usesReplicas) {
      this.usesReplicas = true;
      this.updateReplicas();
    }
    if (!this.identity.isSettled) return null;
    if (operation.node) return this.hosts.get(operation.node) ?? null;
    const among = (hosts) => chooseForRead(hosts, operation.readPreference, this.settings.localThresholdMS);
    const hosts = [...this.hosts.values()];
    // A read that one node has refused prefers another.
    return (operation.refusalCount > 0 ? among(hosts.filter((host) => host !== operation.host)) : null) ?? among(hosts);
  }

  /** The target of a known node whose address is not in `asked`, an open one first, or null. */
  otherThan(asked) {
    const targets = [...this.hosts.values()].sort((a, b) => b.isOpen - a.isOpen).map((host) => host.target);
    for (const address of this.replicas) {
      try {
        targets.push(readHost(address));
      } catch {
        // An unusable address is ignored, as in `discover`.
      }
    }
    return targets.find((target) => !asked.has(formatHost(target))) ?? null;
  }

  /** The login error if all nodes refused the login, so that waiting is useless; otherwise null. */
  get hopeless() {
    const hosts = [...this.hosts.values()];
    return hosts.every((host) => host.isRefused) ? hosts[0].lastError : null;
  }

  get isOpen() {
    return [...this.hosts.values()].some((host) => host.isOpen);
  }

  /** Whether no node accepts connections. The first failure may be only the loss of one. */
  get isUnreachable() {
    return [...this.hosts.values()].every((host) => !host.isOpen && host.failures > 1);
  }

  describe() {
    return [...this.hosts.values()].map((host) => host.describe());
  }

  stop() {
    this.isStopped = true;
    clearInterval(this.heartbeat);
    clearInterval(this.watching);
    clearInterval(this.seeking);
    const error = new ClosedError('The client was closed');
    for (const host of this.hosts.values()) host.stop(error);
    for (const connection of [...this.tracked]) connection.close(error);
  }
}

module.exports = { Topology };
