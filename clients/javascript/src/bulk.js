'use strict';

/**
 * Writes many items in batches. A batch is sent when it has enough items or bytes, or when its first item has waited for
 * `flushMS`.
 *
 * `add` returns a promise that resolves when there is room for another item, so a loop that awaits it uses limited memory.
 * Items are encoded at once, so later changes to a document have no effect. Items are numbered from `startAt`. All items before
 * `checkpoint` are acknowledged, so an interrupted import can continue there. Every failed item is passed to `onError`, and
 * `flush` and `close` throw a `BulkWriteError`.
 *
 * Batches in flight can overtake each other, on the node and by retries. Two of them therefore never
 * share a key, and none is sent after one with an unknown outcome, which may still be applied.
 */

const { Encoder } = require('./msgpack/encoder');
const { toOperation, failureOf, failuresOf, partialFailure } = require('./batch');
const { KeySet } = require('./keyset');
const { checkMap, checkKey } = require('./names');
const { inapplicable, limitArguments } = require('./arguments');
const { none, noOptions, checkOptions } = require('./request');
const { NexaError, OverloadedError, ClosedError, ValidationError } = require('./errors');

const defaults = { batchSize: 1000, batchBytes: 1 << 20, flushMS: 20, concurrency: 2, ordered: false, startAt: 0 };
const BULK_OPTIONS = [...Object.keys(defaults), 'onError'];
/** The number of errors kept for the `BulkWriteError`. Further errors are only counted and passed to `onError`. */
const ERRORS_KEPT = 1000;
const OVERLOAD_ATTEMPTS = 10;
const NOT_TRIED = Object.freeze(new NexaError('The writer has stopped at an earlier failure', { code: 'NOT_TRIED' }));

/** Repeats `send` with growing pauses while the node is overloaded, which means that it has written nothing. */
async function whileOverloaded(send) {
  for (let attempt = 1;; attempt++) {
    try {
      return await send();
    } catch (error) {
      if (!(error instanceof OverloadedError) || attempt >= OVERLOAD_ATTEMPTS) throw error;
    }
    await new Promise((resolve) => {
      setTimeout(resolve, (0.5 + Math.random()) * Math.min(2_000, 50 * 2 ** attempt));
    });
  }
}

class BulkWriter {
  #send;
  #options;
  #encoder = new Encoder(4096);
  #batch = [];
  #batchKeys = new KeySet();
  #batchBytes = 0;
  #timer = null;
  #queue = [];
  /** The keys of each batch in flight. */
  #running = new Set();
  #room = [];
  #idle = [];
  #next;
  #settled = new Set();
  #checkpoint;
  #acknowledged = 0;
  #failed = 0;
  #errors = [];
  #closed = false;
  #hasStopped = false;

