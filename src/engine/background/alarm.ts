/**
 * Wakes background work at wall-clock times. Timers follow the monotonic clock, which may stand still while the machine
 * sleeps, so an alarm looks at the wall clock from time to time. The pauses grow with the time that it has waited. An
 * idle database therefore costs next to nothing, and a test that runs all of its fake timers ends after some hundreds
 * of them.
 */

import type { Clock, Timer } from '../../base/env.js';
import type { TrustedClock } from '../compaction/trusted-clock.js';

/** Times that lie closer together share one call. */
const DELAY_MS_MIN = 1000;
const PAUSE_MS_MIN = 5000;
const PAUSE_SHARE = 1 / 32;
/** An alarm gives up after ten years without a change, which only fake timers reach. */
const WAIT_MS_MAX = 3650 * 86_400_000;

export class Alarm {
  readonly #clock: Clock;
  readonly #time: TrustedClock;
  readonly #onDue: () => void;
  #times: readonly number[] = [];
  #firstMs = Infinity;
  /** The sum of the delays since `#firstMs` last changed. */
  #waitedMs = 0;
  #timer: Timer | undefined;
  /** The monotonic time at which the timer fires. */
  #firesMs = 0;

  constructor(clock: Clock, time: TrustedClock, onDue: () => void) {
    this.#clock = clock;
    this.#time = time;
    this.#onDue = onDue;
  }

  /**
   * Replaces the trusted times at which `onDue` is called. Infinity means never. While one of them lies in the past,
   * for example because a snapshot blocks the work, the call is repeated after each pause.
   */
  set(times: readonly number[]): void {
    const firstMs = times.reduce((min, ms) => Math.min(min, ms), Infinity);
    if (firstMs !== this.#firstMs) this.#waitedMs = 0;
    this.#firstMs = firstMs;
    this.#times = times;
    this.#arm();
  }

  #arm(): void {
    if (this.#firstMs === Infinity || this.#waitedMs > WAIT_MS_MAX) {
      this.#timer?.cancel();
      this.#timer = undefined;
      return;
    }
    const nowMs = this.#time.nowMs();
    let delayMs = Math.max(PAUSE_MS_MIN, Math.ceil(PAUSE_SHARE * this.#waitedMs));
    for (const ms of this.#times) if (ms > nowMs) delayMs = Math.min(delayMs, Math.max(DELAY_MS_MIN, ms - nowMs));
    const firesMs = this.#clock.monotonicMs() + delayMs;
    // Frequent calls of `set` must not postpone the timer.
    if (this.#timer !== undefined && this.#firesMs <= firesMs) return;
    this.#timer?.cancel();
    this.#firesMs = firesMs;
    this.#timer = this.#clock.setTimer(delayMs, () => {
      this.#timer = undefined;
      this.#waitedMs += delayMs;
      if (this.#firstMs <= this.#time.nowMs()) this.#onDue();
      this.#arm();
    });
  }
}
