/**
 * Range deletes of batches and transactions. They travel as the `clears` of a write, which each region's leader turns
 * into one delete per row. Watches, backups and conflict checks therefore see ordinary deletes. write/range-write.ts
 * prepares such a write.
 */

import type { Key } from '../../base/arguments/types.js';
import { NokvError } from '../../base/errors.js';
import type { RowRange } from '../../base/key-range.js';
import { CLEAR_RANGES_MAX, CLEAR_REFUSED, type RowOperation } from '../../cluster/rpc/messages/kv.js';
import { keyRangeOf } from '../../engine/key-range.js';
import { rangeToDelete } from '../../engine/requests.js';
import { RangeSet } from './txn/range-set.js';

/** Validates the bounds of `deleteRange` and copies them. @throws TypeError; RangeError unless start < end */
export function deletedRange(family: number, start: Key, end: Key): RowRange {
  rangeToDelete(family, start, end);
  return { family, ...keyRangeOf({ gte: start, lt: end }) };
}

/**
 * Separates the range deletes of a batch from its other steps. A store deletes the ranges first, so an operation that
 * precedes a range delete of its key becomes a delete.
 * @throws NokvError NOKV_INVALID if there are too many ranges
 */
export function separateRanges(steps: readonly (RowOperation | RowRange)[]): {
  readonly operations: readonly RowOperation[];
  readonly deleted: RangeSet;
} {
  let deleted = RangeSet.EMPTY;
  if (steps.every((step) => 'type' in step)) return { operations: steps, deleted };
  if (steps.filter((step) => !('type' in step)).length > CLEAR_RANGES_MAX) {
    const message = `Cannot write: more than ${CLEAR_RANGES_MAX} range deletes`;
    throw new NokvError('NOKV_INVALID', message, { hint: 'Split the batch into smaller ones' });
  }
  const operations: RowOperation[] = [];
  for (const step of steps.toReversed()) {
    if (!('type' in step)) deleted = deleted.with(step);
    else if (!deleted.covers(step.family, step.key)) operations.push(step);
    else operations.push({ type: 'del', family: step.family, key: step.key });
  }
  return { operations: operations.reverse(), deleted };
}

/** True if a write was refused because it clears too many rows, and no part of it had an effect. */
export function isTooMuchToClear(error: unknown): boolean {
  if (!(error instanceof NokvError)) return false;
  return error.details['reason'] === CLEAR_REFUSED && error.outcome === 'none';
}
