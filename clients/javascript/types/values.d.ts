/** The classes of values that JavaScript lacks, and the codec. */

import { BSONValue } from './documents';

/** An extension value of MessagePack. */
export class Extension {
  constructor(type: number, data: Uint8Array);
  readonly type: number;
  readonly data: Uint8Array;
}

/** An exact decimal number of up to 34 digits. */
export class Decimal128 extends Extension {
  constructor(value: string | bigint);
  /** Whether the bytes are the same: 1.0 differs from 1.00. */
  equals(other: unknown): boolean;
  toJSON(): string;
}

/** MongoDB's ObjectId, from 24 hexadecimal digits, from 12 bytes, or new. */
export class ObjectId extends Extension {
  constructor(value?: string | Uint8Array | ObjectId | BSONValue);
  /** Whether the value is an ObjectId, 24 hexadecimal digits or 12 bytes. */
  static isValid(value: unknown): boolean;
  static createFromHexString(hex: string): ObjectId;
  /** The least ObjectId of a second since 1970, for range queries. */
  static createFromTime(seconds: number): ObjectId;
  getTimestamp(): Date;
  toHexString(): string;
  toString(encoding?: 'hex' | 'base64'): string;
  equals(other: unknown): boolean;
  toJSON(): string;
}

/** A UUID, from its text, from 16 bytes, or random. */
export class UUID extends Extension {
  constructor(value?: string | Uint8Array);
  toString(encoding?: 'hex' | 'base64'): string;
  equals(other: unknown): boolean;
  toJSON(): string;
}

/** A `Date` that keeps digits below a millisecond, or a time outside the range of `Date`, until it is changed. */
export class Timestamp extends Date {
  constructor(seconds: number | bigint, nanoseconds?: number);
  readonly seconds: number | bigint;
  readonly nanoseconds: number;
  toDate(): Date;
}

/** For `JSON.stringify`, which does not support BigInt: converts it to a string with all digits. */
export function bigintsAsText(name: string, value: unknown): unknown;

export function encode(value: unknown): Uint8Array;
export function decode(bytes: Uint8Array, options?: { bigints?: 'auto' | 'bigint' | 'number' }): unknown;
/** Converts the bytes of a vector to numbers. */
export function vectorFromBytes(bytes: Uint8Array): Float32Array;
