/** The ThreadMemory that all environments of this thread share. */

import { AMPLE_MEMORY } from '../base/memory-size.js';
import { type Held, ThreadMemory } from '../base/thread-memory.js';
import { availableMemory } from './node-host.js';

let memory: ThreadMemory | undefined;

/**
 * V8 does not count shared buffers when it schedules a garbage collection, so abandoned ones would pile up without
 * bound. Each of them therefore gets an ordinary buffer of twice its resident size, which V8 does count, and which
 * lives exactly as long. V8 starts a collection after about 64 MiB of those.
 */
const ballast = new WeakMap<SharedArrayBuffer, ArrayBuffer>();

export function nodeThreadMemory(): ThreadMemory {
  return (memory ??= new ThreadMemory(limitBytes(), addBallast, holdWeakly));
}

const collected = new FinalizationRegistry<() => void>((onCollected) => onCollected());

function holdWeakly<T extends object>(target: T, onCollected?: () => void): Held<T> {
  const reference = new WeakRef(target);
  if (onCollected !== undefined) collected.register(target, onCollected, reference);
  return { deref: () => reference.deref(), release: () => void collected.unregister(reference) };
}

function limitBytes(): number {
  try {
    return availableMemory() || AMPLE_MEMORY.totalBytes;
  } catch {
    // A sandbox may withhold the size of the machine, which is no reason to refuse a database.
    return AMPLE_MEMORY.totalBytes;
  }
}

function addBallast(buffer: SharedArrayBuffer, residentBytes: number): void {
  const bytes = 2 * residentBytes;
  // V8 maps a resizable buffer directly from the operating system, so the ballast takes no resident memory.
  try {
    ballast.set(buffer, new ArrayBuffer(bytes, { maxByteLength: bytes }));
  } catch (error) {
    // The address space is exhausted. V8 has already collected garbage before it gave up.
    if (!(error instanceof RangeError)) throw error;
  }
}
