'use strict';

/**
 * Runs a function in a transaction until it commits; see "Transactions" in docs/reference/protocol.md.
 *
 * An attempt has its own number, connection and `op_id`. Its first fatal error is kept, so the
 * outcome does not depend on what the function does with that error.
 */

const { setTimeout: sleep } = require('node:timers/promises');
const { checkTimeout } = require('./request');
const { redirectPauseMS } = require('./router');
const { Type } = require('./wire/protocol');
const errors = require('./errors');

const CONCERNS = ['w', 'wtimeoutMS', 'durability', 'readPreference'];
const TRANSACTION_OPTIONS = [...CONCERNS, 'readOnly', 'timeoutMS', 'maxAttempts', 'signal', 'traceparent'];
const NOT_FOR_STATEMENTS = [...CONCERNS, 'readConcern', 'maxStalenessSeconds'];
const RETRIED = new Set([
  'TRANSACTION_CONFLICT',
  'TRANSACTION_LOST',
  'NOT_LEADER',
  'STALE_READ',
  'OVERLOADED',
  'SHUTTING_DOWN',
  'CONNECTION',
  'MOVED',
]);
const BACKOFF_MS = { first: 1, most: 50 };
const RESOLVE_MS = { first: 10, most: 250 };
/** With less time left, there is no further attempt: its timeout would hide the previous error. */
const ATTEMPT_MS = 20;

const ignoring = { answer() {}, lost() {} };
let lastNumber = 0;

/** Stands in for the dispatcher while the function runs. */
class Attempt {
  host = null;
  connection = null;
  beginError = null;
  handle = null;
  /** The first error after which this attempt must not commit. */
  failure = null;
  /** The two databases, if a statement was not sent because their clusters seem to differ. */
  apart = null;
  #shared;
  /** That of the first statement. It decides the cluster. */
  #database = null;
  #running = new Set();
  #cursors = [];
  #followsRead = false;
  #after = null;
  #hasWrites = false;
  #hasEnded = false;
  #isSettled = false;

  /** @param {object} shared what the attempts of one transaction share */
  constructor(shared) {
    this.#shared = shared;
    this.number = ++lastNumber;
  }

  // Statements

  run(operation) {
    return new Promise((resolve, reject) => this.begin(operation, resolve, reject));
  }

  begin(operation, resolve, reject) {
    try {
      if (this.#hasEnded) throw ended();
      this.#check();
      this.#limit(operation);
      if (operation.database !== this.#database) this.#enter(operation.database);
    } catch (error) {
      return reject(error);
    }
    operation.moveCount = this.#shared.moveCount;
    // For the dispatcher only COMMIT is a write: a lost statement changes nothing.
    this.#hasWrites ||= operation.isWrite;
    operation.isWrite = operation.takesID = false;
    operation.attempt = this;
    operation.readPreference = this.#shared.readPreference;
    operation.followsRead = this.#followsRead;
    operation.after = this.#after;
    // A cursor counts as running only while it is read.
    if (operation.stream === null) this.#running.add(operation);
    this.#shared.dispatcher.beginHere(operation, (value) => {
      this.#running.delete(operation);
      resolve(value);
    }, (error) => {
      this.#running.delete(operation);
      if (error.code === 'MOVED' && error.details.database !== this.#database) {
        error = spanning(this.#database, error.details.database, error);
        this.failure ??= error;
      }
      if (error === this.beginError || this.isRetried(error)) this.failure ??= error;
      reject(error);
    });
  }

  /** Chooses the cluster with the first database, and checks that of a further one. */
  #enter(database) {
    const shared = this.#shared;
    const owner = shared.dispatcher.ownerOf(database);
    if (this.#database !== null) {
      // Without a directory, only the configured cluster redirects every name. Another would create the database.
      if (owner === shared.dispatcher || shared.dispatcher === owner.home || shared.dispatcher.topology.hasDirectory) return;
      this.apart = [this.#database, database];
      throw this.failure = spanning(this.#database, database);
    }
    // The token of a conflict is valid only on its cluster.
    if (owner !== shared.dispatcher) shared.retry = undefined;
    shared.dispatcher = owner;
    this.#database = database;
  }

  /** Makes the failure of a write fatal. */
  guard(write) {
    return write.catch((error) => {
      this.failure ??= error;
      throw error;
    });
  }

  /** Registers a cursor. `invalidate(error)` returns whether the cursor was being read. */
  adopt(invalidate) {
    this.#cursors.push(invalidate);
  }

  /** Called before each request is sent. The first one selects the connection and has BEGIN in front of it. */
  pin(operation, host, connection) {
    if (this.#hasEnded && operation.type !== Type.COMMIT) throw ended();
    if (!connection.isOpen) throw new errors.ConnectionError(`The transaction lost its connection to ${connection.address}`);
    if (this.connection === null) this.#sendBegin(host, connection);
    operation.followsRead = this.#followsRead;
    operation.after = this.#after;
  }

  #sendBegin(host, connection) {
    const { dispatcher: { positions: { latest, required }, settings }, readOnly, readPreference, retry, deadline } = this.#shared;
    const fields = { txn: this.number };
    if (readOnly) fields.read_only = true;
    if (readOnly && readPreference === 'primary') fields.require_leader = true;
    if (retry !== undefined) fields.retry = retry;
    if (deadline !== Infinity) fields.timeout_ms = Math.max(1, Math.ceil(deadline - performance.now()));
    if (readOnly && settings.maxStalenessSeconds > 0) fields.max_staleness_ms = settings.maxStalenessSeconds * 1000;
    if (settings.readYourWrites && latest.lsn !== 0 && host.role !== 'single') {
      fields.after = [latest.epoch, latest.lsn];
      this.#followsRead = latest !== required;
      this.#after = latest;
    }
    const answer = (_, type, value) => {
      if (type === Type.ERROR) this.beginError = errors.errorFromAnswer(value);
    };
    connection.send({ ...ignoring, answer }, Type.BEGIN, 0, (encoder) => encoder.writeValue(fields));
    this.host = host;
    this.connection = connection;
  }

  #limit(operation, deadline = this.#shared.deadline) {
    const left = Math.ceil(deadline - performance.now());
    if (left <= 0) throw new errors.TimeoutError('The transaction did not finish in time, and was not committed');
    if (left !== Infinity) operation.timeoutMS = Math.min(operation.timeoutMS || left, left);
  }

  #check() {
    const cause = this.failure;
    if (cause === null) return;
    throw this.isRetried(cause) ? cause : aborted(`an earlier request failed: ${cause.message}`, cause);
  }

