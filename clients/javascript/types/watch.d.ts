/** Change streams. */

import { AnyDocument, KeyOf, WithId } from './documents';
import { Filter, Projection } from './filters';
import { Position, ReadPreference } from './options';

export interface WatchOptions<T = any> {
  /** Applies to the new document of an insert or update, and to the old one of a delete. */
  filters?: Filter<T>;
  /** Applies to the fields of the event, like MongoDB's `$match`: `{'updateDescription.updatedFields.state': 'paid'}`. */
  eventFilters?: Filter;
  projection?: Projection<T>;
  /** A live query: the current matches as inserts, `ready`, and then the changes of that set. */
  live?: boolean;
  /** `false` omits `fullDocumentBeforeChange`. */
  beforeImages?: boolean;
  /** Starts at the position of this named consumer, and creates it if it is new. See `ack`. */
  consumer?: string;
  /** Omits the conditions of `filters` that are undefined, instead of failing. */
  ignoreUndefined?: boolean;
  operations?: readonly ('insert' | 'update' | 'delete')[];
  /** `false` omits the field `vector` from documents. */
  includeVector?: boolean;
  /** The token of an earlier event or stream; the stream continues after it. */
  resumeAfter?: Uint8Array;
  /** Starts with the changes after this position, on the cluster of the default database. */
  startAfter?: Position;
  readPreference?: ReadPreference;
  database?: string;
  signal?: AbortSignal;
  /** How long the stream looks for a node before it fails (60,000). */
  resumeTimeoutMS?: number;
  /** The time limit of opening the stream; by default that of the client. */
  timeoutMS?: number;
}

export interface ChangeEvent<T extends object = AnyDocument> {
  operationType: 'insert' | 'update' | 'delete' | 'dropCollection' | 'dropDatabase' | 'renameCollection' | 'ready' | (string & {});
  ns: { db: string; coll?: string };
  /** Only in renameCollection events. */
  to?: { db: string; coll: string };
  timestamp: number;
  documentKey?: { _id: KeyOf<T> };
  /** Only in insert and update events. */
  fullDocument?: WithId<T>;
  /** Only in update events. */
  updateDescription?: {
    updatedFields: Partial<T>;
    removedFields?: string[];
    /** The arrays that only lost trailing elements. They are not in `updatedFields`. */
    truncatedArrays?: { field: string; newSize: number }[];
  };
  /** Only in update and delete events of a collection with `beforeImages`. */
  fullDocumentBeforeChange?: WithId<T>;
  /** In a live query: a current match, or an update by which a document entered or left the result. */
  cause?: 'initial' | 'update';
  /** In the log of the cluster that sent the event. */
  position: Position;
  resumeToken: Uint8Array;
}

export class ChangeStream<T extends object = AnyDocument> implements AsyncIterable<ChangeEvent<T>> {
  private constructor();
  /** Resolves when the subscription has started; all later changes are included. */
  ready(): Promise<this>;
  readonly resumeToken: Uint8Array | undefined;
  /** The number of received events that were not read yet. */
  readonly bufferedCount: number;
  readonly isClosed: boolean;
  next(): Promise<ChangeEvent<T> | null>;
  tryNext(): ChangeEvent<T> | null;
  /** Advances the `consumer` past the last event that was read. */
  ack(): Promise<void>;
  close(): Promise<void>;
  [Symbol.asyncIterator](): AsyncIterator<ChangeEvent<T>, undefined>;
  [Symbol.asyncDispose](): Promise<void>;
}
