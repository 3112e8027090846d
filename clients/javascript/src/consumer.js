'use strict';

/**
 * The acknowledgements of one change stream. While the program has acknowledged every event,
 * heartbeats advance the consumer too, so that a quiet collection does not retain the log.
 */
class ConsumerPosition {
  #advance;
  #unacknowledged = null;
  #isFollowing = false;

  /** @param {(token: Uint8Array) => Promise<unknown>} advance sends ADVANCE_CONSUMER */
  constructor(advance) {
    this.#advance = advance;
  }

  /** @param {Uint8Array} token of an event that the program has received */
  delivered(token) {
    this.#unacknowledged = token;
  }

  /** @returns {Promise<void>} */
  async ack() {
    const token = this.#unacknowledged;
    if (token === null) return;
    await this.#advance(token);
    if (this.#unacknowledged === token) this.#unacknowledged = null;
  }

  /** @param {Uint8Array} token of a heartbeat before which no event is buffered */
  follow(token) {
    if (this.#unacknowledged !== null || this.#isFollowing) return;
    this.#isFollowing = true;
    const done = () => this.#isFollowing = false;
    // A failure loses nothing: the next heartbeat tries again.
    this.#advance(token).then(done, done);
  }
}

module.exports = { ConsumerPosition };
