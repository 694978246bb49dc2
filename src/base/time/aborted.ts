/** Waits that an AbortSignal can end. */

import type { Clock } from '../env.js';

/**
 * Returns a promise that rejects with the signal's reason on abort and never resolves. Use it in a race with a slow
 * operation.
 */
export function aborted(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) => {
    const abort = (): void => {
      reject(signal.reason as Error);
    };
    if (signal.aborted) abort();
    else signal.addEventListener('abort', abort, { once: true });
  });
}

/**
 * Settles like `work`, or rejects with the signal's reason if the signal aborts first. Removes its listener when `work`
 * settles.
 */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      reject(signal.reason as Error);
    };
    if (signal.aborted) abort();
    else signal.addEventListener('abort', abort, { once: true });
    void work
      .finally(() => {
        signal.removeEventListener('abort', abort);
      })
      .then(resolve, reject);
  });
}

/** Resolves after the given time, or when the signal is aborted. */
export function sleepUntilAborted(clock: Clock, delayMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel();
      signal.removeEventListener('abort', end);
      resolve();
    };
    const timer = clock.setTimer(signal.aborted ? 0 : delayMs, end);
    signal.addEventListener('abort', end, { once: true });
  });
}
