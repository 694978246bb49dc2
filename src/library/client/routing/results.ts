/** Interprets the results and refusals of calls. */

import { ConflictError, NokvError } from '../../../base/errors.js';
import { wallMsOf } from '../../../base/time/timestamp.js';
import type { Result } from '../../../cluster/rpc/messages/calls.js';
import type { ReadSnapshot } from '../../../cluster/rpc/messages/kv.js';

export type ResultOf<K extends Result['kind']> = Extract<Result, { readonly kind: K }>;

/**
 * True if a region has refused a read because it cannot serve the snapshot, for example because the snapshot is too
 * old.
 */
export function isSnapshotUnavailable(error: unknown): boolean {
  const refusal = error instanceof NokvError && error.code === 'NOKV_CHANGED' ? error.cause : error;
  return refusal instanceof ConflictError && refusal.details['reason'] === 'history';
}

/**
 * Throws the error of a failed read. A region refuses a snapshot with the conflict of a transaction, which released
 * clients rely on, but a read commits nothing. A transaction turns the error into a conflict again.
 */
export function throwReadError(cause: unknown): never {
  if (!(cause instanceof ConflictError) || !isSnapshotUnavailable(cause)) throw cause;
  const why = 'it is too old, or was taken while a region could not reach PD';
  throw new NokvError('NOKV_CHANGED', `Cannot read at this snapshot: ${why}`, {
    cause,
    retryable: true,
    hint: 'Start the read again',
  });
}

/**
 * True only for the refusal itself. `hasCode` would also match a timeout with that cause, whose write may be in doubt.
 */
export const isStaleEpoch = (error: unknown): boolean => error instanceof NokvError && error.code === 'NOKV_EPOCH';

/** Returns the snapshot at a timestamp from PD, which is valid in all regions. */
export const snapshotAt = (timestamp: number): ReadSnapshot => {
  return { version: timestamp, timeMs: wallMsOf(timestamp), regionId: 0 };
};

/** Narrows a result to the expected kind. @throws NokvError NOKV_REFUSED for a result of another kind */
export function resultOf<K extends Result['kind']>(kind: K, result: Result): ResultOf<K> {
  if (result.kind === kind) return result as ResultOf<K>;
  throw new NokvError('NOKV_REFUSED', 'Cannot understand the node: the response does not match the request');
}
