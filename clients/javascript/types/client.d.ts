/** The client, its address and its transactions. */

import { Administration, CreateUserOptions, RunningOperation } from './administration';
import { Collection, Cursor, Db } from './collection';
import { AnyDocument, Created, In, Key, KeyOf, NewDocument, WithId, WithRevision } from './documents';
import { NexaError } from './errors';
import { Filter, Update } from './filters';
import { Explanation, IndexDescription, IndexKeys, IndexOptions, TextIndexKeys } from './indexes';
import {
  AggregateOptions, AnyOrderOption, ClientOptions, FindOptions, HintOption, NodeOptions, Position, QueryOptions, ReadOptions,
  ReadPreference, UpdateOptions, WriteOptions,
} from './options';
import {
  ExplainVectorSearchOptions, HybridHit, HybridSearchOptions, LikeOption, TextHit, TextSearchOptions, Vector, VectorHit,
  VectorSearchOptions,
} from './search';
import { ChangeStream, WatchOptions } from './watch';
import { BatchOperation, BatchOptions, BatchResult, BulkOptions, BulkWriter, ChannelOptions, ChannelWriter } from './writers';

export type UserRights = Pick<CreateUserOptions, 'role' | 'databases'>;

export interface HostDescription { address: string; role: string; features: string[]; error: NexaError | null }

/** `V` is the option `verbatim`. If only the address has it, write `new NexaClient<true>(address)`. */
export class NexaClient<V extends boolean = false> extends Administration {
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
  /** Runs a pipeline that ends in `$out` or `$merge`; resolves to the number of documents written. */
  materialize(collection: string, pipeline: readonly AnyDocument[], options?: WriteOptions & HintOption & AnyOrderOption): Promise<number>;
  /** A cursor over the results of an aggregation pipeline. */
  aggregate<D extends object = AnyDocument>(collection: string, pipeline: readonly AnyDocument[], options?: AggregateOptions): Cursor<D>;
  ping(options?: ReadOptions): Promise<AnyDocument>;

  /** Resolves when the index is built, however long that takes, unless `wait` is false or `timeoutMS` is given. */
  createIndex<T extends object = AnyDocument>(collection: string, keys: IndexKeys<T> | TextIndexKeys<T>, options?: IndexOptions<T>): Promise<IndexDescription>;
  /** Runs the query and returns its plan and cost. */
  explain<T extends object = AnyDocument>(collection: string, filters?: Filter<In<V, T>>, options?: QueryOptions<T>): Promise<Explanation>;

  collection<T extends object = AnyDocument>(name: string, options?: { database?: string }): Collection<In<V, T>>;
  bulk<T extends object = AnyDocument>(collection: string, options?: BulkOptions): BulkWriter<In<V, T>>;
  channel<T extends object = AnyDocument>(collection: string, name: string, options?: ChannelOptions): Promise<ChannelWriter<In<V, T>>>;
  /** A database with the methods of MongoDB's `Db`; by default that of the client. */
  db(name?: string): Db<V>;
  watch<T extends object = AnyDocument>(collection?: string, options?: WatchOptions<T>): ChangeStream<In<V, T>>;

  /**
   * Runs `body` in a serializable transaction, commits it exactly once, and resolves to the result of `body`. After a conflict or
   * a failover `body` runs again, so it should have no other side effects.
   */
  transaction<R>(body: (tx: Transaction<V>) => R | PromiseLike<R>, options?: TransactionOptions): Promise<R>;

  /** Kills an entry of `listOperations` on its node; false if the operation has already ended. */
  killOperation(operation: Pick<RunningOperation, 'id' | 'node'>, options?: Omit<NodeOptions, 'node'>): Promise<boolean>;

  /** Emitted when the known nodes or their state have changed. There is no 'error' event. */
  on(event: 'topology', listener: (hosts: HostDescription[]) => void): this;
  once(event: 'topology', listener: (hosts: HostDescription[]) => void): this;
  off(event: 'topology', listener: (hosts: HostDescription[]) => void): this;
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
  `${string}Search${string}` | `${string}Index${string}` | `${string}Channel${string}` | 'channel' | 'watch' | 'bulk' | 'drop' | 'stats' | 'splitPoints'
>;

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
