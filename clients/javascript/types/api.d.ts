/** The types of all exports of nexaclient. `index.d.ts` arranges them as a CommonJS module, `index.d.mts` as an ES module. */

declare global {
  // Part of TypeScript since 5.2.
  interface SymbolConstructor { readonly asyncDispose: unique symbol }
}

// ---------------------------------------------------------------------------------------------------------------- documents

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

type ScalarKey = string | number | bigint | boolean | Date | Uint8Array | Decimal128 | UUID | ObjectId | Extension | BSONValue;

/** The `_id` of a document, or `{_id: value}`, which an object needs. An integer of 64 bits beyond 2^53 - 1 is a BigInt. */
export type Key = ScalarKey | { readonly _id: ScalarKey | object };

declare const verbatim: unique symbol;

/** Marks the documents of a client with the option `verbatim`. It exists only in types. */
interface Verbatim { readonly [verbatim]?: true }

/** `T` as the documents of a client whose option `verbatim` is `V`. */
type In<V, T> = [V] extends [true] ? T & Verbatim : T;

/** The type of the keys that the node generates. */
type Generated<T> = typeof verbatim extends keyof T ? ObjectId : string;

/** The type of the keys of `T`: that of its `_id`, or else that of generated keys. */
export type KeyOf<T> = string extends keyof T ? any : '_id' extends keyof T ? NonNullable<T['_id' & keyof T]> : Generated<T>;

/** The times of a document, which a verbatim client lacks. */
type Times<T, V> = typeof verbatim extends keyof T ? {} : { _created_at: V; _updated_at: V };

/** The fields that the node adds to `T`. */
type Added<T, Time = string> = Omit<{ _id: KeyOf<T> } & Times<T, Time>, keyof T>;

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
type Upserted<T> = KeyOf<T> | Generated<T>;

type OrBSON<V> = V | (V extends Extension ? BSONValue : never);

// ------------------------------------------------------------------------------------------------------------------- filters

type Scalar = null | undefined | boolean | number | bigint | string | Date | Uint8Array | Float32Array | Extension | BSONValue | RegExp;

/** The greatest depth of dotted paths that the types check; deeper paths are accepted as any text. */
type Previous = [never, 0, 1, 2, 3];

/** Field names, and dotted paths into maps and the elements of arrays. */
export type Path<T, Depth extends number = 4> = [Depth] extends [never] ? never
  : T extends Scalar ? never
  : T extends readonly (infer Element)[] ? `${number}` | Path<Element, Depth> | Within<`${number}`, Element, Depth>
  : { [K in keyof T & string]: K | Within<K, T[K], Depth> }[keyof T & string];

type Within<K extends string, V, Depth extends number> = NonNullable<V> extends Scalar ? never
  : Path<NonNullable<V>, Previous[Depth]> extends infer Rest ? Rest extends string ? `${K}.${Rest}` : never : never;

/** The type of the value at a path. */
export type PathValue<T, P extends string> =
  T extends readonly (infer Element)[] ? (P extends `${number}` ? Element : P extends `${number}.${infer Rest}` ? PathValue<Element, Rest> : PathValue<Element, P>)
  : P extends keyof T ? NonNullable<T[P]> | (undefined extends T[P] ? null : T[P])
  : P extends `${infer K}.${infer Rest}` ? (K extends keyof T ? PathValue<NonNullable<T[K]>, Rest> : never)
  : never;

/** A condition on a value: the value, an element if it is an array, or operators. */
export type Condition<V> = Comparable<V> | Pattern<V> | Operators<V>;

/** A regular expression is a condition on text. */
type Pattern<V> = V extends string | readonly string[] ? RegExp : never;

type Comparable<V> = V extends readonly (infer Element)[] ? OrBSON<Element> | V : OrBSON<V>;

export interface Operators<V> {
  $eq?: Comparable<V> | null;
  $ne?: Comparable<V> | null;
  $gt?: Comparable<V>;
  $gte?: Comparable<V>;
  $lt?: Comparable<V>;
  $lte?: Comparable<V>;
  $in?: readonly (Comparable<V> | Pattern<V> | null)[];
  $nin?: readonly (Comparable<V> | Pattern<V> | null)[];
  $exists?: boolean;
  $not?: Operators<V> | Pattern<V>;
  $size?: number;
  $all?: readonly (Comparable<V> | Pattern<V> | null)[] | readonly Pick<Operators<V>, '$elemMatch'>[];
  /** At least one element satisfies all conditions: operators for the element itself, or conditions on its fields. */
  $elemMatch?: V extends readonly (infer Element)[] ? ElementCondition<Element> : never;
  $type?: TypeName | number | readonly (TypeName | number)[];
  /** Divisor and remainder. */
  $mod?: readonly [number, number];
  /** A regular expression in the syntax of RE2, which has no back-references and no look-around. */
  $regex?: string | RegExp;
  /** Any of the letters i, m, s and x. */
  $options?: string;
  $geoWithin?: { $geometry: GeoPolygon } | { $centerSphere: readonly [GeoPosition, number] } | { $center: readonly [GeoPosition, number] }
    | { $box: readonly [GeoPosition, GeoPosition] } | { $polygon: readonly GeoPosition[] };
  $geoIntersects?: { $geometry: GeoPoint | GeoPolygon };
  /** Orders the matches by distance. */
  $near?: GeoNear;
  $nearSphere?: GeoNear | GeoPosition;
  /** In radians, beside a `$nearSphere` with a position. */
  $minDistance?: number;
  $maxDistance?: number;
}

/** Longitude and latitude. */
export type GeoPosition = readonly number[];
export type GeoPoint = { type: 'Point'; coordinates: GeoPosition };
type GeoRings = readonly (readonly GeoPosition[])[];
export type GeoPolygon = { type: 'Polygon'; coordinates: GeoRings } | { type: 'MultiPolygon'; coordinates: readonly GeoRings[] };
/** Distances are in metres. */
export type GeoNear = { $geometry: GeoPoint; $minDistance?: number; $maxDistance?: number };

