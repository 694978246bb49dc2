/**
 * Runs asynchronous tasks one at a time, in the order of their submission. A task that fails does not stop the later
 * ones.
 */

export class SerialQueue {
  /** Resolves when the last task has ended. It never rejects. */
  #last: Promise<unknown> = Promise.resolve();

  /** Starts `task` once all earlier tasks have ended, and never synchronously. Returns the result of `task`. */
  run<T>(task: () => T | PromiseLike<T>): Promise<T> {
    const result = this.#last.then(task);
    this.#last = result.catch(() => undefined);
    return result;
  }
}
