'use strict';

/**
 * Sends operations to nodes and settles them; handles limits, the choice of a node and time limits.
 *
 *     dispatched --> waiting for a node --> sent --> settled
 *                        ^                    |
 *                        +---- (retry) -------+
 *
 * `responses.js` handles what comes back. Each operation settles once, and its time limit includes all
 * retries.
 *
 * A dispatcher serves one cluster. After MOVED it hands the operation to that of another, with
 * which it shares the limits and the operation ids of the client.
 */

const { randomBytes } = require('node:crypto');
const { Topology } = require('./topology/topology');
const { Router } = require('./router');
const { Deadlines } = require('./deadlines');
const { Aborts } = require('./aborts');
const { Positions } = require('./positions');
const { writePayload } = require('./payload');
const { timedOut, withoutNode, cancelled, closedWhile } = require('./failures');
const { Flag } = require('./wire/protocol');
const { commandChannel } = require('./diagnostics');
const errors = require('./errors');

/** While a node asks for slower writes, each write waits up to this long. */
const SLOW_BY_MS = 20;

class Dispatcher {
  /**
   * @param {{host: string, port: number}[]} targets @param {object} settings
   * @param {Dispatcher} [home] the dispatcher of the configured cluster, if this is another
   */
  constructor(targets, settings, home) {
    this.settings = settings;
    this.home = home ?? this;
    /** Only `home` has one, from the first MOVED on. */
    this.router = null;
    this.clientID = home?.clientID ?? randomBytes(16);
    this.counter = 0;
    this.positions = new Positions();
    this.deadlines = home?.deadlines ?? new Deadlines((operation) => operation.dispatcher.expired(operation));
    this.aborts = home?.aborts ?? new Aborts((operation) => this.giveUp(operation, cancelled(operation, operation.signal.reason)));
    this.waiting = new Set();
    this.isClosed = false;
    this.listeners = new Set();
    this.topology = new Topology(targets, settings, () => this.changed());
  }

  // Sending

  /** @returns {Promise<unknown>} */
  run(operation) {
    return new Promise((resolve, reject) => this.begin(operation, resolve, reject));
  }

  /** Starts an operation without a promise, for cursors. */
  begin(operation, resolve, reject) {
    (this.router === null ? this : this.router.dispatcherOf(operation)).beginHere(operation, resolve, reject);
  }

  beginHere(operation, resolve, reject) {
    operation.dispatcher = this;
    operation.resolve = resolve;
    operation.reject = reject;
    if (commandChannel.hasSubscribers) {
      operation.trace = commandChannel.begin({ operation: operation.name, collection: operation.collection });
    }
    const refusal = this.refusalOf(operation);
    if (refusal !== null) {
      operation.isSettled = true;
      operation.trace?.end(refusal);
      reject(refusal);
      return;
    }
    if (operation.timeoutMS > 0) operation.deadline = performance.now() + operation.timeoutMS;
    if (operation.takesID && operation.counter === 0) operation.counter = ++this.home.counter;
    if (operation.signal !== undefined) this.aborts.add(operation);
    this.deadlines.add(operation);
    this.topology.start();
    this.route(operation);
  }

  refusalOf(operation) {
    if (this.home.isClosed) return new errors.ClosedError('The client is closed');
    if (operation.signal?.aborted) return cancelled(operation, operation.signal.reason);
    if (this.deadlines.count >= this.settings.maxQueue) {
      return new errors.QueueFullError(`${this.deadlines.count} operations are already waiting for a response (maxQueue)`);
    }
    return null;
  }