export type TypeName = 'double' | 'string' | 'object' | 'array' | 'binData' | 'bool' | 'date' | 'null' | 'int' | 'long' | 'number'
  | 'decimal' | 'objectId' | 'uuid' | 'regex' | 'ext';

type ElementCondition<E> = Operators<E> | (E extends Scalar ? never : Conditions<E> & {
  $and?: readonly ElementCondition<E>[];
  $or?: readonly ElementCondition<E>[];
  $nor?: readonly ElementCondition<E>[];
});

type Conditions<T> = { [P in Path<T>]?: Condition<PathValue<T, P>> | null };

/** Conditions on the fields of `T`, all of which have to be true. */
export type Filter<T = AnyDocument> = (string extends keyof T ? { [path: string]: any } : Conditions<T> & Conditions<Added<T, string | Date>>) & {
  /** Needs a text index. */
  $text?: { $search: string };
  $and?: readonly Filter<T>[];
  $or?: readonly Filter<T>[];
  $nor?: readonly Filter<T>[];
};

type NoOperators = { [name: `$${string}`]: never };

/** Paths to elements of an array, such as `visits.$[].pages` and `visits.$[long].pages`. */
type OfAllElements<V> = { [path: `${string}.$[${string}]${string}`]: V };

type Changeable<T> = Path<Omit<T, '_id'>>;
type ValuesAt<T> = string extends keyof T ? AnyDocument : { [P in Changeable<T>]?: PathValue<T, P> } & OfAllElements<any>;
type At<T, V> = string extends keyof T ? { [path: string]: V } : { [P in Changeable<T>]?: V } & OfAllElements<V>;
type ElementAt<T, P extends string> = PathValue<T, P> extends readonly (infer Element)[] ? Element : never;
type ElementsAt<T> = string extends keyof T ? AnyDocument
  : { [P in Changeable<T>]?: ElementAt<T, P> | Several<ElementAt<T, P>> } & OfAllElements<any>;

/** Several elements. All fields except `$each` are only for `$push`. */
export interface Several<V> {
  $each: readonly V[];
  $position?: number;
  $sort?: Direction | { [path: string]: Direction };
  $slice?: number;
}

/** Operators that change parts of a document, by field or dotted path. */
export interface UpdateOperators<T = AnyDocument> {
  $set?: ValuesAt<T>;
  $setOnInsert?: ValuesAt<T>;
  $unset?: At<T, any>;
  $inc?: At<T, number | bigint | Decimal128>;
  $mul?: At<T, number | bigint | Decimal128>;
  $min?: ValuesAt<T>;
  $max?: ValuesAt<T>;
  $rename?: At<T, string>;
  $currentDate?: At<T, true | { $type: 'date' | 'timestamp' }>;
  $push?: ElementsAt<T>;
  $addToSet?: ElementsAt<T>;
  $pull?: At<T, any>;
  $pullAll?: At<T, readonly any[]>;
  $pop?: At<T, 1 | -1>;
  /** The conditions for the elements that `$[name]` selects: `[{ 'name.price': { $gt: 5 } }]`. */
  $arrayFilters?: readonly AnyDocument[];
}

/** New values by field or dotted path, operators, or the stages of a pipeline. */
export type Update<T = AnyDocument> = (string extends keyof T ? AnyDocument : ValuesAt<T> & NoOperators)
  | UpdateOperators<T> & (string extends keyof T ? unknown : { [P in keyof T]?: never })
  | readonly AnyDocument[];

export type Fields<T = AnyDocument> = string extends keyof T ? AnyDocument : Partial<Omit<T, '_id'>>;

export type Direction = 1 | -1;
type SortName<T> = string extends keyof T ? string : Path<T> | keyof Stored;
export type Sort<T = AnyDocument> = Keys<T, SortDirection> | readonly (SortName<T> | `-${SortName<T>}`)[]
  | readonly [SortName<T>, SortDirection] | ReadonlyMap<SortName<T>, SortDirection>;
export type SortDirection = Direction | 'asc' | 'desc' | 'ascending' | 'descending';
type Keys<T, D> = SortName<T> | `-${SortName<T>}` | { [P in SortName<T>]?: D } | readonly (readonly [SortName<T>, D])[];
export type Projection<T = AnyDocument> = readonly SortName<T>[]
  | { [P in SortName<T> | `${SortName<T>}.$`]?: 0 | 1 | { $slice: number | readonly [skip: number, count: number] } | { $elemMatch: AnyDocument } };

// ------------------------------------------------------------------------------------------------------------------- options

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

/** The fields of an index with their directions, in order; a name without a direction is ascending. */
export type IndexKeys<T = AnyDocument> = Keys<T, Direction> | { [P in SortName<T>]?: Direction | '2dsphere' }
  | readonly (readonly [SortName<T>, Direction | '2dsphere'])[];

export interface IndexOptions<T = AnyDocument> extends WriteOptions {
  /** The default is made from the fields: `a_1_b_-1`. */
  name?: string;
  /** Two documents cannot have the same values. */
  unique?: boolean;
  /** The index does not contain documents without the fields. */
  sparse?: boolean;
  /** The index contains only documents that match this filter. */
  filters?: Filter<T>;
  /** The name of `filters` in MongoDB's driver. */
  partialFilterExpression?: Filter<T>;
  /** Documents are deleted this many seconds after the time in the field. */
  expireAfterSeconds?: number;
  /** The index serves queries with the same collation. */
  collation?: Collation;
  /** An approximate index for `vectorSearch`, over one field. True: with the dimensions that the collection has declared. */
  vector?: VectorIndexOptions | boolean;
  /** A full-text index for `textSearch`. True: with the default options. */
  text?: TextIndexOptions | boolean;
  /** False: return without waiting until the index is built. */
  wait?: boolean;
}

/** The paths of a text index. */
export type TextIndexKeys<T = AnyDocument> = readonly SortName<T>[] | { [P in SortName<T>]?: 'text' };

