'use strict';

/** MessagePack as two functions, for use without a client. */

const { inapplicable } = require('../arguments');
const { Encoder } = require('./encoder');
const { Decoder } = require('./decoder');
const { Timestamp } = require('./timestamp');
const { Extension, bigintsAsText } = require('./values');

/** Encodes a value. @returns {Buffer} */
function encode(value) {
  const encoder = new Encoder(256);
  encoder.writeValue(value);
  return encoder.copy();
}

/**
 * Decodes a value.
 * @param {Uint8Array} bytes
 * @param {{bigints?: 'auto' | 'bigint' | 'number'}} [options]
 */
function decode(bytes, options) {
  // `buffers.map(decode)` passes an index.
  if (options !== undefined && !Array.isArray(arguments[2]) && !areOptions(options)) {
    throw inapplicable('options', 'decode', "there is only bigints: 'auto', 'bigint' or 'number'");
  }
  return new Decoder(options).decode(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength));
}

function areOptions(options) {
  const { bigints = 'auto', textKeys: _, ...unknown } = options ?? {};
  return typeof options === 'object' && ['auto', 'bigint', 'number'].includes(bigints) && Object.keys(unknown).length === 0;
}

module.exports = { encode, decode, Encoder, Decoder, Extension, Timestamp, bigintsAsText };
