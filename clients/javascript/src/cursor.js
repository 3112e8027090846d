'use strict';

/**
 * The documents of a query, one by one, with limited memory: the node sends at most two chunks in advance, and one more for
 * each chunk that was read. The query is sent when the first document is requested. `close` ends the query on the node, as does
 * `break` in a loop.
 *
 * The node ends a stream that gets no credit for a minute (`stream-timeout`). If reading a chunk takes longer, the node may send
 * the next one early: then more than two chunks are in memory.
 *
 * The time limit applies only while a document is awaited: each step can take the whole `timeoutMS`.
 */

const { CancelledError, ValidationError } = require('./errors');
const { limitArguments } = require('./arguments');
const { withDirection } = require('./sort');
const { none, noOptions, checkOptions } = require('./request');

const CHUNKS_AHEAD = 2;
/** With this many chunks more than the node was allowed to send, reading from the socket stops. */
const CHUNKS_EXCESS_MAX = 6;
/** While documents are read, the node gets credit at least this often. A third of the default of `stream-timeout`. */
const CREDIT_MS = 20_000;

class Cursor {
  #begin;
  #timeoutMS;
  #overrides = {};
  #operation = null;
  #chunks = [];
  #index = 0;
  #waiters = [];
  #state = 'new';
  #error = null;
  #connection = null;
  #stream = 0;
  /** The chunks that the node was allowed to send and that were not read to their end. */
  #allowed = CHUNKS_AHEAD;
  #creditedAt = 0;
  /** The functions of `map`, in order. */
  #transforms = [];

  /**
   * @param {(overrides: object, stream: object, resolve: Function, reject: Function) => object} begin
   * @param {{timeoutMS: number, attempt?: object | null}} options
   */
  constructor(begin, { timeoutMS, attempt }) {
    this.#begin = begin;
    this.#timeoutMS = timeoutMS;
    attempt?.adopt((error) => this.#invalidate(error));
  }

  /** Makes every read fail, because the transaction has ended. Returns whether a read was waiting. */
  #invalidate(error) {
    const waiters = this.#waiters.splice(0);
    this.close();
    this.#state = 'failed';
    this.#error = error;
    for (const waiter of waiters) waiter.reject(error);
    return waiters.length > 0;
  }

  // Options, before the first document

  sort(sort, direction) {
    return this.#set('sort', withDirection(sort, direction));
  }

  hint(hint) {
    return this.#set('hint', hint);
  }

  limit(limit) {
    return this.#set('limit', limit);
  }

  skip(skip) {
    return this.#set('skip', skip);
  }

  project(projection) {
    return this.#set('projection', projection);
  }

  collation(collation) {
    return this.#set('collation', collation);
  }

  batchSize(batchSize) {
    return this.#set('batchSize', batchSize);
  }

