/** The options and results of defined collections and their indexes. api/defined.ts declares their methods. */
import type { EncodingName } from '../encoding/encoding.js';

/** A value that an indexed field may hold. Only the encoding `msgpack` stores a bigint, a date or bytes. */
export type IndexValue = null | boolean | number | string | bigint | Date | Uint8Array;

/**
 * The state of an index. Writes maintain an index in every state.
 *
 * - `building`: its first backfill has not finished.
 * - `ready`: it has an entry for every row, and can be read.
 * - `rebuilding`: the backfill of `rebuild` has not finished. An index that was `ready` can still be read, unless a row has stopped it.
 * - `stale`: a repair or an ingest may have changed rows or entries, so the index needs a rebuild.
 */
export type IndexState = 'building' | 'ready' | 'rebuilding' | 'stale';

/** The options of a call that walks over all rows in steps. */
export interface StepOptions {
  /** Stops the call before its next step. The finished steps of an adoption or a backfill are kept. */
  readonly signal?: AbortSignal;
  /** Is called after each step with the number of rows that are done. For a backfill, `index` is the name of the index. */
  readonly onProgress?: (progress: { readonly rows: number; readonly index?: string }) => void;
}

/** The options of `define`. The first `define` stores the encodings, and every later one must name the same. */
export interface DefineOptions<KE = EncodingName> extends StepOptions {
  /** The encoding of the keys. A custom codec cannot be stored. */
  readonly keyEncoding: KE;
  /** The encoding of the values. */
  readonly valueEncoding: 'json' | 'msgpack';
  /** Moves the rows of the plain collection with this name into the defined one. Stop its writers first. Default: false. */
  readonly adopt?: boolean;
}

/** The options of `DefinedCollection.index`. */
export interface IndexOptions<F = readonly string[]> extends StepOptions {
  /** The paths of the indexed fields, such as `address.city`. The index sorts by them in this order, and then by the key of the row. */
  readonly fields: F;
  /** Refuses two rows with the same fields, unless one of the fields is null or missing. Default: false. */
  readonly unique?: boolean;
}

/** The description of a stored index. */
export interface IndexInfo {
  /** The name that was passed to `index`. */
  readonly name: string;
  /** The paths of the indexed fields. */
  readonly fields: readonly string[];
  /** True if the index refuses duplicates. */
  readonly unique: boolean;
  /** A `ready` index can be read, and so can a healthy one that is `rebuilding`. */
  readonly state: IndexState;
  /** The number of rows that an unfinished backfill has indexed. It is undefined in the states `ready` and `stale`. */
  readonly backfilledRows: number | undefined;
}

/** What `check` has found in one index. An index that is unreadable until its backfill ends is not compared, so its counts are 0. */
export interface IndexCheck {
  /** The name of the index. */
  readonly name: string;
  /** The state of the index at the snapshot of the check. */
  readonly state: IndexState;
  /** The number of stored entries. */
  readonly entries: number;
  /** The number of rows that lack their entry. A duplicate in a unique index counts here. */
  readonly missing: number;
  /** The number of entries that match no row. */
  readonly extra: number;
}

/** The result of `DefinedCollection.check`. */
export interface CollectionCheck {
  /** True if there are no stray rows, and no index is stale or has missing or extra entries. */
  readonly isConsistent: boolean;
  /** The number of rows. */
  readonly rows: number;
  /** The number of rows that a plain handle has written under the same name. They are not part of the defined collection. */
  readonly strayRows: number;
  /** The findings for each stored index. */
  readonly indexes: readonly IndexCheck[];
}

type Leaf = Exclude<IndexValue, null>;
type Unindexable = readonly unknown[] | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>;

/** The paths of the fields of `V` that can be indexed. The compiler follows them through five levels of objects. */
export type FieldPath<V, Depth extends readonly unknown[] = []> = unknown extends V
  ? string
  : V extends IndexValue | Unindexable | undefined
    ? never
    : Depth['length'] extends 5
      ? string
      : {
          [P in keyof V & string]-?:
            | (unknown extends V[P] ? P : [Extract<V[P], Leaf>] extends [never] ? never : P)
            | `${P}.${FieldPath<V[P], [...Depth, P]>}`;
        }[keyof V & string];

/** The type that an index holds for the path `P`. A field that may be missing may be null. */
type FieldAt<V, P> = unknown extends V
  ? IndexValue
  : V extends object
    ? P extends `${infer Head}.${infer Rest}`
      ? Head extends keyof V
        ? FieldAt<V[Head], Rest>
        : null
      : P extends keyof V
        ? unknown extends V[P]
          ? IndexValue
          : Extract<V[P], IndexValue> | (undefined extends V[P] ? null : never)
        : null
    : null;

/** The tuple of values by which an index with the paths `F` finds rows of type `V`. */
export type FieldValues<V, F extends readonly unknown[]> = {
  readonly [I in keyof F]: FieldAt<V, F[I]>;
};
