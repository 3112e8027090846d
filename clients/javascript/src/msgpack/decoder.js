'use strict';

/**
 * Converts MessagePack to JavaScript values.
 *
 * The bytes are not trusted: every length is compared with the remaining bytes before memory is allocated, the depth is
 * limited, text has to be valid UTF-8, and no key can change a prototype (`__proto__` becomes an ordinary property). 64-bit
 * integers become numbers if that is exact, otherwise BigInts. A map with keys that are not strings becomes a `Map`.
 */

const { DEPTH_MAX } = require('./values');
const { Timestamp } = require('./timestamp');
const { fromExtension } = require('./typed');
const { ProtocolError } = require('../errors');
const { KeyCache } = require('./keycache');
const { StoredForm, losesFloatType } = require('./storedform');
const { asciiText, ASCII_MAX } = require('./ascii');

const f64 = new Float64Array(1);
const f32 = new Float32Array(1);
const f64Bytes = new Uint8Array(f64.buffer);
const f32Bytes = new Uint8Array(f32.buffer);
const isLittleEndian = new Uint8Array(new Uint16Array([1]).buffer)[0] === 1;
const TWO_32 = 0x1_0000_0000;
const strictUTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

class Decoder {
  /**
   * @param {object} [options]
   * @param {'auto' | 'bigint' | 'number'} [options.bigints] `'bigint'`: all 64-bit integers become BigInts; `'number'`: none
   * does
   * @param {boolean} [options.textKeys] a key that is not a string is an error, as on the node
   */
  constructor(options = {}) {
    this.bigints = options.bigints ?? 'auto';
    this.textKeys = options.textKeys ?? false;
    this.keys = new KeyCache();
    this.buffer = Buffer.alloc(0);
    this.position = 0;
    this.end = 0;
    this.isCreated = false;
  }

  /**
   * Decodes a single value; additional bytes after it are an error.
   * @param {boolean} [isCreated] it is the response to CREATE. A stored document begins with `_id`,
   * so a first entry `id` is the node's addition. Skipping it is much cheaper than deleting it.
   */
  decode(buffer, start = 0, end = buffer.length, isCreated = false) {
    this.isCreated = isCreated;
    this.buffer = buffer;
    this.position = start;
    this.end = end;
    const value = this.readValue(0);
    if (this.position !== end) this.fail('trailing bytes after the value');
    return value;
  }

  fail(what) {
    throw new ProtocolError(`Invalid MessagePack at byte ${this.position}: ${what}`);
  }

  /** Skips `count` bytes and returns the position of the first. */
  take(count) {
    const at = this.position;
    if (count > this.end - at) this.fail('the value is truncated');
    this.position = at + count;
    return at;
  }

  readValue(depth) {
    if (this.position >= this.end) this.fail('the value is truncated');
    const byte = this.buffer[this.position++];
    if (byte < 0x80) return byte;
    if (byte < 0x90) return this.readMap(byte & 0x0f, depth);
    if (byte < 0xa0) return this.readArray(byte & 0x0f, depth);
    if (byte < 0xc0) return this.readString(byte & 0x1f);
    if (byte >= 0xe0) return byte - 0x100;
    switch (byte) {
      case 0xc0:
        return null;
      case 0xc2:
        return false;
      case 0xc3:
        return true;
      case 0xc4:
        return this.readBinary(this.readUInt8());
      case 0xc5:
        return this.readBinary(this.readUInt16());
      case 0xc6:
        return this.readBinary(this.readUInt32());
      case 0xc7:
        return this.readExtension(this.readUInt8());
      case 0xc8:
        return this.readExtension(this.readUInt16());
      case 0xc9:
        return this.readExtension(this.readUInt32());
      case 0xca:
        return this.readFloat32();
      case 0xcb:
        return this.readFloat64();
      case 0xcc:
        return this.readUInt8();
      case 0xcd:
        return this.readUInt16();
      case 0xce:
        return this.readUInt32();
      case 0xcf:
        return this.readUInt64();
      case 0xd0:
        return (this.readUInt8() << 24) >> 24;
      case 0xd1:
        return (this.readUInt16() << 16) >> 16;
      case 0xd2:
        return this.readUInt32() | 0;
      case 0xd3:
        return this.readInt64();
      case 0xd4:
        return this.readExtension(1);
      case 0xd5:
        return this.readExtension(2);
      case 0xd6:
        return this.readExtension(4);
      case 0xd7:
        return this.readExtension(8);
      case 0xd8:
        return this.readExtension(16);
      case 0xd9:
        return this.readString(this.readUInt8());
      case 0xda:
        return this.readString(this.readUInt16());
      case 0xdb:
        return this.readString(this.readUInt32());
      case 0xdc:
        return this.readArray(this.readUInt16(), depth);
      case 0xdd:
        return this.readArray(this.readUInt32(), depth);
      case 0xde:
        return this.readMap(this.readUInt16(), depth);
      case 0xdf:
        return this.readMap(this.readUInt32(), depth);
      default:
        return this.fail('0xc1 is not a valid type byte');
    }
  }

