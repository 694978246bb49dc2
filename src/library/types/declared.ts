/** The types that `define` infers from its options `key` and `indexes`. This file has only types. */

import type {
  ArrayFieldNamedInOptionEach,
  ArrayPath,
  FieldPath,
  FieldValues,
  IndexOptions,
  IndexValue,
  SparseValues,
} from '../indexes/types.js';

type OneOrMore<T> = readonly [T, ...T[]];
type ValueAt<V, P> = FieldValues<V, [P]>[0];

/** The paths among `P` that every row has. The compiler cannot tell that for a field of an unknown type. */
type Present<V, P> = P extends unknown
  ? IndexValue extends ValueAt<V, P>
    ? P
    : null extends ValueAt<V, P>
      ? never
      : P
  : never;

/** The paths of the fields that can be part of a key. `FieldPath` explains the tuple. */
type KeyPath<V> = (V extends unknown ? [Present<V, FieldPath<V>>] : never)[0];

/** The option `key` for rows of the type `V`: one field, or the fields of a tuple. No row may lack any of them. */
export type KeyOption<V> = KeyPath<V> | OneOrMore<KeyPath<V>>;

/**
 * The type of the keys that the option `key` gives if it has the type `F`. Without the option, it is `Otherwise`. A
 * tuple is read-only, because a generic function could not infer a mutable one from an `IndexedCollection`.
 */
export type KeyFrom<V, F, Otherwise> = F extends readonly unknown[]
  ? { readonly [I in keyof F]: Exclude<ValueAt<V, F[I]>, null> }
  : F extends string
    ? Exclude<ValueAt<V, F>, null>
    : Otherwise;

/** The options of a declared index whose fields are among `P`. */
type DeclaredOptions<P> = Omit<IndexOptions<OneOrMore<P>>, 'signal' | 'onProgress'>;

/** One index in the option `indexes`: the list of its fields, or its options. A field with an array needs `each`. */
export type IndexDeclaration<V> =
  | OneOrMore<FieldPath<V> | ArrayFieldNamedInOptionEach>
  | DeclaredOptions<FieldPath<V> | ArrayFieldNamedInOptionEach>
  | (DeclaredOptions<FieldPath<V> | ArrayPath<V>> & { readonly each: ArrayPath<V> });

/** The option `indexes` for rows of the type `V`. The name of this type explains a refused name in a message. */
export interface IndexesWhoseNamesBeginWithBy<V> {
  readonly [name: `by${string}`]: IndexDeclaration<V>;
}

/**
 * Refuses the indexes in `X` whose name does not begin with `by`, or that have an unknown option. An inferred type gets
 * no check for excess properties. The last overload of `define` then gives the message.
 */
export type OnlyKnownNames<X> = { readonly [N in Exclude<keyof X, `by${string}`> | WithUnknownOption<X>]: never };

/** The names of the indexes in `X` that have an unknown option. */
type WithUnknownOption<X> = {
  [N in keyof X]-?: X[N] extends readonly unknown[] ? never : keyof X[N] extends keyof IndexOptions ? never : N;
}[keyof X];

/**
 * For each index that `X` declares, the tuple of the values by which it finds rows.
 * The condition keeps the name of this type out of the declarations of an application.
 */
export type DeclaredValues<V, X> = X extends unknown
  ? {
      readonly [N in keyof X]: X[N] extends readonly unknown[]
        ? FieldValues<V, X[N]>
        : X[N] extends { readonly fields: infer F extends readonly unknown[] }
          ? X[N] extends { readonly sparse: true }
            ? SparseValues<V, F>
            : FieldValues<V, F>
          : never;
    }
  : never;
