/** Indexes and query plans. */

import { AnyDocument } from './documents';
import { Direction, Filter, Keys, SortName } from './filters';
import { Collation, WriteOptions } from './options';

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