  /**
   * @param {(items: Buffer[], ordered: boolean) => Promise<object>} send writes one batch
   * @param {object} options see `defaults`, and `onError(error, item)`
   */
  constructor(send, options) {
    this.#send = send;
    this.#options = { ...defaults, ...options };
    const { batchSize, batchBytes, concurrency, startAt } = this.#options;
    for (
      const [name, value, least] of [['batchSize', batchSize, 1], ['batchBytes', batchBytes, 1], ['concurrency', concurrency, 1], [
        'startAt',
        startAt,
        0,
      ]]
    ) {
      if (!Number.isSafeInteger(value) || value < least) throw new ValidationError(`${name} must be an integer from ${least}`);
    }
    if (options.ordered && options.concurrency > 1) throw inapplicable('concurrency', 'bulk', 'the writer is ordered');
    if (this.#options.ordered) this.#options.concurrency = 1;
    this.#next = this.#checkpoint = startAt;
  }

  /** All items before this number are acknowledged. */
  get checkpoint() {
    return this.#checkpoint;
  }

  get result() {
    return { acknowledged: this.#acknowledged, failed: this.#failed, checkpoint: this.#checkpoint, errors: [...this.#errors] };
  }

  /** Adds a new document. It fails if a document with its key exists. */
  insert(document) {
    return this.add({ op: 'create', data: checkMap(document, 'A document') });
  }

  /** Adds a document, or replaces the document with the same key. */
  put(document) {
    return this.add({ op: 'put', data: checkMap(document, 'A document') });
  }

  update(key, updates, options = none) {
    checkOptions(options, noOptions, ['upsert', 'filters', 'ifMatch']);
    return this.add({ op: 'update', key: { _id: checkKey(key) }, updates, ...options });
  }

  delete(key, options = none) {
    checkOptions(options, noOptions, ['filters', 'ifMatch']);
    return this.add({ op: 'delete', key: { _id: checkKey(key) }, ...options });
  }

  /** Adds any operation of BATCH_WRITE. @returns {Promise<void>} resolves when there is room for another */
  add(operation) {
    if (this.#closed) throw new ClosedError('The bulk writer is closed');
    const checked = toOperation(operation, this.#options.ignoreUndefined);
    // The encoder is taken, because a getter or `toJSON` may add another item.
    const encoder = this.#encoder ?? new Encoder(4096);
    this.#encoder = null;
    encoder.reset();
    encoder.writeValue(checked, 2);
    const bytes = encoder.copy();
    this.#encoder = encoder;
    if (this.#batchBytes + bytes.length > this.#options.batchBytes) this.#dispatch();
    this.#batch.push({ number: this.#next++, bytes });
    this.#batchKeys.add(checked);
    this.#batchBytes += bytes.length;
    if (this.#batch.length >= this.#options.batchSize) this.#dispatch();
    else if (this.#timer === null) this.#timer = setTimeout(() => this.#dispatch(), this.#options.flushMS);
    if (this.#queue.length < this.#options.concurrency) return Promise.resolve();
    return new Promise((resolve) => {
      this.#room.push(resolve);
    });
  }

  /** Sends all items and waits for their responses. Rejects with a `BulkWriteError` if items failed since the last call. */
  async flush() {
    this.#dispatch();
    while (this.#running.size > 0 || this.#queue.length > 0) {
      await new Promise((resolve) => {
        this.#idle.push(resolve);
      });
    }
    const { result } = this;
    if (this.#errors.length === 0) return result;
    throw partialFailure(this.#errors.splice(0), result, result.acknowledged > 0);
  }

  /** Calls `flush`; after this, no items can be added. */
  async close() {
    this.#closed = true;
    return this.flush();
  }

  /** Sends no more batches, and resolves when those in flight are answered. */
  async abandon() {
    this.#closed = true;
    clearTimeout(this.#timer);
    this.#batch = [];
    this.#queue = [];
    while (this.#running.size > 0) {
      await new Promise((resolve) => {
        this.#idle.push(resolve);
      });
    }
    return this.result;
  }

  #dispatch() {
    clearTimeout(this.#timer);
    this.#timer = null;
    if (this.#batch.length === 0) return;
    this.#queue.push({ items: this.#batch, keys: this.#batchKeys });
    this.#batch = [];
    this.#batchKeys = new KeySet();
    this.#batchBytes = 0;
    this.#pump();
  }

  #pump() {
    while (this.#running.size < this.#options.concurrency && this.#queue.length > 0) {
      const { items, keys } = this.#queue[0];
      if ([...this.#running].some((other) => other.overlaps(keys))) return;
      this.#queue.shift();
      this.#running.add(keys);
      this.#write(items).then(() => {
        this.#running.delete(keys);
        this.#pump();
        if (this.#queue.length < this.#options.concurrency) { for (const resolve of this.#room.splice(0)) resolve(); }
        if (this.#running.size === 0 && this.#queue.length === 0) { for (const resolve of this.#idle.splice(0)) resolve(); }
      });
    }
  }

  /** Sends one batch and records the result of each item; never rejects. */
  async #write(batch) {
    if (this.#hasStopped) return batch.forEach(({ number }) => this.#fail(number, NOT_TRIED));
    const { ordered } = this.#options;
    let failures;
    try {
      const answer = await whileOverloaded(() => this.#send(batch.map(({ bytes }) => bytes), ordered));
      failures = new Map(failuresOf(answer).map(({ index, cause }) => [index, cause]));
    } catch (error) {
      this.#hasStopped ||= ordered || error.outcome === 'unknown';
      return batch.forEach(({ number }) => this.#fail(number, error));
    }
    batch.forEach(({ number }, index) => {
      const error = failures.get(index) ?? (ordered && this.#hasStopped ? NOT_TRIED : null);
      if (error === null) return this.#settle(number);
      this.#hasStopped ||= ordered;
      this.#fail(number, error);
    });
  }

  #fail(number, error) {
    const failure = failureOf(number, error);
    this.#failed++;
    if (this.#errors.length < ERRORS_KEPT) this.#errors.push(failure);
    this.#tell(failure);
  }

  #tell(error) {
    try {
      this.#options.onError?.(error);
    } catch (thrown) {
      // An error thrown by `onError` is reported with the errors of the items.
      if (this.#errors.length < ERRORS_KEPT) {
        this.#errors.push({ index: error.index, code: 'LISTENER', message: String(thrown), outcome: 'none', cause: thrown });
      }
    }
  }

  /** Counts an acknowledged item, and moves the checkpoint past all consecutive ones. */
  #settle(number) {
    this.#acknowledged++;
    if (number !== this.#checkpoint) {
      this.#settled.add(number);
      return;
    }
    this.#checkpoint++;
    while (this.#settled.delete(this.#checkpoint)) this.#checkpoint++;
  }
}

limitArguments(BulkWriter, {
  throwing: { 1: 'insert put add', 2: 'delete', 3: 'update' },
  rejecting: { 0: 'flush close abandon' },
});

if (Symbol.asyncDispose) {
  BulkWriter.prototype[Symbol.asyncDispose] = async function dispose() {
    await this.close();
  };
}

module.exports = { BulkWriter, BULK_OPTIONS, whileOverloaded };