export interface TextIndexOptions {
  /** The language of stemming and stop words, or 'none'. The default is 'english'. */
  language?: string;
  /** Positive integers by path. The default is 1. */
  weights?: Record<string, number>;
}

export interface VectorIndexOptions {
  /** The default is cosine. */
  metric?: VectorMetric;
  dimensions?: number;
  /** How exactly the index stores vectors; the default depends on the dimensions. */
  precision?: 'binary' | 'int4' | 'int8' | 'float32';
}

export type VectorMetric = 'cosine' | 'dot' | 'l2';

export interface IndexDescription {
  name: string;
  keys: [field: string, direction: Direction | '2dsphere'][];
  unique?: boolean;
  sparse?: boolean;
  filters?: AnyDocument;
  expire_after?: number;
  collation?: { locale: string; strength: number; numeric_ordering?: boolean };
  vector?: Required<VectorIndexOptions>;
  text?: Required<TextIndexOptions>;
  state: 'building' | 'ready' | 'failed';
  /** While the index is being built: the number of documents that are finished. */
  documents_done?: number;
  /** The reason why the build failed. */
  error?: string;
  entries?: number;
  /** Of a vector index. */
  clusters?: number;
  vectors?: number;
  /** The number of queries that used the index since the node started. */
  uses: number;
  /** Seconds since 1970. */
  last_used?: number;
}

export interface Explanation {
  database: string;
  collection: string;
  plan: AnyDocument;
  documents_examined: number;
  documents_matched: number;
  documents_returned: number;
  milliseconds: number;
  [name: string]: any;
}

export interface AggregateOptions extends ReadOptions, HintOption, AnyOrderOption { batchSize?: number }

export interface VectorSearchOptions<T = AnyDocument> extends ReadOptions {
  /** The default is 10. */
  limit?: number;
  filters?: Filter<T>;
  /** The default is the metric of the field's index, or cosine without one. */
  metric?: VectorMetric;
  field?: string;
  /** How much of a vector index is read: a word, or the percentage from 1 to 100. The default is balanced. */
  effort?: 'fast' | 'balanced' | 'thorough' | number;
  /** Compare all documents, without an index. */
  exact?: boolean;
  /** Omits documents with a lower score. */
  minScore?: number;
  /** Omits so many of the nearest. */
  skip?: number;
  projection?: Projection<T>;
}

/** The key of the document whose vector is searched for. */
export interface LikeOption { like: Key }

export interface ExplainVectorSearchOptions<T = AnyDocument> extends VectorSearchOptions<T> {
  /** Also runs the exact search, and returns how many of its results this search found. */
  check?: boolean;
}

export interface VectorHit<T = AnyDocument> { id: KeyOf<T>; score: number; document: WithId<T> }

export interface TextSearchOptions<T = AnyDocument> extends ReadOptions {
  /** The default is 10. */
  limit?: number;
  skip?: number;
  filters?: Filter<T>;
  /** Whether a document must contain any of the words (the default) or all of them. */
  match?: 'any' | 'all';
  /** Omits documents with a lower score. */
  minScore?: number;
  /** Adds the matching passages to each result: by default up to 3 of a field, each of up to 160 code points. */
  highlight?: boolean | { passages?: number; length?: number };
  projection?: Projection<T>;
}

export interface HybridSearchOptions<T = AnyDocument> extends Omit<TextSearchOptions<T> & VectorSearchOptions<T>, 'minScore'> {
  /** The default is 1 for each. */
  weights?: { text?: number; vector?: number };
  /** How many results of each search are fused; at least `skip + limit`. The default is 100, or `limit` if that is larger. */
  candidates?: number;
  /** A candidate scores `weight / (rankConstant + rank)`. The default is 60. */
  rankConstant?: number;
}

/** A passage that matches a text query. Each match is `text.slice(start, end)`. */
export interface Highlight { field: string; text: string; ranges: [start: number, end: number][] }

export interface TextHit<T = AnyDocument> extends VectorHit<T> { highlights?: Highlight[] }

/** The place of a document in one of the searches of a hybrid search. Ranks start at 1. */
export interface Ranking { rank: number; score: number }

/** `text` or `vector` is null if the document is no candidate of that search. */
export interface HybridHit<T = AnyDocument> extends TextHit<T> { text: Ranking | null; vector: Ranking | null }

/** The numbers of a vector; all vectors of a collection have the same length. */
export type Vector = readonly number[] | Float32Array | Float64Array;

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

export interface UserRights {
  role?: 'admin' | 'write' | 'read' | 'replication';
  /** The only databases that the user can access, at least one. */
  databases?: Record<string, 'read' | 'write'>;
}

export interface RunningOperation {
  id: number;
  /** The `host:port` of the node on which it runs. */
  node: string;
  type: string;
  user: string | null;
  client: string | null;
  database: string | null;
  collection: string | null;
  age_ms: number;
  state: string;
  plan: string | null;
  memory_bytes: number;
  temporary_bytes: number;
  documents_examined: number;
  documents_returned: number;
  /** The time left until it times out. */
  timeout_ms: number | null;
}

export interface OperationList {
  /** Oldest first. */
  operations: RunningOperation[];
  /** Whether there are more operations than the 1,000 listed. */
  truncated: boolean;
  memory: { limit_bytes: number; granted_bytes: number; waiting: number; temporary_bytes: number; temporary_limit_bytes: number | null };
}

/** What a slow query and the totals of its shape have in common. */
interface QueryProfile {
  shape_id: string;
  type: string;
  database: string | null;
  collection: string | null;
  /** The query with `?` for each value. */
  shape: string | null;
  plan: string | null;
  documents_examined: number | null;
  documents_returned: number | null;
  /** The keys of an index that would help. */
  suggested_index: Record<string, 1 | -1> | null;
  /** An option of the request that would help. */
  suggested_option: 'any_order' | null;
}

