/**
 * Slows down the guessing of passwords. After a few failures, each further one makes all logins from the same source
 * wait, up to a second.
 *
 * The wait comes before the check, and also applies to a correct password. A guesser could otherwise take a late answer
 * for a failure, or guess on many connections at once. A success neither adds to the wait nor resets it. Nothing is
 * ever locked out, because any caller could then lock out a user.
 */

import type { Clock } from '../env.js';
import { backoffMs } from '../time/backoff.js';

const FREE_FAILURES = 5;
const DELAY_MS_MIN = 50;
const DELAY_MS_MAX = 1_000;
/** A source is forgotten after this long without a failure. */
const KEPT_MS = 60_000;
const SOURCES_MAX = 10_000;

/** Names the source of a login: the host of the caller's address, and the identity that the caller claims. */
export const sourceOf = (address: string, claimed: string): string => `${hostOf(address)} ${claimed}`;

export const hostOf = (address: string): string => address.replace(/:\d+$/, '');

export class LoginThrottle {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** In the order of their last failures. */
  readonly #sources = new Map<string, { readonly failures: number; readonly lastMs: number }>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /**
   * Returns how many milliseconds a login must wait. The caller asks again afterwards, because another login may have
   * failed meanwhile.
   */
  waitMs(source: string): number {
    const known = this.#sources.get(source);
    if (known === undefined || known.failures < FREE_FAILURES) return 0;
    const delayMs = backoffMs(known.failures - FREE_FAILURES + 1, DELAY_MS_MIN, DELAY_MS_MAX);
    return Math.max(0, Math.ceil(known.lastMs + delayMs - this.#clock.monotonicMs()));
  }

  recordFailure(source: string): void {
    const [known, lastMs] = [this.#sources.get(source), this.#clock.monotonicMs()];
    const earlier = known !== undefined && lastMs - known.lastMs < KEPT_MS ? known.failures : 0;
    this.#sources.delete(source);
    this.#sources.set(source, { failures: earlier + 1, lastMs });
    for (const [oldest, entry] of this.#sources) {
      if (this.#sources.size <= SOURCES_MAX && lastMs - entry.lastMs < KEPT_MS) break;
      this.#sources.delete(oldest);
    }
  }
}
