'use strict';

/**
 * A node and its connections. They are opened when needed and, after a failure, opened again with increasing pauses. The node
 * is regularly asked for its role.
 *
 * While an operation waits for a node, pauses are short. All changes are reported with `onChange` of the topology.
 */

const { Connection } = require('../connection');
const { StreamQueue } = require('../streamqueue');
const { Type } = require('../wire/protocol');
const { ConnectionError, AuthenticationError, ClosedError, OverloadedError, errorFromAnswer } = require('../errors');
const { formatHost } = require('../address');
const { averaged, backOff } = require('./selection');

const WANTED_PAUSE_MS = 250;
const IDLE_PAUSE_MS = 5_000;
const SILENCE_MS = 5_000;
/** The pause after a failed login, because the node counts failed logins. */
const REFUSED_PAUSE_MS = 1_000;
const REPLICAS_MAX = 64;
/** The limit of connections beyond `poolSize`. */
const OVERFLOW_MAX = 64;
/** The limit of extra round-trip samples of a node. */
const RESAMPLES_MAX = 20;
const RESAMPLE_PAUSE_MS = 100;

class Host {
  /** @param {{host: string, port: number}} target @param {object} owner the topology */
  constructor(target, owner) {
    this.target = target;
    this.address = formatHost(target);
    this.owner = owner;
    /** The first `poolSize` serve any request. The others are overflow connections. */
    this.connections = [];
    this.streamQueue = new StreamQueue(() => this.overflow());
    this.opening = 0;
    this.role = 'unknown';
    this.epoch = 0;
    this.leader = null;
    this.hasDirectory = false;
    this.members = [];
    this.memberCount = 0;
    /** The read replicas that the node has named and the topology has not taken yet, or null. */
    this.replicas = null;
    /** Whether it is known only from the list of read replicas. */
    this.isReplica = false;
    this.clusterID = null;
    this.nodeID = null;
    this.roundTripMS = 0;
    this.resamples = 0;
    this.lastError = null;
    this.failures = 0;
    this.timer = null;
    this.timerAt = 0;
    this.asked = new Set();
    this.slowUntil = 0;
    this.refusedUntil = 0;
    this.isStopped = false;
  }

  /** Whether the login failed and no new attempt is being made. */
  get isRefused() {
    return !this.isOpen && this.opening === 0 && this.lastError instanceof AuthenticationError;
  }

  /** Whether an operation waits and this node could be the leader. */
  get isWanted() {
    return this.owner.isWanted && !this.isReplica;
  }

  get isOpen() {
    return this.connections.length > 0;
  }

  get inFlight() {
    return this.connections.reduce((sum, connection) => sum + connection.pending.size, 0);
  }

  /** The open connection with the fewest requests in flight, or null. */
  pick(includesOverflow = false) {
    const connections = this.connections;
    if (connections.length < 2) return connections[0] ?? null;
    let best = connections[0];
    const count = includesOverflow ? connections.length : Math.min(connections.length, this.owner.settings.poolSize);
    for (let i = 1; i < count; i++) if (connections[i].pending.size < best.pending.size) best = connections[i];
    return best;
  }

  /** Opens another connection, unless the limit is reached or the last attempt has just failed. */
  overflow() {
    if (this.isStopped || this.opening > 0 || this.timer !== null || this.lastError instanceof AuthenticationError) return;
    if (this.connections.length < this.owner.settings.poolSize + OVERFLOW_MAX) this.open();
  }

  /** Opens missing connections. */
  ensure() {
    if (this.isStopped || performance.now() < this.refusedUntil) return;
    if (this.timer !== null) {
      // A waiting operation ends a long pause.
      if (!this.isWanted || this.timerAt - performance.now() <= WANTED_PAUSE_MS) return;
      this.clearTimer();
    }
    const missing = this.isOpen ? this.owner.settings.poolSize - this.connections.length : 1;
    for (let i = this.opening; i < missing; i++) this.open();
  }

  open() {
    this.opening++;
    const connection = new Connection(this.target, this.owner.settings, (closed, error) => this.lost(closed, error));
    this.owner.tracked.add(connection);
    connection.open(this.owner.settings.connectTimeoutMS).then(() => this.opened(connection), (error) => this.failed(error));
  }

