'use strict';

/**
 * A stream of the committed changes, in their order.
 *
 * A change stream has its own connection: if changes are read slowly, only this socket is paused. If the connection or the node
 * fails, or the node ends the subscription, the stream continues on any suitable node after the last received event, without
 * missing or repeating one. It fails only if its position is in no log any more, if access is denied, or if no node is found
 * within `resumeTimeoutMS`. Opening it is an operation like any other, which ends at `timeoutMS`.
 */

const { Connection } = require('./connection');
const { ConsumerPosition } = require('./consumer');
const { checkFilter } = require('./filter');
const { encode } = require('./msgpack');
const { checkText } = require('./names');
const { Type } = require('./wire/protocol');
const { backOff } = require('./topology/selection');
const { limitArguments, refuseOptions } = require('./arguments');
const { checkConcerns } = require('./options');
const { checkOptions, checkTimeout } = require('./request');
const errors = require('./errors');

/** The number of buffered events at which the socket is paused, and below which it is resumed. */
const BUFFER_HIGH = 1000;
const BUFFER_LOW = 200;
/** A longer delay would make `setTimeout` fire at once. */
const TIMER_MS_MAX = 0x7fff_ffff;
const HEARTBEAT_MS = 5_000;
const SILENCE_MS = 4 * HEARTBEAT_MS;
const WATCH_MS = 500;
/** In a cluster, a node that was silent for this time gets a PING. It is left if it stays silent and another node can serve. */
const PROBE_MS = 2_000;
const UNANSWERED_MS = 900;

const known = new Set([
  'operations',
  'filters',
  'eventFilters',
  'projection',
  'live',
  'beforeImages',
  'consumer',
  'ignoreUndefined',
  'includeVector',
  'resumeAfter',
  'startAfter',
  'readPreference',
  'database',
  'signal',
  'timeoutMS',
  'resumeTimeoutMS',
]);
/** Errors after which another node or a later attempt would also fail. */
const final = new Set([
  'TOKEN_LOST',
  'UNAUTHENTICATED',
  'FORBIDDEN',
  'BAD_REQUEST',
  'BAD_FILTER',
  'CONFLICT',
  'BAD_PAYLOAD',
  'TOO_LARGE',
  'RESULT_TOO_LARGE',
  'UNSUPPORTED',
  'CONFIGURATION',
  'VALIDATION',
]);

class ChangeStream {
  #client;
  #settings;
  #sender;
  #database;
  /** The dispatcher of the cluster that has the next events, and of the one of `startAfter`. */
  #cluster = null;
  #startCluster;
  #collection;
  #options;
  /** Encoded once, so that a later change of the arguments does not affect a resumption. */
  #selection;
  #consumer = null;
  #events = [];
  #waiters = [];
  #state = 'starting';
  #error = null;
  #connection = null;
  #isPaused = false;
  #token;
  #sentToken;
  #watchdog = null;
  #retryTimer = null;
  #answerTimer = null;
  #openTimer = null;
  /** Why the last attempt to subscribe failed. */
  #lastError;
  #attempt = 0;
  /** The last node had stopped receiving changes. The read preference might select it again. */
  #wasStale = false;
  /** From HISTORY_LOST to the next subscription: that error, and the addresses asked. */
  #historyLost = null;
  #asked = new Set();
  /** The cluster whose leader has yet to respond to the subscription, or null. Unlike a running stream, it does not lag. */
  #askedCluster = null;
  #lostAt = 0;
  #probedAt = 0;
  #ready;
  #settleReady;
  #onAbort;
  #onEnd;

