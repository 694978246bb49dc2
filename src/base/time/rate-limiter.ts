/** Limits the average rate of a long operation, such as a backup. Concurrent callers share the rate. */

import type { Clock } from '../env.js';
import { sleepUntil } from './poll.js';

/**
 * An idle limiter saves up at most this much time. It is also the longest sleep, so that an abort takes effect soon.
 */
const BURST_MS = 250;

export class RateLimiter {
  readonly #clock: Clock;
  readonly #bytesPerSecond: number;
  /** The monotonic time at which all bytes that were taken so far are paid for. */
  #paidMs: number;

  /** A rate of undefined or 0 means no limit. */
  constructor(clock: Clock, bytesPerSecond: number | undefined) {
    this.#clock = clock;
    this.#bytesPerSecond = bytesPerSecond ?? 0;
    this.#paidMs = clock.monotonicMs();
  }

  /**
   * Counts transferred bytes, and resolves when the operation may continue. @throws (rejects) the reason of `signal`
   */
  async take(bytes: number, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    if (this.#bytesPerSecond === 0) return;
    const clock = this.#clock;
    const startMs = Math.max(this.#paidMs, clock.monotonicMs() - BURST_MS);
    const endMs = (this.#paidMs = startMs + (1000 * bytes) / this.#bytesPerSecond);
    if (clock.monotonicMs() < endMs) await sleepUntil(clock, endMs, BURST_MS, signal);
  }
}
