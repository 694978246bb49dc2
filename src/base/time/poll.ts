/**
 * The loop of retries and polls: attempt, sleep, and attempt again until a deadline. The deadline is checked between
 * attempts, so the first attempt always runs, and no attempt or sleep is interrupted. The caller decides whether an
 * attempt is safe to repeat.
 */

import type { Clock } from '../env.js';

export interface PollOptions {
  /**
   * The sleep between two attempts. A function gets the number of attempts so far, and the time that is left until the
   * deadline.
   */
  readonly delayMs: number | ((attempts: number, leftMs: number) => number);
  /** The time from now until the deadline. Default: no deadline. */
  readonly timeoutMs?: number;
  /** The deadline on the monotonic clock, instead of `timeoutMs`. */
  readonly endMs?: number;
  /** Default: no limit. */
  readonly attemptsMax?: number;
  /** `until` and `retry` check the signal before each attempt. */
  readonly signal?: AbortSignal | undefined;
}

/** Paces the attempts of one operation. A loop that fits neither `until` nor `retry` uses `isOver` and `sleep`. */
export class Poller {
  readonly #clock: Clock;
  readonly #options: PollOptions;
  readonly #endMs: number;
  #attempts = 1;

  constructor(clock: Clock, options: PollOptions) {
    this.#clock = clock;
    this.#options = options;
    this.#endMs = options.endMs ?? clock.monotonicMs() + (options.timeoutMs ?? Infinity);
  }

  /** True if no further attempt should follow, because the deadline has passed or the attempts are used up. */
  get isOver(): boolean {
    return this.#attempts === this.#options.attemptsMax || this.#leftMs <= 0;
  }

  get #leftMs(): number {
    return this.#endMs - this.#clock.monotonicMs();
  }

  /** Sleeps until the next attempt, without checking the deadline or the signal. */
  sleep(): Promise<void> {
    const { delayMs } = this.#options;
    const attempts = this.#attempts++;
    if (typeof delayMs === 'number') return this.#clock.sleep(delayMs);
    // The deadline may have passed since the caller checked it.
    return this.#clock.sleep(delayMs(attempts, Math.max(0, this.#leftMs)));
  }

  /**
   * Calls `probe` until `isDone` accepts its result or `isOver` is true. Returns the last result in both cases.
   * @throws (rejects) the error of `probe`; the reason of the signal
   */
  async until<T>(probe: () => Promise<T>, isDone: (result: T) => boolean): Promise<T> {
    for (; ; await this.sleep()) {
      this.#options.signal?.throwIfAborted();
      const result = await probe();
      if (isDone(result) || this.isOver) return result;
    }
  }

  /**
   * Calls `attempt` until it succeeds, and returns its result. `onRetry` is called before each sleep.
   * @throws (rejects) the error of the last attempt, if it is not retryable or `isOver` is true; the reason of the
   * signal
   */
  async retry<T>(
    attempt: () => T | Promise<T>,
    isRetryable: (error: unknown) => boolean,
    onRetry?: (error: unknown) => void,
  ): Promise<T> {
    for (; ; await this.sleep()) {
      this.#options.signal?.throwIfAborted();
      try {
        return await attempt();
      } catch (error) {
        if (!isRetryable(error) || this.isOver) throw error;
        onRetry?.(error);
      }
    }
  }
}

/**
 * Sleeps until `endMs` on the monotonic clock, and checks the signal every `sliceMs`. @throws (rejects) the reason of
 * the signal
 */
export async function sleepUntil(
  clock: Clock,
  endMs: number,
  sliceMs: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  const delayMs = (_: number, leftMs: number): number => Math.min(Math.ceil(leftMs), sliceMs);
  for (const poller = new Poller(clock, { delayMs, endMs }); !poller.isOver;) {
    await poller.sleep();
    signal?.throwIfAborted();
  }
}
