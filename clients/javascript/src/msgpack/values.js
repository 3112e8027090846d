'use strict';

/**
 * MessagePack values without a JavaScript type: extensions, and timestamps with a higher precision or larger range than `Date`.
 */

const { limitArguments, warnSurplus } = require('../ignored');

/** An extension value, which is stored and returned unchanged. */
class Extension {
  /** @param {number} type -128 to 127 @param {Uint8Array} data */
  constructor(type, data) {
    if (!Number.isInteger(type) || type < -128 || type > 127) throw new RangeError('an extension type must be from -128 to 127');
    this.type = type;
    this.data = data;
    warnSurplus('new Extension', arguments, 2);
  }
}

/** A timestamp that a `Date` cannot represent: with nanoseconds, or outside its range. */
class Timestamp {
  /** @param {number | bigint} seconds since 1970, 64 bits signed @param {number} nanoseconds 0 to 999,999,999 */
  constructor(seconds, nanoseconds = 0) {
    if (!Number.isInteger(nanoseconds) || nanoseconds < 0 || nanoseconds > 999_999_999) {
      throw new RangeError('nanoseconds must be from 0 to 999999999');
    }
    if (typeof seconds !== 'bigint' && !Number.isSafeInteger(seconds)) throw new RangeError('seconds must be an integer');
    this.seconds = seconds;
    this.nanoseconds = nanoseconds;
    warnSurplus('new Timestamp', arguments, 2);
  }

  /** The nearest earlier `Date`; invalid if it is outside the range of `Date`. */
  toDate() {
    return new Date(Number(this.seconds) * 1000 + Math.floor(this.nanoseconds / 1e6));
  }
}

limitArguments(Timestamp, { 0: 'toDate' });

/**
 * For `JSON.stringify`, which does not support BigInt: converts it to a string. As a number, it would lose its last digits in
 * most programs that read the JSON.
 */
function bigintsAsText(_, value) {
  return typeof value === 'bigint' ? String(value) : value;
}

/** The greatest depth of nested arrays and maps, as on the node. */
const DEPTH_MAX = 100;

module.exports = { Extension, Timestamp, bigintsAsText, DEPTH_MAX };