export interface SlowQuery extends QueryProfile {
  id: number;
  /** When it completed, in Unix seconds. */
  time: number;
  user: string | null;
  client: string | null;
  /** The sum of the next four. */
  duration_ms: number;
  queue_ms: number;
  execute_ms: number;
  disk_ms: number;
  replication_ms: number;
  error: string | null;
  trace_id: string | null;
  /** With the setting `slow-query-values`: the query with its values. */
  request: string | null;
}

export interface SlowQueryShape extends QueryProfile {
  count: number;
  total_ms: number;
  max_ms: number;
  last_time: number;
}

export interface SlowQueryLog {
  node: string;
  /** null if the log is off. */
  threshold_ms: number | null;
  total: number;
  /** Newest first. */
  queries: SlowQuery[];
  /** By descending `total_ms`. */
  shapes: SlowQueryShape[];
}

export interface CollectionLoad {
  node: string;
  uptime_seconds: number;
  /** The counters since the node started, the busiest collection first. */
  collections: { database: string; collection: string; reads: number; writes: number; queries: number; documents_examined: number; busy_ms: number }[];
}

export interface Compaction {
  operation: number;
  /** The `host:port` of the node on which it runs. */
  node: string;
  state: 'running' | 'done' | 'cancelled';
  done_bytes: number;
  total_bytes: number;
  table_bytes: number;
  log_bytes: number;
}

export interface HostDescription { address: string; role: string; features: string[]; error: NexaError | null }

// -------------------------------------------------------------------------------------------------------------------- client

/** `V` is the option `verbatim`. If only the address has it, write `new NexaClient<true>(address)`. */
export class NexaClient<V extends boolean = false> {
  constructor(options: ClientOptions & { verbatim: V });
  constructor(address: string, options: Omit<ClientOptions, 'uri'> & { verbatim: V });
  constructor(options?: ClientOptions);
  constructor(address: string, options?: Omit<ClientOptions, 'uri'>);

  readonly options: Readonly<ClientOptions>;
  readonly database: string;
  /** A warning about `tlsInsecure`. */
  readonly warnings: string[];
  readonly isConnected: boolean;
  readonly hosts: HostDescription[];
  /**
   * The position of the latest write that this client's reads have to include. It can be passed to
   * another client. It belongs to the cluster of the client's default database.
   */
  position: Position | null;

  /** Connects now instead of with the first operation. */
  connect(options?: ReadOptions): Promise<this>;
  /** Waits up to `graceMS` (2,000) for operations in flight and closes all connections. */
  disconnect(options?: { graceMS?: number }): Promise<void>;
  close(options?: { graceMS?: number }): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;

  create<T extends object = AnyDocument>(collection: string, data: NewDocument<In<V, T>>, options?: WriteOptions): Promise<Created<In<V, T>>>;
  /** The document, or null. */
  get<T extends object = AnyDocument>(collection: string, key: Key, options: ReadOptions & { withRevision: true }): Promise<WithRevision<In<V, T>> | null>;
  get<T extends object = AnyDocument>(collection: string, key: Key, options?: ReadOptions & { withRevision?: boolean }): Promise<WithId<In<V, T>> | null>;
  getMany<T extends object = AnyDocument>(collection: string, keys: readonly Key[], options?: ReadOptions): Promise<(WithId<In<V, T>> | null)[]>;
  /** The updated document, or null if it does not exist. */
  update<T extends object = AnyDocument>(collection: string, key: Key, updates: Update<T>, options?: UpdateOptions): Promise<WithId<In<V, T>> | null>;
  /** Whether the document existed. */
  delete(collection: string, key: Key, options?: WriteOptions & { ifMatch?: number }): Promise<boolean>;
  query<T extends object = AnyDocument>(collection: string, filters?: Filter<In<V, T>>, options?: QueryOptions<T>): Promise<WithId<In<V, T>>[]>;
  find<T extends object = AnyDocument>(collection: string, filters?: Filter<In<V, T>>, options?: FindOptions<T>): Cursor<WithId<In<V, T>>>;
  count<T extends object = AnyDocument>(collection: string, filters?: Filter<In<V, T>>, options?: ReadOptions & HintOption): Promise<number>;
  batchWrite<T extends object = AnyDocument>(collection: string, documents: readonly NewDocument<In<V, T>>[], options?: BatchOptions & { operations?: false }): Promise<BatchResult<KeyOf<In<V, T>>>>;
  batchWrite<T extends object = AnyDocument>(collection: string, operations: readonly BatchOperation<In<V, T>>[], options: BatchOptions & { operations: true }): Promise<BatchResult<KeyOf<In<V, T>>>>;
  batchWrite(operations: readonly BatchOperation[], options?: BatchOptions): Promise<BatchResult<any>>;
  vectorSearch<T extends object = AnyDocument>(collection: string, vector: Vector, options?: VectorSearchOptions<T> | number): Promise<VectorHit<In<V, T>>[]>;
  vectorSearch<T extends object = AnyDocument>(collection: string, vector: null | undefined, options: VectorSearchOptions<T> & LikeOption): Promise<VectorHit<In<V, T>>[]>;
  /** Several searches in one request: the results for each vector. */
  vectorSearchMany<T extends object = AnyDocument>(collection: string, vectors: readonly Vector[], options?: VectorSearchOptions<T>): Promise<VectorHit<In<V, T>>[][]>;
  /** The documents that best match a text query, ranked by BM25. It needs a text index. */
  textSearch<T extends object = AnyDocument>(collection: string, text: string, options?: TextSearchOptions<T>): Promise<TextHit<In<V, T>>[]>;
  /** Fuses the rankings of a text search and a vector search at one snapshot. */
  hybridSearch<T extends object = AnyDocument>(collection: string, text: string, vector: Vector, options?: HybridSearchOptions<T>): Promise<HybridHit<In<V, T>>[]>;
  explainTextSearch<T extends object = AnyDocument>(collection: string, text: string, options?: Omit<TextSearchOptions<T>, 'highlight'>): Promise<Explanation>;
  explainHybridSearch<T extends object = AnyDocument>(collection: string, text: string, vector: Vector, options?: Omit<HybridSearchOptions<T>, 'highlight'>): Promise<Explanation>;
  /** What a vector search read and compared. */
  explainVectorSearch<T extends object = AnyDocument>(collection: string, vector: Vector, options?: ExplainVectorSearchOptions<T>): Promise<AnyDocument>;
  explainVectorSearch<T extends object = AnyDocument>(collection: string, vector: null | undefined, options: ExplainVectorSearchOptions<T> & LikeOption): Promise<AnyDocument>;
  /** A cursor over the results of an aggregation pipeline. */
  materialize(collection: string, pipeline: readonly AnyDocument[], options?: WriteOptions & HintOption & AnyOrderOption): Promise<number>;
  aggregate<D extends object = AnyDocument>(collection: string, pipeline: readonly AnyDocument[], options?: AggregateOptions): Cursor<D>;
  ping(options?: ReadOptions): Promise<AnyDocument>;

