'use strict';

/**
 * Converts JavaScript values to MessagePack.
 *
 * The buffer grows and is reused; every value has its shortest form. Whole numbers up to 2^53 become integers, all other
 * numbers float64, including `-0`. A BigInt becomes an integer with up to 64 bits. `undefined` is omitted in maps and becomes
 * nil in arrays. Functions, symbols, invalid Unicode, holes in arrays and cycles are errors. So is an object whose content is not
 * in its own properties, such as a Blob. An error names the path of the value.
 */

const { types } = require('node:util');
const { IS_EXTENSION, DEPTH_MAX, refusal } = require('./values');
const { isBSON, fromBSON } = require('./bson');
const { partsOf } = require('./timestamp');
const { regexToExtension } = require('./typed');
const { FLOAT32, FLOAT64, StoredForm, orderedNames, unchangedFloats } = require('./storedform');
const { ValidationError } = require('../errors');

const f64 = new Float64Array(1);
const f64Bytes = new Uint8Array(f64.buffer);
const isLittleEndian = new Uint8Array(new Uint16Array([1]).buffer)[0] === 1;
const TWO_32 = 0x1_0000_0000;
const loneSurrogate = /[\ud800-\udbff](?![\udc00-\udfff])|(?<![\ud800-\udbff])[\udc00-\udfff]/;
const plainPrototype = Object.prototype;
/** From this depth on, the containers around a value are recorded, so that a container that contains itself is found. */
const TRACKED_DEPTH = 8;

class Encoder {
  constructor(size = 1024) {
    this.buffer = Buffer.allocUnsafe(size);
    this.position = 0;
    this.around = [];
  }

  /** A copy of the bytes written so far. */
  copy() {
    const bytes = Buffer.allocUnsafe(this.position);
    this.buffer.copy(bytes, 0, 0, this.position);
    return bytes;
  }

  /** Removes the written bytes. A buffer that has become very large is replaced. */
  reset() {
    this.position = 0;
    if (this.around.length > 0) this.around = [];
    if (this.buffer.length > 1 << 20) this.buffer = Buffer.allocUnsafe(1024);
  }

  /** Makes room for `count` more bytes. */
  reserve(count) {
    const needed = this.position + count;
    if (needed <= this.buffer.length) return;
    const grown = Buffer.allocUnsafeSlow(Math.max(needed, this.buffer.length * 2));
    this.buffer.copy(grown, 0, 0, this.position);
    this.buffer = grown;
  }

  writeValue(value, depth = 0) {
    switch (typeof value) {
      case 'string':
        return this.writeString(value);
      case 'number':
        return this.writeNumber(value);
      case 'boolean':
        this.reserve(1);
        this.buffer[this.position++] = value ? 0xc3 : 0xc2;
        return;
      case 'undefined':
        return this.writeNil();
      case 'bigint':
        return this.writeBigInt(value);
      case 'object':
        if (value === null) return this.writeNil();
        if (depth >= TRACKED_DEPTH && isContainer(value)) this.enter(value, depth);
        if (Array.isArray(value)) return this.writeArray(value, depth + 1);
        return this.writeObject(value, depth + 1);
      default:
        throw refusal(`A ${typeof value} cannot be stored`);
    }
  }

  /**
   * Records a container and throws if it contains itself. Without this check, a tree whose nodes refer to their parents would
   * be written again at every level and never end.
   */
  enter(value, depth) {
    for (let level = TRACKED_DEPTH; level < depth; level++) {
      if (this.around[level] === value) throw new ValidationError('The value contains itself');
    }
    if (depth >= DEPTH_MAX) throw new ValidationError(`The value is nested deeper than ${DEPTH_MAX} levels`);
    this.around[depth] = value;
  }

  writeNil() {
    this.reserve(1);
    this.buffer[this.position++] = 0xc0;
  }

