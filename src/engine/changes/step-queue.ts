/**
 * Runs sequences of steps (base/files/sync-steps.ts) one at a time and in order, with their syncs off the thread. A
 * synchronous call that needs their result completes the same sequences with `finishBlocking`, so two sequences never
 * write one file at the same time.
 */

import type { Syncable, SyncSteps } from '../../base/files/sync-steps.js';

interface Task {
  readonly steps: SyncSteps;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

type Failure = { readonly error: unknown } | undefined;

export class StepQueue {
  readonly #tasks: Task[] = [];
  readonly #onLateFailure: (error: unknown) => void;
  /**
   * The sync that the first task waits for. Each wait has its own object, because a task may yield one `Syncable`
   * twice.
   */
  #awaited: { readonly sync: Syncable } | undefined = undefined;
  /** Undefined while no task is queued and no sync is running. It never rejects. */
  #running: Promise<void> | undefined = undefined;
  #isInTask = false;

  /**
   * `finishBlocking` repeats the sync that is running, and the kernel may report a failure to only one of the two.
   * `onLateFailure` gets the error of the first sync, whose task has continued by then.
   */
  constructor(onLateFailure: (error: unknown) => void) {
    this.#onLateFailure = onLateFailure;
  }

  /** Queues `steps`, which start in a later microtask at the earliest. */
  run(steps: SyncSteps): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#tasks.push({ steps, resolve, reject });
      this.#running ??= Promise.resolve().then(() => this.#runAll());
    });
  }

  /** Resolves when no task is queued and no sync is running. */
  async drained(): Promise<void> {
    while (this.#running !== undefined) await this.#running;
  }

  /** Completes all queued tasks on this thread. Their errors go to the callers of `run`. */
  finishBlocking(): void {
    // A task may write to the log, whose handler belongs to the application and may call back.
    if (this.#isInTask) return;
    if (this.#awaited === undefined) this.#advance(undefined);
    while (this.#awaited !== undefined) {
      let failure: Failure;
      try {
        this.#awaited.sync.syncBlocking();
      } catch (error) {
        failure = { error };
      }
      this.#advance(failure);
    }
  }

  async #runAll(): Promise<void> {
    while (this.#tasks.length > 0) {
      const awaited = this.#awaited;
      let failure: Failure;
      try {
        if (awaited !== undefined) await awaited.sync.sync();
      } catch (error) {
        failure = { error };
      }
      if (this.#awaited === awaited) this.#advance(failure);
      else if (failure !== undefined) this.#onLateFailure(failure.error);
    }
    this.#running = undefined;
  }

  /** Resumes the first task with the outcome of its sync, and runs tasks until one of them yields the next sync. */
  #advance(outcome: Failure): void {
    this.#awaited = undefined;
    let failure = outcome;
    for (let task = this.#tasks[0]; task !== undefined; task = this.#tasks[0]) {
      this.#isInTask = true;
      try {
        const step = failure === undefined ? task.steps.next() : task.steps.throw(failure.error);
        if (step.done !== true) {
          this.#awaited = { sync: step.value };
          return;
        }
        task.resolve();
      } catch (error) {
        task.reject(error);
      } finally {
        this.#isInTask = false;
      }
      this.#tasks.shift();
      failure = undefined;
    }
  }
}
