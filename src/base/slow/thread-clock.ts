/**
 * Measures how long the main thread was blocked, by the lateness of timers. A result that arrives during a block is
 * seen only after it, and a healthy disk or network would otherwise get the blame. The part of a block that precedes
 * the next due time goes unnoticed, so the measurement is a lower bound.
 *
 * The owner may have a regular timer, which calls `tick`. A quicker one, the probe, runs only for a short while after
 * `watch`, so that an idle process does not wake up for it.
 */

import type { Clock } from '../env.js';

const PROBE_MS = 20;
const PROBES = 10;

export class ThreadClock {
  readonly #clock: Clock;
  readonly #onBlock: ((ms: number) => void) | undefined;
  /** The monotonic times at which the two timers are due. */
  #tickDueMs = Infinity;
  #probeDueMs = Infinity;
  #probesLeft = 0;
  #blockedMs = 0;

  /** `onBlock` receives the duration of each block after its end. */
  constructor(clock: Clock, onBlock?: (ms: number) => void) {
    this.#clock = clock;
    this.#onBlock = onBlock;
  }

  /** The owner's timer has fired, and is due again after `nextMs`. */
  tick(nextMs: number): void {
    this.#tickDueMs = this.#endBlock() + nextMs;
  }

  /** Measures more exactly for a while, because a wait begins. Returns `runningMs(nowMs)`. */
  watch(nowMs: number): number {
    this.#probesLeft = PROBES;
    if (this.#probeDueMs === Infinity && this.#clock.isReal === true) this.#setProbe(nowMs);
    return this.runningMs(nowMs);
  }

  /** Returns a monotonic time that stands still during a block. It is an integer, so storing it allocates nothing. */
  runningMs(nowMs = this.#clock.monotonicMs()): number {
    return Math.floor(Math.min(nowMs, this.#tickDueMs, this.#probeDueMs) - this.#blockedMs);
  }

  #setProbe(nowMs: number): void {
    this.#probeDueMs = nowMs + PROBE_MS;
    this.#clock.setTimer(PROBE_MS, () => {
      const firedMs = this.#endBlock();
      if (--this.#probesLeft > 0) this.#setProbe(firedMs);
      else this.#probeDueMs = Infinity;
    });
  }

  /** Counts the lateness of the timer that was due first, once for both. Returns the monotonic time. */
  #endBlock(): number {
    const nowMs = this.#clock.monotonicMs();
    const lateMs = nowMs - Math.min(this.#tickDueMs, this.#probeDueMs);
    if (lateMs <= 0) return nowMs;
    this.#blockedMs += lateMs;
    this.#tickDueMs = Math.max(this.#tickDueMs, nowMs);
    this.#probeDueMs = Math.max(this.#probeDueMs, nowMs);
    this.#onBlock?.(lateMs);
    return nowMs;
  }
}
