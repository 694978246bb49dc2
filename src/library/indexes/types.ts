/**
 * The options and results of defined collections and their indexes. library/types/defined.ts declares their methods.
 */

import type { Unchecked } from '../../base/unchecked.js';
import type { EncodingName } from '../encoding/encoding.js';
import type { StandardSchema } from './standard-schema.js';

/**
 * A value that an indexed field may hold. The encoding `json` stores no bigint or bytes, and stores a date as text.
 */
export type IndexValue = null | boolean | number | string | bigint | Date | Uint8Array;

/**
 * The state of an index. Writes maintain an index in every state.
 *
 * - `building`: its first backfill has not finished.
 * - `ready`: it has the entries of every row, and can be read.
 * - `rebuilding`: the backfill of `rebuild` has not finished. An index that was `ready` can still be read, unless a row
 *   has stopped it.
 * - `stale`: a repair or an ingest may have changed rows or entries, so the index needs a rebuild.
 */
export type IndexState = 'building' | 'ready' | 'rebuilding' | 'stale';

/** The options of a call that walks over all rows in steps. */
export interface StepOptions {
  /** Stops the call before its next step. The finished steps of an adoption, an upgrade or a backfill are kept. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Is called after each step with the number of rows that are done. For a backfill, `index` is the name of the index.
   * For an upgrade, `version` is the new version, and `isTrial` is true during the pass that writes nothing.
   */
  readonly onProgress?:
    | ((progress: {
        readonly rows: number;
        readonly index?: string;
        readonly version?: number;
        readonly isTrial?: boolean;
      }) => void)
    | undefined;
}

/**
 * The options of `define`, which takes any subset of them. The first `define` stores the encodings, and no later one
 * may name others.
 */
export interface DefineOptions<
  KE = EncodingName,
  S = undefined,
  F = string | readonly string[],
  X = AnyIndexes,
> extends StepOptions {
  /**
   * The encoding of the keys. A custom codec cannot be stored. Default: the stored encoding, or `ordered` for a new
   * collection.
   */
  readonly keyEncoding: KE | undefined;
  /**
   * The encoding of the values. Default: the stored encoding, or `object` for a new collection. That default is
   * `msgpack` below cluster version 5, and while a process of release 0.10.0 shares the database.
   */
  readonly valueEncoding: 'object' | 'msgpack' | 'json' | undefined;
  /**
   * A synchronous Standard Schema, for example of zod, Valibot or ArkType. Every write of the returned handle stores
   * the schema's output, or fails. Reads do not validate. The schema is not stored, so commands and other handles do
   * not apply it.
   */
  readonly schema?: S | undefined;
  /**
   * The version of the rows that this program reads and writes. If the stored version is lower, `define` upgrades all
   * rows. If it is higher, `define` and all calls of older handles fail with `NOKV_FORMAT`. Default: 1.
   */
  readonly version?: number | undefined;
  /** The functions that upgrade one row, each under the version that it produces. */
  readonly upgrade?: Readonly<Record<number, UpgradeFunction>> | undefined;
  /**
   * Moves the rows of the plain collection with this name into the defined one. Stop its writers first. Default: false.
   */
  readonly adopt?: boolean | undefined;
  /**
   * The field that is the key of a row, or the fields whose values form its tuple key. The definition stores it, and
   * every writer refuses a row that contradicts its key. Default: the stored key, or none for a new collection.
   */
  readonly key?: F | undefined;
  /**
   * The indexes, each as a list of fields or as the options of `index`. Their names must begin with `by`. Each becomes
   * a property of the collection and of its views in transactions. `define` builds the missing ones, and drops none.
   */
  readonly indexes?: X | undefined;
}

type AnyIndexes = Readonly<Record<`by${string}`, readonly string[] | IndexOptions>>;

/**
 * Receives a row of the previous version and its key, and returns the new row. It must be synchronous. It runs several
 * times for each row, so it must have no side effects.
 */
export type UpgradeFunction = (row: Unchecked, key: Unchecked) => unknown;

/** The options of any call of `define`. */
export type AnyDefineOptions = Partial<DefineOptions<EncodingName, StandardSchema>>;

/** One of the paths in the list `F`. */
export type OneOf<F> = F extends readonly (infer Path)[] ? Path : string;

/** The options of `DefinedCollection.index`. */
export interface IndexOptions<F = readonly string[], Named = OneOf<F>> extends StepOptions {
  /**
   * The paths of the indexed fields, such as `address.city`. The index sorts by them in this order, and then by the key
   * of the row.
   */
  readonly fields: F;
  /** Refuses two rows with the same fields, unless one of the fields is null or missing. Default: false. */
  readonly unique?: boolean | undefined;
  /** The indexed fields whose strings are compared regardless of case. The rows keep their spelling. Default: none. */
  readonly ignoreCase?: readonly Named[] | undefined;
  /**
   * The indexed field that holds an array. A row gets one entry for each distinct element, and a lookup names one
   * element.
   */
  readonly each?: Named | undefined;
  /** Leaves out the rows in which an indexed field is null or missing. Default: false. */
  readonly sparse?: boolean | undefined;
}