  readUInt8() {
    return this.buffer[this.take(1)];
  }

  readUInt16() {
    const at = this.take(2);
    return (this.buffer[at] << 8) | this.buffer[at + 1];
  }

  readUInt32() {
    const at = this.take(4);
    const buffer = this.buffer;
    return ((buffer[at] << 24) | (buffer[at + 1] << 16) | (buffer[at + 2] << 8) | buffer[at + 3]) >>> 0;
  }

  readUInt64() {
    const high = this.readUInt32();
    const low = this.readUInt32();
    if (this.bigints !== 'bigint' && (high < 0x20_0000 || this.bigints === 'number')) return high * TWO_32 + low;
    return (BigInt(high) << 32n) | BigInt(low);
  }

  readInt64() {
    const high = this.readUInt32() | 0;
    const low = this.readUInt32();
    if (this.bigints !== 'bigint') {
      const value = high * TWO_32 + low;
      if (Number.isSafeInteger(value) || this.bigints === 'number') return value;
    }
    return (BigInt(high) << 32n) | BigInt(low);
  }

  readFloat32() {
    const at = this.take(4);
    for (let i = 0; i < 4; i++) f32Bytes[isLittleEndian ? 3 - i : i] = this.buffer[at + i];
    return f32[0];
  }

  readFloat64() {
    const at = this.take(8);
    const buffer = this.buffer;
    if (isLittleEndian) { for (let i = 0; i < 8; i++) f64Bytes[7 - i] = buffer[at + i]; }
    else for (let i = 0; i < 8; i++) f64Bytes[i] = buffer[at + i];
    return f64[0];
  }

  readString(count) {
    const at = this.take(count);
    return (count <= ASCII_MAX ? asciiText(this.buffer, at, count) : null) ?? this.longString(at, count);
  }

  longString(at, count) {
    const text = this.buffer.utf8Slice(at, at + count);
    // Invalid bytes are decoded as U+FFFD. The text may also contain a real U+FFFD, so it is decoded again with a strict
    // decoder.
    if (text.includes('\ufffd')) {
      try {
        return strictUTF8.decode(this.buffer.subarray(at, at + count));
      } catch {
        this.position = at;
        this.fail('a string that is not UTF-8');
      }
    }
    return text;
  }

  readBinary(count) {
    const at = this.take(count);
    return Buffer.from(this.buffer.subarray(at, at + count));
  }

  readArray(count, depth) {
    if (depth >= DEPTH_MAX) this.fail(`nesting deeper than ${DEPTH_MAX}`);
    if (count > this.end - this.position) this.fail('the array is truncated');
    const values = new Array(count);
    let floats = null;
    for (let i = 0; i < count; i++) {
      const first = this.buffer[this.position];
      const value = values[i] = this.readValue(depth + 1);
      if (losesFloatType(first, value)) (floats ??= []).push(i, first, value);
    }
    return floats === null ? values : StoredForm.attach(values, floats, null);
  }

