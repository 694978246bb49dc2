/**
 * Wakes background work at wall-clock times. Timers follow the monotonic clock, which may stand still while the machine sleeps, so an
 * alarm looks at the wall clock from time to time. The pauses grow with the time that it has waited. An idle database therefore costs
 * next to nothing, and a test that runs all of its fake timers ends after some hundreds of them.
 */
import type { Clock, Timer } from '../../base/env.js';

/** A leap of the wall clock is followed in full once it has lasted this long. Until then, the time stays up to this much behind. */
export const LEAP_MARGIN_MS = 3_600_000;
/** A smaller lead of the wall clock is drift or rounding. */
const LEAP_MS_MIN = 1000;
/** Times that lie closer together share one call. */
const DELAY_MS_MIN = 1000;
const PAUSE_MS_MIN = 5000;
const PAUSE_SHARE = 1 / 32;
/** An alarm gives up after ten years without a change, which only fake timers reach. */
const WAIT_MS_MAX = 3650 * 86_400_000;

/** The wall time by which work becomes due. A clock that is briefly ahead by up to an hour starts no work that would drop live rows. */
export class CautiousClock {
  readonly #clock: Clock;
  /** The accepted difference between wall time and monotonic time. */
  #offsetMs: number;
  /** The leap that has not been accepted yet, with the monotonic time at which it was first seen. */
  #leap: { readonly offsetMs: number; readonly sinceMs: number } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#offsetMs = clock.nowMs() - clock.monotonicMs();
  }

  /** The result is never above the wall time. */
  nowMs(): number {
    const wallMs = this.#clock.nowMs();
    const monotonicMs = this.#clock.monotonicMs();
    const offsetMs = wallMs - monotonicMs;
    if (this.#leap !== undefined && monotonicMs - this.#leap.sinceMs >= LEAP_MARGIN_MS) {
      this.#offsetMs = this.#leap.offsetMs;
      this.#leap = undefined;
    }
    if (offsetMs - this.#offsetMs < LEAP_MS_MIN) {
      this.#offsetMs = offsetMs;
      this.#leap = undefined;
      return wallMs;
    }
    this.#leap ??= { offsetMs, sinceMs: monotonicMs };
    return Math.max(Math.floor(monotonicMs + this.#offsetMs), wallMs - LEAP_MARGIN_MS);
  }
}

export class Alarm {
  readonly #clock: Clock;
  readonly #time: CautiousClock;
  readonly #onDue: () => void;
  #times: readonly number[] = [];
  #firstMs = Infinity;
  /** The sum of the delays since `#firstMs` last changed. */
  #waitedMs = 0;
  #timer: Timer | undefined;
  /** The monotonic time at which the timer fires. */
  #firesMs = 0;

  constructor(clock: Clock, time: CautiousClock, onDue: () => void) {
    this.#clock = clock;
    this.#time = time;
    this.#onDue = onDue;
  }

  /**
   * Replaces the wall times at which `onDue` is called. Infinity means never. While one of them lies in the past, for example because
   * a snapshot blocks the work, the call is repeated after each pause.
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
    for (const ms of this.#times)
      if (ms > nowMs) delayMs = Math.min(delayMs, Math.max(DELAY_MS_MIN, ms - nowMs));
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
