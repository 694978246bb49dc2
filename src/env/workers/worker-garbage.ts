/**
 * Gives the memory of jobs back. Jobs leave tens of megabytes of array buffers behind (indexes and filters of tables,
 * output buffers), which V8 would keep until they exceed 64 MB in each worker.
 */

import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** Array buffers beyond what the last collection left: below this a collection of some 10 ms is not worth it. */
const GARBAGE_BYTES_MIN = 2 * 1024 * 1024;
/** The same for abandoned memtables. Their flushes come in long series, and each collection slows down the next job. */
const ABANDONED_BYTES_MIN = 16 * 1024 * 1024;

/**
 * Returns a function to be called now and then. It collects garbage when the array buffers of this thread have grown.
 * V8 does not count shared buffers, so the caller passes the size of those that it has abandoned since the last call.
 */
export function garbageCollection(): (abandonedBytes?: number) => void {
  // Get the collector now and not during a job: V8 prints an error if the thread is terminated during the lookup.
  let collect = collector();
  // The first call always collects, because garbage from the thread's start is a third of its heap.
  let left = Number.NEGATIVE_INFINITY;
  let abandoned = 0;
  return (abandonedBytes = 0) => {
    abandoned += abandonedBytes;
    collect ??= collector();
    if (collect === undefined) return;
    const bytes = externalBytes();
    left = Math.min(left, bytes);
    if (bytes - left < GARBAGE_BYTES_MIN && abandoned < ABANDONED_BYTES_MIN) return;
    collect();
    abandoned = 0;
    left = externalBytes();
  };
}

/**
 * Returns the off-heap memory of this thread. `process.memoryUsage` would also count buffers that were transferred to
 * another thread.
 */
function externalBytes(): number {
  return getHeapStatistics().external_memory;
}

/**
 * Returns V8's `gc` function. If the application has exposed it, the flag is left alone. Otherwise V8 exposes it only
 * to a context created while the flag is set. The result is undefined without V8, or if another thread has just reset
 * the flag; the next call tries again.
 */
function collector(): (() => void) | undefined {
  const { gc } = globalThis as { gc?: () => void };
  if (typeof gc === 'function') return gc;
  if (process.versions.bun !== undefined || 'Deno' in globalThis) return undefined;
  setFlagsFromString('--expose-gc');
  try {
    return runInNewContext('globalThis.gc') as (() => void) | undefined;
  } finally {
    setFlagsFromString('--no-expose-gc');
  }
}
