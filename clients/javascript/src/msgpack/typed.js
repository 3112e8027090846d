'use strict';

/** UUIDs, ObjectIds, decimals and regular expressions as MessagePack extensions (docs/reference/protocol.md). */

const { randomUUID } = require('node:crypto');
const { inspect } = require('node:util');
const { inapplicable, limitArguments, refuseSurplus } = require('../arguments');
const { isBSON, fromBSON } = require('./bson');
const { nextObjectId } = require('./objectid');
const { Extension, TYPE, DECIMAL_MARKER } = require('./values');

/** An extension with a text form, which is also its JSON. */
class TypedValue extends Extension {
  /** Whether the other value has the same type and bytes. */
  equals(value) {
    const other = ownValue(value);
    return other instanceof Extension && other.type === this.type && Buffer.compare(this.data, other.data) === 0;
  }

  toJSON() {
    return this.toString();
  }

  [inspect.custom]() {
    return `new ${this.constructor.name}('${this}')`;
  }
}

function isIdentifier(value, count) {
  if (typeof value === 'string') return value.length === 2 * count && /^[0-9a-f]*$/i.test(value);
  return ArrayBuffer.isView(value) && value.length === count;
}

/** The bytes of an id in the encoding that `toString` was given; undefined for its usual text. */
function encoded(id, encoding) {
  if (encoding === 'hex' || encoding === 'base64') return id.data.toString(encoding);
  if (encoding !== undefined) throw inapplicable('encoding', `${id.constructor.name}.toString`, "it must be 'hex' or 'base64'");
}

function identifier(value, count, name) {
  if (isIdentifier(value, count)) return Buffer.from(value, 'hex');
  throw new RangeError(`${name} must be ${2 * count} hexadecimal digits or ${count} bytes`);
}

class UUID extends TypedValue {
  /** @param {string | Uint8Array} [value] without it, a random one */
  constructor(value = randomUUID()) {
    super(TYPE.uuid, identifier(typeof value === 'string' ? value.replaceAll('-', '') : value, 16, 'a UUID'));
    refuseSurplus('new UUID', arguments, 1);
  }

  toString(encoding) {
    return encoded(this, encoding) ?? this.data.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  }
}

class ObjectId extends TypedValue {
  /** @param {string | Uint8Array | ObjectId} [value] without it, a new one that is greater than the earlier ones */
  constructor(value) {
    const own = ownValue(value);
    const given = own instanceof ObjectId ? own.data : value;
    super(TYPE.objectId, given === undefined ? nextObjectId() : identifier(given, 12, 'an ObjectId'));
    refuseSurplus('new ObjectId', arguments, 1);
  }

  /** Whether the value is an ObjectId, 24 hexadecimal digits or 12 bytes. */
  static isValid(value) {
    return ownValue(value) instanceof ObjectId || isIdentifier(value, 12);
  }

  /** @param {string} hex */
  static createFromHexString(hex) {
    return new ObjectId(String(hex));
  }

  /** The least ObjectId of a second, for range queries. @param {number} seconds since 1970 */
  static createFromTime(seconds) {
    if (typeof seconds !== 'number' || !(seconds >= 0 && seconds < 2 ** 32)) {
      throw new RangeError('the time of an ObjectId must be seconds since 1970, below 2^32');
    }
    const bytes = Buffer.alloc(12);
    bytes.writeUInt32BE(Math.floor(seconds));
    return new ObjectId(bytes);
  }

  /** The second of its creation. */
  getTimestamp() {
    return new Date(this.data.readUInt32BE(0) * 1000);
  }

  toHexString() {
    return this.data.toString('hex');
  }

  toString(encoding) {
    return encoded(this, encoding) ?? this.data.toString('hex');
  }
}

const DIGIT_COUNT_MAX = 34;
const EXPONENT_MIN = -6176;
const EXPONENT_MAX = 6111;

function decimalBits(text) {
  const sign = text.startsWith('-') ? 1n << 127n : 0n;
  if (text === 'NaN') return 0x7cn << 120n;
  if (/^[+-]?Infinity$/.test(text)) return sign | 0x78n << 120n;
  const [, whole = '', fraction = '', power = '0'] = /^[+-]?(\d*)(?:\.(\d*))?(?:e([+-]?\d{1,9}))?$/i.exec(text) ?? [];
  const digits = whole + fraction;
  if (digits === '') throw new RangeError(`'${text}' is not a decimal number`);
  let end = digits.length;
  while (digits[end - 1] === '0') end--;
  const significant = digits.slice(0, end).replace(/^0+/, '');
  const written = Number(power) - fraction.length;
  // Trailing zeros may be added or dropped to bring the digits and the exponent into their ranges.
  const highest = end === 0 ? EXPONENT_MAX : written + digits.length - end;
  const lowest = end === 0 ? EXPONENT_MIN : Math.max(highest - (DIGIT_COUNT_MAX - significant.length), EXPONENT_MIN);
  if (lowest > Math.min(highest, EXPONENT_MAX)) {
    throw new RangeError('a decimal has at most 34 digits, and lies between 1E-6176 and 1E+6145');
  }
  const exponent = Math.min(Math.max(written, lowest), EXPONENT_MAX);
  const coefficient = end === 0 ? 0n : BigInt(significant) * 10n ** BigInt(highest - exponent);
  return sign | BigInt(exponent - EXPONENT_MIN) << 113n | coefficient;
}

