/** Filters, updates, sorts and projections, which check the paths of a document type. */

import { Added, AnyDocument, BSONValue, OrBSON, Stored } from './documents';
import { Decimal128, Extension } from './values';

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
export type SortName<T> = string extends keyof T ? string : Path<T> | keyof Stored;
export type Sort<T = AnyDocument> = Keys<T, SortDirection> | readonly (SortName<T> | `-${SortName<T>}`)[]
  | readonly [SortName<T>, SortDirection] | ReadonlyMap<SortName<T>, SortDirection>;
export type SortDirection = Direction | 'asc' | 'desc' | 'ascending' | 'descending';
export type Keys<T, D> = SortName<T> | `-${SortName<T>}` | { [P in SortName<T>]?: D } | readonly (readonly [SortName<T>, D])[];
export type Projection<T = AnyDocument> = readonly SortName<T>[]
  | { [P in SortName<T> | `${SortName<T>}.$`]?: 0 | 1 | { $slice: number | readonly [skip: number, count: number] } | { $elemMatch: AnyDocument } };