  opened(connection) {
    // The connection may be lost already. `failed` makes sure that it is opened again.
    if (!connection.isOpen) return this.failed(connection.failure);
    const mismatch = this.owner.identity.mismatchOf(connection);
    if (mismatch !== null) {
      connection.close(mismatch);
      return this.failed(mismatch);
    }
    this.opening--;
    if (this.isStopped) return connection.close(new ClosedError('The client was closed'));
    this.connections.push(connection);
    this.failures = 0;
    this.lastError = null;
    this.hasDirectory = connection.info.directory === true;
    this.learn(connection.info);
    // Asks for the other members of the cluster, because one of them will lead if this node fails.
    if (this.role !== 'single') this.ask(SILENCE_MS);
    this.ensure();
  }

  failed(error) {
    this.opening--;
    this.lastError = error;
    if (this.isStopped) return;
    if (!this.isOpen) this.owner.identity.failed(this.address);
    // Only the next operation tries again. With a wrong password, there are no attempts in the background.
    if (error instanceof AuthenticationError) this.refusedUntil = performance.now() + REFUSED_PAUSE_MS;
    else this.pause(error instanceof OverloadedError ? Number(error.details.retry_after_ms) || 0 : 0);
    this.owner.onChange(this);
  }

  /** Uses this connection for no further operations, and closes it when those in flight are finished. */
  retire(connection, error) {
    const index = this.connections.indexOf(connection);
    if (index < 0) return;
    this.connections.splice(index, 1);
    if (!this.isOpen) this.role = 'unknown';
    connection.closeWhenIdle(error);
    this.ensure();
    this.owner.onChange(this);
  }

  /** Closes the connections if the node turns out to be outside the pinned cluster. */
  rejectIfForeign() {
    const error = this.isOpen ? this.owner.identity.mismatch(this.address, this.role, this.clusterID) : null;
    if (error === null) return;
    this.role = 'unknown';
    this.lastError = error;
    this.pause();
    for (const connection of this.connections.splice(0)) connection.close(error);
  }

  lost(connection, error) {
    this.owner.tracked.delete(connection);
    const index = this.connections.indexOf(connection);
    if (index < 0) return;
    this.connections.splice(index, 1);
    this.lastError = error;
    if (!this.isOpen) this.role = 'unknown';
    if (this.isStopped) return;
    this.pause();
    this.owner.onChange(this);
  }

  /** Tries again after a pause, which increases with each consecutive failure. */
  pause(leastMS = 0) {
    if (this.timer !== null) return;
    const wait = leastMS + backOff(this.failures++, this.isWanted ? WANTED_PAUSE_MS : IDLE_PAUSE_MS);
    this.timerAt = performance.now() + wait;
    this.timer = setTimeout(() => {
      this.timer = null;
      this.ensure();
    }, wait);
    // This timer does not keep the process running; waiting operations do that themselves.
    this.timer.unref();
  }

  clearTimer() {
    clearTimeout(this.timer);
    this.timer = null;
  }

  /** Stores the information about the node from CONNECT or STATUS. */
  learn(info) {
    this.role = String(info.role_in_cluster ?? (this.role === 'unknown' ? 'single' : this.role));
    this.epoch = Number(info.epoch ?? this.epoch);
    this.leader = typeof info.leader === 'string' && info.leader !== '' ? info.leader : null;
    this.nodeID = info.node_id ?? null;
    this.members = addressesOf(info.replication?.members);
    this.memberCount = this.members.length;
    this.replicas = info.replication ? addressesOf(info.replication.replicas).slice(0, REPLICAS_MAX) : null;
    this.clusterID = info.cluster_id ?? null;
    this.owner.identity.responded(this.address, this.clusterID, performance.now());
    this.owner.onChange(this);
  }

  /** The addresses of members that the node has named since the last call. */
  newMembers() {
    const members = this.members;
    this.members = [];
    return members;
  }

  /**
   * Called at regular intervals. Returns the greatest number of consecutive calls during which a connection with requests in
   * flight received nothing.
   */
  countSilence() {
    for (const connection of this.connections) {
      const isSilent = connection.pending.size > 0 && connection.lastHeard === connection.lastLook;
      connection.lastLook = connection.lastHeard;
      connection.silentLooks = isSilent ? connection.silentLooks + 1 : 0;
    }
    return Math.max(0, ...this.connections.map(({ silentLooks }) => silentLooks));
  }

