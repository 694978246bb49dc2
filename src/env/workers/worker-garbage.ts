/**
 * Gives the memory of jobs back. Jobs leave tens of megabytes of array buffers behind (indexes and filters of tables,
 * output buffers), which V8 would keep until they exceed 64 MB in each worker.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** Array buffers beyond what the last collection left: below this a collection of some 10 ms is not worth it. */
const GARBAGE_BYTES_MIN = 2 * 1024 * 1024;

/** A function to be called now and then: collects garbage when the array buffers of this thread have grown. */
export function garbageCollection(): () => void {
  // At once, and not during a job: a thread that is ended while it looks makes V8 complain on standard error.
  let collect = collector();
  // What a thread leaves behind when it starts is a third of its heap: the first call always collects.
  let left = Number.NEGATIVE_INFINITY;
  return () => {
    const bytes = arrayBufferBytes();
    if (bytes === undefined) return;
    left = Math.min(left, bytes);
    if (bytes - left < GARBAGE_BYTES_MIN) return;
    collect ??= collector();
    if (collect === undefined) return;
    collect();
    left = arrayBufferBytes() ?? left;
  };
}

/** undefined when there is no descriptor left for it: the figures come from files of the system. */
function arrayBufferBytes(): number | undefined {
  try {
    return process.memoryUsage().arrayBuffers;
  } catch {
    return undefined;
  }
}

/**
 * V8's own function. The application may have asked for it, for all threads: then it is there, and the flag stays alone. Else V8
 * only shows it to a context that is made while the flag is set: undefined when another thread has just taken the flag back; the
 * next call tries again. Undefined also where there is no V8.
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
