/**
 * The ghost queue of S3-FIFO. It remembers blocks that were evicted from the small queue, so that their return counts
 * as reuse. It is a fixed table of 32-bit fingerprints in FIFO buckets of four. A false match only costs one undeserved
 * promotion.
 */
const WAYS = 4;

export class GhostList {
  /** One empty bucket until there is something to remember. */
  #prints: Uint32Array = new Uint32Array(WAYS);
  #mask = 0;
  readonly #buckets: number;

  /** Room for about `capacity` fingerprints. */
  constructor(capacity: number) {
    let buckets = 1;
    while (buckets * WAYS < capacity) buckets *= 2;
    this.#buckets = buckets;
  }

  /** The number of fingerprints that the list can hold. */
  get capacity(): number {
    return this.#buckets * WAYS;
  }

  /** Remembers a fingerprint (unsigned, not 0), forgetting the oldest of its bucket. */
  add(print: number): void {
    if (this.#mask < this.#buckets - 1) {
      this.#prints = new Uint32Array(this.#buckets * WAYS);
      this.#mask = this.#buckets - 1;
    }
    const at = this.#bucket(print);
    const prints = this.#prints;
    for (let i = at + WAYS - 1; i > at; i--) prints[i] = prints[i - 1] as number;
    prints[at] = print;
  }

  /** Forgets a fingerprint; true when it was there. */
  take(print: number): boolean {
    const at = this.#bucket(print);
    for (let i = at; i < at + WAYS; i++) {
      if (this.#prints[i] !== print) continue;
      this.#prints[i] = 0;
      return true;
    }
    return false;
  }

  #bucket(print: number): number {
    return ((Math.imul(print, 0x9e3779b1) >>> 8) & this.#mask) * WAYS;
  }
}

/** The fingerprint of (table, item), both u32; never 0. */
export function fingerprint(cachedTable: number, item: number): number {
  let h = Math.imul(cachedTable ^ 0x5bd1e995, 0x85ebca6b) ^ item;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return ((h ^ (h >>> 16)) | 1) >>> 0;
}
