/**
 * Flow control of a snapshot transfer. The receiver requests several chunks ahead, so that the round trip does not
 * limit the rate.
 *
 * Raft messages share the connection and wait behind these chunks. The window is therefore only as large as the amount
 * that arrived during the current and the previous tick, which bounds that wait on a slow link.
 */

import { KIB } from '../../../base/limits.js';

/** The size of a chunk. Only the last chunk of a file is shorter. Both sides of a transfer rely on this number. */
export const CHUNK_BYTES = 256 * KIB;
/** The largest window. It is well below the amount of unsent data at which the transport drops messages. */
export const WINDOW_CHUNKS_MAX = 16;
/**
 * A pull at this offset gets an empty chunk. It tells the sender that the receiver still wants the snapshot, or is
 * installing it.
 */
export const KEEPALIVE_OFFSET = 2 ** 48;

export class PullWindow {
  /** The number of chunks that arrived during the current tick and the previous one. */
  #arrived = 0;
  #arrivedBefore = 0;

  /** The number of bytes that may be requested and not yet received. */
  get bytes(): number {
    const chunks = Math.min(WINDOW_CHUNKS_MAX, this.#arrived + this.#arrivedBefore);
    return Math.max(1, chunks) * CHUNK_BYTES;
  }

  countChunk(): void {
    this.#arrived++;
  }

  tick(): void {
    this.#arrivedBefore = this.#arrived;
    this.#arrived = 0;
  }
}
