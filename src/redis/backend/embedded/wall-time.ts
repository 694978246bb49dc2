/**
 * A wall clock that never goes backwards while the process runs, so that an expired key stays expired. If the machine's
 * clock is set back, this time advances with the monotonic clock until the machine's clock has caught up.
 */

import type { Clock } from '../../../base/env.js';

export class WallTime {
  readonly #clock: Clock;
  #lastMs: number;
  /** Simultaneous readings of the two clocks, taken by `sample`. */
  #wallMs: number;
  #monotonicMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#lastMs = clock.nowMs();
    this.#wallMs = this.#lastMs;
    this.#monotonicMs = clock.monotonicMs();
  }

  /** Returns the time in whole milliseconds since 1970. It is never less than an earlier result. */
  nowMs(): number {
    return this.of(this.#clock.nowMs());
  }

  /** Like `nowMs`, for a caller that has just read `wallMs` from the machine's clock. */
  of(wallMs: number): number {
    if (wallMs >= this.#lastMs) {
      this.#lastMs = wallMs;
      return wallMs;
    }
    const elapsedMs = this.#clock.monotonicMs() - this.#monotonicMs;
    this.#lastMs = Math.max(this.#lastMs, this.#wallMs + Math.floor(elapsedMs));
    return this.#lastMs;
  }

  /**
   * Takes the readings from which time advances after the clock is set back. It should be called regularly to keep them
   * recent.
   */
  sample(): void {
    this.#wallMs = this.nowMs();
    this.#monotonicMs = this.#clock.monotonicMs();
  }
}