/** An exact decimal number of up to 34 digits. It has no arithmetic: pass its text to a decimal library. */
class Decimal128 extends TypedValue {
  /** @param {string | bigint} value not a number, which may have been rounded already */
  constructor(value) {
    if (typeof value !== 'string' && typeof value !== 'bigint') {
      throw new TypeError("a decimal must be created from a string, such as '9.99'");
    }
    const bits = decimalBits(String(value));
    super(TYPE.decimal, Buffer.concat([DECIMAL_MARKER], 20));
    this.data.writeBigUInt64LE(BigInt.asUintN(64, bits), 4);
    this.data.writeBigUInt64LE(bits >> 64n, 12);
    refuseSurplus('new Decimal128', arguments, 1);
  }

  toString() {
    const bits = this.data.readBigUInt64LE(12) << 64n | this.data.readBigUInt64LE(4);
    const sign = bits >> 127n ? '-' : '';
    if ((bits >> 123n & 15n) === 15n) return bits >> 122n & 1n ? 'NaN' : `${sign}Infinity`;
    // A coefficient of more than 34 digits stands for 0. The form that begins with 11 has no other.
    const isLong = (bits >> 125n & 3n) === 3n;
    const coefficient = String(BigInt.asUintN(113, bits));
    const digits = isLong || coefficient.length > DIGIT_COUNT_MAX ? '0' : coefficient;
    const exponent = Number(bits >> (isLong ? 111n : 113n) & 0x3fffn) + EXPONENT_MIN;
    const adjusted = exponent + digits.length - 1;
    if (exponent > 0 || adjusted < -6) {
      return `${sign}${digits[0]}${digits.length > 1 ? '.' : ''}${digits.slice(1)}E${adjusted < 0 ? '' : '+'}${adjusted}`;
    }
    const padded = digits.padStart(1 - exponent, '0');
    return exponent === 0 ? sign + digits : `${sign}${padded.slice(0, exponent)}.${padded.slice(exponent)}`;
  }
}

limitArguments(UUID, { throwing: { 1: 'equals toString' } });
limitArguments(ObjectId, {
  throwing: { 0: 'getTimestamp toHexString', 1: 'equals toString isValid createFromHexString createFromTime' },
});
limitArguments(Decimal128, { throwing: { 0: 'toString', 1: 'equals' } });

/** Undefined if a flag changes what matches in a way that the node lacks. `g` and `d` do not. */
function regexToExtension(regex) {
  if (/[^dgimsu]/.test(regex.flags)) return undefined;
  return new Extension(TYPE.regex, Buffer.from(`${regex.source}\0${regex.flags.replace(/[dg]/g, '')}`));
}

/** Undefined unless a `RegExp` would be written back with the same bytes. */
function toRegex(data) {
  const text = data.toString();
  const end = text.lastIndexOf('\0');
  try {
    const regex = new RegExp(text.slice(0, end), text.slice(end + 1));
    return regexToExtension(regex)?.data.equals(data) ? regex : undefined;
  } catch {
    return undefined;
  }
}

/** The value that an extension stands for. @param {Buffer} data */
function fromExtension(type, data) {
  if (type === TYPE.uuid && data.length === 16) return new UUID(data);
  if (type === TYPE.objectId && data.length === 12) return new ObjectId(data);
  if (type === TYPE.decimal && data.length === 20 && DECIMAL_MARKER.equals(data.subarray(0, 4))) {
    return Reflect.construct(Extension, [type, data], Decimal128);
  }
  return (type === TYPE.regex ? toRegex(data) : undefined) ?? new Extension(type, data);
}

/** A value of the package `bson` in the classes of this client; any other value as it is. */
function ownValue(value) {
  if (!isBSON(value)) return value;
  const equivalent = fromBSON(value);
  return equivalent instanceof Extension ? fromExtension(equivalent.type, equivalent.data) : equivalent;
}

module.exports = { Decimal128, ObjectId, UUID, fromExtension, ownValue, regexToExtension };
