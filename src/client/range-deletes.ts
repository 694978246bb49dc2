/**
 * Range deletes of batches and transactions. They travel as the `clears` of a write, which each region's leader turns into one delete
 * per row. Watches, backups and conflict checks therefore see ordinary deletes. See docs/internals/cluster-transactions.md.
 */
import { NokvError } from '../base/errors.js';
import { MIB } from '../base/limits.js';
import { FAMILY_DEFAULT } from '../engine/key.js';
import { keyRangeOf } from '../engine/key-range.js';
import { type Key, rangeToDelete } from '../engine/requests.js';
import type { Call, Result } from '../rpc/messages/calls.js';
import { CLUSTER_VERSION_OF_PROTOCOL_4 } from '../rpc/messages/cluster-record.js';
import {
  CLEAR_RANGES_MAX,
  CLEAR_REFUSED,
  type DeleteOperation,
  type ReadSnapshot,
  type RowOperation,
  type RowRange,
} from '../rpc/messages/kv.js';
import { type ClusterCalls, resultOf } from './routing/cluster-calls.js';
import { RangeSet } from './txn/range-set.js';

/** Validates the bounds of `deleteRange` and copies them. @throws TypeError; RangeError unless start < end */
export function deletedRange(family: number, start: Key, end: Key): RowRange {
  rangeToDelete(family, start, end);
  return { family, ...keyRangeOf({ gte: start, lt: end }) };
}

/**
 * Separates the range deletes of a batch from its other steps. A store deletes the ranges first, so an operation that precedes a range
 * delete of its key becomes a delete.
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

/** True if the stores lock deleted ranges. Without those locks, a range delete across regions is not atomic. */
export const hasRangeDeletes = (calls: ClusterCalls): boolean =>
  calls.clusterVersion >= CLUSTER_VERSION_OF_PROTOCOL_4;

/** Like `calls.run`. @throws (rejects) also NokvError NOKV_REFUSED for a write with range deletes, if the cluster is too old */
export function runChecked(
  calls: ClusterCalls,
  name: string,
  call: Call,
  bytes: number,
  afterWait?: () => void,
): Promise<Result> {
  const isAllowed = call.kind !== 'write' || !call.clears?.length || hasRangeDeletes(calls);
  return isAllowed
    ? calls.run(name, call, bytes, afterWait)
    : runIfUpgraded(calls, name, call, bytes);
}

async function runIfUpgraded(
  calls: ClusterCalls,
  name: string,
  call: Call,
  bytes: number,
): Promise<Result> {
  // A node sends a changed cluster version before any response. A client that has connected to a starting cluster learns it here.
  const read = { kind: 'get', family: FAMILY_DEFAULT, keys: [], bytesMax: 0 } as const;
  await calls.run(name, { ...read, at: undefined }, 0);
  if (hasRangeDeletes(calls)) return calls.run(name, call, bytes);
  throw new NokvError('NOKV_REFUSED', `Cannot ${name}: range deletes need cluster version 2`, {
    hint: 'Upgrade all nodes and run nokv cluster upgrade, or use db.clear()',
  });
}

/** True if a region has refused a write because it clears too many rows, and no part of the write had an effect. */
export function isTooMuchToClear(error: unknown): boolean {
  if (!(error instanceof NokvError)) return false;
  return error.details['reason'] === CLEAR_REFUSED && error.outcome === 'none';
}

/**
 * Returns a delete of the first row that the ranges contain at a snapshot, or undefined if all are empty.
 *
 * A two-phase commit needs a primary key, and for a write without operations it deletes the start of a range. The start of a prefix
 * range need not be a valid key in the application's encoding, and a watcher would fail to decode that delete. A real row avoids this.
 */
export async function deleteOfFirstRow(
  run: (call: Call) => Promise<Result>,
  ranges: readonly RowRange[],
  at: ReadSnapshot,
): Promise<DeleteOperation | undefined> {
  const page = { rowsMax: 1, bytesMax: MIB, isKeysOnly: true, isReverse: false, at };
  for (const range of ranges) {
    const [row] = resultOf('scan', await run({ kind: 'scan', ...range, ...page })).rows;
    if (row !== undefined) return { type: 'del', family: range.family, key: row.key };
  }
  return undefined;
}
