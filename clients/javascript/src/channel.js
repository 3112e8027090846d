'use strict';

/**
 * The writer of an ingest channel ("Ingest channels" in clients/conformance/README.md).
 *
 * Items are encoded at once and belong to the open record. `advance` moves them to the batch, so a
 * batch holds only whole records.
 */

const { Encoder } = require('./msgpack/encoder');
const { toOperation } = require('./batch');
const { ChannelWindow } = require('./channelwindow');
const { checkMap, checkKey, checkName, checkText } = require('./names');
const { limitArguments } = require('./arguments');
const { none, noOptions, checkOptions } = require('./request');
const { ClosedError, TooLargeError, ValidationError } = require('./errors');

/** The default and the least value of each numeric option. */
const LIMITS = { batchSize: [1000, 1], batchBytes: [1 << 20, 1], flushMS: [20, 0], inFlight: [4, 1] };
const CHANNEL_OPTIONS = [...Object.keys(LIMITS), 'deadLetters'];
const ITEMS_MAX = 100_000;
const OFFSET_BYTES_MAX = 4096;
const LONE_SURROGATE = /\p{Surrogate}/u;
/** The part of a frame that is kept for the offset and the other fields of a batch. */
const ENVELOPE_BYTES = 8192;
/** The most that a record adds to `record_sizes`. */
const SIZE_BYTES = 5;
/** Followed by a document, this is the operation that inserts it. */
const INSERT = Buffer.from('\x82\xa2op\xa6create\xa4data', 'latin1');

/** Checks the options before the channel is opened, which would fence its owner. */
function channelSettings(options) {
  const { deadLetters, ignoreUndefined } = options;
  const settings = { deadLetters, ignoreUndefined: ignoreUndefined === true };
  if (deadLetters !== undefined) checkName(deadLetters, 'deadLetters');
  for (const [field, [usual, least]] of Object.entries(LIMITS)) {
    const value = settings[field] = options[field] ?? usual;
    if (!Number.isInteger(value) || value < least || value >= 2 ** 31) {
      throw new ValidationError(`${field} must be an integer from ${least} to 2^31 - 1`, { details: { field } });
    }
  }
  return settings;
}

/** Returns the fields of a batch as arrays of encoded elements; undefined for an empty one. */
function fieldsOf(items) {
  const writes = items.filter(({ kind }) => kind !== 'rejected');
  const rejected = items.filter(({ kind }) => kind === 'rejected').map(({ bytes }) => bytes);
  const isMixed = writes.some(({ kind }) => kind === 'operation');
  const encoded = writes.map(({ kind, bytes }) => (isMixed && kind === 'document' ? Buffer.concat([INSERT, bytes]) : bytes));
  return {
    [isMixed ? 'operations' : 'documents']: encoded.length > 0 ? encoded : undefined,
    rejected: rejected.length > 0 ? rejected : undefined,
  };
}

class ChannelWriter {
  #window;
  #settings;
  #bytesMax;
  #encoder = new Encoder(4096);
  #record = [];
  #recordBytes = 0;
  #batch = [];
  #batchBytes = 0;
  /** The items of the batch, where a record without items counts as one. */
  #batchSize = 0;
  #batchOffset = null;
  /** With dead letters: the number of writes of each record of the batch that has any. */
  #recordSizes = [];
  #timer = null;
  #isClosed = false;

  /**
   * @param {(batch: object, signal: AbortSignal) => Promise<object>} send sends CHANNEL_WRITE
   * @param {object} opened the response to OPEN_CHANNEL
   * @param {number} frameBytes the node's `max_frame`
   * @param {object} settings of `channelSettings`
   */
  constructor(send, opened, frameBytes, settings) {
    this.#window = new ChannelWindow(send, opened, settings.inFlight);
    this.#settings = settings;
    this.#bytesMax = Math.max(frameBytes - ENVELOPE_BYTES, frameBytes >> 1);
  }

  /** The last acknowledged offset, or null if the channel has none. */
  get offset() {
    return this.#window.committed.source_offset;
  }

  get written() {
    return this.#window.committed.written;
  }

  get rejected() {
    return this.#window.committed.rejected;
  }

  insert(document, options = none) {
    checkOptions(options, noOptions, ['collection']);
    checkMap(document, 'A document');
    if (options.collection === undefined) this.#add('document', document);
    else this.#addOperation({ op: 'create', data: document, ...options });
  }

  put(document, options = none) {
    checkOptions(options, noOptions, ['collection']);
    this.#addOperation({ op: 'put', data: checkMap(document, 'A document'), ...options });
  }

