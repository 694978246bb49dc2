/**
 * Computes the cluster-wide safe points for MVCC garbage collection. The functions are pure.
 *
 *   1. The safe point follows the present by the history window, but stays below the startTs of every running
 *      transaction.
 *   2. Each region records the safe point in its metadata. From then on it refuses prewrites with a startTs at or below
 *      it.
 *   3. The remaining locks of such transactions are resolved. When no region has one left, PD releases the safe point,
 *      and compaction may drop the versions below it. Dropping them earlier could remove the commit record that decides
 *      a lock.
 */

import { assert } from '../../base/assert.js';
import { EPOCH_MS, timestampOf } from '../../base/time/timestamp.js';
import { HISTORY_MS } from '../rpc/messages/history-window.js';
import type { SafePoints } from '../rpc/messages/pd.js';
import type { KnownRoute } from './routes.js';

/**
 * The safe point advances in this many steps per default window, because each step costs one Raft entry in every region
 * that is awake.
 */
export const HISTORY_STEPS = 10;

export interface HistoryFacts {
  /** PD's time, in milliseconds since 1970. */
  readonly nowMs: number;
  /** The oldest timestamp at which a client may still read, or 0 if there is none. */
  readonly oldestRead: number;
  readonly routes: readonly KnownRoute[];
  /** True if the regions whose leaders have reported cover the whole key space. */
  readonly isComplete: boolean;
  /** The history window. Default: HISTORY_MS. */
  readonly historyMs?: number;
  /** The smallest advance of a safe point. Default: HISTORY_MS / HISTORY_STEPS. */
  readonly stepMs?: number;
}

const stepOf = ({ stepMs = HISTORY_MS / HISTORY_STEPS }: HistoryFacts): number => timestampOf(EPOCH_MS + stepMs);

/** Returns the next safe points. They are never lower than `present`. */
export function nextSafePoints(present: SafePoints, facts: HistoryFacts): SafePoints {
  // A region that has not reported may hold locks, or history that must be kept after a migration.
  if (!facts.isComplete) return present;
  const safePoint = nextSafePoint(present, facts);
  // The loops over all regions run only while a step is due.
  const released = present.released < present.safePoint ? releasedBy(facts.routes) : 0;
  const isStep = released >= present.released + stepOf(facts) || released >= present.safePoint;
  const isLater = isStep && released > present.released;
  return {
    safePoint,
    released: isLater ? Math.min(released, present.safePoint) : present.released,
  };
}

/** Asserts that PD may go from one pair of safe points to the next. `oldestRead` is that of `HistoryFacts`. */
export function assertSafePointsAdvance(present: SafePoints, next: SafePoints, oldestRead: number): void {
  const isLater = next.safePoint >= present.safePoint && next.released >= present.released;
  assert(isLater, 'safe points: they only grow');
  const passesRead = next.safePoint > present.safePoint && oldestRead > 0 && next.safePoint >= oldestRead;
  assert(!passesRead, 'safe points: none passes a running transaction');
  const isEarly = next.released > present.released && next.released > present.safePoint;
  assert(!isEarly, 'safe points: only one that the regions have received is released');
}

function nextSafePoint({ safePoint }: SafePoints, facts: HistoryFacts): number {
  const old = timestampOf(facts.nowMs - (facts.historyMs ?? HISTORY_MS));
  const next = facts.oldestRead === 0 ? old : Math.min(old, facts.oldestRead - 1);
  if (next < safePoint + stepOf(facts)) return safePoint;
  // A migrated region keeps the application's old versions until an operator runs `nokv regions drop-history`.
  return facts.routes.some(({ status }) => status?.keepsHistory === true) ? safePoint : next;
}

/**
 * Returns the highest timestamp such that no region holds, or can still accept, a lock with a startTs at or below it.
 */
function releasedBy(routes: readonly KnownRoute[]): number {
  let released = Number.POSITIVE_INFINITY;
  for (const { status } of routes) {
    const { safePoint = 0, oldestLock = 0 } = status ?? {};
    released = Math.min(released, safePoint, oldestLock === 0 ? safePoint : oldestLock - 1);
  }
  return released;
}
