'use strict';

/**
 * Checks the names of databases and collections and the keys of documents before a request is sent (docs/reference/protocol.md,
 * "Limits").
 *
 * A missing argument is an error that names the argument. It usually comes from a variable that is not set, and without this
 * check the request could affect more than intended.
 */

const { types } = require('node:util');
const { Decimal128, ObjectId, UUID, ownValue } = require('./msgpack/typed');
const { Extension, TYPE } = require('./msgpack/values');
const { Timestamp } = require('./msgpack/timestamp');
const { isBSON } = require('./msgpack/bson');
const { isContainer } = require('./msgpack/encoder');
const { ValidationError, TooLargeError } = require('./errors');

const KEY_BYTES_MAX = 1024;
/** In key order, lesser strings precede the numbers. */
const FIRST_STRING_AFTER_NUMBERS = '\0\u0080';
const isSubtyped = (value) => value instanceof Extension && value.type === TYPE.subtypedBinary;
/** In key order. */
const KEY_TYPES = [
  { least: -Infinity, has: (key) => typeof key === 'number' || typeof key === 'bigint' || key instanceof Decimal128 },
  { least: FIRST_STRING_AFTER_NUMBERS, has: (key) => typeof key === 'string' },
  { least: {}, has: isObject },
  { least: Buffer.alloc(0), has: types.isUint8Array },
  { least: false, has: (key) => typeof key === 'boolean' },
  { least: new Timestamp(-(2n ** 63n)), has: types.isDate },
  { least: new UUID(Buffer.alloc(16)), has: (key) => key instanceof UUID },
  { least: new ObjectId(Buffer.alloc(12)), has: (key) => key instanceof ObjectId },
  { least: new Extension(TYPE.subtypedBinary, Buffer.alloc(1)), has: isSubtyped },
];
const KEY_TYPE_NAMES = 'a string, a number (a BigInt for an integer beyond 2^53 - 1), binary data, a boolean, a date, a UUID, ' +
  'an ObjectId or {_id: object}';
const REFERENCE_FIELDS = new Set(['$ref', '$id', '$db']);
const BY_FILTER = 'To select by a filter, use findOne, updateOne or deleteOne of a collection';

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

/** Whether the value is a key that every node has. A number beyond the safe integers may be another key that was rounded. */
function isBasicKey(value) {
  return typeof value === 'string' || Number.isSafeInteger(value) || typeof value === 'bigint' || value instanceof UUID ||
    value instanceof ObjectId;
}

/** Whether the value has the type of an `_id`. An object with operators is a condition. */
function isKey(value) {
  if (isBasicKey(value) || typeof value === 'boolean') return true;
  if (typeof value === 'number') return Number.isInteger(value) ? value < -(2 ** 63) || value > 2 ** 64 : !Number.isNaN(value);
  if (isObject(value)) return namesOf(value).every((name) => !String(name).startsWith('$') || REFERENCE_FIELDS.has(name));
  if (value instanceof Decimal128) return String(value) !== 'NaN';
  return types.isUint8Array(value) || types.isDate(value) || isSubtyped(value);
}

/** Whether the value is encoded as a map of its own fields. */
function isObject(value) {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && isContainer(value) &&
    typeof value.toJSON !== 'function';
}

const namesOf = (object) => (types.isMap(object) ? [...object.keys()] : Object.keys(object));

/** Conditions for the keys after `key`, in key order. There is one for each type, because a comparison matches only its own. */
function rangesAfter(given) {
  const key = ownValue(given);
  const from = (start) => KEY_TYPES.slice(start).map(({ least }) => ({ $gte: least }));
  const isLowString = typeof key === 'string' && key < FIRST_STRING_AFTER_NUMBERS;
  if (isLowString) return [{ $gt: key, $lt: FIRST_STRING_AFTER_NUMBERS }, ...from(0)];
  return [{ $gt: key }, ...from(KEY_TYPES.findIndex(({ has }) => has(key)) + 1)];
}

/**
 * Returns the `_id` that a key stands for. An object is a key only as `{_id: object}`: any other is most likely a filter, and as a
 * key it would miss its documents without an error.
 * @param {unknown} key @param {string} field the name of the argument
 */
function checkKey(key, field = 'key') {
  key = ownValue(key);
  if (isObject(key)) {
    const names = namesOf(key);
    if (names.length !== 1 || names[0] !== '_id') {
      throw new ValidationError(`The ${field} is an object, which needs the form {_id: object}. ${BY_FILTER}`, {
        details: { field },
      });
    }
    key = ownValue(types.isMap(key) ? key.get('_id') : key._id);
  }
  if (isMissing(key)) throw missing(field, key);
  if (!isKey(key)) {
    const given = typeof key === 'number' ? key : isObject(key) ? `an object with operators. ${BY_FILTER}` : show(key);
    throw new ValidationError(`The ${field} must be ${KEY_TYPE_NAMES}, not ${given}`, { details: { field } });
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
    types.isRegExp(value) || value instanceof Extension || isBSON(value)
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
  if (isBSON(value)) return value._bsontype;
  return value === null ? 'null' : Array.isArray(value) ? 'an array' : typeof value;
}

module.exports = { NAME, checkName, checkKey, checkText, checkMap, isBasicKey, isKey, rangesAfter };