  /** Resolves when the index is built, however long that takes, unless `wait` is false or `timeoutMS` is given. */
  createIndex<T extends object = AnyDocument>(collection: string, keys: IndexKeys<T> | TextIndexKeys<T>, options?: IndexOptions<T>): Promise<IndexDescription>;
  alterIndex(collection: string, name: string, options: AlterIndexOptions): Promise<AnyDocument>;
  dropIndex(collection: string, name: string, options?: WriteOptions): Promise<AnyDocument>;
  listIndexes(collection: string, options?: ReadOptions): Promise<IndexDescription[]>;
  /** Runs the query and returns its plan and cost. */
  explain<T extends object = AnyDocument>(collection: string, filters?: Filter<In<V, T>>, options?: QueryOptions<T>): Promise<Explanation>;

  collection<T extends object = AnyDocument>(name: string, options?: { database?: string }): Collection<In<V, T>>;
  bulk<T extends object = AnyDocument>(collection: string, options?: BulkOptions): BulkWriter<In<V, T>>;
  channel<T extends object = AnyDocument>(collection: string, name: string, options?: ChannelOptions): Promise<ChannelWriter<In<V, T>>>;
  listChannels(collection: string, options?: ReadOptions): Promise<ChannelDescription[]>;
  dropChannel(collection: string, name: string, options?: WriteOptions): Promise<boolean>;
  /** A database with the methods of MongoDB's `Db`; by default that of the client. */
  db(name?: string): Db<V>;
  watch<T extends object = AnyDocument>(collection?: string, options?: WatchOptions<T>): ChangeStream<In<V, T>>;
  /** Creates a named consumer unless it exists, and resolves to its position as a resume token. */
  createConsumer(name: string, options?: ConsumerOptions): Promise<Uint8Array>;
  listConsumers(options?: ReadOptions): Promise<Consumer[]>;
  /** Resolves to whether it existed. */
  dropConsumer(name: string, options?: WriteOptions): Promise<boolean>;

  /**
   * Runs `body` in a serializable transaction, commits it exactly once, and resolves to the result of `body`. After a conflict or
   * a failover `body` runs again, so it should have no other side effects.
   */
  transaction<R>(body: (tx: Transaction<V>) => R | PromiseLike<R>, options?: TransactionOptions): Promise<R>;

  listDatabases(options?: ReadOptions): Promise<string[]>;
  listCollections(options?: ReadOptions): Promise<string[]>;
  createCollection(collection: string, options?: ValidationOptions): Promise<AnyDocument>;
  alterCollection(collection: string, options: ValidationOptions): Promise<AnyDocument>;
  describeCollection(collection: string, options?: ReadOptions): Promise<AnyDocument>;
  renameCollection(collection: string, to: string, options?: RenameOptions): Promise<AnyDocument>;
  dropCollection(collection: string, options?: WriteOptions): Promise<AnyDocument | null>;
  collectionStats(collection: string, options?: ReadOptions): Promise<AnyDocument>;
  createDatabase(database: string, options?: WriteOptions): Promise<AnyDocument>;
  dropDatabase(database: string, options?: WriteOptions): Promise<AnyDocument | null>;
  databaseStats(options?: ReadOptions): Promise<AnyDocument>;
  status(options?: ReadOptions): Promise<AnyDocument>;
  /** The running operations of one node: `node` (`host:port` of a node of the cluster), by default the leader. */
  listOperations(options?: Pick<CommonOptions, 'signal' | 'timeoutMS' | 'traceparent'> & { node?: string }): Promise<OperationList>;
  /** Kills an entry of `listOperations` on its node; false if the operation has already ended. */
  killOperation(operation: Pick<RunningOperation, 'id' | 'node'>, options?: Pick<CommonOptions, 'signal' | 'timeoutMS' | 'traceparent'>): Promise<boolean>;
  /** The slow-query log of one node, by default the leader, with at most `limit` (100) queries and shapes. */
  slowQueries(options?: Pick<CommonOptions, 'signal' | 'timeoutMS' | 'traceparent'> & { node?: string; limit?: number }): Promise<SlowQueryLog>;
  /** The request counters of one node, by default the leader. */
  collectionLoad(options?: Pick<CommonOptions, 'signal' | 'timeoutMS' | 'traceparent'> & { node?: string }): Promise<CollectionLoad>;
  /** Starts a manual compaction on one node, by default the leader; with `operation` and `node` of the result, polls it. */
  compact(options?: Pick<CommonOptions, 'signal' | 'timeoutMS' | 'traceparent'> & { node?: string; database?: string; collection?: string; operation?: number }): Promise<Compaction>;
  createUser(username: string, password: string, options?: WriteOptions & UserRights & { apiKeyTTLSeconds?: number }): Promise<AnyDocument>;
  alterUser(username: string, options?: WriteOptions & UserRights & { allDatabases?: boolean; newPassword?: string; newAPIKey?: boolean; apiKeyTTLSeconds?: number; apiKeyOverlapSeconds?: number }): Promise<AnyDocument>;
  deleteUser(username: string, options?: WriteOptions): Promise<AnyDocument | null>;
  listUsers(options?: ReadOptions): Promise<AnyDocument>;
  changePassword(username: string, newPassword: string, options?: WriteOptions): Promise<AnyDocument | null>;