  writeNumber(value) {
    this.reserve(9);
    const buffer = this.buffer;
    let at = this.position;
    if (value === (value | 0) && (value !== 0 || 1 / value > 0)) {
      if (value >= 0) {
        if (value < 0x80) {
          buffer[at++] = value;
        } else if (value < 0x100) {
          buffer[at++] = 0xcc;
          buffer[at++] = value;
        } else if (value < 0x10000) {
          buffer[at++] = 0xcd;
          buffer[at++] = value >> 8;
          buffer[at++] = value;
        } else {
          buffer[at++] = 0xce;
          at = put32(buffer, at, value);
        }
      } else if (value >= -0x20) {
        buffer[at++] = value;
      } else if (value >= -0x80) {
        buffer[at++] = 0xd0;
        buffer[at++] = value;
      } else if (value >= -0x8000) {
        buffer[at++] = 0xd1;
        buffer[at++] = value >> 8;
        buffer[at++] = value;
      } else {
        buffer[at++] = 0xd2;
        at = put32(buffer, at, value);
      }
    } else if (Number.isSafeInteger(value) && value !== 0) {
      if (value >= 0 && value < TWO_32) {
        buffer[at++] = 0xce;
        at = put32(buffer, at, value);
      } else {
        buffer[at++] = value >= 0 ? 0xcf : 0xd3;
        at = put32(buffer, at, Math.floor(value / TWO_32));
        at = put32(buffer, at, value);
      }
    } else {
      f64[0] = value;
      buffer[at++] = 0xcb;
      if (isLittleEndian) { for (let i = 7; i >= 0; i--) buffer[at++] = f64Bytes[i]; }
      else for (let i = 0; i < 8; i++) buffer[at++] = f64Bytes[i];
    }
    this.position = at;
  }

  /** Writes a number as the float type that `byte` names, even if it is whole. */
  writeFloat(value, byte) {
    this.reserve(9);
    const at = this.position;
    this.buffer[at] = byte;
    this.position = byte === FLOAT32 ? this.buffer.writeFloatBE(value, at + 1) : this.buffer.writeDoubleBE(value, at + 1);
  }

  writeBigInt(value) {
    if (value >= -0x8000_0000n && value < 0x1_0000_0000n) return this.writeNumber(Number(value));
    this.reserve(9);
    if (value >= 0n) {
      if (value > 0xffff_ffff_ffff_ffffn) throw refusal('An integer must fit in 64 bits');
      this.buffer[this.position] = 0xcf;
      this.buffer.writeBigUInt64BE(value, this.position + 1);
    } else {
      if (value < -0x8000_0000_0000_0000n) throw refusal('An integer must fit in 64 bits');
      this.buffer[this.position] = 0xd3;
      this.buffer.writeBigInt64BE(value, this.position + 1);
    }
    this.position += 9;
  }

  writeString(text) {
    const length = text.length;
    if (length >= 64) return this.writeLongString(text);
    this.reserve(2 + length * 3);
    const buffer = this.buffer;
    const start = this.position;
    let at = start + (length < 32 ? 1 : 2);
    const first = at;
    for (let i = 0; i < length; i++) {
      const unit = text.charCodeAt(i);
      if (unit >= 0x80) return this.writeLongString(text);
      buffer[at++] = unit;
    }
    if (first === start + 1) {
      buffer[start] = 0xa0 | length;
    } else {
      buffer[start] = 0xd9;
      buffer[start + 1] = length;
    }
    this.position = at;
  }

  writeLongString(text) {
    if (text.isWellFormed ? !text.isWellFormed() : loneSurrogate.test(text)) {
      throw refusal('A string with an unpaired surrogate cannot be stored');
    }
    const count = Buffer.byteLength(text);
    this.reserve(5 + count);
    if (count < 32) this.buffer[this.position++] = 0xa0 | count;
    else this.writeLength(count, 0xd9, 0xda, 0xdb);
    this.buffer.write(text, this.position, count, 'utf8');
    this.position += count;
  }

  /** Writes a length in the 8, 16 or 32 bit form with its first byte. The caller has made room for it. */
  writeLength(count, code8, code16, code32) {
    if (count < 0x100 && code8 !== 0) {
      this.buffer[this.position++] = code8;
      this.buffer[this.position++] = count;
    } else if (count < 0x10000) {
      this.buffer[this.position++] = code16;
      this.buffer[this.position++] = count >> 8;
      this.buffer[this.position++] = count;
    } else if (count < TWO_32) {
      this.buffer[this.position++] = code32;
      this.position = put32(this.buffer, this.position, count);
    } else {
      throw new ValidationError('A value must not exceed 4 GiB');
    }
  }

