/**
 * Keeps the safe point of a region that assigns its own versions below the snapshots that clients hold
 * (client/history-hold.ts). PD does the same for all other regions. Holds live in the leader's memory and expire unless
 * their clients renew them. A new leader therefore waits for one round of renewals before it moves the safe point.
 */

import type { SimulationHooks } from '../../../base/simulation.js';
import { defaultHistoryMs, HISTORY_MS } from '../../rpc/messages/history-window.js';
import type { GetCall, ReadSnapshot } from '../../rpc/messages/kv.js';
import { OldestReads } from './oldest-reads.js';

/** A hold expires after this time without a renewal. */
const HOLD_MS = 60_000;

/**
 * Returns the snapshot that a read holds, or undefined for an ordinary read. A read of no keys at a version is a hold.
 */
export function heldBy({ keys, at }: GetCall): ReadSnapshot | undefined {
  return keys.length === 0 && at?.version !== 0 ? at : undefined;
}

export class HeldHistory {
  /** The simulator shortens the history, and this wait with it. */
  readonly #waitMs: number;
  #term = 0;
  #reads: OldestReads | undefined;

  constructor(simulation: SimulationHooks | undefined) {
    this.#waitMs = (HOLD_MS * defaultHistoryMs(simulation)) / HISTORY_MS;
  }

  /** Records a hold. `term` is the leader's term, and `nowMs` the monotonic time. */
  record(term: number, nowMs: number, version: number): void {
    this.#readsOf(term, nowMs).record(nowMs, version);
  }

  /** Returns `safePoint`, or a lower one that passes no hold. Returns 0 while the holds are not known yet. */
  limit(term: number, nowMs: number, safePoint: number): number {
    const oldest = this.#readsOf(term, nowMs).at(nowMs);
    if (oldest === undefined) return 0;
    return oldest === 0 ? safePoint : Math.min(safePoint, oldest - 1);
  }

  #readsOf(term: number, nowMs: number): OldestReads {
    if (this.#reads === undefined || term !== this.#term) {
      this.#reads = new OldestReads(nowMs, HOLD_MS, this.#waitMs);
      this.#term = term;
    }
    return this.#reads;
  }
}