  /** Emitted when the known nodes or their state have changed. There is no 'error' event. */
  on(event: 'topology', listener: (hosts: HostDescription[]) => void): this;
  once(event: 'topology', listener: (hosts: HostDescription[]) => void): this;
  off(event: 'topology', listener: (hosts: HostDescription[]) => void): this;
}

export class Collection<T extends object = AnyDocument> {
  private constructor();
  readonly name: string;
  readonly collectionName: string;
  find(filter?: Filter<T>, options?: FindOptions<T>): Cursor<WithId<T>>;
  findOne(filter?: Filter<T>, options?: Omit<QueryOptions<T>, 'limit' | 'skip'>): Promise<WithId<T> | null>;
  countDocuments(filter?: Filter<T>, options?: ReadOptions & HintOption): Promise<number>;
  /** The number of all documents. It is exact. */
  estimatedDocumentCount(options?: ReadOptions): Promise<number>;
  /** The distinct values of a field or dotted path, sorted; for arrays, their elements. */
  distinct<P extends SortName<T>>(field: P, filter?: Filter<T>, options?: ReadOptions & HintOption & { limit?: number }): Promise<DistinctValue<T, P>[]>;
  page(filter?: Filter<T>, options?: PageOptions<T>): Promise<Page<WithId<T>>>;
  /** All pages in order, starting with the first or after `token`. */
  pages(filter?: Filter<T>, options?: PageOptions<T>): AsyncGenerator<Page<WithId<T>>, void>;
  vectorSearch(vector: Vector, options?: VectorSearchOptions<T> | number): Promise<VectorHit<T>[]>;
  vectorSearch(vector: null | undefined, options: VectorSearchOptions<T> & LikeOption): Promise<VectorHit<T>[]>;
  /** Several searches in one request: the results for each vector. */
  vectorSearchMany(vectors: readonly Vector[], options?: VectorSearchOptions<T>): Promise<VectorHit<T>[][]>;
  /** The documents that best match a text query, ranked by BM25. It needs a text index. */
  textSearch(text: string, options?: TextSearchOptions<T>): Promise<TextHit<T>[]>;
  /** Fuses the rankings of a text search and a vector search at one snapshot. */
  hybridSearch(text: string, vector: Vector, options?: HybridSearchOptions<T>): Promise<HybridHit<T>[]>;
  explainTextSearch(text: string, options?: Omit<TextSearchOptions<T>, 'highlight'>): Promise<Explanation>;
  explainHybridSearch(text: string, vector: Vector, options?: Omit<HybridSearchOptions<T>, 'highlight'>): Promise<Explanation>;
  /** What a vector search read and compared. */
  explainVectorSearch(vector: Vector, options?: ExplainVectorSearchOptions<T>): Promise<AnyDocument>;
  explainVectorSearch(vector: null | undefined, options: ExplainVectorSearchOptions<T> & LikeOption): Promise<AnyDocument>;
  watch(options?: WatchOptions<T>): ChangeStream<T>;
  insertOne(document: NewDocument<T>, options?: WriteOptions): Promise<{ insertedId: KeyOf<T> }>;
  /** Stores all documents or none; with `ordered: false`, each one that can be stored. */
  insertMany(documents: readonly NewDocument<T>[], options?: WriteOptions & { ordered?: boolean }): Promise<{ insertedIds: KeyOf<T>[]; insertedCount: number }>;
  updateOne(filter: Filter<T> & { _id: KeyOf<T> }, update: Update<T>, options?: ChangeOptions<T>): Promise<UpdateResult<KeyOf<T>>>;
  updateOne(filter: Filter<T>, update: Update<T>, options?: ChangeOptions<T>): Promise<UpdateResult<Upserted<T>>>;
  updateMany(filter: Filter<T>, update: Update<T>, options?: ChangeManyOptions & { upsert?: boolean }): Promise<UpdateManyResult<Upserted<T>>>;
  replaceOne(filter: Filter<T> & { _id: KeyOf<T> }, document: Replacement<T>, options?: ChangeOptions<T>): Promise<UpdateResult<KeyOf<T>>>;
  replaceOne(filter: Filter<T>, document: Replacement<T>, options?: ChangeOptions<T>): Promise<UpdateResult<Upserted<T>>>;
  deleteOne(filter: Filter<T>, options?: Omit<ChangeOptions<T>, 'upsert'>): Promise<{ deletedCount: number }>;
  deleteMany(filter: Filter<T>, options?: ChangeManyOptions): Promise<{ deletedCount: number }>;
  /** Changes the first matching document and returns it as it was before or is after the change; null if there is none. */
  findOneAndUpdate(filter: Filter<T>, update: Update<T>, options?: FindAndChangeOptions<T>): Promise<WithId<T> | null>;
  findOneAndReplace(filter: Filter<T>, document: Replacement<T>, options?: FindAndChangeOptions<T>): Promise<WithId<T> | null>;
  findOneAndDelete(filter: Filter<T>, options?: Omit<FindAndChangeOptions<T>, 'upsert' | 'returnDocument'>): Promise<WithId<T> | null>;
  bulkWrite(operations: readonly BulkWriteOperation<T>[], options?: WriteOptions & { ordered?: boolean; byFilter?: true }): Promise<BulkWriteResult<KeyOf<T>, Upserted<T>>>;
  bulk(options?: BulkOptions): BulkWriter<T>;
  /** Opens an ingest channel, which is created if it is new, and fences its previous writer. */
  channel(name: string, options?: ChannelOptions): Promise<ChannelWriter<T>>;
  listChannels(options?: ReadOptions): Promise<ChannelDescription[]>;
  /** Drops a channel with its offset, and fences its writer. Resolves to whether it existed. */
  dropChannel(name: string, options?: WriteOptions): Promise<boolean>;
  /** Resolves when the index is built, however long that takes, unless `wait` is false or `timeoutMS` is given. */
  createIndex(keys: IndexKeys<T> | TextIndexKeys<T>, options?: IndexOptions<T>): Promise<IndexDescription>;
  alterIndex(name: string, options: AlterIndexOptions): Promise<AnyDocument>;
  dropIndex(name: string, options?: WriteOptions): Promise<AnyDocument>;
  /** Creates indexes one after the other, and resolves to their names. */
  createIndexes(indexes: readonly ({ key: IndexKeys<T> | TextIndexKeys<T> } & IndexOptions<T>)[], options?: WriteOptions & { wait?: boolean }): Promise<string[]>;
  indexExists(names: string | readonly string[], options?: ReadOptions): Promise<boolean>;
  dropIndexes(options?: WriteOptions): Promise<true>;
  listIndexes(options?: ReadOptions): Promise<IndexDescription[]>;
  /** Runs the query and returns its plan and cost. */
  explain(filter?: Filter<T>, options?: QueryOptions<T>): Promise<Explanation>;
  /** A cursor over the results of an aggregation pipeline. */
  /** Runs a pipeline that ends in `$out` or `$merge`; resolves to the number of documents written. */
  materialize(pipeline: readonly AnyDocument[], options?: WriteOptions & HintOption & AnyOrderOption): Promise<number>;
  aggregate<D extends object = AnyDocument>(pipeline: readonly AnyDocument[], options?: AggregateOptions): Cursor<D>;
  describe(options?: ReadOptions): Promise<AnyDocument>;
  alter(options: ValidationOptions): Promise<AnyDocument>;
  rename(to: string, options?: RenameOptions): Promise<AnyDocument>;
  drop(options?: WriteOptions): Promise<AnyDocument | null>;
  stats(options?: ReadOptions): Promise<AnyDocument>;
}

