/** The source of random numbers of a real process. */

import { randomFillSync } from 'node:crypto';
import type { Random } from '../base/env.js';

const BLOCK_WORDS = 256;

/** Randomness of the operating system, fetched in blocks: a call costs nanoseconds. */
export class NodeRandom implements Random {
  readonly #words = new Uint32Array(BLOCK_WORDS);
  #next: number = BLOCK_WORDS;

  u32(): number {
    if (this.#next === BLOCK_WORDS) {
      randomFillSync(this.#words);
      this.#next = 0;
    }
    return this.#words[this.#next++] as number;
  }
}
