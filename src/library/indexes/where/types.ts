/** The public types of `where` and `orderBy`. They depend only on the type `V` of the rows. */

import type { FieldRange, IsNull } from '../../queries/conditions.js';
import type { FieldPath, FieldValues } from '../types.js';

/** A bound need not be a value that the field can hold, so literal types are widened. */
type BoundOf<T> = T extends string
  ? string
  : T extends number | bigint
    ? number | bigint
    : T extends boolean
      ? boolean
      : Exclude<T, null>;

/** A condition on a field of the type `T`: a value that the field must equal, a `range`, or `isNull`. */
export type FieldCondition<T> = Exclude<T, null> | FieldRange<BoundOf<T>> | (null extends T ? IsNull : never);

/** The conditions that a row must all meet, by the paths of their fields. See docs/guides/lists.md. */
export type Where<V> = { readonly [P in FieldPath<V>]?: FieldCondition<FieldValues<V, [P]>[0]> };

/** The options with which `find`, `count` and `live` of a defined collection select rows by their fields. */
export interface FieldQuery<V> {
  /**
   * Only the rows that meet all these conditions. A value is always an equality, and null, undefined, arrays and
   * objects are refused. The collection reads the key or the declared index that fits best. It cannot be combined with
   * bounds of keys.
   */
  readonly where?: Where<V>;
  /**
   * The field or the fields by which the rows are sorted. The key or a declared index must give that order. A count
   * ignores it. Default: an unspecified order.
   */
  readonly orderBy?: FieldPath<V> | readonly FieldPath<V>[] | undefined;
}
