/** Collections, their results and cursors, and databases. */

import {
  AlterIndexOptions, ChannelDescription, CollectionStatsOptions, CreateCollectionOptions, DatabaseStatsOptions, ListChannelsOptions,
  RenameOptions, ValidationOptions,
} from './administration';
import { AnyDocument, In, KeyOf, NewDocument, Replacement, Upserted, WithId } from './documents';
import { Filter, PathValue, Projection, Sort, SortDirection, SortName, Update } from './filters';
import { Explanation, IndexDescription, IndexKeys, IndexOptions, TextIndexKeys } from './indexes';
import {
  AggregateOptions, AnyOrderOption, ChangeManyOptions, ChangeOptions, Collation, FindAndChangeOptions, FindOptions, HintOption,
  Page, PageOptions, QueryOptions, ReadOptions, WriteOptions,
} from './options';
import {
  ExplainVectorSearchOptions, HybridHit, HybridSearchOptions, LikeOption, TextHit, TextSearchOptions, Vector, VectorHit,
  VectorSearchOptions,
} from './search';
import { ChangeStream, WatchOptions } from './watch';
import { BatchResult, BulkOptions, BulkWriter, ChannelOptions, ChannelWriter } from './writers';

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
  listChannels(options?: Omit<ListChannelsOptions, 'allDatabases'>): Promise<ChannelDescription[]>;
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
  /** Runs a pipeline that ends in `$out` or `$merge`; resolves to the number of documents written. */
  materialize(pipeline: readonly AnyDocument[], options?: WriteOptions & HintOption & AnyOrderOption): Promise<number>;
  /** A cursor over the results of an aggregation pipeline. */
  aggregate<D extends object = AnyDocument>(pipeline: readonly AnyDocument[], options?: AggregateOptions): Cursor<D>;
  describe(options?: ReadOptions): Promise<AnyDocument>;
  alter(options: ValidationOptions): Promise<AnyDocument>;
  rename(to: string, options?: RenameOptions): Promise<AnyDocument>;
  drop(options?: WriteOptions): Promise<AnyDocument | null>;
  stats(options?: CollectionStatsOptions): Promise<AnyDocument>;
  /** Keys that divide the collection into `count` ranges of similar size. */
  splitPoints(count: number, options?: ReadOptions): Promise<KeyOf<T>[]>;
}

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
  createCollection<T extends object = AnyDocument>(name: string, options?: Omit<CreateCollectionOptions, 'database'>): Promise<Collection<In<V, T>>>;
  renameCollection<T extends object = AnyDocument>(name: string, to: string, options?: Omit<RenameOptions, 'database'>): Promise<Collection<In<V, T>>>;
  /** Resolves to whether it existed, as does `dropDatabase`. */
  dropCollection(name: string, options?: Omit<WriteOptions, 'database'>): Promise<boolean>;
  dropDatabase(options?: Omit<WriteOptions, 'database'>): Promise<boolean>;
  stats(options?: Omit<DatabaseStatsOptions, 'database'>): Promise<AnyDocument>;
  watch<T extends object = AnyDocument>(options?: Omit<WatchOptions<T>, 'database'>): ChangeStream<In<V, T>>;
}
