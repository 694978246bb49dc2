/**
 * Passes the buffers of one table builder on to the next. Each builder needs several MiB, which the worker's garbage
 * collector does not account for and its allocator releases late. A builder takes the buffers and returns them when it
 * finishes; a failed builder does not return them. Unusually large buffers are not kept.
 */

import { KIB, MIB } from '../../base/limits.js';

const BYTES_MAX = 2 * MIB;
const OUTPUT_BYTES_FIRST = 128 * KIB;
const INDEX_BYTES_FIRST = 4 * KIB;
const HASHES_FIRST = 1024;

export class BuilderMemory {
  #output: Uint8Array | undefined = undefined;
  #index: Uint8Array | undefined = undefined;
  #hashes: Uint32Array | undefined = undefined;

  /**
   * Returns the output buffer. Like the other buffers, it has arbitrary content and belongs to the caller until `give`.
   */
  takeOutput(): Uint8Array {
    const output = this.#output ?? new Uint8Array(OUTPUT_BYTES_FIRST);
    this.#output = undefined;
    return output;
  }

  takeIndex(): Uint8Array {
    const index = this.#index ?? new Uint8Array(INDEX_BYTES_FIRST);
    this.#index = undefined;
    return index;
  }

  takeHashes(): Uint32Array {
    const hashes = this.#hashes ?? new Uint32Array(HASHES_FIRST);
    this.#hashes = undefined;
    return hashes;
  }

  /** Takes back the buffers, or the larger ones that replaced them. The caller must not use them afterwards. */
  give(output: Uint8Array, index: Uint8Array, hashes: Uint32Array): void {
    if (output.byteLength <= BYTES_MAX) this.#output = output;
    if (index.byteLength <= BYTES_MAX) this.#index = index;
    if (hashes.byteLength <= BYTES_MAX) this.#hashes = hashes;
  }
}
