/** Returns a promise that rejects with the signal's reason on abort and never resolves. Use it in a race with a slow operation. */
export function aborted(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) => {
    const abort = (): void => {
      reject(signal.reason as Error);
    };
    if (signal.aborted) abort();
    else signal.addEventListener('abort', abort, { once: true });
  });
}

/** Settles like `work`, or rejects with the signal's reason if the signal aborts first. Removes its listener when `work` settles. */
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

const LISTENERS = new WeakMap<AbortSignal, Set<() => void>>();

function callListeners({ target }: Event): void {
  for (const listener of [...(LISTENERS.get(target as AbortSignal) ?? [])]) listener();
}

/**
 * Calls `listener` when a signal aborts later, and returns a function that removes it. All these listeners share one event listener,
 * because Node warns of a leak when a signal has more than ten.
 */
export function onAbort(signal: AbortSignal, listener: () => void): () => void {
  const listeners = LISTENERS.get(signal) ?? new Set();
  if (listeners.size === 0) signal.addEventListener('abort', callListeners);
  LISTENERS.set(signal, listeners.add(listener));
  return () => {
    if (listeners.delete(listener) && listeners.size === 0)
      signal.removeEventListener('abort', callListeners);
  };
}