  /** Closes the connections that were silent for at least `looks` calls. Their operations continue on another node. */
  leave(looks, error) {
    for (const connection of this.connections.filter(({ silentLooks }) => silentLooks >= looks)) connection.close(error);
  }

  /** Called when the node responded that it is not the leader; `leader` is the address of the leader, if the node knows it. */
  deposed(leader) {
    this.role = 'follower';
    this.leader = leader;
    this.owner.onChange(this);
  }

  /** Asks for the status of the node on every connection. A connection without any data for `silenceMS` is closed. */
  ask(silenceMS) {
    for (const connection of [...this.connections]) {
      if (connection.isOpen && !this.asked.has(connection)) this.askOn(connection, silenceMS);
    }
  }

  /** Like `ask`, on one connection. */
  askRole(silenceMS) {
    const connection = this.pick();
    if (connection?.isOpen && !this.asked.has(connection)) this.askOn(connection, silenceMS);
  }

  askOn(connection, silenceMS) {
    const inFlight = this.inFlight - this.asked.size;
    this.asked.add(connection);
    const askedAt = performance.now();
    const timer = setTimeout(() => {
      this.asked.delete(connection);
      if (connection.lastHeard < askedAt) {
        connection.close(new ConnectionError(`${this.address} has been silent for ${silenceMS} ms`));
      }
    }, silenceMS);
    timer.unref();
    const done = (learn) => {
      clearTimeout(timer);
      this.asked.delete(connection);
      learn?.();
    };
    try {
      connection.send(
        {
          answer: (_, type, status) =>
            done(() => {
              this.roundTripMS = averaged(this.roundTripMS, performance.now() - askedAt, inFlight);
              if (type === Type.SUCCESS) {
                this.learn({ ...status, ...positionOf(status), cluster_id: clusterOf(status) });
                this.resample(silenceMS);
              } else this.lastError = errorFromAnswer(status);
              if (type === Type.ERROR && this.lastError.code === 'UNAUTHENTICATED') this.retire(connection, this.lastError);
            }),
          lost: () => done(),
        },
        Type.STATUS,
        0,
        (encoder) => encoder.writeMapHeader(0),
      );
    } catch (error) {
      done(() => {
        this.lastError = error;
      });
    }
  }

  /**
   * Measures again if the node could be outside the latency window. The first samples compete with the handshakes of other
   * connections, and would otherwise stand until the next heartbeat.
   */
  resample(silenceMS) {
    if (this.roundTripMS <= this.owner.settings.localThresholdMS || this.asked.size > 0) return;
    if (this.resamples++ < RESAMPLES_MAX) setTimeout(() => this.ask(silenceMS), RESAMPLE_PAUSE_MS).unref();
  }

  stop(error) {
    this.isStopped = true;
    this.clearTimer();
    for (const connection of [...this.connections]) connection.close(error);
  }

  /** Like `stop`, but operations in flight finish first. */
  drain(error) {
    this.isStopped = true;
    this.clearTimer();
    for (const connection of this.connections.splice(0)) connection.closeWhenIdle(error);
  }

  /** The address, role and features of the node, and its last error. */
  describe() {
    return { address: this.address, role: this.role, features: [...this.pick()?.features ?? []], error: this.lastError };
  }
}

/** Returns the fields that STATUS has in `replication`, but CONNECT at the top level. */
function positionOf(status) {
  const replication = status?.replication ?? {};
  return { leader: replication.leader ?? null, epoch: replication.epoch ?? status?.engine?.epoch };
}

/** The `cluster_id` that CONNECT would return now. An id is tentative in epoch 0. */
function clusterOf(status) {
  const { cluster_id: id, epoch } = status?.replication ?? {};
  return typeof id === 'string' && epoch > 0 && /[^0]/.test(id) ? id : null;
}

/** The addresses in a list of nodes from STATUS. */
function addressesOf(nodes) {
  return Array.isArray(nodes) ? nodes.map((node) => node?.address).filter((address) => typeof address === 'string') : [];
}

module.exports = { Host };
