/**
 * How far history may go, of all regions together. Pure.
 *
 *   1. Ten minutes after its time a timestamp is nobody's any more, but for transactions that still read: the safe point rises to there.
 *   2. Each region takes it into its row. From then on no transaction that began at or below it writes there.
 *   3. Their locks go, one after the other. When none is left in any region the safe point is released, and versions are dropped.
 */
import { EPOCH_MS, timestampOf } from '../raftstore/region/timestamp.js';
import type { SafePoints } from '../rpc/messages/calls.js';
import { coverAll, type KnownRoute } from './routes.js';

export const HISTORY_MS = 600_000;
/** The safe point moves in so many steps during that time. Each step is an entry in the log of every region. */
export const HISTORY_STEPS = 10;

export interface HistoryFacts {
  /** Of the control plane, wall milliseconds. */
  readonly nowMs: number;
  /** The oldest timestamp at which somebody may still read; 0: there is none. */
  readonly oldestRead: number;
  readonly routes: readonly KnownRoute[];
  /** Default: HISTORY_MS. */
  readonly historyMs?: number;
}

const stepOf = ({ historyMs = HISTORY_MS }: HistoryFacts): number =>
  timestampOf(EPOCH_MS + historyMs / HISTORY_STEPS);

/** Never less than `present`. */
export function nextSafePoints(present: SafePoints, facts: HistoryFacts): SafePoints {
  // Whose leader is silent may have locks, or keep what an application wrote.
  if (!coverAll(facts.routes)) return present;
  const safePoint = nextSafePoint(present, facts);
  const released = releasedBy(facts.routes);
  const isStep = released >= present.released + stepOf(facts) || released >= present.safePoint;
  const isLater = isStep && released > present.released;
  return {
    safePoint,
    released: isLater ? Math.min(released, present.safePoint) : present.released,
  };
}

function nextSafePoint({ safePoint }: SafePoints, facts: HistoryFacts): number {
  // An operator has to agree first that old versions go.
  if (facts.routes.some(({ status }) => status?.keepsHistory === true)) return safePoint;
  const old = timestampOf(facts.nowMs - (facts.historyMs ?? HISTORY_MS));
  const next = facts.oldestRead === 0 ? old : Math.min(old, facts.oldestRead - 1);
  return next >= safePoint + stepOf(facts) ? next : safePoint;
}

/** No region has a lock of a transaction that began at or below, and none will get one. */
function releasedBy(routes: readonly KnownRoute[]): number {
  let released = Number.POSITIVE_INFINITY;
  for (const { status } of routes) {
    const { safePoint = 0, oldestLock = 0 } = status ?? {};
    released = Math.min(released, safePoint, oldestLock === 0 ? safePoint : oldestLock - 1);
  }
  return released;
}
