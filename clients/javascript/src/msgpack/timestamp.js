'use strict';

/**
 * A `Date` that also has what a `Date` cannot hold: digits below a millisecond, or a time outside
 * its range, for which it is an invalid `Date`. It is written with its exact time until a setter
 * changes it, and from then on like any `Date`.
 */

const { inspect } = require('node:util');
const { limitArguments, refuseSurplus } = require('../arguments');

/** The key of the exact time. Registered, so that another copy of this package finds it. */
const EXACT = Symbol.for('nexaclient.Timestamp');

class Timestamp extends Date {
  /**
   * @param {number | bigint} seconds since 1970, 64 bits signed
   * @param {number} nanoseconds 0 to 999,999,999
   */
  constructor(seconds, nanoseconds = 0) {
    refuseSurplus('new Timestamp', arguments, 2);
    if (!Number.isInteger(nanoseconds) || nanoseconds < 0 || nanoseconds > 999_999_999) {
      throw new RangeError('nanoseconds must be from 0 to 999999999');
    }
    if (typeof seconds === 'bigint' ? BigInt.asIntN(64, seconds) !== seconds : !Number.isSafeInteger(seconds)) {
      throw new RangeError('seconds must be an integer of 64 bits');
    }
    super(Number(seconds) * 1000 + Math.floor(nanoseconds / 1e6));
    // Enumerable, so that a deep comparison sees the exact time.
    this[EXACT] = { seconds, nanoseconds, milliseconds: this.getTime() };
  }

  get seconds() {
    return partsOf(this).seconds;
  }

  get nanoseconds() {
    return partsOf(this).nanoseconds;
  }

  /** A plain `Date`, without the digits below a millisecond. */
  toDate() {
    return new Date(this.getTime());
  }

  /** `Date` would give null for a time outside its range. */
  toJSON() {
    return super.toJSON() ?? { seconds: this.seconds, nanoseconds: this.nanoseconds };
  }

  [inspect.custom]() {
    if (Number.isNaN(this.getTime())) return `new Timestamp(${inspect(this.seconds)}, ${this.nanoseconds})`;
    return `${this.toISOString().slice(0, -4)}${String(this.nanoseconds).padStart(9, '0')}Z`;
  }
}

limitArguments(Timestamp, { throwing: { 0: 'toDate' } });

// Libraries copy a date with `new date.constructor(milliseconds)`, which must not mean seconds.
Timestamp.prototype.constructor = Date;

/**
 * The time that a `Date` is stored with; NaN if it is invalid.
 * @param {Date} date @returns {{seconds: number | bigint, nanoseconds: number}}
 */
function partsOf(date) {
  const milliseconds = date.getTime();
  const exact = date[EXACT];
  if (exact !== undefined && Object.is(exact.milliseconds, milliseconds)) return exact;
  const seconds = Math.floor(milliseconds / 1000);
  return { seconds, nanoseconds: (milliseconds - seconds * 1000) * 1e6 };
}

module.exports = { Timestamp, partsOf };
