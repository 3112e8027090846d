'use strict';

/**
 * Generates ObjectIds that ascend within a process: 4 bytes of seconds, 5 random bytes of the
 * process, and a counter of 3 bytes.
 *
 * Seconds and counter are one number, `seconds << 24 | counter`, which only grows. So a counter
 * that wraps carries into the seconds, and a clock that is set back has no effect. Worker threads
 * inherit the state from the thread that starts them, if that has loaded this module.
 */

const { randomFillSync } = require('node:crypto');
const { getEnvironmentData, setEnvironmentData } = require('node:worker_threads');

const STATE_KEY = 'nexaclient.objectId.1';

/** The last number (8 bytes), the value of the process (5) and the first counter of each second (3). */
const state = getEnvironmentData(STATE_KEY) ?? newState();
const last = new BigUint64Array(state, 0, 1);
const random = Buffer.from(new Uint8Array(state, 8));
/** Below 2^23, which leaves at least as many ids for each second. */
const firstCounter = BigInt(random.readUIntBE(5, 3) >> 1);

function newState() {
  const shared = new SharedArrayBuffer(16);
  randomFillSync(new Uint8Array(shared, 8));
  setEnvironmentData(STATE_KEY, shared);
  return shared;
}

/** @returns {Buffer} */
function nextObjectId() {
  const least = BigInt(Math.floor(Date.now() / 1000) >>> 0) << 24n | firstCounter;
  let previous, next;
  do {
    previous = Atomics.load(last, 0);
    next = previous < least ? least : previous + 1n;
  } while (Atomics.compareExchange(last, 0, previous, next) !== previous);
  const bytes = Buffer.alloc(12);
  bytes.writeUInt32BE(Number(next >> 24n) >>> 0);
  random.copy(bytes, 4, 0, 5);
  bytes.writeUIntBE(Number(next & 0xff_ffffn), 9, 3);
  return bytes;
}

module.exports = { nextObjectId, STATE_KEY };
