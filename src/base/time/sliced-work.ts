/**
 * Long synchronous work, written once as a generator that yields after each slice. `runSliced` gives the event loop a
 * turn between two slices, without which a process could not even receive a signal.
 */

import type { Clock } from '../env.js';

/** Yields the number of bytes that it has read so far. */
export type SlicedWork<T = void> = Generator<number, T, void>;

/** The usual size of a slice. It takes a few milliseconds, and stays well below a second on a slow disk. */
export const SLICE_BYTES: number = 256 * 1024;

export interface SliceOptions {
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((bytesDone: number) => void) | undefined;
}

/**
 * @throws (rejects) the error of the work; the reason of the signal, after the `finally` blocks of the work have run
 */
export async function runSliced<T>(
  work: SlicedWork<T>,
  clock: Pick<Clock, 'nextTurn'>,
  { signal, onProgress }: SliceOptions,
): Promise<T> {
  try {
    for (let step = work.next(); ; step = work.next()) {
      if (step.done === true) return step.value;
      onProgress?.(step.value);
      await clock.nextTurn();
      signal?.throwIfAborted();
    }
  } finally {
    work.return(undefined as T);
  }
}

/** Runs all slices without a pause. */
export function runWhole<T>(work: SlicedWork<T>, onProgress?: (bytesDone: number) => void): T {
  for (let step = work.next(); ; step = work.next()) {
    if (step.done === true) return step.value;
    onProgress?.(step.value);
  }
}
