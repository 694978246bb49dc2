/** The memory that a process has. The limits of queues and parsers are shares of it (docs/reference/limits.md). */

import { GIB } from './limits.js';

export interface MemorySize {
  /** The limit of V8's heap in bytes. It bounds the number of objects. */
  readonly heapBytes: number;
  /**
   * The part of the heap for objects that live long, if `--max-old-space-size` sets it. It may be less than half of a
   * small heap.
   */
  readonly oldHeapBytes?: number | undefined;
  /** The memory of the machine or, if it is smaller, of the cgroup. It bounds the bytes in buffers. */
  readonly totalBytes: number;
}

/** The size that is assumed where the Env reports none, as in the simulator. */
export const AMPLE_MEMORY: MemorySize = { heapBytes: 4 * GIB, totalBytes: 16 * GIB };
