/** Vector, text and hybrid search. */

import { AnyDocument, Key, KeyOf, WithId } from './documents';
import { Filter, Projection } from './filters';
import { VectorMetric } from './indexes';
import { ReadOptions } from './options';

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