  writeArrayHeader(count) {
    this.reserve(5);
    if (count < 16) this.buffer[this.position++] = 0x90 | count;
    else this.writeLength(count, 0, 0xdc, 0xdd);
  }

  writeMapHeader(count) {
    this.reserve(5);
    if (count < 16) this.buffer[this.position++] = 0x80 | count;
    else this.writeLength(count, 0, 0xde, 0xdf);
  }

  writeArray(values, depth) {
    this.writeArrayHeader(values.length);
    const form = StoredForm.of(values);
    const floats = form && unchangedFloats(values, form);
    let i = 0;
    try {
      for (; i < values.length; i++) {
        const value = values[i];
        if (value === undefined && !(i in values)) throw refusal('A hole in an array cannot be stored');
        if (floats?.[i] === undefined) this.writeValue(value, depth);
        else this.writeFloat(value, floats[i]);
      }
    } catch (error) {
      throw within(i, error);
    }
  }

  writeObject(value, depth) {
    const prototype = Object.getPrototypeOf(value);
    if (prototype === plainPrototype || prototype === null) return this.writeMap(value, depth);
    // Recognises values by their type instead of their class, because test runners and `vm` have their own classes.
    if (types.isUint8Array(value)) return this.writeBinary(value);
    if (types.isDate(value)) return this.writeDate(value);
    if (types.isMap(value)) return this.writeEntries(value, depth);
    if (value[IS_EXTENSION]) return this.writeExtension(value.type, value.data);
    if (isBSON(value)) return this.writeBSON(value, depth);
    if (types.isFloat32Array(value)) return this.writeBinary(float32Bytes(value));
    if (types.isAnyArrayBuffer(value)) return this.writeBinary(new Uint8Array(value));
    if (types.isDataView(value)) return this.writeBinary(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
    if (types.isRegExp(value)) {
      const extension = regexToExtension(value);
      if (extension === undefined) throw refusal('A RegExp with the flag y or v cannot be stored');
      return this.writeExtension(extension.type, extension.data);
    }
    if (ArrayBuffer.isView(value) || types.isSet(value) || types.isPromise(value)) {
      throw refusal(`A ${value.constructor.name} cannot be stored: convert it to an array, a map or a Uint8Array`);
    }
    if (typeof value.toJSON === 'function') return this.writeValue(value.toJSON(), depth);
    // The message of an error is not enumerable, but it is the reason for storing the error.
    if (types.isNativeError(value)) return this.writeMap({ name: value.name, message: value.message, ...value }, depth);
    if (hidesContent(value)) this.refuse(value);
    return this.writeMap(value.valueOf() === value ? value : this.refuse(value), depth);
  }

  writeBSON(value, depth) {
    const equivalent = fromBSON(value);
    if (value._bsontype === 'Double') this.writeFloat(equivalent, FLOAT64);
    else this.writeValue(equivalent, depth - 1);
  }

  refuse(value) {
    throw refusal(`A ${value.constructor?.name ?? 'wrapped value'} object cannot be stored`);
  }

  /** Writes a map of the object's own properties in their order, without undefined ones. */
  writeMap(object, depth) {
    const form = StoredForm.of(object);
    const floats = form && unchangedFloats(object, form);
    const names = form === null ? Object.keys(object) : orderedNames(object, form);
    let count = names.length;
    for (let i = 0; i < names.length; i++) if (object[names[i]] === undefined) count--;
    this.writeMapHeader(count);
    let written = 0;
    let i = 0;
    try {
      for (; i < names.length; i++) {
        const value = object[names[i]];
        if (value === undefined) continue;
        this.writeString(names[i]);
        if (floats?.[names[i]] === undefined) this.writeValue(value, depth);
        else this.writeFloat(value, floats[names[i]]);
        written++;
      }
    } catch (error) {
      throw within(names[i], error);
    }
    if (written !== count) throw new ValidationError('An object changed while it was read');
  }

  writeEntries(map, depth) {
    const entries = [...map].filter(([, value]) => value !== undefined);
    this.writeMapHeader(entries.length);
    for (const [key, value] of entries) {
      try {
        this.writeValue(key, depth);
        this.writeValue(value, depth);
      } catch (error) {
        throw within(key, error);
      }
    }
  }

  writeBinary(bytes) {
    this.reserve(5 + bytes.length);
    this.writeLength(bytes.length, 0xc4, 0xc5, 0xc6);
    this.buffer.set(bytes, this.position);
    this.position += bytes.length;
  }

  writeDate(date) {
    const { seconds, nanoseconds } = partsOf(date);
    if (Number.isNaN(seconds)) throw refusal('An invalid Date cannot be stored');
    this.writeTimestamp(BigInt(seconds), nanoseconds);
  }

  writeTimestamp(seconds, nanoseconds) {
    this.reserve(15);
    const buffer = this.buffer;
    const at = this.position;
    if (seconds >= 0n && seconds < 0x1_0000_0000n && nanoseconds === 0) {
      buffer[at] = 0xd6;
      buffer[at + 1] = 0xff;
      this.position = put32(buffer, at + 2, Number(seconds));
    } else if (seconds >= 0n && seconds < 0x4_0000_0000n) {
      buffer[at] = 0xd7;
      buffer[at + 1] = 0xff;
      buffer.writeBigUInt64BE((BigInt(nanoseconds) << 34n) | seconds, at + 2);
      this.position = at + 10;
    } else {
      buffer[at] = 0xc7;
      buffer[at + 1] = 12;
      buffer[at + 2] = 0xff;
      put32(buffer, at + 3, nanoseconds);
      buffer.writeBigInt64BE(seconds, at + 7);
      this.position = at + 15;
    }
  }

  writeExtension(type, data) {
    if (!types.isUint8Array(data)) throw refusal('The data of an Extension must be a Uint8Array');
    const count = data.length;
    this.reserve(6 + count);
    const fixed = fixedExtension(count);
    if (fixed !== 0) this.buffer[this.position++] = fixed;
    else this.writeLength(count, 0xc7, 0xc8, 0xc9);
    this.buffer[this.position++] = type;
    this.buffer.set(data, this.position);
    this.position += count;
  }
}

/** Adds the name or index of an entry to the front of the path of a `refusal`. */
function within(name, error) {
  if (!(error instanceof ValidationError) || error.details.reason === undefined) return error;
  const { details, message, stack } = error;
  details.path = details.path === '' ? String(name) : `${String(name)}.${details.path}`;
  error.message = `${details.reason} (at '${details.path}')`;
  error.stack = stack?.replace(message, () => error.message);
  return error;
}

/** Whether an object of a class would be written as `{}` although it has content: in getters, an iterator or internal slots. */
function hidesContent(value) {
  for (const name in value) if (Object.hasOwn(value, name)) return false;
  if (Symbol.toStringTag in value || Symbol.iterator in value || Symbol.asyncIterator in value) return true;
  for (
    let prototype = Object.getPrototypeOf(value);
    Object.getPrototypeOf(prototype) !== null;
    prototype = Object.getPrototypeOf(prototype)
  ) {
    if (Object.values(Object.getOwnPropertyDescriptors(prototype)).some(({ get }) => get !== undefined)) return true;
  }
  return false;
}

/** Only values that contain other values count for the depth; a Date or bytes do not. */
function isContainer(value) {
  return !(ArrayBuffer.isView(value) || types.isDate(value) || value[IS_EXTENSION] || isBSON(value) ||
    types.isAnyArrayBuffer(value) || types.isRegExp(value));
}

function put32(buffer, at, value) {
  buffer[at] = value >>> 24;
  buffer[at + 1] = value >>> 16;
  buffer[at + 2] = value >>> 8;
  buffer[at + 3] = value;
  return at + 4;
}

function fixedExtension(count) {
  switch (count) {
    case 1:
      return 0xd4;
    case 2:
      return 0xd5;
    case 4:
      return 0xd6;
    case 8:
      return 0xd7;
    case 16:
      return 0xd8;
    default:
      return 0;
  }
}

/** The bytes of a vector in little-endian order on all machines. @param {Float32Array} vector */
function float32Bytes(vector) {
  if (isLittleEndian) return new Uint8Array(vector.buffer, vector.byteOffset, vector.byteLength);
  const bytes = new Uint8Array(vector.length * 4);
  const view = new DataView(bytes.buffer);
  for (let i = 0; i < vector.length; i++) view.setFloat32(i * 4, vector[i], true);
  return bytes;
}

module.exports = { Encoder, float32Bytes, isContainer };
