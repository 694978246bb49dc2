/**
 * The cluster time as a region or the PD leader keeps it. It follows a time source that other nodes confirm
 * (node-clocks.ts) and the times in applied entries. It never goes back and never stands still, so TTLs keep counting
 * while the source is behind or unknown.
 */

import type { Clock } from '../../../base/env.js';

/** The speed of this clock while it is ahead of its source, so that a small lead decays. */
const PACE = 0.999;
/** A read waits at most this long for another clock, which is the leader's or PD's, to reach a time. */
export const CLOCK_LAG_MS_MAX = 1_000;

/** Wall and monotonic milliseconds. A source that does not know the time yet returns 0 from `nowMs`. */
export type TimeSource = Pick<Clock, 'nowMs' | 'monotonicMs'>;

export class RegionClock {
  readonly #clock: TimeSource;
  /** The last reading, and the monotonic time at which it was taken. */
  #ms: number;
  #atMs: number;
  #isSet = false;

  /** `timeMs` is the latest time in any applied entry. */
  constructor(clock: TimeSource, timeMs: number) {
    this.#clock = clock;
    this.#ms = timeMs;
    this.#atMs = clock.monotonicMs();
  }

  /**
   * False until the source has given a time. Before that, this clock is behind by however long the process was down.
   */
  get isSet(): boolean {
    if (!this.#isSet) this.nowMs();
    return this.#isSet;
  }

  /** Advances the clock to at least this time. */
  advanceTo(timeMs: number): void {
    const monotonicMs = this.#clock.monotonicMs();
    this.#ms = Math.max(timeMs, this.#ms + PACE * (monotonicMs - this.#atMs));
    this.#atMs = monotonicMs;
  }

  /** The cluster time in whole Unix milliseconds. */
  nowMs(): number {
    const sourceMs = this.#clock.nowMs();
    if (sourceMs > 0) this.#isSet = true;
    this.advanceTo(sourceMs);
    return Math.floor(this.#ms);
  }
}
