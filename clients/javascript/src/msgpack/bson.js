'use strict';

/**
 * The value classes of MongoDB's package `bson`, recognized by `_bsontype` so that the package is
 * no dependency. Only members that all its versions have are used, except where two are named.
 */

const { Extension, TYPE, DECIMAL_MARKER, refusal } = require('./values');

const UUID_SUBTYPE = 4;

const objectId = (value) => new Extension(TYPE.objectId, Buffer.from(value.toHexString(), 'hex'));

const EQUIVALENTS = new Map(Object.entries({
  ObjectId: objectId,
  // The name before version 5.
  ObjectID: objectId,
  Decimal128: ({ bytes }) => new Extension(TYPE.decimal, Buffer.concat([DECIMAL_MARKER, bytes])),
  Long: (value) => BigInt(value.toString()),
  Int32: (value) => Number(value.valueOf()),
  Double: (value) => Number(value.valueOf()),
  Binary: binary,
  // Since version 4.7, a UUID is a Binary.
  UUID: (value) => new Extension(TYPE.uuid, Buffer.from(value.id)),
  BSONRegExp: ({ pattern, options }) => new Extension(TYPE.regex, Buffer.from(`${pattern}\0${[...options].sort().join('')}`)),
  // Version 1 calls the collection `namespace`.
  DBRef: ({ collection, namespace, oid, db, fields }) => ({
    $ref: collection ?? namespace,
    $id: oid,
    ...(db !== undefined && db !== null && { $db: db }),
    ...fields,
  }),
}));

/** What to use in place of a type that the node lacks. */
const INSTEAD = new Map(Object.entries({
  Timestamp: 'use a Date',
  MinKey: 'omit the lower bound',
  MaxKey: 'omit the upper bound',
  Code: 'use a string',
  Symbol: 'use a string',
  BSONSymbol: 'use a string',
}));

/** The buffer of a Binary may have room after `position`. */
function binary({ buffer, position, sub_type: subtype }) {
  const bytes = Buffer.from(buffer.slice(0, position));
  if (subtype === 0) return bytes;
  if (subtype === UUID_SUBTYPE && bytes.length === 16) return new Extension(TYPE.uuid, bytes);
  return new Extension(TYPE.subtypedBinary, Buffer.concat([Buffer.of(subtype), bytes]));
}

/**
 * In a plain object, also of another realm, `_bsontype` is an ordinary field: parsed input must not
 * pose as a typed value.
 * @param {unknown} value @returns {boolean}
 */
function isBSON(value) {
  if (typeof value !== 'object' || typeof value?._bsontype !== 'string') return false;
  const prototype = Object.getPrototypeOf(value);
  return prototype !== null && Object.getPrototypeOf(prototype) !== null;
}

/**
 * The equivalent of a value for which `isBSON` holds. Throws if the node has no such type.
 * @param {{_bsontype: string}} value @returns {Extension | Buffer | number | bigint | object}
 */
function fromBSON(value) {
  const name = value._bsontype;
  const equivalent = EQUIVALENTS.get(name);
  if (equivalent !== undefined) return equivalent(value);
  throw refusal(`The BSON type ${name} is not supported${INSTEAD.has(name) ? `: ${INSTEAD.get(name)}` : ''}`);
}

module.exports = { isBSON, fromBSON };
