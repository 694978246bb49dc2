/**
 * A sequence of file operations and syncs is written once, as a generator that yields each sync. `runOffThread` awaits
 * the syncs, and every asynchronous call uses it. `runBlocking` makes the same syncs in the same order, for worker
 * jobs, commands and the synchronous calls that docs/guides/host.md lists. A failed sync is thrown at its `yield` in
 * both cases.
 *
 * A generator does nothing until it is run. The name of each one ends in `Steps`, and the linter refuses a call whose
 * result is unused.
 */

import type { Clock, Fs } from '../env.js';

/** A file or a log that can be made durable in both ways. */
export interface Syncable {
  sync(): Promise<void>;
  syncBlocking(): void;
}

export type SyncSteps<T = void> = Generator<Syncable, T, void>;

/** Returns the sync of a directory, to be yielded. */
export function directorySync(fs: Fs, directory: string): Syncable {
  return {
    sync: () => fs.syncDirectoryLater(directory),
    syncBlocking: () => fs.syncDirectory(directory),
  };
}

/**
 * Combines syncs whose order does not matter. Off the thread they overlap, and the first failure is thrown when all
 * have ended.
 */
export function together(syncs: readonly Syncable[]): Syncable {
  return {
    async sync(): Promise<void> {
      const results = await Promise.allSettled(syncs.map(async (one) => one.sync()));
      for (const result of results) if (result.status === 'rejected') throw result.reason;
    },
    syncBlocking(): void {
      for (const one of syncs) one.syncBlocking();
    },
  };
}

/** Returns a step that gives the event loop a turn in the middle of long work. A blocking run skips it. */
export function turnOf(clock: Pick<Clock, 'nextTurn'>): Syncable {
  return { sync: () => clock.nextTurn(), syncBlocking: () => undefined };
}

export function runBlocking<T>(steps: SyncSteps<T>): T {
  let step = steps.next();
  while (step.done !== true) step = blockOn(step.value, steps)();
  return step.value;
}

/**
 * Runs the steps up to the first sync before it returns. Other code runs during each sync, so earlier reads may be
 * stale after it.
 */
export function runOffThread<T>(steps: SyncSteps<T>): Promise<T> {
  return new SyncRun(steps).done;
}

/** Makes a sync on this thread, and returns the function that resumes the steps with its outcome. */
function blockOn<T>(sync: Syncable, steps: SyncSteps<T>): () => IteratorResult<Syncable, T> {
  try {
    sync.syncBlocking();
    return () => steps.next();
  } catch (error) {
    return () => steps.throw(error);
  }
}

/** Steps that run off the thread, and that a caller which cannot wait may finish by blocking. */
export class SyncRun<T = void> {
  readonly #result = Promise.withResolvers<T>();
  /** Settles with the result of the steps, however they are finished. */
  readonly done = this.#result.promise;
  readonly #steps: SyncSteps<T>;
  /** The sync at which the steps are suspended. */
  #pending: Syncable | undefined = undefined;
  #failure: { readonly error: unknown } | undefined = undefined;

  constructor(steps: SyncSteps<T>) {
    this.#steps = steps;
    this.#advance(() => steps.next());
    void this.#runOffThread();
  }

  get isRunning(): boolean {
    return this.#pending !== undefined;
  }

  /**
   * Repeats the sync in flight on this thread, and makes the remaining ones. Only one of two syncs of a file may report
   * a write error, so the steps must sync through a writer that latches the failure of either. @throws the error of the
   * steps
   */
  finishBlocking(): void {
    while (this.#pending !== undefined) this.#advance(blockOn(this.#pending, this.#steps));
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  async #runOffThread(): Promise<void> {
    while (this.#pending !== undefined) {
      let resume = (): IteratorResult<Syncable, T> => this.#steps.next();
      try {
        await this.#pending.sync();
      } catch (error) {
        resume = () => this.#steps.throw(error);
      }
      if (this.isRunning) this.#advance(resume);
    }
  }

  #advance(resume: () => IteratorResult<Syncable, T>): void {
    this.#pending = undefined;
    try {
      const step = resume();
      if (step.done === true) this.#result.resolve(step.value);
      else this.#pending = step.value;
    } catch (error) {
      this.#failure = { error };
      this.#result.reject(error);
    }
  }
}
