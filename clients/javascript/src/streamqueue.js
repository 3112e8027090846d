'use strict';

/**
 * The reads that a node refused because a connection has `max-streams` open streams, in FIFO order.
 *
 * The node runs a query up to its first chunk before it refuses it, so one read is sent again for
 * each stream that ends, and only the first also after a backoff. The streams may belong to code
 * that waits here, so after two refused retries the first asks for an overflow connection. See
 * "Streams" in clients/conformance/README.md.
 */

const PAUSE_MS = 20;
const PAUSE_MS_MAX = 1_000;

const isStreamLimit = (error) => error.code === 'OVERLOADED' && error.message.includes('max-streams');

class StreamQueue {
  /** Each operation, from its first refusal until it has a stream or is settled, with its state. */
  #places = new Map();
  #timer = null;
  #overflow;

  /** @param {() => void} overflow opens an overflow connection */
  constructor(overflow) {
    this.#overflow = overflow;
  }

  /** Queues a refused operation. If it is queued already, it keeps its position. */
  wait(operation) {
    const retries = (this.#places.get(operation)?.retries ?? -1) + 1;
    this.#places.set(operation, { retries, isSent: false });
    if (!this.#isFirst(operation)) return;
    if (retries === 0) return this.admit();
    if (retries > 1) this.#overflow();
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.admit(), Math.min(PAUSE_MS_MAX, PAUSE_MS * 2 ** (retries - 1)));
  }

  leave(operation) {
    const wasFirst = this.#isFirst(operation);
    this.#places.delete(operation);
    if (!wasFirst) return;
    clearTimeout(this.#timer);
    this.admit();
  }

  /** Sends the next waiting operation again, in a microtask, because a failure there admits another. */
  admit() {
    for (const [operation, place] of this.#places) {
      if (place.isSent) continue;
      place.isSent = true;
      return queueMicrotask(() => {
        if (!operation.isSettled) operation.dispatcher.route(operation);
      });
    }
  }

  #isFirst(operation) {
    return this.#places.keys().next().value === operation;
  }
}

module.exports = { StreamQueue, isStreamLimit };
