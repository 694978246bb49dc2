/**
 * Aborts a command closure before it exhausts the memory of the process. A collection may be larger than memory, but a
 * reply and the writes of one commit must fit into it. The guard measures actual memory use instead of counting bytes,
 * because many commands read much and retain little.
 */

import { MIB } from '../../base/limits.js';
import { RedisError } from '../protocol/reply.js';

/** The number of row bytes between two measurements. Most closures never reach the first one. */
const STEP_BYTES = MIB;
/** The approximate memory overhead of the objects for one row. */
export const ROW_BYTES = 256;
/** The share of memory that one closure may use. Building the reply may take the same amount again. */
const SHARE_MAX = 1 / 3;
const TOO_LARGE = new RedisError(
  'OOM this command needs more than a third of the memory: read or change the key in parts',
);

export class MemoryGuard {
  readonly #usedShare: () => number;
  #bytes = 0;
  /** The lowest measurement so far. It is the baseline, so that the garbage of earlier closures does not count. */
  #least = Infinity;

  constructor(usedShare: () => number) {
    this.#usedShare = usedShare;
  }

  /** A row is read or written. @throws RedisError */
  onRow(valueBytes: number): void {
    this.#bytes += ROW_BYTES + valueBytes;
    if (this.#bytes < STEP_BYTES) return;
    this.#bytes = 0;
    const used = this.#usedShare();
    this.#least = Math.min(this.#least, used);
    if (used - this.#least > SHARE_MAX) throw TOO_LARGE;
  }
}
