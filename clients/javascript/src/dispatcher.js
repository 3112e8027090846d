'use strict';

/**
 * Sends operations to nodes and returns their results; handles limits, the choice of a node, time limits and retries.
 *
 *     dispatched --> waiting for a node --> sent --> settled
 *                        ^                    |
 *                        +---- (retry) -------+
 *
 * `retry.js` determines which operations can be sent again. Each operation settles once, and its time limit includes all
 * retries.
 *
 * A dispatcher serves one cluster. After MOVED it hands the operation to that of another, with
 * which it shares the limits and the operation ids of the client.
 */

const { randomBytes } = require('node:crypto');
const { Topology } = require('./topology/topology');
const { backOff } = require('./topology/selection');
const { Router } = require('./router');
const { Deadlines } = require('./deadlines');
const { Aborts } = require('./aborts');
const { copyBytes } = require('./request');
const { afterLoss, afterRefusal, isDeposed } = require('./retry');
const { isStreamLimit } = require('./streamqueue');
const { Type, Flag } = require('./wire/protocol');
const { STRICT } = require('./wire/messages');
const { commandChannel } = require('./diagnostics');
const errors = require('./errors');

/** If a node asks for slower writes, each write waits up to `SLOW_BY_MS`, for the next `SLOW_FOR_MS`. */
const SLOW_FOR_MS = 100;
const SLOW_BY_MS = 20;
/** The part of the time limit that is reserved for the response, if the node works until its own time limit. */
const ANSWER_MS_MAX = 1_000;
/** The same after MOVED: a target holds a request until its limit, and then refuses it. */
const MOVED_ANSWER_MS = 50;
const MOVED_PAUSE_MS_MAX = 250;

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
    this.session = { epoch: 0, lsn: 0, host: null };
    /**
     * The latest position of a write. A read may see a record that is not committed yet; if a
     * failover rolls that back, reads continue from here.
     */
    this.required = this.session;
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

  /** Writes the payload: the encoded arguments, and the fields that depend on the time and the node. */
  write(operation, encoder) {
    const { session } = this;
    const hasID = operation.takesID;
    const hasTime = (operation.deadline !== 0 || operation.partMS !== 0) && operation.stream === null;
    // The node that returned the position has the write, as long as it leads. As a follower, it may have had to remove it.
    const hasIt = session.host === operation.host && operation.host.role !== 'follower';
    const follows = this.settings.readYourWrites && !operation.isWrite && session.lsn !== 0 && !hasIt &&
      !STRICT.has(operation.type) && operation.attempt === null;
    const isBounded = operation.maxStalenessMS > 0 && operation.host.role === 'follower' && !STRICT.has(operation.type);
    const isTraced = operation.traceparent !== null;
    encoder.writeMapHeader(
      operation.entryCount + (hasID ? 1 : 0) + (hasTime ? 1 : 0) + (follows ? 1 : 0) + (isBounded ? 1 : 0) + (isTraced ? 1 : 0),
    );
    const { bodyStart, bodyEnd } = operation;
    encoder.reserve(bodyEnd - bodyStart);
    copyBytes(operation.body, bodyStart, bodyEnd, encoder.buffer, encoder.position);
    encoder.position += bodyEnd - bodyStart;
    if (hasTime) {
      encoder.writeString('timeout_ms');
      encoder.writeNumber(operation.partMS === 0 ? timeLeft(operation) : partOf(operation));
    }
    if (hasID) {
      encoder.writeString('op_id');
      this.writeOperationID(encoder, operation.counter);
    }
    if (follows) {
      operation.followsRead = session !== this.required;
      operation.after = session;
      encoder.writeString('after');
      encoder.writeArrayHeader(2);
      encoder.writeNumber(session.epoch);
      encoder.writeNumber(session.lsn);
    }
    if (isBounded) {
      encoder.writeString('max_staleness_ms');
      encoder.writeNumber(operation.maxStalenessMS);
    }
    if (isTraced) {
      encoder.writeString('traceparent');
      encoder.writeString(operation.traceparent);
    }
  }

  /** 24 bytes: the id of this client and the number of the operation. */
  writeOperationID(encoder, counter) {
    encoder.reserve(26);
    const { buffer, position } = encoder;
    buffer[position] = 0xc4;
    buffer[position + 1] = 24;
    copyBytes(this.clientID, 0, 16, buffer, position + 2);
    buffer.writeUInt32BE(Math.floor(counter / 0x1_0000_0000), position + 18);
    buffer.writeUInt32BE(counter >>> 0, position + 22);
    encoder.position = position + 26;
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

  moved(operation, error) {
    const owner = this.follow(error, this);
    const follows = operation.followsMoves && error.details.database === operation.database && operation.node === null;
    if (owner === null || !follows || !this.startsOver(operation)) return this.fail(operation, error);
    // This cluster would have recognized an earlier attempt, so none was executed.
    operation.wasSent = false;
    operation.lossCount = 0;
    operation.moved = error;
    const pauseMS = operation.moveCount === 0 ? 0 : backOff(operation.moveCount - 1, MOVED_PAUSE_MS_MAX);
    operation.moveCount++;
    // An attempt without time for its response would leave a write in doubt.
    const isLate = operation.deadline !== 0 && performance.now() + pauseMS + MOVED_ANSWER_MS >= operation.deadline;
    if (isLate && pauseMS > 0) return this.fail(operation, error);
    this.handOver(operation, owner, pauseMS);
  }

  handOver(operation, dispatcher, pauseMS = 0) {
    this.stopWaiting(operation);
    this.leaveStreamQueue(operation);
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

  // Responses

  answered(operation, connection, type, value, flags, epoch, lsn) {
    if (lsn !== 0) this.advance(epoch, lsn, operation.host, operation.isWrite);
    if ((flags & Flag.SLOW_DOWN) !== 0) operation.host.slowUntil = performance.now() + SLOW_FOR_MS;
    switch (type) {
      case Type.SUCCESS:
      case Type.PONG:
        if (operation.stream !== null) {
          operation.stream.whole(value);
          return this.settle(operation, undefined);
        }
        return this.conclude(operation, connection, value);
      case Type.NOT_FOUND:
        return this.settle(operation, operation.absent);
      case Type.ERROR:
      case Type.DUPLICATE:
        return this.refused(
          operation,
          connection,
          errors.errorFromAnswer(type === Type.DUPLICATE ? { code: 'DUPLICATE', ...value } : value),
        );
      default:
        return this.streamed(operation, connection, type, value);
    }
  }

  /** Handles a frame of a stream. If the operation did not request a stream, a `Collector` gathers the documents. */
  streamed(operation, connection, type, value) {
    const isStream = type === Type.STREAM_START || type === Type.STREAM_CHUNK || type === Type.STREAM_END;
    if (
      !isStream || value === null || typeof value !== 'object' || (type === Type.STREAM_CHUNK && !Array.isArray(value.documents))
    ) {
      connection.cancel(operation.id);
      return this.fail(
        operation,
        new errors.ProtocolError(
          `${connection.address} responded to ${operation.name} with a frame of type 0x${type.toString(16)}`,
        ),
      );
    }
    if (operation.stream === null) operation.stream = new Collector(this.settings.maxResultBytes);
    if (type === Type.STREAM_START) {
      this.leaveStreamQueue(operation);
      operation.hasBegun = true;
      operation.stream.start(connection, value.stream);
    } else if (type === Type.STREAM_CHUNK) {
      const refusal = operation.stream.chunk(value.documents, connection.frameByteCount);
      if (refusal !== undefined) this.giveUp(operation, refusal);
    } else {
      const result = operation.stream.end();
      if (result === undefined) this.settle(operation, undefined);
      else this.conclude(operation, connection, result);
    }
  }

  /** Converts the response of the node to the result and settles the operation. */
  conclude(operation, connection, value) {
    let result = value;
    try {
      if (operation.result !== undefined) result = operation.result(value);
    } catch (cause) {
      return this.fail(
        operation,
        new errors.ProtocolError(`${connection.address} sent an invalid response to ${operation.name}`, { cause }),
      );
    }
    this.settle(operation, result);
  }

  /** Remembers the latest position, which all following reads have to include. */
  advance(epoch, lsn, host, isRequired = true) {
    const isLatest = isAfter(epoch, lsn, this.session);
    if (isLatest) this.session = { epoch, lsn, host };
    if (isRequired && isAfter(epoch, lsn, this.required)) this.required = isLatest ? this.session : { epoch, lsn, host };
  }

  refused(operation, connection, error) {
    // If BEGIN failed, the statements behind it report only that the transaction is not open.
    error = operation.attempt?.beginError ?? error;
    // The node has not executed this request. Only an earlier attempt without a response may have been executed.
    operation.wasSent = operation.lossCount > 0;
    if (error.code === 'MOVED') return this.moved(operation, error);
    if (error.code === 'NOT_LEADER' || isDeposed(error)) {
      operation.host.deposed(typeof error.details.leader === 'string' ? error.details.leader : null);
      this.topology.ask();
    } else if (error.code === 'UNAUTHENTICATED') {
      // The node now requires a login, or the account was changed. A new connection logs in again.
      operation.host.retire(connection, error);
    } else if (error.code === 'TOKEN_LOST') {
      // Only the lost position is dropped: the error may arrive after the response to a newer write.
      const isLost = ({ epoch, lsn }) => epoch === operation.after?.epoch && lsn === operation.after.lsn;
      if (isLost(this.required)) this.required = { epoch: 0, lsn: 0, host: null };
      if (isLost(this.session)) this.session = this.required;
    } else if (operation.isClustered && (error.code === 'STALE_READ' || error.code === 'CORRUPTION')) {
      this.topology.ask();
    } else if (operation.attempt !== null && isStreamLimit(error)) {
      operation.host.overflow();
    }
    if (!this.startsOver(operation)) return this.fail(operation, error);
    if (isStreamLimit(error)) return this.waitForStream(operation, error);
    this.decide(operation, afterRefusal(operation, error, this.settings), error);
  }

  /**
   * Whether an operation can start again. It cannot if a cursor has already returned documents; gathered documents are dropped.
   */
  startsOver(operation) {
    if (operation.attempt !== null) return false;
    if (!operation.hasBegun) return true;
    if (!(operation.stream instanceof Collector)) return false;
    operation.stream = null;
    operation.hasBegun = false;
    operation.host.streamQueue.admit();
    return true;
  }

  waitForStream(operation, error) {
    operation.connection = null;
    operation.refusal = error;
    operation.streamQueue ??= operation.host.streamQueue;
    operation.streamQueue.wait(operation);
  }

  leaveStreamQueue(operation) {
    if (operation.streamQueue === null) return;
    operation.streamQueue.leave(operation);
    operation.streamQueue = operation.refusal = null;
  }

  lost(operation, error) {
    if (!this.startsOver(operation)) return this.fail(operation, error);
    this.decide(operation, afterLoss(operation, error, this.settings), error);
  }

  decide(operation, decision, error) {
    switch (decision.kind) {
      case 'fail':
        return this.fail(operation, decision.error ?? error);
      case 'later':
        return this.later(operation, decision.pauseMS);
      default:
        return this.route(operation);
    }
  }

  // The end

  expired(operation) {
    if (operation.isSettled) return;
    const now = performance.now();
    const isOver = operation.deadline !== 0 && now >= operation.deadline;
    if (operation.isWaiting && !this.topology.isOpen) this.forget(operation.database);
    if (!isOver || (operation.isWaiting && !operation.wasSent)) return this.fail(operation, this.selectionError(operation, isOver));
    const what = `${operation.name} timed out`;
    if (operation.isWrite && operation.wasSent) {
      return this.giveUp(
        operation,
        new errors.UnknownOutcomeError(`${what}; the write may or may not have been applied`, { timeout: true }),
      );
    }
    if (operation.moved !== null && (operation.moveCount > 1 || !operation.wasSent) && !operation.hasBegun) {
      return this.giveUp(operation, operation.moved);
    }
    if (operation.refusal === null) return this.giveUp(operation, new errors.TimeoutError(what));
    const cause = operation.refusal;
    return this.giveUp(operation, new errors.TimeoutError(`${what}: ${cause.message}`, { cause }));
  }

  selectionError(operation, isOver) {
    const hosts = this.topology.describe();
    const wanted = operation.isWrite || operation.needsPrimary ? 'primary' : operation.node ?? operation.readPreference;
    const list = hosts.map(({ address, role, error }) => `${address} (${role}${error ? `: ${error.message}` : ''})`).join(', ');
    const within = isOver ? 'the timeout of the operation' : `${this.settings.serverSelectionTimeoutMS} ms`;
    const message = `No node for ${operation.name} (${wanted}) within ${within}: ${this.topology.identity.conflict ?? list}`;
    const cause = hosts.find((host) => host.error !== null)?.error ?? undefined;
    if (operation.isWrite && operation.wasSent) {
      return new errors.UnknownOutcomeError(`${message}; it was already sent and may have been applied`, { cause, timeout: true });
    }
    return new errors.ServerSelectionError(message, { hosts, cause });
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
    this.leaveStreamQueue(operation);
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

function isAfter(epoch, lsn, position) {
  return epoch > position.epoch || (epoch === position.epoch && lsn > position.lsn);
}

function timeLeft(operation) {
  if (!operation.hasWaited) return operation.timeoutMS;
  const left = Math.max(1, Math.ceil(operation.deadline - performance.now()));
  return operation.moved === null ? left : left - Math.min(left >> 2, MOVED_ANSWER_MS);
}

/** The time limit for a node that returns how far it came. Part of the remaining time is reserved for its response. */
function partOf(operation) {
  if (operation.deadline === 0) return operation.partMS;
  const left = timeLeft(operation);
  return Math.min(operation.partMS, left - Math.min(left >> 2, ANSWER_MS_MAX));
}

/** One function for all operations, because a closure for each would be another object for the garbage collector. */
function writePayload(encoder, operation) {
  operation.dispatcher.write(operation, encoder);
}

/** Gathers the documents of a result that the node sent as a stream without being asked for one. */
class Collector {
  constructor(byteCountMax) {
    this.byteCountMax = byteCountMax;
    this.byteCount = 0;
    this.documents = [];
  }

  start(connection, stream) {
    this.connection = connection;
    this.stream = stream;
  }

  chunk(documents, byteCount) {
    this.byteCount += byteCount;
    if (this.byteCount > this.byteCountMax) {
      return new errors.TooLargeError(
        `The result has more than ${this.byteCountMax} bytes (maxResultBytes): use find to read it in batches`,
        { code: 'RESULT_TOO_LARGE', details: { limit: this.byteCountMax } },
      );
    }
    for (const document of documents) this.documents.push(document);
    this.connection?.credit(this.stream, 1);
    return undefined;
  }

  end() {
    return this.documents;
  }

  whole() {}
}

function cancelled(operation, reason) {
  const isUnknown = operation.isWrite && operation.wasSent;
  return new errors.CancelledError(
    `${operation.name} was cancelled${isUnknown ? '; the write may or may not have been applied' : ''}`,
    { cause: reason, outcome: isUnknown ? 'unknown' : 'none' },
  );
}

function closedWhile(operation) {
  if (operation.isWrite && operation.wasSent) {
    return new errors.UnknownOutcomeError(`The client was closed while ${operation.name} was in progress`);
  }
  return new errors.ClosedError('The client was closed');
}

module.exports = { Dispatcher };