  /** Sends the operation to a suitable node, or lets it wait for one. */
  route(operation) {
    const { attempt, affinity } = operation;
    const host = attempt?.host ?? this.topology.choose(operation);
    let connection = attempt?.connection ?? host?.pick(attempt !== null || operation.streamQueue !== null) ?? null;
    if (connection === null) return this.wait(operation);
    if (affinity !== null) {
      if (host.connections.includes(affinity.connection)) connection = affinity.connection;
      affinity.connection = connection;
    }
    if (operation.isWrite && host.slowUntil !== 0 && this.isSlowed(operation, host)) return;
    if (connection.unsentByteCount > this.settings.maxQueueBytes) {
      return this.fail(
        operation,
        new errors.QueueFullError(
          `More than maxQueueBytes (${this.settings.maxQueueBytes}) wait to be sent to ${connection.address}`,
        ),
      );
    }
    this.stopWaiting(operation);
    this.send(operation, host, connection);
  }

  send(operation, host, connection) {
    if (operation.isWrite && !operation.isIdempotent && !this.mayRepeat(operation, connection)) {
      return this.fail(
        operation,
        new errors.UnknownOutcomeError(
          `${operation.name} was sent, no response arrived, and ${connection.address} would not recognize a retry`,
        ),
      );
    }
    operation.host = host;
    operation.connection = connection;
    operation.isClustered ||= host.role !== 'single';
    const wantsToken = this.settings.readYourWrites && (operation.isWrite || host.role !== 'single');
    try {
      operation.attempt?.pin(operation, host, connection);
      operation.id = connection.send(operation, operation.type, wantsToken ? Flag.TOKEN : 0, writePayload);
    } catch (error) {
      operation.connection = null;
      return this.fail(operation, error);
    }
    operation.wasSent = operation.hasWaited = true;
  }

  /**
   * Whether a write can be sent again after a lost response: the node must still remember its `op_id`. Records the first
   * sending time.
   */
  mayRepeat(operation, connection) {
    if (operation.lossCount === 0) {
      operation.sentAt = performance.now();
      return true;
    }
    return performance.now() - operation.sentAt < connection.repetitionMS;
  }

  /** Whether a write has to wait because the node asked for slower writes. If so, it is sent later. */
  isSlowed(operation, host) {
    if (performance.now() > host.slowUntil) {
      host.slowUntil = 0;
      return false;
    }
    if (operation.pause !== null) return false;
    // Equal pauses keep the operations of one connection in order.
    this.later(operation, (operation.affinity === null ? Math.random() : 0.5) * SLOW_BY_MS);
    return true;
  }

  /** Chooses a node again after a pause. */
  later(operation, pauseMS) {
    // Must not stay in `waiting`: a change of the nodes would send it now, and the timer would send it again.
    this.stopWaiting(operation);
    operation.connection = null;
    operation.hasWaited = true;
    operation.pause = setTimeout(() => {
      this.route(operation);
      operation.pause = null;
    }, pauseMS);
  }

  // Waiting for a node

  wait(operation) {
    if (operation.isWaiting) return;
    operation.isWaiting = operation.hasWaited = true;
    operation.connection = null;
    operation.chooseBy = performance.now() + this.settings.serverSelectionTimeoutMS;
    this.deadlines.watch(operation.chooseBy);
    this.waiting.add(operation);
    this.topology.want(true);
    this.giveUpHope();
  }

  stopWaiting(operation) {
    if (!operation.isWaiting) return;
    operation.isWaiting = false;
    this.waiting.delete(operation);
    if (this.waiting.size === 0) this.topology.want(false);
  }

  /** Called when the nodes or their state have changed. */
  changed() {
    for (const listener of this.listeners) listener();
    if (this.waiting.size === 0) return;
    for (const operation of [...this.waiting]) if (operation.isWaiting) this.route(operation);
    this.giveUpHope();
  }

  /** Fails all waiting operations if no node will accept them. */
  giveUpHope() {
    if (this.waiting.size === 0) return;
    if (this.home !== this) this.returnHome();
    const error = this.topology.hopeless;
    if (error === null) return;
    for (const operation of [...this.waiting]) {
      this.forget(operation.database);
      this.fail(operation, error);
    }
  }

  // Moved databases

