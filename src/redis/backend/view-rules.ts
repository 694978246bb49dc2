/** The rules for expiry and for counting lookups, which the views of all backends must apply alike. */

import { COUNT_ALL, COUNT_NONE, type Counting, type Lookups, NO_EXPIRY, type StoredValue } from '../backend.js';

/** The latest expiry time that the engine can store, in the year 287396. */
export const EXPIRES_AT_MAX = Number.MAX_SAFE_INTEGER;

export function isLive(expiresAt: number, nowMs: number): boolean {
  return expiresAt === NO_EXPIRY || expiresAt > nowMs;
}

/**
 * Returns what `KeyspaceView.set` stores, or undefined if the value has already expired. It reads `view.nowMs` only for
 * a value that expires, because a view of a cluster may have to fetch the time.
 */
export function valueToStore(
  view: { readonly nowMs: number },
  bytes: Uint8Array,
  expiresAt: number,
): StoredValue | undefined {
  if (expiresAt !== NO_EXPIRY && !isLive(expiresAt, view.nowMs)) return undefined;
  return { bytes, expiresAt: Math.min(expiresAt, EXPIRES_AT_MAX) };
}

/** Counts a read of a value as a hit or a miss, if the command counts such reads. */
export function countRead(lookups: Lookups, counting: Counting, isThere: boolean): void {
  if (counting === COUNT_NONE) return;
  if (isThere) lookups.hits++;
  else lookups.misses++;
}

/** Like `countRead`, for a check whether a key exists. */
export function countCheck(lookups: Lookups, counting: Counting, isThere: boolean): void {
  if (counting === COUNT_ALL) countRead(lookups, counting, isThere);
}
