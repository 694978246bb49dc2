/**
 * Stops a body before it takes all memory of the process. A collection may be larger than memory, but a reply, or the changes
 * of one commit, lie in it as a whole. The guard goes by what the process measures, because many commands read much and keep
 * little.
 */
import { MIB } from '../../base/limits.js';
import { RedisError } from '../protocol/reply.js';

/** Of rows, between two measurements. Most bodies never come to the first one. */
const STEP_BYTES = MIB;
/** The objects around a row, about. */
export const ROW_BYTES = 256;
/** A command may take as much again when it makes its reply. */
const SHARE_MAX = 1 / 3;
const TOO_LARGE = new RedisError(
  'OOM this command needs more than a third of the memory: read or change the key in parts',
);

export class MemoryGuard {
  readonly #usedShare: () => number;
  #bytes: number;
  /** The least that was measured: garbage of earlier bodies does not count. */
  #least: number;

  constructor(usedShare: () => number) {
    this.#usedShare = usedShare;
    this.#bytes = 0;
    this.#least = Infinity;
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