  readMap(count, depth) {
    if (depth >= DEPTH_MAX) this.fail(`nesting deeper than ${DEPTH_MAX}`);
    if (count > (this.end - this.position) / 2) this.fail('the map is truncated');
    if (depth === 0 && this.isCreated && count > 0 && this.skipID()) count--;
    const object = {};
    let floats = null;
    let names = null;
    for (let i = 0; i < count; i++) {
      const byte = this.position < this.end ? this.buffer[this.position] : 0xc1;
      let key;
      if ((byte & 0xe0) === 0xa0) {
        const length = byte & 0x1f;
        this.position++;
        const at = this.take(length);
        key = this.keys.find(this.buffer, at, length) ?? this.rareKey(at, length);
      } else if (byte >= 0xd9 && byte <= 0xdb) {
        key = this.readValue(depth + 1);
      } else {
        return this.readEntries(object, count - i, depth);
      }
      if (names !== null || startsWithDigit(key)) (names ??= Object.keys(object)).push(key);
      const first = this.buffer[this.position];
      const value = this.readValue(depth + 1);
      if (losesFloatType(first, value)) (floats ??= []).push(key, first, value);
      if (key === '__proto__') setOwn(object, key, value);
      else object[key] = value;
    }
    return floats === null && names === null ? object : StoredForm.attach(object, floats, names);
  }

  /** Skips the next entry of a map if it is named `id`, and returns whether it was. */
  skipID() {
    const { buffer, position } = this;
    if (buffer[position] !== 0xa2 || buffer[position + 1] !== 0x69 || buffer[position + 2] !== 0x64) return false;
    this.take(3);
    this.readValue(1);
    return true;
  }

  rareKey(at, length) {
    this.position = at;
    const key = this.readString(length);
    this.keys.keep(this.buffer, at, length, key);
    return key;
  }

  /** Reads the rest of a map after the first key that is not a string, and returns a `Map` with the previous entries. */
  readEntries(object, count, depth) {
    if (this.textKeys) this.fail('a key that is not a string');
    const map = new Map(Object.entries(object));
    for (let i = 0; i < count; i++) {
      const key = this.readValue(depth + 1);
      map.set(key, this.readValue(depth + 1));
    }
    return map;
  }

  readExtension(count) {
    const type = (this.readUInt8() << 24) >> 24;
    if (type === -1) return this.readTimestamp(count);
    return fromExtension(type, this.readBinary(count));
  }

  readTimestamp(count) {
    let seconds;
    let nanoseconds = 0;
    if (count === 4) {
      seconds = this.readUInt32();
    } else if (count === 8) {
      const high = this.readUInt32();
      seconds = (high & 3) * TWO_32 + this.readUInt32();
      nanoseconds = high >>> 2;
    } else if (count === 12) {
      nanoseconds = this.readUInt32();
      const at = this.take(8);
      const wide = this.buffer.readBigInt64BE(at);
      seconds = wide >= Number.MIN_SAFE_INTEGER && wide <= Number.MAX_SAFE_INTEGER ? Number(wide) : wide;
    } else {
      this.fail('a timestamp must have 4, 8 or 12 bytes');
    }
    if (nanoseconds > 999_999_999) this.fail('a timestamp with more than 999999999 nanoseconds');
    if (nanoseconds % 1e6 === 0 && typeof seconds === 'number') {
      const date = new Date(seconds * 1000 + nanoseconds / 1e6);
      if (!Number.isNaN(date.getTime())) return date;
    }
    return new Timestamp(seconds, nanoseconds);
  }
}

function startsWithDigit(text) {
  const unit = text.length === 0 ? 0 : text.charCodeAt(0);
  return unit >= 0x30 && unit <= 0x39;
}

function setOwn(object, key, value) {
  Object.defineProperty(object, key, { value, enumerable: true, configurable: true, writable: true });
}

module.exports = { Decoder };