/** The description of a stored index. */
export interface IndexInfo {
  /** The name that was passed to `index`. */
  readonly name: string;
  /** The paths of the indexed fields. */
  readonly fields: readonly string[];
  /** True if the index refuses duplicates. */
  readonly unique: boolean;
  /** The fields that are compared regardless of case, if there are any. */
  readonly ignoreCase?: readonly string[];
  /** The field whose elements are indexed, if there is one. */
  readonly each?: string;
  /** True if the index leaves out the rows with a null or missing field. */
  readonly sparse?: boolean;
  /** A `ready` index can be read, and so can a healthy one that is `rebuilding`. */
  readonly state: IndexState;
  /** The number of rows that an unfinished backfill has indexed. It is undefined in the states `ready` and `stale`. */
  readonly backfilledRows: number | undefined;
}

/**
 * What `check` has found in one index. An index that is unreadable until its backfill ends is not compared, so its
 * counts are 0.
 */
export interface IndexCheck {
  /** The name of the index. */
  readonly name: string;
  /** The state of the index at the snapshot of the check. */
  readonly state: IndexState;
  /** The number of stored entries. */
  readonly entries: number;
  /**
   * The number of entries that rows lack. A duplicate in a unique index counts here, and so does a row that cannot be
   * indexed.
   */
  readonly missing: number;
  /** The number of entries that match no row. */
  readonly extra: number;
}

/** The result of `DefinedCollection.check`. */
export interface CollectionCheck {
  /** True if there are no stray or misplaced rows, and no index is stale or has missing or extra entries. */
  readonly isConsistent: boolean;
  /** The number of rows. */
  readonly rows: number;
  /**
   * The number of rows that a plain handle has written under the same name. They are not part of the defined
   * collection.
   */
  readonly strayRows: number;
  /**
   * The number of rows whose fields contradict their key. Only a raw write can store such a row. A
   * collection without the option `key` lacks this property.
   */
  readonly misplacedRows?: number;
  /** The findings for each stored index. */
  readonly indexes: readonly IndexCheck[];
}

type Leaf = Exclude<IndexValue, null>;
type Unindexable = readonly unknown[] | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>;

type Nested<V> = V extends IndexValue | Unindexable ? never : V extends object ? V[keyof V] : never;

/**
 * The number of levels of a path that the compiler checks, if the path reaches the type `V`. A recursive type with ten
 * links has 100,000 paths of five levels, which is more than a union can hold.
 */
type CheckedLevels<V> = [Nested<Nested<Nested<Nested<V>>>>] extends [never] ? 5 : 2 | 5;

/**
 * The paths of the fields of `V` that can be indexed without `each`. The compiler checks five levels of a path, but
 * only two if the path leads into a recursive or deeper type.
 */
// If `V` is a type parameter, the compiler evaluates an indexed distributive condition with the constraint of `V`. A
// generic function can therefore name the fields of that constraint.
export type FieldPath<V, Depth extends readonly unknown[] = [], Held = Leaf> = (V extends unknown
  ? [Paths<V, Depth, Held>]
  : never)[0];

type Paths<V, Depth extends readonly unknown[], Held> = unknown extends V
  ? string
  : V extends IndexValue | Unindexable | undefined
    ? never
    : Depth['length'] extends CheckedLevels<V>
      ? string
      : {
          [P in keyof V & string]-?:
            | (unknown extends V[P] ? P : [Extract<V[P], Held>] extends [never] ? never : P)
            | `${P}.${Paths<V[P], [...Depth, unknown], Held>}`;
        }[keyof V & string];

/** The paths of the fields of `V` that can be indexed with `each`. */
export type ArrayPath<V> = FieldPath<V, [], readonly (IndexValue | undefined)[]>;

/**
 * No value has this type. Its name completes the compiler's list of the valid fields, so that the message explains a
 * refused array.
 */
export interface ArrayFieldNamedInOptionEach {
  readonly each: never;
}

/** The type that an index holds for a field or an element of the type `T`. */
type Indexed<T> = unknown extends T ? IndexValue : T extends undefined ? null : Extract<T, IndexValue>;
type ElementOf<T> = T extends readonly (infer Element)[] ? Element : T;

/**
 * The type that an index holds for the path `P`. A field that may be missing may be null, and an array stands for its
 * elements.
 */
type FieldAt<V, P> = unknown extends V
  ? IndexValue
  : V extends object
    ? P extends `${infer Head}.${infer Rest}`
      ? Head extends keyof V
        ? FieldAt<V[Head], Rest>
        : null
      : P extends keyof V
        ? Indexed<ElementOf<V[P]>>
        : null
    : null;

/** The tuple of values by which an index with the paths `F` finds rows of type `V`. */
export type FieldValues<V, F extends readonly unknown[]> = {
  readonly [I in keyof F]: (V extends unknown ? [FieldAt<V, F[I]>] : never)[0];
};

/** Like `FieldValues`, but for a sparse index, which holds no null. */
export type SparseValues<V, F extends readonly unknown[]> = {
  readonly [I in keyof F]: (V extends unknown ? [Exclude<FieldAt<V, F[I]>, null>] : never)[0];
};