  update(key, updates, options = none) {
    checkOptions(options, noOptions, ['collection', 'upsert', 'filters', 'ifMatch']);
    this.#addOperation({ op: 'update', key: { _id: checkKey(key) }, updates, ...options });
  }

  delete(key, options = none) {
    checkOptions(options, noOptions, ['collection', 'filters', 'ifMatch']);
    this.#addOperation({ op: 'delete', key: { _id: checkKey(key) }, ...options });
  }

  /** Adds a dead letter for a record that cannot be turned into a write. */
  reject(record, reason) {
    if (this.#settings.deadLetters === undefined) throw new ValidationError('reject needs a channel with the option deadLetters');
    this.#add('rejected', { record: record ?? null, error: checkText(reason, 'reason') });
  }

  /**
   * Ends a record: all items so far come from the source up to `offset`.
   * @param {string} offset @returns {Promise<void>} resolves when there is room for another record
   */
  advance(offset) {
    this.#checkOpen();
    if (typeof offset !== 'string' || Buffer.byteLength(offset) > OFFSET_BYTES_MAX || LONE_SURROGATE.test(offset)) {
      throw new ValidationError(`An offset must be a valid string of at most ${OFFSET_BYTES_MAX} bytes`, {
        details: { field: 'offset' },
      });
    }
    const { batchSize, batchBytes, flushMS, deadLetters } = this.#settings;
    const bytesMax = Math.min(batchBytes, this.#bytesMax);
    const bytes = this.#batchBytes + this.#recordBytes + SIZE_BYTES * this.#recordSizes.length;
    if (bytes > bytesMax || this.#batchSize + this.#record.length > ITEMS_MAX) this.#cut();
    let writeCount = 0;
    for (const item of this.#record) {
      this.#batch.push(item);
      if (item.kind !== 'rejected') writeCount++;
    }
    if (deadLetters !== undefined && writeCount > 0) this.#recordSizes.push(writeCount);
    this.#batchSize += this.#record.length || 1;
    this.#batchBytes += this.#recordBytes;
    this.#batchOffset = offset;
    this.#record = [];
    this.#recordBytes = 0;
    if (this.#batchSize >= batchSize || this.#batchBytes >= bytesMax) this.#cut();
    else this.#timer ??= setTimeout(() => this.#cut(), flushMS);
    return this.#window.room();
  }

  /** Commits everything up to the last `advance`. */
  async flush() {
    this.#cut();
    await this.#window.drain();
  }

  /** Flushes and ends the writer. Rejects if items follow the last `advance`. */
  async close() {
    this.#isClosed = true;
    const count = this.#record.splice(0).length;
    await this.flush();
    if (count > 0) throw new ValidationError(`${count} items were not written, because no advance() followed them`);
  }

  #checkOpen() {
    this.#window.check();
    if (this.#isClosed) throw new ClosedError('The channel writer is closed');
  }

  #addOperation(operation) {
    if (operation.collection !== undefined) checkName(operation.collection);
    this.#add('operation', toOperation(operation, this.#settings.ignoreUndefined));
  }

  #add(kind, value) {
    this.#checkOpen();
    // The encoder is taken, because a getter or `toJSON` may add another item.
    const encoder = this.#encoder ?? new Encoder(4096);
    this.#encoder = null;
    encoder.reset();
    encoder.writeValue(value, kind === 'document' ? 3 : 2);
    this.#encoder = encoder;
    const recordBytes = this.#recordBytes + INSERT.length + encoder.position;
    if (recordBytes > this.#bytesMax || this.#record.length >= ITEMS_MAX) {
      throw new TooLargeError(`The items between two calls of advance() exceed ${this.#bytesMax} bytes or ${ITEMS_MAX} items`);
    }
    this.#record.push({ kind, bytes: encoder.copy() });
    this.#recordBytes = recordBytes;
  }

  #cut() {
    clearTimeout(this.#timer);
    this.#timer = null;
    if (this.#batchSize === 0) return;
    const recordSizes = this.#recordSizes.some((size) => size > 1) ? this.#recordSizes : undefined;
    this.#window.push({ ...fieldsOf(this.#batch), recordSizes, offset: this.#batchOffset });
    this.#recordSizes = [];
    this.#batch = [];
    this.#batchSize = this.#batchBytes = 0;
  }
}

limitArguments(ChannelWriter, {
  throwing: { 1: 'advance', 2: 'insert put delete reject', 3: 'update' },
  rejecting: { 0: 'flush close' },
});

if (Symbol.asyncDispose) {
  ChannelWriter.prototype[Symbol.asyncDispose] = function dispose() {
    return this.close();
  };
}

module.exports = { ChannelWriter, CHANNEL_OPTIONS, channelSettings };