  /** Makes this cursor return `transform(document)` in place of each document. @param {Function} transform */
  map(transform) {
    if (typeof transform !== 'function') throw new ValidationError('map takes a function');
    if (this.#state !== 'new') throw new ValidationError('map cannot be called after the cursor has started');
    this.#transforms.push(transform);
    return this;
  }

  #set(name, value) {
    if (this.#state !== 'new') throw new ValidationError(`${name} cannot be called after the cursor has started`);
    this.#overrides[name] = value;
    return this;
  }

  // Reading

  /** The next document, or null at the end. */
  next() {
    if (this.#transforms.length === 0) return this.#read();
    return this.#read().then((document) => (document === null ? null : this.#transformed(document)));
  }

  /** Whether there is another document. It waits for one, and leaves it for `next`. */
  async hasNext() {
    return this.#chunks.length > 0 || await this.#wait(true) !== null;
  }

  /** Calls and awaits `visit` for each document, until it returns false. Then closes the cursor. @param {Function} visit */
  async forEach(visit) {
    if (typeof visit !== 'function') throw new ValidationError('forEach takes a function');
    for await (const document of this) {
      if (await visit(document) === false) break;
    }
  }

  #transformed(document) {
    try {
      return this.#transforms.reduce((value, transform) => transform(value), document);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  #read() {
    const document = this.#taken();
    return document === undefined ? this.#wait(false) : Promise.resolve(document);
  }

  /** Resolves to the next document that arrives, or to null at the end. @param {boolean} peeks leaves it in its chunk */
  #wait(peeks) {
    if (this.#state === 'ended' || this.#state === 'closed') return Promise.resolve(null);
    if (this.#state === 'failed') return Promise.reject(this.#error);
    return new Promise((resolve, reject) => {
      this.#waiters.push({ resolve, reject, peeks });
      if (this.#state === 'new') this.#start();
      else this.#watch();
    });
  }

  /** All remaining documents. With a `limit`, it fails if there are more. */
  async toArray(options = none) {
    checkOptions(options, noOptions, ['limit']);
    const { limit = Infinity } = options;
    const documents = [];
    for await (const document of this) {
      if (documents.length >= limit) throw new ValidationError(`The result has more than ${limit} documents`);
      documents.push(document);
    }
    return documents;
  }

  /** Ends the query and drops the remaining documents. Can be called at any time. */
  async close() {
    if (this.#state === 'new' || this.#state === 'open') {
      this.#state = 'closed';
      if (this.#operation !== null) this.#operation.dispatcher.giveUp(this.#operation, new CancelledError('The cursor was closed'));
    }
    this.#chunks = [];
    this.#connection?.setFull(this, false);
    this.#connection = null;
    for (const waiter of this.#waiters.splice(0)) waiter.resolve(null);
  }

  get isClosed() {
    return this.#state === 'closed' || this.#state === 'failed' || (this.#state === 'ended' && this.#chunks.length === 0);
  }

  [Symbol.asyncIterator]() {
    const step = (document) => {
      if (document === null) return { value: undefined, done: true };
      return { value: this.#transforms.length === 0 ? document : this.#transformed(document), done: false };
    };
    return {
      next: () => this.#read().then(step),
      return: async (value) => {
        await this.close();
        return { value, done: true };
      },
      [Symbol.asyncIterator]() {
        return this;
      },
    };
  }

  #taken() {
    const chunk = this.#chunks[0];
    if (chunk === undefined) return undefined;
    const document = chunk[this.#index++];
    if (this.#index === chunk.length) {
      this.#chunks.shift();
      this.#index = 0;
      this.#allowed--;
    }
    if (this.#state === 'open') this.#credit();
    if (this.#index === 0 && !this.#isFull) this.#connection?.setFull(this, false);
    return document;
  }

  get #isFull() {
    return this.#chunks.length >= this.#allowed + CHUNKS_EXCESS_MAX;
  }

  #credit() {
    const now = performance.now();
    const isLate = now - this.#creditedAt >= CREDIT_MS;
    if (this.#connection === null || (this.#allowed >= CHUNKS_AHEAD && !isLate)) return;
    this.#allowed++;
    this.#creditedAt = now;
    this.#connection.credit(this.#stream, 1);
    // A program that works on each document without waiting for anything leaves no turn for the planned sending.
    if (isLate) this.#connection.flushNow();
  }

  #start() {
    this.#state = 'open';
    const stream = {
      start: (connection, id) => {
        this.#connection = connection;
        this.#stream = id;
        this.#creditedAt = performance.now();
        this.#watch();
      },
      chunk: (documents) => this.#arrived(documents),
      whole: (documents) => {
        this.#state = 'ended';
        this.#arrived(Array.isArray(documents) ? documents : []);
      },
      end: () => {
        if (this.#state === 'open') this.#state = 'ended';
        // This stream receives no more frames, so it must not stop the connection from reading, even if its documents are read
        // slowly.
        this.#connection?.setFull(this, false);
        this.#serve();
      },
    };
    const failed = (error) => {
      if (this.#state !== 'open') return;
      this.#state = 'failed';
      // Some documents were already returned, and the rest of the same snapshot is not available on another connection.
      this.#error = error;
      this.#connection?.setFull(this, false);
      for (const waiter of this.#waiters.splice(0)) waiter.reject(error);
    };
    try {
      this.#operation = this.#begin(this.#overrides, stream, () => {}, failed);
    } catch (error) {
      failed(error);
    }
  }

  #arrived(documents) {
    if (documents.length > 0) {
      this.#chunks.push(documents);
      if (this.#isFull) this.#connection?.setFull(this, true);
    } else if (this.#state === 'open') {
      this.#allowed--;
      this.#credit();
    }
    this.#serve();
  }

  #serve() {
    while (this.#waiters.length > 0) {
      const document = this.#waiters[0].peeks ? this.#chunks[0]?.[this.#index] : this.#taken();
      if (document !== undefined) this.#waiters.shift().resolve(document);
      else if (this.#state === 'ended') this.#waiters.shift().resolve(null);
      else break;
    }
    this.#watch();
  }

  /** The time limit applies only while a document is awaited. */
  #watch() {
    const operation = this.#operation;
    if (operation === null || operation.isSettled) return;
    operation.deadline = this.#waiters.length > 0 && this.#timeoutMS > 0 ? performance.now() + this.#timeoutMS : 0;
    if (operation.deadline !== 0) operation.dispatcher.deadlines.watch(operation.deadline);
  }
}

limitArguments(Cursor, {
  throwing: { 1: 'hint limit skip project collation batchSize map', 2: 'sort' },
  rejecting: { 0: 'next hasNext close', 1: 'forEach toArray' },
});

if (Symbol.asyncDispose) {
  Cursor.prototype[Symbol.asyncDispose] = function dispose() {
    return this.close();
  };
}

module.exports = { Cursor };
