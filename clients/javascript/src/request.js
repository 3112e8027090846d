'use strict';

/**
 * Builds the payload of a request: the entries of a map, which are encoded once during the call. So later changes to the
 * arguments have no effect, also if the request waits or is sent again. The number of entries is stored separately, because
 * some are added when the request is sent.
 */

const { Encoder } = require('./msgpack/encoder');
const { ValidationError, TimeoutError } = require('./errors');
const { checkFilter } = require('./filter');
const { suggestion } = require('./spelling');
const { BUILDERS } = require('./wire/builders');

const SLAB_BYTES = 32 << 10;

class RequestWriter {
  constructor() {
    this.encoder = new Encoder(1024);
    this.isBusy = false;
    this.count = 0;
    this.ignoreUndefined = false;
    this.slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
    this.slabUsed = 0;
    this.builders = Array(0x80).fill(null);
  }

  /** The builder for a type of request, which writes to this writer. */
  builder(type) {
    return this.builders[type] ??= new BUILDERS[type](this);
  }

  /**
   * Returns the writer for a new request, whose `isBusy` the caller has to reset. It is another one
   * if a getter or `toJSON` makes a request while this one is encoding.
   */
  start(ignoreUndefined = false) {
    if (this.isBusy) return new RequestWriter().start(ignoreUndefined);
    this.isBusy = true;
    this.ignoreUndefined = ignoreUndefined;
    this.encoder.reset();
    this.count = 0;
    return this;
  }

  /** Adds an entry with text. An error about the text names the entry. */
  text(name, text) {
    this.count++;
    this.encoder.writeString(name);
    try {
      this.encoder.writeString(text);
    } catch (cause) {
      throw new ValidationError(`The ${name} cannot be sent: ${cause.message}`, { cause, details: { field: name } });
    }
    return this;
  }

  /** Adds the key of a document, unless it is undefined. */
  key(name, key) {
    return typeof key === 'string' ? this.text(name, key) : this.value(name, key);
  }

  /** Adds an entry, unless its value is undefined. */
  value(name, value) {
    if (value === undefined) return this;
    this.count++;
    this.encoder.writeString(name);
    this.encoder.writeValue(value, 1);
    return this;
  }

  /** Adds the entry `filters`, after checking that encoding loses none of its conditions. */
  filter(filter) {
    return this.value('filters', checkFilter(filter, this.ignoreUndefined));
  }

  /** Adds a list of encoded elements. @param {Buffer[]} elements */
  encodedList(name, elements) {
    const { encoder } = this;
    this.count++;
    encoder.writeString(name);
    encoder.writeArrayHeader(elements.length);
    for (const element of elements) {
      encoder.reserve(element.length);
      element.copy(encoder.buffer, encoder.position);
      encoder.position += element.length;
    }
    return this;
  }

  /**
   * Passes the entries to their operation. They stay unchanged until it settles: small payloads are stored one after the other
   * in a shared buffer.
   */
  finish(operation) {
    const { buffer, position } = this.encoder;
    operation.entryCount = this.count;
    if (position > SLAB_BYTES >> 3) {
      operation.body = Buffer.from(buffer.subarray(0, position));
      operation.bodyEnd = position;
      return;
    }
    if (this.slabUsed + position > SLAB_BYTES) {
      this.slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
      this.slabUsed = 0;
    }
    copyBytes(buffer, 0, position, this.slab, this.slabUsed);
    operation.body = this.slab;
    operation.bodyStart = this.slabUsed;
    operation.bodyEnd = this.slabUsed += position;
  }
}

/** Same as `Buffer.copy`, but faster for few bytes. */
function copyBytes(source, start, end, target, at) {
  if (end - start > 96) {
    source.copy(target, at, start, end);
    return;
  }
  for (let i = start; i < end; i++) target[at++] = source[i];
}

const none = Object.freeze({});
const noOptions = new Set();
const callOptions = ['timeoutMS', 'signal', 'database', 'ignoreUndefined', 'traceparent'];
const readOptions = new Set([...callOptions, 'readPreference', 'readConcern', 'maxStalenessSeconds']);
const writeOptions = new Set([...callOptions, 'durability', 'w', 'wtimeoutMS']);

/** Throws for options that this method does not have, because a misspelt option would have no effect. */
function checkOptions(options, common, more) {
  if (options === none) return;
  for (const name of Object.keys(checkObject(options))) {
    if (common.has(name) || more.includes(name)) continue;
    throw new ValidationError(`Unknown option ${name} for this call${suggestion(name, [...more, ...common])}`, {
      details: { field: name },
    });
  }
}

/** Throws for an argument such as a number in the place of the options, which would be ignored. */
function checkObject(options) {
  if (typeof options === 'object' && options !== null && !Array.isArray(options)) return options;
  throw new ValidationError('The options must be an object', { details: { field: 'options' } });
}

/** Checks the time limit of a call. It can be a fraction or negative, because callers often compute it from a remaining time. */
function checkTimeout(timeoutMS) {
  if (typeof timeoutMS !== 'number' || Number.isNaN(timeoutMS)) {
    throw new ValidationError('timeoutMS must be a number of milliseconds, 0 for no limit', { details: { field: 'timeoutMS' } });
  }
  if (timeoutMS < 0) throw new TimeoutError('The operation timed out before it started: timeoutMS is negative');
  return timeoutMS === Infinity ? 0 : Math.ceil(timeoutMS);
}

/**
 * Returns `options.ifMatch`, the expected revision. null or text would not count as a condition, and the write would replace any
 * revision. Neither would undefined, which is the `_rev` of a document that was read without `withRevision`.
 */
function checkRevision(options, ignoreUndefined) {
  const revision = options.ifMatch;
  if (revision === undefined && (ignoreUndefined || !('ifMatch' in options))) return undefined;
  if (typeof revision === 'bigint' && revision >= 0n) return revision;
  if (Number.isSafeInteger(revision) && revision >= 0) return revision;
  const hint = revision === undefined ? ', not undefined. get() returns it with the option withRevision' : '';
  throw new ValidationError(`ifMatch must be the _rev of a document: an integer${hint}`, { details: { field: 'ifMatch' } });
}

module.exports = {
  RequestWriter,
  copyBytes,
  none,
  noOptions,
  readOptions,
  writeOptions,
  checkOptions,
  checkObject,
  checkTimeout,
  checkRevision,
};
