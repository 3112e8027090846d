/** The options of a client, and those of reads and writes. */

import { AnyDocument, ScalarKey } from './documents';
import { Projection, Sort } from './filters';

export type ReadPreference = 'primary' | 'primaryPreferred' | 'secondary' | 'secondaryPreferred' | 'nearest';
export type ReadConcern = 'local' | 'committed' | 'linearizable';
export type Durability = 'disk' | 'os';
/** A position in the log of the cluster: epoch and LSN. */
export type Position = readonly [epoch: number, lsn: number];

export interface ClientOptions {
  /** `nexadb://...`; the other options here take priority over it. */
  uri?: string;
  host?: string;
  port?: number;
  /** Several nodes, as `host:port` or objects. */
  hosts?: readonly (string | { host: string; port?: number })[];
  username?: string;
  password?: string;
  apiKey?: string;
  /** The database of requests without one ("default"). */
  database?: string;
  readPreference?: ReadPreference;
  maxStalenessSeconds?: number;
  localThresholdMS?: number;
  /** The time limit of an operation, from the call to the result (30,000; 0: none). */
  timeoutMS?: number;
  /** How long an operation waits for a suitable node (10,000). */
  serverSelectionTimeoutMS?: number;
  connectTimeoutMS?: number;
  /** Connections per node (1); each can have any number of operations in flight. */
  poolSize?: number;
  /** The greatest number of operations in flight (10,000); further calls fail with `QueueFullError`. */
  maxQueue?: number;
  /** The greatest number of bytes that wait to be sent on a connection (64 MiB). */
  maxQueueBytes?: number;
  /** The greatest size of the result of `query` (16 MiB); larger ones fail with `TooLargeError`: use `find`. */
  maxResultBytes?: number;
  retryReads?: boolean;
  retryWrites?: boolean;
  durability?: Durability;
  /** Without it, the node's `default-write-concern` applies: majority wherever failover is automatic. */
  w?: number | 'majority';
  wtimeoutMS?: number;
  readConcern?: ReadConcern;
  /** Documents are read as they were written, without `_created_at` and `_updated_at`, and generated keys are ObjectIds. */
  verbatim?: boolean;
  compress?: 'lz4' | 'none';
  /** A name for this application in the log of the node. */
  appName?: string;
  tls?: boolean;
  tlsCAFile?: string;
  tlsCertFile?: string;
  tlsKeyFile?: string;
  tlsServerName?: string;
  tlsInsecure?: boolean;
  /** How often nodes are asked for their role (10,000). */
  heartbeatMS?: number;
  /** Reads include this client's own writes, on every node (true). */
  readYourWrites?: boolean;
  /** Also use nodes that other nodes name as their leader or as members of the cluster (true). */
  discover?: boolean;
  /** 64-bit integers: BigInt only beyond 2^53 (`auto`), always BigInt (`bigint`), or always rounded to a number (`number`). */
  bigints?: 'auto' | 'bigint' | 'number';
  /** The module `@opentelemetry/api`. Each request then carries the context of the active span. */
  openTelemetry?: { trace: object; context: object };
  /** Reads omit undefined conditions instead of failing (false). Writes do so only with their own option. */
  ignoreUndefined?: boolean;
}

export interface CommonOptions {
  timeoutMS?: number;
  signal?: AbortSignal;
  /** The W3C trace context that the node's span continues. A malformed value is ignored. */
  traceparent?: string | null;
  database?: string;
  /** Omits undefined conditions of a filter, a pipeline or a guard, and an undefined `ifMatch`, instead of failing. */
  ignoreUndefined?: boolean;
}

export interface ReadOptions extends CommonOptions {
  readPreference?: ReadPreference;
  readConcern?: ReadConcern;
  maxStalenessSeconds?: number;
}

export interface WriteOptions extends CommonOptions {
  durability?: Durability;
  w?: number | 'majority';
  wtimeoutMS?: number;
}

/** The options of a call that concerns one node. */
export interface NodeOptions extends Pick<CommonOptions, 'signal' | 'timeoutMS' | 'traceparent'> {
  /** The `host:port` of a node of the cluster; by default the leader. */
  node?: string;
}

/** How strings are compared. */
export interface Collation {
  /** `en` or another language with the same order; `simple` compares bytes. */
  locale: string;
  /** 1 ignores case and accents, 2 only case, and 3, the default, neither. */
  strength?: 1 | 2 | 3;
  /** Compares runs of digits as numbers. */
  numericOrdering?: boolean;
}

/** Options of requests that search for documents. */
export interface HintOption {
  /** The name of the index to use, or `none` to examine all documents. */
  hint?: string;
  collation?: Collation;
}

export interface AnyOrderOption {
  /** Lets the node take matches in any order instead of key order, which can spare reading the others. */
  anyOrder?: boolean;
}

export interface QueryOptions<T = AnyDocument> extends ReadOptions, HintOption {
  limit?: number;
  skip?: number;
  sort?: Sort<T>;
  projection?: Projection<T>;
}

export interface FindOptions<T = AnyDocument> extends QueryOptions<T> { batchSize?: number }

export interface UpdateOptions extends WriteOptions { upsert?: boolean; ifMatch?: number }

export interface ChangeOptions<T = AnyDocument> extends WriteOptions, HintOption, AnyOrderOption {
  /** Determines which of several matching documents is the first. */
  sort?: Sort<T>;
  /** If no document matches, creates one from the equality conditions of the filter and the update. */
  upsert?: boolean;
}

export interface FindAndChangeOptions<T = AnyDocument> extends ChangeOptions<T> {
  /** Return the document as it was before the change (default) or as it is after it. */
  returnDocument?: 'before' | 'after';
  projection?: Projection<T>;
}

export interface ChangeManyOptions extends WriteOptions, HintOption {
  /** Changes only documents with keys greater than this: the `startAfter` of the error that ended an earlier call. */
  startAfter?: ScalarKey | object;
}

export interface PageOptions<T = AnyDocument> extends ReadOptions, HintOption {
  /** The number of documents per page (100). */
  size?: number;
  sort?: Sort<T>;
  projection?: Projection<T>;
  /** The `next` of an earlier page with the same filter and sort. */
  token?: Uint8Array | null;
}

/**
 * Some documents of a result, and the token for the next page; null: this is the last page. A token stays valid and works in
 * any client.
 */
export interface Page<D = AnyDocument> { documents: D[]; next: Uint8Array | null }

export interface AggregateOptions extends ReadOptions, HintOption, AnyOrderOption { batchSize?: number }
