/** Batches, the bulk writer and ingest channels. */

import { AnyDocument, Key, NewDocument, Replacement } from './documents';
import { Filter, Update } from './filters';
import { WriteOptions } from './options';

export interface BatchOptions extends WriteOptions {
  /** All writes succeed, or none is made (true). */
  atomic?: boolean;
  /** If not atomic: stop at the first failure (true). */
  ordered?: boolean;
}

/** Conditions on the document of an operation. If it does not meet them, the operation fails with `CONFLICT`. */
export interface Guard<T = AnyDocument> {
  filters?: Filter<T>;
  ifMatch?: number;
}

export type BatchOperation<T = AnyDocument> = { collection?: string } & (
  | { op: 'create'; data: NewDocument<T> }
  | { op: 'put'; upsert?: boolean } & ({ data: NewDocument<T>; key?: Key } | { data: Replacement<T>; key: Key }) & Guard<T>
  | { op: 'update'; key: Key; updates: Update<T>; upsert?: boolean } & Guard<T>
  | { op: 'delete'; key: Key } & Guard<T>);

export interface BatchResult<K = string> {
  ids: K[];
  count: number;
  /** The failed operations. Only the `result` of a `BulkWriteError` has them. */
  errors?: { index: number; code: string; error: string }[];
}

export interface BulkOptions extends Omit<WriteOptions, 'signal'> {
  /** The greatest number of items in a batch (1,000). */
  batchSize?: number;
  /** The greatest number of bytes in a batch (1 MiB). */
  batchBytes?: number;
  /** The longest time that the first item of a batch waits, in milliseconds (20). */
  flushMS?: number;
  /** The number of batches in flight (2), which never share a key; always 1 with `ordered`. */
  concurrency?: number;
  /** Writes the items in order and stops at the first failure (false). */
  ordered?: boolean;
  /** The number of the first item (0), to continue an import. */
  startAt?: number;
  onError?: (error: BulkItemError) => void;
}

export interface BulkItemError { index: number; code: string; message: string; outcome: 'none' | 'unknown'; cause?: unknown }

export interface BulkResult {
  acknowledged: number;
  failed: number;
  /** All items before this number are acknowledged. */
  checkpoint: number;
  errors: BulkItemError[];
}

export class BulkWriter<T extends object = AnyDocument> {
  private constructor();
  readonly checkpoint: number;
  readonly result: BulkResult;
  /** These methods resolve when there is room for another item. */
  insert(document: NewDocument<T>): Promise<void>;
  put(document: NewDocument<T>): Promise<void>;
  update(key: Key, updates: Update<T>, options?: { upsert?: boolean } & Guard<T>): Promise<void>;
  delete(key: Key, options?: Guard<T>): Promise<void>;
  add(operation: BatchOperation<T>): Promise<void>;
  /** Waits for all items; rejects with `BulkWriteError` if items failed since the last call. */
  flush(): Promise<BulkResult>;
  close(): Promise<BulkResult>;
  [Symbol.asyncDispose](): Promise<void>;
}

export interface ChannelOptions extends Omit<WriteOptions, 'signal'> {
  /** The collection that receives each record with a rejected item, as a whole. Without it, such a record fails its batch. */
  deadLetters?: string;
  /** The number of items at which a batch is sent (1,000). */
  batchSize?: number;
  /** The greatest number of bytes in a batch of several records (1 MiB). */
  batchBytes?: number;
  /** The longest time that the first record of a batch waits, in milliseconds (20). */
  flushMS?: number;
  /** The number of batches in flight (4). */
  inFlight?: number;
}

/** Commits writes together with their position in a source. A failed batch ends the writer. */
export class ChannelWriter<T extends object = AnyDocument> {
  private constructor();
  /** The last acknowledged offset; null if the channel has none. */
  readonly offset: string | null;
  /** The items and the dead letters that the channel has written since its creation. */
  readonly written: number;
  readonly rejected: number;
  /** These methods add an item to the current record. One that throws adds nothing. */
  insert(document: NewDocument<T>): void;
  insert(document: object, options: { collection: string }): void;
  put(document: NewDocument<T>): void;
  put(document: object, options: { collection: string }): void;
  update(key: Key, updates: Update<T>, options?: { upsert?: boolean } & Guard<T>): void;
  update(key: Key, updates: Update<AnyDocument>, options: { collection: string; upsert?: boolean } & Guard<AnyDocument>): void;
  delete(key: Key, options?: Guard<T>): void;
  delete(key: Key, options: { collection: string } & Guard<AnyDocument>): void;
  /** Adds a dead letter. Needs `deadLetters`. */
  reject(record: unknown, reason: string): void;
  /** Ends the record: all items so far come from the source up to `offset`. Resolves when there is room for another. */
  advance(offset: string): Promise<void>;
  /** Commits everything up to the last `advance`. */
  flush(): Promise<void>;
  /** Flushes, and rejects if items follow the last `advance`. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}
