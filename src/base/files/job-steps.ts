/**
 * Long work that a job and the application's thread share. It yields its syncs (sync-steps.ts), and undefined where it
 * may pause.
 */

import type { Syncable } from './sync-steps.js';

export type JobSteps<T = void> = Generator<Syncable | void, T, void>;

/** Runs the steps as part of a worker job: it blocks for each sync, and passes the pauses on. */
export function* withBlockingSyncs<T>(steps: JobSteps<T>): Generator<void, T, void> {
  try {
    let step = steps.next();
    while (step.done !== true) {
      try {
        if (step.value === undefined) yield;
        else step.value.syncBlocking();
      } catch (error) {
        step = steps.throw(error);
        continue;
      }
      step = steps.next();
    }
    return step.value;
  } finally {
    // A job that is ended at a pause must still close its files.
    steps.return(undefined as T);
  }
}
