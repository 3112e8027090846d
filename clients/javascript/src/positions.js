'use strict';

/** The positions in the log of one cluster that a client's reads have to include. Each has the `host` that returned it, or null. */

const NONE = Object.freeze({ epoch: 0, lsn: 0, host: null });

class Positions {
  /** The latest position of any response. */
  latest = NONE;
  /**
   * The latest position of a write. A read may see a record that is not committed yet; if a
   * failover rolls that back, reads continue from here.
   */
  required = NONE;

  /** @param {number} epoch @param {number} lsn @param {object | null} host @param {boolean} isRequired false for a read */
  advance(epoch, lsn, host, isRequired = true) {
    const isLatest = isAfter(epoch, lsn, this.latest);
    if (isLatest) this.latest = { epoch, lsn, host };
    if (isRequired && isAfter(epoch, lsn, this.required)) this.required = isLatest ? this.latest : { epoch, lsn, host };
  }

  /**
   * Drops only the position that was rolled back: its error may arrive after the response to a newer write.
   * @param {{epoch: number, lsn: number} | null} lost
   */
  forget(lost) {
    const isLost = ({ epoch, lsn }) => epoch === lost?.epoch && lsn === lost.lsn;
    if (isLost(this.required)) this.required = NONE;
    if (isLost(this.latest)) this.latest = this.required;
  }
}

function isAfter(epoch, lsn, position) {
  return epoch > position.epoch || (epoch === position.epoch && lsn > position.lsn);
}

module.exports = { Positions };