  isRetried(error) {
    if (error.code === 'TOKEN_LOST') return this.#followsRead;
    // An unparsable write aborts all transactions of its connection. The one that sent it has
    // failed with BAD_PAYLOAD before.
    if (error.code === 'TRANSACTION_ABORTED') return error.details?.cause === 'BAD_PAYLOAD';
    // A new connection logs in again. If that fails, the attempt has no connection.
    return RETRIED.has(error.code) || (error.code === 'UNAUTHENTICATED' && this.connection !== null);
  }

  // The end

  async commit() {
    // Promise chains that the function did not await advance to their next request.
    await new Promise(process.nextTick);
    const isRunning = this.#end();
    this.#check();
    if (isRunning) throw aborted('its function returned while requests were still running');
    if (this.connection === null) return;
    const operation = this.#shared.commit(this.number, this.#hasWrites);
    operation.attempt = this;
    try {
      this.#limit(operation);
      await this.#shared.dispatcher.run(operation).catch((error) => {
        this.#isSettled = error.code === 'TRANSACTION_CONFLICT';
        if (!isUnknown(operation, error)) throw error;
        if (this.#hasWrites) return this.#resolve(operation, error);
        throw new errors.ConnectionError(`The commit was not confirmed: ${error.message}`, { cause: error });
      });
      this.#isSettled = true;
    } catch (error) {
      throw this.failure = error;
    }
  }

  /** Resolves if an unanswered COMMIT has committed. Rejects with TRANSACTION_LOST if it never will. */
  async #resolve(lost, error) {
    const { dispatcher, commit, signal } = this.#shared;
    // A node that has forgotten the `op_id` would report a loss.
    const deadline = Math.min(this.#shared.deadline, lost.sentAt + this.connection.repetitionMS);
    for (let failures = 1; performance.now() < deadline && !dispatcher.home.isClosed && !signal?.aborted; failures++) {
      const operation = Object.assign(commit(undefined, true), {
        counter: lost.counter,
        sentAt: lost.sentAt,
        wasSent: true,
        lossCount: 1,
      });
      try {
        this.#limit(operation, deadline);
        return await dispatcher.run(operation);
      } catch (problem) {
        if (problem.code === 'TRANSACTION_LOST') throw problem;
        if (operation.dispatcher !== null) error = problem;
      }
      await sleep(Math.max(0, Math.min(deadline - performance.now(), backoff(failures, RESOLVE_MS))));
    }
    throw new errors.UnknownOutcomeError(`The outcome of the transaction is unknown: an error followed COMMIT: ${error.message}`, {
      cause: error,
      timeout: performance.now() >= deadline,
    });
  }

  /** Returns whether requests are still running. */
  #end() {
    this.#hasEnded = true;
    const wasRead = this.#cursors.splice(0).map((invalidate) => invalidate(ended()));
    return this.#running.size > 0 || wasRead.includes(true);
  }

  /** Ends the attempt, and aborts it if the node may still have it open. */
  release() {
    this.#end();
    const { dispatcher, signal } = this.#shared;
    if (signal?.aborted) [...this.#running].forEach((operation) => dispatcher.giveUp(operation, cancelled(signal)));
    if (this.#isSettled || !this.connection?.isOpen) return;
    this.connection.send(ignoring, Type.ABORT, 0, (encoder) => encoder.writeValue({ txn: this.number }));
  }
}

/**
 * @param {(number: number | undefined, isWrite: boolean) => object} commit builds COMMIT
 * @param {(attempt: Attempt) => unknown} run runs the application's function
 * @param {(databases: string[], options: object) => Promise<boolean>} areTogether asks the clusters
 */
async function runTransaction(dispatcher, options, commit, run, areTogether) {
  const { signal, maxAttempts = Infinity } = options;
  if (!(maxAttempts >= 1)) {
    throw new errors.ValidationError('maxAttempts must be at least 1', { details: { field: 'maxAttempts' } });
  }
  const deadline = performance.now() + (checkTimeout(options.timeoutMS ?? dispatcher.settings.timeoutMS) || Infinity);
  const readPreference = preferenceOf(options, dispatcher.settings);
  const shared = {
    dispatcher,
    commit,
    signal,
    deadline,
    readPreference,
    readOnly: options.readOnly,
    retry: undefined,
    moveCount: 0,
  };
  for (let count = 1;; count++) {
    if (signal?.aborted) throw cancelled(signal);
    const attempt = new Attempt(shared);
    try {
      const result = await (signal ? unlessAborted(signal, () => run(attempt)) : run(attempt));
      await attempt.commit();
      return result;
    } catch (error) {
      // Both databases may have moved, and the client has heard of one.
      const timeoutMS = Math.max(1, deadline - performance.now());
      if (attempt.apart !== null && await areTogether(attempt.apart, { signal, timeoutMS })) {
        shared.moveCount++;
        continue;
      }
      // The function may have replaced a retryable error with one of its own.
      if (signal?.aborted || attempt.failure === null || !attempt.isRetried(attempt.failure)) throw error;
    } finally {
      attempt.release();
    }
    const { code, details } = attempt.failure;
    shared.retry = details?.retry ?? shared.retry;
    if (code === 'STALE_READ' && readPreference !== 'secondary') shared.readPreference = 'primary';
    // A redirect is no failure of the transaction.
    const pauseMS = code === 'MOVED'
      ? redirectPauseMS(shared.moveCount++)
      : backoff(count, BACKOFF_MS) + (Number(details?.retry_after_ms) || 0);
    if (count - shared.moveCount >= maxAttempts || performance.now() + pauseMS + ATTEMPT_MS >= deadline) throw attempt.failure;
    await sleep(pauseMS);
  }
}

function preferenceOf({ readOnly, readPreference }, settings) {
  if (readOnly) return settings.readConcern === 'linearizable' ? 'primary' : readPreference ?? settings.readPreference;
  if ((readPreference ?? 'primary') === 'primary') return 'primary';
  throw new errors.ValidationError('Only a read-only transaction takes a readPreference', { details: { field: 'readPreference' } });
}

function checkStatement(options) {
  const field = NOT_FOR_STATEMENTS.find((name) => options[name] !== undefined);
  if (field === undefined) return;
  throw new errors.ValidationError(`${field} cannot be set for a single request of a transaction`, { details: { field } });
}

/** Whether a COMMIT that failed with this error may have committed. */
function isUnknown(operation, error) {
  if (error.outcome === 'unknown' || error.details?.outcome === 'unknown' || error.code === 'STORAGE_FAILED') return true;
  return operation.isWrite && (error.code === 'TIMEOUT' || operation.wasSent);
}

function unlessAborted(signal, body) {
  let listener;
  return new Promise((resolve, reject) => {
    listener = () => reject(cancelled(signal));
    signal.addEventListener('abort', listener);
    Promise.resolve(body()).then(resolve, reject);
  }).finally(() => signal.removeEventListener('abort', listener));
}

/** Exponential pauses, of which the second half is random. */
function backoff(count, { first, most }) {
  return Math.min(most, first * 2 ** (count - 1)) * (1 + Math.random()) / 2;
}

function spanning(database, other, cause) {
  const message = `A transaction cannot span clusters: '${database}' and '${other}' are on different ones`;
  return new errors.ServerError(message, { code: 'UNSUPPORTED', cause });
}

const ended = () => new errors.ClosedError('The transaction has ended');
const cancelled = (signal) => new errors.CancelledError('The transaction was cancelled', { cause: signal.reason });
const aborted = (reason, cause) => new errors.TransactionAbortedError(`The transaction was aborted: ${reason}`, { cause });

module.exports = { Attempt, runTransaction, checkStatement, TRANSACTION_OPTIONS };
