'use strict';

/** MessagePack extensions, and what the modules of the codec share. */

const { refuseSurplus } = require('../arguments');
const { ValidationError } = require('../errors');

/** The extension types of docs/reference/protocol.md. */
const TYPE = { uuid: 96, objectId: 97, decimal: 98, regex: 99, subtypedBinary: 100 };
const DECIMAL_MARKER = Buffer.from('d128');
/** Marks an `Extension`. Registered, so that another copy of this package recognizes it. */
const IS_EXTENSION = Symbol.for('nexaclient.Extension');

/** An extension value, which is stored and returned unchanged. */
class Extension {
  /** @param {number} type -128 to 127 @param {Uint8Array} data */
  constructor(type, data) {
    if (!Number.isInteger(type) || type < -128 || type > 127) throw new RangeError('an extension type must be from -128 to 127');
    this.type = type;
    this.data = data;
    refuseSurplus('new Extension', arguments, 2);
  }

  get [IS_EXTENSION]() {
    return true;
  }
}

/** The error for a value that cannot be encoded. The containers around the value add its path. */
function refusal(reason) {
  return new ValidationError(reason, { details: { reason, path: '' } });
}

/**
 * For `JSON.stringify`, which does not support BigInt: converts it to a string. As a number, it would lose its last digits in
 * most programs that read the JSON.
 */
function bigintsAsText(_, value) {
  return typeof value === 'bigint' ? String(value) : value;
}

/** The greatest depth of nested arrays and maps, as on the node. */
const DEPTH_MAX = 100;

module.exports = { Extension, TYPE, DECIMAL_MARKER, IS_EXTENSION, refusal, bigintsAsText, DEPTH_MAX };
