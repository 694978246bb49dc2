/**
 * A sequence of file operations and syncs is written once, as a generator that yields each sync. `runOffThread` awaits the syncs, and every
 * asynchronous call uses it. `runBlocking` makes the same syncs in the same order, for worker jobs, commands and the synchronous calls that
 * docs/guides/host.md lists. A failed sync is thrown at its `yield` in both cases.
 *
 * A generator does nothing until it is run. The name of each one ends in `Steps`, and the linter refuses a call whose result is unused.
 */
import type { Fs } from '../env.js';

/** A file or a log that can be made durable in both ways. */
export interface Syncable {
  sync(): Promise<void>;
  syncBlocking(): void;
}

export type SyncSteps<T = void> = Generator<Syncable, T, void>;

/** Returns the sync of a directory, to be yielded. It always blocks on a user's `Fs` that lacks `syncDirectoryLater`. */
export function directorySync(fs: Fs, directory: string): Syncable {
  return {
    async sync(): Promise<void> {
      if (fs.syncDirectoryLater === undefined) fs.syncDirectory(directory);
      else await fs.syncDirectoryLater(directory);
    },
    syncBlocking: () => fs.syncDirectory(directory),
  };
}

/** Combines syncs whose order does not matter. Off the thread they overlap, and the first failure is thrown when all have ended. */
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

export function runBlocking<T>(steps: SyncSteps<T>): T {
  let step = steps.next();
  while (step.done !== true) {
    try {
      step.value.syncBlocking();
    } catch (error) {
      step = steps.throw(error);
      continue;
    }
    step = steps.next();
  }
  return step.value;
}

/** Runs the steps up to the first sync before it returns. Other code runs during each sync, so earlier reads may be stale after it. */
export async function runOffThread<T>(steps: SyncSteps<T>): Promise<T> {
  let step = steps.next();
  while (step.done !== true) {
    try {
      await step.value.sync();
    } catch (error) {
      step = steps.throw(error);
      continue;
    }
    step = steps.next();
  }
  return step.value;
}
