/**
 * Keeps a relative TTL from starting long before its write commits.
 *
 * A TTL starts at the time at which its write is evaluated. The leader of a region chooses that time itself, just
 * before it proposes. A two-phase commit takes it from its startTs, and a Redis gateway from its snapshot, and both may
 * then wait for an election or for their grant. They therefore check the age of that time before they ask to commit,
 * and evaluate the write again if it is stale.
 *
 * The repeats are bounded, so a write commits even if every attempt is slow. The delay then counts against its TTL.
 */

import type { Clock } from '../../../base/env.js';
import { ConflictError } from '../../../base/errors.js';

/**
 * For each repeat, the share of the TTL that the attempt must have lost. The shares grow, so that an overload causes
 * few repeats.
 */
const STALE_SHARES = [1 / 10, 1 / 4, 1 / 2];
/** A healthy cluster may take this long, so a repeat would gain nothing. */
const WAIT_MS_MIN = 50;

/** Ends an attempt that has had no effect, so that the caller of the write computes its expiry times again. */
export const STALE_TIME = new ConflictError({
  reason: 'read',
  key: null,
  startTs: 0,
  conflictTs: 0,
});

/** Tracks the age of the time at which a write was evaluated, through all attempts of that write. */
export class EvaluationTime {
  /** The shortest relative TTL that the attempt writes, in milliseconds, or Infinity if it writes none. */
  ttlMs = Infinity;
  /**
   * The time that the attempt has spent in its own code, such as a script. A repeat would spend it again, so it is no
   * reason for one.
   */
  computedMs = 0;
  readonly #clock: Clock;
  #sinceMs = 0;
  #repeats = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get hasTtl(): boolean {
    return this.ttlMs !== Infinity;
  }

  /**
   * Begins an attempt. `sinceMs` is a monotonic time before the attempt requested its time, because the response may be
   * delayed too.
   */
  begin(sinceMs: number): void {
    this.#sinceMs = sinceMs;
    this.computedMs = 0;
  }

  /**
   * Returns true, and counts a repeat, if the attempt is stale and must run again. It returns false if another attempt
   * of the same duration would end after the monotonic time `endMs`.
   */
  takeRepeat(endMs = Infinity): boolean {
    const share = STALE_SHARES[this.#repeats];
    if (share === undefined || !this.hasTtl) return false;
    const nowMs = this.#clock.monotonicMs();
    const ageMs = nowMs - this.#sinceMs;
    const waitedMs = ageMs - this.computedMs;
    if (waitedMs <= Math.max(WAIT_MS_MIN, share * this.ttlMs, this.computedMs)) return false;
    if (nowMs + ageMs > endMs) return false;
    this.#repeats++;
    return true;
  }
}