export interface TransactionOptions extends Omit<WriteOptions, 'database' | 'ignoreUndefined'> {
  /** It cannot write, does not conflict with writes, and runs where `readPreference` says. */
  readOnly?: boolean;
  readPreference?: ReadPreference;
  /** The limit of all attempts together; 0: none. By default the client's. */
  timeoutMS?: number;
  /** The limit of runs of the function. By default only `timeoutMS` limits them. */
  maxAttempts?: number;
}

/** The argument of a transaction's function. It and its collections and cursors are valid until the function returns. */
export interface Transaction<V extends boolean = false>
  extends Pick<NexaClient<V>, 'create' | 'get' | 'getMany' | 'update' | 'delete' | 'query' | 'find' | 'count' | 'aggregate' | 'explain' | 'batchWrite'> {
  collection<T extends object = AnyDocument>(name: string, options?: { database?: string }): TransactionCollection<In<V, T>>;
  db(name?: string): { readonly databaseName: string; collection<T extends object = AnyDocument>(name: string): TransactionCollection<In<V, T>> };
}

export type TransactionCollection<T extends object = AnyDocument> = Omit<
  Collection<T>,
  `${string}Search${string}` | `${string}Index${string}` | `${string}Channel${string}` | 'channel' | 'watch' | 'bulk' | 'drop' | 'stats'
>;

export interface UpdateResult<K = string> {
  matchedCount: number;
  /** The key of the document that an upsert created. */
  upsertedId: K | null;
  /** The number of documents that were actually changed. Not enumerable. */
  readonly modifiedCount: number;
}

export interface UpdateManyResult<K = string> {
  matchedCount: number;
  /** Only with `upsert`. */
  upsertedId?: K | null;
  readonly modifiedCount: number;
}

type DistinctValue<T, P extends string> = string extends keyof T ? any
  : PathValue<WithId<T>, P> extends readonly (infer Element)[] ? Element : PathValue<WithId<T>, P>;

type Target<T> = { filter: Filter<T>; hint?: string; collation?: Collation };

/** `ids` are the keys of the inserts, and `count` is the number of operations that succeeded. */
export interface BulkWriteResult<K = string, U = K> extends BatchResult<K> {
  insertedCount: number;
  matchedCount: number;
  modifiedCount: number;
  deletedCount: number;
  upsertedCount: number;
  /** By the index of the operation. */
  upsertedIds: Record<number, U>;
}

export type BulkWriteOperation<T = AnyDocument> =
  | { insertOne: { document: NewDocument<T> } }
  | { updateOne: Target<T> & AnyOrderOption & { update: Update<T>; upsert?: boolean; sort?: Sort<T> } }
  | { updateMany: Target<T> & { update: Update<T>; upsert?: boolean } }
  | { replaceOne: Target<T> & AnyOrderOption & { replacement: Replacement<T>; upsert?: boolean; sort?: Sort<T> } }
  | { deleteOne: Target<T> & AnyOrderOption }
  | { deleteMany: Target<T> };

/** Returns documents one by one; the node sends more only as they are read. `break` in a loop closes the cursor. */
export class Cursor<D = AnyDocument> implements AsyncIterable<D> {
  private constructor();
  sort(sort: Sort): this;
  sort(path: string, direction: SortDirection): this;
  hint(hint: string): this;
  collation(collation: Collation): this;
  limit(limit: number): this;
  skip(skip: number): this;
  project(projection: Projection): this;
  batchSize(batchSize: number): this;
  readonly isClosed: boolean;
  /** The next document, or null at the end. */
  next(): Promise<D | null>;
  /** Whether there is another document. It waits for one, and leaves it for `next`. */
  hasNext(): Promise<boolean>;
  /** Calls and awaits `visit` for each document, until it returns false. */
  forEach(visit: (document: D) => unknown): Promise<void>;
  /** Makes this cursor return `transform(document)` in place of each document. */
  map<R>(transform: (document: D) => R): Cursor<R>;
  /** All remaining documents. It fails if there are more than `limit`. */
  toArray(options?: { limit?: number }): Promise<D[]>;
  close(): Promise<void>;
  [Symbol.asyncIterator](): AsyncIterator<D, undefined>;
  [Symbol.asyncDispose](): Promise<void>;
}

