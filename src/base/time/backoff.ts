/** Exponential backoff. This file only computes the delays; poll.ts has the loop that waits for them. */

import type { Random } from '../env.js';

/**
 * Returns the delay after a number of consecutive failures: 0 after none, `firstMs` after one, and then doubling up to
 * `maxMs`.
 */
export function backoffMs(failures: number, firstMs: number, maxMs: number): number {
  return failures <= 0 ? 0 : Math.min(maxMs, firstMs * 2 ** (failures - 1));
}

/**
 * Returns a random delay between half of `delayMs` and all of it, so that callers that failed together do not retry
 * together.
 */
export function withJitter(delayMs: number, random: Random): number {
  return delayMs * (0.5 + random.u32() / 2 ** 33);
}

/** Counts consecutive failures, and returns the delay after each. */
export class Backoff {
  readonly #firstMs: number;
  readonly #maxMs: number;
  readonly #random: Random | undefined;
  #failures = 0;

  /** With `random`, the delays have jitter. */
  constructor(firstMs: number, maxMs: number, random?: Random) {
    this.#firstMs = firstMs;
    this.#maxMs = maxMs;
    this.#random = random;
  }

  /** Counts a failure, and returns the delay before the next attempt. */
  nextMs(): number {
    const delayMs = backoffMs(++this.#failures, this.#firstMs, this.#maxMs);
    return this.#random === undefined ? delayMs : withJitter(delayMs, this.#random);
  }

  /** Starts again from the first delay. */
  reset(): void {
    this.#failures = 0;
  }
}
