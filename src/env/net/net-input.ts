/**
 * The read buffer that all sockets share, which is safe because each read is consumed before the next begins. The data
 * is copied into slabs. That is cheaper than one allocation per read, and an idle connection holds no memory.
 */

import { bufferOver } from '../../base/bytes/bytes.js';

/** The maximum size of one read. */
const READ_BYTES = 64 * 1024;
const SLAB_BYTES = 32 * 1024;
/** Longer input gets memory of its own: a slab would be used up by a few. */
const PIECE_BYTES_MAX = 4 * 1024;

export class NetInput {
  readonly buffer: Buffer = Buffer.allocUnsafeSlow(READ_BYTES);
  /** The memory of `buffer`. Its getter is a call into the runtime. */
  readonly #memory: ArrayBufferLike;
  #slab = new ArrayBuffer(0);
  #end = 0;

  constructor() {
    this.#memory = this.buffer.buffer;
  }

  /** Returns a copy of the `length` bytes just read. The caller owns it, and it keeps its slab alive. */
  take(length: number): Buffer {
    let taken: Buffer;
    if (length > PIECE_BYTES_MAX) {
      taken = Buffer.allocUnsafeSlow(length);
    } else {
      if (this.#end + length > this.#slab.byteLength) {
        this.#slab = new ArrayBuffer(SLAB_BYTES);
        this.#end = 0;
      }
      taken = bufferOver(this.#slab, this.#end, length);
      this.#end += length;
    }
    taken.set(new Uint8Array(this.#memory, 0, length));
    return taken;
  }
}
