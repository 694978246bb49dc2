/**
 * The types through which `in` and `batch` tell a defined collection or an index from a plain collection. This file has
 * only types.
 *
 * `in` has one signature, because a program can neither forward overloads nor call them on a union of two kinds of
 * transaction.
 */

import type { Unchecked } from '../../base/unchecked.js';

/**
 * Holds the type of a view. Inside a wrapper or a mock of `in`, the compiler knows only this constraint. Its element is
 * unchecked, so such code may treat every view as a plain transaction.
 */
export type ViewBox = readonly [Unchecked];

/** A defined collection or an index, for which `in` returns the view in `B`. */
export interface HasView<B extends ViewBox> {
  /** Exists only for type inference, and is never set at run time. @hidden */
  readonly viewType: B;
}

/**
 * The result of `in`: the view in `B`, or `Plain` if the argument has no view of its own. Inside a wrapper, `B` is not
 * known yet. The compiler then evaluates a distributive condition with the constraint of `B`, so the wrapper can read
 * and return a `Plain`.
 */
export type ViewOf<B extends ViewBox, Plain> = (B extends unknown ? (unknown extends B[0] ? [Plain] : B) : never)[0];

/** Matches a defined collection whose batches take operations of the type `O`. */
export interface TakesOperations<O> extends HasView<ViewBox> {
  batch(operations: readonly O[]): unknown;
}
