/**
 * A monotonic clock that stands still while the store does not run, as in a paused machine or a stopped process.
 * The store judges its disk by this clock. After a pause, the tick runs before the result of a sync arrives, so by the
 * ordinary clock a healthy disk would look hung or slow.
 */

import type { Clock } from '../../../base/env.js';

/** A tick may be this late before the rest of its delay counts as a pause. */
const LATE_MS_MAX = 100;

export class AwakeClock {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #gapMsMax: number;
  /** The time of the last tick by the ordinary clock, and by this clock. */
  #tickMs: number;
  #awakeMs = 0;

  constructor(clock: Pick<Clock, 'monotonicMs'>, tickIntervalMs: number) {
    this.#clock = clock;
    this.#gapMsMax = tickIntervalMs + LATE_MS_MAX;
    this.#tickMs = clock.monotonicMs();
  }

  monotonicMs(): number {
    return this.#awakeMsAt(this.#clock.monotonicMs());
  }

  /** Records that the store runs. The store calls this at every tick. */
  tick(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#awakeMs = this.#awakeMsAt(nowMs);
    this.#tickMs = nowMs;
  }

  #awakeMsAt(nowMs: number): number {
    return this.#awakeMs + Math.min(nowMs - this.#tickMs, this.#gapMsMax);
  }
}
