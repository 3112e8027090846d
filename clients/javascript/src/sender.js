'use strict';

/**
 * Makes an operation of a call: checks the options that all calls share, adds the client's defaults, and encodes the request.
 * The operation goes to the client's dispatcher or, within a transaction, to its attempt.
 */

const { inapplicable } = require('./arguments');
const { checkStatement } = require('./attempt');
const { Dispatcher } = require('./dispatcher');
const { ValidationError } = require('./errors');
const { checkName } = require('./names');
const { Operation } = require('./operation');
const { checkConcerns } = require('./options');
const { RequestWriter, readOptions, writeOptions, checkOptions, checkTimeout } = require('./request');
const { traceparentOf } = require('./traceparent');
const { Type, STRICT, WITHOUT_COLLECTION, WITHOUT_DATABASE } = require('./wire/messages');

class Sender {
  /** That of the configured cluster; null before the first operation. */
  dispatcher = null;
  /** Called when the known nodes or their state have changed. */
  onChange = () => {};
  #writer;
  #lastName;

  /** @param {object} configuration of `configure` @param {object | null} attempt of a transaction @param {RequestWriter} writer */
  constructor({ options, database, targets, settings }, attempt = null, writer = new RequestWriter()) {
    this.options = options;
    this.database = database;
    this.targets = targets;
    this.settings = settings;
    this.attempt = attempt;
    this.#writer = writer;
  }

  /** A sender for the statements of one attempt of a transaction. */
  within(attempt) {
    return new Sender(this, attempt, this.#writer);
  }

  /** Returns what runs the operations. */
  open() {
    if (this.attempt !== null) return this.attempt;
    if (this.dispatcher === null) {
      this.dispatcher = new Dispatcher(this.targets, this.settings);
      this.dispatcher.listeners.add(this.onChange);
    }
    return this.dispatcher;
  }

  /** Replaces a closed dispatcher by one with the same positions and routes. */
  reopen() {
    if (!this.dispatcher?.isClosed) return;
    const { positions: { latest }, router } = this.dispatcher;
    this.dispatcher = null;
    const home = this.open();
    home.positions.advance(latest.epoch, latest.lsn, null);
    home.router = router?.copyFor(home) ?? null;
  }

  /**
   * Sends a read.
   * @param {string} name for messages @param {number} type @param {string | undefined} collection @param {object} options
   * @param {string[]} more the options that it takes beside those of all reads
   * @param {(builder: object) => void} fill writes its fields @param {(answer: unknown) => unknown} [result] converts the response
   */
  read(name, type, collection, options, more, fill, result) {
    let operation;
    try {
      checkOptions(options, readOptions, more);
      operation = this.readOperation(name, type, collection, options, fill);
    } catch (error) {
      return Promise.reject(error);
    }
    operation.result = result;
    return this.open().run(operation);
  }

  readOperation(name, type, collection, options, fill) {
    const writer = this.#writer.start((options.ignoreUndefined ?? this.options.ignoreUndefined) === true);
    try {
      this.#writeNames(writer, type, collection, options);
      fill(writer.builder(type));
      const operation = new Operation(type, name, collection, false);
      operation.database = options.database ?? this.database;
      if (this.attempt !== null) return this.#statement(writer, operation, options);
      const concern = options.readConcern ?? this.options.readConcern;
      if (concern !== undefined && !STRICT.has(type)) writer.text('read_concern', concern);
      checkConcerns(options);
      operation.readPreference = options.readPreference ?? this.options.readPreference;
      operation.maxStalenessMS = (options.maxStalenessSeconds ?? this.options.maxStalenessSeconds) * 1000;
      return this.#finish(writer, operation, options);
    } finally {
      writer.isBusy = false;
    }
  }

  /** Like `read`. `fill` also gets the operation, and `absent` is the result for NOT_FOUND. */
  write(name, type, collection, options, more, fill, result, absent = null) {
    const writer = this.#writer.start(options?.ignoreUndefined === true);
    const operation = new Operation(type, name, collection, true);
    try {
      checkOptions(options, writeOptions, more);
      this.#writeNames(writer, type, collection, options);
      operation.database = options.database ?? this.database;
      fill(writer.builder(type), operation);
      if (this.attempt !== null) this.#statement(writer, operation, options);
      else this.#finishWrite(writer, operation, options);
    } catch (error) {
      return Promise.reject(error);
    } finally {
      writer.isBusy = false;
    }
    operation.result = result;
    operation.absent = absent;
    return this.open().run(operation);
  }

  /** Builds COMMIT. @param {number | undefined} number of the attempt @param {boolean} isWrite @param {object} options */
  commitOperation(number, isWrite, options) {
    const writer = this.#writer.start();
    try {
      return this.#finishWrite(writer.value('txn', number), new Operation(Type.COMMIT, 'commit', undefined, isWrite), options);
    } finally {
      writer.isBusy = false;
    }
  }

  #finishWrite(writer, operation, options) {
    checkConcerns(options);
    const { durability = this.options.durability, w = this.options.w, wtimeoutMS = this.options.wtimeoutMS } = options;
    writer.value('durability', durability).value('w', w ?? undefined);
    if (wtimeoutMS > 0) writer.value('wtimeout_ms', wtimeoutMS);
    return this.#finish(writer, operation, options);
  }

  /** Finishes a request of a transaction, which takes none of the client's read and write options. */
  #statement(writer, operation, options) {
    checkStatement(options);
    writer.value('txn', this.attempt.number);
    return this.#finish(writer, operation, options);
  }

  #finish(writer, operation, options) {
    const { signal, timeoutMS } = options;
    if (signal !== undefined && signal !== null) operation.signal = checkSignal(signal);
    operation.timeoutMS = timeoutMS === undefined || timeoutMS === null ? this.options.timeoutMS : checkTimeout(timeoutMS);
    operation.traceparent = traceparentOf(options.traceparent, this.options.openTelemetry);
    writer.finish(operation);
    return operation;
  }

  #writeNames(writer, type, collection, options) {
    // Consecutive requests often use the same collection, whose name was checked already.
    if (collection !== undefined) {
      writer.text('collection', collection === this.#lastName ? collection : this.#lastName = checkName(collection));
    } else if (!WITHOUT_COLLECTION.has(type)) checkName(collection);
    if (options.database === undefined) return;
    if (WITHOUT_DATABASE.has(type)) throw inapplicable('database', 'This call', 'it concerns the whole node');
    writer.text('database', checkName(options.database, 'database'));
  }
}

function checkSignal(signal) {
  if (typeof signal.addEventListener === 'function' && typeof signal.removeEventListener === 'function') return signal;
  throw new ValidationError('signal must be an AbortSignal: pass the signal of an AbortController, not the controller', {
    details: { field: 'signal' },
  });
}

module.exports = { Sender, checkSignal };