/** One database of a client, from `client.db(name)`. */
export class Db<V extends boolean = false> {
  private constructor();
  readonly databaseName: string;
  collection<T extends object = AnyDocument>(name: string): Collection<In<V, T>>;
  collections(options?: Omit<ReadOptions, 'database'>): Promise<Collection[]>;
  listCollections(filter?: { name?: string }, options?: Omit<ReadOptions, 'database'> & { nameOnly?: true }): Cursor<{ name: string; type: 'collection' }>;
  createCollection<T extends object = AnyDocument>(name: string, options?: Omit<ValidationOptions, 'database'>): Promise<Collection<In<V, T>>>;
  renameCollection<T extends object = AnyDocument>(name: string, to: string, options?: Omit<RenameOptions, 'database'>): Promise<Collection<In<V, T>>>;
  /** Resolves to whether it existed, as does `dropDatabase`. */
  dropCollection(name: string, options?: Omit<WriteOptions, 'database'>): Promise<boolean>;
  dropDatabase(options?: Omit<WriteOptions, 'database'>): Promise<boolean>;
  stats(options?: Omit<ReadOptions, 'database'>): Promise<AnyDocument>;
  watch<T extends object = AnyDocument>(options?: Omit<WatchOptions<T>, 'database'>): ChangeStream<In<V, T>>;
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

export interface ChannelDescription {
  database: string;
  collection: string;
  name: string;
  source_offset: string | null;
  /** The batches that its current writer has committed. */
  sequence: number;
  written: number;
  rejected: number;
  /** When it last committed a batch or was created, in Unix seconds. */
  updated_at: number;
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

export interface WatchOptions<T = any> {
  /** Applies to the new document of an insert or update, and to the old one of a delete. */
  filters?: Filter<T>;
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

export interface ConsumerOptions extends WriteOptions {
  /** The position of a new consumer; by default now. */
  resumeAfter?: Uint8Array;
  /** A new consumer starts before the current matches of a live query. */
  live?: boolean;
}

export interface Consumer {
  database: string;
  name: string;
  resume_token: Uint8Array;
  epoch: number;
  lsn: number;
  /** When it was created or last advanced, in Unix seconds. */
  updated_at: number;
  /** The log records after its position, of all collections. */
  lag_records: number;
  retained_bytes: number;
  /** Its share, from 0 to 1, of the log that the node can retain. */
  retention_used: number;
  /** Whether the log of the node no longer has its position. */
  lost: boolean;
  /** Whether it was created for a live query. */
  live: boolean;
}

export interface ValidationOptions extends WriteOptions {
  /** Whether to log the old document of each update and delete, for change streams. */
  beforeImages?: boolean;
  /** `{$jsonSchema: {...}}`, or `{}` for none. */
  validator?: AnyDocument;
  validationLevel?: 'strict' | 'moderate';
}

export interface RenameOptions extends WriteOptions {
  dropTarget?: boolean;
  toDatabase?: string;
}

export interface AlterIndexOptions extends WriteOptions {
  expireAfterSeconds: number;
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

// -------------------------------------------------------------------------------------------------------------------- values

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

export interface Address {
  hosts: { host: string; port: number }[];
  username: string | null;
  password: string | null;
  database: string | null;
  tls: boolean;
  options: Record<string, string | number | boolean>;
  warnings: string[];
}

export function parseAddress(address: string): Address;

// -------------------------------------------------------------------------------------------------------------------- errors

export class NexaError extends Error {
  readonly code: string;
  /** `none`: nothing was changed. `unknown`: a write may or may not have been executed. */
  readonly outcome: 'none' | 'unknown';
  readonly cause?: unknown;
  /** If `updateMany` or `deleteMany` stopped before the end: the number of changed documents. */
  readonly changedCount?: number;
  /** The key of the last one. Absent if the last request may have been applied. */
  readonly startAfter?: any;
  /** How many of `changedCount` differ from before. */
  readonly modifiedCount?: number;
}
export class ConnectionError extends NexaError {}
export class ProtocolError extends ConnectionError {}
export class UnknownOutcomeError extends NexaError { readonly timeout: boolean }
export class TimeoutError extends NexaError { readonly timeout: true }
export class CancelledError extends NexaError {}
export class QueueFullError extends NexaError {}
export class ClosedError extends NexaError {}
export class ServerSelectionError extends NexaError { readonly hosts: HostDescription[] }
export class ValidationError extends NexaError { readonly details: Record<string, any> }
export class ConfigurationError extends NexaError {}
export class ServerError extends NexaError { readonly details: Record<string, any> }
export class AuthenticationError extends ServerError {}
export class PermissionError extends ServerError {}
export class ConflictError extends ServerError {}
export class NotLeaderError extends ServerError {}
/** Another cluster has the database, and the call could not follow it there. */
export class MovedError extends ServerError {}
export class StaleReadError extends ServerError {}
export class OverloadedError extends ServerError {}
export class ReadOnlyError extends ServerError {}
export class DuplicateKeyError extends ServerError { readonly id: any }
export class TooLargeError extends ServerError { readonly limit: number | undefined }
export class WriteConcernError extends ServerError {}
export class ChangeStreamError extends ServerError {}
export class ChannelFencedError extends ServerError {}
export class ChannelGapError extends ServerError {}
export class TransactionError extends ServerError {}
export class TransactionConflictError extends TransactionError {}
export class TransactionLostError extends TransactionError {}
export class TransactionAbortedError extends TransactionError {}
export class TransactionTimeoutError extends TransactionError {}
export class TransactionTooLargeError extends TransactionError {}
/** `result` is that of the call: it has the fields of a `BulkResult`, a `BulkWriteResult` or a `BatchResult`. */
export class BulkWriteError extends NexaError { readonly errors: BulkItemError[]; readonly result: BulkResult & Omit<BulkWriteResult, 'errors'> }
