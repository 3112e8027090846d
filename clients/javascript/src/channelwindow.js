'use strict';

/**
 * The batches of a channel that are not acknowledged yet. They are sent in order and settle in
 * order, so the error that ends the writer is that of the first batch that failed.
 */

const { whileOverloaded } = require('./bulk');
const { ChannelGapError } = require('./errors');

const RESOLVED = Promise.resolve();

class ChannelWindow {
  /** The state of the channel in the latest acknowledgement. */
  committed;
  #send;
  #inFlightMax;
  #queue = [];
  #inFlight = 0;
  #sequence = 0;
  /** Resolves when the last batch that was sent has settled. */
  #last = RESOLVED;
  /** Holds new batches back until none is in flight, or each would overtake a resent one. */
  #hasGap = false;
  #failure = null;
  #abort = new AbortController();
  #change = null;
  #notify = () => {};

  /** @param {(batch: object, signal: AbortSignal) => Promise<object>} send @param {object} opened @param {number} inFlightMax */
  constructor(send, opened, inFlightMax) {
    this.#send = send;
    this.committed = { ...opened, sequence: 0 };
    this.#inFlightMax = inFlightMax;
  }

  /** Throws the error that has ended the writer. */
  check() {
    if (this.#failure !== null) throw this.#failure;
  }

  push(batch) {
    if (this.#failure !== null) return;
    this.#queue.push({ ...batch, sequence: ++this.#sequence });
    this.#pump();
  }

  /** Resolves when no batch waits to be sent. A failure is left to the next call of the writer. */
  room() {
    return this.#queue.length === 0 ? RESOLVED : this.#until(() => this.#queue.length === 0);
  }

  async drain() {
    await this.#until(() => this.#inFlight === 0);
    this.check();
  }

  async #until(condition) {
    while (!condition()) await (this.#change ??= new Promise((resolve) => this.#notify = resolve));
  }

  #pump() {
    if (this.#inFlight === 0) this.#hasGap = false;
    while (this.#queue.length > 0 && this.#inFlight < this.#inFlightMax && !this.#hasGap) {
      this.#last = this.#commit(this.#queue.shift(), this.#inFlight++ === 0 ? null : this.#last);
    }
  }

  /** Never rejects. @param {Promise<void> | null} previous null if all earlier batches are acknowledged */
  async #commit(batch, previous) {
    let outcome = await this.#attempt(batch);
    const isEarly = outcome.error instanceof ChannelGapError && previous !== null;
    this.#hasGap ||= isEarly;
    await previous;
    if (isEarly && this.#failure === null) outcome = await this.#attempt(batch);
    if (outcome.error !== undefined) this.#fail(outcome.error);
    else if (outcome.state.sequence > this.committed.sequence) this.committed = outcome.state;
    this.#inFlight--;
    this.#pump();
    this.#change = null;
    this.#notify();
  }

  #attempt(batch) {
    return whileOverloaded(() => this.#send(batch, this.#abort.signal)).then((state) => ({ state }), (error) => ({ error }));
  }

  #fail(error) {
    const rollback = 'A failover rolled back acknowledged batches: the channel must be opened again';
    this.#failure ??= error instanceof ChannelGapError
      ? new ChannelGapError(rollback, { cause: error, details: error.details })
      : error;
    this.#queue = [];
    this.#abort.abort();
  }
}

module.exports = { ChannelWindow };
