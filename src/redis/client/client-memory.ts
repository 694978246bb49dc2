/**
 * The memory that the clients of a gateway hold between commands: incomplete input, queued commands, watched keys and
 * subscriptions. Each of these has a limit per client as in Redis. This budget also bounds their sum over all clients
 * by the memory of the process.
 */

import { KIB } from '../../base/limits.js';
import type { MemorySize } from '../../base/memory-size.js';

/** The rest of the heap is for the execution of the commands, which takes about as much again. */
const HEAP_SHARE = 2 / 5;
const BUFFER_SHARE = 1 / 2;
/** An account may always hold this much, so that ordinary clients are served while others have used up the budget. */
const FREE_HEAP_BYTES = 16 * KIB;
const FREE_BUFFER_BYTES = 128 * KIB;

export class ClientMemory {
  /** What is left for objects and strings, and for the contents of buffers. Free allowances can make these negative. */
  heapBytes: number;
  bufferBytes: number;

  constructor({ heapBytes, totalBytes }: MemorySize) {
    this.heapBytes = Math.floor(heapBytes * HEAP_SHARE);
    this.bufferBytes = Math.floor(totalBytes * BUFFER_SHARE);
  }
}

/** One holder's part of the budget. */
export class MemoryAccount {
  readonly #left: ClientMemory;
  #heapBytes = 0;
  #bufferBytes = 0;

  constructor(left: ClientMemory) {
    this.#left = left;
  }

  /** True if the account may grow by this much. */
  hasRoom(heapBytes: number, bufferBytes: number): boolean {
    const left = this.#left;
    return (
      (heapBytes <= Math.max(0, left.heapBytes) || this.#heapBytes + heapBytes <= FREE_HEAP_BYTES) &&
      (bufferBytes <= Math.max(0, left.bufferBytes) || this.#bufferBytes + bufferBytes <= FREE_BUFFER_BYTES)
    );
  }

  /** Negative sizes give memory back. */
  add(heapBytes: number, bufferBytes: number): void {
    this.#heapBytes += heapBytes;
    this.#bufferBytes += bufferBytes;
    this.#left.heapBytes -= heapBytes;
    this.#left.bufferBytes -= bufferBytes;
  }

  /** Sets the size of the account. Returns false, and changes nothing, if the budget has no room for the growth. */
  resize(heapBytes: number, bufferBytes: number): boolean {
    const moreHeap = heapBytes - this.#heapBytes;
    const moreBuffers = bufferBytes - this.#bufferBytes;
    if (!this.hasRoom(moreHeap, moreBuffers)) return false;
    this.add(moreHeap, moreBuffers);
    return true;
  }

  clear(): void {
    this.resize(0, 0);
  }
}
