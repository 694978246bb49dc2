/**
 * A one-way network link between two machines. It models latency, loss and partitions. TCP retransmits lost packets, so
 * a program sees loss as delay. On a cut link, data waits until the link heals.
 */

import type { Prng } from '../../../base/prng.js';

export interface LinkOptions {
  /** The minimum one-way latency and the maximum jitter on top of it, in microseconds. */
  readonly delayUs: number;
  readonly jitterUs: number;
  /** The bandwidth in bytes per microsecond. */
  readonly bytesPerUs: number;
  /** The number of packets per thousand that are lost and retransmitted. */
  readonly lossPerMille: number;
  /** True if no packet takes longer than the latency, the jitter and the bandwidth explain. */
  readonly isSteady?: boolean;
}

/** The first retransmission timeout, as on Linux. It doubles with each attempt. */
const RETRANSMIT_US = 200_000;
/** One in this many packets takes up to SLOW_FACTOR times as long. */
const SLOW_ONE_IN = 64;
const SLOW_FACTOR = 16;

export class Link {
  options: LinkOptions;
  readonly #random: Prng;
  #isCut = false;
  /** The callbacks that wait for the link to heal. */
  readonly #waiting = new Set<() => void>();

  constructor(options: LinkOptions, random: Prng) {
    this.options = options;
    this.#random = random;
  }

  get isCut(): boolean {
    return this.#isCut;
  }

  cut(): void {
    this.#isCut = true;
  }

  /** Heals the link and calls the waiting callbacks in registration order. */
  heal(): void {
    this.#isCut = false;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const resume of waiting) resume();
  }

  /** Calls `resume` once when the link heals. Registering the same function twice has no further effect. */
  whenHealed(resume: () => void): void {
    this.#waiting.add(resume);
  }

  /** Draws the time that `bytes` bytes take to cross the link. */
  travelUs(bytes: number): number {
    const { delayUs, jitterUs, bytesPerUs, lossPerMille, isSteady = false } = this.options;
    let us = delayUs + this.#random.below(jitterUs + 1) + Math.floor(bytes / bytesPerUs);
    if (!isSteady && this.#random.below(SLOW_ONE_IN) === 0) us *= 1 + this.#random.below(SLOW_FACTOR);
    if (lossPerMille > 0 && this.#random.below(1000) < lossPerMille) {
      us += RETRANSMIT_US << this.#random.below(3);
    }
    return us;
  }

  /** Draws the delay until the sender's next retransmission, which is when it notices that a cut has healed. */
  retryUs(): number {
    return this.#random.below(RETRANSMIT_US * 4);
  }
}
