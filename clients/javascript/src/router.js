'use strict';

/**
 * Remembers which cluster has each moved database: see "Moved databases" in
 * docs/reference/protocol.md. Each cluster has its own dispatcher, and so its own nodes and
 * positions. A client has no router until it receives MOVED.
 */

const { readHost, formatHost } = require('./address');
const { backOff } = require('./topology/selection');
const { WITHOUT_DATABASE } = require('./wire/messages');

const MOVED_PAUSE_MS_MAX = 250;
const CLUSTERS_MAX = 256;
const DATABASES_MAX = 100_000;
const ADDRESSES_MAX = 128;

class Router {
  /** The dispatchers of the other clusters, the least recently named one first. */
  others = new Set();
  /** `{dispatcher, generation}` by database, the least recently redirected one first. */
  #owners = new Map();
  #home;

  /** @param {object} home the dispatcher of the configured cluster */
  constructor(home) {
    this.#home = home;
  }

  /** @param {string | null} database */
  ownerOf(database) {
    return this.#owners.get(database)?.dispatcher ?? this.#home;
  }

  /** The dispatcher on which an operation starts. */
  dispatcherOf({ type, node, database }) {
    if (node !== null) return this.#find([readHost(node)]) ?? this.#home;
    return WITHOUT_DATABASE.has(type) ? this.#home : this.ownerOf(database);
  }

  /**
   * Learns from the details of MOVED. Returns the dispatcher of the cluster that they name, or null
   * if they name none or there is no room for it.
   * @param {object | null} from who refused a request; null for a node or a running change stream that may lag
   */
  follow({ database, cluster, generation, epoch, lsn, history }, from) {
    const targets = targetsOf(cluster);
    if (typeof database !== 'string' || targets.length === 0) return null;
    const dispatcher = this.#find(targets) ?? this.#create(targets);
    if (dispatcher === null) return null;
    if (this.others.delete(dispatcher)) {
      this.others.add(dispatcher);
      for (const target of targets) dispatcher.topology.discover(formatHost(target));
    }
    if (history === true) return dispatcher;
    if (Number.isSafeInteger(epoch) && Number.isSafeInteger(lsn)) dispatcher.positions.advance(epoch, lsn, null);
    const known = this.#owners.get(database);
    // Older news counts only if the supposed owner itself tells it.
    if (known !== undefined && known.dispatcher !== from && generation < known.generation) return dispatcher;
    this.#owners.delete(database);
    this.#owners.set(database, { dispatcher, generation });
    if (this.#owners.size > DATABASES_MAX) this.#owners.delete(this.#owners.keys().next().value);
    return dispatcher;
  }

  /** Sends later requests to the configured cluster. The dispatcher stays, for its position. */
  forget(database, dispatcher) {
    if (this.#owners.get(database)?.dispatcher === dispatcher) this.#owners.delete(database);
  }

  /** The same knowledge for a client that is opened again. */
  copyFor(home) {
    const copy = new Router(home);
    const successors = new Map([[this.#home, home]]);
    for (const old of this.others) {
      const dispatcher = copy.#create([...old.topology.hosts.values()].map(({ target }) => target));
      dispatcher.positions.advance(old.positions.latest.epoch, old.positions.latest.lsn, null);
      successors.set(old, dispatcher);
    }
    for (const [database, { dispatcher, generation }] of this.#owners) {
      copy.#owners.set(database, { dispatcher: successors.get(dispatcher), generation });
    }
    return copy;
  }

  #find(targets) {
    return [this.#home, ...this.others].find(({ topology }) => targets.some((target) => topology.find(target) !== undefined));
  }

  #create(targets) {
    if (this.others.size + 1 >= CLUSTERS_MAX && !this.#evict()) return null;
    const dispatcher = this.#home.sibling(targets);
    this.others.add(dispatcher);
    return dispatcher;
  }

  /** Closes a cluster without unfinished operations. Returns whether there is one. */
  #evict() {
    const idle = new Set(this.others);
    this.#home.deadlines.forEach(({ dispatcher }) => idle.delete(dispatcher));
    const [oldest] = idle;
    if (oldest === undefined) return false;
    this.others.delete(oldest);
    for (const database of this.#owners.keys()) this.forget(database, oldest);
    oldest.topology.stop();
    return true;
  }
}

/** The usable addresses of `cluster`. */
function targetsOf(cluster) {
  return (Array.isArray(cluster) ? cluster.slice(0, ADDRESSES_MAX) : []).flatMap((address) => {
    try {
      return typeof address === 'string' ? [readHost(address)] : [];
    } catch {
      return [];
    }
  });
}

/**
 * The pause after a redirect. Only the first is followed at once, because clusters point at each
 * other until the target has adopted the database.
 * @param {number} earlierCount the redirects before this one
 */
function redirectPauseMS(earlierCount) {
  return earlierCount === 0 ? 0 : backOff(earlierCount - 1, MOVED_PAUSE_MS_MAX);
}

module.exports = { Router, redirectPauseMS };
