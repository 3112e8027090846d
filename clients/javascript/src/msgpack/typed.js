'use strict';

/** UUIDs, ObjectIds, decimals and regular expressions as MessagePack extensions (docs/reference/protocol.md). */

const { randomBytes, randomUUID } = require('node:crypto');
const { inspect } = require('node:util');
const { Extension } = require('./values');

const TYPE = { uuid: 96, objectId: 97, decimal: 98, regex: 99 };

/** An extension with a text form, which is also its JSON. */
class TypedValue extends Extension {
  /** Whether the other value has the same type and bytes. */
  equals(other) {
    return other instanceof Extension && other.type === this.type && Buffer.compare(this.data, other.data) === 0;
  }

  toJSON() {
    return this.toString();
  }

  [inspect.custom]() {
    return `new ${this.constructor.name}('${this}')`;
  }
}

function identifier(value, count, name) {
  if (typeof value === 'string' && value.length === 2 * count && /^[0-9a-f]*$/i.test(value)) return Buffer.from(value, 'hex');
  if (ArrayBuffer.isView(value) && value.length === count) return Buffer.from(value);
  throw new RangeError(`${name} must be ${2 * count} hexadecimal digits or ${count} bytes`);
}

class UUID extends TypedValue {
  /** @param {string | Uint8Array} [value] without it, a random one */
  constructor(value = randomUUID()) {
    super(TYPE.uuid, identifier(typeof value === 'string' ? value.replaceAll('-', '') : value, 16, 'a UUID'));
  }

  toString() {
    return this.data.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  }
}

class ObjectId extends TypedValue {
  /** @param {string | Uint8Array} [value] without it, a new one */
  constructor(value) {
    super(TYPE.objectId, value === undefined ? randomBytes(12) : identifier(value, 12, 'an ObjectId'));
    if (value === undefined) this.data.writeUInt32BE(Math.floor(Date.now() / 1000) >>> 0);
  }

  /** The second of its creation. */
  getTimestamp() {
    return new Date(this.data.readUInt32BE(0) * 1000);
  }

  toString() {
    return this.data.toString('hex');
  }
}

const DECIMAL_MARKER = Buffer.from('d128');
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

module.exports = { Decimal128, ObjectId, UUID, fromExtension, regexToExtension };