  sibling(targets) {
    return new Dispatcher(targets, this.settings, this);
  }

  /** The dispatcher of the cluster that is believed to have a database. */
  ownerOf(database) {
    return this.home.router?.ownerOf(database) ?? this.home;
  }

  /** See `Router.follow`. */
  follow(error, from) {
    return (this.home.router ??= new Router(this.home)).follow(error.details, from);
  }

  forget(database) {
    if (this.home !== this) this.home.router.forget(database, this);
  }

  handOver(operation, dispatcher, pauseMS = 0) {
    this.stopWaiting(operation);
    operation.leaveStreamQueue();
    operation.dispatcher = dispatcher;
    operation.connection = null;
    operation.needsPrimary = operation.isClustered = operation.followsRead = false;
    operation.refusalCount = 0;
    dispatcher.topology.start();
    if (pauseMS > 0) dispatcher.later(operation, pauseMS);
    else dispatcher.route(operation);
  }

  /**
   * If this cluster is unreachable and the configured one is not, asks that one again. A write in
   * doubt stays, and so does an operation that was just sent here.
   */
  returnHome() {
    if (this.home.topology.primary === null || !this.topology.isUnreachable) return;
    for (const operation of [...this.waiting]) {
      if (operation.database === null || operation.moveCount > 0 || (operation.isWrite && operation.wasSent)) continue;
      this.forget(operation.database);
      if (operation.attempt === null) this.handOver(operation, this.home);
      else this.fail(operation, new errors.ConnectionError(`The cluster of database '${operation.database}' cannot be reached`));
    }
  }

  // The end

  expired(operation) {
    if (operation.isSettled) return;
    const isOver = operation.deadline !== 0 && performance.now() >= operation.deadline;
    if (operation.isWaiting && !this.topology.isOpen) this.forget(operation.database);
    if (isOver && (!operation.isWaiting || operation.wasSent)) return this.giveUp(operation, timedOut(operation));
    const within = isOver ? 'the timeout of the operation' : `${this.settings.serverSelectionTimeoutMS} ms`;
    this.fail(operation, withoutNode(operation, this.topology, within));
  }

  /** Ends an operation that may still receive a response, which will be dropped. */
  giveUp(operation, error) {
    if (operation.isSettled) return;
    operation.connection?.cancel(operation.id);
    this.fail(operation, error);
  }

  settle(operation, value) {
    this.retire(operation);
    operation.trace?.end();
    operation.resolve(value);
  }

  fail(operation, error) {
    if (operation.isSettled) return;
    this.retire(operation);
    operation.trace?.end(error);
    operation.reject(error);
  }

  retire(operation) {
    operation.isSettled = true;
    operation.dispatcher.stopWaiting(operation);
    this.deadlines.remove(operation);
    if (operation.pause !== null) clearTimeout(operation.pause);
    if (operation.signal !== undefined) this.aborts.remove(operation);
    operation.leaveStreamQueue();
    if (operation.hasBegun) operation.host.streamQueue.admit();
    if (this.home.isClosed && this.deadlines.count === 0) this.home.onDrained?.();
  }

  /** Accepts no more operations, waits up to `graceMS` for those in flight, and closes all connections. */
  async close(graceMS) {
    this.isClosed = true;
    for (const operation of this.all.flatMap(({ waiting }) => [...waiting])) {
      this.fail(operation, new errors.ClosedError('The client was closed'));
    }
    if (this.deadlines.count > 0 && graceMS > 0) {
      await new Promise((resolve) => {
        const timer = setTimeout(resolve, graceMS);
        this.onDrained = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
    this.deadlines.forEach((operation) => this.giveUp(operation, closedWhile(operation)));
    for (const { topology } of this.all) topology.stop();
  }

  /** The dispatchers of all clusters of the client. */
  get all() {
    return [this.home, ...this.home.router?.others ?? []];
  }
}

module.exports = { Dispatcher };
