/**
 * The replies of TIME. The clock has milliseconds only, but queues and rate limiters use the microseconds as names and
 * sort by them. So the last three digits count the calls of one millisecond.
 */

import type { Random } from '../../base/env.js';
import type { Reply } from './reply.js';

/** The bound of the counter's random start, which makes it unlikely that two gateways return the same time. */
const START_MAX = 500;

export class MicrosecondCounter {
  readonly #random: Random;
  #nowMs = 0;
  #count = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /**
   * Returns a number below 1000. Within one millisecond it increases for at least 500 calls, and repeats after 1,000.
   */
  next(nowMs: number): number {
    if (nowMs !== this.#nowMs) this.#count = this.#random.u32() % START_MAX;
    this.#nowMs = nowMs;
    return this.#count++ % 1000;
  }
}

export function timeReply(nowMs: number, microseconds: number): Reply {
  return [String(Math.floor(nowMs / 1000)), String((nowMs % 1000) * 1000 + microseconds)];
}
