/**
 * A simulation has one real thread. This module tells the simulated disk which calls belong to a worker thread in
 * production.
 */
let depth = 0;

/** Runs `work`, which must be synchronous, as the work of a thread other than the application's. */
export function onWorkerThread<T>(work: () => T): T {
  depth++;
  try {
    return work();
  } finally {
    depth--;
  }
}

export function isOnWorkerThread(): boolean {
  return depth > 0;
}

/** Makes a synchronous call that is documented to block, so that the disk does not report its syncs. */
export function mayBlock<T>(call: () => T): T {
  return onWorkerThread(call);
}
