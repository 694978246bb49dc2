/** Interprets the results and refusals of calls. */
import { ConflictError, NokvError } from '../../base/errors.js';
import { wallMsOf } from '../../base/time/timestamp.js';
import type { Result } from '../../rpc/messages/calls.js';
import type { ReadSnapshot } from '../../rpc/messages/kv.js';

export type ResultOf<K extends Result['kind']> = Extract<Result, { readonly kind: K }>;

/** True if a region has refused a read because it cannot serve the snapshot, for example because the snapshot is too old. */
export function isSnapshotUnavailable(error: unknown): boolean {
  return error instanceof ConflictError && error.details['reason'] === 'history';
}

/** True only for the refusal itself. `hasCode` would also match a timeout with that cause, whose write may be in doubt. */
export const isStaleEpoch = (error: unknown): boolean =>
  error instanceof NokvError && error.code === 'NOKV_EPOCH';

/** Returns the snapshot at a timestamp from PD, which is valid in all regions. */
export const snapshotAt = (timestamp: number): ReadSnapshot => {
  return { version: timestamp, timeMs: wallMsOf(timestamp), regionId: 0 };
};

/** Narrows a result to the expected kind. @throws NokvError NOKV_REFUSED for a result of another kind */
export function resultOf<K extends Result['kind']>(kind: K, result: Result): ResultOf<K> {
  if (result.kind === kind) return result as ResultOf<K>;
  throw new NokvError(
    'NOKV_REFUSED',
    'Cannot understand the node: the response does not match the request',
  );
}
