/** Takes CPU profiles and heap snapshots of this process through Node's built-in inspector. */

import { Session } from 'node:inspector/promises';
import type { Clock } from '../../base/env.js';
import { sleepUntilAborted } from '../../base/time/aborted.js';

/**
 * Returns a CPU profile of the main thread as JSON, in the `.cpuprofile` format of Chrome's developer tools. Aborting
 * `signal` ends the profile early.
 */
export async function cpuProfile(clock: Clock, milliseconds: number, signal: AbortSignal): Promise<string> {
  const session = new Session();
  session.connect();
  try {
    await session.post('Profiler.enable');
    await session.post('Profiler.start');
    await sleepUntilAborted(clock, milliseconds, signal);
    const { profile } = await session.post('Profiler.stop');
    return JSON.stringify(profile);
  } finally {
    session.disconnect();
  }
}

/** Streams a heap snapshot (`.heapsnapshot`) in chunks. The process is blocked while it is taken. */
export async function heapSnapshot(onPiece: (text: string) => void): Promise<void> {
  const session = new Session();
  session.connect();
  try {
    session.on('HeapProfiler.addHeapSnapshotChunk', ({ params }) => onPiece(params.chunk));
    await session.post('HeapProfiler.takeHeapSnapshot');
  } finally {
    session.disconnect();
  }
}
