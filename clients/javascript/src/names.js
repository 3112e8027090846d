'use strict';

/**
 * Checks the names of databases and collections and the keys of documents before a request is sent (docs/reference/protocol.md,
 * "Limits").
 *
 * A missing argument is an error that names the argument. It usually comes from a variable that is not set, and without this
 * check the request could affect more than intended.
 */

const { types } = require('node:util');
const { ObjectId, UUID } = require('./msgpack/typed');
const { Extension } = require('./msgpack/values');
const { ValidationError, TooLargeError } = require('./errors');

const KEY_BYTES_MAX = 1024;
/** In key order, lesser strings precede the integers. */
const FIRST_STRING_AFTER_INTEGERS = '\0\u0080';

const NAME = /^[A-Za-z_][A-Za-z0-9_.-]{0,119}$/;

/** @param {unknown} name @param {string} what */
function checkName(name, what = 'collection') {
  if (isMissing(name)) throw missing(what, name);
  if (typeof name !== 'string' || !NAME.test(name)) {
    throw new ValidationError(`A ${what} must be a name of at most 120 letters, digits, '_', '.' and '-': ${show(name)}`, {
      details: { field: what },
    });
  }
  return name;
}

/** Whether the value has the type of a key. A number beyond the safe integers may be another key that was rounded. */
function isKey(value) {
  return typeof value === 'string' || Number.isSafeInteger(value) || typeof value === 'bigint' || value instanceof UUID ||
    value instanceof ObjectId;
}

/** Conditions for the keys after `key`, in key order. There is one for each type, because a comparison matches only its own. */
function rangesAfter(key) {
  const from = (least) => ({ $gte: least });
  const later = [FIRST_STRING_AFTER_INTEGERS, new UUID(Buffer.alloc(16)), new ObjectId(Buffer.alloc(12))];
  if (typeof key === 'string' && key < later[0]) return [{ $gt: key, $lt: later[0] }, { $gte: -(2n ** 63n) }, ...later.map(from)];
  const start = later.findIndex((least) => least.constructor === key.constructor) + 1;
  return [{ $gt: key }, ...later.slice(start).map(from)];
}

/** @param {unknown} key @param {string} field the name of the argument */
function checkKey(key, field = 'key') {
  if (isMissing(key)) throw missing(field, key);
  if (!isKey(key)) {
    const given = typeof key === 'number' ? key : show(key);
    throw new ValidationError(`The ${field} must be a string, a safe integer, a BigInt, a UUID or an ObjectId, not ${given}`, {
      details: { field },
    });
  }
  if (typeof key === 'string' && key.length > 341 && Buffer.byteLength(key) > KEY_BYTES_MAX) {
    throw new TooLargeError(`A key must have at most ${KEY_BYTES_MAX} bytes: ${show(key)}...`, {
      details: { field, limit: KEY_BYTES_MAX },
    });
  }
  return key;
}

/** Text with at least one character. */
function checkText(text, field) {
  if (typeof text === 'string' && text !== '') return text;
  if (isMissing(text)) throw missing(field, text);
  throw new ValidationError(`The ${field} must be a string, not ${show(text)}`, { details: { field } });
}

function checkMap(value, what) {
  if (
    value === null || typeof value !== 'object' || Array.isArray(value) || ArrayBuffer.isView(value) || types.isDate(value) ||
    types.isRegExp(value) || value instanceof Extension
  ) {
    throw new ValidationError(`${what} must be a map: ${show(value)}`);
  }
  return value;
}

const isMissing = (value) => value === undefined || value === null || value === '';

function missing(field, value) {
  return new ValidationError(`The ${field} is missing: it is ${value === '' ? 'empty' : value}`, { details: { field } });
}

function show(value) {
  if (typeof value === 'string') return `'${value.slice(0, 60)}'`;
  return value === null ? 'null' : Array.isArray(value) ? 'an array' : typeof value;
}

module.exports = { NAME, checkName, checkKey, checkText, checkMap, isKey, rangesAfter };