  /**
   * @param {object} client @param {object} sender of that client @param {string | undefined} collection @param {object} options
   * @param {(stream: ChangeStream) => void} onEnd called once, when the stream has released its connection
   */
  constructor(client, sender, collection, options, onEnd) {
    const { settings } = sender;
    checkOptions(options, known, []);
    checkConcerns(options);
    if (options.resumeAfter !== undefined) refuseOptions('watch', options, ['startAfter'], 'it has resumeAfter');
    this.#selection = encodeSelection(options, (options.ignoreUndefined ?? settings.ignoreUndefined) === true);
    const timeoutMS = checkTimeout(options.timeoutMS ?? settings.timeoutMS);
    const { consumer, database } = options;
    if (consumer !== undefined) {
      checkText(consumer, 'consumer');
      if (options.resumeAfter !== undefined || options.startAfter !== undefined) {
        throw new errors.ValidationError('A consumer has its own position: it takes no resumeAfter or startAfter');
      }
      this.#consumer = new ConsumerPosition((resumeAfter) => client.advanceConsumer(consumer, { resumeAfter, database }));
    }
    this.#client = client;
    this.#settings = settings;
    this.#sender = sender;
    this.#database = database ?? client.database;
    this.#startCluster = sender.open().ownerOf(client.database);
    this.#collection = collection;
    this.#options = { resumeTimeoutMS: 60_000, readPreference: 'primary', ...options };
    this.#token = this.#sentToken = options.resumeAfter;
    this.#ready = new Promise((resolve, reject) => {
      this.#settleReady = { resolve, reject };
    });
    // If `ready` is not used, `next` reports the error. Without this line, Node would report an unhandled rejection.
    this.#ready.catch(() => {});
    this.#onEnd = onEnd;
    this.#onAbort = () =>
      this.#fail(new errors.CancelledError('The change stream was cancelled', { cause: options.signal.reason }));
    options.signal?.addEventListener('abort', this.#onAbort, { once: true });
    this.#lostAt = performance.now();
    if (timeoutMS > 0) this.#openTimer = setTimeout(() => this.#timeOut(timeoutMS), Math.min(timeoutMS, TIMER_MS_MAX));
    if (options.signal?.aborted) this.#onAbort();
    else this.#connect();
  }

  /** Resolves when the subscription has started; all later changes are included. @returns {Promise<this>} */
  ready() {
    return this.#ready.then(() => this);
  }

  /** The position after the last event that was read. As `resumeAfter`, it continues there, also in another process. */
  get resumeToken() {
    return this.#token;
  }

  get isClosed() {
    return this.#state === 'closed' || this.#state === 'failed';
  }

  /** The number of received events that were not read yet. */
  get bufferedCount() {
    return this.#events.length;
  }

  /** The next change; null after the stream was closed. */
  next() {
    if (this.#events.length > 0) return Promise.resolve(this.#take());
    if (this.#state === 'closed') return Promise.resolve(null);
    if (this.#state === 'failed') return Promise.reject(this.#error);
    return new Promise((resolve, reject) => {
      this.#waiters.push({ resolve, reject });
    });
  }

  /** The next change if it was already received, otherwise null. */
  tryNext() {
    return this.#events.length > 0 ? this.#take() : null;
  }

  /** Advances the consumer past the last event that was read. @returns {Promise<void>} */
  async ack() {
    if (this.#consumer === null) throw new errors.ValidationError('ack needs a change stream with a consumer');
    await this.#consumer.ack();
  }

  async close() {
    if (this.isClosed) return;
    this.#state = 'closed';
    this.#end(new errors.ClosedError('The change stream was closed'));
    this.#events = [];
    for (const waiter of this.#waiters.splice(0)) waiter.resolve(null);
  }

  [Symbol.asyncIterator]() {
    return {
      next: () => this.next().then((event) => (event === null ? { value: undefined, done: true } : { value: event, done: false })),
      return: async (value) => {
        await this.close();
        return { value, done: true };
      },
      [Symbol.asyncIterator]() {
        return this;
      },
    };
  }

  #take() {
    const event = this.#events.shift();
    this.#token = event.resumeToken;
    this.#consumer?.delivered(event.resumeToken);
    if (this.#events.length === 0) this.#token = this.#sentToken;
    if (this.#isPaused && this.#events.length < BUFFER_LOW) {
      this.#isPaused = false;
      this.#connection?.socket.resume();
    }
    return event;
  }

  // One subscription

  #dispatcher() {
    if (this.#cluster === null || this.#cluster.topology.isStopped) this.#cluster = this.#sender.open().ownerOf(this.#database);
    return this.#cluster;
  }

  /** Waits for a suitable node. If the cluster has none that responds, it is forgotten. */
  async #reach(readPreference) {
    const dispatcher = this.#dispatcher();
    try {
      const ping = this.#sender.readOperation('ping', Type.PING, undefined, { readPreference }, () => {});
      // It stays on the cluster on which it is started.
      ping.database = null;
      await dispatcher.run(ping);
    } catch (error) {
      if (!dispatcher.topology.isOpen) {
        dispatcher.forget(this.#database);
        this.#cluster = null;
        // The database may have left a remembered cluster. One that a redirect has just named has it, and is unreachable.
        if (this.#attempt === 0 && dispatcher !== dispatcher.home && !this.isClosed) return await this.#reach(readPreference);
      }
      throw error;
    }
  }

  /** Subscribes after the last received event, on `target` or a suitable node. Never rejects. */
  async #connect(target = null) {
    let connection = null;
    try {
      const { database, consumer, live } = this.#options;
      if (consumer !== undefined && this.#sentToken === undefined) {
        this.#token = this.#sentToken = await this.#client.createConsumer(consumer, { database, live });
      }
      const readPreference = this.#wasStale ? 'primaryPreferred' : this.#options.readPreference;
      if (this.#sentToken === undefined && this.#options.startAfter !== undefined && this.#dispatcher() !== this.#startCluster) {
        const message = `Database '${this.#database}' is not on the cluster of the position startAfter: use resumeAfter`;
        return this.#fail(new errors.MovedError(message, { details: { database: this.#database } }));
      }
      if (target === null) await this.#reach(readPreference);
      if (this.isClosed) return;
      this.#askedCluster = target === null && readPreference === 'primary' ? this.#dispatcher() : null;
      target ??= this.#dispatcher().topology.choose({ isWrite: false, needsPrimary: false, readPreference })?.target;
      if (target === undefined) throw new errors.ConnectionError('The node was lost');
      connection = new Connection(target, this.#settings, (_, error) => this.#lost(connection, error));
      this.#connection = connection;
      await connection.open(this.#settings.connectTimeoutMS);
      if (this.isClosed) return connection.close(new errors.ClosedError('The change stream was closed'));
      const mismatch = this.#dispatcher().topology.identity.mismatchOf(connection);
      if (mismatch !== null) throw mismatch;
      const request = {
        collection: this.#collection,
        database,
        operations: this.#options.operations,
        include_vector: this.#options.includeVector,
        before_images: this.#options.beforeImages,
        resume_after: this.#sentToken,
        heartbeat_ms: HEARTBEAT_MS,
      };
      if (this.#sentToken === undefined) request.after = this.#options.startAfter;
      this.#answerTimer = setTimeout(() => {
        connection.close(new errors.ConnectionError(`${connection.address} did not respond to a subscription`));
      }, this.#settings.connectTimeoutMS);
      connection.send(
        {
          lasts: true,
          answer: (_, type, value) => this.#heard(connection, type, value),
          lost: (error) => this.#lost(connection, error),
        },
        Type.SUBSCRIBE_CHANGES,
        0,
        (encoder) => writeRequest(encoder, request, this.#selection),
      );
    } catch (error) {
      this.#lost(connection, error);
    }
  }

  #heard(connection, type, value) {
    if (this.isClosed || connection !== this.#connection) return;
    if (type === Type.CHANGE_EVENT) return this.#event(value);
    if (type === Type.SUCCESS) return this.#subscribed(connection, value);
    if (type !== Type.ERROR) {
      return this.#fail(new errors.ProtocolError(`A change stream received an unexpected frame of type 0x${type.toString(16)}`));
    }
    const error = errors.errorFromAnswer(value);
    this.#lost(connection, error);
  }

  #subscribed(connection, value) {
    clearTimeout(this.#answerTimer);
    clearTimeout(this.#openTimer);
    this.#state = 'open';
    this.#askedCluster = null;
    this.#attempt = 0;
    this.#historyLost = null;
    this.#asked.clear();
    if (this.#sentToken === undefined && value.resume_token instanceof Uint8Array) {
      this.#token = this.#sentToken = value.resume_token;
    }
    this.#watchdog = setInterval(() => this.#checkSilence(connection), WATCH_MS);
    this.#watchdog.unref();
    this.#settleReady.resolve();
  }

  #checkSilence(connection) {
    const now = performance.now();
    const silenceMS = Math.round(now - connection.lastHeard);
    if (this.#isPaused || silenceMS < PROBE_MS) return;
    const leave = () => connection.close(new errors.ConnectionError(`${connection.address} has been silent for ${silenceMS} ms`));
    if (silenceMS > SILENCE_MS) return leave();
    const { topology } = this.#dispatcher();
    if (topology.hosts.size < 2) return;
    if (this.#probedAt < connection.lastHeard) {
      this.#probedAt = now;
      connection.send({ answer() {}, lost() {} }, Type.PING, 0, (encoder) => encoder.writeMapHeader(0));
      return;
    }
    topology.seek();
    const other = topology.choose({ isWrite: false, needsPrimary: false, readPreference: this.#options.readPreference });
    if (other !== null && other.target !== connection.target && now - this.#probedAt >= UNANSWERED_MS) leave();
  }

  #event({ resume_token: resumeToken, subscription, epoch, lsn, ...event }) {
    if (!(resumeToken instanceof Uint8Array)) return this.#fail(new errors.ProtocolError('A change event has no resume_token'));
    this.#sentToken = resumeToken;
    if (event.operationType === 'heartbeat') {
      if (this.#events.length > 0) return;
      this.#token = resumeToken;
      this.#consumer?.follow(resumeToken);
      return;
    }
    // The node sends `ready` without `ns`, which the type of an event promises.
    if (event.operationType === 'ready') event.ns = { db: this.#database, coll: this.#collection };
    this.#events.push({ ...event, position: [epoch, lsn], resumeToken });
    if (this.#waiters.length > 0) this.#waiters.shift().resolve(this.#take());
    if (this.#events.length >= BUFFER_HIGH && !this.#isPaused) {
      this.#isPaused = true;
      this.#connection.socket.pause();
    }
  }

  // The end of a subscription and of the stream

  /** Continues on another connection after the last received event. Buffered events are kept. */
  #lost(connection, error) {
    if (this.isClosed || connection !== this.#connection) return;
    if (error.code === 'MOVED' && connection !== null && !this.#follow(error)) return this.#fail(error);
    if (error.code === 'HISTORY_LOST') this.#historyLost = error;
    if (this.#historyLost !== null && connection !== null && !(error instanceof errors.ClosedError)) {
      const target = this.#dispatcher().topology.otherThan(this.#asked.add(connection.address));
      if (target === null) return this.#fail(this.#historyLost);
      this.#release(error);
      return this.#connect(target);
    }
    if (final.has(error.code) || error instanceof errors.ClosedError) return this.#fail(error);
    if (this.#state === 'starting' && error instanceof errors.ServerSelectionError) return this.#fail(error);
    this.#lastError = error;
    this.#wasStale = error.details?.reason === 'stale';
    if (this.#attempt === 0) this.#lostAt = performance.now();
    if (performance.now() - this.#lostAt > this.#options.resumeTimeoutMS) return this.#fail(error);
    this.#release(error);
    this.#retryTimer = setTimeout(() => this.#connect(), backOff(this.#attempt++, 1_000));
  }

  /** Directs the next subscription to the cluster that MOVED names. Returns whether it can. */
  #follow(error) {
    this.#cluster = this.#sender.open().follow(error, this.#askedCluster);
    this.#historyLost = null;
    this.#asked.clear();
    const { resume_token: token } = error.details;
    if (token instanceof Uint8Array) {
      this.#sentToken = token;
      if (this.#events.length === 0) this.#token = token;
    }
    return this.#cluster !== null;
  }

  #timeOut(timeoutMS) {
    // The redirects went in a circle.
    if (this.#attempt > 1 && this.#lastError?.code === 'MOVED') return this.#fail(this.#lastError);
    const cause = this.#lastError ?? this.#cluster?.topology.describe().find(({ error }) => error !== null)?.error;
    const reason = cause === undefined ? '' : `: ${cause.message}`;
    this.#fail(new errors.TimeoutError(`The change stream was not opened within ${timeoutMS} ms${reason}`, { cause }));
  }

  #end(error) {
    clearTimeout(this.#openTimer);
    this.#settleReady.reject(error);
    this.#options.signal?.removeEventListener('abort', this.#onAbort);
    this.#release(error);
    this.#onEnd(this);
  }

  #release(error) {
    clearTimeout(this.#retryTimer);
    clearTimeout(this.#answerTimer);
    clearInterval(this.#watchdog);
    const connection = this.#connection;
    this.#connection = null;
    this.#isPaused = false;
    connection?.close(error);
  }

  #fail(error) {
    if (this.isClosed) return;
    this.#state = 'failed';
    this.#error = error;
    this.#end(error);
    for (const waiter of this.#waiters.splice(0)) waiter.reject(error);
  }
}

/**
 * The options that select events, as names and encoded values.
 * @param {object} options @param {boolean} ignoreUndefined @returns {[string, Buffer][]}
 */
function encodeSelection({ filters, eventFilters, projection, live }, ignoreUndefined) {
  if (filters !== undefined) checkFilter(filters, ignoreUndefined);
  if (eventFilters !== undefined) checkFilter(eventFilters, ignoreUndefined, 'The option eventFilters');
  return encodeEntries({ filters, event_filters: eventFilters, projection: projection ?? undefined, live: live || undefined });
}

/** @param {object} fields @returns {[string, Buffer][]} */
function encodeEntries(fields) {
  return Object.entries(fields).filter(([, value]) => value !== undefined).map(([name, value]) => [name, encode(value)]);
}

/** @param {object} encoder @param {object} request @param {[string, Buffer][]} selection */
function writeRequest(encoder, request, selection) {
  const entries = [...encodeEntries(request), ...selection];
  encoder.writeMapHeader(entries.length);
  for (const [name, bytes] of entries) {
    encoder.writeString(name);
    encoder.reserve(bytes.length);
    encoder.position += bytes.copy(encoder.buffer, encoder.position);
  }
}

limitArguments(ChangeStream, { throwing: { 0: 'tryNext' }, rejecting: { 0: 'ready next ack close' } });

if (Symbol.asyncDispose) {
  ChangeStream.prototype[Symbol.asyncDispose] = function dispose() {
    return this.close();
  };
}

module.exports = { ChangeStream };
