/**
 * The buffered write of one key, as its own transaction sees it. The functions are pure.
 *
 * A put that has expired at the time of the snapshot counts as a delete, both for reads and for later updates. The
 * client's clock must not decide that, and an update may come before the snapshot is taken. Such an update assumes that
 * the put has not expired, and records its inputs. If the assumption proves wrong, `putAt` applies the recorded updates
 * again.
 */

import { combinedPut, updatedValue } from '../../../base/rows/row-update.js';
import type { DeleteOperation, FoundValue, PutOperation } from '../../../cluster/rpc/messages/kv.js';

export interface OwnPut extends PutOperation {
  /**
   * The expiring put and the update that this put combines. It is set only if the time of the snapshot was unknown at
   * the update.
   */
  readonly sources?: { readonly before: OwnPut; readonly next: PutOperation } | undefined;
}

export type OwnWrite = OwnPut | DeleteOperation;

/**
 * True if the expiry time of a write is known before the commit. A `ttlMs` overrides `expiresAt`, and starts only at
 * the commit.
 */
export const hasFixedExpiry = (write: OwnWrite): boolean =>
  write.type === 'put' && write.ttlMs === 0 && write.expiresAt !== 0;

const hasExpired = (put: OwnPut, timeMs: number): boolean => hasFixedExpiry(put) && put.expiresAt <= timeMs;

/**
 * Returns the result that a put has in a snapshot of the wall time `timeMs`.
 * @throws the errors of `combinedPut`
 */
export function putAt(put: OwnPut, timeMs: number): OwnPut {
  if (put.sources === undefined || !hasExpired(put, timeMs)) return put;
  const updates: PutOperation[] = [];
  let first = put;
  for (; first.sources !== undefined; first = first.sources.before) updates.push(first.sources.next);
  return updates.reduceRight<OwnPut>((result, next) => combinedWrite(result, next, timeMs), first);
}

/**
 * Returns the one write that has the effect of `before` followed by the update `next`. `timeMs` is the wall time of the
 * snapshot, or 0 while that is unknown.
 * @throws the errors of `combinedPut`
 */
export function combinedWrite(before: OwnWrite | undefined, next: PutOperation, timeMs: number): OwnPut {
  if (before === undefined) return next;
  if (before.type === 'del') return { ...next, update: undefined };
  const put = putAt(before, timeMs);
  const mayExpire = put.update === undefined && hasFixedExpiry(put);
  if (mayExpire && hasExpired(put, timeMs)) return { ...next, update: undefined };
  const combined = { ...put, ...combinedPut(put, next, next.key) };
  if (!mayExpire) return combined;
  return { ...combined, sources: timeMs === 0 ? { before: put, next } : undefined };
}

/**
 * Returns the row that a put makes of the row in a snapshot of the wall time `timeMs`, or undefined if the result has
 * expired.
 * @throws the errors of `updatedValue`
 */
export function rowAfter(put: OwnPut, stored: FoundValue | undefined, timeMs: number): FoundValue | undefined {
  if (put.update !== undefined && stored !== undefined) {
    return { value: updatedValue(put, stored.value, put.key), expiresAt: stored.expiresAt };
  }
  const result = putAt(put, timeMs);
  if (hasExpired(result, timeMs)) return undefined;
  return { value: result.value, expiresAt: result.expiresAt };
}
