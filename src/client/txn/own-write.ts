/**
 * The buffered write of one key, as its own transaction sees it. Pure.
 *
 * A put that has expired at the time of the snapshot counts as a delete, both for reads and for later updates. The client's clock must
 * not decide that, and an update may come before the snapshot is taken. Such an update therefore keeps both of its possible results.
 */
import { combinedPut, updatedValue } from '../../base/rows/row-update.js';
import type { DeleteOperation, FoundValue, PutOperation } from '../../rpc/messages/kv.js';

export interface OwnPut extends PutOperation {
  /** The result of this put's updates if the plain put before them has expired. */
  readonly ifExpired?: OwnPut | undefined;
}

export type OwnWrite = OwnPut | DeleteOperation;

/** A `ttlMs` overrides `expiresAt`, and starts only at the commit. */
export const hasFixedExpiry = (write: OwnWrite): boolean =>
  write.type === 'put' && write.ttlMs === 0 && write.expiresAt !== 0;

const hasExpired = (put: OwnPut, timeMs: number): boolean =>
  hasFixedExpiry(put) && put.expiresAt <= timeMs;

/** Returns the result that a put has in a snapshot of the wall time `timeMs`. */
export function putAt(put: OwnPut, timeMs: number): OwnPut {
  let result = put;
  while (result.ifExpired !== undefined && hasExpired(result, timeMs)) result = result.ifExpired;
  return result;
}

/**
 * Returns the one write that has the effect of `before` followed by the update `next`. `reachedMs` is a wall time that the snapshot is
 * known to have reached, or 0.
 * @throws the errors of `combinedPut`
 */
export function combinedWrite(
  before: OwnWrite | undefined,
  next: PutOperation,
  reachedMs: number,
): OwnPut {
  if (before === undefined) return next;
  if (before.type === 'del') return { ...next, update: undefined };
  const put = putAt(before, reachedMs);
  const isPlain = put.update === undefined;
  if (isPlain && hasExpired(put, reachedMs)) return { ...next, update: undefined };
  const combined = { ...put, ...combinedPut(put, next, next.key) };
  if (!isPlain || !hasFixedExpiry(put)) return combined;
  return { ...combined, ifExpired: combinedWrite(put, next, put.expiresAt) };
}

/**
 * Returns the row that a put makes of the row in a snapshot of the wall time `timeMs`, or undefined if the result has expired.
 * @throws the errors of `updatedValue`
 */
export function rowAfter(
  put: OwnPut,
  stored: FoundValue | undefined,
  timeMs: number,
): FoundValue | undefined {
  if (put.update !== undefined && stored !== undefined)
    return { value: updatedValue(put, stored.value, put.key), expiresAt: stored.expiresAt };
  const result = putAt(put, timeMs);
  if (hasExpired(result, timeMs)) return undefined;
  return { value: result.value, expiresAt: result.expiresAt };
}
