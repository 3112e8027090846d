/** Documents and their keys, as they are written and as they are read. */

import { Decimal128, Extension, ObjectId, UUID } from './values';

/** The values that a document can contain. */
export type Value =
  | null | boolean | number | bigint | string | Date | Uint8Array | Float32Array | Extension | BSONValue | RegExp
  | readonly Value[] | { readonly [name: string]: Value | undefined };

/** A value of MongoDB's package `bson`. It is read as the equivalent of this client. */
export interface BSONValue { readonly _bsontype: string }

/** A document with unknown fields. */
export interface AnyDocument { [name: string]: any }

/** The fields that the node adds to every document. */
export interface Stored {
  _id: string;
  /** ISO 8601 with microseconds and the zone `Z`. */
  _created_at: string;
  _updated_at: string;
}

export type ScalarKey = string | number | bigint | boolean | Date | Uint8Array | Decimal128 | UUID | ObjectId | Extension | BSONValue;

/** The `_id` of a document, or `{_id: value}`, which an object needs. An integer of 64 bits beyond 2^53 - 1 is a BigInt. */
export type Key = ScalarKey | { readonly _id: ScalarKey | object };

declare const verbatim: unique symbol;

/** Marks the documents of a client with the option `verbatim`. It exists only in types. */
interface Verbatim { readonly [verbatim]?: true }

/** `T` as the documents of a client whose option `verbatim` is `V`. */
export type In<V, T> = [V] extends [true] ? T & Verbatim : T;

/** The type of the keys that the node generates. */
type Generated<T> = typeof verbatim extends keyof T ? ObjectId : string;

/** The type of the keys of `T`: that of its `_id`, or else that of generated keys. */
export type KeyOf<T> = string extends keyof T ? any : '_id' extends keyof T ? NonNullable<T['_id' & keyof T]> : Generated<T>;

/** The times of a document, which a verbatim client lacks. */
type Times<T, V> = typeof verbatim extends keyof T ? {} : { _created_at: V; _updated_at: V };

/** The fields that the node adds to `T`. */
export type Added<T, Time = string> = Omit<{ _id: KeyOf<T> } & Times<T, Time>, keyof T>;

/** A document from the node. */
export type WithId<T> = T & Added<T>;

/** The result of `create`. Unless `T` has a field `id`, that is the key, and is not enumerable. */
export type Created<T> = WithId<T> & Omit<{ id: KeyOf<T> }, keyof T>;

/** A document with its revision for `ifMatch`. */
export type WithRevision<T> = WithId<T> & { _rev: number };

/** A document that takes its key from the one it replaces. */
export type Replacement<T> = Omit<T, '_id'> & { _id?: OrBSON<KeyOf<T>> } & Partial<Omit<Times<T, string | Date>, keyof T>>;

/** A new document. It needs its key unless a generated one has the declared type. */
export type NewDocument<T> = Replacement<T> & (Generated<T> extends KeyOf<T> ? unknown : { _id: OrBSON<KeyOf<T>> });

/** The key of an upsert whose filter may have no `_id`. */
export type Upserted<T> = KeyOf<T> | Generated<T>;

export type OrBSON<V> = V | (V extends Extension ? BSONValue : never);
